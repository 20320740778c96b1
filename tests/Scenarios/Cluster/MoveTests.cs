using DistDb.Node.Commands;

namespace DistDb.Tests.Scenarios.Cluster;

/// <summary>Which addresses nodes connect to when members move.</summary>
public sealed class MoveTests
{
    [ScenarioTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Configured_addresses_override_address_changes_made_during_downtime(bool losesDisk)
    {
        // With three nodes, one of them could not move while another is down.
        await using var cluster = await ScenarioCluster.StartAsync(size: 5);
        await cluster.CrashAsync(2);
        (await cluster[0].Members.MoveAsync(new(1), "http://first-move", Caller.Node, default)).Should().BeNull();
        (await cluster[0].Members.MoveAsync(new(1), "http://second-move", Caller.Node, default)).Should().BeNull();
        if (losesDisk)
        {
            cluster.Wipe(2);
        }

        await cluster.StartAsync(2, (1, "http://given"));
        await cluster.UntilAsync(() => cluster[2].Topology.AddressOf(new(1)) == "http://second-move", "node 2 knows what was recorded");
        await cluster.UntilAsync(
            () => cluster[2].Topology.Membership.Find(new(2)) is { IsVoter: true } && cluster[2].Monitor.View.IsMember,
            "node 2 is a voter"
        );
        await cluster.SettleAsync();
        cluster.Network.AddressDialled(2, 1).Should().Be("http://given");
        cluster.Network.AddressDialled(0, 1).Should().Be("http://second-move");

        (await cluster[0].Members.MoveAsync(new(1), "http://third-move", Caller.Node, default)).Should().BeNull();
        await cluster.UntilAsync(() => cluster.Network.AddressDialled(2, 1) == "http://third-move", "a move that is recorded now counts");
    }

    [Scenario]
    public async Task A_dead_node_is_not_removed_automatically_if_it_had_offline_writes()
    {
        var options = ScenarioCluster.Options;
        options = options with { Maintenance = options.Maintenance with { RemoveDeadAfter = TimeSpan.FromSeconds(20) } };
        await using var cluster = await ScenarioCluster.StartAsync(_ => options, size: 5);
        await cluster.UntilAsync(
            () =>
            {
                cluster[3].Monitor.Report("""{"outbox":{"waiting":1}}"""u8.ToArray());
                return cluster[0].Topology.ViewOf(new(3)).Report is { IsEmpty: false };
            },
            "the leader has a report with an outbox"
        );

        await cluster.CrashAsync(3);
        await cluster.CrashAsync(4);

        await cluster.UntilAsync(() => cluster[0].Topology.Membership.Members.Count < 5, "a dead node is removed");
        await Task.Delay(TimeSpan.FromSeconds(30), cluster.Time);
        cluster[0].Topology.Membership.Members.Select(member => member.Id.Value).Should().Equal(0, 1, 2, 3);
    }

    [Scenario]
    public async Task A_leader_applies_address_changes_made_while_it_is_running()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        (await cluster[0].Members.MoveAsync(new(1), "http://first-move", Caller.Node, default)).Should().BeNull();
        await cluster.CrashAsync(0);
        await cluster.ElectAsync(1);
        await cluster.StartAsync(0, (1, "http://given"));
        await cluster.SettleAsync();
        await cluster.ElectAsync(0);
        await cluster.SettleAsync();
        cluster.Network.AddressDialled(0, 1).Should().Be("http://given");

        (await cluster[0].Members.MoveAsync(new(1), "http://second-move", Caller.Node, default)).Should().BeNull();

        cluster.Network.AddressDialled(0, 1).Should().Be("http://second-move");
    }
}
