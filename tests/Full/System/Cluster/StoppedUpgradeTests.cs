using DistDb.Node.Commands;
using DistDb.Tests.Support;

namespace DistDb.Tests.System.Cluster;

/// <summary>The upgrade from 0.3, whose nodes cannot work with later ones. <c>tests/run.sh upgrade</c> provides that version.</summary>
[Trait("Suite", "upgrade")]
public sealed class StoppedUpgradeTests
{
    [Fact]
    public async Task Nodes_of_both_protocols_reject_each_other_and_keep_their_data_for_the_upgrade()
    {
        var previous = Environment.GetEnvironmentVariable("PREVIOUS_DISTDB") ?? throw Prerequisites.Missing("tests/run.sh upgrade");
        await using var cluster = ProcessCluster.Create(2, _ => []);
        cluster.Nodes.ToList().ForEach(node => node.Executable = previous);
        cluster.StartAll();
        await cluster.WaitUntilReadyAsync();
        (await cluster.Master.ExecAsync("CREATE TABLE t AS SELECT 7 AS v")).Status.Should().Be(200);

        var early = cluster.Nodes[2];
        (await early.StopAsync()).Should().Be(0);
        early.Executable = DistDbProcess.Executable;
        early.Start();
        await cluster.WaitUntilAsync("both sides report the versions", () =>
            early.Log.Contains($"protocol version 16, this node version {ProtocolVersion.Current}", StringComparison.Ordinal)
            && cluster.Master.Log.Contains($"protocol version {ProtocolVersion.Oldest}, this node version 16", StringComparison.Ordinal)
        );

        foreach (var node in cluster.Nodes)
        {
            (await node.StopAsync()).Should().Be(0);
            node.Executable = DistDbProcess.Executable;
        }

        cluster.StartAll();
        await cluster.WaitUntilReadyAsync();
        (await early.ExecAsync("UPDATE t SET v = v + 1")).Status.Should().Be(200);
        (await cluster.Master.StrongQueryAsync("SELECT v FROM t")).Json.GetProperty("rows")[0][0].GetInt32().Should().Be(8);
    }
}
