using DistDb.Node.Commands;

namespace DistDb.Node.Replication.Integrity;

/// <summary>The verifications that an operator requests with <c>distdb verify</c>. Thread safe.</summary>
internal sealed class OperatorVerifications(HealthMonitor health, ReplicaVerifier verifier, RepairCoordinator repair, NodeAvailability availability)
{
    /// <inheritdoc cref="ReplicaVerifier.VerifyAsync(bool, Caller, CancellationToken)"/>
    public Task<VerifyAnswer> VerifyAsync(bool repairs, Caller caller, CancellationToken cancellationToken) =>
        VerifyAsync(() => verifier.VerifyAsync(repairs, caller, cancellationToken));

    /// <inheritdoc cref="RepairCoordinator.KeepAsync"/>
    public Task<VerifyAnswer> KeepAsync(string database, Caller caller, CancellationToken cancellationToken) =>
        VerifyAsync(() => repair.KeepAsync(database, caller, cancellationToken));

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

}
