using DistDb.Node.Cluster.Consensus;
using DistDb.Node.Cluster.Members;
using DistDb.Node.Commands;
using DistDb.Node.Raft;
using DistDb.Node.Transport;

namespace DistDb.Node.Cluster;

/// <summary>This node's view of the cluster: which nodes it has, and what their roles and addresses are. Thread safe.</summary>
internal sealed class ClusterTopology(
    bool isReadReplica,
    MemberDirectory directory,
    RaftLoop raft,
    AppliedState applied,
    IPeerTransport transport,
    PeerReports reports
)
{
    public NodeId Self => directory.Self;

    /// <summary>The current leader; null if this node knows none.</summary>
    public NodeId? Leader => raft.Leadership.Leader;

    /// <summary>The cluster's id; empty until the first leader has assigned it.</summary>
    public Guid ClusterId => applied.ClusterId;

    /// <inheritdoc cref="AppliedState.Timeline"/>
    public Timeline? Timeline => applied.Timeline;

    /// <summary>The master. Only the master can restore databases and, unless the policy says otherwise, change the schema.</summary>
    public NodeId Master => applied.Rules.Master;

    /// <summary>Which nodes accept schema changes.</summary>
    public SchemaPolicy SchemaPolicy => applied.Rules.SchemaPolicy;

    /// <summary>The <see cref="ProtocolVersion"/> that the cluster uses.</summary>
    public int Protocol => applied.Rules.Protocol;

    /// <summary>Why the cluster still uses the previous release's protocol, as a clause with advice; null if it does not wait.</summary>
    public string? UpgradeObstacle =>
        applied.Rules is { Phase: not ClusterPhase.Unformed, Protocol: < ProtocolVersion.Current }
            ? directory.FindUpgradeObstacle(ProtocolVersion.Current)
            : null;

    /// <summary>The cluster's members according to this node's log.</summary>
    public Membership Membership => directory.Membership;

    /// <summary>All other members of the cluster.</summary>
    public IReadOnlyList<NodeId> Peers => directory.Peers;

    /// <summary>Whether a node never votes, as it reported when it last connected.</summary>
    public bool IsReadReplica(NodeId node) => node == Self ? isReadReplica : transport.IdentityOf(node) is { IsReadReplica: true };

    public bool IsConnected(NodeId peer) => transport.StateOf(peer).IsConnected;

    /// <summary>A peer's state as this node sees it.</summary>
    public PeerView ViewOf(NodeId peer) => new(transport.StateOf(peer), reports.StatusOf(peer));

    /// <summary>
    /// A member's base URL without a trailing slash, such as <c>http://127.0.0.1:8081</c>; empty if the node is not a member. A member
    /// that was never discovered has a reserved name that does not resolve (RFC 2606), so clients treat it like any node that is down.
    /// </summary>
    public string AddressOf(NodeId node) =>
        directory.AddressOf(node) is var address && (address.Length > 0 || Membership.Find(node) is null)
            ? address
            : $"{new Uri(AddressOf(Self)).Scheme}://undiscovered-{node}.invalid";

    /// <inheritdoc cref="MemberDirectory.AwaitedNodes"/>
    public IReadOnlyList<NodeId> AwaitedNodes => directory.AwaitedNodes;
}
