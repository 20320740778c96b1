using DistDb.Node.Raft;
using DistDb.Node.Requests.Reads;
using static DistDb.Tests.Scenarios.Lanes.LeadershipWindowTests;

namespace DistDb.Tests.Scenarios.Requests;

/// <summary>
/// What the level <c>leased</c> costs readers and writers (docs/design/transactions.md). The simulator's checker watches the rules of
/// leases.
/// </summary>
public sealed class LeaseTests
{
    /// <summary>Longer than a hop and a sync, and shorter than a lease.</summary>
    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(12);

    [ScenarioTheory]
    [InlineData(0, 1)]
    [InlineData(2, 2)]
    public async Task Page_needs_no_round_trip_but_each_strong_read_still_does(int node, int strongTrips)
    {
        await using var cluster = await StartAsync(node);
        await cluster.Loop.DelayAsync(TimeSpan.FromSeconds(0.5));

        (await CountTripsAsync(ReadConsistency.Leased)).Should().AllBeEquivalentTo(0.0);

        // The median, because some also wait for the round with which a node checks its readiness twice a second.
        (await CountTripsAsync(new(IsStrong: true))).Order().ElementAt(10).Should().Be(strongTrips);

        // Messages advance by one hop only when the read cannot go on.
        async Task<double[]> CountTripsAsync(ReadConsistency consistency)
        {
            var trips = new double[20];
            for (var i = 0; i < trips.Length; i++)
            {
                var held = cluster.Network.Hold(_ => true);
                var read = CountAsync(cluster, node, consistency);
                for (; await Task.WhenAny(read, cluster.Loop.DelayAsync(_pause)) != read; trips[i] += 0.5)
                {
                    held.Release();
                    held = cluster.Network.Hold(_ => true);
                }

                held.Release();
                (await read).Should().Be(0);
            }

            return trips;
        }
    }

    [Scenario]
    public async Task Idle_node_gives_its_lease_up_and_strong_reads_take_none()
    {
        await using var cluster = await StartAsync(holder: 2);
        await cluster.Loop.DelayAsync(TimeSpan.FromSeconds(1.1));

        await CountAsync(cluster, 2, new(IsStrong: true));

        HasLease(cluster, 2).Should().BeFalse();
    }

    [Scenario]
    public async Task Lease_ends_while_the_machine_sleeps()
    {
        await using var cluster = await StartAsync(holder: 2);

        await cluster.Machines[2].Clock.SleepAsync(LeaseHolders.HoldTime);

        HasLease(cluster, 2).Should().BeFalse();
    }

    [ScenarioTheory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Holder_that_gets_no_entries_delays_one_write_and_serves_no_stale_read(bool isDeaf)
    {
        await using var cluster = await StartAsync(holder: 2);
        using var lost = cluster.Network.Drop(letter => letter.To == 2 && (isDeaf || letter.Raft is AppendEntries));

        (await TimeWriteAsync(cluster)).Should().BeInRange(20, 110);

        var read = CountAsync(cluster, 2, ReadConsistency.Leased);
        (await TimeWriteAsync(cluster)).Should().BeLessThan(20);
        lost.Remove();
        (await read).Should().BePositive();
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task Distant_follower_loses_its_lease_and_gets_it_back_when_it_is_near()
    {
        await using var cluster = await StartAsync(holder: 2);
        cluster.Network.LatencyMax[2] = TimeSpan.FromMilliseconds(30);
        List<double> times = [];
        while (times.Count < 60)
        {
            times.Add(await TimeWriteAsync(cluster));
            (await CountAsync(cluster, 2, ReadConsistency.Leased)).Should().Be(times.Count);
        }

        times.Take(3).Max().Should().BeGreaterThan(20);
        times.Skip(20).Count(time => time > 20).Should().BeLessThan(8);
        cluster.Network.LatencyMax.Clear();
        await cluster.Loop.DelayAsync(TimeSpan.FromSeconds(9));
        await CountAsync(cluster, 2, ReadConsistency.Leased);
        await CountAsync(cluster, 2, ReadConsistency.Leased);
        HasLease(cluster, 2).Should().BeTrue();
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task Follower_beyond_the_reach_of_a_lease_asks_for_none_and_needs_one_round_for_a_read()
    {
        await using var cluster = await StartAsync(holder: 0);
        using var held = cluster.Network.Hold(letter => letter is { To: 2, Raft: ReadIndexResponse });
        List<bool> leases = [];
        for (var i = 0; i < 3; i++)
        {
            var read = CountAsync(cluster, 2, ReadConsistency.Leased);
            await cluster.Loop.DelayAsync(1.2 * LeaseHolders.LeaseTime);
            leases.Add(held.Matched[^1].Raft is ReadIndexResponse { IsLease: true });
            cluster.Network.Inject(held.Matched[^1]);
            await read;
        }

        leases.Should().Equal(true, false, false);
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task New_leader_waits_for_a_holder_that_it_does_not_know()
    {
        await using var cluster = await StartAsync(holder: 2);
        cluster.Network.Drop(letter => letter.To == 2);

        await cluster[0].Replica.Cluster.Raft.TransferLeadershipAsync();
        Done(await cluster.InsertAsync(1, "new"));

        HasLease(cluster, 2).Should().BeFalse();
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task Read_replica_has_no_lease_and_reads_strongly()
    {
        await using var cluster = await StartAsync(holder: 0);
        await cluster.JoinAsync(3, isReadReplica: true);
        await cluster.UntilAsync(() => cluster[3].Replica.Cluster.Availability.Refusal("main") is null, "the replica serves clients");
        Done(await cluster.InsertAsync(0, "new"));

        (await CountAsync(cluster, 3, ReadConsistency.Leased)).Should().Be(1);

        HasLease(cluster, 3).Should().BeFalse();
    }

    private static bool HasLease(ScenarioCluster cluster, int node) => cluster[node].Replica.Cluster.Raft.Lease.FindIndex() is not null;

    /// <summary>Node 0 leads.</summary>
    private static async Task<ScenarioCluster> StartAsync(int holder)
    {
        var cluster = await ScenarioCluster.StartAsync();
        await cluster.ElectAsync(0);
        await cluster.Loop.DelayAsync(TimeSpan.FromSeconds(3));
        await CountAsync(cluster, holder, ReadConsistency.Leased);
        HasLease(cluster, holder).Should().BeTrue();
        return cluster;
    }

    /// <returns>Milliseconds.</returns>
    private static async Task<double> TimeWriteAsync(ScenarioCluster cluster)
    {
        var start = cluster.Loop.Now;
        Done(await cluster.InsertAsync(0, $"{start}"));
        return (cluster.Loop.Now - start).TotalMilliseconds;
    }

    private static async Task<long> CountAsync(ScenarioCluster cluster, int node, ReadConsistency consistency)
    {
        var query = ScenarioCluster.Sql("SELECT count(*) FROM w");
        var result = await cluster[node].Reads.QueryAsync("main", query, consistency, new(TimeSpan.FromSeconds(10)), default);
        return result.Should().BeOfType<QueryResult.Done>().Subject.Rows.Rows[0][0].Integer;
    }
}
