using System.Diagnostics;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Statements;
using DistDb.Node.Database.Writes;
using DistDb.Node.Disk;
using DistDb.Node.Platform;
using DistDb.Node.Raft;
using DistDb.Node.Replication.Consensus;
using DistDb.Node.Replication.Integrity;
using DistDb.Node.Replication.Members;
using DistDb.Node.Replication.Monitoring;
using DistDb.Node.Replication.Transactions;
using DistDb.Node.Telemetry;

namespace DistDb.Node.Replication.Writes;

/// <summary>
/// Executes clients' writes at the leader: the waiting ones of a database in one open SQLite transaction. Proposes them as one log entry,
/// and commits it when the scheduler says so. An operation is only tried, and replayed once it is committed. All workers use it at once.
/// </summary>
/// <param name="applied">The state as of the last applied entry.</param>
/// <param name="clock">The time of new entries.</param>
/// <param name="damage">What happens to damaged databases.</param>
/// <param name="disks">Knows how much a majority has room for.</param>
/// <param name="logger">Logs failures of background work.</param>
/// <param name="stopped">Cancelled when the node stops.</param>
internal sealed class BatchExecutor(
    NodeId self,
    DatabaseSet databases,
    RaftLoop raft,
    WriteScheduler scheduler,
    WriteQueue queue,
    LeaderTransactions transactions,
    AppliedState applied,
    Authority authority,
    WriteResponder responder,
    MemberDirectory directory,
    EntryClock clock,
    DamagePolicy damage,
    DiskMonitor disks,
    ReplicationOptions options,
    NodeInstruments instruments,
    ILogger logger,
    CancellationToken stopped
)
{
    /// <summary>A node that has not responded for this long, many heartbeats, cannot become the master.</summary>
    private static readonly TimeSpan _candidateSilenceMax = TimeSpan.FromSeconds(2);

    /// <summary>
    /// A write may delay the others in its batch this far beyond their time limits. Their nodes wait twice as long for the answer.
    /// </summary>
    private static readonly TimeSpan _overrunMax = TimeSpan.FromMilliseconds(500);

    /// <summary>Statements may run on top of an entry that took at most this long.</summary>
    private static readonly TimeSpan _repeatableMax = TimeSpan.FromMilliseconds(100);

    private readonly TimeProvider _time = options.Runtime.Time;
    private readonly EntrySeeds _seeds = new(options.Runtime);
    private readonly Func<DiskRoom?> _followerRoom = () => disks.FollowerRoom;

    /// <summary>Proposes a configuration.</summary>
    /// <param name="worker">Has the cluster's lane.</param>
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
    /// Proposes the cluster's id. If it starts from a backup, the entry before marks it as restoring, so no client writes.
    /// </summary>
    /// <param name="worker">Has all lanes.</param>
    /// <param name="term">The term in which this node leads.</param>
    public void Form(Worker worker, Term term)
    {
        LogCommand command = new BootstrapCommand(options.Runtime.NewGuid(), databases.Library.Fingerprint)
        {
            SchemaPolicy = options.SchemaPolicy,
        };
        var scope = EntryScope.All;
        if (options.StartsFromBackup && applied.Rules.Phase == ClusterPhase.Unformed)
        {
            var create = new WriteCommand
            {
                Id = new(self.Value, 0, 0),
                Operation = new CreateDatabaseOperation(DatabaseName.RestoreMarker, IfNotExists: true),
            };
            command = new WriteBatch(clock.Next(databases.LastTimeMs), 0, [new(create, default)])
            {
                Scope = scope = EntryScope.Of(create, databases.Names),
                Previous = databases.PositionOf(DatabaseName.Cluster),
                ChangesBytesMax = options.Writes.ChangesBytesMax,
            };
        }

        raft.Propose(term, LogCommandCodec.Encode(command), Open(worker, new(scope, term, _time.GetTimestamp())));
    }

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

        // The entry's index is not known yet. This one is right unless other lanes write too.
        var context = new EntryContext(
            raft.CommitIndex.Next.Value,
            clock.Next(databases.LastTimeMs),
            _seeds.Next(),
            disks.Scale(options.Writes.ChangesBytesMax),
            disks.RememberedBytesMax
        );
        var run = new Run(batch, applied.Rules, running);
        try
        {
            ExecuteInOrder(candidates, run, context);
        }
        catch
        {
            // The database cannot be used, and nothing was proposed. The next leader can execute the writes at once.
            queue.PutBack(
                [.. batch.Writes.Concat(candidates).DistinctBy(w => w.Command.Id).OrderBy(w => w.Command.Id.Sequence)],
                batch.Term
            );
            throw;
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
        else if (isInterrupted || HasLostRights(run))
        {
            batch.Transaction?.Rollback();
            queue.PutBack([.. batch.Writes], batch.Term);
        }
        else if (batch.Succeeded.Count == 0)
        {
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
                transactions.DatabaseGone(gone);
            }

            Propose(worker, batch, context);
        }
    }

    /// <summary>Commits this node's proposal to its database.</summary>
    /// <exception cref="ReplayMismatchException">SQLite rejected the commit. The caller rolls back.</exception>
    public void Commit(Worker worker, OpenEntry entry)
    {
        var (batch, transaction) = (entry.Batch!, entry.Transaction!);
        instruments.EntryCommitted(_time.GetElapsedTime(batch.ProposedAt));
        EndSpans("replicate", entry, batch.ProposedAt);
        foreach (var (write, _) in batch.Succeeded.Where(s => s.Write.Command.Interactive is not null))
        {
            transactions.Committed(write.Command);
        }

        var (started, assumedIndex) = (_time.GetTimestamp(), transaction.Context.Index);
        transaction.Renumber(entry.Index.Value);
        databases.Commit(transaction);
        applied.Count(batch.Succeeded.Count);
        instruments.EntryApplied(_time.GetElapsedTime(started));
        EndSpans("apply", entry, started);
        scheduler.Applied(worker, entry);
        AnswerUnlogged(batch, index => index == assumedIndex ? entry.Index : new(index));
    }

    /// <summary>
    /// Answers the writes that did not fit, at once. Other failures wait until this node is confirmed as the leader, and are sent to the
    /// next one otherwise. But a write that has filled one disk must not go on to fill the others.
    /// </summary>
    private void RefuseForLackOfRoom(ExecutedBatch batch)
    {
        for (var i = 0; i < batch.Unlogged.Count; i++)
        {
            if (batch.Unlogged[i] is (var write, WriteOutcome.Failed { Failure: { Code: FailureCode.DiskFull } failure }))
            {
                batch.Unlogged.RemoveAt(i--);
                queue.Refuse(write.Command.Id, failure, batch.Term);
                responder.Refuse(write.Command.Id, batch.Term, failure);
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

    private void Propose(Worker worker, ExecutedBatch batch, EntryContext context)
    {
        var transaction = batch.Transaction!;
        instruments.BatchExecuted(batch.Succeeded.Count, _time.GetElapsedTime(batch.BegunAt));
        var content = new WriteBatch(
            transaction.Context.TimeMs,
            transaction.Context.Seed,
            [.. batch.Succeeded.Select(s => new LoggedWrite(s.Write.Command, s.Outcome.Effect) { Summary = s.Outcome.Summary })]
        )
        {
            Scope = batch.Scope,
            Previous = transaction.Previous,
            History = HistorySettingsOf(batch),
            ChangesBytesMax = context.ChangesBytesMax!.Value,
            RememberedBytesMax = context.RememberedBytesMax,
        };
        foreach (var (write, _) in batch.Succeeded.Where(s => s.Write.Command.Interactive is not null))
        {
            transactions.Committing(write.Command);
        }

        if (batch.Scope.Lane == DatabaseName.Cluster)
        {
            transaction.Rollback();
            batch.Transaction = null;
        }

        batch.AllowsStatements =
            batch.Transaction is { Writer.MayShareCommit: true } && _time.GetElapsedTime(batch.BegunAt) <= _repeatableMax;
        raft.Propose(batch.Term, LogCommandCodec.Encode(content), Open(worker, batch));
    }

    /// <summary>Reports an executed batch to the scheduler. Returns what the Raft loop calls with the result of the proposal.</summary>
    private Action<LogIndex?> Open(Worker worker, ExecutedBatch batch)
    {
        var entry = batch.ToEntry(self, batch.Transaction?.MayRejectCommit != false);
        batch.ProposedAt = _time.GetTimestamp();
        scheduler.Opened(worker, entry);
        return index => scheduler.Proposed(entry, index);
    }

    /// <summary>
    /// Whether a token has ended, or the master has changed, while a write ran that depends on it. Executed again, it fails at once.
    /// </summary>
    private bool HasLostRights(Run run) =>
        applied.Rules is var rules
        && run.Batch.Succeeded.Select(s => s.Write)
            .Any(write =>
                authority.Check(write.Command) is not null
                || (
                    run.Batch.Transaction!.Writer.HasChangedSchema
                    && run.Rules.MayChangeSchema(write.SchemaNode, write.Command.Client)
                    && !rules.MayChangeSchema(write.SchemaNode, write.Command.Client)
                )
            );

    /// <summary>Executes the writes that fit into the batch, and puts the others back.</summary>
    private void ExecuteInOrder(List<QueuedWrite> candidates, Run run, EntryContext context)
    {
        var (batch, lane) = (run.Batch, run.Batch.Scope.Lane);

        // A repeated write or a commit may need no room. But no write may open a database on a full disk: that takes ballast, and a node
        // without ballast cannot restart.
        batch.Refusal = candidates[0].Command.Operation is null
            ? databases.RefusalToWrite(lane) ?? (disks.RefusalOfAll() is { } full && !MayNeedNoRoom() ? full : null)
            : null;
        bool MayNeedNoRoom() => candidates.Exists(w => w.Command is not { IsPlain: true, IdempotencyKey: null }) && databases.HasOpen(lane);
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
                // The failure may depend on one of the others, so this write is executed again too: first in the next batch, where only
                // committed data affects it.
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

    private HistorySettings? HistorySettingsOf(ExecutedBatch batch) =>
        options.Writes.HistoryRowsMax == 0
            ? null
            : new(
                Math.Min(options.Writes.HistoryRowsMax, disks.HistoryRowsMax),
                (long)options.Writes.HistoryAgeMax.TotalMilliseconds,
                batch.Succeeded.Select(s => s.Write.Command.Id.Node).Distinct().ToDictionary(n => n, n => directory.AddressOf(new(n)))
            );

    /// <summary>Executes a write, and adds its outcome to the batch.</summary>
    /// <param name="write">The write.</param>
    /// <param name="run">Its batch.</param>
    /// <param name="urgent">The first deadline in the batch. Its writes cannot be answered while another one runs.</param>
    /// <returns>False if the write was interrupted to keep that deadline, and must be executed alone.</returns>
    private bool TryExecute(QueuedWrite write, Run run, Deadline urgent)
    {
        var (batch, limit) = (run.Batch, write.Deadline.Remaining);
        if (limit == TimeSpan.Zero)
        {
            batch.Unlogged.Add((write, new WriteOutcome.Failed(scheduler.TimedOut(write.Command, blocker: null))));
            return true;
        }

        run.Running.Current = write.Command;
        if ((write.IsCancelled.Value ? ActivityItem.Cancellation("write") : RefusalOf(write.Command, run.Rules)) is { } refusal)
        {
            batch.Unlogged.Add((write, new WriteOutcome.Failed(refusal)));
            return true;
        }

        var rights = new WriteRights(
            MayChangeSchema: run.Rules.MayChangeSchema(write.SchemaNode, write.Command.Client),
            write.Command.Role,
            write.ResultBytesMax
        )
        {
            KeepsDamaged = damage.KeepsDamaged,
            FollowerRoom = _followerRoom,
            DiscardsRows = write.IsDetached,
            Interruption = run.Interruption,
        };
        var isShortened = write.Command.Operation is null && limit > urgent.Remaining + _overrunMax;
        limit = isShortened ? new(Math.Clamp(urgent.Remaining.Ticks / 2, _overrunMax.Ticks / 2, WriteScheduler.LongWrite.Ticks)) : limit;
        var started = _time.GetTimestamp();
        WriteOutcome outcome;
        try
        {
            outcome = write.Command.Interactive is null
                ? ExecuteWrite(write.Command, batch, rights, limit)
                : ExecuteCommit(ref write, run, rights, limit);
        }
        catch (Exception e) when (e is not (DatabaseTamperedException or StorageFailedException { IsOfFile: true }))
        {
            // This node stops. The write must not be sent to the next leader, which would stop as well.
            responder.Refuse(
                write.Command.Id,
                batch.Term,
                new(
                    FailureCode.SqlError,
                    "The leader stopped while it executed this write. The write was not executed. Do not "
                        + $"send it again unchanged; see the log of node {self}."
                )
            );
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
            batch.Succeeded.Add((write, write.Command.Id.Node == self.Value ? succeeded : succeeded with { Results = [] }));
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
    /// <param name="write">The commit from the client's node. It receives the statements.</param>
    private WriteOutcome ExecuteCommit(ref QueuedWrite write, Run run, WriteRights rights, TimeSpan limit)
    {
        var (commit, entry, deadline) = (write.Command, run.Batch.Transaction, _time.DeadlineAfter(limit));
        using var rows = options.Transactions.Memory.Open(commit.Caller.Share);
        var failure = transactions.Find(commit, out var content)
            ?? entry?.Writer.Confirm(
                content!,
                rights with
                {
                    MayChangeSchema = true,
                    ResultBytesMax = options.Transactions.ResultBytesMax,
                    ResultMemory = rows,
                },
                limit
            );
        if (content is not null)
        {
            transactions.CommitExecuted(commit, failure);
        }

        if ((content is null || failure is null) && transactions.TryCommitWithoutWrites(commit))
        {
            return new WriteOutcome.Duplicate([], entry?.Previous ?? 0);
        }

        if (failure is not null)
        {
            return new WriteOutcome.Failed(failure);
        }

        commit = commit with
        {
            Statements = content!.Statements,
            Interactive = content.Context,
            WithoutForeignKeys = content.WithoutForeignKeys,
        };
        write = write with { Command = commit, Master = content.Master };
        rights = rights with { Expected = content.Effect, MayChangeSchema = run.Rules.MayChangeSchema(write.SchemaNode, commit.Client) };
        var outcome = ExecuteWrite(commit, run.Batch, rights, deadline.Remaining);

        // Another transaction had the same statements. The results that this one's client has seen are not committed.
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

    /// <summary>Why the state of the cluster does not allow a write, or null.</summary>
    private Failure? RefusalOf(WriteCommand command, WriteRules rules) =>
        authority.Check(command)
        ?? command switch
        {
            { Operation: not null } when raft.IsFull => SqliteErrors.DiskFull(disks.Room.Refuse(DiskUse.Log, 0)),
            { Operation: CreateDatabaseOperation } when disks.FindFull() is { } room => SqliteErrors.DiskFull(
                room.Refuse(DiskUse.Write, 0)
            ),
            { Operation: PromoteOperation { Node: var candidate } } => RefusalToPromote(new(candidate)),
            { Client: not null, Operation: null or CreateDatabaseOperation or DropDatabaseOperation or LoadDatabaseOperation }
                when rules.Phase == ClusterPhase.Restoring => NodeAvailability.Restoring,

            // A late step of the first restore would overwrite the writes of clients.
            _ when command.Database == DatabaseName.RestoreMarker && rules.Phase != ClusterPhase.Restoring => new(
                FailureCode.Conflict,
                "The cluster is no longer new. Nothing was changed."
            ),
            _ => null,
        };

    private Failure? RefusalToPromote(NodeId candidate)
    {
        var membership = raft.View.Membership;
        return membership.Find(candidate) is null ? MembershipPolicy.NoSuchNode(candidate, membership)
            : candidate != self && raft.SilenceOf(candidate) > _candidateSilenceMax
                ? new(
                    FailureCode.Conflict,
                    $"Node {candidate} cannot become the master because the leader cannot reach it. Nothing was done; start it first, or "
                        + "choose another node."
                )
            : membership.IsVoter(candidate) ? null
            : new(
                FailureCode.Conflict,
                $"Node {candidate} cannot become the master because it is not a voter ({membership}). Nothing was done. A new node becomes "
                    + "a voter when it has caught up; a read replica never does."
            );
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

    /// <summary>
    /// Answers a batch without log entry. No entry confirms that this node was still the leader when it read the data that the answers
    /// depend on, so a read round does. If this node is no longer the leader, the clients' nodes send the writes to the new one.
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

    /// <param name="batch">The batch.</param>
    /// <param name="indexOf">Returns the entry of a duplicate's first attempt, which may be in this batch.</param>
    private void AnswerUnlogged(ExecutedBatch batch, Func<long, LogIndex> indexOf)
    {
        foreach (var (write, outcome) in batch.Unlogged)
        {
            var id = write.Command.Id;
            switch (outcome)
            {
                case WriteOutcome.Failed { Failure: var failure }:
                    queue.Refuse(id, failure, batch.Term);
                    responder.Refuse(id, batch.Term, failure);
                    break;
                case WriteOutcome.Duplicate { Index: var index, Results: var results }:
                    queue.Forget(id, batch.Term);
                    responder.Remember(new(id, batch.Term, indexOf(index), results));
                    break;
                default:
                    throw new UnreachableException(outcome.GetType().Name);
            }
        }
    }

    /// <summary>A batch while it is executed, with the rules that apply to all its writes.</summary>
    private sealed record Run(ExecutedBatch Batch, WriteRules Rules, RunningBatch Running)
    {
        public CancellationToken Interruption => Running.Interruption;
    }
}
