using DistDb.Node.Backups;
using DistDb.Node.Backups.Archive;
using DistDb.Node.Cluster;
using DistDb.Node.Cluster.Consensus;
using DistDb.Node.Commands;
using DistDb.Node.Engine;
using DistDb.Node.Machine.Disk;
using DistDb.Node.Machine.Telemetry;
using DistDb.Node.Raft;
using DistDb.Node.Requests.Reads;
using DistDb.Node.Storage;
using DistDb.Node.Transport;

namespace DistDb.Node.Host;

/// <summary>
/// This node's log and databases, together with the parts that replicate them. The constructor creates the groups of parts from the bottom
/// up. This class also forwards the events of the Raft loop, which cannot call their handlers directly because those handlers depend on the
/// loop. <see cref="ReplicaLoops"/> runs the parts' loops.
/// </summary>
internal sealed partial class Replica : IRaftEvents, IDisposable
{
    private readonly ILogger _logger;
    private readonly LeadershipReporter _leadershipReporter;

    /// <summary>Opens this node's files.</summary>
    /// <exception cref="NodeLockedException">Another process uses the directory.</exception>
    /// <exception cref="RaftStorageException">The log cannot be opened.</exception>
    /// <exception cref="StorageFailedException">The database cannot be opened.</exception>
    public Replica(
        NodeFolder folder,
        ClusterSettings settings,
        ReplicationOptions options,
        DatabaseOptions databaseOptions,
        LogArchiveOptions? archive,
        IPeerTransport transport,
        NodeInstruments instruments,
        ILogger logger
    )
    {
        (Id, _logger, _leadershipReporter) = (folder.Node, logger, new(instruments, logger));
        var (runtime, time) = (options.Runtime, options.Runtime.Time);
        Storage = new(folder, settings, options, databaseOptions, transport, instruments, logger);
        var (log, databases, position) = (Storage.Log, Storage.Databases, Storage.Position);
        try
        {
            using var scope = new DiskScope(DiskUse.Essential);
            Cluster = new(Storage, settings, options, transport, this, logger);
            Lanes = new(Storage, Cluster, options);
            var (raft, applied, scheduler) = (Cluster.Raft, Cluster.Applied, Lanes.Scheduler);
            Timelines = new(applied, Storage.Copy, log, position, raft, Lanes.Pending, Cluster.Timeouts, Lanes.Clock, runtime, logger);

            // The archive waits neither for deferred entries, nor for a database that a bug has stopped.
            LogIndex FindArchivable() => LogIndex.Max(scheduler.Reached, position.AppliedOf(lane: null));
            Archiver = archive is null ? null : new(folder, archive, log, databases, FindArchivable, Timelines, runtime, logger);
            Repair = new(Storage, Cluster, Lanes, Archiver, settings.IsReadReplica, options, instruments, logger);
            Execution = new(Storage, Cluster, Lanes, Repair, Archiver?.Room, options, instruments, logger);
            Repair.Coordinator.Start(Storage.ClusterHealth);

            Staleness = new(position, raft.ReadIndexAsync, () => runtime.Uptime);
            LogIndex? FindLeasedIndex()
            {
                var index = raft.FindLeasedIndex();
                instruments.LeasedRead(hasLease: index is not null || raft.Lease.FindIndex() is not null);
                return index;
            }

            Barrier = new(
                scheduler,
                position,
                Cluster.Health,
                Cluster.Availability,
                Staleness.ReadIndexAsync,
                FindLeasedIndex,
                raft.LeasedIndexAsync,
                Staleness.Measure,
                options.RequestTimeout,
                time
            );
            Members = new(Storage, Cluster, scheduler, Timelines, settings, options, logger);

            var router = new PeerMessageRouter(
                log,
                raft,
                Execution.Writes,
                Lanes.Pending,
                Lanes.Locks,
                Repair.Receiver,
                Repair.Sender,
                Members.Requests,
                Repair.Verifier,
                Repair.Requests,
                Cluster.Reports,
                Lanes.Clock,
                logger
            );
            var introduction = new PeerIntroduction(
                Cluster.Incarnation,
                settings,
                options,
                time,
                log,
                databases,
                applied,
                Cluster.Health,
                Cluster.Own
            );
            Cluster.SentToSelf += router.Receive;
            transport.Introduce(introduction.Create, router.Receive);
            (transport.Expelled, transport.Claimed) = (Members.Changes.Expel, Members.Changes.OnClaim);
            Cluster.State.Stopping.Register(() =>
            {
                Lanes.Pending.Stop();
                Lanes.Locks.Stop();
                Execution.Runner.Sweep();
                Repair.Verifications.Stop();
            });
            Storage.Directory.Update(Cluster.Core.Membership, Cluster.Core.MembershipIndex <= Cluster.Core.CommitIndex, isNew: false);
            Storage.Files.Disk.AllowWaits(Cluster.State.Stopping);
        }
        catch
        {
            Dispose();
            throw;
        }
    }

    public NodeId Id { get; }

    public StorageParts Storage { get; }

    public ClusterParts Cluster { get; }

    public LaneParts Lanes { get; }

    public RepairParts Repair { get; }

    public ExecutionParts Execution { get; }

    public MemberParts Members { get; }

    public StalenessTracker Staleness { get; }

    public ReadBarrier Barrier { get; }

    /// <summary>Null if this node does not archive its log.</summary>
    public LogArchiving? Archiver { get; }

    /// <summary>Begins a new timeline if the backups or the archive contain writes that the cluster does not have.</summary>
    public TimelineGuard Timelines { get; }

    /// <summary>Called every few dozen milliseconds.</summary>
    /// <param name="isUpToDate">Whether this node knows a leader, and has nearly caught up.</param>
    public void Sweep(bool isUpToDate)
    {
        Archiver?.Room.Sweep();
        Lanes.Compactions.Sweep();
        Cluster.Preference.Sweep(Cluster.Raft.CommitIndex, Lanes.Scheduler.Reached);
        Execution.Writes.Sweep(Repair.Retention.TailBytes);
        Lanes.Locks.Sweep();
        Members.Sweep();
        Storage.Files.Sweep(Storage.Log, Cluster.Raft, Storage.Outbox);
        Repair.Sweep(isUpToDate);
    }

    /// <summary>Closes the files. The loops must have ended.</summary>
    public void Dispose()
    {
        // If the constructor failed, some of these are null.
        Execution?.Workers.Dispose();
        Repair?.Dispose();
        Archiver?.Dispose();
        Cluster?.Dispose();
        Storage.Dispose();
    }

    void IRaftEvents.LeadershipChanged(Leadership leadership)
    {
        // Notify the scheduler first, so that the writes that it drops can be sent to the new leader.
        Execution.Writes.LeadershipChanged(leadership);
        Lanes.Pending.LeadershipChanged(leadership);
        Lanes.Locks.LeadershipChanged(leadership);
        _leadershipReporter.Report(leadership);
    }

    void IRaftEvents.EntriesReceived(IReadOnlyList<Entry> entries) => Lanes.Scheduler.Received(entries);

    bool IRaftEvents.AreChangesAnnounced => Cluster.Applied.Rules.Protocol >= ProtocolVersion.AnnouncedChanges;

    void IRaftEvents.Committed(LogIndex index) => Lanes.Scheduler.Committed(index);

    void IRaftEvents.MembershipChanged(ClusterView view) => Members.Watch.OnMembershipChanged(view);

    void IRaftEvents.ConflictFound(LogConflict conflict) => Members.Changes.OnConflict(conflict);

    void IRaftEvents.MessageRefused(Refusal refusal) => LogRefused(refusal.Peer, refusal.Reason);

    void IRaftEvents.SnapshotWanted(NodeId leader, LogIndex minIndex)
    {
        Lanes.Scheduler.LacksEntries();
        Repair.Requests.OnLacksEntries(leader, minIndex);
    }

    [LoggerMessage(EventId = 416, Level = LogLevel.Warning, Message = "Ignored an invalid message from node {Peer}: {Reason}.")]
    private partial void LogRefused(NodeId peer, string reason);
}
