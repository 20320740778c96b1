using System.Runtime.InteropServices;
using System.Text;
using DistDb.Data.Core;
using DistDb.Node.Database.Native;

namespace DistDb.Node.Database.Changes;

/// <summary>
/// Captures the row changes of the open log entry, in order (docs/adr/0019). SQLite reports each row just before it changes. Code that
/// rolls back a statement, savepoint or write must also remove its changes here.
/// <para>The result must be the same on the leader, which also executes writes that fail, and on replicas, whatever they have cached. So
/// the list of tables and their numbers depend only on the remaining changes.</para>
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

    private WireWriter _buffer = new();
    private WireWriter _oldKey = new();
    private WireWriter _newKey = new();
    private readonly List<ChangedTable> _used = [];
    private Dictionary<string, ChangedTable>? _tables;
    private byte[] _lastName = [];
    private ChangedTable? _last;
    private int _changeCount;
    private int _ordinal;
    private string? _key;
    private bool _isWriteNoted;
    private int _writeStart;
    private long _writeBytesMax;
    private bool _hasOverflowed;
    private int _fault;

    /// <summary>Whether changes are being captured.</summary>
    public bool IsOn { get; private set; }

    /// <summary>Whether a write changed more than <see cref="WriteBytesMax"/>, or more than the database keeps.</summary>
    public bool HasOverflowed => _hasOverflowed;

    /// <summary>The number of captured changes that have not been dropped.</summary>
    public int ChangeCount => _changeCount;

    /// <summary>The changes in the format of <see cref="ChangeBatch"/>.</summary>
    public ReadOnlySpan<byte> Changes => _buffer.Written.Span;

    /// <summary>The tables of these changes, by number.</summary>
    public IReadOnlyList<ChangedTable> Tables => _used;

    /// <summary>Begins an entry.</summary>
    /// <param name="keptBytesMax">The bytes of changes that the database keeps; 0 to capture none. A larger write's changes would be
    /// deleted in the same commit, so its capture ends there.</param>
    public void Begin(long keptBytesMax)
    {
        Cut(default);
        BeginWrite(0, null);
        (IsOn, _writeBytesMax) = (keptBytesMax > 0, Math.Min(keptBytesMax, WriteBytesMax));
    }

    /// <summary>Ends the entry, committed or not.</summary>
    public void End() => Begin(keptBytesMax: 0);

    /// <summary>The following changes belong to this write.</summary>
    public void BeginWrite(int ordinal, string? key)
    {
        (_ordinal, _key, _isWriteNoted) = (ordinal, key, false);
        _writeStart = _buffer.BytesWritten;
    }

    /// <summary>The current position, for <see cref="Cut"/>.</summary>
    public Position Mark() => new(_buffer.BytesWritten, _changeCount, _used.Count, _isWriteNoted, _hasOverflowed);

    /// <summary>Removes all changes after a position.</summary>
    public void Cut(Position mark)
    {
        if (mark.Length == 0)
        {
            Empty(ref _buffer);
        }

        _buffer.CutTo(mark.Length);
        (_changeCount, _isWriteNoted, _hasOverflowed) = (mark.ChangeCount, mark.IsWriteNoted, mark.HasOverflowed);
        _used.RemoveRange(mark.TableCount, _used.Count - mark.TableCount);
    }

    /// <summary>Removes the first changes, because they were stored.</summary>
    /// <param name="length">Their size in bytes.</param>
    public void DropFirst(int length, int count)
    {
        _buffer.DropFirst(length);
        _changeCount -= count;
    }

    /// <summary>Discards the cached table definitions, because the schema was changed or rolled back.</summary>
    public void ForgetTables()
    {
        _tables = null;
        _lastName = [];
        _last = null;
    }

    /// <summary>Loads missing table definitions, because SQLite cannot be queried during a statement.</summary>
    /// <exception cref="StorageFailedException">The schema cannot be read.</exception>
    public void Prepare()
    {
        // An earlier statement may have exceeded its memory, and has failed.
        _fault = 0;
        if (IsOn)
        {
            _tables ??= ChangedTableCache.Get(connection).ToDictionary(t => t.Name, StringComparer.Ordinal);
        }
    }

    /// <summary>Adds a change reported by SQLite. <see cref="Prepare"/> must have been called.</summary>
    public void Add(int action, byte* table, long oldRowid, long newRowid)
    {
        if (!IsOn || _hasOverflowed)
        {
            return;
        }

        var name = MemoryMarshal.CreateReadOnlySpanFromNullTerminated(table);
        if (!name.SequenceEqual(_lastName))
        {
            // An unknown table belongs to a virtual table that is being created.
            _last = _tables!.GetValueOrDefault(Encoding.UTF8.GetString(name));
            _lastName = name.ToArray();
        }

        if (_last is { } changed)
        {
            AddRow(changed, action, oldRowid, newRowid);
        }
    }

    /// <summary>Adds a schema change.</summary>
    /// <param name="operation">Such as <c>ALTER TABLE</c>.</param>
    /// <param name="name">The changed object, or null.</param>
    public void AddSchema(string operation, string? name, string sql)
    {
        if (!IsOn || _hasOverflowed)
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
        if (!IsOn || _hasOverflowed)
        {
            return;
        }

        Prepare();
        if (!_tables!.TryGetValue(name, out var table) || !table.HasRowid || table.Key.Count > 0)
        {
            // Not from CREATE TABLE AS, whose tables have neither a key nor generated columns.
            return;
        }

        using var rows = new WideQuery(
            connection,
            [table.RowidName, .. table.Columns.Select(c => SqlName.Quote(c.Name))],
            $"FROM main.{SqlName.Quote(name)} NOT INDEXED"
        );
        while (!_hasOverflowed && rows.Step())
        {
            NoteWrite();
            _buffer.WriteByte((byte)ChangeKind.Insert);
            _buffer.WriteUnsigned((ulong)NumberOf(table));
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

            Count();
        }
    }

    /// <summary>Checks for errors after each statement.</summary>
    /// <exception cref="StorageFailedException">SQLite ran out of memory for a value.</exception>
    public void Check()
    {
        if (_fault != 0)
        {
            throw connection.StorageFailed(_fault);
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

    private void AddRow(ChangedTable table, int action, long oldRowid, long newRowid)
    {
        NoteWrite();
        var kind = action switch
        {
            ActionInsert => ChangeKind.Insert,
            ActionDelete => ChangeKind.Delete,
            _ => ChangeKind.Update,
        };
        if (kind == ChangeKind.Update)
        {
            Empty(ref _oldKey);
            Empty(ref _newKey);
            WriteKey(_oldKey, table, oldRowid, isOld: true);
            WriteKey(_newKey, table, newRowid, isOld: false);
            kind = _oldKey.Written.Span.SequenceEqual(_newKey.Written.Span) ? ChangeKind.Update : ChangeKind.Move;
        }

        _buffer.WriteByte((byte)kind);
        _buffer.WriteUnsigned((ulong)NumberOf(table));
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

            foreach (var column in table.Columns)
            {
                if (!column.IsRowid)
                {
                    WriteNew(_buffer, column.Position);
                }
            }
        }

        Count();
    }

    private void WriteKey(WireWriter buffer, ChangedTable table, long rowid, bool isOld)
    {
        if (table.HasRowid)
        {
            buffer.WriteSigned(rowid);
        }

        foreach (var position in table.Key)
        {
            var column = table.Columns[position];
            if (column.IsRowid)
            {
                continue;
            }

            if (!isOld)
            {
                WriteNew(buffer, column.Position);
            }
            else if (Took(connection.Sqlite.PreupdateOld(connection.Handle, column.Position, out var value)))
            {
                buffer.WriteValue(connection.Sqlite, value);
            }
        }
    }

    private void WriteNew(WireWriter buffer, int position)
    {
        if (Took(connection.Sqlite.PreupdateNew(connection.Handle, position, out var value)))
        {
            buffer.WriteValue(connection.Sqlite, value);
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
        _changeCount++;
        _hasOverflowed |= _buffer.BytesWritten - _writeStart > _writeBytesMax;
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

    /// <summary>A position in the captured changes.</summary>
    internal readonly record struct Position(int Length, int ChangeCount, int TableCount, bool IsWriteNoted, bool HasOverflowed);
}
