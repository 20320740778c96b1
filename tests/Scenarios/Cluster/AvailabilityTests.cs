using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Raft;
using DistDb.Tests.Support;
using static DistDb.Tests.Scenarios.Lanes.LeadershipWindowTests;

namespace DistDb.Tests.Scenarios.Cluster;

/// <summary>Nodes that stop, restart or cannot reach each other, and the responses to clients in the meantime.</summary>
public sealed class AvailabilityTests
{
    /// <summary>Nodes start elections themselves, and requests time out quickly.</summary>
    private static ReplicationOptions Short => ScenarioCluster.Options with { Raft = new(), RequestTimeout = TimeSpan.FromSeconds(2) };

    [Scenario]
    public async Task All_nodes_share_one_cluster_id()
    {
        await using var cluster = await ScenarioCluster.StartAsync(size: 5);
        Enumerable
            .Range(0, 5)
            .Select(n => cluster[n].Topology.ClusterId)
            .Distinct()
            .Should()
            .ContainSingle()
            .Which.Should()
            .NotBe(Guid.Empty);
        await cluster.ElectAsync(3);
        Done(await cluster.InsertAsync(4, "x"));
        await cluster.CheckAsync();
        Enumerable.Range(0, 5).Select(n => cluster[n].Topology.ClusterId).Distinct().Should().ContainSingle();
    }

    [Scenario]
    public async Task Only_the_master_accepts_schema_changes()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        foreach (var leader in (int[])[0, 1])
        {
            await cluster.ElectAsync(leader);
            Failed(await cluster[1].WriteAsync("main", [ScenarioCluster.Sql($"CREATE TABLE no{leader}(a)")], false, null, default))
                .Code.Should()
                .Be(FailureCode.NotMaster);
            (await cluster[0].WriteAsync("main", [ScenarioCluster.Sql($"CREATE TABLE yes{leader}(a)")], false, null, default))
                .Should()
                .BeOfType<WriteResult.Done>();
        }

        await cluster.CheckAsync();
        (await cluster.UserTablesAsync(2)).Should().Equal("w", "yes0", "yes1");
    }

    [Scenario]
    public async Task Unsent_writes_fail_with_no_quorum_if_there_is_no_majority()
    {
        await using var cluster = await ScenarioCluster.StartAsync(_ => Short);

        // Otherwise votes that are already on their way could still elect one.
        await cluster.UntilAsync(() => Leader(cluster) is not null, "there is a leader");
        cluster.Network.CutOff(0, 1, 2);
        await cluster.UntilAsync(() => Enumerable.Range(0, 3).All(n => cluster[n].Topology.Leader is null), "there is no leader");
        var writes = Enumerable.Range(0, 3).Select(n => cluster.InsertAsync(n, $"x{n}")).ToArray();
        foreach (var write in writes)
        {
            var failure = Failed(await write);
            failure.Code.Should().Be(FailureCode.NoQuorum);
            failure.Detail.Should().MatchRegex(@"cannot reach node \d and node \d");
        }

        await cluster.CheckAsync();
    }

    [Scenario]
    public async Task Logged_writes_have_an_unknown_outcome_if_there_is_no_majority()
    {
        await using var cluster = await ScenarioCluster.StartAsync(_ => Short);
        await cluster.UntilAsync(() => Leader(cluster) is not null, "there is a leader");
        var leader = Leader(cluster)!.Value;
        var before = cluster[leader].Monitor.View.LastLogIndex;
        cluster.Network.Drop(m => m.From == leader && HasEntries(m));
        var write = cluster.InsertAsync(leader, "x");
        await cluster.UntilAsync(
            () => cluster[leader].Monitor.View.LastLogIndex > before || write.IsCompleted,
            "the entry is in the leader's log"
        );
        cluster.Network.CutOff(0, 1, 2);
        Failed(await write).Code.Should().Be(FailureCode.OutcomeUnknown);
        await cluster.CheckAsync();
    }

    [Scenario]
    public async Task Writes_through_other_nodes_succeed_after_a_leader_crash()
    {
        await using var cluster = await ScenarioCluster.StartAsync(_ => Short with { RequestTimeout = TimeSpan.FromSeconds(60) });
        await cluster.UntilAsync(() => Leader(cluster) is not null, "there is a leader");
        var leader = Leader(cluster)!.Value;
        var writes = Enumerable.Range(0, 60).Select(i => cluster.InsertAsync(i % 3, $"x{i}")).ToArray();
        await cluster.CrashAsync(leader);
        for (var i = 0; i < 60; i++)
        {
            var result = await writes[i];
            if (i % 3 != leader)
            {
                Done(result);
            }
        }

        await cluster.StartAsync(leader);
        await cluster.CheckAsync();
    }

    [Scenario]
    public async Task Writes_over_the_pending_limit_are_rejected()
    {
        await using var cluster = await ScenarioCluster.StartAsync(_ =>
            ScenarioCluster.Options with
            {
                Writes = ScenarioCluster.Options.Writes with { PendingWritesMax = 10 },
            }
        );
        cluster.Network.CutOff(0);
        var writes = Enumerable.Range(0, 30).Select(i => cluster.InsertAsync(0, $"x{i}")).ToArray();
        foreach (var refused in writes[10..])
        {
            Failed(await refused).Code.Should().Be(FailureCode.Overloaded);
        }

        cluster.Network.Heal();
        foreach (var taken in writes[..10])
        {
            Done(await taken);
        }

        await cluster.CheckAsync();
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task The_log_restores_the_databases_after_a_power_loss_on_all_nodes()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        Done(await cluster.InsertAsync(0, "first"));
        await cluster.SettleAsync();
        cluster.SaveDatabase(0);
        Done(await cluster.WriteAsync(1, "chance", "INSERT INTO w(token, k) VALUES (?, random() + unixepoch('now'))"));
        await cluster.SettleAsync();
        cluster.SaveDatabase(1);
        await cluster.ElectAsync(2);
        for (var i = 0; i < 30; i++)
        {
            Done(await cluster.InsertAsync(i % 3, $"x{i}", id: $"key{i}"));
        }

        await cluster.SettleAsync();
        cluster.SaveDatabase(2);
        foreach (var node in (int[])[0, 1, 2])
        {
            await cluster.CrashAsync(node);
            cluster.LoseUnsynced(node);
        }

        foreach (var node in (int[])[0, 1, 2])
        {
            await cluster.StartAsync(node);
        }

        await cluster.ElectAsync(0);
        Done(await cluster.InsertAsync(1, "x7", id: "key7"));
        Done(await cluster.InsertAsync(1, "last"));
        await cluster.CheckAsync();
    }

    [Scenario]
    public async Task A_restarted_node_catches_up()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        await cluster.CrashAsync(1);
        for (var i = 0; i < 40; i++)
        {
            Done(await cluster.InsertAsync(2 * (i % 2), $"x{i}"));
        }

        await cluster.StartAsync(1);
        await cluster.SettleAsync();
        (await cluster.TokensAsync(1)).Should().HaveCount(40);
        await cluster.CheckAsync();
    }

    [Scenario]
    public async Task Leadership_is_transferred_to_a_reachable_node()
    {
        await using var cluster = await ScenarioCluster.StartAsync(_ =>
            ScenarioCluster.Options with
            {
                TransferTimeout = TimeSpan.FromSeconds(60),
            }
        );
        await cluster.CrashAsync(1);
        await cluster[0].DrainAsync();
        await cluster.UntilAsync(() => cluster[2].Monitor.View.Role == Role.Leader, "the reachable node leads");
        Done(await cluster.InsertAsync(0, "x"));
        await cluster.StartAsync(1);
        await cluster.CheckAsync();
    }

    [Scenario]
    public async Task A_stopped_node_rejects_writes_immediately()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        await cluster[0].StopAsync(CancellationToken.None);
        Failed(
            await cluster[0]
                .WriteAsync("main", [ScenarioCluster.Sql("DELETE FROM w")], false, null, default)
                .WaitAsync(TimeSpan.FromSeconds(30), cluster.Time)
        )
            .Code.Should()
            .Be(FailureCode.NoQuorum);
    }

    private static int? Leader(ScenarioCluster cluster) =>
        Enumerable.Range(0, cluster.Size).Select(n => (int?)n).FirstOrDefault(n => cluster[n!.Value].Monitor.View.Role == Role.Leader);
}
