using DistDb.Data.Core;
using DistDb.Node.Api.Hrana;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Database.Writes;
using DistDb.Node.Engine;
using DistDb.Node.Host;
using DistDb.Node.Lanes.Transactions;
using DistDb.Node.Raft;
using DistDb.Node.Requests.Reads;
using DistDb.Node.Requests.Transactions;
using DistDb.Node.Transport;
using DistDb.Tests.Support;
using static DistDb.Tests.Scenarios.Lanes.LeadershipWindowTests;
using static DistDb.Tests.Scenarios.Lanes.LockContentionTests;

namespace DistDb.Tests.Scenarios.Lanes;

/// <summary>
/// In SQLite, a program that holds the write lock sees all earlier commits, also on its other connections. So once a transaction has the
/// lock, a leased or strong read must see every commit before that transaction (docs/design/transactions.md).
/// </summary>
public sealed class LockVisibilityTests
{
    private const string Count = "SELECT count(*) FROM w";

    private static readonly TimeSpan _limit = ScenarioCluster.Options.RequestTimeout;
    private static readonly TransactionOptions _immediate = new() { Mode = TransactionMode.Immediate, Client = "127.0.0.1" };

    [ScenarioTheory]
    [InlineData(1, 2)]
    [InlineData(0, 0)]
    [InlineData(0, 2)]
    [InlineData(1, 1)]
    public async Task No_increment_is_lost_if_the_lock_holder_reads_on_another_connection(int node, int readNode)
    {
        await using var cluster = await ScenarioCluster.StartAsync();

        await Task.WhenAll(Enumerable.Range(0, 4).Select(_ => AppendTwiceAsync()));

        (await cluster.TokensAsync(2, isStrong: true)).Should().Equal(Enumerable.Range(0, 8).Select(number => $"{number}"));

        async Task AppendTwiceAsync()
        {
            foreach (var consistency in new[] { ReadConsistency.Leased, new(IsStrong: true) })
            {
                using var transaction = await BeginAsync(cluster[node], _immediate);
                await RunAsync(transaction, Insert($"{await CountAsync(cluster[readNode], consistency)}"));
                Done(await transaction.CommitAsync(_limit, default));
            }
        }
    }

    [Scenario]
    public async Task Leader_gives_the_lock_only_when_the_write_before_it_is_committed()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        var held = cluster.Network.Hold(letter => letter.Raft is AppendEntriesAccepted);
        var write = cluster.InsertAsync(0, "earlier");
        await cluster.UntilAsync(() => held.Count > 0, "the entry is open");

        var begin = BeginAsync(cluster[0], _immediate);

        await Task.Delay(TimeSpan.FromMilliseconds(100), cluster.Time);
        begin.IsCompleted.Should().BeFalse();
        held.Release();
        (await begin).Dispose();
        Done(await write);
    }

    [ScenarioTheory]
    [InlineData("SAVEPOINT s")]
    [InlineData("DELETE FROM w WHERE 0")]
    public async Task Read_of_a_transaction_that_already_runs_in_the_lane_sees_the_commits_before_a_lock_holder(string first)
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        using var reader = await BeginAsync(cluster[1], Leased(TransactionMode.Concurrent), first);
        using var holder = await FollowAsync(cluster[2], Insert("first"));

        (await ReadAsync(reader, Count)).Should().Be(1);
    }

    [Scenario]
    public async Task Deferred_transaction_sees_what_precedes_its_first_read()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        using var reader = await BeginAsync(cluster[1], Leased(TransactionMode.Deferred));
        using var store = new StreamStore(cluster[1].Transactions.Limits);
        using var memory = new MemoryBudget(1 << 20).Open();
        using var stream = new HranaStream(cluster[1].CreateHranaBackend(), store, DatabaseName.Main, token: null, Baton.Initial);
        var request = new HranaRequest(ClientAccess.Application, ClientAddress.Application, ShownToken: null, memory, default);
        (await stream.ExecuteSequenceAsync("BEGIN", request)).Should().BeNull();
        using var holder = await FollowAsync(cluster[2], Insert("first"));

        // The statement fails if it finds no row.
        (await stream.ExecuteSequenceAsync($"SELECT json(iif(({Count}) = 1, '1', '{{'))", request)).Should().BeNull();
        (await ReadAsync(reader, Count)).Should().Be(1);
    }

    [ScenarioTheory]
    [InlineData("open")]
    [InlineData("committing")]
    public async Task Lock_holder_fails_if_another_write_overtakes_it_in_a_failover(string stage)
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        using var holder = await BeginAsync(cluster[1], _immediate);
        var insert = ScenarioCluster.Sql($"INSERT INTO w(rowid, token) VALUES (9, {await CountAsync(cluster[1], ReadConsistency.Leased)})");
        var held = cluster.Network.Hold(letter => letter is { From: 1, Message: ForwardedWrite or LockRequest });
        var early = stage == "committing" ? InsertAndCommitAsync() : null;
        await cluster.ElectAsync(2);
        Done(await cluster.InsertAsync(2, "between"));

        held.Release();

        // Its own results are unchanged, but the count that it has read on the other connection is outdated.
        (await (early ?? InsertAndCommitAsync())).Should().Be(TransactionJournal.Overtaken);

        async Task<Failure?> InsertAndCommitAsync() =>
            (await holder.RunAsync(insert, _limit, default)).Failure
            ?? (await holder.CommitAsync(_limit, default) as WriteResult.NotDone)?.Failure;
    }

    [Scenario]
    public async Task Lock_holder_whose_first_statement_has_waited_for_an_open_entry_survives_a_failover()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        var held = cluster.Network.Hold(letter => letter.Raft is AppendEntriesAccepted);
        var write = cluster.InsertAsync(0, "earlier");
        await cluster.UntilAsync(() => held.Count > 0, "the entry is open");
        using var holder = cluster[0].Transactions.Open(_immediate, out _)!;
        (await holder.BeginAsync(_limit, isStatementNext: true, default)).Should().BeNull();
        var first = RunAsync(holder, Insert("later"));
        await Task.Delay(TimeSpan.FromMilliseconds(20), cluster.Time);
        held.Release();
        await Task.WhenAll(first, write);

        await cluster.ElectAsync(2);

        Done(await holder.CommitAsync(_limit, default));
    }

    /// <summary>Commits a write while another transaction waits, and returns that transaction as soon as it has the lock.</summary>
    private static async Task<Transaction> FollowAsync(ClusterNode node, string write)
    {
        var first = await BeginAsync(node, _immediate, write);
        var next = BeginAsync(node, _immediate);
        _ = first.CommitAsync(_limit, default);
        return await next;
    }

    private static TransactionOptions Leased(TransactionMode mode) => _immediate with { Mode = mode, IsStrong = true, MayUseLease = true };

    private static Task<QueryResult> QueryAsync(ClusterNode node, ReadConsistency consistency, TimeSpan limit) =>
        node.Reads.QueryAsync("main", ScenarioCluster.Sql(Count), consistency, new(limit), default);

    private static async Task<long> CountAsync(ClusterNode node, ReadConsistency consistency) =>
        (await QueryAsync(node, consistency, _limit)).Should().BeOfType<QueryResult.Done>().Subject.Rows.Rows.Single()[0].Integer;
}
