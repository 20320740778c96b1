using DistDb.Node.Cluster.Consensus;
using DistDb.Node.Database;
using DistDb.Node.Raft;
using DistDb.Node.Storage;
using DistDb.Node.Transport;

namespace DistDb.Node.Cluster.Members;

/// <summary>Collects what the leader knows about the members, for <see cref="MembershipPolicy"/>. Thread safe.</summary>
/// <param name="removeDeadAfter">See <see cref="MaintenanceOptions.RemoveDeadAfter"/>.</param>
internal sealed class MembershipObserver(
    NodeId self,
    ClusterSettings cluster,
    RaftLoop raft,
    IPeerTransport transport,
    Func<NodeId> master,
    PeerReports reports,
    RaftStorage log,
    MissingDatabases missing,
    TimeSpan removeDeadAfter
)
{
    /// <summary>The facts as they are now.</summary>
    /// <param name="isNewLeader">Whether this node has led for too short a time to have heard from all members.</param>
    public MembershipFacts Observe(ClusterView view, bool isNewLeader) =>
        new(
            self,
            log.LogId,
            cluster.AddressOf(self),
            master(),
            raft.CommitIndex,
            isNewLeader,
            view.Membership.Members.Where(m => m.Id != self)
                .Select(m => (m.Id, transport.StateOf(m.Id).Identity))
                .Where(m => m.Identity is not null)
                .ToDictionary(m => m.Id, m => m.Identity!),
            // Raft counts a follower as active for a while after it was given an address at which nothing responds.
            view.Followers.ToDictionary(f => f.Id, f => f with { IsActive = f.IsActive && transport.StateOf(f.Id).IsConnected }),
            view.Followers.Select(f => f.Id)
                .Where(id => removeDeadAfter > TimeSpan.Zero && raft.SilenceOf(id) >= removeDeadAfter && !reports.HasOfflineWrites(id))
                .ToHashSet()
        )
        {
            IsAdvertised = cluster.IsAdvertised,

            // A report from before a snapshot does not show which databases the snapshot has made missing.
            LacksDatabases = node =>
                reports.HoldingsOf(node) is not { } has || has.Last < log.BaseIndex || has.MissingCount > missing.All.Count,
            CountMissing = node => node == self ? missing.All.Count : reports.HoldingsOf(node)?.MissingCount ?? 0,
            FindOnlyCopy = node =>
                missing.All.Keys.FirstOrDefault(name =>
                    reports.IsTrusted(node, name)
                    && !view.Membership.Voters.Any(voter => voter != node && voter != self && reports.IsTrusted(voter, name))
                ),
        };
}
