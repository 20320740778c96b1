using DistDb.Node.Commands;
using DistDb.Node.Replication.Integrity;
using DistDb.Node.Replication.Members;
using DistDb.Node.Replication.Reads;

namespace DistDb.Node.Replication;

/// <summary>Whether this node serves clients, and the error message if it does not. Thread safe.</summary>
internal sealed class NodeAvailability(
    NodeState state,
    OwnMembership membership,
    HealthMonitor health,
    bool startsFromBackup,
    Func<ClusterPhase> phase
) : IAvailability
{
    /// <summary>The error while <see cref="IsStopping"/>.</summary>
    public static Failure Stopping { get; } = new(FailureCode.NoQuorum, "This node is stopping. Nothing was done; use another node.");

    /// <summary>The error while <see cref="AwaitsRestore"/>.</summary>
    public static Failure Restoring { get; } =
        new(FailureCode.NotReady, "This node does not have the cluster's data yet (--restore-from). Nothing was done; try again later.");

    /// <summary>Whether the cluster has not restored its backup yet, or this node expects that and does not know the cluster yet.</summary>
    public bool AwaitsRestore => (phase(), startsFromBackup) is (ClusterPhase.Restoring, _) or (ClusterPhase.Unformed, true);

    /// <inheritdoc cref="OwnMembership.IsMember"/>
    public bool IsMember => membership.IsMember;

    /// <inheritdoc cref="OwnMembership.AwaitsVote"/>
    public bool AwaitsVote => membership.AwaitsVote;

    /// <inheritdoc cref="NodeState.IsStopping"/>
    public bool IsStopping => state.IsStopping;

    /// <inheritdoc cref="NodeState.IsDraining"/>
    public bool IsDraining => state.IsDraining;

    /// <inheritdoc cref="NodeState.HasFailed"/>
    public bool HasFailed => state.HasFailed;

    public CancellationToken Stopped => state.Stopping;

    /// <inheritdoc cref="FileHealth.IsStoppedByBug"/>
    public bool IsStoppedByBug(string database) => health.Of(database).IsStoppedByBug;

    /// <inheritdoc cref="FileHealth.HasDamagedPage"/>
    public bool HasDamagedPage(string database) => health.Of(database).HasDamagedPage;

    public Failure? Refusal(string? database) =>
        !health.CanServe(database) ? Unavailable(database)
        : AwaitsRestore ? Restoring
        : IsMember ? null
        : new(
            FailureCode.NotReady,
            membership.IsRemoved
                ? "This node is no longer a member of the cluster. Nothing was done; use another node."
                : "This node is joining the cluster and does not have its data yet. Nothing was done; use another node, or try again later."
        );

    public Failure Unavailable(string? database)
    {
        var name = health.FindFailing(database, file => file.CanServe) ?? database ?? DatabaseName.Cluster;
        var data = name == DatabaseName.Cluster ? "the data" : $"the database \"{name}\"";
        var cause = health.Of(name) switch
        {
            { Reason: null, Divergence: { IsOfBug: true } bug } => bug.Reason,
            { Reason: null, Divergence: { } divergence } =>
                $"This node and others disagree about log entry {divergence.Index} of {data}, and the voters have not decided yet.",
            { IsOutdated: true, Reason: var reason } => reason,
            _ => $"This node's copy of {data} is being replaced with a copy from another node.",
        };
        return new(FailureCode.Repairing, $"{cause} Nothing was done; use another node, or try again in a moment.");
    }

    public string DescribeQuorum() => IsStopping ? "this node is stopping." : membership.DescribeQuorum();
}
