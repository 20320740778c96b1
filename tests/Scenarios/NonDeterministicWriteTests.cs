using DistDb.Node.Commands;
using DistDb.Node.Raft;
using DistDb.Node.Replication.Members;
using DistDb.Node.Replication.Reads;
using DistDb.Node.Replication.Status;
using DistDb.Node.Transport;
using DistDb.Tests.Support;
using static DistDb.Tests.Scenarios.TenantCluster;

namespace DistDb.Tests.Scenarios;

/// <summary>The tenant of the database <c>b</c> uses the <see cref="NodeDependentExtension"/>. The other tenants must not notice.</summary>
public sealed class NonDeterministicWriteTests
{
    /// <summary>Each node gets another result.</summary>
    private const string Tie = "UPDATE t SET n = 100 + machine()";

    [ScenarioTheory]
    [InlineData(2, Tie)]
    [InlineData(3, Tie)]
    public Task Repeated_writes_need_no_operator(int size, string sql) => RepeatAsync(size, sql);

    [ScenarioTheory]
    [Trait("Suite", "extended")]
    [InlineData(3, "UPDATE t SET n = 10 * calls() + machine()")]
    [InlineData(3, "UPDATE t SET n = 100 + (machine() = 0)")]
    [InlineData(4, "UPDATE t SET n = 100 + machine() % 2")]
    [InlineData(5, Tie)]
    public Task Repeated_writes_need_no_operator_however_the_nodes_are_split(int size, string sql) => RepeatAsync(size, sql);

    [Scenario]
    public async Task Nodes_that_wait_for_a_copy_stay_ready_and_back_up_the_other_databases()
    {
        await using var cluster = await StartAsync(hasExtension: true);
        using (cluster.Network.Drop(letter => letter.Message is SnapshotChunk))
        {
            await LoseTieAsync(cluster);
            await WriteAsync(cluster, 1, "a");
            await Task.Delay(TimeSpan.FromSeconds(3), cluster.Time);

            cluster.Running.SelectMany(node => Enum.GetValues<ReadinessAspect>().Select(node.Readiness.ProblemWith)).Should().AllBe(null);
            (await BackUpAsync(cluster, 0)).Should().BeEmpty();
            (await BackUpAsync(cluster, 1)).Should().Equal("b");
            var whole = await cluster[1].Backups.BackUpAsync(name: null, isStrong: true, cluster.Folder, default);
            whole.Failure!.Detail.Should().Contain("\"b\"").And.Contain("partial=true");
            cluster[1].Monitor.View.LastDivergence.Should().BeEquivalentTo(new { Database = "b", MayBeNonDeterministic = true });
            cluster[1].Monitor.View.LastDivergence!.Reason.Should().Contain("machine()");
        }

        await RequireHealedAsync(cluster, "b", 100);
    }

    [ScenarioTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task The_database_survives_the_loss_of_the_only_file_that_has_won_a_tie(bool restartsOthers)
    {
        await using var cluster = await StartAsync(hasExtension: true);
        await DoAsync(cluster, 0, "b", "CREATE TABLE earlier AS SELECT 'acknowledged' AS note");

        // With the whole log, node 0 could compute the lost file again, which the next test covers.
        await OutrunAsync(cluster);
        using (cluster.Network.Drop(letter => letter.Message is SnapshotChunk))
        {
            await LoseTieAsync(cluster);
            await cluster.CrashAsync(0);
        }

        cluster.Wipe(0);
        foreach (var node in restartsOthers ? [1, 2] : Array.Empty<int>())
        {
            await cluster.CrashAsync(node);
            await cluster.StartAsync(node);
        }

        await cluster.StartAsync(0);
        await cluster.ElectAsync(1);

        await RequireHealedAsync(cluster, "b", 101);
        await DoAsync(cluster, 0, "b", "UPDATE earlier SET note = 'still there'");
    }

    [ScenarioTheory]
    [InlineData(0)]
    [InlineData(7)] // By then, the others have forgotten its earlier vote.
    public async Task A_winner_that_has_lost_its_disk_and_replays_the_recorded_result_as_a_learner_ends_the_tie_again(int lateSeconds)
    {
        await using var cluster = await StartAsync(ScenarioCluster.Options, hasExtension: true);
        using (cluster.Network.Drop(letter => letter.Message is SnapshotChunk))
        {
            await LoseTieAsync(cluster);
            await cluster.CrashAsync(0);
        }

        cluster.Wipe(0);
        await cluster.ElectAsync(1);
        await WriteAsync(cluster, 1, "a", count: MembershipPolicy.PromotionLagMax);

        // It stays a learner while the leader takes it to be far behind.
        using (cluster.Network.Drop(letter => letter is { From: 0, Raft: AppendEntriesAccepted }))
        {
            var entries = cluster.Network.Hold(letter => letter is { To: 0, Raft: AppendEntries { Entries.Count: > 0 } });
            await cluster.StartAsync(0);
            await Task.Delay(TimeSpan.FromSeconds(lateSeconds), cluster.Time);
            entries.Release();
            await cluster.UntilAsync(() => cluster.Messages.Count(IsEndOfTie) == 2, "node 0 has ended the tie again");
            cluster[1].Topology.Membership.IsVoter(new(0)).Should().BeFalse();
        }

        await RequireHealedAsync(cluster, "b", 100);
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task A_survivor_does_not_wait_for_ever_for_a_read_replica_that_never_answers()
    {
        await using var cluster = await StartAsync(hasExtension: true);
        await cluster.JoinAsync(3, isReadReplica: true);
        await cluster.UntilAsync(() => cluster[3].Readiness.IsReady && cluster.IsSettled(), "the read replica has joined");
        using var answers = cluster.Network.Drop(letter => letter is { From: 3, Message: ReplayVote });
        using (cluster.Network.Drop(letter => letter.Message is SnapshotChunk))
        {
            await DoAsync(cluster, 0, "b", Tie);
            await cluster.UntilAsync(() => cluster[1].Replica.Health.Of("b").IsSuperseded, "node 1 has lost the tie");
            await cluster.StopAsync(0);
        }

        cluster.DeleteDatabase(0, "b");
        await cluster.StartAsync(0);

        await cluster.UntilAsync(() => cluster.Messages.Any(message => message.Contains("No node is left that has")), "a survivor has won");
    }

    [ScenarioTheory]
    [Trait("Suite", "extended")]
    [InlineData(false)]
    [InlineData(true)]
    public async Task An_open_vote_does_not_hold_back_the_log_and_ends_when_the_last_voter_returns(bool restartsFollower)
    {
        await using var cluster = await StartAsync(hasExtension: true);
        await cluster.CrashAsync(2);
        await DoAsync(cluster, 0, "b", Tie);
        var index = cluster[0].Monitor.View.LastLogIndex;
        await WriteAsync(cluster, 1, "a", count: 3);
        (await BackUpAsync(cluster, 1)).Should().Equal("b");

        await cluster.UntilAsync(() => cluster[1].Monitor.View.AppliedIndex > index, "node 1 has passed the entry");

        cluster.Running.Should().OnlyContain(node => node.Readiness.IsReady);
        (await QueryAsync(cluster, 1, "b")).Should().BeOfType<QueryResult.NotDone>();
        if (restartsFollower)
        {
            await cluster.StopAsync(1);
            await cluster.StartAsync(1);
            await Task.Delay(TimeSpan.FromSeconds(3), cluster.Time);
        }

        await cluster.StartAsync(2);
        await RequireHealedAsync(cluster, "b", 100);
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task A_database_that_all_nodes_have_lost_is_a_gap_in_the_backup_of_the_others()
    {
        await using var cluster = await StartAsync();
        await StopAllAsync(cluster, node => cluster.DeleteDatabase(node, "b"));
        await StartAllAsync(cluster);
        await cluster.UntilAsync(() => cluster.Running.All(node => node.Readiness.IsReady), "all nodes are ready");
        var last = cluster[0].Monitor.View.LastLogIndex;

        await WriteAsync(cluster, 0, "a", count: 50);

        (await BackUpAsync(cluster, 2)).Should().Equal("b");
        await cluster.UntilAsync(() => cluster.Running.All(node => node.Monitor.View.FirstLogIndex > last), "the logs are truncated");
    }

    [Scenario]
    public async Task A_node_that_has_abstained_does_not_install_an_older_copy_that_was_on_its_way()
    {
        await using var cluster = await StartAsync(hasExtension: true);
        var chunks = cluster.Network.Hold(letter => letter is { To: 2, Message: SnapshotChunk });
        await DoAsync(cluster, 0, "b", "UPDATE t SET n = 1 + (machine() = 2)");
        await cluster.UntilAsync(() => chunks.Count > 0, "node 2 has lost the vote, and its copy is on its way");
        var lost = cluster[2].Monitor.View.LastDivergence!.Index;
        var hasAbstained = false;
        cluster.Network.Sending += letter => hasAbstained |= letter is { From: 2, Message: ReplayVote { Kind: VoteKind.NoFile } };

        await DoAsync(cluster, 0, "b", "UPDATE t SET n = 100 + (machine() > 0)");
        await cluster.UntilAsync(() => hasAbstained, "node 2 has abstained");
        chunks.Release();

        await RequireHealedAsync(cluster, "b", 100);
        cluster[2].Monitor.View.LastDivergence!.Index.Should().Be(lost, "node 2 must not execute the second write");
    }

    [Scenario]
    public async Task A_node_that_requests_a_copy_in_vain_does_not_keep_a_vote_open()
    {
        await using var cluster = await StartAsync(hasExtension: true);
        await cluster.StopAsync(2);
        cluster.DeleteDatabase(2, "b");
        using var offers = cluster.Network.Drop(letter => letter is { To: 2, Message: SnapshotOffer });
        await cluster.StartAsync(2);
        await cluster.UntilAsync(() => offers.Count > 0, "node 2 requests a copy");

        // Without their reports, node 2 still takes its peers for donors.
        using var reports = cluster.Network.Drop(letter => letter is { To: 2, Message: NodeReport });

        await DoAsync(cluster, 0, "b", Tie);

        await cluster.UntilAsync(() => cluster.Messages.Any(IsEndOfTie), "the vote has ended", TimeSpan.FromSeconds(2));
    }

    [ScenarioTheory]
    [InlineData(2)]
    [InlineData(3)]
    public async Task A_read_replica_yields_if_too_few_voters_have_executed_the_entry_for_a_majority(int voterCount)
    {
        await using var cluster = await StartAsync(size: voterCount, hasExtension: true);
        await cluster.JoinAsync(voterCount, isReadReplica: true);
        await cluster.UntilAsync(() => cluster[voterCount].Readiness.IsReady && cluster.IsSettled(), "the read replica has joined");
        using (cluster.Network.Drop(letter => letter is { From: 1, Message: SnapshotRequest }))
        {
            await DoAsync(cluster, 0, "b", "UPDATE t SET n = 1 + (machine() = 1)");
            await cluster.UntilAsync(() => cluster[1].Replica.Health.Of("b").IsSuperseded, "node 1 has lost the vote");
            await (voterCount == 3 ? cluster.CrashAsync(2) : Task.CompletedTask);
            await DoAsync(cluster, 0, "b", $"UPDATE t SET n = 100 + (machine() = {voterCount})");

            // Longer than the replica waits for a silent voter.
            await Task.Delay(TimeSpan.FromSeconds(12), cluster.Time);
        }

        await RequireHealedAsync(cluster, "b", 100);
    }

    [Scenario]
    public async Task A_node_that_has_ended_a_tie_while_the_others_found_a_majority_needs_only_one_copy()
    {
        await using var cluster = await StartAsync(hasExtension: true);
        using var others = cluster.Network.Hold(letter => letter is { To: 0, Message: ReplayVote } or { Message: SnapshotChunk });
        await DoAsync(cluster, 0, "b", "UPDATE t SET n = 100 + (machine() = 0)");
        await cluster.UntilAsync(
            () => cluster.Messages.Count(message => message.Contains("a majority observed the same result")) == 2,
            "the followers have overruled the leader"
        );

        // Node 0 gets the votes as they were just before a comparison confirmed that one follower's file is more than a copy.
        foreach (var letter in others.Matched.Where(letter => letter.Message is ReplayVote).DistinctBy(letter => letter.From).ToList())
        {
            cluster.Network.Inject(letter with { Message = (ReplayVote)letter.Message with { Origin = 1, IsDecided = false } });
        }

        await cluster.UntilAsync(() => cluster.Messages.Any(IsEndOfTie), "node 0 has ended the tie");
        others.Release();
        await Task.Delay(TimeSpan.FromSeconds(10), cluster.Time);

        cluster.Messages.Count(message => message.Contains("the copy is installed")).Should().Be(1);
        await RequireHealedAsync(cluster, "b", 100);
    }

    [Scenario]
    public async Task A_vote_ends_with_the_drop_of_its_database()
    {
        await using var cluster = await StartAsync(hasExtension: true);
        await DoAsync(cluster, 0, "b", "UPDATE t SET n = 100 + (machine() = 0)");
        await RequireHealedAsync(cluster, "b", 100);

        await ChangeAsync(cluster, new DropDatabaseOperation("b", IfExists: false));

        await RequireHealedAsync(cluster, "a", 0);
    }

    private static bool IsEndOfTie(string message) => message.Contains("the leader recorded wins");

    private static async Task RepeatAsync(int size, string sql)
    {
        await using var cluster = await StartAsync(size: size, hasExtension: true);
        for (var count = 0; count < 6; count++)
        {
            await cluster[0].WriteAsync("b", [ScenarioCluster.Sql(sql)], false, null, default);
            await WriteAsync(cluster, count % size, "a");
            await cluster.UntilAsync(
                () => cluster.Running.All(node => node.Monitor.View.Repair is null) && cluster.IsSettled(),
                "the nodes have settled the write"
            );
        }

        await DoAsync(cluster, 1, "b", "UPDATE t SET n = 1");
        await RequireHealedAsync(cluster, "b", 1);
        cluster.Messages.Should().NotContain(message => message.Contains("stopped repairing"));
    }

    private static async Task LoseTieAsync(ScenarioCluster cluster)
    {
        await DoAsync(cluster, 0, "b", Tie);
        await cluster.UntilAsync(
            () => cluster.Running.Skip(1).All(node => node.Replica.Health.Of("b").IsSuperseded),
            "both followers have lost the tie"
        );
    }

    /// <summary>Backs up all databases of a node, and returns the gaps.</summary>
    private static async Task<List<string>> BackUpAsync(ScenarioCluster cluster, int node)
    {
        List<string> gaps = [];
        var folder = Directory.CreateDirectory(Path.Combine(cluster.Folder, $"backup-{node}")).FullName;
        var (made, failure) = await cluster[node].Backups.BackUpAsync(name: null, isStrong: true, folder, default, gaps);
        failure.Should().BeNull();
        made.Select(backup => backup.Database).Concat(gaps).Should().BeEquivalentTo("main", "a", "b", "c");
        return gaps;
    }
}
