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
            Role = replica.Raft.Leadership.Role,
            Term = replica.Raft.Leadership.Term,
            CommitIndex = replica.Raft.CommitIndex,
            AppliedIndex = replica.Position.Applied,
            ReachedIndex = replica.Scheduler.Reached,
            TokensIndex = replica.Applied.Rules.Index,
            FirstLogIndex = replica.Log.BaseIndex.Next,
            LastLogIndex = replica.Log.LastIndex,
            Staleness = replica.Staleness.Measure(replica.Scheduler.Reached),
            SnapshotProgress = replica.Receiver.Progress is { } snapshot ? (snapshot.Arrived, snapshot.Total) : null,
            IsMember = replica.Availability.IsMember,
            IsReady = readiness.IsReady,
            AwaitsRestore = readiness.AwaitsRestore,
            Wait = replica.Availability.Wait,
            Verification = replica.Verifier.Last,
            VerificationProgress = replica.Verifier.Progress,
            Repair = replica.RepairReporter.View,
            Alarms = replica.Applied.Rules.Alarms,
            ArchivedIndex = replica.Archiver?.StoredIndex,
            Archive = replica.Archiver?.View,
            BlockedWrites = replica.Writes.FindBlocked(),
            Counters = ReadCounters(),
            Queue = ReadQueue(),
            Outbox = replica.Outbox.Totals,
            OutboxBytesMax = options.Offline.OutboxBytesMax,
            DiskRoom = replica.Disks.Room,
            IsDiskHanging = replica.Disks.IsHanging,
        };

    public long LogLeadMs => replica.Clock.LeadMs;

    public StorageView MeasureStorage() => replica.Files.Measure(replica.Log, replica.Databases);

    public void Report(ReadOnlyMemory<byte> status)
    {
        var cannotLead = replica.Requests.LacksEntries || replica.Disks.IsHanging;
        var trouble = Math.Max(replica.Health.Trouble, cannotLead ? NodeReport.CannotLead : 0);
        var report = new NodeReport(
            options.Runtime.Time.GetUtcNow().ToUnixTimeMilliseconds(),
            trouble,
            status,
            replica.Disks.Report(replica.Position.Applied)
        )
        {
            Suspects = [.. replica.Health.Files.Where(file => !file.Value.IsSound).Select(file => file.Key).Take(NodeReport.SuspectsMax)],
            Marks = replica.Verdicts.OwnMarks,
            Holdings = replica.Holdings.Own,
            IsBehind = replica.Preference.IsBehind,
            IsCopying = replica.Receiver.Progress is not null,
        };

        // A node that has lost its log does not know its peers. Without a new report, they would keep showing its old status.
        var peers = replica.Directory.Peers;
        foreach (var peer in replica.Availability.IsMember ? peers : peers.Union(transport.NonMembers))
        {
            transport.Send(peer, report);
        }
    }

    private CounterStatus ReadCounters()
    {
        var (writes, batches) = replica.Applied.Counts;
        return new(replica.Log.SyncCount, writes, batches, replica.Pending.Count, meter.Reads, meter.ReadP99Ms, meter.WriteP99Ms);
    }

    private QueueView ReadQueue()
    {
        var (pending, limits) = (replica.Pending, options.Writes);
        var (writes, bytes) = replica.Writes.QueueSize;
        return new(pending.Count, limits.PendingWritesMax, pending.Bytes, limits.PendingBytesMax, writes, bytes);
    }
}
