using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Database.Files;
using DistDb.Node.Repair.Integrity;
using DistDb.Node.Requests.Reads;
using DistDb.Node.Transport;
using DistDb.Tests.Support;
using static DistDb.Tests.Scenarios.TenantCluster;

namespace DistDb.Tests.Scenarios.Repair;

/// <summary>A database fails and heals alone, while the others go on (docs/design/integrity.md).</summary>
public sealed class HealingTests
{
    [ScenarioTheory]
    [Trait("Suite", "extended")]
    [InlineData("UPDATE t SET n = n", 1)]
    [InlineData("UPDATE t SET n = n", 0)]
    [InlineData(null, 1)]
    public async Task The_good_file_is_in_quarantine_if_a_changed_file_and_its_copy_replace_it(string? write, int verifyHours)
    {
        var maintenance = Options.Maintenance with { VerifyInterval = TimeSpan.FromHours(verifyHours) };
        await using var cluster = await StartAsync(Options with { Maintenance = maintenance });
        await cluster.CrashAsync(2);
        await OutrunAsync(cluster);
        await Task.WhenAll(cluster.StopAsync(0), cluster.StopAsync(1));
        cluster.Tamper(0, "INSERT INTO t VALUES (-1)", "a");
        await Task.WhenAll(cluster.StartAsync(0), cluster.StartAsync(2));
        await cluster.ElectAsync(0);
        await cluster.UntilAsync(() => cluster[2].Readiness.IsReady, "node 2 has copied the changed file");
        await (write is null ? Task.CompletedTask : DoAsync(cluster, 0, "a", write));

        // More than the log's tail. With a snapshot, node 1 would get a copy too.
        await WriteAsync(cluster, 0, "c", count: 30);

        await cluster.StartAsync(1);

        // A copy counts as a replica (docs/design/integrity.md), so the operator needs the file in quarantine.
        await cluster.UntilAsync(
            () => cluster.QuarantineFiles(1).Length > 0 && cluster[1].Monitor.View.Repair is null,
            "node 1 has a copy"
        );
        using var kept = PlainSqlite.Open(cluster.QuarantineFiles(1).Single(file => Path.GetFileName(file) == "a.db"));
        PlainSqlite.Texts(kept, "SELECT CAST(n AS TEXT) FROM t").Should().Equal("50");
    }

    [Scenario]
    public async Task Nodes_that_lose_different_databases_repair_each_other()
    {
        await using var cluster = await StartAsync();
        await StopAllAsync(cluster, node => cluster.DeleteDatabase(node, Names[node]));
        var offers = cluster.Network.Drop(letter => letter.Message is SnapshotOffer);
        await StartAllAsync(cluster);

        foreach (var (node, name) in Names.Index())
        {
            await cluster.UntilAsync(() => cluster[node].Readiness.IsReady, "no node is better off, so a load balancer must keep all");
            (await cluster.InsertAsync(node, $"x{node}")).Should().BeOfType<WriteResult.Done>();
            cluster[node].Monitor.View.Repair!.Databases.Should().Equal(name);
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
    public async Task Only_the_differing_database_waits_for_the_third_voter()
    {
        await using var cluster = await StartAsync(ScenarioCluster.Options);
        await Task.WhenAll(cluster.StopAsync(1), cluster.StopAsync(2));
        cluster.Tamper(1, "INSERT INTO t VALUES (-1)", "a");
        await cluster.StartAsync(1);
        await WriteAsync(cluster, 0, "a");
        await AwaitAlarmAsync(cluster, "a");

        await WriteAsync(cluster, 1, "b", count: 30);
        (await QueryAsync(cluster, 1, "b")).Should().BeOfType<QueryResult.Done>();
        await cluster.StartAsync(2);

        await RequireHealedAsync(cluster, "a", 1);
        cluster.QuarantineFiles(1).Select(Path.GetFileNameWithoutExtension).Should().Contain("a").And.OnlyContain(name => name == "a");
    }

    [ScenarioTheory]
    [Trait("Suite", "extended")]
    [InlineData("a", true)]
    [InlineData("a", false)]
    [InlineData("main", false)]
    public async Task A_database_without_a_good_copy_can_be_dropped_or_restored(string name, bool drops)
    {
        await using var cluster = await StartAsync();
        await WriteAsync(cluster, 0, "c", count: 30);
        await StopAllAsync(cluster, node => cluster.DeleteDatabase(node, name));
        await StartAllAsync(cluster);
        await WriteAsync(cluster, 1, "b", count: 30);
        await Wait.ForAsync(() => cluster[0].Monitor.View.Repair!.Step.Should().Contain("restore or drop"));

        await (drops ? RecreateAsync(cluster, name) : RestoreAsync(cluster, "c", name));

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

        await RecreateAsync(cluster, "a");

        await RequireHealedAsync(cluster, "a", 0);
    }

    [ScenarioTheory]
    [Trait("Suite", "extended")]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_difference_that_survives_a_restore_is_repaired_after_a_late_verdict(bool wasCompared)
    {
        await using var cluster = await StartWithChangedFileAsync(
            "INSERT INTO _distdb_requests VALUES ('stray', x'00', 1, 9000000000000, x'00')"
        );
        await cluster.SettleAsync();
        var verdicts = cluster.Network.Hold(letter => letter.To == 1 && letter.Message is VerificationNotice);
        var replies = cluster.Network.Drop(letter => !wasCompared && letter.From == 1 && letter.Message is ComparisonReply);
        var verified = await cluster[0].Verifications.KeepAsync("a", Caller.Node, default);
        verified.Should().BeOfType<VerifyAnswer.Done>().Which.Result.HasFindings.Should().Be(wasCompared);
        replies.Remove();
        await RestoreAsync(cluster, "c", "a");
        await cluster.SettleAsync();

        // The leader ignores these while it runs a verification, which may have passed the database before it differed.
        cluster.Network.Drop(letter => letter.Message is VerificationRequest);
        verdicts.Release();

        await cluster.UntilAsync(() => cluster.QuarantineFiles(1).Length > 0, "node 1 has found the difference again");
        await RequireHealedAsync(cluster, "a", 0);
    }

    [Scenario]
    [Trait("Suite", "extended")]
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
    [Trait("Suite", "extended")]
    public async Task A_node_catches_up_after_a_power_failure_at_any_sync_of_a_snapshot()
    {
        await using var cluster = await StartAsync();
        var machine = cluster.Machines[2];
        machine.Disk.Synced = new(machine.Folder.Path);
        machine.Disk.SyncAll();
        var (round, hasCrashed) = (0, true);
        while (hasCrashed)
        {
            await cluster.StopAsync(2);
            await OutrunAsync(cluster);
            var chunks = cluster.Network.Hold(letter => letter.Message is SnapshotChunk);
            await cluster.StartAsync(2);
            await cluster.UntilAsync(() => chunks.Count > 0, "the snapshot is made");

            // Each sync counts twice: before and after it takes effect.
            machine.KillAtSync((2 * round++) + 1, losesPower: true);
            chunks.Release();
            await cluster.UntilAsync(
                () => machine.Node is null or { Readiness.IsReady: true, Monitor.View.Repair: null },
                "node 2 has crashed or caught up"
            );
            machine.KillAtSync(count: null);
            hasCrashed = machine.Node is null;
            await cluster.CrashAsync(2);

            await cluster.StartAsync(2);

            await RequireHealedAsync(cluster, "a", 50 * round);
            cluster.QuarantineFiles(2).Should().BeEmpty("a crash must not look like damage");
        }

        round.Should().BeGreaterThan(10, "an installation has that many syncs");
    }

    [Scenario]
    [Trait("Suite", "extended")]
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
        var keeping = cluster[1].Verifications.KeepAsync("a", Caller.Node, default);
        await cluster.UntilAsync(() => late.Count > 0, "node 1 has compared the files");

        await WriteAsync(cluster, 0, "a");
        late.Release();

        (await keeping).Should().BeOfType<VerifyAnswer.Done>();
        await RequireHealedAsync(cluster, "a", 1);
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task A_choice_without_a_majority_changes_nothing()
    {
        await using var cluster = await StartAsync(ScenarioCluster.Options);
        await Task.WhenAll(cluster.StopAsync(1), cluster.StopAsync(2));
        cluster.Tamper(1, "INSERT INTO t VALUES (-1)", "a");
        await cluster.StartAsync(1);
        await WriteAsync(cluster, 0, "a");
        await cluster.UntilAsync(() => cluster[1].Monitor.View.Repair is not null, "node 1 has marked its file");
        await cluster.CrashAsync(0);

        (await cluster[1].Verifications.KeepAsync("a", Caller.Node, default)).Should().BeOfType<VerifyAnswer.NotDone>();

        cluster[1].Monitor.View.Repair!.Reason.Should().Contain("has a different result than on the leader");
    }

    [ScenarioTheory]
    [Trait("Suite", "extended")]
    [InlineData(false)]
    [InlineData(true)]
    public async Task The_record_of_a_copy_ends_with_its_database(bool missesDrop)
    {
        await using var cluster = await StartAsync();
        await cluster.StopAsync(2);
        File.Delete(cluster.FolderOf(2).DatabasePath("b"));
        File.Delete(cluster.FolderOf(2).DatabasePath("c"));
        await cluster.StartAsync(2);
        await RequireHealedAsync(cluster, "b", 0);
        Recorded().Should().Contain(["b", "c"]);

        await (missesDrop ? cluster.StopAsync(2) : Task.CompletedTask);
        await ChangeAsync(cluster, new DropDatabaseOperation("b", IfExists: false));
        await OutrunAsync(cluster);
        await (missesDrop ? cluster.StartAsync(2) : Task.CompletedTask);

        await RequireHealedAsync(cluster, "a", 50);
        Recorded().Should().Contain("c").And.NotContain("b");

        IEnumerable<string> Recorded() =>
            File.ReadAllLines(Path.Combine(cluster.FolderOf(2).Path, CopyRecords.FileName)).Select(line => line.Split(' ')[3]);
    }

    /// <summary>Starts a cluster in which another program has changed node 1's file of <c>a</c>.</summary>
    private static async Task<ScenarioCluster> StartWithChangedFileAsync(string change = "INSERT INTO t VALUES (-1)")
    {
        var cluster = await StartAsync(ScenarioCluster.Options);
        await cluster.StopAsync(1);
        cluster.Tamper(1, change, "a");
        await cluster.StartAsync(1);
        return cluster;
    }
}
