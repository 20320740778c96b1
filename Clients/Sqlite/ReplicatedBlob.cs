using DistDb.Data;
using DistDb.Data.Core;
using static SQLitePCL.raw;

namespace DistDb.Sqlite;

/// <summary>
/// What a <c>sqlite3_blob</c> handle of a replicated file stands for. It reads the whole value when it is opened, so that its parts belong
/// together, and writes with <c>UPDATE</c>. Nothing is left for its closing, because Microsoft.Data.Sqlite ignores an error there. The lock
/// of the connection guards it.
/// </summary>
internal sealed class ReplicatedBlob
{
    private readonly string _table;
    private readonly string _column;
    private readonly bool _isWritable;
    private readonly long _rowid;
    private readonly bool _isText;
    private byte[]? _bytes;

    // The connection's WriteCount at which the bytes were known to be current.
    private long _writeCount;

    // The range with the bytes that were written and not sent yet.
    private (int Start, int End)? _unsent;

    /// <summary>Opens a value.</summary>
    /// <exception cref="DistDbException">There is no such text or blob, or no node responded.</exception>
    public ReplicatedBlob(ReplicatedConnection connection, string table, string column, long rowid, bool isWritable)
    {
        (Connection, _table, _column, _rowid, _isWritable) = (connection, table, column, rowid, isWritable);
        if (isWritable)
        {
            connection.RequireWritable();
            RequireNoTrigger();
        }

        var value = (isWritable ? null : FindInCurrentRow()) ?? Load() ?? throw ResultCodes.SqlError($"no such rowid: {rowid}");
        (_isText, _writeCount) = (value.Kind == SqlValueKind.Text, connection.WriteCount);
        _bytes = value.Kind is SqlValueKind.Text or SqlValueKind.Blob
            ? FieldValue.ToBytes(value)
            : throw ResultCodes.SqlError($"cannot open value of type {value.Kind.ToString().ToLowerInvariant()}");
    }

    public ReplicatedConnection Connection { get; }

    /// <summary>Its size in bytes; 0 after it has expired.</summary>
    public int Length => _bytes?.Length ?? 0;

    /// <summary>Opens the same column in another row.</summary>
    /// <exception cref="DistDbException">There is no such text or blob, or no node responded.</exception>
    public ReplicatedBlob Reopen(long rowid) => new(Connection, _table, _column, rowid, _isWritable);

    /// <summary>Returns some of its bytes.</summary>
    /// <exception cref="DistDbException">They are outside of the value, it has expired, or no node responded.</exception>
    public Memory<byte> Slice(int offset, int count)
    {
        if (_bytes is not null && _writeCount != Connection.WriteCount)
        {
            // A statement or another blob may have changed the value, or given its rowid to another row.
            var value = Load();
            var isSame =
                value?.Kind is SqlValueKind.Text or SqlValueKind.Blob && FieldValue.ToBytes(value.Value).AsSpan().SequenceEqual(_bytes);
            (_bytes, _writeCount) = (isSame ? _bytes : null, Connection.WriteCount);
        }

        return _bytes is null ? throw Expired()
            : offset < 0 || (long)offset + count > _bytes.Length ? throw ResultCodes.SqlError("SQL logic error")
            : _bytes.AsMemory(offset, count);
    }

    /// <summary>Overwrites some of its bytes.</summary>
    /// <exception cref="DistDbException">They are outside of the value, it has expired, or the write failed.</exception>
    public void Write(int offset, byte[] bytes)
    {
        bytes.CopyTo(_isWritable ? Slice(offset, bytes.Length) : throw ResultCodes.ReadOnly());
        var end = offset + bytes.Length;
        _unsent = (Math.Min(_unsent?.Start ?? offset, offset), Math.Max(_unsent?.End ?? end, end));
        try
        {
            Connection.Written(this);
            _writeCount = Connection.WriteCount;
        }
        catch (DistDbException)
        {
            // Its bytes are no longer those of the database.
            Expire();
            throw;
        }
    }

    /// <summary>Creates the statement for the bytes that were not sent yet. It changes no row if the value has another size now.</summary>
    public BoundStatement CreateUpdate()
    {
        var ((start, end), column) = (_unsent!.Value, SqlName.Quote(_column));
        var (old, type) = ($"CAST({column} AS BLOB)", _isText ? "TEXT" : "BLOB");
        return new(
            $"UPDATE {SqlName.Quote(_table)} SET {column} = CAST(substr({old}, 1, ?) || ? || substr({old}, ?) AS {type}) "
                + $"WHERE _rowid_ = ? AND length({old}) = ?",
            [
                SqlValue.From(start),
                SqlValue.From(_bytes![start..end]),
                SqlValue.From(end + 1L),
                SqlValue.From(_rowid),
                SqlValue.From(Length),
            ]
        );
    }

    /// <summary>The statement of <see cref="CreateUpdate"/> was executed.</summary>
    /// <exception cref="DistDbException">It has not found the value.</exception>
    public void Sent(bool isFound) => _unsent = isFound ? null : throw Expired();

    /// <summary>Makes all later reads and writes fail.</summary>
    public void Expire() => (_bytes, _unsent) = (null, null);

    private static DistDbException Expired() =>
        ResultCodes.SqlError("query aborted: the value of the blob was changed, or its transaction was rolled back", SQLITE_ABORT);

    /// <summary>In SQLite, the write of a blob fires no trigger, but our <c>UPDATE</c> would.</summary>
    private void RequireNoTrigger()
    {
        const string FindTriggers = "SELECT name, sql FROM sqlite_schema WHERE type = 'trigger' AND tbl_name = ? COLLATE NOCASE";
        foreach (var row in Connection.Query(FindTriggers, SqlValue.From(_table)))
        {
            var head = new StatementShape(row[1].Text).FirstWords(row[1].Text.Length).TakeWhile(word => word != "ON").ToList();
            if (head.Contains("UPDATE") && (!head.Contains("OF") || head.Contains(_column, StringComparer.OrdinalIgnoreCase)))
            {
                throw ResultCodes.Unsupported(
                    $"DistDb writes a blob with UPDATE, which would fire the trigger \"{row[0].Text}\". The blob was not opened. Write the "
                        + "value with your own UPDATE, or limit the trigger to other columns with UPDATE OF."
                );
            }
        }
    }

    private SqlValue? Load()
    {
        var sql = $"SELECT t.{SqlName.Quote(_column)} FROM {SqlName.Quote(_table)} AS t WHERE t._rowid_ = ?";
        return Connection.QueryBlob(sql, SqlValue.From(_rowid)) is [[var value]] ? value : null;
    }

    /// <summary>
    /// Microsoft.Data.Sqlite opens a blob for each <c>GetStream</c> and <c>GetBytes</c> of a row. A new query could find a later value than
    /// that row has, or none, and would fetch the whole value for each of its parts.
    /// </summary>
    private SqlValue? FindInCurrentRow()
    {
        foreach (var statement in Connection.Statements)
        {
            var own = (statement.FindRowOf(_table) ?? [])
                .Select((value, i) => (Value: value, statement.DescribeColumn(i)?.Column))
                .ToLookup(column => column.Column, column => column.Value);
            if (
                own[_column].ToList() is [var found]
                && own[Connection.DescribeColumn(schema: null, _table, "_rowid_").Column].SequenceEqual([SqlValue.From(_rowid)])
            )
            {
                return found;
            }
        }

        return null;
    }
}
