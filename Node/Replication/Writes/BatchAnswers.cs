using System.Diagnostics;
using DistDb.Node.Commands;
using DistDb.Node.Database.Writes;
using DistDb.Node.Platform;
using DistDb.Node.Raft;
using DistDb.Node.Replication.Consensus;
using DistDb.Node.Telemetry;
using DistDb.Node.Transport;

namespace DistDb.Node.Replication.Writes;

/// <summary>
/// Answers the writes of a batch that get no log entry: those that failed, and repetitions of earlier ones. The clients' nodes answer all
/// others when they apply the entry. Thread safe.
/// </summary>
/// <param name="logger">Logs failures of background work.</param>
/// <param name="stopped">Cancelled when the node stops.</param>
internal sealed class BatchAnswers(
    NodeId self,
    RaftLoop raft,
    WriteQueue queue,
    Action<NodeId, PeerMessage> send,
    ILogger logger,
    CancellationToken stopped
)
{
    /// <summary>
    /// Answers the writes that did not fit, at once. Other failures wait until this node is confirmed as the leader, and are sent to the
    /// next one otherwise. But a write that has filled one disk must not go on to fill the others.
    /// </summary>
    public void RefuseForLackOfRoom(ExecutedBatch batch)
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
    public void Abort(ExecutedBatch batch)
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
    /// Answers a batch without log entry. No entry confirms that this node was still the leader when it read the data that the answers
    /// depend on, so a read round does. If this node is no longer the leader, the clients' nodes send the writes to the new one.
    /// </summary>
    public void AnswerOnceStillLeader(ExecutedBatch batch)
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
    /// <param name="batch">The batch.</param>
    /// <param name="indexOf">Returns the entry of a duplicate's first attempt, which may be in this batch.</param>
    public void AnswerUnlogged(ExecutedBatch batch, Func<long, LogIndex> indexOf)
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

    /// <summary>Fails a write at once. Its repetitions get the same answer.</summary>
    public void Refuse(QueuedWrite write, Term term, Failure failure)
    {
        queue.Refuse(write.Command.Id, failure, term);
        send(new(write.Command.Id.Node), new WriteRefused(write.Command.Id, term, failure));
    }

    /// <summary>Refuses the write at which this node stops. It must not be sent to the next leader, which would stop as well.</summary>
    public void RefuseFatal(QueuedWrite write, Term term)
    {
        var failure = new Failure(
            FailureCode.SqlError,
            "The leader stopped while it executed this write. The write was not executed. Do not "
                + $"send it again unchanged; see the log of node {self}."
        );
        send(new(write.Command.Id.Node), new WriteRefused(write.Command.Id, term, failure));
    }
}
