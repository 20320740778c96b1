using System.Globalization;
using DistDb.Tests.Support;

namespace DistDb.Tests.System.Cluster;

/// <summary>
/// A node's disk is full or read-only: the node reports this and exits, and the others continue. When there is space again, the node
/// catches up.
/// </summary>
public sealed class SmallDiskTests
{
    /// <param name="victim">The node with the full disk; node 0 is the master.</param>
    /// <param name="statement">The statement that fills the disk; <c>{0}</c> is the row's ID.</param>
    /// <param name="padding">Additional bytes per write for the log.</param>
    /// <param name="file">The file that reaches the limit.</param>
    [Theory]
    [InlineData(2, "INSERT INTO t VALUES ({0}, randomblob(100000))", 0, "main.db")]
    [InlineData(2, "INSERT INTO t VALUES ({0}, NULL)", 100_000, "raft.db")]
    [InlineData(0, "INSERT INTO t VALUES ({0}, NULL)", 100_000, "raft.db")]
    public async Task Node_with_a_full_disk_exits_with_a_message_and_later_catches_up(
        int victim,
        string statement,
        int padding,
        string file
    )
    {
        await using var cluster = ProcessCluster.Create(2, _ => ["--host", "127.0.0.1"]);
        var node = cluster[victim];
        var databases = Path.Combine(FolderOf(node), "databases");
        using var first = SmallDisk.Mount(file == "raft.db" ? FolderOf(node) : databases, 6 << 10);
        using var second = file == "raft.db" ? SmallDisk.Mount(databases, 64 << 10) : null;
        cluster.StartAll();
        await cluster.WaitUntilReadyAsync();
        (await cluster.Master.ExecAsync("CREATE TABLE t(id INTEGER PRIMARY KEY, b BLOB)")).Status.Should().Be(200);
        var id = 0;
        for (; node.IsRunning; id++)
        {
            id.Should().BeLessThan(1000, "the disk is small");
            await WriteAsync(cluster, id, string.Format(CultureInfo.InvariantCulture, statement, id) + $" /*{new string('.', padding)}*/");
        }

        (await node.WaitForExitAsync()).Should().Be(1, cluster.Logs);
        node.Current()
            .Should()
            .Contain(file == "main.db" ? databases : Path.Combine(FolderOf(node), file))
            .And.Contain("start the node again")
            .And.NotContain("   at ");
        for (var more = id + 10; id < more; id++)
        {
            await WriteAsync(cluster, id, string.Format(CultureInfo.InvariantCulture, statement, id));
        }

        node.Start();
        (await node.WaitForExitAsync()).Should().Be(1, "there is still no room");
        node.Current().Should().NotContain("   at ");
        first.Resize(64 << 10);
        await cluster.RestartAsync(node);
        await cluster.ConvergeAsync();
        (await node.QueryAsync("SELECT count(*) FROM t")).Json.GetProperty("rows")[0][0].GetInt32().Should().Be(id);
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
        answer.Code.Should().Be("too_large", answer.Text);
        answer.Detail.Should().Contain("free disk space");
        var transfers = new DirectoryInfo(Path.Combine(FolderOf(node), "transfers"));
        transfers.EnumerateFileSystemInfos().Should().BeEmpty();
        (await node.ExecAsync("CREATE TABLE t (a)")).IsOk.Should().BeTrue();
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
        for (var id = 0; id < 100; id++)
        {
            await WriteAsync(cluster, id, $"INSERT INTO t VALUES ({id}, randomblob(50000))");
        }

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
}
