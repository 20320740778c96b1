using System.Collections;
using System.Data;
using System.Data.Common;
using System.Diagnostics.CodeAnalysis;
using DistDb.Data.Core;
using DistDb.Data.Threading;

namespace DistDb.Data;

/// <summary>
/// Reads the results of a command. Rows of a query are streamed; rows of writes and transactions are already in memory. Values have
/// SQLite's types: <see cref="long"/>, <see cref="double"/>, <see cref="string"/>, <see cref="byte"/>[], <see cref="DBNull"/>; the typed
/// getters convert them like Microsoft.Data.Sqlite.
/// </summary>
public sealed class DistDbDataReader : DbDataReader
{
    private const string OnlySimpleTypes = "The types are long, double, string and byte[], whose members no caller reads by reflection.";

    private static readonly Task<bool> _true = Task.FromResult(true);
    private static readonly Task<bool> _false = Task.FromResult(false);

    private readonly Execution _execution;
    private readonly DistDbConnection _connection;
    private readonly CommandBehavior _behavior;
    private readonly CancellationTokenSource _cancel;
    private readonly long _closeCount;
    private StatementResult? _result;
    private SqlValue[]? _row;
    private int _position;
    private long _count;
    private bool _isClosed;
    private Dictionary<string, int>? _ordinals;
    private Type?[]? _types;

    private DistDbDataReader(Execution execution, DistDbConnection connection, CommandBehavior behavior, CancellationTokenSource cancel) =>
        (_execution, _connection, _behavior, _cancel, _closeCount) = (execution, connection, behavior, cancel, connection.CloseCount);

    /// <summary>Always 0.</summary>
    public override int Depth => 0;

    /// <inheritdoc/>
    public override int FieldCount => Open()?.Columns?.Count ?? 0;

    /// <inheritdoc/>
    public override bool HasRows => Open()?.Rows.Count > 0 || _count > 0;

    /// <summary>Whether the reader or its connection has been closed.</summary>
    public override bool IsClosed => _isClosed || _connection.CloseCount != _closeCount;

    /// <summary>
    /// The number of rows changed by the statements up to the current result, or by all statements once the reader is closed; -1 if they
    /// only read.
    /// </summary>
    public override int RecordsAffected
    {
        get
        {
            if (IsClosed)
            {
                _execution.SkipUnread();
            }

            return (int)Math.Min(_execution.ChangedRowCount, int.MaxValue);
        }
    }

    /// <inheritdoc/>
    public override object this[int ordinal] => GetValue(ordinal);

    /// <inheritdoc/>
    public override object this[string name] => GetValue(GetOrdinal(name));

    /// <summary>The values of the current row as SQLite stores them; null if there is none.</summary>
    internal SqlValue[]? Row => _row;

    /// <summary>Whether the current result is so large that its rows arrive in parts.</summary>
    internal bool IsStreamed => _result?.Rest is not null;

    /// <summary>The names of the current result's columns; empty if there is no result with columns.</summary>
    internal IReadOnlyList<string> Names => _result?.Columns ?? [];

    /// <inheritdoc cref="StatementResult.Types"/>
    internal IReadOnlyList<string> Types => _result?.Types ?? [];

    /// <inheritdoc cref="Execution.DescribeAsync"/>
    internal Task<IReadOnlyList<SqlValue[]>> DescribeAsync(CancellationToken cancellation) => _execution.DescribeAsync(cancellation);

    internal static async Task<DistDbDataReader> OpenAsync(
        Execution execution,
        DistDbConnection connection,
        CommandBehavior behavior,
        CancellationTokenSource cancel
    )
    {
        var reader = new DistDbDataReader(execution, connection, behavior, cancel);
        try
        {
            await reader.NextAsync(cancel.Token).ConfigureAwait(false);
            return reader;
        }
        catch
        {
            await reader.DisposeAsync().ConfigureAwait(false);
            throw;
        }
    }

    /// <summary>Executes all remaining statements and closes the reader.</summary>
    /// <returns><see cref="RecordsAffected"/>.</returns>
    internal async Task<int> CountAsync(CancellationToken cancellationToken)
    {
        await using (this.ConfigureAwait(false))
        {
            while (await NextResultAsync(cancellationToken).ConfigureAwait(false)) { }

            return RecordsAffected;
        }
    }

    /// <summary>Reads the first value of the first row and closes the reader.</summary>
    /// <returns>The value; null if there is no row.</returns>
    internal async Task<object?> FirstAsync(CancellationToken cancellationToken)
    {
        await using (this.ConfigureAwait(false))
        {
            return await ReadAsync(cancellationToken).ConfigureAwait(false) ? GetValue(0) : null;
        }
    }

    /// <summary>Cancels an execution, unless it has already ended.</summary>
    internal static void Cancel(CancellationTokenSource? executing)
    {
        try
        {
            executing?.Cancel();
        }
        catch (ObjectDisposedException)
        {
            // The execution has just ended.
        }
    }

    /// <inheritdoc cref="ReadAsync"/>
    public override bool Read() => Blocking.Run(this, static reader => reader.ReadAsync(CancellationToken.None));

    /// <summary>Advances to the next row.</summary>
    /// <returns>Whether there is another row.</returns>
    /// <exception cref="DistDbException">The query has failed, or the connection was lost. The rows read so far are
    /// valid.</exception>
    public override Task<bool> ReadAsync(CancellationToken cancellationToken)
    {
        var next = ReadNextAsync(cancellationToken);
        return !next.IsCompletedSuccessfully ? next.AsTask()
            : next.Result ? _true
            : _false;
    }

    /// <inheritdoc cref="NextResultAsync"/>
    public override bool NextResult() => Blocking.Run(() => NextResultAsync(CancellationToken.None));

    /// <summary>Advances to the next result that has columns.</summary>
    /// <returns>Whether there is another result.</returns>
    /// <exception cref="DistDbException">A statement failed, or no node responded.</exception>
    public override async Task<bool> NextResultAsync(CancellationToken cancellationToken)
    {
        Open();
        using var _ = Join(cancellationToken);
        return !_behavior.HasFlag(CommandBehavior.SingleResult) && await NextAsync(_cancel.Token).ConfigureAwait(false);
    }

    /// <inheritdoc/>
    public override string GetName(int ordinal) => Columns()[Checked(ordinal)];

    /// <summary>
    /// Returns the index of a column. An exact match has priority over one in another case. As in Microsoft.Data.Sqlite, the last of
    /// several equal names counts.
    /// </summary>
    /// <exception cref="ArgumentOutOfRangeException">No column matches.</exception>
    /// <exception cref="InvalidOperationException">Several columns match, and differ only in case.</exception>
    public override int GetOrdinal(string name)
    {
        if (_ordinals is null)
        {
            _ordinals = new(StringComparer.Ordinal);
            var columns = Columns();
            for (var i = 0; i < columns.Count; i++)
            {
                _ordinals[columns[i]] = i;
            }
        }

        if (_ordinals.TryGetValue(name, out var ordinal))
        {
            return ordinal;
        }

        var alike = _ordinals.Where(column => column.Key.Equals(name, StringComparison.OrdinalIgnoreCase)).ToArray();
        return alike switch
        {
            [var only] => only.Value,
            [] => throw new ArgumentOutOfRangeException(nameof(name), name, "The result has no column with this name."),
            _ => throw new InvalidOperationException($"Several columns match \"{name}\" and differ only in case. Use the exact name."),
        };
    }

    /// <summary>
    /// Returns the column's declared type in upper case without the length; for an expression, the storage class of its first value.
    /// </summary>
    public override string GetDataTypeName(int ordinal)
    {
        _ = Columns()[Checked(ordinal)];
        var type = _result!.Types[ordinal];
        return type is "" or "NULL" ? "BLOB"
            : type.IndexOf('(', StringComparison.Ordinal) is > 0 and var bracket ? type[..bracket].TrimEnd()
            : type;
    }

    /// <summary>
    /// Returns the type of the value in the current row or, before the first row, in the first row. For NULL, returns the type from the
    /// previous call or, without one, the type that the column's declaration suggests.
    /// </summary>
    [return: DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicFields | DynamicallyAccessedMemberTypes.PublicProperties)]
    [UnconditionalSuppressMessage("Trimming", "IL2063", Justification = OnlySimpleTypes)]
    [UnconditionalSuppressMessage("Trimming", "IL2073", Justification = OnlySimpleTypes)]
    public override Type GetFieldType(int ordinal)
    {
        _ = Columns()[Checked(ordinal)];
        var row = _row ?? _result!.Rows.ElementAtOrDefault(0);
        _types ??= new Type?[FieldCount];
        return _types[ordinal] = FieldValue.TypeOf(row?[ordinal] ?? SqlValue.Null)
            ?? _types[ordinal]
            ?? FieldValue.TypeOfDeclared(_result!.Types[ordinal]);
    }

    /// <inheritdoc/>
    public override bool IsDBNull(int ordinal) => Value(ordinal).Kind == SqlValueKind.Null;

    /// <summary>
    /// Returns the value as a <see cref="long"/>, <see cref="double"/>, <see cref="string"/>, <see cref="byte"/>[] or <see cref="DBNull"/>.
    /// </summary>
    public override object GetValue(int ordinal) => FieldValue.ToObject(Value(ordinal));

    /// <inheritdoc/>
    public override int GetValues(object[] values)
    {
        var count = Math.Min(FieldCount, values.Length);
        for (var i = 0; i < count; i++)
        {
            values[i] = GetValue(i);
        }

        return count;
    }

    /// <inheritdoc/>
    public override bool GetBoolean(int ordinal) => GetInt64(ordinal) != 0;

    /// <inheritdoc/>
    public override byte GetByte(int ordinal) => checked((byte)GetInt64(ordinal));

    /// <inheritdoc/>
    public override short GetInt16(int ordinal) => checked((short)GetInt64(ordinal));

    /// <inheritdoc/>
    public override int GetInt32(int ordinal) => checked((int)GetInt64(ordinal));

    /// <inheritdoc/>
    public override long GetInt64(int ordinal) => FieldValue.ToInteger(NotNull(ordinal));

    /// <inheritdoc/>
    public override float GetFloat(int ordinal) => (float)GetDouble(ordinal);

    /// <inheritdoc/>
    public override double GetDouble(int ordinal) => FieldValue.ToReal(NotNull(ordinal));

    /// <inheritdoc/>
    public override decimal GetDecimal(int ordinal) => FieldValue.ToDecimal(NotNull(ordinal));

    /// <inheritdoc/>
    public override string GetString(int ordinal) => FieldValue.ToText(NotNull(ordinal));

    /// <inheritdoc/>
    public override char GetChar(int ordinal) => FieldValue.ToChar(NotNull(ordinal));

    /// <inheritdoc/>
    public override Guid GetGuid(int ordinal) => FieldValue.ToGuid(NotNull(ordinal));

    /// <summary>
    /// Returns the value as a date and time. Text with an offset or a Z is converted to UTC, other text has an unspecified kind, and a
    /// number is a Julian day.
    /// </summary>
    public override DateTime GetDateTime(int ordinal) => FieldValue.ToDateTime(NotNull(ordinal));

    /// <summary>Returns the value as a date and time. Without an offset it is UTC, like the results of SQLite's functions.</summary>
    public DateTimeOffset GetDateTimeOffset(int ordinal) => FieldValue.ToDateTimeOffset(NotNull(ordinal));

    /// <summary>Returns the value as a time span: text such as <c>1.02:03:04</c>, or a number of days.</summary>
    public TimeSpan GetTimeSpan(int ordinal) => FieldValue.ToTimeSpan(NotNull(ordinal));

    /// <inheritdoc/>
    public override long GetBytes(int ordinal, long dataOffset, byte[]? buffer, int bufferOffset, int length)
    {
        var bytes = FieldValue.ToBytes(NotNull(ordinal));
        return Copy(bytes.AsSpan(), dataOffset, buffer is null ? default : buffer.AsSpan(bufferOffset, length), buffer is null);
    }

    /// <inheritdoc/>
    public override long GetChars(int ordinal, long dataOffset, char[]? buffer, int bufferOffset, int length) =>
        Copy(GetString(ordinal).AsSpan(), dataOffset, buffer is null ? default : buffer.AsSpan(bufferOffset, length), buffer is null);

    /// <inheritdoc/>
    public override Stream GetStream(int ordinal) => new MemoryStream(FieldValue.ToBytes(NotNull(ordinal)), writable: false);

    /// <inheritdoc/>
    public override TextReader GetTextReader(int ordinal) =>
        IsDBNull(ordinal) ? new StringReader("") : new StringReader(GetString(ordinal));

    /// <summary>
    /// Returns the value as any type that a getter returns, another numeric type, <see cref="DateOnly"/>, <see cref="TimeOnly"/>, an
    /// enumeration, <see cref="Stream"/>, <see cref="object"/>, or a nullable value type (<c>int?</c>), which is null for NULL.
    /// </summary>
    /// <exception cref="InvalidCastException">The type is not supported, or the type is an enumeration and the value is NULL.</exception>
    /// <exception cref="InvalidOperationException">The value is NULL, and the type is not nullable.</exception>
    public override T GetFieldValue<T>(int ordinal)
    {
        var value = Value(ordinal);
        if (value.Kind != SqlValueKind.Null)
        {
            return (T)FieldValue.ToType(value, Nullable.GetUnderlyingType(typeof(T)) ?? typeof(T));
        }

        return typeof(T) == typeof(DBNull) || typeof(T) == typeof(object) ? (T)(object)DBNull.Value
            : Nullable.GetUnderlyingType(typeof(T)) is not null ? default!
            : typeof(T).IsEnum ? throw new InvalidCastException(IsNull(ordinal).Message)
            : throw IsNull(ordinal);
    }

    /// <inheritdoc/>
    public override IEnumerator GetEnumerator() => new DbEnumerator(this, closeReader: false);

    /// <inheritdoc cref="GetSchemaTableAsync"/>
    public override DataTable GetSchemaTable() => Blocking.Run(() => GetSchemaTableAsync())!;

    /// <summary>
    /// Returns a row for each column with its name, types, table and constraints, for which it sends a request. In SQLite, each value has
    /// its own type, and joins do not keep constraints. So the remaining rows are read into memory, and the description fits all of them.
    /// </summary>
    /// <exception cref="DistDbException">The connection was lost.</exception>
    public override async Task<DataTable?> GetSchemaTableAsync(CancellationToken cancellationToken = default)
    {
        var result = Open();
        while (
            !_behavior.HasFlag(CommandBehavior.SingleRow)
            && result?.Rest is { } rest
            && (rest.TryReadRow(out var buffered) ? buffered : await ReceiveAsync(cancellationToken).ConfigureAwait(false)) is { } row
        )
        {
            result.Rows.Add(row);
        }

        _ = Columns();
        var origins = await _execution.DescribeAsync(cancellationToken).ConfigureAwait(false);
        return ResultSchema.Describe(
            this,
            _connection,
            _row is null || result!.Rows.Contains(_row) ? result!.Rows : [_row, .. result.Rows],
            origins
        );
    }

    /// <inheritdoc cref="CloseAsync"/>
    public override void Close() => Blocking.Run(CloseAsync);

    /// <summary>Closes the reader. Writes have been executed by then; queries that have not been reached are not sent.</summary>
    public override async Task CloseAsync()
    {
        if (_isClosed)
        {
            return;
        }

        var closesConnection = _behavior.HasFlag(CommandBehavior.CloseConnection) && !IsClosed;
        _isClosed = true;
        _execution.SkipUnread();
        _result?.Rest?.Dispose();
        _cancel.Dispose();
        if (closesConnection)
        {
            await _connection.CloseAsync().ConfigureAwait(false);
        }
    }

    /// <inheritdoc/>
    protected override void Dispose(bool disposing)
    {
        if (disposing)
        {
            Close();
        }

        base.Dispose(disposing);
    }

    private async Task<bool> NextAsync(CancellationToken cancellation)
    {
        _result?.Rest?.Dispose();
        (_result, _row, _position, _count, _ordinals, _types) = (null, null, 0, 0, null, null);
        while (await _execution.NextAsync(cancellation).ConfigureAwait(false) is { } result)
        {
            if (result.Columns is not null)
            {
                _result = result;
                return true;
            }
        }

        return false;
    }

    private ValueTask<bool> ReadNextAsync(CancellationToken cancellation)
    {
        var result = Open();
        if (result is null || (_count == 1 && _behavior.HasFlag(CommandBehavior.SingleRow)))
        {
            _row = null;
            return new(false);
        }

        result.Rest?.ReportProgress();
        if (_position < result.Rows.Count)
        {
            _row = result.Rows[_position++];
            _count++;
            return new(true);
        }

        _row = null;
        if (result.Rest is not { } rest)
        {
            return new(false);
        }

        if (cancellation.IsCancellationRequested || _cancel.IsCancellationRequested || !rest.TryReadRow(out _row))
        {
            return ReadOnAsync(cancellation);
        }

        _count++;
        return new(true);
    }

    private async ValueTask<bool> ReadOnAsync(CancellationToken cancellation)
    {
        _row = await ReceiveAsync(cancellation).ConfigureAwait(false);
        _count += _row is null ? 0 : 1;
        return _row is not null;
    }

    /// <summary>Waits for the next row of a streamed result; null at its end.</summary>
    private async ValueTask<SqlValue[]?> ReceiveAsync(CancellationToken cancellation)
    {
        using var _ = Join(cancellation);
        return await _result!.ReadOnAsync(_execution.Timeout, _cancel.Token).ConfigureAwait(false);
    }

    /// <summary>Links the caller's token to the whole command, because a partly read response cannot be continued.</summary>
    private CancellationTokenRegistration Join(CancellationToken cancellation)
    {
        cancellation.ThrowIfCancellationRequested();
        return cancellation.CanBeCanceled
            ? cancellation.UnsafeRegister(static cancel => ((CancellationTokenSource)cancel!).Cancel(), _cancel)
            : default;
    }

    private StatementResult? Open() => IsClosed ? throw new InvalidOperationException("The reader or its connection is closed.") : _result;

    private IReadOnlyList<string> Columns() => Open()?.Columns ?? throw new InvalidOperationException("The current result has no columns.");

    private int Checked(int ordinal) =>
        (uint)ordinal < (uint)FieldCount
            ? ordinal
            : throw new ArgumentOutOfRangeException(nameof(ordinal), ordinal, $"The result has {FieldCount} columns, numbered from 0.");

    private SqlValue Value(int ordinal)
    {
        Open();
        return _row is { } row
            ? (uint)ordinal < (uint)row.Length
                ? row[ordinal]
                : throw new ArgumentOutOfRangeException(nameof(ordinal), ordinal, $"The result has {row.Length} columns, numbered from 0.")
            : throw new InvalidOperationException("There is no current row. Call Read first, and check that it returns true.");
    }

    private SqlValue NotNull(int ordinal) => Value(ordinal) is { Kind: not SqlValueKind.Null } value ? value : throw IsNull(ordinal);

    private static InvalidOperationException IsNull(int ordinal) =>
        new($"The value of column {ordinal} is NULL, which this type cannot represent. Check IsDBNull first.");

    private static long Copy<T>(ReadOnlySpan<T> all, long offset, Span<T> buffer, bool asksForLength)
    {
        if (asksForLength)
        {
            return all.Length;
        }

        ArgumentOutOfRangeException.ThrowIfNegative(offset);
        var rest = offset < all.Length ? all[(int)offset..] : [];
        var count = Math.Min(rest.Length, buffer.Length);
        rest[..count].CopyTo(buffer);
        return count;
    }
}
