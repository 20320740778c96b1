using DistDb.Node.Cluster.Health;
using DistDb.Node.Cluster.Members;
using DistDb.Node.Commands;

namespace DistDb.Node.Cluster;

/// <summary>Whether this node serves clients, and the error message if it does not. Thread safe.</summary>
internal sealed class NodeAvailability(
    NodeState state,
    OwnMembership membership,
    HealthMonitor health,
    bool startsFromBackup,
    Func<WriteRules> rules
) : IAvailability
{
    /// <summary>The error while <see cref="IsStopping"/>.</summary>
    public static Failure Stopping { get; } = new(FailureCode.NoQuorum, "This node is stopping. Nothing was done; use another node.");

    /// <summary>The error while <see cref="AwaitsRestore"/>.</summary>
    public static Failure Restoring { get; } =
        new(FailureCode.NotReady, "This node does not have the cluster's data yet (--restore-from). Nothing was done; try again later.");

    /// <summary>Whether the cluster has not restored its backup yet, or this node expects that and does not know the cluster yet.</summary>
    public bool AwaitsRestore => (rules().Phase, startsFromBackup) is (ClusterPhase.Restoring, _) or (ClusterPhase.Unformed, true);

    /// <inheritdoc cref="OwnMembership.IsMember"/>
    public bool IsMember => membership.IsMember;

    /// <inheritdoc cref="OwnMembership.AwaitsVote"/>
    public bool AwaitsVote => membership.AwaitsVote;

    /// <inheritdoc cref="OwnMembership.IsUnconfirmedCopy"/>
    public bool IsUnconfirmedCopy => membership.IsUnconfirmedCopy;

    /// <inheritdoc cref="OwnMembership.Wait"/>
    public string? Wait => membership.Wait;

    /// <summary>The error during a <see cref="Wait"/>, or null.</summary>
    public Failure? WaitRefusal => Wait is { } wait ? new(FailureCode.NotReady, $"{wait} Nothing was done.") : null;

    /// <inheritdoc cref="NodeState.IsStopping"/>
    public bool IsStopping => state.IsStopping;

    /// <inheritdoc cref="NodeState.IsDraining"/>
    public bool IsDraining => state.IsDraining;

    /// <inheritdoc cref="NodeState.HasFailed"/>
    public bool HasFailed => state.HasFailed;

    public CancellationToken Stopped => state.Stopping;

    /// <inheritdoc cref="FileHealth.IsStopped"/>
    public bool IsStopped(string database) => health.Of(database).IsStopped;

    public bool HasAlarm(string database) => rules().Alarms.ContainsKey(database);

    /// <inheritdoc cref="FileHealth.HasDamagedPage"/>
    public bool HasDamagedPage(string database) => health.Of(database).HasDamagedPage;

    /// <summary>Whether a peer may copy a file. A marked file may be copied only during an alarm (docs/design/integrity.md).</summary>
    public bool MayBeCopied(string name) =>
        health.CanRead(name) && health.Of(name) is { HasDamagedPage: false } file && (file.Mark is null || HasAlarm(name));

    public Failure? Refusal(string? database) =>
        !health.CanServe(database) ? Unavailable(database)
        : !IsMember && WaitRefusal is { } waiting ? waiting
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
        return health.Of(name).Explain(name, HasAlarm(name));
    }

    public string DescribeQuorum() => IsStopping ? "this node is stopping." : membership.DescribeQuorum();
}
