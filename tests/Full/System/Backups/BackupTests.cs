using System.CommandLine;
using System.Globalization;
using DistDb.Node.Backups;
using DistDb.Tests.Support;
using DistDb.Tests.System.Cluster;
using DistDb.Tools;
using DistDb.Tools.Backup;
using Microsoft.Data.Sqlite;

namespace DistDb.Tests.System.Backups;

/// <summary>Backups during normal operation, and their restoration.</summary>
public sealed class BackupTests : IDisposable
{
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("distdb-backup-");

    public void Dispose() => _folder.Delete(recursive: true);

    [Fact]
    [Trait("Suite", "large")]
    public async Task Online_backup_can_be_restored_to_a_new_cluster()
    {
        var archive = Path.Combine(_folder.FullName, "all.tar");
        long rows;
        await using (var cluster = await ProcessCluster.StartAsync())
        {
            await using var writers = await ClusterWriters.StartAsync(cluster, "drill");
            await ShouldWriteAsync(cluster, """{"command":"create_db","database":"books"}""");
            await ShouldWriteAsync(cluster, """{"command":"exec","database":"books","query":"CREATE TABLE t(a)"}""");
            await ShouldWriteAsync(
                cluster,
                """{"command":"exec","database":"books","query":"INSERT INTO t VALUES (1), (x'00'), (NULL)"}"""
            );

            rows = (await cluster.Master.QueryAsync("SELECT count(*) FROM rows_drill")).Scalar.GetInt64();

            (await RunAsync(BackupTool.Create(), cluster[1], "--to", archive)).Should().Be((ExitCode.Success, ""));
        }

        await using var fresh = await ProcessCluster.StartAsync();
        (await RunAsync(RestoreTool.Create(), fresh[2], "--from", archive, "--replace")).Should().Be((ExitCode.Success, ""));
        await fresh.ConvergeAsync();

        (await fresh[2].QueryAsync("SELECT count(*) >= ? FROM rows_drill", rows)).Scalar.GetInt64().Should().Be(1);
        (await fresh[1].QueryAsync("SELECT count(DISTINCT key) = count(*) FROM rows_drill")).Scalar.GetInt64().Should().Be(1);
        (await fresh[1].PostAsync("""{"command":"query","database":"books","query":"SELECT * FROM t"}"""))
            .Rows.Should()
            .Be("""[[1],[{"base64":"AA=="}],[null]]""");
        (await fresh.Master.ExecAsync("INSERT INTO rows_drill VALUES ('later', 0)")).IsOk.Should().BeTrue();
        (await fresh[1].VerifyAsync(repair: false)).Json.GetProperty("outcome").GetString().Should().Be("equal");
    }

    [Fact]
    [Trait("Suite", "large")]
    public async Task Restore_is_atomic_if_nodes_crash()
    {
        await using var cluster = await ProcessCluster.StartAsync(2, "--log-tail", "30");
        await ShouldWriteAsync(cluster, """{"command":"exec","query":"CREATE TABLE old(a)"}""");
        var file = MakeFile(megabytes: 12);
        for (var round = 0; round < 3; round++)
        {
            // Kill the leader at a different moment in each round. The master stays, because it has the uploaded file.
            var restore = RunAsync(RestoreTool.Create(), cluster.Master, "main", "--from", file, "--replace");
            var victim = (await cluster.FindLeaderAsync()) is { } leader && leader != cluster.Master ? leader : cluster[1 + (round % 2)];
            await cluster.WaitUntilAsync("some of the file is there, or all of it", async () =>
                restore.IsCompleted || (await victim.StatusAsync())?.GetProperty("applied_index").GetInt64() % 5 == round
            );
            victim.Kill();
            var (exitCode, error) = await restore;
            var isThere = (await cluster.Master.QueryAsync("SELECT count(*) FROM sqlite_master WHERE name = 'big'")).Scalar.GetInt64() == 1;
            (exitCode == ExitCode.Success).Should().Be(isThere, error);
            victim.Start();
            await cluster.WaitUntilReadyAsync();
            await cluster.ConvergeAsync();
            if (isThere)
            {
                (await victim.QueryAsync("SELECT count(*), sum(length(b)) FROM big")).Rows.Should().Be($"[[12,{12 << 20}]]");
                await ShouldWriteAsync(cluster, """{"command":"exec","query":"DROP TABLE big"}""");
            }
        }

        await cluster.WaitUntilAsync("nothing is left of files on their way", () =>
            cluster.Nodes.All(n => Directory.GetFiles(Path.Combine(n.Folder, "databases"), "*staging*").Length == 0)
        );
    }

    [Fact]
    public async Task Invalid_backup_and_restore_requests_are_rejected_without_changes()
    {
        await using var cluster = await ProcessCluster.StartAsync(1);
        await ShouldWriteAsync(cluster, """{"command":"exec","query":"CREATE TABLE t(a)"}""");
        var file = MakeFile(megabytes: 1);
        (await RunAsync(RestoreTool.Create(), cluster[1], "main", "--from", file))
            .Should()
            .Match<(int, string)>(r => r.Item1 == ExitCode.Failure && r.Item2.Contains("not empty"));
        (await RunAsync(BackupTool.Create(), cluster[1], "main", "--to", Path.Combine(_folder.FullName, "none", "main.db")))
            .Should()
            .Match<(int, string)>(r => r.Item1 == ExitCode.WrongUsage && r.Item2.Contains("The backup cannot be written"));
        (await cluster[1].PostAsync("/restore/main?replace", "x")).Code.Should().Be("not_master");
        (await cluster.Master.PostAsync("/restore/main?replace", "x")).Code.Should().Be("bad_request");
        (await cluster.Master.PostAsync("/restore/main?replace=perhaps", "x")).Detail.Should().Contain("perhaps");
        (await cluster.Master.PostAsync("/restore/history_query?replace", "x")).Code.Should().Be("forbidden");
        (await cluster.Master.PostAsync("/restore/_distdb_staging_1", "x")).Code.Should().Be("bad_request");
        (await cluster[1].GetAsync("/backup?consistency=weak")).Code.Should().Be("bad_request");
        (await cluster[1].GetAsync("/backup/nothing")).Code.Should().Be("no_such_database");
        (await cluster[1].PostAsync("""{"command":"query","database":"_distdb_staging_1","query":"SELECT 1"}"""))
            .Code.Should()
            .Be("no_such_database");
        (await cluster.Master.QueryAsync("SELECT count(*) FROM t")).Scalar.GetInt64().Should().Be(0);
        cluster
            .Nodes.Select(n => Path.Combine(n.Folder, "transfers"))
            .Where(Directory.Exists)
            .SelectMany(Directory.GetFileSystemEntries)
            .Should()
            .BeEmpty();
    }

    [Fact]
    public async Task Imports_are_atomic()
    {
        await using var cluster = await ProcessCluster.StartAsync(1);
        var csv = Path.Combine(_folder.FullName, "people.csv");
        await File.WriteAllTextAsync(csv, "id,name,zip,score\r\n1,\"a \"\"b\"\",\nc\",007,1.5\r\n2,,008,2\r\n3,\"\",,\r\n");
        (await RunAsync(ImportTool.Create(), cluster[1], "main", csv, "--table", "people")).Should().Be((ExitCode.Success, ""));
        await cluster.ConvergeAsync();
        (await cluster[1].QueryAsync("SELECT * FROM people"))
            .Rows.Should()
            .Be("""[[1,"a \"b\",\nc","007",1.5],[2,null,"008",2],[3,"",null,null]]""");

        await ShouldWriteAsync(cluster, """{"command":"exec","query":"CREATE UNIQUE INDEX i ON people(id)"}""");
        await File.WriteAllTextAsync(csv, "id\n4\n3\n");
        (await RunAsync(ImportTool.Create(), cluster[1], "main", csv, "--table", "people"))
            .Should()
            .Match<(int, string)>(r => r.Item1 == ExitCode.Failure && r.Item2.Contains("UNIQUE"));
        await File.WriteAllTextAsync(csv, "id\n4\n5,6\n");
        (await RunAsync(ImportTool.Create(), cluster[1], "main", csv, "--table", "people"))
            .Should()
            .Match<(int, string)>(r => r.Item1 == ExitCode.Failure && r.Item2.Contains("Line 3 has 2 fields"));
        (await cluster.Master.QueryAsync("SELECT count(*) FROM people")).Scalar.GetInt64().Should().Be(3);
        (await cluster.Master.QueryAsync("SELECT count(*) FROM sqlite_master WHERE name LIKE '%import%'")).Scalar.GetInt64().Should().Be(0);

        var sql = Path.Combine(_folder.FullName, "shop.sql");
        await File.WriteAllTextAsync(sql, "PRAGMA foreign_keys=OFF;\nBEGIN;\nCREATE TABLE t(a);\nINSERT INTO t VALUES(1),(2);\nCOMMIT;\n");
        (await RunAsync(ImportTool.Create(), cluster[1], "shop", sql)).Should().Be((ExitCode.Success, ""));
        (await cluster.Master.PostAsync("""{"command":"query","database":"shop","query":"SELECT sum(a) FROM t"}"""))
            .Scalar.GetInt64()
            .Should()
            .Be(3);
        await File.WriteAllTextAsync(sql, "BEGIN;\nCREATE TABLE t(a);\nATTACH 'elsewhere.db' AS e;\n");
        (await RunAsync(ImportTool.Create(), cluster[1], "shop", sql, "--replace"))
            .Should()
            .Match<(int, string)>(r => r.Item1 == ExitCode.Failure && r.Item2.Contains("line 3"));
    }

    [Fact]
    public async Task Restore_to_the_end_of_the_archive_warns_about_later_writes()
    {
        var (archive, backup) = (Path.Combine(_folder.FullName, "archive"), Path.Combine(_folder.FullName, "main.db"));
        await using var cluster = await ProcessCluster.StartAsync(0, "--archive", archive);
        (await RunAsync(BackupTool.Create(), cluster.Master, "main", "--to", backup)).ExitCode.Should().Be(ExitCode.Success);
        await ShouldWriteAsync(cluster, """{"command":"exec","query":"CREATE TABLE archived(a)"}""");

        // A stop completes the archive. From then on, the node writes another one.
        await cluster.Master.StopAsync();
        Directory.Move(archive, archive + "-old");
        await cluster.RestartAsync(cluster.Master);
        await ShouldWriteAsync(cluster, """{"command":"exec","query":"CREATE TABLE later(a)"}""");

        string[] arguments = ["copy", "--from", backup, "--archive", archive + "-old", "--at", "last"];
        var (exitCode, error) = await RunAsync(RestoreTool.Create(), cluster.Master, arguments);
        exitCode.Should().Be(ExitCode.Success, error);
        error.Should().Contain("Later writes are not archived yet");
    }

    [Fact]
    public async Task Database_can_be_restored_to_a_point_in_time()
    {
        var archive = Path.Combine(_folder.FullName, "archive");
        await using var cluster = await ProcessCluster.StartAsync(2, "--archive", archive, "--archive-every", "1s");
        await ShouldWriteAsync(cluster, """{"command":"exec","query":"CREATE TABLE t(a)"}""");
        await cluster.ConvergeAsync();
        var (single, all) = (Path.Combine(_folder.FullName, "main.db"), Path.Combine(_folder.FullName, "all.tar"));
        (await RunAsync(BackupTool.Create(), cluster[1], "main", "--to", single)).ExitCode.Should().Be(ExitCode.Success);
        (await RunAsync(BackupTool.Create(), cluster[1], "--to", all)).ExitCode.Should().Be(ExitCode.Success);
        await ShouldWriteAsync(cluster, """{"command":"exec","query":"INSERT INTO t VALUES (random()), (strftime('%s','now'))"}""");
        var rows = (await cluster.Master.QueryAsync("SELECT * FROM t")).Rows;
        var index = (await cluster.Master.ExecAsync("DELETE FROM t")).Json.GetProperty("index").GetInt64();

        // Retry until the log segment with this entry has been archived.
        (int ExitCode, string Error) restored = default;
        await cluster.WaitUntilAsync("the entry is archived", async () =>
            (
                restored = await RunAsync(
                    RestoreTool.Create(),
                    cluster[2],
                    "before",
                    "--from",
                    single,
                    "--archive",
                    archive,
                    "--at",
                    $"{index - 1}"
                )
            ).ExitCode == ExitCode.Success
        );
        restored.Error.Should().Contain($"main: as of entry {index - 1}").And.Contain("1 entry applied since");
        (await cluster[2].PostAsync("""{"command":"query","database":"before","query":"SELECT * FROM t","consistency":"strong"}"""))
            .Rows.Should()
            .Be(rows);

        // Restore from the archive of all databases over the existing content, and then try a time beyond the end of the log archive.
        await cluster.WaitUntilAsync("the entry is archived", async () =>
            (
                restored = await RunAsync(
                    RestoreTool.Create(),
                    cluster[2],
                    "main",
                    "--from",
                    all,
                    "--archive",
                    archive,
                    "--at",
                    $"{index}",
                    "--replace"
                )
            ).ExitCode == ExitCode.Success
        );
        (await cluster[2].StrongQueryAsync("SELECT count(*) FROM t")).Scalar.GetInt64().Should().Be(0);
        var time = DateTimeOffset.UtcNow.AddHours(1).ToString("yyyy-MM-dd'T'HH:mm:ss'Z'", CultureInfo.InvariantCulture);
        (await RunAsync(RestoreTool.Create(), cluster[2], "main", "--from", single, "--archive", archive, "--at", time))
            .Should()
            .Match<(int, string)>(r =>
                r.Item1 == ExitCode.Failure && r.Item2.Contains("The archive ends at") && r.Item2.Contains("Nothing was restored")
            );

        foreach (
            var (arguments, reason) in (IEnumerable<(string[], string)>)
                [
                    (["--at", "last"], "--archive"),
                    (["--archive", archive], "requires --at"),
                    (["--archive", archive, "--at", "noon"], "is not a valid --at"),
                    (["--archive", archive, "--at", "2026-01-31T12:00:00"], "a time with a zone"),
                    (["--archive", archive, "--at", "0"], "is not a valid --at"),
                ]
        )
        {
            (await RunAsync(RestoreTool.Create(), cluster[2], ["main", "--from", single, .. arguments]))
                .Should()
                .Match<(int, string)>(r => r.Item1 == ExitCode.WrongUsage && r.Item2.Contains(reason));
        }
    }

    [Fact]
    public async Task Stale_node_makes_only_an_explicit_backup_which_does_not_become_the_newest()
    {
        var backups = _folder.CreateSubdirectory("backups").FullName;
        await using var cluster = await ProcessCluster.StartAsync();
        await ShouldWriteAsync(cluster, """{"command":"exec","query":"CREATE TABLE t AS SELECT 1 AS a"}""");
        await cluster.WaitForMembersAsync("0 1 2");
        await cluster.ConvergeAsync();
        await cluster[2].StopAsync();
        await ShouldWriteAsync(cluster, """{"command":"exec","query":"INSERT INTO t VALUES (2)"}""");
        (await RunAsync(BackupTool.Create(), cluster[1], "--to", backups)).Should().Be((ExitCode.Success, ""));
        var best = Directory.GetFiles(backups).Single();
        cluster[0].Kill();
        cluster[1].Kill();

        cluster[2].Start();
        await cluster.WaitUntilAsync("the node runs", async () => await cluster[2].StatusAsync() is not null);
        var (exitCode, error) = await RunAsync(BackupTool.Create(), cluster[2], "--to", backups);
        exitCode.Should().NotBe(ExitCode.Success);
        error.Should().Contain("--consistency local");
        (await RunAsync(BackupTool.Create(), cluster[2], "--to", backups, "--consistency", "local")).Should().Be((ExitCode.Success, ""));
        var made = Directory.GetFiles(backups).Single(f => f != best);
        var stale = Path.Combine(
            backups,
            $"{BackupName.TryParse(Path.GetFileName(made))! with { MadeAt = DateTimeOffset.UtcNow.AddHours(1) }}"
        );
        File.Move(made, stale);

        await using var fresh = await ProcessCluster.StartAsync(0, "--restore-from", backups);
        (await fresh.Master.QueryAsync("SELECT a FROM t")).Rows.Should().Be("[[1],[2]]");

        await File.WriteAllBytesAsync(best, (await File.ReadAllBytesAsync(best))[..^5000]);
        (exitCode, error) = await RunAsync(RestoreTool.Create(), fresh.Master, "--from", backups, "--replace");
        exitCode.Should().Be(ExitCode.Failure);
        error.Should().Contain("The file is damaged").And.Contain($"To restore the next older backup, specify it: {stale}.");
        (await fresh.Master.QueryAsync("SELECT a FROM t")).Rows.Should().Be("[[1],[2]]");
    }

    [Fact]
    public async Task Databases_are_selected_as_of_the_point_in_time()
    {
        var (archive, all) = (Path.Combine(_folder.FullName, "archive"), Path.Combine(_folder.FullName, "all.tar"));
        await using var cluster = await ProcessCluster.StartAsync(0, "--archive", archive, "--archive-every", "1s");
        await ShouldWriteAsync(cluster, """{"command":"exec","query":"CREATE TABLE t AS SELECT 1 AS a"}""");
        (await RunAsync(BackupTool.Create(), cluster.Master, "--to", all)).ExitCode.Should().Be(ExitCode.Success);
        await ShouldWriteAsync(cluster, """{"command":"create_db","database":"later"}""");
        await ShouldWriteAsync(cluster, """{"command":"exec","database":"later","query":"CREATE TABLE t AS SELECT 2 AS a"}""");
        await ShouldWriteAsync(cluster, """{"command":"create_db","database":"dropped"}""");
        await ShouldWriteAsync(cluster, """{"command":"drop_db","database":"dropped"}""");

        await cluster.WaitUntilArchivedAsync((await cluster.Master.QueryAsync("SELECT 1")).Index);

        // The archive does not show yet that nothing was written until now, but the cluster does.
        string[] point = ["--from", all, "--archive", archive, "--at", $"{DateTimeOffset.UtcNow:O}"];
        await ShouldFailAsync("did not exist at entry", ["dropped", .. point]);
        await ShouldFailAsync("add --source", ["later", "--from", all, "--replace"]);
        await ShouldFailAsync("does not contain the database \"other\"", ["copy", "--source", "other", .. point]);
        (await RunAsync(RestoreTool.Create(), cluster.Master, ["copy", "--source", "Later", .. point]))
            .ExitCode.Should()
            .Be(ExitCode.Success);
        (await RunAsync(RestoreTool.Create(), cluster.Master, "noon", "--from", all)).Error.Should().Contain("Restoring main, the only");

        (await cluster.Master.PostAsync("""{"command":"query","database":"copy","query":"SELECT a FROM t"}""")).Rows.Should().Be("[[2]]");
        (await cluster.Master.PostAsync("""{"command":"query","database":"noon","query":"SELECT a FROM t"}""")).Rows.Should().Be("[[1]]");

        async Task ShouldFailAsync(string reason, string[] arguments)
        {
            var (exitCode, error) = await RunAsync(RestoreTool.Create(), cluster.Master, arguments);
            exitCode.Should().NotBe(ExitCode.Success);
            error.Should().Contain(reason).And.Contain("Nothing was restored");
        }
    }

    private string MakeFile(int megabytes)
    {
        var path = Path.Combine(_folder.FullName, "file.db");
        using var connection = new SqliteConnection($"Data Source={path};Pooling=False");
        connection.Open();
        using var command = connection.CreateCommand();
        command.CommandText =
            "CREATE TABLE big(id INTEGER PRIMARY KEY, b BLOB); WITH RECURSIVE s(n) AS (SELECT 1 UNION ALL SELECT n "
            + $"+ 1 FROM s LIMIT {megabytes}) INSERT INTO big SELECT n, randomblob(1048576) FROM s";
        command.ExecuteNonQuery();
        return path;
    }

    private static async Task ShouldWriteAsync(ProcessCluster cluster, string body)
    {
        var answer = await cluster.Master.PostAsync(body);
        answer.IsOk.Should().BeTrue(answer.Text);
    }

    private static async Task<(int ExitCode, string Error)> RunAsync(Command tool, ProcessNode node, params string[] arguments)
    {
        using var output = new StringWriter();
        using var error = new StringWriter();
        var root = new RootCommand { tool };
        var exitCode = await ToolRunner.InvokeAsync(
            root,
            [tool.Name, .. arguments, "--url", node.Address.ToString()],
            new() { Output = output, Error = error }
        );
        return (exitCode, error.ToString());
    }
}
