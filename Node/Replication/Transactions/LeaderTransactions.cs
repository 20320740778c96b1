using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Statements;
using DistDb.Node.Database.Writes;
using DistDb.Node.Platform;
using DistDb.Node.Raft;
using DistDb.Node.Replication.Monitoring;
using DistDb.Node.Replication.Writes;
using DistDb.Node.Telemetry;
using DistDb.Node.Transport;
using static DistDb.Node.Replication.Transactions.LeaderStage;

namespace DistDb.Node.Replication.Transactions;

/// <summary>
/// The interactive transactions of all clients, at the leader (docs/adr/0018). It executes their statements in their database's lane,
/// concurrently or with the write lock (<see cref="WriteQueue"/>), and ends transactions that take too long. A commit is queued like any
/// other write and receives the statements here. It forgets them at the end of its term; their nodes resume them at the next leader
/// (docs/adr/0055). Thread safe; its lock is not held during a statement. The lock may be delegated to the client's node, which then
/// executes the statements first (<see cref="DelegatedLocks"/>).
/// </summary>
/// <param name="send">Sends a response to a node.</param>
internal sealed class LeaderTransactions(
    DatabaseSet databases,
    ReplicaPosition position,
    WriteQueue queue,
    WriteScheduler scheduler,
    TransactionExecutor executor,
    Authority authority,
    TransactionLimits limits,
    NodeInstruments instruments,
    NodeRuntime runtime,
    Action<NodeId, TransactionReply> send
)
{
    private readonly Lock _lock = new();

    /// <summary>Transactions that this node ended, so that their clients receive the reason.</summary>
    private readonly RecentEnds _ended = new(limits.CountMax);

    /// <summary>Transactions that their clients ended, so that a late or repeated begin does not start them again.</summary>
    private readonly RecentEnds _endedByClient = new(limits.CountMax);
    private readonly Dictionary<Guid, LeaderTransaction> _all = [];

    private readonly Dictionary<string, DatabaseTransactions> _byDatabase = [];

    // Until when each node counts as alive because of its last new request. A repeated one does not count: its node may hear nothing.
    private readonly Dictionary<NodeId, Deadline> _activeUntil = [];

    // The nodes that have lost a transaction by their silence, with their incarnations, until they respond or are restarted. They must not
    // delay all writers once more.
    private readonly Dictionary<NodeId, ulong> _failed = [];
    private readonly ConflictQueues _conflicts = new(runtime.Time);

    // What the current event does once it has released the lock, because that wakes other threads.
    private List<Action>? _afterwards;
    private Term? _term;

    /// <summary>This node.</summary>
    public required NodeId Self { get; init; }

    /// <summary>
    /// Called with a database in which a statement had another result than on its client's node, before the client gets the error.
    /// </summary>
    public required Action<string> OnDifference { get; init; }

    /// <summary>The state of a node.</summary>
    public required Func<NodeId, OriginState> OriginOf { get; init; }

    /// <summary>
    /// Returns the time that a new entry would have, in milliseconds since 1970 UTC. From now on, no entry is earlier than the argument.
    /// </summary>
    public required Func<long, long> NextTimeMs { get; init; }

    /// <summary>Accepts the transactions of a term from now on, and ends those of another.</summary>
    /// <param name="term">The term; null if this node is not the leader.</param>
    public void Lead(Term? term) =>
        Change(() =>
        {
            foreach (var transaction in term == _term ? [] : _all.Values.ToList())
            {
                End(transaction, null);
            }

            _term = term;
        });

    /// <summary>Processes a request, if this node leads its term. Thread safe.</summary>
    public void Receive(NodeId from, TransactionRequest request)
    {
        var incarnation = OriginOf(from).Incarnation;
        Change(() =>
        {
            if (request.IsKeepAlive)
            {
                var transaction = _all.GetValueOrDefault(request.Transaction);
                transaction?.IdleAt = runtime.Time.DeadlineAfter(limits.Idle);
                if (transaction is { Stage: Delegated } && request.Delegated is { } work)
                {
                    // Only in this stage: a node that has returned the lock also sends these while it waits for an answer in vain.
                    NoteActive(from);
                    transaction.Spent = TimeSpan.FromMilliseconds((long)transaction.Start.ReadsMs + work.SpentMs);
                }
                else if (request.Delegated is not null && _ended.Find(request.Transaction) is { } reason)
                {
                    // The first notice may have been lost, and the client is still working in vain.
                    Reply(from, new(request.Term, request.Transaction, TransactionReply.Unrequested, IsOver: true, null, reason));
                }
            }
            else if (request.Term == _term)
            {
                Take(from, incarnation, request);
            }
        });
    }

    /// <summary>The transactions whose requests wait.</summary>
    public List<ActivityItem> List()
    {
        (LeaderTransaction Transaction, string? Sql)[] waiting;
        lock (_lock)
        {
            waiting = [.. _all.Values.Where(t => t.Stage is Waiting or Withheld).Select(t => (t, t.Stage.Request!.Statement?.Sql))];
        }

        return
        [
            .. from entry in waiting
            let start = entry.Transaction.Start
            let id = ActivityId.OfTransaction(entry.Transaction.Origin.Value, entry.Transaction.Id)
            let blocker = queue.BlockerOf(start.Database)
            where blocker != id
            select new ActivityItem(
                id,
                "transaction",
                start.Database,
                ActivityItem.Shorten(entry.Sql ?? "BEGIN"),
                start.Caller.Token,
                start.Caller.Client,
                entry.Transaction.Origin.Value,
                AgeMs: 0
            )
            {
                TokenId = start.Caller.TokenId,
            }.WaitingFor(blocker),
        ];
    }

    /// <summary>Ends the transactions that have reached a deadline. Called every few dozen milliseconds.</summary>
    /// <param name="mayAuthorize">Whether to end those whose callers are no longer accepted, too.</param>
    public void Sweep(bool mayAuthorize) =>
        Change(() =>
        {
            foreach (var transaction in mayAuthorize ? _all.Values.Where(t => t.Stage is not Proposed).ToList() : [])
            {
                // A transaction with the write lock would delay the copy of a database that is being moved, and could never commit.
                var (caller, database) = (transaction.Start.Caller, transaction.Start.Database);
                if (
                    (
                        authority.Check(caller)
                        ?? authority.CheckMove(database, passesFreeze: caller.Client is null)
                        ?? authority.CheckAlarm(database)
                    ) is
                    { } refusal
                )
                {
                    Abort(transaction, refusal);
                }
            }

            foreach (var (node, incarnation) in _failed)
            {
                if (OriginOf(node) is var origin && (!origin.IsSilent || origin.Incarnation != incarnation))
                {
                    _failed.Remove(node);
                }
            }

            // A lane may also give up its entry without a step for that, for example before a repair.
            _all.Values.Where(t => t.Stage is Withheld).ToList().ForEach(AnswerIfDecided);
            foreach (var transaction in _all.Values.ToList().Where(t => t.Stage is not (Proposed or Executing or Ended)))
            {
                ExpireIfDue(transaction);
            }

            foreach (var transaction in _all.Values.Where(t => t is { Stage: Waiting, QueuedUntil: not null } && !_conflicts.MustWait(t)))
            {
                Signal(transaction, hasWork: true);
            }
        });

    /// <summary>Executes the waiting requests of a database's transactions, and undoes one that has ended. Needs its lane.</summary>
    /// <param name="database">The database.</param>
    /// <param name="entry">Its open entry, or null.</param>
    /// <param name="interruption">Stops the running statement, and ends its transaction.</param>
    public void Run(string database, OpenEntry? entry, CancellationToken interruption)
    {
        LeaderTransaction[] waiting = [];
        var hasEnded = false;
        Change(() =>
        {
            if (queue.GrantLock(database) is { Stage: not Ended } begun)
            {
                _byDatabase[database].LockHolder = begun;
            }

            if (_byDatabase.GetValueOrDefault(database) is { } state)
            {
                waiting = [.. state.Open.Where(t => t.Stage is Waiting && (!t.NeedsWriteLock || t == state.LockHolder))];
                hasEnded = state.Present is { Stage: Ended };
                state.Present = hasEnded ? null : state.Present;
                Retire(database, state);
            }
        });
        if (hasEnded)
        {
            databases.Suspend(database);
        }

        foreach (var transaction in waiting)
        {
            Run(transaction, entry, interruption);
        }
    }

    /// <summary>A database's open entry was committed or rolled back. Answers the statements that have run on top of it.</summary>
    public void EntryDecided(string database) =>
        Change(() => _byDatabase.GetValueOrDefault(database)?.Open.FindAll(t => t.Stage is Withheld).ForEach(AnswerIfDecided));

    /// <summary>A transaction's commit has arrived. While it waits in the queue, its client is not idle.</summary>
    public void CommitArrived(WriteCommand commit, TimeSpan remaining) =>
        Change(() =>
        {
            var id = commit.Interactive!.Transaction;
            var transaction = _all.GetValueOrDefault(id);
            transaction?.CommitDeadline = runtime.Time.DeadlineAfter(remaining);
            if (
                commit.Group is GroupPlace.First { Heir: { } heir }
                && _all.GetValueOrDefault(heir) is { Stage.Request.RequestsLock: true } open
            )
            {
                // Its client has long had its answer, so the time limit of that request no longer applies.
                open.RequestDeadline = runtime.Time.DeadlineAfter(remaining + limits.Idle);
            }
            else if (commit.Group is GroupPlace.Successor)
            {
                // Its own node has answered its request for the lock. A grant would now block the database until the idle limit.
                _endedByClient.Add(id, EndedByClient);
                if (transaction is not null)
                {
                    End(transaction, null);
                }
            }
        });

    /// <summary>
    /// A write, or its repetition, was refused. If it is a commit, the idle limit applies again. Otherwise a transaction whose node does
    /// not hear of the refusal would keep the write lock until the commit's time limit.
    /// </summary>
    public void Refused(WriteCommand write)
    {
        if (write.Interactive is { Transaction: var id })
        {
            Change(() => _all.GetValueOrDefault(id)?.CommitDeadline = null);
        }
    }

    /// <summary>A batch has compared the results of a transaction. Statements that waited for it see that batch.</summary>
    /// <param name="commit">The commit from the client's node.</param>
    /// <param name="failure">Why it cannot be committed, or null.</param>
    public void CommitExecuted(WriteCommand commit, Failure? failure) =>
        Change(() =>
        {
            NoteDifference(commit.Database, failure);
            if (_all.TryGetValue(commit.Interactive!.Transaction, out var transaction))
            {
                (transaction.CommitDeadline, transaction.IdleAt) = (null, runtime.Time.DeadlineAfter(limits.Idle));
                NoteConflict(transaction, failure);
                if (_conflicts.Leave(transaction))
                {
                    Signal(transaction, hasWork: true);
                }
            }
        });

    /// <summary>Finds the transaction to commit as part of the current batch.</summary>
    /// <param name="commit">The commit from the client's node.</param>
    /// <returns>Why it cannot be committed, or null.</returns>
    public Failure? Find(WriteCommand commit, out TransactionJournal? content)
    {
        if (commit.Group is GroupPlace.Successor { Rules: var rules })
        {
            // A batch can be executed again, so each execution compares all results afresh.
            content = new(commit.Interactive!, rules) { Unchecked = new(commit.Delegated?.Statements ?? []), HasWriteLock = true };
            return null;
        }

        var id = commit.Interactive!.Transaction;
        Change(() =>
        {
            if (
                _all.GetValueOrDefault(id) is { Stage: Delegated } delegated
                && !delegated.TryReserve(TakeBack(delegated, commit.Delegated))
            )
            {
                End(delegated, MemoryBudget.ExhaustedInTransaction);
            }
        });
        using var held = _lock.EnterScope();
        content = _all.TryGetValue(id, out var transaction) ? transaction.Content : null;
        return content is null ? _ended.Find(id) ?? Unknown : null;
    }

    /// <summary>
    /// Commits a transaction that has written nothing, which needs no log entry. Can be repeated, because the answer may be lost.
    /// </summary>
    /// <returns>False if the transaction has writes, or was not found.</returns>
    public bool TryCommitWithoutWrites(WriteCommand commit)
    {
        var (id, isCommitted) = (commit.Interactive!.Transaction, false);
        Change(() =>
        {
            if (_all.TryGetValue(id, out var transaction) && transaction.Content is { HasWritten: false, HasUnchecked: false })
            {
                End(transaction, null);
                _endedByClient.Add(id, CommittedWithoutWrites);
            }

            isCommitted = _endedByClient.Find(id) == CommittedWithoutWrites;
        });
        return isCommitted;
    }

    /// <summary>The transaction is part of a proposed batch. It releases the write lock. Needs its lane.</summary>
    public void Committing(WriteCommand commit) =>
        Change(() =>
        {
            if (_all.TryGetValue(commit.Interactive!.Transaction, out var transaction))
            {
                transaction.Move(new Proposed());
                Leave(transaction);
            }
        });

    /// <summary>The transaction's entry is committed.</summary>
    public void Committed(WriteCommand commit)
    {
        lock (_lock)
        {
            _all.Remove(commit.Interactive!.Transaction, out var transaction);
            transaction?.Move(new Ended());
            transaction?.Memory.Dispose();
            _endedByClient.Add(commit.Interactive.Transaction, EndedByClient);
        }
    }

    /// <summary>A lane has given up its open entry, if it had one. The log decides about the commits in it.</summary>
    public void EntryDiscarded(OpenEntry? entry)
    {
        foreach (var (write, _) in entry?.Batch?.Succeeded.Where(s => s.Write.Command.Interactive is not null) ?? [])
        {
            Committed(write.Command);
        }
    }

    /// <summary>Ends the transactions of a database that is dropped or replaced.</summary>
    public void DatabaseGone(string database) =>
        Change(() =>
        {
            foreach (var transaction in _all.Values.Where(t => t.Start.Database == database && t.Stage is not Proposed).ToList())
            {
                // A move also drops its database. Its clients need the new address, or they would fail instead of following it.
                Abort(transaction, authority.CheckMove(database) ?? TransactionExecutor.Replaced(database));
            }
        });

    private static Failure EntryLost { get; } =
        new(
            FailureCode.TransactionLost,
            "The statement has seen writes of other clients that the leader could not commit. The transaction was rolled back; run it "
                + "again from the beginning."
        );

    private static Failure Unknown { get; } =
        new(
            FailureCode.TransactionLost,
            "The leader changed or was restarted during the transaction. The transaction was rolled back; run it again from the beginning."
        );

    private static Failure EndedByClient { get; } =
        new(FailureCode.NoSuchTransaction, "The transaction was already committed or rolled back.");

    private static Failure CommittedWithoutWrites { get; } = new(FailureCode.NoSuchTransaction, "The transaction was already committed.");

    /// <summary>Runs an event under the lock, and then what it has left for afterwards.</summary>
    private void Change(Action change)
    {
        List<Action>? afterwards;
        lock (_lock)
        {
            change();
            (afterwards, _afterwards) = (_afterwards, null);
        }

        afterwards?.ForEach(action => action());
    }

    private void Reply(NodeId to, TransactionReply reply) => (_afterwards ??= []).Add(() => send(to, reply));

    private void Signal(LeaderTransaction transaction, bool hasWork) =>
        (_afterwards ??= []).Add(() => scheduler.TransactionChanged(transaction.Start.Database, hasWork));

    /// <summary>Takes a transaction out of its database's queues.</summary>
    private void Leave(LeaderTransaction transaction)
    {
        var (database, hasWork) = (transaction.Start.Database, _conflicts.Leave(transaction));
        if (_byDatabase.GetValueOrDefault(database) is { } state && state.Open.Remove(transaction))
        {
            // The batch of a commit has already undone its statements.
            state.Present = transaction.Stage is Proposed && state.Present == transaction ? null : state.Present;
            hasWork |= state.Present == transaction || (state.LockHolder == transaction && state.Open.Count > 0);
            state.LockHolder = state.LockHolder == transaction ? null : state.LockHolder;
            Retire(database, state);
        }

        if (transaction.NeedsWriteLock)
        {
            queue.ReleaseLock(transaction);
        }

        Signal(transaction, hasWork);
    }

    private void Retire(string database, DatabaseTransactions state)
    {
        if (state is { Open.Count: 0, Present: null })
        {
            _byDatabase.Remove(database);
        }
    }

    private void NoteDifference(string database, Failure? failure)
    {
        if (TransactionJournal.IsDifference(failure))
        {
            // The client will run the transaction again, on this node. If this file is the wrong one, all nodes would then store its value.
            (_afterwards ??= []).Add(() => OnDifference(database));
        }
    }

    private void NoteConflict(LeaderTransaction transaction, Failure? failure)
    {
        if (failure?.Code != FailureCode.Busy)
        {
            return;
        }

        instruments.TransactionConflicted(transaction.Start.Database);
        if (transaction.Content?.ConflictingSql is { } sql)
        {
            _conflicts.NoteConflict(transaction.Start.Database, sql);
        }
    }

    /// <summary>Executes a transaction's request, unless it must wait.</summary>
    private void Run(LeaderTransaction transaction, OpenEntry? entry, CancellationToken interruption)
    {
        using var execution = CancellationTokenSource.CreateLinkedTokenSource(interruption);
        TransactionRequest? request = null;
        var hasWriteLock = false;
        Change(() =>
        {
            if (interruption.IsCancellationRequested)
            {
                Signal(transaction, hasWork: true);
            }
            else if (MayRun(transaction, isOnEntry: entry is not null))
            {
                var state = _byDatabase[transaction.Start.Database];
                (request, hasWriteLock, state.Present) = (transaction.Stage.Request, state.LockHolder == transaction, transaction);
                transaction.Move(new Executing(request, execution));
                transaction.QueuedUntil = null;
            }
        });
        if (request is null)
        {
            return;
        }

        var (outcome, started) = (new StepOutcome(null, TransactionExecutor.Interrupted, IsOver: true), runtime.Time.GetTimestamp());
        try
        {
            outcome = Execute(transaction, request, hasWriteLock, execution.Token);
        }
        catch (Exception e) when (InternalErrors.IsBug(e))
        {
            // This answer shows no data, so it need not wait for the open entry.
            (outcome, entry) = (new(null, InternalErrors.Failure, IsOver: true), null);
            throw;
        }
        catch (StorageFailedException e) when (e.IsOfChecksum)
        {
            (outcome, entry) = (new(null, DatabaseWriter.Damaged(e) with { Code = FailureCode.TransactionLost }, IsOver: true), null);
            throw;
        }
        finally
        {
            Change(() =>
            {
                transaction.Spent += runtime.Time.GetElapsedTime(started);
                NoteDifference(transaction.Start.Database, outcome.Failure);
                NoteConflict(transaction, outcome.Failure);
                if (transaction.Stage is not Ended)
                {
                    AnswerExecuted(transaction, outcome, entry);
                }
            });
        }
    }

    /// <param name="entry">The uncommitted entry that the outcome may depend on, or null.</param>
    private void AnswerExecuted(LeaderTransaction transaction, StepOutcome outcome, OpenEntry? entry)
    {
        if (outcome.IsPostponed)
        {
            transaction.Move(new Waiting(transaction.Stage.Request, IsPostponed: true));
        }
        else if (!outcome.IsOver && !transaction.TryReserve(RowCollector.BytesOf(outcome.Result?.Rows)))
        {
            // The statement cannot be undone alone. And transactions that kept their memory could all wait for each other's.
            Answer(transaction, null, MemoryBudget.ExhaustedInTransaction, isOver: true);
        }
        else if (entry is null)
        {
            Answer(transaction, outcome.Result, outcome.Failure, outcome.IsOver);
        }
        else
        {
            // The statement has seen the rows of an entry that is not committed yet. If this leader is cut off, they never will be. A
            // client that got them now could act on data that has never existed, so the answer waits for the entry.
            transaction.Move(new Withheld(transaction.Stage.Request, outcome, entry));
            AnswerIfDecided(transaction);
        }
    }

    private void AnswerIfDecided(LeaderTransaction transaction)
    {
        switch (transaction.Stage)
        {
            case Withheld { Entry.Stage: EntryStage.RolledBack }:
                Answer(transaction, null, EntryLost, isOver: true);
                break;
            case Withheld { Outcome: var outcome, Entry: { Stage: not EntryStage.Executed, Index: var index } }:
                transaction.Applied = LogIndex.Max(transaction.Applied, index);
                Answer(transaction, outcome.Result, outcome.Failure, outcome.IsOver);
                break;
        }
    }

    /// <summary>
    /// A request without a statement takes the write lock or resumes a transaction, and waits for the end of an open entry. Otherwise its
    /// client would have the lock while its other connections cannot see that entry yet, and could overwrite it (docs/adr/0058).
    /// </summary>
    private bool MayRun(LeaderTransaction transaction, bool isOnEntry) =>
        transaction.Stage is Waiting waiting
        && !(isOnEntry && (waiting.IsPostponed || waiting.Request!.Statement is null || transaction.IsLong))
        && _byDatabase[transaction.Start.Database].LockHolder is var holder
        && (holder == transaction || !(transaction.NeedsWriteLock || holder is { IsLong: true } || _conflicts.MustWait(transaction)));

    private void Take(NodeId from, ulong incarnation, TransactionRequest request)
    {
        if ((_ended.Find(request.Transaction) ?? _endedByClient.Find(request.Transaction)) is { } reason)
        {
            Reply(from, new(request.Term, request.Transaction, request.Number, IsOver: true, null, reason));
            return;
        }

        if (!_all.TryGetValue(request.Transaction, out var transaction))
        {
            if (request.Start is not { } start)
            {
                if (request.Statement is null)
                {
                    // The rollback may have arrived before the begin.
                    _endedByClient.Add(request.Transaction, EndedByClient);
                }

                Reply(
                    from,
                    new(request.Term, request.Transaction, request.Number, IsOver: true, null, request.Statement is null ? null : Unknown)
                );
                return;
            }

            if (_failed.TryGetValue(from, out var failed) && failed == incarnation && request.Resumption is null)
            {
                // The node may be able to send, but not to receive. It repeats the request until it is answered.
                return;
            }

            if (Refusal(start) is { } refusal)
            {
                Reply(from, new(request.Term, request.Transaction, request.Number, IsOver: true, null, refusal));
                return;
            }

            transaction = new(request.Transaction, from, start, limits.Memory.Open(start.Caller.Share)) { Incarnation = incarnation };
            _all.Add(transaction.Id, transaction);
            (_byDatabase.GetValueOrDefault(start.Database) ?? (_byDatabase[start.Database] = new())).Open.Add(transaction);
        }
        else if (from != transaction.Origin || request.Number <= transaction.Number)
        {
            // The client's node repeats a request until it has an answer. Executing it again would add an INSERT to the transaction twice.
            if (
                ((transaction.Stage as Idle)?.Reply ?? (transaction.Stage as Delegated)?.Reply) is { } reply
                && reply.Number == request.Number
            )
            {
                Reply(from, reply);
            }

            return;
        }
        else if (request.Resumption is not null)
        {
            // It has got the lock from its own node instead, and the group was closed before it ended. It keeps its place in the queue.
            if (transaction.Stage is not (Delegated or Waiting { Request.RequestsLock: true }))
            {
                return;
            }

            transaction.Move(new Idle(null));
            transaction.Content = null;
        }
        else if (request.Statement is null)
        {
            End(transaction, null);
            _endedByClient.Add(transaction.Id, EndedByClient);
            Reply(from, new(request.Term, request.Transaction, request.Number, IsOver: true, null, null));
            return;
        }
        else if (transaction.Stage is not (Idle or Delegated))
        {
            // A node sends a statement only after the last response. If this one is still wanted, the node repeats it.
            return;
        }

        var returnedBytes = transaction.Stage is Delegated ? TakeBack(transaction, request.Delegated) : 0;
        NoteActive(from);
        transaction.Move(new Waiting(request));
        transaction.Number = request.Number;
        transaction.Spent += TimeSpan.FromMilliseconds(request.Resumption?.Work.SpentMs ?? 0);
        transaction.RequestDeadline = runtime.Time.DeadlineAfter(TimeSpan.FromMilliseconds(request.RemainingMs));
        if (
            !transaction.TryReserve(
                request.Statement is null ? request.Resumption?.Work.Bytes ?? 0 : returnedBytes + WriteSize.Of([request.Statement])
            )
        )
        {
            Answer(transaction, null, MemoryBudget.ExhaustedInTransaction, isOver: true);
            return;
        }

        if (!transaction.NeedsWriteLock && request.Resumption is { Point.HasWriteLock: true })
        {
            // The writers that have waited for it would otherwise change what it has seen, if only by taking its rowid.
            transaction.NeedsWriteLock = true;
            queue.RequestLock(transaction, request.Term, isFirst: true);
        }
        else if (
            !transaction.NeedsWriteLock
            && (!transaction.Start.Rules.IsConcurrent || request.RequestsLock || transaction.IsLong || IsLockingWrite(transaction, request))
        )
        {
            transaction.NeedsWriteLock = true;
            queue.RequestLock(transaction, request.Term);
        }
        else if (!transaction.NeedsWriteLock && request is { Statement: { } statement, Describes: false })
        {
            _conflicts.Join(transaction, statement);
        }

        Signal(
            transaction,
            hasWork: !transaction.NeedsWriteLock || _byDatabase.GetValueOrDefault(transaction.Start.Database)?.LockHolder == transaction
        );
    }

    /// <summary>Takes a delegated lock back. The lane checks its statements before it does anything else for the transaction.</summary>
    /// <returns>Their bytes.</returns>
    private static long TakeBack(LeaderTransaction transaction, DelegatedWork? work)
    {
        transaction.Move(new Idle(null));
        (transaction.Content!.Unchecked, transaction.Content.Master) = (new(work?.Statements ?? []), work?.Master);
        return work?.Bytes ?? 0;
    }

    /// <summary>A read also comes to the leader if it has failed on its own node. In SQLite, that takes no lock.</summary>
    private static bool IsLockingWrite(LeaderTransaction transaction, TransactionRequest request) =>
        transaction.Start.Rules.LocksAtFirstWrite
        && request is { Describes: false, Statement.Sql: var sql }
        && !new StatementShape(sql).IsRead;

    private Failure? Refusal(TransactionStart start) =>
        start.Database == DatabaseName.Cluster ? DatabaseSet.NoSuchDatabase(start.Database)
        : !SharedLimit.Allows(limits.CountMax, _all.Count, CountOfShare(start), 1)
            ? new(
                FailureCode.Overloaded,
                $"The leader has reached its limit of open transactions, {SharedLimit.OrShare}. The transaction was not begun; "
                    + "try again in a moment."
            )
        : null;

    private int CountOfShare(TransactionStart start) =>
        start.Caller.Share is { } share ? _all.Values.Count(t => t.Start.Caller.Share == share) : 0;

    /// <summary>Executes a request without the lock.</summary>
    private StepOutcome Execute(
        LeaderTransaction transaction,
        TransactionRequest request,
        bool hasWriteLock,
        CancellationToken interruption
    )
    {
        var (start, content) = (transaction.Start, transaction.Content ?? Begin(transaction, request.Resumption));
        (content.HasWriteLock, transaction.Position) = (hasWriteLock, new(databases.PositionOf(start.Database)));

        // The heir of a group gets the database's last entry itself, because only its node knows whether that is the group's entry.
        var isHeir = request.Resumption is { Point.FollowsGroup: true };
        transaction.Applied = isHeir ? transaction.Position : LogIndex.Max(transaction.Position, position.AppliedOf(start.Database));
        return executor.Execute(start, transaction.Origin, content, request, transaction.RequestDeadline.Remaining, interruption);
    }

    private TransactionJournal Begin(LeaderTransaction transaction, Resumption? resumption)
    {
        // The previous leader's clock may have been ahead. The writes after a resumed transaction must not get an earlier time than it has.
        var timeMs = NextTimeMs(resumption?.Point.Context.TimeMs ?? 0);
        var context = resumption?.Point.Context ?? new(transaction.Id, timeMs, runtime.NextRandom());
        transaction.BegunAt = runtime.Time.GetTimestamp() - ((resumption?.AgeMs ?? 0) * runtime.Time.TimestampFrequency / 1000);
        return transaction.Content = TransactionExecutor.NewJournal(transaction.Start, context, transaction.Origin == Self, resumption);
    }

    private void Answer(LeaderTransaction transaction, StatementResult? result, Failure? failure, bool isOver)
    {
        var reply = new TransactionReply(_term!.Value, transaction.Id, transaction.Number, isOver, result, failure)
        {
            Point = isOver
                ? null
                : new(
                    transaction.Applied,
                    transaction.Content!.Context,
                    transaction.NeedsWriteLock,
                    transaction.Content.Master,
                    (int)Math.Min(transaction.Spent.TotalMilliseconds - transaction.Start.ReadsMs, int.MaxValue)
                ),
        };
        (transaction.IdleAt, transaction.Pause) = (
            runtime.Time.DeadlineAfter(limits.Idle),
            runtime.Time.DeadlineAfter(ConflictQueues.PauseMax)
        );
        transaction.AnsweredAt = runtime.Time.GetTimestamp();
        if (transaction.Stage.Request is { Resumption: not null, Number: 1 })
        {
            instruments.TransactionResumed(hasSucceeded: !isOver);
        }

        if (isOver)
        {
            End(transaction, failure);
        }
        else if (transaction.Stage.Request!.RequestsLock)
        {
            reply = reply with { Grant = new(transaction.Position, transaction.Content!.Context) };
            instruments.LockDelegated();
            transaction.Move(new Delegated(reply));
        }
        else
        {
            transaction.Move(new Idle(reply));
        }

        Reply(transaction.Origin, reply);
    }

    /// <summary>Ends a transaction, and answers its request if it has one.</summary>
    private void Abort(LeaderTransaction transaction, Failure reason)
    {
        if (transaction.Stage is Delegated)
        {
            // Its next statement would not come here to learn the reason.
            Expire(transaction, reason);
        }
        else if (transaction.Stage.Request is null)
        {
            End(transaction, reason);
        }
        else
        {
            Answer(transaction, null, reason, isOver: true);
        }
    }

    /// <summary>Whether the client's node was restarted, so that it no longer knows the transaction.</summary>
    private bool HasRestartedOrigin(LeaderTransaction transaction)
    {
        var incarnation = OriginOf(transaction.Origin).Incarnation;
        if (transaction.Incarnation == 0)
        {
            transaction.Incarnation = incarnation;
        }

        return incarnation != 0 && incarnation != transaction.Incarnation;
    }

    /// <summary>
    /// Whether others wait for a transaction whose node does not respond. That node may come back, so it keeps all other transactions.
    /// </summary>
    private bool IsBlockingInSilence(LeaderTransaction transaction)
    {
        // A node confirms no entries during a slow sync, or just after its start, but its transactions continue. If all of them have
        // been waiting for the lock, it has had no reason to send a request either, so it needs time to react to the grant.
        var origin = OriginOf(transaction.Origin);
        var isActive = _activeUntil.TryGetValue(transaction.Origin, out var until) && !until.HasPassed;
        var isOverdue = _failed.ContainsKey(transaction.Origin) || runtime.Time.GetElapsedTime(transaction.AnsweredAt) >= origin.SilenceMax;
        return origin.IsSilent && !isActive && isOverdue && transaction.IsWaitingForClient && IsAwaited(transaction);
    }

    /// <summary>
    /// Treats the node of a transaction as failed. Its further transactions now end as soon as they block others, so those that have not
    /// begun are forgotten instead. It is as if their first requests had been lost: they begin when the node returns and repeats them.
    /// </summary>
    private void GiveUpOnOrigin(LeaderTransaction lost)
    {
        _failed[lost.Origin] = lost.Incarnation;
        _all.Values.Where(t => t != lost && t.Origin == lost.Origin)
            .Where(t => t is { Content: null, Stage: Waiting { Request: { Start: not null, Resumption: null } } })
            .ToList()
            .ForEach(t => End(t, null));
    }

    private void NoteActive(NodeId node) => _activeUntil[node] = runtime.Time.DeadlineAfter(limits.OriginSilenceMax / 2);

    /// <summary>
    /// Whether others wait for a transaction. Concurrent ones are in no queue, but do not run next to a long lock holder either.
    /// </summary>
    private bool IsAwaited(LeaderTransaction transaction) =>
        queue.IsAwaited(transaction)
        || (
            transaction.IsLong
            && _byDatabase.GetValueOrDefault(transaction.Start.Database) is { } state
            && state.LockHolder == transaction
            && state.Open.Exists(other => other != transaction && other.Stage.Request is not null)
        );

    private void ExpireIfDue(LeaderTransaction transaction)
    {
        var isBlocking = IsBlockingInSilence(transaction);
        if (isBlocking)
        {
            GiveUpOnOrigin(transaction);
        }

        if (isBlocking || HasRestartedOrigin(transaction))
        {
            Expire(
                transaction,
                new(
                    FailureCode.TransactionLost,
                    $"Node {transaction.Origin}, which received the transaction, was restarted "
                        + "or did not respond to the leader while other clients waited for the transaction. "
                        + "The transaction was rolled back; run it again from the beginning."
                )
            );
        }
        else if (transaction is { Stage.Request: not null, RequestDeadline.HasPassed: true })
        {
            Answer(
                transaction,
                null,
                new(
                    FailureCode.Timeout,
                    "database is locked: other clients were writing until the request's time limit"
                        + $"{ActivityId.Mention(queue.BlockerOf(transaction.Start.Database))}. The "
                        + (
                            transaction.Content is null
                                ? "transaction was not begun; try again."
                                : "transaction was rolled back; run it again."
                        ),
                    SqliteErrors.Busy
                ),
                isOver: true
            );
        }
        else if (transaction.IsWaitingForClient && FindTimeout(transaction) is { } timeout)
        {
            Expire(transaction, timeout);
        }
    }

    private Failure? FindTimeout(LeaderTransaction transaction) =>
        limits.FindTimeout(
            transaction.IdleAt.HasPassed,
            transaction.AgeAt(runtime.Time),
            limits.DurationOf(transaction.Start.DurationMs),
            () => IsAwaited(transaction) || limits.IsCrowded(_all.Count, transaction.Memory.Bytes)
        );

    /// <summary>Ends a transaction, and notifies its node. That would otherwise keep its part, and show it as open, for minutes.</summary>
    private void Expire(LeaderTransaction transaction, Failure reason)
    {
        End(transaction, reason);
        Reply(transaction.Origin, new(_term!.Value, transaction.Id, TransactionReply.Unrequested, IsOver: true, null, reason));
    }

    private void End(LeaderTransaction transaction, Failure? reason)
    {
        (transaction.Stage as Executing)?.Execution.Cancel();
        transaction.Move(new Ended());
        _all.Remove(transaction.Id);
        transaction.Memory.Dispose();
        Leave(transaction);
        if (reason is not null)
        {
            _ended.Add(transaction.Id, reason);
        }
    }

    /// <summary>The open transactions of a database.</summary>
    private sealed class DatabaseTransactions
    {
        /// <summary>In the order in which they began.</summary>
        public List<LeaderTransaction> Open { get; } = [];

        /// <summary>The one that has the write lock, or null.</summary>
        public LeaderTransaction? LockHolder { get; set; }

        /// <summary>The last one that has run, whose effects the writer may still have; or null.</summary>
        public LeaderTransaction? Present { get; set; }
    }

    /// <summary>The last transactions that ended, and why.</summary>
    /// <param name="countMax">The number to remember.</param>
    private sealed class RecentEnds(int countMax)
    {
        private readonly Queue<Guid> _inOrder = new();
        private readonly Dictionary<Guid, Failure> _reasons = [];

        public Failure? Find(Guid transaction) => _reasons.GetValueOrDefault(transaction);

        public void Add(Guid transaction, Failure reason)
        {
            if (!_reasons.TryAdd(transaction, reason))
            {
                return;
            }

            _inOrder.Enqueue(transaction);
            if (_inOrder.Count > countMax)
            {
                _reasons.Remove(_inOrder.Dequeue());
            }
        }
    }
}
