using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Writes;
using DistDb.Node.Platform;
using DistDb.Node.Raft;
using DistDb.Node.Replication.Consensus;
using DistDb.Node.Replication.Integrity;
using DistDb.Node.Replication.Writes;
using DistDb.Node.Transport;

namespace DistDb.Node.Replication.Transactions;

/// <summary>
/// Executes the statements of this node's clients while the leader delegates the write lock to it (docs/adr/0053). They run in their
/// database's lane, in a savepoint that is always rolled back. This node answers only with results and errors that follow from the data. In
/// every other case the transaction returns the write lock, and the leader decides. Thread safe.
/// </summary>
internal sealed class DelegatedLocks(
    NodeId self,
    DatabaseSet databases,
    TransactionExecutor executor,
    WriteScheduler scheduler,
    RaftLoop raft,
    ReplicaPosition position,
    HealthMonitor health,
    VerdictProposer verdicts,
    CommitGroups groups,
    TransactionLimits limits,
    NodeRuntime runtime
)
{
    /// <summary>
    /// A lock is returned when its statements have taken this many times the limit of one, at most a second. The leader checks them in one
    /// step, which neither other writers nor an operator can end, and which must fit into the time of one request.
    /// </summary>
    private const int SpentFactor = 4;

    /// <summary>How long this node requests no lock of a database after it was late. Otherwise it would hold each lock in vain.</summary>
    private static readonly TimeSpan _latePause = TimeSpan.FromSeconds(1);

    /// <summary>How long this node may need for the entries before the grant. All writers of the database wait meanwhile.</summary>
    private static readonly TimeSpan _catchUpMax = TimeSpan.FromMilliseconds(50);

    /// <summary>The leader executes each statement once more to check it. For a slower one, that costs more than a round trip.</summary>
    private static readonly TimeSpan _statementMax = TimeSpan.FromMilliseconds(250);

    /// <summary>
    /// How long this node requests no lock of a database after a wrong result, so that the client's next attempt succeeds.
    /// </summary>
    private static readonly TimeSpan _pause = TimeSpan.FromSeconds(10);

    private readonly ExpiringNames _paused = new(runtime.Time);

    // Guards what waits for the lanes: requests, and the databases whose savepoint is no longer needed.
    private readonly Lock _lock = new();
    private readonly List<Call> _calls = [];
    private readonly HashSet<string> _abandoned = [];

    /// <summary>
    /// Whether a transaction's first request should ask for the write lock instead of carrying its statement, if it has one.
    /// </summary>
    public bool ShouldRequest(NodeId leader, TransactionStart start, Statement? statement) =>
        (!start.Rules.IsConcurrent || (start.Rules.LocksAtFirstWrite && statement is not null && !new StatementShape(statement.Sql).IsRead))
        && (statement is null || IsAboutRows(statement.Sql))
        && databases.RefusalToWrite(start.Database) is null
        && health.CanServe(start.Database)
        && !_paused.Contains(start.Database)
        && (leader != self || groups.IsContended(start.Database));

    /// <summary>Accepts a delegated lock. The caller must <see cref="End"/> it.</summary>
    public DelegatedLock Begin(TransactionStart start, LockGrant grant, ResumePoint? point) =>
        new(start, grant, point, limits.Memory.Open(start.Caller.Share), runtime.Time);

    /// <summary>Executes a request on this node.</summary>
    /// <returns>The outcome, with its digest unless it is a description. Null if the caller must <see cref="Return"/> the write lock, and
    /// send the request to the leader.</returns>
    public async Task<(StepOutcome Outcome, SeenResult? Seen)?> TryRunAsync(
        DelegatedLock delegated,
        TransactionRequest request,
        CancellationToken cancellationToken
    )
    {
        // Most of the client's time must remain for the leader.
        var limit = TimeSpan.FromMilliseconds(Math.Min(_statementMax.TotalMilliseconds, request.RemainingMs / 10.0));

        // Half of a transaction's size fits into one message together with the largest next statement, even with three bytes per character.
        var (database, statement) = (delegated.Start.Database, request.Statement!);
        if (
            !IsAboutRows(statement.Sql)
            || delegated.Passed is { Group.IsClosed: true }
            || !delegated.TryBegin(request.Describes ? 0 : WriteSize.Of([statement]), limits.BytesMax / 2, SpentFactor * limit)
        )
        {
            return null;
        }

        if (position.AppliedOf(database) < delegated.Position)
        {
            using var timeout = runtime.Time.DeadlineAfter(limit < _catchUpMax ? limit : _catchUpMax).CancelAfter(cancellationToken);
            await position.WaitForAsync(database, delegated.Position, timeout.Token).SuppressThrowing();
        }

        cancellationToken.ThrowIfCancellationRequested();
        if (position.AppliedOf(database) < delegated.Position)
        {
            _paused.Add(database, _latePause);
            return null;
        }

        var call = new Call(delegated, request, limit, runtime.NewCompletion<(StepOutcome?, TimeSpan)>());
        lock (_lock)
        {
            _calls.Add(call);
        }

        scheduler.TransactionChanged(database, hasWork: true);
        try
        {
            var (outcome, time) = await call.Completion.Task.WaitAsync(2 * limit, runtime.Time, cancellationToken);

            // In a group, an error may follow from rows that are never committed. A client would not expect that of a constraint.
            if (
                outcome is not { IsOver: false, Result: var result, Failure: var failure }
                || (failure is not null && (delegated.Passed is not null || !SeenResult.DependsOnData(failure)))
            )
            {
                return null;
            }

            var seen = request.Describes ? null : new SeenResult(statement, SeenResult.DigestOf(result, failure));
            return delegated.TryAnswer(seen, time) ? (outcome.Value, seen) : null;
        }
        catch (TimeoutException)
        {
            // The lane may wait for a snapshot or the disk.
            _paused.Add(database, _latePause);
            return null;
        }
    }

    /// <inheritdoc cref="DelegatedLock.Return"/>
    public DelegatedWork Return(DelegatedLock delegated)
    {
        var work = delegated.Return();
        Abandon(delegated);
        return work;
    }

    /// <summary>The leader has the statements of a delegated lock, or its transaction has ended.</summary>
    public void End(DelegatedLock delegated)
    {
        // After a return, the savepoint may already be that of the next transaction.
        var wasReturned = delegated.Interruption.IsCancellationRequested;
        delegated.End();
        if (delegated.Passed is { Group: var group, Context.Transaction: var member })
        {
            // The next member still needs the rows of the group. They are undone when its first transaction returns the lock.
            group.Skip(member);
        }
        else if (!wasReturned)
        {
            Abandon(delegated);
        }
    }

    /// <summary>The leader has found another result than this node gave a client. Either file may be the wrong one.</summary>
    public void OnDifference(string database)
    {
        _paused.Add(database, _pause);
        verdicts.Doubt(database);
    }

    /// <summary>Executes the waiting requests of a database, and undoes those of a lock that has ended. Needs its lane.</summary>
    /// <param name="entry">Its open entry, or null.</param>
    /// <param name="interruption">Stops the running statement.</param>
    public void Run(string database, OpenEntry? entry, CancellationToken interruption)
    {
        List<Call> due;
        bool isAbandoned;
        lock (_lock)
        {
            (due, isAbandoned) = (_calls.FindAll(call => call.Lock.Start.Database == database), _abandoned.Remove(database));
            _calls.RemoveAll(call => call.Lock.Start.Database == database);
        }

        try
        {
            if (isAbandoned)
            {
                databases.Suspend(database);
            }

            foreach (var (delegated, request, limit, completion) in due.Where(call => entry is null && HasGrantedContent(call)))
            {
                using var execution = CancellationTokenSource.CreateLinkedTokenSource(interruption, delegated.Interruption);
                var started = runtime.Time.GetTimestamp();
                delegated.Content.HasWriteLock = true;
                var outcome = executor.Execute(delegated.Start, self, delegated.Content, request, limit, execution.Token);
                completion.SetResult((outcome, runtime.Time.GetElapsedTime(started)));
            }
        }
        finally
        {
            due.ForEach(call => call.Completion.TrySetResult(default));
        }
    }

    /// <summary>
    /// Whether a statement only reads or changes rows, or is about a savepoint. Changes of the schema are often slow, and only the leader
    /// knows for certain which node is the master.
    /// </summary>
    private static bool IsAboutRows(string sql) =>
        new StatementShape(sql) is { ChangesRows: true } or { Verb: "SELECT" or "VALUES" } or { Control: not null }
        && !InternalSchema.MayShowFile(sql);

    /// <summary>
    /// The leader's notice of a lost lock can be late or lost, and other clients' writes, a restore or a drop arrive meanwhile. Each of
    /// them changes the file's position. Without this check, the client would see two states in one transaction.
    /// </summary>
    private bool HasGrantedContent(Call call) =>
        call.Lock is { Interruption.IsCancellationRequested: false, Passed: not { Group.IsClosed: true }, Start.Database: var database }
        && databases.PositionOf(database) == call.Lock.Position.Value
        && raft.Leadership.Term == call.Request.Term
        && health.CanServe(database);

    private void Abandon(DelegatedLock delegated)
    {
        Call? waiting;
        lock (_lock)
        {
            waiting = _calls.Find(call => call.Lock == delegated);
            _calls.RemoveAll(call => call.Lock == delegated);
            _abandoned.Add(delegated.Start.Database);
        }

        waiting?.Completion.SetResult(default);
        scheduler.TransactionChanged(delegated.Start.Database, hasWork: true);
    }

    /// <param name="Completion">Gets no outcome if the request was not executed.</param>
    private sealed record Call(
        DelegatedLock Lock,
        TransactionRequest Request,
        TimeSpan Limit,
        TaskCompletionSource<(StepOutcome? Outcome, TimeSpan Time)> Completion
    );
}
