using System.CommandLine;
using DistDb.Data;
using DistDb.Tools.Client;

namespace DistDb.Tools.Migrate;

/// <summary><c>distdb migrate</c>: applies a directory of numbered SQL files to many databases.</summary>
internal static class MigrateTool
{
    /// <summary>Enough to rebuild a large table.</summary>
    private static readonly TimeSpan _fileTimeout = TimeSpan.FromHours(1);

    /// <summary>Long enough for an election, and for a restart of the master.</summary>
    private static readonly TimeSpan _retryTime = TimeSpan.FromSeconds(30);

    public static Command Create()
    {
        var folder = new Argument<string>("directory") { Description = "Directory with numbered SQL files, such as 0001_users.sql" };
        var pattern = MatchingDatabases.CreateOption("Migrate");
        pattern.Required = true;
        var check = new Option<bool>("--check")
        {
            Description = "Test the pending files without applying them, and list failures and tables that would lose rows",
        };
        var status = new Option<bool>("--status") { Description = "Group the databases by version, and show schemas that differ" };
        var baseline = new Option<long?>("--baseline")
        {
            Description =
                "Record the files up to this number as applied without running them, after you switch from another tool or squash files",
            HelpName = "number",
        };
        var keepGoing = new Option<bool>("--keep-going") { Description = "Continue with the other databases if one fails" };

        // Enough for many writes to share each sync of the log. A node writes to at most 64 databases at a time, also for applications.
        var parallel = IntegerOption.Create("--parallel", "Databases at the same time", "count", 32, 1, 256);
        var connection = new ConnectionOptions();
        var command = new Command(
            "migrate",
            """
            Apply numbered SQL files to many databases

            Each file runs as one transaction per database, and is recorded there.
            After a failure or an interruption, run the command again.

            Examples:
              distdb migrate migrations --databases 'shop_*' --check
              distdb migrate migrations --databases 'shop_*'
              distdb migrate migrations --databases 'shop_*' --status
            """
        )
        {
            folder,
            pattern,
            check,
            status,
            baseline,
            keepGoing,
            parallel,
        };
        command.Validators.Add(result =>
        {
            if (new[] { result.GetValue(check), result.GetValue(status), result.GetResult(baseline) is not null }.Count(isSet => isSet) > 1)
            {
                result.AddError("Use only one of --check, --status and --baseline.");
            }
        });
        connection.AddTo(command);
        command.SetTool(
            async (parsed, cancellation) =>
            {
                var (settings, console) = (connection.Read(parsed), parsed.InvocationConfiguration);
                var files = MigrationFolder.Read(parsed.GetValue(folder)!);
                if (parsed.GetValue(baseline) is { } last and not 0 && files.Files.All(file => file.Record.Number != last))
                {
                    // After a timestamp that lacks a digit, all files would run again.
                    throw new ToolException("--baseline must be the number of a file, or 0. Nothing was changed.", ExitCode.WrongUsage);
                }

                var mode =
                    parsed.GetValue(check) ? MigrationMode.Check
                    : parsed.GetValue(status) ? MigrationMode.Status
                    : parsed.GetValue(baseline) is not null ? MigrationMode.Baseline
                    : MigrationMode.Apply;
                using var cluster = await ClusterConnection.OpenAsync(settings, cancellation);
                var databases = new MatchingDatabases(cluster, parsed.GetValue(pattern)!, settings.TimeoutOr(_fileTimeout), _retryTime)
                {
                    Consistency = DistDbConsistency.Strong,
                };
                var run = new MigrationRun(databases, files, mode, console.Error)
                {
                    Parallelism = parsed.GetValue(parallel),
                    BaselineNumber = parsed.GetValue(baseline),
                    KeepsGoing = parsed.GetValue(keepGoing),
                };
                try
                {
                    await run.RunAsync(cancellation);
                }
                catch (OperationCanceledException) when (cancellation.IsCancellationRequested && mode == MigrationMode.Apply)
                {
                    throw new ToolException(
                        "Interrupted. Each file was applied completely or not at all. Run the command again to continue."
                    );
                }

                var report = new MigrationReport(run, files, mode);
                foreach (var line in settings.Json ? [report.ToJson()] : report.ToLines().Select(ToolConsole.Printable))
                {
                    console.Output.WriteLine(line);
                }

                return report.HasProblems ? ExitCode.Failure : ExitCode.Success;
            }
        );
        return command;
    }
}
