using DistDb.Node.Commands;
using DistDb.Node.Engine;
using DistDb.Node.Engine.Statements;

namespace DistDb.Node.Database.Writes;

/// <summary>
/// The SQLite transaction that holds a file's write lock. A <see cref="DatabaseWriter"/> has it open between entries too, so that no other
/// program can change the content. It is interrupted only by a commit, a rollback or a checkpoint, and <see cref="Begin"/> checks
/// afterwards whether another program has written to the file.
/// </summary>
internal sealed class WriterTransaction(Connection connection, WriteAheadLog wal)
{
    private readonly InternalStatement _begin = connection.KeepInternal("BEGIN IMMEDIATE");
    private readonly InternalStatement _commit = connection.KeepInternal("COMMIT");
    private readonly InternalStatement _rollback = connection.KeepInternal("ROLLBACK");
    private readonly InternalStatement _readDataVersion = connection.KeepInternal("PRAGMA data_version");

    private long? _dataVersion;
    private bool _isOpen;

    // SQLite's count of changed rows when the transaction began; null after a write.
    private int? _totalChanges;

    /// <summary>Whether the transaction has changed nothing, so that a rollback loses nothing.</summary>
    public bool IsEmpty => _totalChanges == connection.TotalChanges;

    /// <summary>Notes a write, because SQLite does not count changes of the schema.</summary>
    public void NoteWrite() => _totalChanges = null;

    /// <summary>
    /// Takes the file's write lock for the next entry, and checks whether another program has written since the last one.
    /// </summary>
    /// <exception cref="DatabaseTamperedException">Another program has changed the file.</exception>
    /// <exception cref="StorageFailedException">Another process has locked the file, or the storage failed.</exception>
    public void Begin()
    {
        if (_isOpen && !connection.InTransaction)
        {
            // SQLite has rolled back by itself, for example because the disk was full. It then discards its cache, and reports that as a
            // change of another program.
            _dataVersion = null;
        }

        connection.DeleteTemporaryFile();
        _begin.Run();
        _isOpen = true;
        _totalChanges = connection.TotalChanges;

        // The data version changes whenever another connection commits.
        var version = _readDataVersion.ReadInteger();
        if (_dataVersion is { } known && known != version)
        {
            throw new DatabaseTamperedException(
                $"Another program changed the database file {connection.Path} while this node was running.",
                connection.Path
            );
        }

        _dataVersion = version;
        connection.OnTransactionBegun();
    }

    public void Commit()
    {
        _commit.Run();
        _isOpen = false;
        wal.Committed();
    }

    /// <summary>Rolls the transaction back, unless SQLite has already done so, for example because the disk is full.</summary>
    public void Rollback()
    {
        if (connection.InTransaction)
        {
            _rollback.Run();

            // After a refused write, SQLite also discards its cache in this rollback; see Begin.
            _isOpen = connection.WasRefused;
        }
    }

    /// <summary>Whether a storage error affects only the write that caused it.</summary>
    public static bool IsOfWriteAlone(StorageFailedException e, WriteRights rights) =>
        e.IsInternalError || (e.IsDamage && rights.KeepsDamaged?.Invoke(e) == true);

    /// <summary>
    /// Rolls back the whole entry, because an internal statement may have stopped anywhere. The caller sees
    /// <see cref="DatabaseWriter.TransactionLost"/> and executes the other writes again.
    /// </summary>
    /// <returns>The error for the client of the write that caused it.</returns>
    public Failure Reject(StorageFailedException e)
    {
        Rollback();
        return e.IsDamage ? e.ToDamageFailure()
            : e.SqliteCode == SqliteErrors.CorruptVirtualTable ? SqliteErrors.DamagedFullText(e.Reason)
            : new(
                FailureCode.SqlError,
                $"DistDb cannot record this write: {e.Reason}. Nothing was changed. This is a bug in DistDb; "
                    + "please report it with the table's definition.",
                e.SqliteCode
            );
    }
}
