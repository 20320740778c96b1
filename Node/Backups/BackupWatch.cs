using System.Collections.Concurrent;
using DistDb.Node.Backups.Archive;
using DistDb.Node.Commands;

namespace DistDb.Node.Backups;

/// <summary>
/// What this node knows about the target of its scheduled backups. Each look at the target also compares its newest backup with the
/// cluster's timeline. Only the loop of <see cref="BackupSchedule"/> may use it, except for members that are documented as thread safe.
/// </summary>
/// <param name="store">Reads the lists in the target.</param>
/// <param name="timelines">Knows the cluster's timeline, and compares it with the backups.</param>
/// <param name="time">The cluster's agreed time.</param>
internal sealed partial class BackupWatch(
    BackupScheduleOptions options,
    IBackupTarget target,
    BackupStore store,
    ITimelineGuard timelines,
    TimeProvider time,
    ILogger logger
)
{
    /// <summary>How long a damaged object is reported after it was stored again.</summary>
    private static readonly TimeSpan _damageReportDuration = TimeSpan.FromDays(1);

    private readonly DateTimeOffset _startedAt = time.GetUtcNow();
    private BackupName? _newest;
    private BackupName? _oldest;
    private volatile FailureStatus? _lastFailure;
    private volatile FailureStatus? _gaps;
    private volatile IReadOnlyList<DamagedObject> _damaged = [];

    // The objects that a restore could not read. The next backup reads them back.
    private readonly ConcurrentDictionary<string, byte> _suspects = [];

    // The other timelines that write to the target now, and all that were ever reported.
    private volatile IReadOnlyList<string> _otherWriters = [];
    private readonly HashSet<string> _reportedWriters = [];

    // Another cluster must soon see a new backup of this one, or it takes this one for its dead ancestor.
    private DateTimeOffset? _signOfLifeDueAt;

    /// <summary>Remembers that the target has had backups; null to accept an empty target.</summary>
    public LocationMemory? Memory { get; init; }

    /// <inheritdoc cref="Lineage.LacksMain"/>
    public Func<bool> LacksMain { get; init; } = () => false;

    /// <summary>Returns the last entry at which an operator has chosen this node's file of a database; 0 if there is none.</summary>
    public Func<string, long> KeptIndexOf { get; init; } = _ => 0;

    /// <summary>Returns the entry that has last reset the log's time; 0 if there is none. Earlier backups may have wrong times.</summary>
    public Func<long> TimeResetIndex { get; init; } = () => 0;

    /// <summary>Whether the archive is still being compared with the log. It finds the exact point of a branch, so it goes first.</summary>
    public Func<bool> IsCheckingArchive { get; init; } = () => false;

    /// <summary>The timeline's best list in the target, whichever node has made it. Its content is null if it cannot be read.</summary>
    public (BackupName? Name, BackupList? Content) List { get; private set; }

    /// <summary>The timeline at the last look at the target, and whether its newest backup could be compared with the log.</summary>
    public (Guid Timeline, bool IsCompared) Looked { get; private set; }

    /// <summary>
    /// How often this node has postponed its backup. Counted until any node has made a backup. Otherwise nodes that take turns with the
    /// target's lock could postpone it forever.
    /// </summary>
    public int PostponedCount { get; set; }

    /// <inheritdoc cref="ITimelineGuard.Current"/>
    public Timeline? Timeline => timelines.Current;

    /// <summary>
    /// The time of the timeline's newest backup in the target, as far as this node knows; null if there is none. Thread safe.
    /// </summary>
    public DateTimeOffset? NewestAt => Volatile.Read(ref _newest)?.MadeAt;

    /// <summary>
    /// The time of the oldest backup in the target at the last look, of any timeline; null if there was none. Thread safe.
    /// </summary>
    public DateTimeOffset? OldestAt => Volatile.Read(ref _oldest)?.MadeAt;

    /// <summary>The last failure since the node's start, or the databases that the newest backup lacks; or null. Thread safe.</summary>
    public FailureStatus? LastFailure => _lastFailure is { IsResolved: false } failure ? failure : _gaps ?? _lastFailure;

    /// <summary>The databases whose objects were found to be damaged within the last day, and were stored again. Thread safe.</summary>
    public IReadOnlyList<string> RecentlyDamaged =>
        [.. _damaged.Where(one => time.GetUtcNow() - one.FoundAt < _damageReportDuration).Select(one => one.Owner).Distinct()];

    /// <summary>The <see cref="Timeline.ShortId"/>s of other clusters that write to the same target. Thread safe.</summary>
    public IReadOnlyList<string> OtherWriters => _otherWriters;

    /// <summary>The objects that the next backup must read back.</summary>
    public ICollection<string> Suspects => _suspects.Keys;

    /// <summary>Whether something has happened since the last look that may make a backup due.</summary>
    public bool HasNews =>
        timelines.Current?.Id != Looked.Timeline
        || !_suspects.IsEmpty
        || HasRegainedMain
        || LacksKeptFile
        || _newest?.Index < TimeResetIndex();

    /// <summary>Whether a database is back that the newest list calls lost. No restore could bring it back until the next backup.</summary>
    private bool HasRegainedMain => _gaps is not null && List.Content!.Databases.Any(one => one.Gap?.IsLost == true) && !LacksMain();

    /// <summary>Whether a database's newest backup precedes an operator's choice, which no point-in-time restore can pass.</summary>
    private bool LacksKeptFile => List.Content?.Databases.Any(one => one.Gap is null && one.Position < KeptIndexOf(one.Name)) == true;

    /// <summary>Makes a backup at once if the newest list names one of these objects, and stores it again if it is damaged.</summary>
    /// <param name="objects">The names of objects that a restore could not use. Thread safe.</param>
    public void Suspect(IEnumerable<string> objects)
    {
        foreach (var name in objects)
        {
            _suspects[name] = 0;
        }
    }

    /// <summary>Notes a backup that this node has made, for which it has read back some of the <see cref="Suspects"/>.</summary>
    public void NoteMade(BackupName name, IEnumerable<string> suspects)
    {
        suspects.ToList().ForEach(suspect => _suspects.TryRemove(suspect, out var _));
        Volatile.Write(ref _newest, name);
        ResolveFailure();
    }

    public void NoteFailure(string reason) => _lastFailure = new(time.GetUtcNow(), reason, IsResolved: false);

    public void ResolveFailure() => _lastFailure = FailureStatus.Resolve(_lastFailure);

    /// <exception cref="IOException">The target fails, or all of its backups have disappeared.</exception>
    public async Task<IReadOnlyList<BackupName>> ListAsync(CancellationToken cancellationToken)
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
    public async Task<DateTimeOffset?> FindNewestAsync(CancellationToken cancellationToken)
    {
        var backups = await ListAsync(cancellationToken);
        var timeline = timelines.Current ?? throw new IOException("This node is still replaying its log");
        var own = backups.Where(backup => backup.IsOf(timeline)).ToList();
        Volatile.Write(ref _newest, own.Where(b => b.Index >= TimeResetIndex()).MaxBy(b => b.MadeAt));
        if (NewestAt > _lastFailure?.At && NewestAt <= time.GetUtcNow())
        {
            // Another node has made a backup since. This one may never get the lock.
            ResolveFailure();
        }

        await ReadListAsync(own.FindAll(backup => backup.IsList), cancellationToken);
        Looked = (timeline.Id, await CompareAsync(timeline, own.FindAll(backup => backup.Timeline is not null), cancellationToken));
        if (timelines.Current?.Id != timeline.Id)
        {
            return await FindNewestAsync(cancellationToken);
        }

        NoteOtherWriters(backups, timeline);
        foreach (var name in _suspects.Keys.Except(List.Content?.Objects ?? []))
        {
            _suspects.TryRemove(name, out _);
        }

        // These backups are due at once. They only need another second for their names.
        var isUrgent =
            List.Content?.Databases.Any(store.IsSuspect) == true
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
            var list = backup == List.Name || !backup.IsList ? List.Content : await TryReadAsync(backup, cancellationToken);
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
        if (lists.LastOrDefault() == List.Name)
        {
            return;
        }

        BackupList? content = null;
        for (var i = lists.Count - 1; i >= 0 && content is null; i--)
        {
            content = await TryReadAsync(lists[i], cancellationToken);
        }

        List = (lists.LastOrDefault(), content);
        PostponedCount = 0;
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
}
