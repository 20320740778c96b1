using System.Security.Cryptography;
using System.Text.Json;
using DistDb.Node.Backups;
using DistDb.Node.Backups.ObjectStorage;
using DistDb.Node.Database.Files;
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
    public async Task Log_time_in_the_future_is_reported_and_refused_by_a_restore_until_it_is_reset()
    {
        await using var place = new BackupPlace { Interval = "1d" };
        var offset = Path.Combine(place.Folder, "offset");
        await using var cluster = BackedUpCluster.Create(place, 0, "--clock-offset-file", offset);
        await cluster.StartAsync();
        await WaitForBackupsAsync(cluster.Processes, place, count: 1);
        await cluster.RunAsync("main", "CREATE TABLE t AS SELECT 'before' AS a");
        await SetClockAsync(offset, TimeSpan.FromHours(2));
        await cluster.Processes.WaitUntilAsync("the log's time has jumped", async () => await LeadAsync(cluster.Master) > 1);
        await SetClockAsync(offset, TimeSpan.Zero);
        await Wait.UntilAsync("doctor reports it", async () => (await cluster.ToolAsync("doctor")).Output.Contains("distdb reset-time"));
        string[] restoreMeanwhile = ["restore", "main", "--replace", "--at", await BackedUpCluster.NowAsync()];
        (await cluster.ToolAsync(restoreMeanwhile)).Error.Should().Contain("which is in the future");

        await cluster.RequireToolAsync("reset-time");

        (await LeadAsync(cluster.Master)).Should().BeLessThan(0.1);
        await WaitForBackupsAsync(cluster.Processes, place, count: 2);
        await Wait.UntilAsync("doctor is content", async () => !(await cluster.ToolAsync("doctor")).Output.Contains("#clocks-are-wrong"));
        await cluster.RunAsync("main", "INSERT INTO t VALUES ('after')");
        var newest = (await BackupSource.ListBackupsAsync(place.Backups, default))[^1];
        await Wait.UntilAsync("the backup is older", () => DateTimeOffset.UtcNow.ToUnixTimeMilliseconds() > newest.CompleteAtMs);
        var afterReset = await BackedUpCluster.NowAsync();
        await cluster.RunAsync("main", "DELETE FROM t");
        await cluster.RequireToolAsync("restore", "main", "--replace", "--at", afterReset);
        (await cluster.RunAsync("main", "DELETE FROM t WHERE a = 'after' RETURNING a")).Scalar.GetString().Should().Be("after");

        // The wrong times have passed, but still cannot be used.
        await SetClockAsync(offset, TimeSpan.FromHours(3));
        await cluster.Processes.WaitUntilAsync("it is later", async () => await LeadAsync(cluster.Master) > 2.5);
        (await cluster.ToolAsync(restoreMeanwhile)).Error.Should().Contain("which is after the next backup");

        // The hours by which a write's time is ahead.
        static async Task<double> LeadAsync(ProcessNode node) =>
            (
                (await node.ExecAsync("INSERT INTO t VALUES (unixepoch()) RETURNING a")).Scalar.GetDouble()
                - DateTimeOffset.UtcNow.ToUnixTimeSeconds()
            ) / 3600;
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
    public async Task Share_that_is_unmounted_under_a_running_node_is_not_replaced_by_its_mount_point()
    {
        await using var place = new BackupPlace();
        await using var cluster = BackedUpCluster.Create(place);
        await cluster.StartAsync();
        await cluster.WaitUntilBackedUpAsync();
        await Wait.UntilAsync("the node remembers the archive", () => File.Exists(Path.Combine(cluster.Master.Folder, "used-archive")));

        Directory.Move(place.Archive, $"{place.Archive}.away");
        Directory.CreateDirectory(place.Archive);
        await cluster.RunAsync("main", "CREATE TABLE t AS SELECT 'meanwhile' AS a");

        await Wait.ForAsync(async () => (await cluster.ToolAsync("doctor")).Output.Should().Contain("used-archive"));
        Directory.Delete(place.Archive);
        Directory.Move($"{place.Archive}.away", place.Archive);
        await cluster.WaitUntilArchivedAsync();
        (await place.CheckAsync("--replay")).Output.Should().Contain("Everything is intact");
    }

    [Theory]
    [InlineData("UPDATE t SET v = length(?)", 1_000_000)]
    [InlineData("DELETE FROM t WHERE v = ?", 30_000)]
    public async Task Tenant_that_fills_the_archive_is_refused_before_its_neighbour_and_the_backups(string sql, int bytes)
    {
        await using var cluster = ProcessCluster.Create(0, _ => ["--host", "127.0.0.1"]);
        using var disk = SmallDisk.Mount(cluster.Master.Folder, 96 << 10);
        var backups = Path.Combine(cluster.Master.Folder, "shared");
        string[] options = ["--backup-to", backups, "--archive", $"{backups}/log", "--archive-prune", "--backup-keep", "1"];
        cluster.Master.Start([.. options, "--backup-every", "1h"]);
        await cluster.WaitUntilReadyAsync();
        (await cluster.Master.ExecAsync("CREATE DATABASE hostile")).IsOk.Should().BeTrue();
        (await SendAsync("hostile", "CREATE TABLE t AS SELECT 1 AS v")).IsOk.Should().BeTrue();
        (await SendAsync("main", "CREATE TABLE t AS SELECT randomblob(2000000) AS v")).IsOk.Should().BeTrue();

        // The tenant continues after its first refusals, because the log releases some space later.
        var (refusedCount, detail) = (0, "");
        await cluster.WaitUntilAsync("the tenant is refused for good", async () =>
        {
            Answer answer;
            while ((answer = await SendAsync("hostile", sql, Convert.ToBase64String(RandomNumberGenerator.GetBytes(bytes * 3 / 4)))).IsOk)
            {
                refusedCount = 0;
                (await SendAsync("main", "INSERT INTO t VALUES (1)")).Should().Match<Answer>(neighbour => neighbour.IsOk);
            }

            answer.Code.Should().Be("disk_full");
            detail = answer.Detail;
            return ++refusedCount > 20;
        });

        detail.Should().Contain("the database \"hostile\" has written");
        (await SendAsync("main", "INSERT INTO t VALUES (randomblob(100000))")).IsOk.Should().BeTrue();
        (await cluster.Master.StopAsync()).Should().Be(0);
        cluster.Master.Start([.. options, "--backup-every", "1s"]);
        await cluster.WaitUntilAsync("backups have pruned the archive", () =>
            new DirectoryInfo($"{backups}/log").EnumerateFiles().Sum(file => file.Exists ? file.Length : 0) < 20 << 20
        );
        await cluster.WaitUntilAsync("the tenant can write again", async () =>
            (await SendAsync("hostile", sql, new string('x', bytes))).IsOk
        );

        Task<Answer> SendAsync(string database, string query, params string[] values) =>
            cluster.Master.PostAsync(
                JsonSerializer.Serialize(
                    new
                    {
                        command = "exec",
                        database,
                        query,
                        @params = values,
                    }
                )
            );
    }

    [Fact]
    public async Task Backups_that_find_no_room_delete_those_above_the_limit_but_none_for_its_age()
    {
        await using var place = new BackupPlace();
        await using var cluster = ProcessCluster.Create(0, _ => []);
        using var disk = SmallDisk.Mount(place.Backups, 24 << 10);
        var offset = Path.Combine(place.Folder, "offset");
        string[] options = ["--backup-to", place.Backups, "--backup-every", "1s", "--clock-offset-file", offset];
        cluster.Master.Start([.. options, "--backup-keep", "1000", "--backup-keep-age", "30d"]);
        await cluster.WaitUntilReadyAsync();
        await WaitForBackupsAsync(cluster, place, count: 4);
        await File.WriteAllBytesAsync(Path.Combine(place.Backups, "filler"), new byte[22 << 20]);
        (await cluster.Master.ExecAsync("CREATE TABLE t AS SELECT 1 AS v")).IsOk.Should().BeTrue();
        await cluster.WaitUntilAsync("a backup fails", () => FailureCount() > 0);
        var (before, failureCount) = (await WaitForBackupsAsync(cluster, place, count: 4), FailureCount());

        await SetClockAsync(offset, TimeSpan.FromDays(40));

        await cluster.WaitUntilAsync("more backups have failed", () => FailureCount() > failureCount + 2);
        (await WaitForBackupsAsync(cluster, place, count: 1)).Should().Equal(before);
        (await cluster.Master.StopAsync()).Should().Be(0);
        cluster.Master.Start([.. options, "--backup-keep", "2"]);
        await Wait.ForAsync(async () => (await WaitForBackupsAsync(cluster, place, count: 1)).Should().Equal(before.TakeLast(2)));

        int FailureCount() => cluster.Master.Log.Split("Earlier backups are kept").Length - 1;
    }

    [Fact]
    public async Task Archive_on_the_disk_of_the_backups_leaves_room_for_one_also_after_a_restart()
    {
        await using var place = new BackupPlace();
        await using var cluster = ProcessCluster.Create(0, _ => []);
        using var disk = SmallDisk.Mount(place.Backups, 48 << 10);
        var archive = Path.Combine(place.Backups, "log");
        string[] options =
        [
            "--backup-to",
            place.Backups,
            "--archive",
            archive,
            "--archive-every",
            "1s",
            "--archive-prune",
            "--backup-keep",
            "1",
        ];
        cluster.Master.Start([.. options, "--backup-every", "1h"]);
        await cluster.WaitUntilReadyAsync();
        await WaitForBackupsAsync(cluster, place, count: 1);
        (await cluster.Master.ExecAsync("CREATE TABLE t AS SELECT 1 AS v")).IsOk.Should().BeTrue();
        await cluster.WaitUntilAsync("the archive stops", async () =>
        {
            var value = Convert.ToBase64String(RandomNumberGenerator.GetBytes(750_000));
            (await cluster.Master.ExecAsync("UPDATE t SET v = length(?)", value)).IsOk.Should().BeTrue();
            return cluster.Master.Log.Contains("The remaining space is reserved for the next backup", StringComparison.Ordinal);
        });
        for (var i = 0; i < 2; i++)
        {
            (await cluster.Master.StopAsync()).Should().Be(0);
            cluster.Master.Start([.. options, "--backup-every", i == 0 ? "1h" : "1s"]);
            await cluster.WaitUntilReadyAsync();
        }

        // The log's backlog usually fits only after a backup has pruned the archive. It can fit earlier, if the stop has shrunk the files.
        await cluster.WaitUntilArchivedAsync((await cluster.Master.StatusAsync())!.Value.GetProperty("commit_index").GetInt64());
        await Wait.ForAsync(() => cluster.Master.Current().Should().Contain("Backed up 1 databases"));
        cluster.Master.Current().Should().NotContain("was not backed up");
    }

    [Fact]
    public async Task Replay_says_when_it_needs_the_extensions()
    {
        await using var place = new BackupPlace { Interval = "1h" };
        var extensions = Directory.CreateDirectory(Path.Combine(place.Folder, "extensions")).FullName;
        await TestExtension.CompileAsync(extensions);
        await using var cluster = BackedUpCluster.Create(place, 0, "--extensions", extensions);
        await cluster.StartAsync();
        await WaitForBackupsAsync(cluster.Processes, place, count: 1);
        await cluster.RunAsync("main", "CREATE TABLE t (a, b AS (steady(a)) STORED)");
        await cluster.RunAsync("main", "INSERT INTO t VALUES (steady())");
        await cluster.WaitUntilArchivedAsync();

        (await place.CheckAsync("--replay")).Output.Should().Contain("--extensions").And.NotContain("Everything is intact");
        (await place.CheckAsync("--replay", "--extensions", extensions)).Output.Should().Contain("Everything is intact");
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
        await cluster.RunAsync("main", "INSERT INTO t VALUES ('later')");
        await cluster.WaitUntilArchivedAsync();
        string[][] checks =
        [
            [],
            ["--replay"],
            ["--replay", "--archive", place.Archive],
        ];
        foreach (var options in checks)
        {
            (await place.ToolAsync(["backup", "--check", "--from", file, .. options])).Output.Should().Contain("Everything is intact");
        }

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

        (await place.CheckAsync("--replay")).Output.Should().Contain("recovered 2 databases").And.Contain("Everything is intact");

        cluster.Master.Start("--backup-to", place.Backups, "--backup-every", "1s", "--backup-keep", "1000");
        await cluster.WaitUntilReadyAsync();
        (await cluster.Master.ExecAsync("CREATE TABLE t (a)")).IsOk.Should().BeTrue();
        (await cluster.Master.ExecAsync("DROP TABLE t")).IsOk.Should().BeTrue();
        await Wait.ForAsync(async () => (await place.CheckAsync()).Output.Should().Contain("later backups were made without --archive"));
    }

    /// <param name="writeCount">The writes before each later backup. With one, no entry lies between two backups.</param>
    [Theory]
    [InlineData(1)]
    [InlineData(3)]
    public async Task Check_fails_for_a_copy_of_the_archive_that_ends_before_the_last_backups(int writeCount)
    {
        // Without the backups, no archive file would be closed for an hour.
        await using var place = new BackupPlace();
        await using var cluster = ProcessCluster.Create(0, _ => []);
        cluster.Master.Start("--backup-to", place.Backups, "--backup-every", "1s", "--archive", place.Archive, "--archive-every", "1h");
        await cluster.WaitUntilReadyAsync();
        await cluster.WaitUntilArchivedAsync(1);
        await WaitForBackupsAsync(cluster, place, count: 1);
        var copy = Directory.CreateDirectory(Path.Combine(place.Folder, "copy")).FullName;
        Array.ForEach(Directory.GetFiles(place.Archive, "distdb-log-*.db"), file =>
            File.Copy(file, Path.Combine(copy, Path.GetFileName(file)))
        );
        for (var round = 0; round < 3; round++)
        {
            var index = 0L;
            for (var i = 0; i < writeCount; i++)
            {
                index = (await cluster.Master.ExecAsync($"CREATE TABLE t{round}_{i} (a)")).Index;
            }

            await cluster.WaitUntilAsync("a backup has the writes", () =>
                BackupName.Find(Directory.GetFiles(place.Backups).Select(path => Path.GetFileName(path))).Any(b => b.Index >= index)
            );
        }

        var ofCopy = await place.ToolAsync("backup", "--check", "--from", place.Backups, "--archive", copy);
        var ofOriginal = await place.CheckAsync();

        ofCopy.ExitCode.Should().Be(ExitCode.Failure, ofCopy.Output);
        ofCopy.Output.Should().MatchRegex("Problem: The archive of the timeline .* ends at entry [0-9]+, but the newest backup");
        ofOriginal.ExitCode.Should().Be(ExitCode.Success, ofOriginal.Output);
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
        var tar = Path.Combine(place.Folder, "all.tar");
        await using var cluster = await ProcessCluster.StartAsync(nodeCount);
        const string Numbers = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 5000)";
        await RunAsync("CREATE TABLE t (a UNIQUE)");
        await RunAsync($"{Numbers} INSERT INTO t SELECT hex(randomblob(8)) || iif(i % 20 = 0, 'TOP-SECRET', '') FROM n");
        var keyed = """{"command":"exec","id":"once","query":"INSERT INTO t VALUES ('TOP-SECRET') RETURNING a"}""";
        (await cluster.Master.PostAsync("/query", keyed)).IsOk.Should().BeTrue();
        FindSecret(cluster.Folder).Should().NotBeEmpty();

        await RunAsync("DELETE FROM t WHERE a LIKE '%TOP-SECRET'");
        await RunAsync("VACUUM");
        await ToolAsync("changes", "--database", "main", "--purge");
        (await cluster.Master.PostAsync("/query", keyed)).Code.Should().Be("result_gone");
        foreach (var node in cluster.Nodes)
        {
            await RestartAsync(node, "--history-age", "1s", "--log-tail", "1");
        }

        await cluster.WaitUntilAsync("the history has expired", async () =>
        {
            await RunAsync("INSERT INTO t VALUES (random())");
            var histories = await Task.WhenAll(cluster.Nodes.Select(node => node.GetAsync("/history")));
            return histories.All(history => history.IsOk && !history.Text.Contains("TOP-SECRET"));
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

    private static List<string> FindSecret(string folder) => FileSearch.Containing(folder, "TOP-SECRET");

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
