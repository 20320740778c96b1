using DistDb.Node.Backups.Archive;
using DistDb.Node.Cluster;
using DistDb.Node.Cluster.Consensus;
using DistDb.Node.Commands;
using DistDb.Node.Database.Files;
using DistDb.Node.Engine;
using DistDb.Node.Engine.Statements;
using DistDb.Node.Machine.Disk;
using DistDb.Node.Requests;
using DistDb.Node.Requests.Reads;
using DistDb.Node.Storage;

namespace DistDb.Node.Backups;

/// <summary>Reads this node's scheduled backups and log archive for clients, which cannot choose other locations. Thread safe.</summary>
/// <param name="schedule">The node's scheduled backups; null for none.</param>
/// <param name="archive">The node's log archive; null for none.</param>
/// <param name="archiveAsync">Archives the log up to an entry at once.</param>
/// <param name="findLongerHistory">Returns a node whose backups go back further, with its locations; or null.</param>
/// <param name="reportDamage">Receives the names of objects that could not be used.</param>
internal sealed class StoredBackups(
    BackupScheduleOptions? schedule,
    LogArchiveOptions? archive,
    ClusterTopology topology,
    RequestTimeouts timeouts,
    LocalDatabases local,
    ReadBarrier barrier,
    RaftLoop raft,
    RaftStorage log,
    TimelineGuard timelines,
    TimeProvider agreedTime,
    Func<Raft.LogIndex, CancellationToken, Task> archiveAsync,
    Func<(int Node, string Backups, string Archive)?> findLongerHistory,
    Action<IEnumerable<string>> reportDamage
)
{
    /// <summary>The backups, oldest first; or why they cannot be listed.</summary>
    public async Task<(IReadOnlyList<BackupName> Backups, Failure? Failure)> ListAsync(CancellationToken cancellation)
    {
        try
        {
            return (schedule is null ? [] : await BackupSource.ListBackupsAsync(schedule.Target, cancellation), null);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            var reason = FailureStatus.ReasonOf(schedule!.Target, e.Message);
            return ([], new(FailureCode.Conflict, $"The backups in {schedule.Target} cannot be listed: {reason}."));
        }
    }

    /// <summary>Saves one database of a backup in a directory, as <c>&lt;database&gt;.db</c>.</summary>
    /// <param name="backup">The backup's name; null for the newest one, or the newest before <paramref name="at"/>.</param>
    /// <param name="at">The point to roll it forward to, like <c>--at</c>; null for none.</param>
    /// <param name="timeline">The timeline to follow, like <c>--timeline</c>; null for this cluster's.</param>
    /// <param name="withTokens">Whether the directory also gets the <see cref="TokenFile"/> of that point.</param>
    /// <param name="folder">An empty directory.</param>
    /// <param name="warnings">Receives what the client should know about the result.</param>
    /// <returns>The reason for a failure, or null.</returns>
    public async Task<Failure?> ExtractAsync(
        string? backup,
        string? at,
        string? timeline,
        string database,
        bool withTokens,
        string folder,
        List<string> warnings,
        CancellationToken cancellation
    )
    {
        var name = backup is null ? null : BackupName.TryParse(backup);
        var target = at is null ? null : PointInTimeTarget.TryParse(at);
        if (backup is not null && name is null)
        {
            return Refuse(FailureCode.BadRequest, $"\"{backup}\" is not the name of a backup; GET /backups lists them");
        }

        if (at is not null && target is null)
        {
            return Refuse(FailureCode.BadRequest, $"\"{at}\" is not a valid point. {PointInTimeTarget.Rule}");
        }

        var named = timeline is null ? null : TimelineSelector.TryParse(timeline);
        if (timeline is not null && named is null)
        {
            return Refuse(FailureCode.BadRequest, $"\"{timeline}\" is not a valid timeline. {TimelineSelector.Rule}");
        }

        if (schedule is null || (target is not null && archive is null))
        {
            var option = schedule is null ? "--backup-to" : "--archive";
            return Refuse(
                FailureCode.Conflict,
                $"The master, node {topology.Self}, was started without {option}. Add it, or use distdb restore --from"
            );
        }

        // A majority confirms the timeline, and where its log ends. So a time after the last write can be restored at once.
        var nowMs = timeouts.Time.GetUtcNow().ToUnixTimeMilliseconds();
        if (await barrier.WaitAsync(DatabaseName.Cluster, new(true), timeouts.NewDeadline(), cancellation) is { } failure)
        {
            return failure;
        }

        if (timelines.Current is not { } own)
        {
            return Refuse(FailureCode.NotReady, "The master is still replaying its log; try again in a moment");
        }

        var end = new LogEnd(own.Id, raft.CommitIndex.Value, nowMs);
        if (target is { } wanted)
        {
            // An undo usually follows its mistake by seconds, long before the archive's interval is over.
            await archiveAsync(new(Math.Min(wanted.Index ?? end.Index, end.Index)), cancellation);
        }

        try
        {
            var selector = new TimelineSelector(named, own, target is null ? [] : [archive!.Target], schedule.Keys, folder)
            {
                IsOwnLocation = true,
            };
            var source = name is null
                ? await selector.FindBackupAsync(schedule.Target, target ?? PointInTimeTarget.Last, cancellation)
                : new(BackupSource.LocationIn(schedule.Target, name));
            var extracted = await source.ExtractAsync(folder, database, withTokens, schedule.Keys, cancellation);
            reportDamage(extracted.DamagedObjects);
            extracted.RequireTokens();
            var report = target is { } point
                ? await Task.Run(
                    () => RollForward(extracted, selector, point with { CurrentEnd = end, Time = agreedTime }, cancellation),
                    cancellation
                )
                : ReportUnchanged(extracted, selector);
            if (name is null && named is null && IsOfRival(report.Point, own, end))
            {
                return Refuse(
                    FailureCode.Conflict,
                    $"The files for {target?.ToString() ?? source.Location} contain writes that this cluster does not have. Another "
                        + "cluster runs on a copy of this cluster's data directories, and uses the same location. "
                        + "Choose an earlier point"
                );
            }

            warnings.AddRange([.. selector.Warnings, .. report.Warnings]);
            return File.Exists(DatabaseFile.PathIn(folder, database))
                ? null
                : Refuse(
                    FailureCode.NoSuchDatabase,
                    $"{source.Location} does not contain the database \"{database}\""
                        + (target is null ? "" : $", nor was it created until {target}")
                        + $". It contains: {NameList.Abbreviate(extracted.Names)}"
                );
        }
        catch (Exception e)
            when (e is IOException or UnauthorizedAccessException or InvalidDataException or PointInTimeException or StorageFailedException)
        {
            // If each node has its own directory, a master that was replaced lacks the history that the others still have.
            var advice =
                e is PointInTimeException { IsOfClocks: false } or FileNotFoundException
                && target is not null
                && findLongerHistory() is var (node, from, log)
                    ? $" Node {node} has older backups than the master. On its machine, repeat distdb restore with: "
                        + $"--from {from} --archive {log}"
                    : "";
            return DiskFullException.Find(e) is { } refusal
                ? SqliteErrors.DiskFull(refusal)
                : Refuse(FailureCode.Conflict, e.Message, advice);
        }
    }

    private static Failure Refuse(FailureCode code, string reason, string advice = "") =>
        new(code, $"{reason.TrimEnd('.')}. Nothing was restored.{advice}");

    private static PointInTimeReport ReportUnchanged(ExtractedBackup backup, TimelineSelector selector)
    {
        selector.RequireNamed(backup.Point);
        return backup.ReportUnchanged();
    }

    private PointInTimeReport RollForward(
        ExtractedBackup backup,
        TimelineSelector selector,
        PointInTimeTarget target,
        CancellationToken cancellation
    )
    {
        target = selector.Follow(backup.Point, target, cancellation);
        var report = backup.RollForward([archive!.Target], target, local.Extensions, archive.Keys, null, cancellation);
        List<string> warnings = [.. report.Warnings];
        if (target.IsLast && report.Results is [var result] && result.DescribeMissingWrites(target.CurrentEnd!) is { } missing)
        {
            warnings.Add(missing);
        }

        if (report.Results.Any(r => r.IsOtherSqlite))
        {
            warnings.Add("Some entries were originally executed by another version of SQLite. All recorded effects match.");
        }

        return report with
        {
            Warnings = warnings,
        };
    }

    /// <summary>
    /// Whether a result claims to be a state of this cluster's log, but is not. Two clusters that run on copies of the same directories
    /// have the same timeline until one of them notices the files of the other.
    /// </summary>
    private bool IsOfRival(BackupDescription result, Timeline own, LogEnd end) =>
        own.Log.Any(part => part.Timeline.Id == result.TimelineId)
        && (
            result.Index > Math.Max(end.Index, log.LastIndex.Value)
            || LastWrite.Differ(result.LastWrite, timelines.LastWriteAt(result.Index))
        );
}
