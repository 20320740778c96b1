using DistDb.Node.Database;
using DistDb.Node.Platform;
using DistDb.Node.Storage;

namespace DistDb.Node.Replication;

/// <summary>
/// Runs the Raft loop, the write workers, the archiver and the periodic work of a replica. If one of them fails, all end, and the process
/// stops with the exit code 1.
/// </summary>
internal sealed partial class ReplicaLoops(
    Replica replica,
    TimeSpan transferTimeout,
    NodeRuntime runtime,
    IHostApplicationLifetime lifetime,
    ILogger logger
)
{
    private static readonly TimeSpan _sweepInterval = TimeSpan.FromMilliseconds(50);

    /// <summary>Workers stop at once, unless one is within a single slow call of a function, which SQLite cannot interrupt.</summary>
    private static readonly TimeSpan _workersStopMax = TimeSpan.FromSeconds(1);

    // The workers that have outlasted the other loops, and whether the failure of one of them was reported already.
    private (Task Workers, bool IsReported)? _stuckWorkers;

    /// <summary>Runs until cancelled, until a loop fails, or until this node must leave the cluster. Does not throw.</summary>
    /// <param name="sweep">The periodic work, called every few dozen milliseconds.</param>
    public async Task RunAsync(Action sweep, CancellationToken stoppingToken)
    {
        await ReportFailureAsync(RunUntilEndAsync(sweep, stoppingToken));

        // The files are closed next. If a worker is stuck, the process ends at the time limit of its stop.
        if (_stuckWorkers is var (workers, isReported))
        {
            await (isReported ? workers : ReportFailureAsync(workers)).SuppressThrowing();
        }
    }

    private async Task RunUntilEndAsync(Action sweep, CancellationToken stoppingToken)
    {
        var removed = replica.Members.Removed;
        await RunUntilAsync(sweep, removed, stoppingToken);
        if (removed.IsCompleted)
        {
            replica.State.Fail();
            var reason = await removed;
            LogStopped(reason);
            lifetime.StopApplication();
        }
    }

    private async Task ReportFailureAsync(Task loops)
    {
        try
        {
            await loops;
        }
        catch (Exception e)
        {
            replica.State.Fail();
            if (
                e
                is NodeLockedException
                    or RaftStorageException
                    or StorageFailedException
                    or DatabaseTamperedException
                    or IOException
                    or UnauthorizedAccessException
            )
            {
                LogStopped(e.Message);
            }
            else
            {
                LogBroken(e);
            }

            lifetime.StopApplication();
        }
    }

    /// <summary>Prepares an orderly stop: transfers leadership and gives requests in progress a moment to finish.</summary>
    public async Task DrainAsync()
    {
        if (replica.Members.Removed.IsCompleted)
        {
            return;
        }

        // If the whole cluster stops, its archive then covers all times until now.
        await (replica.Archiver?.ConfirmEndAsync(CancellationToken.None) ?? Task.CompletedTask);
        using var timeoutSource = new CancellationTokenSource(transferTimeout, runtime.Time);
        try
        {
            await replica.Raft.TransferLeadershipAsync().WaitAsync(timeoutSource.Token);
            using var timer = new PeriodicTimer(TimeSpan.FromMilliseconds(10), runtime.Time);
            while (replica.Pending.Count > 0 && await timer.WaitForNextTickAsync(timeoutSource.Token)) { }
        }
        catch (OperationCanceledException)
        {
            LogTransferIncomplete(replica.Pending.Count);
        }
    }

    /// <summary>
    /// Completes when all loops have ended, even after a failure, and the archive contains the last entries. Only workers that are stuck
    /// may still run, because they must delay neither the archive nor the report of a failure.
    /// </summary>
    private async Task RunUntilAsync(Action sweep, Task removed, CancellationToken stoppingToken)
    {
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(stoppingToken);
        List<Task> all = [];
        var workers = Task.CompletedTask;
        try
        {
            // The operating system may refuse a thread.
            all.Add(runtime.StartThread("distdb raft", replica.Raft.Run));
            workers = replica.Workers.RunAsync();
            all.Add(SweepAsync(sweep, stop.Token));
            if (replica.Archiver is { } archiver)
            {
                all.Add(archiver.RunAsync(stop.Token));
            }

            await Task.WhenAny([.. all, workers, replica.Workers.Failed, removed]);
        }
        finally
        {
            // The host stops, a loop failed, or this node must leave the cluster. In each case, everything else must stop too.
            all.Add(runtime.CancelAsync(stop));
            replica.Workers.Stop();
            replica.Raft.Stop();
            replica.State.Stop();
            var others = Task.WhenAll(all);
            await others.SuppressThrowing();
            using var timeout = runtime.Time.DeadlineAfter(_workersStopMax).CancelAfter(CancellationToken.None);
            await workers.WaitAsync(timeout.Token).SuppressThrowing();
            var (haveEnded, hasFailed) = (workers.IsCompleted, replica.Workers.Failed.IsCompleted);
            _stuckWorkers = haveEnded ? null : (workers, hasFailed);
            await Task.WhenAll(hasFailed ? replica.Workers.Failed : Task.CompletedTask, others);
        }

        await (replica.Archiver?.FinishAsync() ?? Task.CompletedTask);
    }

    private async Task SweepAsync(Action sweep, CancellationToken cancellationToken)
    {
        using var timer = new PeriodicTimer(_sweepInterval, runtime.Time);
        try
        {
            while (await timer.WaitForNextTickAsync(cancellationToken))
            {
                sweep();
            }
        }
        catch (OperationCanceledException)
        {
            // The node stops.
        }
    }

    [LoggerMessage(EventId = 402, Level = LogLevel.Critical, Message = "{Reason} The node stops.")]
    private partial void LogStopped(string reason);

    [LoggerMessage(
        EventId = 403,
        Level = LogLevel.Critical,
        Message = "Internal error; the node stops to protect its data. Acknowledged writes are kept. This is a bug in "
            + "DistDb; please report it."
    )]
    private partial void LogBroken(Exception exception);

    [LoggerMessage(EventId = 405, Level = LogLevel.Information, Message = "Stopping with {Count} unfinished writes.")]
    private partial void LogTransferIncomplete(int count);
}
