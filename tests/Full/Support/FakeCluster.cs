using DistDb.Tools;

namespace DistDb.Tests.Support;

/// <summary>The result of running a tool.</summary>
internal sealed record ToolResult(int ExitCode, string Output, string Error)
{
    /// <summary>The last line of the output, which contains the summary.</summary>
    public string LastLine => Output.TrimEnd().Split('\n')[^1];
}

/// <summary>Several fake nodes that know each other, for testing tools.</summary>
internal sealed class FakeCluster : IAsyncDisposable
{
    private FakeCluster(IReadOnlyList<FakeNode> nodes) => Nodes = nodes;

    public IReadOnlyList<FakeNode> Nodes { get; }

    public static async Task<FakeCluster> StartAsync(int count)
    {
        var nodes = await Task.WhenAll(Enumerable.Range(0, count).Select(FakeNode.StartAsync));
        foreach (var node in nodes)
        {
            node.Cluster = nodes;
        }

        return new(nodes);
    }

    public void ExecuteEverywhere(string sql)
    {
        foreach (var node in Nodes)
        {
            node.Execute(sql);
        }
    }

    /// <summary>Runs a tool with the last node as <c>--url</c>.</summary>
    public Task<ToolResult> RunAsync(params string[] arguments) => RunToolAsync([.. arguments, "--url", Nodes[^1].Address]);

    public static async Task<ToolResult> RunToolAsync(params string[] arguments)
    {
        using var output = new StringWriter();
        using var error = new StringWriter();
        var exitCode = await ToolRunner.InvokeAsync(DistDb.Program.CreateRoot(), arguments, new() { Output = output, Error = error });
        return new(exitCode, output.ToString(), error.ToString());
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var node in Nodes)
        {
            await node.DisposeAsync();
        }
    }
}
