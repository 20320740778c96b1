using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Database.Files;
using DistDb.Node.Engine;
using DistDb.Node.Requests.Reads;
using DistDb.Node.Transport;
using DistDb.Tests.Support;
using static DistDb.Tests.Scenarios.TenantCluster;

namespace DistDb.Tests.Scenarios.Repair;

/// <summary>A disk changes a byte of the database <c>a</c>, so that a page has a wrong checksum (docs/design/integrity.md).</summary>
public sealed class DamagedPageTests
{
    /// <summary>Without comparisons, so that the damage is still unknown when a client meets it.</summary>
    private static ReplicationOptions Uncompared => Options with { Maintenance = ScenarioCluster.Options.Maintenance };

    [ScenarioTheory]
    [InlineData(2, 0)]
    [InlineData(2, 1)]
    [InlineData(3, 0)]
    [InlineData(3, 2)]
    public async Task A_read_gets_no_changed_value_and_the_node_repairs_itself(int size, int victim)
    {
        await using var cluster = await StartDamagedAsync(size, Uncompared, node => node == victim ? "first" : null);

        (await FailAsync(cluster, victim, "first")).Code.Should().Be(FailureCode.Repairing);
        (await ReadAsync(cluster, victim, "second", database: "b")).Should().Be("second is good");

        await RequireRepairedAsync(cluster, victim);
    }

    [ScenarioTheory]
    [InlineData(2, 0)]
    [InlineData(2, 1)]
    [InlineData(3, 0)]
    public async Task A_write_that_meets_the_damage_succeeds_with_the_good_value(int size, int victim)
    {
        await using var cluster = await StartDamagedAsync(size, Uncompared, node => node == victim ? "first" : null);

        await DoAsync(cluster, 1 - victim, "a", "UPDATE second SET v = (SELECT v FROM first)");

        await RequireRepairedAsync(cluster, victim);
        (await ReadAsync(cluster, victim, "second")).Should().Be("first is good");
    }

    [Scenario]
    public async Task A_comparison_repairs_one_of_two_voters_although_it_has_no_majority()
    {
        await using var cluster = await StartDamagedAsync(size: 2, Options, node => node == 1 ? "first" : null);

        await RequireRepairedAsync(cluster, victim: 1);
    }

    [Scenario]
    public async Task A_comparison_of_the_damaged_file_does_not_condemn_its_copy()
    {
        await using var cluster = await StartDamagedAsync(size: 3, Uncompared, node => node == 1 ? "first" : null);
        var chunks = cluster.Network.Hold(letter => letter.Message is SnapshotChunk);
        var verdicts = cluster.Network.Hold(letter => letter is { To: 1, Message: VerificationNotice });
        await FailAsync(cluster, 1, "first");
        await cluster.UntilAsync(() => chunks.Count > 0, "the copy is on its way");
        await cluster[0].Verifications.VerifyAsync(repairs: true, Caller.Node, default);

        chunks.Release();
        await RequireRepairedAsync(cluster, victim: 1);
        verdicts.Release();

        await Task.Delay(TimeSpan.FromSeconds(5), cluster.Time);
        cluster.Messages.Should().ContainSingle(message => message.Contains("the copy is installed"));
    }

    [Scenario]
    public async Task A_backup_fails_instead_of_containing_the_change_and_starts_the_repair()
    {
        await using var cluster = await StartDamagedAsync(size: 3, Uncompared, node => node == 1 ? "first" : null);
        var folder = Directory.CreateDirectory(Path.Combine(cluster.Folder, "backups")).FullName;

        var error = await Assert.ThrowsAsync<StorageFailedException>(() =>
            cluster[1].Backups.BackUpAsync("a", isStrong: true, folder, default)
        );

        error.IsOfChecksum.Should().BeTrue();

        await RequireRepairedAsync(cluster, victim: 1);
    }

    [ScenarioTheory]
    [InlineData(1, true)]
    [InlineData(2, true)]
    [InlineData(2, false)]
    public async Task Nodes_without_a_good_donor_keep_their_files_and_serve_the_rest(int size, bool compares)
    {
        await using var cluster = await StartDamagedAsync(size, compares ? Options : Uncompared, node => node == 0 ? "first" : "second");

        await FailAsync(cluster, 0, "first");
        await Task.Delay(TimeSpan.FromSeconds(20), cluster.Time);

        var failure = await FailAsync(cluster, 0, "first");
        failure.Code.Should().Be(FailureCode.SqlError);
        failure.Detail.Should().Contain("The database \"a\" is damaged").And.Contain("restore the database from a backup");
        (await cluster[0].WriteAsync("a", [ScenarioCluster.Sql("DELETE FROM first WHERE v > ''")], false, null, default))
            .Should()
            .BeOfType<WriteResult.NotDone>()
            .Which.Failure.Detail.Should()
            .Be(failure.Detail);
        (await ReadAsync(cluster, 0, "second")).Should().Be("second is good");
        await WriteAsync(cluster, size - 1, "a", count: 30);
        foreach (var node in cluster.Running)
        {
            await cluster.UntilAsync(() => node.Readiness.IsReady, "the node is ready");
            node.Monitor.View.Repair!.Step.Should().Contain("keeps the file");
            cluster.QuarantineFiles(node.Id.Value).Should().BeEmpty();
        }

        await RestoreAsync(cluster, source: "b", "a");
        await RequireHealedAsync(cluster, "a", 0);
    }

    [Scenario]
    public async Task A_damaged_node_repairs_itself_when_its_donor_returns()
    {
        await using var cluster = await StartDamagedAsync(size: 3, Uncompared, node => node < 2 ? "first" : null);
        await cluster.StopAsync(2);
        await FailAsync(cluster, 0, "first");
        await Task.Delay(TimeSpan.FromSeconds(5), cluster.Time);
        await WriteAsync(cluster, 1, "a");

        await cluster.StartAsync(2);

        await RequireRepairedAsync(cluster, victim: 0);
        await RequireRepairedAsync(cluster, victim: 1);
        await RequireHealedAsync(cluster, "a", 1);
    }

    [ScenarioTheory]
    [InlineData("a", true)]
    [InlineData("a", false)]
    [InlineData("main", false)]
    public async Task The_only_node_starts_although_it_cannot_open_a_database(string database, bool isWrittenLast)
    {
        await using var cluster = await StartAsync(Options, size: 1);
        await WriteAsync(cluster, 0, "b", count: 30);
        await Task.Delay(TimeSpan.FromSeconds(1), cluster.Time);
        await WriteAsync(cluster, 0, isWrittenLast ? "a" : "b");
        await cluster.StopAsync(0);
        FilePages.Replace(cluster.FolderOf(0).DatabasePath(database), "CREATE TABLE", "CREATE table");

        await cluster.StartAsync(0);

        await WriteAsync(cluster, 0, "b");
        (await cluster[0].WriteAsync(database, [ScenarioCluster.Sql("CREATE TABLE more(a)")], false, null, default))
            .Should()
            .BeOfType<WriteResult.NotDone>()
            .Which.Failure.Detail.Should()
            .ContainAll($"database \"{database}\"", "damaged", "restore");
        await cluster.UntilAsync(() => cluster[0].Readiness.IsReady, "the node is ready");
        await RestoreAsync(cluster, source: "c", database);
        await RequireHealedAsync(cluster, database, 0);
    }

    [Scenario]
    public async Task The_only_node_keeps_its_file_and_serves_the_others_if_it_cannot_apply_an_entry_again()
    {
        await using var cluster = await StartDamagedAsync(size: 1, Uncompared with { Log = ScenarioCluster.Options.Log }, _ => null);
        cluster.SaveDatabase(0);
        await DoAsync(cluster, 0, "a", "UPDATE first SET v = v || '!'");
        await cluster.CrashAsync(0);
        cluster.LoseUnsynced(0);
        Damage(cluster, 0, "first");

        await cluster.StartAsync(0);

        await WriteAsync(cluster, 0, "b");
        await cluster.UntilAsync(
            () => cluster[0] is { Readiness.IsReady: true, Monitor.View.Repair: not null },
            "only that lane is stopped"
        );
        (await FailAsync(cluster, 0, "second")).Detail.Should().Contain("A damaged page prevents this node from applying entry");
        cluster.QuarantineFiles(0).Should().BeEmpty();
        await RestoreAsync(cluster, source: "c", "a");
        await RequireHealedAsync(cluster, "a", 0);
    }

    [Scenario]
    public async Task A_node_that_catches_up_gets_no_copy_of_a_damaged_file()
    {
        await using var cluster = await StartDamagedAsync(size: 3, Uncompared, node => node == 0 ? "first" : null);
        await cluster.StopAsync(2);
        await OutrunAsync(cluster);

        await cluster.StartAsync(2);

        await RequireRepairedAsync(cluster, victim: 0);
        (await ReadAsync(cluster, 2, "first")).Should().Be("first is good");
        cluster.QuarantineFiles(2).Should().BeEmpty();
    }

    /// <summary>Gives <c>a</c> and <c>b</c> the tables <c>first</c> and <c>second</c>, and restarts all nodes.</summary>
    /// <param name="size">The number of voters.</param>
    /// <param name="options">The options of all nodes.</param>
    /// <param name="damagedTable">Returns the table of <c>a</c> whose page is changed on a node, or null.</param>
    private static async Task<ScenarioCluster> StartDamagedAsync(int size, ReplicationOptions options, Func<int, string?> damagedTable)
    {
        var cluster = await StartAsync(options, size);
        foreach (var (database, table) in Names.Take(2).SelectMany(name => ((string, string)[])[(name, "first"), (name, "second")]))
        {
            await DoAsync(cluster, 0, database, $"CREATE TABLE {table} AS SELECT '{table}' || ' is good' AS v");
        }

        await StopAllAsync(cluster, node =>
        {
            if (damagedTable(node) is { } table)
            {
                Damage(cluster, node, table);
            }
        });
        await StartAllAsync(cluster);
        await cluster.UntilAsync(() => cluster.Running.All(node => node.Readiness.IsReady), "all nodes are ready");
        return cluster;
    }

    /// <summary>Changes the table's own page. The change feed has the same text, in a page that every write needs.</summary>
    private static void Damage(ScenarioCluster cluster, int node, string table)
    {
        var path = cluster.FolderOf(node).DatabasePath("a");
        FilePages.Replace(path, $"{table} is good", $"{table} is evil", RootOf(path, table));
    }

    private static Task<QueryResult> QueryTableAsync(ScenarioCluster cluster, int node, string table, string database) =>
        cluster[node].QueryAsync(database, ScenarioCluster.Sql($"SELECT v FROM {table}"), isStrong: true, default, default);

    private static async Task<string> ReadAsync(ScenarioCluster cluster, int node, string table, string database = "a") =>
        (await QueryTableAsync(cluster, node, table, database)).Should().BeOfType<QueryResult.Done>().Subject.Rows.Rows.Single()[0].Text;

    private static async Task<Failure> FailAsync(ScenarioCluster cluster, int node, string table) =>
        (await QueryTableAsync(cluster, node, table, "a")).Should().BeOfType<QueryResult.NotDone>().Subject.Failure;

    private static async Task RequireRepairedAsync(ScenarioCluster cluster, int victim)
    {
        await cluster.UntilAsync(
            () => cluster.QuarantineFiles(victim).Length > 0 && cluster.Running.All(node => node.Monitor.View.Repair is null),
            $"node {victim} has replaced its file"
        );
        cluster
            .QuarantineFiles(victim)
            .Select(Path.GetFileName)
            .Should()
            .OnlyContain(name => name!.StartsWith("a" + DatabaseFile.Extension));
        (await ReadAsync(cluster, victim, "first")).Should().Be("first is good");
        cluster.ThrowIfAnyNodeFailed();
    }
}
