using DistDb.Node.Raft;

namespace DistDb.Node.Transport;

/// <summary>
/// Delivers messages between nodes. Implemented by <see cref="PeerTransport"/>, and by simulated networks in tests. Messages may be lost,
/// and arrive in order within a connection. Bulky ones have their own connection. The sender of every delivered message is authenticated.
/// </summary>
internal interface IPeerTransport
{
    /// <summary>
    /// Connected nodes that are not peers, because they or this node are joining. On a member, these are the nodes that want to join; on a
    /// joining node, the members that it has reached. See <see cref="IdentityOf"/> for details about each.
    /// </summary>
    IReadOnlyCollection<NodeId> NonMembers { get; }

    /// <summary>Whether this process has met a member of an existing cluster, even one that is not its peer.</summary>
    bool HasMetCluster { get; }

    /// <summary>
    /// Called with the reason, for the operator, when a member reports that this node was removed from the cluster. Called at most once, on
    /// any thread. Set it before the first connection.
    /// </summary>
    Action<string>? Expelled { get; set; }

    /// <summary>
    /// Called with a node of another cluster that <see cref="PeerIdentity.ClaimsAcceptor"/>, at each of its attempts to connect, on any
    /// thread. Set it before the first connection.
    /// </summary>
    Action<PeerIdentity>? Claimed { get; set; }

    /// <summary>Connects the transport to its node. Call this first.</summary>
    /// <param name="self">Returns this node's current identity. Called at the beginning of each connection, and by <see cref="SetPeers"/>
    /// to check whether the node is joining.</param>
    /// <param name="receive">Receives the messages. Called on any thread. The next ones wait, so it should return quickly.</param>
    void Introduce(Func<PeerIdentity> self, Action<NodeId, PeerMessage> receive);

    /// <summary>
    /// Sets the peers and their addresses. Connections to other nodes are closed after their queued messages were sent, and messages are
    /// accepted only from peers and non-members. Thread safe, and cheap if nothing has changed. Must also be called when this node has
    /// finished joining.
    /// </summary>
    /// <param name="peers">The recorded data of each peer, without this node.</param>
    /// <param name="removed">Former members, each with the id of its log. A node that connects with that log is informed that it was
    /// removed. Because this is final, include only committed removals.</param>
    void SetPeers(IReadOnlyDictionary<NodeId, PeerRecord> peers, IReadOnlyDictionary<NodeId, ulong> removed);

    /// <summary>
    /// Queues a message to a peer or non-member. The message may be lost, and is dropped if there is no connection. A bulky message is also
    /// dropped while an earlier copy is in transit, so the caller may repeat it at a fixed interval.
    /// </summary>
    void Send(NodeId peer, PeerMessage message);

    /// <summary>The state of the connections with a peer or non-member.</summary>
    LinkState StateOf(NodeId peer);

    /// <summary>The progress of large messages from a peer that are not complete yet.</summary>
    PartCounts PartsOf(NodeId peer);

    /// <summary>
    /// The identity that a node reported when it last authenticated to this process, on any connection; null if it never did.
    /// <see cref="StateOf"/> returns the identity of the process at the peer's address.
    /// </summary>
    PeerIdentity? IdentityOf(NodeId peer);
}
