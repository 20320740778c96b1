using DistDb.Node.Raft;
using DistDb.Node.Requests.Readiness;
using DistDb.Tests.Support;
using static DistDb.Tests.Scenarios.TenantCluster;

namespace DistDb.Tests.Scenarios.Cluster;

/// <summary>A node tells a disk that is dead from one that is busy, whichever file it waits for.</summary>
public sealed class HangingDiskTests
{
    [Scenario]
    [Trait("Suite", "extended")]
    public async Task A_leader_whose_write_waits_for_a_dead_disk_is_replaced_within_two_seconds()
    {
        await using var cluster = await StartWithColdTableAsync();
        using var reads = DiskFault.Hold(cluster.FolderOf(0).DatabasesPath, FaultyCall.Read);
        cluster.Machines[0].Disk.Hangs = true;
        var begun = cluster.Loop.Now;

        await DoAsync(cluster, 1, "a", "UPDATE cold SET n = 1 WHERE n = -1");

        reads.HeldCount.Should().BePositive();
        (cluster.Loop.Now - begun).Should().BeLessThan(TimeSpan.FromSeconds(2));
        await cluster.UntilAsync(() => cluster[0].Monitor.View.IsDiskHanging, "node 0 knows why", TimeSpan.FromSeconds(5));
        cluster[0].Readiness.ProblemWith(ReadinessAspect.Progress).Should().Contain("disk hangs");

        reads.Dispose();
        cluster.Machines[0].Disk.Hangs = false;
        await RequireHealedAsync(cluster, "a", 0);
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task A_leader_with_a_busy_disk_stays_until_one_read_has_taken_fifteen_seconds()
    {
        await using var cluster = await StartWithColdTableAsync();
        using var reads = DiskFault.Hold(cluster.FolderOf(0).DatabasePath("a"), FaultyCall.Read);
        cluster.Machines[0].Disk.SyncTimeMax = TimeSpan.FromSeconds(0.5);

        var write = DoAsync(cluster, 1, "a", "UPDATE cold SET n = 1 WHERE n = -1");
        await Task.Delay(TimeSpan.FromSeconds(14), cluster.Time);

        (cluster[0].Monitor.View.Role, cluster[0].Readiness.IsReady).Should().Be((Role.Leader, true));
        await cluster.UntilAsync(() => write.IsCompleted, "another node executes the write", TimeSpan.FromSeconds(5));
        await write;
        cluster[0].Readiness.IsReady.Should().BeFalse();
    }

    [Scenario]
    public async Task A_slow_disk_is_left_alone_when_nothing_is_written()
    {
        await using var cluster = await StartAsync();
        cluster.Machines[0].Disk.SyncTimeMax = TimeSpan.FromSeconds(0.9);
        await WriteAsync(cluster, 0, "a", count: 10);
        await Task.Delay(TimeSpan.FromSeconds(20), cluster.Time);
        var syncCount = cluster[0].Monitor.View.Counters.LogSyncs;

        await Task.Delay(TimeSpan.FromSeconds(10), cluster.Time);

        cluster[0].Monitor.View.Counters.LogSyncs.Should().Be(syncCount, "a probe must not cause the next one");
    }

    /// <summary>Node 0 leads, with the usual timeouts. Its table <c>cold</c> is larger than SQLite's cache, and its log is idle.</summary>
    private static async Task<ScenarioCluster> StartWithColdTableAsync()
    {
        var cluster = await StartAsync(ScenarioCluster.Options with { Raft = new() });
        const string Rows =
            "WITH RECURSIVE s(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM s WHERE n < 10000) SELECT n, zeroblob(3000) FROM s";
        await DoAsync(cluster, 0, "a", $"CREATE TABLE cold AS {Rows}");
        await cluster.SettleAsync();
        await Task.Delay(TimeSpan.FromSeconds(3), cluster.Time);
        cluster[0].Monitor.View.Role.Should().Be(Role.Leader);
        return cluster;
    }
}
