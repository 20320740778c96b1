using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Node.Transport;
using DistDb.Tests.Support;
using static DistDb.Tests.Scenarios.TenantCluster;

namespace DistDb.Tests.Scenarios.Database;

/// <summary>
/// Neither a dead peer nor a long read makes a database's write-ahead log grow beyond its limit (docs/design/resources.md).
/// </summary>
public sealed class WriteAheadLogTests
{
    // On a disk of this size, the limit is about 10 MiB instead of 80.
    private const long CapacityBytes = 128 << 20;

    [Scenario]
    public async Task A_comparison_that_waits_for_a_dead_read_replica_lets_the_log_restart()
    {
        await using var cluster = await StartOnSmallDiskAsync();
        await cluster.JoinAsync(1, isReadReplica: true);
        await cluster.UntilAsync(() => cluster[1].Readiness.IsReady, "the read replica is ready");
        await cluster.CrashAsync(1);

        // This compares the database alone, as every verification does with a large one.
        var comparison = cluster[0].Verifications.KeepAsync("a", Caller.Node, default);

        await RewriteBesideReadAsync(cluster);
        comparison.IsCompleted.Should().BeFalse("it has waited during all writes");
        await comparison;
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task A_snapshot_for_a_dead_read_replica_lets_the_log_restart()
    {
        await using var cluster = await StartOnSmallDiskAsync();
        await OutrunAsync(cluster);
        var isOffered = false;
        var offers = cluster.Network.Drop(letter => letter.Message is SnapshotOffer { Database: "a" } && (isOffered = true));
        await cluster.JoinAsync(1, isReadReplica: true);
        await cluster.UntilAsync(() => isOffered, "node 0 has a snapshot for the read replica");
        await cluster.CrashAsync(1);

        await RewriteBesideReadAsync(cluster);

        offers.Remove();
        await cluster.JoinAsync(1, isReadReplica: true);
        await RequireHealedAsync(cluster, "a", 50);
    }

    [Scenario]
    public async Task Inserts_during_a_read_do_not_raise_the_limit_of_the_log()
    {
        await using var cluster = await StartOnSmallDiskAsync();
        await DoAsync(cluster, 0, "a", "CREATE TABLE more (v)");
        for (var i = 0; i < 40; i++)
        {
            await DoAsync(cluster, 0, "a", "INSERT INTO more VALUES (randomblob(200000))");
        }

        // The database has about 11 MiB, which is just above the first point at which the node tries to restart the log.
        await RewriteBesideReadAsync(cluster, "INSERT INTO more VALUES (randomblob(200000))");
    }

    private static async Task<ScenarioCluster> StartOnSmallDiskAsync()
    {
        var cluster = await StartAsync(size: 1);
        await StopAllAsync(cluster, node => cluster.Machines[node].Disk.CapacityBytes = CapacityBytes);
        await StartAllAsync(cluster);
        await DoAsync(cluster, 0, "a", "CREATE TABLE large AS SELECT randomblob(200000) AS v");
        return cluster;
    }

    private static async Task RewriteBesideReadAsync(ScenarioCluster cluster, string write = "UPDATE large SET v = randomblob(200000)")
    {
        await Task.Delay(TimeSpan.FromMilliseconds(200), cluster.Time);
        using var read = cluster[0].Transactions.Open(new() { Database = "a", Mode = TransactionMode.ReadOnly }, out _)!;
        await read.BeginAsync(TimeSpan.FromMinutes(1), default);
        (await read.RunAsync(ScenarioCluster.Sql("SELECT n FROM t"), TimeSpan.FromMinutes(1), default)).Failure.Should().BeNull();
        long largest = 0;
        for (var i = 0; i < 60; i++)
        {
            await DoAsync(cluster, 0, "a", write);
            largest = Math.Max(largest, new FileInfo(cluster.FolderOf(0).DatabasePath("a") + "-wal").Length);
        }

        largest.Should().BeInRange(8 << 20, 16 << 20);
    }
}
