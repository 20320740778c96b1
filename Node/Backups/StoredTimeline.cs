using DistDb.Node.Backups.Archive;
using DistDb.Node.Backups.Encryption;
using DistDb.Node.Backups.ObjectStorage;
using DistDb.Node.Commands;
using DistDb.Node.Database.Files;
using DistDb.Node.Machine.Platform;

namespace DistDb.Node.Backups;

/// <summary>What the files in a backup directory and in archives show about a timeline.</summary>
/// <param name="Timeline">The timeline. If none of its files can be read, only its short id is right, and it has no ancestors.</param>
/// <param name="FirstBackupIndex">The entry of its oldest backup; null if it has only archived segments.</param>
/// <param name="LastIndex">Its last entry in any file.</param>
/// <param name="AliveAtMs">The last time at which its cluster is known to have run, in milliseconds since 1970 UTC; 0 if unknown.</param>
internal sealed record StoredTimeline(Timeline Timeline, long? FirstBackupIndex, long LastIndex, long AliveAtMs)
{
    /// <summary>The timeline of a single backup, which must name one.</summary>
    public static StoredTimeline Of(BackupDescription backup) => new(backup.Timeline!, backup.Index, backup.Index, backup.TimeMs);

    /// <summary>Finds the timelines in a directory with backups, and in archives. It reads one backup or segment of each.</summary>
    /// <param name="folder">The directory, which may be in an object store.</param>
    /// <param name="backups">Its backups, oldest first.</param>
    /// <param name="archives">The archives; empty for none.</param>
    /// <param name="keys">The keys for encrypted files, or null.</param>
    /// <param name="workFolder">An existing directory for temporary files.</param>
    /// <exception cref="PointInTimeException">An archive cannot be listed.</exception>
    /// <exception cref="IOException">A store or the disk failed.</exception>
    public static async Task<List<StoredTimeline>> ReadAsync(
        string folder,
        IReadOnlyList<BackupName> backups,
        IReadOnlyList<string> archives,
        BackupKeys? keys,
        string workFolder,
        CancellationToken cancellation
    )
    {
        List<StoredTimeline> found = [];
        foreach (var own in backups.Where(backup => backup.Timeline is not null).GroupBy(backup => backup.Timeline!))
        {
            Timeline? timeline = null;
            foreach (var backup in own.Reverse().TakeWhile(_ => timeline is null))
            {
                timeline = await ReadTimelineAsync(new(BackupSource.LocationIn(folder, backup)), keys, workFolder, cancellation);
            }

            timeline = timeline?.ShortId == own.Key ? timeline : new(Guid.Parse(own.Key.PadRight(32, '0')));
            found.Add(new(timeline, own.Min(b => b.Index), own.Max(b => b.Index), own.Max(b => b.MadeAt).ToUnixTimeMilliseconds()));
        }

        return await Task.Run(() => Combine(found, archives, keys, workFolder, cancellation), cancellation);
    }

    /// <summary>Adds what archives show to the timelines of some backups. Blocks while it reads.</summary>
    /// <inheritdoc cref="ReadAsync" path="/exception"/>
    public static List<StoredTimeline> Combine(
        List<StoredTimeline> withBackups,
        IReadOnlyList<string> archives,
        BackupKeys? keys,
        string workFolder,
        CancellationToken cancellation
    )
    {
        using var downloads = new ArchiveDownloads(Path.Combine(workFolder, Guid.NewGuid().ToString("n")), keys, cancellation);
        var (segments, ends) = downloads.List(archives);
        var all = withBackups.ToDictionary(one => one.Timeline.ShortId);
        foreach (var own in segments.OrderByDescending(segment => segment.Last).GroupBy(segment => segment.TimelineId))
        {
            var id = Timeline.ShortIdOf(own.Key);
            var known = all.GetValueOrDefault(id) ?? new(ReadTimeline(own, downloads) ?? new(own.Key), FirstBackupIndex: null, 0, 0);
            all[id] = known with
            {
                LastIndex = Math.Max(known.LastIndex, own.First().Last.Value),
                AliveAtMs = ends.Where(end => end.TimelineId == own.Key).Select(end => end.TimeMs).Append(known.AliveAtMs).Max(),
            };
        }

        return [.. all.Values.OrderBy(one => one.Timeline.Branch?.TimeMs ?? 0).ThenBy(one => one.AliveAtMs)];
    }

    /// <summary>Describes timelines for an operator who must choose one, as a part of a sentence.</summary>
    public static string Describe(IEnumerable<StoredTimeline> timelines) =>
        string.Join(
            "; ",
            timelines.Select(one =>
                $"{one.Timeline} ({DescribeStart(one.Timeline)}, and has reached entry {one.LastIndex}"
                + (one.AliveAtMs == 0 ? ")" : $" by {PointInTimeTarget.Describe(one.AliveAtMs)})")
            )
        );

    /// <summary>Says how a timeline began, as a clause.</summary>
    public static string DescribeStart(Timeline timeline) =>
        timeline.Branch is not { } branch
            ? "it has no known parent"
            : $"it {(branch.SharesLog ? "branched off" : "was restored from")} {branch.Parent} after entry {branch.LastIndex}, "
                + $"at {PointInTimeTarget.Describe(branch.TimeMs)}";

    /// <summary>
    /// The branches among which a new cluster must choose: all timelines that can be restored, and that no other continues.
    /// </summary>
    public static List<StoredTimeline> FindHeads(List<StoredTimeline> stored)
    {
        var usable = stored.FindAll(one => one.CanBeRestored(stored));
        return usable.FindAll(one => !usable.Exists(one.IsContinuedBy));
    }

    /// <summary>Whether it has a backup, or continues the log of an ancestor that has one from before the branch.</summary>
    /// <param name="stored">All timelines in the same location.</param>
    public bool CanBeRestored(List<StoredTimeline> stored) =>
        Timeline.Log.Any(part =>
            stored.Exists(one => one.Timeline.ShortId == part.Timeline.ShortId && one.FirstBackupIndex <= part.LastIndex)
        );

    /// <summary>Whether another timeline descends from this one, whose cluster has not run since the branch.</summary>
    public bool HadStoppedBefore(StoredTimeline other) => AliveAtMs <= FindBranchTo(other)?.TimeMs;

    /// <summary>
    /// Whether another timeline has taken this one's place, as after a disaster: it contains all of this one's entries, and this one's
    /// cluster has not run since. A cluster that was idle while a staging cluster was started from its backups has lost no entries either.
    /// </summary>
    public bool IsContinuedBy(StoredTimeline other) => HadStoppedBefore(other) && LastIndex <= FindBranchTo(other)!.LastIndex;

    private Branch? FindBranchTo(StoredTimeline other) =>
        other.Timeline.Parts.Select(part => part.Timeline.Branch).FirstOrDefault(branch => branch?.Parent.ShortId == Timeline.ShortId);

    /// <summary>
    /// Null if the backup is damaged or needs another key. An older one may tell, and a restore of it reports the reason.
    /// </summary>
    private static async Task<Timeline?> ReadTimelineAsync(
        BackupSource backup,
        BackupKeys? keys,
        string workFolder,
        CancellationToken cancellation
    )
    {
        var folder = Directory.CreateDirectory(Path.Combine(workFolder, Guid.NewGuid().ToString("n"))).FullName;
        try
        {
            return (await backup.ExtractAsync(folder, only: "", withTokens: false, keys, cancellation)).Point.Timeline;
        }
        catch (InvalidDataException e) when (e.InnerException is not (IOException and not ObjectStoreException { IsDamage: true }))
        {
            return null;
        }
        finally
        {
            FileRemoval.DeleteFolder(folder);
        }
    }

    /// <summary>Reads the timeline from the first of some segments that can be used; null if there is none.</summary>
    private static Timeline? ReadTimeline(IEnumerable<ArchiveSegment> segments, ArchiveDownloads downloads)
    {
        // If these fail, the others most likely need another key too.
        const int AttemptsMax = 3;
        foreach (var segment in segments.Take(AttemptsMax))
        {
            try
            {
                using var reader = new ArchiveSegmentReader(segment, downloads);
                return reader.Timeline;
            }
            catch (Exception e) when (ArchiveSegmentReader.Explain(segment, e) is { IsOfFile: true })
            {
                // The next segment has the same header.
            }
        }

        return null;
    }
}
