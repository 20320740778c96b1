using System.CommandLine;
using System.Globalization;
using DistDb.Node.Archive;
using DistDb.Node.Backups;
using DistDb.Node.Database;
using DistDb.Node.Encryption;
using DistDb.Node.Platform;
using DistDb.Tools.Client;

namespace DistDb.Tools.Backup;

/// <summary>Rolls a backup forward by replaying archived log entries.</summary>
/// <param name="target">The point to stop at.</param>
/// <param name="archives">Folders with archived log segments.</param>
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
    /// <summary>If the target is the end of the archive: where the cluster's log ends.</summary>
    private LogEnd? _endAfterLast;

    /// <summary>The point to stop at.</summary>
    public PointInTimeTarget Target { get; private set; } = target;

    /// <summary>Asks the cluster where its log ends, which shows at once whether its archive is complete.</summary>
    /// <exception cref="Data.DistDbException">No majority is available.</exception>
    public async Task ConfirmEndAsync(ConnectionSettings settings, CancellationToken cancellation)
    {
        if (Target.TimeMs is null && Target != PointInTimeTarget.Last)
        {
            return;
        }

        using var cluster = await ClusterConnection.OpenAsync(settings, cancellation);
        var nowMs = TimeProvider.System.GetUtcNow().ToUnixTimeMilliseconds();
        await using var connection = cluster.Connect("main", settings.Timeout);
        connection.Consistency = Data.DistDbConsistency.Strong;
        await connection.QueryAsync("SELECT 1", cancellation);
        var status = await cluster.SendAsync(node => cluster.Client.GetStatusAsync(node, cancellation), cancellation);
        LogEnd? end = status.ClusterId is { } id ? new(id, connection.Cluster.Index, nowMs) : null;
        (Target, _endAfterLast) = Target.TimeMs is null ? (Target, end) : (Target with { CurrentEnd = end }, null);
    }

    /// <summary>Creates a database file as of the target point and reports the result.</summary>
    /// <param name="backup">A backup of the database.</param>
    /// <param name="path">The file to create.</param>
    /// <param name="cancellation">Cancels the operation and deletes the file.</param>
    /// <returns>The file's path.</returns>
    /// <exception cref="ToolException">The replay failed. Nothing was restored.</exception>
    public async Task<string> RunAsync(string backup, string path, CancellationToken cancellation)
    {
        await RunAsync(
            progress => PointInTime.Rebuild(backup, archives, Target, path, extensions, keys, progress, cancellation),
            cancellation
        );
        return path;
    }

    /// <summary>Rolls the backups in a folder forward to the target point, and reports the results.</summary>
    /// <exception cref="ToolException">The replay failed. Nothing was restored.</exception>
    public Task<PointInTimeReport> RollForwardAsync(ExtractedBackup backup, CancellationToken cancellation) =>
        RunAsync(progress => backup.RollForward(archives, Target, extensions, keys, progress, cancellation), cancellation);

    private async Task<PointInTimeReport> RunAsync(Func<Action<long, long?>, PointInTimeReport> replay, CancellationToken cancellation)
    {
        PrivateFiles.RestrictNewFiles();
        PointInTimeReport report;
        try
        {
            report = await TransferProgress.ShowAsync(
                console.Error,
                "Replaying the log",
                progress => Task.Run(() => replay(progress), cancellation),
                isBytes: false
            );
        }
        catch (Exception e) when (e is PointInTimeException or IOException or InvalidDataException or StorageFailedException)
        {
            throw new ToolException($"{e.Message.TrimEnd('.')}. Nothing was restored.", ExitCode.Failure);
        }

        var results = report.Results;
        foreach (var result in results)
        {
            await console.Error.WriteLineAsync(
                string.Create(
                    CultureInfo.InvariantCulture,
                    $"{result.Database}: as of {result.Point}; {result.EntryCount} "
                        + $"{(result.EntryCount == 1 ? "entry" : "entries")} applied since the backup at entry "
                        + $"{result.BackupIndex}."
                )
            );
        }

        foreach (var warning in report.Warnings)
        {
            await console.Error.WriteLineAsync($"Warning: {warning}");
        }

        if (_endAfterLast is { } end && results is [var first, ..] && first.DescribeMissingWrites(end) is { } missing)
        {
            await console.Error.WriteLineAsync($"Warning: {missing}");
        }

        if (results.Any(result => result.IsOtherSqlite))
        {
            await console.Error.WriteLineAsync(
                "Some of these entries were originally executed by another version of SQLite. All recorded "
                    + "effects match, but check the restored data if exact equality is important."
            );
        }

        return report;
    }
}
