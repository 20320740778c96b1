using DistDb.Node.Cluster;
using DistDb.Node.Cluster.Consensus;
using DistDb.Node.Cluster.Health;
using DistDb.Node.Cluster.Members;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Repair;
using DistDb.Node.Repair.Integrity;

namespace DistDb.Node.Requests.Readiness;

/// <summary>Whether this node is ready to serve clients. Thread safe.</summary>
internal sealed class NodeReadiness(
    DatabaseSet databases,
    RaftLoop raft,
    AppliedState applied,
    HealthMonitor health,
    RepairReporter repair,
    PeerReports reports,
    LeaderPreference preference,
    MemberHoldings holdings,
    ReplicaProgress progress,
    RoundTrips trips,
    NodeAvailability availability
)
{
    /// <inheritdoc cref="NodeAvailability.AwaitsRestore"/>
    public bool AwaitsRestore => availability.AwaitsRestore;

    /// <summary>Whether this node can serve writes and strong reads, and counts for a majority unless it is a read replica.</summary>
    public bool IsReady =>
        !availability.HasFailed
        && !availability.IsDraining
        && IsUpToDate
        && !AwaitsRestore
        && !IsSuspect
        && !IsLeaderSuspect
        && !raft.LacksMajority
        && !progress.IsStalled
        && !availability.AwaitsVote
        && !availability.IsUnconfirmedCopy
        && trips.AreInTime;

    /// <summary>Whether no other voter has fewer suspect files, so that a backup of this node has the fewest gaps.</summary>
    public bool HasBestFiles => !preference.HasMoreTrouble;

    /// <summary>Whether this node has been away or is new, and still lacks databases that the others have.</summary>
    public bool IsCatchingUp => holdings.AwaitsCopies && !HasBestFiles;

    /// <summary>
    /// Whether clients should use another node because of this node's files. One bad database does not count while another works, because a
    /// load balancer would take the node away from all tenants. A mark never counts, because a tenant can cause it on most nodes.
    /// </summary>
    private bool IsSuspect =>
        IsCatchingUp || !health.CanServe(DatabaseName.Cluster) || (health.Trouble > 0 && !databases.Names.Any(IsUsable));

    /// <summary>Whether another node leads and does not execute writes.</summary>
    private bool IsLeaderSuspect => raft.Leadership.Leader is { } leader && reports.IsSuspect(leader);

    /// <summary>Whether a leader is known, and the databases are nearly up to date.</summary>
    public bool IsUpToDate =>
        raft.Leadership.Leader is not null
        && applied.ClusterId != Guid.Empty
        && progress.IsCaughtUp
        && availability.IsMember
        && health.CanServe(DatabaseName.Cluster);

    /// <summary>Why this node is not ready in one aspect, as a sentence; null if that aspect is fine.</summary>
    public string? ProblemWith(ReadinessAspect aspect) =>
        aspect switch
        {
            ReadinessAspect.Membership when availability.IsDraining => "This node is stopping.",
            ReadinessAspect.Leader when raft.Leadership.Leader is null => $"The leader is unknown: {availability.DescribeQuorum()}",
            ReadinessAspect.Leader when raft.LacksMajority =>
                "This node is the leader, but cannot commit: too many voters are down, or need a snapshot to catch up.",
            ReadinessAspect.Leader when IsLeaderSuspect =>
                $"The leader, node {raft.Leadership.Leader}, accepts no writes, because its data is suspect; see its status.",
            ReadinessAspect.Membership or ReadinessAspect.Progress when health.IsReplacingAll && !progress.IsReceiving => null,
            ReadinessAspect.Membership when applied.ClusterId == Guid.Empty =>
                "The cluster has not been formed yet, or this node has not been informed.",
            ReadinessAspect.Membership when !availability.IsMember =>
                "This node is not a member of the cluster, or has not been added yet.",
            ReadinessAspect.Membership when availability.AwaitsVote =>
                "This node is not a voter yet, so it cannot replace another node. It becomes a voter when it has caught up.",
            ReadinessAspect.Membership when availability.IsUnconfirmedCopy && raft.Leadership.Leader is not null => availability.Wait
                ?? "This node runs on a copy of its data directory, and has not caught up with the other nodes yet.",
            ReadinessAspect.Progress => progress.FindProblem() ?? FindLateTrip(),
            ReadinessAspect.Content when IsSuspect => repair.View is { } task ? $"{task.Reason} {task.Step}" : null,
            ReadinessAspect.Content when AwaitsRestore =>
                $"This node is waiting for the cluster's data (--restore-from); see the log of node {applied.Rules.Master}.",
            _ => null,
        };

    private string? FindLateTrip() =>
        trips.AreInTime || raft.Leadership.Leader is null
            ? null
            : $"This node does not receive the leader's latest entries within {RoundTrips.DurationMaxMs / 1000} s; its link or disk is "
                + "too slow, or it has just connected.";

    private bool IsUsable(string database) => database != DatabaseName.HistoryQuery.Value && health.CanRead(database);
}
