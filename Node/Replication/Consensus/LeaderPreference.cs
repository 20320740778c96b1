using DistDb.Node.Raft;
using DistDb.Node.Replication.Integrity;
using DistDb.Node.Replication.Members;

namespace DistDb.Node.Replication.Consensus;

/// <summary>Which voters should lead: those whose content is not in doubt, because only they execute writes. Thread safe.</summary>
internal sealed class LeaderPreference(NodeId self, HealthMonitor health, MemberDirectory directory, PeerReports reports)
{
    /// <summary>Whether another voter should lead instead of this node.</summary>
    public bool HasLowPriority => !health.Current.IsTrusted && directory.Membership.Voters.Any(v => v != self && reports.IsTrusted(v));

    /// <summary>Whether a peer is a good leader.</summary>
    public bool IsPreferred(NodeId peer) => reports.IsTrusted(peer);
}
