using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Lanes;
using DistDb.Node.Lanes.Transactions;
using DistDb.Node.Requests.Transactions;

namespace DistDb.Node.Host;

/// <summary>The parts in which writes wait: for the leader, for the write lock, and for their lane.</summary>
internal sealed class LaneParts
{
    private readonly ClusterParts _cluster;

    public LaneParts(StorageParts storage, ClusterParts cluster, ReplicationOptions options)
    {
        var (runtime, time, directory, databases) = (options.Runtime, options.Runtime.Time, storage.Directory, storage.Databases);
        var (applied, disks, availability) = (cluster.Applied, cluster.Disks, cluster.Availability);
        _cluster = cluster;
        Pending = new(storage.Folder.Node, cluster.Incarnation, options.Writes, runtime)
        {
            Forward = (leader, write) => cluster.Send(leader, write.For(applied.Rules.Protocol)),
            DescribeQuorum = availability.DescribeQuorum,
            RefusalOf = write =>
                write.Operation is { } operation ? directory.RefusalOf(operation, applied.Rules.Protocol) : disks.RefusalOf(write),
            LeaderlessMax = options.RequestTimeout,
        };
        Locks = new(
            options.Writes.ResendInterval,
            cluster.State,
            runtime,
            availability.DescribeQuorum,
            () => disks.IsHanging,
            (held, grant) => storage.Position.AppliedOf(held.Target.Database) < grant.Position || Pending.IsCommitCatchingUp(held.Id),
            cluster.Send
        );
        Clock = new(storage.Folder.Node, directory, cluster.Transport, databases.Time, time);
        Queue = new(options.Writes, time, Pending.Dropped);
        var checkpoints = new CheckpointSchedule(
            options.Log,
            changedMax: Math.Max(2 * databases.Options.OpenDatabasesMax, CheckpointSchedule.BusyChangedMin),
            databases.HasFile,
            storage.Log.Disk,
            time
        );
        Host = new(databases, applied);
        var parallelMax = Math.Max(WorkerPool.ParallelMin, runtime.ProcessorCount);
        Resumptions = new(() => directory.Peers.Where(peer => cluster.Transport.StateOf(peer).MayBeReachable), time);
        Scheduler = new(Queue, Pending, storage.Position, cluster.Health, Resumptions, storage.Log, checkpoints, Host, parallelMax, time);
        Compactions = new(databases, storage.Log, cluster.Raft, disks, Scheduler);
        Pinner = new(databases, Scheduler, storage.Position, options.RequestTimeout, time);
    }

    public PendingWrites Pending { get; }

    public NodeLocks Locks { get; }

    public EntryClock Clock { get; }

    public WriteQueue Queue { get; }

    public LaneHost Host { get; }

    public ResumptionWait Resumptions { get; }

    public WriteScheduler Scheduler { get; }

    public CompactionRequests Compactions { get; }

    public ContentPinner Pinner { get; }

    /// <summary>Submits an operation of this node itself.</summary>
    public Task<WriteResult> SubmitAsync(Operation operation, Caller caller) =>
        Pending.SubmitAsync(new() { Operation = operation, Caller = caller }, _cluster.Timeouts.NewDeadline());
}
