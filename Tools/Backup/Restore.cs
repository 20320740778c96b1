using System.CommandLine;
using DistDb.Data;
using DistDb.Data.Core;
using DistDb.Node.Backups;
using DistDb.Node.Backups.Archive;
using DistDb.Node.Backups.Encryption;
using DistDb.Node.Commands;
using DistDb.Node.Database.Files;
using DistDb.Node.Database.Writes;
using DistDb.Tools.Client;

namespace DistDb.Tools.Backup;

/// <summary>
/// One run of <c>distdb restore</c>. All databases are checked and rolled forward before the first one is sent. If one of them fails, the
/// others are still restored.
/// </summary>
/// <param name="settings">How to reach the cluster.</param>
/// <param name="console">Shows the progress and the result.</param>
/// <param name="replay">Rolls the backup forward; null to restore it unchanged.</param>
/// <param name="replaces">Whether to overwrite existing databases.</param>
internal sealed class Restore(ConnectionSettings settings, InvocationConfiguration console, Replay? replay, BackupKeys? keys, bool replaces)
    : IDisposable
{
    private static readonly string _main = DatabaseName.Main.Value;

    private readonly TemporaryFolder _folder = new();
    private readonly Upload _upload = new(settings, console, replaces);
    private readonly List<string> _failed = [];
    private TokenSet? _tokens;
    private TimelineSelector _selector = null!;
    private LogEnd? _end;

    /// <summary>Whether each database gets back the tokens that were valid only for it.</summary>
    public bool WithTokens { get; init; }

    /// <summary>The short id of the timeline to restore; null for the cluster's own, or the only one.</summary>
    public string? Timeline { get; init; }

    /// <summary>Restores one database, or all.</summary>
    /// <param name="from">A file, a directory or bucket with backups, or <c>-</c> for standard input.</param>
    /// <param name="source">The database in a backup of all; null for the one with the target's name.</param>
    /// <param name="target">The database to create or replace; null for all, or for the source.</param>
    /// <exception cref="ToolException">The backup cannot be used, or some of its databases were not restored.</exception>
    /// <exception cref="NodeFailure">The cluster rejected a database, or the outcome is unknown.</exception>
    public async Task RunAsync(string from, string? source, string? target, CancellationToken cancellation)
    {
        var (backup, path) = await FetchAsync(from, cancellation);
        WarnAboutTimelines();
        try
        {
            path = EncryptedFile.Decrypt(path, _folder.NewPath(), keys, cancellation);
        }
        catch (Exception e) when (e is InvalidDataException or IOException or UnauthorizedAccessException)
        {
            throw Unusable(backup, e);
        }

        if (!DatabaseFile.HasSignature(path))
        {
            var names = await ExtractAsync(backup, path, source, target, cancellation);
            await SendAsync(names, target, cancellation);
            return;
        }

        if (target is null || source is not null || WithTokens)
        {
            throw new ToolException(
                target is null
                    ? "The target database is missing. Usage: distdb restore <database> --from FILE"
                    : $"{from} contains only one database; omit --source and --tokens.",
                ExitCode.WrongUsage
            );
        }

        // For standard input and downloads, there are no other files, so the master refuses a file in WAL mode.
        var file = path == from ? SqliteSource.Copy(path, _folder.NewPath()) : path;
        if (replay is not null)
        {
            file = await replay.RunAsync(file, _folder.NewPath(), _selector, _end, cancellation);
            WarnAboutTimelines();
        }
        else
        {
            RequireNamedTimeline(BackupFile.Describe(file));
        }

        await _upload.SendAsync(target, file, cancellation);
    }

    public void Dispose() => _folder.Dispose();

    private static ToolException Unusable(BackupSource backup, Exception error)
    {
        var advice = Path.GetExtension(backup.Location) is ".sql" or ".csv" ? " For SQL and CSV files, use 'distdb import'." : "";
        return new($"{backup.DescribeFailure(error.Message)} Nothing was restored.{advice}");
    }

    /// <summary>Sends the extracted databases.</summary>
    private async Task SendAsync(IReadOnlyList<string> names, string? target, CancellationToken cancellation)
    {
        var count = names.Count + _failed.Count;
        foreach (var name in names)
        {
            try
            {
                var path = _tokens is null ? DatabaseFile.PathIn(_folder.FullName, name) : await PackAsync(name, _tokens, cancellation);
                await _upload.SendAsync(target ?? name, path, cancellation, _tokens is null ? null : name);
            }
            catch (NodeFailure e) when (count > 1 && !e.IsRetryable && e.Code != ErrorCodes.Unauthorized)
            {
                await FailAsync(name, ApiAdvice.ForTools(e));
            }
        }

        if (_failed.Count > 0)
        {
            throw new ToolException(
                $"Restored {count - _failed.Count} of {count} databases. These databases are unchanged: {string.Join(", ", _failed)}. "
                    + "Fix the problems above, and then restore each of them by name."
            );
        }
    }

    /// <summary>Puts a database and its tokens into a tar archive, and returns its path.</summary>
    private async Task<string> PackAsync(string name, TokenSet tokens, CancellationToken cancellation)
    {
        TokenFile.Write(_folder.FullName, TokenSet.Empty.With(tokens.For(name)));
        var archive = await BackupWriter.OfAsync(
            [new(name, Index: 0, TimeMs: 0, TimelineId: null, ForeignKeys: true)],
            _folder.FullName,
            cancellation
        );
        await using var file = File.Create(Path.Combine(_folder.FullName, "upload"));
        await archive.WriteToAsync(file, cancellation);
        return file.Name;
    }

    private Task FailAsync(string database, string reason)
    {
        _failed.Add(database);
        return console.Error.WriteLineAsync($"The database \"{database}\" was not restored: {reason}");
    }

    /// <summary>Asks the cluster for its timeline, and where its log ends, if the restore depends on that.</summary>
    /// <exception cref="DistDbException">No majority is available.</exception>
    private async Task MeetClusterAsync(bool choosesBackup, CancellationToken cancellation)
    {
        Timeline? own = null;
        if (choosesBackup || replay is not null)
        {
            using var cluster = await ClusterConnection.OpenAsync(settings, cancellation);
            var nowMs = TimeProvider.System.GetUtcNow().ToUnixTimeMilliseconds();
            await using var connection = cluster.Connect(_main, settings.Timeout);
            await connection.QueryAsync("SELECT 1", cancellation);
            var status = await cluster.ReadAsync(node => cluster.Client.GetStatusAsync(node, cancellation), cancellation);
            own = status.Timeline?.ToTimeline();
            _end = own is null ? null : new(own.Id, Math.Max(connection.Cluster.Index, status.CommitIndex), nowMs);
        }

        _selector = new(Timeline, own, replay?.Archives ?? [], keys, _folder.FullName);
    }

    private void WarnAboutTimelines()
    {
        ToolConsole.Warn(console.Error, _selector.Warnings);
        _selector.Warnings.Clear();
    }

    private void RequireNamedTimeline(BackupDescription? backup)
    {
        try
        {
            _selector.RequireNamed(backup);
        }
        catch (PointInTimeException e)
        {
            throw new ToolException($"{e.Message} Nothing was restored.", ExitCode.WrongUsage);
        }
    }

    /// <summary>Finds the backup, and returns its local path.</summary>
    private async Task<(BackupSource Backup, string Path)> FetchAsync(string from, CancellationToken cancellation)
    {
        if (from == "-")
        {
            await MeetClusterAsync(choosesBackup: false, cancellation);
            return (new("The standard input"), await _folder.TakeAsync(Console.OpenStandardInput(), cancellation));
        }

        BackupSource? backup = null;
        try
        {
            await MeetClusterAsync(choosesBackup: await BackupSource.ListFolderAsync(from, cancellation) is [_, ..], cancellation);
            backup = await _selector.FindBackupAsync(from, replay?.Target ?? PointInTimeTarget.Last, cancellation);
            if (backup.Location != from)
            {
                console.Error.WriteLine($"Restoring {backup.Location}.");
            }

            var path = await TransferProgress.ShowAsync(console.Error, "Downloading", progress =>
                backup.FetchAsync(_folder.NewPath(), progress, cancellation)
            );
            return (backup, path);
        }
        catch (Exception e) when (e is IOException or PointInTimeException)
        {
            throw new ToolException(
                $"{backup?.DescribeFailure(e.Message) ?? e.Message.TrimEnd('.') + "."} Nothing was restored.",
                e is FileNotFoundException ? ExitCode.WrongUsage : ExitCode.Failure
            );
        }
    }

    /// <summary>Saves the requested databases of a backup of all in the temporary directory, and returns their names.</summary>
    private async Task<IReadOnlyList<string>> ExtractAsync(
        BackupSource backup,
        string path,
        string? source,
        string? target,
        CancellationToken cancellation
    )
    {
        var only = (source ?? target)?.ToLowerInvariant();
        var (names, listed) = await SelectAsync(backup, path, only, cancellation);

        // Not with --replace: the user may expect the backup to contain the target, and would lose it.
        if (names.Count == 0 && only is not null && source is null && listed.Count == 1 && !replaces)
        {
            console.Error.WriteLine($"Restoring {_main}, the only database in the backup, as {target}.");
            File.Delete(Path.Combine(_folder.FullName, TokenFile.Name));
            (names, _) = await SelectAsync(backup, path, _main, cancellation);
        }

        return names.Count > 0 || only is null
            ? names
            : throw new ToolException(
                $"{backup.Location} does not contain the database \"{only}\""
                    + (replay is null ? "" : $", nor was it created until {replay.Target}")
                    + $". It contains: {NameList.Abbreviate(listed)}. Nothing was restored; to rename one of them, add --source.",
                ExitCode.WrongUsage
            );
    }

    /// <summary>Saves one database or all, and rolls them forward. Returns those that can be sent, and all of the backup.</summary>
    private async Task<(List<string> Ready, IReadOnlyList<string> Listed)> SelectAsync(
        BackupSource backup,
        string path,
        string? only,
        CancellationToken cancellation
    )
    {
        try
        {
            var extracted = await ExtractedBackup.OfAsync(backup, path, _folder.FullName, only, WithTokens, keys, cancellation);

            // The next older list most likely shares a damaged object. If any list has a good one, the error names it.
            backup = extracted.DamagedObjects is [] ? backup : backup with { Older = null };
            extracted.RequireTokens();
            if (replay is null)
            {
                RequireNamedTimeline(extracted.Point);
            }

            var report = replay is null
                ? extracted.ReportUnchanged()
                : await replay.RollForwardAsync(extracted, _selector, _end, cancellation);
            WarnAboutTimelines();
            _tokens = WithTokens ? TokenFile.Read(_folder.FullName) ?? throw new InvalidDataException("It has no tokens.") : null;
            ToolConsole.Warn(console.Error, replay is null ? report.Warnings : []);
            foreach (var (database, reason) in report.Failures)
            {
                await FailAsync(database, reason);
            }

            var ready = replay is null
                ? extracted.Names.Where(name => name == (only ?? name)).Except(_failed)
                : report.Results.Select(result => result.Database);
            return ([.. ready], extracted.Names);
        }
        catch (Exception e) when (e is InvalidDataException or IOException or UnauthorizedAccessException)
        {
            throw Unusable(backup, e);
        }
    }
}
