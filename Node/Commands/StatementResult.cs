using DistDb.Data.Core;

namespace DistDb.Node.Commands;

/// <summary>The result of a statement.</summary>
/// <param name="RowsAffected">Rows inserted, updated or deleted directly; 0 for a statement that only reads or changes the schema.</param>
/// <param name="LastInsertId">The last rowid inserted so far by the write that contains the statement; 0 for none.</param>
/// <param name="Rows">The returned rows, or null for a statement without columns.</param>
internal sealed record StatementResult(long RowsAffected, long LastInsertId, RowSet? Rows)
{
    /// <summary>The counters after the statement; null if it cannot change them.</summary>
    public SessionCounters? Counters { get; init; }

    /// <summary>
    /// The rows that its triggers, foreign keys and virtual tables have changed, which <c>total_changes()</c> includes. Not stored with an
    /// idempotency key, because the count of a virtual table may differ between replicas.
    /// </summary>
    public long IndirectRows { get; init; }

    /// <summary>The rows that it has scanned without an index, for statistics. Not stored with an idempotency key.</summary>
    public long ScannedRows { get; init; }

    /// <summary>The keys of an INSERT in a tentative write; otherwise null. Not stored with an idempotency key.</summary>
    public GeneratedKeys? Keys { get; init; }

    /// <summary>The counters after the last of some statements; null if none can change them.</summary>
    public static SessionCounters? CountersAfter(IEnumerable<StatementResult> results) =>
        results.LastOrDefault(result => result.Counters is not null)?.Counters;
}

/// <summary>Rows of a result.</summary>
/// <param name="Columns">Column names, in order; may contain duplicates.</param>
/// <param name="Types">The declared type of each column in upper case, or the storage class of its first value if it has none.</param>
/// <param name="Rows">The rows, each with one value per column.</param>
internal sealed record RowSet(IReadOnlyList<string> Columns, IReadOnlyList<string> Types, IReadOnlyList<SqlValue[]> Rows)
{
    /// <summary>
    /// The declared type of each column as in the schema, or null if it has none. Empty if not requested; not stored with an idempotency
    /// key.
    /// </summary>
    public IReadOnlyList<string?> Declared { get; init; } = [];
}
