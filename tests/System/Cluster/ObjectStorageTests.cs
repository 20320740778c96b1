using System.Text;
using DistDb.Tests.Support;
using DistDb.Tools;

namespace DistDb.Tests.System.Cluster;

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

    private bool HasBackup => _server.Keys.Any(k => k.EndsWith(".tar", StringComparison.Ordinal));

    public async ValueTask InitializeAsync() => _server = await FakeObjectStore.StartAsync();

    public async ValueTask DisposeAsync() => await _server.DisposeAsync();

    [Fact]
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
            && r.Contains(".tar", StringComparison.Ordinal)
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
        await cluster.WaitUntilAsync("there are backups", () => _server.Keys.Count(k => k.EndsWith(".tar", StringComparison.Ordinal)) > 1);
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
            $"s3://bucket/{_server.Keys.Last(k => k.EndsWith(".tar", StringComparison.Ordinal))}"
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
        (await cluster.Master.ExecAsync("CREATE TABLE t(a)")).IsOk.Should().BeTrue();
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
            r.StartsWith("GET", StringComparison.Ordinal) && r.Contains(".tar") && download.TrySetResult()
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
                .Count(k => k.EndsWith(".tar", StringComparison.Ordinal));
    }

    private async Task RestoreAsync(ProcessCluster cluster, params string[] arguments)
    {
        using var tool = DistDbProcess.Start(cluster.Folder, Variables, ["restore", .. arguments, "--url", $"{cluster.Master.Address}"]);
        (await tool.WaitForExitAsync(TimeSpan.FromMinutes(2))).Should().Be(ExitCode.Success, tool.Errors);
    }
}
