using DistDb.Node.Raft;

namespace DistDb.Node.Cluster.Consensus;

/// <summary>
/// Immutable view of the cluster's members according to this node's log. The Raft loop replaces it when something changes.
/// </summary>
/// <param name="Membership">The newest configuration in the log, committed or not; the one from the command line until there is
/// one.</param>
/// <param name="MembershipIndex">The index of that configuration; zero if it is from the command line or its entry was truncated.</param>
/// <param name="IsNew">Whether it was created while this process ran, see <see cref="StartupCommitPoint"/>.</param>
/// <param name="Followers">At the leader, the progress of each other member; otherwise empty.</param>
internal sealed record ClusterView(
    Membership Membership,
    LogIndex MembershipIndex,
    bool IsCommitted,
    bool IsNew,
    IReadOnlyList<FollowerState> Followers
);
