using DistDb.Node.Commands;
using DistDb.Node.Raft;
using DistDb.Node.Replication.Consensus;
using DistDb.Node.Replication.Integrity;
using DistDb.Node.Replication.Members;
using DistDb.Node.Replication.Reads;
using DistDb.Node.Storage;
using DistDb.Node.Transport;

namespace DistDb.Node.Replication;

/// <summary>Whether this node serves clients, and the error message if it does not. Thread safe.</summary>
internal sealed class NodeAvailability(
    NodeId self,
    NodeState state,
    ClusterSettings cluster,
    RaftStorage storage,
    MemberDirectory directory,
    IPeerTransport transport,
    HealthMonitor health,
    RaftLoop raft,
    bool startsFromBackup,
    Func<ClusterPhase> phase
) : IAvailability
{
    /// <summary>The error while <see cref="IsStopping"/>.</summary>
    public static Failure Stopping { get; } = new(FailureCode.NoQuorum, "This node is stopping. Nothing was done; use another node.");

    /// <summary>The error while <see cref="AwaitsRestore"/>.</summary>
    public static Failure Restoring { get; } =
        new(FailureCode.NotReady, "This node does not have the cluster's data yet (--restore-from). Nothing was done; try again later.");

    /// <summary>Whether the cluster has not restored its backup yet, or this node expects that and does not know the cluster yet.</summary>
    public bool AwaitsRestore => (phase(), startsFromBackup) is (ClusterPhase.Restoring, _) or (ClusterPhase.Unformed, true);

    /// <summary>Whether this node is a member with its current log. False until it is added, or added again.</summary>
    public bool IsMember => directory.Membership.Find(self)?.LogId == storage.LogId;

    /// <summary>Whether this node asks an existing cluster to add it.</summary>
    public bool IsJoining => !IsMember && (cluster.IsJoining || (cluster.HasSeeds && storage.IsVotingSuspended && transport.HasMetCluster));

    /// <summary>The other of two voters, if an operator has started it with a new log to replace it; otherwise null.</summary>
    public Member? ReplacedPartner =>
        IsOneOfTwo
            ? directory.Membership.Members.FirstOrDefault(m =>
                m.IsVoter && m.Id != self && HasLostLog(m.Id) && transport.StateOf(m.Id).Identity is { IsJoining: true }
            )
            : null;

    /// <inheritdoc cref="NodeState.IsStopping"/>
    public bool IsStopping => state.IsStopping;

    /// <inheritdoc cref="NodeState.HasFailed"/>
    public bool HasFailed => state.HasFailed;

    public CancellationToken Stopped => state.Stopping;

    /// <summary>Whether two voters are committed, and no learner that the other one could have promoted without this node.</summary>
    private bool IsOneOfTwo =>
        IsMember
        && raft.View is { IsCommitted: true, Membership: var members }
        && members.IsVoter(self)
        && members.Members.Count(m => m.IsVoter || transport.IdentityOf(m.Id) is not { IsReadReplica: true }) == 2;

    public Failure? Refusal(string? database) =>
        !health.CanServe(database) ? Unavailable(database)
        : AwaitsRestore ? Restoring
        : IsMember ? null
        : new(
            FailureCode.NotReady,
            directory.Membership.Find(self) is null && !IsJoining
                ? "This node is no longer a member of the cluster. Nothing was done; use another node."
                : "This node is joining the cluster and does not have its data yet. Nothing was done; use another node, or try again later."
        );

    public Failure Unavailable(string? database)
    {
        var name = health.FindFailing(database, file => file.CanServe) ?? database ?? DatabaseName.Cluster;
        var data = name == DatabaseName.Cluster ? "the data" : $"the database \"{name}\"";
        var cause = health.Of(name) switch
        {
            { Reason: null, Divergence: { } divergence } =>
                $"This node and others disagree about log entry {divergence.Index} of {data}, and the voters have not decided yet.",
            { IsOutdated: true, Reason: var reason } => reason,
            _ => $"This node's copy of {data} is being replaced with a copy from another node.",
        };
        return new(FailureCode.Repairing, $"{cause} Nothing was done; use another node, or try again in a moment.");
    }

    public string DescribeQuorum()
    {
        if (IsStopping)
        {
            return "this node is stopping.";
        }

        if (IsJoining && raft.Leadership.Leader is null)
        {
            return "this node waits for the other voters to add it, which needs a majority without it; see their health.";
        }

        string[] missing = [.. directory.Peers.Where(p => !transport.StateOf(p).IsReachable).Select(p => $"node {p}")];
        List<string> reasons = missing.Length == 0 ? [] : [$"this node cannot reach {string.Join(" and ", missing)}"];
        NodeId[] voters = [.. directory.Membership.Voters];
        NodeId[] withoutLog = [.. voters.Where(v => v != self && HasLostLog(v))];
        reasons.AddRange(withoutLog.Select(v => $"node {v} has lost its log and cannot vote"));
        var cause = raft.Leadership.Leader is null ? "no leader could be elected" : "the leader did not respond in time";
        var advice =
            withoutLog.Length == 0 || voters.Length - withoutLog.Length >= Quorum.Size(voters.Length) ? ""
            : IsOneOfTwo ? " Start that node once with --rebuild."
            : " The other voters are no majority, so continue with distdb recover.";
        return reasons.Count == 0 ? $"{cause}, although all nodes can be reached." : $"{cause}; {string.Join("; ", reasons)}.{advice}";
    }

    /// <summary>
    /// Whether a member has connected with a new, empty log, for example after <c>--rebuild</c>. Another log id alone does not prove it:
    /// the member may have been added again while this node was away.
    /// </summary>
    private bool HasLostLog(NodeId peer) =>
        directory.Membership.Find(peer) is { LogId: not 0 and var recorded }
        && transport.StateOf(peer).Identity is { HasHistory: false, LogId: var current }
        && current != recorded;
}
