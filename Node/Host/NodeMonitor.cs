using DistDb.Node.Api.Status;
using DistDb.Node.Cluster;
using DistDb.Node.Cluster.Monitoring;
using DistDb.Node.Lanes;
using DistDb.Node.Requests.Readiness;
using DistDb.Node.Transport;

namespace DistDb.Node.Host;

/// <summary>Collects the state of all parts of the replica.</summary>
internal sealed class NodeMonitor(
    Replica replica,
    NodeReadiness readiness,
    RequestMeter meter,
    ReplicationOptions options,
    IPeerTransport transport
) : INodeMonitor
{
    public NodeView View =>
        new()
        {
            Role = replica.Cluster.Raft.Leadership.Role,
            Term = replica.Cluster.Raft.Leadership.Term,
            CommitIndex = replica.Cluster.Raft.CommitIndex,
            AppliedIndex = replica.Storage.Position.Applied,
            ReachedIndex = replica.Lanes.Scheduler.Reached,
            TokensIndex = replica.Cluster.Applied.Rules.Index,
            FirstLogIndex = replica.Storage.Log.BaseIndex.Next,
            LastLogIndex = replica.Storage.Log.LastIndex,
            Staleness = replica.Staleness.Measure(replica.Lanes.Scheduler.Reached),
            SnapshotProgress = replica.Repair.Receiver.Progress is { } snapshot ? (snapshot.Arrived, snapshot.Total) : null,
            IsMember = replica.Cluster.Availability.IsMember,
            IsReady = readiness.IsReady,
            AwaitsRestore = readiness.AwaitsRestore,
            Wait = replica.Cluster.Availability.Wait,
            Verification = replica.Repair.Verifier.Last,
            VerificationProgress = replica.Repair.Verifier.Progress,
            Repair = replica.Repair.Reporter.View,
            Alarms = replica.Cluster.Applied.Rules.Alarms,
            ArchivedIndex = replica.Archiver?.StoredIndex,
            Archive = replica.Archiver?.View,
            BlockedWrites = replica.Execution.Writes.FindBlocked(),
            Counters = ReadCounters(),
            Queue = ReadQueue(),
            Outbox = replica.Storage.Outbox.Totals,
            OutboxBytesMax = options.Offline.OutboxBytesMax,
            DiskRoom = replica.Cluster.Disks.Room,
            IsDiskHanging = replica.Cluster.Disks.IsHanging,
        };

    public long LogLeadMs => replica.Lanes.Clock.LeadMs;

    public StorageView MeasureStorage() => replica.Storage.Files.Measure(replica.Storage.Log, replica.Storage.Databases);

    public void Report(ReadOnlyMemory<byte> status)
    {
        var cannotLead = replica.Repair.Requests.LacksEntries || replica.Cluster.Disks.IsHanging;
        var trouble = Math.Max(replica.Cluster.Health.Trouble, cannotLead ? NodeReport.CannotLead : 0);
        var report = new NodeReport(
            options.Runtime.Time.GetUtcNow().ToUnixTimeMilliseconds(),
            trouble,
            status,
            replica.Cluster.Disks.Report(replica.Storage.Position.Applied)
        )
        {
            Suspects =
            [
                .. replica.Cluster.Health.Files.Where(file => !file.Value.IsSound).Select(file => file.Key).Take(NodeReport.SuspectsMax),
            ],
            Marks = replica.Repair.Verdicts.OwnMarks,
            Holdings = replica.Repair.Holdings.Own,
            IsBehind = replica.Cluster.Preference.IsBehind,
            IsCopying = replica.Repair.Receiver.Progress is not null,
        };

        // A node that has lost its log does not know its peers. Without a new report, they would keep showing its old status.
        var peers = replica.Storage.Directory.Peers;
        foreach (var peer in replica.Cluster.Availability.IsMember ? peers : peers.Union(transport.NonMembers))
        {
            transport.Send(peer, report);
        }
    }

    private CounterStatus ReadCounters()
    {
        var (writes, batches) = replica.Cluster.Applied.Counts;
        return new(
            replica.Storage.Log.SyncCount,
            writes,
            batches,
            replica.Lanes.Pending.Count,
            meter.Reads,
            meter.ReadP99Ms,
            meter.WriteP99Ms
        );
    }

    private QueueView ReadQueue()
    {
        var (pending, limits) = (replica.Lanes.Pending, options.Writes);
        var (writes, bytes) = replica.Execution.Writes.QueueSize;
        return new(pending.Count, limits.PendingWritesMax, pending.Bytes, limits.PendingBytesMax, writes, bytes);
    }
}
