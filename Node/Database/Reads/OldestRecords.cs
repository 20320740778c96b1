namespace DistDb.Node.Database.Reads;

/// <summary>The times of a database's oldest records that expire, in milliseconds since 1970 UTC; null if it has none.</summary>
/// <param name="ChangeMs">The time of the oldest change in the change feed.</param>
/// <param name="ResultMs">The time of the oldest stored result of a write with an idempotency key, or piece of an import.</param>
internal sealed record OldestRecords(long? ChangeMs, long? ResultMs);
