using DistDb.Node.Commands;
using DistDb.Node.Engine;
using DistDb.Node.Engine.Changes;

namespace DistDb.Node.Database.Writes;

/// <summary>
/// The savepoint around a write, which allows the write to fail without affecting the other writes in the same log entry.
/// <para>The effect of a write must depend only on the data, the write itself and the entry's context. SQLite's last rowid and count of
/// changes would break this rule, because they survive a rollback but not a restart, so they are reset to 0 and 1 before each write.
/// Followers must also use the same savepoints as the leader, because full-text indexes flush their data at each savepoint.</para>
/// <para>A savepoint is expensive, since it copies every changed page to a temporary file. The first write of a transaction therefore runs
/// without one, unless a virtual table could notice the difference. If that write fails, the whole SQLite transaction is begun
/// again.</para>
/// </summary>
internal sealed class WriteSavepoint(
    Connection connection,
    WriterTransaction transaction,
    WriterSchema schema,
    ChangeCapture changes,
    ChangeLog changeLog
)
{
    /// <summary>
    /// SQLite deletes the journal of savepoints only when its whole transaction ends, and an idle writer keeps that transaction open. If a
    /// write has made the journal larger than this, <c>ROLLBACK TO</c> would leave that space occupied until the database's next write.
    /// </summary>
    private const long KeptJournalBytesMax = 8 << 20;

    private readonly InternalStatement _pin = connection.KeepInternal("UPDATE _distdb_state SET pin = pin");
    private readonly InternalStatement _savepoint = connection.KeepInternal("SAVEPOINT write");
    private readonly InternalStatement _release = connection.KeepInternal("RELEASE write");
    private readonly InternalStatement _rollbackTo = connection.KeepInternal("ROLLBACK TO write");

    private ChangeCapture.Position _mark;
    private bool _hasSavepoint;
    private int _spilledPageCount;

    private bool IsLarge =>
        connection.HasChangedMuchSince(_spilledPageCount) || connection.Limit.JournalPeakBytes > connection.Disk.Scale(KeptJournalBytesMax);

    /// <summary>Begins a write.</summary>
    /// <param name="ordinal">Its position in the entry, from 0.</param>
    /// <param name="command">The write; null for an operation or an open interactive transaction.</param>
    public void Begin(int ordinal, WriteCommand? command = null)
    {
        _hasSavepoint =
            command is not { Interactive: null }
            || !transaction.IsEmpty
            || schema.HasVirtualTables
            || command.Statements.Any(MayCreateVirtualTable);
        transaction.NoteWrite();

        if (connection.Changes != 1)
        {
            // This update sets changes() to 1.
            _pin.Run();
        }

        if (_hasSavepoint)
        {
            _savepoint.Run();
            (_spilledPageCount, connection.Limit.JournalPeakBytes) = (connection.SpilledPageCount, 0);
        }

        connection.LastInsertId = 0;
        changes.BeginWrite(ordinal, command?.IdempotencyKey, isHashed: command is not null);
        _mark = changes.Mark();
    }

    /// <summary>Ends a write that succeeded.</summary>
    /// <returns>Its <see cref="WriteEffect.Hash"/>.</returns>
    public ulong Release(EntryContext entry)
    {
        if (connection.InTransaction)
        {
            if (_hasSavepoint)
            {
                _release.Run();
            }

            changeLog.StoreCompletePieces(entry);
            End(hasSucceeded: true);
        }

        return changes.FinishHash();
    }

    /// <summary>Rolls back a write, if necessary with the whole transaction. Does nothing if SQLite has already done that.</summary>
    public void Rollback()
    {
        if (schema.HasWrittenVirtualTables || (_hasSavepoint && IsLarge))
        {
            transaction.Rollback();
        }
        else if (connection.InTransaction && !_hasSavepoint)
        {
            transaction.Rollback();
            transaction.Begin();
            changes.Cut(_mark);
            End(hasSucceeded: false);
        }
        else if (connection.InTransaction)
        {
            _rollbackTo.Run();
            changes.Cut(_mark);
            _release.Run();
            End(hasSucceeded: false);
        }
    }

    private static bool MayCreateVirtualTable(Statement statement) => statement.Sql.Contains("VIRTUAL", StringComparison.OrdinalIgnoreCase);

    private void End(bool hasSucceeded)
    {
        // Statements flush the virtual tables that they name, but functions of extensions can write to others. If that fails, it must be
        // here, not in the commit. It must also happen before the tables are reopened with the new schema.
        if (schema.IsChangedByWrite || schema.HasVirtualTables)
        {
            schema.FlushVirtualTables();
        }

        schema.EndWrite(hasSucceeded);
    }
}
