using System.Diagnostics;
using DistDb.Data.Core;
using DistDb.Node.Cluster;
using DistDb.Node.Cluster.Monitoring;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Reads;
using DistDb.Node.Database.Writes;
using DistDb.Node.Engine;
using DistDb.Node.Engine.Statements;
using DistDb.Node.Lanes;
using DistDb.Node.Lanes.Transactions;
using DistDb.Node.Machine;
using DistDb.Node.Machine.Platform;
using DistDb.Node.Raft;
using DistDb.Node.Requests.Reads;
using DistDb.Node.Requests.Writes;
using DistDb.Node.Transport;
using static DistDb.Node.Requests.Transactions.TransactionPlace;
using static DistDb.Node.Requests.Transactions.TransactionStage;

namespace DistDb.Node.Requests.Transactions;

/// <summary>
/// An interactive transaction, on the node where its client began it (docs/design/transactions.md). It reads from a snapshot or runs in its
/// database's lane, and takes the write lock at its <see cref="LockTime"/>. Its <see cref="TransactionStage"/> records its progress, and
/// only <see cref="Move"/> changes the stage.
/// <para>Not thread safe, except for <see cref="Stage"/>, <see cref="TryRollBack"/>, <see cref="Dispose"/>, <see cref="Describe"/>,
/// <see cref="EndIfRefused"/> and <see cref="FindTimeout"/>.</para>
/// </summary>
internal sealed class Transaction(
    Guid id,
    TransactionOptions options,
    TransactionRegistry owner,
    DatabaseSet databases,
    ReadService reads,
    TransactionReads snapshots,
    ReadBarrier barrier,
    WriteService writes,
    ReplicaPosition position,
    Authority authority,
    StatementStatistics statistics,
    NodeLocks locks,
    LockAcquirer acquirer,
    TransactionRunner runner,
    EntryClock clock
) : IDisposable
{
    /// <summary>The time limit of a commit grows by this multiple of the time that its statements have taken.</summary>
    private const int CommitTimeFactor = 3;

    private readonly TransactionResources _held = new(locks, owner.Limits.Memory.Open(options.Token?.Share));
    private volatile TransactionStage _stage = new Open();
    private LaneTransaction _work = new(options, NewJournal(id, options, owner.Runtime)) { AsOf = options.Resumes?.AsOf ?? options.AsOf };

    // Why the transaction cannot write, or null. It is set if the snapshot has answered more reads than the journal can keep.
    private Failure? _writeRefusal;

    // The transaction's database; null until that database exists on this node.
    private DatabaseId? _database;
    private long? _begunAtMs = options.Resumes?.BegunAtMs;

    // The state that operators see in the list of activities.
    private readonly long _begunAt = owner.Time.GetTimestamp();
    private volatile TransactionProgress _progress = new(
        "BEGIN",
        IsRunning: false,
        owner.Time.GetTimestamp(),
        TimeSpan.FromMilliseconds(options.Resumes is { } ticket ? Math.Max(0, clock.Read(0) - ticket.BegunAtMs) : 0)
    );

    /// <summary>Identifies the transaction in the cluster.</summary>
    public Guid Id => id;

    public TransactionOptions Options => options;

    /// <summary>
    /// The node to which the client has sent its current request; null for this one. If that is the master, the transaction may change the
    /// schema from then on.
    /// </summary>
    public NodeId? Via { get; set; }

    /// <summary>How long other clients may have to wait for the transaction.</summary>
    public TimeSpan Duration => options.Duration ?? owner.Limits.Timeout;

    /// <inheritdoc cref="TransactionStage"/>
    public TransactionStage Stage => _stage;

    /// <summary>The error with which the transaction has ended; null if it is open, or has ended as its client wanted.</summary>
    public Failure? Loss => (_stage as RolledBack)?.Reason ?? (_stage as Unknown)?.Reason;

    public bool IsOver => _stage is not (Open or Committing);

    /// <summary>
    /// With <see cref="TransactionOptions.WantsTickets"/>, a digest of all results so far. Null after an error that does not depend on the
    /// data, because no other node could reproduce the state that such an error leaves behind.
    /// </summary>
    public UInt128? Digest { get; private set; } = options.WantsTickets ? UInt128.Zero : null;

    /// <summary>Whether its client has sent nothing for <see cref="TransactionLimits.Idle"/>.</summary>
    internal bool IsIdle => _progress is { IsRunning: false, Since: var since } && owner.Time.GetElapsedTime(since) > owner.Limits.Idle;

    /// <summary>Whether the transaction holds a read snapshot on this node.</summary>
    internal bool IsReading => _held.Snapshot is not null;

    /// <summary>Whether other clients are waiting for the transaction.</summary>
    internal bool IsAwaited => _held.WriteLock is { IsAwaited: true } || runner.IsAwaited(_work);

    /// <summary>The memory that is reserved for the transaction on this node, in bytes.</summary>
    internal long MemoryBytes => _held.Memory.Bytes;

    private bool CountsStatement => IsReading && !options.MayTakeLong;

    private TransactionJournal Journal => _work.Journal;

    private ReadConsistency Consistency => new(options.IsStrong, options.MinIndex) { MayUseLease = options.MayUseLease };

    /// <summary>
    /// Begins the transaction: waits for the write lock or takes a snapshot. A deferred transaction takes its snapshot at its first
    /// statement.
    /// </summary>
    /// <param name="limit">Maximum time to wait.</param>
    /// <param name="isStatementNext">
    /// Whether a statement follows at once. If so, that statement waits for the write lock, which saves a round trip.
    /// </param>
    /// <returns>Null, or why the transaction could not begin and has ended.</returns>
    public async Task<Failure?> BeginAsync(TimeSpan limit, bool isStatementNext, CancellationToken cancellationToken)
    {
        var deadline = owner.Time.DeadlineAfter(limit);
        if (options.Resumes is not null && FindTimeout(isInTheWay: () => false) is { } expired)
        {
            return Lose(expired);
        }

        if (options.Resumes?.Claim is not null || (options.LockTime == LockTime.AtBeginning && !isStatementNext))
        {
            Enter(isRunning: true, "BEGIN");
            var refusal = await EndIfThrownAsync(AcquireAsync(deadline, cancellationToken));
            Enter(isRunning: false, "BEGIN");
            return refusal is null ? null : Lose(refusal);
        }

        if (options.BeginsInLane)
        {
            // If a statement follows, bind only after this node has caught up: the leader may know a newer database of that name.
            if (!isStatementNext)
            {
                Bind();
            }

            return null;
        }

        if (options.IsStrong || options.MinIndex > position.AppliedOf(options.Database))
        {
            Enter(isRunning: true, "BEGIN");
            var behind = await EndIfThrownAsync(barrier.WaitAsync(options.Database, Consistency, deadline, cancellationToken).AsTask());
            Enter(isRunning: false, "BEGIN");
            if (behind is not null)
            {
                return Lose(behind);
            }
        }

        if (authority.CheckMove(options.Database) is { } moved)
        {
            return Lose(moved);
        }

        // Check this only after the wait, because the database may have been created a moment ago.
        if (!databases.Names.Contains(options.Database))
        {
            return Lose(DatabaseSet.NoSuchDatabase(options.Database));
        }

        Bind();
        return options.Mode == TransactionMode.ReadOnly ? await OpenSnapshotAsync(deadline, cancellationToken) : null;
    }

    /// <summary>Begins the transaction without a statement.</summary>
    /// <returns>Null, or why the transaction could not begin and has ended.</returns>
    public Task<Failure?> BeginAsync(TimeSpan limit, CancellationToken cancellationToken) =>
        BeginAsync(limit, isStatementNext: false, cancellationToken);

    /// <summary>Executes a statement other than BEGIN, COMMIT and ROLLBACK.</summary>
    /// <param name="limit">Maximum time, including all waiting.</param>
    /// <param name="memory">The request's memory reservation, for the result.</param>
    /// <param name="cancellationToken">Cancels the statement, and with it the transaction.</param>
    public async Task<StepOutcome> RunAsync(
        Statement statement,
        TimeSpan limit,
        MemoryReservation memory,
        CancellationToken cancellationToken
    )
    {
        if (IsOver || Authorize() is not null)
        {
            return new(null, Loss ?? Ended, IsOver: true);
        }

        var shown = ActivityItem.Shorten(statement.Sql);
        var started = Enter(isRunning: true, shown);
        var outcome = await EndIfThrownAsync(ExecuteAsync(statement, limit, memory, cancellationToken));
        var time = owner.Time.GetElapsedTime(started, Enter(isRunning: false, IsOver ? "" : shown));
        _database ??= outcome.Failure is null ? authority.IdOf(options.Database) : null;
        Digest =
            Digest is { } earlier && (outcome.Failure is not { } error || JournalStep.DependsOnData(error))
                ? JournalStep.DigestOf(outcome.Result, outcome.Failure, withId: !options.HidesIds, earlier)
                : null;
        if (_database is { } database)
        {
            statistics.Add(database, statement.Sql, StatementCall.Of(time, outcome.Result is { } result ? [result] : [], outcome.Failure));
        }

        return outcome;
    }

    /// <summary>Restarts the idle timeout. Must not be called during a statement.</summary>
    public void KeepAlive() => Enter(isRunning: false, _progress.Sql);

    /// <summary>Creates a ticket with which another node can resume the transaction from here; null if that is not possible.</summary>
    public TransactionTicket? CreateTicket()
    {
        if (Digest is null || _work.AsOf is not { } asOf || _stage is not Open)
        {
            return null;
        }

        _begunAtMs ??= clock.Read(0) - (long)_progress.Age.TotalMilliseconds;
        var claim = _held.WriteLock is { } held ? new LockClaim(held.Id, held.GrantedIn, Journal.Position) : null;
        return new(Journal.Context, _begunAtMs.Value, asOf, Journal.Position, claim);
    }

    public string ActivityIdOn(NodeId self) => ActivityId.OfTransaction(self.Value, id);

    /// <summary>Describes the transaction for the list of activities.</summary>
    public ActivityItem Describe(NodeId self)
    {
        var (sql, isRunning, _, _) = _progress;
        var state =
            _stage is Committing ? ActivityItem.Committing
            : isRunning ? ActivityItem.Running
            : ActivityItem.Idle;
        return new(
            ActivityIdOn(self),
            "transaction",
            options.Database,
            sql,
            options.Token?.Name,
            options.Client,
            self.Value,
            (long)owner.Time.GetElapsedTime(_begunAt).TotalMilliseconds
        )
        {
            TokenId = options.Token?.Id,
            State = state,
            WaitsFor = state switch
            {
                ActivityItem.Idle => "its client",
                ActivityItem.Committing => "a majority, and then its own node",
                _ => null,
            },
        };
    }

    /// <inheritdoc cref="TransactionLimits.FindTimeout"/>
    internal Failure? FindTimeout(Func<bool> isInTheWay)
    {
        var (progress, counts) = (_progress, CountsStatement);
        var age = progress.AgeAt(owner.Time.GetTimestamp(), counts, owner.Time);
        return progress.IsCounting(counts) ? owner.Limits.FindTimeout(IsIdle, age, Duration, isInTheWay) : null;
    }

    /// <summary>
    /// Rolls the transaction back if its token is no longer valid, or if it can no longer write. It would otherwise keep its lock or its
    /// lane, and delay the drop or move of its database.
    /// </summary>
    internal void EndIfRefused()
    {
        if (authority.Check(options.Caller) is { } refusal)
        {
            TryRollBack(Refused(refusal));
        }
        else if (_held.Place is InLane && FindEndOfDatabase() is { } reason)
        {
            TryRollBack(reason);
        }
    }

    /// <summary>The error for a transaction whose token is no longer valid, or whose database is gone.</summary>
    private static Failure Refused(Failure refusal) => refusal with { Detail = $"{refusal.Detail} The transaction was rolled back." };

    private static TransactionJournal NewJournal(Guid id, TransactionOptions options, NodeRuntime runtime) =>
        new(options.Resumes?.Context ?? new(id, TimeMs: 0, runtime.NextRandom()), options.Rules)
        {
            Position = options.Resumes?.Position ?? 0,
            IsResumed = options.Resumes?.Position > 0,
        };

    private Failure? FindEndOfDatabase() =>
        authority.CheckMove(options.Database, passesFreeze: options.Client is null)
        ?? authority.CheckAlarm(options.Database)
        ?? (_work.AsOf is not null && authority.CreationOf(options.Database) is null ? TransactionRunner.Replaced(options.Database) : null);

    /// <summary>
    /// Rolls the transaction back if its client disconnects during some work. It would otherwise count as running, and no time limit
    /// applies in that state.
    /// </summary>
    private async Task<T> EndIfThrownAsync<T>(Task<T> work)
    {
        try
        {
            return await work;
        }
        catch
        {
            Dispose();
            throw;
        }
    }

    /// <summary>Binds the transaction to the database that currently has the requested name.</summary>
    private void Bind() => _work.AsOf ??= authority.CreationOf(options.Database);

    /// <summary>Ends the transaction if its token is no longer valid or its database is gone. Returns the reason, or null.</summary>
    private Failure? Authorize()
    {
        _database ??= authority.IdOf(options.Database);
        return authority.Check(options.Caller, options.Database, _work.AsOf) is { } refusal ? Lose(Refused(refusal)) : null;
    }

    /// <summary>Records the current statement and whether it is running, for operators and time limits. Returns the timestamp.</summary>
    private long Enter(bool isRunning, string sql)
    {
        var now = owner.Time.GetTimestamp();
        _progress = new(sql, isRunning, now, _progress.AgeAt(now, CountsStatement, owner.Time));
        if (IsOver && !isRunning)
        {
            ForgetJournal();
        }

        return now;
    }

    private async Task<StepOutcome> ExecuteAsync(
        Statement statement,
        TimeSpan limit,
        MemoryReservation memory,
        CancellationToken cancellationToken
    )
    {
        var deadline = owner.Time.DeadlineAfter(limit);
        var control = TransactionControl.Parse(statement.Sql);
        if (control?.Verb == TransactionVerb.Savepoint && !_held.TryKeepSavepoint(control.Name))
        {
            return new(null, MemoryBudget.Exhausted);
        }

        if (control is not null && options.Mode == TransactionMode.ReadOnly)
        {
            return _held.ApplySavepoint(control) is { } unknown ? new(null, SqliteErrors.Rejected(unknown)) : new(new(0, 0, null), null);
        }

        if (await WaitForCommitsAsync(statement, deadline, cancellationToken) is { } behind)
        {
            return Over(behind);
        }

        // A client that creates a savepoint is about to write.
        var outcome =
            _held.Place is not OnSnapshot || options.BeginsInLane || control is not null || IsFirstWrite(statement)
                ? await ExecuteInLaneAsync(new(statement, deadline), cancellationToken)
                : await ExecuteOnSnapshotAsync(statement, memory, deadline, cancellationToken);

        // Memory for rows from a snapshot was already reserved while they were read.
        return _held.Place is OnSnapshot || memory.TryGrow(RowCollector.BytesOf(outcome.Result?.Rows))
            ? outcome
            : new(null, Lose(MemoryBudget.ExhaustedInTransaction), IsOver: true);
    }

    /// <summary>
    /// As in SQLite, a transaction without the write lock sees the commits before its first read, not only those before its beginning
    /// (docs/design/transactions.md). In the lane, that applies to each statement.
    /// </summary>
    /// <returns>Null, or why the transaction cannot see those commits.</returns>
    private ValueTask<Failure?> WaitForCommitsAsync(Statement statement, Deadline deadline, CancellationToken cancellationToken)
    {
        var takesLock = Journal.IsPinned || options.LockTime == LockTime.AtBeginning;
        return !options.IsStrong || takesLock || IsReading || IsFirstWrite(statement)
            ? default
            : barrier.WaitAsync(options.Database, Consistency, deadline, cancellationToken);
    }

    /// <summary>
    /// Whether the transaction begins with a write. That needs no snapshot, so it does not depend on other clients' reads.
    /// </summary>
    private bool IsFirstWrite(Statement statement) =>
        _held.Place is OnSnapshot
        && !IsReading
        && options is { Mode: not TransactionMode.ReadOnly, Role: >= TokenRole.Write }
        && WriteSyntax.IsWrite(statement.Sql);

    private async Task<StepOutcome> ExecuteOnSnapshotAsync(
        Statement statement,
        MemoryReservation memory,
        Deadline deadline,
        CancellationToken cancellationToken
    )
    {
        if (!IsReading && await OpenSnapshotAsync(deadline, cancellationToken) is { } refusal)
        {
            return new(null, refusal, IsOver: true);
        }

        var outcome = _held.Snapshot is { } reading
            ? await ReadAsync(reading, statement, describes: false, memory, deadline, cancellationToken)
            : new ReadOutcome.Failed(Ended);
        switch (outcome)
        {
            case ReadOutcome.Failed when Loss is { } loss:
                return new(null, loss, IsOver: true);
            case ReadOutcome.RowsRead { Rows: var rows }:
                return Remember(statement, new(new(0, 0, rows) { ScannedRows = outcome.ScannedRows }, null));
            case ReadOutcome.NotARead when options.Mode == TransactionMode.ReadOnly:
                return new(
                    null,
                    new(FailureCode.Forbidden, "attempt to write a readonly database: the transaction is read-only.", SqliteErrors.ReadOnly)
                );
            case ReadOutcome.NotARead:
                return await ExecuteInLaneAsync(new(statement, deadline), cancellationToken);
            case ReadOutcome.Failed { Failure: { Code: FailureCode.TransactionLost } lost }:
                return new(null, Lose(lost), IsOver: true);
            case ReadOutcome.Failed { Failure.Code: FailureCode.SqlError }
                when options is { Mode: not TransactionMode.ReadOnly, Role: >= TokenRole.Write }
                    && ((Journal.Steps.Count == 0 && !options.IsStrong) || WriteSyntax.IsWrite(statement.Sql))
                    && _writeRefusal is null:
                // The statement may use a table that this node does not have yet.
                return await ExecuteInLaneAsync(new(statement, deadline), cancellationToken);
            case ReadOutcome.Failed { Failure: var failure }:
                return Remember(statement, new(null, failure));
            default:
                throw new UnreachableException(outcome.GetType().Name);
        }
    }

    /// <summary>Returns the parameters and columns of a statement without executing it.</summary>
    /// <inheritdoc cref="RunAsync" path="/param"/>
    public async Task<ReadOutcome> DescribeAsync(
        Statement statement,
        TimeSpan limit,
        MemoryReservation memory,
        CancellationToken cancellationToken
    )
    {
        if (Authorize() is { } refusal)
        {
            return new ReadOutcome.Failed(refusal);
        }

        Enter(isRunning: false, _progress.Sql);
        var deadline = owner.Time.DeadlineAfter(limit);
        if (_held.Place is not OnSnapshot && !IsOver)
        {
            var outcome = await EndIfThrownAsync(ExecuteInLaneAsync(new(statement, deadline) { Describes = true }, cancellationToken));
            return outcome.Failure is { } failure
                ? new ReadOutcome.Failed(failure)
                : new ReadOutcome.Described(StatementDescription.From(outcome.Result!));
        }

        var described = await (
            _held.Snapshot is { } reading
                ? ReadAsync(reading, statement, describes: true, memory, deadline, cancellationToken)
                : reads.DescribeAsync(options.Database, statement.Sql, new(limit) { Memory = memory }, cancellationToken)
        );
        return Authorize() is { } ended ? new ReadOutcome.Failed(ended) : described;
    }

    /// <summary>Commits the transaction without an idempotency key.</summary>
    public Task<WriteResult> CommitAsync(TimeSpan limit, CancellationToken cancellationToken) =>
        CommitAsync(null, limit, cancellationToken);

    /// <summary>Commits the transaction as one log entry, or not at all.</summary>
    /// <param name="key">Idempotency key, or null. The commit fails if another write has used it. Ignored if nothing was written.</param>
    /// <param name="cancellationToken">Cancels the wait, not the commit.</param>
    /// <returns>If <see cref="IsOver"/> is false, the transaction was not committed and stays open, because it violates a deferred foreign
    /// key.</returns>
    public async Task<WriteResult> CommitAsync(string? key, TimeSpan limit, CancellationToken cancellationToken)
    {
        if (!Move(new Open(), new Committing()))
        {
            return new WriteResult.NotDone(Loss ?? Ended);
        }

        Enter(isRunning: true, "COMMIT");
        WriteResult result = new WriteResult.NotDone(Unanswered);
        try
        {
            return result = Journal.HasWritten
                ? await ReplicateAsync(key, limit, cancellationToken)
                : await ConfirmReadsAsync(limit, cancellationToken);
        }
        finally
        {
            Move(
                new Committing(),
                result switch
                {
                    WriteResult.NotDone { Failure.Code: FailureCode.Constraint } => new Open(),
                    WriteResult.NotDone { Failure: { Code: FailureCode.OutcomeUnknown } unknown } => new Unknown(unknown),
                    WriteResult.NotDone { Failure: var failure } => new RolledBack(failure),
                    _ => new Committed(((WriteResult.Done)result).Index),
                }
            );
            Enter(isRunning: false, IsOver ? "" : "COMMIT");
        }
    }

    /// <summary>Rolls the transaction back if it is still open.</summary>
    public void Dispose() => TryRollBack(reason: null);

    /// <summary>Rolls the transaction back. Returns false if it has ended, or if a commit, which may succeed, is in progress.</summary>
    /// <param name="reason">The error for the client's next request; null if the client wants the rollback.</param>
    public bool TryRollBack(Failure? reason) => Move(new Open(), new RolledBack(reason));

    /// <summary>Rolls the transaction back during a request. Returns the client's error; an earlier reason takes precedence.</summary>
    private Failure Lose(Failure reason) => TryRollBack(reason) ? reason : Loss ?? reason;

    /// <summary>Changes the stage. If the new stage is final, releases all of the transaction's resources.</summary>
    /// <returns>False if the transaction is no longer open, because another thread or an earlier request came first.</returns>
    private bool Move(TransactionStage from, TransactionStage to)
    {
        Invariant.Check((from, to) is (Open, Committing or RolledBack) or (Committing, not Committing), "a transaction skips no stage");
        var (stage, work) = (_stage, _work);
        if (stage != from || !ReferenceEquals(Interlocked.CompareExchange(ref _stage, to, stage), stage))
        {
            Invariant.Check(from is Open, "only the result of a commit ends it");
            return false;
        }

        if (to is Open or Committing)
        {
            return true;
        }

        // After a commit, the log entry undoes the tentative statements.
        var isInLog = to is Committed && work.Journal.HasWritten;
        _progress = _progress with { Sql = "" };
        runner.End(work, undoes: _held.Place is InLane && !isInLog);
        _held.Close(isInLog);
        owner.Forget(this);
        if (!_progress.IsRunning)
        {
            // If a request is running, it frees the journal when it ends.
            ForgetJournal();
        }

        return true;
    }

    /// <summary>Frees the journal, because an ended transaction is kept for minutes. A lane may still use the old one.</summary>
    private void ForgetJournal() => _work = new(options, new(Journal.Context)) { AsOf = _work.AsOf };

    /// <summary>Sends the journal to the leader.</summary>
    private async Task<WriteResult> ReplicateAsync(string? key, TimeSpan limit, CancellationToken cancellationToken)
    {
        _work.PausesAt = null;
        var commit = new WriteCommand
        {
            Database = options.Database,
            IsTransaction = true,
            Interactive = new(Journal.Context.Transaction),
            Commit = Journal.ToCommit() with { Lock = _held.WriteLock?.Id },
            IdempotencyKey = key,
            Caller = options.Caller,
            AsOf = _work.AsOf,
        };

        // The leader may compare the results, executes the statements again, and also records their changes.
        limit += options.MayTakeLong ? CommitTimeFactor * _work.Spent : TimeSpan.Zero;
        var result = await writes.WriteAsync(commit, limit, memory: null, cancellationToken);
        if (result is not WriteResult.NotDone { Failure: var failure })
        {
            return result;
        }

        if (failure.Detail == TransactionJournal.Irreproducible.Detail)
        {
            owner.OnIrreproducible(options.Database);
        }

        // These errors advise the client to send the write again, which is not possible for a commit.
        const string Advice = "This was a commit, so the transaction has ended: run it again from the beginning.";
        return new WriteResult.NotDone(
            ErrorKind.Of(failure.Code) is { MayResend: true, MayBeExecuted: false }
                ? failure with
                {
                    Detail = $"{failure.Detail} {Advice}",
                }
                : runner.NoteConflict(_work, failure)
        );
    }

    /// <summary>Ends a transaction without writes, which needs no entry.</summary>
    private async Task<WriteResult> ConfirmReadsAsync(TimeSpan limit, CancellationToken cancellationToken)
    {
        if (_held.WriteLock is { } held)
        {
            locks.NoteConfirming(held);
        }

        // The lock may have been lost without a notice, but the client was promised that no other client writes while it holds the lock.
        var failure = !Journal.IsPinned
            ? null
            : await CatchUpAsync(owner.Time.DeadlineAfter(limit), cancellationToken)
                ?? Refusal()
                ?? TransactionRunner.FindLoss(
                    databases,
                    options.Database,
                    Journal,
                    databases.PositionOf(options.Database) > Journal.Position
                );
        return failure is null ? new WriteResult.Done(position.AppliedOf(options.Database), []) : new WriteResult.NotDone(failure);

        Failure? Refusal() => authority.CheckWriter(options.Caller, options.Database, _work.AsOf) ?? FindEndOfDatabase();
    }

    /// <summary>Records a snapshot read in the journal, because its result must still be the same when the transaction writes.</summary>
    private StepOutcome Remember(Statement statement, StepOutcome outcome)
    {
        if (
            options is { Mode: TransactionMode.ReadOnly } or { Role: < TokenRole.Write }
            || _writeRefusal is not null
            || (outcome.Failure is { } failure && !JournalStep.DependsOnData(failure))
        )
        {
            return outcome;
        }

        // Exceeding a limit does not fail the read, because the transaction may never write. Its reads are just no longer recorded.
        var bytes = Journal.Bytes + WriteSize.Of([statement]);
        _writeRefusal =
            Journal.Steps.Count >= owner.Limits.StatementsMax || bytes > owner.Limits.BytesMax ? TooManyReads
            : !_held.TryKeepJournal(bytes) ? MemoryBudget.ExhaustedInTransaction
            : null;
        if (_writeRefusal is null)
        {
            Journal.AddRead(statement, outcome);
        }
        else
        {
            ForgetJournal();
            _held.TryKeepJournal(0);
        }

        return outcome;
    }

    private async Task<ReadOutcome> ReadAsync(
        OpenSnapshot reading,
        Statement statement,
        bool describes,
        MemoryReservation memory,
        Deadline deadline,
        CancellationToken cancellationToken
    )
    {
        var started = owner.Time.GetTimestamp();
        try
        {
            return await snapshots.ReadAsync(reading, statement, describes, options.Caller, memory, deadline, cancellationToken);
        }
        finally
        {
            _work.Spent += owner.Time.GetElapsedTime(started);
        }
    }

    private async Task<Failure?> OpenSnapshotAsync(Deadline deadline, CancellationToken cancellationToken)
    {
        Bind();
        var (opened, refusal) = await snapshots.OpenSnapshotAsync(options.Database, _held.Memory.Share, deadline, cancellationToken);
        if (refusal is not null)
        {
            return Lose(refusal);
        }

        _held.MoveTo(new OnSnapshot(opened));

        // A resumed transaction has seen earlier content, and a restore must be noticed before the position moves past it.
        if (TransactionRunner.FindLoss(databases, options.Database, Journal, isOvertaken: false) is { } lost)
        {
            return Lose(lost);
        }

        // A time from a ticket belongs to the ticket's position, and must advance if the database was written since.
        Journal.Position = Journal.Context.TimeMs != 0 ? Journal.Position : opened!.Snapshot.Index;
        if (IsOver || Authorize() is not null)
        {
            return Loss ?? Ended;
        }

        Bind();
        return null;
    }

    /// <summary>
    /// Executes a request in the lane. First acquires the write lock, or waits for this node to catch up, if the request needs that.
    /// </summary>
    private async Task<StepOutcome> ExecuteInLaneAsync(LaneRequest request, CancellationToken cancellationToken)
    {
        if (options.Role < TokenRole.Write)
        {
            var refusal = TokenRoles.Refusal("Writing", TokenRole.Write, options.Role);
            return options.BeginsInLane ? Over(refusal) : new(null, refusal);
        }

        if (_writeRefusal is not null)
        {
            return _writeRefusal == TooManyReads ? new(null, _writeRefusal) : Over(_writeRefusal);
        }

        if (_held.Place is OnSnapshot)
        {
            _held.MoveTo(new BeforeLane());
        }

        var shape = new StatementShape(request.Statement.Sql);
        var needsLock =
            options.LockTime == LockTime.AtBeginning
            || (options.LockTime == LockTime.AtFirstWrite && !request.Describes && !shape.IsRead)
            || _work.IsLong;
        var failure =
            needsLock && !Journal.IsPinned ? await AcquireAsync(request.Deadline, cancellationToken)
            : _held.Place is not InLane && !Journal.IsPinned ? await BeginWithoutLockAsync(request.Deadline, cancellationToken)
            : null;
        if (failure is not null)
        {
            return Over(failure);
        }

        EnterLane();
        var outcome = await RunInLaneAsync(request with { Via = Via }, cancellationToken);
        if (outcome.IsOver)
        {
            return Over(runner.NoteConflict(_work, outcome.Failure!));
        }

        // The statement cannot be undone on its own. Besides, transactions that kept their memory could all end up waiting for each other's
        // memory.
        return !_held.TryKeepJournal(Journal.Bytes) ? Over(MemoryBudget.ExhaustedInTransaction)
            : IsOver ? Over(Ended)
            : outcome;
    }

    private void EnterLane()
    {
        if (_held.Place is not InLane)
        {
            _held.MoveTo(new InLane());
        }
    }

    private async Task<StepOutcome> RunInLaneAsync(LaneRequest request, CancellationToken cancellationToken)
    {
        var (work, spent) = (_work, _work.Spent);
        var outcome = IsOver ? new(null, Ended, IsOver: true) : await runner.RunAsync(work, request).WaitAsync(cancellationToken);
        if (_held.WriteLock is { } held)
        {
            locks.NoteActive(held);
        }

        _progress = options.MayTakeLong ? _progress : _progress with { Age = _progress.Age + work.Spent - spent };
        return outcome;
    }

    /// <summary>Waits for this node to catch up. A lagging node would report errors about tables and rows that changed long ago.</summary>
    private async Task<Failure?> BeginWithoutLockAsync(Deadline deadline, CancellationToken cancellationToken)
    {
        var failure = await CatchUpAsync(deadline, cancellationToken);
        Bind();
        if (Journal.Context.TimeMs == 0)
        {
            Journal.MoveTo(clock.Read(databases.LastTimeMs));
        }

        return failure?.Code == FailureCode.NoQuorum ? locks.NoLeader() : failure;
    }

    /// <summary>Waits until this node has applied all acknowledged writes.</summary>
    private ValueTask<Failure?> CatchUpAsync(Deadline deadline, CancellationToken cancellationToken) =>
        barrier.WaitAsync(options.Database, Consistency with { IsStrong = true }, deadline, cancellationToken);

    /// <summary>Waits for the write lock and for the content that it was granted on, and pins the journal to that content.</summary>
    /// <returns>Null, or why the transaction cannot continue.</returns>
    private async Task<Failure?> AcquireAsync(Deadline deadline, CancellationToken cancellationToken)
    {
        if (options.Role < TokenRole.Write)
        {
            return TokenRoles.Refusal("Writing", TokenRole.Write, options.Role);
        }

        var target = new LockTarget(options.Database, options.Caller, _work.AsOf, options.Resumes?.Claim);
        var (grant, failure) = await acquirer.AcquireAsync(id, target, _held, isNew: Journal.Steps.Count == 0, deadline, cancellationToken);
        return IsOver ? Loss ?? Ended : failure ?? Pin(grant!.Position.Value, target.Claim is null ? grant.TimeMs : null);
    }

    /// <param name="granted">The entry of the grant.</param>
    /// <param name="timeMs">The time of the grant; null to keep the time from a ticket.</param>
    private Failure? Pin(long granted, long? timeMs)
    {
        // A restore must be noticed before the position moves past it.
        if (TransactionRunner.FindLoss(databases, options.Database, Journal, isOvertaken: false) is { } lost)
        {
            return lost;
        }

        // A long transaction keeps the time that its client has seen, unless it follows other writes now, or this node's clock is wrong.
        var ownMs = Journal.Context.TimeMs;
        if (
            timeMs is { } grantMs
            && (ownMs == 0 || (granted > Journal.Position && grantMs > ownMs) || ownMs > grantMs + EntryClock.SkewMaxMs)
        )
        {
            Journal.MoveTo(grantMs);
        }

        Bind();
        Journal.Pin(granted);
        if (options.BeginsInLane)
        {
            EnterLane();
        }

        return null;
    }

    private StepOutcome Over(Failure failure) => new(null, Lose(failure), IsOver: true);

    private static Failure Ended { get; } = new(FailureCode.NoSuchTransaction, "The transaction has ended.");

    private static Failure Unanswered { get; } =
        new(
            FailureCode.OutcomeUnknown,
            "The wait for the commit was interrupted. Check whether the commit took effect before you run the transaction again."
        );

    private static Failure TooManyReads { get; } =
        new(
            FailureCode.TooLarge,
            "The transaction has executed too many reads to write now. This statement was not executed; begin it as immediate."
        );
}
