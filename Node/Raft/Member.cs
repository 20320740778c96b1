namespace DistDb.Node.Raft;

/// <summary>A node of the cluster, as recorded in a configuration entry.</summary>
/// <param name="IsVoter">Whether it counts for majorities. Otherwise it is a learner, which receives the log but does not vote (thesis
/// §4.2.1).</param>
/// <param name="LogId">The id of its log: a random number created with the log file; 0 until the node has connected. A node that returns
/// with another log has lost its earlier votes and confirmations, so it must not be treated as the same voter.</param>
/// <param name="Address">Its URL, such as <c>http://127.0.0.1:8081</c>; opaque to the core.</param>
internal sealed record Member(NodeId Id, bool IsVoter, ulong LogId, string Address);
