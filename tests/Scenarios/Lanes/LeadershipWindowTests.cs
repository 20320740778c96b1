using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Raft;
using DistDb.Node.Transport;
using DistDb.Tests.Simulator;
using DistDb.Tests.Support;

namespace DistDb.Tests.Scenarios.Lanes;

/// <summary>
/// The leader changes at each stage of a write. Node 0 is the first leader, node 1 the next, node 2 a follower. Any of them receives the
/// write.
/// </summary>
public sealed class LeadershipWindowTests
{
    private const int Old = 0;
    private const int Next = 1;
    private const int Other = 2;

    [ScenarioTheory]
    [Trait("Suite", "extended")]
    [InlineData(Old)]
    [InlineData(Next)]
    [InlineData(Other)]
    public async Task Writes_succeed_if_the_leader_changes_during_execution(int origin)
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        var write = cluster.WriteAsync(
            origin,
            "slow",
            """
            INSERT INTO w(token) SELECT ? FROM (
                WITH RECURSIVE c(x) AS (VALUES(1) UNION ALL SELECT x + 1 FROM c WHERE x < 500000) SELECT max(x) FROM c)
            """
        );
        await cluster.ElectAsync(Next);
        Done(await write);
        await cluster.CheckAsync();
    }

    [ScenarioTheory]
    [InlineData(Old)]
    [InlineData(Next)]
    [InlineData(Other)]
    public async Task Writes_succeed_if_the_leader_changes_before_replication(int origin)
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        var before = cluster[Old].Monitor.View.LastLogIndex;
        cluster.Network.Drop(m => m.From == Old && HasEntries(m));
        var write = cluster.InsertAsync(origin, "x");
        await cluster.UntilAsync(() => cluster[Old].Monitor.View.LastLogIndex > before, "the old leader has the entry");
        cluster.Network.CutOff(Old);
        await cluster.ElectAsync(Next);
        if (origin != Old)
        {
            Done(await write);
        }

        cluster.Network.Heal();
        Done(await write).Index.Should().BeGreaterThan(before.Next, "another leader's no-op stands where the lost entry was");
        await cluster.CheckAsync();
    }

    [ScenarioTheory]
    [Trait("Suite", "extended")]
    [InlineData(Old)]
    [InlineData(Next)]
    [InlineData(Other)]
    public async Task Writes_succeed_if_the_leader_changes_after_replication_to_one_follower(int origin)
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        var before = cluster[Old].Monitor.View.LastLogIndex;
        cluster.Network.Drop(m => m.From == Old && m.To == Other && HasEntries(m));
        cluster.Network.Drop(m => m.To == Old && Accepts(m, before));
        var write = cluster.InsertAsync(origin, "x");
        await cluster.UntilAsync(() => cluster[Next].Monitor.View.LastLogIndex > before, "the next leader has the entry");
        cluster.Network.CutOff(Old);
        await cluster.ElectAsync(Next);
        if (origin != Old)
        {
            Done(await write);
        }

        cluster.Network.Heal();
        Done(await write).Index.Should().Be(before.Next, "the next leader commits the entry it has");
        await cluster.CheckAsync();
    }

    [ScenarioTheory]
    [Trait("Suite", "extended")]
    [InlineData(Old)]
    [InlineData(Next)]
    [InlineData(Other)]
    public async Task Writes_succeed_if_the_leader_changes_after_replication_to_a_majority(int origin)
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        var before = cluster[Old].Monitor.View.LastLogIndex;
        cluster.Network.Drop(m => m.To == Old && Accepts(m, before));
        var write = cluster.InsertAsync(origin, "x");
        await cluster.UntilAsync(
            () => cluster[Next].Monitor.View.LastLogIndex > before && cluster[Other].Monitor.View.LastLogIndex > before,
            "both followers have the entry"
        );
        await cluster.ElectAsync(Next);
        Done(await write).Index.Should().Be(before.Next);
        await cluster.CheckAsync();
    }

    [ScenarioTheory]
    [InlineData(Old)]
    [InlineData(Next)]
    [InlineData(Other)]
    public async Task Committed_writes_survive_a_leader_crash_before_they_are_applied(int origin)
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        var before = cluster[Old].Monitor.View.LastLogIndex;
        cluster.SaveDatabase(Old);
        cluster.Network.Drop(m => m.From == Old && m.Raft is AppendEntries { LeaderCommit: var commit } && commit > before);
        var write = cluster.InsertAsync(origin, "x");
        await cluster.UntilAsync(() => cluster[Old].Monitor.View.CommitIndex > before, "the leader knows that the entry is committed");
        await cluster.CrashAsync(Old);
        cluster.LoseUnsynced(Old);
        await cluster.ElectAsync(Next);
        await cluster.StartAsync(Old);
        if (origin != Old)
        {
            Done(await write).Index.Should().Be(before.Next);
        }

        await cluster.CheckAsync();
        (await cluster.TokensAsync(Old)).Should().Equal("x");
    }

    [ScenarioTheory]
    [InlineData(Next)]
    [InlineData(Other)]
    public async Task Writes_succeed_if_the_leader_changes_before_the_origin_has_the_entry(int origin)
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        var before = cluster[Old].Monitor.View.LastLogIndex;
        var third = 3 - origin;
        cluster.Network.Drop(m => m.To == origin && HasEntries(m));
        var write = cluster.InsertAsync(origin, "x");
        await cluster.UntilAsync(() => cluster[third].Position.Acknowledged > before, "the majority has applied the entry");
        cluster.Network.Heal();
        cluster.Network.CutOff(Old);
        await cluster.ElectAsync(third);
        Done(await write).Index.Should().Be(before.Next);
        await cluster.CheckAsync();
    }

    [ScenarioTheory]
    [InlineData(Next)]
    [InlineData(Other)]
    public async Task Rejections_lost_in_a_leader_change_are_repeated_by_the_next_leader(int origin)
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        Done(await cluster.InsertAsync(Old, "first", k: 1));
        var verdicts = cluster.Network.Drop(m => m.Message is WriteRefused);
        var write = cluster.InsertAsync(origin, "second", k: 1);
        await cluster.UntilAsync(() => verdicts.Count > 0, "the old leader gave its verdict");
        verdicts.Remove();
        cluster.Network.CutOff(Old);
        await cluster.ElectAsync(Next);
        Failed(await write).Code.Should().Be(FailureCode.Constraint);
        await cluster.CheckAsync();
    }

    [Scenario]
    public async Task All_writes_succeed_during_a_leadership_transfer()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        var writes = Enumerable.Range(0, 60).Select(i => cluster.InsertAsync(i % 3, $"x{i}")).ToList();
        await cluster[Old].DrainAsync();
        writes.AddRange(Enumerable.Range(60, 60).Select(i => cluster.InsertAsync(i % 3, $"x{i}")));
        cluster[Old].Monitor.View.Role.Should().NotBe(Role.Leader);
        foreach (var write in writes)
        {
            Done(await write);
        }

        await cluster.CheckAsync();
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task All_writes_succeed_during_repeated_leader_changes()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        var random = new Random(20_240_229);
        var losses = new Random(TestSize.Seed);
        var loss = cluster.Network.Drop(m => m.Raft is null && losses.Next(5) == 0);
        List<Task<WriteResult>> writes = [];
        for (var round = 1; round <= 12; round++)
        {
            writes.AddRange(Enumerable.Range(0, 20).Select(i => cluster.InsertAsync(random.Next(3), $"r{round:00}-{i:00}")));
            if (round % 3 == 0)
            {
                cluster.Network.CutOff((round + 2) % 3);
            }

            await cluster.ElectAsync(round % 3, (round + 1) % 3);
            if (round % 3 == 0)
            {
                cluster.Network.Heal();
            }
        }

        loss.Remove();
        foreach (var write in writes)
        {
            Done(await write);
        }

        await cluster.CheckAsync();
    }

    internal static WriteResult.Done Done(WriteResult result) => result.Should().BeOfType<WriteResult.Done>().Subject;

    internal static Failure Failed(WriteResult result) => result.Should().BeOfType<WriteResult.NotDone>().Subject.Failure;

    internal static bool HasEntries(Letter letter) => letter.Raft is AppendEntries { Entries.Count: > 0 };

    internal static bool Accepts(Letter letter, LogIndex moreThan) =>
        letter.Raft is AppendEntriesAccepted { MatchIndex: var match } && match > moreThan;
}
