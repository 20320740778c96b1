using DistDb.Node.Engine;

namespace DistDb.Node.Database.Files;

/// <summary>
/// A database file's position in the log and its mark, which are committed together with its content. Each method throws a
/// <see cref="StorageFailedException"/> if the storage fails.
/// </summary>
internal sealed class ReplicaState(Connection connection)
{
    /// <summary>Selects the last entry, its time, and the encoded mark or NULL.</summary>
    public const string Query = "SELECT applied_index, time_ms, nullif(pin, 0) FROM _distdb_state";

    private readonly InternalStatement _store = connection.KeepInternal("UPDATE _distdb_state SET applied_index = ?1, time_ms = ?2");

    /// <summary>The last log entry that the content includes, as of the last commit.</summary>
    public long AppliedIndex { get; private set; }

    /// <summary>That entry's time, in milliseconds since 1970 UTC.</summary>
    public long AppliedTimeMs { get; private set; }

    /// <summary>The file's mark as of the last commit, or null.</summary>
    public FileMark? Mark { get; private set; }

    /// <summary>The mark that the open entry will commit, or null.</summary>
    public FileMark? NextMark { get; set; }

    /// <summary>Reads the state on any connection.</summary>
    public static (long Index, long TimeMs, FileMark? Mark) Read(Connection connection)
    {
        using var read = connection.CreateInternal(Query);
        try
        {
            return read.Step() ? (read.Integer(0), read.Integer(1), FileMark.Decode(read.Blob(2))) : default;
        }
        catch (InvalidDataException)
        {
            throw DatabaseFile.Damaged(connection.Path, "its mark is invalid");
        }
    }

    /// <summary>Reads the properties when the file was opened.</summary>
    public void Read() => (AppliedIndex, AppliedTimeMs, Mark) = Read(connection);

    /// <summary>Stores the open entry's index, time and mark, just before its commit.</summary>
    public void StoreApplied(long index, long timeMs)
    {
        _store.Bind(1, index).Bind(2, timeMs).Run();
        if (NextMark != Mark)
        {
            using var store = connection.CreateInternal("UPDATE _distdb_state SET pin = ?1");
            (NextMark is null ? store.Bind(1, 0) : store.Bind(1, NextMark.Encode())).Run();
        }
    }

    /// <summary>Notes that an entry was committed.</summary>
    public void OnCommitted(long index, long timeMs) => (AppliedIndex, AppliedTimeMs, Mark) = (index, timeMs, NextMark);
}
