using DistDb.Node.Commands;
using DistDb.Node.Raft;
using DistDb.Node.Transport;

namespace DistDb.Node.Cluster.Members;

/// <summary>
/// The leader's rules for the membership, one change at a time. Pure functions. They use the id of each node's log: a node whose log is not
/// the recorded one has lost its earlier promises. It becomes a learner without a vote, receives the log again, and becomes a voter once it
/// is up to date.
/// </summary>
internal static class MembershipPolicy
{
    /// <summary>A learner that is at most this many entries behind becomes a voter.</summary>
    public const int PromotionLagMax = 100;

    /// <summary>Dead voters are removed only while more voters than this remain, because fewer do not tolerate a failure.</summary>
    public const int VotersMin = 3;

    /// <summary>The next change that is necessary without a request, or null.</summary>
    public static Membership? NextStep(Membership current, MembershipFacts facts) =>
        WantedStep(current, facts) is { } wanted && StepTowards(current, wanted) is var next && CanCommit(next, facts) ? next : null;

    /// <summary>The configuration to propose for a change: the wanted one, or first its announcement.</summary>
    public static Membership StepTowards(Membership current, Membership wanted) =>
        MembershipRules.NeedsAnnouncement(current, wanted) ? current.WithAnnouncement(true) : wanted;

    private static Membership? WantedStep(Membership current, MembershipFacts facts)
    {
        if (current.Find(facts.Self) is not { } self)
        {
            return null;
        }

        var met = current.Members.Where(m => m.Id != facts.Self && facts.Met.ContainsKey(m.Id)).ToList();
        if (facts.IsNewLeader && met.Any(m => m is { IsVoter: true, LogId: 0 } && !MayVote(m.Id, facts)))
        {
            // The node is about to find out whether it may vote; at the beginning of a cluster, it nearly always may.
            return null;
        }

        if (self.LogId == 0)
        {
            return Begin(current, facts);
        }

        if (HasMoved(self, facts.Address, facts))
        {
            return current.With(self with { Address = facts.Address });
        }

        foreach (var member in met)
        {
            if (facts.Met[member.Id].LogId is var logId && logId != member.LogId)
            {
                return current.With(Renewed(member, logId, facts));
            }

            if (
                !member.IsVoter
                && MayVote(member.Id, facts)
                && !facts.LacksDatabases(member.Id)
                && facts.CommitIndex - facts.Followers[member.Id].MatchIndex <= PromotionLagMax
            )
            {
                return current.With(member with { IsVoter = true });
            }

            if (HasMoved(member, facts.Met[member.Id].Address, facts))
            {
                return current.With(member with { Address = facts.Met[member.Id].Address });
            }
        }

        return null;
    }

    /// <summary>
    /// The next dead member to remove, or null. It is never the master, and is a voter only if <see cref="VotersMin"/> voters remain.
    /// </summary>
    public static Member? FindDead(Membership current, MembershipFacts facts) =>
        current.Members.FirstOrDefault(m =>
            facts.Dead.Contains(m.Id)
            && m.Id != facts.Master
            && (!m.IsVoter || current.Voters.Count() > VotersMin)
            && !IsNeededForItsDatabases(current, m, facts)
            && CanCommit(current.Without(m.Id), facts)
        );

    /// <summary>The membership to propose for a request (the current one if nothing has to change), or why it is rejected.</summary>
    public static (Membership? Membership, Failure? Failure) Evaluate(Membership current, MembershipChange change, MembershipFacts facts)
    {
        var member = current.Find(change.Node);
        switch (change)
        {
            case JoinChange join when current.Removed.TryGetValue(join.Node, out var removed) && removed == join.LogId:
                return Refuse($"Node {join.Node} was removed from this cluster. To add it again, start it once with --rebuild and --join.");
            case JoinChange join when member is null:
                return (current.With(new(join.Node, IsVoter: false, join.LogId, join.Address)), null);
            case JoinChange join
                when member.LogId != join.LogId && facts.Met.TryGetValue(join.Node, out var met) && met.LogId == member.LogId:
                return Refuse(
                    $"Node {join.Node} is a member of this cluster and runs at {met.Address}. Start the new node "
                        + "with another id, or stop the existing node first to replace it."
                );
            case JoinChange join when member.LogId != join.LogId:
                return (current.With(Renewed(member, join.LogId, facts) with { Address = join.Address }), null);
            case JoinChange:
                return (current, null);

            case RemoveChange when member is null:
                return (current, null);
            case RemoveChange remove when remove.Node == facts.Master:
                return Refuse(
                    $"Node {remove.Node} is the master. Make another node the master first (distdb promote <id>), then remove it."
                );
            case RemoveChange remove when facts.FindOnlyCopy(remove.Node) is { } database:
                return Refuse(
                    $"Node {remove.Node} has the database \"{database}\", which the other voters lack. Nothing was changed; wait until "
                        + "they have copied it."
                );
            case RemoveChange remove when facts.Met.ContainsKey(remove.Node) && IsNeededForItsDatabases(current, member, facts):
                return Refuse(
                    $"Without node {remove.Node}, no majority of the voters would have all databases. Nothing was changed; wait until "
                        + "the others have caught up."
                );
            case RemoveChange remove when member.IsVoter:
                var without = current.Without(remove.Node);
                var step = StepTowards(current, without);
                return CanCommit(step, facts) ? (step, null)
                    : step.AnnouncesChange
                        ? Refuse(
                            $"Node {remove.Node} is one of two voters, and cannot be reached, so the cluster has no quorum. Nothing was "
                                + "changed; start that node first, or use distdb recover if it will not return."
                        )
                    : Refuse(
                        $"Without node {remove.Node} the cluster would lose its quorum: no majority of the "
                            + $"remaining voters ({without}) can be reached. "
                            + "Nothing was changed; start the other nodes first."
                    );
            case RemoveChange remove:
                return (current.Without(remove.Node), null);

            case AddressChange address when member is null:
                return (null, NoSuchNode(address.Node, current));
            case AddressChange address
                when current.Members.FirstOrDefault(m => m.Id != address.Node && m.Address == address.Address) is { } other:
                return Refuse(
                    $"{address.Address} is the address of node {other.Id}. Nothing was changed; if that node has "
                        + "moved, change its address first; if it no longer exists, remove it."
                );
            case AddressChange address when member.Address != address.Address && facts.Advertises(address.Node):
                return Refuse(
                    $"Node {address.Node} sets its own address with --advertise. Nothing was changed; restart the node with the new "
                        + "address in --advertise."
                );
            case AddressChange address when member.Address != address.Address && IsNeededAtItsAddress(current, member, facts):
                return Refuse(
                    $"Node {address.Node} is still running at {member.Address}, and the cluster would lose its quorum without it. Nothing "
                        + "was changed; bring the other voters back first, or restart the node with its new address in --advertise."
                );
            case AddressChange address:
                return (member.Address == address.Address ? current : current.With(member with { Address = address.Address }), null);

            default:
                throw new System.Diagnostics.UnreachableException(change.GetType().Name);
        }

        static (Membership?, Failure?) Refuse(string why) => (null, new(FailureCode.Conflict, why));
    }

    public static Failure NoSuchNode(NodeId node, Membership current) =>
        new(FailureCode.NoSuchNode, $"Node {node} is not a member of the cluster; its members are {current}. Nothing was done.");

    /// <summary>Whether the membership already matches a request.</summary>
    public static bool IsDone(Membership membership, MembershipChange change) =>
        change switch
        {
            JoinChange join => membership.Find(join.Node)?.LogId == join.LogId,
            RemoveChange remove => membership.Find(remove.Node) is null,
            AddressChange address => membership.Find(address.Node)?.Address == address.Address,
        };

    /// <summary>
    /// Whether a majority of a configuration's voters is up. Otherwise the configuration could be neither committed nor replaced.
    /// </summary>
    private static bool CanCommit(Membership next, MembershipFacts facts) =>
        next.Voters.Count(voter => IsUp(voter, facts)) >= Quorum.Size(next.Voters.Count());

    private static bool IsUp(NodeId node, MembershipFacts facts) =>
        node == facts.Self || (facts.Followers.TryGetValue(node, out var follower) && follower is { IsActive: true, MayVote: true });

    /// <summary>
    /// Whether the other voters have no majority without a member that responds at its recorded address. Nothing shows that it will respond
    /// at another one. A member that does not respond may always move, because that can be the only way to regain the quorum.
    /// </summary>
    private static bool IsNeededAtItsAddress(Membership current, Member member, MembershipFacts facts) =>
        member.IsVoter
        && current.Voters.Count() is > 1 and var count
        && IsUp(member.Id, facts)
        && current.Voters.Count(voter => voter != member.Id && IsUp(voter, facts)) < Quorum.Size(count);

    /// <summary>Whether a member is a voter, and no majority of the other voters has as many databases as that member.</summary>
    private static bool IsNeededForItsDatabases(Membership current, Member member, MembershipFacts facts) =>
        member.IsVoter
        && current.Without(member.Id).Voters.ToArray() is var others
        && others.Count(voter => facts.CountMissing(voter) <= facts.CountMissing(member.Id)) < Quorum.Size(others.Length);

    /// <summary>The first configuration in a log: the nodes reached so far, with the ids of their logs.</summary>
    private static Membership Begin(Membership current, MembershipFacts facts) =>
        new(
            current.Members.Select(m =>
                m.Id == facts.Self ? m with { LogId = facts.LogId, Address = facts.Address }
                : facts.Met.TryGetValue(m.Id, out var met) && MayVote(m.Id, facts) ? m with { LogId = met.LogId, Address = met.Address }
                : m
            ),
            current.Removed
        );

    /// <summary>
    /// Updates a member whose log differs from the recorded one. If none was recorded and the node reports that it has never voted, it
    /// stays a voter; otherwise it must receive the log again first.
    /// </summary>
    private static Member Renewed(Member member, ulong logId, MembershipFacts facts) =>
        member with
        {
            LogId = logId,
            IsVoter = member is { IsVoter: true, LogId: 0 } && MayVote(member.Id, facts),
        };

    /// <summary>Whether the URL that a node reports must replace the recorded one. Operators must resolve any other difference.</summary>
    private static bool HasMoved(Member member, string own, MembershipFacts facts) =>
        member.Address != own && (member.Address.Length == 0 || facts.Advertises(member.Id) || HasOtherScheme(member.Address, own));

    /// <summary>
    /// Whether the node's own URL differs from the recorded one only in http or https, because it was restarted with or without a
    /// certificate.
    /// </summary>
    private static bool HasOtherScheme(string recorded, string own) =>
        Uri.TryCreate(recorded, UriKind.Absolute, out var old)
        && Uri.TryCreate(own, UriKind.Absolute, out var now)
        && old.Scheme != now.Scheme
        && (old.Host, old.Port) == (now.Host, now.Port);

    /// <summary>Whether a node reports that it may vote with the log that it has. A read replica never does.</summary>
    private static bool MayVote(NodeId node, MembershipFacts facts) =>
        facts.Followers.TryGetValue(node, out var follower)
        && follower.MayVote
        && facts.Met.TryGetValue(node, out var met)
        && !met.IsReadReplica
        && follower.LogId == met.LogId;
}

/// <summary>What the leader knows when it checks the membership.</summary>
/// <param name="Master">The node that accepts schema changes.</param>
/// <param name="IsNewLeader">Whether it was elected only a moment ago.</param>
/// <param name="Met">
/// The connected nodes, and what the process at each address reported about itself. A process that connects with a member's id may be a
/// different node.
/// </param>
/// <param name="Followers">The progress of the other members. Only those that are connected count as active.</param>
/// <param name="Dead">The members that have not responded for so long that they should be removed, unless they had offline writes.</param>
internal sealed record MembershipFacts(
    NodeId Self,
    ulong LogId,
    string Address,
    NodeId Master,
    LogIndex CommitIndex,
    bool IsNewLeader,
    IReadOnlyDictionary<NodeId, PeerIdentity> Met,
    IReadOnlyDictionary<NodeId, FollowerState> Followers,
    IReadOnlySet<NodeId> Dead
)
{
    /// <summary>Whether the leader advertises its URL, see <see cref="PeerIdentity.IsAdvertised"/>.</summary>
    public bool IsAdvertised { get; init; }

    /// <summary>Whether a member lacks more databases than the leader, or has not said how many.</summary>
    public Func<NodeId, bool> LacksDatabases { get; init; } = _ => false;

    /// <summary>Returns the number of databases that a member lacks according to its last report; 0 if there is none.</summary>
    public Func<NodeId, int> CountMissing { get; init; } = _ => 0;

    /// <summary>Returns a database that a connected member has, and no other connected voter; or null.</summary>
    public Func<NodeId, string?> FindOnlyCopy { get; init; } = _ => null;

    /// <summary>Whether the leader or a connected node advertises its URL.</summary>
    public bool Advertises(NodeId node) => node == Self ? IsAdvertised : Met.GetValueOrDefault(node) is { IsAdvertised: true };
}
