using DistDb.Data.Core;
using DistDb.Master;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Api.Sessions;
using DistDb.Node.Commands;
using DistDb.Node.Database.Reads;
using DistDb.Node.Database.Statements;
using DistDb.Node.Database.Writes;
using DistDb.Node.Replication;
using DistDb.Node.Replication.Reads;
using DistDb.Node.Replication.Transactions;
using DistDb.Node.Replication.Writes;

namespace DistDb.Node.Api.Hrana;

/// <summary>
/// A client's stream, which corresponds to a SQLite connection. It belongs to one node, and has a transaction, stored texts, settings and
/// counters. Batons ensure that only one request uses it at a time.
/// </summary>
/// <param name="store">Limits the stored texts of all streams.</param>
/// <param name="token">The client's token, or null.</param>
internal sealed class HranaStream(ClusterNode node, StreamStore store, DatabaseName database, StoredToken? token) : IDisposable
{
    /// <summary>The same limit as in libSQL's server.</summary>
    private const int StoredTextsMax = 50;
    private const int StoredTextLengthMax = 5000;

    private readonly Dictionary<int, string> _stored = [];
    private Transaction? _transaction;
    private SavepointStack? _outerSavepoints;
    private Failure? _aborted;
    private SessionCounters _counters = SessionCounters.Initial;
    private Statement? _lastSetting;
    private bool _isWithoutForeignKeys;
    private readonly StreamSettings _settings = new();

    public Guid Id { get; } = Guid.NewGuid();

    public DatabaseName Database { get; } = database;

    public StoredToken? Token { get; } = token;

    /// <summary>The number of responses so far. Only the baton with this number is valid.</summary>
    public int Sequence { get; set; }

    /// <summary>When it was last used, in <see cref="Environment.TickCount64"/>.</summary>
    public long UsedAtMs { get; set; } = Environment.TickCount64;

    /// <summary>Whether the client has no open transaction.</summary>
    public bool IsAutocommit => _transaction is null && _aborted is null;

    /// <summary>Whether a transaction is open and has not been lost. Only these count towards the node's limit of transactions.</summary>
    public bool HasLiveTransaction => _transaction is { IsOver: false };

    /// <summary>Ends the transaction. The stream can be used again.</summary>
    public void Reset()
    {
        _transaction?.Dispose();
        _transaction = null;
        _outerSavepoints = null;
        _aborted = null;
        _lastSetting = null;
    }

    public void Dispose()
    {
        Reset();
        store.StoredChars.GiveBack(Token?.Share, _stored.Values.Sum(s => s.Length));
        _stored.Clear();
    }

    /// <summary>Stores a text for later statements.</summary>
    public HranaFailure? StoreSql(int id, string sql)
    {
        if (sql.Length > StoredTextLengthMax || !store.StoredChars.TryTake(Token?.Share, sql.Length))
        {
            return new(
                "SQL_STORE_TOO_LARGE",
                $"The SQL text exceeds the limit of {StoredTextLengthMax} characters, the node's limit for all "
                    + $"streams, {SharedLimit.OrShare}. Send it with the statement instead."
            );
        }

        CloseSql(id);
        if (_stored.Count >= StoredTextsMax)
        {
            store.StoredChars.GiveBack(Token?.Share, sql.Length);
            return new("SQL_STORE_TOO_MANY", $"A stream can store at most {StoredTextsMax} SQL texts; remove some with close_sql.");
        }

        _stored[id] = sql;
        return null;
    }

    public void CloseSql(int id)
    {
        if (_stored.Remove(id, out var sql))
        {
            store.StoredChars.GiveBack(Token?.Share, sql.Length);
        }
    }

    public string FindSql(int id) => _stored.TryGetValue(id, out var sql) ? sql : throw new HranaException($"Unknown sql_id {id}.");

    /// <summary>Executes a statement.</summary>
    /// <exception cref="HranaException">The transaction was lost, and the stream with it.</exception>
    public async Task<HranaOutcome> ExecuteAsync(HranaStatement statement, HranaRequest request)
    {
        if (statement.Fault is { } fault)
        {
            return fault;
        }

        var sql = statement.Statement.Sql;
        var (result, failure) = await RunAsync(statement.Statement with { Counters = _counters }, request).ConfigureAwait(false);
        _counters = result?.Counters ?? failure?.Counters ?? _counters;
        if (failure is null)
        {
            return new HranaOutcome(result, null);
        }

        if (failure.Code == FailureCode.NotMaster)
        {
            // The leader does not know how the client reaches the master.
            failure = new SchemaGate(node).Refusal();
        }

        return failure.Code is FailureCode.TransactionLost or FailureCode.TransactionTimeout
            ? throw new HranaException(StatusCodes.Status410Gone, HranaFailure.Of(failure))
            : HranaFailure.Of(failure, sql);
    }

    /// <summary>Executes the steps of a batch whose conditions are true.</summary>
    /// <param name="done">Called after each executed step.</param>
    /// <exception cref="HranaException">The transaction was lost, and the stream with it.</exception>
    public async Task<IReadOnlyList<HranaOutcome>> ExecuteAsync(
        IReadOnlyList<HranaStep> steps,
        HranaRequest request,
        Func<int, HranaOutcome, Task>? done = null
    )
    {
        var outcomes = new List<HranaOutcome>();
        while (outcomes.Count < steps.Count)
        {
            var step = steps[outcomes.Count];
            var holds = step.Condition?.Holds(outcomes, IsAutocommit) ?? true;
            if (
                holds
                && IsAutocommit
                && BatchTransaction.Find(steps, outcomes.Count) is { } whole
                && await ExecuteWholeAsync(whole, request).ConfigureAwait(false) is { } all
            )
            {
                foreach (var outcome in all)
                {
                    await AddAsync(outcome).ConfigureAwait(false);
                }

                continue;
            }

            var next = request with { IsLast = request.IsLast && outcomes.Count == steps.Count - 1 };
            await AddAsync(holds ? await ExecuteAsync(step.Statement, next).ConfigureAwait(false) : default).ConfigureAwait(false);
        }

        return outcomes;

        async Task AddAsync(HranaOutcome outcome)
        {
            outcomes.Add(outcome);
            if (done is not null && outcome != default)
            {
                await done(outcomes.Count - 1, outcome).ConfigureAwait(false);
            }
        }
    }

    /// <summary>Executes the statements of a text up to the first that fails.</summary>
    /// <exception cref="HranaException">The transaction was lost, and the stream with it.</exception>
    public async Task<HranaFailure?> ExecuteSequenceAsync(string sql, HranaRequest request)
    {
        var statements = StatementSplitter.Split(sql).ToList();
        for (var i = 0; i < statements.Count; i++)
        {
            var statement = new HranaStatement(new(statements[i].Text, StatementParameters.None), false);
            var isLast = request.IsLast && i == statements.Count - 1;
            if ((await ExecuteAsync(statement, request with { IsLast = isLast }).ConfigureAwait(false)).Failure is { } failure)
            {
                return failure;
            }
        }

        return null;
    }

    /// <summary>Returns the parameters and columns of a statement without executing it.</summary>
    public async Task<(StatementDescription? Description, Failure? Failure)> DescribeAsync(string sql, HranaRequest request)
    {
        if (_aborted is not null)
        {
            return (null, _aborted);
        }

        var control = TransactionControl.Parse(sql);
        if (control is not null || TransactionSettings.IsChange(Pragma.Parse(sql)))
        {
            return (new([], [], IsExplain: false, IsReadOnly: control?.Mode != TransactionMode.Immediate), null);
        }

        return await (
            _transaction is null
                ? node.Reads.DescribeAsync(Database.Value, sql, node.Time.DeadlineAfter(node.RequestTimeout), request.Cancellation)
                : _transaction.DescribeAsync(new(sql, StatementParameters.None), node.RequestTimeout, request.Cancellation)
        ).ConfigureAwait(false);
    }

    /// <summary>
    /// Executes a complete transaction as a single write, which needs no turn. Returns null if it failed without any effect. Then executing
    /// it step by step shows where.
    /// </summary>
    private async Task<IReadOnlyList<HranaOutcome>?> ExecuteWholeAsync(BatchTransaction whole, HranaRequest request)
    {
        if (request.Access.Role < TokenRole.Write)
        {
            return null;
        }

        var preamble = _settings.Preamble;
        var write = NewWrite(request) with
        {
            Statements = [.. preamble, .. whole.Statements.Select((s, i) => s.Statement with { Counters = i == 0 ? _counters : null })],
            IsTransaction = true,
        };
        switch (await WriteAsync(write, request).ConfigureAwait(false))
        {
            case WriteResult.Done { Results: var results }:
                _settings.Used();
                var nothing = new HranaOutcome(new(0, 0, null), null);
                return
                [
                    nothing,
                    .. results.Skip(preamble.Count).Select(r => new HranaOutcome(r, null)),
                    nothing,
                    .. whole.HasRollback ? [default] : Array.Empty<HranaOutcome>(),
                ];
            case WriteResult.NotDone
            {
                Failure:
                { Code: FailureCode.OutcomeUnknown or FailureCode.NoQuorum or FailureCode.Overloaded or FailureCode.Timeout } failure
            }:
                // The other steps are skipped. Clients that read the results in order see this error first.
                return
                [
                    HranaFailure.Of(failure),
                    .. Enumerable.Repeat(default(HranaOutcome), whole.Statements.Count + 1 + (whole.HasRollback ? 1 : 0)),
                ];
            default:
                return null;
        }
    }

    private async Task<(StatementResult? Result, Failure? Failure)> RunAsync(Statement statement, HranaRequest request)
    {
        var control = TransactionControl.Parse(statement.Sql);
        if (_aborted is { } aborted)
        {
            switch (control?.Verb)
            {
                case TransactionVerb.Rollback:
                    _aborted = null;
                    return Nothing;
                case TransactionVerb.Commit:
                    _aborted = null;
                    return (null, aborted);
                default:
                    return (null, aborted);
            }
        }

        switch (control)
        {
            case { Verb: TransactionVerb.Begin, Mode: var mode }:
                return _transaction is null
                    ? await BeginAsync(mode, request).ConfigureAwait(false)
                    : (null, Error("cannot start a transaction within a transaction"));
            case { Verb: TransactionVerb.Commit }:
                return _transaction is null
                    ? (null, Error("cannot commit - no transaction is active"))
                    : await CommitAsync(request).ConfigureAwait(false);
            case { Verb: TransactionVerb.Rollback }:
                if (_transaction is null)
                {
                    return (null, Error("cannot rollback - no transaction is active"));
                }

                if (_transaction.Loss is { } loss)
                {
                    Reset();
                    return (null, loss);
                }

                Reset();
                return Nothing;
            case { Verb: TransactionVerb.Savepoint } when _transaction is null:
                // In SQLite, an outermost savepoint is a transaction, and releasing it commits.
                if ((await BeginAsync(TransactionMode.Deferred, request).ConfigureAwait(false)).Failure is { } refusal)
                {
                    return (null, refusal);
                }

                _outerSavepoints = new();
                break;
            case not null when _transaction is null:
                return (null, Error($"no such savepoint: {control.Name}"));
            case null when Pragma.Parse(statement.Sql) is { } pragma && PragmaRules.UseOf(pragma.Name) == PragmaUse.Transaction:
                if (_transaction is null || pragma.Argument is null || pragma is { Name: Pragma.ForeignKeys, IsOn: true })
                {
                    return RunPragma(pragma, request);
                }

                // At the end of the transaction it is known whether a statement followed.
                _lastSetting = statement;
                _isWithoutForeignKeys |= pragma.Name == Pragma.ForeignKeys;
                break;
            default:
                _lastSetting = null;
                break;
        }

        if (_transaction is null)
        {
            return await RunAloneAsync(statement, request).ConfigureAwait(false);
        }

        var outcome = await _transaction.RunAsync(statement, node.RequestTimeout, request.Cancellation).ConfigureAwait(false);
        if (outcome.IsOver)
        {
            Reset();

            // If SQLite itself rolled back the transaction (ON CONFLICT ROLLBACK), the client is in autocommit mode, as with SQLite.
            _aborted = outcome.Failure!.Code == FailureCode.Constraint ? null : outcome.Failure;
        }
        else if (control is not null && _outerSavepoints is not null && outcome.Failure is null)
        {
            _outerSavepoints.Apply(control, out _);
            if (_outerSavepoints.Count == 0)
            {
                return await CommitAsync(request).ConfigureAwait(false);
            }
        }

        return (outcome.Result, outcome.Failure);
    }

    private async Task<(StatementResult? Result, Failure? Failure)> BeginAsync(TransactionMode mode, HranaRequest request)
    {
        var transaction = node.OpenTransaction(
            new()
            {
                Database = Database.Value,
                Mode = mode,
                Client = request.Client,
                Token = request.Access.Token,
                WithoutForeignKeys = _settings.WithoutForeignKeys,
            },
            out var failure
        );
        failure ??= await transaction!.BeginAsync(node.RequestTimeout, request.Cancellation).ConfigureAwait(false);
        if (failure is not null)
        {
            return (null, failure);
        }

        _transaction = transaction;
        _isWithoutForeignKeys = _settings.WithoutForeignKeys;
        foreach (var setting in _settings.Preamble)
        {
            var outcome = await transaction!.RunAsync(setting, node.RequestTimeout, request.Cancellation).ConfigureAwait(false);
            if (outcome.Failure is { } refusal)
            {
                Reset();
                return (null, refusal);
            }
        }

        _settings.Used();
        return Nothing;
    }

    private async Task<(StatementResult? Result, Failure? Failure)> CommitAsync(HranaRequest request)
    {
        if (_lastSetting is { } last && TransactionSettings.FindUnused([last]) is (_, var unused))
        {
            Reset();
            return (null, PragmaRules.SettingOutsideTransaction(unused));
        }

        var result = await _transaction!.CommitAsync(node.RequestTimeout, request.Cancellation).ConfigureAwait(false);
        if (_transaction.IsOver)
        {
            Reset();
        }

        return result is WriteResult.NotDone { Failure: var failure } ? (null, failure) : Nothing;
    }

    /// <summary>Executes a statement outside of a transaction.</summary>
    private async Task<(StatementResult? Result, Failure? Failure)> RunAloneAsync(Statement statement, HranaRequest request)
    {
        var limits = new ReadLimits(node.RequestTimeout) { RowsMax = long.MaxValue, Memory = request.Memory };
        switch (await node.Reads.QueryAsync(Database.Value, statement, default, limits, request.Cancellation).ConfigureAwait(false))
        {
            case QueryResult.Done { Rows: var rows }:
                if (node.RecordsReads)
                {
                    node.RecordRead(request.Client, request.Access.TokenName, Database.Value, statement.Sql);
                }

                return request.Access.Recheck?.Invoke() is { } refusal ? (null, refusal) : (new(0, 0, rows), null);
            case QueryResult.NotDone { Failure: { Code: not (FailureCode.SqlError or FailureCode.NoSuchDatabase) } failure }:
                return (null, failure);
            case QueryResult.NotDone { Failure: var failure } when BatchTransaction.LooksLikeRead(statement.Sql):
                return (null, failure);
        }

        // The statement is a write, or it fails on this node's content but may succeed on the leader's newer one.
        if (request.Access.Role < TokenRole.Write)
        {
            return (null, TokenRoles.Refusal("Writing", TokenRole.Write, request.Access.Role));
        }

        var preamble = _settings.Preamble;
        var write = NewWrite(request) with { Statements = [.. preamble, statement], IsTransaction = preamble.Count > 0 };
        _settings.Used();
        return await WriteAsync(write, request).ConfigureAwait(false) switch
        {
            WriteResult.Done { Results: var results } => (results[^1], null),
            WriteResult.NotDone { Failure: var failure } => (
                null,
                AccessControl.Explain(failure, request.ShownToken, request.Access.Recheck?.Invoke())
            ),
            var result => throw new System.Diagnostics.UnreachableException(result.GetType().Name),
        };
    }

    private async Task<WriteResult> WriteAsync(WriteCommand write, HranaRequest request)
    {
        var result = await node.Writes.WriteAsync(write, node.RequestTimeout, request.Memory, request.Cancellation).ConfigureAwait(false);
        _counters = result switch
        {
            WriteResult.Done { Results: var results } => StatementResult.CountersAfter(results) ?? _counters,
            WriteResult.NotDone { Failure.Code: FailureCode.OutcomeUnknown } => SessionCounters.Unknown,
            _ => _counters,
        };
        return result;
    }

    private WriteCommand NewWrite(HranaRequest request) =>
        new()
        {
            Database = Database.Value,
            Role = request.Access.Role,
            Client = request.Client,
            Token = request.Access.TokenName,
            WithoutForeignKeys = _settings.WithoutForeignKeys,
        };

    /// <summary>
    /// Reads or changes a setting of the stream. Turning on foreign keys within a transaction takes effect after it: see
    /// <see cref="TransactionSettings"/>.
    /// </summary>
    private (StatementResult? Result, Failure? Failure) RunPragma(Pragma pragma, HranaRequest request)
    {
        var hasForeignKeys = node.HasForeignKeys(Database.Value);
        if (pragma.Argument is not null)
        {
            if (pragma is { Name: Pragma.ForeignKeys, IsOn: true } && !hasForeignKeys)
            {
                return (null, PragmaRules.WithoutForeignKeys);
            }

            return _settings.Change(pragma) && request.IsLast ? (null, PragmaRules.SettingOutsideTransaction(pragma)) : Nothing;
        }

        var value =
            _transaction is not null && pragma.Name == Pragma.ForeignKeys
                ? hasForeignKeys && !_isWithoutForeignKeys
                : _settings.IsOn(pragma.Name, hasForeignKeys);
        return (
            new(
                0,
                0,
                new(
                    [pragma.Name],
                    ["INTEGER"],
                    [
                        [SqlValue.From(value ? 1 : 0)],
                    ]
                )
                {
                    Declared = [null],
                }
            ),
            null
        );
    }

    private static Failure Error(string message) => new(FailureCode.SqlError, message, SqliteErrors.Error);

    private static (StatementResult? Result, Failure? Failure) Nothing => (new(0, 0, null), null);
}
