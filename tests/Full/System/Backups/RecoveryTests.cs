using System.Globalization;
using DistDb.Node.Backups;
using DistDb.Tests.Support;

namespace DistDb.Tests.System.Backups;

/// <summary>Temporary and permanent loss of the majority.</summary>
public sealed class RecoveryTests
{
    [Fact]
    [Trait("Suite", "large")]
    public async Task Nodes_report_a_voter_that_is_missing_because_it_has_lost_its_log()
    {
        await using var cluster = await ProcessCluster.StartAsync(2, "--timeout", "2s");
        await cluster.WaitUntilAsync("node 1 has reported", async () => (await RunAsync(cluster, "status")).Code == 0);
        foreach (var node in cluster.Nodes.Skip(1))
        {
            node.Kill();
        }

        await cluster.WaitUntilAsync("there is no leader", async () => !await cluster[0].IsReadyAsync());
        cluster[1].Start("--rebuild");
        await cluster.WaitUntilAsync("it runs", async () => await cluster[1].StatusAsync() is not null);

        await Wait.ForAsync(async () =>
        {
            var write = await cluster[0].ExecAsync("CREATE TABLE t (a)");
            write.Detail.Should().Contain("node 1 has lost its log").And.Contain("cannot reach node 2");
            write.Detail.Should().NotContain("recover", "a missing node may return");
            (await cluster[1].GetAsync("/health/ready"))
                .Detail.Should()
                .Match("*is waiting for the other voters to add it*another address, start it with --advertise*");
            (await RunAsync(cluster, "status", "--url", cluster[1].Address.ToString()))
                .Output.Should()
                .Contain("does not know the members");
            (await RunAsync(cluster, "doctor"))
                .Output.Should()
                .Contain("Node 1 is not ready", "its last report before the loss is outdated");
        });
    }

    [Fact]
    public async Task Recovered_cluster_makes_its_own_backup_at_once()
    {
        await using var storage = ProcessCluster.CreateEmpty();
        var (backups, archive) = (Path.Combine(storage.Folder, "backups"), Path.Combine(storage.Folder, "log"));
        await using var cluster = await ProcessCluster.StartAsync(2, "--backup-to", backups, "--archive", archive, "--archive-every", "1s");
        await cluster.WaitUntilAsync("there is a backup", () => Names().Length == 1);
        var old = Names()[0];
        await cluster.WaitUntilAsync("a new backup gets a later time", () =>
            DateTimeOffset.UtcNow > BackupName.TryParse(old)!.MadeAt.AddSeconds(1)
        );
        await cluster.WaitUntilArchivedAsync((await cluster.Master.ExecAsync("CREATE TABLE t AS SELECT 'before' AS a")).Index);
        foreach (var node in cluster.Nodes)
        {
            node.Kill();
        }

        (await RecoverAsync(cluster, 0, "--force", "--yes")).Code.Should().Be(0);
        await cluster.RestartAsync(cluster.Master);
        await cluster.WaitUntilArchivedAsync((await cluster.Master.ExecAsync("INSERT INTO t VALUES ('after')")).Index);

        await cluster.WaitUntilAsync("the new cluster has a backup", () => Names().Length == 2);
        (await RestoreAsync("latest", "null")).Rows.Should().Be("""[["before"],["after"]]""");
        (await RestoreAsync("earlier", $"\"{old}\"")).Rows.Should().Be("""[["before"],["after"]]""", "the new timeline continues the log");
        var tool = await RunAsync(
            cluster,
            "restore",
            "--from",
            Path.Combine(backups, old),
            "--archive",
            archive,
            "--at",
            "last",
            "--replace",
            "--timeline",
            BackupName.TryParse(old)!.Timeline!
        );
        (tool.Code, tool.Error.Contains("no writes from this cluster's timeline", StringComparison.Ordinal))
            .Should()
            .Be((0, true), tool.Error);
        (await cluster.Master.QueryAsync("SELECT a FROM t")).Rows.Should().Be("""[["before"]]""");

        string[] Names() => Directory.Exists(backups) ? [.. Directory.GetFiles(backups, "*.list").Select(f => Path.GetFileName(f))] : [];

        async Task<(string Answer, string Rows)> RestoreAsync(string database, string backup)
        {
            var body = $$"""{"database":"{{database}}","source":"main","backup":{{backup}},"at":"last"}""";
            var restored = await cluster.Master.PostAsync("/backups/restore", body);
            restored.IsOk.Should().BeTrue(restored.Text);
            var read = await cluster.Master.PostAsync($$"""{"command":"query","database":"{{database}}","query":"SELECT a FROM t"}""");
            return (restored.Text, read.Rows);
        }
    }

    [Fact]
    public async Task A_feed_continues_after_a_recovery_only_from_a_position_that_has_survived()
    {
        await using var cluster = await ProcessCluster.StartAsync();
        var kept = (await cluster.Master.ExecAsync("CREATE TABLE t (a)")).Index;
        var old = (await cluster.Master.GetAsync("/status")).Json.GetProperty("cluster_id").GetString()![..8];
        await cluster.ConvergeAsync();
        await cluster[2].StopAsync();
        var lost = 0L;
        for (var i = 0; i < 15; i++)
        {
            lost = (await cluster.Master.ExecAsync("INSERT INTO t VALUES ('lost')")).Index;
        }

        cluster[0].Kill();
        cluster[1].Kill();
        (await RecoverAsync(cluster, 2, "--force", "--yes")).Item1.Should().Be(0);
        cluster[2].Start();
        await cluster.WaitUntilAsync("it is ready", cluster[2].IsReadyAsync);
        while ((await cluster[2].ExecAsync("INSERT INTO t VALUES ('new')")).Index <= lost) { }

        var client = new TokenClient(cluster[2].Address, "none");
        var own = (await client.GetAsync("/status")).Json.GetProperty("cluster_id").GetString()![..8];
        var ambiguous = await client.GetAsync($"/changes?from={lost}");
        ambiguous.Status.Should().Be(400);
        ambiguous.Text.Should().Contain($"{lost}@{own}");
        (await client.GetAsync($"/changes?from={lost}@{old}")).Code.Should().Be("changes_gone");
        foreach (var from in (string[])[$"{kept}", $"{kept}@{old}", $"{lost}@{own}"])
        {
            (await client.GetAsync($"/changes?from={from}")).Text.Should().Contain("\"new\"", from);
        }
    }

    [Fact]
    public async Task Survivor_can_start_a_new_cluster_that_the_other_nodes_join()
    {
        await using var cluster = await ProcessCluster.StartAsync();
        (await cluster.Master.ExecAsync("CREATE TABLE t (a)")).Status.Should().Be(200);
        (await cluster.Master.ExecAsync("INSERT INTO t VALUES ('kept')")).Status.Should().Be(200);
        await cluster.ConvergeAsync();
        foreach (var node in cluster.Nodes)
        {
            node.Kill();
        }

        // Without --force, without a confirmation, or while the node is running, the command must have no effect.
        var (code, output, _) = await RecoverAsync(cluster, 2);
        code.Should().Be(2);
        output.Should().Contain("removed     node 0").And.Contain("Writes that only the other nodes have are lost");
        (code, output, _) = await RecoverAsync(cluster, 2, "--force");
        code.Should().Be(1, "the confirmation is missing");
        cluster[2].Start();
        await cluster.WaitUntilAsync("it runs", async () => await cluster[2].StatusAsync() is not null);
        (code, _, var error) = await RecoverAsync(cluster, 2, "--force", "--yes");
        code.Should().Be(1);
        error.Should().Contain("in use by another distdb process");
        cluster[2].Kill();

        (code, output, error) = await RecoverAsync(cluster, 2, "--force", "--yes");
        code.Should().Be(0, output + error);
        await cluster.RestartAsync(cluster[2]);
        (await cluster[2].ExecAsync("INSERT INTO t VALUES ('new')")).Status.Should().Be(200);
        (await cluster[2].ExecAsync("CREATE TABLE u (a)")).Status.Should().Be(200, "it is the master");

        // The other nodes of the old cluster return and form its majority. The old and the new cluster must remain separate.
        cluster[0].Start();
        cluster[1].Start();
        await cluster.WaitUntilReadyAsync();
        await cluster.WaitUntilAsync("they tell each other", () =>
            cluster[0].Current().Contains("another cluster", StringComparison.Ordinal)
        );
        (await cluster[0].ExecAsync("INSERT INTO t VALUES ('old')")).Status.Should().Be(200);
        cluster.Seen.Reset();
        (await cluster[2].QueryAsync("SELECT a FROM t ORDER BY a")).Rows.Should().Be("""[["kept"],["new"]]""");

        cluster[0].Kill();
        cluster[1].Kill();
        foreach (var node in (ProcessNode[])[cluster[0], cluster[1]])
        {
            node.Start("--rebuild", "--join", cluster[2].Address.GetLeftPart(UriPartial.Authority));
        }

        await cluster.WaitForMembersAsync("0 1 2");
        await cluster.WaitUntilReadyAsync();
        await cluster.ConvergeAsync();
        (await cluster[0].QueryAsync("SELECT a FROM t ORDER BY a")).Rows.Should().Be("""[["kept"],["new"]]""");
        Directory
            .GetFiles(Path.Combine(cluster[0].Folder, "quarantine"), "main.db", SearchOption.AllDirectories)
            .Should()
            .ContainSingle("nothing is deleted");
    }

    [Fact]
    public async Task Membership_and_verification_commands_work()
    {
        await using var cluster = await ProcessCluster.StartAsync();
        var (code, output, error) = await RunAsync(cluster, "promote", "1");
        code.Should().Be(0, error);
        output.Should().Contain("Node 1 is the master");
        (code, output, _) = await RunAsync(cluster, "members");
        code.Should().Be(0);
        output.Should().Contain(cluster[1].Address.GetLeftPart(UriPartial.Authority)).And.Contain("voter");
        (code, _, error) = await RunAsync(cluster, "promote", "9");
        code.Should().Be(1);
        error.Should().Contain("Node 9 is not a member");
        (code, _, error) = await RunAsync(cluster, "members", "remove", "1");
        code.Should().Be(1);
        error.Should().Contain("is the master");
        (code, output, error) = await RunAsync(cluster, "members", "remove", "2", "--json");
        code.Should().Be(0, error);
        output.Should().NotContain("\"id\":2");
        (code, output, error) = await RunAsync(cluster, "verify");
        code.Should().Be(0, output + error);
        output.Should().Contain("All 2 replicas are identical");
        cluster[0].Kill();
        (code, output, _) = await RunAsync(cluster, "members");
        code.Should().Be(1, "a member is down");
        output.Should().Contain("NO");
    }

    [Fact]
    public async Task An_operator_ends_a_tie_of_two_voters()
    {
        await using var cluster = await ProcessCluster.StartAsync(1);
        (await cluster.Master.ExecAsync("CREATE TABLE t AS SELECT 'right' AS v")).Status.Should().Be(200);
        await cluster.ConvergeAsync();
        (await cluster[0].StopAsync()).Should().Be(0);
        FilePages.ChangeWithChecksums(cluster[0].DatabasePath, "UPDATE t SET v = 'wrong'");
        await cluster.RestartAsync(cluster[0]);

        var (code, output, error) = await RunAsync(cluster, "verify", "--repair");
        code.Should().Be(1);
        output.Should().Contain("main, table t").And.Contain("show-all --database main").And.Contain("--keep");
        (await RunAsync(cluster, "verify", "--keep", "1")).Error.Should().Contain("must be used together");
        (await RunAsync(cluster, "verify", "--keep", "7", "--database", "main")).Error.Should().Contain("no node 7");
        (code, output, error) = await RunAsync(cluster, "verify", "--keep", "1", "--database", "main");
        code.Should().Be(0, output + error);

        await Wait.UntilAsync("node 0 has the copy", async () => (await RunAsync(cluster, "verify")).Code == 0);
        (await cluster[0].StrongQueryAsync("SELECT v FROM t")).Rows.Should().Be("""[["right"]]""");
    }

    private static Task<(int Code, string Output, string Error)> RecoverAsync(ProcessCluster cluster, int node, params string[] options) =>
        RunAsync(
            cluster,
            [
                "recover",
                node.ToString(CultureInfo.InvariantCulture),
                "2",
                "--data",
                Path.GetDirectoryName(cluster[node].Folder)!,
                .. options,
            ]
        );

    private static async Task<(int Code, string Output, string Error)> RunAsync(ProcessCluster cluster, params string[] arguments)
    {
        using var tool = DistDbProcess.Start(
            Path.GetTempPath(),
            new Dictionary<string, string>(),
            [.. arguments, "--base-port", cluster.BasePort.ToString(CultureInfo.InvariantCulture)]
        );
        var code = await tool.WaitForExitAsync(TimeSpan.FromSeconds(60));
        return (code, tool.Output, tool.Errors);
    }
}
