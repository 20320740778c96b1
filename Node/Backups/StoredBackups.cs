using DistDb.Node.Archive;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Files;
using DistDb.Node.Database.Statements;
using DistDb.Node.Disk;
using DistDb.Node.Replication;
using DistDb.Node.Replication.Reads;
using DistDb.Node.Replication.Status;

namespace DistDb.Node.Backups;

/// <summary>Reads this node's scheduled backups and log archive for clients, which cannot choose other locations. Thread safe.</summary>
/// <param name="schedule">The node's scheduled backups; null for none.</param>
/// <param name="archive">The node's log archive; null for none.</param>
internal sealed class StoredBackups(
    BackupScheduleOptions? schedule,
    LogArchiveOptions? archive,
    ClusterTopology topology,
    RequestTimeouts timeouts,
    LocalDatabases local,
    ReadBarrier barrier,
    NodeMonitor monitor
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

    /// <summary>Saves one database of a backup in a folder, as <c>&lt;database&gt;.db</c>.</summary>
    /// <param name="backup">The backup's name; null for the newest one, or the newest before <paramref name="at"/>.</param>
    /// <param name="at">The point to roll it forward to, like <c>--at</c>; null for none.</param>
    /// <param name="withTokens">Whether the folder also gets the <see cref="TokenFile"/> of that point.</param>
    /// <param name="folder">An empty folder.</param>
    /// <param name="warnings">Receives what the client should know about the result.</param>
    /// <returns>The reason for a failure, or null.</returns>
    public async Task<Failure?> ExtractAsync(
        string? backup,
        string? at,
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

        if (schedule is null || (target is not null && archive is null))
        {
            var option = schedule is null ? "--backup-to" : "--archive";
            return Refuse(
                FailureCode.Conflict,
                $"The master, node {topology.Self}, was started without {option}. Add it, or use distdb restore --from"
            );
        }

        try
        {
            var source = name is null
                ? await BackupSource.FindAsync(schedule.Target, target ?? PointInTimeTarget.Last, cancellation)
                : new(BackupSource.LocationIn(schedule.Target, name));
            var extracted = await source.ExtractAsync(folder, database, withTokens, schedule.Keys, cancellation);
            warnings.AddRange(target is null ? extracted.ReportUnchanged().Warnings : []);
            if (target is { } point && await RollForwardAsync(point, extracted, warnings, cancellation) is { } failure)
            {
                return failure;
            }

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
            return DiskFullException.Find(e) is { } refusal ? SqliteErrors.DiskFull(refusal) : Refuse(FailureCode.Conflict, e.Message);
        }
    }

    private static Failure Refuse(FailureCode code, string reason) => new(code, $"{reason.TrimEnd('.')}. Nothing was restored.");

    private async Task<Failure?> RollForwardAsync(
        PointInTimeTarget target,
        ExtractedBackup backup,
        List<string> warnings,
        CancellationToken cancellation
    )
    {
        // A majority confirms where the log ends, so that a time after the last write can be restored at once.
        var nowMs = timeouts.Time.GetUtcNow().ToUnixTimeMilliseconds();
        var deadline = timeouts.NewDeadline();
        if (await barrier.WaitAsync(null, new(true), deadline, cancellation) is { } failure)
        {
            return failure;
        }

        var end = new LogEnd(topology.ClusterId, monitor.View.CommitIndex.Value, nowMs);
        var point = target.TimeMs is null ? target : target with { CurrentEnd = end };
        var report = await Task.Run(
            () => backup.RollForward([archive!.Target], point, local.Extensions, archive.Keys, null, cancellation),
            cancellation
        );
        warnings.AddRange(report.Warnings);
        if (target == PointInTimeTarget.Last && report.Results is [var result] && result.DescribeMissingWrites(end) is { } missing)
        {
            warnings.Add(missing);
        }

        if (report.Results.Any(r => r.IsOtherSqlite))
        {
            warnings.Add("Some entries were originally executed by another version of SQLite. All recorded effects match.");
        }

        return null;
    }
}
