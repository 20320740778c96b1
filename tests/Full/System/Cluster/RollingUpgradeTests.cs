using System.Collections.Concurrent;
using Dapper;
using DistDb.Data;
using DistDb.Tests.Support;

namespace DistDb.Tests.System.Cluster;

/// <summary>
/// Replaces the program of one node after the other under load, and then returns to the old one. <c>tests/run.sh upgrade</c> provides the
/// previous version.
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
            foreach (var isDowngrade in (bool[])[false, true])
            {
                var leader = await cluster.FindLeaderAsync();
                foreach (var node in cluster.Nodes.OrderByDescending(n => (n == leader) == isLeaderFirst))
                {
                    (await node.StopAsync()).Should().Be(0);
                    node.Executable = isDowngrade ? previous : DistDbProcess.Executable;
                    await cluster.RestartAsync(node);
                    var count = _acknowledged.Count + 50;
                    await cluster.WaitUntilAsync("writes continue", () => _acknowledged.Count >= count || clients.Any(c => c.IsFaulted));
                    await CheckAsync(cluster);
                }
            }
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
        await using var connection = new DistDbConnection($"Servers={servers};Consistency=Strong");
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
