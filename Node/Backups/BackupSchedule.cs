using DistDb.Node.Commands;
using DistDb.Node.Platform;
using DistDb.Node.Replication.Status;
using DistDb.Node.Replication.Transfers;

namespace DistDb.Node.Backups;

/// <summary>
/// Creates a backup of all databases at a fixed interval. The interval starts with the cluster's newest backup in the target, so that
/// restarts do not delay the next one, and a restored or recovered cluster makes one at once. Failures are logged, and the backup is tried
/// again later.
/// </summary>
/// <param name="options">The interval and the backups to keep.</param>
/// <param name="target">Where to store the backups; disposed with this object.</param>
/// <param name="store">Writes to that target.</param>
/// <param name="clusterId">The cluster's id; empty until the node knows it.</param>
/// <param name="isReady">Whether the node is ready, so that its data is worth a backup.</param>
/// <param name="pin">Takes a snapshot of all databases, like <see cref="DatabaseBackups.PinAsync"/>.</param>
/// <param name="workFolder">A folder for temporary files; created if necessary.</param>
/// <param name="logger">Logs backups and failures.</param>
internal sealed partial class BackupSchedule(
    BackupScheduleOptions options,
    IBackupTarget target,
    BackupStore store,
    Func<Guid> clusterId,
    Func<bool> isReady,
    Func<CancellationToken, Task<(IBackupSnapshot? Snapshot, Failure? Failure)>> pin,
    string workFolder,
    TimeProvider time,
    ILogger<BackupSchedule> logger
) : BackgroundService
{
    /// <summary>
    /// Maximum number of readiness checks (for one minute) before the backup is tried anyway. A node is usually ready within seconds after
    /// its start.
    /// </summary>
    private const int ReadyLooksMax = 30;

    /// <summary>Longest single delay. Timers are limited to a few weeks.</summary>
    private static readonly TimeSpan _waitMax = TimeSpan.FromDays(1);

    private static readonly TimeSpan _readyPollInterval = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan _retryIntervalMax = TimeSpan.FromMinutes(5);

    private readonly ILogger _logger = logger;
    private BackupName? _newest;
    private volatile FailureStatus? _lastFailure;
    private long _nextAtMs;

    // The cluster's best list in the target, whichever node has made it. Its content is null if it cannot be read.
    private (BackupName? Name, BackupList? Content) _list;
    private volatile FailureStatus? _gaps;

    /// <summary>Whether the cluster waits for its first data, without which no backup is made.</summary>
    public Func<bool> AwaitsRestore { get; init; } = () => false;

    /// <summary>Deletes the archived log before an entry; null to keep it.</summary>
    public Func<long, CancellationToken, Task>? PruneArchive { get; init; }

    /// <summary>
    /// The time of the cluster's newest backup in the target, as far as this node knows; null if there is none.
    /// </summary>
    public DateTimeOffset? NewestAt => Volatile.Read(ref _newest)?.MadeAt;

    /// <summary>The settings.</summary>
    public BackupScheduleOptions Options => options;

    /// <summary>The last failure since the node's start, or the databases that the newest backup lacks; or null. Thread safe.</summary>
    public FailureStatus? LastFailure => _lastFailure is { IsResolved: false } failure ? failure : _gaps ?? _lastFailure;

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
                var due = await FindDueAsync(stoppingToken);
                Volatile.Write(ref _nextAtMs, (due ?? time.GetUtcNow()).ToUnixTimeMilliseconds());
                while (due is { } at && time.GetUtcNow() is var now && at > now)
                {
                    // The target responds and has a recent backup, possibly of another node.
                    _lastFailure = FailureStatus.Resolve(_lastFailure);
                    await Task.Delay(at - now < _waitMax ? at - now : _waitMax, time, stoppingToken);
                }

                if (due is null || !await TryBackUpAsync(stoppingToken))
                {
                    Volatile.Write(ref _nextAtMs, (time.GetUtcNow() + RetryInterval).ToUnixTimeMilliseconds());
                    await Task.Delay(RetryInterval, time, stoppingToken);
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

    /// <summary>Whether the node is stopping. Any other failure is retried, because a backup does not change the node's data.</summary>
    private static bool IsStop(Exception e, CancellationToken cancellationToken) =>
        e is OperationCanceledException && cancellationToken.IsCancellationRequested;

    /// <summary>The time of the next backup; null if the target cannot be used, which is logged.</summary>
    private async Task<DateTimeOffset?> FindDueAsync(CancellationToken cancellationToken)
    {
        try
        {
            await target.PrepareAsync(cancellationToken);
            while (clusterId() == Guid.Empty)
            {
                await Task.Delay(_readyPollInterval, time, cancellationToken);
            }

            return NextAfter(await FindNewestAsync(cancellationToken));
        }
        catch (Exception e) when (!IsStop(e, cancellationToken))
        {
            ReportFailure(e.Message);
            return null;
        }
    }

    /// <summary>Returns the time from which the interval counts; null if the cluster has no backup.</summary>
    private async Task<DateTimeOffset?> FindNewestAsync(CancellationToken cancellationToken)
    {
        var backups = await target.ListAsync(cancellationToken);
        Volatile.Write(ref _newest, backups.Where(b => !b.IsOfOtherCluster(clusterId())).MaxBy(b => b.MadeAt));
        if (NewestAt > _lastFailure?.At && NewestAt <= time.GetUtcNow())
        {
            // Another node has made a backup since. This one may never get the lock.
            _lastFailure = FailureStatus.Resolve(_lastFailure);
        }

        await ReadListAsync([.. backups.Where(b => b.IsList && !b.IsOfOtherCluster(clusterId()))], cancellationToken);

        // After a repair, the next backup is due at once. It only needs another second for its name.
        var isSuspect = _list.Content?.Databases.Any(store.IsSuspect) == true;
        return isSuspect ? NewestAt - options.Interval + TimeSpan.FromSeconds(1) : NewestAt;
    }

    /// <summary>Reads the newest list that can be read. An older one still has the last good object of a database that fails.</summary>
    private async Task ReadListAsync(List<BackupName> lists, CancellationToken cancellationToken)
    {
        if (lists.LastOrDefault() == _list.Name)
        {
            return;
        }

        BackupList? content = null;
        for (var i = lists.Count - 1; i >= 0 && content is null; i--)
        {
            try
            {
                content = await store.ReadAsync(lists[i], isTrusted: true, cancellationToken);
            }
            catch (InvalidDataException e)
            {
                LogListUnused(e.Message);
            }
        }

        _list = (lists.LastOrDefault(), content);
        _gaps = content?.DescribeGaps() is { } gaps ? new(lists[^1].MadeAt, gaps, IsResolved: false) : null;
    }

    private DateTimeOffset NextAfter(DateTimeOffset? newest)
    {
        // If the newest backup is in the future, the clock was wrong when it was created.
        var now = time.GetUtcNow();
        return newest is not { } last ? now : (last < now ? last : now) + options.Interval;
    }

    private async Task<bool> TryBackUpAsync(CancellationToken cancellationToken)
    {
        for (var look = 0; AwaitsRestore() || (look < ReadyLooksMax && !isReady()); look++)
        {
            await Task.Delay(_readyPollInterval, time, cancellationToken);
        }

        var folder = Path.Combine(workFolder, Guid.NewGuid().ToString("n"));
        try
        {
            var targetLock = await target.TryEnterAsync(cancellationToken);
            if (targetLock is null)
            {
                // Another node is creating the backup. If it fails, this node tries again later.
                return false;
            }

            await using var _ = targetLock;
            if (
                await FindNewestAsync(cancellationToken) is { } newest
                && newest <= time.GetUtcNow()
                && NextAfter(newest) > time.GetUtcNow()
            )
            {
                return true;
            }

            Directory.CreateDirectory(folder);
            var (snapshot, failure) = await pin(cancellationToken);
            using var pinned = snapshot;
            if (snapshot is null)
            {
                ReportFailure(failure!.Detail);
                return false;
            }

            // A restore relies on the name's time, so it must not be before the last entry's, even if this node's clock is slow.
            var name = BackupName.Of(snapshot.Databases[0].Backup) with { IsList = true };
            name = time.GetUtcNow() is var now && now > name.MadeAt ? name with { MadeAt = now } : name;
            var existing = await target.ListAsync(cancellationToken);
            if (existing.LastOrDefault(b => b.Cluster is not null && b.Cluster == name.Cluster) is { } best && best.Index > name.Index)
            {
                var reason =
                    $"{best} has later entries than this cluster, which is at entry {name.Index}. If the nodes were started "
                    + "with older copies of their folders, restore that backup, or move the backups to another place";
                ReportFailure(reason);
                return false;
            }

            var (list, bytes) = await store.WriteListAsync(snapshot, name, _list.Content, folder, cancellationToken);
            Volatile.Write(ref _newest, name);
            _lastFailure = FailureStatus.Resolve(_lastFailure);
            var failed = list.Databases.Where(database => database.Gap is not null).ToList();
            failed.ForEach(database => LogGap(database.Name, database.Gap!.Reason.TrimEnd('.')));
            var path = BackupSource.LocationIn(target.Name, name);
            LogMade(snapshot.Databases.Count - failed.Count, path, bytes, name.Index);
            await DeleteOldAsync(name.Cluster, [.. failed.Select(database => database.Gap!.EarlierBackup)], cancellationToken);
            return true;
        }
        catch (Exception e) when (!IsStop(e, cancellationToken))
        {
            ReportFailure(e.Message);
            return false;
        }
        finally
        {
            DeleteWork(folder);
        }
    }

    private void ReportFailure(string error)
    {
        var reason = FailureStatus.ReasonOf(target.Name, error);
        _lastFailure = new(time.GetUtcNow(), reason, IsResolved: false);
        LogFailed(target.Name, reason, RetryInterval);
    }

    private void DeleteWork(string folder)
    {
        try
        {
            if (Directory.Exists(folder))
            {
                FileRemoval.DeleteFolder(folder);
            }
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            LogWorkNotDeleted(folder, e.Message.TrimEnd('.'));
        }
    }

    private async Task DeleteOldAsync(string? cluster, HashSet<string?> needed, CancellationToken cancellationToken)
    {
        try
        {
            // The newest backup is never too old. If this node was paused since it got the lock, deleting is still safe: the others have
            // already deleted the same backups. Those of other clusters expire first, whatever their clocks showed.
            var backups = (await target.ListAsync(cancellationToken)).OrderBy(b => b.Cluster == cluster).ToList();

            // The best backup of another cluster may be the only copy of its data, for example if this one was started empty by mistake.
            backups.RemoveAll(
                backups
                    .Where(b => b.Cluster is not null && b.Cluster != cluster)
                    .GroupBy(b => b.Cluster)
                    .Select(own => own.Last())
                    .ToList()
                    .Contains
            );
            var oldest = options.KeptAge is { } age ? time.GetUtcNow() - age : DateTimeOffset.MinValue;
            var expired = backups.SkipLast(1).Where((b, i) => i < backups.Count - options.KeptCount || b.MadeAt < oldest).ToList();
            expired.RemoveAll(b => needed.Contains($"{b}"));
            await target.DeleteAsync(expired.Select(b => $"{b}"), cancellationToken);
            var neededAfter = await store.PruneAsync(cluster, cancellationToken);
            if (PruneArchive is not null && backups.Count > 1)
            {
                // Count the backups that were just deleted, too: a tar archive does not say which earlier entries an upload needs.
                await PruneArchive(Math.Min(neededAfter, backups.Min(b => b.Index)), cancellationToken);
            }

            foreach (var other in expired.Select(b => b.Cluster).Except([cluster]))
            {
                _ = await store.PruneAsync(other, cancellationToken);
            }
        }
        catch (Exception e) when (!IsStop(e, cancellationToken))
        {
            LogNotDeleted(target.Name, e.Message.TrimEnd('.'));
        }
    }

    [LoggerMessage(
        EventId = 801,
        Level = LogLevel.Information,
        Message = "Backed up {Count} databases to {Path}: {Bytes} bytes stored, as of entry {Index}."
    )]
    private partial void LogMade(int count, string path, long bytes, long index);

    [LoggerMessage(
        EventId = 802,
        Level = LogLevel.Warning,
        Message = "The scheduled backup to {Target} failed: {Reason}. Earlier backups are kept. Retrying in {RetryInterval}; "
            + "check the target's permissions and the free disk space there and on the node."
    )]
    private partial void LogFailed(string target, string reason, TimeSpan retryInterval);

    [LoggerMessage(
        EventId = 803,
        Level = LogLevel.Warning,
        Message = "Old backups in {Target} or their archived log could not be deleted: {Reason}. The next backup will retry."
    )]
    private partial void LogNotDeleted(string target, string reason);

    [LoggerMessage(
        EventId = 805,
        Level = LogLevel.Warning,
        Message = "Temporary backup files in {Folder} could not be deleted: {Reason}. They will be deleted at the next start of the node."
    )]
    private partial void LogWorkNotDeleted(string folder, string reason);

    [LoggerMessage(
        EventId = 806,
        Level = LogLevel.Warning,
        Message = "The database {Database} was not backed up: {Reason}. Its last good backup and the archive since then are kept."
    )]
    private partial void LogGap(string database, string reason);

    [LoggerMessage(EventId = 807, Level = LogLevel.Warning, Message = "The next backup cannot use the objects of an earlier one: {Reason}")]
    private partial void LogListUnused(string reason);
}
