using System.CommandLine;
using System.Text.Json.Serialization.Metadata;
using DistDb.Tools.Client;

namespace DistDb.Tools.Admin;

/// <summary>A run of a command that connects to the cluster, sends requests, and prints a response.</summary>
internal sealed record AdminTool(ParseResult Parsed, ConnectionSettings Settings, ClusterConnection Cluster, CancellationToken Cancellation)
{
    public TextWriter Output => Parsed.InvocationConfiguration.Output;

    /// <summary>Gives a command the <see cref="ConnectionOptions"/> and its action.</summary>
    /// <param name="hasTable">Whether the output is a single table, so that <c>--csv</c> is available.</param>
    /// <param name="findToken">Returns a token to use instead of the user's, or null.</param>
    public static Command Define(
        Command command,
        Func<AdminTool, Task<int>> run,
        bool hasTable = false,
        Func<ParseResult, string?>? findToken = null
    )
    {
        var connection = new ConnectionOptions();
        connection.AddTo(command, hasTable);
        command.SetTool(
            async (parsed, cancellation) =>
            {
                var settings = connection.Read(parsed);
                settings = settings with { Token = findToken?.Invoke(parsed) ?? settings.Token };
                using var cluster = await ClusterConnection.OpenAsync(settings, cancellation);
                return await run(new(parsed, settings, cluster, cancellation));
            }
        );
        return command;
    }

    /// <inheritdoc cref="ClusterConnection.RequestAsync"/>
    public Task<T> RequestAsync<T>(HttpMethod method, string path, object? body = null) =>
        Cluster.RequestAsync<T>(method, path, body, Cancellation);

    /// <summary>Prints a response for <c>--json</c>, and otherwise calls <paramref name="show"/>. Returns success.</summary>
    public int Print<T>(T answer, JsonTypeInfo<T> type, Action show)
    {
        if (Settings.Json)
        {
            Output.WriteLine(ToolJson.Write(answer, type));
        }
        else
        {
            show();
        }

        return ExitCode.Success;
    }

    public int Print<T>(T answer, JsonTypeInfo<T> type, string text) => Print(answer, type, () => Output.WriteLine(text));
}
