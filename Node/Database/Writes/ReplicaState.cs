namespace DistDb.Node.Database.Writes;

/// <summary>
/// A database file's position in the log, which is committed together with its content. Each method throws a
/// <see cref="StorageFailedException"/> if the storage fails.
/// </summary>
internal sealed class ReplicaState(Connection connection) : IDisposable
{
    private readonly InternalStatement _store = connection.CreateInternal("UPDATE _distdb_state SET applied_index = ?1, time_ms = ?2");

    /// <summary>The last log entry that the content includes, as of the last commit.</summary>
    public long AppliedIndex { get; private set; }

    /// <summary>That entry's time, in milliseconds since 1970 UTC.</summary>
    public long AppliedTimeMs { get; private set; }

    /// <summary>Reads the position on any connection.</summary>
    public static (long Index, long TimeMs) Read(Connection connection)
    {
        using var read = connection.CreateInternal("SELECT applied_index, time_ms FROM _distdb_state");
        return read.Step() ? (read.Integer(0), read.Integer(1)) : default;
    }

    /// <summary>Reads the properties when the file was opened.</summary>
    public void Read() => (AppliedIndex, AppliedTimeMs) = Read(connection);

    /// <summary>Stores the open entry's index and time, just before its commit.</summary>
    public void StoreApplied(EntryContext entry) => _store.Bind(1, entry.Index).Bind(2, entry.TimeMs).Run();

    /// <summary>Notes that an entry was committed.</summary>
    public void OnCommitted(EntryContext entry) => (AppliedIndex, AppliedTimeMs) = (entry.Index, entry.TimeMs);

    public void Dispose() => _store.Dispose();
}
