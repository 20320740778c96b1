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
/// Executes clients' writes at the leader: the waiting ones in one open SQLite transaction per database, each in its own savepoint.
/// Proposes them as one log entry, and commits or rolls back when the log has decided. Used on the write loop's thread, unless stated
/// otherwise.
/// </summary>
/// <param name="pending">The writes of this node's clients.</param>
/// <param name="applied">The state as of the last applied entry.</param>
/// <param name="early">Answers clients before the commit to the databases.</param>
/// <param name="health">Decides which writes may be executed.</param>
/// <param name="clock">The time of new entries.</param>
/// <param name="damage">What happens to damaged databases.</param>
/// <param name="logger">Logs failures of background work.</param>
/// <param name="wake">Wakes the write loop. Thread safe.</param>
/// <param name="stopped">Cancelled when the node stops.</param>
internal sealed class BatchExecutor(
    NodeId self,
    DatabaseSet databases,
    RaftLoop raft,
    WriteQueue queue,
    TransactionManager transactions,
    PendingWrites pending,
    AppliedState applied,
    WriteResponder responder,
    EarlyAnswer early,
    HealthMonitor health,
    MemberDirectory directory,
    EntryClock clock,
    DamagePolicy damage,
    ReplicationOptions options,
    NodeInstruments instruments,
    ILogger logger,
    Action wake,
    CancellationToken stopped
)
{
    /// <summary>A node that has not responded for this long, many heartbeats, cannot become the master.</summary>
    private static readonly TimeSpan _candidateSilenceMax = TimeSpan.FromSeconds(2);

    private readonly BatchPacer _pacer = new(TimeProvider.System);
    private readonly EntrySeeds _seeds = new();
    private ProposedMembership? _membership;

    /// <summary>The batch that was executed and proposed, until the log has decided about it; otherwise null.</summary>
    public OpenBatch? Open { get; private set; }

    /// <summary>Whether there is something to execute.</summary>
    public bool HasWork =>
        databases.ClusterId is null
        || Volatile.Read(ref _membership) is not null
        || (health.Current.IsTrusted ? !queue.IsEmpty || queue.HasExpiredAside || transactions.HasWork : queue.HasExpired);

    /// <summary>
    /// How long the next batch should wait for more writes; zero if not. Interactive transactions are never delayed. Thread safe.
    /// </summary>
    public TimeSpan Delay => transactions.IsIdle ? _pacer.DelayOf(queue.Size.Writes) : TimeSpan.Zero;

    /// <summary>Whether writes or transactions wait that can time out.</summary>
    public bool HasDeadlines => !queue.IsEmpty || queue.HasAside || transactions.HasTransactions;

    /// <summary>Stores a configuration for the next entry; null if this node no longer leads. Thread safe.</summary>
    public void SetProposal(ProposedMembership? membership) => Volatile.Write(ref _membership, membership);

    /// <summary>Proposes the next entry: a new configuration, the cluster's id, or the waiting writes that fit into one batch.</summary>
    /// <param name="term">The term in which this node leads.</param>
    public void Execute(Term term)
    {
        var batch = new OpenBatch(applied.Index.Next, term);

        // A configuration without the master is dropped, because another node became the master in the meantime.
        if (
            Interlocked.Exchange(ref _membership, null) is var (membership, basis)
            && membership.Find(new(databases.MasterNode)) is not null
        )
        {
            databases.Begin(new(batch.Index.Value, databases.AppliedTimeMs, 0));
            databases.SetMembership(MembershipCodec.Encode(membership));
            Open = batch;
            batch.ProposedAt = Stopwatch.GetTimestamp();
            raft.Propose(batch.Term, batch.Index, membership, basis, () => Refused(batch));
            return;
        }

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
            // Read once: the batch must not contain commits of transactions that were not updated for this term.
            var isTrusted = health.Current.IsTrusted;
            if (isTrusted)
            {
                transactions.Run(term);
            }

            var started = Stopwatch.GetTimestamp();
            command = batch.Content = ExecuteWrites(batch, isTrusted);
            if (command is not null)
            {
                instruments.BatchExecuted(batch.Succeeded.Count, started);
            }
        }

        if (command is null)
        {
            databases.Rollback();
            AnswerOnceStillLeader(batch);
            return;
        }

        Open = batch;
        early.Prepare(batch.Index, batch.Term, batch.Succeeded.Select(s => s.Write.Command), () => AnswerSucceeded(batch));
        batch.ProposedAt = Stopwatch.GetTimestamp();
        raft.Propose(batch.Term, batch.Index, LogCommandCodec.Encode(command), () => Refused(batch));
    }

    /// <summary>The log contains the open batch, so it is committed and answered.</summary>
    /// <exception cref="ReplayMismatchException">A database rejected the commit. The entry must be applied like any other.</exception>
    public void Commit()
    {
        var batch = Open!;
        instruments.EntryCommitted(batch.ProposedAt);
        EndSpans("replicate", batch, batch.ProposedAt);
        var started = Stopwatch.GetTimestamp();
        early.SendIfCommitted(batch.Index);
        options.Writes.DelayApplying();
        try
        {
            databases.Commit(batch.Content);
        }
        catch (ReplayMismatchException)
        {
            // From here on it is an entry like any other. Clients are answered when it is applied.
            Open = null;
            PutBackOrDrop(batch.Unlogged.Select(u => u.Write), batch.Term);
            foreach (var (write, _) in batch.Succeeded.Where(s => s.Write.Command.Interactive is not null))
            {
                transactions.Committed(write.Command);
            }

            throw;
        }

        Open = null;
        if (applied.ClusterId == Guid.Empty)
        {
            applied.SetClusterId(databases.ClusterId);
        }

        applied.Advance(batch.Index, batch.Succeeded.Count);
        instruments.EntryApplied(Stopwatch.GetElapsedTime(started));
        EndSpans("apply", batch, started);
        foreach (var (write, _) in batch.Succeeded.Where(s => s.Write.Command.Interactive is not null))
        {
            transactions.Committed(write.Command);
        }

        if (!batch.IsAnswered)
        {
            AnswerSucceeded(batch);
        }

        applied.ReachTerm(batch.Term);
        AnswerUnlogged(batch);
        applied.AnnounceComparison(batch.Succeeded is [.., var last] ? last.Write.Command : null);
        _pacer.Committed(batch.Succeeded.Count, batch.WaitingCount, Stopwatch.GetElapsedTime(batch.BegunAt));
    }

    /// <summary>Rolls back the open batch, because leadership was lost or the proposal came too late.</summary>
    public void Abandon()
    {
        var batch = Open!;
        RollBack();

        // A rejected proposal is certainly not in the log. If it was accepted, only the log can tell; but writes that were not part of it
        // can be sent again at once. (A rejection within the term means a leadership transfer, which may fail.)
        PutBackOrDrop(batch.IsRefused ? batch.Writes : batch.Unlogged.Select(u => u.Write), batch.Term);
    }

    /// <summary>Rolls back the open batch, because the log contains another entry at its index.</summary>
    public void RollBack()
    {
        Open = null;
        early.Discard();
        databases.Rollback();
    }

    /// <summary>The databases are discarded, and the open batch, if any, with them.</summary>
    public void Discard()
    {
        early.Discard();
        if (Open is { } batch)
        {
            Open = null;
            PutBackOrDrop(batch.Unlogged.Select(u => u.Write), batch.Term);
        }
    }

    /// <summary>This node no longer leads a term. Its writes are sent to the next leader.</summary>
    public void Drop(IEnumerable<QueuedWrite> writes, Term term)
    {
        foreach (var write in writes.Where(w => w.Command.Id.Node == self.Value))
        {
            pending.Dropped(write.Command.Id, term);
        }
    }

    /// <summary>Called by the Raft loop.</summary>
    private void Refused(OpenBatch batch)
    {
        batch.IsRefused = true;
        wake();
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
    private WriteBatch? ExecuteWrites(OpenBatch batch, bool isTrusted)
    {
        List<LeaderTransaction> begun = [];
        var candidates = isTrusted ? queue.TakeBatch(batch.Term, out begun) : queue.TakeExpired(batch.Term);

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
            PutBackOrDrop(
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
    private void ExecuteInOrder(List<QueuedWrite> candidates, OpenBatch batch, EntryContext context)
    {
        // An operation ends its batch, because later writes must see its effect. Loading a file and changing the SQLite library roll back
        // earlier writes of the batch, so they need their own.
        bool MustWait(QueuedWrite next) =>
            batch.Succeeded.Count > 0
            && (
                batch.Succeeded[^1].Write.Command.Operation is not null
                || next.Command.Operation is LoadDatabaseOperation or UseSqliteOperation
            );

        var started = Stopwatch.GetTimestamp();
        while (true)
        {
            databases.Begin(context);
            var settledCount = batch.Unlogged.Count;
            var executedCount = 0;
            while (
                executedCount < candidates.Count
                && !databases.TransactionLost
                && (executedCount == 0 || Stopwatch.GetElapsedTime(started) < options.Writes.BatchTimeMax)
                && !MustWait(candidates[executedCount])
            )
            {
                ExecuteOne(candidates[executedCount++], batch);
            }

            if (!databases.TransactionLost)
            {
                PutBackOrDrop(candidates.Skip(executedCount), batch.Term);
                break;
            }

            // The last write has rolled back the whole transaction. All results in this batch are void; the other writes are executed
            // again without it.
            databases.Rollback();
            var culprit = batch.Unlogged[^1];
            batch.Succeeded.Clear();
            batch.Unlogged.RemoveRange(settledCount, batch.Unlogged.Count - settledCount);
            if (executedCount == 1 || culprit.Outcome is WriteOutcome.Failed { Failure.Code: FailureCode.Timeout })
            {
                batch.Unlogged.Add(culprit);
                candidates.RemoveAt(executedCount - 1);
            }
            else
            {
                // The failure may depend on one of the others, so this write is executed again too: first in the next batch, where only
                // committed data affects it.
                PutBackOrDrop(candidates.Skip(executedCount - 1), batch.Term);
                candidates.RemoveRange(executedCount - 1, candidates.Count - executedCount + 1);
            }

            started = Stopwatch.GetTimestamp();
        }
    }

    private HistorySettings? HistorySettingsOf(OpenBatch batch) =>
        options.Writes.HistoryRowsMax == 0
            ? null
            : new(
                options.Writes.HistoryRowsMax,
                (long)options.Writes.HistoryAgeMax.TotalMilliseconds,
                batch.Succeeded.Select(s => s.Write.Command.Id.Node).Distinct().ToDictionary(n => n, n => directory.AddressOf(new(n)))
            );

    private void ExecuteOne(QueuedWrite write, OpenBatch batch)
    {
        if (write.Deadline.HasPassed)
        {
            batch.Unlogged.Add(
                (
                    write,
                    new WriteOutcome.Failed(
                        new(
                            FailureCode.Timeout,
                            health.Current.IsTrusted
                                ? "The write exceeded its time limit while waiting for earlier writes. It was not executed; send it again."
                                : "The leader does not accept writes, because another node observed a different result and no majority has "
                                    + "confirmed its data. The write was not executed; send it again in a moment."
                        )
                    )
                )
            );
            return;
        }

        if (RefusalOf(write.Command) is { } refusal)
        {
            batch.Unlogged.Add((write, new WriteOutcome.Failed(refusal)));
            return;
        }

        if (write.Command.Token is null && ClientAddress.NeedsToken(write.Command.Client) && applied.Tokens is { All.Count: > 0 })
        {
            // The client's node does not know the first token yet.
            batch.Unlogged.Add(
                (write, new WriteOutcome.Failed(new(FailureCode.Unauthorized, "This cluster now requires a token. Nothing was done.")))
            );
            return;
        }

        var rights = new WriteRights(
            MayChangeSchema: databases.MayChangeSchema(write.Command.Id.Node, write.Command.Client),
            write.Command.Role,
            write.ResultBytesMax
        )
        {
            KeepsDamaged = damage.KeepsDamaged,
            DiscardsRows = write.DiscardsRows,
            Interruption = queue.InterruptionOf(batch.Term),
        };
        if (write.Command.Interactive is not null)
        {
            if (transactions.TryCommitWithoutWrites(write.Command))
            {
                batch.Unlogged.Add((write, new WriteOutcome.Duplicate([], databases.AppliedIndex)));
                return;
            }

            if (transactions.Find(write.Command, out var content) is { } lost)
            {
                batch.Unlogged.Add((write, new WriteOutcome.Failed(lost)));
                return;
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

        var started = Stopwatch.GetTimestamp();
        WriteOutcome outcome;
        try
        {
            outcome = databases.Execute(write.Command, batch.Succeeded.Count, rights, write.Deadline.Remaining);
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

        NodeTracing.Ended("execute", write.Trace, started, batch.Index.Value);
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

    private static void EndSpans(string name, OpenBatch batch, long started)
    {
        if (!NodeTracing.IsOn)
        {
            return;
        }

        foreach (var (write, _) in batch.Succeeded)
        {
            NodeTracing.Ended(name, write.Trace, started, batch.Index.Value);
        }
    }

    /// <summary>
    /// Answers a batch without log entry. No entry confirms that this node was still the leader when it read the data that the answers
    /// depend on, so a read round does. If this node is no longer the leader, the clients' nodes send the writes to the new one.
    /// </summary>
    private void AnswerOnceStillLeader(OpenBatch batch)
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

    /// <summary>Answers this node's clients, on any thread. Other nodes answer theirs when they apply the entry.</summary>
    private void AnswerSucceeded(OpenBatch batch)
    {
        // Counted before the answers, because their clients send the next writes at once.
        batch.WaitingCount = queue.Size.Writes;
        batch.IsAnswered = true;
        foreach (var (write, outcome) in batch.Succeeded.Where(s => s.Write.Command.Id.Node == self.Value))
        {
            pending.Applied(write.Command.Id, batch.Index, outcome.Results);
        }
    }

    private void AnswerUnlogged(OpenBatch batch)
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

    /// <summary>
    /// Puts writes back into the queue if this node still leads the same term. Otherwise drops them, because they must not be appended in
    /// another term.
    /// </summary>
    private void PutBackOrDrop(IEnumerable<QueuedWrite> writes, Term term)
    {
        if (!queue.TryPutBack(writes, term))
        {
            Drop(writes, term);
        }
    }
}
