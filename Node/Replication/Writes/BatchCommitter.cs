using DistDb.Node.Database;
using DistDb.Node.Database.Writes;
using DistDb.Node.Replication.Transactions;
using DistDb.Node.Telemetry;

namespace DistDb.Node.Replication.Writes;

/// <summary>Completes the leader's own batches when the log has committed them. All workers use it at once.</summary>
internal sealed class BatchCommitter(
    DatabaseSet databases,
    WriteScheduler scheduler,
    LeaderTransactions transactions,
    AppliedState applied,
    BatchAnswers answers,
    NodeInstruments instruments,
    TimeProvider time
)
{
    /// <summary>Commits this node's proposal to its database.</summary>
    /// <exception cref="ReplayMismatchException">SQLite rejected the commit. The caller rolls back.</exception>
    public void Commit(Worker worker, OpenEntry entry)
    {
        var (batch, transaction) = (entry.Batch!, entry.Transaction!);
        instruments.EntryCommitted(time.GetElapsedTime(batch.ProposedAt));
        EndSpans("replicate", entry, batch.ProposedAt);
        foreach (var (write, _) in batch.Succeeded.Where(s => s.Write.Command.Interactive is not null))
        {
            transactions.Committed(write.Command);
        }

        var (started, assumedIndex) = (time.GetTimestamp(), transaction.Context.Index);
        transaction.Renumber(entry.Index.Value);
        databases.Commit(transaction);
        applied.Count(batch.Succeeded.Count);
        instruments.EntryApplied(time.GetElapsedTime(started));
        EndSpans("apply", entry, started);
        scheduler.Applied(worker, entry);
        answers.AnswerUnlogged(batch, index => index == assumedIndex ? entry.Index : new(index));
    }

    private void EndSpans(string name, OpenEntry entry, long started)
    {
        if (!NodeTracing.IsOn)
        {
            return;
        }

        foreach (var (write, _) in entry.Batch!.Succeeded)
        {
            NodeTracing.Ended(name, write.Trace, time.GetElapsedTime(started), entry.Index.Value);
        }
    }
}
