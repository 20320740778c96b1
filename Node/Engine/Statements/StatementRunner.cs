using System.Diagnostics.CodeAnalysis;
using DistDb.Node.Commands;
using DistDb.Node.Engine.Native;

namespace DistDb.Node.Engine.Statements;

/// <summary>
/// Executes a client's prepared statement, and enforces the connection's time limit and a limit on the size of the result.
/// </summary>
internal sealed unsafe class StatementRunner(Connection connection)
{
    public const string ResultTooLarge = "The result exceeds the size limit; narrow it with WHERE, LIMIT or fewer columns.";

    private static readonly Failure _localTime = new(
        FailureCode.Forbidden,
        "The statement converts between UTC and local time with 'localtime' or 'utc', itself or through a default, view or trigger. EF "
            + "Core does so for DateTime's Now and Today. Nodes use UTC, so the result would be wrong in any other time zone. The "
            + "statement has changed nothing. Store times in UTC, and convert them in the application. If UTC is what you want, send "
            + "the header \"Time-Zone: UTC\", run the shell or the program with TZ=UTC, or add \"Accept UTC=true\" to DistDb's "
            + "connection string (distdb run --keywords; AcceptUtc in AddDistDb).",
        SqliteErrors.Error
    );

    private long _conversionsBefore;

    /// <inheritdoc cref="Caller.RefusesLocalTime"/>
    public bool RefusesLocalTime { get; set; }

    /// <summary>Whether text that is not valid UTF-8 gets replacement characters; see <see cref="EntryRules.HasExactTexts"/>.</summary>
    public bool ReplacesInvalidText { get; set; }

    /// <summary>The total result bytes that the next statements may return.</summary>
    public long ResultBytesLeft { get; set; }

    /// <summary>The result bytes that may be kept. After that, rows are only counted, and this is negative.</summary>
    public long KeptBytesLeft { get; set; } = long.MaxValue;

    /// <summary>Counts the rows that <see cref="Run"/> collects, until it returns; or null.</summary>
    public MemoryReservation? ResultMemory { get; set; }

    /// <summary>The row size in bytes beyond which a query's values are not read, because the caller rejects such a row.</summary>
    public long RowBytesMax { get; init; } = long.MaxValue;

    /// <summary>The rows that the last statement has scanned without an index so far.</summary>
    public long ScannedRows { get; private set; }

    /// <summary>The error if the running statement has used local time although its client does not run in UTC; otherwise null.</summary>
    private Failure? LocalTimeRefusal => RefusesLocalTime && UtcScope.ConversionCount != _conversionsBefore ? _localTime : null;

    /// <summary>Executes a statement to its end. The caller resets it, and rolls back the effects of a failed one.</summary>
    /// <param name="statement">The statement; not running.</param>
    /// <param name="result">Its result if it succeeded.</param>
    /// <param name="observer">Sees its rows, or null.</param>
    /// <returns>Why it failed, or null.</returns>
    /// <exception cref="StorageFailedException">The storage failed.</exception>
    public Failure? Run(
        PreparedStatement statement,
        StatementParameters parameters,
        bool collectRows,
        out StatementResult? result,
        RowObserver? observer = null
    )
    {
        result = null;
        var failure = Bind(statement, parameters);
        if (failure is not null)
        {
            return failure;
        }

        connection.ReservedRowidUsed = false;
        connection.Capture?.Prepare();
        connection.Fts5?.RestartCursorIds();
        if (statement.Kind != StatementKind.Read)
        {
            connection.Counters.BeginWrite();
        }

        RowSet? rows;
        var totalBefore = connection.TotalChanges;
        BeginSteps(statement);
        try
        {
            failure = Step(statement, collectRows, observer, out rows);

            // A wrong time can also be the reason for a violated constraint.
            failure = failure is null or { Code: FailureCode.Constraint } ? LocalTimeRefusal ?? failure : failure;
        }
        finally
        {
            ResultMemory?.Shrink(ResultMemory.Bytes);
            EndSteps(statement);
            connection.Counters.EndWrite(statement.Kind, hasFailed: failure is not null);
        }

        connection.Errors.ThrowIfChecksumWasWrong();
        if (failure is null)
        {
            var rowsAffected = statement.Kind == StatementKind.RowWrite ? connection.Changes : 0;
            result = new(
                rowsAffected,
                connection.LastInsertId,
                rows is null ? null : RandomColumnNames.Replace(connection, rows, statement.Sql)
            )
            {
                Counters = connection.Counters.Values,
                IndirectRows = Math.Max(unchecked(connection.TotalChanges - totalBefore) - rowsAffected, 0),
                ScannedRows = ScannedRows,
            };
        }

        return failure;
    }

    /// <summary>Binds a statement's parameters.</summary>
    /// <returns>Why the values do not match, or null.</returns>
    public Failure? Bind(PreparedStatement statement, StatementParameters parameters)
    {
        ScannedRows = 0;
        return ParameterBinder.Bind(connection, statement, parameters);
    }

    /// <summary>Reads the next rows of a query until <paramref name="isEnough"/> returns true or there are no more.</summary>
    /// <param name="statement">The query, with its parameters.</param>
    /// <param name="rows">The buffer; created at the first call, when the columns are known.</param>
    /// <param name="memory">The memory reservation for a new buffer; null for none.</param>
    /// <param name="isEnough">Called after each row.</param>
    /// <param name="isDone">Whether there are no more rows.</param>
    /// <returns>Why it failed, or null.</returns>
    /// <exception cref="StorageFailedException">The storage failed.</exception>
    public Failure? Fetch(
        PreparedStatement statement,
        [NotNull] ref RowCollector? rows,
        MemoryReservation? memory,
        Func<RowCollector, bool> isEnough,
        out bool isDone
    )
    {
        isDone = false;
        BeginSteps(statement);
        try
        {
            int code;
            while ((code = connection.Sqlite.Step(statement.Handle)) == Sqlite3.Row)
            {
                rows ??= new(statement, memory);
                rows.Add(RowBytesMax);
                if (isEnough(rows))
                {
                    connection.Errors.ThrowIfChecksumWasWrong();
                    return LocalTimeRefusal ?? connection.Limit.Exceeded;
                }
            }

            connection.Errors.ThrowIfChecksumWasWrong();
            rows ??= new(statement, memory);
            isDone = code == Sqlite3.Done;
            return isDone ? LocalTimeRefusal ?? connection.Limit.Exceeded : SqliteErrors.ToFailure(connection, code);
        }
        finally
        {
            EndSteps(statement);
        }
    }

    private void BeginSteps(PreparedStatement statement)
    {
        connection.Authorizer.BeginStep(statement.Context);
        connection.Authorizer.Bypass = false;
        connection.Limit.Arm();
        _conversionsBefore = UtcScope.ConversionCount;
    }

    private void EndSteps(PreparedStatement statement)
    {
        ScannedRows += connection.Sqlite.TakeScannedRows(statement.Handle);
        connection.Limit.Disarm();
        connection.Authorizer.Bypass = true;
    }

    private Failure? Step(PreparedStatement statement, bool collectRows, RowObserver? observer, out RowSet? rows)
    {
        rows = null;
        RowCollector? collector = null;
        int code;
        while ((code = connection.Sqlite.Step(statement.Handle)) == Sqlite3.Row)
        {
            observer?.OnRow(statement);
            if (collectRows)
            {
                collector ??= new(statement, ResultMemory) { ReplacesInvalidText = ReplacesInvalidText };
                var bytes = KeptBytesLeft < 0 ? collector.Skip() : collector.Add(ResultBytesLeft);
                ResultBytesLeft -= bytes;
                KeptBytesLeft -= bytes;
                if (KeptBytesLeft < 0)
                {
                    _ = collector.Take();
                }

                if (ResultBytesLeft < 0)
                {
                    return new(FailureCode.TooLarge, ResultTooLarge);
                }

                if (collector.LacksMemory)
                {
                    return MemoryBudget.ExhaustedByResult;
                }
            }
        }

        if (code != Sqlite3.Done)
        {
            return SqliteErrors.ToFailure(connection, code);
        }

        // SQLite checks the limits every thousand instructions, and a statement with large values may have fewer.
        if (connection.Limit.IsReached)
        {
            return SqliteErrors.ToFailure(connection, SqliteErrors.Interrupt);
        }

        if (connection.ReservedRowidUsed)
        {
            return new(
                FailureCode.Forbidden,
                $"The rowid {long.MaxValue} is not available: SQLite would choose all later rowids at random. Use a smaller one."
            );
        }

        observer?.HasColumns = statement.Columns.Length > 0;
        if (collectRows && statement.Columns.Length > 0)
        {
            collector ??= new(statement);
            KeptBytesLeft -= collector.ColumnBytes;
            rows = KeptBytesLeft < 0 ? null : collector.ToRowSet();
        }

        return null;
    }
}
