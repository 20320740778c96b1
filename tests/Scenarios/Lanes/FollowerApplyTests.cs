using DistDb.Node.Cluster;
using DistDb.Node.Lanes;
using DistDb.Node.Raft;
using DistDb.Tests.Support;

namespace DistDb.Tests.Scenarios.Lanes;

/// <summary>
/// Followers execute entries before they are committed, or long after (docs/design/lanes.md). Clients must not notice either.
/// </summary>
public sealed class FollowerApplyTests
{
    /// <summary>The row is larger than SQLite's cache, so its execution writes to the file. Only one such row can exist.</summary>
    private const string LargeInsert = "INSERT INTO w(token, k) VALUES (?, zeroblob(6000000))";

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task An_entry_is_invisible_until_it_is_committed()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        var answers = cluster.Network.Hold(letter => letter.Raft is AppendEntriesAccepted);

        var write = await InsertUncommittedAsync(cluster, "a");

        (await cluster.TokensAsync(1)).Should().BeEmpty();
        write.IsCompleted.Should().BeFalse();
        answers.Release();
        (await write).Should().BeOfType<WriteResult.Done>();
        (await cluster.TokensAsync(1)).Should().Equal("a");
        await cluster.CheckAsync();
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task A_slow_commit_does_not_make_the_follower_execute_the_entry_again()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        var answers = cluster.Network.Hold(letter => letter.Raft is AppendEntriesAccepted);
        var write = await InsertUncommittedAsync(cluster, "a");

        // About three seconds of heartbeats to both followers.
        await cluster.UntilAsync(() => answers.Count > 120, "the periodic work of node 1 is due");
        using (HoldDatabase(cluster))
        {
            answers.Release();
            await cluster.UntilAsync(() => write.IsCompleted, "the client gets its result without another write to the file");
        }

        (await write).Should().BeOfType<WriteResult.Done>();
        await cluster.CheckAsync();
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task An_entry_that_the_next_leader_replaces_has_no_effect()
    {
        await using var cluster = await ScenarioCluster.StartAsync(size: 5);
        Task<WriteResult> write;
        using (cluster.Network.Drop(letter => letter.From < 2 != letter.To < 2))
        {
            write = await InsertUncommittedAsync(cluster, "a");
            await cluster.CrashAsync(0);
            await cluster.ElectAsync(2);
            (await cluster.WriteAsync(2, "b", LargeInsert)).Should().BeOfType<WriteResult.Done>();
        }

        (await write).Should().BeOfType<WriteResult.NotDone>().Which.Failure.Detail.Should().Contain("UNIQUE");
        await cluster.CheckAsync();
        (await cluster.TokensAsync(1)).Should().Equal("b");
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task A_follower_with_an_uncommitted_entry_can_become_the_leader()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        Task<WriteResult> write;
        using (cluster.Network.Drop(letter => letter.Raft is AppendEntriesAccepted))
        {
            write = await InsertUncommittedAsync(cluster, "a");
            await cluster.CrashAsync(0);
        }

        await cluster.ElectAsync(1);

        (await write).Should().BeOfType<WriteResult.Done>();
        (await cluster.InsertAsync(1, "b")).Should().BeOfType<WriteResult.Done>();
        await cluster.CheckAsync();
    }

    [Scenario]
    public async Task A_follower_without_clients_applies_all_entries()
    {
        await using var cluster = await ScenarioCluster.StartAsync();

        for (var i = 0; i < Lane.SharedMax + 30; i++)
        {
            await cluster.InsertAsync(0, $"x{i}");
        }

        await cluster.UntilAsync(
            () => cluster[1].Monitor.View.AppliedIndex == cluster[0].Monitor.View.LastLogIndex,
            "node 1 has applied the last entry"
        );
        await cluster.CheckAsync();
    }

    [ScenarioTheory]
    [InlineData(0)]
    [InlineData(1)]
    public async Task After_a_stop_the_files_contain_all_acknowledged_writes(int node)
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        const int WriteCount = Lane.SharedMax + 30;
        for (var i = 0; i < WriteCount; i++)
        {
            (await cluster.InsertAsync(node, $"x{i}")).Should().BeOfType<WriteResult.Done>();
        }

        await cluster.StopAsync(node);

        // Without other nodes, it cannot learn the commit index.
        using (cluster.Network.Drop(letter => letter.To == node))
        {
            await cluster.StartAsync(node);
            (await cluster.TokensAsync(node)).Should().HaveCount(WriteCount);
        }
    }

    private static DiskFault HoldDatabase(ScenarioCluster cluster) =>
        DiskFault.Hold(Path.Combine(cluster.FolderOf(1).DatabasesPath, "main.db-wal"), FaultyCall.Write);

    /// <summary>Writes through node 1, and waits until that node executes the entry.</summary>
    private static async Task<Task<WriteResult>> InsertUncommittedAsync(ScenarioCluster cluster, string token)
    {
        using var executing = HoldDatabase(cluster);
        var write = cluster.WriteAsync(1, token, LargeInsert);
        await cluster.UntilAsync(() => executing.HeldCount > 0, "node 1 executes the entry");
        return write;
    }
}
