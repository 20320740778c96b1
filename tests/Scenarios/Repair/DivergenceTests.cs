using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Raft;
using DistDb.Node.Repair.Integrity;
using DistDb.Node.Requests.Reads;
using DistDb.Node.Transport;
using DistDb.Tests.Support;

namespace DistDb.Tests.Scenarios.Repair;

/// <summary>One node's file has other rows although its checksums are valid, as after faulty memory (docs/design/integrity.md).</summary>
public sealed class DivergenceTests
{
    private const string Bump = "UPDATE w SET k = k + 100 WHERE token = 'x1'";
    private const string Loss = "DELETE FROM w WHERE token = 'x1'";

    [ScenarioTheory]
    [InlineData(Loss)]
    [InlineData("UPDATE w SET k = 7 WHERE token = 'x1'")]
    public async Task A_follower_marks_its_file_and_follows_the_log_until_it_is_repaired(string change)
    {
        await using var cluster = await StartWithRowsAsync();
        await RestartTamperedAsync(cluster, 2, change);
        var term = cluster[0].Monitor.View.Term;
        using (cluster.Network.Drop(letter => letter is { From: 2, Message: NodeReport }))
        {
            var answer = await WriteAsync(cluster, 2, Bump);
            await cluster.InsertAsync(0, "later");
            await cluster.SettleAsync();

            answer.Should().BeOfType<WriteResult.NotDone>().Which.Failure.Code.Should().Be(FailureCode.OutcomeUnknown);
            cluster[2].Monitor.View.Repair!.Reason.Should().Contain("\"UPDATE w SET k = k + ? WHERE token = ?\"");
            (await cluster.TokensAsync(2)).Should().Contain("later");
            await RequireRefusalsAsync(cluster, 2, "differs from the leader's");
        }

        await WaitUntilHealedAsync(cluster, 2);
        Untouched(cluster, 0, 1);
        cluster[0].Monitor.View.Term.Should().Be(term);
        (await RowsAsync(cluster, 2, "SELECT k FROM w WHERE token = 'x1'")).Should().Equal("101");
        await InsertAsync(cluster, "after", 3);
        await cluster.CheckAsync();
    }

    /// <summary>The first execution on each follower has a result of its own, as if it depended on the connection's cache.</summary>
    [Scenario]
    public async Task A_file_is_not_marked_if_the_second_execution_has_the_recorded_result()
    {
        await using var cluster = await ScenarioCluster.StartAsync(hasExtension: true);

        (await WriteAsync(cluster, 1, "INSERT INTO w VALUES ('x', 1 + (calls() = 1) * 10 * machine())"))
            .Should()
            .BeOfType<WriteResult.Done>();

        await cluster.SettleAsync();
        (await RowsAsync(cluster, 1, "SELECT k FROM w")).Should().Equal("1");
        (await VerifyAsync(cluster, 2)).Outcome.Should().Be(VerificationOutcome.Equal);
        cluster.Messages.Should().NotContain(message => message.Contains("is marked"));
    }

    [ScenarioTheory]
    [InlineData(Bump, 0)]
    [InlineData("INSERT INTO w VALUES ('y', 1)", 1)]
    [InlineData("INSERT OR ROLLBACK INTO w VALUES ('y', 1)", 1)]
    public async Task Two_equal_followers_do_not_beat_the_leader(string sql, int kept)
    {
        await using var cluster = await StartWithRowsAsync();
        await RestartTamperedAsync(cluster, 0, Loss);

        var good = cluster.InsertAsync(0, "good");
        (await WriteAsync(cluster, 0, sql)).Should().BeOfType<WriteResult.Done>();

        (await good).Should().BeOfType<WriteResult.Done>();
        (await TenantCluster.AwaitAlarmAsync(cluster, "main")).Should().Contain("has a different result than on the leader");
        await Task.Delay(TimeSpan.FromSeconds(5), cluster.Time);
        Untouched(cluster, 0, 1, 2);
        await RequireRefusalsAsync(cluster, 0, "distdb doctor");
        await RequireRefusalsAsync(cluster, 1, "distdb doctor");

        await TenantCluster.KeepAsync(cluster, kept, "main");

        await WaitUntilHealedAsync(cluster, 2);
        await WaitUntilHealedAsync(cluster, 1 - kept);
        Untouched(cluster, kept);
        (await cluster.TokensAsync(2, isStrong: true)).Should().Equal(kept == 0 ? ["good", "x0", "x2"] : ["good", "x0", "x1", "x2"]);
        await InsertAsync(cluster, "after", 3);
        (await VerifyAsync(cluster, 2)).Outcome.Should().Be(VerificationOutcome.Equal);
    }

    [Scenario]
    public async Task Entries_that_share_a_transaction_with_a_differing_one_are_applied()
    {
        await using var cluster = await StartWithRowsAsync();
        await RestartTamperedAsync(cluster, 2, Loss);
        using var reports = cluster.Network.Drop(letter => letter is { From: 2, Message: NodeReport });
        using (cluster.Network.Drop(letter => letter.To == 2))
        {
            await cluster.InsertAsync(0, "first");
            await WriteAsync(cluster, 0, Bump);
            await cluster.InsertAsync(0, "third");
        }

        await cluster.SettleAsync();

        (await cluster.TokensAsync(2)).Should().Equal("first", "third", "x0", "x2");
    }

    [ScenarioTheory]
    [InlineData(3)]
    [InlineData(5)]
    public async Task An_alarm_that_is_due_to_an_absent_voter_ends_when_it_returns(int size)
    {
        await using var cluster = await StartWithRowsAsync(size: size);
        int[] bad = [.. Enumerable.Range(1, size / 2)];
        foreach (var node in bad)
        {
            await RestartTamperedAsync(cluster, node, Loss);
        }

        await cluster.CrashAsync(size - 1);
        (await WriteAsync(cluster, 0, Bump)).Should().BeOfType<WriteResult.Done>();
        await TenantCluster.AwaitAlarmAsync(cluster, "main");
        await RequireRefusalsAsync(cluster, 0, "distdb doctor");

        // Another comparison would find nothing new.
        await Task.Delay(TimeSpan.FromSeconds(10), cluster.Time);
        var last = cluster[0].Monitor.View.LastLogIndex;
        await Task.Delay(TimeSpan.FromSeconds(40), cluster.Time);
        cluster[0].Monitor.View.LastLogIndex.Should().Be(last);
        Untouched(cluster, [0, .. bad]);

        await cluster.StartAsync(size - 1);

        await Task.WhenAll(bad.Select(node => WaitUntilHealedAsync(cluster, node)));
        Untouched(cluster, 0, size - 1);
        await InsertAsync(cluster, "after", size);
        await cluster.CheckAsync();
    }

    [Scenario]
    public async Task The_next_leader_sees_the_marks_if_a_verdict_is_lost()
    {
        await using var cluster = await StartWithRowsAsync();
        await RestartTamperedAsync(cluster, 2, Loss);
        using (var verdicts = cluster.Network.Drop(letter => letter.Raft is AppendEntries append && append.Entries.Any(IsVerdict)))
        {
            await WriteAsync(cluster, 0, Bump);
            await cluster.UntilAsync(() => verdicts.Count > 0, "the leader has proposed its verdict");
            await cluster.CrashAsync(0);
        }

        await cluster.ElectAsync(1);
        await cluster.StartAsync(0);

        await WaitUntilHealedAsync(cluster, 2);
        Untouched(cluster, 0, 1);
        await cluster.CheckAsync();
    }

    [Scenario]
    public async Task A_difference_without_a_mark_stays_due_if_its_coordinator_fails_before_the_verdict()
    {
        await using var cluster = await StartWithRowsAsync();
        await RestartTamperedAsync(cluster, 2, Loss);
        using (var verdicts = cluster.Network.Drop(letter => letter.Message is ForwardedWrite { Command.Operation: VerdictOperation }))
        {
            _ = cluster[1].Verifications.VerifyAsync(repairs: true, Caller.Node, default);
            await cluster.UntilAsync(() => verdicts.Count > 0, "node 1 has proposed its verdict");
            await cluster.CrashAsync(1);
        }

        await cluster.StartAsync(1);

        await WaitUntilHealedAsync(cluster, 2);
        Untouched(cluster, 0, 1);
    }

    [ScenarioTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_node_that_crashes_before_its_copy_is_still_repaired(bool losesPower)
    {
        await using var cluster = await StartWithRowsAsync();
        await RestartTamperedAsync(cluster, 2, Loss);
        cluster.SaveDatabase(2);
        using (var chunks = cluster.Network.Drop(letter => letter.Message is SnapshotChunk))
        {
            await WriteAsync(cluster, 0, Bump);
            await cluster.UntilAsync(() => chunks.Count > 0, "node 2 has applied the verdict");
            await cluster.CrashAsync(2);
        }

        if (losesPower)
        {
            cluster.LoseUnsynced(2);
        }

        await cluster.StartAsync(2);

        await WaitUntilHealedAsync(cluster, 2);
        await cluster.CheckAsync();
    }

    [Scenario]
    public async Task A_single_node_that_differs_from_its_own_log_raises_an_alarm_and_keeps_running()
    {
        await using var cluster = await ScenarioCluster.StartAsync(_ => ScenarioCluster.Options with { Raft = new() }, size: 1);
        cluster.SaveDatabase(0);
        await InsertRowsAsync(cluster);
        (await WriteAsync(cluster, 0, Bump)).Should().BeOfType<WriteResult.Done>();
        await cluster.CrashAsync(0);
        cluster.LoseUnsynced(0);
        cluster.Tamper(0, "INSERT INTO w VALUES ('x1', 77)");

        await cluster.StartAsync(0);

        await TenantCluster.AwaitAlarmAsync(cluster, "main");
        await RequireRefusalsAsync(cluster, 0, "distdb doctor");
        await TenantCluster.KeepAsync(cluster, 0, "main");
        await InsertAsync(cluster, "after", 1);
        Untouched(cluster, 0);
    }

    [Scenario]
    public async Task A_node_whose_cluster_file_differs_stops_and_advises_a_rebuild()
    {
        await using var cluster = await StartWithRowsAsync();
        await RestartTamperedAsync(cluster, 2, "UPDATE _distdb_state SET applied_index = applied_index + 1", DatabaseName.Cluster);
        await cluster.InsertAsync(0, "between");

        await TenantCluster.ChangeAsync(cluster, new CreateDatabaseOperation("other", IfNotExists: false));

        (await cluster.FailureAsync(2)).Should().Contain("differs from the leader's").And.Contain("--rebuild");
        await cluster.CrashAsync(2);
    }

    [Scenario]
    public async Task A_leader_whose_cluster_file_loses_a_comparison_is_repaired()
    {
        await using var cluster = await StartWithRowsAsync();
        await RestartTamperedAsync(cluster, 0, "INSERT INTO _distdb_settings VALUES ('stray', 1)", DatabaseName.Cluster);

        await cluster[0].Verifications.VerifyAsync(repairs: true, Caller.Node, default);

        await WaitUntilHealedAsync(cluster, 0);
        await TenantCluster.ChangeAsync(cluster, new CreateDatabaseOperation("other", IfNotExists: false));
    }

    private static bool IsVerdict(Entry entry) => entry.ReadCommand() is WriteBatch { Writes: [{ Command.Operation: VerdictOperation }] };

    /// <summary>Requires that a node refuses writes and strong reads before their time limits, and serves local reads.</summary>
    private static async Task RequireRefusalsAsync(ScenarioCluster cluster, int node, string detail)
    {
        var write = await WriteAsync(cluster, node, "INSERT INTO w VALUES ('refused', NULL)");
        var read = await cluster[node].QueryAsync("main", ScenarioCluster.Sql("SELECT 1"), true, default, default);
        Failure[] refusals =
        [
            write.Should().BeOfType<WriteResult.NotDone>().Subject.Failure,
            read.Should().BeOfType<QueryResult.NotDone>().Subject.Failure,
        ];
        refusals.Should().OnlyContain(failure => failure.Code == FailureCode.Repairing && failure.Detail.Contains(detail));
        (await cluster.TokensAsync(node)).Should().Contain("x0");
    }

    /// <summary>Starts a cluster with node 0 as leader and the rows x0, x1 and x2 with k = 0, 1 and 2.</summary>
    private static async Task<ScenarioCluster> StartWithRowsAsync(int size = 3)
    {
        var cluster = await ScenarioCluster.StartAsync(size: size);
        await InsertRowsAsync(cluster);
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
