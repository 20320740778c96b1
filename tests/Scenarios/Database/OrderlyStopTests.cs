using DistDb.Node.Lanes;
using DistDb.Node.Raft;
using DistDb.Tests.Support;
using Microsoft.Data.Sqlite;
using static DistDb.Tests.Scenarios.TenantCluster;

namespace DistDb.Tests.Scenarios.Database;

/// <summary>
/// After an orderly stop, each database file contains all acknowledged writes, without its write-ahead log (docs/design/lanes.md).
/// </summary>
public sealed class OrderlyStopTests
{
    private const int DeferredCount = 2 * LogTraffic.BusyCountMin;

    [Scenario]
    public async Task A_follower_applies_its_deferred_entries()
    {
        await using var cluster = await StartAsync(ScenarioCluster.Options);
        await WriteAsync(cluster, 0, "a", DeferredCount);
        cluster[1].Position.Applied.Should().BeLessThan(cluster[0].Position.Applied, "the follower has deferred entries");

        await StopAsync(cluster, 1);

        ReadAlone(cluster, 1, "a").Should().Be(DeferredCount);
    }

    [Scenario]
    public async Task All_nodes_can_stop_at_the_same_time()
    {
        await using var cluster = await StartAsync(ScenarioCluster.Options);
        await WriteAsync(cluster, 0, "a", DeferredCount);

        await StopAsync(cluster, 0, 1, 2);

        Enumerable.Range(0, 3).Select(node => ReadAlone(cluster, node, "a")).Should().AllBeEquivalentTo(DeferredCount);
    }

    [Scenario]
    public async Task The_leader_waits_for_a_follower_that_lacks_entries()
    {
        await using var cluster = await StartAsync(ScenarioCluster.Options);
        var lost = cluster.Network.Drop(letter => letter is { To: 2, Raft: AppendEntries { Entries.Count: > 0 } });
        await WriteAsync(cluster, 0, "a", 3);
        lost.Remove();

        await StopAsync(cluster, 0, 1, 2);

        Enumerable.Range(0, 3).Select(node => ReadAlone(cluster, node, "a")).Should().AllBeEquivalentTo(3);
    }

    [Scenario]
    public async Task A_node_that_cannot_apply_its_entries_in_time_says_so()
    {
        await using var cluster = await StartAsync(ScenarioCluster.Options);
        Task stopped;
        using (DiskFault.Hold(cluster.FolderOf(1).DatabasePath("a"), FaultyCall.Write))
        {
            await WriteAsync(cluster, 0, "a", 2);
            stopped = StopAsync(cluster, 1);
            await cluster.UntilAsync(() => cluster.Messages.Any(m => m.Contains("lack acknowledged writes")), "the node warns");
        }

        await stopped;
        await cluster.StartAsync(1);
        await cluster.SettleAsync();
        await StopAsync(cluster, 1);
        ReadAlone(cluster, 1, "a").Should().Be(2);
    }

    [Scenario]
    public async Task Write_ahead_logs_that_a_crash_has_left_are_copied_into_their_files()
    {
        await using var cluster = await StartAsync(ScenarioCluster.Options);
        await WriteAsync(cluster, 0, "a");
        await cluster.SettleAsync();
        await cluster.CrashAsync(1);
        await cluster.StartAsync(1);
        await cluster.SettleAsync();

        await StopAsync(cluster, 1);

        ReadAlone(cluster, 1, "a").Should().Be(1);
    }

    [Scenario]
    public async Task A_database_that_was_opened_for_a_backup_keeps_no_write_ahead_log()
    {
        await using var cluster = await StartAsync(ScenarioCluster.Options);
        await StopAsync(cluster, 1);
        await cluster.StartAsync(1);
        await cluster.SettleAsync();
        using var backup = await cluster[1].Replica.Lanes.Pinner.PinAsync("a", LogIndex.Zero, default);
        _ = backup!.Open("a");
        await WriteAsync(cluster, 1, "a");

        await StopAsync(cluster, 1);

        ReadAlone(cluster, 1, "a").Should().Be(1);
    }

    private static Task StopAsync(ScenarioCluster cluster, params int[] nodes) =>
        Task.WhenAll(nodes.Select(node => cluster.Machines[node].StopAsync(drains: true)));

    /// <summary>Reads a stopped node's database like someone who has copied only its main file.</summary>
    private static long ReadAlone(ScenarioCluster cluster, int node, string database)
    {
        var (path, copy) = (cluster.FolderOf(node).DatabasePath(database), Path.Combine(cluster.Folder, $"alone-{node}.db"));
        Directory.GetFiles(Path.GetDirectoryName(path)!, "*-wal").Should().BeEmpty();
        File.Copy(path, copy, overwrite: true);
        using var connection = new SqliteConnection($"Data Source={copy};Pooling=False");
        connection.Open();
        using var command = connection.CreateCommand();
        command.CommandText = "SELECT n FROM t";
        return (long)command.ExecuteScalar()!;
    }
}
