using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using DistDb.Node.Commands;
using DistDb.Node.Engine;
using DistDb.Node.Engine.Changes;
using DistDb.Node.Engine.Statements;

namespace DistDb.Node.Database.Reads;

/// <summary>
/// A read-only connection. Three measures prevent changes: only statements classified as reads are executed, the authorizer rejects what a
/// read-only connection still allows (VACUUM INTO, temporary tables, settings), and the file is opened for reading.
/// </summary>
internal sealed class DatabaseReader : IDisposable
{
    /// <summary>
    /// Bytes of rows to buffer before the first is returned. Nearly all results are smaller, so their connection is free at once, and an
    /// error means that no rows are returned.
    /// </summary>
    private const int GatheredBytesMax = 256 * 1024;

    private static readonly SearchValues<string> _integrityChecks = SearchValues.Create(
        ["integrity_check", "quick_check"],
        StringComparison.OrdinalIgnoreCase
    );

    private readonly Connection _connection;
    private readonly StatementCache _statements;
    private readonly StatementRunner _runner;
    private readonly InnerQueries _innerQueries;
    private readonly DatabaseOptions _options;
    private readonly long _resultBytesMax;

    /// <summary>Always has one row. While it is on that row, the connection keeps its snapshot.</summary>
    private readonly InternalStatement _pin;
    private int _schemaGeneration;
    private long _reservedBytes;
    private InternalStatement? _readChangesState;
    private InternalStatement? _readChanges;

    /// <exception cref="StorageFailedException">The file cannot be opened.</exception>
    public DatabaseReader(string path, DatabaseOptions options, bool foreignKeys)
    {
        _connection = Connection.OpenReader(path, options.Library, foreignKeys, options.BusyTimeout, options.Extensions);
        _connection.Requests = options.Requests;
        _statements = new(_connection, options.StatementCacheSize);
        _runner = new(_connection) { RowBytesMax = options.ResultBytesMax };
        _innerQueries = new(_connection);
        _options = options;
        _pin = _connection.KeepInternal("SELECT max(rowid) FROM sqlite_schema");
        _resultBytesMax = options.ResultBytesMax;
    }

    /// <inheritdoc cref="StatementRunner.ScannedRows"/>
    public long ScannedRows => _runner.ScannedRows;

    /// <summary>
    /// Begins a query. If the result fits into the buffer, or the query fails, it also ends it. Only after
    /// <see cref="ReadOutcome.RowsBegun"/> is the connection still in use, until <see cref="End"/>.
    /// </summary>
    /// <param name="cancellationToken">Cancels the query like a timeout.</param>
    /// <exception cref="StorageFailedException">The file cannot be read.</exception>
    public ReadOutcome Begin(Statement statement, ReadLimits limits, TimeSpan left, CancellationToken cancellationToken)
    {
        SetLimit(left, cancellationToken);
        _connection.MayRequestMaintenance = limits.Caller.Role >= TokenRole.Write;
        _runner.RefusesLocalTime = limits.Caller.RefusesLocalTime;
        if (!TryCompile(statement.Sql, out var prepared, out var failure))
        {
            return new ReadOutcome.Failed(failure);
        }

        var isInUse = false;
        try
        {
            if (prepared.Kind != StatementKind.Read)
            {
                return new ReadOutcome.NotARead(prepared.Kind == StatementKind.Schema, ReturnsRows: prepared.Columns.Length > 0);
            }

            _connection.Counters.Values = statement.Counters;
            var outcome = BeginRead(prepared, statement.Parameters, limits);
            isInUse = outcome is ReadOutcome.RowsBegun;
            return _runner.ScannedRows == 0 ? outcome : outcome with { ScannedRows = _runner.ScannedRows };
        }
        finally
        {
            if (!isInUse)
            {
                End(prepared);
            }
        }
    }

    /// <summary>Reads the next rows of the current query, up to about this many bytes.</summary>
    /// <returns>Why it failed, or null.</returns>
    /// <exception cref="StorageFailedException">The file cannot be read.</exception>
    public Failure? Fetch(PreparedStatement statement, RowCollector rows, long bytes, out bool isDone)
    {
        RowCollector? collector = rows;
        Failure? exceeded = null;
        var failure = FetchChecked(
            statement,
            ref collector,
            memory: null,
            all => (exceeded = RowFailure(all) ?? MemoryFailure(all)) is not null || all.Bytes >= bytes,
            out isDone
        );
        return failure ?? exceeded;
    }

    /// <summary>
    /// Interrupts the current query, if there is one. Thread safe until the connection is closed. Needed in addition to the time limit,
    /// because SQLite does not check the limit while it counts a large table or checks the file.
    /// </summary>
    public void Interrupt() => _connection.Interrupt();

    /// <summary>Sets the limits of the current query from now on.</summary>
    public void SetLimit(TimeSpan left, CancellationToken cancellationToken) =>
        _connection.Limit.Set(left, cancellationToken, _options, isOfClient: true);

    /// <summary>Ends the current query.</summary>
    public void End(PreparedStatement statement)
    {
        statement.Release();
        EndSnapshot();
    }

    /// <summary>Returns a statement's parameters and columns, or why it cannot be compiled.</summary>
    /// <exception cref="StorageFailedException">The file cannot be read.</exception>
    public ReadOutcome Describe(string sql)
    {
        SetLimit(_options.BusyTimeout, CancellationToken.None);
        if (!TryCompile(sql, out var prepared, out var failure))
        {
            return new ReadOutcome.Failed(failure);
        }

        var description = StatementDescription.Of(_connection, prepared);
        EndSnapshot();
        return new ReadOutcome.Described(description);
    }

    /// <summary>Begins a read transaction.</summary>
    /// <returns>The last entry that the file includes.</returns>
    /// <exception cref="StorageFailedException">The file cannot be read.</exception>
    public long BeginTransaction()
    {
        _connection.RunInternal("BEGIN");
        return _connection.ReadInteger("SELECT applied_index FROM _distdb_state");
    }

    /// <summary>Counts a large schema as memory of queries until the connection is closed. False if that memory is used up.</summary>
    public bool TryReserveSchema()
    {
        var bytes = Math.Max(0, _connection.SchemaBytes - _options.QueryMemoryStepBytes);
        var isTaken = _options.QueryMemory.TryTake(_connection.Path, bytes);
        _reservedBytes += isTaken ? bytes : 0;
        return isTaken;
    }

    /// <summary>Reads the next changes of the database.</summary>
    /// <param name="after">The last position that was read.</param>
    /// <param name="bytesMax">Stops after the piece that reaches this size.</param>
    /// <exception cref="StorageFailedException">The file cannot be read.</exception>
    public ChangeReading ReadChanges(ChangePosition after, long bytesMax)
    {
        _readChangesState ??= _connection.KeepInternal("SELECT floor, applied_index FROM _distdb_changes_state, _distdb_state");
        _readChanges ??= _connection.KeepInternal("SELECT id, is_last, time_ms, changes FROM _distdb_changes WHERE id > ?1 ORDER BY id");
        _connection.RunInternal("BEGIN");
        try
        {
            _ = _readChangesState.Step();
            var isOff = _readChangesState.IsNull(0) || _readChangesState.Integer(0) < 0;

            // If no changes are kept, none are missing until something is written.
            var floor = _readChangesState.Integer(isOff ? 1 : 0);
            _readChangesState.Reset();
            if (floor > after.LastNotNeeded)
            {
                return new([], floor, isOff);
            }

            List<ChangeBatch> pieces = [];
            long bytes = 0;
            _readChanges.Bind(1, after.Key);
            while (bytes < bytesMax && _readChanges.Step())
            {
                var (index, number) = ChangePosition.Split(_readChanges.Integer(0));
                ChangeBatch piece = new(
                    new(index, _readChanges.Integer(1) == 0 ? number : null),
                    number,
                    _readChanges.Integer(2),
                    _readChanges.Blob(3)
                );
                pieces.Add(piece);
                bytes += piece.Bytes.Length;
            }

            return new(pieces, null, isOff);
        }
        finally
        {
            _readChanges.Reset();
            _connection.RunInternal("COMMIT");
        }
    }

    /// <summary>Reads the times of the records that expire first.</summary>
    /// <exception cref="StorageFailedException">The file cannot be read.</exception>
    public OldestRecords ReadOldest()
    {
        using var read = _connection.CreateInternal(
            $"""
            SELECT (SELECT time_ms FROM _distdb_changes ORDER BY id LIMIT 1),
                (SELECT min(time_ms) FROM _distdb_requests) + {Writes.IdempotencyStore.Lag}
            """
        );
        _ = read.Step();
        long?[] writeMs = [read.IsNull(1) ? null : read.Integer(1), Writes.StagedRows.FindOldestMs(_connection)];
        return new(read.IsNull(0) ? null : read.Integer(0), writeMs.Min());
    }

    public void Dispose()
    {
        _options.QueryMemory.GiveBack(_connection.Path, Interlocked.Exchange(ref _reservedBytes, 0));
        _statements.Dispose();
        _connection.Dispose();
    }

    private static bool MayCheckIntegrity(string sql) =>
        sql.ContainsAny(_integrityChecks) && sql.Contains("pragma", StringComparison.OrdinalIgnoreCase);

    /// <summary>
    /// Takes a snapshot, and compiles a statement against its schema. If this succeeds, the snapshot lasts until <see cref="EndSnapshot"/>.
    /// SQLite alone notices a changed schema only when a statement reads a table, and after some errors. Until then, it rejects valid
    /// statements, and returns old columns, plans and views.
    /// </summary>
    private bool TryCompile(string sql, [NotNullWhen(true)] out PreparedStatement? statement, [NotNullWhen(false)] out Failure? failure)
    {
        statement = null;
        try
        {
            // In a check, FTS5 would report damage because of its own outdated cache (findings/sqlite-fts5-check-reports-false-damage.sh).
            if (_connection.Authorizer.HasSeenSchemaStatement || MayCheckIntegrity(sql))
            {
                _statements.Clear();
                _connection.ForgetSchema();
            }

            _ = _pin.Step();
            if (_pin.RecompileCount is var generation && generation != _schemaGeneration)
            {
                _statements.Clear();
                _innerQueries.Forget();
                _schemaGeneration = generation;
            }

            return _statements.TryGet(sql, out statement, out failure);
        }
        catch (StorageFailedException e) when (e.SqliteCode == SqliteErrors.Interrupt)
        {
            failure = SqliteErrors.Interrupted;
            return false;
        }
        finally
        {
            if (statement is null)
            {
                EndSnapshot();
            }
        }
    }

    private void EndSnapshot()
    {
        _pin.Reset();
        _connection.MayRequestMaintenance = false;
        _connection.EndStatements();
    }

    private ReadOutcome BeginRead(PreparedStatement statement, StatementParameters parameters, ReadLimits limits)
    {
        RowCollector? rows = null;
        PackedRows? packed = null;
        Failure? exceeded = null;
        var failure = _runner.Bind(statement, parameters);
        if (failure is not null)
        {
            return new ReadOutcome.Failed(failure);
        }

        failure = FetchChecked(statement, ref rows, limits.Memory, IsEnough, out var isDone);
        failure ??= exceeded ?? MemoryFailure(rows);
        if (failure is not null)
        {
            rows.Discard();
            return new ReadOutcome.Failed(failure);
        }

        // PRAGMA and EXPLAIN may have no columns if they return nothing.
        var first = packed?.ToRowSet(rows) ?? rows.ToRowSet();
        rows.Take();
        return isDone ? new ReadOutcome.RowsRead(first) : new ReadOutcome.RowsBegun(first, new(this, statement, rows));

        bool IsEnough(RowCollector all)
        {
            exceeded = RowFailure(all) ?? GatheringFailure(all, limits) ?? MemoryFailure(all);
            var isLarge = all.Bytes >= GatheredBytesMax;
            if (isLarge && limits is { RowsMax: not null, PacksRows: true })
            {
                (packed ??= new()).Receive(all);
            }

            return exceeded is not null || (isLarge && limits.RowsMax is null);
        }
    }

    /// <summary>Calls <see cref="StatementRunner.Fetch"/>, and checks what virtual tables read meanwhile.</summary>
    private Failure? FetchChecked(
        PreparedStatement statement,
        [NotNull] ref RowCollector? rows,
        MemoryReservation? memory,
        Func<RowCollector, bool> isEnough,
        out bool isDone
    )
    {
        var (collector, hasEnded) = (rows, false);
        var failure = _innerQueries.Watch(statement, () => _runner.Fetch(statement, ref collector, memory, isEnough, out hasEnded));
        (rows, isDone) = (collector!, hasEnded);
        return failure;
    }

    private static Failure? MemoryFailure(RowCollector rows) => rows.LacksMemory ? MemoryBudget.Exhausted : null;

    /// <summary>The error if the last row is too large. Earlier rows have been checked.</summary>
    private Failure? RowFailure(RowCollector rows) =>
        rows.LastBytes <= _resultBytesMax
            ? null
            : new(
                FailureCode.TooLarge,
                $"A row of the result has more than {_resultBytesMax} bytes (--max-result); select fewer columns, "
                    + "or parts of large values with substr()."
            );

    private Failure? GatheringFailure(RowCollector rows, ReadLimits limits) =>
        limits.RowsMax switch
        {
            null => null,
            { } max when rows.Count > max => new(
                FailureCode.TooLarge,
                $"The result has more than {max} rows, which is the limit set by \"max_rows\". Narrow it with WHERE, or read it in parts "
                    + "with ORDER BY and LIMIT."
            ),
            _ when rows.Bytes > _resultBytesMax => new(
                FailureCode.TooLarge,
                limits.RowsMax == long.MaxValue
                    ? $"In a transaction, results are buffered, and this one has more than {_resultBytesMax} bytes "
                        + "(--max-result). Narrow it with WHERE, LIMIT or fewer columns."
                    : $"With \"max_rows\", results are buffered, and this one has more than {_resultBytesMax} bytes "
                        + "(--max-result). Narrow it with WHERE, LIMIT or fewer columns, or omit \"max_rows\"."
            ),
            _ => null,
        };
}
