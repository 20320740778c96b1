namespace DistDb.Data;

/// <summary>Options for <see cref="DistDbConnection.BeginTransaction(DistDbTransactionOptions)"/>.</summary>
public sealed record DistDbTransactionOptions
{
    /// <summary>Whether the transaction may write, and when it waits for the write lock.</summary>
    public DistDbTransactionMode Mode { get; init; }

    /// <summary>
    /// Whether foreign keys are enforced. Set it to false to rebuild a table that others refer to: otherwise, <c>DROP TABLE</c> would
    /// delete rows that refer to it with <c>ON DELETE CASCADE</c>.
    /// </summary>
    public bool ForeignKeys { get; init; } = true;

    /// <summary>
    /// Whether the transaction begins at the master. Otherwise only its schema changes are sent there, and fail at once if it is down.
    /// </summary>
    public bool Schema { get; init; }

    /// <summary>Whether a deferred transaction takes the write lock at its first write, as in SQLite.</summary>
    internal bool LocksAtFirstWrite { get; init; }

    /// <summary>The consistency of its snapshot, and how its statements treat local time.</summary>
    internal Calls.CallOptions ReadOptions { get; init; }

    /// <summary>How long it may last; null for the nodes' limit.</summary>
    internal TimeSpan? Duration { get; init; }
}
