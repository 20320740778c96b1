using System.Diagnostics;
using DistDb.Node.Cluster;
using DistDb.Node.Cluster.Consensus;
using DistDb.Node.Cluster.Members;
using DistDb.Node.Cluster.Monitoring;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Writes;
using DistDb.Node.Engine;
using DistDb.Node.Lanes.Transactions;
using DistDb.Node.Machine;
using DistDb.Node.Machine.Platform;
using DistDb.Node.Machine.Telemetry;
using DistDb.Node.Raft;
using DistDb.Node.Transport;

namespace DistDb.Node.Lanes;

/// <summary>
/// Creates log entries on the leader (docs/design/log.md). It takes the waiting writes of a database, executes them in one SQLite
/// transaction, and proposes the successful ones as an entry. The SQLite transaction stays open until the log has committed that entry. An
/// administrative operation is handled differently: it is only tried out, and is executed again once it is committed. All workers use this
/// class concurrently.
/// <para>It answers only those writes that do not become part of an entry, because they have failed or are duplicates of earlier writes.
/// Every other write is answered by its client's node, when that node applies the entry.</para>
/// </summary>
/// <param name="disks">Scales the limits that an entry records to the size of the disk.</param>
/// <param name="send">Sends a message to a node, which may be this one.</param>
/// <param name="stopped">Cancelled when the node stops.</param>
internal sealed class BatchExecutor(
    DatabaseSet databases,
    RaftLoop raft,
    WriteScheduler scheduler,
    WriteQueue queue,
    LockTable locks,
    WriteAdmission admission,
    AppliedState applied,
    MemberDirectory directory,
    EntryClock clock,
    DiskMonitor disks,
    Action<NodeId, PeerMessage> send,
    InternalErrors errors,
    ReplicationOptions options,
    NodeInstruments instruments,
    ILogger logger,
    CancellationToken stopped
)
{
    /// <summary>
    /// The longest that a write may delay the other writes in its batch beyond their time limits. Their nodes wait twice as long for the
    /// answer.
    /// </summary>
    private static readonly TimeSpan _overrunMax = TimeSpan.FromMilliseconds(500);

    private readonly TimeProvider _time = options.Runtime.Time;
    private readonly EntrySeeds _seeds = new(options.Runtime);

    /// <summary>Proposes the waiting writes of a lane that fit into one batch.</summary>
    public void Execute(Worker worker, WriteStep.Execute step)
    {
        var batch = new ExecutedBatch(step.Scope!, step.Term, _time.GetTimestamp());
        using var running = new RunningBatch(worker.Interruption);
        var candidates = queue.Take(batch.Scope.Lane, step.Operation, step.Term, running);
        if (candidates.Count == 0)
        {
            return;
        }

        var context = NewContext(candidates);
        try
        {
            Execute(worker, step, candidates, new(batch, applied.Rules, running), context);
        }
        catch (Exception e) when (batch.ProposedAt == 0)
        {
            QueuedWrite[] writes = [.. batch.Writes.Concat(candidates).DistinctBy(w => w.Command.Id).OrderBy(w => w.Command.Id.Sequence)];
            var failure = e switch
            {
                _ when InternalErrors.IsBug(e) => InternalErrors.Failure,

                // An operation does not wait for a repair, because all later operations would wait behind it.
                StorageFailedException { IsOfChecksum: true } damage
                    when damage.Path != databases.ClusterPath && (admission.KeepsDamaged(damage) || step.Operation is not null) =>
                    damage.ToDamageFailure(),
                _ => null,
            };
            if (failure is null)
            {
                // The database cannot be used, and nothing was proposed. The next leader can execute the writes at once.
                queue.PutBack(writes, batch.Term);
                throw;
            }

            errors.Contain(batch.Scope.Lane, e);
            if (writes is [var culprit])
            {
                Refuse(culprit, batch.Term, failure);
            }
            else
            {
                // The write that was running may not be the cause. When each write is executed alone, only the faulty one fails again.
                queue.PutBack([.. writes.Select(write => write with { RunsAlone = true })], batch.Term);
            }
        }
    }

    /// <summary>Commits this node's proposal to its database.</summary>
    /// <exception cref="ReplayMismatchException">SQLite rejected the commit. The caller rolls back.</exception>
    public void Commit(Worker worker, OpenEntry entry)
    {
        var (batch, transaction) = (entry.Batch!, entry.Transaction!);
        instruments.EntryCommitted(_time.GetElapsedTime(batch.ProposedAt));
        EndSpans("replicate", entry, batch.ProposedAt);

        var (started, assumedIndex) = (_time.GetTimestamp(), transaction.Context.Index);
        transaction.Renumber(entry.Index.Value);
        databases.Commit(transaction);
        applied.Count(batch.Succeeded.Count);
        instruments.EntryApplied(_time.GetElapsedTime(started));
        EndSpans("apply", entry, started);
        scheduler.Applied(worker, entry);
        AnswerUnlogged(batch, index => index == assumedIndex ? entry.Index : new(index));
    }

    /// <summary>Proposes a configuration.</summary>
    /// <param name="worker">The worker that holds the cluster's lane.</param>
    /// <param name="term">The term in which this node leads.</param>
    /// <param name="proposal">The configuration. It is dropped if it lacks a node that has become the master in the meantime.</param>
    public void Configure(Worker worker, Term term, ProposedMembership proposal)
    {
        if (proposal.Membership.Find(applied.Rules.Master) is not null)
        {
            raft.Propose(term, proposal.Membership, proposal.Basis, Open(worker, new(EntryScope.Cluster, term, _time.GetTimestamp())));
        }
    }

    /// <summary>
    /// Proposes the cluster's id. If the cluster starts from a backup, an earlier entry first marks it as restoring, so that clients cannot
    /// write.
    /// </summary>
    /// <param name="worker">The worker that holds all lanes.</param>
    /// <param name="term">The term in which this node leads.</param>
    public void Form(Worker worker, Term term)
    {
        LogCommand command = new BootstrapCommand(options.Runtime.NewGuid(), databases.Library.Fingerprint)
        {
            SchemaPolicy = options.SchemaPolicy,
            Protocol = directory.FindFirstProtocol(),
        };
        var scope = EntryScope.All;
        if (options.StartsFromBackup && applied.Rules.Phase == ClusterPhase.Unformed)
        {
            var create = new WriteCommand
            {
                Id = new(directory.Self.Value, 0, 0),
                Operation = new CreateDatabaseOperation(DatabaseName.RestoreMarker, IfNotExists: true),
            };
            command = new WriteBatch(clock.Next(), 0, [new(create, default)])
            {
                Scope = scope = EntryScope.Of(create, databases.Names),
                Previous = databases.PositionOf(DatabaseName.Cluster),
                ChangesBytesMax = options.Writes.ChangesBytesMax,
            };
        }

        raft.Propose(term, LogCommandCodec.Encode(command), Open(worker, new(scope, term, _time.GetTimestamp())));
    }

    /// <summary>
    /// The earliest allowed time for an entry, in milliseconds since 1970 UTC. Later writes must not get an earlier time than the entry's
    /// transactions. A transaction that holds the write lock got its time from a leader. Any other transaction got it from its own node,
    /// whose clock may be wrong.
    /// </summary>
    private long FindEarliestTime(List<QueuedWrite> candidates)
    {
        var earliestMs = databases.LastTimeMs;
        foreach (var commit in candidates.Select(write => write.Command.Commit).OfType<CommitRequest>())
        {
            var timeMs = commit.Context.TimeMs;
            if (timeMs > earliestMs && (commit.Lock is null ? clock.IsPlausible(timeMs) : clock.MayBeGranted(timeMs)))
            {
                earliestMs = timeMs;
            }
        }

        return earliestMs;
    }

    /// <summary>The context in which the writes of a new entry run.</summary>
    /// <remarks>
    /// Time and seed are part of the entry. If each node used its own, CURRENT_TIMESTAMP and random() would give every replica different
    /// rows. The index is only a guess, which is right unless other lanes write too; the commit corrects it.
    /// </remarks>
    private EntryContext NewContext(List<QueuedWrite> candidates) =>
        new(
            raft.CommitIndex.Next.Value,
            candidates[0].Command.Operation is ResetTimeOperation ? clock.ResetMs : clock.Next(FindEarliestTime(candidates)),
            _seeds.Next(),
            disks.Scale(options.Writes.ChangesBytesMax),
            disks.RememberedBytesMax,
            applied.Rules.Protocol,
            clock.SteadySinceMs,
            disks.KeyBytesMax
        );

    /// <summary>Executes a batch, and decides whether it becomes a log entry.</summary>
    /// <param name="candidates">
    /// The writes. The list is cleared once the batch has an outcome for every write that was not put back.
    /// </param>
    private void Execute(Worker worker, WriteStep.Execute step, List<QueuedWrite> candidates, BatchRun run, EntryContext context)
    {
        var batch = run.Batch;
        try
        {
            ExecuteInOrder(candidates, run, context);
            candidates.Clear();
        }
        finally
        {
            queue.EndRun(batch.Scope.Lane);
        }

        RefuseForLackOfRoom(batch);
        var (isInterrupted, operation) = (
            run.Interruption.IsCancellationRequested,
            batch.Succeeded.FirstOrDefault().Write?.Command.Operation
        );
        if (isInterrupted && worker.IsAborted)
        {
            Abort(batch);
        }
        else if (isInterrupted || admission.HasLostRights(run))
        {
            batch.Transaction?.Rollback();
            queue.PutBack([.. batch.Writes], batch.Term);
        }
        else if (batch.Succeeded.Count == 0)
        {
            // Errors are not logged, so no commit proves that this node is still the leader. A deposed leader that is cut off could report
            // a violated UNIQUE constraint for a row that the new leader has long deleted. A majority must therefore confirm the leadership
            // first.
            batch.Transaction?.Rollback();
            AnswerOnceStillLeader(batch);
        }
        else if (step.IsTrial)
        {
            batch.Transaction!.Rollback();
            queue.PutBack([.. batch.Writes], batch.Term);
            scheduler.Approved(operation!);
        }
        else
        {
            if (((operation as DropDatabaseOperation)?.Name ?? (operation as LoadDatabaseOperation)?.Name) is { } gone)
            {
                locks.DatabaseGone(gone);
            }

            instruments.BatchExecuted(batch.Succeeded.Count, _time.GetElapsedTime(batch.BegunAt));
            if (batch.Succeeded[0].Write.Command.Commit is { Lock: { } returned })
            {
                locks.Release(returned);
            }

            Propose(worker, batch, context);
        }
    }

    /// <summary>Executes the writes that fit into the batch, and puts the others back.</summary>
    private void ExecuteInOrder(List<QueuedWrite> candidates, BatchRun run, EntryContext context)
    {
        var (batch, lane) = (run.Batch, run.Batch.Scope.Lane);

        batch.Refusal = admission.RefusalOfBatch(candidates, lane);
        var urgent = candidates.Select(write => write.Deadline).Aggregate((one, other) => one.Earlier(other));
        while (true)
        {
            var started = _time.GetTimestamp();
            batch.Transaction = batch.Refusal is not null
                ? null
                : databases.Begin(lane, context)
                    ?? throw new DatabaseTamperedException(
                        $"The database {databases.PathOf(lane)} has later entries than the log: it was replaced by another file.",
                        databases.PathOf(lane)
                    );
            var settledCount = batch.Unlogged.Count;
            var (executedCount, isPostponed) = (0, false);
            while (
                executedCount < candidates.Count
                && !IsLost()
                && (executedCount == 0 || _time.GetElapsedTime(started) < options.Writes.BatchTimeMax)
            )
            {
                if (!TryExecute(candidates[executedCount], run, urgent))
                {
                    (candidates[executedCount], isPostponed) = (candidates[executedCount] with { RunsAlone = true }, true);
                    break;
                }

                executedCount++;
            }

            if (!IsLost())
            {
                PutBack(from: executedCount);
                return;
            }

            // The last write has rolled back the whole transaction. All results in this batch are void; the other writes are executed
            // again without it.
            batch.Transaction!.Rollback();
            var culprit = batch.Unlogged.LastOrDefault();
            batch.Succeeded.Clear();
            batch.Unlogged.RemoveRange(settledCount, batch.Unlogged.Count - settledCount);
            if (isPostponed)
            {
                PutBack(from: executedCount);
            }
            else if (executedCount == 1 || culprit.Outcome is WriteOutcome.Failed { Failure.Code: FailureCode.Timeout })
            {
                batch.Unlogged.Add(culprit);
                candidates.RemoveAt(executedCount - 1);
            }
            else
            {
                // The failure may depend on an earlier write in the batch, so retry this write too. It runs first in the next batch, where
                // only committed data affects it.
                PutBack(from: executedCount - 1);
            }
        }

        bool IsLost() => batch.Transaction is { Writer.TransactionLost: true };

        void PutBack(int from)
        {
            queue.PutBack(candidates[from..], batch.Term);
            candidates.RemoveRange(from, candidates.Count - from);
        }
    }

    /// <summary>Executes a write, and adds its outcome to the batch.</summary>
    /// <param name="urgent">The earliest deadline in the batch. No write of the batch can be answered while another one is running.</param>
    /// <returns>False if the write was interrupted to keep that deadline, and must be executed alone.</returns>
    private bool TryExecute(QueuedWrite write, BatchRun run, Deadline urgent)
    {
        var (batch, limit) = (run.Batch, write.Deadline.Remaining);
        if (limit == TimeSpan.Zero)
        {
            batch.Unlogged.Add((write, new WriteOutcome.Failed(scheduler.TimedOut(write.Command, blocker: null))));
            return true;
        }

        run.Running.Current = write.Command;
        if ((write.IsCancelled.Value ? ActivityItem.Cancellation("write") : admission.RefusalOf(write.Command, run.Rules)) is { } refusal)
        {
            batch.Unlogged.Add((write, new WriteOutcome.Failed(refusal)));
            return true;
        }

        var rights = admission.RightsOf(write, run);

        // A lock holder's commit is never cut short: it could not be executed later, and no other write shares its batch.
        var isShortened = write.Command is { Operation: null, Commit: null or { Lock: null } } && limit > urgent.Remaining + _overrunMax;
        limit = isShortened ? new(Math.Clamp(urgent.Remaining.Ticks / 2, _overrunMax.Ticks / 2, WorkerPool.LongStep.Ticks)) : limit;
        var started = _time.GetTimestamp();
        WriteOutcome outcome;
        try
        {
            outcome = write.Command.Commit is null
                ? ExecuteWrite(write.Command, batch, rights, limit)
                : ExecuteCommit(ref write, run, rights, limit);
        }
        catch (Exception e)
            when (e is not (DatabaseTamperedException or StorageFailedException { IsOfFile: true }) && !InternalErrors.IsBug(e))
        {
            RefuseFatal(write, batch.Term);
            throw;
        }

        if (isShortened && outcome is WriteOutcome.Failed { Failure.Code: FailureCode.Timeout })
        {
            return false;
        }

        NodeTracing.Ended("execute", write.Trace, _time.GetElapsedTime(started));
        if (outcome is WriteOutcome.Succeeded succeeded)
        {
            // Other nodes get the results for their clients when they execute the entry.
            batch.Succeeded.Add((write, write.Command.Id.Node == directory.Self.Value ? succeeded : succeeded with { Results = [] }));
        }
        else
        {
            batch.Unlogged.Add((write, outcome));
        }

        return true;
    }

    private WriteOutcome ExecuteWrite(WriteCommand write, ExecutedBatch batch, WriteRights rights, TimeSpan limit) =>
        batch.Transaction is { } entry
            ? databases.Execute(entry, write, batch.Succeeded.Count, rights, limit)
            : new WriteOutcome.Failed(batch.Refusal!);

    /// <summary>Executes the statements of an interactive transaction, if they still have the results that its client saw.</summary>
    /// <param name="write">The commit from the client's node. It is replaced by a copy that contains the statements.</param>
    private WriteOutcome ExecuteCommit(ref QueuedWrite write, BatchRun run, WriteRights rights, TimeSpan limit)
    {
        var (request, deadline) = (write.Command.Commit!, _time.DeadlineAfter(limit));
        var journal = TransactionJournal.Of(request);
        if ((run.Batch.Refusal ?? Check(request, journal, write.Command.Caller, run.Batch, rights, limit)) is { } failure)
        {
            // The position tells the client's node which statement conflicted, so that the node queues it next time.
            return new WriteOutcome.Failed(journal.ConflictPosition is { } position ? failure with { StatementIndex = position } : failure);
        }

        var commit = write.Command with
        {
            Statements = journal.LoggedStatements,
            Interactive = journal.Context,
            WithoutForeignKeys = request.Rules.WithoutForeignKeys,
        };
        write = write with { Command = commit };
        var outcome = ExecuteWrite(commit, run.Batch, rights with { Expected = journal.Effect }, deadline.Remaining);

        // A duplicate means that another transaction used this key. The results that this client has seen are not committed.
        return outcome is WriteOutcome.Duplicate { Index: var index }
            ? new WriteOutcome.Failed(
                new(
                    FailureCode.IdReused,
                    $"The id \"{commit.IdempotencyKey}\" was used in entry {index}. This transaction was rolled back; "
                        + "use a new id for each commit."
                )
            )
            : outcome;
    }

    /// <summary>Checks that a transaction would have the results that its client saw, if it were the batch's next write.</summary>
    /// <returns>Why the transaction cannot be committed, or null.</returns>
    private Failure? Check(
        CommitRequest commit,
        TransactionJournal journal,
        Caller caller,
        ExecutedBatch batch,
        WriteRights rights,
        TimeSpan limit
    )
    {
        var (name, entry) = (batch.Scope.Lane, batch.Transaction!);
        var isAtItsPlace = batch.Succeeded.Count == 0 && databases.PositionOf(name) <= commit.Position;
        var refusal =
            commit.HasSeenUncommitted ? CommitRequest.GroupRefusal
            : isAtItsPlace ? null
            : TransactionRunner.FindLoss(databases, name, journal, isOvertaken: journal.IsPinned);
        journal.Protocol = entry.Context.Protocol;
        if (journal.Context.TimeMs > entry.Context.TimeMs)
        {
            journal.MoveTo(entry.Context.TimeMs);
        }

        if (refusal is not null || (isAtItsPlace && !journal.MustCompare))
        {
            return refusal;
        }

        using var rows = options.Transactions.Memory.Open(caller.Share);
        rights = rights with { MayChangeSchema = true, ResultBytesMax = options.Transactions.ResultBytesMax, ResultMemory = rows };
        return entry.Writer.Confirm(journal, rights, limit);
    }

    /// <summary>Proposes the writes of a batch that have succeeded.</summary>
    private void Propose(Worker worker, ExecutedBatch batch, EntryContext context)
    {
        var transaction = batch.Transaction!;
        var content = new WriteBatch(
            transaction.Context.TimeMs,
            transaction.Context.Seed,
            [.. batch.Succeeded.Select(s => ToLogged(s.Write.Command, s.Outcome))]
        )
        {
            Scope = batch.Scope,
            Previous = transaction.Previous,
            History = HistorySettingsOf(batch),
            ChangesBytesMax = context.ChangesBytesMax!.Value,
            RememberedBytesMax = context.RememberedBytesMax,
            SteadySinceMs = context.SteadySinceMs,
            Protocol = context.Protocol,
            IsQuick = context.Protocol >= ProtocolVersion.QuickEntries && _time.GetElapsedTime(batch.BegunAt) < Deferral.EntryTimeMax,
        };
        if (batch.Scope.Lane == DatabaseName.Cluster)
        {
            // An operation stores its entry's index, for example as the identity of a new database, but the index is not known yet. This
            // run was therefore a trial. The leader executes the entry again from the log, or its file would differ from the followers'.
            transaction.Rollback();
            batch.Transaction = null;
        }

        raft.Propose(batch.Term, LogCommandCodec.Encode(content), Open(worker, batch));
    }

    /// <summary>The batch itself keeps the write as it was requested, because it may have to be executed again.</summary>
    private static LoggedWrite ToLogged(WriteCommand write, WriteOutcome.Succeeded outcome) =>
        new(outcome.Logged is { } logged ? write with { Statements = logged } : write, outcome.Effect) { Summary = outcome.Summary };

    /// <summary>Reports an executed batch to the scheduler. Returns the Raft loop's callback for the result of the proposal.</summary>
    private Action<LogIndex?> Open(Worker worker, ExecutedBatch batch)
    {
        var entry = batch.ToEntry(directory.Self, batch.Transaction?.MayRejectCommit != false);
        batch.ProposedAt = _time.GetTimestamp();
        scheduler.Opened(worker, entry);
        return index => scheduler.Proposed(entry, index);
    }

    private HistorySettings? HistorySettingsOf(ExecutedBatch batch) =>
        options.Writes.HistoryRowsMax == 0
            ? null
            : new(
                Math.Min(options.Writes.HistoryRowsMax, disks.HistoryRowsMax),
                (long)options.Writes.HistoryAgeMax.TotalMilliseconds,
                batch.Succeeded.Select(s => s.Write.Command.Id.Node).Distinct().ToDictionary(n => n, n => directory.AddressOf(new(n)))
            );

    /// <summary>
    /// Immediately answers the writes that failed because the disk is full. Other failures are reported only after this node is confirmed
    /// as the leader; otherwise those writes are sent to the next leader. A write that has filled one disk must not be retried there and
    /// fill the other disks too.
    /// </summary>
    private void RefuseForLackOfRoom(ExecutedBatch batch)
    {
        for (var i = 0; i < batch.Unlogged.Count; i++)
        {
            if (batch.Unlogged[i] is (var write, WriteOutcome.Failed { Failure: { Code: FailureCode.DiskFull } failure }))
            {
                batch.Unlogged.RemoveAt(i--);
                Refuse(write, batch.Term, failure);
            }
        }
    }

    /// <summary>Fails all writes of an interrupted batch, which would otherwise be executed again on the new content.</summary>
    private void Abort(ExecutedBatch batch)
    {
        var failed = new WriteOutcome.Failed(
            new(
                FailureCode.Conflict,
                $"The write was stopped because the database \"{batch.Scope.Lane}\" is being dropped or restored. It has changed nothing."
            )
        );
        QueuedWrite[] writes = [.. batch.Writes];
        batch.Transaction?.Rollback();
        batch.Succeeded.Clear();
        batch.Unlogged.Clear();
        batch.Unlogged.AddRange(writes.Select(write => (write, (WriteOutcome)failed)));
        AnswerOnceStillLeader(batch);
    }

    /// <summary>
    /// Answers a batch that produced no log entry. Without an entry, nothing confirms that this node was still the leader when it read the
    /// data that the answers depend on, so a ReadIndex round confirms it instead. If this node is no longer the leader, the clients' nodes
    /// send the writes to the new one.
    /// </summary>
    private void AnswerOnceStillLeader(ExecutedBatch batch)
    {
        if (batch.Unlogged.Count == 0)
        {
            return;
        }

        _ = AnswerAsync().LogFailureAsync(logger, "Answering writes without a log entry");

        async Task AnswerAsync()
        {
            var confirmed = raft.ReadIndexAsync(stopped);

            // A single node confirms at once, but the worker must end its step first.
            await Task.Yield();
            await confirmed.SuppressThrowing();
            if (confirmed.IsCompletedSuccessfully && raft.Leadership.Leads(batch.Term))
            {
                AnswerUnlogged(batch, index => new(index));
            }
        }
    }

    /// <summary>Answers the writes of a batch that are not in its entry.</summary>
    /// <param name="indexOf">Returns the entry of a duplicate's first attempt, which may be in this batch.</param>
    private void AnswerUnlogged(ExecutedBatch batch, Func<long, LogIndex> indexOf)
    {
        foreach (var (write, outcome) in batch.Unlogged)
        {
            var id = write.Command.Id;
            switch (outcome)
            {
                case WriteOutcome.Failed { Failure: var failure }:
                    Refuse(write, batch.Term, failure);
                    break;
                case WriteOutcome.Duplicate { Index: var index, Results: var results }:
                    queue.Forget(id, batch.Term);
                    send(new(id.Node), new WriteDuplicate(id, batch.Term, indexOf(index), results));
                    break;
                default:
                    throw new UnreachableException(outcome.GetType().Name);
            }
        }
    }

    /// <summary>Fails a write at once. Retries of the write get the same answer.</summary>
    private void Refuse(QueuedWrite write, Term term, Failure failure)
    {
        queue.Refuse(write.Command.Id, failure, term);
        send(new(write.Command.Id.Node), new WriteRefused(write.Command.Id, term, failure));
    }

    /// <summary>
    /// Refuses the write that causes this node to stop. The write must not be sent to the next leader, which would stop as well.
    /// </summary>
    private void RefuseFatal(QueuedWrite write, Term term)
    {
        var failure = new Failure(
            FailureCode.SqlError,
            "The leader stopped while it executed this write. The write was not executed. Do not "
                + $"send it again unchanged; see the log of node {directory.Self}."
        );
        send(new(write.Command.Id.Node), new WriteRefused(write.Command.Id, term, failure));
    }

    private void EndSpans(string name, OpenEntry entry, long started)
    {
        if (!NodeTracing.IsOn)
        {
            return;
        }

        foreach (var (write, _) in entry.Batch!.Succeeded)
        {
            NodeTracing.Ended(name, write.Trace, _time.GetElapsedTime(started), entry.Index.Value);
        }
    }
}

/// <summary>A batch while it is executed, with the rules that apply to all its writes.</summary>
internal sealed record BatchRun(ExecutedBatch Batch, WriteRules Rules, RunningBatch Running)
{
    public CancellationToken Interruption => Running.Interruption;
}
