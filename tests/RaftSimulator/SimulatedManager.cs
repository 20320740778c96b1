using DistDb.Node.Cluster.Members;
using DistDb.Node.Raft;
using DistDb.Node.Transport;

namespace DistDb.Tests.RaftSimulator;

/// <summary>
/// A node's membership management, like in the real server. It exchanges log identities with the other nodes, and allows its node to vote
/// when the cluster is as new as its log. As leader, it records log identities, demotes voters with a new log, promotes learners that have
/// caught up, and performs the operator's changes. <see cref="SimulationParameters.RunsMembershipPolicy"/> selects the rules for that.
/// </summary>
internal sealed class SimulatedManager(
    SimulatedNode node,
    Membership initial,
    SimulationParameters parameters,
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

    public void Request(RequestedMembershipChange requested)
    {
        if (_pendingChanges.Count < PendingChangesMax)
        {
            _pendingChanges.Enqueue(requested);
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
            if (other.Id != node.Id && random.Next(4) == 0 && IsConnected(other.Id))
            {
                _met[other.Id] = (other.ShownLogId, other.IsFounder && !other.HasHistory);
            }
        }
    }

    private void Manage(RaftNode core)
    {
        var next =
            parameters.RunsMembershipPolicy ? AskPolicy(core)
            : Next(core) is { } wanted && CanDecide(core, wanted) ? wanted
            : null;
        if (next is null)
        {
            return;
        }

        next = MembershipPolicy.StepTowards(core.Membership, next);
        if (CoreTampering.TryProposeMembership(core, next, sabotage))
        {
            trace.Add($"proposes {next} as members", node.Id, number: core.LastIndex.Value);
            checker.OnStep(node);
        }
    }

    /// <summary>The change that the product would propose now, or null.</summary>
    private Membership? AskPolicy(RaftNode core)
    {
        var facts = new MembershipFacts(
            node.Id,
            node.ShownLogId,
            Address: "",
            Master: node.Id,
            core.CommitIndex,
            IsNewLeader: false,
            _met.Where(met => IsConnected(met.Key)).ToDictionary(met => met.Key, met => Identity(met.Key, met.Value.LogId)),
            core.FollowerProgress.ToDictionary(follower => follower.Id, follower => follower with { IsActive = IsActive(follower) }),
            Dead: new HashSet<NodeId>()
        );
        if (MembershipPolicy.NextStep(core.Membership, facts) is { } step)
        {
            return step;
        }

        MembershipChange? change = TakeRequest() switch
        {
            { What: RequestedMembershipChange.Kind.Add, Node: var id } when facts.Met.TryGetValue(id, out var met) => new JoinChange(
                id,
                met.LogId,
                ""
            ),
            { What: RequestedMembershipChange.Kind.Remove, Node: var id } => new RemoveChange(id),
            _ => null,
        };
        var next = change is null ? null : MembershipPolicy.Evaluate(core.Membership, change, facts).Membership;
        return core.Membership.Equals(next) ? null : next;
    }

    /// <summary>What a node reports in its handshake. Only the id of its log matters here.</summary>
    private static PeerIdentity Identity(NodeId id, ulong logId) =>
        new()
        {
            Node = id.Value,
            LogId = logId,
            HasHistory = true,
            Address = "",
            IsJoining = false,
            ClusterSize = 0,
            ClusterId = Guid.Empty,
            Sqlite = "",
            SqliteLibraries = [],
            Version = "",
        };

    /// <summary>Whether a majority of the new configuration is reachable. Otherwise, it could neither be committed nor replaced.</summary>
    private bool CanDecide(RaftNode core, Membership next) =>
        1 + core.FollowerProgress.Count(f => IsAtHand(f) && next.IsVoter(f.Id)) > next.Voters.Count() / 2;

    private bool IsAtHand(FollowerState follower) => follower.MayVote && IsActive(follower);

    /// <summary>
    /// Whether a follower is reachable. After the cluster has been healed, this is exact, because the loss of a voter would be an
    /// additional fault.
    /// </summary>
    private bool IsActive(FollowerState follower) => follower.IsActive && (!network.IsHealthy || IsConnected(follower.Id));

    private bool IsConnected(NodeId peer) => node.Cluster[peer.Value].IsUp && network.IsConnected(node.Id, peer);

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
                && (!parameters.KeepsLearners || network.IsHealthy ? random.Next(3) > 0 : random.Next(100) == 0)
            )
            {
                return next.With(member with { IsVoter = true });
            }
        }

        return next.Equals(known) ? Granted(next) : next;
    }

    /// <summary>Whether the information about a follower comes from the log with this identity.</summary>
    private bool IsSaidBy(ulong logId, FollowerState follower) => follower.LogId == logId || sabotage == Sabotage.LostLogsCounted;

    private RequestedMembershipChange? TakeRequest()
    {
        if (network.IsHealthy)
        {
            _pendingChanges.Clear();
        }

        return _pendingChanges.TryDequeue(out var requested) && requested.Node != node.Id ? requested : null;
    }

    private Membership? Granted(Membership known)
    {
        if (TakeRequest() is not { } requested)
        {
            return null;
        }

        var member = known.Find(requested.Node);
        return requested.What switch
        {
            RequestedMembershipChange.Kind.Add when member is null && _met.TryGetValue(requested.Node, out var met) => known.With(
                new(requested.Node, IsVoter: false, met.LogId, "")
            ),
            RequestedMembershipChange.Kind.Remove when member is not null => known.Without(requested.Node),
            RequestedMembershipChange.Kind.Demote when member is { IsVoter: true } => known.With(member with { IsVoter = false }),
            _ => null,
        };
    }
}
