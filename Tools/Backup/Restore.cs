using System.CommandLine;
using DistDb.Data;
using DistDb.Data.Core;
using DistDb.Node.Archive;
using DistDb.Node.Backups;
using DistDb.Node.Commands;
using DistDb.Node.Database.Files;
using DistDb.Node.Encryption;
using DistDb.Tools.Client;

namespace DistDb.Tools.Backup;

/// <summary>
/// One run of <c>distdb restore</c>. All databases are checked and rolled forward before the first one is sent. If one of them fails, the
/// others are still restored.
/// </summary>
/// <param name="settings">How to reach the cluster.</param>
/// <param name="console">Shows the progress and the result.</param>
/// <param name="replay">Rolls the backup forward; null to restore it unchanged.</param>
/// <param name="keys">The keys for an encrypted backup, or null.</param>
/// <param name="replaces">Whether to overwrite existing databases.</param>
internal sealed class Restore(ConnectionSettings settings, InvocationConfiguration console, Replay? replay, BackupKeys? keys, bool replaces)
    : IDisposable
{
    private static readonly string _main = DatabaseName.Main.Value;

    private readonly TemporaryFolder _folder = new();
    private readonly Upload _upload = new(settings, console, replaces);
    private readonly List<string> _failed = [];

    /// <summary>Restores one database, or all.</summary>
    /// <param name="from">A file, a folder or bucket with backups, or <c>-</c> for standard input.</param>
    /// <param name="source">The database in a backup of all; null for the one with the target's name.</param>
    /// <param name="target">The database to create or replace; null for all, or for the source.</param>
    /// <exception cref="ToolException">The backup cannot be used, or some of its databases were not restored.</exception>
    /// <exception cref="NodeFailure">The cluster rejected a database, or the outcome is unknown.</exception>
    public async Task RunAsync(string from, string? source, string? target, CancellationToken cancellation)
    {
        var (backup, path) = await FetchAsync(from, cancellation);
        try
        {
            path = EncryptedFile.Decrypt(path, _folder.NewPath(), keys, cancellation);
        }
        catch (Exception e) when (e is InvalidDataException or IOException or UnauthorizedAccessException)
        {
            throw Unusable(backup, e);
        }

        if (replay is not null)
        {
            await replay.ConfirmEndAsync(settings, cancellation);
        }

        if (!DatabaseFile.HasSignature(path))
        {
            var names = await ExtractAsync(backup, path, source, target, cancellation);
            await SendAsync(names, target, cancellation);
            return;
        }

        if (target is null || source is not null)
        {
            throw new ToolException(
                target is null
                    ? "The target database is missing. Usage: distdb restore <database> --from FILE"
                    : $"{from} has only one database; omit --source.",
                ExitCode.WrongUsage
            );
        }

        // For standard input and downloads, there are no other files, so the master's warning about WAL mode applies.
        var file = path == from ? SqliteSource.Copy(path, _folder.NewPath()) : path;
        if (replay is not null)
        {
            file = await replay.RunAsync(file, _folder.NewPath(), cancellation);
        }

        await _upload.SendAsync(target, file, cancellation);
    }

    public void Dispose() => _folder.Dispose();

    private static ToolException Unusable(BackupSource backup, Exception error) =>
        new($"{backup.DescribeFailure(error.Message)} Nothing was restored.", ExitCode.Failure);

    /// <summary>Sends the extracted databases.</summary>
    private async Task SendAsync(IReadOnlyList<string> names, string? target, CancellationToken cancellation)
    {
        var count = names.Count + _failed.Count;
        foreach (var name in names)
        {
            try
            {
                await _upload.SendAsync(target ?? name, DatabaseFile.PathIn(_folder.FullName, name), cancellation);
            }
            catch (NodeFailure e) when (count > 1 && !e.IsRetryable && e.Code != ErrorCodes.Unauthorized)
            {
                await FailAsync(name, e.Message);
            }
        }

        if (_failed.Count > 0)
        {
            throw new ToolException(
                $"Restored {count - _failed.Count} of {count} databases. These are unchanged: {string.Join(", ", _failed)}. "
                    + "Solve the problems above, and restore each by its name.",
                ExitCode.Failure
            );
        }
    }

    private Task FailAsync(string database, string reason)
    {
        _failed.Add(database);
        return console.Error.WriteLineAsync($"The database \"{database}\" was not restored: {reason}");
    }

    /// <summary>Finds the backup, and returns its local path.</summary>
    private async Task<(BackupSource Backup, string Path)> FetchAsync(string from, CancellationToken cancellation)
    {
        if (from == "-")
        {
            return (new("The standard input"), await _folder.TakeAsync(Console.OpenStandardInput(), cancellation));
        }

        BackupSource? backup = null;
        try
        {
            var point = replay?.Target ?? PointInTimeTarget.Last;
            backup = await BackupSource.FindAsync(from, point, _folder.FullName, cancellation);
            if (backup.Location != from)
            {
                await console.Error.WriteLineAsync($"Restoring {backup.Location}.");
            }

            var path = await TransferProgress.ShowAsync(console.Error, "Downloading", progress =>
                backup.FetchAsync(_folder.NewPath(), progress, cancellation)
            );
            return (backup, path);
        }
        catch (IOException e)
        {
            throw new ToolException(
                $"{backup?.DescribeFailure(e.Message) ?? e.Message.TrimEnd('.') + "."} Nothing was restored.",
                e is FileNotFoundException ? ExitCode.WrongUsage : ExitCode.Failure
            );
        }
    }

    /// <summary>Saves the requested databases of a backup of all in the temporary folder, and returns their names.</summary>
    private async Task<IReadOnlyList<string>> ExtractAsync(
        BackupSource backup,
        string path,
        string? source,
        string? target,
        CancellationToken cancellation
    )
    {
        var only = (source ?? target)?.ToLowerInvariant();
        IReadOnlyList<string> listed;
        try
        {
            // A database that was created after the backup is rolled forward from the entry of main.
            listed = await BackupReader.ExtractAsync(
                path,
                _folder.FullName,
                name => only is null || name == only || name == _main,
                cancellation
            );
        }
        catch (Exception e) when (e is InvalidDataException or IOException)
        {
            throw Unusable(backup, e);
        }

        var names = await SelectAsync(only);

        // Not with --replace: the user may expect the backup to contain the target, and would lose it.
        if (names.Count == 0 && only is not null && source is null && listed.Count == 1 && !replaces)
        {
            await console.Error.WriteLineAsync($"Restoring {_main}, the only database in the backup, as {target}.");
            names = await SelectAsync(_main);
        }

        return names.Count > 0 || only is null
            ? names
            : throw new ToolException(
                $"{backup.Location} does not contain the database \"{only}\""
                    + (replay is null ? "" : $", nor was it created until {replay.Target}")
                    + $". It contains: {string.Join(", ", listed)}. Nothing was restored; to rename one of them, add --source.",
                ExitCode.WrongUsage
            );

        async Task<List<string>> SelectAsync(string? name)
        {
            if (replay is null)
            {
                return [.. listed.Where(n => name is null || n == name)];
            }

            var report = await replay.RollForwardAsync(_folder.FullName, name, cancellation);
            foreach (var (database, reason) in report.Failures)
            {
                await FailAsync(database, reason);
            }

            return [.. report.Results.Select(result => result.Database)];
        }
    }
}
