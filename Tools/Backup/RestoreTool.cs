using System.CommandLine;
using DistDb.Tools.Client;
using DistDb.Tools.NodeCommands;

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
        var from = new Option<string>("--from")
        {
            Description =
                "A file of 'distdb backup', any SQLite file, a folder or bucket (s3://bucket/prefix) for the newest backup in it, or - for "
                + "standard input",
            HelpName = "file",
            Required = true,
        };
        var source = new Option<string?>("--source")
        {
            Description = "The database in a backup of all databases, to restore it under another name [default: the target database]",
            HelpName = "database",
        };
        var replace = new Option<bool>("--replace") { Description = "Overwrite the existing database" };
        var key = new BackupKeyOption("File with the keys for an encrypted backup or archive");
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
              distdb restore noon --from main.db --archive /var/backups/distdb/log --at 2026-01-31T11:59:59Z
              distdb restore old_shop --source shop --from all.tar
            """
        )
        {
            database,
            from,
            source,
            replace,
            key.Option,
            key.AllowUnencrypted,
        };
        replays.AddTo(command);
        connection.AddTo(command);
        command.SetTool(
            async (parsed, cancellation) =>
            {
                var keys = key.Read(parsed);
                var replay = replays.Read(parsed, keys);
                using var restore = new Restore(
                    connection.Read(parsed),
                    parsed.InvocationConfiguration,
                    replay,
                    keys,
                    parsed.GetValue(replace)
                );
                await restore.RunAsync(parsed.GetValue(from)!, parsed.GetValue(source), parsed.GetValue(database), cancellation);
                return ExitCode.Success;
            }
        );
        return command;
    }
}
