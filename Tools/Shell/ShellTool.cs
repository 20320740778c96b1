using System.CommandLine;
using DistDb.Data;
using DistDb.Tools.Client;

namespace DistDb.Tools.Shell;

/// <summary><c>distdb shell</c>: runs SQL from a prompt, a pipe or the option <c>-c</c>.</summary>
internal static class ShellTool
{
    public static Command Create()
    {
        var database = new Option<string>("--database", "-d")
        {
            Description = "The database to use",
            HelpName = "name",
            DefaultValueFactory = _ => "main",
        };
        var name = new Argument<string?>("database") { Description = "The same as --database", Arity = ArgumentArity.ZeroOrOne };

        // sqlite3 takes SQL as its second argument. Without this, the parser would refuse that form without any advice.
        var surplus = new Argument<string?>("sql") { Arity = ArgumentArity.ZeroOrOne, Hidden = true };
        var pattern = MatchingDatabases.CreateOption("Run the queries of -c in");
        var statements = new Option<string[]>("--command", "-c")
        {
            Description = "Run this SQL or shell command, such as .tables; may be repeated",
            HelpName = "sql",
        };
        var consistency = new Option<string>("--consistency")
        {
            Description = "Read consistency: leased and strong reads are up to date; local reads may be old, but need no majority",
            DefaultValueFactory = _ => "leased",
        };
        consistency.AcceptOnlyFromAmong(ShellSession.ConsistencyNames);
        var xlsx = new Option<bool>("--xlsx") { Description = "Print an Excel workbook. Unlike CSV, it is safe to open in a spreadsheet" };
        var connection = new ConnectionOptions();
        var command = new Command(
            "shell",
            """
            Run SQL interactively, from a pipe, or with -c

            Without a terminal, the shell stops at the first error, reports its line, and exits with 1.

            Examples:
              distdb shell
              distdb shell shop
              distdb shell --url http://10.0.0.1:8080,http://10.0.0.2:8080 --database shop
              distdb shell -c "SELECT count(*) FROM users"
              distdb shell --csv < report.sql > report.csv
              distdb shell --xlsx < report.sql > report.xlsx
              distdb shell -c .dump > main.sql
              distdb shell --databases 'shop_*' -c "SELECT count(*) FROM orders"
            """
        )
        {
            name,
            surplus,
            database,
            pattern,
            statements,
            consistency,
            xlsx,
        };
        command.Validators.Add(result =>
        {
            var (argument, hasOption) = (result.GetValue(name), result.GetResult(database) is { Implicit: false });
            if (argument is not null && (argument.StartsWith('.') || argument.Any(char.IsWhiteSpace)))
            {
                result.AddError($"'{argument}' is not a database name. Nothing was run; to run SQL or a command such as .tables, use -c.");
            }
            else if (result.GetValue(surplus) is { } sql)
            {
                result.AddError($"'{sql}' cannot follow the database. Nothing was run; to run SQL or a command such as .tables, use -c.");
            }
            else if (argument is not null && hasOption)
            {
                result.AddError($"'{argument}' and --database both name a database; use only one of them. To run SQL, use -c.");
            }
            else if (result.GetResult(pattern) is not null && (result.GetResult(statements) is null || hasOption || argument is not null))
            {
                result.AddError("Use --databases with -c, and without --database.");
            }
        });
        connection.AddTo(command, hasTable: true);
        command.SetTool(
            async (parsed, cancellation) =>
            {
                var settings = connection.Read(parsed);
                var configuration = parsed.InvocationConfiguration;
                var scripts = parsed.GetValue(statements) ?? [];
                var isInteractive =
                    scripts.Length == 0 && !Console.IsInputRedirected && !Console.IsOutputRedirected && configuration.Output == Console.Out;

                // A buffer speeds up files and pipes. It would hide a terminal, whose width decides how results are printed.
                var writer =
                    configuration.Output == Console.Out && Console.IsOutputRedirected
                        ? new StreamWriter(Console.OpenStandardOutput(), bufferSize: 65_536)
                        : configuration.Output;
                if (parsed.GetValue(xlsx) && (settings.Json || settings.Csv || writer is not StreamWriter))
                {
                    throw new ToolException(
                        "Use only one of --json, --csv and --xlsx, and redirect a workbook to a file, as in \"--xlsx > result.xlsx\".",
                        ExitCode.WrongUsage
                    );
                }

                var mode =
                    settings.Json ? OutputMode.Json
                    : settings.Csv ? OutputMode.Csv
                    : parsed.GetValue(xlsx) ? OutputMode.Xlsx
                    : OutputMode.Auto;
                var output = new ShellOutput(writer) { Mode = mode, HasHeaders = settings.Csv };
                var level = Enum.Parse<DistDbConsistency>(parsed.GetValue(consistency)!, ignoreCase: true);
                using var cluster = await ClusterConnection.OpenAsync(settings, cancellation);
                if (parsed.GetValue(pattern) is { } names)
                {
                    var timeout = settings.TimeoutOr(ShellSession.StatementTimeout);
                    var databases = new MatchingDatabases(cluster, names, timeout, ShellSession.RetryTime) { Consistency = level };
                    return await new ManyDatabasesShell(databases, output, configuration.Error).RunAsync(scripts, cancellation);
                }

                await using var session = new ShellSession(cluster, settings, output, configuration.Error, isInteractive)
                {
                    Consistency = level,
                    Database = parsed.GetValue(name) ?? parsed.GetValue(database)!,
                };
                cluster.Moved = node =>
                    configuration.Error.WriteLine(
                        $"distdb: switched to {node.GetLeftPart(UriPartial.Authority)}, because the previous node is unavailable."
                    );
                var runner = new ShellRunner(session, configuration.Error);
                return await (isInteractive ? runner.PromptAsync(cancellation) : runner.RunScriptsAsync(scripts, cancellation));
            },
            ownsInterrupts: true
        );
        return command;
    }
}
