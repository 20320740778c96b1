using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Platform;
using DistDb.Node.Replication.Consensus;

namespace DistDb.Node.Replication.Integrity;

/// <summary>The verifications that an operator requests with <c>distdb verify</c>. Thread safe.</summary>
internal sealed class OperatorVerifications(
    RequestTimeouts timeouts,
    DatabaseSet databases,
    ReplicaPosition position,
    HealthMonitor health,
    RaftLoop raft,
    ReplicaVerifier verifier,
    DivergenceHandler divergences,
    NodeAvailability availability
)
{
    /// <inheritdoc cref="ReplicaVerifier.VerifyAsync(bool, Caller, CancellationToken)"/>
    public Task<VerifyAnswer> VerifyAsync(bool repairs, Caller caller, CancellationToken cancellationToken) =>
        VerifyAsync(() => verifier.VerifyAsync(repairs, caller, cancellationToken));

    /// <summary>
    /// Makes this node's content of a database the right one, whatever the others have. They move their files to quarantine and copy it.
    /// </summary>
    /// <exception cref="OperationCanceledException">Cancelled, or the node stops.</exception>
    public Task<VerifyAnswer> KeepAsync(string database, Caller caller, CancellationToken cancellationToken) =>
        VerifyAsync(() => KeepContentAsync(database, caller, cancellationToken));

    private async Task<VerifyAnswer> VerifyAsync(Func<Task<VerifyAnswer>> verify)
    {
        try
        {
            return health.CanServe(DatabaseName.Cluster)
                ? await verify()
                : new VerifyAnswer.NotDone(availability.Unavailable(DatabaseName.Cluster));
        }
        catch (OperationCanceledException) when (availability.IsStopping)
        {
            return new VerifyAnswer.NotDone(NodeAvailability.Stopping);
        }
    }

    private async Task<VerifyAnswer> KeepContentAsync(string database, Caller caller, CancellationToken cancellationToken)
    {
        // What the lane overrules cannot be undone, so a request that cannot succeed must end before that.
        var failure = databases.Files.Contains(database) ? await verifier.ProbeAsync(caller) : DatabaseSet.NoSuchDatabase(database);
        if (failure is not null)
        {
            return new VerifyAnswer.NotDone(failure);
        }

        if (
            health.Of(database) is { IsBeingReplaced: true } or { IsSuperseded: true } or { IsStoppedByBug: true }
            || !divergences.TryBeginKeeping(database)
        )
        {
            var why = divergences.IsKept(database) ? "is already being kept" : "is bad";
            return new VerifyAnswer.NotDone(
                new(FailureCode.Conflict, $"This node's copy of \"{database}\" {why}. Nothing was changed; see GET /status.")
            );
        }

        try
        {
            await CatchUpAsync();
            var answer = await verifier.KeepAsync(database, caller, cancellationToken);

            // Until it has learned of the choice, the leader may have executed more writes on its own content.
            _ = await verifier.ProbeAsync(caller);
            await CatchUpAsync();
            return answer;
        }
        finally
        {
            divergences.EndKeeping(database);
        }

        // The lane must pass the entries at which it would wait for the voters. If that takes too long, its status says so.
        async Task CatchUpAsync()
        {
            using var timeout = timeouts.NewDeadline().CancelAfter(cancellationToken);
            await position.WaitForAsync(database, raft.CommitIndex, timeout.Token).SuppressThrowing();
        }
    }
}
