using DistDb.Node.Cluster.Consensus;
using DistDb.Node.Raft;
using DistDb.Node.Storage;
using DistDb.Node.Transport;

namespace DistDb.Node.Cluster.Members;

/// <summary>This node's standing in the cluster: whether it is a member, and which voters it lacks for a majority. Thread safe.</summary>
internal sealed class OwnMembership(
    ClusterSettings cluster,
    RaftStorage storage,
    MemberDirectory directory,
    DirectoryCopy copy,
    IPeerTransport transport,
    RaftLoop raft
)
{
    // Stays set, because a new member first receives the old entries of the log, whose configurations do not contain it.
    private volatile bool _isNewcomer;

    public NodeId Self => directory.Self;

    /// <summary>The id of this node's log. A node with a new log is a new member.</summary>
    public ulong LogId => storage.LogId;

    /// <summary>Whether the membership lacks this node, and it does not ask to be added.</summary>
    public bool IsRemoved => directory.Membership.Find(Self) is null && !IsJoining;

    /// <summary>Whether this node is a member with its current log. False until it is added, or added again.</summary>
    public bool IsMember => directory.Membership.Find(Self)?.LogId == storage.LogId;

    /// <summary>Whether this node is meant to vote, but is not a voter yet.</summary>
    public bool AwaitsVote => !cluster.IsReadReplica && !directory.Membership.IsVoter(Self);

    /// <summary>Whether this node asks an existing cluster to add it.</summary>
    public bool IsJoining => !IsMember && (cluster.IsJoining || (storage.IsVotingSuspended && HasFoundCluster));

    /// <inheritdoc cref="DirectoryCopy.IsUnconfirmed"/>
    public bool IsUnconfirmedCopy => copy.IsUnconfirmed;

    /// <summary>The other nodes of a new cluster that this node has not met. One that asks to join does not count as met.</summary>
    public IReadOnlyList<NodeId> MissingFounders =>
        [.. cluster.Nodes.Where(node => node != Self && transport.IdentityOf(node) is not { IsJoining: false })];

    /// <summary>The nodes that this node has to meet before it may vote, as sentences with advice; null if there are none.</summary>
    public string? Wait => WaitForFounders ?? WaitForVoters;

    public IReadOnlyList<int> MemberIds => [.. directory.Membership.Members.Select(member => member.Id.Value)];

    public IReadOnlyList<int> VoterIds => [.. directory.Membership.Voters.Select(voter => voter.Value)];

    /// <summary>
    /// Whether this node was started with a new log next to an existing cluster, and should join it: it has discovered the cluster, or the
    /// cluster was formed with a smaller <c>n</c>. This does not apply to a member that has lost its log, because the leader renews such a
    /// member.
    /// </summary>
    private bool HasFoundCluster => (cluster.HasSeeds && transport.HasMetCluster) || _isNewcomer;

    private string? WaitForFounders =>
        storage.IsVotingSuspended
        && storage.LastIndex == LogIndex.Zero
        && !cluster.IsJoining
        && !transport.HasMetCluster
        && MissingFounders is [_, ..] founders
            ? $"This node has no data, and is waiting for {Describe(founders)}, because a new cluster starts only when all of its nodes "
                + "are running. Start the missing nodes with the same <n>, and without --join. If the cluster exists already, start a "
                + "node that has its data."
            : null;

    private string? WaitForVoters =>
        copy.MissingVoters is [_, ..] voters
            ? $"This node runs on a copy of its data directory, which may lack acknowledged writes, so it does not vote until it has met "
                + $"{Describe(voters)}. Start the missing nodes, or upgrade them if they run an older release. If they will not return, "
                + AdviceForLostVoters
            : null;

    /// <summary>A removal needs a leader, and a waiting copy does not count for a majority.</summary>
    private string AdviceForLostVoters =>
        raft.Leadership.Leader is not null
            ? "remove them with distdb members remove <id> --abandon-outbox."
            : "the nodes that may vote are not a majority. Stop all nodes, and use distdb recover on the one with the newest log.";

    /// <summary>Checks whether one of the initial nodes belongs to a cluster that does not have this node.</summary>
    public void Sweep() =>
        _isNewcomer |= cluster.Nodes.Any(node =>
            node != Self && transport.IdentityOf(node) is { HasHistory: true, IsJoining: false } peer && !peer.Members.Contains(Self.Value)
        );

    /// <summary>The other of two voters, if an operator has started it with a new log to replace it; otherwise null.</summary>
    public Member? ReplacedPartner =>
        IsOneOfTwo
            ? directory.Membership.Members.FirstOrDefault(m =>
                m.IsVoter && m.Id != Self && HasLostLog(m.Id) && transport.StateOf(m.Id).Identity is { IsJoining: true }
            )
            : null;

    /// <summary>Whether the committed membership has two voters, and no learner that the other voter could have promoted alone.</summary>
    private bool IsOneOfTwo =>
        IsMember
        && raft.View is { IsCommitted: true, Membership: var members }
        && members.IsVoter(Self)
        && members.Members.Count(m => m.IsVoter || transport.IdentityOf(m.Id) is not { IsReadReplica: true }) == 2;

    /// <summary>Explains why there is no majority, as far as this node knows.</summary>
    public string DescribeQuorum()
    {
        if (raft.Leadership.Leader is null && Wait is { } wait)
        {
            return $"no leader could be elected. {wait}";
        }

        if (IsJoining && raft.Leadership.Leader is null)
        {
            return "this node is waiting for the other voters to add it, which requires a majority without this node; check their health."
                + (cluster.IsAdvertised ? "" : " If it replaces a member that had another address, start it with --advertise.");
        }

        NodeId[] missing = [.. directory.Peers.Where(p => !transport.StateOf(p).IsReachable)];
        List<string> reasons = missing.Length == 0 ? [] : [$"this node cannot reach {Describe(missing)}"];
        NodeId[] voters = [.. directory.Membership.Voters];
        NodeId[] withoutLog = [.. voters.Where(v => v != Self && HasLostLog(v))];
        reasons.AddRange(withoutLog.Select(v => $"node {v} has lost its log and cannot vote"));
        var cause = raft.Leadership.Leader is null ? "no leader could be elected" : "the leader did not respond in time";
        var advice =
            withoutLog.Length == 0 || voters.Length - withoutLog.Length >= Quorum.Size(voters.Length) ? ""
            : IsOneOfTwo ? " Start that node once with --rebuild."
            : " The other voters do not form a majority, so use distdb recover.";
        return reasons.Count == 0 ? $"{cause}, although all nodes can be reached." : $"{cause}; {string.Join("; ", reasons)}.{advice}";
    }

    private static string Describe(IEnumerable<NodeId> nodes) => string.Join(" and ", nodes.Select(node => $"node {node}"));

    /// <summary>
    /// Whether a member has connected with a new, empty log, for example after <c>--rebuild</c>. Another log id alone does not prove it:
    /// the member may have been added again while this node was away.
    /// </summary>
    private bool HasLostLog(NodeId peer) =>
        directory.Membership.Find(peer) is { LogId: not 0 and var recorded }
        && transport.StateOf(peer).Identity is { HasHistory: false, LogId: var current }
        && current != recorded;
}
