using DistDb.Data;
using DistDb.Tests.Support;

namespace DistDb.Tests.System.Resources;

/// <summary>
/// Copies need room on a small disk, a part of a node's folder is on another disk that its account does not measure, or the disk is
/// read-only. See also <see cref="FullDiskTests"/>.
/// </summary>
public sealed class SmallDiskTests
{
    [Fact]
    [Trait("Suite", "large")]
    public async Task Node_whose_databases_are_on_a_full_disk_of_their_own_waits_and_later_catches_up()
    {
        await using var cluster = ProcessCluster.Create(2, _ => ["--host", "127.0.0.1"]);
        using var disk = SmallDisk.Mount(Path.Combine(cluster[2].Folder, "databases"), 6 << 10);
        await cluster.StartWithFollowerAsync(cluster[2]);
        (await cluster.Master.ExecAsync("CREATE TABLE t(id INTEGER PRIMARY KEY, b BLOB)")).Status.Should().Be(200);
        for (var id = 0; id < 10; id++)
        {
            await WriteAsync(cluster, id, $"INSERT INTO t VALUES ({id}, randomblob(1000000))");
        }

        await cluster.WaitUntilAsync("it says so", () => cluster[2].Current().Contains("for the next log entry", StringComparison.Ordinal));
        disk.Resize(64 << 10);
        await cluster.ConvergeAsync();
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Restore_file_too_large_for_the_disk_is_rejected_and_deleted(bool isChunked)
    {
        await using var cluster = ProcessCluster.Create(0, _ => ["--host", "127.0.0.1"]);
        var node = cluster.Master;
        using var disk = SmallDisk.Mount(FolderOf(node), 64 << 10);
        cluster.StartAll();
        await cluster.WaitUntilReadyAsync();
        using var request = new HttpRequestMessage(HttpMethod.Post, "/restore/other");
        request.Content = new ByteArrayContent(new byte[48 << 20]);
        request.Headers.TransferEncodingChunked = isChunked;
        var answer = await node.SendAsync(request);
        answer.Code.Should().Be("disk_full", answer.Text);
        answer.Detail.Should().StartWith("The disk of node 0 has");
        var transfers = new DirectoryInfo(Path.Combine(FolderOf(node), "transfers"));
        transfers.EnumerateFileSystemInfos().Should().BeEmpty();
        (await node.ExecAsync("CREATE TABLE t (a)")).IsOk.Should().BeTrue();
    }

    [Theory]
    [InlineData(1)]
    [InlineData(3)]
    [Trait("Suite", "large")]
    public async Task Temporary_tables_leave_room_for_a_backup_and_a_restore(int tenantCount)
    {
        await using var cluster = ProcessCluster.Create(0, _ => ["--host", "127.0.0.1", "--transaction-idle", "60s"]);
        var node = cluster.Master;
        using var disk = SmallDisk.Mount(FolderOf(node), 256 << 10);
        cluster.StartAll();
        await cluster.WaitUntilReadyAsync();
        (await node.ExecAsync("CREATE TABLE t AS " + Rows(45_000, "hex(randomblob(100)) AS b"))).IsOk.Should().BeTrue();

        // A restore rebuilds an index on an expression, so it needs temporary files too.
        (await node.ExecAsync("CREATE INDEX by_lower ON t (lower(b))")).IsOk.Should().BeTrue();
        List<DistDbConnection> tenants = [];
        for (var i = 0; i < tenantCount; i++)
        {
            (await node.ExecAsync($"CREATE DATABASE tenant_{i}")).IsOk.Should().BeTrue();
            tenants.Add(new($"Servers={node.Address};Database=tenant_{i}"));
        }

        try
        {
            // A refusal frees the files of its transaction. So the tenants find the limit first, and then stay just below it.
            var megabytes = 0;
            var refusal = await Assert.ThrowsAsync<DistDbException>(() => FillAsync(256));
            (refusal.Code, megabytes > 30).Should().Be(("disk_full", true));
            await FillAsync(megabytes - 2);

            using var http = new HttpClient { BaseAddress = node.Address };
            using var restore = new HttpRequestMessage(HttpMethod.Post, "/restore/copy");
            restore.Content = new ByteArrayContent(await http.GetByteArrayAsync("/backup/main"));
            var answer = await node.SendAsync(restore);
            answer.IsOk.Should().BeTrue(answer.Text);

            async Task FillAsync(int megabytesMax)
            {
                foreach (var tenant in tenants)
                {
                    await tenant.CloseAsync();
                    await tenant.OpenAsync();
                    await RunAsync(tenant, "BEGIN IMMEDIATE; CREATE TEMP TABLE scratch (b)");
                }

                for (megabytes = 0; megabytes < megabytesMax; megabytes++)
                {
                    await RunAsync(tenants[megabytes % tenantCount], "INSERT INTO scratch VALUES (zeroblob(1000000))");
                }
            }
        }
        finally
        {
            tenants.ForEach(tenant => tenant.Dispose());
        }
    }

    [Fact]
    public async Task A_transaction_that_continues_cannot_take_back_the_room_that_another_one_has_now()
    {
        await using var cluster = ProcessCluster.Create(0, _ => ["--host", "127.0.0.1", "--transaction-idle", "60s"]);
        var node = cluster.Master;
        using var disk = SmallDisk.Mount(FolderOf(node), 128 << 10);
        cluster.StartAll();
        await cluster.WaitUntilReadyAsync();
        (await node.ExecAsync("CREATE TABLE t AS SELECT 1 AS a")).IsOk.Should().BeTrue();
        (await node.ExecAsync("CREATE DATABASE other")).IsOk.Should().BeTrue();
        await using var first = new DistDbConnection($"Servers={node.Address}");
        await using var second = new DistDbConnection($"Servers={node.Address};Database=other");

        await FillAsync(first);
        await InterruptAsync(node);
        await FillAsync(second);

        (await Assert.ThrowsAsync<DistDbException>(() => RunAsync(first, "SELECT a FROM t"))).Code.Should().Be("disk_full");

        static async Task FillAsync(DistDbConnection tenant)
        {
            await tenant.OpenAsync();
            await RunAsync(tenant, "BEGIN CONCURRENT; CREATE TEMP TABLE scratch AS " + Rows(32, "zeroblob(1000000) AS b"));
        }
    }

    [Fact]
    [Trait("Suite", "large")]
    public async Task A_restore_waits_for_a_transaction_that_has_taken_its_room()
    {
        await using var cluster = ProcessCluster.Create(0, _ => ["--host", "127.0.0.1", "--transaction-idle", "60s"]);
        var node = cluster.Master;
        using var disk = SmallDisk.Mount(FolderOf(node), 256 << 10);
        cluster.StartAll();
        await cluster.WaitUntilReadyAsync();
        (await node.ExecAsync("CREATE TABLE t AS " + Rows(4000, "0 AS a, zeroblob(900) AS b"))).IsOk.Should().BeTrue();
        using var http = new HttpClient { BaseAddress = node.Address };
        using var request = new HttpRequestMessage(HttpMethod.Post, "/restore/copy");
        request.Content = new ByteArrayContent(await http.GetByteArrayAsync("/backup/main"));
        await using var tenant = new DistDbConnection($"Servers={node.Address}");
        await tenant.OpenAsync();
        var drive = new DriveInfo(FolderOf(node));

        // Each savepoint keeps another copy of the table. A restore must leave 64 MiB, and a large write 48 MiB.
        await RunAsync(tenant, "BEGIN CONCURRENT");
        for (var i = 1; drive.AvailableFreeSpace > 57 << 20; i++)
        {
            await RunAsync(tenant, $"SAVEPOINT s{i}; UPDATE t SET a = {i}");
        }

        var restore = node.SendAsync(request);
        var transfers = new DirectoryInfo(Path.Combine(FolderOf(node), "transfers"));
        await Wait.UntilAsync("the upload has begun", () =>
            restore.IsCompleted
            || transfers.EnumerateFiles("*", SearchOption.AllDirectories).Any(file => file is { Exists: true, Length: 0 })
        );
        await RunAsync(tenant, "ROLLBACK");

        var answer = await restore;
        answer.IsOk.Should().BeTrue(answer.Text);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    [Trait("Suite", "large")]
    public async Task The_journal_of_savepoints_is_limited_and_deleted_by_a_rollback(bool isInterrupted)
    {
        string[] options = ["--host", "127.0.0.1", "--max-database", "6000000", "--transaction-idle", "60s"];
        await using var cluster = ProcessCluster.Create(0, _ => options);
        var node = cluster.Master;
        using var disk = SmallDisk.Mount(FolderOf(node), 128 << 10);
        cluster.StartAll();
        await cluster.WaitUntilReadyAsync();
        (await node.ExecAsync("CREATE TABLE t AS " + Rows(4000, "0 AS a, zeroblob(900) AS b"))).IsOk.Should().BeTrue();
        await using var tenant = new DistDbConnection($"Servers={node.Address}");
        await tenant.OpenAsync();
        var drive = new DriveInfo(FolderOf(node));

        // Each savepoint keeps another copy of the table.
        await UpdateAsync(savepointCount: 10);
        if (isInterrupted)
        {
            await InterruptAsync(node);
            await RunAsync(tenant, "SELECT max(a) FROM t");
        }

        var freeBytes = drive.AvailableFreeSpace;
        await RunAsync(tenant, "ROLLBACK");
        await Wait.UntilAsync("the journal is deleted", () => drive.AvailableFreeSpace > freeBytes + 30_000_000);

        (await Assert.ThrowsAsync<DistDbException>(() => UpdateAsync(savepointCount: 20))).Code.Should().Be("too_large");

        async Task UpdateAsync(int savepointCount)
        {
            await RunAsync(tenant, "BEGIN CONCURRENT");
            for (var i = 0; i < savepointCount; i++)
            {
                await RunAsync(tenant, $"SAVEPOINT s{i}; UPDATE t SET a = {i + 2}");
            }
        }
    }

    [Fact]
    public async Task Node_without_space_for_a_snapshot_logs_this_once_and_later_catches_up()
    {
        await using var cluster = ProcessCluster.Create(2, _ => ["--host", "127.0.0.1", "--log-tail", "20"]);
        var node = cluster[2];
        using var disk = SmallDisk.Mount(Path.Combine(FolderOf(node), "snapshots"), 1024);
        cluster.StartAll();
        await cluster.WaitUntilReadyAsync();
        (await cluster.Master.ExecAsync("CREATE TABLE t(id INTEGER PRIMARY KEY, b BLOB)")).Status.Should().Be(200);
        node.Kill();
        await cluster.WriteBeyondLogTailAsync(100, id => WriteAsync(cluster, id, $"INSERT INTO t VALUES ({id}, randomblob(50000))"));

        node.Start();
        await cluster.WaitUntilAsync("it says so", () => node.Current().Contains("A snapshot cannot be stored", StringComparison.Ordinal));
        await WriteAsync(cluster, 100, "INSERT INTO t VALUES (100, NULL)");
        node.IsRunning.Should().BeTrue("others may still want what it has");
        disk.Resize(64 << 10);
        await cluster.ConvergeAsync();
        node.Current().Split("A snapshot cannot be stored").Should().HaveCount(2, "it was said once");
    }

    [Fact]
    public async Task Node_with_a_read_only_disk_exits_with_a_message()
    {
        await using var cluster = ProcessCluster.Create(2, _ => ["--host", "127.0.0.1"]);
        var node = cluster[1];
        using var disk = SmallDisk.Mount(FolderOf(node), 64 << 10);
        cluster.StartAll();
        await cluster.WaitUntilReadyAsync();
        (await cluster.Master.ExecAsync("CREATE TABLE t(id INTEGER PRIMARY KEY, b BLOB)")).Status.Should().Be(200);
        node.Kill();
        disk.MakeReadOnly();
        node.Start();
        (await node.WaitForExitAsync()).Should().Be(1);
        node.Current()
            .Should()
            .Contain("Read-only")
            .And.Contain(FolderOf(node))
            .And.NotContain("   at ")
            .And.NotContain("another distdb process");
        await WriteAsync(cluster, 1, "INSERT INTO t VALUES (1, NULL)");
        disk.MakeWritable();
        await cluster.RestartAsync(node);
        await cluster.ConvergeAsync();
    }

    private static string FolderOf(ProcessNode node) => Path.GetDirectoryName(Path.GetDirectoryName(node.DatabasePath))!;

    /// <summary>Retries a write on the first running node until it succeeds.</summary>
    private static async Task WriteAsync(ProcessCluster cluster, int id, string sql)
    {
        var status = 0;
        await cluster.WaitUntilAsync($"row {id} is written", async () =>
        {
            try
            {
                status = (await cluster.Nodes.First(n => n.IsRunning).ExecOnceAsync($"w{id}", sql)).Status;
            }
            catch (HttpRequestException)
            {
                // The node exited without a response.
                return false;
            }

            return status == 200;
        });
    }

    private static string Rows(int count, string columns) =>
        $"WITH RECURSIVE n(i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM n LIMIT {count}) SELECT {columns} FROM n";

    /// <summary>Uses the writer of <c>main</c> without changing anything, so that open transactions must be executed again.</summary>
    private static async Task InterruptAsync(ProcessNode node)
    {
        await using var connection = new DistDbConnection($"Servers={node.Address}");
        await connection.OpenAsync();
        await RunAsync(connection, "BEGIN CONCURRENT; UPDATE t SET a = -1 WHERE rowid = 1");
        await RunAsync(connection, "ROLLBACK");
    }

    private static async Task RunAsync(DistDbConnection connection, string sql)
    {
        await using var command = connection.CreateCommand();
        command.CommandText = sql;
        await command.ExecuteNonQueryAsync();
    }
}
