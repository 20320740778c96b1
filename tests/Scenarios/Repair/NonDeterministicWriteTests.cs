using DistDb.Data.Core;
using DistDb.Node.Cluster;
using DistDb.Node.Cluster.Health;
using DistDb.Node.Commands;
using DistDb.Node.Database.Files;
using DistDb.Node.Lanes.Transactions;
using DistDb.Node.Repair.Integrity;
using DistDb.Node.Requests.Readiness;
using DistDb.Node.Requests.Reads;
using DistDb.Node.Transport;
using DistDb.Tests.Support;
using static DistDb.Tests.Scenarios.TenantCluster;

namespace DistDb.Tests.Scenarios.Repair;

/// <summary>The tenant of the database <c>b</c> uses the <see cref="NodeDependentExtension"/>. The other tenants must not notice.</summary>
public sealed class NonDeterministicWriteTests
{
    /// <summary>Each node gets another result.</summary>
    private const string Tie = "UPDATE t SET n = 100 + machine()";

    [ScenarioTheory]
    [InlineData(2, Tie)]
    [InlineData(3, Tie)]
    [InlineData(4, "UPDATE t SET n = 100 + machine() % 2")]
    public async Task They_raise_an_alarm_for_their_database_alone(int size, string sql)
    {
        await using var cluster = await StartAsync(size: size, hasExtension: true);
        var term = cluster[0].Monitor.View.Term;

        // The marks alone rule out a majority, so the alarm needs no comparison.
        using (cluster.Network.Drop(letter => letter.Message is ComparisonReply))
        {
            await DoAsync(cluster, 0, "b", sql);
            (await AwaitAlarmAsync(cluster, "b")).Should().Contain("machine()");
        }

        await OutrunAsync(cluster);
        await Task.Delay(TimeSpan.FromSeconds(15), cluster.Time);

        cluster.Running.SelectMany(node => Enum.GetValues<ReadinessAspect>().Select(node.Readiness.ProblemWith)).Should().AllBe(null);
        cluster.Running.Should().OnlyContain(node => node.Monitor.View.Term == term && cluster.QuarantineFiles(node.Id.Value).Length == 0);
        (await BackUpAsync(cluster, 0)).Should().Equal("b");
        (await BackUpAsync(cluster, 1)).Should().Equal("b");
        var leased = await cluster[0]
            .Reads.QueryAsync("b", ScenarioCluster.Sql("SELECT 1"), ReadConsistency.Leased, new(TimeSpan.FromSeconds(5)), default);
        leased.Should().BeOfType<QueryResult.NotDone>().Which.Failure.Should().Be(Alarm.RefusalOf("b"));
        await KeepAsync(cluster, 0, "b");
        await RequireHealedAsync(cluster, "b", 100);
    }

    [Scenario]
    public async Task Nodes_that_agree_by_chance_cause_few_copies_and_no_election()
    {
        await using var cluster = await StartAsync(hasExtension: true);
        var (term, acknowledgedCount) = (cluster[0].Monitor.View.Term, 0);

        for (var count = 0; count < 50; count++)
        {
            var result = await cluster[0].WriteAsync("b", [ScenarioCluster.Sql("INSERT INTO t VALUES (coin())")], false, null, default);
            acknowledgedCount += result is WriteResult.Done ? 1 : 0;
            await WriteAsync(cluster, count % 3, "a");
            await Task.Delay(TimeSpan.FromSeconds(1), cluster.Time);
        }

        await AwaitAlarmAsync(cluster, "b");
        cluster[0].Monitor.View.Term.Should().Be(term);
        cluster.Messages.Count(message => message.Contains("the copy is installed")).Should().BeLessThan(acknowledgedCount);
        await KeepAsync(cluster, 0, "b");
        await DoAsync(cluster, 0, "b", "CREATE TABLE counted AS SELECT count(*) - 1 AS n FROM t");
        await DoAsync(cluster, 0, "b", "DELETE FROM t");
        await DoAsync(cluster, 0, "b", "INSERT INTO t SELECT n FROM counted");
        await RequireHealedAsync(cluster, "b", acknowledgedCount);
    }

    [ScenarioTheory]
    [InlineData(0, 1)]
    [InlineData(100, 3)]
    public async Task Coins_lose_no_acknowledged_write(int pauseMs, int nodeCount)
    {
        await using var cluster = await StartAsync(hasExtension: true);
        var (term, acknowledgedCount) = (cluster[0].Monitor.View.Term, 0);
        for (var count = 0; count < 60; count++)
        {
            var result = await cluster[count % nodeCount]
                .WriteAsync("b", [ScenarioCluster.Sql("INSERT INTO t VALUES (coin())")], false, null, default);
            acknowledgedCount += result is WriteResult.Done ? 1 : 0;
            await Task.Delay(TimeSpan.FromMilliseconds(pauseMs), cluster.Time);
        }

        await Task.Delay(TimeSpan.FromSeconds(5), cluster.Time);
        await (cluster[0].Monitor.View.Alarms.Count > 0 ? KeepAsync(cluster, 0, "b") : Task.CompletedTask);
        await Task.Delay(TimeSpan.FromSeconds(5), cluster.Time);

        cluster[0].Monitor.View.Term.Should().Be(term);
        var rows = await ValuesAsync(cluster, 0, "SELECT n FROM t");
        rows.Count.Should().BeGreaterThan(acknowledgedCount);
        (await ValuesAsync(cluster, 1, "SELECT n FROM t")).Should().Equal(rows);
        (await ValuesAsync(cluster, 2, "SELECT n FROM t")).Should().Equal(rows);
    }

    /// <param name="pauseMs">With a short pause, the next write already differs when a new copy is compared to confirm it.</param>
    [ScenarioTheory]
    [InlineData(300)]
    [InlineData(20)]
    public async Task A_tenant_cannot_cause_copies_and_verifications_without_pause(int pauseMs)
    {
        await using var cluster = await StartAsync(hasExtension: true);

        for (var start = cluster.Time.GetTimestamp(); cluster.Time.GetElapsedTime(start) < TimeSpan.FromSeconds(30); )
        {
            await DoAsync(cluster, 0, "b", "UPDATE t SET n = n + 1 + (machine() = 2)");
            await Task.Delay(TimeSpan.FromMilliseconds(pauseMs), cluster.Time);
        }

        // With pauses that double from a second on, the leader begins five comparisons, and each may be followed by a failed confirmation.
        cluster.Messages.Count(message => message.Contains("the copy is installed")).Should().BeInRange(2, 10);
        cluster.Messages.Count(message => message.Contains("Verified ")).Should().BeLessThan(15, "each of three nodes logs each one");
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task An_alarm_that_follows_a_repair_causes_no_endless_verifications_of_all_databases()
    {
        await using var cluster = await StartAsync(hasExtension: true);
        using (var requests = cluster.Network.Hold(letter => letter is { From: 2, Message: ForwardedWrite }))
        {
            var copyCount = Count("the copy is installed");
            await DoAsync(cluster, 0, "b", "UPDATE t SET n = 1 + (machine() = 2)");
            await cluster.UntilAsync(() => Count("the copy is installed") > copyCount, "node 2 has a copy");
            await DoAsync(cluster, 0, "b", "UPDATE t SET n = 100 + machine()");
            await AwaitAlarmAsync(cluster, "b");
            requests.Release();
        }

        await DelayAsync(30);
        var before = Count("Verified ");
        await DelayAsync(90);
        Count("Verified ").Should().Be(before);

        int Count(string text) => cluster.Messages.Count(message => message.Contains(text));
        Task DelayAsync(int seconds) => Task.Delay(TimeSpan.FromSeconds(seconds), cluster.Time);
    }

    [Scenario]
    public async Task A_file_with_a_damaged_page_is_not_kept_at_the_cost_of_all_others()
    {
        await using var cluster = await StartAsync(ScenarioCluster.Options, hasExtension: true);
        await DoAsync(cluster, 0, "b", "CREATE TABLE s AS SELECT 'it is ' || 'good' AS v");
        await DoAsync(cluster, 0, "b", "CREATE INDEX i ON s(v)");
        await DoAsync(cluster, 0, "b", Tie);
        await AwaitAlarmAsync(cluster, "b");
        var path = cluster.FolderOf(0).DatabasePath("b");
        await ChangeStoppedAsync(cluster, 0, () => FilePages.Replace(path, "it is good", "it is evil", RootOf(path, "i")));

        (await cluster[0].Verifications.KeepAsync("b", Caller.Node, default)).Should().BeOfType<VerifyAnswer.NotDone>();

        await cluster.SettleAsync();
        Enumerable.Range(0, 3).SelectMany(cluster.QuarantineFiles).Should().BeEmpty();
        await KeepAsync(cluster, 1, "b");
        await RequireHealedAsync(cluster, "b", 101);
    }

    [Scenario]
    public async Task Repeated_repairs_do_not_make_a_node_give_up()
    {
        await using var cluster = await StartAsync(hasExtension: true);

        for (var count = 0; count < 6; count++)
        {
            await DoAsync(cluster, 0, "b", "UPDATE t SET n = n + 1 + (machine() = 2)");
            await cluster.UntilAsync(
                () => cluster.Messages.Count(message => message.Contains("the copy is installed")) > count,
                "node 2 has a copy"
            );
        }

        await RequireHealedAsync(cluster, "b", 6);
    }

    /// <summary>The leader's file is never marked, and the next write differs before a comparison can confirm its new copy.</summary>
    [Scenario]
    public async Task Repeated_choices_of_an_operator_do_not_make_the_leader_give_up()
    {
        await using var cluster = await StartWithAlarmAsync();

        for (var count = 1; count <= 2 * FileHealth.RepairCountMax; count++)
        {
            await KeepAsync(cluster, 1, "b");
            using var confirmations = cluster.Network.Drop(letter => letter.Message is ComparisonReply);
            await cluster.UntilAsync(
                () => cluster.Messages.Count(message => message.Contains("the copy is installed")) >= 2 * count,
                "nodes 0 and 2 have a copy"
            );
            await DoAsync(cluster, 0, "b", Tie);
            await AwaitAlarmAsync(cluster, "b");
        }

        await KeepAsync(cluster, 1, "b");
        await RequireHealedAsync(cluster, "b", 101);
    }

    [Scenario]
    public async Task Marks_and_alarms_survive_restarts_and_a_marked_leader_refuses_writes()
    {
        await using var cluster = await StartWithAlarmAsync();
        await OutrunAsync(cluster);

        await StopAllAsync(cluster, _ => { });
        await StartAllAsync(cluster);
        await cluster.ElectAsync(1);

        cluster.Running.Select(node => node.Replica.Cluster.Health.Of("b").Mark is not null).Should().Equal(false, true, true);
        var write = await cluster[0].WriteAsync("b", [ScenarioCluster.Sql("UPDATE t SET n = 0")], false, null, default);
        write.Should().BeOfType<WriteResult.NotDone>().Which.Failure.Should().Be(Alarm.RefusalOf("b"));
        await KeepAsync(cluster, 2, "b");
        await RequireHealedAsync(cluster, "b", 102);
    }

    [ScenarioTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task An_absent_node_follows_the_operators_choice(bool missesEntry)
    {
        await using var cluster = await StartWithAlarmAsync();
        await cluster.CrashAsync(2);
        await KeepAsync(cluster, 1, "b");
        await RequireHealedAsync(cluster, "b", 101);
        await (missesEntry ? OutrunAsync(cluster) : Task.CompletedTask);

        await cluster.StartAsync(2);

        await RequireHealedAsync(cluster, "b", 101);
    }

    [ScenarioTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_drop_or_a_restore_ends_the_alarm_and_a_late_verdict_is_refused(bool drops)
    {
        await using var cluster = await StartWithAlarmAsync();
        var comparedAt = cluster[0].Monitor.View.LastLogIndex.Value;

        await (drops ? RecreateAsync(cluster, "b") : RestoreAsync(cluster, "c", "b"));

        await RequireRefusedAsync(cluster, new RepairOperation("b", comparedAt) { Replaced = [0] });
        await RequireRefusedAsync(cluster, new AlarmOperation("b", comparedAt, comparedAt, "It is late."));
        await RequireHealedAsync(cluster, "b", 0);
        Enumerable.Range(0, 3).SelectMany(cluster.QuarantineFiles).Should().BeEmpty();
    }

    [Scenario]
    public async Task A_repair_is_refused_if_its_comparison_precedes_an_alarm_or_another_repair()
    {
        await using var cluster = await StartWithAlarmAsync();
        var alarmAt = cluster[0].Monitor.View.Alarms["b"].Index;
        await RequireRefusedAsync(cluster, new RepairOperation("b", alarmAt - 1) { Replaced = [1] });

        await KeepAsync(cluster, 1, "b");

        await RequireRefusedAsync(cluster, new RepairOperation("b", alarmAt + 1) { Replaced = [1] });
        await RequireHealedAsync(cluster, "b", 101);
    }

    [ScenarioTheory]
    [InlineData(0)]
    [InlineData(1)]
    public async Task A_repair_does_not_take_the_only_file_with_a_later_write(int leader)
    {
        await using var cluster = await StartAsync(ScenarioCluster.Options, hasExtension: true);
        var comparedAt = cluster[0].Monitor.View.LastLogIndex.Value;
        using (cluster.Network.Drop(letter => letter.Message is NodeReport or ComparisonReply))
        {
            await DoAsync(cluster, 0, "b", "UPDATE t SET n = 100 + (machine() > 0)");
            await cluster.ElectAsync(leader);

            await RequireRefusedAsync(cluster, new RepairOperation("b", comparedAt) { Replaced = [0] });
        }

        await AwaitAlarmAsync(cluster, "b");
        await KeepAsync(cluster, 0, "b");
        await RequireHealedAsync(cluster, "b", 100);
    }

    [Scenario]
    public async Task A_repair_clears_no_mark_that_is_newer_than_its_comparison()
    {
        await using var cluster = await StartAsync(ScenarioCluster.Options, hasExtension: true);
        using var reports = cluster.Network.Drop(letter => letter is { From: 2, Message: NodeReport });
        var compared = await DifferAsync();
        var comparedAt = cluster[0].Monitor.View.LastLogIndex.Value;
        var newer = await DifferAsync();

        await ChangeAsync(cluster, new RepairOperation("b", comparedAt) { ClearedMarks = [compared] });

        await cluster.SettleAsync();
        cluster[2].Replica.Cluster.Health.Of("b").Mark!.Id.Should().Be(newer);

        async Task<ulong> DifferAsync()
        {
            await DoAsync(cluster, 0, "b", "UPDATE t SET n = n + 1 + (machine() = 2)");
            await cluster.SettleAsync();
            return cluster[2].Replica.Cluster.Health.Of("b").Mark!.Id;
        }
    }

    [Scenario]
    public async Task A_new_node_copies_a_marked_file_if_there_is_no_other()
    {
        await using var cluster = await StartWithAlarmAsync();
        await OutrunAsync(cluster);
        await cluster.CrashAsync(0);
        cluster.Wipe(0);
        await cluster.ElectAsync(1);

        await cluster.StartAsync(0);

        await cluster.UntilAsync(
            () => cluster[0].Readiness.IsReady && cluster[0].Replica.Storage.Databases.Missing.All.IsEmpty,
            "it has all databases"
        );
        cluster[0].Replica.Cluster.Health.Of("b").Mark.Should().NotBeNull("a copy keeps the mark");
        await OutrunAsync(cluster);
        (await AwaitAlarmAsync(cluster, "b")).Should().Contain("machine()");
        await KeepAsync(cluster, 2, "b");
        await RequireHealedAsync(cluster, "b", 102);
    }

    [Scenario]
    public async Task The_other_files_are_in_quarantine_if_the_chosen_one_is_lost_before_their_copies()
    {
        await using var cluster = await StartWithAlarmAsync();
        using (cluster.Network.Drop(letter => letter.Message is SnapshotChunk))
        {
            await KeepAsync(cluster, 2, "b");
            await cluster.SettleAsync();
            await cluster.StopAsync(2);
        }

        cluster.DeleteDatabase(2, "b");
        await cluster.StartAsync(2);
        await cluster.SettleAsync();

        // An import needs a single file, so it is read with its write-ahead log first.
        var path = Path.Combine(cluster.Folder, "rescued.db");
        using (
            var quarantined = PlainSqlite.Open(cluster.QuarantineFiles(1).Single(file => file.EndsWith("b.db", StringComparison.Ordinal)))
        )
        {
            PlainSqlite.Run(quarantined, $"VACUUM INTO '{path}'");
        }

        ImportedFile.Prepare(path, foreignKeys: true, cluster[0].Databases.Extensions, [], default).Should().BeNull();
        (await cluster[0].Loader.LoadAsync(path, "b", replaces: true, foreignKeys: true, Caller.Node, null, default))
            .Should()
            .BeOfType<WriteResult.Done>();
        await RequireHealedAsync(cluster, "b", 101);
    }

    [ScenarioTheory]
    [InlineData(1)]
    [InlineData(3)]
    public async Task A_read_replica_never_counts_and_is_repaired(int voterCount)
    {
        await using var cluster = await StartAsync(size: voterCount, hasExtension: true);
        await cluster.JoinAsync(voterCount, isReadReplica: true);
        await cluster.UntilAsync(() => cluster[voterCount].Readiness.IsReady && cluster.IsSettled(), "the read replica has joined");

        await DoAsync(cluster, 0, "b", $"UPDATE t SET n = 100 + (machine() = {voterCount})");

        await RequireHealedAsync(cluster, "b", 100);
        cluster.Messages.Should().NotContain(message => message.Contains("Alarm"));
        var kept = await cluster[voterCount].Verifications.KeepAsync("b", Caller.Node, default);
        kept.Should().BeOfType<VerifyAnswer.NotDone>().Which.Failure.Detail.Should().Contain("not a voter");
    }

    [Scenario]
    public async Task An_alarm_ends_the_transaction_that_has_the_write_lock()
    {
        await using var cluster = await StartAsync(hasExtension: true);
        var (limit, options) = (
            TimeSpan.FromSeconds(30),
            new TransactionOptions
            {
                Database = "b",
                Mode = TransactionMode.Immediate,
                Client = "127.0.0.1",
            }
        );
        using var transaction = cluster[1].Transactions.Open(options, out _)!;
        (await transaction.BeginAsync(limit, default)).Should().BeNull();
        (await transaction.RunAsync(ScenarioCluster.Sql("UPDATE t SET n = 5"), limit, default)).Failure.Should().BeNull();
        using (cluster.Network.Drop(letter => letter.Message is ComparisonReply))
        {
            await ChangeAsync(
                cluster,
                new AlarmOperation("b", cluster[0].Monitor.View.LastLogIndex.Value, Since: 1, "A test has raised it.")
            );

            (await transaction.CommitAsync(limit, default)).Should().BeOfType<WriteResult.NotDone>();
        }

        // The comparison finds equal files, and ends the alarm.
        await RequireHealedAsync(cluster, "b", 0);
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

    /// <summary>Node 0 has the only unmarked file of <c>b</c>. Each node's row is 100 plus its id.</summary>
    private static async Task<ScenarioCluster> StartWithAlarmAsync()
    {
        var cluster = await StartAsync(hasExtension: true);
        await DoAsync(cluster, 0, "b", Tie);
        await AwaitAlarmAsync(cluster, "b");
        return cluster;
    }

    private static async Task RequireRefusedAsync(ScenarioCluster cluster, VerdictOperation verdict) =>
        (await cluster[0].Writes.SubmitAsync(verdict, Caller.Node, default))
            .Should()
            .BeOfType<WriteResult.NotDone>()
            .Which.Failure.Code.Should()
            .Be(FailureCode.Conflict);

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
