using DistDb.Tests.Support;

namespace DistDb.Tests.System.Faults;

/// <summary>A node's folder is deleted while the node is running.</summary>
public sealed class DeletedFolderTests
{
    [Theory]
    [InlineData(true)]
    [InlineData(false, Traits = ["Suite", "large"])]
    public async Task Node_repairs_itself_after_its_folder_is_deleted(bool isLeader)
    {
        await using var cluster = await ProcessCluster.StartAsync();
        (await cluster.Master.ExecAsync("CREATE TABLE t (a)")).Status.Should().Be(200);
        (await cluster.Master.ExecAsync("INSERT INTO t VALUES ('kept')")).Status.Should().Be(200);
        await cluster.ConvergeAsync();
        var leader = await cluster.FindLeaderAsync();
        var node = isLeader ? leader : cluster.Nodes.First(n => n != leader);
        var other = cluster.Nodes.First(n => n != node);

        for (var i = 0; i < 2; i++)
        {
            // Rename the folder first: the node would create new files while the old ones are being deleted.
            var deleted = node.Folder + "-deleted";
            Directory.Move(node.Folder, deleted);
            Directory.Delete(deleted, recursive: true);
            (await other.ExecOnceAsync($"write-{i}", "INSERT INTO t VALUES ('new')")).Status.Should().Be(200);
            await cluster.WaitUntilAsync("the node has its files again", () => File.Exists(node.DatabasePath));
            await cluster.WaitUntilReadyAsync();
            await cluster.ConvergeAsync();
        }

        // Everything must be on disk again, so that a restart succeeds.
        node.Kill();
        await cluster.RestartAsync(node);
        await cluster.ConvergeAsync();
        (await node.QueryAsync("SELECT a, count(*) FROM t GROUP BY a")).Rows.Should().Be("""[["kept",1],["new",2]]""");
    }

    [Fact]
    [Trait("Suite", "large")]
    public async Task Node_repairs_itself_after_its_files_are_deleted_one_by_one()
    {
        await using var cluster = await ProcessCluster.StartAsync();
        (await cluster.Master.ExecAsync("CREATE TABLE t (a)")).Status.Should().Be(200);
        await cluster.ConvergeAsync();
        var leader = await cluster.FindLeaderAsync();
        var node = cluster.Nodes.First(n => n != leader);
        var log = Path.Combine(node.Folder, "raft.db");
        var nodeLock = Path.Combine(node.Folder, "node.lock");

        // Keep the lock file while the node recreates its log.
        File.Delete(log);
        await cluster.WaitUntilAsync("the node has written its log again", () => File.Exists(log));
        foreach (var file in Directory.GetFiles(node.Folder, "*", SearchOption.AllDirectories).Where(f => f != nodeLock))
        {
            File.Delete(file);
        }

        File.Delete(nodeLock);
        await cluster.WaitUntilAsync("the node has a lock again", () => File.Exists(nodeLock));
        (await leader.ExecOnceAsync("write", "INSERT INTO t VALUES ('new')")).Status.Should().Be(200);
        await cluster.WaitUntilAsync("the node has its files again", () => File.Exists(log) && File.Exists(node.DatabasePath));
        await cluster.WaitUntilReadyAsync();
        await cluster.ConvergeAsync();

        // Everything must be on disk again, so that a restart succeeds.
        node.Kill();
        await cluster.RestartAsync(node);
        await cluster.ConvergeAsync();
        (await node.QueryAsync("SELECT a FROM t")).Rows.Should().Be("""[["new"]]""");
    }
}
