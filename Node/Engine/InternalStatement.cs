using System.Text;
using DistDb.Data.Core;
using DistDb.Node.Engine.Native;

namespace DistDb.Node.Engine;

/// <summary>
/// A statement on internal tables. It is compiled at its first use and kept, because a database has dozens of them and most are never used.
/// Its errors are storage errors, not errors of the client's statement that caused it: see <see cref="Connection.InternalFailed"/>.
/// </summary>
internal sealed unsafe class InternalStatement(Connection connection, string sql) : IDisposable
{
    private readonly Sqlite3 _sqlite = connection.Sqlite;
    private nint _handle;

    /// <summary>The SQLite functions for reading its values.</summary>
    public Sqlite3 Sqlite => _sqlite;

    /// <summary>SQLite's handle, to read values without copying them.</summary>
    /// <exception cref="StorageFailedException">SQLite rejects the statement.</exception>
    public nint Handle => _handle != 0 ? _handle : Prepare();

    public int ColumnCount => _sqlite.sqlite3_column_count(Handle);

    /// <inheritdoc cref="Sqlite3.RecompileCount"/>
    public int RecompileCount => _sqlite.RecompileCount(Handle);

    public InternalStatement Bind(int position, long value) => Bound(_sqlite.sqlite3_bind_int64(Handle, position, value));

    public InternalStatement Bind(int position, string value)
    {
        // The buffer is never empty, because SQLite would bind a null pointer as NULL.
        const int ShortLength = 128;
        var bytes = value.Length <= ShortLength ? stackalloc byte[3 * ShortLength] : new byte[Encoding.UTF8.GetByteCount(value)];
        var count = Encoding.UTF8.GetBytes(value, bytes);
        fixed (byte* text = bytes)
        {
            return Bound(_sqlite.sqlite3_bind_text64(Handle, position, text, (ulong)count, Sqlite3.Transient, Sqlite3.EncodingUtf8));
        }
    }

    public InternalStatement BindOptional(int position, string? value)
    {
        if (value is not null)
        {
            return Bind(position, value);
        }

        return Bound(_sqlite.sqlite3_bind_null(Handle, position));
    }

    /// <param name="position">From 1.</param>
    /// <param name="value">Not empty.</param>
    public InternalStatement Bind(int position, ReadOnlySpan<byte> value)
    {
        fixed (byte* blob = value)
        {
            return Bound(_sqlite.sqlite3_bind_blob64(Handle, position, blob, (ulong)value.Length, Sqlite3.Transient));
        }
    }

    /// <summary>Runs it to the end, ignoring rows.</summary>
    /// <exception cref="StorageFailedException">It failed.</exception>
    public void Run()
    {
        while (Step()) { }
    }

    /// <summary>
    /// Moves to the next row. If it returns false, the statement can be used again; otherwise call <see cref="Reset"/> first.
    /// </summary>
    /// <exception cref="StorageFailedException">It failed.</exception>
    public bool Step()
    {
        var code = _sqlite.Step(Handle);
        code = connection.Errors.TakeWrongChecksum() ? CountedVfs.WrongChecksum : code;
        if (code == Sqlite3.Row)
        {
            return true;
        }

        var failed = code == Sqlite3.Done ? null : connection.InternalFailed(code);
        Reset();
        return failed is null ? false : throw failed;
    }

    /// <summary>Runs a query that has a row, and returns the integer in its first column.</summary>
    /// <exception cref="StorageFailedException">It failed.</exception>
    public long ReadInteger()
    {
        _ = Step();
        var value = Integer(0);
        Reset();
        return value;
    }

    /// <summary>Runs it to the end, and returns a value for each row.</summary>
    /// <exception cref="StorageFailedException">It failed.</exception>
    public List<T> ReadAll<T>(Func<InternalStatement, T> read)
    {
        List<T> values = [];
        while (Step())
        {
            values.Add(read(this));
        }

        return values;
    }

    public void Reset() => _ = _sqlite.sqlite3_reset(_handle);

    /// <summary>SQLite's own value (sqlite3_value); valid until the next step.</summary>
    public nint RawValue(int column) => _sqlite.sqlite3_column_value(_handle, column);

    public bool IsNull(int column) => _sqlite.sqlite3_column_type(_handle, column) == Sqlite3.TypeNull;

    public long Integer(int column) => _sqlite.sqlite3_column_int64(_handle, column);

    public byte[] Blob(int column) =>
        new ReadOnlySpan<byte>(_sqlite.sqlite3_column_blob(_handle, column), _sqlite.sqlite3_column_bytes(_handle, column)).ToArray();

    /// <summary>The value of a column of any type.</summary>
    public SqlValue Value(int column) =>
        _sqlite.sqlite3_column_type(_handle, column) switch
        {
            Sqlite3.TypeInteger => SqlValue.From(Integer(column)),
            Sqlite3.TypeReal => SqlValue.From(_sqlite.sqlite3_column_double(_handle, column)),
            Sqlite3.TypeText => SqlValue.From(Text(column)),
            Sqlite3.TypeBlob => SqlValue.From(Blob(column)),
            _ => SqlValue.Null,
        };

    public string Text(int column) => Sqlite3.Text(_sqlite.sqlite3_column_text(_handle, column));

    public void Dispose()
    {
        _ = _sqlite.sqlite3_finalize(_handle);
        _handle = 0;
    }

    private nint Prepare()
    {
        var bytes = Encoding.UTF8.GetBytes(sql);
        fixed (byte* text = bytes)
        {
            var code = _sqlite.Prepare(connection.Handle, text, bytes.Length, Sqlite3.PreparePersistent, out _handle, out _);
            return code == Sqlite3.Ok ? _handle : throw connection.InternalFailed(code);
        }
    }

    /// <summary>Throws if binding has failed, because an unbound parameter would be stored as NULL.</summary>
    private InternalStatement Bound(int code) => code == Sqlite3.Ok ? this : throw connection.InternalFailed(code);
}
