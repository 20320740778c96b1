using DistDb.Node.Commands;
using DistDb.Node.Raft;

namespace DistDb.Node.Cluster;

/// <summary>The result of a client's write.</summary>
internal closed record WriteResult
{
    /// <summary>The write is committed, and applied on this node.</summary>
    /// <param name="Results">One for each statement.</param>
    public sealed record Done(LogIndex Index, IReadOnlyList<StatementResult> Results) : WriteResult
    {
        /// <summary>Whether these are the results of an earlier write with the same idempotency key.</summary>
        public bool IsDuplicate { get; init; }
    }

    /// <summary>An offline write was executed only on this node's tentative copy of its database.</summary>
    /// <param name="Id">The write's id in the outbox; null if it was not added to the outbox, because it only reads.</param>
    /// <param name="Index">The last committed entry that the write has seen.</param>
    /// <param name="Results">One for each statement.</param>
    public sealed record Tentative(string? Id, LogIndex Index, IReadOnlyList<StatementResult> Results) : WriteResult
    {
        /// <summary>The tables and views that a new write may use.</summary>
        public IReadOnlyList<UsedTable> Tables { get; init; } = [];
    }

    /// <summary>The write was not executed; with <see cref="FailureCode.OutcomeUnknown"/>, it may have been.</summary>
    /// <param name="Failure">The error for the client.</param>
    public sealed record NotDone(Failure Failure) : WriteResult;
}
