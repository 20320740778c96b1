using System.Collections.Concurrent;
using Dapper;
using DistDb.Data;
using DistDb.Node.Commands;
using DistDb.Tests.Support;

namespace DistDb.Tests.System.Cluster;

/// <summary>
/// Replaces the program of one node after the other under load: with a postponed upgrade, back to the old one, and with a complete upgrade.
/// <c>tests/run.sh upgrade</c> provides the previous version.
/// </summary>
[Trait("Suite", "upgrade")]
public sealed class RollingUpgradeTests(ITestOutputHelper output)
{
    private readonly ConcurrentQueue<string> _acknowledged = [];
    private volatile bool _isDone;

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task No_request_fails_during_an_upgrade_and_a_downgrade(bool isLeaderFirst)
    {
        var previous = Environment.GetEnvironmentVariable("PREVIOUS_DISTDB") ?? throw Prerequisites.Missing("tests/run.sh upgrade");

        // With a short log, restarted nodes also need snapshots from the other version.
        await using var cluster = ProcessCluster.Create(2, _ => isLeaderFirst ? ["--log-tail", "100"] : []);
        cluster.Nodes.ToList().ForEach(node => node.Executable = previous);
        cluster.StartAll();
        await cluster.WaitUntilReadyAsync();
        (await cluster.Master.ExecAsync("CREATE TABLE t (key, r DEFAULT (random()), at DEFAULT CURRENT_TIMESTAMP)"))
            .Status.Should()
            .Be(200);
        var clients = cluster.Nodes.Select(node => Task.Run(() => UseAsync(cluster, node))).ToList();
        try
        {
            await ReplaceAllAsync(DistDbProcess.Executable, "--postpone-upgrade");
            await WaitForProtocolAsync(cluster, ProtocolVersion.Oldest);
            (await cluster.Master.GetAsync("/cluster")).Text.Should().Contain("is not complete, because node 0 postpones the upgrade");
            await ReplaceAllAsync(previous);
            await ReplaceAllAsync(DistDbProcess.Executable);
            await WaitForProtocolAsync(cluster, ProtocolVersion.Current);
            await ContinueAsync();
        }
        finally
        {
            _isDone = true;
            await Task.WhenAll(clients);
        }

        var rows = (await cluster.Master.StrongQueryAsync("SELECT key FROM t")).Json.GetProperty("rows").EnumerateArray();
        rows.Select(r => r[0].GetString()).Order().Should().Equal(_acknowledged.Order());
        cluster.Nodes.SelectMany(n => n.QuarantineFiles).Should().BeEmpty("no replica had to be repaired");
        output.WriteLine($"{_acknowledged.Count} writes and as many strong reads succeeded.");
        await CheckRefusalsAsync(cluster, previous);

        async Task ReplaceAllAsync(string executable, params string[] options)
        {
            var leader = await cluster.FindLeaderAsync();
            foreach (var node in cluster.Nodes.OrderByDescending(n => (n == leader) == isLeaderFirst))
            {
                (await node.StopAsync()).Should().Be(0);
                node.Executable = executable;
                node.Start(options);
                await cluster.WaitUntilAsync($"node {node.Id} is ready", node.IsReadyAsync);
                await ContinueAsync();
            }
        }

        async Task ContinueAsync()
        {
            var count = _acknowledged.Count + 50;
            await cluster.WaitUntilAsync("writes continue", () => _acknowledged.Count >= count || clients.Any(c => c.IsFaulted));
            await CheckAsync(cluster);
        }
    }

    private static async Task WaitForProtocolAsync(ProcessCluster cluster, int version)
    {
        foreach (var node in cluster.Nodes)
        {
            await cluster.WaitUntilAsync($"node {node.Id} uses protocol {version}", async () =>
                (await node.StatusAsync())?.GetProperty("versions").GetProperty("protocol").GetInt32() == version
            );
        }
    }

    /// <summary>After the upgrade, the previous version can neither use a member's folder nor join, and its attempts do no harm.</summary>
    private static async Task CheckRefusalsAsync(ProcessCluster cluster, string previous)
    {
        var member = cluster[2];
        (await member.StopAsync()).Should().Be(0);
        member.Executable = previous;
        member.Start();
        (await member.WaitForExitAsync()).Should().NotBe(0);
        member.Log.Should().Contain("Nothing was changed; use the version that wrote it");
        member.Executable = DistDbProcess.Executable;
        await cluster.RestartAsync(member);
        await CheckAsync(cluster);

        var joiner = cluster.Add(3, "--join", cluster.Master.Address.ToString());
        joiner.Executable = previous;
        joiner.Start();
        await cluster.WaitUntilAsync("the joining node logs the reason", () =>
            joiner.Log.Contains("cannot be downgraded, but node 3 supports only", StringComparison.Ordinal)
        );
    }

    private static async Task CheckAsync(ProcessCluster cluster)
    {
        await cluster.WaitUntilAsync("the replicas are equal", async () =>
            (await cluster.Master.VerifyAsync(repair: false)).Text.Contains("\"outcome\":\"equal\"", StringComparison.Ordinal)
        );
        foreach (var node in cluster.Nodes)
        {
            (await node.GetAsync("/cluster")).Status.Should().Be(200, "nodes understand each other's reports");
        }
    }

    private async Task UseAsync(ProcessCluster cluster, ProcessNode preferred)
    {
        var servers = string.Join(',', cluster.Nodes.OrderBy(n => n != preferred).Select(n => n.Address));
        await using var connection = new DistDbConnection($"Servers={servers};Consistency=Leased");
        await connection.OpenAsync();
        for (var i = 0; !_isDone; i++)
        {
            var key = $"{preferred.Id}-{i}";
            var row = await connection.ExecuteScalarAsync<long>("INSERT INTO t (key) VALUES (@key) RETURNING rowid", new { key });
            _acknowledged.Enqueue(key);
            (await connection.ExecuteScalarAsync<string>("SELECT key FROM t WHERE rowid = @row", new { row })).Should().Be(key);
        }
    }
}
