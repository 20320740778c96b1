using DistDb.Node.Commands;
using DistDb.Node.Raft;
using DistDb.Node.Requests.Reads;
using static DistDb.Tests.Scenarios.Lanes.LeadershipWindowTests;

namespace DistDb.Tests.Scenarios.Requests;

/// <summary>Reads with the default consistency on a node that has no leader (docs/design/transactions.md).</summary>
public sealed class LeaderlessReadTests
{
    [Scenario]
    public async Task Without_a_majority_a_read_fails_after_two_seconds_and_later_ones_at_once()
    {
        await using var cluster = await StartAsync(size: 3);
        await cluster.CrashAsync(0);
        await cluster.CrashAsync(2);
        var start = cluster.Loop.Now;

        var first = await ReadAsync(cluster, 1);
        var failedAt = cluster.Loop.Now;
        var second = await ReadAsync(cluster, 1);

        RequireNoQuorum(first).Should().Contain("\"local\"");
        RequireNoQuorum(second);
        (failedAt - start).TotalSeconds.Should().BeInRange(2, 2.7);
        (cluster.Loop.Now - failedAt).TotalMilliseconds.Should().BeLessThan(10);
    }

    [Scenario]
    public async Task A_read_waits_for_a_slow_election_while_a_majority_is_reachable()
    {
        await using var cluster = await StartAsync(size: 3);
        using var votes = cluster.Network.Drop(letter => letter.Raft is PreVote);
        await cluster.CrashAsync(0);

        var read = ReadAsync(cluster, 1);
        await cluster.Loop.DelayAsync(TimeSpan.FromSeconds(4));
        votes.Remove();

        CountOf(await read).Should().Be(1);
    }

    [ScenarioTheory]
    [InlineData(0)]
    [InlineData(1)]
    public async Task One_of_two_voters_serves_reads_while_the_other_is_down(int failed)
    {
        await using var cluster = await StartAsync(size: 2);
        var left = 1 - failed;

        await cluster.CrashAsync(failed);
        var write = cluster.InsertAsync(left, "waits");

        CountOf(await ReadAsync(cluster, left)).Should().Be(1);
        await cluster.Loop.DelayAsync(TimeSpan.FromSeconds(3));
        CountOf(await ReadAsync(cluster, left)).Should().Be(1);
        write.IsCompleted.Should().BeFalse();
    }

    [Scenario]
    public async Task One_of_two_voters_serves_reads_after_a_restart()
    {
        await using var cluster = await StartAsync(size: 2);
        await cluster.CrashAsync(0);

        await cluster.StopAsync(1);
        await cluster.StartAsync(1);

        CountOf(await ReadAsync(cluster, 1)).Should().Be(1);
    }

    [Scenario]
    public async Task One_of_two_voters_serves_no_read_if_the_other_may_have_committed_its_last_entry()
    {
        await using var cluster = await StartAsync(size: 2);
        var last = cluster[0].Monitor.View.LastLogIndex;
        using var commits = cluster.Network.Drop(letter => letter.Raft is AppendEntries append && append.LeaderCommit > last);

        Done(await cluster.InsertAsync(0, "acknowledged"));
        await cluster.CrashAsync(0);

        RequireNoQuorum(await ReadAsync(cluster, 1));
    }

    [ScenarioTheory]
    [InlineData("removal")]
    [InlineData("promotion")]
    public async Task One_of_two_voters_serves_no_read_if_it_has_missed_a_change_of_the_voters(string change)
    {
        await using var cluster = await StartAsync(size: 2);
        using var lost = cluster.Network.Drop(letter =>
            letter is { To: 1, Raft: AppendEntries append }
            && append.Entries.Any(e => e.Kind == EntryKind.Configuration && MembershipCodec.Decode(e.Data.Span).Voters.Count() != 2)
        );

        _ = change == "removal" ? cluster[0].Members.RemoveAsync(new(1), Caller.Node, default) : cluster.JoinAsync(2);
        await cluster.UntilAsync(() => cluster[0].Topology.Membership.Voters.Count() != 2, "the voters have changed");
        cluster.Network.CutOff(1);
        Done(await cluster.InsertAsync(0, "without node 1"));

        RequireNoQuorum(await ReadAsync(cluster, 1));
    }

    [Scenario]
    public async Task An_announced_change_that_does_not_follow_is_withdrawn()
    {
        await using var cluster = await StartAsync(size: 2);
        var leader = cluster.Running.Single(node => node.Monitor.View.Role == Role.Leader).Replica;
        var members = leader.Cluster.Raft.View.Membership;

        leader.Lanes.Scheduler.Propose(members.WithAnnouncement(true), members);
        await cluster.UntilAsync(() => cluster[1].Topology.Membership.AnnouncesChange, "the change is announced");
        await cluster.Loop.DelayAsync(TimeSpan.FromSeconds(6));
        await cluster.CrashAsync(0);

        CountOf(await ReadAsync(cluster, 1)).Should().Be(1);
    }

    private static async Task<ScenarioCluster> StartAsync(int size)
    {
        var cluster = await ScenarioCluster.StartAsync(_ => ScenarioCluster.Options with { Raft = new() }, size);
        Done(await cluster.InsertAsync(0, "first"));
        await cluster.SettleAsync();
        return cluster;
    }

    private static Task<QueryResult> ReadAsync(ScenarioCluster cluster, int node) =>
        cluster[node]
            .Reads.QueryAsync(
                "main",
                ScenarioCluster.Sql("SELECT count(*) FROM w"),
                ReadConsistency.Leased,
                new(TimeSpan.FromSeconds(10)),
                default
            );

    private static long CountOf(QueryResult result) => result.Should().BeOfType<QueryResult.Done>().Subject.Rows.Rows[0][0].Integer;

    private static string RequireNoQuorum(QueryResult result)
    {
        var failure = result.Should().BeOfType<QueryResult.NotDone>().Subject.Failure;
        failure.Code.Should().Be(FailureCode.NoQuorum);
        return failure.Detail;
    }
}
