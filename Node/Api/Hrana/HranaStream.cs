using DistDb.Data.Core;
using DistDb.Master;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Api.Sessions;
using DistDb.Node.Commands;
using DistDb.Node.Database.Reads;
using DistDb.Node.Database.Statements;
using DistDb.Node.Database.Writes;
using DistDb.Node.Raft;
using DistDb.Node.Replication;
using DistDb.Node.Replication.Reads;
using DistDb.Node.Replication.Transactions;
using DistDb.Node.Replication.Writes;

namespace DistDb.Node.Api.Hrana;

/// <summary>
/// A client's stream, which corresponds to a SQLite connection. While it has a transaction or stored texts, it belongs to one node, and
/// only one request uses it at a time. Otherwise each request creates it from its <see cref="Baton"/>.
/// </summary>
/// <param name="store">Limits the stored texts of all streams.</param>
/// <param name="token">The client's token, or null.</param>
/// <param name="baton">The state to continue from. A transaction that was open there is lost.</param>
internal sealed class HranaStream(ClusterNode node, StreamStore store, DatabaseName database, StoredToken? token, Baton baton) : IDisposable
{
    /// <summary>The same limit as in libSQL's server.</summary>
    private const int StoredTextsMax = 50;
    private const int StoredTextLengthMax = 5000;

    /// <summary>Only the client knows whether it has sent a COMMIT whose response was lost.</summary>
    private static readonly Failure _ended = new(
        FailureCode.TransactionLost,
        "The transaction has ended: it has failed or timed out, its node has stopped, or a response was lost. It was rolled back, unless "
            + "an earlier COMMIT got no response. This statement was not executed; send ROLLBACK, and run the transaction again."
    );

    private readonly Dictionary<int, string> _stored = [];
    private Transaction? _transaction;

    // Whether a savepoint has begun the transaction, so that releasing it commits.
    private bool _isSavepointOutermost;

    // Why the client's transaction is lost. Statements fail until the client ends it, so that they do not run outside of it.
    private Failure? _aborted = baton.Transaction is BatonTransaction.Open or BatonTransaction.Lost ? _ended : null;
    private bool _isLossReported = baton.Transaction == BatonTransaction.Lost;

    // Whether ROLLBACK succeeds without a transaction. Clients send it after a failed COMMIT, and on a new stream after a network error.
    private bool _mayRollBack = baton.Transaction == BatonTransaction.MayRollBack;
    private LogIndex _seen = baton.Index;
    private long? _asOf = baton.AsOf;
    private SessionCounters _counters = baton.Counters;

    // The error for a commit if the last statement has changed a setting in vain.
    private Failure? _unusedSetting;
    private bool _isWithoutForeignKeys;
    private readonly SessionSettings _settings = new(baton.Settings);

    public Guid Id { get; } = Guid.NewGuid();

    public DatabaseName Database { get; } = database;

    public StoredToken? Token { get; } = token;

    /// <summary>The number of responses so far. Only the baton with this number continues its transaction.</summary>
    public int Sequence { get; set; }

    /// <summary>When it was last used, in <see cref="Environment.TickCount64"/>.</summary>
    public long UsedAtMs { get; set; } = Environment.TickCount64;

    /// <summary>Whether the client has no open transaction.</summary>
    public bool IsAutocommit => _transaction is null && _aborted is null;

    /// <summary>Whether a transaction is open and has not been lost. Only these count towards the node's limit of transactions.</summary>
    public bool HasLiveTransaction => _transaction is { IsOver: false };

    /// <summary>
    /// Set if another node may have executed the current request. Then no statement is executed, and all but ROLLBACK fail with this.
    /// </summary>
    public Failure? Doubt { get; init; }

    /// <summary>The creation of its database. Like a SQLite connection, it never changes to a later database with the same name.</summary>
    private long? AsOf => _asOf ??= node.Authority.CreationOf(Database.Value);

    /// <summary>Ends a request, and returns the next baton. The store keeps the stream if the baton is not sufficient.</summary>
    public Baton Suspend()
    {
        var isKept = _transaction is not null || _stored.Count > 0;
        var transaction =
            _aborted is not null && _isLossReported ? BatonTransaction.Lost
            : !IsAutocommit ? BatonTransaction.Open
            : _mayRollBack ? BatonTransaction.MayRollBack
            : BatonTransaction.None;
        var next = new Baton(
            transaction,
            _settings.Bits,
            LogIndex.Max(_seen, node.AcknowledgedOf(Database.Value)),
            Doubt is null ? _counters : SessionCounters.Unknown,
            isKept ? new(node.Id, Id, ++Sequence) : null
        )
        {
            AsOf = AsOf,
        };
        if (isKept)
        {
            store.Keep(this);
        }

        return next;
    }

    /// <summary>Ends the transaction. The stream can be used again.</summary>
    public void Reset()
    {
        _transaction?.Dispose();
        _transaction = null;
        _isSavepointOutermost = false;
        _aborted = null;
        _unusedSetting = null;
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
        if (Doubt is not null)
        {
            // Otherwise the node would keep the stream, and with it the doubt.
            return HranaFailure.Of(Doubt);
        }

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

    /// <summary>Returns a stored text; null if it is gone together with the transaction (<see cref="MissingText"/>).</summary>
    /// <exception cref="HranaException">The id is unknown.</exception>
    public string? FindSql(int id) =>
        _stored.TryGetValue(id, out var sql) || _aborted is not null || Doubt is not null
            ? sql
            : throw new HranaException(
                $"Unknown sql_id {id}. Stored texts are lost if their node stops, or after 30 minutes without a request; store it again."
            );

    /// <summary>The error for a statement whose stored text is gone.</summary>
    public HranaFailure MissingText => HranaFailure.Of(Doubt ?? _ended);

    /// <summary>Executes a statement.</summary>
    public async Task<HranaOutcome> ExecuteAsync(HranaStatement statement, HranaRequest request)
    {
        if (statement.Fault is { } fault)
        {
            return request.Keep(fault);
        }

        var sql = statement.Statement.Sql;
        var (result, failure) = await RunAsync(statement.Statement with { Counters = _counters }, request).ConfigureAwait(false);
        _counters = result?.Counters ?? failure?.Counters ?? _counters;
        if (failure is null)
        {
            return new HranaOutcome(result, null);
        }

        if (failure.Code == FailureCode.Unauthorized)
        {
            // Clients recognize the end of their token only by the status of the whole request.
            const string Earlier = "This applies to the current statement; earlier ones of the request may have been committed.";
            throw new RequestRejectedException(failure with { Detail = $"{failure.Detail} {Earlier}" });
        }

        if (failure.Code == FailureCode.NotMaster)
        {
            // The leader does not know how the client reaches the master.
            failure = new SchemaGate(node).Refusal(IsAutocommit ? null : "roll back, and begin the transaction there");
        }

        return request.Keep(HranaFailure.Of(failure, sql));
    }

    /// <summary>Executes the steps of a batch whose conditions are true.</summary>
    public async Task<IReadOnlyList<HranaOutcome>> ExecuteAsync(IReadOnlyList<HranaStep> steps, HranaRequest request)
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
                outcomes.AddRange(all);
                continue;
            }

            var next = request with { IsLast = request.IsLast && outcomes.Count == steps.Count - 1 };
            outcomes.Add(holds ? await ExecuteAsync(step.Statement, next).ConfigureAwait(false) : default);
        }

        return outcomes;
    }

    /// <summary>Executes the statements of a text up to the first that fails.</summary>
    public async Task<HranaFailure?> ExecuteSequenceAsync(string sql, HranaRequest request)
    {
        // One at a time, because a text can have millions of statements.
        using var statements = StatementSplitter.Split(sql).GetEnumerator();
        for (var hasNext = statements.MoveNext(); hasNext; )
        {
            var statement = new HranaStatement(new(statements.Current.Text, StatementParameters.None), false);
            hasNext = statements.MoveNext();
            var isLast = request.IsLast && !hasNext;
            if ((await ExecuteAsync(statement, request with { IsLast = isLast }).ConfigureAwait(false)).Failure is { } failure)
            {
                return failure;
            }
        }

        return null;
    }

    /// <summary>Returns the parameters and columns of a statement without executing it.</summary>
    public async Task<ReadOutcome> DescribeAsync(string sql, HranaRequest request)
    {
        var control = TransactionControl.Parse(sql);
        if (control is not null || TransactionSettings.IsChange(Pragma.Parse(sql)))
        {
            return new ReadOutcome.Described(new([], [], IsExplain: false, IsReadOnly: control?.Mode != TransactionMode.Immediate));
        }

        NoticeLoss();
        if (_aborted is not null)
        {
            return new ReadOutcome.Failed(ReportLoss()!);
        }

        if (await CatchUpAsync(request).ConfigureAwait(false) is { } behind)
        {
            return new ReadOutcome.Failed(behind);
        }

        var asOf = AsOf;
        var described = await (
            _transaction is null
                ? node.Reads.DescribeAsync(Database.Value, sql, new(node.RequestTimeout) { Memory = request.Memory }, request.Cancellation)
                : _transaction.DescribeAsync(new(sql, StatementParameters.None), node.RequestTimeout, request.Memory, request.Cancellation)
        ).ConfigureAwait(false);
        return node.Authority.Check(request.Access.Caller, Database.Value, asOf) is { } refusal
            ? new ReadOutcome.Failed(refusal)
            : described;
    }

    /// <summary>
    /// Executes a complete transaction as a single write, which needs no turn. Returns null if it failed without any effect. Then executing
    /// it step by step shows where.
    /// </summary>
    private async Task<IReadOnlyList<HranaOutcome>?> ExecuteWholeAsync(BatchTransaction whole, HranaRequest request)
    {
        if (request.Access.Role < TokenRole.Write || Doubt is not null)
        {
            return null;
        }

        var preamble = Preamble;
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
                    request.Keep(HranaFailure.Of(failure)),
                    .. Enumerable.Repeat(default(HranaOutcome), whole.Statements.Count + 1 + (whole.HasRollback ? 1 : 0)),
                ];
            default:
                return null;
        }
    }

    private async Task<(StatementResult? Result, Failure? Failure)> RunAsync(Statement statement, HranaRequest request)
    {
        var control = TransactionControl.Parse(statement.Sql);
        NoticeLoss();
        if (_aborted is not null)
        {
            switch (control?.Verb)
            {
                case TransactionVerb.Rollback:
                    _aborted = null;
                    return Nothing;
                case TransactionVerb.Commit:
                    var loss = ReportLoss();
                    (_aborted, _mayRollBack) = (null, true);
                    return (null, loss);
                case TransactionVerb.Begin when _isLossReported && Doubt is null:
                    // The client's ROLLBACK may have failed while its node was down.
                    break;
                default:
                    return (null, ReportLoss());
            }
        }

        if ((Doubt ?? await CatchUpAsync(request).ConfigureAwait(false)) is { } refused)
        {
            return (null, refused);
        }

        switch (control)
        {
            case { Verb: TransactionVerb.Begin, Mode: var mode }:
                return _transaction is null
                    ? await BeginAsync(mode, request).ConfigureAwait(false)
                    : (null, SqliteErrors.Rejected("cannot start a transaction within a transaction"));
            case { Verb: TransactionVerb.Commit }:
                return _transaction is null
                    ? (null, SqliteErrors.Rejected("cannot commit - no transaction is active"))
                    : await CommitAsync(request).ConfigureAwait(false);
            case { Verb: TransactionVerb.Rollback }:
                if (_transaction is null && !_mayRollBack)
                {
                    return (null, SqliteErrors.Rejected("cannot rollback - no transaction is active"));
                }

                _mayRollBack = false;
                Reset();
                return Nothing;
            case { Verb: TransactionVerb.Savepoint } when _transaction is null:
                // In SQLite, an outermost savepoint is a transaction, and releasing it commits.
                if ((await BeginAsync(TransactionMode.Deferred, request).ConfigureAwait(false)).Failure is { } refusal)
                {
                    return (null, refusal);
                }

                _isSavepointOutermost = true;
                break;
            case not null when _transaction is null:
                return (null, SqliteErrors.Rejected($"no such savepoint: {control.Name}"));
            case { Verb: TransactionVerb.Release } when _isSavepointOutermost && _transaction!.DepthOfSavepoint(control.Name) == 0:
                // It is not released first, because all savepoints must stay if a deferred foreign key makes the commit fail.
                return await CommitAsync(request).ConfigureAwait(false);
            case null when Pragma.Parse(statement.Sql) is { } pragma && PragmaRules.UseOf(pragma.Name) == PragmaUse.Transaction:
                if (_transaction is null || pragma.Argument is null || pragma is { Name: Pragma.ForeignKeys, IsOn: true })
                {
                    return RunPragma(pragma, request);
                }

                // At the end of the transaction it is known whether a statement followed.
                _unusedSetting = TransactionSettings.FindUnused([statement]) is null ? null : PragmaRules.SettingOutsideTransaction(pragma);
                _isWithoutForeignKeys |= pragma.Name == Pragma.ForeignKeys;
                break;
            default:
                _unusedSetting = null;
                break;
        }

        if (_transaction is null)
        {
            return await RunAloneAsync(statement, request).ConfigureAwait(false);
        }

        var outcome = await _transaction
            .RunAsync(statement, node.RequestTimeout, request.Memory, request.Cancellation)
            .ConfigureAwait(false);
        if (outcome.IsOver)
        {
            Reset();

            // If SQLite itself rolled back the transaction (ON CONFLICT ROLLBACK), the client is in autocommit mode, as with SQLite.
            _aborted = outcome.Failure!.Code == FailureCode.Constraint ? null : outcome.Failure;
            _isLossReported = true;
        }

        return (outcome.Result, outcome.Failure);
    }

    /// <summary>Takes note if the transaction has ended between two requests.</summary>
    private void NoticeLoss()
    {
        if (_transaction?.Loss is { } loss)
        {
            Reset();
            (_aborted, _isLossReported) = (loss, false);
        }
    }

    /// <summary>Returns the error for a statement of the lost transaction.</summary>
    private Failure? ReportLoss()
    {
        _isLossReported = true;
        return Doubt ?? _aborted;
    }

    /// <summary>Waits until this node has all that the stream has seen on other nodes, such as its own writes.</summary>
    /// <returns>Null, or why that is not possible.</returns>
    private async ValueTask<Failure?> CatchUpAsync(HranaRequest request)
    {
        if (_seen <= node.AcknowledgedOf(Database.Value))
        {
            return null;
        }

        // Waiting for the index itself would never end in a cluster that was restored to an earlier one.
        var failure = await node
            .Barrier.WaitAsync(Database.Value, new(IsStrong: true), node.Time.DeadlineAfter(node.RequestTimeout), request.Cancellation)
            .ConfigureAwait(false);
        if (failure is null)
        {
            _seen = LogIndex.Zero;
        }

        return failure?.Code is FailureCode.NoQuorum or FailureCode.Timeout
            ? failure with
            {
                Detail =
                    $"This connection has seen newer data than node {node.Id} has, and the node did not catch up in time. "
                    + "Nothing was done; try again, or use another node.",
            }
            : failure;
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
                AsOf = AsOf,
                WithoutForeignKeys = _settings.WithoutForeignKeys,
            },
            out var failure
        );
        failure ??= await transaction!.BeginAsync(node.RequestTimeout, request.Cancellation).ConfigureAwait(false);
        if (failure is not null)
        {
            return (null, failure);
        }

        (_transaction, _aborted, _mayRollBack) = (transaction, null, false);
        _isWithoutForeignKeys = _settings.WithoutForeignKeys;
        foreach (var setting in Preamble)
        {
            var outcome = await transaction!
                .RunAsync(setting, node.RequestTimeout, request.Memory, request.Cancellation)
                .ConfigureAwait(false);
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
        if (_unusedSetting is { } unused)
        {
            Reset();
            _mayRollBack = true;
            return (null, unused);
        }

        _ = request.Access.BeginChange();
        var result = await _transaction!.CommitAsync(node.RequestTimeout, request.Cancellation).ConfigureAwait(false);
        if (
            _transaction.Options.MayRenumberRows
            && result is WriteResult.Done done
            && StatementResult.CountersAfter(done.Results) is { } final
        )
        {
            _counters = _counters with { LastInsertRowid = final.LastInsertRowid };
        }

        if (_transaction.IsOver)
        {
            Reset();
            _mayRollBack = result is WriteResult.NotDone;
        }

        return result is WriteResult.NotDone { Failure: var failure } ? (null, failure) : Nothing;
    }

    /// <summary>Executes a statement outside of a transaction.</summary>
    private async Task<(StatementResult? Result, Failure? Failure)> RunAloneAsync(Statement statement, HranaRequest request)
    {
        var limits = new ReadLimits(node.RequestTimeout)
        {
            RowsMax = long.MaxValue,
            Memory = request.Memory,
            Caller = request.Access.Caller,
            AsOf = AsOf,
        };
        switch (await node.Reads.QueryAsync(Database.Value, statement, default, limits, request.Cancellation).ConfigureAwait(false))
        {
            case QueryResult.Done { Rows: var rows }:
                if (node.RecordsReads)
                {
                    node.RecordRead(request.Client, request.Access.TokenName, Database.Value, statement.Sql);
                }

                return (new(0, 0, rows), null);
            case QueryResult.NotDone { Failure: { Code: not (FailureCode.SqlError or FailureCode.NoSuchDatabase) } failure }:
                return (null, failure);
            case QueryResult.NotDone { Failure: var failure }
                when BatchTransaction.LooksLikeRead(statement.Sql) && !WriteSyntax.IsWrite(statement.Sql):
                return (null, failure);
        }

        // The statement is a write, or it fails on this node's content but may succeed on the leader's newer one.
        if (request.Access.Role < TokenRole.Write)
        {
            return (null, TokenRoles.Refusal("Writing", TokenRole.Write, request.Access.Role));
        }

        var preamble = Preamble;
        var write = NewWrite(request) with { Statements = [.. preamble, statement], IsTransaction = preamble.Count > 0 };
        _settings.Used();
        return await WriteAsync(write, request).ConfigureAwait(false) switch
        {
            WriteResult.Done { Results: var results } => (results[^1], null),
            WriteResult.NotDone { Failure: var failure } => (null, failure),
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

    private IReadOnlyList<Statement> Preamble => [.. _settings.Preamble.Select(sql => new Statement(sql, StatementParameters.None))];

    private WriteCommand NewWrite(HranaRequest request) =>
        new()
        {
            Database = Database.Value,
            Caller = request.Access.BeginChange(),
            AsOf = AsOf,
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

    private static (StatementResult? Result, Failure? Failure) Nothing => (new(0, 0, null), null);
}
