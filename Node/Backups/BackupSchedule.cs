using System.Collections.Concurrent;
using DistDb.Node.Backups.Archive;
using DistDb.Node.Commands;
using DistDb.Node.Machine.Disk;

namespace DistDb.Node.Backups;

/// <summary>
/// Creates a backup of all databases at a fixed interval. The interval starts with the timeline's newest backup in the target, so that
/// restarts do not delay the next one, and a new timeline gets one at once. Failures are logged, and the backup is tried again later.
/// </summary>
/// <param name="options">The interval and the backups to keep.</param>
/// <param name="target">Where to store the backups; disposed with this object.</param>
/// <param name="store">Writes to that target.</param>
/// <param name="timelines">Knows the cluster's timeline, and compares it with the backups.</param>
/// <param name="isReady">Whether the node is ready, so that its data is worth a backup.</param>
/// <param name="pin">Takes a snapshot of all databases, like <see cref="DatabaseBackups.PinAsync"/>.</param>
/// <param name="workFolder">A directory for temporary files; created if necessary.</param>
/// <param name="time">The time of day must be the cluster's agreed time, because it decides which backups are deleted.</param>
/// <param name="logger">Logs backups and failures.</param>
internal sealed partial class BackupSchedule(
    BackupScheduleOptions options,
    IBackupTarget target,
    BackupStore store,
    ITimelineGuard timelines,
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

    /// <summary>How often the target is listed between two backups, to notice other writers and the reports of other nodes.</summary>
    private static readonly TimeSpan _lookInterval = TimeSpan.FromMinutes(1);

    /// <summary>How long a damaged object is reported after it was stored again.</summary>
    private static readonly TimeSpan _damageReportDuration = TimeSpan.FromDays(1);

    /// <summary>
    /// The pauses before a backup starts again because a copy had no room. A running write may take that room (ADR 40), so without these
    /// attempts, one large statement could leave any database without a backup for a whole interval.
    /// </summary>
    private static readonly TimeSpan[] _postponements = [TimeSpan.FromSeconds(2), TimeSpan.FromSeconds(10), TimeSpan.FromSeconds(30)];

    private static readonly TimeSpan _readyPollInterval = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan _retryIntervalMax = TimeSpan.FromMinutes(5);

    private readonly ILogger _logger = logger;
    private readonly DateTimeOffset _startedAt = time.GetUtcNow();
    private BackupName? _newest;
    private BackupName? _oldest;
    private volatile FailureStatus? _lastFailure;
    private long _nextAtMs;

    // The timeline's best list in the target, whichever node has made it. Its content is null if it cannot be read.
    private (BackupName? Name, BackupList? Content) _list;
    private volatile FailureStatus? _gaps;
    private volatile IReadOnlyList<DamagedObject> _damaged = [];

    // Counted until any node has made a backup. Otherwise nodes that take turns with the target's lock could postpone it forever.
    private int _postponedCount;

    // The objects that a restore could not read. The next backup reads them back.
    private readonly ConcurrentDictionary<string, byte> _suspects = [];

    // The other timelines that write to the target now, and all that were ever reported.
    private volatile IReadOnlyList<string> _otherWriters = [];
    private readonly HashSet<string> _reportedWriters = [];

    // Another cluster must soon see a new backup of this one, or it takes this one for its dead ancestor.
    private DateTimeOffset? _signOfLifeDueAt;

    // The timeline at the last look at the target, and whether its newest backup could be compared with the log.
    private (Guid Timeline, bool IsCompared) _looked;

    /// <summary>Remembers that the target has had backups; null to accept an empty target.</summary>
    public LocationMemory? Memory { get; init; }

    /// <summary>Whether the cluster waits for its first data, without which no backup is made.</summary>
    public Func<bool> AwaitsRestore { get; init; } = () => false;

    /// <inheritdoc cref="Lineage.LacksMain"/>
    public Func<bool> LacksMain { get; init; } = () => false;

    /// <summary>Returns the last entry at which an operator has chosen this node's file of a database; 0 if there is none.</summary>
    public Func<string, long> KeptIndexOf { get; init; } = _ => 0;

    /// <summary>Returns the entry that has last reset the log's time; 0 if there is none. Earlier backups may have wrong times.</summary>
    public Func<long> TimeResetIndex { get; init; } = () => 0;

    /// <summary>Whether the archive is still being compared with the log. It finds the exact point of a branch, so it goes first.</summary>
    public Func<bool> IsCheckingArchive { get; init; } = () => false;

    /// <summary>Deletes a timeline's archived log before an entry; null to keep it.</summary>
    public Func<Guid, long, CancellationToken, Task>? PruneArchive { get; init; }

    /// <summary>
    /// The time of the timeline's newest backup in the target, as far as this node knows; null if there is none.
    /// </summary>
    public DateTimeOffset? NewestAt => Volatile.Read(ref _newest)?.MadeAt;

    /// <summary>The time of the oldest backup in the target at the last look, of any timeline; null if there was none.</summary>
    public DateTimeOffset? OldestAt => Volatile.Read(ref _oldest)?.MadeAt;

    /// <summary>The settings.</summary>
    public BackupScheduleOptions Options => options;

    /// <summary>The last failure since the node's start, or the databases that the newest backup lacks; or null. Thread safe.</summary>
    public FailureStatus? LastFailure => _lastFailure is { IsResolved: false } failure ? failure : _gaps ?? _lastFailure;

    /// <summary>The databases whose objects were found to be damaged within the last day, and were stored again. Thread safe.</summary>
    public IReadOnlyList<string> RecentlyDamaged =>
        [.. _damaged.Where(one => time.GetUtcNow() - one.FoundAt < _damageReportDuration).Select(one => one.Owner).Distinct()];

    /// <summary>The <see cref="Timeline.ShortId"/>s of other clusters that write to the same target. Thread safe.</summary>
    public IReadOnlyList<string> OtherWriters => _otherWriters;

    /// <summary>The time of the next attempt; in the past during one, and null before the first. Thread safe.</summary>
    public DateTimeOffset? NextAt => Volatile.Read(ref _nextAtMs) is > 0 and var ms ? DateTimeOffset.FromUnixTimeMilliseconds(ms) : null;

    /// <summary>Whether a database is back that the newest list calls lost. No restore could bring it back until the next backup.</summary>
    private bool HasRegainedMain => _gaps is not null && _list.Content!.Databases.Any(one => one.Gap?.IsLost == true) && !LacksMain();

    /// <summary>Whether a database's newest backup precedes an operator's choice, which no point-in-time restore can pass.</summary>
    private bool LacksKeptFile => _list.Content?.Databases.Any(one => one.Gap is null && one.Position < KeptIndexOf(one.Name)) == true;

    /// <summary>Delay before the next attempt after a failure.</summary>
    private TimeSpan RetryInterval => options.Interval < _retryIntervalMax ? options.Interval : _retryIntervalMax;

    /// <summary>Makes a backup at once if the newest list names one of these objects, and stores it again if it is damaged.</summary>
    /// <param name="objects">The names of objects that a restore could not use. Thread safe.</param>
    public void Suspect(IEnumerable<string> objects)
    {
        foreach (var name in objects)
        {
            _suspects[name] = 0;
        }
    }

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
            _lastFailure = FailureStatus.Resolve(_lastFailure);
            await Task.Delay(left < _readyPollInterval ? left : _readyPollInterval, time, cancellationToken);
            var hasNews =
                timelines.Current?.Id != _looked.Timeline
                || !_suspects.IsEmpty
                || HasRegainedMain
                || LacksKeptFile
                || _newest?.Index < TimeResetIndex()
                || (!_looked.IsCompared && isReady());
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
            if (Memory?.HadFiles == true)
            {
                // First, because preparing would create the directory of a share that is not mounted.
                await ListAsync(cancellationToken);
            }

            await target.PrepareAsync(cancellationToken);
            while (timelines.Current is null)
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

    /// <exception cref="IOException">The target fails, or all of its backups have disappeared.</exception>
    private async Task<IReadOnlyList<BackupName>> ListAsync(CancellationToken cancellationToken)
    {
        try
        {
            var backups = await target.ListAsync(cancellationToken);
            Memory?.Observe(hasFiles: backups.Count > 0);
            Volatile.Write(ref _oldest, backups.MinBy(backup => backup.MadeAt));
            return backups;
        }
        catch (DirectoryNotFoundException)
        {
            Memory?.Observe(hasFiles: false);
            throw;
        }
    }

    /// <summary>Looks at the target, and returns the time from which the interval counts; null if the timeline has no backup.</summary>
    private async Task<DateTimeOffset?> FindNewestAsync(CancellationToken cancellationToken)
    {
        var backups = await ListAsync(cancellationToken);
        var timeline = timelines.Current ?? throw new IOException("This node is still replaying its log");
        var own = backups.Where(backup => backup.IsOf(timeline)).ToList();
        Volatile.Write(ref _newest, own.Where(b => b.Index >= TimeResetIndex()).MaxBy(b => b.MadeAt));
        if (NewestAt > _lastFailure?.At && NewestAt <= time.GetUtcNow())
        {
            // Another node has made a backup since. This one may never get the lock.
            _lastFailure = FailureStatus.Resolve(_lastFailure);
        }

        await ReadListAsync(own.FindAll(backup => backup.IsList), cancellationToken);
        _looked = (timeline.Id, await CompareAsync(timeline, own.FindAll(backup => backup.Timeline is not null), cancellationToken));
        if (timelines.Current?.Id != timeline.Id)
        {
            return await FindNewestAsync(cancellationToken);
        }

        NoteOtherWriters(backups, timeline);
        foreach (var name in _suspects.Keys.Except(_list.Content?.Objects ?? []))
        {
            _suspects.TryRemove(name, out _);
        }

        // These backups are due at once. They only need another second for their names.
        var isUrgent =
            _list.Content?.Databases.Any(store.IsSuspect) == true
            || !_suspects.IsEmpty
            || HasRegainedMain
            || LacksKeptFile
            || NewestAt <= _signOfLifeDueAt;
        return isUrgent ? NewestAt - options.Interval + TimeSpan.FromSeconds(1) : NewestAt;
    }

    /// <summary>
    /// Begins a new timeline if the newest backup has writes that the cluster lacks, because its nodes run on old copies of their
    /// directories. Otherwise the next backup would share objects with another history, and a restore would prefer the old backup.
    /// </summary>
    /// <param name="own">The timeline's backups, oldest first.</param>
    /// <returns>False if this node cannot tell yet.</returns>
    private async Task<bool> CompareAsync(Timeline timeline, List<BackupName> own, CancellationToken cancellationToken)
    {
        if (own is not [.., var newest] || await ContainsAsync(newest) is var isContained && isContained == true)
        {
            return true;
        }

        if (isContained is null || IsCheckingArchive())
        {
            return false;
        }

        var common = timelines.BaseIndex;
        foreach (var backup in Enumerable.Reverse(own).Skip(1).TakeWhile(backup => backup.Index > common))
        {
            if (await ContainsAsync(backup) == true)
            {
                common = backup.Index;
            }
        }

        await timelines.BranchAsync(timeline, common, BackupSource.LocationIn(target.Name, newest), cancellationToken);
        return false;

        async Task<bool?> ContainsAsync(BackupName backup)
        {
            var list = backup == _list.Name || !backup.IsList ? _list.Content : await TryReadAsync(backup, cancellationToken);
            var lastWrite = backup.IsList && list?.Point.Index == backup.Index ? list.Point.LastWrite : null;
            return await timelines.ContainsAsync(backup.Index, lastWrite, cancellationToken);
        }
    }

    private void NoteOtherWriters(IReadOnlyList<BackupName> backups, Timeline timeline)
    {
        _otherWriters = BackupRetention.FindOtherWriters(backups, timeline, options, _startedAt, time.GetUtcNow());
        foreach (var other in _otherWriters.Where(_reportedWriters.Add))
        {
            LogOtherWriter(other, target.Name, timeline.ShortId);
            _signOfLifeDueAt = backups.Where(backup => backup.Timeline == other).Max(backup => backup.MadeAt);
        }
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
            content = await TryReadAsync(lists[i], cancellationToken);
        }

        _list = (lists.LastOrDefault(), content);
        _postponedCount = 0;
        _gaps = content?.DescribeGaps() is { } gaps ? new(lists[^1].MadeAt, gaps, IsResolved: false) : null;
        _damaged = content?.Damaged ?? [];
    }

    private async Task<BackupList?> TryReadAsync(BackupName list, CancellationToken cancellationToken)
    {
        try
        {
            return await store.ReadAsync(list, isTrusted: true, cancellationToken);
        }
        catch (InvalidDataException e)
        {
            LogListUnused(e.Message);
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
            return await TryBackUpOnceAsync(mayPostpone: _postponedCount < _postponements.Length, cancellationToken);
        }
        catch (BackupPostponedException e)
        {
            var pause = _postponements[_postponedCount++];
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

        var folder = Path.Combine(workFolder, Guid.NewGuid().ToString("n"));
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
                await FindNewestAsync(cancellationToken) is { } newest
                && newest <= time.GetUtcNow()
                && NextAfter(newest) > time.GetUtcNow()
            )
            {
                return true;
            }

            // Before the snapshot, which keeps write-ahead logs growing while it is open.
            var (suspects, checkedAt) = (_suspects.Keys, time.GetUtcNow());
            var damaged = _list is ({ } listName, { } previous)
                ? await store.FindDamageAsync(
                    previous,
                    listName.MadeAt,
                    checkedAt,
                    options.VerificationPeriod,
                    [.. suspects],
                    cancellationToken
                )
                : [];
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
            if (!_looked.IsCompared)
            {
                // The snapshot shows that this node has caught up, so the comparison can be completed now.
                await FindNewestAsync(cancellationToken);
            }

            if (snapshot.Databases[0].Backup.Timeline is not { } timeline || _looked != (timeline.Id, true))
            {
                // The timeline has just changed, or is about to.
                await Task.Delay(_readyPollInterval, time, cancellationToken);
                return true;
            }

            BackupList list;
            long bytes;
            try
            {
                (list, bytes) = await store.WriteListAsync(
                    snapshot,
                    name,
                    _list.Content,
                    (checkedAt, damaged),
                    folder,
                    mayPostpone,
                    cancellationToken
                );
            }
            catch (Exception e) when (DiskFullException.Find(e) is not null && _list.Content is { } last)
            {
                // If the operator has lowered the limit to make room, no successful backup would ever delete the surplus. Age must not
                // count here, or repeated failures would use up the history without adding to it.
                await DeleteOldAsync(timeline, last, options with { KeptAge = null }, cancellationToken);
                throw;
            }

            suspects.ToList().ForEach(suspect => _suspects.TryRemove(suspect, out var _));
            damaged.ForEach(one => LogDamaged(one.Owner, one.Reason));
            LogRemovedNodes(list);
            Volatile.Write(ref _newest, name);
            _lastFailure = FailureStatus.Resolve(_lastFailure);
            var failed = list.Databases.Where(database => database.Gap is not null).ToList();
            failed.ForEach(database => LogGap(database.Name, database.Gap!.Reason.TrimEnd('.')));
            var path = BackupSource.LocationIn(target.Name, name);
            LogMade(snapshot.Databases.Count - failed.Count, path, bytes, name.Index);
            await DeleteOldAsync(timeline, list, options, cancellationToken);
            return true;
        }
        catch (Exception e) when (e is not BackupPostponedException && !IsStop(e, cancellationToken))
        {
            ReportFailure(e.Message);
            return false;
        }
        finally
        {
            DeleteWork(folder);
        }
    }

    /// <summary>Logs which objects a new list has replaced because their nodes were removed from the cluster.</summary>
    private void LogRemovedNodes(BackupList list)
    {
        var orphans = (_list.Content?.Databases ?? []).Where(old => old.Gap is null && !store.IsMember(old.Node));
        foreach (var ofNode in orphans.IntersectBy(list.Databases.Select(one => one.Name), old => old.Name).GroupBy(old => old.Node))
        {
            var names = NameList.Abbreviate([.. ofNode.Select(old => old.Name)]);
            LogRemovedNode(ofNode.Key, names);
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
                TemporaryFile.DeleteFolder(folder);
            }
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            LogWorkNotDeleted(folder, e.Message.TrimEnd('.'));
        }
    }

    /// <summary>Deletes the backups that have expired, and the archive before the others.</summary>
    /// <param name="newest">The timeline's newest backup. The earlier ones that fill its gaps are kept.</param>
    private async Task DeleteOldAsync(
        Timeline timeline,
        BackupList newest,
        BackupScheduleOptions limits,
        CancellationToken cancellationToken
    )
    {
        var gaps = newest.Databases.Where(database => database.Gap is not null).Select(database => database.Gap!).ToList();
        var needed = gaps.Select(gap => gap.EarlierBackup).ToHashSet();

        // While the cluster lacks a database, the backups of its ancestors are the only ones that can bring it back.
        timeline = gaps.Exists(gap => gap.IsLost) ? timeline with { Branch = null } : timeline;
        try
        {
            // If this node was paused since it got the lock, deleting is still safe: the others have already deleted the same backups.
            var backups = BackupRetention.FindOwned(await ListAsync(cancellationToken), timeline, options, time.GetUtcNow());
            var expired = BackupRetention.FindExpired(backups, limits, time.GetUtcNow(), b => needed.Contains($"{b}"));
            await target.DeleteAsync(expired.Select(b => $"{b}"), cancellationToken);
            var neededAfter = await store.PruneAsync(timeline.ShortId, cancellationToken);
            if (PruneArchive is not null && backups.Count > 1)
            {
                // Count the backups that were just deleted, too: a tar archive does not say which earlier entries an upload needs.
                await PruneArchive(timeline.Id, Math.Min(neededAfter, backups.Min(b => b.Index)), cancellationToken);
            }

            foreach (var other in expired.Select(b => b.Timeline).Except([timeline.ShortId]))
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
        EventId = 820,
        Level = LogLevel.Information,
        Message = "The scheduled backup starts again in {Pause}, because this node had no room to copy the database {Database}: {Reason}"
    )]
    private partial void LogPostponed(TimeSpan pause, string database, string reason);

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

    [LoggerMessage(
        EventId = 807,
        Level = LogLevel.Warning,
        Message = "The next backup cannot reuse the objects of an earlier backup: {Reason}"
    )]
    private partial void LogListUnused(string reason);

    [LoggerMessage(
        EventId = 808,
        Level = LogLevel.Warning,
        Message = "Another cluster, with the timeline {Other}, also stores backups in {Target}; this one has the timeline {Timeline}. "
            + "Neither deletes the backups of the other, but --restore-from now needs --timeline. Give each cluster its own --backup-to "
            + "and --archive."
    )]
    private partial void LogOtherWriter(string other, string target, string timeline);

    [LoggerMessage(
        EventId = 809,
        Level = LogLevel.Warning,
        Message = "The stored backup of {Owner} was damaged, so the new backup does not use it. {Reason} Check the storage of the "
            + "backups, and run distdb backup --check to see which earlier points can still be restored."
    )]
    private partial void LogDamaged(string owner, string reason);

    [LoggerMessage(
        EventId = 800,
        Level = LogLevel.Information,
        Message = "Node {Node} is no longer a member, so the databases that it had backed up were stored again: {Databases}."
    )]
    private partial void LogRemovedNode(int node, string databases);
}
