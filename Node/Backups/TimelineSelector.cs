using DistDb.Node.Backups.Archive;
using DistDb.Node.Backups.Encryption;
using DistDb.Node.Commands;
using DistDb.Node.Database.Files;
using DistDb.Node.Machine.Settings;

namespace DistDb.Node.Backups;

/// <summary>
/// Decides which timeline a restore follows (docs/design/backups.md): the one that the operator has named, or else the history of the
/// cluster that is restored. If the files contain neither, it takes the only history that they have. It never chooses between two branches,
/// because the newer one may be a staging cluster's. One object serves one restore.
/// </summary>
/// <param name="named">The value of <c>--timeline</c>, or null.</param>
/// <param name="own">The timeline of the cluster that is restored; null for a new cluster.</param>
/// <param name="archives">The archives with which the backup is rolled forward; empty for none.</param>
/// <param name="keys">The keys for encrypted files, or null.</param>
/// <param name="workFolder">An existing directory for temporary files.</param>
internal sealed class TimelineSelector(string? named, Timeline? own, IReadOnlyList<string> archives, BackupKeys? keys, string workFolder)
{
    /// <summary>The valid values of <c>--timeline</c>, for errors.</summary>
    public const string Rule = "Use the eight hexadecimal digits in the name of a backup, or the whole id from \"distdb status --json\".";

    private Timeline? _chosen;
    private IReadOnlyList<BackupName> _backups = [];

    /// <summary>
    /// Whether the location is the cluster's own, so that the operator has not chosen the backups of another one by naming it.
    /// </summary>
    public bool IsOwnLocation { get; init; }

    /// <summary>What the operator should know about the choice.</summary>
    public List<string> Warnings { get; } = [];

    /// <summary>Converts a value of <c>--timeline</c> to a <see cref="Timeline.ShortId"/>; null if it is invalid.</summary>
    public static string? TryParse(string text) =>
        Guid.TryParse(text, out var id) ? Timeline.ShortIdOf(id)
        : text.Length == Timeline.ShortIdLength && text.All(char.IsAsciiHexDigit) ? text.ToLowerInvariant()
        : null;

    /// <summary>Like <see cref="TryParse"/>, for a setting.</summary>
    /// <param name="option">The name of the setting, for the error.</param>
    /// <exception cref="SettingsException">The value is invalid.</exception>
    public static string Parse(string text, string option = "--timeline") =>
        TryParse(text) ?? throw new SettingsException($"\"{text}\" is not a valid {option}. {Rule}");

    /// <summary>Finds the backup to restore.</summary>
    /// <param name="from">A file, or a directory with backups. Both may be in an object store.</param>
    /// <param name="target">The point to restore.</param>
    /// <exception cref="FileNotFoundException">There is no fitting backup.</exception>
    /// <exception cref="PointInTimeException">The operator must name a timeline, or has named an unknown one.</exception>
    /// <exception cref="IOException">The directory cannot be read.</exception>
    public async Task<BackupSource> FindBackupAsync(string from, PointInTimeTarget target, CancellationToken cancellation)
    {
        if (await BackupSource.ListFolderAsync(from, cancellation) is not { } backups)
        {
            return new(from);
        }

        _backups = backups;
        var ids = backups.Select(backup => backup.Timeline).OfType<string>().Distinct().ToList();
        if (
            named is null
            && own is not null
            && (IsOwnLocation || BackupName.Select(backups, own.Parts).Exists(b => b.Timeline is not null))
        )
        {
            _chosen = own;
            if (!IsOwnLocation && ids.Except(own.Parts.Select(part => part.Timeline.ShortId)).ToList() is [_, ..] others)
            {
                Warnings.Add(
                    $"{from} also has backups of the timelines {NameList.Abbreviate(others)}, which are not this cluster's. To restore "
                        + "one of them, add --timeline."
                );
            }
        }
        else if (named is not null || ids.Count > 1 || (own is null && ids.Count == 1 && archives.Count > 0))
        {
            var stored = await StoredTimeline.ReadAsync(from, backups, archives, keys, workFolder, cancellation);
            _chosen = Choose(stored, from);
            if (named is not null && own is null && target.IsLast)
            {
                RequireNoSuccessor(stored.Single(one => one.Timeline == _chosen), stored, from);
            }
        }

        // With a single timeline, its backup will tell the rest.
        return BackupSource.Find(from, backups, target with { Timeline = _chosen });
    }

    /// <summary>Returns the target with the timeline along which a backup is rolled forward. Blocks while it reads the archives.</summary>
    /// <param name="backup">The backup; null if the file is none, which is reported when it is rolled forward.</param>
    /// <exception cref="PointInTimeException">The operator must name a timeline, or has named an unknown one.</exception>
    public PointInTimeTarget Follow(BackupDescription? backup, PointInTimeTarget target, CancellationToken cancellation)
    {
        var followed = _chosen ?? (backup?.Timeline is null ? null : ChooseAfter(backup, backup.Timeline, target, cancellation));
        var ofLog = BackupName.Select(_backups, (followed ?? backup?.Timeline)?.Log ?? []).Where(name => name.Timeline is not null);
        return target with { Timeline = followed, Backups = [.. ofLog.Select(name => (name.Index, name.CompleteAtMs))] };
    }

    /// <summary>Checks that a backup which is not rolled forward belongs to the timeline that the operator has named, if any.</summary>
    /// <exception cref="PointInTimeException">It does not.</exception>
    public void RequireNamed(BackupDescription? backup)
    {
        if (named is not null && _chosen is null && backup?.Timeline?.ShortId != named)
        {
            throw new PointInTimeException($"The file is not a backup of the timeline {named}. Omit --timeline, or use another file.");
        }
    }

    /// <summary>
    /// Unlike <c>--restore-from</c>, the option <c>--timeline</c> should not stay in a node's configuration. If it does, the next disaster
    /// must not bring back the named timeline without everything that the restored cluster has written since. A cluster that was started
    /// while the named one still ran is more likely a staging cluster, so it only gets a warning.
    /// </summary>
    private void RequireNoSuccessor(StoredTimeline chosen, List<StoredTimeline> stored, string location)
    {
        var descendants = stored.FindAll(one => one != chosen && one.Timeline.Parts.Any(part => part.Timeline.ShortId == named));
        if (descendants.FindAll(one => one.CanBeRestored(stored) && chosen.HadStoppedBefore(one)) is [_, ..] successors)
        {
            throw new PointInTimeException(
                $"The timeline {named} had stopped before another cluster was started from it, whose writes would be missing: "
                    + $"{StoredTimeline.Describe(successors)}. Select the newer timeline with --timeline. To restore {named} anyway, "
                    + $"pass its newest .list file in {location} to --restore-from."
            );
        }

        Warnings.AddRange(
            descendants.Select(one =>
                $"The timeline {one.Timeline} descends from {named}, which you selected with --timeline. Its writes were not restored."
            )
        );
    }

    private Timeline ChooseAfter(BackupDescription backup, Timeline timeline, PointInTimeTarget target, CancellationToken cancellation)
    {
        if (named is null && own?.Parts.Any(part => part.Timeline.Id == timeline.Id) == true)
        {
            // If the backup is from after the branch, this makes the restore fail. Its writes are not this cluster's.
            return own;
        }

        // The backup leads to its own timeline, and to those that continue its log after it.
        var stored = StoredTimeline.Combine([StoredTimeline.Of(backup)], archives, keys, workFolder, cancellation);
        stored.RemoveAll(other => other.Timeline.Id != timeline.Id && !other.Timeline.Contains(timeline.Id, backup.Index));
        if (named is null && target.Index is { } index)
        {
            // A branch after the target makes no difference.
            stored.RemoveAll(other => other.Timeline.Id != timeline.Id && other.Timeline.Contains(timeline.Id, index));
        }

        return Choose(stored, string.Join(" and ", archives));
    }

    private Timeline Choose(List<StoredTimeline> stored, string location)
    {
        if (named is not null)
        {
            var known = stored.Select(one => one.Timeline).Concat(own is null ? [] : [own]).ToList();
            return known.Find(timeline => timeline.ShortId == named)
                ?? throw new PointInTimeException(
                    $"The timeline {named} cannot be restored from {location}. These timelines are available: "
                        + $"{StoredTimeline.Describe(stored)}."
                );
        }

        var heads = StoredTimeline.FindHeads(stored);
        if (heads is not [var only])
        {
            throw new PointInTimeException(
                $"{location} has {heads.Count} branches of history, and DistDb cannot tell which one you want: "
                    + $"{StoredTimeline.Describe(heads)}. Select one with --timeline, or specify its newest .list file as the backup."
            );
        }

        Warnings.AddRange(
            from other in stored.Where(one => !one.CanBeRestored(stored))
            where other.Timeline.Branch?.Parent.Id == only.Timeline.Id
            select $"The timeline {other.Timeline} was started from this one, but has no backup here. Its writes were not restored."
        );
        return only.Timeline;
    }
}
