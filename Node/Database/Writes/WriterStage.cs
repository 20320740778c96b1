namespace DistDb.Node.Database.Writes;

/// <summary>
/// Describes what the open SQLite transaction of a <see cref="DatabaseWriter"/> contains. docs/architecture.md lists the allowed
/// transitions.
/// </summary>
internal enum WriterStage
{
    /// <summary>Nothing. The transaction only keeps other programs from writing to the file.</summary>
    Idle,

    /// <summary>The effects of one interactive transaction, in a savepoint that is never released.</summary>
    Transaction,

    /// <summary>The effects of the finished transactions of a group, and on top of them the savepoint of the next one.</summary>
    TransactionOnGroup,

    /// <summary>The writes of an open log entry.</summary>
    Entry,

    /// <summary>A proposed entry, and on top of it the effects of one interactive transaction.</summary>
    TransactionOnEntry,

    /// <summary>
    /// Nothing, because an interactive transaction has made SQLite roll back the entry below it. That entry may be in the log already, so
    /// the writer executes it again before its commit.
    /// </summary>
    EntryUndone,

    /// <summary>Nothing, because a failed write has made SQLite roll back its whole entry. The caller must roll back too.</summary>
    EntryLost,

    /// <summary>The file is closed, or is about to be closed after a bug.</summary>
    Closed,
}
