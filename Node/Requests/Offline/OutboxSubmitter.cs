using DistDb.Data.Core;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Engine;
using DistDb.Node.Engine.Statements;
using DistDb.Node.Machine.Platform;

namespace DistDb.Node.Requests.Offline;

/// <summary>
/// Submits the <see cref="Outbox"/> while this node can reach a majority, one round at a time for each database. Like
/// <see cref="OfflineWriter"/>, it continues in the caller's context.
/// </summary>
/// <param name="requestTimeout">The time limit of an epoch start, and the minimum time limit of a write.</param>
internal sealed partial class OutboxSubmitter(
    Outbox outbox,
    OfflineService host,
    OfflineOptions options,
    TimeSpan requestTimeout,
    NodeRuntime runtime,
    ILogger logger
)
{
    /// <summary>
    /// The number of databases that are submitted concurrently. Their batches leave most of the limit on pending writes to clients.
    /// </summary>
    private const int RoundsMax = 8;

    private static readonly Failure _replaced = new(
        FailureCode.NoSuchDatabase,
        "The write was accepted for an earlier database with this name, or before the cluster was recovered or started from a backup. "
            + "Check whether the database already contains the write before you retry it."
    );

    private readonly Dictionary<string, Task> _rounds = [];

    // The database whose round began most recently. Databases take turns in name order.
    private string _last = "";

    /// <summary>Begins the rounds that are due. Called every few dozen milliseconds.</summary>
    /// <exception cref="StorageFailedException">The outbox cannot be written: the node must stop.</exception>
    public void Sweep()
    {
        foreach (var (database, round) in _rounds.Where(round => round.Value.IsCompleted).ToList())
        {
            _rounds.Remove(database);
            runtime.Wait(round);
        }

        var due = outbox.FindDue();
        if (due.Count > 0 && host.IsUpToDate)
        {
            var next = due.Except(_rounds.Keys).OrderBy(name => string.CompareOrdinal(name, _last) <= 0).Take(RoundsMax - _rounds.Count);
            foreach (var database in next.ToList())
            {
                _rounds[_last = database] = RunRoundAsync(database);
            }
        }
    }

    /// <summary>Logs the first of the writes that have just become orphans.</summary>
    public void ReportOrphan(OfflineWrite write) => LogConflict(write.Id, write.Database, Outbox.Dropped.Detail.TrimEnd('.'));

    /// <summary>
    /// Whether the same write may succeed later without an operator's intervention. Unlike a client, the outbox has no deadline, so it also
    /// waits for disk space or for the cluster's state to change. But it cannot turn to the master.
    /// </summary>
    /// <param name="isFirst">Whether the write had its whole time limit, because no other write of its batch ran before it.</param>
    private static bool IsTemporary(Failure failure, bool isFirst) =>
        failure.Code switch
        {
            FailureCode.DiskFull or FailureCode.Conflict => true,
            FailureCode.Timeout => !(isFirst && failure.SqliteCode == SqliteErrors.Interrupt),
            FailureCode.NotMaster => false,
            var code => ErrorKind.Of(code).IsRetryable,
        };

    private async Task RunRoundAsync(string database)
    {
        // The caller must not wait for the disk.
        await Task.Yield();
        if (outbox.BeginRound(database) is not { } epochStart)
        {
            return;
        }

        var databaseId = host.IdOf(database);
        var answer = await host.QueueAsync(epochStart, requestTimeout);
        var (committed, failed, failure) = answer is WriteResult.Done { Results: [var receipts] }
            ? await SendAsync(outbox.Reconcile(epochStart, OutboxReceipts.Of(receipts), runtime.Time.GetUtcNow()))
            : ([], null, ((WriteResult.NotDone)answer).Failure);
        // If the id has changed, the queue may already contain writes to a later database with this name, which must not fail.
        if (failed is null && failure?.Code == FailureCode.NoSuchDatabase && databaseId == host.IdOf(database))
        {
            (failed, failure) = (outbox.FindNext(database), Outbox.Dropped);
        }

        if (failure is { Code: FailureCode.Moved, Address: var address })
        {
            // Receipts do not move with a database, so an attempt whose answer was lost can no longer be detected.
            var detail =
                $"The database \"{database}\" has moved to {address}. Check whether the write was applied there, and send it there if "
                + "not. Then discard it here.";
            (failed, failure) = (failed ?? outbox.FindNext(database), failure with { Detail = detail });
        }

        if (failed is not null && !IsTemporary(failure!, isFirst: committed.Count == 0))
        {
            outbox.EndRound(database, committed, failed with { Conflict = new(failure!, runtime.Time.GetUtcNow()) }, obstacle: null);
            LogConflict(failed.Id, database, failure!.ToLogText().TrimEnd('.'));
            return;
        }

        outbox.EndRound(database, committed, rejected: null, failure);
        if (failure is not null && committed.Count == 0)
        {
            await Task.Delay(options.RetryInterval, runtime.Time);
        }
    }

    /// <summary>Sends a batch, stopping at the first write whose database has been replaced.</summary>
    /// <returns>The writes before the first failure, and the failed write with its error.</returns>
    private async Task<(List<OfflineWrite> Committed, OfflineWrite? Failed, Failure? Failure)> SendAsync(List<OfflineWrite> batch)
    {
        List<Task<WriteResult>> answers = [];
        foreach (var write in batch)
        {
            if (write.DatabaseId != host.IdOf(write.Database))
            {
                answers.Add(Task.FromResult<WriteResult>(new WriteResult.NotDone(_replaced)));
                break;
            }

            answers.Add(host.QueueAsync(write.Command, write.Timeout > requestTimeout ? write.Timeout : requestTimeout));
        }

        // The writes after a failed write either fail too, or the next epoch start finds their receipts.
        foreach (var (i, answer) in answers.Index())
        {
            if (await answer is WriteResult.NotDone { Failure: var failure })
            {
                return (batch[..i], batch[i], failure);
            }
        }

        return (batch, null, null);
    }

    [LoggerMessage(
        EventId = 442,
        Level = LogLevel.Warning,
        Message = "The offline write \"{Id}\" to \"{Database}\" is a conflict: {Reason}. Retry or discard it with distdb outbox."
    )]
    private partial void LogConflict(string id, string database, string reason);
}
