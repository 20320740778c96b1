namespace DistDb.Node.Database.Reads;

/// <summary>The times of a database's oldest records that expire, in milliseconds since 1970 UTC; null if it has none.</summary>
/// <param name="ChangeMs">Of the change feed.</param>
/// <param name="ResultMs">Of the results of writes with an idempotency key.</param>
internal sealed record OldestRecords(long? ChangeMs, long? ResultMs);
