using DistDb.Node.Cluster;
using DistDb.Node.Raft;
using DistDb.Node.Transport;

namespace DistDb.Tests.Scenarios.Repair;

/// <summary>Log compaction, and nodes that return after the entries they need have been removed.</summary>
public sealed class SnapshotTests
{
    private static readonly ReplicationOptions _shortLogs = ScenarioCluster.Options with
    {
        Log = ScenarioCluster.Options.Log with { TailEntriesMax = 20, CheckpointEntries = 10 },
    };

    [Scenario]
    public async Task The_log_size_is_limited()
    {
        await using var cluster = await ScenarioCluster.StartAsync(_ => _shortLogs);
        await InsertAsync(cluster, 0, "x", 300);
        await cluster.SettleAsync();
        await cluster.UntilAsync(
            () => Enumerable.Range(0, 3).All(n => cluster[n].Monitor.View.LastLogIndex - cluster[n].Monitor.View.FirstLogIndex < 60),
            "the logs are cut"
        );
        await cluster.CheckAsync();
    }

    [Scenario]
    public async Task Compaction_needs_only_one_sync_for_each_checkpoint()
    {
        await using var cluster = await ScenarioCluster.StartAsync(_ => _shortLogs, size: 1);
        await InsertAsync(cluster, 0, "before", 30);
        var (syncs, index) = (cluster[0].Monitor.View.Counters.LogSyncs, cluster[0].Monitor.View.LastLogIndex);

        await InsertAsync(cluster, 0, "x", 200);

        var entries = cluster[0].Monitor.View.LastLogIndex - index;
        (cluster[0].Monitor.View.Counters.LogSyncs - syncs)
            .Should()
            .BeInRange(entries, entries + (entries / _shortLogs.Log.CheckpointEntries) + 2);
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task A_node_that_needs_compacted_entries_catches_up_with_a_snapshot()
    {
        await using var cluster = await ScenarioCluster.StartAsync(_ => _shortLogs);
        await InsertAsync(cluster, 0, "before", 5);
        await cluster.CrashAsync(2);
        await InsertAsync(cluster, 1, "away", 200);
        var reached = cluster[0].Position.Acknowledged;
        await cluster.UntilAsync(() => cluster[0].Monitor.View.FirstLogIndex > new LogIndex(100), "the leader's log is cut");
        await cluster.StartAsync(2);
        await cluster.UntilAsync(() => cluster[2].Position.Acknowledged >= reached, "the node has caught up");
        cluster[2].Monitor.View.FirstLogIndex.Should().BeGreaterThan(new LogIndex(100), "its log begins behind the snapshot");
        await InsertAsync(cluster, 2, "after", 5);
        await cluster.CheckAsync();
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task A_node_without_data_catches_up_and_keeps_its_data_after_a_restart()
    {
        await using var cluster = await ScenarioCluster.StartAsync(_ => _shortLogs);
        await cluster.CrashAsync(1);
        await InsertAsync(cluster, 0, "x", 200);
        await cluster.UntilAsync(() => cluster[0].Monitor.View.FirstLogIndex > new LogIndex(100), "the leader's log is cut");
        cluster.Wipe(1);
        await cluster.StartAsync(1);
        var reached = cluster[0].Position.Acknowledged;
        await cluster.UntilAsync(() => cluster[1].Position.Acknowledged >= reached, "the node has caught up");
        await cluster.CrashAsync(1);
        await cluster.StartAsync(1);
        await cluster.UntilAsync(() => cluster[1].Readiness.IsReady, "the node is taken in again");
        await InsertAsync(cluster, 1, "y", 3);
        await cluster.CheckAsync();
    }

    [ScenarioTheory]
    [InlineData(5)] // the log is complete
    [InlineData(100)] // the log has been compacted
    public async Task A_node_that_lost_its_data_catches_up(int writes)
    {
        await using var cluster = await ScenarioCluster.StartAsync(_ => _shortLogs);
        await InsertAsync(cluster, 0, "x", writes);
        await cluster.SettleAsync();
        await cluster.CrashAsync(1);
        cluster.Wipe(1);
        var reached = cluster[0].Position.Acknowledged;
        await cluster.StartAsync(1);
        await cluster.UntilAsync(
            () => cluster[1].Position.Acknowledged >= reached && cluster[1].Readiness.IsReady,
            "the node has caught up, and is taken in again"
        );
        await InsertAsync(cluster, 1, "y", 3);
        await cluster.CheckAsync();
    }

    [Scenario]
    public async Task Installed_snapshots_leave_no_temporary_files()
    {
        await using var cluster = await ScenarioCluster.StartAsync(_ => _shortLogs);
        await cluster.CrashAsync(2);
        await InsertAsync(cluster, 0, "x", 100);
        await cluster.UntilAsync(() => cluster[0].Monitor.View.FirstLogIndex > new LogIndex(20), "the leader's log is cut");
        await cluster.StartAsync(2);
        var reached = cluster[0].Position.Acknowledged;
        await cluster.UntilAsync(() => cluster[2].Position.Acknowledged >= reached, "the node has caught up");

        await cluster.UntilAsync(() => cluster.SnapshotFiles(2).Length == 0, "what was installed became the database, the marker is gone");
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task Snapshot_transfers_tolerate_lost_chunks()
    {
        await using var cluster = await ScenarioCluster.StartAsync(_ => _shortLogs);
        await cluster.CrashAsync(2);
        await InsertAsync(cluster, 0, "x", 60, bytes: 100_000);
        await cluster.UntilAsync(() => cluster[0].Monitor.View.FirstLogIndex > new LogIndex(20), "the leader's log is cut");

        // Drop every third chunk.
        var count = 0;
        cluster.Network.Drop(letter => letter.Message is SnapshotChunk && Interlocked.Increment(ref count) % 3 == 0);
        await cluster.StartAsync(2);
        await cluster.SettleAsync();
        count.Should().BeGreaterThan(10, "the database is many pieces");
        await cluster.CheckAsync();
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task The_log_size_is_limited_during_slow_snapshot_transfers()
    {
        await using var cluster = await ScenarioCluster.StartAsync(_ =>
            _shortLogs with
            {
                Log = _shortLogs.Log with { TailBytesMax = 50_000 },
            }
        );
        await cluster.CrashAsync(2);
        await InsertAsync(cluster, 0, "x", 60);
        await cluster.UntilAsync(() => cluster[0].Monitor.View.FirstLogIndex > new LogIndex(20), "the leader's log is cut");

        // The node requests chunks but receives none.
        var stall = cluster.Network.Drop(letter => letter.Message is SnapshotChunk);
        await cluster.StartAsync(2);
        await cluster.UntilAsync(() => cluster[2].Monitor.View.SnapshotProgress is not null, "the snapshot is offered");
        var (_, bytes) = cluster[2].Monitor.View.SnapshotProgress!.Value;
        var offered = cluster[0].Position.Acknowledged;
        var written = 0L;
        for (var i = 0; written < 2 * Math.Max(bytes, LogOptions.KeptTails * 50_000); i++)
        {
            // A long statement fills the log but not the database.
            var sql = $"INSERT INTO w(token) VALUES (?) /*{new string('.', 20_000)}*/";
            (await cluster.WriteAsync(0, $"y{i}", sql)).Should().BeOfType<WriteResult.Done>();
            written += sql.Length;
        }

        await InsertAsync(cluster, 0, "z", 30);
        await cluster.UntilAsync(
            () => cluster[0].Monitor.View.FirstLogIndex > offered + 10,
            "the log is cut although the snapshot was never fetched"
        );
        cluster[2].Position.Acknowledged.Should().BeLessThan(new LogIndex(10));

        stall.Remove();
        await cluster.CheckAsync();
    }

    private static async Task InsertAsync(ScenarioCluster cluster, int node, string prefix, int count, int bytes = 0)
    {
        for (var i = 0; i < count; i++)
        {
            (await cluster.InsertAsync(node, $"{prefix}{i}{new string('.', bytes)}")).Should().BeOfType<WriteResult.Done>();
        }
    }
}
