namespace DistDb.Data.Core;

/// <summary>What the owner of a <see cref="SqlSession"/> must do for a statement.</summary>
internal abstract record SessionStep
{
    /// <summary>Report success. The session has executed the statement itself.</summary>
    /// <param name="Row">The name and value of the result's only column; null if the statement has no columns.</param>
    public sealed record Answer((string Column, long Value)? Row = null) : SessionStep;

    /// <summary>Report SQLite's error. The session is unchanged.</summary>
    /// <param name="Message">SQLite's message.</param>
    /// <param name="SqliteCode">SQLite's result code.</param>
    public sealed record Refuse(string Message, int SqliteCode = Refuse.Error) : SessionStep
    {
        /// <summary><c>SQLITE_ERROR</c>.</summary>
        public const int Error = 1;

        /// <summary><c>SQLITE_READONLY</c>.</summary>
        public const int ReadOnly = 8;
    }

    /// <summary>Report the error with which the transaction was lost.</summary>
    public sealed record ReportLoss : SessionStep;

    /// <summary>Begin a transaction, and then call <see cref="SqlSession.Began"/>.</summary>
    /// <param name="Mode">When it takes the write lock.</param>
    /// <param name="Savepoint">The savepoint that begins it; null for <c>BEGIN</c>.</param>
    public sealed record Begin(TransactionMode Mode, string? Savepoint = null) : SessionStep;

    /// <summary>
    /// Have a node execute the statement, and call <see cref="SqlSession.Executed"/>. Unless the statement only reads, send the
    /// <see cref="SqlSession.Preamble"/> before it.
    /// </summary>
    public sealed record Send : SessionStep;

    /// <summary>
    /// Commit the transaction. Call <see cref="SqlSession.Ended"/> or <see cref="SqlSession.Lose"/>, unless it stays open because it
    /// violates a deferred foreign key.
    /// </summary>
    public sealed record Commit : SessionStep;

    /// <summary>Roll the transaction back if a node still has it, and call <see cref="SqlSession.Ended"/>.</summary>
    public sealed record RollBack : SessionStep;
}
