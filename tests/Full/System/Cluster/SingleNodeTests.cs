using System.Text.RegularExpressions;
using DistDb.Tests.Support;
using DistDb.Tools;

namespace DistDb.Tests.System.Cluster;

/// <summary>A node as the image starts it: alone, on all addresses, and without secrets.</summary>
public sealed partial class SingleNodeTests
{
    [Fact]
    public async Task First_token_is_printed_once_and_required()
    {
        await using var cluster = await ProcessCluster.StartAsync(0, "--host", "0.0.0.0", "--allow-http", "--log-level", "critical");
        var node = cluster.Master;
        await cluster.WaitUntilAsync("the token is printed", () => Token().IsMatch(node.Log));
        var token = Token().Match(node.Log).Value;
        (await node.GetAsync("/status")).Code.Should().Be("unauthorized");
        (await node.PostAsync("/tokens/init", "")).IsOk.Should().BeFalse();

        node.Kill();
        await cluster.RestartAsync(node);

        (await node.GetAsync("/status")).Code.Should().Be("unauthorized");
        (await GetTokensAsync(node, token)).Json.GetProperty("tokens").GetArrayLength().Should().Be(1);
        (await node.StopAsync()).Should().Be(0);
        Token().Count(node.Log).Should().Be(1);
        node.Log.Should().Contain("can be intercepted on the network");
        node.Current().Should().NotContain("ignored");
    }

    [Fact]
    public async Task Token_from_the_environment_is_used_and_not_printed()
    {
        const string Given = "distdb_a-token-from-the-environment";
        await using var cluster = ProcessCluster.Create(
            0,
            _ => ["--host", "0.0.0.0", "--allow-http"],
            _ => new Dictionary<string, string> { ["DISTDB_TOKEN"] = Given }
        );
        await cluster.RestartAsync(cluster.Master);

        (await GetTokensAsync(cluster.Master, Given)).Status.Should().Be(200);
        (await cluster.Master.StopAsync()).Should().Be(0);
        cluster.Master.Log.Should().NotContain("distdb_");
    }

    [Fact]
    public async Task Import_uses_the_published_port()
    {
        await using var cluster = await ProcessCluster.StartAsync(0, "--advertise", "container.invalid:8080");
        var (url, file) = ($"{cluster.Master.Address}", Path.Combine(cluster.Folder, "copy.db"));
        (await FakeCluster.RunToolAsync("backup", "main", "--to", file, "--url", url)).ExitCode.Should().Be(ExitCode.Success);

        var result = await FakeCluster.RunToolAsync("import", "copy", file, "--url", url);

        result.ExitCode.Should().Be(ExitCode.Success, result.Error);
    }

    [Fact]
    public async Task Health_tool_checks_one_node()
    {
        await using var cluster = await ProcessCluster.StartAsync(1);
        string[] health = ["health", "--base-port", $"{cluster.BasePort}"];
        (await FakeCluster.RunToolAsync(health)).ExitCode.Should().Be(ExitCode.Success);

        cluster[0].Kill();

        (await FakeCluster.RunToolAsync(health)).ExitCode.Should().Be(ExitCode.Unreachable, "node 1 must not respond for it");
        await cluster.WaitUntilAsync("the other node has no leader", async () => !await cluster[1].IsReadyAsync());
        var result = await FakeCluster.RunToolAsync("health", "--url", $"{cluster[1].Address}");
        result.ExitCode.Should().Be(ExitCode.Failure);
        result.Output.Should().StartWith("not_ready: The leader is unknown");
    }

    private static Task<Answer> GetTokensAsync(ProcessNode node, string token) =>
        node.SendAsync(new(HttpMethod.Get, "/tokens") { Headers = { Authorization = new("Bearer", token) } });

    [GeneratedRegex(@"distdb_[\w-]{43}")]
    private static partial Regex Token();
}
