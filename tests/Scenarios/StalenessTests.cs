using DistDb.Node.Replication.Reads;
using DistDb.Tests.Simulator;
using static DistDb.Tests.Scenarios.TenantCluster;

namespace DistDb.Tests.Scenarios;

/// <summary>Reads with <c>max_staleness_ms</c>.</summary>
public sealed class StalenessTests
{
    [Scenario]
    public async Task A_leader_that_was_suspended_does_not_take_its_data_for_recent()
    {
        await using var cluster = await StartAsync();
        cluster.Machines[0].Clock.IsFrozen = true;
        cluster.Network.CutOff(0);
        await cluster.ElectAsync(1);
        await WriteAsync(cluster, 1, "a");
        await Task.Delay(TimeSpan.FromSeconds(2), cluster.Time);

        cluster.Machines[0].Clock.IsFrozen = false;
        var read = await cluster[0]
            .Reads.QueryAsync(
                "a",
                ScenarioCluster.Sql("SELECT n FROM t"),
                new(StalenessMax: TimeSpan.FromSeconds(1)),
                new(TimeSpan.FromSeconds(1)) { Caller = RandomCluster.Client },
                default
            );

        read.Should().BeOfType<QueryResult.NotDone>();
    }
}
