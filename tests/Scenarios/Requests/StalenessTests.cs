using DistDb.Node.Raft;
using DistDb.Node.Requests.Reads;
using DistDb.Tests.Simulator;
using static DistDb.Tests.Scenarios.TenantCluster;

namespace DistDb.Tests.Scenarios.Requests;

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

        (await ReadAsync(cluster, 0)).Should().BeOfType<QueryResult.NotDone>();
    }

    [Scenario]
    public async Task Data_grows_older_while_the_machine_sleeps()
    {
        await using var cluster = await StartAsync();
        await Task.Delay(TimeSpan.FromSeconds(5), cluster.Time);
        cluster.Network.CutOff(2);

        await cluster.Machines[2].Clock.SleepAsync(TimeSpan.FromSeconds(2));

        (await ReadAsync(cluster, 2)).Should().BeOfType<QueryResult.NotDone>();
    }

    [Scenario]
    public async Task Heartbeats_that_arrive_late_do_not_make_old_data_recent()
    {
        await using var cluster = await StartAsync();
        await Task.Delay(TimeSpan.FromSeconds(5), cluster.Time);
        var held = cluster.Network.Hold(letter => letter.To == 2);
        await cluster.UntilAsync(() => held.Matched.Exists(letter => letter.Raft is AppendEntries), "a heartbeat is on its way");
        var heartbeat = held.Matched.First(letter => letter.Raft is AppendEntries);
        await WriteAsync(cluster, 0, "a");
        await Task.Delay(TimeSpan.FromSeconds(2), cluster.Time);

        cluster.Network.Inject(heartbeat);
        await cluster.UntilAsync(
            () => cluster.Network.Delivered.Any(letter => ReferenceEquals(letter, heartbeat)),
            "node 2 has got the heartbeat"
        );

        (await ReadAsync(cluster, 2)).Should().BeOfType<QueryResult.NotDone>();
    }

    [Scenario]
    public async Task A_node_with_recent_data_needs_no_other_node()
    {
        await using var cluster = await StartAsync();
        await Task.Delay(TimeSpan.FromSeconds(5), cluster.Time);

        cluster.Network.CutOff(2);

        (await ReadAsync(cluster, 2)).Should().BeOfType<QueryResult.Done>();
    }

    private static async Task<QueryResult> ReadAsync(ScenarioCluster cluster, int node) =>
        await cluster[node]
            .Reads.QueryAsync(
                "a",
                ScenarioCluster.Sql("SELECT n FROM t"),
                new(StalenessMax: TimeSpan.FromSeconds(1)),
                new(TimeSpan.FromSeconds(1)) { Caller = RandomCluster.Client },
                default
            );
}
