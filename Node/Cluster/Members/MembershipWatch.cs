using DistDb.Node.Cluster.Consensus;
using DistDb.Node.Raft;

namespace DistDb.Node.Cluster.Members;

/// <summary>Follows the membership in the log, and lets one of two voters continue alone if the other is being replaced.</summary>
internal sealed partial class MembershipWatch(
    MemberDirectory directory,
    OwnMembership own,
    RaftLoop raft,
    MemberChanges changes,
    ILogger logger
)
{
    private string? _loggedMembers;
    private Member? _loggedPartner;

    /// <summary>Called every few dozen milliseconds.</summary>
    public void Sweep()
    {
        var partner = own.ReplacedPartner;
        if (partner is not null)
        {
            raft.GiveUp(partner);
        }

        if (partner is not null && partner != _loggedPartner)
        {
            _loggedPartner = partner;
            LogContinuesAlone(partner.Id);
        }
    }

    /// <summary>Called by the Raft loop with a new membership, and again when that is committed.</summary>
    public void OnMembershipChanged(ClusterView view)
    {
        directory.Update(view.Membership, view.IsCommitted, view.IsNew);
        if (view.IsCommitted && view.Membership.Removed.TryGetValue(own.Self, out var logId) && logId == own.LogId)
        {
            changes.Expel($"node {own.Self} was removed from this cluster");
        }

        if (view.Membership.ToString() is var members && members != _loggedMembers)
        {
            _loggedMembers = members;
            LogMembers(members);
        }
    }

    [LoggerMessage(
        EventId = 437,
        Level = LogLevel.Warning,
        Message = "Node {Peer}, the only other voter, was started with a new log. This node "
            + "continues alone until the other voter has caught up."
    )]
    private partial void LogContinuesAlone(NodeId peer);

    [LoggerMessage(EventId = 408, Level = LogLevel.Information, Message = "Cluster members: {Members} (non-voters in brackets).")]
    private partial void LogMembers(string members);
}
