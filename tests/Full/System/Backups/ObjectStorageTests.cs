using System.Text;
using DistDb.Tests.Support;
using DistDb.Tests.System.Documentation;
using DistDb.Tools;

namespace DistDb.Tests.System.Backups;

/// <summary>Nodes and tools with an object store.</summary>
public sealed class ObjectStorageTests : IAsyncLifetime
{
    private FakeObjectStore _server = null!;

    private Dictionary<string, string> Variables =>
        new()
        {
            ["AWS_ENDPOINT_URL_S3"] = _server.Address,
            ["AWS_ACCESS_KEY_ID"] = "key",
            ["AWS_SECRET_ACCESS_KEY"] = "a secret access key",
        };

    private bool HasBackup => _server.Keys.Any(k => k.EndsWith(".list", StringComparison.Ordinal));

    public async ValueTask InitializeAsync() => _server = await FakeObjectStore.StartAsync();

    public async ValueTask DisposeAsync() => await _server.DisposeAsync();

    [Fact]
    [Trait("Suite", "large")]
    public async Task Backup_is_made_after_a_kill_during_its_upload_and_can_be_restored()
    {
        await using var cluster = ProcessCluster.Create(
            1,
            _ => ["--backup-to", "s3://bucket/backups/", "--backup-every", "10s"],
            _ => Variables
        );
        var uploads = 0;
        _server.Fault = r =>
            r.StartsWith("PUT", StringComparison.Ordinal)
            && r.Contains(".list", StringComparison.Ordinal)
            && Interlocked.Increment(ref uploads) > 0
                ? ObjectStoreFault.Silence
                : ObjectStoreFault.None;
        cluster.StartAll();
        await cluster.WaitUntilReadyAsync();
        (await cluster.Master.ExecAsync("CREATE TABLE t(a)")).IsOk.Should().BeTrue();
        (await cluster.Master.ExecAsync("INSERT INTO t VALUES (7)")).IsOk.Should().BeTrue();

        await cluster.WaitUntilAsync("a backup is being uploaded", () => Volatile.Read(ref uploads) > 0);
        var holder = cluster.Nodes.Single(n =>
            Encoding.UTF8.GetString(_server.Read("backups/.distdb-backup.lock")).StartsWith($"node-{n.Id} ", StringComparison.Ordinal)
        );
        holder.Kill();
        _server.Fault = _ => ObjectStoreFault.None;
        HasBackup.Should().BeFalse();
        holder.Start();
        await cluster.WaitUntilAsync("there are backups", () => _server.Keys.Count(k => k.EndsWith(".list", StringComparison.Ordinal)) > 1);
        await cluster.WaitUntilAsync("all nodes know the newest backup", async () =>
            (await Task.WhenAll(cluster.Nodes.Select(n => n.StatusAsync()))).All(s =>
                s?.GetProperty("newest_backup_at").GetString() != null
            )
        );

        await RestoreAsync(cluster, "main", "--replace", "--from", "s3://bucket/backups");
        await RestoreAsync(
            cluster,
            "main",
            "--replace",
            "--from",
            $"s3://bucket/{_server.Keys.Last(k => k.EndsWith(".list", StringComparison.Ordinal))}"
        );
        cluster.Logs.Should().NotContain("a secret access key");
    }

    [Fact]
    public async Task Point_in_time_is_restored_from_an_archive_in_an_object_store()
    {
        await using var cluster = ProcessCluster.Create(
            1,
            _ => ["--backup-to", "s3://bucket/backups", "--archive", "s3://bucket/log", "--archive-every", "1s"],
            _ => Variables
        );
        cluster.StartAll();
        await cluster.WaitUntilReadyAsync();
        await cluster.WaitUntilAsync("there is a backup", () => HasBackup);
        await cluster.WaitUntilArchivedAsync((await cluster.Master.ExecAsync("CREATE TABLE t(a)")).Index);
        _server.Fault = _ => ObjectStoreFault.Unavailable;
        var insert = await cluster.Master.ExecAsync("INSERT INTO t VALUES (7)");
        insert.IsOk.Should().BeTrue("an outage of the store does not affect writes");
        var index = insert.Index;
        (await cluster.Master.ExecAsync("DELETE FROM t")).IsOk.Should().BeTrue();
        await cluster.WaitUntilAsync("the outage is reported", () => cluster.Logs.Contains("cannot be uploaded to s3://bucket/log"));
        _server.Fault = _ => ObjectStoreFault.None;
        await cluster.WaitUntilArchivedAsync(index + 1);

        await RestoreAsync(
            cluster,
            "main",
            "--replace",
            "--from",
            "s3://bucket/backups",
            "--archive",
            "s3://bucket/log",
            "--at",
            $"{index}"
        );

        (await cluster.Master.QueryAsync("SELECT a FROM t")).Scalar.GetInt64().Should().Be(7);
    }

    [Fact]
    public async Task Permissions_for_the_prefix_are_enough_to_back_up_check_and_restore()
    {
        _server.PermittedPrefix = "p/";
        await using var cluster = ProcessCluster.Create(0, _ => ["--backup-to", "s3://bucket/p"], _ => Variables);
        cluster.StartAll();
        await cluster.WaitUntilAsync("the backup has ended", () => HasBackup || cluster.Logs.Contains("access denied"));
        HasBackup.Should().BeTrue(cluster.Logs);
        var list = _server.Keys.Single(k => k.EndsWith(".list", StringComparison.Ordinal));

        await RestoreAsync(cluster, "main", "--replace", "--from", "s3://bucket/p");
        await RestoreAsync(cluster, "main", "--replace", "--from", $"s3://bucket/{list}");

        (await CheckAsync("s3://bucket/p")).Should().Contain("Everything is intact");
        (await CheckAsync("s3://bucket/other")).Should().Contain("access denied");
        _server.Write(list, null);
        (await CheckAsync("s3://bucket/p")).Should().Contain("There is no backup");

        async Task<string> CheckAsync(string from)
        {
            using var tool = DistDbProcess.Start(cluster.Folder, Variables, "backup", "--check", "--from", from);
            await tool.WaitForExitAsync(TimeSpan.FromMinutes(2));
            return tool.Output + tool.Errors;
        }
    }

    [Fact]
    public async Task Failing_store_is_a_problem_until_it_works_again()
    {
        _server.Fault = _ => ObjectStoreFault.Unavailable;
        await using var cluster = ProcessCluster.Create(
            0,
            _ => ["--backup-to", "s3://bucket/backups", "--backup-every", "2s", "--archive", "s3://bucket/log", "--archive-every", "1s"],
            _ => Variables
        );
        cluster.StartAll();
        await cluster.WaitUntilReadyAsync();

        await cluster.WaitUntilAsync("both failures are reported", async () => (await ProblemsAsync()).Length == 2);
        (await ProblemsAsync())
            .Should()
            .SatisfyRespectively(
                backups =>
                    backups.Should().StartWith("Node 0 cannot back up to s3://bucket/backups: ").And.Contain("s3://", Exactly.Once()),
                archive => archive.Should().StartWith("Node 0 cannot archive to s3://bucket/log: ")
            );
        (await cluster.Master.GetAsync("/backups")).Detail.Should().Contain("cannot be listed").And.Contain("s3://", Exactly.Once());

        _server.Fault = _ => ObjectStoreFault.None;
        await cluster.WaitUntilAsync("both work again", async () => (await ProblemsAsync()).Length == 0);
        var status = (await cluster.Master.GetAsync("/status")).Json;
        status.GetProperty("backups").GetProperty("last_failure").GetProperty("is_resolved").GetBoolean().Should().BeTrue();

        async Task<string[]> ProblemsAsync() =>
            [
                .. (await cluster.Master.GetAsync("/cluster"))
                    .Json.GetProperty("checks")
                    .EnumerateArray()
                    .Where(c => c.GetProperty("name").GetString() is "backups" or "archive" && !c.GetProperty("ok").GetBoolean())
                    .Select(c => c.GetProperty("detail").GetString()!),
            ];
    }

    [Fact]
    public async Task Master_restores_encrypted_backups_and_points_in_time_into_new_databases()
    {
        var key = Path.GetTempFileName();
        await File.WriteAllTextAsync(key, new string('a', 64), TestContext.Current.CancellationToken);
        await using var cluster = ProcessCluster.Create(
            1,
            _ => ["--backup-to", "s3://bucket/backups", "--archive", "s3://bucket/log", "--archive-every", "1s", "--backup-key-file", key],
            _ => Variables
        );
        cluster.StartAll();
        await cluster.WaitUntilReadyAsync();
        File.Delete(key);
        await cluster.WaitUntilAsync("there is a backup", () => HasBackup);
        (await cluster.Master.ExecAsync("CREATE TABLE t(a)")).IsOk.Should().BeTrue();
        var index = (await cluster.Master.ExecAsync("INSERT INTO t VALUES (7)")).Index;
        await cluster.WaitUntilArchivedAsync((await cluster.Master.ExecAsync("UPDATE t SET a = 8")).Index);
        var backup = (await cluster[1].GetAsync("/backups")).Json.GetProperty("backups")[0];
        backup.GetProperty("is_of_other_cluster").GetBoolean().Should().BeFalse();

        await ShouldRestoreAsync("seven", $""" "at":"{index}" """, "SELECT a FROM t", 7);
        await ShouldRestoreAsync("eight", """ "at":"last" """, "SELECT a FROM t", 8);
        var name = $""" "backup":"{backup.GetProperty("name")}" """;
        await ShouldRestoreAsync("empty", name, "SELECT count(*) FROM sqlite_schema WHERE name = 't'", 0);

        (await cluster[1].PostAsync("/backups/restore", """{"database":"x"}""")).Code.Should().Be("not_master");
        (string Body, string Code, string Detail)[] refused =
        [
            ("""{"database":"main"}""", "conflict", "already exists"),
            ("""{"database":null}""", "bad_request", "not a valid database name"),
            ("""{"database":"x"}""", "no_such_database", "It contains: main"),
            ("""{"database":"x","at":"last"}""", "no_such_database", "nor was it created"),
            ("""{"database":"x","backup":"../log/other.tar"}""", "bad_request", "not the name of a backup"),
            ("""{"database":"x","backup":"distdb-20200101T000000Z-1.tar"}""", "conflict", "cannot be used"),
            ("""{"database":"x","source":"main","at":"noon"}""", "bad_request", "not a valid point"),
            ("""{"database":"x","source":"main","at":"2020-01-01T00:00:00Z"}""", "conflict", "Use an older backup"),
            ("""{"database":"x","source":"main","at":"2999-01-01T00:00:00Z"}""", "conflict", "The archive ends"),
        ];
        foreach (var (body, code, detail) in refused)
        {
            var answer = await cluster.Master.PostAsync("/backups/restore", body);
            answer.Code.Should().Be(code, answer.Text);
            answer.Detail.Should().Contain(detail);
        }

        async Task ShouldRestoreAsync(string database, string what, string query, long value)
        {
            var answer = await cluster.Master.PostAsync("/backups/restore", $$"""{"database":"{{database}}","source":"main",{{what}}}""");
            answer.IsOk.Should().BeTrue(answer.Text);
            var read = $$"""{"command":"query","database":"{{database}}","query":"{{query}}","min_index":{{answer.Index}}}""";
            (await cluster[1].PostAsync(read)).Scalar.GetInt64().Should().Be(value);
        }
    }

    [Fact]
    [Trait("Suite", "large")]
    public async Task New_cluster_starts_from_a_pruned_bucket_after_a_kill_during_the_download()
    {
        string[] options = ["--backup-to", "s3://bucket/b", "--backup-keep", "1", "--archive", "s3://bucket/b", "--archive-every", "1s"];
        await using (var old = ProcessCluster.Create(0, _ => options, _ => Variables))
        {
            old.Master.Start("--archive-prune", "--backup-every", "1s");
            await old.WaitUntilReadyAsync();
            await old.WaitUntilArchivedAsync((await old.Master.ExecAsync("CREATE TABLE t(a)")).Index);
            await old.WaitUntilArchivedAsync((await old.Master.ExecAsync("INSERT INTO t VALUES (1)")).Index);
            await old.WaitUntilAsync("the first archive file is deleted", () => !_server.Keys.Any(k => k.Contains("-node0-1-")));
            await old.Master.StopAsync();
            await old.RestartAsync(old.Master);
            await old.WaitUntilArchivedAsync((await old.Master.ExecAsync("INSERT INTO t VALUES (2)")).Index);
        }

        var download = new TaskCompletionSource();
        _server.Fault = r =>
            r.StartsWith("GET", StringComparison.Ordinal) && r.Contains(".list") && download.TrySetResult()
                ? ObjectStoreFault.Silence
                : ObjectStoreFault.None;
        await using var cluster = ProcessCluster.Create(1, _ => [.. options, "--restore-from", "s3://bucket/b"], _ => Variables);
        cluster.StartAll();
        await cluster.WaitUntilAsync("the backup is being downloaded", () => download.Task.IsCompleted);
        cluster.Master.Kill();
        cluster.Master.Start();
        await cluster.WaitUntilReadyAsync();

        (await cluster[1].QueryAsync("SELECT a FROM t")).Rows.Should().Be("[[1],[2]]");
    }

    /// <summary><see cref="DocumentedCommandTests"/> runs the other commands of this document.</summary>
    [Fact]
    [Trait("Suite", "large")]
    public async Task Documented_commands_with_nodes_and_buckets_work()
    {
        string[] options = ["--backup-to", "s3://bucket/backups", "--archive", "s3://bucket/log", "--archive-every", "1s"];
        await using var cluster = ProcessCluster.Create(0, _ => options, _ => Variables);
        cluster.StartAll();
        await cluster.WaitUntilAsync("there is a backup", () => HasBackup);
        (await cluster.Master.ExecAsync("CREATE TABLE t AS SELECT 7 AS a")).IsOk.Should().BeTrue();
        (await cluster.Master.ExecAsync("CREATE DATABASE other")).IsOk.Should().BeTrue();
        var time = $"{DateTimeOffset.UtcNow:O}";
        var folder = Path.Combine(cluster.Folder, "backups");
        var commands = File.ReadLines(Repository.PathOf("docs/backup.md"))
            .Where(l =>
                l.StartsWith("distdb master ", StringComparison.Ordinal)
                || (l.StartsWith("distdb ", StringComparison.Ordinal) && l.Contains("s3://"))
            )
            .Select(l => l.Replace("/var/backups/distdb", folder).Replace("2026-01-31T11:59:59Z", time).Split(' '))
            .ToList();
        commands.Should().HaveCountGreaterThan(4);

        foreach (var command in commands)
        {
            await cluster.WaitUntilArchivedAsync((await cluster.Master.ExecAsync("CREATE TABLE IF NOT EXISTS later(a)")).Index);
            if (command is [_, "restore", .. var arguments])
            {
                await RestoreAsync(cluster, arguments);
                continue;
            }

            // One node is enough to try the options.
            var count = CountBackups();
            await using var started = ProcessCluster.Create(0, _ => command[3..], _ => Variables);
            started.StartAll();
            await started.WaitUntilAsync($"there is a backup after {string.Join(' ', command)}", () => CountBackups() > count);
            if (command.Contains("--restore-from"))
            {
                (await started.Master.PostAsync("""{"command":"query","database":"noon","query":"SELECT a FROM t"}"""))
                    .Rows.Should()
                    .Be("[[7]]");
            }
        }

        int CountBackups() =>
            _server
                .Keys.Concat(Directory.Exists(folder) ? Directory.GetFiles(folder) : [])
                .Count(k => k.EndsWith(".list", StringComparison.Ordinal));
    }

    private async Task RestoreAsync(ProcessCluster cluster, params string[] arguments)
    {
        using var tool = DistDbProcess.Start(cluster.Folder, Variables, ["restore", .. arguments, "--url", $"{cluster.Master.Address}"]);
        (await tool.WaitForExitAsync(TimeSpan.FromMinutes(2))).Should().Be(ExitCode.Success, tool.Errors);
    }
}
