using DistDb.Node.Raft;

namespace DistDb.Node.Transport;

/// <summary>A requested change of the cluster's membership. The leader applies it through the log, or rejects it with a reason.</summary>
internal closed record MembershipChange(NodeId Node);

/// <summary>Adds a node, or adds it again with a new log. It starts as a learner.</summary>
internal sealed record JoinChange(NodeId Node, ulong LogId, string Address) : MembershipChange(Node);

/// <summary>Removes a node permanently.</summary>
internal sealed record RemoveChange(NodeId Node) : MembershipChange(Node);

/// <summary>Changes a node's address.</summary>
internal sealed record AddressChange(NodeId Node, string Address) : MembershipChange(Node);
