using System.Diagnostics;
using DistDb.Node.Cluster;
using DistDb.Node.Cluster.Health;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Writes;
using DistDb.Node.Engine;
using DistDb.Node.Lanes;
using DistDb.Node.Lanes.Transactions;
using DistDb.Node.Raft;
using DistDb.Node.Repair;
using DistDb.Node.Repair.Integrity;
using DistDb.Node.Repair.Snapshots;

namespace DistDb.Node.Host;

/// <summary>
/// Dispatches each step that the <see cref="WriteScheduler"/> has chosen to the component that performs it. It has no state, so all workers
/// can use it concurrently.
/// </summary>
internal sealed class WriteSteps(
    DatabaseSet databases,
    WriteScheduler scheduler,
    LockTable locks,
    TransactionRunner transactions,
    BatchExecutor batches,
    EntryApplier entries,
    DifferingEntries differing,
    RepairCoordinator repair,
    DamagePolicy damage,
    HealthMonitor health,
    SnapshotInstaller snapshots,
    LogRetention retention,
    InternalErrors errors
)
{
    /// <summary>Performs a step. If the step finds a bad file, begins the repair of that file instead.</summary>
    public void PerformOrRepair(Worker worker, WriteStep step)
    {
        try
        {
            PerformOrContain(worker, step);
            databases.CloseExcess();
        }
        catch (ReplayMismatchException e) when (step is WriteStep.Replay or WriteStep.Commit)
        {
            (step as WriteStep.Commit)?.Entry.Transaction!.Rollback();
            differing.OnMismatch(worker, e);
        }
        catch (DatabaseTamperedException e) when (step is not (WriteStep.Repair or WriteStep.SetAside))
        {
            repair.OnDamage(worker, e.Message, e.Path);
        }
        catch (StorageFailedException e) when (e.IsDamage)
        {
            repair.OnDamage(worker, databases.DescribeDamage(e), e.Path);
        }
    }

    /// <summary>
    /// Whether the node can survive a bug in a step. It cannot if the step is in the cluster's lane, on which all databases depend, if the
    /// step moves or syncs files, or if the scheduler has already recorded the entry as applied. Batches and copies handle their own bugs.
    /// </summary>
    private static bool IsContainable(WriteStep step, Exception error) =>
        InternalErrors.IsBug(error)
        && step.Scope?.Lane != DatabaseName.Cluster
        && step switch
        {
            WriteStep.Replay or WriteStep.Commit({ Stage: not EntryStage.Applied }) => error is not ReplayMismatchException,
            WriteStep.Transact or WriteStep.Prepare or WriteStep.RollBack => true,
            WriteStep.Compact or WriteStep.Record => true,
            _ => false,
        };

    /// <summary>
    /// Whether a database keeps its file although a step has found a wrong checksum. A lane that cannot apply a committed entry needs a
    /// copy, so it gives up the file. In a single-node cluster, the node stops that lane instead, as it does after a bug, and continues
    /// with the other lanes.
    /// </summary>
    private bool KeepsFile(WriteStep step, Exception error) =>
        error is StorageFailedException { IsOfChecksum: true, Path: var path }
        && databases.NameOf(path) is { } name and not DatabaseName.Cluster
        && name == step.Scope?.Lane
        && step switch
        {
            WriteStep.Execute or WriteStep.Transact or WriteStep.Compact => true,
            WriteStep.Replay or WriteStep.Commit({ Stage: not EntryStage.Applied }) or WriteStep.Record => damage.IsAlone,
            _ => false,
        };

    private void PerformOrContain(Worker worker, WriteStep step)
    {
        try
        {
            Perform(worker, step);
        }
        catch (Exception e) when (IsContainable(step, e) || KeepsFile(step, e))
        {
            // An open entry is lost with the connection. If it is committed, the lane gets it again from the log.
            var name = step.Scope!.Lane;
            errors.Contain(name, e);
            if (step is not (WriteStep.Compact or WriteStep.Execute))
            {
                scheduler.Discard(worker);
            }

            switch (step)
            {
                case WriteStep.Replay(var next):
                    differing.OnBug(worker, name, next[^1].Index, e);
                    break;
                case WriteStep.Commit(var entry):
                    differing.OnBug(worker, name, entry.Index, e);
                    break;
                case WriteStep.Transact:
                    // Other transactions may have waited behind the one that has failed.
                    scheduler.TransactionChanged(name, hasWork: true);
                    break;
                case WriteStep.Compact:
                    scheduler.Compacted(worker, isBusy: false);
                    break;
                case WriteStep.Record:
                    scheduler.StopHistory();
                    break;
            }
        }
    }

    private void Perform(Worker worker, WriteStep step)
    {
        switch (step)
        {
            case WriteStep.Execute execute:
                batches.Execute(worker, execute);
                break;
            case WriteStep.Transact(var scope, var mayGrant):
                if (mayGrant)
                {
                    locks.Grant(scope!.Lane);
                }

                transactions.Run(scope!.Lane, worker.Interruption);
                break;
            case WriteStep.Form(var term):
                batches.Form(worker, term);
                break;
            case WriteStep.Configure(var term, var proposal):
                batches.Configure(worker, term, proposal);
                break;
            case WriteStep.Replay replay when differing.MayDiffer(replay):
                differing.Apply(worker, replay.Entries[0]);
                break;
            case WriteStep.Replay(var next):
                entries.Replay(worker, next);
                break;
            case WriteStep.Prepare(_, var entry):
                entries.Prepare(worker, entry);
                break;
            case WriteStep.Commit({ Batch: not null } entry):
                batches.Commit(worker, entry);
                break;
            case WriteStep.Commit(var entry):
                entries.Commit(worker, entry);
                break;
            case WriteStep.RollBack(var entry):
                scheduler.PutBack(entry);
                entry.Transaction?.Rollback();
                break;
            case WriteStep.Repair(var request):
                repair.SetAllAside(request.Reason);
                break;
            case WriteStep.SetAside(var request):
                SetAside(worker, request);
                break;
            case WriteStep.InstallOne(var snapshot):
                if (health.Of(snapshot.Database) is var old and ({ HasDamagedPage: true } or { IsStopped: true }))
                {
                    // The donor has checked every page that it has sent, and has applied the entry at which this lane has stopped.
                    SetAside(worker, new(old.Reason ?? RepairCoordinator.DescribeDamagedPage(snapshot.Database), snapshot.Database));
                }

                repair.Install(snapshot, () => entries.TryCatchUp(worker, snapshot.Index));
                break;
            case WriteStep.Install(var snapshot):
                snapshots.Install(snapshot);
                break;
            case WriteStep.Reject(var snapshot):
                repair.Reject(snapshot);
                break;
            case WriteStep.Record(var first, var last):
                entries.Record(worker, first, last);
                break;
            case WriteStep.Compact compact:
                scheduler.Compacted(worker, isBusy: databases.Compact(step.Scope!.Lane, compact.IsIdle));
                break;
            case WriteStep.Sync(var name, var hasLane):
                databases.Sync(name, hasLane);
                break;
            case WriteStep.Checkpoint(var index):
                Checkpoint(index);
                break;
            default:
                throw new UnreachableException(step.GetType().Name);
        }
    }

    private void SetAside(Worker worker, RepairRequest request)
    {
        scheduler.Discard(worker);
        repair.SetAside(request);
    }

    private void Checkpoint(LogIndex index)
    {
        databases.WriteCheckpoint(index.Value);
        retention.OnCheckpoint(index);
    }
}
