using System.CommandLine;
using DistDb.Node.Archive;
using DistDb.Node.Backups;
using DistDb.Node.Database.Files;

namespace DistDb.Tools.Backup;

/// <summary>
/// <c>distdb restore</c>: restores a backup to all nodes, optionally rolled forward to a later point with an archive of the log.
/// </summary>
public static class RestoreTool
{
    public static Command Create()
    {
        var database = new Argument<string?>("database")
        {
            Description = "The target database [default: all databases of an archive]",
            Arity = ArgumentArity.ZeroOrOne,
        };
        var from = new Option<string>("--from")
        {
            Description =
                "A file of 'distdb backup', any SQLite file, a folder or bucket (s3://bucket/prefix) for the newest backup in it, or - for "
                + "standard input",
            HelpName = "file",
            Required = true,
        };
        var replace = new Option<bool>("--replace") { Description = "Overwrite the existing database" };
        var replays = new ReplayOptions();
        var connection = new ConnectionOptions();
        var command = new Command(
            "restore",
            """
            Restore a backup on all nodes

            With --at, the changes in the archived log are applied to the backup first.

            Examples:
              distdb restore main --from main.db --replace
              distdb restore --from s3://bucket/prefix --replace
              distdb restore noon --from main.db --archive /var/lib/distdb/archive --at 2026-01-31T11:59:59Z
            """
        )
        {
            database,
            from,
            replace,
        };
        replays.AddTo(command);
        connection.AddTo(command);
        command.SetTool(
            async (parsed, cancellation) =>
            {
                var replay = replays.Read(parsed);
                using var folder = new TemporaryFolder();
                var path = await FetchAsync(parsed.GetValue(from)!, replay, folder, parsed.InvocationConfiguration.Error, cancellation)
                    .ConfigureAwait(false);
                var upload = new Upload(connection.Read(parsed), parsed.InvocationConfiguration, parsed.GetValue(replace));
                var name = parsed.GetValue(database);
                if (DatabaseFile.HasSignature(path))
                {
                    var target = name
                        ?? throw new ToolException(
                            "The target database is missing. Usage: distdb restore <database> --from FILE",
                            ExitCode.WrongUsage
                        );
                    await SendAsync(target, path).ConfigureAwait(false);
                    return ExitCode.Success;
                }

                try
                {
                    var archive = await ArchiveReader.OpenAsync(path, cancellation).ConfigureAwait(false);
                    await using var _ = archive.ConfigureAwait(false);
                    if (name is not null && !archive.Databases.Contains(name))
                    {
                        throw new ToolException(
                            $"{path} does not contain the database \"{name}\". It contains: {string.Join(", ", archive.Databases)}.",
                            ExitCode.WrongUsage
                        );
                    }

                    while (await archive.NextAsync(cancellation).ConfigureAwait(false) is var (found, content))
                    {
                        if (name is null || found == name)
                        {
                            var file = await folder.TakeAsync(found, archive, content, cancellation).ConfigureAwait(false);
                            await SendAsync(found, file).ConfigureAwait(false);
                            File.Delete(file);
                        }
                    }
                }
                catch (Exception e) when (e is InvalidDataException or EndOfStreamException)
                {
                    throw new ToolException(
                        $"{path} is neither a SQLite file nor an archive of 'distdb backup': {e.Message}",
                        ExitCode.WrongUsage
                    );
                }

                return ExitCode.Success;

                async Task SendAsync(string target, string backup)
                {
                    if (replay is null)
                    {
                        await upload.SendAsync(target, backup, cancellation).ConfigureAwait(false);
                        return;
                    }

                    var made = await replay.RunAsync(backup, folder.NewPath(), cancellation).ConfigureAwait(false);
                    await upload.SendAsync(target, made, cancellation).ConfigureAwait(false);
                    File.Delete(made);
                }
            }
        );
        return command;
    }

    /// <summary>Returns the local path of the backup.</summary>
    /// <exception cref="ToolException">There is no backup, or it cannot be downloaded.</exception>
    private static async Task<string> FetchAsync(
        string from,
        Replay? replay,
        TemporaryFolder folder,
        TextWriter error,
        CancellationToken cancellation
    )
    {
        if (from == "-")
        {
            return await folder.TakeAsync(Console.OpenStandardInput(), cancellation).ConfigureAwait(false);
        }

        try
        {
            var backup = await BackupSource.FindAsync(from, replay?.Target ?? PointInTimeTarget.Last, cancellation).ConfigureAwait(false);
            if (backup != from)
            {
                await error.WriteLineAsync($"Restoring {backup}.").ConfigureAwait(false);
            }

            return await TransferProgress
                .ShowAsync(error, "Downloading", progress => BackupSource.FetchAsync(backup, folder.NewPath(), progress, cancellation))
                .ConfigureAwait(false);
        }
        catch (IOException e)
        {
            throw new ToolException(
                $"{e.Message.TrimEnd('.')}. Nothing was restored.",
                e is FileNotFoundException ? ExitCode.WrongUsage : ExitCode.Failure
            );
        }
    }
}
