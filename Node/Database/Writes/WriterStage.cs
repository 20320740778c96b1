namespace DistDb.Node.Database.Writes;

/// <summary>
/// Describes what the open SQLite transaction of a <see cref="DatabaseWriter"/> contains. <see cref="WriterStageMachine.Move"/> lists
/// the allowed transitions.
/// </summary>
internal enum WriterStage
{
    /// <summary>Nothing. The transaction only keeps other programs from writing to the file.</summary>
    Idle,

    /// <summary>The effects of one interactive transaction, in a savepoint that is never released.</summary>
    Transaction,

    /// <summary>The writes of an open log entry.</summary>
    Entry,

    /// <summary>An open entry, and on top of it the effects of a transaction whose results are being compared.</summary>
    TransactionOnEntry,

    /// <summary>
    /// Nothing, because that comparison has made SQLite roll back the entry below it. The writer executes the entry again at once.
    /// </summary>
    EntryUndone,

    /// <summary>Nothing, because a failed write has made SQLite roll back its whole entry. The caller must roll back too.</summary>
    EntryLost,

    /// <summary>The file is closed, or is about to be closed after a bug.</summary>
    Closed,
}
