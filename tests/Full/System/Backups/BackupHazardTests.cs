using System.Text;
using DistDb.Node.Backups;
using DistDb.Node.Database.Files;
using DistDb.Node.ObjectStorage;
using DistDb.Tests.Support;
using DistDb.Tools;

namespace DistDb.Tests.System.Backups;

/// <summary>Wrong clocks, a missing share and other faults do not silently cost backups or writes.</summary>
public sealed class BackupHazardTests
{
    [Fact]
    public async Task Follower_with_a_fast_clock_neither_deletes_nor_misdates_backups()
    {
        await using var place = new BackupPlace();
        var offset = Path.Combine(place.Folder, "offset");
        string[] fast = [.. place.NodeOptions, "--backup-keep-age", "30d", "--archive-prune", "--clock-offset-file", offset];
        await using var cluster = ProcessCluster.Create(2, id => id == 2 ? fast : []);
        cluster.StartAll();
        await cluster.WaitUntilReadyAsync();
        var earlier = await WaitForBackupsAsync(cluster, place, count: 3);

        await SetClockAsync(offset, TimeSpan.FromDays(40));

        var later = await WaitForBackupsAsync(cluster, place, earlier.Count + 3);
        later.Should().Contain(earlier).And.OnlyContain(backup => backup.MadeAt < DateTimeOffset.UtcNow.AddHours(1));
    }

    [Fact]
    public async Task Log_time_in_the_future_is_reported_and_refused_by_a_restore_until_a_new_cluster_is_started()
    {
        await using var place = new BackupPlace();
        var (offset, tar) = (Path.Combine(place.Folder, "offset"), Path.Combine(place.Folder, "all.tar"));
        await using var cluster = BackedUpCluster.Create(place, 0, "--clock-offset-file", offset);
        await cluster.StartAsync();
        await cluster.RunAsync("main", "CREATE TABLE t AS SELECT 'before' AS a");
        await cluster.WaitUntilBackedUpAsync();
        await SetClockAsync(offset, TimeSpan.FromDays(365));
        await cluster.Processes.WaitUntilAsync("the log's time has jumped", async () => await LeadAsync(cluster.Master) > 300);
        await SetClockAsync(offset, TimeSpan.Zero);
        await Wait.UntilAsync("doctor reports it", async () => (await cluster.ToolAsync("doctor")).Output.Contains("#clocks-are-wrong"));

        var restore = await cluster.ToolAsync("restore", "main", "--replace", "--at", await BackedUpCluster.NowAsync());

        restore.ExitCode.Should().NotBe(ExitCode.Success);
        restore.Error.Should().Contain("which is in the future");
        await cluster.RequireToolAsync("backup", "--to", tar);
        await using var restored = ProcessCluster.Create(0, _ => ["--restore-from", tar]);
        restored.Master.Authenticate(GuardedCluster.Admin);
        restored.StartAll();
        await restored.WaitUntilReadyAsync();
        (await LeadAsync(restored.Master)).Should().BeLessThan(1);

        // The days by which a write's time is ahead.
        static async Task<double> LeadAsync(ProcessNode node) =>
            (
                (await node.ExecAsync("INSERT INTO t VALUES (unixepoch()) RETURNING a")).Scalar.GetDouble()
                - DateTimeOffset.UtcNow.ToUnixTimeSeconds()
            ) / 86_400;
    }

    [Fact]
    public async Task Share_that_is_missing_after_a_restart_is_reported_and_continued_without_a_gap()
    {
        await using var place = new BackupPlace();
        await using var cluster = BackedUpCluster.Create(place);
        await cluster.StartAsync();
        await cluster.RunAsync("main", "CREATE TABLE t AS SELECT 'before' AS a");
        await cluster.WaitUntilBackedUpAsync();
        await cluster.Processes.WaitUntilAsync("the node remembers both locations", () =>
            Task.FromResult(Directory.GetFiles(cluster.Master.Folder, "used-*").Length == 2)
        );
        (await cluster.Master.StopAsync()).Should().Be(0);
        string[] locations = [place.Backups, place.Archive];
        Array.ForEach(locations, location => Directory.Move(location, $"{location}.away"));

        await cluster.StartAsync();
        await cluster.RunAsync("main", "INSERT INTO t VALUES ('meanwhile')");

        await Wait.ForAsync(async () =>
            (await cluster.ToolAsync("doctor")).Output.Should().Contain("used-backups").And.Contain("used-archive")
        );
        locations.Should().NotContain(location => Directory.Exists(location));
        Array.ForEach(locations, location => Directory.Move($"{location}.away", location));
        await cluster.WaitUntilBackedUpAsync();
        await cluster.WaitUntilArchivedAsync();
        (await place.CheckAsync()).Output.Should().Contain("Everything is intact");
    }

    [Fact]
    public async Task Mistake_can_be_undone_long_before_the_archive_is_due()
    {
        await using var place = new BackupPlace();
        string[] options = ["--backup-to", place.Backups, "--backup-every", "1h", "--archive", place.Archive, "--archive-every", "1h"];
        await using var cluster = await ProcessCluster.StartAsync(0, options);
        await WaitForBackupsAsync(cluster, place, count: 1);
        (await cluster.Master.ExecAsync("CREATE TABLE t AS SELECT 'kept' AS a")).IsOk.Should().BeTrue();
        var index = (await cluster.Master.StatusAsync())!.Value.GetProperty("commit_index").GetInt64();
        (await cluster.Master.ExecAsync("DELETE FROM t")).IsOk.Should().BeTrue();

        var undo = await place.ToolAsync("restore", "main", "--replace", "--at", $"{index}", "--url", $"{cluster.Master.Address}");

        undo.ExitCode.Should().Be(ExitCode.Success, undo.Error);
        (await cluster.Master.ExecAsync("DELETE FROM t RETURNING a")).Scalar.GetString().Should().Be("kept");
    }

    [Fact]
    public async Task Check_of_a_single_database_agrees_with_its_restore()
    {
        await using var place = new BackupPlace();
        await using var cluster = BackedUpCluster.Create(place);
        await cluster.StartAsync();
        await cluster.RunAsync("main", "CREATE TABLE t (a UNIQUE)");
        await cluster.RunAsync("main", "INSERT INTO t VALUES ('value' || 1), ('value' || 2)");
        var file = Path.Combine(place.Folder, "main.db");
        await cluster.RequireToolAsync("backup", "main", "--to", file);
        (await place.ToolAsync("backup", "--check", "--from", file)).ExitCode.Should().Be(ExitCode.Success);

        await place.DamageAsync("main.db", content =>
        {
            content[content.AsSpan().IndexOf("value1"u8) + 5] = (byte)'2';
            return content;
        });

        (await cluster.ToolAsync("restore", "--from", file, "--replace")).ExitCode.Should().NotBe(ExitCode.Success);
        (await place.ToolAsync("backup", "--check", "--from", file)).Error.Should().Contain("These databases are affected: main.");
    }

    [Fact]
    public async Task Check_replays_the_archive_and_reports_that_archiving_has_stopped()
    {
        await using var place = new BackupPlace { Interval = "1h" };
        await using var cluster = ProcessCluster.Create(0, _ => []);
        cluster.Master.Start(place.NodeOptions);
        await cluster.WaitUntilReadyAsync();
        await WaitForBackupsAsync(cluster, place, count: 1);
        (await cluster.Master.ExecAsync("CREATE DATABASE shop")).IsOk.Should().BeTrue();
        (await cluster.Master.StopAsync()).Should().Be(0);

        (await place.CheckAsync("--replay")).Output.Should().Contain("brought back 2 databases").And.Contain("Everything is intact");

        cluster.Master.Start("--backup-to", place.Backups, "--backup-every", "1s", "--backup-keep", "1000");
        await cluster.WaitUntilReadyAsync();
        (await cluster.Master.ExecAsync("CREATE TABLE t (a)")).IsOk.Should().BeTrue();
        (await cluster.Master.ExecAsync("DROP TABLE t")).IsOk.Should().BeTrue();
        await Wait.ForAsync(async () => (await place.CheckAsync()).Output.Should().Contain("later backups were made without --archive"));
    }

    [Fact]
    public async Task Partial_archive_names_its_gaps_in_a_check_and_in_a_restore()
    {
        await using var place = new BackupPlace();
        var (file, tar) = (Path.Combine(place.Folder, "main.db"), Path.Combine(place.Folder, "partial.tar"));
        await using (var source = await ProcessCluster.StartAsync(0))
        {
            (await place.ToolAsync("backup", "main", "--to", file, "--url", $"{source.Master.Address}")).ExitCode.Should().Be(0);
        }

        await using (var stream = File.Create(tar))
        {
            var archive = await BackupWriter.OfAsync([BackupFile.Describe(file)!], place.Folder, default, gaps: ["a", "shop"]);
            await archive.WriteToAsync(stream, default);
        }

        (await place.ToolAsync("backup", "--check", "--from", tar)).Error.Should().Contain("These databases are affected: a, shop.");
        await using var restored = await ProcessCluster.StartAsync(0, "--restore-from", tar);
        await Wait.UntilAsync("the log names it", () =>
            restored.Master.Log.Split('\n').Any(line => line.Contains("shop") && line.Contains("It was not backed up"))
        );
    }

    [Fact]
    public async Task Master_without_the_history_names_the_node_that_has_it()
    {
        await using BackupPlace ofMaster = new(),
            ofNode = new();
        await using var cluster = ProcessCluster.Create(1, id => id == 1 ? ofNode.NodeOptions : []);
        cluster.StartAll();
        await cluster.WaitUntilReadyAsync();
        await WaitForBackupsAsync(cluster, ofNode, count: 3);
        (await cluster.Master.ExecAsync("CREATE TABLE t AS SELECT 'kept' AS a")).IsOk.Should().BeTrue();
        var index = (await cluster.Master.StatusAsync())!.Value.GetProperty("commit_index").GetInt64();
        (await cluster.Master.ExecAsync("DELETE FROM t")).IsOk.Should().BeTrue();
        (await cluster.Master.StopAsync()).Should().Be(0);
        cluster.Master.Start(ofMaster.NodeOptions);
        await cluster.WaitUntilReadyAsync();
        await WaitForBackupsAsync(cluster, ofMaster, count: 1);
        string[] undo = ["restore", "main", "--replace", "--at", $"{index}", "--url", $"{cluster.Master.Address}"];

        var advice = $"--from {ofNode.Backups} --archive {ofNode.Archive}";
        await Wait.ForAsync(async () =>
            (await ofMaster.ToolAsync(undo)).Error.Should().Contain("Node 1 has older backups").And.Contain(advice)
        );

        await Wait.ForAsync(async () => (await ofNode.ToolAsync([.. undo, .. advice.Split(' ')])).ExitCode.Should().Be(ExitCode.Success));
        (await cluster.Master.ExecAsync("DELETE FROM t RETURNING a")).Scalar.GetString().Should().Be("kept");
    }

    [Fact]
    public async Task Missing_permission_to_delete_is_named()
    {
        await using var server = await FakeObjectStore.StartAsync();
        server.Fault = request => request.StartsWith("DELETE", StringComparison.Ordinal) ? ObjectStoreFault.Denied : ObjectStoreFault.None;
        using var store = server.Open(TimeProvider.System);

        var check = () => StoreFeatures.CheckAsync(store, default);

        await check.Should().ThrowAsync<ObjectStoreException>().WithMessage("*s3:DeleteObject*");
    }

    /// <summary>Follows "Erase a value everywhere" in <c>docs/security.md</c>. The clocks jump instead of the wait of 25 hours.</summary>
    [Theory]
    [InlineData(0)]
    [InlineData(2)]
    public async Task Documented_steps_erase_a_value_from_all_files(int nodeCount)
    {
        await using var place = new BackupPlace();
        var (offset, tar) = (Path.Combine(place.Folder, "offset"), Path.Combine(place.Folder, "all.tar"));
        await using var cluster = await ProcessCluster.StartAsync(nodeCount, "--clock-offset-file", offset);
        const string Numbers = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 5000)";
        await RunAsync("CREATE TABLE t (a UNIQUE)");
        await RunAsync($"{Numbers} INSERT INTO t SELECT hex(randomblob(8)) || iif(i % 20 = 0, 'TOP-SECRET', '') FROM n");
        var keyed = """{"command":"exec","id":"once","query":"INSERT INTO t VALUES ('TOP-SECRET') RETURNING a"}""";
        (await cluster.Master.PostAsync("/query", keyed)).IsOk.Should().BeTrue();
        FindSecret(cluster.Folder).Should().NotBeEmpty();

        await RunAsync("DELETE FROM t WHERE a LIKE '%TOP-SECRET'");
        await RunAsync("VACUUM");
        await ToolAsync("changes", "--database", "main", "--purge");
        await SetClockAsync(offset, TimeSpan.FromHours(25));
        foreach (var node in cluster.Nodes)
        {
            await RestartAsync(node, "--history-age", "1s", "--log-tail", "1");
        }

        await cluster.WaitUntilAsync("the result and the history have expired", async () =>
        {
            await RunAsync("INSERT INTO t VALUES (random())");
            var files = cluster.Nodes.Select(node => Path.Combine(node.Folder, "databases", "main.db"));
            return files.All(file => CountResults(file) == 0);
        });
        await ToolAsync("backup", "--to", tar);
        if (nodeCount == 0)
        {
            await using var fresh = await ProcessCluster.StartAsync(0, "--restore-from", tar);
            FindSecret(fresh.Folder).Should().BeEmpty();
        }
        else
        {
            foreach (var node in cluster.Nodes)
            {
                await RestartAsync(node, "--rebuild");
                await Wait.UntilAsync("it votes again", async () =>
                    (await node.StatusAsync())?.GetProperty("suffrage").GetString() == "voter"
                );
                Directory.Delete(Path.Combine(node.Folder, "quarantine"), recursive: true);
            }

            FindSecret(cluster.Folder).Should().BeEmpty();
        }

        FindSecret(place.Folder).Should().BeEmpty();

        async Task RunAsync(string sql) => (await cluster.Master.ExecAsync(sql)).Should().Match<Answer>(answer => answer.IsOk);

        async Task ToolAsync(params string[] arguments) =>
            (await place.ToolAsync([.. arguments, "--url", $"{cluster.Master.Address}"])).Should().Match<ToolResult>(r => r.ExitCode == 0);

        async Task RestartAsync(ProcessNode node, params string[] options)
        {
            (await node.StopAsync()).Should().Be(0);
            node.Start(options);
            await cluster.WaitUntilReadyAsync();
        }
    }

    private static long CountResults(string file)
    {
        using var connection = new Microsoft.Data.Sqlite.SqliteConnection($"Data Source={file};Mode=ReadOnly;Pooling=False");
        connection.Open();
        using var count = new Microsoft.Data.Sqlite.SqliteCommand("SELECT count(*) FROM _distdb_requests WHERE key = 'once'", connection);
        return (long)count.ExecuteScalar()!;
    }

    private static List<string> FindSecret(string folder) =>
        [
            .. Directory
                .GetFiles(folder, "*", SearchOption.AllDirectories)
                .Where(file => Path.GetFileName(file) is not ("ballast" or "node.lock") && Contains(file, "TOP-SECRET")),
        ];

    private static bool Contains(string file, string text)
    {
        try
        {
            using var reader = new StreamReader(File.Open(file, FileMode.Open, FileAccess.Read, FileShare.ReadWrite), Encoding.Latin1);
            return reader.ReadToEnd().Contains(text, StringComparison.Ordinal);
        }
        catch (Exception e) when (e is FileNotFoundException or DirectoryNotFoundException)
        {
            // The node has just deleted it.
            return false;
        }
    }

    private static Task SetClockAsync(string file, TimeSpan offset) => File.WriteAllTextAsync(file, $"{(long)offset.TotalMilliseconds}");

    private static async Task<IReadOnlyList<BackupName>> WaitForBackupsAsync(ProcessCluster cluster, BackupPlace place, int count)
    {
        IReadOnlyList<BackupName> backups = [];
        await cluster.WaitUntilAsync($"there are {count} backups", async () =>
            (backups = await BackupSource.ListBackupsAsync(place.Backups, default)).Count >= count
        );
        return backups;
    }
}
