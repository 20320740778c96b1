using DistDb.Node.Api.Status;
using DistDb.Tests.Support;
using DistDb.Tools;

namespace DistDb.Tests.Integration.Tools;

public sealed class StatusTests
{
    [Fact]
    public async Task Status_succeeds_for_a_healthy_cluster()
    {
        await using var cluster = await FakeCluster.StartAsync(3);

        var result = await cluster.RunAsync("status");

        result.ExitCode.Should().Be(ExitCode.Success, result.Error);
        result.LastLine.Should().Be("Node 0 is the leader, node 0 is the master. All 3 nodes are up.");
        result.Output.Should().Contain($"│ {cluster.Nodes[1].Address} │");
    }

    [Theory]
    [InlineData(true, true, 0, true, "Node 0 is the leader, node 0 is the master. All 3 nodes are up.")]
    [InlineData(true, false, 0, false, "Node 0 is the leader, node 0 is the master. Node 2 is DOWN.")]
    [InlineData(true, true, null, false, "There is currently no leader; requests are waiting. All 3 nodes are up.")]
    [InlineData(
        false,
        false,
        0,
        false,
        "Only 1 of 3 voters can be reached from node 0. This is not a majority, so writes fail, and so can reads that are not local. "
            + "Node 1 is DOWN. Node 2 is DOWN."
    )]
    public void Status_summarizes_the_cluster_in_a_sentence(bool isOneUp, bool isTwoUp, int? leader, bool isGood, string text)
    {
        bool[] up = [true, isOneUp, isTwoUp];
        var summary = ClusterSummary.Of(
            new(0, 0, leader, [.. up.Select((isUp, id) => new ClusterMemberStatus(id, $"http://n{id}", "node", "voter", isUp, null, null))])
        );

        summary.Should().Match<ClusterSummary>(one => one.IsGood == isGood && one.Text == text);
    }
}
