namespace DistDb.Node.Commands;

/// <summary>
/// The context of a write that is an interactive transaction (docs/design/transactions.md). Its statements ran one by one, and the client
/// received their results, before the log entry was created. So replicas must use the time and the seed of that execution. Each statement
/// has its own savepoint, and the client's own savepoints are included as statements. An empty text represents a failed statement, which
/// only changes the result of <c>changes()</c>. Statements that only read are omitted.
/// </summary>
/// <param name="Transaction">The transaction's id. A commit on its way to the leader has the rest in its
/// <see cref="CommitRequest"/>.</param>
/// <param name="TimeMs">The value of <c>'now'</c>, in milliseconds since 1970 UTC.</param>
/// <param name="Seed">The seed of <c>random()</c> and <c>randomblob()</c>, combined with a statement's position.</param>
internal sealed record TransactionContext(Guid Transaction, long TimeMs = 0, ulong Seed = 0)
{
    /// <summary>
    /// Represents a failed statement. In the log it has the client's counters after the failure, because SQLite keeps the rowid of an
    /// insert that has failed halfway. They appear only in the results, and have no effect on the database.
    /// </summary>
    public static Statement Failed { get; } = new("", StatementParameters.None);
}
