using DistDb.Node.Commands;
using DistDb.Node.Database.Writes;
using DistDb.Node.Replication.Transactions;
using DistDb.Node.Telemetry;

namespace DistDb.Node.Replication.Writes;

/// <summary>
/// Executes clients' writes at the leader: takes the waiting ones of a database, has them run in one open SQLite transaction, and decides
/// whether they become a log entry. An operation is only tried, and replayed once it is committed. All workers use it at once.
/// </summary>
internal sealed class BatchExecutor(
    WriteScheduler scheduler,
    WriteQueue queue,
    LeaderTransactions transactions,
    WriteAdmission admission,
    BatchRunner runner,
    EntryProposer proposer,
    BatchAnswers answers,
    InternalErrors errors,
    NodeInstruments instruments,
    TimeProvider time
)
{
    /// <summary>Proposes the waiting writes of a lane that fit into one batch.</summary>
    public void Execute(Worker worker, WriteStep.Execute step)
    {
        var batch = new ExecutedBatch(step.Scope!, step.Term, time.GetTimestamp());
        using var running = new RunningBatch(worker.Interruption);
        var candidates = queue.Take(batch.Scope.Lane, step.Operation, step.Term, running);
        if (candidates.Count == 0)
        {
            return;
        }

        var context = proposer.NewContext();
        try
        {
            Execute(worker, step, candidates, new(batch, admission.Rules, running), context);
        }
        catch (Exception e) when (batch.ProposedAt == 0)
        {
            QueuedWrite[] writes = [.. batch.Writes.Concat(candidates).DistinctBy(w => w.Command.Id).OrderBy(w => w.Command.Id.Sequence)];
            if (!InternalErrors.IsBug(e))
            {
                // The database cannot be used, and nothing was proposed. The next leader can execute the writes at once.
                queue.PutBack(writes, batch.Term);
                throw;
            }

            errors.Contain(batch.Scope.Lane, e);
            if (writes is [var culprit])
            {
                answers.Refuse(culprit, batch.Term, InternalErrors.Failure);
            }
            else
            {
                // The write that was running need not be the cause. Executed alone, only the cause fails again.
                queue.PutBack([.. writes.Select(write => write with { RunsAlone = true })], batch.Term);
            }
        }
    }

    /// <param name="candidates">The writes. Emptied once the batch has the outcomes of all that were not put back.</param>
    private void Execute(Worker worker, WriteStep.Execute step, List<QueuedWrite> candidates, BatchRun run, EntryContext context)
    {
        var batch = run.Batch;
        try
        {
            runner.ExecuteInOrder(candidates, run, context);
            candidates.Clear();
        }
        finally
        {
            queue.EndRun(batch.Scope.Lane);
        }

        answers.RefuseForLackOfRoom(batch);
        var (isInterrupted, operation) = (
            run.Interruption.IsCancellationRequested,
            batch.Succeeded.FirstOrDefault().Write?.Command.Operation
        );
        if (isInterrupted && worker.IsAborted)
        {
            answers.Abort(batch);
        }
        else if (isInterrupted || admission.HasLostRights(run))
        {
            batch.Transaction?.Rollback();
            queue.PutBack([.. batch.Writes], batch.Term);
        }
        else if (batch.Succeeded.Count == 0)
        {
            // Errors enter no log, so nothing proves that this node still leads. A deposed leader that is cut off could report a violated
            // UNIQUE constraint for a row that the new leader has long deleted. So a majority must confirm it first.
            batch.Transaction?.Rollback();
            answers.AnswerOnceStillLeader(batch);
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

            instruments.BatchExecuted(batch.Succeeded.Count, time.GetElapsedTime(batch.BegunAt));
            foreach (var (write, _) in batch.Succeeded.Where(s => s.Write.Command.Interactive is not null))
            {
                transactions.Committing(write.Command);
            }

            proposer.Propose(worker, batch, context);
        }
    }
}
