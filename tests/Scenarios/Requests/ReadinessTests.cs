using DistDb.Node.Raft;
using DistDb.Node.Requests.Readiness;
using DistDb.Node.Requests.Reads;
using static DistDb.Tests.Scenarios.TenantCluster;

namespace DistDb.Tests.Scenarios.Requests;

/// <summary>Load balancers and rolling updates rely on nothing but readiness.</summary>
public sealed class ReadinessTests
{
    private static readonly TimeSpan _step = TimeSpan.FromMilliseconds(1);

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task Disks_can_be_replaced_one_after_the_other_as_soon_as_each_node_is_ready()
    {
        await using var cluster = await StartAsync(Options with { Raft = new() });
        await WriteAsync(cluster, 0, "a", count: 50);

        foreach (var node in (int[])[2, 1, 0, 2, 1, 0])
        {
            await cluster.CrashAsync(node);
            cluster.Wipe(node);
            await cluster.StartAsync(node);
            for (var end = cluster.Loop.Now + TimeSpan.FromSeconds(30); !cluster[node].Readiness.IsReady; )
            {
                cluster.Loop.Now.Should().BeLessThan(end, $"node {node} gets ready");
                await Task.Delay(_step, cluster.Time);
            }
        }

        await RequireHealedAsync(cluster, "a", 50);
    }

    [Scenario]
    public async Task A_follower_that_returns_is_not_ready_until_it_has_the_entries_that_it_has_missed()
    {
        await using var cluster = await StartAsync(ScenarioCluster.Options with { Raft = new() });
        await cluster.UntilAsync(() => cluster[2].Readiness.IsReady, "node 2 has caught up once");
        cluster.Network.CutOff(2);
        await WriteAsync(cluster, 0, "a", count: 50);
        await Task.Delay(TimeSpan.FromSeconds(1), cluster.Time);

        cluster.Network.Heal();
        var entries = cluster.Network.Drop(letter => letter is { To: 2, Raft: AppendEntries { Entries.Count: > 0 } });

        for (var count = 0; count < 5000; count++)
        {
            await Task.Delay(_step, cluster.Time);
            cluster[2].Readiness.IsReady.Should().BeFalse();
        }

        cluster[2].Readiness.ProblemWith(ReadinessAspect.Progress).Should().Contain("latest entries");
        entries.Remove();
        await RequireHealedAsync(cluster, "a", 50);
    }

    [Scenario]
    public async Task A_follower_that_hears_the_leader_but_is_not_heard_is_not_ready()
    {
        await using var cluster = await StartAsync();
        await cluster.UntilAsync(() => cluster[2].Readiness.IsReady, "node 2 has caught up once");

        cluster.Network.Drop(letter => letter.From == 2);

        await cluster.UntilAsync(() => !cluster[2].Readiness.IsReady, "it notices", TimeSpan.FromSeconds(4));
        (await QueryAsync(cluster, 2, "a")).Should().BeOfType<QueryResult.NotDone>();
    }
}
