using DistDb.Node.Commands;

namespace DistDb.Node.Backups;

/// <summary>Decides which backups in a target belong to whom, and which of them a cluster may delete (docs/design/backups.md).</summary>
internal static class BackupRetention
{
    /// <summary>
    /// A cluster that was started from the backups of a running one has that cluster as its ancestor. The ancestor gets at least this
    /// long to show, with a backup of its own, that it still runs.
    /// </summary>
    private static readonly TimeSpan _ancestorGraceMin = TimeSpan.FromDays(1);

    /// <summary>
    /// The backups that count towards a timeline's limits, in the order in which they expire: first those of its ancestors that have
    /// stopped, then its own. The newest backup of an ancestor is not among them, because it may be the only copy of writes that the
    /// timeline lacks. Neither are the backups of any other timeline, which may belong to a running cluster.
    /// </summary>
    /// <param name="backups">All backups in the target, as <see cref="BackupName.Find"/> sorts them.</param>
    public static List<BackupName> FindOwned(
        IReadOnlyList<BackupName> backups,
        Timeline timeline,
        BackupScheduleOptions options,
        DateTimeOffset now
    )
    {
        var grace = 2 * options.Interval > _ancestorGraceMin ? 2 * options.Interval : _ancestorGraceMin;
        List<BackupName> owned = [];
        foreach (var branch in timeline.Parts.Select(part => part.Timeline.Branch).OfType<Branch>().Reverse())
        {
            var branchedAt = DateTimeOffset.FromUnixTimeMilliseconds(branch.TimeMs);
            var made = backups.Where(backup => backup.Timeline == branch.Parent.ShortId).ToList();
            if (now - branchedAt >= grace && made.TrueForAll(backup => backup.MadeAt <= branchedAt))
            {
                owned.AddRange(made.SkipLast(1));
            }
        }

        return [.. owned, .. BackupName.Select(backups, [new(timeline, long.MaxValue)])];
    }

    /// <summary>
    /// The backups to delete after a new one. If all clocks are ahead, every backup looks too old. So one pass deletes at most a tenth of
    /// them for their age, or two, and never the last one before the new backup.
    /// </summary>
    /// <param name="owned">The result of <see cref="FindOwned"/>.</param>
    /// <param name="isNeeded">Selects the backups that must stay, because a newer one lacks a database.</param>
    public static List<BackupName> FindExpired(
        List<BackupName> owned,
        BackupScheduleOptions options,
        DateTimeOffset now,
        Func<BackupName, bool> isNeeded
    )
    {
        var surplus = Math.Max(0, owned.Count - options.KeptCount);
        var tooOld = owned.Skip(surplus).SkipLast(2).Where(backup => now - backup.MadeAt > options.KeptAge && !isNeeded(backup));
        return [.. owned.Take(surplus).Where(backup => !isNeeded(backup)), .. tooOld.Take(Math.Max(2, owned.Count / 10))];
    }

    /// <summary>The other timelines that have recently stored a backup in the target, at a time when this one existed.</summary>
    /// <param name="backups">All backups in the target.</param>
    public static List<string> FindOtherWriters(
        IReadOnlyList<BackupName> backups,
        Timeline timeline,
        BackupScheduleOptions options,
        DateTimeOffset startedAt,
        DateTimeOffset now
    )
    {
        var since = backups.Where(backup => backup.IsOf(timeline)).Select(backup => backup.MadeAt).Append(startedAt).Min();
        var recent = now - (2 * options.Interval) - TimeSpan.FromMinutes(1);
        return
        [
            .. backups
                .Where(backup => !backup.IsOf(timeline) && backup.MadeAt > since && backup.MadeAt > recent && backup.MadeAt <= now)
                .Select(backup => backup.Timeline!)
                .Distinct(),
        ];
    }
}
