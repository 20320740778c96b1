using DistDb.Node.Cluster;
using DistDb.Node.Cluster.Health;
using DistDb.Node.Cluster.Members;
using DistDb.Node.Commands;
using DistDb.Node.Database;

namespace DistDb.Node.Repair.Integrity;

/// <summary>The verifications that an operator requests with <c>distdb verify</c>. Thread safe.</summary>
internal sealed class OperatorVerifications(
    ulong logId,
    DatabaseSet databases,
    MemberDirectory directory,
    HealthMonitor health,
    ReplicaVerifier verifier,
    NodeAvailability availability
)
{
    /// <inheritdoc cref="ReplicaVerifier.VerifyAsync(bool, Caller, CancellationToken)"/>
    public Task<VerifyAnswer> VerifyAsync(bool repairs, Caller caller, CancellationToken cancellationToken) =>
        VerifyAsync(refusal: null, () => verifier.VerifyAsync(repairs, caller, cancellationToken));

    /// <summary>
    /// Declares this node's content of a database to be correct, regardless of what the other nodes have. They move their files to
    /// quarantine and copy this node's file.
    /// </summary>
    /// <exception cref="OperationCanceledException">Cancelled, or the node stops.</exception>
    public Task<VerifyAnswer> KeepAsync(string database, Caller caller, CancellationToken cancellationToken) =>
        VerifyAsync(RefusalToKeep(database), () => verifier.KeepAsync(database, logId, caller, cancellationToken));

    private async Task<VerifyAnswer> VerifyAsync(Failure? refusal, Func<Task<VerifyAnswer>> verify)
    {
        try
        {
            refusal = health.CanServe(DatabaseName.Cluster) ? refusal : availability.Unavailable(DatabaseName.Cluster);
            return refusal is null ? await verify() : new VerifyAnswer.NotDone(refusal);
        }
        catch (OperationCanceledException) when (availability.IsStopping)
        {
            return new VerifyAnswer.NotDone(NodeAvailability.Stopping);
        }
    }

    /// <summary>Only a voter's file may be kept, because other nodes cannot rely on a non-voter to have the entries after it.</summary>
    private Failure? RefusalToKeep(string database) =>
        !databases.HasFile(database) ? DatabaseSet.NoSuchDatabase(database)
        : health.Of(database) is not { State: ContentState.Good, HasDamagedPage: false }
            ? new(FailureCode.Conflict, $"This node's copy of \"{database}\" is bad. Nothing was changed; see GET /status.")
        : directory.Membership.IsVoter(directory.Self) ? null
        : new(FailureCode.Conflict, "This node is not a voter, so its copy cannot be kept. Nothing was changed; choose a voter.");
}
