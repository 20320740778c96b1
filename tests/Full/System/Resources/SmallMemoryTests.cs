using System.Collections.Concurrent;
using System.Runtime.Versioning;
using System.Text.Json;
using DistDb.Tests.Support;

namespace DistDb.Tests.System.Resources;

/// <summary>Nodes with default settings in a container of 256 MiB refuse what does not fit, and keep running.</summary>
[SupportedOSPlatform("linux")]
public sealed class SmallMemoryTests(ITestOutputHelper output) : IDisposable
{
    private const int ClientCount = 6;

    /// <summary>Just below the default of <c>--max-body</c> in such a container.</summary>
    private const int LargestBytes = 3_100_000;

    private readonly List<MemoryLimit> _limits = [];

    public void Dispose() => _limits.ForEach(limit => limit.Dispose());

    [Fact]
    public async Task Large_writes_are_refused_or_replicated()
    {
        await using var cluster = await StartAsync();

        (await InsertAsync(cluster.Nodes, 10_000_000, rounds: 2)).Should().OnlyContain(code => code == "too_large");
        var codes = await InsertAsync(cluster.Nodes, LargestBytes, rounds: 6);

        codes.Should().Contain("ok").And.BeSubsetOf(["ok", "overloaded"], "the nodes have logged:\n{0}", cluster.Logs);
        await RequireRowsAsync(cluster, codes.Count(code => code == "ok"));
    }

    [Fact]
    [Trait("Suite", "large")]
    public async Task A_follower_catches_up_with_many_large_writes()
    {
        await using var cluster = await StartAsync();
        var leader = await cluster.FindLeaderAsync();
        var follower = cluster.Nodes.First(node => node != leader);
        await follower.StopAsync();
        var body = BodyOf(LargestBytes);
        for (var i = 0; i < 60; i++)
        {
            (await leader.PostAsync(body)).IsOk.Should().BeTrue();
        }

        await cluster.RestartAsync(follower);

        await RequireRowsAsync(cluster, 60);
    }

    [Fact]
    [Trait("Suite", "large")]
    public async Task Large_computed_values_in_several_databases_fit_on_every_node()
    {
        await using var cluster = await StartAsync();

        var answers = await Task.WhenAll(Enumerable.Range(0, ClientCount).Select(WriteAsync));

        answers.Should().OnlyContain(answer => answer.IsOk);
        cluster.Nodes.Should().OnlyContain(node => node.IsRunning);
        cluster.Logs.Should().NotContain("OutOfMemory");

        async Task<Answer> WriteAsync(int client)
        {
            Task<Answer> SendAsync(ProcessNode node, string sql) =>
                node.PostAsync($$"""{"command":"exec","database":"d{{client}}","query":"{{sql}}"}""");

            (await cluster.Master.ExecAsync($"CREATE DATABASE d{client}")).IsOk.Should().BeTrue();
            var answer = await SendAsync(cluster.Master, "CREATE TABLE t (v)");
            for (var i = 0; i < 4 && answer.IsOk; i++)
            {
                answer = await SendAsync(cluster[client % cluster.Nodes.Count], "INSERT INTO t VALUES (randomblob(6000000))");
            }

            return answer;
        }
    }

    [Fact]
    public async Task A_larger_request_size_needs_no_other_option()
    {
        await using var cluster = await StartAsync(nodeCount: 0, "--max-body", "16777216");

        (await cluster.Master.ExecAsync("INSERT INTO t VALUES (?)", new string('x', 4_000_000))).IsOk.Should().BeTrue();
    }

    private static string BodyOf(int bytes) =>
        JsonSerializer.Serialize(
            new Dictionary<string, object>
            {
                ["command"] = "exec",
                ["query"] = "INSERT INTO t VALUES (?)",
                ["params"] = new[] { new string('x', bytes) },
            }
        );

    /// <summary>Returns the code of each response.</summary>
    private static async Task<IReadOnlyCollection<string>> InsertAsync(IReadOnlyList<ProcessNode> nodes, int bytes, int rounds)
    {
        var (body, codes) = (BodyOf(bytes), new ConcurrentQueue<string>());
        await Task.WhenAll(
            Enumerable
                .Range(0, ClientCount)
                .Select(async client =>
                {
                    for (var i = 0; i < rounds; i++)
                    {
                        codes.Enqueue((await nodes[client % nodes.Count].PostAsync(body)).Code ?? "ok");
                    }
                })
        );
        return codes;
    }

    private static async Task RequireRowsAsync(ProcessCluster cluster, int count)
    {
        foreach (var node in cluster.Nodes)
        {
            await Wait.ForAsync(async () => (await node.LocalQueryAsync("SELECT count(*) FROM t")).Text.Should().Contain($"[[{count}]]"));
        }

        cluster.Logs.Should().NotContain("OutOfMemory");
    }

    private async Task<ProcessCluster> StartAsync(int nodeCount = 2, params string[] options)
    {
        // A busy machine must cause neither an election nor a timeout.
        var cluster = ProcessCluster.Create(nodeCount, _ => ["--slow-elections", "--timeout", "60s", .. options]);
        try
        {
            foreach (var node in cluster.Nodes)
            {
                _limits.Add(new(256 << 20));
                node.Executable = _limits[^1].Wrap(node.Executable);
            }

            output.WriteLine(
                _limits[0].IsEnforced ? "Each node has a cgroup." : "Cannot create cgroups; only the managed heap is limited."
            );
            cluster.StartAll();
            await cluster.WaitUntilReadyAsync();
            (await cluster.Master.ExecAsync("CREATE TABLE t (v)")).IsOk.Should().BeTrue();
            return cluster;
        }
        catch
        {
            await cluster.DisposeAsync();
            throw;
        }
    }
}
