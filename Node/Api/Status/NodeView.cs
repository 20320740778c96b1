using DistDb.Node.Backups.Archive;
using DistDb.Node.Cluster;
using DistDb.Node.Cluster.Monitoring;
using DistDb.Node.Lanes;
using DistDb.Node.Machine.Disk;
using DistDb.Node.Raft;
using DistDb.Node.Repair.Integrity;
using DistDb.Node.Requests;
using DistDb.Node.Requests.Offline;
using DistDb.Node.Requests.Readiness;

namespace DistDb.Node.Api.Status;

/// <summary>
/// The state of a node, as shown in its status and its metrics. It is not an atomic snapshot: the values are read one after another while
/// the node is running, so some of them can be slightly newer than others.
/// </summary>
internal sealed record NodeView
{
    public required Role Role { get; init; }

    /// <inheritdoc cref="NodeReadiness.AwaitsRestore"/>
    public bool AwaitsRestore { get; init; }

    /// <inheritdoc cref="NodeAvailability.Wait"/>
    public string? Wait { get; init; }

    public required Term Term { get; init; }

    /// <summary>The last entry that the node knows to be committed.</summary>
    public required LogIndex CommitIndex { get; init; }

    /// <inheritdoc cref="ReplicaPosition.Applied"/>
    public required LogIndex AppliedIndex { get; init; }

    /// <inheritdoc cref="LaneSet.Reached"/>
    public required LogIndex ReachedIndex { get; init; }

    /// <inheritdoc cref="TokenDirectory.Index"/>
    public long TokensIndex { get; init; }

    /// <summary>The oldest entry in the log, or the next index if the log is empty.</summary>
    public required LogIndex FirstLogIndex { get; init; }

    /// <summary>The newest entry in the log.</summary>
    public required LogIndex LastLogIndex { get; init; }

    /// <summary>How old the node's data can be; null if that is unknown.</summary>
    public required TimeSpan? Staleness { get; init; }

    /// <summary>Received and total bytes of the snapshot that the node is fetching; null if it fetches none.</summary>
    public required (long Arrived, long Total)? SnapshotProgress { get; init; }

    /// <inheritdoc cref="NodeAvailability.IsMember"/>
    public required bool IsMember { get; init; }

    /// <inheritdoc cref="NodeReadiness.IsReady"/>
    public required bool IsReady { get; init; }

    /// <summary>The result of the last verification; null if there was none since the node's start.</summary>
    public required VerificationResult? Verification { get; init; }

    /// <inheritdoc cref="ReplicaVerifier.Progress"/>
    public required VerificationProgress? VerificationProgress { get; init; }

    /// <summary>The replacement of the node's files, or the pending decisions about them; null if there are none.</summary>
    public required RepairStatus? Repair { get; init; }

    /// <summary>The alarms, by the names of their databases.</summary>
    public required IReadOnlyDictionary<string, Commands.Alarm> Alarms { get; init; }

    /// <summary>The last entry in a completed archive file; null if the node does not archive.</summary>
    public required LogIndex? ArchivedIndex { get; init; }

    /// <summary>The state of the log archive; null if the node does not archive.</summary>
    public required ArchiveView? Archive { get; init; }

    /// <summary>On the leader, the databases whose writes have been waiting for a long time.</summary>
    public required IReadOnlyList<BlockedWrites> BlockedWrites { get; init; }

    /// <summary>Counters since the node's start.</summary>
    public required CounterStatus Counters { get; init; }

    public required QueueView Queue { get; init; }

    /// <summary>The offline writes in the node's outbox.</summary>
    public required OutboxTotals Outbox { get; init; }

    /// <inheritdoc cref="OfflineOptions.OutboxBytesMax"/>
    public required long OutboxBytesMax { get; init; }

    public required DiskRoom DiskRoom { get; init; }

    /// <inheritdoc cref="DiskWatch.IsHanging"/>
    public required bool IsDiskHanging { get; init; }
}
