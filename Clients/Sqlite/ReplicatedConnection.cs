using System.Data;
using System.Diagnostics.CodeAnalysis;
using DistDb.Data;
using DistDb.Data.Core;
using DistDb.Data.Threading;
using DistDb.Sqlite.Files;
using static SQLitePCL.raw;

namespace DistDb.Sqlite;

/// <summary>
/// What a <c>sqlite3</c> handle of a replicated file stands for: a <see cref="DistDbConnection"/>, and the state that SQLite's C interface
/// keeps beside it. Threads may share it, as in SQLite's serialized mode: one statement is sent at a time.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "The source of interruptions has no timer, and other threads may use it after Close.")]
internal sealed class ReplicatedConnection
{
    /// <summary>More than the queries of most applications. Those that write values into their SQL would need any number.</summary>
    private const int DescriptionsMax = 1000;

    private readonly object _lock = new();
    private readonly DistDbDataSource _database;
    private readonly DistDbConnection _connection;
    private readonly FileBinding _file;
    private readonly LocalSettings _settings = new();
    private readonly Callbacks _callbacks;
    private readonly OpenReaders _readers;

    // Like SQLite's copy of the schema, these can be outdated until a statement is executed.
    private readonly Dictionary<string, ColumnDescription[]> _descriptions = [];
    private readonly List<ReplicatedStatement> _statements = [];

    // The blobs with bytes that the transaction's node has not received yet.
    private readonly List<ReplicatedBlob> _unsent = [];
    private bool _hasChangedSchema;

    // The result of SchemaCopy.Query in a transaction that has changed the schema; null until it is needed.
    private StatementResult? _changedSchema;
    private long _writeCountAtBegin;

    // What the current transaction shows about the database: true after a change of rows, false after a DROP, otherwise null.
    private bool? _hasData;

    // Whether the application's last statement that has succeeded is a BEGIN, and no open reader has seen anything for that transaction.
    private bool _hasJustBegun;
    private long _directRows;
    private CancellationTokenSource _interruption = new();
    private volatile Tuple<int, string>? _error;

    private ReplicatedConnection(OpenRequest request, DistDbDataSource database, FileBinding file)
    {
        (Request, _database, _file, _connection) = (request, database, file, database.CreateConnection());
        _callbacks = new(sql => Query(sql), sql => file.Answers.Get(sql, () => Fetch(new(sql, []))).Rows);
        _readers = new(_connection, file.Answers, () => DistDbConnection.ToTimeout(TimeoutSeconds));

        // Otherwise a row could get another id at the commit than sqlite3_last_insert_rowid has reported.
        _connection.Session.LocksAtFirstWrite = true;
        _connection.IgnoresAmbientTransaction = true;
        Handle = Handles.Add(this);
    }

    public nint Handle { get; }

    public OpenRequest Request { get; }

    /// <summary>Whether it has no transaction, not even a lost one that the application must still roll back.</summary>
    public bool IsAutocommit => _connection.Session.Sql.IsAutocommit;

    /// <summary>Whether results have extended codes (<c>sqlite3_extended_result_codes</c>).</summary>
    public bool UsesExtendedCodes { get; set; }

    /// <summary>The extended result code of the last call.</summary>
    public int ExtendedCode => _error?.Item1 ?? SQLITE_OK;

    /// <summary>The result code of the last call.</summary>
    public int Code => Shown(ExtendedCode);

    public string ErrorMessage => _error?.Item2 ?? "not an error";

    public long LastInsertRowid { get; private set; }

    public long Changes { get; private set; }

    /// <summary>
    /// The rows that all statements have changed, also through triggers and foreign keys. Microsoft.Data.Sqlite reads it around each
    /// statement, to see whether <see cref="Changes"/> belongs to that statement.
    /// </summary>
    public long TotalChanges => _directRows + _connection.Session.IndirectRows;

    /// <summary>The number of statements and blobs that may have changed what this connection reads.</summary>
    public long WriteCount { get; private set; }

    /// <summary>How long a statement waits for the write lock if that is longer than the connection string's timeout.</summary>
    public TimeSpan BusyTimeout { get; set; }

    /// <summary>Called after each rollback, or null. Microsoft.Data.Sqlite learns of an <c>OR ROLLBACK</c> only from this.</summary>
    public Action? RollbackHook { get; set; }

    /// <summary>Cancelled by the next <see cref="Interrupt"/>.</summary>
    public CancellationToken Interruption => Volatile.Read(ref _interruption).Token;

    /// <summary>Its prepared statements, the oldest first.</summary>
    public ReplicatedStatement[] Statements
    {
        get
        {
            lock (_statements)
            {
                return [.. _statements];
            }
        }
    }

    /// <summary>Makes a call of the application while no other one runs, and returns its result code.</summary>
    public int Call(Action call)
    {
        lock (_lock)
        {
            try
            {
                call();
                Succeeded();
                return SQLITE_OK;
            }
            catch (DistDbException e)
            {
                return Fail(e);
            }
        }
    }

    /// <summary>Ends the error of an earlier call.</summary>
    public void Succeeded() => _error = null;

    /// <summary>Makes an error that of the last call, and returns its result code.</summary>
    public int Fail(DistDbException error)
    {
        var code = ResultCodes.Of(error);
        _error = new(code, error.Message);
        return Shown(code);
    }

    /// <summary>Opens a connection. Its <see cref="Code"/> says whether that has succeeded.</summary>
    public static ReplicatedConnection Open(OpenRequest request, DistDbDataSource database, FileBinding file)
    {
        var opened = new ReplicatedConnection(request, database, file);
        _ = opened.Call(() =>
        {
            if (request.HasKey)
            {
                throw ResultCodes.Encrypted();
            }

            file.Open(database, request.Creates);
            opened._connection.Open();
        });
        return opened;
    }

    /// <inheritdoc cref="LocalSettings.Configure"/>
    public bool? Configure(int option, int value)
    {
        lock (_lock)
        {
            return _settings.Configure(option, value);
        }
    }

    /// <inheritdoc cref="LocalCopy.Download"/>
    public LocalCopy Download()
    {
        _file.RequireIntact(onlyReads: false);
        return IsAutocommit
            ? LocalCopy.Download(_database)
            : throw ResultCodes.Unsupported(
                "A copy would not contain the data that the open transaction sees. No copy was made; commit first."
            );
    }

    /// <summary>Rolls back its transaction, and ends its handle. Its statements fail from now on.</summary>
    public void Close()
    {
        lock (_lock)
        {
            Handles.Remove(Handle);
            _readers.Release();
            _connection.Close();
        }
    }

    /// <summary>Closes a result of <see cref="Execute"/>.</summary>
    public void Close(DistDbDataReader reader)
    {
        reader.Dispose();
        lock (_lock)
        {
            _readers.Remove(reader);
        }
    }

    /// <summary>Cancels its running queries, and the running statement of its transaction. Called by any thread.</summary>
    public void Interrupt() => Interlocked.Exchange(ref _interruption, new()).Cancel();

    /// <summary>Changes the application's callbacks, and returns the result code.</summary>
    public int Register(Action<Callbacks> change) => Call(() => change(_callbacks));

    /// <summary>Prepares a statement. A new query is checked by a node, because sqlite-net ignores the errors of its steps.</summary>
    /// <param name="parsed">Its text.</param>
    /// <param name="statement">The statement; null after an error.</param>
    /// <returns>The result code.</returns>
    public int Prepare(ParsedStatement parsed, out ReplicatedStatement? statement)
    {
        ReplicatedStatement? prepared = null;
        var code = Call(() =>
        {
            var isStrict = !parsed.Shape.MayChangeSchema && _settings.HasStrictNames(parsed.Shape);
            var shape = isStrict ? parsed.StrictShape : parsed.Shape;
            if (shape is { IsRead: true, Pragma: null })
            {
                _callbacks.Check(shape);
                _ = _hasChangedSchema || !_file.Answers.Contains(shape.Sql) ? Describe(shape) : null;
            }

            // The known schema may be outdated, so an error must be confirmed.
            if (isStrict && FindUnknownName(shape, refreshes: false) is not null && FindUnknownName(shape, refreshes: true) is { } error)
            {
                throw ResultCodes.SqlError(error);
            }

            prepared = new(this, parsed, shape);
            lock (_statements)
            {
                _statements.Add(prepared);
            }
        });
        statement = prepared;
        return code;
    }

    public void Forget(ReplicatedStatement statement)
    {
        lock (_statements)
        {
            _statements.Remove(statement);
        }
    }

    /// <summary>Executes a statement of the application. The caller passes the reader to <see cref="Close(DistDbDataReader)"/>.</summary>
    /// <exception cref="DistDbException">It failed.</exception>
    public DistDbDataReader Execute(BoundStatement statement)
    {
        lock (_lock)
        {
            RequireAllowed(statement);
            if (Answer(statement) is { } answer)
            {
                var answered = Execution.Answered(_connection, statement, answer);
                return Blocking.Run(() => DistDbDataReader.OpenAsync(answered, _connection, CommandBehavior.Default, new()));
            }

            var (verb, wasAutocommit) = (statement.Control?.Verb, IsAutocommit);
            if (wasAutocommit)
            {
                (_writeCountAtBegin, _hasData) = (WriteCount, null);
            }

            WriteCount += verb is TransactionVerb.Rollback or TransactionVerb.RollbackTo || (verb is null && !statement.IsRead) ? 1 : 0;
            try
            {
                if (verb != TransactionVerb.Rollback)
                {
                    SendBlobs();
                }

                var isImmediate = statement.Control is { Verb: TransactionVerb.Begin, Mode: TransactionMode.Immediate };
                var reader = _readers.Send(isImmediate && Request.IsReadOnly ? new("BEGIN", []) : statement, SendLikeSqlite);
                _directRows += Math.Max(reader.RecordsAffected, 0);
                _hasJustBegun = verb == TransactionVerb.Begin && !_readers.HasSnapshot;
                _hasData =
                    statement.FirstWord == "DROP" ? false
                    : reader.RecordsAffected > 0 ? true
                    : _hasData;
                if (verb == TransactionVerb.Rollback)
                {
                    RolledBack();
                }
                else if (IsAutocommit && WriteCount > _writeCountAtBegin)
                {
                    _file.Committed(_hasData == false ? FindWhetherDataRemains() : _hasData);
                }

                _readers.Add(statement, reader);
                return reader;
            }
            catch (DistDbException e) when (IsAutocommit && (!wasAutocommit || e.Code == ErrorCodes.Constraint))
            {
                RolledBack();
                throw;
            }
            finally
            {
                // Like SQLite after a failed write, they keep their values if the session no longer knows them.
                var counters = _connection.Session.Counters;
                (LastInsertRowid, Changes) = (counters.LastInsertRowid ?? LastInsertRowid, counters.Changes ?? Changes);
                if (statement.MayChangeSchema || (_hasChangedSchema && (IsAutocommit || verb == TransactionVerb.RollbackTo)))
                {
                    _descriptions.Clear();
                    _file.Answers.Clear();
                    (_hasChangedSchema, _changedSchema) = (!IsAutocommit, null);
                }
            }
        }
    }

    /// <summary>Executes a query of this package, and returns its rows.</summary>
    /// <exception cref="DistDbException">It failed.</exception>
    public List<SqlValue[]> Query(string sql, params SqlValue[] values) => Fetch(new(sql, values)).Rows;

    /// <summary>Returns the columns of a statement without executing it; null if a node cannot describe it.</summary>
    /// <param name="statement">The statement.</param>
    /// <param name="isOutdated">Whether its execution has shown that an earlier description is wrong.</param>
    /// <param name="isCompared">
    /// Whether the caller compares it with a result. Only then may it come from another connection, because a new connection to a file
    /// knows the columns that other programs have added.
    /// </param>
    /// <exception cref="DistDbException">It is invalid, or no node responded.</exception>
    public ColumnDescription[]? Describe(BoundStatement statement, bool isOutdated = false, bool isCompared = false)
    {
        lock (_lock)
        {
            if (isOutdated || _descriptions.Count == DescriptionsMax)
            {
                _descriptions.Clear();
            }

            if (_descriptions.TryGetValue(statement.Sql, out var known) || statement.DescribeColumns() is not { } query)
            {
                return known;
            }

            try
            {
                var result = _hasChangedSchema
                    ? Fetch(query)
                    : _file.Answers.Get(statement.Sql, () => Fetch(query), refreshes: !isCompared);
                ColumnDescription[] columns = [.. result.Rows.Select(row => new ColumnDescription(row))];
                return isCompared && !_hasChangedSchema ? columns : _descriptions[statement.Sql] = columns;
            }
            catch (DistDbException e) when (e.Code == ErrorCodes.Forbidden)
            {
                // A node executes more queries in a transaction than it describes, such as those with sqlite_version().
                return null;
            }
        }
    }

    /// <summary>Returns a column of a table; without a name, only checks that the table exists.</summary>
    /// <exception cref="DistDbException">There is no such column, or no node responded.</exception>
    public ColumnDescription DescribeColumn(string? schema, string table, string? column)
    {
        var (source, value) = (SqlName.Quote(table), column is null ? "*" : SqlName.Quote(column));
        var sql = $"SELECT t.{value} FROM {(schema is null ? "" : $"{SqlName.Quote(schema)}.")}{source} AS t";
        return Describe(new(sql, [])) is [var first, ..] && table.Equals(first.Table, StringComparison.OrdinalIgnoreCase)
            ? first
            : throw ResultCodes.SqlError($"no such table column: {table}.{column}");
    }

    /// <summary>Sends the written bytes of a blob: at once, or in a transaction before its next statement.</summary>
    /// <exception cref="DistDbException">The write failed.</exception>
    public void Written(ReplicatedBlob blob)
    {
        (WriteCount, _hasJustBegun) = (WriteCount + 1, false);
        if (IsAutocommit)
        {
            Write(blob);
            _file.Committed(hasData: true);
        }
        else if (!_unsent.Contains(blob))
        {
            _unsent.Add(blob);
        }
    }

    /// <summary>Executes the query for a blob's value, which sees what other blobs have written.</summary>
    /// <exception cref="DistDbException">It failed.</exception>
    public List<SqlValue[]> QueryBlob(string sql, SqlValue rowid)
    {
        SendBlobs();
        _hasJustBegun = false;
        using var reader = _readers.Send(new(sql, [rowid]), Send);
        return Read(reader) ? [reader.Row!] : [];
    }

    /// <summary>Advances a reader.</summary>
    /// <exception cref="DistDbException">The connection was lost, or the query was interrupted.</exception>
    public static bool Read(DistDbDataReader reader)
    {
        try
        {
            return reader.IsClosed ? throw Closed() : reader.Read();
        }
        catch (OperationCanceledException)
        {
            throw Interrupted();
        }
    }

    /// <summary>The error of a statement after <see cref="Interrupt"/>.</summary>
    public static DistDbException Interrupted() => ResultCodes.SqlError("interrupted", SQLITE_INTERRUPT);

    /// <exception cref="DistDbException">The connection was opened for reading.</exception>
    public void RequireWritable()
    {
        if (Request.IsReadOnly)
        {
            throw ResultCodes.ReadOnly();
        }
    }

    private static DistDbException Closed() => ResultCodes.SqlError("The connection is closed.", SQLITE_MISUSE);

    private int Shown(int code) => UsesExtendedCodes ? code : code & 0xff;

    /// <summary>False if a <c>DROP</c> has left the database empty; otherwise null, which keeps what the marker says.</summary>
    private bool? FindWhetherDataRemains()
    {
        try
        {
            return Query("SELECT 1 FROM sqlite_master LIMIT 1") is [] ? false : null;
        }
        catch (DistDbException)
        {
            // The DROP is committed, and must not be reported as failed. At worst, the next start asks about an empty database.
            return null;
        }
    }

    private StatementResult Fetch(BoundStatement statement)
    {
        lock (_lock)
        {
            using var reader = Send(statement);
            StatementResult result = new() { Columns = reader.Names is [] ? null : reader.Names };
            while (Read(reader))
            {
                result.Rows.Add(reader.Row!);
            }

            return result;
        }
    }

    /// <summary>Executes a statement that is not sent as it is. Returns null for any other.</summary>
    private StatementResult? Answer(BoundStatement statement)
    {
        if (statement.FirstWord == "VACUUM" && new SqlTokens(statement.Sql) is var tokens && tokens.SkipPast("INTO"))
        {
            var command = statement.Sql[..tokens.PreviousEnd];
            var target = Query($"SELECT quote(({tokens.TakeRest()}))", [.. statement.Values])[0][0].Text;
            using var copy = Download();
            copy.Database.Run($"PRAGMA synchronous = FULL; {command} {target}");
            return StatementResult.Nothing;
        }

        if (statement.Pragma is not { } pragma || _connection.Session.Sql.IsLost)
        {
            return null;
        }

        // SQLite ignores this in a transaction. The session would obey it, and a DELETE would leave orphans.
        if (pragma is { Name: Pragma.ForeignKeys, Argument: not null } && !IsAutocommit)
        {
            return StatementResult.Nothing;
        }

        // Nodes ignore these, or only confirm that the database has foreign keys. Their answer is the same each time.
        var isConstant =
            KnownPragmas.UseOf(pragma.Name) is PragmaUse.Tune or PragmaUse.Report
            || (
                KnownPragmas.UseOf(pragma.Name) is PragmaUse.Maintain
                && pragma.Name is not (KnownPragmas.Optimize or KnownPragmas.IncrementalVacuum)
            )
            || (KnownPragmas.UseOf(pragma.Name) is PragmaUse.Read && !KnownPragmas.IsFact(pragma.Name))
            || pragma is { Name: Pragma.ForeignKeys, IsOn: true };
        return _settings.Answer(pragma)
            ?? (
                isConstant && _connection.Session.Sql.Next(statement) is SessionStep.Send
                    ? _file.Answers.Get(statement.Sql, () => Fetch(statement))
                    : null
            );
    }

    /// <summary>
    /// Compiles a definition with <see cref="QuotedNames"/>. It cannot be executed in that form, because SQLite stores its text.
    /// </summary>
    private void CheckNames(BoundStatement definition)
    {
        var strict = QuotedNames.MakeStrict(definition.Sql);
        if (strict == definition.Sql || !_settings.HasStrictNames(definition))
        {
            return;
        }

        try
        {
            // A node's reader ignores CHECK constraints. A table needs nothing else of the schema, so the own SQLite can judge it.
            if (definition.FirstWords(2) is ["CREATE", "TABLE"] && !new SqlTokens(strict).SkipPast("SELECT"))
            {
                using var scratch = LocalDatabase.Open(":memory:");
                scratch.Run(strict);
                return;
            }

            // After a read, the first write of a transaction would fail instead of waiting for the lock.
            using var outside = _connection.Session.HasUnsentTransaction ? RemoteDatabase.Open(_database) : null;
            var sql = new BoundStatement(strict, []).DescribeColumns()!.Sql;
            _ = outside is null ? Query(sql) : outside.Run(sql);
        }
        catch (DistDbException e)
            when (e.Code is ErrorCodes.SqlError or ErrorCodes.Forbidden && !e.Message.StartsWith("no such column", StringComparison.Ordinal)
            )
        {
            // The execution decides about all other faults, and reports them with the application's own text.
        }
    }

    /// <inheritdoc cref="SchemaCopy.FindUnknownName"/>
    private string? FindUnknownName(BoundStatement statement, bool refreshes)
    {
        var schema = _hasChangedSchema ? _changedSchema ??= ReadSchema() : _file.Answers.Get(SchemaCopy.Query, ReadSchema, refreshes);
        return schema.Rows is [[{ Kind: SqlValueKind.Text, Text: var text }]] ? _file.Schema.FindUnknownName(text, statement.Sql) : null;

        StatementResult ReadSchema()
        {
            // After a read, the first write of a transaction would fail instead of waiting for the lock.
            using var outside = _connection.Session.HasUnsentTransaction ? RemoteDatabase.Open(_database) : null;
            return outside is null ? Fetch(new(SchemaCopy.Query, []))
                : outside.Run(SchemaCopy.Query) is string text ? new() { Rows = { new[] { SqlValue.From(text) } } }
                : new();
        }
    }

    private void RequireAllowed(BoundStatement statement)
    {
        if (statement.Control?.Mode == TransactionMode.Concurrent)
        {
            throw ResultCodes.SqlError("near \"CONCURRENT\": syntax error");
        }

        if (
            statement is { Control: null, IsRead: false }
            && !(statement.FirstWord == "VACUUM" && new SqlTokens(statement.Sql).SkipPast("INTO"))
        )
        {
            RequireWritable();
        }

        if (statement.Pragma is { Argument.Length: > 0 } pragma && OpenRequest.IsKey(pragma.Name))
        {
            throw ResultCodes.Encrypted();
        }

        // Not when the connection is opened, because applications turn foreign keys off only after that.
        if (
            !_file.HasForeignKeys
            && !_connection.Session.Sql.WithoutForeignKeys
            && (statement.ChangesRows || statement.FirstWord == "DROP")
        )
        {
            throw ResultCodes.Unsupported(
                $"This connection enforces foreign keys, but the database \"{_connection.Database}\" was created WITH foreign_keys = off, "
                    + "so nothing would be checked or cascade. The statement was not executed. If the application does not need them, "
                    + "add \"Foreign Keys=false\" to its connection string or to DistDb's. Otherwise see \"A database without foreign "
                    + "keys\" in docs/clients/existing-applications.md."
            );
        }

        _callbacks.Check(statement, hasWritten: !IsAutocommit && WriteCount > _writeCountAtBegin);
        if (statement.MayChangeSchema)
        {
            CheckNames(statement);
        }
    }

    /// <summary>The time limit of a request, including its wait for the write lock; 0 for none.</summary>
    private int TimeoutSeconds => _connection.DefaultTimeout == 0 ? 0 : Math.Max(_connection.DefaultTimeout, (int)BusyTimeout.TotalSeconds);

    private void RollBack() => Blocking.Run(() => _connection.Session.RollbackAsync(CancellationToken.None));

    /// <summary>Sends a statement of the application, and hides two failures that it would not have with a file.</summary>
    private DistDbDataReader SendLikeSqlite(BoundStatement statement, ServerTransaction? snapshot)
    {
        try
        {
            return Send(statement, snapshot);
        }
        catch (DistDbException e) when (_hasJustBegun && _connection.Session.Sql.IsLost && (ResultCodes.Of(e) & 0xff) == SQLITE_BUSY)
        {
            // The transaction has waited for the lock in vain, and has seen nothing. In a new one, its statement can be repeated.
            RollBack();
            Query("BEGIN");
            throw;
        }
        catch (DistDbException e)
            when (e is { Code: ErrorCodes.TooLarge, Outcome: DistDbOutcome.NotDone } && IsAutocommit && !statement.IsRead)
        {
            // The readers of BEGIN and COMMIT hold nothing that must be disposed.
            return Blocking.Run(() =>
                _connection.Session.Sql.RunAsTransactionAsync(
                    () => Task.FromResult(Send(statement)),
                    sql => Task.FromResult(Send(new(sql, []))),
                    isFailure: _ => false
                )
            );
        }
    }

    /// <summary>Sends the written bytes of all blobs. After a failure they are still unsent, so the transaction cannot commit.</summary>
    private void SendBlobs()
    {
        while (_unsent.Count > 0)
        {
            Write(_unsent[0]);
            _unsent.RemoveAt(0);
        }
    }

    private void Write(ReplicatedBlob blob)
    {
        // In SQLite, the write of a blob is no statement, and leaves changes() as it is.
        var counters = _connection.Session.Counters;
        try
        {
            var update = blob.CreateUpdate();
            _callbacks.Check(update);
            using var reader = _readers.Send(update, Send);
            blob.Sent(isFound: reader.RecordsAffected > 0);
        }
        finally
        {
            _connection.Session.Record(counters);
        }
    }

    private void RolledBack()
    {
        _unsent.ForEach(blob => blob.Expire());
        _unsent.Clear();
        RollbackHook?.Invoke();
    }

    private DistDbDataReader Send(BoundStatement statement, ServerTransaction? snapshot = null)
    {
        if (_connection.State != ConnectionState.Open)
        {
            throw Closed();
        }

        if (statement.Control?.Verb != TransactionVerb.Rollback)
        {
            _file.RequireIntact(onlyReads: statement is { Control: null, IsRead: true });
        }

        // A cancelled write or commit would have an unknown outcome. SQLite, too, lets a statement finish if it is interrupted late.
        var mayInterrupt = statement.Control is { } control
            ? control is { Verb: TransactionVerb.Begin, Mode: TransactionMode.Immediate }
            : statement.IsRead || !IsAutocommit;
        try
        {
            var execution = Execution.Begin(_connection, transaction: null, [statement], TimeoutSeconds);
            execution.Snapshot = snapshot;
            var cancellation = CancellationTokenSource.CreateLinkedTokenSource(mayInterrupt ? Interruption : CancellationToken.None);
            return Blocking.Run(() => DistDbDataReader.OpenAsync(execution, _connection, CommandBehavior.Default, cancellation));
        }
        catch (OperationCanceledException) when (mayInterrupt)
        {
            throw Interrupted();
        }
    }
}
