using System.Collections.Concurrent;
using DistDb.Node.Backups.Archive;
using DistDb.Node.Backups.Encryption;
using DistDb.Node.Backups.ObjectStorage;
using DistDb.Node.Commands;
using DistDb.Node.Database.Files;
using DistDb.Node.Engine;
using DistDb.Node.Machine.Disk;
using DistDb.Node.Machine.Platform;

namespace DistDb.Node.Backups;

/// <summary>
/// Reads backups and the archive that follows them, without a cluster, and finds out what a restore could bring back. It verifies all
/// checksums, and that the files fit together. It executes the archived entries only if <see cref="Replays"/> is set. One object performs
/// one check.
/// </summary>
/// <param name="archives">The archives; empty to check only the backups.</param>
/// <param name="keys">The keys for encrypted files, or null.</param>
/// <param name="workFolder">An existing directory for temporary files.</param>
/// <param name="progress">Receives the finished and the total work, in any unit.</param>
internal sealed class BackupCheck(IReadOnlyList<string> archives, BackupKeys? keys, string workFolder, Action<long, long?> progress)
{
    // Why each object that was read cannot be used; null if it is intact. Lists share their objects, so each is read only once.
    private readonly ConcurrentDictionary<string, string?> _objects = [];

    // The damaged objects that exist, and that the newest list of each timeline names.
    private readonly Dictionary<Guid, List<string>> _inUse = [];
    private readonly List<string> _problems = [];
    private readonly SortedSet<string> _affected = new(StringComparer.Ordinal);
    private bool _isOfOneDatabase;

    /// <summary>The extensions that the nodes load.</summary>
    public SqliteExtensions Extensions { get; init; } = SqliteExtensions.None;

    /// <summary>Whether to also restore all databases to the end of the archive, in the directory for temporary files.</summary>
    public bool Replays { get; init; }

    /// <summary>Checks one backup, or all in a directory.</summary>
    /// <param name="from">A file or a directory, which may be in an object store.</param>
    /// <param name="timeline">The short id of the only timeline to check, with the ancestors whose log it continues; null for all.</param>
    /// <exception cref="FileNotFoundException">There is no backup.</exception>
    /// <exception cref="PointInTimeException">The timeline is unknown, or an archive cannot be listed.</exception>
    /// <exception cref="IOException">A store or the disk failed, so the check is incomplete.</exception>
    public async Task<BackupCheckReport> RunAsync(string from, string? timeline, CancellationToken cancellation)
    {
        var names = await BackupSource.ListFolderAsync(from, cancellation);
        if (names is [])
        {
            throw BackupSource.NoBackupIn(from);
        }

        List<StoredTimeline>? stored = null;
        List<string> branches = [];
        if (names is not null)
        {
            stored = await StoredTimeline.ReadAsync(from, names, archives, keys, workFolder, cancellation);
            branches.AddRange(StoredTimeline.FindHeads(stored).Select(head => head.Timeline.ShortId));
            stored = Select(stored, timeline, from);
            names = [.. stored.SelectMany(one => BackupName.Select(names, one.Timeline.Log)).Distinct()];
        }

        List<CheckedBackup> backups = [];
        foreach (var (number, name) in (names?.Cast<BackupName?>() ?? [null]).Index())
        {
            var source = new BackupSource(name is null ? from : BackupSource.LocationIn(from, name));
            var total = 2000L * (names?.Count ?? 1) / (archives.Count == 0 ? 2 : 1);
            if (await ReadAsync(source, name, part => progress((long)(1000 * (number + part)), total), cancellation) is { } backup)
            {
                backups.Add(backup);
            }
        }

        if (stored is null)
        {
            List<StoredTimeline> own = backups is [{ Point: { Timeline: not null } point }] ? [StoredTimeline.Of(point)] : [];
            stored = Select(StoredTimeline.Combine(own, own is [] ? [] : archives, keys, workFolder, cancellation), timeline, from);
        }

        using var downloads = new ArchiveDownloads(Path.Combine(workFolder, "archive"), keys, cancellation);
        var (segments, ends) = downloads.List(archives);
        List<CheckedTimeline> timelines = [];
        var segmentCount = 0;
        foreach (var (number, one) in stored.Select(one => one.Timeline).Index())
        {
            var own = backups.Where(backup => one.Log.Any(backup.IsIn)).OrderBy(backup => backup.Index).ToList();
            if (own is [])
            {
                continue;
            }

            var log = ArchivedLog.Of(segments, ends, [.. one.Log], downloads);
            void Report(long done, long? total) =>
                progress((1000 * (stored.Count + number)) + (1000 * done / total!.Value), 2000 * stored.Count);
            segmentCount += log.VerifyAfter(new(own.Min(backup => backup.OldestIndex)), Report, cancellation);
            timelines.Add(new(one.ShortId, StoredTimeline.DescribeStart(one), FindRanges(own, log, cancellation)));
            _problems.AddRange(log.Failures);
            if (archives.Count > 0 && !segments.Exists(segment => one.Log.Any(part => part.Timeline.Id == segment.TimelineId)))
            {
                _problems.Add($"The archive contains no log for the timeline {one}.");
            }
        }

        var replayed = Replays ? await ReplayAsync(from, timeline, cancellation) : null;
        return new(
            timelines,
            [.. _problems.Distinct()],
            [.. _affected],
            backups.Count,
            segmentCount,
            branches,
            [.. _inUse.Values.SelectMany(objects => objects)],
            replayed
        );
    }

    /// <summary>Does what a restore does before it loads the files. Null if that fails as a whole.</summary>
    private async Task<ReplayedBackup?> ReplayAsync(string from, string? timeline, CancellationToken cancellation)
    {
        var folder = Directory.CreateDirectory(Path.Combine(workFolder, "replay")).FullName;
        try
        {
            var selector = new TimelineSelector(timeline, own: null, archives, keys, folder);
            var source = await selector.FindBackupAsync(from, PointInTimeTarget.Last, cancellation);
            var (report, prepared) = _isOfOneDatabase
                ? await ReplayDatabaseAsync(source, selector, folder, cancellation)
                : await ReplayAllAsync(source, selector, folder, cancellation);
            var refused = prepared.Where(one => one.Refusal is not null).Select(one => (one.Database, Reason: Describe(one.Refusal!)));
            var failures = report.Failures.Concat(refused).ToList();
            var count = prepared.Count(one => one.Refusal is null);
            _problems.AddRange(failures.Select(failure => $"{failure.Database}: {failure.Reason}"));
            _affected.UnionWith(failures.Select(failure => failure.Database));
            return new(count, report.Point.Index);
        }
        catch (Exception e) when (e is PointInTimeException or InvalidDataException)
        {
            _problems.Add($"The replay has failed. {e.Message}");
            return null;
        }
    }

    private async Task<(PointInTimeReport, List<(string Database, Failure? Refusal)>)> ReplayAllAsync(
        BackupSource source,
        TimelineSelector selector,
        string folder,
        CancellationToken cancellation
    )
    {
        var backup = await source.ExtractAsync(folder, only: null, withTokens: true, keys, cancellation);
        var target = selector.Follow(backup.Point, PointInTimeTarget.Last, cancellation);
        var report =
            archives.Count == 0
                ? backup.ReportUnchanged()
                : backup.RollForward(archives, target, Extensions, keys, progress: null, cancellation);
        return (report, [.. backup.Prepare(Extensions, cancellation).Select(one => (one.Backup.Database, one.Refusal))]);
    }

    private async Task<(PointInTimeReport, List<(string Database, Failure? Refusal)>)> ReplayDatabaseAsync(
        BackupSource source,
        TimelineSelector selector,
        string folder,
        CancellationToken cancellation
    )
    {
        var (path, copy) = (await FetchAsync(source, folder, cancellation), Path.Combine(folder, "copy"));
        var report = new PointInTimeReport([], []) { Point = DescribeDatabase(path) };
        if (archives.Count == 0)
        {
            CountedFile.Copy(path, copy);
        }
        else
        {
            var target = selector.Follow(report.Point, PointInTimeTarget.Last, cancellation);
            report = PointInTime.Rebuild(path, archives, target, copy, Extensions, keys, progress: null, cancellation);
        }

        return (report, [(report.Point.Database, ImportedFile.Prepare(copy, report.Point.ForeignKeys, Extensions, [], cancellation))]);
    }

    /// <summary>Returns the path of a backup as a local file that is not encrypted.</summary>
    private async Task<string> FetchAsync(BackupSource source, string folder, CancellationToken cancellation)
    {
        var path = await source.FetchAsync(Path.Combine(folder, "download"), progress: null, cancellation);
        return EncryptedFile.Decrypt(path, Path.Combine(folder, "decrypted"), keys, cancellation);
    }

    private static BackupDescription DescribeDatabase(string path) =>
        BackupFile.Describe(path) ?? throw new InvalidDataException("It is damaged, or was not written by DistDb.");

    private string Describe(Failure refusal) =>
        $"A restore would refuse the file. {refusal.Detail}"
        + (Extensions == SqliteExtensions.None ? " If the nodes have extensions, repeat the check with --extensions." : "");

    private static List<StoredTimeline> Select(List<StoredTimeline> stored, string? timeline, string from) =>
        timeline is null ? stored
        : stored.FindAll(one => one.Timeline.ShortId == timeline) is [_, ..] named ? named
        : throw new PointInTimeException($"{from} has no timeline {timeline}. It has: {StoredTimeline.Describe(stored)}.");

    private static DateTimeOffset? TimeOf(long timeMs) => timeMs == 0 ? null : DateTimeOffset.FromUnixTimeMilliseconds(timeMs);

    /// <summary>Reads a backup with all its objects. Null if it has expired meanwhile.</summary>
    /// <param name="name">Its name, if it was found in a directory.</param>
    /// <param name="report">Receives the part of the work that is done, from 0 to 1.</param>
    private async Task<CheckedBackup?> ReadAsync(
        BackupSource source,
        BackupName? name,
        Action<double> report,
        CancellationToken cancellation
    )
    {
        var folder = Directory.CreateDirectory(Path.Combine(workFolder, Guid.NewGuid().ToString("n"))).FullName;
        try
        {
            var path = await FetchAsync(source, folder, cancellation);
            var (backup, damaged) =
                BackupList.Read(path) is { } list ? await ReadListAsync(source, list, folder, report, cancellation)
                : DatabaseFile.HasSignature(path) ? ReadDatabase(path, folder, cancellation)
                : await ReadTarAsync(source, path, folder, cancellation);
            if (damaged.Count > 0 && !await source.ExistsAsync(cancellation))
            {
                return null;
            }

            _problems.AddRange(damaged.Select(one => $"{one.Key}: {one.Value}").Order(StringComparer.Ordinal));
            _affected.UnionWith(damaged.Keys);
            return backup with { ChosenFromMs = name?.CompleteAtMs ?? 0 };
        }
        catch (Exception e) when (e is InvalidDataException or IOException)
        {
            if (name is not null && !await source.ExistsAsync(cancellation))
            {
                return null;
            }

            if (e is IOException and not ObjectStoreException { IsDamage: true })
            {
                throw;
            }

            _problems.Add(source.DescribeFailure(e.Message));
            return new(name?.Timeline, name?.Index ?? 0, Point: null, []);
        }
        finally
        {
            FileRemoval.DeleteFolder(folder);
        }
    }

    private async Task<(CheckedBackup, Dictionary<string, string>)> ReadListAsync(
        BackupSource source,
        BackupList list,
        string folder,
        Action<double> report,
        CancellationToken cancellation
    )
    {
        var target = source.OpenFolder();
        using var _ = target as IDisposable;
        var contents = list.Contents.ToList();
        var done = 0;
        await Parallel.ForEachAsync(contents, BackupObject.Transfers(cancellation), async (content, token) =>
        {
            await IsIntactAsync(content.Object, token);
            report((double)Interlocked.Increment(ref done) / contents.Count);
        });
        var damaged = contents
            .Where(one => _objects[one.Object.Name] is not null)
            .ToDictionary(one => one.Owner, one => _objects[one.Object.Name]!);

        var existing = damaged.Count == 0 ? [] : await target.ListObjectsAsync(cancellation);
        _inUse[list.Point.TimelineId ?? Guid.Empty] =
        [
            .. list.Objects.Where(name => _objects[name] is not null && existing.ContainsKey(name)),
        ];

        var substitutes = await ObjectSubstitutes.FindAsync(
            list,
            damaged.Keys,
            target,
            keys,
            folder,
            (stored, _) => IsIntactAsync(stored, cancellation),
            cancellation
        );
        Dictionary<string, long?> starts = [];
        foreach (var database in list.Databases.Where(database => database.Gap is not null || damaged.ContainsKey(database.Name)))
        {
            var used = damaged.ContainsKey(database.Name) ? substitutes.Databases.GetValueOrDefault(database.Name) : database;
            starts[database.Name] = used is null or { Gap.IsLost: true } ? null : used.Gap?.Index ?? list.Point.Index;
        }

        if (damaged.ContainsKey(TokenFile.Name) && list.Tokens.Sha256 != TokenFile.Sha256OfNone && substitutes.Tokens is null)
        {
            starts[TokenFile.Name] = null;
        }

        foreach (var failed in list.Databases.Where(database => database.Gap is not null))
        {
            damaged.TryAdd(failed.Name, $"It was not backed up: {failed.Gap!.Reason}");
        }

        return (CheckedBackup.Of(list.Point, starts) with { HasArchive = list.HasArchive }, damaged);

        async Task<bool> IsIntactAsync(BackupObject stored, CancellationToken token) =>
            (
                _objects.TryGetValue(stored.Name, out var damage)
                    ? damage
                    : _objects[stored.Name] = await stored.FindDamageAsync(target, folder, keys, token)
            )
                is null;
    }

    private async Task<(CheckedBackup, Dictionary<string, string>)> ReadTarAsync(
        BackupSource source,
        string path,
        string folder,
        CancellationToken cancellation
    )
    {
        Dictionary<string, string> damaged = [];
        var names = await BackupReader.ExtractAsync(
            path,
            folder: null,
            _ => true,
            cancellation,
            (name, reason) => damaged[name] = $"{source.Location}: {reason}"
        );

        // Only one database is saved, for its description.
        var only =
            names.Contains(DatabaseName.Main.Value) && !damaged.ContainsKey(DatabaseName.Main.Value)
                ? DatabaseName.Main.Value
                : names.FirstOrDefault(name => !damaged.ContainsKey(name));
        var point = (await ExtractedBackup.OfAsync(source, path, folder, only ?? "", withTokens: false, keys, cancellation)).Point;
        return (CheckedBackup.Of(point, damaged.ToDictionary(one => one.Key, _ => (long?)null)), damaged);
    }

    /// <summary>The backup of one database has no checksum of its own. So a copy of it goes through the checks of a restore.</summary>
    private (CheckedBackup, Dictionary<string, string>) ReadDatabase(string path, string folder, CancellationToken cancellation)
    {
        _isOfOneDatabase = true;
        var point = DescribeDatabase(path);
        var copy = Path.Combine(folder, "copy");
        CountedFile.Copy(path, copy);
        var refusal = ImportedFile.Prepare(copy, point.ForeignKeys, Extensions, warnings: [], cancellation);
        return refusal is null
            ? (CheckedBackup.Of(point, []), [])
            : (CheckedBackup.Of(point, new() { [point.Database] = null }), new() { [point.Database] = Describe(refusal) });
    }

    /// <summary>
    /// A restore uses the newest backup before its target. So each backup's range ends before the next backup, or earlier.
    /// </summary>
    /// <param name="backups">The backups of the log, in the order of their entries.</param>
    private List<RestorableRange> FindRanges(List<CheckedBackup> backups, ArchivedLog log, CancellationToken cancellation)
    {
        List<RestorableRange> ranges = [];
        foreach (var (backup, next) in backups.Zip(backups.Skip(1).Select(backup => backup.Index).Append(long.MaxValue)))
        {
            if (backup.Point is not { } point || next == backup.Index)
            {
                continue;
            }

            // An ancestor's newest backup is kept for ever, but --archive-prune deletes the segments between it and this timeline's
            // backups.
            var mayHaveGap = backup.Timeline != log.Head.Timeline.ShortId && next != long.MaxValue;
            var (last, timeMs) = Follow(log, point.Index, point.LastWrite, next - 1, mayHaveGap, cancellation);
            var endsEarly = last + 1 < next || (log.LastIndex < next && backups.Exists(one => one.Index == next && one.HasArchive == true));
            var lacksWrites = archives.Count > 0 && !mayHaveGap && next != long.MaxValue && endsEarly;
            if (lacksWrites && log.EndOfGapAfter(new(last)) is null && log.LastIndex <= last)
            {
                _problems.Add(DescribeEarlyEnd(next));
            }

            var idleMs = log.Ends.Where(end => end.Index <= last).Select(end => end.TimeMs).Append(Math.Max(timeMs, point.TimeMs)).Max();
            var reached = backup
                .Starts.Values.OfType<long>()
                .Distinct()
                .Where(start => Follow(log, start, null, point.Index, mayHaveGap, cancellation).Index == point.Index)
                .ToHashSet();
            List<string> except =
            [
                .. backup
                    .Starts.Where(one => one.Value is not { } start || !reached.Contains(start))
                    .Select(one => one.Key)
                    .Order(StringComparer.Ordinal),
            ];

            // A restore to a time chooses by the names of the backups, so until then it takes the one before, if there is one.
            var isFirst = backups[0] is { Point: not null } first && first.Index == backup.Index;
            var fromMs = isFirst ? point.TimeMs : Math.Min(idleMs, Math.Max(point.TimeMs, backup.ChosenFromMs));
            var range = new RestorableRange(point.Index, TimeOf(fromMs), last, TimeOf(idleMs), except);
            if (
                archives.Count > 0
                && ranges is [.., var before]
                && before.LastIndex + 1 == point.Index
                && before.Except.SequenceEqual(except)
            )
            {
                ranges[^1] = before with { From = before.From ?? range.From, LastIndex = last, To = range.To };
            }
            else
            {
                ranges.Add(range);
            }
        }

        return ranges;

        // A node waits for its archive before it publishes a backup, so this is not the usual lag of a running cluster's archive.
        string DescribeEarlyEnd(long next) =>
            backups.Exists(one => one.Index == next && one.HasArchive == false)
                ? $"The archive of the timeline {log.Head.Timeline} has ended, and later backups were made without --archive. "
                    + "No point between those backups can be restored. Start the nodes with --archive."
                : $"The archive of the timeline {log.Head.Timeline} ends at entry {log.LastIndex}, but the newest backup has entry "
                    + $"{backups[^1].Index}. No point between the later backups can be restored. If this is a copy of the archive, copy "
                    + "it again; otherwise, \"distdb doctor\" shows whether the archive is failing.";
    }

    /// <summary>Reads the archive after an entry, and returns the last entry that it reaches, with the latest time so far.</summary>
    /// <param name="lastWrite">The <see cref="LastWrite"/> at <paramref name="index"/>; null if unknown.</param>
    /// <param name="limit">The last entry to read.</param>
    /// <param name="mayHaveGap">Whether missing entries only end the range, without being a problem.</param>
    private (long Index, long TimeMs) Follow(
        ArchivedLog log,
        long index,
        long? lastWrite,
        long limit,
        bool mayHaveGap,
        CancellationToken cancellation
    )
    {
        var timeMs = 0L;
        try
        {
            using var entries = log.Read(new(index + 1), lastWrite).GetEnumerator();
            while (index < limit && entries.MoveNext())
            {
                cancellation.ThrowIfCancellationRequested();
                (index, timeMs) = (index + 1, Math.Max(timeMs, ArchivePlan.TimeOf(entries.Current.Entry) ?? 0));
            }

            if (index < limit && !mayHaveGap && log.EndOfGapAfter(new(index)) is { } lacking)
            {
                _problems.Add($"The archive is missing the entries {index + 1} to {lacking} of the timeline {log.Head.Timeline}.");
            }
        }
        catch (PointInTimeException e) when (e.IsOfFile)
        {
            _problems.Add(e.Message);
        }

        return (index, timeMs);
    }

    /// <summary>A backup that was read.</summary>
    /// <param name="Timeline">The short id of its timeline; null if unknown.</param>
    /// <param name="Point">Its entry; null if it cannot be used at all.</param>
    /// <param name="Starts">For each database that has no good file as of that entry, the entry of its best file; null for none.</param>
    private sealed record CheckedBackup(string? Timeline, long Index, BackupDescription? Point, Dictionary<string, long?> Starts)
    {
        /// <inheritdoc cref="BackupName.CompleteAtMs"/>
        public long ChosenFromMs { get; init; }

        /// <inheritdoc cref="BackupList.HasArchive"/>
        public bool? HasArchive { get; init; }

        public long OldestIndex => Starts.Values.Append(Index).Min()!.Value;

        public static CheckedBackup Of(BackupDescription point, Dictionary<string, long?> starts) =>
            new(point.Timeline?.ShortId, point.Index, point, starts);

        public bool IsIn(TimelinePart part) => Timeline == part.Timeline.ShortId && Index <= part.LastIndex;
    }
}
