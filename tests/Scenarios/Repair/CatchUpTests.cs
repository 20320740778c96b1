using DistDb.Node.Backups.Recovery;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Database.Files;
using DistDb.Node.Requests.Readiness;
using DistDb.Node.Requests.Reads;
using DistDb.Node.Transport;
using DistDb.Tests.Simulator;
using DistDb.Tests.Support;
using static DistDb.Tests.Scenarios.TenantCluster;

namespace DistDb.Tests.Scenarios.Repair;

/// <summary>A node that has missed the log copies the databases that have changed, one by one (docs/design/integrity.md).</summary>
public sealed class CatchUpTests
{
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
        Copied(cluster).Should().BeEquivalentTo(DatabaseName.Cluster, "a", "history_query");
        Directory.GetDirectories(cluster.FolderOf(2).DatabasesPath).Should().BeEmpty("the outdated files are deleted");
        File.Exists(cluster.FolderOf(2).DatabasePath("c")).Should().BeFalse();
    }

    [ScenarioTheory]
    [Trait("Suite", "extended")]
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
    [Trait("Suite", "extended")]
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
    [Trait("Suite", "extended")]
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
    [Trait("Suite", "extended")]
    public async Task A_follower_does_not_wait_for_a_sender_that_has_died()
    {
        await using var cluster = await StartAsync();
        await StallTransferAsync(cluster);

        await cluster.CrashAsync(0);
        await cluster.ElectAsync(1);
        var started = cluster.Time.GetTimestamp();
        await WriteAsync(cluster, 1, "b");

        cluster.Time.GetElapsedTime(started).Should().BeLessThan(TimeSpan.FromSeconds(1));
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task A_follower_waits_only_a_second_for_a_sender_that_is_silent_but_looks_connected()
    {
        await using var cluster = await StartAsync();
        await StallTransferAsync(cluster);
        var begun = cluster.Loop.Now;

        await cluster.ElectAsync(1);
        await cluster.UntilAsync(
            () => cluster[2].Monitor.View.AppliedIndex >= cluster[1].Monitor.View.FirstLogIndex,
            "node 2 follows the log"
        );

        (cluster.Loop.Now - begun).Should().BeLessThan(TimeSpan.FromSeconds(1.5));
    }

    [Scenario]
    public async Task A_follower_asks_the_sender_of_its_snapshot_for_the_databases_first()
    {
        await using var cluster = await StartAsync();
        await cluster.StopAsync(2);
        await OutrunAsync(cluster);
        await cluster.ElectAsync(1);
        cluster.Network.Drop(letter => letter is { From: 0, Message: SnapshotOffer });

        await cluster.StartAsync(2);

        await cluster.UntilAsync(() => cluster[2].Readiness.IsReady, "it has its copies", TimeSpan.FromSeconds(1.5));
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task The_log_is_kept_while_a_node_that_no_longer_leads_sends_a_copy()
    {
        await using var cluster = await StartAsync(size: 5);
        await DoAsync(cluster, 0, "a", "CREATE TABLE filler AS SELECT zeroblob(12000000)");
        await Task.WhenAll(cluster.StopAsync(3), cluster.StopAsync(4));
        await OutrunAsync(cluster);
        SimulatedNetwork.Rule HoldChunks() => cluster.Network.Hold(letter => letter.Message is SnapshotChunk { Offset: > 1_000_000 });
        var chunks = HoldChunks();
        await cluster.StartAsync(4);
        await cluster.UntilAsync(() => chunks.Count > 0, "node 0 has sent a part");
        await cluster.ElectAsync(1);

        for (var step = 0; step < 12; step++)
        {
            await WriteAsync(cluster, 1, "b", count: 5);
            await Task.Delay(TimeSpan.FromSeconds(0.7), cluster.Time);
            chunks.Release();
            chunks = HoldChunks();
        }

        chunks.Release();
        await cluster.UntilAsync(() => cluster[4] is { Readiness.IsReady: true, Monitor.View.Repair: null }, "node 4 has caught up");
        Copied(cluster).Should().ContainSingle(name => name == "a");
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task Nodes_are_not_ready_while_the_majority_waits_for_a_snapshot()
    {
        await using var cluster = await StartAsync();
        await cluster.UntilAsync(() => cluster[2].Readiness.IsReady, "node 2 has caught up once");
        var entries = cluster.Network.Drop(letter => letter.To == 2);
        await OutrunAsync(cluster);
        var requests = cluster.Network.Drop(letter => letter.Message is SnapshotRequest);
        entries.Remove();
        await cluster.CrashAsync(1);
        await Task.Delay(TimeSpan.FromSeconds(3), cluster.Time);

        cluster[2].Readiness.ProblemWith(ReadinessAspect.Progress).Should().Contain("needs a snapshot");
        cluster[0].Readiness.ProblemWith(ReadinessAspect.Leader).Should().Contain("cannot commit");
        cluster.Running.Should().OnlyContain(node => !node.Readiness.IsReady);
        for (var count = 0; count < 3; count++)
        {
            var write = new WriteCommand { Database = "b", Statements = [ScenarioCluster.Sql("UPDATE t SET n = n + 1")] };
            var result = await cluster[0].Offline.Writer.WriteAsync(write, cluster[0].Timeouts.Default, memory: null);
            result.Should().BeOfType<WriteResult.Tentative>();
        }

        requests.Remove();
        await cluster.UntilAsync(() => cluster[0].Offline.Outbox.Totals.WaitingCount == 0, "the outbox is submitted");
        await RequireHealedAsync(cluster, "b", 3);
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task A_follower_acknowledges_entries_and_serves_its_current_databases_while_it_copies_the_others()
    {
        await using var cluster = await StartAsync();
        var copies = await FallBehindAsync(cluster);
        await cluster.CrashAsync(0);
        await cluster.ElectAsync(1);

        await WriteAsync(cluster, 1, "a");
        await WriteAsync(cluster, 2, "b");

        (await QueryAsync(cluster, 2, "b")).Should().BeOfType<QueryResult.Done>();
        (await QueryAsync(cluster, 2, "a")).Should().BeOfType<QueryResult.NotDone>().Which.Failure.Detail.Should().Contain("catching up");
        cluster[2].Monitor.View.Repair.Should().BeEquivalentTo(new { CatchingUp = true, DatabaseCount = 2 });
        cluster[2].Readiness.IsReady.Should().BeFalse();
        copies.Remove();
        await RequireHealedAsync(cluster, "a", 51);
    }

    [ScenarioTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Nothing_is_lost_with_the_only_node_that_has_applied_the_writes(bool restarts)
    {
        await using var cluster = await StartAsync();
        await FallBehindAsync(cluster);
        await cluster.CrashAsync(1);

        // Far more than the log's tail. Node 2 only stores them, and node 1 must not need a snapshot for them.
        await WriteAsync(cluster, 0, "a", count: 50);
        if (restarts)
        {
            await Task.WhenAll(cluster.CrashAsync(0), cluster.CrashAsync(2));
            await Task.WhenAll(cluster.StartAsync(0), cluster.StartAsync(2));
            await cluster.ElectAsync(0);
        }

        await WriteAsync(cluster, 0, "a", count: 50);
        await cluster.CrashAsync(0);
        cluster.Network.Heal();
        await cluster.StartAsync(1);
        await cluster.ElectAsync(2);

        await RequireHealedAsync(cluster, "a", 150);
        cluster.Wipe(0);
        await cluster.StartAsync(0);
        await cluster.UntilAsync(
            () => cluster.Running.All(node => node.Monitor.View.LastLogIndex - node.Monitor.View.FirstLogIndex < 20),
            "the logs are truncated"
        );
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task An_old_report_does_not_make_a_follower_delete_the_entries_that_its_sender_needs()
    {
        await using var cluster = await StartAsync();
        await Task.Delay(TimeSpan.FromSeconds(1), cluster.Time);
        cluster.Network.CutOff(2);
        await OutrunAsync(cluster);
        await cluster.CrashAsync(1);
        cluster.Network.Heal();
        cluster.Network.Drop(letter => letter.Message is SnapshotOffer { Database: not DatabaseName.Cluster });

        await WriteAsync(cluster, 0, "a", count: 50);
        await Task.Delay(TimeSpan.FromSeconds(2), cluster.Time);
        await cluster.CrashAsync(0);
        cluster.Network.Heal();
        await cluster.StartAsync(1);
        await cluster.ElectAsync(2);

        await RequireHealedAsync(cluster, "a", 100);
    }

    [ScenarioTheory]
    [Trait("Suite", "extended")]
    [InlineData(1, false)]
    [InlineData(3, false)]
    [InlineData(4, false)]
    [InlineData(4, true)]
    public async Task Five_voters_lose_nothing_with_the_two_nodes_that_have_applied_the_last_writes(int nextLeader, bool restarts)
    {
        await using var cluster = await StartAsync(size: 5);
        await Task.WhenAll(cluster.StopAsync(3), cluster.StopAsync(4));
        await OutrunAsync(cluster);
        var copies = cluster.Network.Drop(letter => letter.Message is SnapshotOffer { Database: not DatabaseName.Cluster });

        // Each of two nodes begins to follow the log without its file, and takes the place of one that has the file.
        foreach (var (lagging, leaving) in new[] { (3, 1), (4, 2) })
        {
            await cluster.StartAsync(lagging);
            await cluster.UntilAsync(() => cluster[lagging].Monitor.View.Repair is not null, "it follows the log without its copies");
            await cluster.CrashAsync(leaving);
            await DoAsync(cluster, 0, "a", $"CREATE TABLE filler{lagging} AS SELECT '{new string('x', 600_000)}' AS text");
            await WriteAsync(cluster, 0, "a", count: 20);
        }

        if (restarts)
        {
            await cluster.CrashAsync(4);
            await cluster.StartAsync(4);
        }

        await cluster.CrashAsync(0);
        await cluster.StartAsync(1);
        await cluster.ElectAsync(nextLeader);
        copies.Remove();

        await RequireHealedAsync(cluster, "a", 90);
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task A_node_that_cannot_store_a_copy_says_so_and_does_not_hold_the_files_of_its_senders()
    {
        await using var cluster = await StartAsync();
        await DoAsync(cluster, 0, "a", "CREATE TABLE filler AS SELECT zeroblob(6000000)");
        var offers = await FallBehindAsync(cluster);

        // A copy must leave a quarter of the reserve, which is 64 MiB.
        cluster.Machines[2].Disk.Fill(68 << 20);
        offers.Remove();

        await cluster.UntilAsync(() => cluster.Messages.Any(m => m.Contains("has received nothing", StringComparison.Ordinal)), "it warns");

        cluster[2].Monitor.View.Repair!.CatchingUp.Should().BeFalse();
        cluster[2].Monitor.View.Repair!.Step.Should().Contain("cannot be stored");
        cluster
            .Network.Sent.Should()
            .Contain(letter => letter.Message is SnapshotChunkRequest && ((SnapshotChunkRequest)letter.Message).IsEnd);
        cluster.Machines[2].Disk.Heal();
        await RequireHealedAsync(cluster, "a", 50);
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task A_slow_copy_is_made_once_although_the_log_moves_on_and_the_leader_changes()
    {
        await using var cluster = await StartAsync();
        await DoAsync(cluster, 0, "a", "CREATE TABLE filler AS SELECT zeroblob(3000000)");
        await cluster.StopAsync(2);
        await OutrunAsync(cluster);
        SimulatedNetwork.Rule HoldChunks() => cluster.Network.Hold(letter => letter.Message is SnapshotChunk { Offset: > 1_000_000 });
        var chunks = HoldChunks();
        await cluster.StartAsync(2);
        await cluster.UntilAsync(() => chunks.Count > 0, "a part has arrived");

        for (var leader = 1; leader >= 0; leader--)
        {
            await cluster.ElectAsync(leader);
            await WriteAsync(cluster, leader, "a", count: 50);
            await Task.Delay(TimeSpan.FromSeconds(1), cluster.Time);
            chunks.Release();
            chunks = HoldChunks();
        }

        chunks.Release();
        await RequireHealedAsync(cluster, "a", 150);
        Copied(cluster).Should().BeEquivalentTo(DatabaseName.Cluster, "a", "history_query");
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task Databases_that_have_arrived_survive_a_restart_and_the_death_of_their_sender()
    {
        await using var cluster = await StartAsync();
        await cluster.StopAsync(2);
        await WriteAsync(cluster, 0, "b");
        await OutrunAsync(cluster);
        var offers = cluster.Network.Drop(letter => letter.Message is SnapshotOffer { Database: "b" });
        await cluster.StartAsync(2);
        await cluster.UntilAsync(() => cluster[2].Monitor.View.Repair is { Databases: ["b"] }, "only one database is missing");

        await Task.WhenAll(cluster.CrashAsync(0), cluster.CrashAsync(2));
        offers.Remove();
        await cluster.StartAsync(2);
        cluster[2].Monitor.View.Repair.Should().BeEquivalentTo(new { CatchingUp = true, DatabaseCount = 1 });
        await cluster.ElectAsync(1);

        await RequireHealedAsync(cluster, "b", 1);
        Copied(cluster).Should().BeEquivalentTo(DatabaseName.Cluster, "a", "b", "history_query");
        cluster.QuarantineFiles(2).Should().BeEmpty();
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task A_new_node_installs_current_copies_without_a_write_ahead_log()
    {
        await using var cluster = await StartAsync();
        await DoAsync(cluster, 0, "b", "CREATE TABLE several_chunks AS SELECT randomblob(300000)");
        await OutrunAsync(cluster);
        await StopAllAsync(cluster, _ => { });
        await StartAllAsync(cluster);
        List<string> synced = [];

        await cluster.JoinAsync(3);
        cluster.Machines[3].Disk.HasSynced += path => synced.Add(Path.GetFileName(path));
        await cluster.UntilAsync(() => cluster[3].Readiness.IsReady, "the new node has all databases");

        synced.Where(file => file.StartsWith("b.db", StringComparison.Ordinal)).Should().Equal("b.db", "b.db.draft");
        await WriteAsync(cluster, 0, "b");
        await RequireHealedAsync(cluster, "b", 1);
        cluster.QuarantineFiles(3).Should().BeEmpty();
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task A_long_write_delays_only_the_copy_of_its_database()
    {
        await using var cluster = await StartAsync();
        await cluster.StopAsync(2);
        await OutrunAsync(cluster);
        using (var hold = DiskFault.Hold(cluster.FolderOf(1).DatabasePath("c") + "-wal", FaultyCall.Write))
        {
            await DoAsync(cluster, 0, "c", "UPDATE t SET n = 7");
            await cluster.UntilAsync(() => hold.HeldCount > 0, "node 1 executes the write");
            await cluster.CrashAsync(0);
            await cluster.StartAsync(2);
            await cluster.ElectAsync(1);
            var started = cluster.Time.GetTimestamp();

            await WriteAsync(cluster, 1, "b");

            cluster.Time.GetElapsedTime(started).Should().BeLessThan(TimeSpan.FromSeconds(1));
            await cluster.UntilAsync(
                () => cluster[2].Monitor.View.Repair is { Databases: ["c"] },
                "node 2 knows that its file lacks the long write"
            );
        }

        await RequireHealedAsync(cluster, "c", 7);
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task The_log_is_kept_for_a_follower_that_makes_progress()
    {
        await using var cluster = await StartAsync();
        cluster.Network.LatencyMax[2] = TimeSpan.FromMilliseconds(200);
        await WriteAsync(cluster, 2, "a");

        await WriteAsync(cluster, 0, "a", count: 300);

        (cluster[0].Monitor.View.LastLogIndex - cluster[2].Monitor.View.LastLogIndex)
            .Should()
            .BeGreaterThan(2 * Options.Log.TailEntriesMax);
        cluster.Network.LatencyMax[2] = TimeSpan.FromMilliseconds(1);
        await cluster.SettleAsync();
        await RequireHealedAsync(cluster, "a", 301);
        Copied(cluster).Should().BeEmpty();
    }

    [ScenarioTheory]
    [Trait("Suite", "extended")]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_restore_keeps_the_keys_of_a_database_that_only_the_master_lacks(bool hasReports)
    {
        await using var cluster = await StartAsync();
        WriteCommand write = new()
        {
            Database = "a",
            Statements = [ScenarioCluster.Sql("UPDATE t SET n = n + 1")],
            IdempotencyKey = "once",
        };
        (await cluster[1].Writes.WriteAsync(write, cluster[1].Timeouts.Default, null, default)).Should().BeOfType<WriteResult.Done>();
        await cluster.ElectAsync(1);
        await cluster.StopAsync(0);
        DatabaseFile.Delete(cluster.FolderOf(0).DatabasePath("a"));
        cluster.Network.Drop(letter => letter.Message is SnapshotOffer { Database: "a" });
        cluster.Network.Drop(letter => !hasReports && letter is { To: 0, Message: NodeReport });
        await cluster.StartAsync(0);
        await cluster.UntilAsync(
            () => !hasReports || cluster[0].Replica.Cluster.Reports.HoldingsOf(new(1)) is not null,
            "the leader has reported"
        );

        await RestoreAsync(cluster, "c", "a");

        var repeated = await cluster[1].Writes.WriteAsync(write, cluster[1].Timeouts.Default, null, default);
        repeated.Should().BeOfType<WriteResult.NotDone>().Which.Failure.Code.Should().Be(FailureCode.Conflict);
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task A_former_read_replica_gets_no_vote_while_the_voters_need_entries_that_it_has_deleted()
    {
        await using var cluster = await StartAsync();
        await cluster.JoinAsync(3, isReadReplica: true);
        await cluster.StopAsync(2);
        await OutrunAsync(cluster);
        var copies = cluster.Network.Drop(letter => letter is { To: 2, Message: SnapshotOffer { Database: not DatabaseName.Cluster } });
        await cluster.StartAsync(2);
        await cluster.UntilAsync(() => cluster[2].Monitor.View.Repair is not null, "node 2 follows the log without its copy");
        await cluster.CrashAsync(1);
        await WriteAsync(cluster, 0, "a", count: 50);
        await cluster.UntilAsync(
            () => cluster[3].Monitor.View.FirstLogIndex > cluster[0].Monitor.View.FirstLogIndex,
            "it has deleted more"
        );
        await cluster.StopAsync(3);

        await cluster.JoinAsync(3);
        await Task.Delay(TimeSpan.FromSeconds(5), cluster.Time);

        cluster[0].Topology.Membership.IsVoter(new(3)).Should().BeFalse("as the leader, it would make node 1 give up its file");
        copies.Remove();
        await cluster.UntilAsync(() => cluster[0].Topology.Membership.IsVoter(new(3)), "it votes");
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task A_read_replica_keeps_its_old_database_until_the_copy_has_arrived()
    {
        await using var cluster = await StartAsync();
        await cluster.JoinAsync(3, isReadReplica: true);
        await RequireHealedAsync(cluster, "a", 0);
        await cluster.StopAsync(3);
        await OutrunAsync(cluster);
        var offers = cluster.Network.Drop(letter => letter.Message is SnapshotOffer { Database: "a" });
        await cluster.JoinAsync(3, isReadReplica: true);
        await cluster.UntilAsync(() => offers.Count > 0, "the cluster's file has arrived");

        var link = cluster.Network.Drop(letter => letter.To == 3 || letter.From == 3);
        await Task.Delay(TimeSpan.FromSeconds(30), cluster.Time);
        await OutrunAsync(cluster);

        var sale = new WriteCommand { Database = "a", Statements = [ScenarioCluster.Sql("UPDATE t SET n = n + 1")] };
        (await cluster[3].Offline.Writer.WriteAsync(sale, cluster[3].Timeouts.Default, null)).Should().BeOfType<WriteResult.Tentative>();
        offers.Remove();
        link.Remove();
        await cluster.UntilAsync(() => cluster[3].Offline.Outbox.Totals.WaitingCount == 0, "the outbox is submitted");
        await RequireHealedAsync(cluster, "a", 101);
        cluster.SnapshotFiles(3).Should().BeEmpty();
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task A_new_node_votes_only_when_it_has_all_databases()
    {
        await using var cluster = await StartAsync();
        await OutrunAsync(cluster);
        var offers = cluster.Network.Drop(letter => letter.Message is SnapshotOffer { Database: "c" });

        await cluster.JoinAsync(3);
        await cluster.UntilAsync(() => cluster[3].Monitor.View.Repair is { Databases: ["c"] }, "only one database is missing");
        await Task.Delay(TimeSpan.FromSeconds(5), cluster.Time);

        cluster[0].Topology.Membership.Find(new(3))!.IsVoter.Should().BeFalse();
        offers.Remove();
        await cluster.UntilAsync(() => cluster[0].Topology.Membership.IsVoter(new(3)), "it votes");
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task The_node_with_the_only_copy_of_a_database_is_not_removed()
    {
        await using var cluster = await StartAsync();
        await StopAllAsync(cluster, node => cluster.DeleteDatabase(node, node == 2 ? "b" : "a"));
        cluster.Network.Drop(letter => letter.Message is SnapshotOffer);
        await StartAllAsync(cluster);
        await Task.Delay(TimeSpan.FromSeconds(1), cluster.Time);

        (await cluster[0].Members.RemoveAsync(new(2), Caller.Node, default))!.Detail.Should().Contain("has the database \"a\"");
    }

    [ScenarioTheory]
    [Trait("Suite", "extended")]
    [InlineData(0)]
    [InlineData(1)]
    public async Task One_of_two_voters_can_be_rebuilt(int rebuilt)
    {
        await using var cluster = await StartAsync(Options with { Raft = new() }, size: 2);
        await WriteAsync(cluster, 0, "a", count: 50);
        await Task.WhenAll(cluster.CrashAsync(0), cluster.CrashAsync(1));
        cluster.Wipe(rebuilt);
        await Task.WhenAll(cluster.StartAsync(0), cluster.StartAsync(1));
        await Task.Delay(TimeSpan.FromSeconds(5), cluster.Time);
        cluster[1 - rebuilt]
            .Readiness.ProblemWith(ReadinessAspect.Leader)
            .Should()
            .Contain("--rebuild", "only an operator knows that the log is gone");
        await cluster.StopAsync(rebuilt);

        await cluster.JoinAsync(rebuilt);

        await RequireHealedAsync(cluster, "a", 50);
        await cluster.UntilAsync(() => cluster.Running.All(node => node.Topology.Membership.Voters.Count() == 2), "both vote again");
        await cluster.CrashAsync(rebuilt);
        (await QueryAsync(cluster, 1 - rebuilt, "a")).Should().BeOfType<QueryResult.NotDone>("one of two is no majority");
    }

    [Scenario]
    public async Task A_node_that_is_catching_up_can_be_recovered_with_the_databases_that_it_has()
    {
        await using var cluster = await StartAsync(
            Options with
            {
                Raft = new() { ElectionTimeoutTicksMin = 200, ElectionTimeoutTicksMax = 300 },
            }
        );
        await FallBehindAsync(cluster);
        await WriteAsync(cluster, 2, "b");
        await Task.WhenAll(cluster.CrashAsync(0), cluster.CrashAsync(1), cluster.CrashAsync(2));

        ClusterRecovery.Recover(cluster.FolderOf(2), $"{SimulatedCluster.AddressOf(2)}").MissingDatabases.Should().Contain("a");
        await cluster.StartAsync(2);

        await cluster.UntilAsync(() => cluster[2].Readiness.IsReady, "it serves the other databases");
        var outdated = Path.Combine(cluster.FolderOf(2).DatabasesPath, "outdated");
        File.Exists(Path.Combine(outdated, "a.db")).Should().BeTrue("the operator may restore it");
        (await cluster[2].Writes.SubmitAsync(new DropDatabaseOperation("a", false), Caller.Node, default))
            .Should()
            .BeOfType<WriteResult.Done>();
        await RequireHealedAsync(cluster, "b", 1);
        Directory.Exists(outdated).Should().BeFalse();
    }

    /// <summary>Lets node 2 skip 50 writes to <c>a</c>. It gets no copy of a database until the returned rule is removed.</summary>
    private static async Task<SimulatedNetwork.Rule> FallBehindAsync(ScenarioCluster cluster)
    {
        await cluster.StopAsync(2);
        await OutrunAsync(cluster);
        var offers = cluster.Network.Drop(letter => letter.Message is SnapshotOffer { Database: not DatabaseName.Cluster });
        await cluster.StartAsync(2);
        await cluster.UntilAsync(
            () => cluster[2].Monitor.View.AppliedIndex == cluster[0].Monitor.View.LastLogIndex,
            "node 2 follows the log"
        );
        return offers;
    }

    /// <summary>The files of all snapshots that were begun.</summary>
    private static List<string> Copied(ScenarioCluster cluster)
    {
        var messages = cluster.Network.Sent.Select(letter => letter.Message).ToList();
        var begun = messages.OfType<SnapshotChunk>().Select(chunk => chunk.Id).ToHashSet();
        return messages.OfType<SnapshotOffer>().Where(offer => begun.Remove(offer.Id)).Select(offer => offer.Database).ToList();
    }

    /// <summary>Lets node 2 miss the log, and begin a transfer from node 0 whose chunks never arrive.</summary>
    private static async Task StallTransferAsync(ScenarioCluster cluster)
    {
        await cluster.StopAsync(2);
        await OutrunAsync(cluster);
        var chunks = cluster.Network.Drop(letter => letter is { From: 0, Message: SnapshotChunk });
        await cluster.StartAsync(2);
        await cluster.UntilAsync(() => chunks.Count > 0, "the transfer has begun");
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task The_time_of_a_database_does_not_go_back_on_a_leader_that_has_copied_it()
    {
        // A comparison of the copy would be an entry, and bring the time with it.
        await using var cluster = await StartAsync(
            Options with
            {
                Maintenance = Options.Maintenance with { VerifyInterval = TimeSpan.Zero },
            }
        );
        await cluster.StopAsync(2);
        cluster.ShiftClocks(TimeSpan.FromMinutes(10));
        await Task.Delay(TimeSpan.FromSeconds(1), cluster.Time);
        await DoAsync(cluster, 0, "a", "CREATE TABLE times AS SELECT unixepoch() AS first");
        await OutrunAsync(cluster);
        cluster.ShiftClocks(TimeSpan.Zero);
        cluster.Network.Drop(letter => letter is { From: 2, Message: ForwardedWrite { Command.Operation: CompareOperation } });
        await cluster.StartAsync(2);
        await cluster.UntilAsync(() => cluster[2] is { Readiness.IsReady: true, Monitor.View.Repair: null }, "node 2 has its copies");
        await cluster.ElectAsync(2);

        await DoAsync(cluster, 2, "a", "UPDATE t SET n = unixepoch() >= (SELECT first FROM times)");

        await RequireHealedAsync(cluster, "a", 1);
    }
}
