using DistDb.Node.Cluster;
using DistDb.Node.Lanes;
using DistDb.Node.Lanes.Transactions;
using DistDb.Node.Machine.Telemetry;
using DistDb.Node.Repair;
using DistDb.Node.Repair.Snapshots;

namespace DistDb.Node.Host;

/// <summary>The workers, and the parts that perform their steps.</summary>
internal sealed class ExecutionParts
{
    /// <param name="archive">Null if this node does not archive its log.</param>
    public ExecutionParts(
        StorageParts storage,
        ClusterParts cluster,
        LaneParts lanes,
        RepairParts repair,
        IArchiveRoom? archive,
        ReplicationOptions options,
        NodeInstruments instruments,
        ILogger logger
    )
    {
        var (id, runtime, log, databases, position) = (
            storage.Folder.Node,
            options.Runtime,
            storage.Log,
            storage.Databases,
            storage.Position
        );
        var (raft, applied, authority, disks) = (cluster.Raft, cluster.Applied, cluster.Authority, cluster.Disks);
        var (scheduler, queue, pending, clock) = (lanes.Scheduler, lanes.Queue, lanes.Pending, lanes.Clock);
        var (repairs, damage, limits, stopped) = (repair.Coordinator, repair.Damage, options.Transactions, new CancellationTokenSource());

        // The leader's writes
        Runner = new(
            id,
            databases,
            scheduler,
            position,
            applied,
            authority,
            cluster.Availability,
            damage,
            disks,
            limits,
            instruments,
            runtime
        );
        var locks = new LockTable(
            databases,
            raft,
            queue,
            scheduler,
            authority,
            clock,
            limits,
            instruments,
            runtime.Time,
            node => node == id || cluster.IsConnected(node),
            cluster.Send,
            logger,
            stopped.Token
        );
        Writes = new(
            raft,
            log,
            queue,
            scheduler,
            locks,
            lanes.Resumptions,
            cluster.Send,
            authority,
            disks,
            cluster.Preference,
            runtime.Time,
            logger
        );
        var admission = new WriteAdmission(id, databases, raft, applied, authority, damage, disks, archive, clock);
        var batches = new BatchExecutor(
            databases,
            raft,
            scheduler,
            queue,
            locks,
            admission,
            applied,
            storage.Directory,
            clock,
            disks,
            cluster.Send,
            storage.Errors,
            options,
            instruments,
            logger,
            stopped.Token
        );

        // Entries and copies, on every node
        var entries = new EntryApplier(databases, log, scheduler, pending, position, applied, repairs, instruments, runtime, logger);
        var differing = new DifferingEntries(databases, scheduler, entries, pending, applied, repairs, runtime, logger);
        var restart = new LaneRestart(databases, log, scheduler, pending, position, applied);
        var snapshots = new SnapshotInstaller(
            storage.Folder,
            databases,
            raft,
            applied,
            restart,
            cluster.Health,
            storage.Copies,
            repairs,
            runtime,
            stopped.Token
        );
        var steps = new WriteSteps(
            databases,
            scheduler,
            locks,
            Runner,
            batches,
            entries,
            differing,
            repairs,
            damage,
            cluster.Health,
            snapshots,
            repair.Retention,
            storage.Errors
        );
        Workers = new(scheduler, steps, raft, log.Disk, runtime, stopped);
        scheduler.WorkerWanted += Workers.StartWorker;
        if (databases.IsOpen)
        {
            restart.Resume(known: raft.CommitIndex, hasSkipped: false);
        }
    }

    public TransactionRunner Runner { get; }

    public LeaderWrites Writes { get; }

    public WriteWorkers Workers { get; }
}
