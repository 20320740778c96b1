using DistDb.Node.Cluster;
using DistDb.Node.Raft;
using DistDb.Tests.Support;

namespace DistDb.Tests.Scenarios.Cluster;

/// <summary>A leader stays in office while its disk writes a lot of data slowly, but not if the disk hangs on a small write.</summary>
public sealed class SlowDiskTests
{
    // One heartbeat every 50 ms.
    private static readonly ReplicationOptions _options = ScenarioCluster.Options with
    {
        Raft = new() { ElectionTimeoutTicksMin = 100, ElectionTimeoutTicksMax = 200 },
    };

    // Number of heartbeats that exceeds any election timeout of these nodes.
    private const int Heartbeats = 50;

    // At the assumed minimum disk speed of 2 MB/s, the leader may need eight seconds for this.
    private static readonly string _large = new('x', 14 << 20);

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task Large_writes_on_the_leader_do_not_cause_an_election()
    {
        await using var cluster = await ScenarioCluster.StartAsync(_ => _options);
        var term = cluster[0].Monitor.View.Term;
        using (var hold = DiskFault.Hold(cluster.FolderOf(0).RaftLogPath, FaultyCall.Write))
        {
            _ = cluster.InsertAsync(0, _large);
            await cluster.UntilAsync(() => hold.HeldCount > 0, "the disk is busy");
            var before = HeartbeatCount(1);
            await cluster.UntilAsync(() => HeartbeatCount(1) - before > Heartbeats, "followers hear of the leader");
        }

        await cluster.CheckAsync();
        (cluster[0].Monitor.View.Role, cluster[0].Monitor.View.Term).Should().Be((Role.Leader, term));

        int HeartbeatCount(int to) =>
            cluster.Network.Sent.Count(l => l is { From: 0, Raft: AppendEntries { Entries.Count: 0 } } && l.To == to);
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task Large_writes_on_followers_do_not_cause_an_election()
    {
        await using var cluster = await ScenarioCluster.StartAsync(_ => _options);
        var term = cluster[0].Monitor.View.Term;
        using (var one = DiskFault.Hold(cluster.FolderOf(1).RaftLogPath, FaultyCall.Write))
        using (var other = DiskFault.Hold(cluster.FolderOf(2).RaftLogPath, FaultyCall.Write))
        {
            _ = cluster.InsertAsync(0, _large);
            await cluster.UntilAsync(() => one.HeldCount > 0 && other.HeldCount > 0, "both disks are busy");
            var before = AnswerCount();
            await cluster.UntilAsync(() => AnswerCount() - before > Heartbeats, "the leader hears of its followers");
        }

        await cluster.CheckAsync();
        (cluster[0].Monitor.View.Role, cluster[0].Monitor.View.Term).Should().Be((Role.Leader, term));

        int AnswerCount() => cluster.Network.Sent.Count(l => l is { From: 1, To: 0, Raft: AppendEntriesAccepted });
    }

    [Scenario]
    public async Task A_leader_with_a_hanging_disk_is_replaced()
    {
        await using var cluster = await ScenarioCluster.StartAsync(_ => _options);
        using (var hold = DiskFault.Hold(cluster.FolderOf(0).RaftLogPath, FaultyCall.Write))
        {
            _ = cluster.InsertAsync(0, "little");
            await cluster.UntilAsync(() => hold.HeldCount > 0, "the disk hangs");
            await cluster.UntilAsync(
                () => cluster[1].Monitor.View.Role == Role.Leader || cluster[2].Monitor.View.Role == Role.Leader,
                "another leads"
            );
            (await cluster.InsertAsync(1, "without it")).Should().BeOfType<WriteResult.Done>();
        }

        await cluster.CheckAsync();
    }
}
