using DistDb.Node.Cluster;
using static DistDb.Tests.Scenarios.ScenarioCluster;

namespace DistDb.Tests.Scenarios.Cluster;

/// <summary>
/// A new cluster needs all of its nodes, because a missing one may belong to a cluster that exists already (docs/design/membership.md).
/// </summary>
public sealed class FormationTests
{
    private static readonly TimeSpan _long = TimeSpan.FromSeconds(10);

    private static ReplicationOptions Electing => Options with { Raft = new() };

    [Scenario]
    public async Task Two_nodes_with_new_disks_wait_for_the_third()
    {
        await using var cluster = await StartAsync(_ => Electing);
        await TenantCluster.StopAllAsync(cluster, _ => { });
        cluster.Wipe(1);
        cluster.Wipe(2);
        await cluster.StartAsync(1);
        await cluster.StartAsync(2);

        await Task.Delay(_long, cluster.Time);

        cluster.Running.Should().OnlyContain(node => node.Topology.ClusterId == Guid.Empty && !node.Readiness.IsReady);
        (await cluster.InsertAsync(1, "split"))
            .Should()
            .BeOfType<WriteResult.NotDone>()
            .Which.Failure.Detail.Should()
            .Contain("waiting for node 0");
        cluster.Messages.Should().ContainMatch("*Waiting for node 0 at http://node-0*");
    }

    [Scenario]
    public async Task A_cluster_of_one_grows_although_its_master_starts_last()
    {
        await using var cluster = await StartAsync(_ => Electing, size: 1);
        (await cluster.InsertAsync(0, "first")).Should().BeOfType<WriteResult.Done>();
        await cluster.StopAsync(0);
        cluster.AddMachine();
        cluster.AddMachine();
        await cluster.StartAsync(1);
        await cluster.StartAsync(2);
        await Task.Delay(_long, cluster.Time);

        await cluster.StartAsync(0);

        await cluster.UntilAsync(() => cluster.Running.All(node => node.Readiness.IsReady), "all are ready");
        (await cluster.TokensAsync(2, isStrong: true)).Should().Equal("first");
        await cluster.CheckAsync();
    }

    [Scenario]
    public async Task A_new_cluster_forms_when_its_last_node_starts()
    {
        await using var cluster = await FormAsync(_ => Electing);
        await TenantCluster.StopAllAsync(cluster, cluster.Wipe);
        await cluster.StartAsync(0);
        await Task.Delay(TimeSpan.FromSeconds(2), cluster.Time);
        await cluster.StartAsync(1);
        await Task.Delay(_long, cluster.Time);
        cluster.Running.Should().OnlyContain(node => !node.Readiness.IsReady);
        cluster.Messages.Should().ContainMatch("*Waiting for node 1 at http://node-1 and node 2 at*").And.ContainMatch("*for node 2 at*");

        await cluster.StartAsync(2);

        await cluster.UntilAsync(() => cluster.Running.All(node => node.Readiness.IsReady), "all are ready", TimeSpan.FromSeconds(3));
    }
}
