using System.Diagnostics;
using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Reads;
using DistDb.Node.Database.Statements;
using DistDb.Node.Database.Writes;
using DistDb.Node.Platform;
using DistDb.Node.Raft;
using DistDb.Node.Replication.Monitoring;
using DistDb.Node.Replication.Reads;
using DistDb.Node.Replication.Writes;
using DistDb.Node.Transport;
using static DistDb.Node.Replication.Transactions.TransactionPlace;
using static DistDb.Node.Replication.Transactions.TransactionStage;

namespace DistDb.Node.Replication.Transactions;

/// <summary>How far a <see cref="Transaction"/> has come. The last three stages are final.</summary>
internal abstract record TransactionStage
{
    /// <summary>It accepts statements.</summary>
    public sealed record Open : TransactionStage;

    /// <summary>Its commit may succeed, so only the result of that commit changes the stage.</summary>
    public sealed record Committing : TransactionStage;

    /// <param name="Index">The entry with its writes; without writes, one that includes all that it has read.</param>
    public sealed record Committed(LogIndex Index) : TransactionStage;

    /// <param name="Reason">Null if its client has rolled it back.</param>
    public sealed record RolledBack(Failure? Reason) : TransactionStage;

    /// <summary>Its commit has no result. It may have taken effect, or still do so.</summary>
    public sealed record Unknown(Failure Reason) : TransactionStage;
}

/// <summary>Where the statements of a <see cref="Transaction"/> run, with the resources that it holds there.</summary>
internal abstract record TransactionPlace
{
    /// <summary>It has neither a snapshot nor a leader.</summary>
    public sealed record Nowhere : TransactionPlace;

    /// <summary>It reads from a snapshot on this node, until its first write.</summary>
    public sealed record OnSnapshot(ReadSnapshot Snapshot, DatabaseLease Lease) : TransactionPlace;

    /// <summary>The leader of a term executes its statements (<see cref="LeaderTransactions"/>).</summary>
    /// <param name="RequestCount">The number of completed requests. While it is 0, the transaction can begin again at another
    /// leader; later, it must be resumed there.</param>
    public record OnLeader(NodeId Leader, Term Term, int RequestCount) : TransactionPlace
    {
        /// <summary>The leader's response to the request that has resumed the transaction there; null if it has begun there.</summary>
        public Task<TransactionReply?>? Resumed { get; init; }
    }

    /// <summary>
    /// The leader has delegated the write lock to this node, which executes the statements itself (<see cref="DelegatedLocks"/>). That ends
    /// when the leader has answered the request or commit that returns the write lock. The lock may also have come from another transaction
    /// of this node (<see cref="CommitGroup"/>). Then the transaction can only leave this place by being resumed, or by ending.
    /// </summary>
    public sealed record WithDelegatedLock(NodeId Leader, Term Term, int RequestCount, DelegatedLock Lock)
        : OnLeader(Leader, Term, RequestCount);

    /// <summary>The place that remains when the snapshot or the write lock is given up.</summary>
    public TransactionPlace WithoutResources() =>
        this is OnLeader at ? new OnLeader(at.Leader, at.Term, at.RequestCount) { Resumed = at.Resumed } : new Nowhere();
}

/// <summary>
/// An interactive transaction, on the node where its client began it. Its <see cref="TransactionStage"/> says how far it has come,
/// and only <see cref="Move"/> changes that. Its <see cref="TransactionPlace"/> says where its statements run, and until the transaction
/// ends, only <see cref="Relocate"/> and <see cref="Resume"/> change that.
/// <para>Not thread safe, except for <see cref="Stage"/>, <see cref="TryRollBack"/>, <see cref="Dispose"/>, <see cref="Describe"/>,
/// <see cref="FollowLeader"/>, <see cref="ReportProgress"/>, <see cref="WaitForGroupAsync"/> and <see cref="FindTimeout"/>.</para>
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
    NodeAvailability availability,
    StatementStatistics statistics,
    LeaderConnection leaderCalls,
    DelegatedLocks delegatedLocks,
    CommitGroups groups
) : IDisposable
{
    /// <summary>The time limit of a commit grows by this multiple of the time that its statements have taken.</summary>
    private const int CommitTimeFactor = 3;

    /// <summary>The memory for a savepoint in addition to its name.</summary>
    private const int SavepointBytes = 32;

    /// <summary>The refusal of a group reaches its node within this time after the leader has resumed the group's heir.</summary>
    private static readonly TimeSpan _refusalDelayMax = TimeSpan.FromMilliseconds(500);

    // Guards changes of the stage and the place, and the memory with what it counts.
    private readonly Lock _lock = new();
    private volatile TransactionStage _stage = new Open();
    private volatile TransactionPlace _place = new Nowhere();

    // Counts the savepoints and reads, which are dropped at the end: an ended transaction is kept for minutes.
    private readonly MemoryReservation _memory = owner.Limits.Memory.Open(options.Token?.Share);

    // Only those of a read-only transaction. The leader has those of the others.
    private SavepointStack _savepoints = new();

    // The results that the snapshot has given, while they are within the limits. The leader compares them.
    private List<SeenResult> _reads = [];
    private Failure? _writeRefusal;
    private long _readBytes;
    private TimeSpan _readTime;
    private long? _basis;

    // Null until a leader has answered, and once the transaction can no longer be resumed. Only its reserved bytes count as memory.
    private TransactionHistory? _history;
    private long _historyBytes;

    // The write lock that it has got from a group, until the leader has resumed it after that group; otherwise null.
    private PassedGrant? _passed;

    // The database that it belongs to; null until this node has it.
    private DatabaseId? _database;
    private long? _asOf = options.AsOf;
    private TimeSpan _leaderTime;

    // What operators see.
    private readonly long _begunAt = owner.Time.GetTimestamp();
    private volatile Progress _progress = new("BEGIN", IsRunning: false, owner.Time.GetTimestamp(), TimeSpan.Zero);

    /// <summary>Identifies it in the cluster.</summary>
    public Guid Id => id;

    /// <summary>The transaction's options.</summary>
    public TransactionOptions Options => options;

    /// <summary>
    /// The node to which the client has sent its current request; null for this one. If that is the master, the transaction may change the
    /// schema from then on.
    /// </summary>
    public NodeId? Via { get; set; }

    /// <summary>How long other clients wait for it.</summary>
    public TimeSpan Duration => options.Duration ?? owner.Limits.Timeout;

    /// <inheritdoc cref="TransactionStage"/>
    public TransactionStage Stage => _stage;

    /// <summary>The error with which the transaction has ended; null if it is open, or has ended as its client wanted.</summary>
    public Failure? Loss => (_stage as RolledBack)?.Reason ?? (_stage as Unknown)?.Reason;

    /// <summary>Whether the transaction has ended.</summary>
    public bool IsOver => _stage is not (Open or Committing);

    /// <summary>
    /// Whether it has got the write lock ahead of earlier commits. Its results may show rows that are never committed, so even its rollback
    /// can fail.
    /// </summary>
    public bool IsTentative => _passed is not null;

    /// <summary>Whether its client has sent nothing for <see cref="TransactionLimits.Idle"/>.</summary>
    internal bool IsIdle => _progress is { IsRunning: false, Since: var since } && owner.Time.GetElapsedTime(since) > owner.Limits.Idle;

    /// <summary>Whether it has a snapshot on this node.</summary>
    internal bool IsReading => _place is OnSnapshot;

    /// <summary>The term of the leader that executes it; null until its first request there.</summary>
    internal Term? Term => (_place as OnLeader)?.Term;

    /// <summary>That term if the transaction has begun in an earlier one; otherwise null.</summary>
    internal Term? ResumedIn => _place is OnLeader { Resumed: not null } at ? at.Term : null;

    /// <summary>The memory that it keeps on this node, in bytes.</summary>
    internal long MemoryBytes => _memory.Bytes + ((_place as WithDelegatedLock)?.Lock.MemoryBytes ?? 0);

    /// <summary>How much later the leader may respond to the first write, because it repeats the reads from the snapshot.</summary>
    private TimeSpan ReadCheckTime => _basis is null ? TimeSpan.Zero : CommitTimeFactor * _readTime;

    private ReadConsistency Consistency => new(options.IsStrong, options.MinIndex) { MayUseLease = options.MayUseLease };

    /// <summary>
    /// Begins the transaction: waits for the write lock or takes a snapshot. A deferred transaction takes it at its first statement.
    /// </summary>
    /// <param name="limit">Maximum time to wait.</param>
    /// <param name="isStatementNext">Whether a statement follows at once. Then it waits for the write lock, which saves a round
    /// trip.</param>
    /// <returns>Null, or why the transaction could not begin and has ended.</returns>
    public async Task<Failure?> BeginAsync(TimeSpan limit, bool isStatementNext, CancellationToken cancellationToken)
    {
        var deadline = owner.Time.DeadlineAfter(limit);
        if (options.BeginsOnLeader)
        {
            // Otherwise the leader chooses the database at once. It may know a newer one than this node.
            if (options.Mode == TransactionMode.Concurrent && !isStatementNext)
            {
                Bind();
                return null;
            }

            if (isStatementNext)
            {
                return null;
            }

            Enter(isRunning: true, "BEGIN");
            var outcome = await SendAsync(null, deadline, cancellationToken);
            Enter(isRunning: false, "BEGIN");
            return outcome.Failure;
        }

        if (options.IsStrong || options.MinIndex > position.AppliedOf(options.Database))
        {
            Enter(isRunning: true, "BEGIN");
            var consistency = Consistency with { IgnoresGroup = options.Mode != TransactionMode.ReadOnly };
            var behind = await EndIfThrownAsync(barrier.WaitAsync(options.Database, consistency, deadline, cancellationToken).AsTask());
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

        // Only after the wait, because the database may have been created a moment ago.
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
        if (_database is { } database)
        {
            statistics.Add(database, statement.Sql, StatementCall.Of(time, outcome.Result is { } result ? [result] : [], outcome.Failure));
        }

        return outcome;
    }

    /// <summary>Restarts the time after which it is rolled back as idle, here and at the leader. Not during a statement.</summary>
    public void KeepAlive()
    {
        Enter(isRunning: false, _progress.Sql);
        if (_place is OnLeader(var leader, var term, _))
        {
            leaderCalls.Tell(leader, new(term, id, 0, 0, null, null) { IsKeepAlive = true });
        }
    }

    /// <summary>Waits until the commits before it are visible on every node. Any thread may call this, also during a statement.</summary>
    /// <inheritdoc cref="ReadBarrier.WaitForGroupAsync" path="/returns"/>
    public ValueTask<Failure?> WaitForGroupAsync(TimeSpan limit, CancellationToken cancellationToken) =>
        barrier.WaitForGroupAsync(options.Database, owner.Time.DeadlineAfter(limit), cancellationToken);

    /// <summary>Reports a delegated lock's activity to the leader, which sees no statements but enforces the time limits.</summary>
    internal void ReportProgress()
    {
        if (_place is WithDelegatedLock(var leader, var term, _, { Passed: null } held) && held.TakeProgress() is { } work)
        {
            leaderCalls.Tell(leader, new(term, id, 0, 0, null, null) { IsKeepAlive = true, Delegated = work });
        }
    }

    /// <summary>
    /// Resumes the transaction at the current leader, if it has begun under an earlier one (docs/adr/0055). That also happens during a
    /// commit, to keep the write lock. The commit is sent to the new leader only if it is certainly not in the log.
    /// </summary>
    internal void FollowLeader()
    {
        if (leaderCalls.Current is var (leader, term) && _place is OnLeader at && at.Term < term)
        {
            Resume(leader, term);
        }
    }

    /// <summary>Sends the history to a leader that lacks it, because that leader is new or the transaction has run in a group.</summary>
    private void Resume(NodeId leader, Term term)
    {
        // The place comes first, because a statement must not be sent between the two.
        var response = owner.Runtime.NewCompletion<Task<TransactionReply?>>();
        var (left, request) = (_place, default(TransactionRequest));
        lock (_lock)
        {
            if (
                IsOver
                || _history is null
                || _place is not OnLeader current
                || !(current.Term < term || (current.Term == term && IsMember(current)))
            )
            {
                return;
            }

            var number = current.Term < term ? 1 : current.RequestCount + 1;
            (left, request) = (current, _history.CreateRequest(term, number, owner.Limits.Timeout));
            _place = new OnLeader(leader, term, number) { Resumed = response.Task.Unwrap() };
        }

        // It keeps the write lock, so its group must not pass that on.
        (left as WithDelegatedLock)?.Lock.Passed?.Group.Close();
        Release(left);
        response.SetResult(leaderCalls.SendAsync(leader, request));
        if (IsOver)
        {
            // Its rollback may have overtaken this request, which would then be repeated for a long time.
            leaderCalls.Abandon(leader, new(term, id, int.MaxValue, 0, null, null));
        }
    }

    /// <summary>Whether a transaction at this place has got the write lock from another one of this node.</summary>
    private static bool IsMember(TransactionPlace place) => place is WithDelegatedLock { Lock.Passed: not null };

    /// <summary>Its id in the list of activities.</summary>
    public string ActivityIdOn(NodeId self) => ActivityId.OfTransaction(self.Value, id);

    /// <summary>Describes it for operators.</summary>
    /// <param name="self">This node.</param>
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
        var (progress, now) = (_progress, owner.Time.GetTimestamp());
        return IsCounting(progress) ? owner.Limits.FindTimeout(IsIdle, AgeAt(progress, now), Duration, isInTheWay) : null;
    }

    /// <summary>The error for a transaction whose token or database has ended.</summary>
    internal static Failure Refused(Failure refusal) => refusal with { Detail = $"{refusal.Detail} The transaction was rolled back." };

    /// <summary>
    /// Rolls the transaction back if its client disconnects during some work. It would otherwise count as running, and no limit ends that.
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

    /// <summary>Ties the transaction to the database that has its name now.</summary>
    private void Bind() => _asOf ??= authority.CreationOf(options.Database);

    /// <summary>Ends the transaction if its token or its database has ended. Returns the reason, or null.</summary>
    private Failure? Authorize()
    {
        _database ??= authority.IdOf(options.Database);
        return authority.Check(options.Caller, options.Database, _asOf) is { } refusal ? Lose(Refused(refusal)) : null;
    }

    /// <summary>Whether the current time counts towards its age. Statements on the leader, and long ones, have their own limits.</summary>
    private bool IsCounting(Progress progress) => !progress.IsRunning || (IsReading && !options.Rules.MayTakeLong);

    private TimeSpan AgeAt(Progress progress, long now) =>
        progress.Age + (IsCounting(progress) ? owner.Time.GetElapsedTime(progress.Since, now) : TimeSpan.Zero);

    /// <summary>Changes what operators see, and returns the timestamp.</summary>
    private long Enter(bool isRunning, string sql)
    {
        var now = owner.Time.GetTimestamp();
        _progress = new(sql, isRunning, now, AgeAt(_progress, now));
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
        if (control?.Verb == TransactionVerb.Savepoint && !TryKeep(SavepointBytes + control.Name.Length))
        {
            return new(null, MemoryBudget.Exhausted);
        }

        if (control is not null && options.Mode == TransactionMode.ReadOnly)
        {
            return ApplySavepoint(control) is { } unknown ? new(null, SqliteErrors.Rejected(unknown)) : new(new(0, 0, null), null);
        }

        if (await WaitForCommitsAsync(statement, deadline, cancellationToken) is { } behind)
        {
            return Over(behind);
        }

        var outcome =
            _place is OnLeader || options.BeginsOnLeader ? await SendAsync(statement, deadline, cancellationToken)
            // A client that creates a savepoint is about to write.
            : control is not null || IsFirstWrite(statement) ? await UpgradeAsync(statement, deadline, cancellationToken)
            : await ExecuteOnSnapshotAsync(statement, memory, deadline, cancellationToken);

        // The rows of the snapshot were reserved while they were read.
        return _place is not OnLeader || memory.TryGrow(RowCollector.BytesOf(outcome.Result?.Rows))
            ? outcome
            : new(null, Lose(MemoryBudget.ExhaustedInTransaction), IsOver: true);
    }

    /// <summary>
    /// As in SQLite, a transaction without the write lock sees the commits before its first read, not only those before its beginning
    /// (docs/adr/0058). The leader has all of them, except those that wait in a group of this node.
    /// </summary>
    /// <returns>Null, or why it cannot see them.</returns>
    private ValueTask<Failure?> WaitForCommitsAsync(Statement statement, Deadline deadline, CancellationToken cancellationToken)
    {
        var place = _place;
        var takesLock = options.Mode == TransactionMode.Immediate || (options.LocksAtFirstWrite && place is OnLeader);
        return !options.IsStrong || takesLock || place is OnSnapshot || IsFirstWrite(statement) ? default
            : place is OnLeader || options.BeginsOnLeader ? barrier.WaitForGroupAsync(options.Database, deadline, cancellationToken)
            : barrier.WaitAsync(options.Database, Consistency, deadline, cancellationToken);
    }

    /// <summary>
    /// Whether the transaction begins with a write. That needs no snapshot, so it does not depend on other clients' reads.
    /// </summary>
    private bool IsFirstWrite(Statement statement) =>
        _place is Nowhere
        && options is { Mode: not TransactionMode.ReadOnly, Role: >= TokenRole.Write }
        && WriteSyntax.IsWrite(statement.Sql);

    private string? ApplySavepoint(TransactionControl control)
    {
        lock (_lock)
        {
            return IsOver ? null : _savepoints.Apply(control, out _);
        }
    }

    private async Task<StepOutcome> ExecuteOnSnapshotAsync(
        Statement statement,
        MemoryReservation memory,
        Deadline deadline,
        CancellationToken cancellationToken
    )
    {
        if (_place is Nowhere && await OpenSnapshotAsync(deadline, cancellationToken) is { } refusal)
        {
            return new(null, refusal, IsOver: true);
        }

        var outcome = _place is OnSnapshot reading
            ? await ReadAsync(reading, statement, describes: false, memory, deadline, cancellationToken)
            : new ReadOutcome.Failed(Lost());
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
                return await UpgradeAsync(statement, deadline, cancellationToken);
            case ReadOutcome.Failed { Failure: { Code: FailureCode.TransactionLost } lost }:
                return new(null, Lose(lost), IsOver: true);
            case ReadOutcome.Failed { Failure.Code: FailureCode.SqlError }
                when options is { Mode: not TransactionMode.ReadOnly, Role: >= TokenRole.Write }
                    && ((_reads.Count == 0 && !options.IsStrong) || WriteSyntax.IsWrite(statement.Sql))
                    && _writeRefusal is null:
                // The statement may use a table that this node does not have yet.
                return await UpgradeAsync(statement, deadline, cancellationToken);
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
        if (_place is OnLeader && !IsOver)
        {
            var outcome = await SendAsync(statement, deadline, cancellationToken, describes: true);
            return outcome.Failure is { } failure
                ? new ReadOutcome.Failed(failure)
                : new ReadOutcome.Described(StatementDescription.From(outcome.Result!));
        }

        var described = await (
            _place is OnSnapshot reading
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
            return result =
                _place is OnLeader
                    ? await ReplicateAsync(key, limit, cancellationToken)
                    : new WriteResult.Done(position.AppliedOf(options.Database), []);
        }
        finally
        {
            Enter(isRunning: false, "COMMIT");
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
        }
    }

    /// <summary>
    /// Rolls the transaction back for its client. If it has run in a group, waits until the rows that it has seen are committed. A repeated
    /// call has the same result, unless the first one has reached its time limit.
    /// </summary>
    /// <param name="limit">Maximum time to wait.</param>
    /// <param name="cancellationToken">Cancels the wait, not the rollback.</param>
    /// <returns>Null, or an error if those rows are lost or may be. The transaction is rolled back in both cases.</returns>
    public async ValueTask<Failure?> RollBackAsync(TimeSpan limit, CancellationToken cancellationToken)
    {
        Dispose();
        return _passed is { Settled: var settled }
            ? (await AwaitPredecessorsAsync(settled, limit, cancellationToken) as WriteResult.NotDone)?.Failure
            : null;
    }

    /// <summary>Rolls the transaction back if it is still open.</summary>
    public void Dispose() => TryRollBack(reason: null);

    /// <summary>Rolls the transaction back. False if it has ended, or if its commit has begun, because that may succeed.</summary>
    /// <param name="reason">The error for the client's next request; null if the client wants the rollback.</param>
    public bool TryRollBack(Failure? reason) => Move(new Open(), new RolledBack(reason));

    /// <summary>Rolls the transaction back during a request. Returns the error for the client, which is the first reason.</summary>
    private Failure Lose(Failure reason) => TryRollBack(reason) ? reason : Loss ?? reason;

    /// <summary>Changes the stage, and releases all that the transaction has kept if the new one is final.</summary>
    /// <returns>False if the transaction is no longer open, because another thread or an earlier request came first.</returns>
    private bool Move(TransactionStage from, TransactionStage to)
    {
        Invariant.Check((from, to) is (Open, Committing or RolledBack) or (Committing, not Committing), "a transaction skips no stage");
        TransactionPlace left;
        lock (_lock)
        {
            if (_stage != from)
            {
                Invariant.Check(from is Open, "only the result of a commit ends it");
                return false;
            }

            _stage = to;
            if (!IsOver)
            {
                return true;
            }

            // The list of reads is replaced, because a message may still refer to it.
            (_reads, _history, _savepoints, _progress) = ([], null, new(), _progress with { Sql = "" });
            (left, _place) = (_place, _place.WithoutResources());
            _memory.Dispose();
        }

        Release(left);
        if (to is RolledBack { Reason: var reason } && TransactionJournal.IsDifference(reason))
        {
            delegatedLocks.OnDifference(options.Database);
        }

        // A resumed transaction may have been committed by the previous leader.
        if (left is OnLeader leader && (to is not Committed || leader.Resumed is not null))
        {
            // This releases the write lock at once. It cannot undo a commit that the leader has already proposed.
            leaderCalls.Abandon(leader.Leader, new(leader.Term, id, int.MaxValue, 0, null, null));
        }

        owner.Forget(this);
        return true;
    }

    /// <summary>Changes the place, and releases the resources of the previous one.</summary>
    /// <param name="to">The new place.</param>
    /// <param name="from">The place at which a request was executed, or null.</param>
    /// <param name="meanwhile">Runs under the lock if the place changes.</param>
    /// <returns>False if another thread has ended the transaction, or has resumed it elsewhere than <paramref name="from"/>. The resources
    /// of the new place are then released instead.</returns>
    private bool Relocate(TransactionPlace to, TransactionPlace? from = null, Action? meanwhile = null)
    {
        var (left, isMoved) = (to, false);
        lock (_lock)
        {
            if (!IsOver && (from is null || ReferenceEquals(_place, from)))
            {
                Invariant.Check(to is OnLeader || _place is not OnLeader { RequestCount: > 0 }, "a transaction stays with a leader");
                (left, _place, isMoved) = (_place, to, true);
                meanwhile?.Invoke();
            }
        }

        if (!ReferenceEquals(to, from))
        {
            Release(left);
        }

        return isMoved;
    }

    private void Release(TransactionPlace place)
    {
        if (place is OnSnapshot(var snapshot, var lease))
        {
            snapshot.Dispose();
            lease.Dispose();
        }
        else if (place is WithDelegatedLock { Lock: var held })
        {
            delegatedLocks.End(held);
        }
    }

    /// <summary>Sends the commit as a write, to which the leader adds the statements.</summary>
    private async Task<WriteResult> ReplicateAsync(string? key, TimeSpan limit, CancellationToken cancellationToken)
    {
        var command = new WriteCommand
        {
            Database = options.Database,
            IsTransaction = true,
            Interactive = new(id),
            IdempotencyKey = key,
            Caller = options.Caller,
        };

        // The leader compares the results, executes the statements again, and also records their changes.
        var commit = new GroupedCommit(command, limit + (options.Rules.MayTakeLong ? CommitTimeFactor * _leaderTime : TimeSpan.Zero));
        var result = await (
            TryCommitAsMember(commit, cancellationToken) ?? TryCommitAsFirst(commit) ?? CommitAloneAsync(commit, cancellationToken)
        );
        var place = _place;
        Relocate(place.WithoutResources(), from: place);

        // The advice of these errors is meant for a write that can be sent again.
        const string Advice = "This was a commit, so the transaction has ended: run it again from the beginning.";
        return
            result is WriteResult.NotDone { Failure: { Code: FailureCode.Timeout or FailureCode.Overloaded or FailureCode.NoQuorum } error }
            ? new WriteResult.NotDone(error with { Detail = $"{error.Detail} {Advice}" })
            : result;
    }

    /// <summary>Passes the write lock on, and commits with those that take it. They depend on this, so it cannot be cancelled.</summary>
    /// <returns>Null if no other transaction takes the lock.</returns>
    private Task<WriteResult>? TryCommitAsFirst(GroupedCommit commit) =>
        _place is WithDelegatedLock(_, var term, _, var held) && groups.TryBegin(held, term, commit) is { } group
            ? group.CommitAsync(writes, () => PrepareAsync(commit, CancellationToken.None))
            : null;

    /// <summary>Commits a transaction that has got the write lock from another one of this node.</summary>
    /// <returns>Null if it has not, or if it has been resumed at the leader and must commit there.</returns>
    private Task<WriteResult>? TryCommitAsMember(GroupedCommit commit, CancellationToken cancellationToken)
    {
        if (_place is not WithDelegatedLock { Lock: { Passed: { Group: var group, Settled: var settled } } held } place)
        {
            return null;
        }

        if (!held.Content.HasWritten)
        {
            if (!Relocate(place.WithoutResources(), from: place, ForgetResults))
            {
                return null;
            }

            // The leader only has its request for the lock.
            leaderCalls.Abandon(place.Leader, new(place.Term, id, int.MaxValue, 0, null, null));
            return AwaitPredecessorsAsync(settled, commit.Limit, cancellationToken);
        }

        lock (_lock)
        {
            if (ReferenceEquals(_place, place) && group.TryAdd(held, commit) is { } result)
            {
                // A new leader gets it with its group. If it were resumed too, it would take the lock ahead of that group.
                ForgetResults();
                return result.WaitAsync(cancellationToken);
            }
        }

        Resume(place.Leader, place.Term);
        return ReferenceEquals(_place, place) ? Task.FromResult<WriteResult>(new WriteResult.NotDone(Lost())) : null;
    }

    /// <summary>
    /// The result of a member that has nothing to commit. The leader commits a group only in its order, and on the content of its grant. So
    /// if the commit before this member has succeeded, the content that it has seen has existed.
    /// </summary>
    private async Task<WriteResult> AwaitPredecessorsAsync(Task<LogIndex?> settled, TimeSpan limit, CancellationToken cancellationToken)
    {
        await ((Task)settled).WaitAsync(limit, owner.Time, cancellationToken).SuppressThrowing();
        cancellationToken.ThrowIfCancellationRequested();
        return settled.IsCompleted && await settled is { } index
            ? new WriteResult.Done(index, [])
            : new WriteResult.NotDone(TransactionJournal.PredecessorLost);
    }

    private async Task<WriteResult> CommitAloneAsync(GroupedCommit commit, CancellationToken cancellationToken) =>
        await PrepareAsync(commit, cancellationToken) switch
        {
            (_, { } lost) => new WriteResult.NotDone(lost),
            var (prepared, _) => await writes.WriteAsync(prepared!.Command, prepared.Limit, memory: null, cancellationToken),
        };

    /// <summary>Waits until the leader has the transaction, and returns a delegated lock with the commit.</summary>
    /// <returns>The commit to send, or why the transaction has ended.</returns>
    private async Task<(GroupedCommit? Commit, Failure? Failure)> PrepareAsync(GroupedCommit commit, CancellationToken cancellationToken)
    {
        // A commit that overtook the resumption would not find the transaction.
        FollowLeader();
        var (place, lost) = await AwaitResumptionAsync(owner.Time.DeadlineAfter(commit.Limit), cancellationToken);
        if (lost is not null || place is not WithDelegatedLock { Lock: var held })
        {
            return (commit, lost);
        }

        var work = delegatedLocks.Return(held);
        return (
            commit with
            {
                Command = commit.Command with { Delegated = work },
                Limit = commit.Limit + work.CheckTime + ReadCheckTime,
            },
            null
        );
    }

    /// <summary>Reserves memory until the transaction ends. False if there is none.</summary>
    private bool TryKeep(long bytes)
    {
        lock (_lock)
        {
            return IsOver || _memory.TryGrow(bytes);
        }
    }

    /// <summary>Drops the reads and the history, which no further leader will get. The caller holds the lock.</summary>
    private void ForgetResults()
    {
        _memory.Shrink(IsOver ? 0 : _readBytes + _historyBytes);
        (_reads, _readBytes, _history, _historyBytes) = ([], 0, null, 0);
    }

    /// <summary>Adds a response of the leader to the history, or gives the history up. The caller holds the lock.</summary>
    /// <param name="seen">The statement with its result; null if the request had none, or has only described it.</param>
    private void Record(TransactionRequest request, TransactionReply? reply, SeenResult? seen)
    {
        if (reply is { IsOver: false })
        {
            _passed = reply.Grant as PassedGrant;
        }

        if (request.Start is { } start && reply?.Point is { } first)
        {
            _history = new(start, first, owner.Time);
        }

        // After an error such as a timeout, this node cannot tell what the statement has left behind.
        if (
            _history is null
            || reply?.Point is null
            || (seen is not null && reply.Failure is { } error && !SeenResult.DependsOnData(error))
        )
        {
            ForgetResults();
            return;
        }

        _history.Point = reply.Point;
        if (seen is not null)
        {
            _history.Add(seen);
        }

        // Half of a transaction's size fits into one message, even with three bytes per character.
        if (
            _history.IsTooLong
            || _history.Bytes + _readBytes > owner.Limits.BytesMax / 2
            || !_memory.TryGrow(_history.Bytes - _historyBytes)
        )
        {
            ForgetResults();
            return;
        }

        _historyBytes = _history.Bytes;
    }

    /// <summary>Waits until the transaction's leader has it.</summary>
    /// <returns>Its place, and why it cannot continue there, or null.</returns>
    private async ValueTask<(OnLeader Place, Failure? Failure)> AwaitResumptionAsync(Deadline deadline, CancellationToken cancellationToken)
    {
        // Another thread may end the transaction at any time, but that does not take its leader away.
        var place = (OnLeader)_place;
        while (place.Resumed is { } resumed)
        {
            using var timeout = deadline.CancelAfter(cancellationToken);
            await ((Task)resumed).WaitAsync(timeout.Token).SuppressThrowing();
            cancellationToken.ThrowIfCancellationRequested();
            if ((resumed.IsCompleted ? await resumed : null) is { } reply)
            {
                var failure = reply.IsOver ? reply.Failure ?? Lost() : await CheckHeirAsync(reply, deadline, cancellationToken);
                if (failure is not null || _passed is null || Relocate(place, from: place, () => Inherit(reply)) || IsOver)
                {
                    return (place, failure);
                }
            }
            else if (!await TryFollowAsync(place, deadline, cancellationToken))
            {
                return (place, Lost());
            }

            place = (OnLeader)_place;
        }

        return (place, null);

        // From now on, it is an ordinary lock holder, which the next leader can check without this node.
        void Inherit(TransactionReply reply)
        {
            _passed = null;
            _history?.Point = reply.Point!;
        }
    }

    /// <summary>
    /// Checks that the heir of a group has got the lock directly after that group. Its client may have read on another connection, so it
    /// must not follow another client's write, nor a commit of the group that this node could not confirm (docs/adr/0058).
    /// </summary>
    /// <param name="reply">The leader's response to the resumption.</param>
    /// <returns>Null if it has, or if it is no heir.</returns>
    private async ValueTask<Failure?> CheckHeirAsync(TransactionReply reply, Deadline deadline, CancellationToken cancellationToken)
    {
        if (_passed is not { Group: var group, Position: var granted })
        {
            return null;
        }

        // If the database is unchanged, the group was refused, or a failover has put it behind the heir. Then it waits for the heir's lock.
        var (commit, last) = (group.FlushAsync(), reply.Point!.Position);
        deadline = last <= granted ? deadline.Earlier(owner.Time.DeadlineAfter(_refusalDelayMax)) : deadline;
        await ((Task)commit).WaitAsync(deadline.Remaining, owner.Time, cancellationToken).SuppressThrowing();
        cancellationToken.ThrowIfCancellationRequested();
        var isSettled = commit.IsCompleted;
        var entry = isSettled ? (await commit as WriteResult.Done)?.Index : null;
        return isSettled && last <= (entry ?? granted) ? null
            : entry is null ? TransactionJournal.PredecessorLost
            : TransactionJournal.Overtaken;
    }

    /// <summary>
    /// Waits for a leader after one has not answered. Returns whether the transaction is now being resumed at another one.
    /// </summary>
    private async Task<bool> TryFollowAsync(OnLeader silent, Deadline deadline, CancellationToken cancellationToken)
    {
        while (_history is not null && !deadline.HasPassed && await leaderCalls.LeaderAsync(deadline, cancellationToken) is var (_, term))
        {
            FollowLeader();

            // The new leader may already be gone again.
            if (Term > silent.Term || term <= silent.Term)
            {
                break;
            }
        }

        return !IsOver && Term > silent.Term;
    }

    /// <summary>Notes a result from the snapshot, which must be the same when the transaction writes.</summary>
    private StepOutcome Remember(Statement statement, StepOutcome outcome)
    {
        if (
            options is { Mode: TransactionMode.ReadOnly } or { Role: < TokenRole.Write }
            || _writeRefusal is not null
            || (outcome.Failure is { } failure && !SeenResult.DependsOnData(failure))
        )
        {
            return outcome;
        }

        var (read, bytes) = (new SeenResult(statement, SeenResult.DigestOf(outcome.Result, outcome.Failure)), WriteSize.Of([statement]));
        lock (_lock)
        {
            // The transaction may never write, so its reads go on without being kept.
            _writeRefusal =
                _reads.Count >= owner.Limits.StatementsMax || _readBytes + bytes > owner.Limits.BytesMax ? TooManyReads
                : !TryKeep(bytes) ? MemoryBudget.ExhaustedInTransaction
                : null;
            if (_writeRefusal is not null)
            {
                ForgetResults();
            }
            else if (!IsOver)
            {
                _reads.Add(read);
                _readBytes += bytes;
            }
        }

        return outcome;
    }

    /// <summary>Reads from the snapshot.</summary>
    private async Task<ReadOutcome> ReadAsync(
        OnSnapshot reading,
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
            return await snapshots.ReadAsync(reading.Snapshot, reading.Lease, statement, describes, memory, deadline, cancellationToken);
        }
        finally
        {
            _readTime += owner.Time.GetElapsedTime(started);
        }
    }

    private async Task<Failure?> OpenSnapshotAsync(Deadline deadline, CancellationToken cancellationToken)
    {
        Bind();
        var (snapshot, lease, refusal) = await snapshots.OpenSnapshotAsync(options.Database, _memory.Share, deadline, cancellationToken);
        if (refusal is not null)
        {
            return Lose(refusal);
        }

        if (!Relocate(new OnSnapshot(snapshot!, lease!)) || Authorize() is not null)
        {
            return Loss ?? Lost();
        }

        Bind();
        return null;
    }

    private Task<StepOutcome> UpgradeAsync(Statement statement, Deadline deadline, CancellationToken cancellationToken)
    {
        if (options.Role < TokenRole.Write)
        {
            return Task.FromResult<StepOutcome>(new(null, TokenRoles.Refusal("Writing", TokenRole.Write, options.Role)));
        }

        if (_writeRefusal is { } refusal)
        {
            return Task.FromResult<StepOutcome>(refusal == TooManyReads ? new(null, refusal) : new(null, Lose(refusal), IsOver: true));
        }

        Bind();
        _basis = _reads.Count > 0 ? (_place as OnSnapshot)?.Snapshot.Index : null;
        Relocate(new Nowhere());
        return SendAsync(statement, deadline, cancellationToken);
    }

    private async Task<StepOutcome> SendAsync(
        Statement? statement,
        Deadline deadline,
        CancellationToken cancellationToken,
        bool describes = false
    )
    {
        try
        {
            while (true)
            {
                if (await TrySendAsync(statement, describes, deadline, cancellationToken) is { } outcome)
                {
                    return outcome;
                }
            }
        }
        catch (OperationCanceledException)
        {
            Dispose();
            throw;
        }
    }

    /// <summary>Executes a request at the transaction's current place.</summary>
    /// <returns>Null if the place has changed before the client could get a result, so that the request must be sent again.</returns>
    private async ValueTask<StepOutcome?> TrySendAsync(
        Statement? statement,
        bool describes,
        Deadline deadline,
        CancellationToken cancellationToken
    )
    {
        if (_place is not OnLeader && await ChooseLeaderAsync(deadline, cancellationToken) is { } refusal)
        {
            return Over(refusal);
        }

        var (place, lost) = await AwaitResumptionAsync(deadline, cancellationToken);
        if (lost is not null)
        {
            return Over(lost);
        }

        var number = place.RequestCount + 1;
        var start = number == 1 ? CreateStart() : null;
        var request = new TransactionRequest(place.Term, id, number, (int)deadline.Remaining.TotalMilliseconds, start, statement)
        {
            Describes = describes,
            Via = Via,
        };
        if (place is WithDelegatedLock { Lock: var held })
        {
            var begun = owner.Time.GetTimestamp();
            if (await delegatedLocks.TryRunAsync(held, request, cancellationToken) is var (outcome, seen))
            {
                // The delegated lock has reserved the memory. If the place has changed, the transaction has ended, or was resumed without
                // this statement.
                var time = owner.Time.GetElapsedTime(begun);
                _leaderTime += time;
                return Relocate(place, from: place, seen is null ? null : () => _history?.Add(seen, time)) ? outcome : null;
            }

            if (IsMember(place))
            {
                Resume(place.Leader, place.Term);
                return ReferenceEquals(_place, place) ? Over(Lost()) : null;
            }

            request = request with { RemainingMs = (int)deadline.Remaining.TotalMilliseconds, Delegated = delegatedLocks.Return(held) };
        }
        else if (start is not null && delegatedLocks.ShouldRequest(place.Leader, start, statement))
        {
            request = request with { Statement = null, RequestsLock = true };
        }

        var answer = await TryAskLeaderAsync(place, request, deadline, cancellationToken);

        // A request that has only asked for the write lock has not executed the statement.
        return request.RequestsLock && statement is not null && answer is { IsOver: false, Failure: null } ? null : answer;
    }

    /// <inheritdoc cref="TrySendAsync"/>
    private async ValueTask<StepOutcome?> TryAskLeaderAsync(
        OnLeader place,
        TransactionRequest request,
        Deadline deadline,
        CancellationToken cancellationToken
    )
    {
        if (IsOver)
        {
            // Its delegated lock has ended with it, so the leader would execute this statement without the earlier ones.
            return Over(Lost());
        }

        if (request is { Start: not null, Statement: not null } or { Delegated: not null })
        {
            request = request with { RemainingMs = (int)Math.Min(request.RemainingMs + ReadCheckTime.TotalMilliseconds, int.MaxValue) };
        }

        var started = owner.Time.GetTimestamp();
        var reply = await leaderCalls.SendAsync(place.Leader, request).WaitAsync(cancellationToken);
        _leaderTime += request.Statement is null ? TimeSpan.Zero : owner.Time.GetElapsedTime(started);
        if (reply is null && request.Start is not null && !deadline.HasPassed && Relocate(new Nowhere()))
        {
            // The client has seen nothing of the transaction yet, so it can begin again at the next leader. The previous leader discards it
            // with its term.
            return null;
        }

        if (reply is null && request.Start is null && await TryFollowAsync(place, deadline, cancellationToken))
        {
            return null;
        }

        var seen =
            request is { Statement: { } statement, Describes: false } && reply is { Point: not null } ? Digest(statement, reply) : null;
        var next = reply?.Grant is { } grant
            ? new WithDelegatedLock(place.Leader, place.Term, request.Number, delegatedLocks.Begin(request.Start!, grant, reply.Point))
            : new OnLeader(place.Leader, place.Term, request.Number) { Resumed = place.Resumed };
        if (!Relocate(next, from: place, () => Record(request, reply, seen)) && !IsOver)
        {
            // The new leader has got the history without this statement, so the client must not see the old leader's result.
            return null;
        }

        return reply is { IsOver: false } ? new(reply.Result, reply.Failure) : Over(reply?.Failure ?? Lost());
    }

    private StepOutcome Over(Failure failure) => new(null, Lose(failure), IsOver: true);

    /// <summary>What the client learns from the leader's response to a statement.</summary>
    private SeenResult Digest(Statement statement, TransactionReply reply) =>
        new(
            statement,
            SeenResult.DigestOf(
                options.HidesIds && reply.Result is { } result ? result with { LastInsertId = 0 } : reply.Result,
                reply.Failure
            )
        );

    /// <summary>Waits for a leader, and makes it the transaction's place. Returns the reason for a failure, or null.</summary>
    private async Task<Failure?> ChooseLeaderAsync(Deadline deadline, CancellationToken cancellationToken) =>
        options.Role < TokenRole.Write ? TokenRoles.Refusal("Writing", TokenRole.Write, options.Role)
        : await leaderCalls.LeaderAsync(deadline, cancellationToken) is not var (leader, term) ? NoLeader()
        : Relocate(new OnLeader(leader, term, RequestCount: 0)) ? null
        : Lost();

    private TransactionStart CreateStart() =>
        new(options.Database, options.Caller, options.Rules, _basis)
        {
            AsOf = _asOf,
            DurationMs = (int)(options.Duration?.TotalMilliseconds ?? 0),
            Reads = _reads,
            ReadsMs = (int)Math.Min(_readTime.TotalMilliseconds, int.MaxValue),
        };

    private Failure NoLeader() =>
        availability.IsStopping
            ? NodeAvailability.Stopping
            : new(
                FailureCode.NoQuorum,
                $"The transaction was not begun: {availability.DescribeQuorum()} Begin it again when more nodes are up. Until then, "
                    + "only reads with the consistency \"local\" work."
            );

    private static Failure Ended { get; } = new(FailureCode.NoSuchTransaction, "The transaction has ended.");

    private static Failure Unanswered { get; } =
        new(FailureCode.OutcomeUnknown, "The wait for the commit has ended early. Check whether it took effect before you run it again.");

    private static Failure TooManyReads { get; } =
        new(
            FailureCode.TooLarge,
            "The transaction has executed too many reads to write now. This statement was not executed; begin it as immediate."
        );

    private static Failure Lost() =>
        new(
            FailureCode.TransactionLost,
            "The leader that executed the transaction does not respond, or is no longer the leader. The "
                + "transaction was rolled back; run it again from the beginning."
        );

    /// <summary>Its current or last statement, whether that runs, since when, and its age at that time.</summary>
    private sealed record Progress(string Sql, bool IsRunning, long Since, TimeSpan Age);
}
