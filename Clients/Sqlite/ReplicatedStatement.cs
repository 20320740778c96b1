using DistDb.Data;
using DistDb.Data.Core;
using static SQLitePCL.raw;

namespace DistDb.Sqlite;

/// <summary>
/// What a <c>sqlite3_stmt</c> handle of a replicated file stands for. Its first step sends it to the cluster, and the others read its
/// result as that arrives. One thread uses it at a time.
/// </summary>
internal sealed class ReplicatedStatement
{
    private readonly ParsedStatement _parsed;
    private readonly BoundStatement _statement;
    private readonly SqlValue[] _values;
    private DistDbDataReader? _reader;
    private CancellationToken _interruption;

    // The columns of its last execution, and those that the application was given before the first one.
    private IReadOnlyList<string>? _names;
    private IReadOnlyList<string>? _announcedNames;
    private ColumnDescription[]? _described;
    private IReadOnlyList<string> _types = [];
    private int _stepCode;
    private int _threadId;
    private long _writeCount;

    // The result of FindOnlyTable, which every blob of every row needs.
    private string? _onlyTable;

    /// <param name="connection">Executes it.</param>
    /// <param name="parsed">Its text.</param>
    /// <param name="shape">The form in which it is sent, without values.</param>
    public ReplicatedStatement(ReplicatedConnection connection, ParsedStatement parsed, BoundStatement shape)
    {
        (Connection, _parsed) = (connection, parsed);
        _values = new SqlValue[ParameterNames.Count];
        _statement = shape.WithValues(_values);
        Handle = Handles.Add(this);
    }

    public nint Handle { get; }

    public ReplicatedConnection Connection { get; }

    /// <inheritdoc cref="ParsedStatement.Text"/>
    public string Text => _parsed.Text;

    /// <inheritdoc cref="ParsedStatement.ParameterNames"/>
    public IReadOnlyList<string?> ParameterNames => _parsed.ParameterNames;

    /// <summary>Whether it has returned a row, and was neither finished nor reset since.</summary>
    public bool IsBusy => _reader is not null;

    /// <summary>The result of <c>sqlite3_stmt_readonly</c>.</summary>
    public bool OnlyReads => _statement.Control is { } control ? control.Mode != TransactionMode.Immediate : _statement.IsRead;

    /// <summary>The result of <c>sqlite3_stmt_isexplain</c>: 1 for <c>EXPLAIN</c>, 2 for <c>EXPLAIN QUERY PLAN</c>, otherwise 0.</summary>
    public int ExplainKind =>
        _statement.FirstWords(2) switch
        {
            ["EXPLAIN", "QUERY"] => 2,
            ["EXPLAIN", _] => 1,
            _ => 0,
        };

    /// <summary>The current row; null if there is none.</summary>
    public SqlValue[]? Row => _reader?.Row;

    /// <summary>The names of its columns. Before the first step, that may take a request.</summary>
    /// <exception cref="DistDbException">The request failed. SQLite's function has no result code for that.</exception>
    public IReadOnlyList<string> ColumnNames => _names ?? (_announcedNames ??= FindNames());

    /// <summary>Returns the name of a column, with the application's own quotes; null if there is no such column.</summary>
    public string? NameAt(int column) => ColumnNames.ElementAtOrDefault(column) is { } name ? QuotedNames.Restore(name, Text) : null;

    /// <summary>Returns a value of the current row; NULL if there is none.</summary>
    public SqlValue ValueAt(int column) => Row is { } row && (uint)column < (uint)row.Length ? row[column] : SqlValue.Null;

    /// <summary>
    /// Returns its current row if all columns come from one row of a table, the calling thread has read it, and the connection has not
    /// written since; otherwise null. The origins of columns do not show that, because a table can be joined with itself.
    /// </summary>
    public SqlValue[]? FindRowOf(string table)
    {
        if (Row is null || _threadId != Environment.CurrentManagedThreadId || _writeCount != Connection.WriteCount)
        {
            return null;
        }

        _onlyTable ??= FindOnlyTable(_statement.Sql);
        return _onlyTable.Length > 0 && _onlyTable.Equals(table, StringComparison.OrdinalIgnoreCase) ? Row : null;
    }

    /// <summary>Returns the table of a query without joins and subqueries; an empty text for other statements.</summary>
    private static string FindOnlyTable(string sql)
    {
        var words = new StatementShape(sql).FirstWords(sql.Length).ToList();
        var source = words.SkipWhile(word => word != "FROM").TakeWhile(word => word is not ("WHERE" or "ORDER" or "LIMIT")).ToList();
        return words.LastIndexOf("SELECT") == 0 && !words.Contains("VALUES") && source is [_, _] or [_, _, _] or [_, _, "AS", _]
            ? source[1]
            : "";
    }

    /// <summary>Returns the origin and the declared type of a column; null if there is no such column, or no node describes it.</summary>
    /// <exception cref="DistDbException">No node responded. SQLite's functions have no result code for that.</exception>
    public ColumnDescription? DescribeColumn(int column)
    {
        if ((uint)column >= (uint)ColumnNames.Count)
        {
            return null;
        }

        try
        {
            _described ??= Matching(WithCurrentTypes(Connection.Describe(_statement, isCompared: true)))
                ?? Matching(Connection.Describe(_statement, isOutdated: true))
                ?? [];
        }
        catch (DistDbException e) when (ResultCodes.IsOfSqlite(e))
        {
            // Its table was dropped after its execution.
            _described = [];
        }

        return column < _described.Length ? _described[column] : null;

        // Another instance may have rebuilt the table with the same names.
        ColumnDescription[]? WithCurrentTypes(ColumnDescription[]? columns) =>
            columns?.Zip(_types, (known, type) => known.DeclaredType?.Equals(type, StringComparison.OrdinalIgnoreCase)).Contains(false)
            == true
                ? []
                : columns;

        ColumnDescription[]? Matching(ColumnDescription[]? columns) =>
            columns is null ? []
            : columns.Select(c => c.Name).SequenceEqual(ColumnNames) ? columns
            : null;
    }

    /// <inheritdoc cref="ParsedStatement.NumberOf"/>
    public int NumberOf(string name) => _parsed.NumberOf(name);

    /// <summary>Sets a parameter, from 1, and returns the result code.</summary>
    public int Bind(int number, SqlValue value)
    {
        if (number < 1 || number > _values.Length)
        {
            return Connection.Fail(ResultCodes.SqlError("column index out of range", SQLITE_RANGE));
        }

        _values[number - 1] = value;
        return SQLITE_OK;
    }

    /// <summary>Sets all parameters to NULL.</summary>
    public int ClearBindings()
    {
        Array.Clear(_values);
        return SQLITE_OK;
    }

    /// <summary>Executes it or reads its next row, and returns the result code.</summary>
    /// <exception cref="DistDbException">
    /// The application has asked for the columns before the first step, and the step of a file could not fail in this way. That is how
    /// sqlite-net runs a query, and it takes any error code for the end of the rows: an unreachable cluster would look like an empty table
    /// (findings/sqlite-net-query-ignores-errors.sh).
    /// </exception>
    public int Step()
    {
        _threadId = Environment.CurrentManagedThreadId;
        try
        {
            if (_reader is null)
            {
                Execute();
            }
            else if (_interruption.IsCancellationRequested && OnlyReads)
            {
                throw ReplicatedConnection.Interrupted();
            }

            if (ReplicatedConnection.Read(_reader!))
            {
                return SQLITE_ROW;
            }

            _ = Reset();
            return SQLITE_DONE;
        }
        catch (DistDbException e)
        {
            _ = Reset();
            var isInvalidWrite = e.Code == ErrorCodes.SqlError && _statement is { Control: null, IsRead: false };
            if (_announcedNames is not null && (isInvalidWrite || !ResultCodes.IsOfSqlite(e)))
            {
                throw;
            }

            return _stepCode = Connection.Fail(e);
        }
    }

    /// <summary>Ends its execution. Returns the code of its last step if that has failed, as SQLite does.</summary>
    public int Reset()
    {
        if (_reader is not null)
        {
            Connection.Close(_reader);
        }

        (var code, _reader, _stepCode) = (_stepCode, null, SQLITE_OK);
        return code;
    }

    /// <summary>Ends its handle. Returns the same as <see cref="Reset"/>.</summary>
    public int Close()
    {
        Handles.Remove(Handle);
        Connection.Forget(this);
        return Reset();
    }

    private void Execute()
    {
        (_interruption, _writeCount, _stepCode) = (Connection.Interruption, Connection.WriteCount, SQLITE_OK);
        _reader = Connection.Execute(_statement);
        Connection.Succeeded();
        (_names, _types, _described) = (_reader.Names, _reader.Types, null);
        if (_announcedNames is { } announced && _statement.IsRead && !_names.Take(announced.Count).SequenceEqual(announced))
        {
            // The application would put the values into the wrong properties.
            _ = Connection.Describe(_statement, isOutdated: true);
            throw ResultCodes.Unsupported(
                "Another client has changed the schema, so the query has different columns than when it was prepared. No row was "
                    + "returned; run it again."
            );
        }
    }

    private IReadOnlyList<string> FindNames()
    {
        if (!_statement.IsRead)
        {
            var hasColumns = _statement.FirstWord is not "CREATE" && new SqlTokens(_statement.Sql).SkipPast("RETURNING");
            return hasColumns ? [.. Connection.Describe(_statement)?.Select(column => column.Name) ?? []] : [];
        }

        if (Connection.Describe(_statement) is { } columns)
        {
            return [.. columns.Select(column => column.Name)];
        }

        if (_statement.Pragma is { IsOfSession: true, Argument: not null })
        {
            return [];
        }

        // What remains, such as PRAGMA and EXPLAIN, has no effect.
        var reader = Connection.Execute(_statement);
        var names = reader.Names;
        Connection.Close(reader);
        return names;
    }
}
