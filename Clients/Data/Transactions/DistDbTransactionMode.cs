namespace DistDb.Data;

/// <summary>Whether a transaction may write, and what happens if others write at the same time. All modes are serializable.</summary>
public enum DistDbTransactionMode
{
    /// <summary>
    /// Waits for the write lock when it begins. No other client can write to the database until it ends, and it never conflicts.
    /// </summary>
    Immediate = 0,

    /// <summary>Like <see cref="Concurrent"/>, but reads a snapshot on its own node until its first write.</summary>
    Deferred = 1,

    /// <summary>Reads a snapshot of the database, never writes, and does not block other transactions.</summary>
    ReadOnly = 2,

    /// <summary>
    /// Runs beside other transactions. A command or the commit fails with <c>busy</c> if another client has changed an earlier result; then
    /// run the whole transaction again.
    /// </summary>
    Concurrent = 3,
}
