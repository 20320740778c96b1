using System.CommandLine;
using DistDb.Node.Backups;
using DistDb.Node.Backups.Archive;
using DistDb.Node.Backups.Encryption;
using DistDb.Node.Database.Files;
using DistDb.Node.Engine;
using DistDb.Node.Machine.Platform;

namespace DistDb.Tools.Backup;

/// <summary>Rolls a backup forward by replaying archived log entries.</summary>
/// <param name="archives">Directories with archived log segments.</param>
/// <param name="extensions">The SQLite extensions that the nodes had loaded.</param>
/// <param name="keys">The keys for an encrypted archive, or null.</param>
/// <param name="console">Shows the progress and the result.</param>
internal sealed class Replay(
    PointInTimeTarget target,
    IReadOnlyList<string> archives,
    SqliteExtensions extensions,
    BackupKeys? keys,
    InvocationConfiguration console
)
{
    /// <summary>The point to stop at.</summary>
    public PointInTimeTarget Target => target;

    /// <summary>Directories with archived log segments.</summary>
    public IReadOnlyList<string> Archives => archives;

    /// <summary>Creates a database file as of the target point and reports the result.</summary>
    /// <param name="backup">A backup of the database.</param>
    /// <param name="path">The file to create.</param>
    /// <param name="end">Where the log of the restored cluster ends, which shows at once whether its archive is complete; or null.</param>
    /// <param name="cancellation">Cancels the operation and deletes the file.</param>
    /// <returns>The file's path.</returns>
    /// <exception cref="ToolException">The replay failed. Nothing was restored.</exception>
    public async Task<string> RunAsync(string backup, string path, TimelineSelector selector, LogEnd? end, CancellationToken cancellation)
    {
        await RunAsync(
            BackupFile.Describe(backup),
            selector,
            end,
            (point, progress) => PointInTime.Rebuild(backup, archives, point, path, extensions, keys, progress, cancellation),
            cancellation
        );
        return path;
    }

    /// <summary>Rolls the backups in a directory forward to the target point, and reports the results.</summary>
    /// <exception cref="ToolException">The replay failed. Nothing was restored.</exception>
    public Task<PointInTimeReport> RollForwardAsync(
        ExtractedBackup backup,
        TimelineSelector selector,
        LogEnd? end,
        CancellationToken cancellation
    ) =>
        RunAsync(
            backup.Point,
            selector,
            end,
            (point, progress) => backup.RollForward(archives, point, extensions, keys, progress, cancellation),
            cancellation
        );

    private async Task<PointInTimeReport> RunAsync(
        BackupDescription? backup,
        TimelineSelector selector,
        LogEnd? end,
        Func<PointInTimeTarget, Action<long, long?>, PointInTimeReport> replay,
        CancellationToken cancellation
    )
    {
        PrivateFiles.RestrictNewFiles();
        PointInTimeReport report;
        try
        {
            report = await TransferProgress.ShowAsync(
                console.Error,
                "Replaying the log",
                progress =>
                    Task.Run(() => replay(selector.Follow(backup, target with { CurrentEnd = end }, cancellation), progress), cancellation),
                isBytes: false
            );
        }
        catch (Exception e) when (e is PointInTimeException or IOException or InvalidDataException or StorageFailedException)
        {
            throw new ToolException($"{e.Message.TrimEnd('.')}. Nothing was restored.");
        }

        var results = report.Results;
        foreach (var result in results)
        {
            console.Error.WriteLine(
                $"{result.Database}: as of {result.Point}; {result.EntryCount} "
                    + $"{(result.EntryCount == 1 ? "entry" : "entries")} applied since the backup at entry "
                    + $"{result.BackupIndex}."
            );
        }

        ToolConsole.Warn(console.Error, report.Warnings);

        if (target.IsLast && end is not null && results is [var first, ..] && first.DescribeMissingWrites(end) is { } missing)
        {
            console.Error.WriteLine($"Warning: {missing}");
        }

        if (end is not null && report.Point.TimelineId == end.TimelineId && report.Point.Index > end.Index)
        {
            console.Error.WriteLine(
                "Warning: The restored data includes log entries that the cluster did not have when the restore began. If the nodes "
                    + "were started from old copies of their data directories, these are writes of the original cluster."
            );
        }

        if (results.Any(result => result.IsOtherSqlite))
        {
            console.Error.WriteLine(
                "Some of these entries were originally executed by another version of SQLite. All recorded "
                    + "effects match, but check the restored data if exact equality is important."
            );
        }

        return report;
    }
}
