using DistDb.Node.Raft;

namespace DistDb.Tests.Scenarios.Lanes;

/// <summary>Node 2 has the whole log, but has not executed the last writes of a database.</summary>
public sealed class BacklogTests
{
    [Scenario]
    public async Task It_hands_over_if_it_wins_an_election()
    {
        await using var cluster = await StartBehindAsync();
        await cluster.ElectAsync(2);
        var started = cluster.Loop.Now;

        await TenantCluster.WriteAsync(cluster, 1, "a");

        (cluster.Loop.Now - started).Should().BeLessThan(TimeSpan.FromSeconds(2));
        cluster.Machines[2].Disk.Hangs = false;
    }

    [ScenarioTheory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task It_is_not_the_successor_of_a_leader(bool crashes)
    {
        await using var cluster = await StartBehindAsync();

        await (crashes ? cluster.CrashAsync(0) : cluster[0].DrainAsync());

        await cluster.UntilAsync(() => cluster[1].Topology.Leader?.Value is 1 or 2, "another node leads");
        cluster[1].Monitor.View.Role.Should().Be(Role.Leader);
        cluster.Machines[2].Disk.Hangs = false;
    }

    private static async Task<ScenarioCluster> StartBehindAsync()
    {
        var cluster = await TenantCluster.StartAsync();
        await cluster.SettleAsync();
        cluster.Machines[2].Disk.HangDatabases();

        // So large that a replica must write to its disk before the commit.
        await TenantCluster.DoAsync(cluster, 0, "a", "CREATE TABLE large AS SELECT zeroblob(12000000) AS b");
        await cluster.Loop.DelayAsync(TimeSpan.FromSeconds(1.5));
        cluster.Running.Select(node => node.Replica.Cluster.Preference.IsBehind).Should().Equal(false, false, true);
        return cluster;
    }
}
