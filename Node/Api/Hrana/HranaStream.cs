using DistDb.Data.Core;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Api.Sessions;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Database.Reads;
using DistDb.Node.Database.Writes;
using DistDb.Node.Engine.Statements;
using DistDb.Node.Raft;
using DistDb.Node.Requests.Reads;
using DistDb.Node.Requests.Transactions;

namespace DistDb.Node.Api.Hrana;

/// <summary>
/// A client's stream, which performs the steps of a <see cref="SqlSession"/>. While it has a transaction or stored texts, it belongs to one
/// node, and only one request uses it at a time. Otherwise each request creates it from its <see cref="Baton"/>.
/// </summary>
internal sealed class HranaStream : IDisposable
{
    /// <summary>Only the client knows whether it has sent a COMMIT whose response was lost.</summary>
    private static readonly Failure _ended = new(
        FailureCode.TransactionLost,
        "The transaction has ended: it has failed or timed out, its node has stopped, or a response was lost. It was rolled back, unless "
            + "an earlier COMMIT got no response. This statement was not executed; send ROLLBACK, and run the transaction again."
    );

    private static readonly HranaFailure _abandoned = new(
        "bad_request",
        "This request begins a transaction, but closes its connection without COMMIT or ROLLBACK, so later calls would run outside of the "
            + "transaction. It was rolled back. Use the client's transaction() or batch(), or send the whole transaction in one request."
    );

    private readonly HranaBackend _backend;
    private readonly StreamStore _store;
    private readonly SqlSession _session;
    private readonly StreamDatabase _database;
    private readonly StreamKeys _keys;
    private Transaction? _transaction;

    // Whether the last transaction has begun in the current request.
    private bool _hasJustBegun;

    // Why the client's transaction was lost, if it was.
    private Failure _loss = _ended;

    private LogIndex _seen;
    private SessionCounters _counters;
    private long _totalChanges;

    /// <param name="baton">The state to continue from. A transaction that was open there is lost.</param>
    public HranaStream(HranaBackend backend, StreamStore store, DatabaseName database, StoredToken? token, Baton baton)
    {
        (_backend, _store, Database, Token) = (backend, store, database, token);
        (_seen, _counters, _totalChanges) = (baton.Index, baton.Counters, baton.TotalChanges);
        _session = new(baton.Settings, baton.Transaction) { CommitEndsLoss = true, KeepsContext = true };
        _database = new(backend, database, _session, baton.AsOf);
        Texts = new(store.StoredChars, token?.Share, baton.StoresBoundary);
        _keys = new(_database, _session, Texts);
    }

    public Guid Id { get; } = Guid.NewGuid();

    public DatabaseName Database { get; }

    public StoredToken? Token { get; }

    public StoredTexts Texts { get; }

    /// <summary>The number of responses so far. Only the baton with this number continues its transaction.</summary>
    public int Sequence { get; set; }

    /// <summary>When it was last used, in <see cref="Environment.TickCount64"/>.</summary>
    public long UsedAtMs { get; set; } = Environment.TickCount64;

    /// <summary>Whether the client has no open transaction.</summary>
    public bool IsAutocommit => _session.IsAutocommit;

    /// <summary>Whether a transaction is open and has not been lost. Only these count towards the node's limit of transactions.</summary>
    public bool HasLiveTransaction => _transaction is { IsOver: false };

    /// <summary>
    /// Set if another node may have executed the current request. Then no statement is executed, and all but ROLLBACK fail with this.
    /// </summary>
    public Failure? UnknownOutcome { get; set; }

    /// <summary>Whether another attempt of the current request may have committed the transaction that is lost here.</summary>
    public bool MayBeCommitted => UnknownOutcome is not null || (_session.IsLost && ReferenceEquals(_loss, StreamKeys.CommittedEarlier));

    /// <summary>Makes the errors of a request final; see <see cref="StreamKeys"/>. Call it after the last statement.</summary>
    /// <exception cref="RequestRejectedException">That is not possible now.</exception>
    public Task SettleAsync(HranaRequest request)
    {
        if (_keys.IsTombstoneDue && _transaction is { Options.Mode: not TransactionMode.ReadOnly })
        {
            // Its end was skipped after an error. It may have the write lock, for which the tombstone would wait.
            Lose(_ended, isReported: true);
        }

        return _keys.EndAsync(request);
    }

    /// <summary>
    /// The error if the stream ends now, and with it a transaction that has begun in the same request; otherwise null. libSQL's clients
    /// open a new stream for each call, so after <c>execute("BEGIN")</c>, their users would believe that later calls can be rolled back.
    /// </summary>
    /// <param name="outcomes">Those of the last batch, or null. An error in them already explains the unfinished transaction.</param>
    public HranaFailure? FindAbandonedTransaction(HranaRequest request, IReadOnlyList<HranaOutcome>? outcomes = null)
    {
        var isAbandoned = request.EndsStream && _hasJustBegun && !IsAutocommit;
        return isAbandoned && outcomes?.Any(outcome => outcome.Failure is not null) != true ? _abandoned : null;
    }

    /// <summary>Ends a request, and returns the next baton. The store keeps the stream if the baton is not sufficient.</summary>
    public Baton Suspend()
    {
        Texts.EndRequest();
        _hasJustBegun = false;
        var isKept = _transaction is not null || !Texts.IsEmpty;
        var next = new Baton(
            _session.State,
            _session.Settings,
            LogIndex.Max(_seen, _backend.AcknowledgedOf(Database.Value)),
            UnknownOutcome is null ? _counters : SessionCounters.Unknown,
            isKept ? new(_backend.Self, Id, ++Sequence) : null
        )
        {
            AsOf = _database.AsOf,
            TotalChanges = _totalChanges,
            StoresBoundary = Texts.HasBoundary || (isKept && _session.HasBegunWithSavepoint),
        };
        if (isKept)
        {
            _store.Keep(this);
        }

        return next;
    }

    /// <summary>Ends the transaction. The stream can be used again.</summary>
    public void Reset()
    {
        DropTransaction();
        if (!_session.IsAutocommit)
        {
            _session.Ended();
        }
    }

    public void Dispose()
    {
        Reset();
        Texts.Clear();
    }

    /// <summary>Stores a text, unless the outcome is unknown. The node would then keep the stream, and with it that outcome.</summary>
    public HranaFailure? StoreSql(int id, string sql, bool mayCommitElsewhere = false) =>
        UnknownOutcome is null ? Texts.Store(id, sql, mayCommitElsewhere) : HranaFailure.Of(UnknownOutcome);

    /// <summary>Returns a stored text; null if it is gone together with the transaction (<see cref="ReportMissingText"/>).</summary>
    /// <exception cref="HranaException">The id is unknown.</exception>
    /// <exception cref="RequestRejectedException">The text is gone, and another attempt may have committed it.</exception>
    public string? FindSql(int id)
    {
        var sql = Texts.Find(id);
        if (sql is not null || UnknownOutcome is not null)
        {
            return sql;
        }

        Texts.NoteMissing(_keys.IsInLostBatonTransaction);
        return _session.IsLost
            ? null
            : throw new HranaException(
                $"Unknown sql_id {id}. Stored texts are lost if their node stops, or after 30 minutes without a request; store it again."
            );
    }

    /// <summary>Fails a statement whose stored text is gone, and returns its error.</summary>
    public HranaFailure ReportMissingText(HranaRequest request)
    {
        var failure = UnknownOutcome ?? _loss;
        _keys.NoteUnused(key: null, failure, request);
        return request.Keep(HranaFailure.Of(failure));
    }

    /// <summary>
    /// Finds out whether an earlier attempt of a request has committed the transaction that its baton continues. That commit had the
    /// request's key, and the cluster accepts a key for only one write. So if a write with this key succeeds now, the commit never will.
    /// </summary>
    public async Task FindEarlierCommitAsync(HranaRequest request)
    {
        if (!request.MayCommitElsewhere)
        {
            return;
        }

        var result = await _database.WriteTombstoneAsync(request.Key!, request);
        if (result is WriteResult.NotDone { Failure: var failure })
        {
            var isCommitted = failure.Code == FailureCode.IdReused;
            if (isCommitted && await CatchUpAsync(request with { Consistency = default }, isStrong: true) is null)
            {
                (_loss, _counters) = (StreamKeys.CommittedEarlier, SessionCounters.Unknown);
                return;
            }

            UnknownOutcome = isCommitted
                ? StreamKeys.CommittedEarlier
                : new(
                    FailureCode.OutcomeUnknown,
                    "The transaction has ended, and this node cannot find out whether an earlier attempt has committed it. Check before "
                        + "you run it again."
                );
        }
    }

    /// <summary>Executes a statement.</summary>
    /// <exception cref="HranaException">The request has a key, but cannot be repeated safely.</exception>
    public async Task<HranaOutcome> ExecuteAsync(HranaStatement statement, HranaRequest request)
    {
        if (statement.IsTextMissing)
        {
            return ReportMissingText(request);
        }

        if (statement.Fault is { } fault)
        {
            return request.Keep(fault);
        }

        var sql = statement.Statement.Sql;
        var (shape, transaction) = (new StatementShape(sql), _transaction);
        Texts.RequireAllAfter(shape, request);
        var (key, isEnd) = _keys.Expect(shape, request);
        var counters = _counters.For(shape, _totalChanges);
        var (result, failure) = await RunAsync(statement.Statement with { Counters = counters }, shape, request);
        _counters = result?.Counters ?? failure?.Counters ?? _counters;
        if (failure is null)
        {
            _totalChanges += result!.RowsAffected + result.IndirectRows;
            return new HranaOutcome(result, null);
        }

        if (request.Key is not null && MovesBoundary(failure, shape, transaction))
        {
            Lose(failure, isReported: true);
            if (transaction is null)
            {
                _keys.NoteBegin(shape.Control!.Mode, request);
            }
        }

        _keys.NoteFailure(key, isEnd, failure, request);
        if (failure.Code == FailureCode.Unauthorized)
        {
            // Clients recognize the end of their token only by the status of the whole request. Clients/JavaScript looks for this text.
            const string Earlier = "This applies to the current statement; earlier ones of the request may have been committed.";
            throw new RequestRejectedException(failure with { Detail = $"{failure.Detail} {Earlier}" });
        }

        if (failure.Code == FailureCode.NotMaster)
        {
            // The leader does not know how the client reaches the master.
            failure = _backend.Schema.Refusal(IsAutocommit ? null : "roll back, and begin the transaction there");
        }

        return request.Keep(HranaFailure.Of(failure, sql));
    }

    /// <summary>Executes the steps of a batch whose conditions are true.</summary>
    /// <inheritdoc cref="ExecuteAsync(HranaStatement, HranaRequest)" path="/exception"/>
    public async Task<IReadOnlyList<HranaOutcome>> ExecuteAsync(IReadOnlyList<HranaStep> steps, HranaRequest request)
    {
        RepeatableBatch.Require(steps, request);
        var (outcomes, isOpen) = (new List<HranaOutcome>(), _keys.IsOpenInAllAttempts);
        while (outcomes.Count < steps.Count)
        {
            var step = steps[outcomes.Count];
            var holds = step.Condition?.Holds(outcomes, IsAutocommit) ?? true;
            if (
                holds
                && BatchTransaction.Find(steps, outcomes.Count, _session) is { } whole
                && await ExecuteWholeAsync(whole, request.At(outcomes.Count)) is { } all
            )
            {
                outcomes.AddRange(all);
                continue;
            }

            var next = request.At(outcomes.Count) with { HasMore = outcomes.Count < steps.Count - 1 };
            if (holds)
            {
                outcomes.Add(await ExecuteAsync(step.Statement, next));
                isOpen = _keys.IsOpenInAllAttempts;
            }
            else
            {
                outcomes.Add(default);
                _keys.Skip(step.Shape, next, ref isOpen);
            }
        }

        return outcomes;
    }

    /// <summary>Executes the statements of a text up to the first that fails.</summary>
    /// <inheritdoc cref="ExecuteAsync(HranaStatement, HranaRequest)" path="/exception"/>
    public async Task<HranaFailure?> ExecuteSequenceAsync(string sql, HranaRequest request)
    {
        RepeatableBatch.Require(sql, request);

        // One at a time, because a text can have millions of statements.
        using var statements = StatementSplitter.Split(sql).GetEnumerator();
        for (var (i, hasNext) = (0, statements.MoveNext()); hasNext; i++)
        {
            var statement = new HranaStatement(new(statements.Current.Text, StatementParameters.None), false);
            hasNext = statements.MoveNext();
            if ((await ExecuteAsync(statement, request.At(i) with { HasMore = hasNext })).Failure is { } failure)
            {
                if (hasNext && request.Key is not null)
                {
                    _keys.SkipRest(
                        new(statement.Statement.Sql),
                        StatementSplitter.Split(sql).Select(s => s.Text).Index().Skip(i + 1),
                        request
                    );
                }

                return failure;
            }
        }

        return null;
    }

    /// <summary>Returns the parameters and columns of a statement without executing it.</summary>
    public async Task<ReadOutcome> DescribeAsync(string sql, HranaRequest request)
    {
        if (new StatementShape(sql) is { IsOfSession: true, Pragma: null or { Argument: not null }, Control: var control })
        {
            return new ReadOutcome.Described(new([], [], IsExplain: false, IsReadOnly: control?.Mode != TransactionMode.Immediate));
        }

        NoticeLoss();
        if (_session.IsLost)
        {
            _session.Lose(isReported: true);
            return new ReadOutcome.Failed(UnknownOutcome ?? _loss);
        }

        if (await CatchUpAsync(request, isStrong: IsAutocommit && request.Consistency.IsStrong) is { } behind)
        {
            return new ReadOutcome.Failed(behind);
        }

        var asOf = _database.AsOf;
        var described = await (
            _transaction is null
                ? _backend.DescribeAsync(Database.Value, sql, request)
                : _transaction.DescribeAsync(new(sql, StatementParameters.None), _backend.Timeout, request.Memory, request.Cancellation)
        );
        return _backend.Authority.Check(request.Access.Caller, Database.Value, asOf) is { } refusal
            ? new ReadOutcome.Failed(refusal)
            : described;
    }

    /// <summary>
    /// Whether an error makes a transaction begin or end elsewhere than the client's statements say: BEGIN has failed, OR ROLLBACK has
    /// ended it, or a deferred foreign key has kept it open. A request with a key loses its transaction then. In another attempt, the same
    /// statement may succeed, so the next ones would be committed twice: once in the transaction, and once under their own keys.
    /// </summary>
    /// <param name="transaction">The transaction before the statement, or null.</param>
    private bool MovesBoundary(Failure failure, StatementShape statement, Transaction? transaction) =>
        transaction is null
            ? IsAutocommit && statement.Control?.Verb is TransactionVerb.Begin or TransactionVerb.Savepoint
            : failure.Code == FailureCode.Constraint && (transaction.IsOver || statement.Control is not null);

    /// <summary>Sends a whole transaction as one write; see <see cref="SqlSession.FindWholeTransaction"/>.</summary>
    /// <returns>Null if it has failed without any effect.</returns>
    private async Task<IReadOnlyList<HranaOutcome>?> ExecuteWholeAsync(BatchTransaction whole, HranaRequest request)
    {
        if (request.Access.Role < TokenRole.Write || UnknownOutcome is not null)
        {
            return null;
        }

        var (preamble, counters) = (Preamble, _counters with { TotalChanges = null });
        var write = _database.NewWrite(request) with
        {
            Statements = [.. preamble, .. whole.Statements.Select((s, i) => s.Statement with { Counters = i == 0 ? counters : null })],
            IsTransaction = true,
        };
        switch (await WriteAsync(write, request))
        {
            case WriteResult.Done { Results: var results }:
                _session.Ended();
                _totalChanges += results.Sum(result => result.RowsAffected + result.IndirectRows);
                var nothing = new HranaOutcome(new(0, 0, null), null);
                return
                [
                    nothing,
                    .. results.Skip(preamble.Count).Select(r => new HranaOutcome(r, null)),
                    nothing,
                    .. whole.HasRollback ? [default] : Array.Empty<HranaOutcome>(),
                ];
            case WriteResult.NotDone { Failure: { Code: var code } failure }
                when ErrorKind.Of(code).MayResend || code is FailureCode.IdReused or FailureCode.Moving or FailureCode.Moved:
                // No statement is at fault, so there is none to find step by step, and the write may even be committed.
                _keys.NoteUnused(request.StatementKey, failure, request);
                _session.Ended(isFailedCommit: true);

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

    private async Task<(StatementResult? Result, Failure? Failure)> RunAsync(
        Statement statement,
        StatementShape shape,
        HranaRequest request
    )
    {
        // A ROLLBACK needs the transaction even after it has ended, to find out whether the rows that it has seen were committed.
        if (shape.Control?.Verb != TransactionVerb.Rollback)
        {
            NoticeLoss();
        }

        if (!_session.IsLost && await FindRefusalAsync(shape, request) is { } refusal)
        {
            return (null, refusal);
        }

        if (
            _session.IsLost
            && UnknownOutcome is null
            && ReferenceEquals(_loss, StreamKeys.CommittedEarlier)
            && shape.Control?.Verb == TransactionVerb.Commit
        )
        {
            _session.Ended();
            return Nothing;
        }

        switch (_session.Next(shape))
        {
            case SessionStep.Answer { Row: var (column, value) }:
                SqlValue[] row = [SqlValue.From(value)];
                return (new(0, 0, new([column], ["INTEGER"], [row]) { Declared = [null] }), null);
            case SessionStep.Answer:
                return request.HasMore || FindUnusedSetting(request) is not { } unused ? Nothing : (null, unused);
            case SessionStep.Refuse(var message, var code):
                return (null, new(code == SqliteErrors.ReadOnly ? FailureCode.Forbidden : FailureCode.SqlError, message, code));
            case SessionStep.ReportLoss:
                return (null, UnknownOutcome ?? _loss);
            case SessionStep.Begin begin:
                return await BeginAsync(begin, shape, request);
            case SessionStep.Commit:
                return await CommitAsync(request);
            case SessionStep.RollBack:
                _keys.NoteEndWithoutWrites(request);
                DropTransaction();
                _session.Ended();
                return Nothing;
            case SessionStep.Send when _session.IsAutocommit:
                var alone = await RunAloneAsync(statement, shape, request);
                _session.Executed(shape);
                return alone;
            default:
                return await RunInTransactionAsync(statement, shape, request);
        }
    }

    /// <summary>
    /// The error if the stream ends after a setting that no statement has used. libSQL's clients open a new stream for each call, so their
    /// users would believe that a later call runs with this setting.
    /// </summary>
    private Failure? FindUnusedSetting(HranaRequest request) =>
        request.EndsStream && _session.UnusedSetting is { } unused ? PragmaRules.SettingOutsideTransaction(unused) : null;

    private async Task<(StatementResult? Result, Failure? Failure)> RunInTransactionAsync(
        Statement statement,
        StatementShape shape,
        HranaRequest request
    )
    {
        if (!shape.IsRead)
        {
            foreach (var earlier in Preamble)
            {
                if ((await SendAsync(earlier, request)).Failure is { } refusal)
                {
                    return (null, refusal);
                }
            }

            _session.PreambleSent();
        }

        var outcome = await SendAsync(statement, request);
        if (outcome.Failure is null)
        {
            _session.Executed(shape);
        }

        return (outcome.Result, outcome.Failure);
    }

    private async Task<StepOutcome> SendAsync(Statement statement, HranaRequest request)
    {
        var outcome = await _transaction!.RunAsync(statement, _backend.Timeout, request.Memory, request.Cancellation);
        if (outcome is { IsOver: true, Failure.Code: FailureCode.Constraint })
        {
            // SQLite itself has rolled back the transaction (ON CONFLICT ROLLBACK), so the client is in autocommit mode.
            Reset();
        }
        else if (outcome.IsOver)
        {
            Lose(outcome.Failure!, isReported: true);
        }

        return outcome;
    }

    /// <summary>Takes note if the transaction has ended between two requests.</summary>
    private void NoticeLoss()
    {
        if (_transaction?.Loss is { } loss)
        {
            Lose(loss, isReported: false);
        }
    }

    private void Lose(Failure loss, bool isReported)
    {
        DropTransaction();
        _loss = loss;
        _keys.NoteLoss();
        _session.Lose(isReported);
    }

    private void DropTransaction()
    {
        _transaction?.Dispose();
        _transaction = null;
    }

    /// <summary>Why this node cannot execute a statement of the stream now; or null.</summary>
    private async ValueTask<Failure?> FindRefusalAsync(StatementShape statement, HranaRequest request)
    {
        // These clients open a new stream for each call, and a load balancer sends it to any node. So a baton cannot make them read their
        // own writes. Writes need no wait, because they run on the leader. Immediate transactions catch up when they get the lock.
        var readsHere = statement.Control is { } control
            ? control is { Verb: TransactionVerb.Begin or TransactionVerb.Savepoint, Mode: not TransactionMode.Immediate }
            : statement is { IsOfSession: false, IsRead: true };
        var isStrong = readsHere && _transaction is null && request.Consistency.IsStrong;
        return UnknownOutcome ?? await CatchUpAsync(request, isStrong);
    }

    /// <summary>Waits until this node has all that the stream has seen on other nodes, such as its own writes.</summary>
    /// <param name="isStrong">Whether to wait also for the acknowledged writes of all other clients.</param>
    /// <returns>Null, or why that is not possible.</returns>
    private async ValueTask<Failure?> CatchUpAsync(HranaRequest request, bool isStrong)
    {
        var isBehind = _seen > _backend.AcknowledgedOf(Database.Value);
        if (!isBehind && !isStrong)
        {
            return null;
        }

        // Waiting for the index itself would never end in a cluster that was restored to an earlier one. That a stream sees its own
        // writes must not depend on clocks.
        var consistency = new ReadConsistency { MayUseLease = request.Consistency.MayUseLease && !isBehind };
        var failure = await _backend.CatchUpAsync(Database.Value, consistency, request);
        if (failure is null)
        {
            _seen = LogIndex.Zero;
        }

        return failure?.Code is FailureCode.NoQuorum or FailureCode.Timeout
            ? failure with
            {
                Detail =
                    isBehind
                        ? $"This connection has seen newer data than node {_backend.Self} has, and the node did not catch up in time. "
                            + "Nothing was done; try again, or use another node."
                    : request.HasLevels ? $"{failure.Detail} For local reads, end this client's URL with /db/{Database.Value}/local/"
                    : $"{failure.Detail} This address has no other level, so send such reads to /query.",
            }
            : failure;
    }

    private async Task<(StatementResult? Result, Failure? Failure)> BeginAsync(
        SessionStep.Begin begin,
        StatementShape shape,
        HranaRequest request
    )
    {
        if (!_keys.TryBegin(request))
        {
            return (null, UnknownOutcome ?? _loss);
        }

        // For other statements of a lost transaction, this node's state does not matter, so it was not checked yet.
        if (_session.IsLost && await FindRefusalAsync(shape, request) is { } refusal)
        {
            return (null, refusal);
        }

        _keys.NoteBegin(begin.Mode, request);
        if (request.Key is not null && begin.Mode != TransactionMode.ReadOnly && await _keys.WriteTombstonesAsync(request) is { } unsettled)
        {
            return (null, unsettled);
        }

        var (transaction, failure) = await _backend.Transactions.BeginAsync(
            new()
            {
                Database = Database.Value,
                Mode = begin.Mode,
                IsStrong = request.Consistency.IsStrong,
                MayUseLease = request.Consistency.MayUseLease,
                LocksAtFirstWrite = begin.Mode == TransactionMode.Deferred && !request.IsConcurrent,
                Client = request.Client,
                Token = request.Access.Token,
                RefusesLocalTime = request.Access.RefusesLocalTime,
                AsOf = _database.AsOf,
                WithoutForeignKeys = _session.Settings.HasFlag(SessionSettings.WithoutForeignKeys),
            },
            _backend.Timeout,
            isStatementNext: false,
            request.Cancellation
        );
        if (failure is not null)
        {
            return (null, failure);
        }

        (_transaction, _hasJustBegun) = (transaction, true);
        _session.Began(begin);
        return Nothing;
    }

    private async Task<(StatementResult? Result, Failure? Failure)> CommitAsync(HranaRequest request)
    {
        if (FindUnusedSetting(request) is { } unused)
        {
            DropTransaction();
            _session.Ended(isFailedCommit: true);
            return (null, unused);
        }

        (var result, _counters) = await TransactionService.CommitAsync(
            _transaction!,
            _keys.CommitKeyOf(request),
            _counters,
            request.Access,
            _backend.Timeout,
            request.Cancellation
        );
        if (_transaction!.IsOver)
        {
            DropTransaction();
            _session.Ended(isFailedCommit: result is WriteResult.NotDone);
        }

        return await _keys.NoteCommitAsync(result, request) is { } failure ? (null, failure) : Nothing;
    }

    /// <summary>Executes a statement outside of a transaction.</summary>
    private async Task<(StatementResult? Result, Failure? Failure)> RunAloneAsync(
        Statement statement,
        StatementShape shape,
        HranaRequest request
    )
    {
        switch (WriteSyntax.IsDefinition(shape) ? null : await _backend.QueryAsync(Database.Value, statement, _database.AsOf, request))
        {
            case QueryResult.Done { Rows: var rows }:
                return (new(0, 0, rows), null);
            case QueryResult.NotDone { Failure: { Code: not (FailureCode.SqlError or FailureCode.NoSuchDatabase) } failure }:
                return (null, failure);
            case QueryResult.NotDone { Failure: var failure } when shape.IsRead:
                return (null, failure);
        }

        // The statement is a write, or it fails on this node's content but may succeed on the leader's newer one.
        if (request.Access.Role < TokenRole.Write)
        {
            return (null, TokenRoles.Refusal("Writing", TokenRole.Write, request.Access.Role));
        }

        var preamble = Preamble;
        var write = _database.NewWrite(request) with { Statements = [.. preamble, statement], IsTransaction = preamble.Count > 0 };
        return await WriteAsync(write, request) switch
        {
            WriteResult.Done { Results: var results } => (results[^1], null),

            // After a tombstone, the statement cannot be committed. In a transaction, it most likely gets the same error as before.
            WriteResult.NotDone { Failure: var failure }
                when request.Key is not null
                    && (failure.Code == FailureCode.TooLarge || ReferenceEquals(failure, StreamKeys.FailedEarlier)) =>
                await _session.RunAsTransactionAsync(
                    () => RunAsync(statement, shape, request),
                    sql => RunAsync(new(sql, StatementParameters.None), new(sql), request),
                    outcome => outcome.Failure is not null
                ),
            WriteResult.NotDone { Failure: var failure } => (null, failure),
            var result => throw new System.Diagnostics.UnreachableException(result.GetType().Name),
        };
    }

    private async Task<WriteResult> WriteAsync(WriteCommand write, HranaRequest request)
    {
        if (request.Key is not null && await _keys.WriteTombstonesAsync(request) is { } unsettled)
        {
            return new WriteResult.NotDone(unsettled);
        }

        var result = await _backend.WriteAsync(write, request);
        _counters = result switch
        {
            WriteResult.Done { Results: var results } => StatementResult.CountersAfter(results) ?? _counters,
            WriteResult.NotDone { Failure.Code: FailureCode.OutcomeUnknown } => SessionCounters.Unknown,
            _ => _counters,
        };
        return result switch
        {
            // An earlier attempt has committed the same statements, but their results were forgotten, or it was an interactive transaction.
            WriteResult.Done { Results: var results } when results.Count < write.Statements.Count => new WriteResult.NotDone(
                StreamKeys.CommittedEarlier
            ),
            WriteResult.NotDone { Failure.Code: FailureCode.IdReused } => new WriteResult.NotDone(
                await _keys.ExplainUsedKeyAsync(write.IdempotencyKey!, request)
            ),
            _ => result,
        };
    }

    private IReadOnlyList<Statement> Preamble => [.. _session.Preamble.Select(sql => new Statement(sql, StatementParameters.None))];

    private static (StatementResult? Result, Failure? Failure) Nothing => (new(0, 0, null), null);
}
