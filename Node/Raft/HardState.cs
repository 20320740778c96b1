namespace DistDb.Node.Raft;

/// <summary>Must be on disk before the node sends any response that depends on it (Raft Figure 2, "persistent state").</summary>
/// <param name="Term">The latest term this node has seen.</param>
/// <param name="VotedFor">The candidate that received this node's vote in that term, or null.</param>
internal readonly record struct HardState(Term Term, NodeId? VotedFor);
