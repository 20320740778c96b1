using System.CommandLine;
using System.Globalization;
using DistDb.Node.Archive;
using DistDb.Node.Database;
using DistDb.Node.Storage;

namespace DistDb.Tools.Backup;

/// <summary>Rolls a backup forward by replaying archived log entries.</summary>
/// <param name="target">The point to stop at.</param>
/// <param name="archives">Folders with archived log segments.</param>
/// <param name="extensions">The SQLite extensions that the nodes had loaded.</param>
/// <param name="console">Shows the progress and the result.</param>
internal sealed class Replay(
    PointInTimeTarget target,
    IReadOnlyList<string> archives,
    SqliteExtensions extensions,
    InvocationConfiguration console
)
{
    /// <summary>The point to stop at.</summary>
    public PointInTimeTarget Target => target;

    /// <summary>Creates a database file as of the target point and reports the result.</summary>
    /// <param name="backup">A backup of the database.</param>
    /// <param name="path">The file to create.</param>
    /// <param name="cancellation">Cancels the operation and deletes the file.</param>
    /// <returns>The file's path.</returns>
    /// <exception cref="ToolException">The replay failed. Nothing was restored.</exception>
    public async Task<string> RunAsync(string backup, string path, CancellationToken cancellation)
    {
        PrivateFiles.RestrictNewFiles();
        try
        {
            var result = await TransferProgress
                .ShowAsync(
                    console.Error,
                    "Replaying the log",
                    progress =>
                        Task.Run(
                            () => PointInTime.Rebuild(backup, archives, target, path, extensions, new Teller(progress), cancellation),
                            cancellation
                        ),
                    isBytes: false
                )
                .ConfigureAwait(false);
            await console
                .Error.WriteLineAsync(
                    string.Create(
                        CultureInfo.InvariantCulture,
                        $"{result.Database}: as of {result.Point}; {result.EntryCount} "
                            + $"{(result.EntryCount == 1 ? "entry" : "entries")} applied since the backup at entry "
                            + $"{result.BackupIndex}."
                    )
                )
                .ConfigureAwait(false);
            if (result.IsOtherSqlite)
            {
                await console
                    .Error.WriteLineAsync(
                        "Some of these entries were originally executed by another version of SQLite. All recorded "
                            + "effects match, but check the restored data if exact equality is important."
                    )
                    .ConfigureAwait(false);
            }

            return path;
        }
        catch (PointInTimeException e)
        {
            throw new ToolException($"{e.Message} Nothing was restored.", ExitCode.Failure);
        }
    }

    /// <summary>Reports synchronously on the calling thread, unlike <see cref="Progress{T}"/>.</summary>
    private sealed class Teller(Action<long, long?> progress) : IProgress<PointInTimeProgress>
    {
        public void Report(PointInTimeProgress value) => progress(value.Index - value.From, value.To - value.From);
    }
}
