using System.CommandLine;
using System.Globalization;
using System.Text.RegularExpressions;
using DistDb.Data;
using DistDb.Data.Core;
using DistDb.Node.Engine.Statements;
using DistDb.Tools.Backup;

namespace DistDb.Tools.Shell;

/// <summary>A shell command.</summary>
/// <param name="Name">The name, including the dot.</param>
/// <param name="Arguments">The arguments for <c>.help</c>; optional ones in brackets.</param>
internal sealed record ShellCommand(
    string Name,
    string Arguments,
    string Description,
    int ArgumentsMin,
    int ArgumentsMax,
    Func<string[], CancellationToken, Task> RunAsync
);

/// <summary>The shell's dot commands. To add one, add a line to <see cref="All"/>.</summary>
internal sealed partial class ShellCommands
{
    /// <summary>Maximum nesting of <c>.read</c>; stops scripts that read themselves.</summary>
    private const int DepthMax = 20;

    /// <summary>Excludes objects that belong to SQLite, the cluster or a virtual table.</summary>
    private const string OwnObjects = $"""
        name NOT LIKE 'sqlite\_%' ESCAPE '\' AND substr(tbl_name, 1, 8) <> '_distdb_' COLLATE NOCASE
            AND tbl_name NOT IN ({StoredTables.Shadows})
        """;

    private static readonly string[] _modes = ["auto", "table", "json", "csv", "line", "list", "tabs", "column", "box"];

    private readonly ShellSession _session;
    private readonly Func<TextReader, string, CancellationToken, Task> _runScript;
    private int _depth;

    /// <param name="runScript">Runs a script; its name is used in messages.</param>
    public ShellCommands(ShellSession session, Func<TextReader, string, CancellationToken, Task> runScript)
    {
        _session = session;
        _runScript = runScript;
        All =
        [
            new(".tables", "[PATTERN]", "Tables, views and virtual tables whose name is LIKE the pattern", 0, 1, ShowTablesAsync),
            new(".schema", "[PATTERN]", "Their CREATE statements, with indexes and triggers", 0, 1, ShowSchemaAsync),
            new(".databases", "", "All databases", 0, 0, ShowDatabasesAsync),
            new(".use", "DB", "Switch to another database", 1, 1, UseAsync),
            new(".nodes", "", "The cluster's nodes; an asterisk marks the current node", 0, 0, ShowNodesAsync),
            new(".node", "ID", "Switch to another node", 1, 1, ChooseNodeAsync),
            new(".consistency", "local|leased|strong", "Consistency of reads", 0, 1, SetConsistencyAsync),
            new(".read", "FILE", "Run the SQL and commands in a file until the first error", 1, 1, ReadFileAsync),
            new(".dump", "[PATTERN...]", "Print the database as SQL, or the objects that are LIKE a pattern", 0, int.MaxValue, DumpAsync),
            new(".output", "[FILE]", "Print to a file from now on, or to the standard output again", 0, 1, (a, _) => Redirect(a, false)),
            new(".once", "FILE", "Print the next statement or command to a file", 1, 1, (a, _) => Redirect(a, true)),
            new(
                ".import",
                "[OPTIONS] FILE TABLE",
                "Import a CSV file into a table, with the options of distdb import",
                2,
                int.MaxValue,
                ImportAsync
            ),
            new(".backup", "FILE", "Save the database to a SQLite file", 1, 1, BackUpAsync),
            new(".timer", "on|off", "Show the execution time of each statement", 0, 1, SetTimerAsync),
            new(".mode", "[MODE]", "Output format: table, line, json, csv, list, tabs, or auto for table or line", 0, 1, SetModeAsync),
            new(".headers", "on|off", "Print the column names in the modes csv, list and tabs", 0, 1, SetHeadersAsync),
            new(".separator", "COLUMN [ROW]", "The separators of these modes; \\t is a tab", 1, 2, SetSeparatorsAsync),
            new(".help", "", "This list", 0, 0, HelpAsync),
            new(".quit", "", "Quit the shell (also exit, quit and Ctrl-D)", 0, 0, QuitAsync),
        ];
    }

    public IReadOnlyList<ShellCommand> All { get; }

    public bool HasQuit { get; private set; }

    /// <summary>Runs a line that is a command.</summary>
    /// <exception cref="ShellException">The command failed.</exception>
    /// <exception cref="NodeFailure">The command failed on the cluster.</exception>
    public async Task RunAsync(string line, CancellationToken cancellation)
    {
        var words = Words(ScriptReader.IsExit(line) ? ".quit" : line);
        var matching = All.Where(command => command.Name.StartsWith(words[0], StringComparison.OrdinalIgnoreCase)).ToArray();
        var command = matching.FirstOrDefault(one => one.Name.Length == words[0].Length)
            ?? (
                matching.Length == 1 ? matching[0]
                : words[0] is ".exit" ? All[^1]
                : throw new ShellException($"Unknown command {words[0]}; .help lists all commands.")
            );
        var arguments = words[1..];
        if (arguments.Length < command.ArgumentsMin || arguments.Length > command.ArgumentsMax)
        {
            throw new ShellException($"Usage: {command.Name} {command.Arguments}");
        }

        if (command.Name is not (".separator" or ".import") && Array.Find(arguments, word => word.StartsWith('-')) is { } option)
        {
            throw new ShellException($"{command.Name} has no options, so nothing was done. If {option} is a file, write ./{option}.");
        }

        try
        {
            await command.RunAsync(arguments, cancellation);
        }
        catch (Exception e) when (e is ToolException or Data.DistDbException)
        {
            // Some commands run a command-line tool. Its failure ends the command, not the shell.
            throw new ShellException(ApiAdvice.ForTools(e));
        }
    }

    /// <summary>Splits a line at white space outside of quotes. Users end lines with a semicolon out of habit, so only
    /// <c>.separator</c> keeps it.</summary>
    private static string[] Words(string line)
    {
        line = line.StartsWith(".se", StringComparison.OrdinalIgnoreCase) ? line : line.TrimEnd().TrimEnd(';');
        return [.. Word().Matches(line).Select(match => match.Groups["word"].Value)];
    }

    [GeneratedRegex("""'(?<word>[^']*)'?|"(?<word>[^"]*)"?|(?<word>\S+)""")]
    private static partial Regex Word();

    private async Task ShowTablesAsync(string[] arguments, CancellationToken cancellation)
    {
        const string Columns = "SELECT group_concat(name, ', ') FROM pragma_table_xinfo";
        var tables = await _session.QueryAsync(
            $"""
            SELECT name, type, CASE type WHEN 'table' THEN ({Columns}(list.name)) END
            FROM pragma_table_list AS list
            WHERE schema = 'main' AND name NOT IN ({StoredTables.Shadows}) AND name NOT LIKE 'sqlite\_%' ESCAPE '\'
                AND substr(name, 1, 8) <> '_distdb_' COLLATE NOCASE AND name LIKE ?
            ORDER BY name
            """,
            cancellation,
            Pattern(arguments)
        );

        // A view or a virtual table can be broken, so each needs its own query.
        foreach (var row in tables.Where(row => row[2].Kind == SqlValueKind.Null))
        {
            try
            {
                row[2] = (await _session.QueryAsync($"{Columns}(?) WHERE hidden <> 1", cancellation, row[0].Text))[0][0];
            }
            catch (ShellException e) when (e.InnerException is DistDbException { Code: ErrorCodes.SqlError })
            {
                row[2] = SqlValue.From($"Error: {e.Message}");
            }
        }

        _session.Show(["name", "kind", "columns"], tables);
    }

    private async Task ShowSchemaAsync(string[] arguments, CancellationToken cancellation)
    {
        var match = Pattern(arguments).AsSpan().ContainsAny("*?[") ? "GLOB" : "LIKE";
        var definitions = await _session.QueryAsync(
            $"SELECT sql FROM sqlite_master WHERE sql IS NOT NULL AND {OwnObjects} AND lower(tbl_name) {match} lower(?) ORDER BY "
                + "tbl_name, type <> 'table', type <> 'view', type, name",
            cancellation,
            Pattern(arguments)
        );
        foreach (var row in definitions)
        {
            _session.Output.WriteLine($"{StatementSplitter.CloseComment(row[0].Text)};");
        }
    }

    private async Task ShowDatabasesAsync(string[] arguments, CancellationToken cancellation)
    {
        var cluster = _session.Cluster;
        var answer = await _session.ReadAsync(
            node => cluster.Client.GetDatabasesAsync(node, "*", hasDetails: true, _session.Consistency, cancellation),
            cancellation
        );
        _session.Show(
            ["database", "bytes", "tables", "foreign_keys"],
            answer.Select(database =>
                new[]
                {
                    SqlValue.From(database.Name),
                    SqlValue.From(database.Bytes),
                    SqlValue.From(database.Tables.Count),
                    SqlValue.From(database.ForeignKeys ? "on" : "off"),
                }
            )
        );
    }

    private async Task UseAsync(string[] arguments, CancellationToken cancellation)
    {
        if (_session.IsInTransaction)
        {
            throw new ShellException("The database cannot be changed within a transaction; COMMIT or ROLLBACK first.");
        }

        var before = _session.Database;
        _session.Database = string.IsNullOrWhiteSpace(arguments[0])
            ? throw new ShellException($"The name of the database is empty; the shell still uses {before}.")
            : arguments[0];
        try
        {
            await _session.QueryAsync("SELECT 1", cancellation);
        }
        catch
        {
            _session.Database = before;
            throw;
        }

        _session.HasChangedSchema = true;
        _session.Note($"Using database {arguments[0]}.");
    }

    private async Task ShowNodesAsync(string[] arguments, CancellationToken cancellation)
    {
        var cluster = _session.Cluster;
        var answer = await _session.ReadAsync(node => cluster.Client.GetClusterAsync(node, cancellation), cancellation);
        await cluster.LearnAsync(cancellation);
        _session.Show(
            ["in_use", "id", "address", "role", "leader", "suffrage", "reachable"],
            answer.Nodes.Select(node =>
                new[]
                {
                    SqlValue.From(node.Id == answer.Node ? "*" : ""),
                    SqlValue.From(node.Id),
                    SqlValue.From(node.Address),
                    SqlValue.From(node.Role),
                    SqlValue.From(node.Id == answer.Leader ? "leader" : ""),
                    SqlValue.From(node.Suffrage),
                    SqlValue.From(node.Reachable ? "yes" : "NO"),
                }
            )
        );
    }

    private async Task ChooseNodeAsync(string[] arguments, CancellationToken cancellation)
    {
        var cluster = _session.Cluster;
        var answer = await _session.ReadAsync(node => cluster.Client.GetMembersAsync(node, cancellation), cancellation);
        var chosen = answer.Members.FirstOrDefault(member => member.Id.ToString(CultureInfo.InvariantCulture) == arguments[0])
            ?? throw new ShellException(
                $"There is no node {arguments[0]}; there are {string.Join(", ", answer.Members.Select(member => member.Id))}."
            );
        cluster.Use(await cluster.ReachAsync(chosen.Id, chosen.Address, cancellation));
        await cluster.LearnAsync(cancellation);
        _session.Note($"Using node {chosen.Id} at {chosen.Address}.");
    }

    private Task SetConsistencyAsync(string[] arguments, CancellationToken cancellation) =>
        Set(arguments, $"{_session.Consistency}".ToLowerInvariant(), ShellSession.ConsistencyNames, chosen =>
            _session.Consistency = Enum.Parse<DistDbConsistency>(chosen, ignoreCase: true)
        );

    private Task SetTimerAsync(string[] arguments, CancellationToken cancellation) =>
        Set(arguments, _session.HasTimer ? "on" : "off", ["on", "off"], chosen => _session.HasTimer = chosen == "on");

    private Task SetHeadersAsync(string[] arguments, CancellationToken cancellation) =>
        Set(arguments, _session.Output.HasHeaders ? "on" : "off", ["on", "off"], chosen => _session.Output.HasHeaders = chosen == "on");

    /// <summary>The modes column and box of sqlite3 are tables too.</summary>
    private Task SetModeAsync(string[] arguments, CancellationToken cancellation) =>
        _session.Output.Mode == OutputMode.Xlsx
            ? throw new ShellException("The mode cannot be changed with --xlsx.")
            : Set(arguments, $"{_session.Output.Mode}".ToLowerInvariant(), _modes, chosen =>
                _session.Output.Mode = Enum.TryParse<OutputMode>(chosen, ignoreCase: true, out var mode) ? mode : OutputMode.Table
            );

    private Task SetSeparatorsAsync(string[] arguments, CancellationToken cancellation)
    {
        var output = _session.Output;
        if (output.Mode == OutputMode.Auto)
        {
            // A script for sqlite3 relies on its default mode.
            output.Mode = OutputMode.List;
        }

        var separators = Array.ConvertAll(arguments, word => word.Replace(@"\t", "\t").Replace(@"\n", "\n").Replace(@"\r", "\r"));
        (output.ColumnSeparator, output.RowSeparator) = (separators[0], separators.ElementAtOrDefault(1) ?? output.RowSeparator);
        return Task.CompletedTask;
    }

    private Task Redirect(string[] arguments, bool isOnce)
    {
        switch (arguments)
        {
            case [] or ["stdout"]:
                _session.Output.Close();
                break;
            case ["" or "off" or "stderr" or ['|', ..]]:
                throw new ShellException($"Printing to \"{arguments[0]}\" is not supported. Nothing was done; use a file.");
            default:
                _session.Output.Open(arguments[0], isOnce);
                break;
        }

        return Task.CompletedTask;
    }

    private Task Set(string[] arguments, string current, string[] choices, Action<string> set)
    {
        if (arguments is [])
        {
            _session.Output.WriteLine(current);
            return Task.CompletedTask;
        }

        if (!choices.Contains(arguments[0], StringComparer.OrdinalIgnoreCase))
        {
            throw new ShellException($"\"{arguments[0]}\" is not one of {string.Join(", ", choices)}.");
        }

        set(arguments[0].ToLowerInvariant());
        return Task.CompletedTask;
    }

    private async Task ReadFileAsync(string[] arguments, CancellationToken cancellation)
    {
        if (_depth == DepthMax)
        {
            throw new ShellException($"Too many nested .read commands ({DepthMax}); check whether {arguments[0]} reads itself.");
        }

        _depth++;
        try
        {
            using var reader = await ScriptReader.OpenAsync(File.OpenRead(arguments[0]), cancellation);
            await _runScript(reader, arguments[0], cancellation);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or InvalidDataException)
        {
            throw new ShellException($"{arguments[0]} cannot be read: {e.Message}");
        }
        finally
        {
            _depth--;
        }
    }

    private Task DumpAsync(string[] arguments, CancellationToken cancellation) => new SqlDump(_session, arguments).RunAsync(cancellation);

    private async Task ImportAsync(string[] arguments, CancellationToken cancellation)
    {
        if (_session.IsInTransaction)
        {
            throw new ShellException("An import cannot run within a transaction; COMMIT or ROLLBACK first.");
        }

        var (path, table, options) = ParseImport(arguments);
        if (_session.IsQueryOnly && !options.IsPreview)
        {
            throw new ShellException("Nothing was imported, because PRAGMA query_only is on.");
        }

        if (!File.Exists(path))
        {
            throw new ShellException($"There is no file {path}.");
        }

        // Otherwise the node detects the separator.
        if (
            _session.Output is { Mode: OutputMode.Csv or OutputMode.Tabs or OutputMode.List, ColumnSeparator: not "," and var separator }
            && !arguments.Contains("--csv")
            && !options.Parameters.Exists(option => option.Name == "separator")
        )
        {
            options.Parameters.Add(("separator", separator));
        }

        var import = new CsvImport(_session.Settings with { Urls = _session.Cluster.Nodes }, _session.Database, table, options);
        var answer = await import.RunAsync(path, _session.Errors, cancellation);
        if (options.IsPreview)
        {
            _session.Output.WriteLine(CsvImport.Describe(answer));
            return;
        }

        _session.HasChangedSchema = true;
        _session.Note(CsvImport.Describe(answer));
    }

    private async Task BackUpAsync(string[] arguments, CancellationToken cancellation)
    {
        if (File.Exists(arguments[0]))
        {
            throw new ShellException($"The file {arguments[0]} already exists; choose another name.");
        }

        var download = new Download(arguments[0], mayOverwrite: false, isArchive: false);
        var (settings, database) = (_session.Settings, _session.Database);
        var done = await BackupTool.TakeAsync(settings, database, "strong", download, _session.Errors, allowsPlain: false, cancellation);
        _session.Note(done.Describe());
    }

    private Task HelpAsync(string[] arguments, CancellationToken cancellation)
    {
        var width = All.Max(command => command.Name.Length + command.Arguments.Length) + 1;
        foreach (var command in All)
        {
            _session.Output.WriteLine($"{$"{command.Name} {command.Arguments}".PadRight(width)}  {command.Description}");
        }

        _session.Output.WriteLine(
            "End SQL with a semicolon. Ctrl-C cancels a running statement or clears the input; Tab completes "
                + "names; Ctrl-R searches the history."
        );
        return Task.CompletedTask;
    }

    private Task QuitAsync(string[] arguments, CancellationToken cancellation)
    {
        HasQuit = true;
        return Task.CompletedTask;
    }

    private static string Pattern(string[] arguments) => arguments is [var pattern] ? pattern : "%";

    /// <summary>Parses the arguments of <c>.import</c>. sqlite3's <c>--csv</c> is accepted too.</summary>
    /// <exception cref="ShellException">They are not valid.</exception>
    private static (string Path, string Table, CsvImportOptions Options) ParseImport(string[] words)
    {
        var (group, file, table) = (new CsvOptionGroup(), new Argument<string>("FILE"), new Argument<string>("TABLE"));
        var command = new Command(".import") { file, table, new Option<bool>("--csv") };
        group.AddTo(command);

        // Advice quotes a value as in --separator=';'.
        var unquoted = words.Select(word => word.Split("='", 2) is [['-', ..] name, [.. var value, '\'']] ? $"{name}={value}" : word);
        var parsed = command.Parse([.. unquoted], new() { ResponseFileTokenReplacer = null });
        return (parsed.Errors is [var error, ..] ? error.Message : ToolRunner.FindMissingValue(parsed)) is { } problem
            ? throw new ShellException($"{problem} Usage: .import [OPTIONS] FILE TABLE")
            : (parsed.GetRequiredValue(file), parsed.GetRequiredValue(table), group.Read(parsed));
    }
}
