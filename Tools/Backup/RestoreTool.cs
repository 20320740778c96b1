using System.CommandLine;
using DistDb.Tools.Client;

namespace DistDb.Tools.Backup;

/// <summary>
/// <c>distdb restore</c>: restores a backup to all nodes, optionally rolled forward to a later point with an archive of the log.
/// </summary>
internal static class RestoreTool
{
    public static Command Create()
    {
        var database = new Argument<string?>("database")
        {
            Description = "The target database [default: all databases of an archive]",
            Arity = ArgumentArity.ZeroOrOne,
        };
        var from = new Option<string?>("--from")
        {
            Description =
                "A file created by 'distdb backup', any SQLite file, a directory or bucket (s3://bucket/prefix) to use its newest "
                + "backup, or - for standard input [default with --at: the master's --backup-to and --archive]",
            HelpName = "file",
        };
        var source = new Option<string?>("--source")
        {
            Description =
                "The database to take from a backup of all databases, if you restore it under another name [default: the target database]",
            HelpName = "database",
        };
        var replace = new Option<bool>("--replace") { Description = "Overwrite the existing database" };
        var tokens = new Option<bool>("--tokens")
        {
            Description = "Also restore the tokens that were limited to this database, even if they were revoked later",
        };
        var timeline = new TimelineOption("The timeline to restore from, such as a staging cluster's [default: the cluster's own history]");
        var key = new BackupKeyOption("File with the keys for an encrypted backup or archive");
        var replays = new ReplayOptions();
        var connection = new ConnectionOptions();
        var command = new Command(
            "restore",
            """
            Restore a backup on all nodes

            With --at, the changes in the archived log are applied to the backup first.

            Examples:
              distdb restore shop --at 2026-01-31T11:59:59Z --replace --tokens
              distdb restore main --from main.db --replace
              distdb restore --from s3://bucket/prefix --replace
              distdb restore noon --from main.db --archive /var/backups/distdb/log --at 2026-01-31T11:59:59Z
              distdb restore old_shop --source shop --from all.tar
            """
        )
        {
            database,
            from,
            source,
            replace,
            tokens,
            timeline,
            key.Option,
            key.AllowUnencrypted,
        };
        replays.AddTo(command);
        connection.AddTo(command);
        command.SetTool(
            async (parsed, cancellation) =>
            {
                if (parsed.GetValue(from) is null)
                {
                    // Without --at, a forgotten --from would replace a database with its last backup.
                    var (name, at) = (parsed.GetValue(database), replays.ReadPoint(parsed));
                    if (name is null || at is null)
                    {
                        throw new ToolException(
                            "Specify a backup with --from, or a database and a point in time with --at.",
                            ExitCode.WrongUsage
                        );
                    }

                    await new Upload(connection.Read(parsed), parsed.InvocationConfiguration, parsed.GetValue(replace)).SendAsync(
                        new(
                            name,
                            parsed.GetValue(source),
                            Backup: null,
                            at,
                            Tokens: parsed.GetValue(tokens),
                            Timeline: timeline.Read(parsed)
                        ),
                        cancellation
                    );
                    return ExitCode.Success;
                }

                var keys = key.Read(parsed);
                var replay = replays.Read(parsed, keys);
                using var restore = new Restore(
                    connection.Read(parsed),
                    parsed.InvocationConfiguration,
                    replay,
                    keys,
                    parsed.GetValue(replace)
                )
                {
                    WithTokens = parsed.GetValue(tokens),
                    Timeline = timeline.Read(parsed),
                };
                await restore.RunAsync(parsed.GetValue(from)!, parsed.GetValue(source), parsed.GetValue(database), cancellation);
                return ExitCode.Success;
            }
        );
        return command;
    }
}
