using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Engine.Changes;
using DistDb.Node.Host;
using DistDb.Node.Raft;
using DistDb.Node.Requests.Reads;

namespace DistDb.Tests.Scenarios.Api;

/// <summary>A change feed continues without gaps across node failures.</summary>
public sealed class ChangeFeedTests
{
    private static readonly ReplicationOptions _shortLogs = ScenarioCluster.Options with
    {
        Log = ScenarioCluster.Options.Log with { TailEntriesMax = 20, CheckpointEntries = 10 },
    };

    [Scenario]
    public async Task A_node_keeps_no_waiter_for_a_database_that_does_not_exist()
    {
        await using var cluster = await ScenarioCluster.StartAsync();

        cluster[0].Changes.NextChanges("main").IsCompleted.Should().BeFalse();
        cluster[0].Changes.NextChanges("invented").IsCompleted.Should().BeTrue();
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task Change_feeds_continue_at_any_node_after_failovers()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        var told = new Told();
        for (var round = 0; round < 4; round++)
        {
            var leader = round % 3;
            await cluster.ElectAsync(leader);
            var writes = Enumerable.Range(0, 60).Select(i => cluster.InsertAsync(i % 3, $"{round}-{i}")).ToList();

            // Some writes are lost with the leader or committed by the next one.
            await Task.WhenAny(writes);
            await cluster.CrashAsync(leader);
            await cluster.ElectAsync((leader + 1) % 3, (leader + 2) % 3);
            await told.FollowAsync(cluster[(leader + 1) % 3]);
            await cluster.StartAsync(leader);
            await told.FollowAsync(cluster[leader]);
            await cluster.UntilAsync(() => writes.All(w => w.IsCompleted), "all are answered");
        }

        await cluster.SettleAsync();
        await told.FollowAsync(cluster[1]);
        told.Tokens.Should().BeEquivalentTo(await cluster.TokensAsync(1)).And.OnlyHaveUniqueItems();
        await cluster.CheckAsync();
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task Change_feeds_are_complete_after_a_snapshot_or_lost_disk_writes()
    {
        await using var cluster = await ScenarioCluster.StartAsync(_ => _shortLogs);
        var told = new Told();
        await InsertAsync(cluster, "before", 5);
        await cluster.SettleAsync();
        cluster.SaveDatabase(1);
        await cluster.CrashAsync(2);
        await InsertAsync(cluster, "away", 15);
        await told.FollowAsync(cluster[0]);
        await cluster.CrashAsync(1);
        cluster.LoseUnsynced(1);
        await cluster.StartAsync(1);
        await told.FollowAsync(cluster[1]);
        await InsertAsync(cluster, "more", 200);
        await cluster.UntilAsync(() => cluster[0].Monitor.View.FirstLogIndex > new LogIndex(100), "the leader's log is cut");
        await cluster.StartAsync(2);
        var reached = cluster[0].Position.Acknowledged;
        await cluster.UntilAsync(() => cluster[2].Position.Acknowledged >= reached, "the node has caught up");
        await told.FollowAsync(cluster[2]);
        told.Tokens.Should().BeEquivalentTo(await cluster.TokensAsync(2)).And.OnlyHaveUniqueItems();
        await cluster.CheckAsync();
    }

    [Scenario]
    public async Task Change_feed_positions_beyond_the_log_are_rejected()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        var end = cluster[0].Position.Acknowledged.Value;
        (await cluster[1].Changes.FindBeyondLogAsync(new(end), default)).Should().BeNull();
        (await cluster[1].Changes.FindBeyondLogAsync(new(end + 1000), default))!.Failure.Code.Should().Be(FailureCode.ChangesGone);
        await cluster.CrashAsync(0);
        await cluster.CrashAsync(2);
        (await cluster[1].Changes.FindBeyondLogAsync(new(end + 1000), default)).Should().BeNull("no majority confirms the end of the log");
    }

    [Scenario]
    public async Task Change_feeds_can_be_disabled()
    {
        await using var cluster = await ScenarioCluster.StartAsync(
            _ => ScenarioCluster.Options with { Writes = ScenarioCluster.Options.Writes with { ChangesBytesMax = 0 } },
            size: 1
        );
        (await cluster[0].Changes.ReadChangesAsync("main", new(cluster[0].Position.Acknowledged.Value), default))
            .Should()
            .BeOfType<ChangesResult.NotDone>()
            .Which.Failure.Detail.Should()
            .Contain("--changes-bytes 0");
    }

    [Scenario]
    public async Task A_purge_deletes_the_changes_on_all_nodes_and_spares_clients_that_have_received_them()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        var told = new Told();
        await InsertAsync(cluster, "old", 2);
        await told.FollowAsync(cluster[0]);
        await cluster.CrashAsync(2);

        var purge = cluster[1].Writes.WriteAsync(ChangePurge.Create("main", long.MaxValue), TimeSpan.FromSeconds(30), null, default);
        (await purge).Should().BeOfType<WriteResult.Done>();
        await InsertAsync(cluster, "new", 1);
        await cluster.StartAsync(2);
        await cluster.SettleAsync();

        await told.FollowAsync(cluster[2]);
        told.Tokens.Should().Equal("old-0", "old-1", "new-0");
        await RequireStoredAsync(cluster, "new-0");
    }

    [Scenario]
    public async Task Changes_expire_without_a_further_write()
    {
        var options = ScenarioCluster.Options.Writes with { ChangesAgeMax = TimeSpan.FromSeconds(10) };
        await using var cluster = await ScenarioCluster.StartAsync(_ => ScenarioCluster.Options with { Writes = options });
        await InsertAsync(cluster, "old", 2);
        await Task.Delay(TimeSpan.FromSeconds(8), cluster.Time);
        await InsertAsync(cluster, "new", 1);

        await Task.Delay(TimeSpan.FromSeconds(8), cluster.Time);
        await RequireStoredAsync(cluster, "new-0");
        await Task.Delay(TimeSpan.FromSeconds(8), cluster.Time);
        await RequireStoredAsync(cluster);
    }

    [Scenario]
    public async Task Changes_expire_although_the_node_never_runs_for_long()
    {
        var options = ScenarioCluster.Options.Writes with { ChangesAgeMax = TimeSpan.FromSeconds(30) };
        await using var cluster = await ScenarioCluster.StartAsync(_ => ScenarioCluster.Options with { Writes = options }, size: 1);
        await InsertAsync(cluster, "old", 1);
        await cluster.CrashAsync(0);
        await Task.Delay(TimeSpan.FromSeconds(30), cluster.Time);

        await cluster.StartAsync(0);
        await Task.Delay(TimeSpan.FromSeconds(6), cluster.Time);

        await RequireStoredAsync(cluster);
    }

    [Scenario]
    public async Task A_purge_is_refused_as_the_SQL_of_a_client()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        var purge = ChangePurge.Create("main", long.MaxValue) with { Client = "127.0.0.1" };

        var result = await cluster[1].Writes.WriteAsync(purge, TimeSpan.FromSeconds(30), null, default);

        result.Should().BeOfType<WriteResult.NotDone>().Which.Failure.Detail.Should().Contain("purge_changes is not available");
    }

    /// <summary>Requires that the oldest changes are gone, and that every node has exactly these inserts left.</summary>
    private static async Task RequireStoredAsync(ScenarioCluster cluster, params string[] tokens)
    {
        await cluster.CheckAsync();
        foreach (var node in cluster.Running)
        {
            var gone = (await node.Changes.ReadChangesAsync("main", default, default)).Should().BeOfType<ChangesResult.Gone>().Subject;
            var told = new Told(new(gone.Oldest));
            await told.FollowAsync(node);
            told.Tokens.Should().Equal(tokens);
        }
    }

    private static async Task InsertAsync(ScenarioCluster cluster, string prefix, int count)
    {
        for (var i = 0; i < count; i++)
        {
            (await cluster.InsertAsync(0, $"{prefix}-{i}")).Should().BeOfType<WriteResult.Done>();
        }
    }

    /// <summary>The changes received by a subscriber from all nodes.</summary>
    private sealed class Told(ChangePosition from = default)
    {
        private ChangePosition _position = from;

        public List<string> Tokens { get; } = [];

        /// <summary>Reads a node's changes after it has reached the subscriber's position.</summary>
        public async Task FollowAsync(ClusterNode node)
        {
            await node.Position.WaitForAsync(null, new(_position.Index), default).WaitAsync(TimeSpan.FromSeconds(60), node.Timeouts.Time);
            while (
                (await node.Changes.ReadChangesAsync("main", _position, default)).Should().BeOfType<ChangesResult.Read>().Subject.Pieces
                    is { Count: > 0 } pieces
            )
            {
                foreach (var piece in pieces)
                {
                    piece.Position.Index.Should().BeGreaterThan(_position.Index);
                    _position = piece.Position;
                    Tokens.AddRange(
                        piece.Read().Where(c => c.Table == "w").Select(c => c.Values!.Single(v => v.Name == "token").Value.Text)
                    );
                }
            }
        }
    }
}
