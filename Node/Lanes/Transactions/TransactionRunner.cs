using System.Diagnostics.CodeAnalysis;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Writes;
using DistDb.Node.Engine;
using DistDb.Node.Engine.Statements;
using DistDb.Node.Machine;
using DistDb.Node.Machine.Platform;
using DistDb.Node.Machine.Telemetry;
using DistDb.Node.Raft;

namespace DistDb.Node.Lanes.Transactions;

/// <summary>
/// The part of a <c>Transaction</c> that the lanes use. While the transaction has a request in a lane, only that lane may use its
/// journal.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "The token source has neither a timer nor a wait handle.")]
internal sealed class LaneTransaction(TransactionOptions options, TransactionJournal journal)
{
    /// <summary>The number of re-executed statements grows with the square of this limit.</summary>
    private const int StepsMax = 100;

    private static readonly TimeSpan _spentMax = TimeSpan.FromSeconds(1);

    public TransactionOptions Options => options;

    public TransactionJournal Journal => journal;

    /// <summary>Cancelled when the transaction has ended.</summary>
    public CancellationTokenSource Ended { get; } = new();

    /// <summary>See <see cref="WriteCommand.AsOf"/>; null until this node has the database.</summary>
    public long? AsOf { get; set; } = options.AsOf;

    /// <summary>The total execution time of the transaction's statements, including re-executions.</summary>
    public TimeSpan Spent { get; set; }

    /// <summary>
    /// Whether the transaction is too expensive to re-execute for each statement. If so, it needs the write lock, and no other transaction
    /// runs concurrently.
    /// </summary>
    public bool IsLong => Spent > _spentMax || journal.Steps.Count > StepsMax;

    /// <summary>The key of the transaction's queue in the <see cref="ConflictQueues"/>, or null.</summary>
    public int? Queue { get; set; }

    /// <summary>Until when its request may wait in that queue; null if it is not waiting.</summary>
    public Deadline? QueuedUntil { get; set; }

    /// <summary>
    /// When other transactions in the queue stop waiting for this one because its client is idle; null during a request or the commit.
    /// </summary>
    public Deadline? PausesAt { get; set; }
}

/// <summary>What a transaction wants from its lane.</summary>
/// <param name="Deadline">The deadline for both waiting and execution.</param>
internal sealed record LaneRequest(Statement Statement, Deadline Deadline)
{
    /// <summary>Whether to describe the statement instead of executing it. The result contains the description as rows.</summary>
    public bool Describes { get; init; }

    /// <summary>The node to which the client has sent the statement; null for this one.</summary>
    public NodeId? Via { get; init; }
}

/// <summary>
/// Executes the statements of this node's interactive transactions, with their permissions and limits (docs/design/transactions.md). They
/// run in their database's lane, between two entries, in a savepoint that is always rolled back. Thread safe.
/// </summary>
internal sealed class TransactionRunner(
    NodeId self,
    DatabaseSet databases,
    WriteScheduler scheduler,
    ReplicaPosition position,
    AppliedState applied,
    Authority authority,
    NodeAvailability availability,
    IDamagePolicy damage,
    DiskMonitor disks,
    TransactionLimits limits,
    NodeInstruments instruments,
    NodeRuntime runtime
)
{
    private readonly Lock _lock = new();
    private readonly List<Call> _waiting = [];
    private readonly ConflictQueues _conflicts = new(runtime.Time);

    // The databases whose savepoint is no longer needed, and the databases that a long transaction with the write lock uses exclusively.
    private readonly HashSet<string> _abandoned = [];
    private readonly Dictionary<string, LaneTransaction> _exclusive = [];

    public static Failure Interrupted { get; } =
        new(
            FailureCode.TransactionLost,
            "The statement was interrupted, because its database is being dropped or replaced, or because the node is stopping. The "
                + "transaction was rolled back; run it again from the beginning."
        );

    /// <summary>The error for a transaction whose database was dropped or restored.</summary>
    public static Failure Replaced(string database) =>
        new(
            FailureCode.TransactionLost,
            $"The database \"{database}\" was dropped or replaced in the meantime. The transaction was rolled back; begin it again."
        );

    /// <summary>Returns why a transaction cannot continue on the current data even if its results are unchanged, or null.</summary>
    /// <param name="isOvertaken">Whether the journal is pinned, and another client has written since.</param>
    public static Failure? FindLoss(DatabaseSet databases, string database, TransactionJournal journal, bool isOvertaken)
    {
        var hasSeenContent = journal.IsPinned || journal.Steps.Count > 0 || journal.IsResumed;
        return !hasSeenContent ? null
            : databases.IsReplacedAfter(database, journal.Position) ? Replaced(database)
            : isOvertaken ? TransactionJournal.Overtaken
            : databases.MayBeReplacedAfter(database, journal.Position) ? MayBeReplaced
            : null;
    }

    /// <summary>Executes a request when the database's lane is free. The transaction must have no other pending request.</summary>
    public Task<StepOutcome> RunAsync(LaneTransaction transaction, LaneRequest request)
    {
        var call = new Call(transaction, request, runtime.NewCompletion<StepOutcome>());
        lock (_lock)
        {
            transaction.PausesAt = null;

            // A transaction that another thread has just ended would never leave its queue again.
            var mayConflict = transaction is { Journal.IsPinned: false, Ended.IsCancellationRequested: false };
            if (mayConflict && !request.Describes)
            {
                _conflicts.Join(transaction, request.Statement, request.Deadline);
            }

            _waiting.Add(call);
        }

        scheduler.TransactionChanged(transaction.Options.Database, hasWork: true);
        if (transaction.Ended.IsCancellationRequested || availability.IsStopping)
        {
            Refuse(other => other == call, Interrupted);
        }

        return call.Completion.Task;
    }

    /// <summary>
    /// Notes that a transaction has ended. Stops its request, and lets the transactions that were waiting for it continue.
    /// </summary>
    /// <param name="undoes">Whether the writer may still hold changes of the transaction that no entry will undo.</param>
    public void End(LaneTransaction transaction, bool undoes)
    {
        var (database, hasWork) = (transaction.Options.Database, undoes);
        transaction.Ended.Cancel();
        lock (_lock)
        {
            hasWork |= _conflicts.Leave(transaction);
            hasWork |= _exclusive.GetValueOrDefault(database) == transaction && _exclusive.Remove(database);
            _ = undoes && _abandoned.Add(database);
        }

        Refuse(call => call.Transaction == transaction, Interrupted);
        if (hasWork)
        {
            scheduler.TransactionChanged(database, hasWork: true);
        }
    }

    /// <summary>Whether this is a long transaction for which other transactions on this node are waiting.</summary>
    public bool IsAwaited(LaneTransaction transaction)
    {
        lock (_lock)
        {
            var database = transaction.Options.Database;
            return _exclusive.GetValueOrDefault(database) == transaction
                && _waiting.Exists(call => call.Database == database && MustWait(call));
        }
    }

    /// <summary>Records the error of a statement or commit if it is a conflict, so that the same statement waits next time.</summary>
    /// <returns>The error for the client.</returns>
    public Failure NoteConflict(LaneTransaction transaction, Failure failure)
    {
        if (failure.Code != FailureCode.Busy)
        {
            return failure;
        }

        instruments.TransactionConflicted(transaction.Options.Database);
        if (transaction.Journal.Steps.ElementAtOrDefault(failure.StatementIndex ?? transaction.Journal.ConflictPosition ?? -1) is { } step)
        {
            lock (_lock)
            {
                _conflicts.NoteConflict(transaction.Options.Database, step.Statement.Sql);
            }
        }

        return failure with
        {
            StatementIndex = null,
        };
    }

    /// <summary>Ends the requests that have waited too long. Called every few dozen milliseconds, and when the node stops.</summary>
    public void Sweep()
    {
        Refuse(call => availability.IsStopping, NodeAvailability.Stopping);
        Refuse(call => call.Request.Deadline.HasPassed, TimedOut);
        List<string> due;
        lock (_lock)
        {
            due = [.. _waiting.Where(call => call.Transaction.QueuedUntil is not null && !MustWait(call)).Select(call => call.Database)];
        }

        due.ForEach(database => scheduler.TransactionChanged(database, hasWork: true));
    }

    /// <summary>Executes a database's waiting requests, and undoes an ended transaction. The caller must hold the lane.</summary>
    /// <param name="interruption">Stops the running statement, and ends its transaction.</param>
    public void Run(string database, CancellationToken interruption)
    {
        List<Call> due;
        bool isAbandoned;
        lock (_lock)
        {
            (due, isAbandoned) = (_waiting.FindAll(call => call.Database == database), _abandoned.Remove(database));
        }

        if (isAbandoned)
        {
            databases.Suspend(database);
        }

        foreach (var call in due.Where(TryTake))
        {
            Run(call, interruption);
        }
    }

    private static Failure MayBeReplaced { get; } =
        new(
            FailureCode.TransactionLost,
            "The database changed during the transaction, and after a restart or catch-up, the node cannot rule out that it was "
                + "restored. The transaction was rolled back; run it again from the beginning."
        );

    private static Failure TimedOut { get; } =
        new(
            FailureCode.Timeout,
            "database is locked: this node was executing the writes of other clients, or waiting for their commit, until the request's "
                + "time limit. The transaction was rolled back; run it again.",
            SqliteErrors.Busy
        );

    /// <summary>The caller holds the lock.</summary>
    private bool MustWait(Call call) =>
        !call.Transaction.Journal.IsPinned && (_exclusive.ContainsKey(call.Database) || _conflicts.MustWait(call.Transaction));

    private bool TryTake(Call call)
    {
        lock (_lock)
        {
            if (MustWait(call) || !_waiting.Remove(call))
            {
                return false;
            }

            call.Transaction.QueuedUntil = null;
            return true;
        }
    }

    private void Refuse(Predicate<Call> which, Failure reason)
    {
        List<Call> refused;
        lock (_lock)
        {
            refused = _waiting.FindAll(which);
            refused.ForEach(call => _waiting.Remove(call));
        }

        refused.ForEach(call => call.Completion.SetResult(new(null, reason, IsOver: true)));
    }

    private void Run(Call call, CancellationToken interruption)
    {
        var (transaction, started) = (call.Transaction, runtime.Time.GetTimestamp());
        using var execution = CancellationTokenSource.CreateLinkedTokenSource(interruption, transaction.Ended.Token);
        var outcome = new StepOutcome(null, Interrupted, IsOver: true);
        try
        {
            outcome = FindRefusal(transaction) is { } refusal
                ? new(null, refusal, IsOver: true)
                : Execute(transaction, call.Request, execution.Token);
        }
        catch (Exception e) when (InternalErrors.IsBug(e))
        {
            outcome = new(null, InternalErrors.Failure, IsOver: true);
            throw;
        }
        catch (StorageFailedException e) when (e.IsOfChecksum)
        {
            // If another node has an intact copy, the client can retry there.
            var code = damage.KeepsDamaged(e) ? FailureCode.TransactionLost : FailureCode.Repairing;
            outcome = new(null, e.ToDamageFailure() with { Code = code }, IsOver: true);
            throw;
        }
        finally
        {
            lock (_lock)
            {
                transaction.Spent += runtime.Time.GetElapsedTime(started);
                transaction.PausesAt = runtime.Time.DeadlineAfter(ConflictQueues.PauseMax);
                if (transaction is { IsLong: true, Journal.IsPinned: true, Ended.IsCancellationRequested: false })
                {
                    _exclusive[call.Database] = transaction;
                }
            }

            call.Completion.SetResult(outcome);
        }
    }

    /// <summary>
    /// Returns why the transaction cannot continue, or null. The leader's notice of a lost lock can be late or lost, while other writes, a
    /// restore or a drop arrive. Each of these changes the file's position. Without this check, one transaction would see two states.
    /// </summary>
    private Failure? FindRefusal(LaneTransaction transaction)
    {
        var (database, journal) = (transaction.Options.Database, transaction.Journal);
        return authority.CheckWriter(transaction.Options.Caller, database, transaction.AsOf)
            ?? (databases.Names.Contains(database) ? null : DatabaseSet.NoSuchDatabase(database))
            ?? availability.Refusal(database)
            ?? FindLoss(databases, database, journal, isOvertaken: journal.IsPinned && databases.PositionOf(database) > journal.Position);
    }

    private StepOutcome Execute(LaneTransaction transaction, LaneRequest request, CancellationToken interruption)
    {
        var (caller, database, journal, rules) = (
            transaction.Options.Caller,
            transaction.Options.Database,
            transaction.Journal,
            applied.Rules
        );
        journal.Protocol = rules.Protocol;
        journal.Master = request.Via == rules.Master ? rules.Master.Value : journal.Master;
        using var rows = limits.Memory.Open(caller.Share);
        var rights = new WriteRights(rules.MayChangeSchema(journal.Master ?? self.Value, caller.Client), caller.Role, limits.ResultBytesMax)
        {
            ResultMemory = rows,
            RefusesLocalTime = caller.RefusesLocalTime,
            KeepsDamaged = damage.KeepsDamaged,
            FollowerRoom = () => disks.FollowerRoom,
            LogTimeMs = databases.LastTimeMs,
            Interruption = interruption,
        };
        var (statement, limit) = (request.Statement, request.Deadline.Remaining);
        using var lease = databases.LeaseForWriting(database);

        // This check comes first, because the reads that it makes unnecessary must not count towards the size limit.
        var outcome = lease.Writer.Steps.Check(journal, rights, limit);
        if (outcome.IsOver)
        {
            return interruption.IsCancellationRequested ? new(null, Interrupted, IsOver: true) : outcome;
        }

        // Include the entries of other databases, so that a leader that was restarted before those entries can rule out a restore.
        journal.Position = Math.Max(journal.Position, position.AppliedOf(database).Value);
        journal.DropUnneededReads();
        outcome =
            FindExcess(journal, statement) is { } excess ? new(null, excess)
            : request.Describes ? lease.Writer.Steps.Describe(journal, statement, rights, limit)
            : lease.Writer.Steps.Step(journal, statement, rights, limit);
        return interruption.IsCancellationRequested ? new(null, Interrupted, IsOver: true) : outcome;
    }

    private Failure? FindExcess(TransactionJournal journal, Statement statement) =>
        journal.StatementCount >= limits.StatementsMax || journal.Bytes + WriteSize.Of([statement]) > limits.BytesMax
            ? new(
                FailureCode.TooLarge,
                $"A transaction can have at most {limits.StatementsMax} writing statements and {limits.BytesMax} bytes of SQL and "
                    + "parameters. This statement was not executed; commit or roll back the transaction."
            )
            : null;

    private sealed class Call(LaneTransaction transaction, LaneRequest request, TaskCompletionSource<StepOutcome> completion)
    {
        public LaneTransaction Transaction => transaction;

        public LaneRequest Request => request;

        public TaskCompletionSource<StepOutcome> Completion => completion;

        public string Database => transaction.Options.Database;
    }
}
