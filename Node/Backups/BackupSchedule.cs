namespace DistDb.Node.Backups;

/// <summary>
/// Creates a backup of all databases at a fixed interval. The interval starts with the timeline's newest backup in the target, so that
/// restarts do not delay the next one, and a new timeline gets one at once. Failures are logged, and the backup is tried again later.
/// </summary>
/// <param name="target">Where the backups are stored; disposed with this object.</param>
/// <param name="isReady">Whether the node is ready, so that its data is worth a backup.</param>
/// <param name="time">The cluster's agreed time.</param>
internal sealed partial class BackupSchedule(
    BackupScheduleOptions options,
    IBackupTarget target,
    BackupWatch watch,
    BackupMaker maker,
    Func<bool> isReady,
    TimeProvider time,
    ILogger logger
) : BackgroundService
{
    /// <summary>
    /// Maximum number of readiness checks (for one minute) before the backup is tried anyway. A node is usually ready within seconds after
    /// its start.
    /// </summary>
    private const int ReadyLooksMax = 30;

    /// <summary>How often the target is listed between two backups, to notice other writers and the reports of other nodes.</summary>
    private static readonly TimeSpan _lookInterval = TimeSpan.FromMinutes(1);

    /// <summary>
    /// The pauses before a backup starts again because a copy had no room. A running write may take that room (docs/design/resources.md),
    /// so without these attempts, one large statement could leave any database without a backup for a whole interval.
    /// </summary>
    private static readonly TimeSpan[] _postponements = [TimeSpan.FromSeconds(2), TimeSpan.FromSeconds(10), TimeSpan.FromSeconds(30)];

    private static readonly TimeSpan _readyPollInterval = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan _retryIntervalMax = TimeSpan.FromMinutes(5);

    private long _nextAtMs;

    /// <summary>Whether the cluster waits for its first data, without which no backup is made.</summary>
    public Func<bool> AwaitsRestore { get; init; } = () => false;

    public BackupScheduleOptions Options => options;

    /// <inheritdoc cref="BackupWatch"/>
    public BackupWatch Watch => watch;

    /// <summary>The time of the next attempt; in the past during one, and null before the first. Thread safe.</summary>
    public DateTimeOffset? NextAt => Volatile.Read(ref _nextAtMs) is > 0 and var ms ? DateTimeOffset.FromUnixTimeMilliseconds(ms) : null;

    /// <summary>Delay before the next attempt after a failure.</summary>
    private TimeSpan RetryInterval => options.Interval < _retryIntervalMax ? options.Interval : _retryIntervalMax;

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        try
        {
            while (true)
            {
                if (!await TryWaitUntilDueAsync(stoppingToken) || !await TryBackUpAsync(stoppingToken))
                {
                    await WaitForRetryAsync(RetryInterval, stoppingToken);
                }
            }
        }
        catch (OperationCanceledException) when (stoppingToken.IsCancellationRequested)
        {
            // The node is stopping.
        }
    }

    public override void Dispose()
    {
        (target as IDisposable)?.Dispose();
        base.Dispose();
    }

    private Task WaitForRetryAsync(TimeSpan delay, CancellationToken cancellationToken)
    {
        Volatile.Write(ref _nextAtMs, (time.GetUtcNow() + delay).ToUnixTimeMilliseconds());
        return Task.Delay(delay, time, cancellationToken);
    }

    /// <summary>Whether the node is stopping. Any other failure is retried, because a backup does not change the node's data.</summary>
    private static bool IsStop(Exception e, CancellationToken cancellationToken) =>
        e is OperationCanceledException && cancellationToken.IsCancellationRequested;

    /// <summary>Waits for the next backup, and watches the target meanwhile. False if the target cannot be used, which is logged.</summary>
    private async Task<bool> TryWaitUntilDueAsync(CancellationToken cancellationToken)
    {
        var (due, lookedAt) = (await FindDueAsync(cancellationToken), time.GetTimestamp());
        while (due is { } at)
        {
            Volatile.Write(ref _nextAtMs, at.ToUnixTimeMilliseconds());
            var left = at - time.GetUtcNow();
            if (left <= TimeSpan.Zero)
            {
                return true;
            }

            // The target responds and has a recent backup, possibly of another node.
            watch.ResolveFailure();
            await Task.Delay(left < _readyPollInterval ? left : _readyPollInterval, time, cancellationToken);
            var hasNews = watch.HasNews || (!watch.Looked.IsCompared && isReady());
            if (at > time.GetUtcNow() && (hasNews || time.GetElapsedTime(lookedAt) >= _lookInterval))
            {
                // Never later than planned: while the newest backup is in the future, each look would postpone the next one.
                (due, lookedAt) = (await FindDueAsync(cancellationToken), time.GetTimestamp());
                due = due > at ? at : due;
            }
        }

        return false;
    }

    /// <summary>The time of the next backup; null if the target cannot be used, which is logged.</summary>
    private async Task<DateTimeOffset?> FindDueAsync(CancellationToken cancellationToken)
    {
        try
        {
            if (watch.Memory?.HadFiles == true)
            {
                // First, because preparing would create the directory of a share that is not mounted.
                await watch.ListAsync(cancellationToken);
            }

            await target.PrepareAsync(cancellationToken);
            while (watch.Timeline is null)
            {
                await Task.Delay(_readyPollInterval, time, cancellationToken);
            }

            return NextAfter(await watch.FindNewestAsync(cancellationToken));
        }
        catch (Exception e) when (!IsStop(e, cancellationToken))
        {
            ReportFailure(e.Message);
            return null;
        }
    }

    private DateTimeOffset NextAfter(DateTimeOffset? newest)
    {
        // If the newest backup is in the future, the clock was wrong when it was created.
        var now = time.GetUtcNow();
        return newest is not { } last ? now : (last < now ? last : now) + options.Interval;
    }

    private async Task<bool> TryBackUpAsync(CancellationToken cancellationToken)
    {
        try
        {
            return await TryBackUpOnceAsync(mayPostpone: watch.PostponedCount < _postponements.Length, cancellationToken);
        }
        catch (BackupPostponedException e)
        {
            var pause = _postponements[watch.PostponedCount++];
            LogPostponed(pause, e.Database, e.Message);
            await WaitForRetryAsync(pause, cancellationToken);
            return true;
        }
    }

    private async Task<bool> TryBackUpOnceAsync(bool mayPostpone, CancellationToken cancellationToken)
    {
        for (var look = 0; AwaitsRestore() || (look < ReadyLooksMax && !isReady()); look++)
        {
            await Task.Delay(_readyPollInterval, time, cancellationToken);
        }

        try
        {
            var targetLock = await target.TryEnterAsync(cancellationToken);
            if (targetLock is null)
            {
                // Another node is creating the backup. If it fails, this node tries again later. An odd share of the interval keeps
                // it out of step with another cluster in the same target, which would otherwise hold the lock at every attempt.
                await WaitForRetryAsync(RetryInterval * 0.618, cancellationToken);
                return true;
            }

            await using var _ = targetLock;
            if (
                await watch.FindNewestAsync(cancellationToken) is { } newest
                && newest <= time.GetUtcNow()
                && NextAfter(newest) > time.GetUtcNow()
            )
            {
                return true;
            }

            if (!await maker.TryMakeAsync(mayPostpone, cancellationToken))
            {
                await Task.Delay(_readyPollInterval, time, cancellationToken);
            }

            return true;
        }
        catch (Exception e) when (e is not BackupPostponedException && !IsStop(e, cancellationToken))
        {
            ReportFailure(e.Message);
            return false;
        }
    }

    private void ReportFailure(string error)
    {
        var reason = FailureStatus.ReasonOf(target.Name, error);
        watch.NoteFailure(reason);
        LogFailed(target.Name, reason, RetryInterval);
    }

    [LoggerMessage(
        EventId = 802,
        Level = LogLevel.Warning,
        Message = "The scheduled backup to {Target} failed: {Reason}. Earlier backups are kept. Retrying in {RetryInterval}; "
            + "check the target's permissions and the free disk space there and on the node."
    )]
    private partial void LogFailed(string target, string reason, TimeSpan retryInterval);

    [LoggerMessage(
        EventId = 820,
        Level = LogLevel.Information,
        Message = "The scheduled backup starts again in {Pause}, because this node had no room to copy the database {Database}: {Reason}"
    )]
    private partial void LogPostponed(TimeSpan pause, string database, string reason);
}
