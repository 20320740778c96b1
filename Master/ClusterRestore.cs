using DistDb.Node.Backups;
using DistDb.Node.Backups.Archive;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Database.Files;
using DistDb.Node.Database.Writes;
using DistDb.Node.Requests;
using DistDb.Node.Requests.Readiness;

namespace DistDb.Master;

/// <summary>
/// Restores a backup into a new cluster (docs/design/backups.md). Runs on every node until the cluster has its data, but only the master
/// acts. A failure is logged, and the restore starts again from the beginning. If it affects only some databases, the cluster starts
/// without them.
/// </summary>
/// <param name="options">The backup and the point in time.</param>
/// <param name="archive">The node's log archive, which also contains the old cluster's log; null for none.</param>
/// <param name="logger">Logs the progress and failures.</param>
internal sealed partial class ClusterRestore(
    ClusterRestoreOptions options,
    LogArchiveOptions? archive,
    ClusterTopology topology,
    LocalDatabases local,
    TransferFolder transferFolder,
    DatabaseLoader loader,
    NodeReadiness readiness,
    TokenDirectory directory,
    ILogger<ClusterRestore> logger
) : BackgroundService
{
    private static readonly TimeSpan _pollInterval = TimeSpan.FromMilliseconds(100);

    /// <summary>The delay between attempts doubles up to this limit, because each one may download the whole backup.</summary>
    private static readonly TimeSpan _retryIntervalMax = TimeSpan.FromMinutes(5);

    private readonly ILogger _logger = logger;

    private PointInTimeTarget Target => options.Target ?? PointInTimeTarget.Last;

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        var retryInterval = TimeSpan.FromSeconds(1);
        try
        {
            while (readiness.AwaitsRestore)
            {
                // Check again: a node that has just caught up may have learned that the cluster is not new.
                // The token in the settings is added only to a cluster without tokens, so it must come before those of the backup.
                var isDue = readiness.IsUpToDate && topology.Master == topology.Self && readiness.AwaitsRestore && !directory.AwaitsFirst;
                if (isDue && await TryRestoreAsync(stoppingToken) is { } reason && readiness.AwaitsRestore)
                {
                    LogFailed(options.Source, reason.TrimEnd('.'), retryInterval);
                    await Task.Delay(retryInterval, stoppingToken);
                    retryInterval = retryInterval * 2 < _retryIntervalMax ? retryInterval * 2 : _retryIntervalMax;
                }

                await Task.Delay(_pollInterval, stoppingToken);
            }

            LogNotNew();
        }
        catch (OperationCanceledException) when (stoppingToken.IsCancellationRequested)
        {
            // The node is stopping.
        }
    }

    /// <summary>Returns the reason for a failure, or null.</summary>
    private async Task<string?> TryRestoreAsync(CancellationToken cancellationToken)
    {
        try
        {
            var folder = Directory.CreateDirectory(Path.Combine(transferFolder.Path, Guid.NewGuid().ToString("n")));
            try
            {
                return await RestoreAsync(folder.FullName, cancellationToken);
            }
            finally
            {
                folder.Delete(recursive: true);
            }
        }
        catch (Exception e) when (e is not OperationCanceledException || !cancellationToken.IsCancellationRequested)
        {
            // The files come from outside, and the libraries that read them can throw anything.
            return e.Message;
        }
    }

    private async Task<string?> RestoreAsync(string folder, CancellationToken cancellationToken)
    {
        var startedMs = TimeProvider.System.GetUtcNow().ToUnixTimeMilliseconds();
        var selector = new TimelineSelector(options.Timeline, own: null, ListArchives(), options.Keys, folder);
        var source = await selector.FindBackupAsync(options.Source, Target, cancellationToken);
        LogRestoring(source.Location);
        var extracted = await source.ExtractAsync(folder, only: null, withTokens: true, options.Keys, cancellationToken);
        if (extracted.TokensDamage is { } damage && directory.Current is not { All.Count: > 0 })
        {
            // A cluster without tokens could let other local users or a proxy read the restored data.
            return source.DescribeFailure(
                $"Its tokens are damaged. {damage} To restore the databases without them, give the nodes a new first token (DISTDB_TOKEN)."
            );
        }

        var report = await RollForwardAsync(extracted, selector, cancellationToken);
        var failures = report.Failures.ToList();
        foreach (var warning in selector.Warnings.Concat(report.Warnings))
        {
            LogArchiveWarning(warning);
        }

        List<BackupDescription> backups = [];
        foreach (var (backup, refusal, warnings) in extracted.Prepare(local.Extensions, cancellationToken))
        {
            if (refusal is not null)
            {
                failures.Add((backup.Database, refusal.Detail));
                continue;
            }

            backups.Add(backup);
            warnings.ForEach(warning => LogWarning(backup.Database, warning));
        }

        // Clients get an error for a missing database. But main always exists, so it becomes empty and read-only instead.
        var main = DatabaseName.Main.Value;
        if (!backups.Exists(backup => backup.Database == main) && !failures.Exists(f => f.Database == main))
        {
            failures.Add((main, "The backup does not contain it"));
        }

        var mainFailure = failures.Find(f => f.Database == main).Reason;
        if (mainFailure is not null && backups is [])
        {
            return source.DescribeFailure($"Database \"{main}\": {mainFailure}");
        }

        if (mainFailure is not null)
        {
            var empty = DatabaseFile.PathIn(folder, main);
            DatabaseFile.Delete(empty);
            BackupFile.Write(empty + ".empty", empty, report.Point, local.Extensions, cancellation: cancellationToken);
            if (ImportedFile.Prepare(empty, foreignKeys: true, local.Extensions, [], cancellationToken) is { } refusal)
            {
                return refusal.Detail;
            }

            backups.Add(report.Point);
        }

        failures.ForEach(f => LogOmitted(f.Database, f.Reason.TrimEnd('.')));
        var tokens = TokenFile.Read(folder);
        var id = topology.ClusterId;
        var timeline = report.Point.Timeline?.BranchAt(id, report.Point.Index, startedMs, sharesLog: false) ?? new(id);
        var lineage = new SetTimelineOperation(timeline, Replaces: id) { LacksMain = mainFailure is not null };
        if (await loader.LoadClusterAsync(backups, folder, tokens ?? TokenSet.Empty, lineage, cancellationToken) is { } failure)
        {
            return failure.Detail;
        }

        var point = PointInTime.Describe(backups.Max(backup => backup.Index), backups.Max(backup => backup.TimeMs));
        LogRestored(backups.Count - (mainFailure is null ? 0 : 1), point, report.Point.Timeline?.ShortId, timeline.ShortId);
        if (tokens is null)
        {
            LogNoTokens(extracted.TokensDamage ?? "The backup is from an earlier version.");
        }
        else if (tokens.All.Count > 0)
        {
            LogTokens(point);
            foreach (var added in directory.Current?.All.Where(token => tokens.FindById(token.Id) is null) ?? [])
            {
                LogOwnToken(added.Name);
            }
        }

        return null;
    }

    /// <summary>The node's archive, unless it is a directory that does not exist yet.</summary>
    private string[] ListArchives() =>
        archive is null || (archive.Location is null && !Directory.Exists(archive.Folder)) ? [] : [archive.Target];

    private async Task<PointInTimeReport> RollForwardAsync(
        ExtractedBackup backup,
        TimelineSelector selector,
        CancellationToken cancellationToken
    )
    {
        var main = backup.Point;
        if (archive is null || (Target.Index == main.Index && !backup.HasGaps))
        {
            selector.RequireNamed(main);
            return backup.ReportUnchanged();
        }

        var target = selector.Follow(main, Target, cancellationToken);
        using var files = new ArchiveFiles(archive);
        var timelines = (target.Timeline?.LogOf(main.TimelineId ?? Guid.Empty) ?? []).Select(part => part.Timeline.Id).ToHashSet();
        if (await files.ListAsync(timelines.Contains, cancellationToken) is [])
        {
            return Target.Index == main.Index
                ? backup.ReportUnchanged()
                : throw new PointInTimeException(
                    $"The archive {archive.Target} contains no log from the cluster that made the backup. Correct --archive; or, to "
                        + $"restore only the backup, name its file and add --at {main.Index}."
                );
        }

        return backup.RollForward([archive.Target], target, local.Extensions, options.Keys, progress: null, cancellationToken);
    }

    [LoggerMessage(EventId = 810, Level = LogLevel.Information, Message = "Restoring {Backup} into the new cluster.")]
    private partial void LogRestoring(string backup);

    [LoggerMessage(
        EventId = 811,
        Level = LogLevel.Information,
        Message = "Restored {Count} databases as of {Point}, from the timeline {Parent}. The cluster continues on the timeline {Timeline}."
    )]
    private partial void LogRestored(int count, string point, string? parent, string timeline);

    [LoggerMessage(
        EventId = 812,
        Level = LogLevel.Error,
        Message = "The restore from {Source} failed: {Reason}. The cluster is not ready. Retrying in {RetryInterval}."
    )]
    private partial void LogFailed(string source, string reason, TimeSpan retryInterval);

    [LoggerMessage(EventId = 813, Level = LogLevel.Information, Message = "The cluster has started; --restore-from has no further effect.")]
    private partial void LogNotNew();

    [LoggerMessage(EventId = 814, Level = LogLevel.Warning, Message = "Check the restored database {Database}. {Warning}")]
    private partial void LogWarning(string database, string warning);

    [LoggerMessage(EventId = 815, Level = LogLevel.Warning, Message = "Check the backups and the log archive. {Warning}")]
    private partial void LogArchiveWarning(string warning);

    [LoggerMessage(
        EventId = 816,
        Level = LogLevel.Error,
        Message = "The database {Database} was not restored: {Reason}. The cluster starts without it. Add it with distdb restore from a "
            + "backup in which it is intact; distdb backup --check shows which backups are intact. Do so soon, because the old "
            + "cluster's backups begin to expire after a day."
    )]
    private partial void LogOmitted(string database, string reason);

    [LoggerMessage(
        EventId = 817,
        Level = LogLevel.Warning,
        Message = "Restored the tokens as of {Point}. Tokens that were revoked later are valid again, and those created later are missing. "
            + "Check them with distdb token list."
    )]
    private partial void LogTokens(string point);

    [LoggerMessage(
        EventId = 818,
        Level = LogLevel.Warning,
        Message = "No tokens were restored. {Reason} Create new tokens for your applications."
    )]
    private partial void LogNoTokens(string reason);

    [LoggerMessage(
        EventId = 819,
        Level = LogLevel.Warning,
        Message = "The token in the nodes' settings is valid as \"{Name}\", but is not in the backup. If it was revoked, revoke it again."
    )]
    private partial void LogOwnToken(string name);
}
