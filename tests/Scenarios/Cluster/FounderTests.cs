using DistDb.Node.Backups.Recovery;
using DistDb.Node.Storage;
using DistDb.Node.Transport;
using DistDb.Tests.Simulator;
using static DistDb.Tests.Scenarios.TenantCluster;

namespace DistDb.Tests.Scenarios.Cluster;

/// <summary>
/// A cluster that began as <c>master 0</c> has grown to three voters, and node 0 starts with an empty folder (docs/design/membership.md).
/// </summary>
public sealed class FounderTests
{
    [Scenario]
    [Trait("Suite", "extended")]
    public async Task A_founder_that_has_lost_its_disk_returns_to_its_cluster()
    {
        await using var cluster = await GrowAndLoseFounderAsync();
        var id = cluster[1].Topology.ClusterId;

        // Peers try to connect again only about once a second.
        cluster.Network.CutOff(0);
        await cluster.StartFounderAsync();
        await Task.Delay(TimeSpan.FromSeconds(1.5), cluster.Time);
        cluster.Network.Heal();

        await RequireHealedAsync(cluster, "a", 1);
        cluster[0].Topology.ClusterId.Should().Be(id);
    }

    [Scenario]
    public async Task A_node_that_asks_to_join_while_the_founder_listens_does_not_keep_it_from_forming_the_cluster()
    {
        await using var cluster = await ScenarioCluster.FormAsync(_ => Options with { Raft = new() }, size: 1);
        await cluster.CrashAsync(0);
        cluster.Wipe(0);
        await cluster.StartFounderAsync();

        await cluster.JoinAsync(1);
        var join = new MembershipRequest(
            0,
            new JoinChange(new(1), cluster[1].Replica.Storage.Log.LogId, cluster[1].Topology.AddressOf(new(1)))
        );

        // So a request always comes before the founder's periodic work.
        using var repeater = cluster.Time.CreateTimer(
            _ => cluster.Network.Inject(new(1, 0, join)),
            null,
            TimeSpan.Zero,
            TimeSpan.FromMilliseconds(1)
        );

        await cluster.UntilAsync(() => cluster.Running.All(node => node.Readiness.IsReady), "both are ready", TimeSpan.FromSeconds(5));
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task A_founder_with_a_new_secret_does_not_wait()
    {
        await using var cluster = await GrowAndLoseFounderAsync();
        cluster.Network.CutOff(0);

        await cluster.StartFounderAsync(hasNewSecret: true);

        await cluster.UntilAsync(() => cluster[0].Readiness.IsReady, "it is ready", TimeSpan.FromSeconds(0.5));
    }

    [ScenarioTheory]
    [Trait("Suite", "extended")]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_founder_stops_when_its_older_cluster_finds_it_and_stays_down_until_an_operator_decides(bool restarts)
    {
        await using var cluster = await SplitAsync();
        if (restarts)
        {
            await cluster.CrashAsync(0);
            await cluster.StartFounderAsync();
        }

        cluster.Network.Heal();

        (await cluster.FailureAsync(0)).Should().Contain("member of an older cluster").And.Contain("--rebuild --join http://node-");
        await cluster.StopAsync(0);
        await cluster.Awaiting(c => c.StartFounderAsync()).Should().ThrowAsync<RaftStorageException>().WithMessage("*older cluster*");
        await WriteAsync(cluster, 1, "a");

        File.Delete(Path.Combine(cluster.FolderOf(0).Path, "split"));
        await cluster.StartFounderAsync();
        await Task.Delay(TimeSpan.FromSeconds(3), cluster.Time);
        await WriteAsync(cluster, 0, "newer");
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task A_founder_that_has_stopped_can_be_rebuilt()
    {
        await using var cluster = await SplitAsync();
        cluster.Network.Heal();
        await cluster.FailureAsync(0);
        await cluster.StopAsync(0);

        Quarantine.SetAside(cluster.FolderOf(0), cluster.Time.GetUtcNow());
        await cluster.JoinAsync(0);

        await RequireHealedAsync(cluster, "a", 1);
        cluster.QuarantineFiles(0).Should().Contain(path => Path.GetFileName(path) == "newer.db");
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task A_recovered_founder_ignores_the_older_cluster()
    {
        await using var cluster = await SplitAsync();
        await cluster.StopAsync(0);
        ClusterRecovery.Recover(cluster.FolderOf(0), $"{SimulatedCluster.AddressOf(0)}");
        cluster.Network.Heal();

        await cluster.StartFounderAsync();
        await Task.Delay(TimeSpan.FromSeconds(3), cluster.Time);

        await WriteAsync(cluster, 0, "newer");
        cluster.ThrowIfAnyNodeFailed();
    }

    private static async Task<ScenarioCluster> GrowAndLoseFounderAsync()
    {
        var cluster = await StartAsync(Options with { Raft = new() }, size: 1);
        await Task.WhenAll(cluster.JoinAsync(1), cluster.JoinAsync(2));
        await cluster.UntilAsync(() => cluster.Running.All(node => node.Topology.Membership.Voters.Count() == 3), "all vote");
        await WriteAsync(cluster, 0, "a");
        await cluster.SettleAsync();
        await cluster.CrashAsync(0);
        cluster.Wipe(0);
        return cluster;
    }

    /// <summary>Node 0 founds a second cluster during a partition, and creates the database <c>newer</c> in it.</summary>
    private static async Task<ScenarioCluster> SplitAsync()
    {
        var cluster = await GrowAndLoseFounderAsync();
        cluster.Network.CutOff(0);
        await cluster.StartFounderAsync();
        await cluster.UntilAsync(() => cluster[0].Readiness.IsReady, "node 0 has founded a cluster");
        await CreateAsync(cluster, "newer");
        return cluster;
    }
}
