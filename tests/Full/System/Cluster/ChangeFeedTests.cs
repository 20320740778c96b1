using DistDb.Tests.Support;

namespace DistDb.Tests.System.Cluster;

/// <summary>A change feed while nodes fail.</summary>
public sealed class ChangeFeedTests
{
    [Fact]
    public async Task A_feed_reports_while_its_node_reaches_no_majority()
    {
        await using var cluster = await ProcessCluster.StartAsync(nodeCount: 1);
        using var stream = await EventStream.OpenAsync(cluster[1].Address, "/changes", null);
        (await NextAsync()).Should().Be("start");

        cluster.Master.Kill();
        (await NextAsync()).Should().Be("disconnected");
        cluster.Master.Start();
        (await NextAsync()).Should().Be("connected");

        async Task<string?> NextAsync() => (await stream.NextAsync().WaitAsync(TimeSpan.FromMinutes(1)))?.Name;
    }
}
