using DistDb.Node.Commands;
using DistDb.Node.Database.Files;
using DistDb.Node.Replication;
using DistDb.Node.Replication.Integrity;
using DistDb.Node.Replication.Reads;
using DistDb.Node.Replication.Writes;
using DistDb.Node.Transport;
using DistDb.Tests.Support;

namespace DistDb.Tests.Scenarios;

/// <summary>A database fails, heals and catches up alone, while the others go on (ADR 44).</summary>
public sealed class HealingTests
{
    private static readonly string[] _names = ["a", "b", "c"];

    private static readonly ReplicationOptions _options = ScenarioCluster.Options with
    {
        Maintenance = ScenarioCluster.Options.Maintenance with { VerifyInterval = TimeSpan.FromHours(1) },
        Log = ScenarioCluster.Options.Log with { TailEntriesMax = 10, CheckpointEntries = 5 },
    };

    [ScenarioTheory]
    [InlineData("UPDATE t SET n = n", 1)]
    [InlineData("UPDATE t SET n = n", 0)]
    [InlineData(null, 1)]
    public async Task A_changed_file_and_its_copy_do_not_outvote_a_good_one(string? write, int verifyHours)
    {
        var maintenance = _options.Maintenance with { VerifyInterval = TimeSpan.FromHours(verifyHours) };
        await using var cluster = await StartAsync(_options with { Maintenance = maintenance });
        await cluster.CrashAsync(2);
        await OutrunAsync(cluster);
        await Task.WhenAll(cluster.StopAsync(0), cluster.StopAsync(1));
        cluster.Tamper(0, "INSERT INTO t VALUES (-1)", "a");
        await Task.WhenAll(cluster.StartAsync(0), cluster.StartAsync(2));
        await cluster.ElectAsync(0);
        await cluster.UntilAsync(() => cluster[2].IsReady, "node 2 has copied the changed file");
        await (write is null ? Task.CompletedTask : DoAsync(cluster, 0, "a", write));

        await cluster.StartAsync(1);
        await Task.Delay(TimeSpan.FromSeconds(20), cluster.Time);

        cluster.QuarantineFiles(1).Should().BeEmpty();
        cluster.Messages.Should().ContainMatch(write is null ? "*found no majority*" : "*is undecided*--keep NODE --database a*");
        await WriteAsync(cluster, 1, "b");
        (await cluster[1].KeepAsync("a", Caller.Node, default)).Should().BeOfType<VerifyAnswer.Done>();
        await RequireHealedAsync(cluster, "a", 50);
    }

    [Scenario]
    public async Task Nodes_that_lose_different_databases_repair_each_other()
    {
        await using var cluster = await StartAsync();
        await StopAllAsync(cluster, node => cluster.DeleteDatabase(node, _names[node]));
        var offers = cluster.Network.Drop(letter => letter.Message is SnapshotOffer);
        await StartAllAsync(cluster);

        foreach (var (node, name) in _names.Index())
        {
            await cluster.UntilAsync(() => cluster[node].IsReady, "no node is better off, so a load balancer must keep all");
            (await cluster.InsertAsync(node, $"x{node}")).Should().BeOfType<WriteResult.Done>();
            cluster[node].Repair!.Databases.Should().Equal(name);
            (await QueryAsync(cluster, node, name))
                .Should()
                .BeOfType<QueryResult.NotDone>()
                .Which.Failure.Code.Should()
                .Be(FailureCode.Repairing);
        }

        // Node 1 skips these entries, and applies them when its copy has arrived.
        await WriteAsync(cluster, 0, "b", count: 30);
        offers.Remove();
        await RequireHealedAsync(cluster, "b", 30);
        await RequireHealedAsync(cluster, "a", 0);
    }

    [Scenario]
    public async Task Nodes_that_version_0_3_has_left_in_repairs_of_different_databases_repair_each_other()
    {
        await using var cluster = await StartAsync();
        await StopAllAsync(cluster, node =>
            File.WriteAllText(
                Path.Combine(cluster.FolderOf(node).Path, DatabaseQuarantine.MarkerName),
                $"2026-01-01T00:00:00.0000000+00:00 9 databases-20260101T000000.000Z {_names[node]} The file is damaged.\n"
            )
        );

        await StartAllAsync(cluster);

        await RequireHealedAsync(cluster, "a", 0);
        cluster.QuarantineFiles(1).Select(Path.GetFileName).Should().Equal("b.db");
    }

    [Scenario]
    public async Task Only_the_disputed_database_waits_for_the_third_vote()
    {
        await using var cluster = await StartAsync(ScenarioCluster.Options);
        await Task.WhenAll(cluster.StopAsync(1), cluster.StopAsync(2));
        cluster.Tamper(1, "INSERT INTO t VALUES (-1)", "a");
        await cluster.StartAsync(1);
        await WriteAsync(cluster, 0, "a");
        await cluster.UntilAsync(() => cluster[0].Repair is { Databases: ["a"] }, "the leader's file is disputed");

        await WriteAsync(cluster, 1, "b", count: 30);
        (await QueryAsync(cluster, 1, "b")).Should().BeOfType<QueryResult.Done>();
        await cluster.StartAsync(2);

        await RequireHealedAsync(cluster, "a", 1);
        cluster.QuarantineFiles(1).Select(Path.GetFileNameWithoutExtension).Should().Contain("a").And.OnlyContain(name => name == "a");
    }

    [ScenarioTheory]
    [InlineData("a", true)]
    [InlineData("a", false)]
    [InlineData("main", false)]
    public async Task A_database_without_a_good_copy_can_be_dropped_or_restored(string name, bool drops)
    {
        await using var cluster = await StartAsync();
        await WriteAsync(cluster, 0, "c", count: 30);
        var backups = Directory.CreateDirectory(Path.Combine(cluster.Folder, "backups")).FullName;
        (await cluster[0].Transfers.BackUpAsync("c", isStrong: true, backups, default)).Failure.Should().BeNull();
        await StopAllAsync(cluster, node => cluster.DeleteDatabase(node, name));
        await StartAllAsync(cluster);
        await WriteAsync(cluster, 1, "b", count: 30);
        await Wait.ForAsync(() => cluster[0].Repair!.Step.Should().Contain("restore or drop"));

        if (drops)
        {
            await ChangeAsync(cluster, new DropDatabaseOperation(name, IfExists: false));
            await CreateAsync(cluster, name);
        }
        else
        {
            var path = DatabaseFile.PathIn(backups, "c");
            ImportedFile.Prepare(path, foreignKeys: true, cluster[0].Extensions, [], default).Should().BeNull();
            var restored = await cluster[0].Transfers.LoadAsync(path, name, replaces: true, foreignKeys: true, Caller.Node, null, default);
            restored.Should().BeOfType<WriteResult.Done>();
        }

        await RequireHealedAsync(cluster, name, drops ? 0 : 30);
    }

    [Scenario]
    public async Task A_database_in_a_tie_can_be_dropped()
    {
        await using var cluster = await StartAsync(ScenarioCluster.Options);
        await Task.WhenAll(cluster.StopAsync(1), cluster.StopAsync(2));
        cluster.Tamper(1, "INSERT INTO t VALUES (-1)", "a");
        await cluster.StartAsync(1);
        await WriteAsync(cluster, 0, "a");

        await ChangeAsync(cluster, new DropDatabaseOperation("a", IfExists: false));
        await CreateAsync(cluster, "a");

        await RequireHealedAsync(cluster, "a", 0);
    }

    [Scenario]
    public async Task A_crash_while_a_copy_catches_up_loses_none_of_its_entries()
    {
        for (var syncCount = 1; syncCount < 20; syncCount += 2)
        {
            await using var cluster = await StartAsync();
            await cluster.StopAsync(2);
            cluster.DeleteDatabase(2, "a");
            var chunks = cluster.Network.Hold(letter => letter.Message is SnapshotChunk);
            await cluster.StartAsync(2);
            await cluster.UntilAsync(() => chunks.Count > 0, "the copy is made");
            await WriteAsync(cluster, 0, "a", count: 20);
            cluster.Machines[2].KillAtSync(syncCount, losesPower: false);
            chunks.Release();
            await Task.Delay(TimeSpan.FromSeconds(1), cluster.Time);
            cluster.Machines[2].KillAtSync(count: null);
            await cluster.CrashAsync(2);

            await cluster.StartAsync(2);

            await RequireHealedAsync(cluster, "a", 20);
        }
    }

    [Scenario]
    public async Task A_follower_that_has_missed_the_log_gets_only_the_databases_that_have_changed()
    {
        await using var cluster = await StartAsync();
        await cluster.StopAsync(2);
        await OutrunAsync(cluster);
        await ChangeAsync(cluster, new DropDatabaseOperation("c", IfExists: false));

        await cluster.StartAsync(2);

        await RequireHealedAsync(cluster, "a", 50);
        await RequireHealedAsync(cluster, "b", 0);
        var offer = cluster.Network.Sent.Select(letter => letter.Message).OfType<SnapshotOffer>().Last();
        offer.Omitted.Keys.Should().Equal("b", "main");
        File.Exists(cluster.FolderOf(2).DatabasePath("c")).Should().BeFalse();
    }

    [ScenarioTheory]
    [InlineData("a")]
    [InlineData("b")]
    public async Task A_leader_that_lacks_a_database_lets_a_follower_catch_up_with_the_others(string lost)
    {
        await using var cluster = await StartAsync();
        await cluster.StopAsync(2);
        await OutrunAsync(cluster);
        await Task.WhenAll(cluster.StopAsync(0), cluster.StopAsync(1));
        cluster.DeleteDatabase(0, lost);
        await Task.WhenAll(cluster.StartAsync(0), cluster.StartAsync(2));
        await cluster.ElectAsync(0);

        await WriteAsync(cluster, 0, "c");

        // Node 2 must keep its file of the idle database, which may be the last one.
        await (lost == "a" ? cluster.StartAsync(1) : Task.CompletedTask);
        await RequireHealedAsync(cluster, lost, lost == "a" ? 50 : 0);
    }

    [Scenario]
    public async Task A_leader_that_lacks_a_new_database_does_not_take_an_earlier_one_of_that_name_for_it()
    {
        await using var cluster = await StartAsync();
        await WriteAsync(cluster, 0, "b", count: 7);
        await cluster.SettleAsync();
        await cluster.StopAsync(2);
        await OutrunAsync(cluster);
        await ChangeAsync(cluster, new DropDatabaseOperation("b", IfExists: false));
        await ChangeAsync(cluster, new CreateDatabaseOperation("b", IfNotExists: false));
        await cluster.SettleAsync();
        await Task.WhenAll(cluster.StopAsync(0), cluster.StopAsync(1));
        cluster.DeleteDatabase(0, "b");
        await Task.WhenAll(cluster.StartAsync(0), cluster.StartAsync(2));
        await cluster.ElectAsync(0);
        await WriteAsync(cluster, 0, "c");
        await Task.Delay(TimeSpan.FromSeconds(3), cluster.Time);

        (await QueryAsync(cluster, 2, "b")).Should().BeOfType<QueryResult.NotDone>().Which.Failure.Code.Should().Be(FailureCode.Repairing);
    }

    [Scenario]
    public async Task A_file_that_the_leader_cannot_open_does_not_prevent_a_snapshot_of_the_others()
    {
        await using var cluster = await StartAsync();
        await cluster.StopAsync(2);
        await WriteAsync(cluster, 0, "b");
        await OutrunAsync(cluster);
        await Task.WhenAll(cluster.StopAsync(0), cluster.StopAsync(1));
        File.WriteAllBytes(cluster.FolderOf(0).DatabasePath("b"), new byte[10_000]);
        await Task.WhenAll(cluster.StartAsync(0), cluster.StartAsync(2));
        await cluster.ElectAsync(0);

        await WriteAsync(cluster, 0, "c");

        await cluster.StartAsync(1);
        await RequireHealedAsync(cluster, "b", 1);
    }

    [Scenario]
    public async Task A_choice_covers_the_writes_that_the_leader_executes_before_it_learns_of_it()
    {
        await using var cluster = await StartAsync(ScenarioCluster.Options);
        await Task.WhenAll(cluster.StopAsync(0), cluster.StopAsync(2));
        cluster.Tamper(0, "INSERT INTO t VALUES (-1)", "a");
        await cluster.StartAsync(0);
        await cluster.ElectAsync(0);
        var hasChosen = false;
        var late = cluster.Network.Hold(letter =>
            letter.From == 1
            && (hasChosen |= letter.Message is VerificationNotice)
            && letter.Message is VerificationNotice or ForwardedWrite
        );
        var keeping = cluster[1].KeepAsync("a", Caller.Node, default);
        await cluster.UntilAsync(() => late.Count > 0, "node 1 has compared the files");

        await WriteAsync(cluster, 0, "a");
        late.Release();

        (await keeping).Should().BeOfType<VerifyAnswer.Done>();
        await RequireHealedAsync(cluster, "a", 1);
    }

    [Scenario]
    public async Task A_choice_without_a_majority_changes_nothing()
    {
        await using var cluster = await StartAsync(ScenarioCluster.Options);
        await Task.WhenAll(cluster.StopAsync(1), cluster.StopAsync(2));
        cluster.Tamper(1, "INSERT INTO t VALUES (-1)", "a");
        await cluster.StartAsync(1);
        await WriteAsync(cluster, 0, "a");
        await cluster.UntilAsync(() => cluster[1].Repair is not null, "node 1 waits for the voters");
        await cluster.CrashAsync(0);

        (await cluster[1].KeepAsync("a", Caller.Node, default)).Should().BeOfType<VerifyAnswer.NotDone>();

        cluster[1].Repair!.Reason.Should().Contain("differs from the leader's");
    }

    [Scenario]
    public async Task A_follower_does_not_wait_for_a_sender_that_has_died()
    {
        await using var cluster = await StartAsync();
        await cluster.StopAsync(2);
        await OutrunAsync(cluster);
        var chunks = cluster.Network.Drop(letter => letter is { From: 0, Message: SnapshotChunk });
        await cluster.StartAsync(2);
        await cluster.UntilAsync(() => chunks.Count > 0, "the transfer has begun");

        await cluster.CrashAsync(0);
        await cluster.ElectAsync(1);
        var started = cluster.Time.GetTimestamp();
        await WriteAsync(cluster, 1, "b");

        cluster.Time.GetElapsedTime(started).Should().BeLessThan(TimeSpan.FromSeconds(1));
    }

    [Scenario]
    public async Task Nodes_are_not_ready_while_the_majority_waits_for_a_snapshot()
    {
        await using var cluster = await StartAsync();
        await cluster.UntilAsync(() => cluster[2].IsReady, "node 2 has caught up once");
        var entries = cluster.Network.Drop(letter => letter.To == 2);
        await OutrunAsync(cluster);
        var requests = cluster.Network.Drop(letter => letter.Message is SnapshotRequest);
        entries.Remove();
        await cluster.CrashAsync(1);
        await Task.Delay(TimeSpan.FromSeconds(3), cluster.Time);

        cluster[2].ProblemWith(ReadinessAspect.Progress).Should().Contain("needs a snapshot");
        cluster[0].ProblemWith(ReadinessAspect.Leader).Should().Contain("cannot commit");
        cluster.Running.Should().OnlyContain(node => !node.IsReady);
        for (var count = 0; count < 3; count++)
        {
            var write = new WriteCommand { Database = "b", Statements = [ScenarioCluster.Sql("UPDATE t SET n = n + 1")] };
            var result = await cluster[0].Offline.Writer.WriteAsync(write, cluster[0].RequestTimeout, memory: null);
            result.Should().BeOfType<WriteResult.Tentative>();
        }

        requests.Remove();
        await cluster.UntilAsync(() => cluster[0].Offline.Outbox.Totals.WaitingCount == 0, "the outbox is submitted");
        await RequireHealedAsync(cluster, "b", 3);
    }

    /// <summary>Starts three nodes with three databases, each with one row in <c>t(n)</c>. Node 0 leads.</summary>
    private static async Task<ScenarioCluster> StartAsync(ReplicationOptions? options = null)
    {
        var cluster = await ScenarioCluster.StartAsync(_ => options ?? _options);
        await cluster.ElectAsync(0);
        foreach (var name in _names)
        {
            await CreateAsync(cluster, name);
        }

        await cluster.SettleAsync();
        return cluster;
    }

    private static async Task StopAllAsync(ScenarioCluster cluster, Action<int> damage)
    {
        await cluster.SettleAsync();
        for (var node = 0; node < cluster.Size; node++)
        {
            await cluster.StopAsync(node);
            damage(node);
        }
    }

    private static async Task StartAllAsync(ScenarioCluster cluster)
    {
        await Task.WhenAll(Enumerable.Range(0, cluster.Size).Select(node => cluster.StartAsync(node)));
        await cluster.ElectAsync(0);
    }

    private static async Task CreateAsync(ScenarioCluster cluster, string name)
    {
        await ChangeAsync(cluster, new CreateDatabaseOperation(name, IfNotExists: false));
        await DoAsync(cluster, 0, name, "CREATE TABLE t AS SELECT 0 AS n");
    }

    private static async Task ChangeAsync(ScenarioCluster cluster, Operation operation) =>
        (await cluster[0].Writes.SubmitAsync(operation, Caller.Node, default)).Should().BeOfType<WriteResult.Done>();

    private static async Task DoAsync(ScenarioCluster cluster, int node, string database, string sql) =>
        (await cluster[node].WriteAsync(database, [ScenarioCluster.Sql(sql)], false, null, default)).Should().BeOfType<WriteResult.Done>();

    private static async Task WriteAsync(ScenarioCluster cluster, int node, string database, int count = 1)
    {
        for (var i = 0; i < count; i++)
        {
            await DoAsync(cluster, node, database, "UPDATE t SET n = n + 1");
        }
    }

    /// <summary>Writes <c>a</c> 50 times, and waits until nodes 0 and 1 lack the entries that node 2 needs next.</summary>
    private static async Task OutrunAsync(ScenarioCluster cluster)
    {
        var missed = cluster[0].LastLogIndex.Next;
        await WriteAsync(cluster, 0, "a", count: 50);
        var last = cluster[0].LastLogIndex;
        await cluster.UntilAsync(
            () => cluster.Running.Take(2).All(node => node.FirstLogIndex > missed && node.AppliedIndex >= last),
            "the logs are truncated"
        );
    }

    private static Task<QueryResult> QueryAsync(ScenarioCluster cluster, int node, string database) =>
        cluster[node]
            .Reads.QueryAsync(database, ScenarioCluster.Sql("SELECT n FROM t"), new(IsStrong: true), new(TimeSpan.FromSeconds(5)), default);

    /// <summary>Waits until no running node has a doubt, and requires the same single value on each.</summary>
    private static async Task RequireHealedAsync(ScenarioCluster cluster, string database, long value)
    {
        await Task.Delay(TimeSpan.FromSeconds(0.5), cluster.Time);
        await cluster.UntilAsync(() => cluster.Running.All(node => node is { Repair: null, IsReady: true }), "all nodes are healed");
        foreach (var node in cluster.Running)
        {
            var found = (await QueryAsync(cluster, node.Id.Value, database)).Should().BeOfType<QueryResult.Done>().Subject;
            found.Rows.Rows.Select(row => row[0].Integer).Should().Equal([value], $"node {node.Id} has the good data");
        }

        var verified = await cluster.Running.First().VerifyAsync(repairs: false, Caller.Node, default);
        verified.Should().BeOfType<VerifyAnswer.Done>().Which.Result.HasFindings.Should().BeFalse();
        cluster.ThrowIfAnyNodeFailed();
    }
}
