namespace DistDb.Node.Cluster.Monitoring;

/// <summary>A database in which writes or transactions have waited on the leader for more than a second.</summary>
/// <param name="Count">How many wait; 0 if all have timed out, but the transaction is still open.</param>
/// <param name="BlockedBy">The id of the transaction or write that they wait for, as in <c>GET /activity</c>; or null.</param>
internal sealed record BlockedWrites(string Database, int Count, TimeSpan Longest, string? BlockedBy);
