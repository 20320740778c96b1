using DistDb.Node.Cluster.Consensus;
using DistDb.Node.Commands;
using DistDb.Node.Machine;
using DistDb.Node.Raft;
using DistDb.Node.Transport;

namespace DistDb.Node.Cluster.Members;

/// <summary>
/// On the leader, proposes the changes of the membership that <see cref="MembershipPolicy"/> finds necessary and those that were requested,
/// one at a time. Thread safe.
/// </summary>
internal sealed partial class MembershipManager(
    NodeId self,
    RaftLoop raft,
    MembershipObserver observer,
    Action<Membership, Membership> propose,
    Func<bool> mayAuthorize,
    Func<Caller, Failure?> authorize,
    TimeSpan removeDeadAfter,
    TimeProvider time,
    ILogger logger
)
{
    private const long ProposeAgainMs = 1000;
    private const long NewLeaderMs = 1000;

    /// <summary>
    /// An announced change that has not followed within this time is withdrawn, because neither voter can serve reads alone meanwhile. A
    /// waiting request is repeated much sooner.
    /// </summary>
    private const long AnnouncementMs = 5000;

    private readonly Lock _lock = new();
    private (LogIndex From, long AtMs)? _proposed;
    private Term _ledTerm;
    private long _leadsSinceMs;

    /// <summary>Called every few dozen milliseconds.</summary>
    public void Sweep()
    {
        var now = time.GetTickMs();
        var view = raft.View;
        var leadership = raft.Leadership;
        if (!leadership.IsLeader || leadership.Term != _ledTerm)
        {
            (_ledTerm, _leadsSinceMs) = (leadership.Term, now);
        }

        if (leadership.IsLeader && MayPropose(view))
        {
            ProposeNextStep(view, Facts(view));
        }
    }

    private void ProposeNextStep(ClusterView view, MembershipFacts facts)
    {
        if (MembershipPolicy.NextStep(view.Membership, facts) is { } next)
        {
            Propose(view, next);
        }
        else if (MembershipPolicy.FindDead(view.Membership, facts) is { Id: var dead })
        {
            LogRemovingDead(dead, removeDeadAfter);
            Propose(view, view.Membership.Without(dead));
        }
        else if (view.Membership.AnnouncesChange && time.GetTickMs() - (_proposed?.AtMs ?? _leadsSinceMs) >= AnnouncementMs)
        {
            Propose(view, view.Membership.WithAnnouncement(false));
        }
    }

    /// <summary>Handles a request. Returns why it is rejected; null if the change is in progress or will be requested again.</summary>
    public Failure? Handle(MembershipRequest request)
    {
        var (view, change) = (raft.View, request.Change);
        if (!raft.Leadership.IsLeader || !MayPropose(view) || (request.Caller.Client is not null && !mayAuthorize()))
        {
            return null;
        }

        if (view.Membership.Find(self) is { LogId: 0 })
        {
            // Raft refuses every change before the first configuration. A request that is retried could otherwise take the first
            // configuration's turn forever.
            return null;
        }

        // A retry of a request that has taken effect must not report that nothing was done.
        if (!MembershipPolicy.IsDone(view.Membership, change) && authorize(request.Caller) is { } refusal)
        {
            return refusal;
        }

        var (membership, failure) = MembershipPolicy.Evaluate(view.Membership, change, Facts(view));
        if (failure is not null || membership!.Equals(view.Membership))
        {
            return failure;
        }

        if (change is RemoveChange { Node: var leaving } && leaving == self)
        {
            // This node cannot remove itself. The request is repeated, and the next leader removes it.
            _ = raft.TransferLeadershipAsync();
        }
        else
        {
            Propose(view, membership);
        }

        return null;
    }

    /// <summary>Whether the last change is complete: committed, or lost.</summary>
    private bool MayPropose(ClusterView view)
    {
        lock (_lock)
        {
            return view.IsCommitted
                && !(_proposed is { } p && p.From == view.MembershipIndex && time.GetTickMs() - p.AtMs < ProposeAgainMs);
        }
    }

    private void Propose(ClusterView view, Membership membership)
    {
        lock (_lock)
        {
            _proposed = (view.MembershipIndex, time.GetTickMs());
        }

        propose(membership, view.Membership);
    }

    private MembershipFacts Facts(ClusterView view) => observer.Observe(view, time.GetTickMs() - _leadsSinceMs < NewLeaderMs);

    [LoggerMessage(
        EventId = 471,
        Level = LogLevel.Warning,
        Message = "Removing node {Node} from the cluster, because it has not responded for {RemoveDeadAfter}. To add it again, "
            + "start it with --rebuild --join <address of any node>."
    )]
    private partial void LogRemovingDead(NodeId node, TimeSpan removeDeadAfter);
}
