using DistDb.Node.Commands;

namespace DistDb.Node.Database.Writes;

/// <summary>The result of a client's write on the leader.</summary>
internal abstract record WriteOutcome
{
    /// <summary>
    /// The write was executed in the open transaction. It becomes part of the log entry, and is permanent once the entry is committed.
    /// </summary>
    /// <param name="Results">One for each statement.</param>
    /// <param name="Effect">The effect, which must be the same on every replica.</param>
    public sealed record Succeeded(IReadOnlyList<StatementResult> Results, WriteEffect Effect) : WriteOutcome
    {
        /// <summary>The kind of write; null for an operation or an epoch start.</summary>
        public StatementSummary? Summary { get; init; }

        /// <summary>The statements that are logged instead of the write's own statements; null to log the write's own.</summary>
        public IReadOnlyList<Statement>? Logged { get; init; }

        /// <summary>Whether the write is a transaction whose statements only read.</summary>
        public bool OnlyReads { get; init; }

        /// <summary>The tables and views that the write may use; empty without <see cref="WriteRights.FindsKeys"/>.</summary>
        public IReadOnlyList<UsedTable> Tables { get; init; } = [];
    }

    /// <summary>The write was already executed earlier under the same idempotency key; nothing was done now.</summary>
    /// <param name="Results">The results of that execution.</param>
    /// <param name="Index">The log entry of that execution; the open entry if it is in the same batch.</param>
    public sealed record Duplicate(IReadOnlyList<StatementResult> Results, long Index) : WriteOutcome;

    /// <summary>
    /// The write failed and was rolled back. <see cref="DatabaseWriter.TransactionLost"/> shows whether other writes were rolled back as
    /// well.
    /// </summary>
    /// <param name="Failure">The error for the client.</param>
    public sealed record Failed(Failure Failure) : WriteOutcome;
}
