using DistDb.Node.Raft;

namespace DistDb.Tests.Simulator;

/// <summary>
/// A node's membership management, like in the real server. It exchanges log identities with the other nodes, and allows its node to vote
/// when the cluster is as new as its log. As leader, it records log identities, demotes voters with a new log, promotes learners that have
/// caught up, and performs the operator's changes.
/// </summary>
internal sealed class SimulatedManager(
    SimulatedNode node,
    Membership initial,
    Random random,
    Trace trace,
    SafetyChecker checker,
    SimulatedNetwork network,
    Sabotage sabotage
)
{
    private const int PendingChangesMax = 4;

    private readonly Dictionary<NodeId, (ulong LogId, bool IsNewFounder)> _met = [];
    private readonly Queue<RequestedMembershipChange> _pendingChanges = new();

    public void Wish(RequestedMembershipChange wish)
    {
        if (_pendingChanges.Count < PendingChangesMax)
        {
            _pendingChanges.Enqueue(wish);
        }
    }

    public void Tick()
    {
        var isNew = node.IsVotingSuspended && node.Disk.LatestMembership is null;
        if (!isNew && node.Core!.Role != Role.Leader)
        {
            _met.Clear();
            _pendingChanges.Clear();
            return;
        }

        Meet();
        if (
            isNew
            && initial.IsVoter(node.Id)
            && initial.Voters.All(v => v == node.Id || (_met.TryGetValue(v, out var met) && met.IsNewFounder))
        )
        {
            trace.Add("is released", node.Id);
            node.AllowVoting();
        }

        if (node.Core!.Role == Role.Leader)
        {
            Manage(node.Core);
        }
    }

    /// <summary>Exchanges identities with connected nodes. Like a real handshake, this requires both nodes to be running.</summary>
    private void Meet()
    {
        foreach (var other in node.Cluster)
        {
            if (other.Id != node.Id && random.Next(4) == 0 && other.IsUp && network.IsConnected(node.Id, other.Id))
            {
                _met[other.Id] = (other.ShownLogId, other.IsFounder && !other.HasHistory);
            }
        }
    }

    private void Manage(RaftNode core)
    {
        if (Next(core) is not { } next || !CanDecide(core, next))
        {
            return;
        }

        if (CoreTampering.TryProposeMembership(core, next, sabotage))
        {
            trace.Add($"proposes {next} as members", node.Id, number: core.LastIndex.Value);
            checker.OnStep(node);
        }
    }

    /// <summary>Whether a majority of the new configuration is reachable. Otherwise, it could neither be committed nor replaced.</summary>
    private bool CanDecide(RaftNode core, Membership next) =>
        1 + core.FollowerProgress.Count(f => IsAtHand(f) && next.IsVoter(f.Id)) > next.Voters.Count() / 2;

    /// <summary>
    /// Whether a voter is reachable. After the cluster has been healed, this is exact, because the loss of a voter would be an additional
    /// fault.
    /// </summary>
    private bool IsAtHand(FollowerState follower) =>
        follower is { IsActive: true, MayVote: true }
        && (!network.IsHealthy || (node.Cluster[follower.Id.Value].IsUp && network.IsConnected(node.Id, follower.Id)));

    private Membership? Next(RaftNode core)
    {
        var known = core.Membership;
        var self = new Member(node.Id, IsVoter: true, node.ShownLogId, "");
        var next = known.With(self);
        foreach (var follower in core.FollowerProgress)
        {
            var member = known.Find(follower.Id)!;
            if (!_met.TryGetValue(follower.Id, out var met))
            {
                continue;
            }

            if (member.IsVoter && member.LogId == 0 && follower is { MayVote: true } && IsSaidBy(met.LogId, follower))
            {
                next = next.With(member with { LogId = met.LogId });
            }
            else if (
                member.IsVoter ? member.LogId != met.LogId && follower is { IsActive: true, MayVote: false } : member.LogId != met.LogId
            )
            {
                return next.With(member with { IsVoter = false, LogId = met.LogId });
            }
            else if (
                !member.IsVoter
                && IsAtHand(follower)
                && IsSaidBy(met.LogId, follower)
                && follower.MatchIndex >= core.CommitIndex
                && (core.Upstream is null || network.IsHealthy ? random.Next(3) > 0 : random.Next(100) == 0)
            )
            {
                return next.With(member with { IsVoter = true });
            }
        }

        return next.Equals(known) ? Granted(next) : next;
    }

    /// <summary>Whether the information about a follower comes from the log with this identity.</summary>
    private bool IsSaidBy(ulong logId, FollowerState follower) => follower.LogId == logId || sabotage == Sabotage.LostLogsCounted;

    private Membership? Granted(Membership known)
    {
        if (network.IsHealthy)
        {
            _pendingChanges.Clear();
        }

        if (!_pendingChanges.TryDequeue(out var wish) || wish.Node == node.Id)
        {
            return null;
        }

        var member = known.Find(wish.Node);
        return wish.What switch
        {
            RequestedMembershipChange.Kind.Add when member is null && _met.TryGetValue(wish.Node, out var met) => known.With(
                new(wish.Node, IsVoter: false, met.LogId, "")
            ),
            RequestedMembershipChange.Kind.Remove when member is not null => known.Without(wish.Node),
            RequestedMembershipChange.Kind.Demote when member is { IsVoter: true } => known.With(member with { IsVoter = false }),
            _ => null,
        };
    }
}
