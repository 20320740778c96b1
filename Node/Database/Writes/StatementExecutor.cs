using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Node.Engine;
using DistDb.Node.Engine.Changes;
using DistDb.Node.Engine.Statements;
using DistDb.Node.Machine.Disk;

namespace DistDb.Node.Database.Writes;

/// <summary>
/// Executes every client statement that runs on the writer, and decides what state the statement may leave behind in the connection.
/// <para>Replicas remain identical only if the effect of a write depends on nothing but the file and the log entry. However, all clients
/// share the connection, and the leader's connection also runs statements that the followers never see: statements that are refused or
/// fail, reads, and transactions that are rolled back. To keep these from affecting later writes, all state has one of three
/// lifetimes:</para>
/// <list type="bullet">
/// <item>A statement ends in <see cref="Finish"/>, which decides whether SQLite must reload the schema, and which last rowid is
/// kept.</item>
/// <item>Limits, permissions, the time and the counters belong to one <see cref="ExecutionScope"/>, which begins with
/// <see cref="Open"/>.</item>
/// <item>The settings and savepoints of a transaction, or of a single write, last until <see cref="EndTransaction"/>.</item>
/// </list>
/// <para>docs/architecture.md lists all of this state, including what the savepoint of a write resets. The caller must have begun a
/// <see cref="WriteSavepoint"/>. If a statement fails, the caller rolls that savepoint back, unless the transaction is interactive.</para>
/// </summary>
/// <param name="options">The limits of clients' statements.</param>
internal sealed class StatementExecutor(
    Connection connection,
    StatementCache cache,
    WriterSchema schema,
    ChangeCapture changes,
    FileCompactor compactor,
    DatabaseOptions options,
    bool foreignKeys
)
{
    /// <summary>Returns a row if a table's rowid is its primary key. Any other key has an index.</summary>
    private const string FindRowidKey = """
        SELECT name FROM temp.pragma_table_info(?1)
        WHERE pk = 1 AND NOT EXISTS (SELECT 1 FROM temp.pragma_index_list(?1) WHERE origin = 'pk')
        """;

    private readonly InternalStatement _changeNothing = connection.KeepInternal("UPDATE _distdb_state SET pin = pin WHERE 0");
    private readonly InternalStatement _beginStep = connection.KeepInternal("SAVEPOINT step");
    private readonly InternalStatement _releaseStep = connection.KeepInternal("RELEASE step");
    private readonly InternalStatement _rollBackStep = connection.KeepInternal("ROLLBACK TO step");

    private readonly StatementRunner _runner = new(connection);
    private readonly DeterminismGuard _guard = new(connection, schema);
    private readonly TransactionSettings _settings = new(connection, cache, foreignKeys);
    private readonly ClientSavepoints _savepoints = new(connection, changes);
    private readonly List<StatementSummary> _summaries = [];

    private ExecutionScope? _scope;

    /// <summary>Whether the statements of the last transaction only read.</summary>
    public bool OnlyReads { get; private set; }

    /// <summary>Whether the statements of the last transaction only read, delete or drop. Their triggers may do more.</summary>
    public bool OnlyDeletes { get; private set; }

    /// <inheritdoc cref="StatementRunner.KeptBytesLeft"/>
    public long KeptBytesLeft => _runner.KeptBytesLeft;

    /// <summary>The client's counters after the last statement of the open scope; null if it has sent none.</summary>
    public SessionCounters? Counters => connection.Counters.Values;

    /// <summary>Whether the connection still has any state from an execution: a scope, its limits, or a client's permissions.</summary>
    public bool HasScope =>
        _scope is not null || connection.Limit is { IsBounded: true } or { IsArmed: true } || !connection.Authorizer.Bypass;

    /// <summary>Whether the connection has a setting or a savepoint of a client's transaction.</summary>
    public bool HasTransactionState => !_settings.AreDefault || !_savepoints.IsEmpty;

    private ExecutionScope Scope => _scope ?? throw new InvalidOperationException("A statement runs without an execution scope.");

    /// <summary>Summarizes the statements of the last transaction; null if it had none.</summary>
    /// <param name="onlyLast">Whether the other statements only prepare the last one.</param>
    public StatementSummary? Summarize(bool onlyLast) =>
        _summaries.Count == 0 ? null
        : onlyLast ? _summaries[^1]
        : StatementSummary.Of(_summaries);

    /// <summary>Begins the statements of a write or an interactive transaction. <see cref="EndTransaction"/> must follow.</summary>
    public void BeginTransaction(bool withoutForeignKeys)
    {
        _summaries.Clear();
        (OnlyReads, OnlyDeletes) = (true, true);
        if (withoutForeignKeys)
        {
            _settings.SwitchForeignKeysOff();
        }
    }

    /// <summary>Does what SQLite would do when it commits a successful write. The real commit is shared by the whole entry.</summary>
    /// <returns>Why the write must be rolled back, or null.</returns>
    /// <exception cref="StorageFailedException">The storage failed: the node must stop.</exception>
    public Failure? CompleteTransaction()
    {
        // SQLite checks deferred foreign keys at COMMIT, where a violation would affect all writes of the entry.
        if (connection.HasForeignKeyViolation)
        {
            // As in SQLite, where the statement itself fails if it ends the transaction.
            connection.Counters.Values = Counters is { } counters ? counters with { Changes = 0 } : null;
            return TransactionSettings.ForeignKeyViolation;
        }

        if (schema.IsChangedByWrite && connection.HasUsedTemporaryTables)
        {
            schema.Reload();
            TemporarySchema.Drop(connection);
        }

        // A negative count would hide a violation of the next write, or fail the COMMIT after the writes were acknowledged.
        connection.ResetForeignKeyViolations();
        return null;
    }

    /// <summary>Resets the settings and savepoints of a transaction, regardless of its outcome.</summary>
    public void EndTransaction()
    {
        _savepoints.Clear();
        _settings.Reset();
    }

    /// <summary>Applies a scope to the connection, until the result is disposed. The scope's time limit begins now.</summary>
    /// <exception cref="InvalidOperationException">Another scope is open.</exception>
    public OpenScope Open(ExecutionScope scope)
    {
        if (_scope is not null)
        {
            throw new InvalidOperationException("An execution scope is already open.");
        }

        if (scope.Rules.DiscardsPendingRows)
        {
            schema.ReopenContentlessTables();
        }

        Apply(scope);
        connection.SetTimeAndSeed(scope.TimeMs, scope.Seed, scope.Ordinal);
        return new(this);
    }

    /// <summary>Executes a statement in the open scope: compiles, admits, executes and finishes it.</summary>
    /// <param name="ordinals">In an interactive transaction, they determine the statement's random numbers.</param>
    /// <param name="observer">Receives the statement's rows, or null.</param>
    /// <exception cref="StorageFailedException">The storage failed: the node must stop.</exception>
    public StatementOutcome Run(Statement statement, SeedOrdinals ordinals = default, RowObserver? observer = null)
    {
        var run = new RunningStatement(statement, ordinals, observer, connection.LastInsertId) { WasTainted = schema.IsTainted };
        connection.Counters.Values = statement.Counters ?? Counters;
        var changesBefore = connection.Changes;
        if (!TryRunSpecial(run) && cache.TryGet(statement.Sql, out var prepared, out run.Failure))
        {
            // Only the leader inspects a new statement with EXPLAIN (OpenedTables), and SQLite treats that as a write that changed no rows.
            connection.Counters.RestoreChanges(changesBefore);
            RunCompiled(run, prepared);
        }

        if (Scope.Mode == ExecutionMode.Step && run.Failure?.Code == FailureCode.Forbidden && IsQuery(run))
        {
            // The query may have been refused only because it uses something that writes cannot, such as pragma_table_info().
            ReadUnlogged(run);
        }

        return Finish(run);
    }

    /// <summary>Compiles a statement without executing it. The result is a <see cref="StatementDescription"/>.</summary>
    /// <exception cref="StorageFailedException">The storage failed: the node must stop.</exception>
    public StepOutcome Describe(TransactionJournal transaction, Statement statement, WriteRights rights)
    {
        using var open = Open(
            new ExecutionScope(ExecutionMode.Step, rights, options.BusyTimeout).For(transaction.Context, transaction.Protocol)
        );
        var run = new RunningStatement(statement, default, null, connection.LastInsertId) { Kind = InteractiveStatementKind.Read };
        if (cache.TryGet(statement.Sql, out var prepared, out run.Failure))
        {
            run.Result = StatementDescription.Of(connection, prepared).ToResult();
        }

        return new(Finish(run).Result, run.Failure);
    }

    /// <summary>Sets all state that belongs to an execution, or resets it if the scope is null.</summary>
    private void Apply(ExecutionScope? scope)
    {
        _scope = scope;
        _runner.ResultBytesLeft = scope?.Mode == ExecutionMode.Proposal ? options.ResultBytesMax : scope?.Rights.ResultBytesMax ?? 0;
        _runner.KeptBytesLeft = scope?.Rights.ResultBytesMax ?? 0;
        _runner.ResultMemory = scope?.Rights.ResultMemory;
        _runner.RefusesLocalTime = scope?.Rights.RefusesLocalTime == true;
        _runner.ReplacesInvalidText = scope is { Rules.HasExactTexts: false };
        (connection.Authorizer.IsDescribing, connection.Authorizer.Bypass) = (false, true);
        connection.Authorizer.IsReplaying = scope?.Mode == ExecutionMode.Replay;
        connection.MayRequestMaintenance =
            scope is { Mode: not ExecutionMode.Replay, IsTransaction: true, Rights.Role: >= TokenRole.Write };
        (connection.Counters.Values, connection.WatchedRow) = (null, null);
        connection.Limit.Disarm();
        if (scope is null)
        {
            connection.EndStatements();
        }
        else
        {
            var bounds = scope.Mode == ExecutionMode.Replay ? null : options;
            connection.Limit.Set(scope.Limit, scope.Rights.Interruption, bounds, scope.IsOfClient);
        }
    }

    /// <summary>Executes the statements that are not compiled like the others: settings, savepoints, and PRAGMAs that only read.</summary>
    /// <returns>False if the statement is none of these.</returns>
    private bool TryRunSpecial(RunningStatement run)
    {
        var (sql, pragma) = (run.Statement.Sql, Pragma.Parse(run.Statement.Sql));
        if (pragma is not null && TransactionSettings.IsChange(pragma))
        {
            if (!Scope.IsInteractive)
            {
                _summaries.Add(StatementSummary.Select);
            }

            run.Failure = Scope.IsTransaction ? _settings.Change(pragma) : PragmaRules.SettingOutsideTransaction(pragma);
            return true;
        }

        if (Scope.Mode == ExecutionMode.Step && pragma is not null && (pragma.Argument is null || !IsStored(pragma)))
        {
            ReadUnlogged(run);
            return true;
        }

        if (Scope.IsInteractive && TransactionControl.Parse(sql) is { } control)
        {
            run.Failure = _savepoints.Run(control);
            run.IsRollbackToSavepoint = run.Failure is null && control.Verb == TransactionVerb.RollbackTo;
            return true;
        }

        if (Scope.IsInteractive && run.StandsForFailure)
        {
            // If no write follows, the client gets these counters with its commit.
            run.Result = new(0, connection.LastInsertId, null) { Counters = run.Statement.Counters };
            return true;
        }

        return false;

        static bool IsStored(Pragma pragma) => KnownPragmas.UseOf(pragma.Name) == PragmaUse.Stored;
    }

    /// <summary>Admits and executes a statement, and releases it. In an interactive transaction, a write that fails is undone.</summary>
    private void RunCompiled(RunningStatement run, PreparedStatement prepared)
    {
        var isRead = prepared.Kind == StatementKind.Read;
        var freesSpace = !isRead && FreesSpace(prepared);
        (run.Prepared, run.Kind) = (prepared, isRead ? InteractiveStatementKind.Read : InteractiveStatementKind.Write);
        _summaries.Add(prepared.Summary);
        OnlyReads &= isRead;
        OnlyDeletes &= isRead || freesSpace;
        var disk = DiskScope.Current;
        disk.Use = disk.Use is DiskUse.Write or DiskUse.Cleanup ? (OnlyDeletes ? DiskUse.Cleanup : DiskUse.Write) : disk.Use;

        // Overwriting the freed pages needs as much space in the write-ahead log, and again in the statement journal. Without this
        // exception, a large table could not be dropped on a full disk.
        var sparesDisk = freesSpace && disk.BytesLeft(connection.Disk, DiskUse.Temporary) < 2 * connection.Meter.CommittedBytes;
        var hasSavepoint = Scope.IsInteractive && !isRead;
        var (mark, spilledPageCount) = hasSavepoint ? (changes.Mark(), connection.SpilledPageCount) : default;
        try
        {
            SeedStep(run);
            if (hasSavepoint)
            {
                _beginStep.Run();
            }

            if (sparesDisk)
            {
                if (prepared.Kind == StatementKind.Schema)
                {
                    // A drop moves the root page of the newest table, and then leaves its old place as it is. If this transaction has
                    // added that page and not written it yet, the file would keep a page without a checksum.
                    connection.WriteChangedPages();
                }

                connection.OverwriteFreedPages(false);
                compactor.Request();
            }

            run.Failure = Admit(prepared) ?? _guard.Begin(run.Statement, prepared, Scope.Mode) ?? Execute(run, prepared);
        }
        finally
        {
            _guard.Release();
            prepared.Release();
            if (sparesDisk)
            {
                connection.OverwriteFreedPages(true);
            }
        }

        run.Failure = FindOversizedStep() ?? run.Failure ?? run.SchemaChange?.Check(Scope.Mode, freesSpace);
        if (hasSavepoint)
        {
            EndStep(run, mark, spilledPageCount);
        }
    }

    /// <summary>Returns why the client may not run a statement, or null.</summary>
    private Failure? Admit(PreparedStatement statement) =>
        statement.Kind switch
        {
            StatementKind.Schema when Scope.Rights.Role < TokenRole.Schema => TokenRoles.Refusal(
                "Changing the schema",
                TokenRole.Schema,
                Scope.Rights.Role
            ),
            StatementKind.RowWrite or StatementKind.TemporarySchema when Scope.Rights.Role < TokenRole.Write => TokenRoles.Refusal(
                "Changing rows",
                TokenRole.Write,
                Scope.Rights.Role
            ),
            not StatementKind.Read when schema.Fault is { } fault => new(FailureCode.Conflict, $"{fault} Nothing was changed."),
            StatementKind.Schema when !Scope.Rights.MayChangeSchema => new(
                FailureCode.NotMaster,
                "Only the master may change the schema; send this statement to it."
            ),
            StatementKind.TemporarySchema when !Scope.IsTransaction && !TemporarySchema.IsDrop(statement.Sql) =>
                TemporarySchema.OutsideTransaction,
            StatementKind.Read when !Scope.IsTransaction => new(
                FailureCode.BadRequest,
                "The statement only reads; send it with command \"query\"."
            ),
            _ when statement.Summary.Operation == "ALTER TABLE" => AlterTableCheck.FindCapturedName(connection, statement.Sql),
            _ => Scope.Mode == ExecutionMode.Replay ? null : _settings.CheckForeignKeys(statement),
        };

    /// <returns>Why the statement failed, or null.</returns>
    private Failure? Execute(RunningStatement run, PreparedStatement prepared)
    {
        if (prepared.Summary == StatementSummary.Vacuum)
        {
            schema.OnChanging();
            schema.FlushVirtualTables();
            schema.VirtualTables.OnClosed();
            var unfinished = new TableRepacker(connection).Run();
            compactor.Request();
            return unfinished;
        }

        run.SchemaChange = prepared.Kind.ChangesSchema() ? new(connection, schema, options, changes, prepared) : null;
        run.SchemaChange?.Prepare(run.WasTainted);
        var virtualTables = schema.VirtualTables;
        var written = virtualTables.WrittenBy(prepared);
        foreach (var name in written)
        {
            schema.OnWritingVirtualTable(name);
            if (virtualTables.BeginWrite(name) is { } unusable)
            {
                return unusable;
            }
        }

        run.SchemaChange?.Begin(_settings.IsLegacyAlterTable);
        connection.WatchedRow = run is { InsertedTable: { } table, Statement.ExpectedKeys.Rowid: { } told } ? new(table, told) : null;
        var failure = _runner.Run(prepared, run.Statement.Parameters, Scope.CollectsRows, out run.Result, run.Observer)
            ?? _guard.End(prepared, Scope.Mode)
            ?? (written.Length > 0 ? virtualTables.EndWrite(written) : null);
        if (failure is null)
        {
            changes.Check();
        }

        return failure;
    }

    /// <summary>Ends the savepoint of a statement in an interactive transaction, and rolls the statement back if it has failed.</summary>
    private void EndStep(RunningStatement run, ChangeCapture.Position mark, int spilledPageCount)
    {
        if (run.Failure is { } failure && connection.InTransaction && connection.HasChangedMuchSince(spilledPageCount))
        {
            // Do not report a violated constraint, because libSQL clients would then assume ON CONFLICT ROLLBACK and continue in autocommit
            // mode. A statement from the log keeps its error code, because nodes compare the codes, and the threshold for a large change
            // depends on each node's disk.
            connection.RunInternal("ROLLBACK");
            run.Failure = failure with
            {
                Code = failure.Code == FailureCode.Constraint && Scope.Mode == ExecutionMode.Step ? FailureCode.SqlError : failure.Code,
                Detail = $"{failure.Detail.TrimEnd('.')}. The statement had written so much that the whole transaction was rolled back.",
            };
        }

        if (!connection.InTransaction)
        {
            return;
        }

        if (run.Failure is not null)
        {
            _rollBackStep.Run();
            changes.Cut(mark);
        }

        _releaseStep.Run();
    }

    /// <summary>
    /// Executes a read of an open transaction with the permissions of a query, so that it may describe the schema and the connection. The
    /// permissions last until the scope is closed; the scope contains no other statement.
    /// </summary>
    private void ReadUnlogged(RunningStatement run)
    {
        if (run.Statement.Sql.Contains(KnownPragmas.TableList, StringComparison.OrdinalIgnoreCase))
        {
            // Its result can depend on which views this connection has used (findings/sqlite-table-list-stops-at-broken-view.sh). The
            // commit would mistake that for a conflict.
            schema.Reload();
        }

        // Virtual tables keep the statements that they compile with these permissions, and a write could use them on this node only. This
        // is noted first, so that it also holds after an exception.
        schema.IsTainted |= schema.HasVirtualTables;
        connection.Authorizer.IsDescribing = true;
        run.Kind = InteractiveStatementKind.Read;
        SeedStep(run);

        using var single = new StatementCache(connection, 1);
        if (single.TryGet(run.Statement.Sql, out var prepared, out run.Failure))
        {
            using (prepared)
            {
                run.Failure =
                    prepared.Kind == StatementKind.Read
                        ? RunUnlogged(run, prepared)
                        : new(FailureCode.Forbidden, "This PRAGMA is not available in a transaction.");
            }
        }

        run.Failure = FindOversizedStep() ?? run.Failure;
    }

    // Uses a new InnerQueries instance, because the guard's instance must not remember queries that only a read may run.
    private Failure? RunUnlogged(RunningStatement run, PreparedStatement prepared) =>
        new InnerQueries(connection).Watch(prepared, () =>
            _runner.Run(prepared, run.Statement.Parameters, collectRows: true, out run.Result)
        );

    /// <summary>
    /// Every statement ends here. This method decides which state the connection must discard, and which rowid the client sees.
    /// </summary>
    private StatementOutcome Finish(RunningStatement run)
    {
        var result = run.Failure is null ? AddKeys(run, run.Result ?? new(0, connection.LastInsertId, null)) : null;
        if (run is { Failure: null, SchemaChange: { } change })
        {
            change.Accept();
            if (
                Scope.Mode == ExecutionMode.Proposal
                && run.Prepared!.Summary.Operation == "CREATE INDEX"
                && StoredTables.HasStatistics(connection)
            )
            {
                // An index without statistics can displace a better one that has them.
                connection.Requests.Analyze(connection.Path, rowsMin: long.MaxValue);
            }
        }

        // An ordinary write ends at its first failure, and WriterSchema discards stale state when the write's savepoint ends. The same
        // holds if SQLite has rolled back everything. An interactive transaction, however, continues, and its log entry will not contain
        // this statement if the statement has failed or only read.
        if (Scope.IsInteractive && connection.InTransaction)
        {
            if (MustForgetSchema(run))
            {
                schema.Reload();
            }

            if (run.StandsForFailure || (run.Failure is not null && run.Kind != InteractiveStatementKind.Read))
            {
                // A failed statement leaves the same state as its placeholder in the log: the earlier rowid, and 0 for changes().
                connection.LastInsertId = run.RowidBefore;
                _changeNothing.Run();
            }
        }

        return Scope.Mode != ExecutionMode.Step ? new(result, run.Failure, run.Kind)
            : run.Failure is { } failure ? new(null, failure with { Counters = CountersAfter(run, failure) }, run.Kind)
            : new(result! with { LastInsertId = RowidForClient(run, result), Keys = null }, null, run.Kind);
    }

    /// <summary>Whether SQLite's copy of the schema, or a virtual table, may now be in a different state than on a replica.</summary>
    private bool MustForgetSchema(RunningStatement run) =>
        schema.IsTainted
        || (run.Prepared?.Kind.ChangesSchema() == true && run is not { Failure: null, SchemaChange.KeepsSchema: true })
        || (run is { Failure: not null, Kind: InteractiveStatementKind.Write } && schema.HasWrittenVirtualTables)
        || (run.IsRollbackToSavepoint && (schema.IsChangedByWrite || schema.HasWrittenVirtualTables));

    /// <summary>Adds the keys that an insert has generated to its result, if they are needed.</summary>
    private StatementResult AddKeys(RunningStatement run, StatementResult result)
    {
        if (run.InsertedTable is not { } table || (!Scope.Rights.FindsKeys && run.Statement.ExpectedKeys is null))
        {
            return result;
        }

        // An upsert may update the row that its tentative execution inserted, if another node has created that row in the meantime.
        var rowid = connection.Counters.InsertedRowid ?? (connection.WatchedRow is { IsUpdated: true } row ? row.Rowid : null);
        var isHidden = Scope.Rights.FindsKeys && rowid is not null && connection.ReadTexts(FindRowidKey, table).Count == 0;
        return result with { Keys = new(isHidden ? null : rowid, GeneratedKeys.ValuesOf(result)) { HasHiddenRowid = isHidden } };
    }

    /// <summary>
    /// The rowid to report for a step. If the client never learns a rowid, another client can take that rowid without a conflict.
    /// </summary>
    private long RowidForClient(RunningStatement run, StatementResult result) =>
        run.Kind != InteractiveStatementKind.Write ? 0
        : Scope.Rights.FindsKeys ? result.Keys?.Rowid ?? 0
        : result.LastInsertId;

    /// <summary>
    /// SQLite keeps the last rowid of a failed statement. But a statement that failed because of a limit is not repeated, so it must not
    /// leave a rowid behind.
    /// </summary>
    private SessionCounters? CountersAfter(RunningStatement run, Failure failure) =>
        Counters is { } counters && !JournalStep.DependsOnData(failure)
            ? counters with
            {
                LastInsertRowid = run.Statement.Counters?.LastInsertRowid,
            }
            : Counters;

    /// <summary>Seeds each statement of an interactive transaction separately, because its reads are not in the log.</summary>
    private void SeedStep(RunningStatement run)
    {
        if (Scope.IsInteractive)
        {
            var ordinal = run.Kind == InteractiveStatementKind.Read ? run.Ordinals.Read : run.Ordinals.Write;
            connection.SetTimeAndSeed(Scope.TimeMs, Scope.Seed, ordinal);
        }
    }

    private Failure? FindOversizedStep() =>
        Scope.IsInteractive && KeptBytesLeft < 0
            ? new(
                FailureCode.TooLarge,
                $"The result exceeds the limit of {Scope.Rights.ResultBytesMax} bytes for a statement in an interactive "
                    + "transaction; narrow it with WHERE, LIMIT or fewer columns."
            )
            : null;

    private static bool IsQuery(RunningStatement run) =>
        run.Kind != InteractiveStatementKind.Write && new StatementShape(run.Statement.Sql).Verb == "SELECT";

    /// <summary>Whether a statement frees space. The summary can mislead, because the first use of an R-Tree compiles inserts.</summary>
    private static bool FreesSpace(PreparedStatement statement) =>
        statement.Summary.Operation == "DELETE"
        || statement.Summary == StatementSummary.Vacuum
        || (new SqlTokens(statement.Sql) is var tokens && (tokens.IsKeyword("DELETE") || tokens.IsKeyword("DROP")));

    /// <summary>Closes an <see cref="ExecutionScope"/>.</summary>
    internal readonly struct OpenScope(StatementExecutor executor) : IDisposable
    {
        public void Dispose() => executor.Apply(null);
    }

    /// <summary>What is known about a statement on its way from <see cref="Run"/> to <see cref="Finish"/>.</summary>
    /// <param name="RowidBefore">SQLite's last inserted rowid before the statement.</param>
    private sealed record RunningStatement(Statement Statement, SeedOrdinals Ordinals, RowObserver? Observer, long RowidBefore)
    {
        public InteractiveStatementKind Kind = InteractiveStatementKind.Control;
        public PreparedStatement? Prepared;
        public SchemaChange? SchemaChange;
        public bool IsRollbackToSavepoint;
        public bool WasTainted;
        public StatementResult? Result;
        public Failure? Failure;

        /// <summary>Whether the statement is the placeholder <see cref="TransactionContext.Failed"/>.</summary>
        public bool StandsForFailure => Statement.Sql.Length == 0;

        /// <summary>The table into which the statement inserts rows, or null.</summary>
        public string? InsertedTable =>
            Prepared is { Kind: StatementKind.RowWrite, Summary.Operation: "INSERT" } ? Prepared.Summary.Table : null;
    }
}

/// <summary>The result of a statement on the writer.</summary>
/// <param name="Result">Its result if it succeeded; otherwise null.</param>
internal readonly record struct StatementOutcome(StatementResult? Result, Failure? Failure, InteractiveStatementKind Kind);

/// <summary>What a statement of an interactive transaction did.</summary>
internal enum InteractiveStatementKind
{
    Read,

    /// <summary>A savepoint, or a statement that failed before it began.</summary>
    Control,
    Write,
}

/// <summary>
/// Determines a statement's random numbers: its position among the logged statements, or, counted down from the end, among the reads.
/// </summary>
internal readonly record struct SeedOrdinals(int Write, int Read);
