using DistDb.Node.Database;
using DistDb.Node.Engine;
using DistDb.Node.Machine;
using DistDb.Node.Machine.Platform;
using DistDb.Node.Raft;
using DistDb.Node.Storage;
using DistDb.Node.Transport;

namespace DistDb.Node.Host;

/// <summary>
/// Runs the Raft loop, the write workers, the archiver and the periodic work of a replica. If one of them fails, all end, and the process
/// stops with the exit code 1.
/// </summary>
internal sealed partial class ReplicaLoops(
    Replica replica,
    IPeerTransport transport,
    TimeSpan transferTimeout,
    NodeRuntime runtime,
    IHostApplicationLifetime lifetime,
    ILogger logger
)
{
    private static readonly TimeSpan _sweepInterval = TimeSpan.FromMilliseconds(50);

    /// <summary>Workers stop at once, unless one is within a single slow call of a function, which SQLite cannot interrupt.</summary>
    private static readonly TimeSpan _workersStopMax = TimeSpan.FromSeconds(1);

    /// <summary>How long a stopping node waits for entries from the leader, or a leader for its followers. A peer may be frozen.</summary>
    private static readonly TimeSpan _exchangeMax = TimeSpan.FromMilliseconds(750);

    /// <summary>How long a stopping node applies its backlog. Deferred entries take less, but a long write can take hours.</summary>
    private static readonly TimeSpan _applyMax = TimeSpan.FromSeconds(3);

    private static readonly TimeSpan _drainCheckInterval = TimeSpan.FromMilliseconds(10);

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
        var removed = replica.Members.Changes.Removed;
        await RunUntilAsync(sweep, removed, stoppingToken);
        if (removed.IsCompleted)
        {
            replica.Cluster.State.Fail();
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
            replica.Cluster.State.Fail();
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

    /// <summary>
    /// Prepares an orderly stop: transfers leadership, gives requests in progress a moment to finish, and applies the committed entries.
    /// Operators copy the files of a stopped cluster, and expect each of them to contain all acknowledged writes.
    /// </summary>
    public async Task DrainAsync()
    {
        if (replica.Members.Changes.Removed.IsCompleted)
        {
            return;
        }

        // If the whole cluster stops, its archive then covers all times until now.
        await (replica.Archiver?.ConfirmEndAsync(CancellationToken.None) ?? Task.CompletedTask);

        // This comes before the transfer, because a successor that is stopping too may never tell the others what is committed.
        await ExchangeCommitsAsync();
        await HandOverAsync();
        await ApplyCommittedAsync();
    }

    /// <summary>
    /// Waits until this node's log contains all entries that are committed by now, and at the leader, until the logs of its followers do.
    /// The round of a strong read serves both sides: a follower learns the commit index from it, and the leader's heartbeats announce it.
    /// </summary>
    private async Task ExchangeCommitsAsync()
    {
        var raft = replica.Cluster.Raft;
        using var timeout = new CancellationTokenSource(_exchangeMax, runtime.Time);
        var committed = raft.CommitIndex;
        await WaitAsync(() => raft.View.Followers.Any(follower => follower.MatchIndex < committed && IsConnected(follower.Id)));

        var read = raft.ReadIndexAsync(timeout.Token);
        await WaitAsync(() => HasCluster() && !(read is { IsCompletedSuccessfully: true, Result: var index } && index <= raft.CommitIndex));
        timeout.Cancel();
        await ((Task)read).SuppressThrowing();

        bool HasCluster() =>
            raft.Leadership is { IsLeader: true }
                ? raft.View.Followers.Any(follower => IsConnected(follower.Id))
                : raft.Leadership.Leader is { } leader && IsConnected(leader);

        bool IsConnected(NodeId peer) => transport.StateOf(peer).IsConnected;

        async Task WaitAsync(Func<bool> isWaiting)
        {
            while (!timeout.IsCancellationRequested && isWaiting())
            {
                await Task.Delay(_drainCheckInterval, runtime.Time);
            }
        }
    }

    /// <summary>
    /// Ends the deferral of entries (docs/design/lanes.md), and waits until the files contain all entries known to be committed.
    /// </summary>
    private async Task ApplyCommittedAsync()
    {
        var committed = replica.Cluster.Raft.CommitIndex;
        if (!replica.Storage.Databases.IsOpen)
        {
            return;
        }

        using var timeout = new CancellationTokenSource(_applyMax, runtime.Time);
        try
        {
            await replica.Storage.Position.WaitForAsync(lane: null, committed, timeout.Token);
        }
        catch (OperationCanceledException)
        {
            LogFilesIncomplete(replica.Storage.Position.Applied, committed);
        }
    }

    private async Task HandOverAsync()
    {
        using var timeoutSource = new CancellationTokenSource(transferTimeout, runtime.Time);
        try
        {
            await replica.Cluster.Raft.TransferLeadershipAsync().WaitAsync(timeoutSource.Token);
            using var timer = new PeriodicTimer(_drainCheckInterval, runtime.Time);
            while (replica.Lanes.Pending.Count > 0 && await timer.WaitForNextTickAsync(timeoutSource.Token)) { }
        }
        catch (OperationCanceledException)
        {
            LogTransferIncomplete(replica.Lanes.Pending.Count);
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
            all.Add(runtime.StartThread("distdb raft", replica.Cluster.Raft.Run));
            workers = replica.Execution.Workers.RunAsync();
            all.Add(SweepAsync(sweep, stop.Token));
            if (replica.Archiver is { } archiver)
            {
                all.Add(archiver.RunAsync(stop.Token));
            }

            await Task.WhenAny([.. all, workers, replica.Execution.Workers.Failed, removed]);
        }
        finally
        {
            // The host stops, a loop failed, or this node must leave the cluster. In each case, everything else must stop too.
            all.Add(runtime.CancelAsync(stop));
            replica.Execution.Workers.Stop();
            replica.Cluster.Raft.Stop();
            replica.Cluster.State.Stop();
            var others = Task.WhenAll(all);
            await others.SuppressThrowing();
            using var timeout = runtime.Time.DeadlineAfter(_workersStopMax).CancelAfter(CancellationToken.None);
            await workers.WaitAsync(timeout.Token).SuppressThrowing();
            var (haveEnded, hasFailed) = (workers.IsCompleted, replica.Execution.Workers.Failed.IsCompleted);
            _stuckWorkers = haveEnded ? null : (workers, hasFailed);
            await Task.WhenAll(hasFailed ? replica.Execution.Workers.Failed : Task.CompletedTask, others);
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

    [LoggerMessage(
        EventId = 489,
        Level = LogLevel.Warning,
        Message = "The node stops while its database files lack acknowledged writes: it has applied entry {Applied} of {Committed}. The "
            + "writes are in its log, and the next start applies them. Until then, copy only the node's whole directory, not single files."
    )]
    private partial void LogFilesIncomplete(LogIndex applied, LogIndex committed);
}
