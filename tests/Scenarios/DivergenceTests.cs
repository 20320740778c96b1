using DistDb.Node.Commands;
using DistDb.Node.Raft;
using DistDb.Node.Replication.Integrity;
using DistDb.Node.Replication.Reads;
using DistDb.Node.Replication.Writes;
using DistDb.Node.Transport;
using DistDb.Tests.Support;

namespace DistDb.Tests.Scenarios;

/// <summary>Entries whose effect on a follower differs from the leader's. The majority decides which replica is wrong.</summary>
public sealed class DivergenceTests
{
    private const string Bump = "UPDATE w SET k = k + 100 WHERE token = 'x1'";

    [ScenarioTheory]
    [InlineData(0)]
    [InlineData(2)]
    public async Task Other_values_in_the_same_number_of_rows_are_noticed_at_their_entry(int bad)
    {
        await using var cluster = await StartWithRowsAsync();
        await RestartTamperedAsync(cluster, bad, "UPDATE w SET k = 7 WHERE token = 'x1'");

        using (cluster.Network.Drop(letter => letter.Message is ReplayVote))
        {
            (await WriteAsync(cluster, 0, Bump)).Should().BeOfType<WriteResult.Done>();
            await cluster.UntilAsync(() => cluster[2].Monitor.View.Repair is not null, "node 2 stops before the entry");
            cluster[2].Monitor.View.Repair!.Reason.Should().Contain("\"UPDATE w SET k = k + ? WHERE token = ?\"");
        }

        await WaitUntilHealedAsync(cluster, bad);
        Untouched(cluster, 1, 2 - bad);
        (await RowsAsync(cluster, bad, "SELECT k FROM w WHERE token = 'x1'")).Should().Equal("101");
    }

    /// <summary>
    /// The first execution on each follower has a result of its own, as if it depended on what the connection has cached.
    /// </summary>
    [ScenarioTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Followers_vote_for_the_result_of_a_second_execution(bool isLeaderWrong)
    {
        await using var cluster = await ScenarioCluster.StartAsync(hasExtension: true);
        var value = $"1 + (calls() = 1) * 10 * machine() + ({isLeaderWrong} AND machine() = 0)";

        (await WriteAsync(cluster, 1, $"INSERT INTO w VALUES ('x', {value})")).Should().BeOfType<WriteResult.Done>();

        await (isLeaderWrong ? WaitUntilHealedAsync(cluster, 0) : cluster.SettleAsync());
        (await RowsAsync(cluster, 1, "SELECT k FROM w")).Should().Equal("1");
        (await VerifyAsync(cluster, 2)).Outcome.Should().Be(VerificationOutcome.Equal);
        Untouched(cluster, isLeaderWrong ? [1, 2] : [0, 1, 2]);
    }

    [Scenario]
    public async Task A_diverging_leader_is_repaired()
    {
        await using var cluster = await StartWithRowsAsync();
        await RestartTamperedAsync(cluster, 0, "DELETE FROM w WHERE token = 'x1'");
        (await WriteAsync(cluster, 1, Bump)).Should().BeOfType<WriteResult.Done>().Which.Results.Single().RowsAffected.Should().Be(1);
        await WaitUntilHealedAsync(cluster, 0);
        await cluster.UntilAsync(() => cluster[1].Readiness.IsReady && cluster[2].Readiness.IsReady, "the others serve again");
        Untouched(cluster, 1, 2);
        await cluster.UntilAsync(() => cluster[1].Monitor.View.Verification is not null, "that they verify each other by themselves");
        await InsertAsync(cluster, "after", 3);
        (await RowsAsync(cluster, 0, "SELECT k FROM w WHERE token = 'x1'")).Should().Equal("101");
        await cluster.CheckAsync();
        (await VerifyAsync(cluster, 2)).Outcome.Should().Be(VerificationOutcome.Equal);
    }

    [ScenarioTheory]
    [Trait("Suite", "extended")]
    [InlineData("INSERT INTO w VALUES ('y', 1)")]
    [InlineData("INSERT OR ROLLBACK INTO w VALUES ('y', 1)")]
    public async Task Writes_that_succeed_only_on_a_damaged_leader_are_undone_on_all_nodes(string sql)
    {
        await using var cluster = await StartWithRowsAsync();
        await RestartTamperedAsync(cluster, 0, "DELETE FROM w WHERE token = 'x1'");
        var good = cluster.InsertAsync(2, "good");
        (await WriteAsync(cluster, 1, sql)).Should().BeOfType<WriteResult.NotDone>().Which.Failure.Code.Should().Be(FailureCode.Constraint);
        (await good).Should().BeOfType<WriteResult.Done>();
        await WaitUntilHealedAsync(cluster, 0);
        Untouched(cluster, 1, 2);
        (await cluster.TokensAsync(0)).Should().Equal("good", "x0", "x1", "x2");
        await InsertAsync(cluster, "after", 3);
        await cluster.CheckAsync();
        (await VerifyAsync(cluster, 2)).Outcome.Should().Be(VerificationOutcome.Equal);
    }

    [ScenarioTheory]
    [Trait("Suite", "extended")]
    [InlineData(0)]
    [InlineData(2)]
    public async Task A_node_that_waits_for_a_copy_decides_about_another_database(int bad)
    {
        await using var cluster = await StartWithRowsAsync();
        var create = new WriteCommand { Operation = new CreateDatabaseOperation("other", IfNotExists: false) };
        (await cluster[0].Writes.WriteAsync(create, cluster[0].Timeouts.Default, null, default)).Should().BeOfType<WriteResult.Done>();
        await WriteOtherAsync("CREATE TABLE t AS SELECT 1 AS a");
        await cluster.SettleAsync();
        await RestartTamperedAsync(cluster, bad, "DELETE FROM w WHERE token = 'x1'");
        await RestartTamperedAsync(cluster, 1, "DELETE FROM t", "other");
        using (cluster.Network.Drop(letter => letter.Message is SnapshotRequest))
        {
            await WriteOtherAsync("UPDATE t SET a = 2");
            await cluster.UntilAsync(() => cluster[1].Replica.Health.Of("other").IsSuperseded, "node 1 needs a copy");
            (await WriteAsync(cluster, 0, Bump)).Should().BeOfType<WriteResult.Done>();
            await cluster.UntilAsync(() => cluster[bad].Replica.Health.Of("main").IsSuperseded, "node 1 has cast the deciding vote");
        }

        await WaitUntilHealedAsync(cluster, bad);

        Untouched(cluster, 2 - bad);
        (await RowsAsync(cluster, bad, "SELECT k FROM w WHERE token = 'x1'")).Should().Equal("101");

        async Task WriteOtherAsync(string sql) =>
            (await cluster[0].WriteAsync("other", [ScenarioCluster.Sql(sql)], false, null, default)).Should().BeOfType<WriteResult.Done>();
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task Several_diverging_entries_of_a_leader_are_resolved()
    {
        await using var cluster = await StartWithRowsAsync();
        await RestartTamperedAsync(cluster, 0, "DELETE FROM w WHERE token = 'x1'");
        using (cluster.Network.Drop(letter => letter.Message is ReplayVote))
        {
            for (var i = 0; i < 3; i++)
            {
                (await WriteAsync(cluster, 0, Bump))
                    .Should()
                    .BeOfType<WriteResult.Done>()
                    .Which.Results.Single()
                    .RowsAffected.Should()
                    .Be(0);
            }

            await cluster.UntilAsync(
                () => cluster[1].Monitor.View.Repair is not null && cluster[2].Monitor.View.Repair is not null,
                "both differ"
            );
        }

        await WaitUntilHealedAsync(cluster, 0);
        await cluster.UntilAsync(() => cluster[1].Readiness.IsReady && cluster[2].Readiness.IsReady, "the others serve again");
        Untouched(cluster, 1, 2);
        (await RowsAsync(cluster, 0, "SELECT k FROM w WHERE token = 'x1'")).Should().Equal("301");
        await InsertAsync(cluster, "after", 3);
        await cluster.CheckAsync();
        (await VerifyAsync(cluster, 1)).Outcome.Should().Be(VerificationOutcome.Equal);
    }

    [Scenario]
    public async Task Entries_before_a_diverging_one_are_kept_although_they_shared_its_transaction()
    {
        await using var cluster = await StartWithRowsAsync();
        await RestartTamperedAsync(cluster, 2, "DELETE FROM w WHERE token = 'x1'");
        using (cluster.Network.Drop(letter => letter.Message is ReplayVote))
        {
            var cut = cluster.Network.Drop(letter => letter.To == 2);
            await cluster.InsertAsync(0, "first");
            var before = (WriteResult.Done)await cluster.InsertAsync(0, "second");
            await WriteAsync(cluster, 0, Bump);
            await cluster.InsertAsync(0, "third");

            cut.Remove();

            await cluster.UntilAsync(() => cluster[2].Monitor.View.Repair is not null, "node 2 differs");
            cluster[2].Monitor.View.AppliedIndex.Should().Be(before.Index);
        }

        await WaitUntilHealedAsync(cluster, 2);
        Untouched(cluster, 0, 1);
        await cluster.CheckAsync();
    }

    [Scenario]
    public async Task A_diverging_follower_is_repaired()
    {
        await using var cluster = await StartWithRowsAsync();
        await RestartTamperedAsync(cluster, 2, "DELETE FROM w WHERE token = 'x1'");
        (await WriteAsync(cluster, 1, Bump)).Should().BeOfType<WriteResult.Done>();
        await WaitUntilHealedAsync(cluster, 2);
        Untouched(cluster, 0, 1);
        cluster[0].Monitor.View.Role.Should().Be(Role.Leader);
        await Wait.ForAsync(() =>
            cluster.Messages.Should().NotContain(m => m.Contains("is undecided; strong reads and writes of its database wait"))
        );
        await InsertAsync(cluster, "after", 3);
        await cluster.CheckAsync();
    }

    [ScenarioTheory]
    [Trait("Suite", "extended")]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Divergence_remains_undecided_until_a_majority_has_voted(bool isLeaderBad)
    {
        await using var cluster = await StartWithRowsAsync(TimeSpan.FromSeconds(3));
        await cluster.CrashAsync(1);
        await RestartTamperedAsync(cluster, isLeaderBad ? 0 : 2, "DELETE FROM w WHERE token = 'x1'");
        (await WriteAsync(cluster, 0, Bump)).Should().BeOfType<WriteResult.Done>();
        await cluster.UntilAsync(
            () =>
                cluster.Messages.Count(m =>
                    m.Contains("is undecided; strong reads and writes of its database wait") && m.Contains("node 1 has not reported")
                ) >= 2,
            "both say that they are undecided"
        );
        var repair = cluster[2].Monitor.View.Repair!;
        repair.Reason.Should().Contain("differs from the leader's");
        repair
            .Step.Should()
            .Contain("2 of 3 voters")
            .And.Contain("No file was replaced")
            .And.Contain("node 1 has not reported")
            .And.Contain("--keep NODE --database main");
        repair.QuarantineFolder.Should().BeNull();
        (await cluster[2].QueryAsync("main", ScenarioCluster.Sql("SELECT 1"), false, default, default))
            .Should()
            .BeOfType<QueryResult.NotDone>()
            .Which.Failure.Should()
            .BeEquivalentTo(new { Code = FailureCode.Repairing })
            .And.Subject.As<Failure>()
            .Detail.Should()
            .Contain("have not decided yet");
        var strong = (await cluster[0].QueryAsync("main", ScenarioCluster.Sql("SELECT 1"), true, default, default))
            .Should()
            .BeOfType<QueryResult.NotDone>()
            .Subject.Failure;
        strong.Code.Should().Be(FailureCode.NoQuorum);
        strong.Detail.Should().Contain("no majority confirmed this node's result");
        (await cluster[0].QueryAsync("main", ScenarioCluster.Sql("SELECT 1"), false, default, default))
            .Should()
            .BeOfType<QueryResult.Done>();
        (await cluster.InsertAsync(0, "early"))
            .Should()
            .BeOfType<WriteResult.NotDone>()
            .Which.Failure.Detail.Should()
            .Contain("does not accept writes");
        Untouched(cluster, 0, 1, 2);

        await cluster.StartAsync(1);
        await WaitUntilHealedAsync(cluster, isLeaderBad ? 0 : 2);
        Untouched(cluster, [1, isLeaderBad ? 2 : 0]);
        (await RowsAsync(cluster, isLeaderBad ? 0 : 2, "SELECT k FROM w WHERE token = 'x1'")).Should().Equal("101");
        await InsertAsync(cluster, "after", 3);
        await cluster.CheckAsync();
    }

    [Scenario]
    public async Task Divergence_is_detected_again_after_a_restart()
    {
        await using var cluster = await StartWithRowsAsync();
        await cluster.CrashAsync(1);
        await RestartTamperedAsync(cluster, 2, "DELETE FROM w WHERE token = 'x1'");
        (await WriteAsync(cluster, 0, Bump)).Should().BeOfType<WriteResult.Done>();
        await cluster.UntilAsync(() => cluster[2].Monitor.View.Repair is not null, "node 2 differs");
        await cluster.CrashAsync(2);
        using (cluster.Network.Drop(letter => letter.Message is ReplayVote))
        {
            await cluster.StartAsync(1);
            (await cluster.TokensAsync(0, isStrong: true)).Should().HaveCount(3);
            await cluster.StartAsync(2);
            await cluster.UntilAsync(() => cluster[2].Monitor.View.Repair is { QuarantineFolder: null }, "node 2 differs again");
        }

        await WaitUntilHealedAsync(cluster, 2);
        Untouched(cluster, 0, 1);
        await cluster.CheckAsync();
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task Three_of_five_voters_can_overrule_the_others()
    {
        await using var cluster = await StartWithRowsAsync(size: 5);
        await RestartTamperedAsync(cluster, 1, "DELETE FROM w WHERE token = 'x1'");
        await RestartTamperedAsync(cluster, 0, "DELETE FROM w WHERE token = 'x1'");
        await cluster.CrashAsync(4);
        (await WriteAsync(cluster, 0, Bump)).Should().BeOfType<WriteResult.Done>();
        await cluster.UntilAsync(
            () => cluster[2].Monitor.View.Repair is not null && cluster[3].Monitor.View.Repair is not null,
            "two differ, two do not"
        );
        await cluster.UntilAsync(
            () => cluster.Messages.Any(m => m.Contains("is undecided; strong reads and writes of its database wait")),
            "that does not decide it"
        );
        await cluster.StartAsync(4);
        await WaitUntilHealedAsync(cluster, 0);
        await WaitUntilHealedAsync(cluster, 1);
        Untouched(cluster, 2, 3, 4);
        await cluster.UntilAsync(() => Enumerable.Range(0, 5).All(n => cluster[n].Readiness.IsReady), "all serve");
        await InsertAsync(cluster, "after", 3);
        await cluster.CheckAsync();
        (await VerifyAsync(cluster, 4)).Outcome.Should().Be(VerificationOutcome.Equal);
    }

    /// <summary>Each digit is the number of rows that a node's file has too many.</summary>
    [ScenarioTheory]
    [InlineData("012")]
    [InlineData("0011")]
    [InlineData("01122")]
    public async Task The_recorded_result_wins_if_none_can_get_a_majority(string extraRows)
    {
        await using var cluster = await StartWithExtraRowsAsync(extraRows);
        var answer = await WriteAsync(cluster, cluster.Size - 1, Bump);
        answer
            .Should()
            .BeOfType<WriteResult.NotDone>()
            .Which.Failure.Code.Should()
            .Be(FailureCode.OutcomeUnknown, "its node had a wrong result");
        foreach (var (node, extra) in extraRows.Index())
        {
            await (extra == '0' ? Task.CompletedTask : WaitUntilHealedAsync(cluster, node));
            (await RowsAsync(cluster, node, "SELECT k FROM w WHERE token = 'x1'")).Should().Equal("101");
        }

        Untouched(cluster, 0);
        await InsertAsync(cluster, "after", 3);
        await cluster.CheckAsync();
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task The_end_of_a_tie_survives_restarts_after_one_file_is_replaced()
    {
        await using var cluster = await StartWithExtraRowsAsync("012");
        using (cluster.Network.Drop(letter => letter is { To: 2, Message: ReplayVote }))
        {
            (await WriteAsync(cluster, 0, Bump)).Should().BeOfType<WriteResult.Done>();
            await cluster.UntilAsync(() => cluster.QuarantineFiles(1).Length > 0, "node 1 has given up its file, and its vote");
            await Task.WhenAll(cluster.CrashAsync(0), cluster.CrashAsync(1), cluster.CrashAsync(2));
        }

        await TenantCluster.StartAllAsync(cluster);
        await WaitUntilHealedAsync(cluster, 2);
        Untouched(cluster, 0);
        await InsertAsync(cluster, "after", 3);
        await cluster.CheckAsync();
    }

    [Scenario]
    public async Task A_diverging_single_node_stops()
    {
        await using var cluster = await ScenarioCluster.StartAsync(_ => ScenarioCluster.Options with { Raft = new() }, size: 1);
        cluster.SaveDatabase(0);
        await InsertRowsAsync(cluster);
        (await WriteAsync(cluster, 0, Bump)).Should().BeOfType<WriteResult.Done>();
        await cluster.CrashAsync(0);
        cluster.LoseUnsynced(0);
        cluster.Tamper(0, "INSERT INTO w VALUES ('x1', 77)");
        await cluster.StartAsync(0);
        (await cluster.FailureAsync(0)).Should().Contain("differs from the leader's").And.Contain("backup");
        cluster.QuarantineFiles(0).Should().BeEmpty();
        await cluster.CrashAsync(0);
    }

    /// <summary>Starts a cluster with node 0 as leader and the rows x0, x1 and x2 with k = 0, 1 and 2.</summary>
    private static async Task<ScenarioCluster> StartWithRowsAsync(TimeSpan? requestTimeout = null, int size = 3)
    {
        var cluster = await ScenarioCluster.StartAsync(
            _ => ScenarioCluster.Options with { RequestTimeout = requestTimeout ?? ScenarioCluster.Options.RequestTimeout },
            size
        );
        await InsertRowsAsync(cluster);
        await cluster.SettleAsync();
        return cluster;
    }

    private static async Task<ScenarioCluster> StartWithExtraRowsAsync(string counts)
    {
        var cluster = await StartWithRowsAsync(size: counts.Length);
        await TenantCluster.StopAllAsync(cluster, node =>
            cluster.Tamper(node, $"INSERT INTO w SELECT 'x1', NULL FROM w LIMIT {counts[node]}")
        );
        await TenantCluster.StartAllAsync(cluster);
        await cluster.SettleAsync();
        return cluster;
    }

    private static async Task InsertRowsAsync(ScenarioCluster cluster)
    {
        for (var i = 0; i < 3; i++)
        {
            (await cluster.InsertAsync(0, $"x{i}", k: i)).Should().BeOfType<WriteResult.Done>();
        }
    }

    /// <summary>Modifies a node's database while it is stopped, and restarts the node.</summary>
    private static async Task RestartTamperedAsync(ScenarioCluster cluster, int node, string change, string database = "main")
    {
        await cluster.CrashAsync(node);
        cluster.Tamper(node, change, database);
        await cluster.StartAsync(node);
        await cluster.ElectAsync(0);
        await cluster.SettleAsync();
    }

    private static void Untouched(ScenarioCluster cluster, params int[] nodes)
    {
        foreach (var node in nodes)
        {
            cluster.QuarantineFiles(node).Should().BeEmpty($"node {node} keeps its content");
        }
    }

    private static async Task<WriteResult> WriteAsync(ScenarioCluster cluster, int node, string sql) =>
        await cluster[node].WriteAsync("main", [ScenarioCluster.Sql(sql)], false, null, default);

    private static async Task InsertAsync(ScenarioCluster cluster, string prefix, int count)
    {
        for (var i = 0; i < count; i++)
        {
            (await cluster.InsertAsync(i % cluster.Size, $"{prefix}{i}")).Should().BeOfType<WriteResult.Done>();
        }
    }

    private static async Task<IEnumerable<string>> RowsAsync(ScenarioCluster cluster, int node, string sql) =>
        (await cluster[node].QueryAsync("main", ScenarioCluster.Sql(sql), true, default, default))
            .Should()
            .BeOfType<QueryResult.Done>()
            .Subject.Rows.Rows.Select(row => row[0].ToString());

    private static async Task<VerificationResult> VerifyAsync(ScenarioCluster cluster, int node) =>
        (await cluster[node].Verifications.VerifyAsync(false, Caller.Node, default).WaitAsync(TimeSpan.FromSeconds(60), cluster.Time))
            .Should()
            .BeOfType<VerifyAnswer.Done>()
            .Subject.Result;

    private static Task WaitUntilHealedAsync(ScenarioCluster cluster, int node) =>
        cluster.UntilAsync(
            () =>
                cluster.QuarantineFiles(node).Length > 0
                && cluster[node].Monitor.View.Repair is null
                && cluster[node].Monitor.View.Verification is { } v
                && v.Nodes.Single(n => n.Node == new NodeId(node)).Health == ComparisonVerdict.Healthy,
            $"node {node} is healed and verified"
        );
}
