using DistDb.Node.Commands;
using DistDb.Node.Database.Files;
using DistDb.Node.Raft;
using DistDb.Node.Requests.Reads;
using DistDb.Tests.Support;
using Microsoft.Data.Sqlite;
using static DistDb.Tests.Scenarios.Lanes.LeadershipWindowTests;

namespace DistDb.Tests.Scenarios.Requests;

/// <summary>Which writes a read must and must not return.</summary>
public sealed class ReadTests
{
    private static readonly Statement _all = ScenarioCluster.Sql("SELECT token FROM w");

    [Scenario]
    public async Task A_strong_read_succeeds_if_its_round_trip_takes_longer_than_the_repetition_of_a_round()
    {
        await using var cluster = await TenantCluster.StartAsync();
        var responses = cluster.Network.Hold(letter => letter.Raft is ReadIndexResponse);

        var read = TenantCluster.QueryAsync(cluster, 1, "a");
        await Task.Delay(TimeSpan.FromSeconds(0.35), cluster.Time);
        cluster.Network.Inject(responses.Matched.Where(letter => letter.To == 1).SkipLast(1).Last());

        (await read).Should().BeOfType<QueryResult.Done>();
    }

    [Scenario]
    public async Task Clients_can_read_their_own_writes()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        for (var i = 0; i < 30; i++)
        {
            Done(await cluster.InsertAsync(i % 3, $"x{i:00}"));
            (await cluster.TokensAsync(i % 3)).Should().Contain($"x{i:00}");
        }

        await cluster.CheckAsync();
    }

    [ScenarioTheory]
    [InlineData(false, 0)]
    [InlineData(true, 1)]
    public async Task Backups_include_writes_that_were_just_answered(bool isStrong, int otherNode)
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        var folder = Directory.CreateTempSubdirectory("distdb-test-");
        for (var i = 0; i < 30; i++)
        {
            Done(await cluster.InsertAsync(i % 3, $"x{i:00}"));
            var (_, failure) = await cluster[(i + otherNode) % 3].Backups.BackUpAsync("main", isStrong, folder.FullName, default);
            failure.Should().BeNull();
            var path = DatabaseFile.PathIn(folder.FullName, "main");
            using (var copy = PlainSqlite.Open(path, SqliteOpenMode.ReadOnly))
            {
                PlainSqlite.Texts(copy, "SELECT max(token) FROM w").Should().Equal($"x{i:00}");
            }

            File.Delete(path);
        }

        folder.Delete(recursive: true);
    }

    [Scenario]
    public async Task Backups_need_a_majority_unless_they_are_local()
    {
        await using var cluster = await ScenarioCluster.StartAsync(node =>
            node == 2 ? ScenarioCluster.Options with { RequestTimeout = TimeSpan.FromSeconds(1) } : ScenarioCluster.Options
        );
        var folder = Directory.CreateTempSubdirectory("distdb-test-");
        await cluster.CrashAsync(0);
        await cluster.CrashAsync(1);

        var (_, failure) = await cluster[2].Backups.BackUpAsync(name: null, isStrong: true, folder.FullName, default);
        var (local, _) = await cluster[2].Backups.BackUpAsync(name: null, isStrong: false, folder.FullName, default);

        failure!.Code.Should().Be(FailureCode.NoQuorum);
        failure.Detail.Should().StartWith("No backup was made");
        local.Select(backup => backup.Database).Should().Equal("main");
        folder.Delete(recursive: true);
    }

    [Scenario]
    public async Task Reads_wait_for_the_requested_index()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        cluster.Network.Drop(m => m.To == 2 && HasEntries(m));
        var index = Done(await cluster.InsertAsync(0, "x")).Index;
        var read = cluster.TokensAsync(2, minIndex: index.Value);
        (await cluster.TokensAsync(2)).Should().BeEmpty();
        read.IsCompleted.Should().BeFalse();
        cluster.Network.Heal();
        (await read).Should().Equal("x");
        await cluster.CheckAsync();
    }

    [Scenario]
    public async Task Reads_time_out_if_the_requested_index_is_not_reached()
    {
        await using var cluster = await ScenarioCluster.StartAsync(node =>
            ScenarioCluster.Options with
            {
                RequestTimeout = TimeSpan.FromMilliseconds(node == 2 ? 200 : 60_000),
            }
        );
        var result = await cluster[2].QueryAsync("main", _all, false, new(1_000_000), default);
        result.Should().BeOfType<QueryResult.NotDone>().Which.Failure.Code.Should().Be(FailureCode.Timeout);
    }

    [ScenarioTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_longer_time_limit_does_not_make_a_read_wait_longer_for_its_node(bool isStrong)
    {
        var limit = TimeSpan.FromSeconds(1);
        await using var cluster = await ScenarioCluster.StartAsync(_ => ScenarioCluster.Options with { RequestTimeout = limit });
        cluster.Network.Drop(letter => letter.To == 2);
        var index = Done(await cluster.InsertAsync(0, "x")).Index;
        var started = cluster.Time.GetTimestamp();

        var result = await cluster[2].Reads.QueryAsync("main", _all, new(IsStrong: isStrong, MinIndex: index), new(60 * limit), default);

        result.Should().BeOfType<QueryResult.NotDone>();
        cluster.Time.GetElapsedTime(started).Should().BeCloseTo(limit, limit / 2);
    }

    [Scenario]
    public async Task Strong_reads_return_writes_of_other_nodes()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        var lag = cluster.Network.Hold(m => m.To == 2 && m.Raft is AppendEntries);
        Done(await cluster.InsertAsync(1, "x"));
        var read = cluster.TokensAsync(2, isStrong: true);
        await cluster.UntilAsync(
            () => cluster.Network.Delivered.Any(m => m.To == 2 && m.Raft is ReadIndexResponse),
            "the read's index is known"
        );
        read.IsCompleted.Should().BeFalse();
        lag.Release();
        (await read).Should().Equal("x");
        await cluster.CheckAsync();
    }

    [Scenario]
    public async Task An_isolated_leader_rejects_strong_reads()
    {
        await using var cluster = await ScenarioCluster.StartAsync(node =>
            ScenarioCluster.Options with
            {
                RequestTimeout = TimeSpan.FromSeconds(node == 0 ? 1 : 60),
            }
        );
        cluster.Network.CutOff(0);
        await cluster.ElectAsync(1);
        Done(await cluster.InsertAsync(1, "x"));
        var result = await cluster[0].QueryAsync("main", _all, true, default, default);
        result.Should().BeOfType<QueryResult.NotDone>().Which.Failure.Code.Should().Be(FailureCode.NoQuorum);
        (await cluster.TokensAsync(0)).Should().BeEmpty("a local read shows what the node has");
        cluster.Network.Heal();
        await cluster.SettleAsync();
        (await cluster.TokensAsync(0, isStrong: true)).Should().Equal("x");
        await cluster.CheckAsync();
    }

    [Scenario]
    public async Task Pending_strong_reads_are_completed_by_the_next_leader()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        cluster.Network.CutOff(0);
        var read = cluster.TokensAsync(0, isStrong: true);
        await cluster.ElectAsync(1);
        Done(await cluster.InsertAsync(1, "x"));
        read.IsCompleted.Should().BeFalse();
        cluster.Network.Heal();
        (await read).Should().Equal("x");
        await cluster.CheckAsync();
    }

    [Scenario]
    public async Task Read_confirmations_for_a_previous_process_are_ignored()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        var late = cluster.Network.Hold(m => m.To == 2 && m.Raft is ReadIndexResponse);
        _ = cluster[2].QueryAsync("main", _all, true, default, default);
        await cluster.UntilAsync(() => late.Count > 0, "the answer is under way");
        await cluster.CrashAsync(2);
        await cluster.StartAsync(2);
        await cluster.SettleAsync();
        cluster.Network.Drop(m => m.To == 2 && HasEntries(m));
        cluster.Network.Drop(m => m.From == 2 && m.Raft is ReadIndexRequest);
        Done(await cluster.InsertAsync(0, "x"));
        var asked = cluster.Network.Sent.Count(m => m.Raft is ReadIndexRequest);
        var read = cluster.TokensAsync(2, isStrong: true);
        await cluster.UntilAsync(() => cluster.Network.Sent.Count(m => m.Raft is ReadIndexRequest) > asked, "the new process has asked");
        late.Release();
        await cluster.UntilAsync(
            () => cluster.Network.Delivered.Any(m => m.To == 2 && m.Raft is ReadIndexResponse),
            "the late answer has arrived"
        );
        cluster.Network.Heal();
        (await read).Should().Equal("x");
        await cluster.CheckAsync();
    }

    [ScenarioTheory]
    [InlineData(0)]
    [InlineData(1)]
    public async Task Concurrent_strong_reads_share_heartbeat_rounds(int node)
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        var reads = Enumerable.Range(0, 300).Select(_ => cluster.TokensAsync(node, isStrong: true)).ToArray();
        await Task.WhenAll(reads);
        var rounds = cluster.Network.Sent.Max(m => m.Raft is AppendEntries { ReadRound: var round } ? round : 0);
        rounds.Should().BeInRange(1, 150);
        await cluster.CheckAsync();
    }
}
