using System.Diagnostics;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Writes;
using DistDb.Node.Raft;
using DistDb.Node.Replication.Consensus;
using DistDb.Node.Replication.Integrity;
using DistDb.Node.Replication.Members;
using DistDb.Node.Replication.Transactions;
using DistDb.Node.Telemetry;

namespace DistDb.Node.Replication.Writes;

/// <summary>
/// Executes clients' writes at the leader: the waiting ones in one open SQLite transaction per database.
/// Proposes them as one log entry, and commits it when the scheduler says so. Used on the write loop's thread, unless stated otherwise.
/// </summary>
/// <param name="applied">The state as of the last applied entry.</param>
/// <param name="health">Decides which writes may be executed.</param>
/// <param name="clock">The time of new entries.</param>
/// <param name="damage">What happens to damaged databases.</param>
/// <param name="logger">Logs failures of background work.</param>
/// <param name="stopped">Cancelled when the node stops.</param>
internal sealed class BatchExecutor(
    NodeId self,
    DatabaseSet databases,
    RaftLoop raft,
    WriteScheduler scheduler,
    WriteQueue queue,
    TransactionManager transactions,
    AppliedState applied,
    WriteResponder responder,
    HealthMonitor health,
    MemberDirectory directory,
    EntryClock clock,
    DamagePolicy damage,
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

    /// <summary>A write that runs for longer than this is long. It is also the most time that is lost to find that out.</summary>
    private static readonly TimeSpan _longWrite = TimeSpan.FromSeconds(1);

    private readonly TimeProvider _time = options.TimeProvider;
    private readonly EntrySeeds _seeds = new();

    // The database of the write that is being executed, and when that began. Other threads read them to explain timeouts.
    private volatile string? _executing;
    private long _executingSince;

    /// <summary>Proposes a configuration.</summary>
    /// <param name="term">The term in which this node leads.</param>
    /// <param name="proposal">The configuration. It is dropped if it lacks a node that has become the master in the meantime.</param>
    public void Configure(Term term, ProposedMembership proposal)
    {
        if (proposal.Membership.Find(new(databases.MasterNode)) is null)
        {
            return;
        }

        var batch = new ExecutedBatch(applied.Index.Next, term, _time.GetTimestamp());
        databases.Begin(new(batch.Index.Value, databases.AppliedTimeMs, 0));
        databases.SetMembership(MembershipCodec.Encode(proposal.Membership));
        raft.Propose(term, batch.Index, proposal.Membership, proposal.Basis, refused: Announce(batch));
    }

    /// <summary>Proposes the next entry: the cluster's id, or the waiting writes that fit into one batch.</summary>
    /// <param name="term">The term in which this node leads.</param>
    public void Execute(Term term)
    {
        var batch = new ExecutedBatch(applied.Index.Next, term, _time.GetTimestamp());
        LogCommand? command;
        if (options.StartsFromBackup && applied.Phase == ClusterPhase.Unformed)
        {
            command = batch.Content = CreateRestoreMarker(batch.Index);
        }
        else if (databases.ClusterId is null)
        {
            var bootstrap = new BootstrapCommand(Guid.NewGuid(), databases.Library.Fingerprint) { SchemaPolicy = options.SchemaPolicy };
            databases.Begin(new(batch.Index.Value, databases.AppliedTimeMs, 0));
            databases.SetClusterId(bootstrap.ClusterId, bootstrap.Sqlite, bootstrap.SchemaPolicy);
            command = bootstrap;
        }
        else
        {
            transactions.Run(term);
            var started = _time.GetTimestamp();
            command = batch.Content = ExecuteWrites(batch);
            if (command is not null)
            {
                instruments.BatchExecuted(batch.Succeeded.Count, _time.GetElapsedTime(started));
            }
        }

        if (command is null)
        {
            databases.Rollback();
            AnswerOnceStillLeader(batch);
            return;
        }

        raft.Propose(term, batch.Index, LogCommandCodec.Encode(command), refused: Announce(batch));
    }

    /// <summary>Commits this node's proposal to the databases.</summary>
    /// <exception cref="ReplayMismatchException">A database rejected the commit. The entry must be applied like any other.</exception>
    public void Commit(OpenEntry entry)
    {
        var batch = entry.Batch!;
        instruments.EntryCommitted(_time.GetElapsedTime(batch.ProposedAt));
        EndSpans("replicate", batch, batch.ProposedAt);
        foreach (var (write, _) in batch.Succeeded.Where(s => s.Write.Command.Interactive is not null))
        {
            transactions.Committed(write.Command);
        }

        var started = _time.GetTimestamp();
        options.Writes.DelayApplying();
        databases.Commit(batch.Content);
        if (applied.ClusterId == Guid.Empty)
        {
            applied.SetClusterId(databases.ClusterId);
        }

        applied.Advance(batch.Index, batch.Succeeded.Count);
        applied.AnnounceComparison(batch.Succeeded is [.., var last] ? last.Write.Command : null);
        instruments.EntryApplied(_time.GetElapsedTime(started));
        EndSpans("apply", batch, started);
        scheduler.Applied(entry);
        AnswerUnlogged(batch);
    }

    /// <summary>Rejects the waiting writes that have timed out, even while a write is being executed. Thread safe.</summary>
    public void RefuseExpired()
    {
        foreach (var (id, term, failure) in queue.RefuseExpired(TimedOut))
        {
            responder.Refuse(id, term, failure);
        }
    }

    /// <summary>Reports an executed batch to the scheduler. Returns what the Raft loop calls if it rejects the proposal.</summary>
    private Action Announce(ExecutedBatch batch)
    {
        var entry = batch.ToEntry(self, databases.MayRejectCommit);
        scheduler.Opened(entry);
        batch.ProposedAt = _time.GetTimestamp();
        return () => scheduler.Refused(entry);
    }

    /// <summary>The error for a write that has timed out before its execution. Thread safe.</summary>
    private Failure TimedOut(WriteCommand write, bool isBehindTransaction)
    {
        if (!health.Current.IsTrusted)
        {
            return new(
                FailureCode.Timeout,
                "The leader does not accept writes, because another node observed a different result and no majority has "
                    + "confirmed its data. The write was not executed; send it again in a moment."
            );
        }

        // Other databases are not named, because the client may not be allowed to know them.
        var (database, elapsed) = (_executing, _time.GetElapsedTime(Volatile.Read(ref _executingSince)));
        var cause =
            database is not null && elapsed >= _longWrite
                ? $"a write to {(database == write.Database ? "this" : "another")} database that has run for {(long)elapsed.TotalSeconds} s"
            : isBehindTransaction ? "another client's transaction"
            : "earlier writes";
        return new(
            FailureCode.Timeout,
            $"The write exceeded its time limit while waiting for {cause}. It was not executed; send it again."
        );
    }

    /// <summary>Marks the cluster as restoring. This entry precedes the cluster's id, and therefore all writes of clients.</summary>
    private WriteBatch CreateRestoreMarker(LogIndex index)
    {
        var context = new EntryContext(index.Value, clock.Next(databases.AppliedTimeMs), 0, options.Writes.ChangesBytesMax);
        var create = new WriteCommand
        {
            Id = new(self.Value, 0, 0),
            Operation = new CreateDatabaseOperation(DatabaseName.RestoreMarker, IfNotExists: true),
        };
        databases.Begin(context);
        var outcome = (WriteOutcome.Succeeded)databases.Execute(create, 0, new(MayChangeSchema: true), options.RequestTimeout);
        return new(context.TimeMs, context.Seed, [new(create, outcome.Effect)]) { ChangesBytesMax = options.Writes.ChangesBytesMax };
    }

    /// <summary>Executes the batch. Returns the content for the log, or null if no write succeeded.</summary>
    private WriteBatch? ExecuteWrites(ExecutedBatch batch)
    {
        var candidates = queue.TakeBatch(batch.Term, out var begun);
        transactions.TurnsBegin(begun);
        if (candidates.Count == 0)
        {
            return null;
        }

        var context = new EntryContext(
            batch.Index.Value,
            clock.Next(databases.AppliedTimeMs),
            _seeds.Next(),
            options.Writes.ChangesBytesMax
        );
        try
        {
            ExecuteInOrder(candidates, batch, context);
        }
        catch
        {
            // The databases cannot be used, and nothing was proposed. The next leader can execute the writes at once.
            queue.PutBack(
                [
                    .. batch
                        .Unlogged.Select(u => u.Write)
                        .Concat(candidates)
                        .DistinctBy(w => w.Command.Id)
                        .OrderBy(w => w.Command.Id.Sequence),
                ],
                batch.Term
            );
            throw;
        }

        foreach (var (write, _) in batch.Succeeded.Where(s => s.Write.Command.Interactive is not null))
        {
            transactions.Committing(write.Command);
        }

        return batch.Succeeded.Count == 0
            ? null
            : new WriteBatch(
                context.TimeMs,
                context.Seed,
                [.. batch.Succeeded.Select(s => new LoggedWrite(s.Write.Command, s.Outcome.Effect) { Summary = s.Outcome.Summary })]
            )
            {
                History = HistorySettingsOf(batch),
                ChangesBytesMax = options.Writes.ChangesBytesMax,
            };
    }

    /// <summary>Executes the writes that fit into the batch, and puts the others back.</summary>
    private void ExecuteInOrder(List<QueuedWrite> candidates, ExecutedBatch batch, EntryContext context)
    {
        // An operation ends its batch, because later writes must see its effect. Loading a file and changing the SQLite library roll back
        // earlier writes of the batch, so they need their own.
        bool MustWait(QueuedWrite next) =>
            batch.Succeeded.Count > 0
            && (
                batch.Succeeded[^1].Write.Command.Operation is not null
                || next.Command.Operation is LoadDatabaseOperation or UseSqliteOperation
            );

        var urgent = candidates.Select(write => write.Deadline).Aggregate((one, other) => one.Earlier(other));
        var started = _time.GetTimestamp();
        while (true)
        {
            databases.Begin(context);
            var settledCount = batch.Unlogged.Count;
            var (executedCount, isPostponed) = (0, false);
            while (
                executedCount < candidates.Count
                && !databases.TransactionLost
                && (executedCount == 0 || _time.GetElapsedTime(started) < options.Writes.BatchTimeMax)
                && !MustWait(candidates[executedCount])
            )
            {
                if (!TryExecute(candidates[executedCount], batch, urgent))
                {
                    (candidates[executedCount], isPostponed) = (candidates[executedCount] with { RunsAlone = true }, true);
                    break;
                }

                executedCount++;
            }

            if (!databases.TransactionLost)
            {
                PutBack(from: executedCount);
                return;
            }

            // The last write has rolled back the whole transaction. All results in this batch are void; the other writes are executed
            // again without it.
            databases.Rollback();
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

            started = _time.GetTimestamp();
        }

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
                options.Writes.HistoryRowsMax,
                (long)options.Writes.HistoryAgeMax.TotalMilliseconds,
                batch.Succeeded.Select(s => s.Write.Command.Id.Node).Distinct().ToDictionary(n => n, n => directory.AddressOf(new(n)))
            );

    /// <summary>Executes a write, and adds its outcome to the batch.</summary>
    /// <param name="write">The write.</param>
    /// <param name="batch">Its batch.</param>
    /// <param name="urgent">The first deadline in the batch. Its writes cannot be answered while another one runs.</param>
    /// <returns>False if the write was interrupted to keep that deadline, and must be executed alone.</returns>
    private bool TryExecute(QueuedWrite write, ExecutedBatch batch, Deadline urgent)
    {
        var limit = write.Deadline.Remaining;
        if (limit == TimeSpan.Zero)
        {
            batch.Unlogged.Add((write, new WriteOutcome.Failed(TimedOut(write.Command, isBehindTransaction: false))));
            return true;
        }

        if (RefusalOf(write.Command) is { } refusal)
        {
            batch.Unlogged.Add((write, new WriteOutcome.Failed(refusal)));
            return true;
        }

        if (write.Command.Token is null && ClientAddress.NeedsToken(write.Command.Client) && applied.Tokens is { All.Count: > 0 })
        {
            // The client's node does not know the first token yet.
            batch.Unlogged.Add(
                (write, new WriteOutcome.Failed(new(FailureCode.Unauthorized, "This cluster now requires a token. Nothing was done.")))
            );
            return true;
        }

        var rights = new WriteRights(
            MayChangeSchema: databases.MayChangeSchema(write.Command.Id.Node, write.Command.Client),
            write.Command.Role,
            write.ResultBytesMax
        )
        {
            KeepsDamaged = damage.KeepsDamaged,
            DiscardsRows = write.IsQueued,
            Interruption = queue.InterruptionOf(batch.Term),
        };
        if (write.Command.Interactive is not null)
        {
            if (transactions.TryCommitWithoutWrites(write.Command))
            {
                batch.Unlogged.Add((write, new WriteOutcome.Duplicate([], databases.AppliedIndex)));
                return true;
            }

            if (transactions.Find(write.Command, out var content) is { } lost)
            {
                batch.Unlogged.Add((write, new WriteOutcome.Failed(lost)));
                return true;
            }

            rights = rights with { Expected = content!.Effect };
            write = write with
            {
                Command = write.Command with
                {
                    Statements = content.Statements,
                    Interactive = content.Context,
                    WithoutForeignKeys = content.WithoutForeignKeys,
                },
            };
        }

        var isShortened = write.Command.Operation is null && limit > urgent.Remaining + _overrunMax;
        limit = isShortened ? new(Math.Clamp(urgent.Remaining.Ticks / 2, _overrunMax.Ticks / 2, _longWrite.Ticks)) : limit;
        var started = _time.GetTimestamp();
        Volatile.Write(ref _executingSince, started);
        _executing = write.Command.Database;
        WriteOutcome outcome;
        try
        {
            outcome = databases.Execute(write.Command, batch.Succeeded.Count, rights, limit);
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
        finally
        {
            _executing = null;
        }

        if (isShortened && outcome is WriteOutcome.Failed { Failure.Code: FailureCode.Timeout })
        {
            return false;
        }

        NodeTracing.Ended("execute", write.Trace, _time.GetElapsedTime(started), batch.Index.Value);
        if (outcome is WriteOutcome.Succeeded succeeded)
        {
            if (write.Command.Operation is DropDatabaseOperation { Name: var dropped })
            {
                transactions.DatabaseGone(dropped);
            }
            else if (write.Command.Operation is LoadDatabaseOperation { Name: var loaded })
            {
                transactions.DatabaseGone(loaded);
            }

            // Other nodes get the results for their clients when they execute the entry.
            batch.Succeeded.Add((write, write.Command.Id.Node == self.Value ? succeeded : succeeded with { Results = [] }));
        }
        else if (outcome is WriteOutcome.Duplicate { Index: var index } && write.Command.Interactive is not null)
        {
            // Another transaction had the same statements. The results that this one's client has seen are not committed.
            var detail =
                $"The id \"{write.Command.IdempotencyKey}\" was used in entry {index}. This transaction was rolled back; "
                + "use a new id for each commit.";
            batch.Unlogged.Add((write, new WriteOutcome.Failed(new(FailureCode.IdReused, detail))));
        }
        else
        {
            batch.Unlogged.Add((write, outcome));
        }

        return true;
    }

    /// <summary>Why the state of the cluster does not allow a write, or null.</summary>
    private Failure? RefusalOf(WriteCommand command) =>
        command switch
        {
            { Operation: PromoteOperation { Node: var candidate } } => RefusalToPromote(new(candidate)),
            { Client: not null } when applied.Phase == ClusterPhase.Restoring => NodeAvailability.Restoring,

            // A late step of the first restore would overwrite the writes of clients.
            _ when command.Database == DatabaseName.RestoreMarker && applied.Phase != ClusterPhase.Restoring => new(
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

    private void EndSpans(string name, ExecutedBatch batch, long started)
    {
        if (!NodeTracing.IsOn)
        {
            return;
        }

        foreach (var (write, _) in batch.Succeeded)
        {
            NodeTracing.Ended(name, write.Trace, _time.GetElapsedTime(started), batch.Index.Value);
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

        _ = raft.ReadIndexAsync(stopped)
            .ContinueWith(
                confirmed =>
                {
                    if (confirmed.IsCompletedSuccessfully && raft.Leadership.Leads(batch.Term))
                    {
                        AnswerUnlogged(batch);
                    }
                },
                CancellationToken.None,
                TaskContinuationOptions.None,
                TaskScheduler.Default
            )
            .LogFailureAsync(logger, "Answering writes without a log entry");
    }

    private void AnswerUnlogged(ExecutedBatch batch)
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
                    responder.Remember(new(id, batch.Term, new(index), results));
                    break;
                default:
                    throw new UnreachableException(outcome.GetType().Name);
            }
        }
    }
}
