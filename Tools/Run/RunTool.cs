using System.CommandLine;
using System.ComponentModel;
using System.Data.Common;
using System.Diagnostics;
using DistDb.Data;
using DistDb.Data.Core;
using DistDb.Node.Api.Admin;
using DistDb.Node.Commands;
using DistDb.Node.Machine.Platform;
using DistDb.Tools.Client;

namespace DistDb.Tools.Run;

/// <summary>
/// <c>distdb run</c>: starts a compiled .NET application, whose SQLite files then mean databases of a cluster (docs/design/dotnet.md).
/// </summary>
internal sealed class RunTool
{
    private static readonly TimeSpan _retryPause = TimeSpan.FromMilliseconds(500);

    private readonly ConnectionOptions _connection = new();

    private readonly Argument<string[]> _program = new("program")
    {
        Description = "The program and its arguments, after --",
        Arity = ArgumentArity.ZeroOrMore,
    };

    private readonly Option<string[]> _files = new("--file")
    {
        Description =
            "Path of a SQLite file; may be repeated. A plain name that is not in the current directory matches the first file of that "
            + "name that the program opens",
        HelpName = "file",
    };

    private readonly Option<string[]> _databases = new("--database")
    {
        Description = "Database for each --file, in the same order",
        HelpName = "name",
    };

    private readonly Option<string?> _keywords = new("--keywords")
    {
        Description = "Additional keywords for the connection string, such as \"Command Timeout=120\"",
        HelpName = "text",
    };

    private readonly Option<int> _grace = IntegerOption.Create(
        "--grace",
        "Stop the program if it has not loaded DistDb, or uses a local file instead of a --file, for this long; 0 never stops it",
        "seconds",
        byDefault: 60,
        min: 0
    );

    private readonly Option<string?> _extract = new("--extract")
    {
        Description = "Write the startup hook to this directory, print its path and exit, so that you can start programs without distdb",
        HelpName = "directory",
    };

    public static Command Create()
    {
        var tool = new RunTool();
        var command = new Command(
            "run",
            """
            Run a .NET application with its SQLite files in the cluster

            If the database is empty, an existing file is imported and replaced with a marker. Signals and the exit code are forwarded.

            Example:
              distdb run --file app.db --database app -- dotnet App.dll
            """
        )
        {
            tool._program,
            tool._files,
            tool._databases,
            tool._keywords,
            tool._grace,
            tool._extract,
        };
        command.TreatUnmatchedTokensAsErrors = false;
        tool._connection.AddWithoutFormatTo(command);
        command.SetTool(tool.RunAsync);
        return command;
    }

    private async Task<int> RunAsync(ParseResult parsed, CancellationToken cancellation)
    {
        var (console, words) = (parsed.InvocationConfiguration, parsed.GetValue(_program)!);
        try
        {
            switch (parsed.GetValue(_extract), words)
            {
                case ({ Length: > 0 } folder, []):
                    console.Output.WriteLine(HookFiles.Extract(folder, isPrivate: false));
                    return ExitCode.Success;
                case (null, [[not '-', ..] name, .. var arguments]):
                    var path = ChildProcesses.FindProgram(name, Environment.CurrentDirectory)
                        ?? throw WrongUsage($"\"{name}\" was not found, or is not executable.");
                    var routes = await CreateRoutesAsync(parsed, cancellation);
                    cancellation.ThrowIfCancellationRequested();
                    return await HookedProgram.RunAsync(new(path, arguments), routes, TimeSpan.FromSeconds(parsed.GetValue(_grace)));
                default:
                    throw WrongUsage("Specify either a program after --, or a directory with --extract.");
            }
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or Win32Exception)
        {
            throw new ToolException($"Nothing was started: {e.Message}");
        }
    }

    private static ToolException WrongUsage(string problem) =>
        new($"{problem} Nothing was started; see: distdb run --help", ExitCode.WrongUsage);

    private async Task<Dictionary<string, string>> CreateRoutesAsync(ParseResult parsed, CancellationToken cancellation)
    {
        var (files, databases) = (parsed.GetValue(_files)!, parsed.GetValue(_databases)!);

        // The program, or a child of it, may have another working directory.
        files = Array.ConvertAll(files, file => Path.GetFileName(file) == file && !File.Exists(file) ? file : Path.GetFullPath(file));
        int[] counts = [files.Except([""]).Count(), databases.Length, databases.Distinct(StringComparer.OrdinalIgnoreCase).Count()];
        if (files is [] || counts.Any(count => count != files.Length))
        {
            throw WrongUsage("Specify each SQLite file once with --file, and give each its own --database.");
        }

        if (Array.Find(databases, name => !DatabaseName.TryParse(name, out _)) is { } invalid)
        {
            throw WrongUsage($"\"{invalid}\" is not a valid database name: {DatabaseName.Rule}.");
        }

        var (settings, keywords) = (_connection.Read(parsed), ReadKeywords(parsed));
        var (nodes, clusterId) = await WaitForClusterAsync(settings, parsed.InvocationConfiguration.Error, cancellation);
        keywords.Servers = string.Join(',', nodes.Select(node => node.GetLeftPart(UriPartial.Authority)));
        (keywords.Token, keywords.Ca) = (settings.Token, _connection.ReadCaPath(parsed));
        return files.Zip(databases).ToDictionary(pair => pair.First, pair => RouteOf(pair.First, pair.Second));

        string RouteOf(string file, string database) =>
            new DbConnectionStringBuilder
            {
                ConnectionString = keywords.ConnectionString,
                [nameof(keywords.Database)] = database,
                [HookVariables.FileKeyword] = file,
                [HookVariables.ClusterKeyword] = clusterId.ToString(),
            }.ConnectionString;
    }

    private DistDbConnectionStringBuilder ReadKeywords(ParseResult parsed)
    {
        try
        {
            var keywords = new DistDbConnectionStringBuilder(parsed.GetValue(_keywords));
            return Array.Find(["Servers", "Database", "Token", "Ca"], keywords.ShouldSerialize) is { } own
                ? throw WrongUsage($"--keywords cannot contain {own}, because there is a separate option for it.")
                : keywords;
        }
        catch (ArgumentException e)
        {
            throw WrongUsage(e.Message);
        }
    }

    /// <summary>
    /// Finds all nodes, so that the program outlives the one in <c>--url</c>. It waits until the timeout, because an application often
    /// starts together with its cluster.
    /// </summary>
    private static async Task<(IReadOnlyList<Uri> Nodes, Guid ClusterId)> WaitForClusterAsync(
        ConnectionSettings settings,
        TextWriter error,
        CancellationToken cancellation
    )
    {
        var started = Stopwatch.GetTimestamp();
        for (var isFirst = true; ; isFirst = false)
        {
            try
            {
                using var cluster = await ClusterConnection.OpenAsync(settings, cancellation);
                var status = await cluster.ReadAsync(node => cluster.Client.GetStatusAsync(node, cancellation), cancellation);
                await cluster.LearnAsync(cancellation);
                if (status.ClusterId is not { } id || id == Guid.Empty)
                {
                    throw new NodeFailure(cluster.Current, ErrorCodes.NotReady, "The nodes have not formed a cluster yet.");
                }

                await WarnOfAdminAsync(cluster, error, cancellation);
                return (cluster.Nodes, id);
            }
            catch (NodeFailure e) when (e.IsRetryable && Stopwatch.GetElapsedTime(started) < settings.Timeout)
            {
                (isFirst ? error : TextWriter.Null).WriteLine($"distdb: Waiting for the cluster. {ApiAdvice.ForTools(e)}");
                await Task.Delay(_retryPause, cancellation);
            }
        }
    }

    /// <summary>The token often comes from a file <c>.env</c> that was meant for the operator's tools.</summary>
    private static async Task WarnOfAdminAsync(ClusterConnection cluster, TextWriter error, CancellationToken cancellation)
    {
        var access = await cluster.ReadAsync(node => cluster.Client.GetAsync<AccessAnswer>(node, "/access", cancellation), cancellation);
        if (access is { Token: { } name } && access.Role == TokenRoles.NameOf(TokenRole.Admin))
        {
            error.WriteLine(
                $"distdb: Warning: the program gets the token \"{name}\" with the role admin, so it can manage the whole cluster. This "
                    + "role is needed only at the first start, to create the database. For later starts, create a token with \"distdb "
                    + "token create NAME --role schema --database DATABASE\", and pass it in DISTDB_TOKEN."
            );
        }
    }
}
