using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Writes;
using DistDb.Node.Raft;
using DistDb.Node.Replication.Monitoring;
using DistDb.Node.Replication.Transactions;
using DistDb.Node.Telemetry;

namespace DistDb.Node.Replication.Writes;

/// <summary>
/// Runs the writes of a batch one after the other in one SQLite transaction, and notes the outcome of each. It keeps a write that fails or
/// takes long from harming the others. All workers use it at once.
/// </summary>
internal sealed class BatchRunner(
    NodeId self,
    DatabaseSet databases,
    WriteScheduler scheduler,
    WriteQueue queue,
    LeaderTransactions transactions,
    WriteAdmission admission,
    BatchAnswers answers,
    ReplicationOptions options
)
{
    /// <summary>
    /// A write may delay the others in its batch this far beyond their time limits. Their nodes wait twice as long for the answer.
    /// </summary>
    private static readonly TimeSpan _overrunMax = TimeSpan.FromMilliseconds(500);

    private readonly TimeProvider _time = options.Runtime.Time;

    /// <summary>Executes the writes that fit into the batch, and puts the others back.</summary>
    public void ExecuteInOrder(List<QueuedWrite> candidates, BatchRun run, EntryContext context)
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

    /// <summary>Executes a write, and adds its outcome to the batch.</summary>
    /// <param name="write">The write.</param>
    /// <param name="run">Its batch.</param>
    /// <param name="urgent">The first deadline in the batch. Its writes cannot be answered while another one runs.</param>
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
        catch (Exception e)
            when (e is not (DatabaseTamperedException or StorageFailedException { IsOfFile: true }) && !InternalErrors.IsBug(e))
        {
            answers.RefuseFatal(write, batch.Term);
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
    private WriteOutcome ExecuteCommit(ref QueuedWrite write, BatchRun run, WriteRights rights, TimeSpan limit)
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
}

/// <summary>A batch while it is executed, with the rules that apply to all its writes.</summary>
internal sealed record BatchRun(ExecutedBatch Batch, WriteRules Rules, RunningBatch Running)
{
    public CancellationToken Interruption => Running.Interruption;
}
