using DistDb.Data.Core;
using DistDb.Node.Api.Hrana;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Api.Sessions;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Writes;
using DistDb.Node.Raft;
using DistDb.Node.Replication;
using DistDb.Node.Replication.Reads;
using DistDb.Node.Replication.Transactions;
using DistDb.Node.Replication.Writes;
using DistDb.Node.Transport;
using DistDb.Tests.Support;
using static DistDb.Tests.Scenarios.CommitGroupTests;
using static DistDb.Tests.Scenarios.LeadershipWindowTests;

namespace DistDb.Tests.Scenarios;

/// <summary>
/// In SQLite, a program that holds the write lock sees all earlier commits, also on its other connections. So once a transaction has the
/// lock, a leased or strong read must see every commit before that transaction (ADR 58).
/// </summary>
public sealed class LockVisibilityTests
{
    private const string Count = "SELECT count(*) FROM w";

    private static readonly TimeSpan _limit = ScenarioCluster.Options.RequestTimeout;
    private static readonly TransactionOptions _immediate = new() { Mode = TransactionMode.Immediate, Client = "127.0.0.1" };

    /// <summary>A group that is left to its time limit takes so long that the tests can tell.</summary>
    private static ReplicationOptions WithGroups(double seconds) =>
        ScenarioCluster.Options with
        {
            Transactions = ScenarioCluster.Options.Transactions with { GroupCommit = TimeSpan.FromSeconds(seconds) },
        };

    [ScenarioTheory]
    [InlineData(0, 0, 0)]
    [InlineData(0, 2, 0)]
    [InlineData(1, 2, 0)]
    [InlineData(0, 0, 0.05)]
    [InlineData(1, 1, 0.05)]
    public async Task No_increment_is_lost_if_the_lock_holder_reads_on_another_connection(int node, int readNode, double groupSeconds)
    {
        await using var cluster = await ScenarioCluster.StartAsync(_ => WithGroups(groupSeconds));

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
        await using var cluster = await ScenarioCluster.StartAsync(_ => WithGroups(0));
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
    [InlineData("query")]
    [InlineData(nameof(TransactionMode.ReadOnly))]
    [InlineData(nameof(TransactionMode.Deferred))]
    [InlineData(nameof(TransactionMode.Concurrent))]
    public async Task Read_makes_the_group_send_its_commits_at_once(string how)
    {
        await using var cluster = await ScenarioCluster.StartAsync(_ => WithGroups(0.4));
        var (commit, member) = await FormAsync(cluster[1], Insert("first"));
        var started = cluster.Loop.Now;

        using var reader = Enum.TryParse<TransactionMode>(how, out var mode) ? await BeginAsync(cluster[1], Leased(mode)) : null;
        var count = await (reader is null ? CountAsync(cluster[1], ReadConsistency.Leased) : ReadAsync(reader, Count));

        count.Should().Be(1);
        (cluster.Loop.Now - started).Should().BeLessThan(TimeSpan.FromSeconds(0.2));
        await RunAsync(member, Insert("second"));
        Done(await member.CommitAsync(_limit, default)).Index.Should().BeGreaterThan(Done(await commit).Index);
    }

    [ScenarioTheory]
    [InlineData("SAVEPOINT s")]
    [InlineData("DELETE FROM w WHERE 0")]
    public async Task Read_of_a_transaction_that_already_runs_in_the_lane_sees_the_group(string first)
    {
        await using var cluster = await ScenarioCluster.StartAsync(_ => WithGroups(0.4));
        using var reader = await BeginAsync(cluster[1], Leased(TransactionMode.Concurrent), first);
        var (_, member) = await FormAsync(cluster[1], Insert("first"));

        (await ReadAsync(reader, Count)).Should().Be(1);

        member.Dispose();
    }

    [Scenario]
    public async Task Open_member_continues_if_its_group_reaches_a_new_leader_late()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        var held = cluster.Network.Hold(letter => letter.Message is ForwardedWrite or LockRequest { IsResumption: true });
        var (commit, member) = await FormAsync(cluster[1], Insert("first"));
        await cluster.ElectAsync(2);
        await Task.Delay(TimeSpan.FromSeconds(0.6), cluster.Time);
        held.Release();

        (await ReadAsync(member, Count)).Should().Be(1);

        Done(await commit);
        Done(await member.CommitAsync(_limit, default));
    }

    [Scenario]
    public async Task Deferred_transaction_sees_what_precedes_its_first_read_and_its_begin_ends_no_group()
    {
        await using var cluster = await ScenarioCluster.StartAsync(_ => WithGroups(0.4));
        var (commit, member) = await FormAsync(cluster[1], Insert("first"));
        using var reader = await BeginAsync(cluster[1], Leased(TransactionMode.Deferred));
        using var store = new StreamStore(cluster[1].Transactions.Limits);
        using var memory = new MemoryBudget(1 << 20).Open();
        using var stream = new HranaStream(cluster[1].CreateHranaBackend(), store, DatabaseName.Main, token: null, Baton.Initial);
        var request = new HranaRequest(ClientAccess.Application, ClientAddress.Application, ShownToken: null, memory, default);
        (await stream.ExecuteSequenceAsync("BEGIN", request)).Should().BeNull();
        await Task.Delay(TimeSpan.FromSeconds(0.1), cluster.Time);
        commit.IsCompleted.Should().BeFalse("neither transaction has read yet");

        // The statement fails if it finds no row.
        (await stream.ExecuteSequenceAsync($"SELECT json(iif(({Count}) = 1, '1', '{{'))", request)).Should().BeNull();
        (await ReadAsync(reader, Count)).Should().Be(1);

        member.Dispose();
    }

    [ScenarioTheory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Transaction_without_statements_ends_only_after_the_commits_before_it(bool commits)
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        var (_, member) = await FormAsync(cluster[1], Insert("first"));
        var held = cluster.Network.Hold(letter => letter.Message is ForwardedWrite);
        cluster.Loop.Schedule(TimeSpan.FromMilliseconds(30), held.Release);

        await (commits ? member.CommitAsync(_limit, default) : (Task)member.RollBackAsync(_limit, default).AsTask());

        (await CountAsync(cluster[2], ReadConsistency.Leased)).Should().Be(1);
    }

    [Scenario]
    public async Task Read_fails_instead_of_missing_a_commit_that_has_no_result_yet()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        using var held = cluster.Network.Hold(letter => letter.Message is ForwardedWrite);
        var (_, member) = await FormAsync(cluster[1], Insert("first"));

        var read = await QueryAsync(cluster[1], ReadConsistency.Leased, TimeSpan.FromMilliseconds(300));

        read.Should().BeOfType<QueryResult.NotDone>().Which.Failure.Code.Should().Be(FailureCode.NoQuorum);
        (await CountAsync(cluster[1], default)).Should().Be(0, "a local read does not wait");
        member.Dispose();
    }

    [Scenario]
    public async Task Member_continues_if_the_commit_before_it_has_failed_and_it_has_only_read_elsewhere()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        Falsify(cluster, InsertsLostRow);
        var (commit, member) = await FormAsync(cluster[1], Insert("lost"));
        await cluster.UntilAsync(() => commit.IsCompleted, "the commit has failed");

        await RunAsync(member, Insert("second"));

        Done(await member.CommitAsync(_limit, default));
        (await cluster.TokensAsync(0)).Should().Equal("second");
    }

    [ScenarioTheory]
    [InlineData("open")]
    [InlineData("committing")]
    [InlineData("in a group")]
    public async Task Lock_holder_fails_if_another_write_overtakes_it_in_a_failover(string stage)
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        using var holder =
            stage == "in a group" ? (await FormAsync(cluster[1], Insert("0"))).Member : await BeginAsync(cluster[1], _immediate);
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
        await using var cluster = await ScenarioCluster.StartAsync(_ => WithGroups(0));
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

    private static TransactionOptions Leased(TransactionMode mode) => _immediate with { Mode = mode, IsStrong = true, MayUseLease = true };

    private static Task<QueryResult> QueryAsync(ClusterNode node, ReadConsistency consistency, TimeSpan limit) =>
        node.Reads.QueryAsync("main", ScenarioCluster.Sql(Count), consistency, new(limit), default);

    private static async Task<long> CountAsync(ClusterNode node, ReadConsistency consistency) =>
        (await QueryAsync(node, consistency, _limit)).Should().BeOfType<QueryResult.Done>().Subject.Rows.Rows.Single()[0].Integer;
}
