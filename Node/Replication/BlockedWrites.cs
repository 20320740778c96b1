namespace DistDb.Node.Replication;

/// <summary>The writes and transactions that wait for a database on the leader.</summary>
/// <param name="Count">How many wait.</param>
/// <param name="Longest">The longest wait.</param>
/// <param name="BlockedBy">The activity id of the transaction or write that blocks them; null if unknown.</param>
internal sealed record BlockedWrites(string Database, int Count, TimeSpan Longest, string? BlockedBy);
