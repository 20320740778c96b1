using System.Text;
using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Node.Engine.Native;

namespace DistDb.Node.Engine.Statements;

/// <summary>Buffers the rows of a statement.</summary>
internal sealed unsafe class RowCollector
{
    /// <summary>Memory for a value in addition to its text or bytes.</summary>
    private const int ValueBytes = 24;

    /// <summary>A larger value is reserved before it is copied. Smaller ones are reserved together with their row.</summary>
    private const int UnreservedBytesMax = 4096;

    private readonly PreparedStatement _statement;
    private readonly MemoryReservation? _memory;
    private readonly ResultColumn[] _columns;
    private readonly string?[] _types;
    private List<SqlValue[]> _rows = [];

    // The peak memory of the columns and rows. A cursor's batches reuse the same reservation.
    private long _reservedBytes;

    /// <summary>Must be called after the statement's first step.</summary>
    /// <param name="memory">The reservation for the result of a read; null if the caller limits the rows.</param>
    public RowCollector(PreparedStatement statement, MemoryReservation? memory = null)
    {
        _memory = memory;
        _statement = statement;
        _columns = statement.Columns;
        _types = Array.ConvertAll(_columns, column => column.DeclaredType);
        foreach (var column in _columns)
        {
            ColumnBytes += WriteSize.OfColumn(column.Name, column.Declared);
        }

        Reserve(0);
    }

    /// <summary>The memory for the names and types of the columns, in bytes.</summary>
    public long ColumnBytes { get; }

    /// <summary>Whether the reservation could not grow. Then values are missing, and the caller must discard the rows.</summary>
    public bool LacksMemory { get; private set; }

    /// <inheritdoc cref="StatementRunner.ReplacesInvalidText"/>
    public bool ReplacesInvalidText { get; init; }

    /// <summary>The number of buffered rows.</summary>
    public int Count { get; private set; }

    /// <summary>
    /// Receives the values of further rows, in the format of <see cref="WireWriter.WriteValue"/>; null to keep them here. For a client that
    /// gets bytes, creating objects first would cost more than SQLite's own work.
    /// </summary>
    public WireWriter? Packed { get; set; }

    /// <summary>The memory for the buffered rows, in bytes.</summary>
    public long Bytes { get; private set; }

    public long LastBytes { get; private set; }

    /// <summary>Adds the current row.</summary>
    /// <param name="bytesMax">If the row is larger, the caller must discard it: its further values are not read.</param>
    /// <returns>Its memory in bytes.</returns>
    public long Add(long bytesMax)
    {
        var row = Packed is null ? new SqlValue[_columns.Length] : null;
        long bytes = 0;
        for (var i = 0; i < _columns.Length && bytes <= bytesMax; i++)
        {
            var value = Value(_statement.Sqlite, _statement.Handle, i, ref bytes);
            row?[i] = value;
            if (_types[i] is null && value.Kind != SqlValueKind.Null)
            {
                _types[i] = StorageClass(value.Kind);
            }
        }

        if (row is not null)
        {
            _rows.Add(row);
        }

        Count++;
        bytes += ValueBytes * _columns.Length;
        Reserve(bytes);
        LastBytes = bytes;
        Bytes += bytes;
        return bytes;
    }

    /// <summary>Skips the current row.</summary>
    /// <returns>The bytes of memory that it would need.</returns>
    public long Skip()
    {
        long bytes = ValueBytes * _columns.Length;
        for (var i = 0; i < _columns.Length; i++)
        {
            switch (_statement.Sqlite.sqlite3_column_type(_statement.Handle, i))
            {
                case Sqlite3.TypeText:
                    _ = _statement.Sqlite.sqlite3_column_text(_statement.Handle, i);
                    bytes += _statement.Sqlite.sqlite3_column_bytes(_statement.Handle, i);
                    break;
                case Sqlite3.TypeBlob:
                    bytes += _statement.Sqlite.sqlite3_column_bytes(_statement.Handle, i);
                    break;
            }
        }

        return bytes;
    }

    /// <summary>The memory for the columns and rows of some results, calculated as in <see cref="Add"/>.</summary>
    public static long BytesOf(IReadOnlyList<StatementResult> results)
    {
        long bytes = 0;
        for (var i = 0; i < results.Count; i++)
        {
            bytes += BytesOf(results[i].Rows);
        }

        return bytes;
    }

    /// <inheritdoc cref="BytesOf(IReadOnlyList{StatementResult})"/>
    public static long BytesOf(RowSet? rows)
    {
        if (rows is null)
        {
            return 0;
        }

        var bytes = WriteSize.OfColumns(rows);
        foreach (var row in rows.Rows)
        {
            bytes += ValueBytes * row.Length;
            foreach (var value in row)
            {
                bytes += value.Kind switch
                {
                    SqlValueKind.Text => Encoding.UTF8.GetByteCount(value.Text),
                    SqlValueKind.Blob => value.Blob.Length,
                    _ => 0,
                };
            }
        }

        return bytes;
    }

    /// <summary>Returns the buffered rows and clears the buffer.</summary>
    public IReadOnlyList<SqlValue[]> Take()
    {
        var rows = _rows;
        _rows = [];
        (Bytes, Count) = (0, 0);
        return rows;
    }

    /// <summary>Releases the reserved memory, because the query has failed.</summary>
    public void Discard()
    {
        _memory?.Shrink(_reservedBytes);
        _reservedBytes = 0;
    }

    public RowSet ToRowSet() =>
        new(
            Array.ConvertAll(_columns, column => column.Name),
            Array.ConvertAll(_types, type => type ?? StorageClass(SqlValueKind.Null)),
            _rows
        )
        {
            Declared = Array.ConvertAll(_columns, column => column.Declared),
        };

    /// <summary>Reserves memory for the buffered rows and the current one. Returns false if there is not enough.</summary>
    private bool Reserve(long rowBytes)
    {
        var missing = ColumnBytes + Bytes + rowBytes - _reservedBytes;
        if (_memory is not null && missing > 0 && !LacksMemory)
        {
            LacksMemory = !_memory.TryGrowForRead(missing);
            _reservedBytes += LacksMemory ? 0 : missing;
        }

        return !LacksMemory;
    }

    /// <returns>The value; NULL if it is a text or a blob for <see cref="Packed"/>.</returns>
    private SqlValue Value(Sqlite3 sqlite, nint statement, int column, ref long bytes)
    {
        var type = sqlite.sqlite3_column_type(statement, column);
        if (type is not (Sqlite3.TypeText or Sqlite3.TypeBlob))
        {
            var value = type switch
            {
                Sqlite3.TypeInteger => SqlValue.From(sqlite.sqlite3_column_int64(statement, column)),
                Sqlite3.TypeReal => SqlValue.From(sqlite.sqlite3_column_double(statement, column)),
                _ => SqlValue.Null,
            };
            Packed?.WriteValue(value);
            return value;
        }

        // Request the text before its length, because otherwise the length may refer to a different encoding.
        var isText = type == Sqlite3.TypeText;
        var start = isText ? sqlite.sqlite3_column_text(statement, column) : sqlite.sqlite3_column_blob(statement, column);
        var content = new ReadOnlySpan<byte>(start, sqlite.sqlite3_column_bytes(statement, column));
        bytes += content.Length;
        if (content.Length > UnreservedBytesMax && !Reserve(bytes))
        {
            return SqlValue.Null;
        }

        if (Packed is not { } packed)
        {
            return !isText ? SqlValue.From(content.ToArray())
                : ReplacesInvalidText ? SqlValue.From(Encoding.UTF8.GetString(content))
                : SqlValue.FromUtf8(content);
        }

        packed.WriteByte((byte)(isText ? SqlValueKind.Text : SqlValueKind.Blob));
        packed.WriteBytes(content);
        return SqlValue.Null;
    }

    private static string StorageClass(SqlValueKind kind) =>
        kind switch
        {
            SqlValueKind.Null => "NULL",
            SqlValueKind.Integer => "INTEGER",
            SqlValueKind.Real => "REAL",
            SqlValueKind.Text => "TEXT",
            SqlValueKind.Blob => "BLOB",
            _ => throw new ArgumentOutOfRangeException(nameof(kind), kind, null),
        };
}
