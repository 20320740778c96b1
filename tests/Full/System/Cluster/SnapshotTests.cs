using DistDb.Tests.Support;

namespace DistDb.Tests.System.Cluster;

/// <summary>Nodes that return after the log has been compacted, and crash while they catch up.</summary>
public sealed class SnapshotTests
{
    [Fact]
    public async Task Node_catches_up_from_a_snapshot_despite_repeated_crashes()
    {
        await using var cluster = await ProcessCluster.StartAsync(2, "--log-tail", "30");
        (await cluster.Master.ExecAsync("CREATE TABLE t(id INTEGER PRIMARY KEY, b BLOB)")).Status.Should().Be(200);
        var node = cluster.Nodes.First(n => n != cluster.Master);
        node.Kill();
        await cluster.WriteBeyondLogTailAsync(100, id => WriteAsync(cluster, id, 1));

        // Kill the node at a different moment each time: before, during and after the installation of the snapshot.
        var rounds = TestSize.Of<int[]>(small: [2, 4, 7], large: [1, 2, 3, 4, 5, 6, 7, 8]);
        foreach (var round in rounds)
        {
            node.Start();
            await WriteAsync(cluster, round * 100, 10);
            using var moment = new PeriodicTimer(TimeSpan.FromMilliseconds(60 * round));
            await moment.WaitForNextTickAsync();
            node.Kill();
            await WriteAsync(cluster, (round * 100) + 10, 40);
        }

        node.Start();
        await cluster.WaitUntilReadyAsync();
        await WriteAsync(cluster, 10_000, 10);
        await cluster.ConvergeAsync();
        (await FirstLogIndexAsync(node)).Should().BeGreaterThan(100);
        var answer = await node.QueryAsync("SELECT count(*) FROM t");
        answer.Json.GetProperty("rows")[0][0].GetInt32().Should().Be(100 + (rounds.Length * 50) + 10);
    }

    private static async Task WriteAsync(ProcessCluster cluster, int from, int count)
    {
        for (var id = from; id < from + count; id++)
        {
            // Several megabytes, so that a snapshot consists of several messages.
            (await cluster.Master.ExecOnceAsync($"w{id}", "INSERT INTO t VALUES (?, randomblob(20000))", id)).Status.Should().Be(200);
        }
    }

    private static async Task<long> FirstLogIndexAsync(ProcessNode node) =>
        (await node.StatusAsync() ?? throw new InvalidOperationException("The node gives no status."))
            .GetProperty("first_log_index")
            .GetInt64();
}
