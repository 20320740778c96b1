using DistDb.Node.Cluster.Health;
using DistDb.Node.Commands;
using DistDb.Node.Raft;

namespace DistDb.Node.Lanes;

/// <summary>
/// Chooses the leader's steps in the cluster's lane: operations, changes of the membership, and the cluster's formation. They need other
/// lanes too, so it keeps new writes out of the lanes that they wait for. Part of the <see cref="WriteScheduler"/>; not thread safe.
/// </summary>
internal sealed class OperationChooser(LaneSet lanes, WorkerPool workers, WriteQueue queue, HealthMonitor health, ILaneHost host)
{
    // The lanes that waiting operations need, as found by the last Choose.
    private readonly List<EntryScope> _claims = [];

    /// <summary>The configuration to propose between two batches, or null.</summary>
    public ProposedMembership? Membership { get; set; }

    /// <summary>Whether an operation is waiting for a lane, which must then begin no write.</summary>
    public bool IsClaimed(Lane lane) => _claims.Count > 0 && _claims.Exists(claim => claim.Includes(lane.Name));

    /// <summary>The leader's next step in the cluster's lane, or null. Claims the lanes that its waiting operations need.</summary>
    /// <param name="term">The term in which this node may propose; null if it may not.</param>
    public WriteStep? Choose(Term? term)
    {
        _claims.Clear();
        if (term is not { } led)
        {
            return null;
        }

        var cluster = lanes.Cluster;
        if (cluster.Open is { } proposed)
        {
            _claims.Add(proposed.Scope);
        }

        if (Membership is { } proposal && cluster.Backlog.Count == 0)
        {
            // Raft adds a voter only while all entries are committed, which never happens by itself while several lanes write.
            _claims.Add(EntryScope.All);
            return cluster.IsFree && !lanes.All.Any(IsProposing) ? new WriteStep.Configure(led, proposal) : null;
        }

        if (host.IsUnformed)
        {
            _claims.Add(EntryScope.All);
            return lanes.IsDrained(EntryScope.All) ? new WriteStep.Form(led) : null;
        }

        foreach (var write in health.CanServe(DatabaseName.Cluster) ? queue.PeekOperations() : [])
        {
            var scope = EntryScope.Of(write, host.Databases);
            if (lanes.IsDrained(WithoutStopped(scope, write.Operation)))
            {
                return new WriteStep.Execute(scope, led, write.Id);
            }

            // Only an operation that will succeed may abort a long write, so it gets a trial run first, without that write's lane.
            if (FindDoomed(write.Operation) is { Step.Scope.Lane: var doomed })
            {
                var others = scope with { Others = [.. scope.Others.Where(name => name != doomed)] };
                if (lanes.IsDrained(others))
                {
                    return new WriteStep.Execute(others, led, write.Id) { IsTrial = true };
                }
            }

            // A change of the SQLite library must not make all lanes wait for a long write.
            if (!scope.IsExclusive || workers.Running.All(worker => workers.DurationOf(worker) < WorkerPool.LongStep))
            {
                _claims.Add(scope);
            }
        }

        return null;
    }

    /// <summary>
    /// The lanes that must be drained before an operation. A lane that is stopped at an entry is never drained if all nodes have the same
    /// bug. It is left out for a drop and for the restore of a lost database, because neither depends on the database's content.
    /// </summary>
    private EntryScope WithoutStopped(EntryScope scope, Operation? operation) =>
        ((operation as DropDatabaseOperation)?.Name ?? (operation is LoadDatabaseOperation { IsOfLost: true } load ? load.Name : null))
            is { } name
        && lanes.Find(name) is { IsFree: true } lane
        && health.Of(name).IsStopped
            ? scope with
            {
                Others = [.. scope.Others.Where(other => other != name)],
            }
            : scope;

    /// <summary>The worker whose long write uses the database that an operation drops or replaces; null if none or aborted.</summary>
    public Worker? FindDoomed(Operation? operation) =>
        ((operation as DropDatabaseOperation)?.Name ?? (operation is LoadDatabaseOperation { Replaces: true } load ? load.Name : null))
            is { } name
        && lanes.Find(name)?.Worker is { Step: WriteStep.Execute { Operation: null } or WriteStep.Transact, IsAborted: false } worker
        && workers.DurationOf(worker) >= WorkerPool.LongStep
            ? worker
            : null;

    /// <summary>Whether a lane has an entry that is not committed, or will have one in a moment.</summary>
    private bool IsProposing(Lane lane) =>
        lane.Open is { Stage: EntryStage.Executed }
        || (lane.Worker is { Step: WriteStep.Execute } worker && workers.DurationOf(worker) < WorkerPool.ShortStep);
}
