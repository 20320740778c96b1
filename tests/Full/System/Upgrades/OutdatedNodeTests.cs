using DistDb.Node.Cluster.Members;
using DistDb.Tests.Support;
using Microsoft.VisualBasic.FileIO;

namespace DistDb.Tests.System.Upgrades;

/// <summary>
/// A node's disk reverts to a snapshot, and the node forms a majority with one that was down. The cluster then lacks writes that the
/// third node has.
/// </summary>
public sealed class OutdatedNodeTests
{
    /// <param name="elections">Number of elections during the outage. They determine whether the third node's term is higher or lower than
    /// the others'.</param>
    [Theory]
    [InlineData(0)]
    [InlineData(6, Traits = ["Suite", "large"])]
    public async Task Node_with_entries_missing_from_the_majority_does_not_join_or_stop_others(int elections)
    {
        await using var cluster = await ProcessCluster.StartAsync();
        var (outdated, absent, complete) = (cluster[0], cluster[1], cluster[2]);
        (await outdated.ExecAsync("CREATE TABLE t (a)")).Status.Should().Be(200);
        await cluster.ConvergeAsync();
        await outdated.StopAsync();
        var copy = Path.Combine(cluster.Folder, "copy");
        FileSystem.CopyDirectory(outdated.Folder, copy);
        await cluster.RestartAsync(outdated);

        absent.Kill();
        for (var i = 0; i < elections; i++)
        {
            await outdated.StopAsync();
            await cluster.RestartAsync(outdated);
        }

        for (var i = 0; i < 20; i++)
        {
            (await complete.ExecAsync("INSERT INTO t VALUES ('lost')")).Status.Should().Be(200);
        }

        await outdated.StopAsync();
        await complete.StopAsync();
        Directory.Delete(outdated.Folder, recursive: true);
        FileSystem.CopyDirectory(copy, outdated.Folder);

        // A disk that reverts to a snapshot keeps the identities of its files, so the node cannot tell.
        Array.ForEach(Directory.GetFiles(outdated.Folder, CopyMark.Pattern), File.Delete);
        cluster.Seen.Reset();
        outdated.Start();
        absent.Start();
        await cluster.WaitUntilAsync("the two serve", async () => await outdated.IsReadyAsync() && await absent.IsReadyAsync());
        for (var i = 0; i < 5; i++)
        {
            (await outdated.ExecAsync("INSERT INTO t VALUES ('new')")).Status.Should().Be(200);
        }

        complete.Start();
        (await complete.WaitForExitAsync()).Should().Be(1, cluster.Logs);
        complete.Current().Should().Contain("conflicts with the cluster's").And.Contain("--rebuild").And.Contain(complete.Folder);
        for (var i = 0; i < 5; i++)
        {
            (await absent.ExecAsync("INSERT INTO t VALUES ('new')")).Status.Should().Be(200);
        }

        (outdated.IsRunning, absent.IsRunning).Should().Be((true, true), cluster.Logs);
        (outdated.Log + absent.Log).Should().NotContain("Broken invariant");

        // Follow the node's own advice.
        complete.Start("--rebuild");
        await cluster.WaitUntilReadyAsync();
        await cluster.ConvergeAsync();
        (await complete.QueryAsync("SELECT a, count(*) FROM t GROUP BY a")).Rows.Should().Be("""[["new",10]]""");
        complete.QuarantineFiles.Should().Contain(f => Path.GetFileName(f) == "main.db", "nothing is deleted");
    }
}
