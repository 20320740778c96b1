using System.Runtime.InteropServices;
using System.Text;
using DistDb.Data.Core;
using DistDb.Node.Engine.Native;
using DistDb.Node.Engine.Statements;

namespace DistDb.Node.Engine.Changes;

/// <summary>
/// Captures the row changes of the open log entry, in order (docs/design/feed-outbox-moves.md). SQLite reports each row just before it
/// changes. Code that rolls back a statement, savepoint or write must also remove its changes here.
/// <para>
/// The result must be the same on the leader, which also executes writes that fail, and on replicas, regardless of what they have cached.
/// The list of tables and their numbers therefore depend only on the remaining changes.
/// </para>
/// <para>It also passes each row to the write's <see cref="WriteHasher"/>, even if the changes are not kept. Rollbacks within a write do
/// not affect that hash, because all replicas repeat them.</para>
/// </summary>
internal sealed unsafe class ChangeCapture(Connection connection)
{
    /// <summary>
    /// Maximum bytes of changes that one write may capture, because they are held in memory. If a write exceeds this, neither its changes
    /// nor earlier ones are kept.
    /// </summary>
    public const int WriteBytesMax = 64 << 20;

    /// <summary>Buffer memory that is kept for later entries and keys. Larger buffers are released.</summary>
    private const int KeptBytes = 1 << 20;

    private const int ActionDelete = 9;
    private const int ActionInsert = 18;

    // SQLite has one constant NULL for all values that do not exist, such as those of no statement, or beyond the end of a stored row.
    private readonly nint _missingValue = connection.Sqlite.sqlite3_column_value(0, 0);

    private WriteHasher? _hasher;
    private Func<string, bool>? _isUserTable;
    private WireWriter _buffer = new();
    private WireWriter _oldKey = new();
    private WireWriter _newKey = new();
    private readonly List<ChangedTable> _used = [];
    private readonly Dictionary<string, ChangedTable> _tables = new(StringComparer.Ordinal);
    private SchemaAddition? _unloaded = SchemaAddition.Everything;
    private byte[] _lastName = [];
    private ChangedTable? _last;
    private int _ordinal;
    private string? _key;
    private bool _isWriteNoted;
    private int _writeStart;
    private long _writeBytesMax;
    private int _fault;

    public bool IsOn { get; private set; }

    /// <summary>Whether a write changed more than <see cref="WriteBytesMax"/>, or more than the database keeps.</summary>
    public bool HasOverflowed { get; private set; }

    /// <summary>The number of captured changes that have not been dropped.</summary>
    public int ChangeCount { get; private set; }

    /// <summary>The changes in the format of <see cref="ChangeBatch"/>.</summary>
    public ReadOnlySpan<byte> Changes => _buffer.Written.Span;

    /// <summary>The tables of these changes, by number.</summary>
    public IReadOnlyList<ChangedTable> Tables => _used;

    private bool KeepsChanges => IsOn && !HasOverflowed;

    /// <summary>Begins an entry.</summary>
    /// <param name="keptBytesMax">The bytes of changes that the database keeps; 0 to capture none. A larger write's changes would be
    /// deleted in the same commit, so its capture ends there.</param>
    public void Begin(long keptBytesMax)
    {
        Cut(default);
        BeginWrite(0, null, isHashed: false);
        (IsOn, _writeBytesMax) = (keptBytesMax > 0, Math.Min(keptBytesMax, WriteBytesMax));
    }

    /// <summary>Ends the entry, committed or not.</summary>
    public void End() => Begin(keptBytesMax: 0);

    /// <summary>The following changes belong to this write.</summary>
    /// <param name="isHashed">Whether to compute its hash. Operations and open interactive transactions need none.</param>
    public void BeginWrite(int ordinal, string? key, bool isHashed)
    {
        (_hasher, _fault) = (isHashed ? new(connection, _isUserTable ??= name => LoadTables().ContainsKey(name)) : null, 0);
        (_ordinal, _key, _isWriteNoted) = (ordinal, key, false);
        _writeStart = _buffer.BytesWritten;
    }

    /// <inheritdoc cref="WriteHasher.OnSchemaChanging"/>
    public void OnSchemaChanging(SchemaAddition? addition) => _hasher?.OnSchemaChanging(addition);

    /// <summary>Returns the hash of a write that has succeeded and flushed its virtual tables; 0 if it is not hashed.</summary>
    /// <exception cref="StorageFailedException">The storage failed.</exception>
    public ulong FinishHash()
    {
        Check();
        (var hasher, _hasher) = (_hasher, null);
        return hasher?.Finish() ?? 0;
    }

    /// <summary>The current position, for <see cref="Cut"/>.</summary>
    public Position Mark() => new(_buffer.BytesWritten, ChangeCount, _used.Count, _isWriteNoted, HasOverflowed);

    public void Cut(Position mark)
    {
        // The statement may have exceeded its memory.
        _fault = 0;
        if (mark.Length == 0)
        {
            Empty(ref _buffer);
        }

        _buffer.CutTo(mark.Length);
        (ChangeCount, _isWriteNoted, HasOverflowed) = (mark.ChangeCount, mark.IsWriteNoted, mark.HasOverflowed);
        _used.RemoveRange(mark.TableCount, _used.Count - mark.TableCount);
    }

    /// <summary>Removes the first changes, because they were stored.</summary>
    /// <param name="length">Their size in bytes.</param>
    public void DropFirst(int length, int count)
    {
        _buffer.DropFirst(length);
        ChangeCount -= count;
    }

    /// <summary>Discards the cached definitions of some tables, because the schema was changed or rolled back.</summary>
    public void ForgetTables(SchemaAddition rows)
    {
        if (rows == SchemaAddition.Everything)
        {
            _tables.Clear();
        }

        (_unloaded, _lastName, _last) = (rows.And(_unloaded), [], null);
    }

    /// <summary>Loads missing table definitions, because SQLite cannot be queried during a statement.</summary>
    /// <exception cref="StorageFailedException">The schema cannot be read.</exception>
    public void Prepare()
    {
        if (IsOn || _hasher is not null)
        {
            LoadTables();
        }
    }

    /// <summary>Adds a change reported by SQLite. <see cref="Prepare"/> must have been called.</summary>
    public void Add(int action, byte* table, long oldRowid, long newRowid)
    {
        if (!KeepsChanges && _hasher is null)
        {
            return;
        }

        var name = MemoryMarshal.CreateReadOnlySpanFromNullTerminated(table);
        var kind = action switch
        {
            ActionInsert => ChangeKind.Insert,
            ActionDelete => ChangeKind.Delete,
            _ => ChangeKind.Update,
        };

        // Internal statements write no users' tables, but their savepoints make virtual tables write.
        if (!connection.Authorizer.Bypass && FindTable(name) is { } changed)
        {
            AddRow(changed, kind, oldRowid, newRowid);
        }
        else if (
            _hasher is not null
            && !name.StartsWith("_distdb_"u8)
            && (!name.StartsWith("sqlite_"u8) || name.SequenceEqual("sqlite_sequence"u8))
        )
        {
            Took(_hasher.AddInnerRow(name, kind, oldRowid, newRowid));
        }
    }

    /// <summary>Adds a schema change.</summary>
    /// <param name="operation">Such as <c>ALTER TABLE</c>.</param>
    /// <param name="name">The changed object, or null.</param>
    public void AddSchema(string operation, string? name, string sql)
    {
        if (!KeepsChanges)
        {
            return;
        }

        NoteWrite();
        _buffer.WriteByte((byte)ChangeKind.Schema);
        _buffer.WriteText(operation);
        _buffer.WriteText(name ?? "");
        _buffer.WriteText(sql);
        Count();
    }

    /// <summary>Adds the initial rows of a new table, which SQLite does not report.</summary>
    /// <exception cref="StorageFailedException">They cannot be read.</exception>
    public void AddFirstRows(string name)
    {
        if (!KeepsChanges && _hasher is null)
        {
            return;
        }

        if (!LoadTables().TryGetValue(name, out var table) || !table.HasRowid || table.Key.Count > 0)
        {
            // The table was not created by CREATE TABLE AS, whose tables have neither a key nor generated columns.
            return;
        }

        using var rows = new WideQuery(
            connection,
            [table.RowidName, .. table.Columns.Select(c => SqlName.Quote(c.Name))],
            $"FROM main.{SqlName.Quote(name)} NOT INDEXED"
        );
        while ((KeepsChanges || _hasher is not null) && rows.Step())
        {
            var start = BeginRow(table, ChangeKind.Insert);
            for (var i = 0; i < rows.ColumnCount; i++)
            {
                var (row, column) = rows.Locate(i);
                if (i == 0)
                {
                    _buffer.WriteSigned(row.Integer(column));
                }
                else
                {
                    _buffer.WriteValue(connection.Sqlite, row.RawValue(column));
                }
            }

            EndRow(table, ChangeKind.Insert, start);
        }
    }

    /// <summary>Checks for errors after each statement.</summary>
    /// <exception cref="StorageFailedException">SQLite ran out of memory for a value.</exception>
    public void Check()
    {
        connection.Errors.ThrowIfCallbackFailed();
        if (_fault != 0)
        {
            throw connection.Errors.StorageFailed(_fault);
        }
    }

    private static void Empty(ref WireWriter writer)
    {
        writer.Clear();
        if (writer.Capacity > KeptBytes)
        {
            writer = new();
        }
    }

    private Dictionary<string, ChangedTable> LoadTables()
    {
        if (_unloaded is { } rows)
        {
            foreach (var table in ChangedTable.Load(connection, rows))
            {
                _tables[table.Name] = table;
            }

            _unloaded = null;
        }

        return _tables;
    }

    /// <summary>Null if it is not a user's table.</summary>
    private ChangedTable? FindTable(ReadOnlySpan<byte> name)
    {
        if (!name.SequenceEqual(_lastName))
        {
            _last = _tables.GetValueOrDefault(Encoding.UTF8.GetString(name));
            _lastName = name.ToArray();
        }

        return _last;
    }

    /// <returns>Where the row's values begin in the buffer.</returns>
    private int BeginRow(ChangedTable table, ChangeKind kind)
    {
        if (KeepsChanges)
        {
            NoteWrite();
            _buffer.WriteByte((byte)kind);
            _buffer.WriteUnsigned((ulong)NumberOf(table));
        }

        return _buffer.BytesWritten;
    }

    private void EndRow(ChangedTable table, ChangeKind kind, int start)
    {
        _hasher?.AddRow(table, kind, _buffer.Written.Span[start..]);
        if (KeepsChanges)
        {
            Count();
        }
        else
        {
            _buffer.CutTo(start);
        }
    }

    private void AddRow(ChangedTable table, ChangeKind kind, long oldRowid, long newRowid)
    {
        if (kind == ChangeKind.Update)
        {
            Empty(ref _oldKey);
            Empty(ref _newKey);
            WriteKey(_oldKey, table, oldRowid, isOld: true);
            WriteKey(_newKey, table, newRowid, isOld: false);
            kind = _oldKey.Written.Span.SequenceEqual(_newKey.Written.Span) ? ChangeKind.Update : ChangeKind.Move;
        }

        var start = BeginRow(table, kind);
        if (kind == ChangeKind.Delete)
        {
            WriteKey(_buffer, table, oldRowid, isOld: true);
        }
        else
        {
            if (kind == ChangeKind.Move)
            {
                _buffer.WriteRaw(_oldKey.Written.Span);
            }

            if (table.HasRowid)
            {
                _buffer.WriteSigned(newRowid);
            }

            for (var i = 0; i < table.Columns.Count; i++)
            {
                if (table.Columns[i] is { IsRowid: false } column)
                {
                    WriteNew(_buffer, column, isLastUse: true);
                }
            }
        }

        EndRow(table, kind, start);
    }

    private void WriteKey(WireWriter buffer, ChangedTable table, long rowid, bool isOld)
    {
        if (table.HasRowid)
        {
            buffer.WriteSigned(rowid);
        }

        for (var i = 0; i < table.Key.Count; i++)
        {
            var column = table.Columns[table.Key[i]];
            if (column.IsRowid)
            {
                continue;
            }

            if (!isOld)
            {
                WriteNew(buffer, column, isLastUse: false);
            }
            else if (Took(connection.Sqlite.PreupdateOld(connection.Handle, column.Position, out var value)))
            {
                buffer.WriteValue(connection.Sqlite, value);
            }
        }
    }

    private void WriteNew(WireWriter buffer, ChangedTable.Column column, bool isLastUse)
    {
        if (!Took(connection.Sqlite.PreupdateNew(connection.Handle, column.Position, out var value)))
        {
            return;
        }

        if (value == _missingValue && column.Default is not null)
        {
            Took(column.Default.Write(buffer, connection.Sqlite));
        }
        else
        {
            buffer.WriteValue(connection.Sqlite, value, isLastUse);
        }
    }

    private bool Took(int code)
    {
        if (code != Sqlite3.Ok && _fault == 0)
        {
            _fault = code;
        }

        return code == Sqlite3.Ok;
    }

    private void NoteWrite()
    {
        if (_isWriteNoted)
        {
            return;
        }

        _isWriteNoted = true;
        _buffer.WriteByte((byte)ChangeKind.Write);
        _buffer.WriteUnsigned((ulong)_ordinal);
        _buffer.WriteText(_key ?? "");
    }

    private void Count()
    {
        ChangeCount++;
        HasOverflowed |= _buffer.BytesWritten - _writeStart > _writeBytesMax;
    }

    private int NumberOf(ChangedTable table)
    {
        if (table.Id < 0 || table.Id >= _used.Count || _used[table.Id] != table)
        {
            // The definition was loaded again but is the same, so it keeps its number.
            table.Id = _used.FindIndex(table.HasFormOf);
            if (table.Id < 0)
            {
                table.Id = _used.Count;
                _used.Add(table);
            }
            else
            {
                _used[table.Id] = table;
            }
        }

        return table.Id;
    }

    internal readonly record struct Position(int Length, int ChangeCount, int TableCount, bool IsWriteNoted, bool HasOverflowed);
}
