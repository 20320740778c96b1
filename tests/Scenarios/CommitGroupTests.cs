using DistDb.Data.Core;
using DistDb.Node.Api.Hrana;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Api.Sessions;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Writes;
using DistDb.Node.Raft;
using DistDb.Node.Replication;
using DistDb.Node.Replication.Transactions;
using DistDb.Node.Replication.Writes;
using DistDb.Node.Transport;
using DistDb.Tests.Support;
using static DistDb.Tests.Scenarios.LeadershipWindowTests;

namespace DistDb.Tests.Scenarios;

/// <summary>A node passes the write lock among its own transactions, and commits them in one log entry (ADR 61).</summary>
public sealed class CommitGroupTests
{
    private const string Count = "SELECT count(*) FROM w";

    private static readonly TimeSpan _limit = ScenarioCluster.Options.RequestTimeout;
    private static readonly TransactionOptions _immediate = new() { Mode = TransactionMode.Immediate, Client = "127.0.0.1" };

    [ScenarioTheory]
    [InlineData(0)]
    [InlineData(1)]
    public async Task Waiting_transactions_share_a_log_entry(int node)
    {
        await using var cluster = await ScenarioCluster.StartAsync();

        var results = await Task.WhenAll(Enumerable.Range(0, 8).Select(_ => AppendAsync(cluster[node])));

        results.Select(result => Done(result).Index).Distinct().Should().ContainSingle();
        await RequireChainAsync(cluster, 8);
    }

    [Scenario]
    public async Task There_are_no_groups_if_they_are_off()
    {
        var options = ScenarioCluster.Options;
        await using var cluster = await ScenarioCluster.StartAsync(_ =>
            options with
            {
                Transactions = options.Transactions with { GroupCommit = TimeSpan.Zero },
            }
        );

        var results = await Task.WhenAll(Enumerable.Range(0, 4).Select(_ => AppendAsync(cluster[1])));

        results.Select(result => Done(result).Index).Should().OnlyHaveUniqueItems();
    }

    [Scenario]
    public async Task Only_members_see_the_rows_before_their_commit()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        await Task.WhenAll(AppendAsync(cluster[0]), AppendAsync(cluster[0]));
        var (commit, member) = await FormAsync(cluster[0], Insert("first"));
        using var concurrent = await BeginAsync(cluster[2], _immediate with { Mode = TransactionMode.Concurrent });

        (await ReadAsync(member, Count)).Should().Be(3);
        (await ReadAsync(concurrent, Count)).Should().Be(2);
        (await cluster.TokensAsync(0)).Should().HaveCount(2);
        (await ReadAsync(member, Count)).Should().Be(3, "its predecessor is executed again");

        await RunAsync(member, Insert("second"));
        Done(await member.CommitAsync(_limit, default)).Index.Should().Be(Done(await commit).Index);
        await cluster.CheckAsync();
    }

    [ScenarioTheory]
    [InlineData("INSERT INTO w(token) VALUES ('undone')")]
    [InlineData("INSERT INTO search VALUES ('undone')")]
    [InlineData("INSERT INTO child VALUES (7)")]
    public async Task Rollback_undoes_only_its_own_member(string undone)
    {
        await using var cluster = await StartWithTablesAsync();
        var (commit, member, next) = await FormThreeAsync(cluster[1], Insert("first"));
        await RunAsync(member, undone);

        var rollback = member.RollBackAsync(_limit, default).AsTask();
        using var last = await next;
        (await ReadAsync(last, $"SELECT ({Count}) + (SELECT count(*) FROM search) + (SELECT count(*) FROM child)")).Should().Be(1);
        rollback.IsCompleted.Should().BeFalse("it has seen a row that is not committed yet");
        await RunAsync(last, Insert("last"));

        Done(await last.CommitAsync(_limit, default)).Index.Should().Be(Done(await commit).Index);
        (await rollback).Should().BeNull();
        (await cluster.TokensAsync(1)).Should().Equal("first", "last");
        await cluster.CheckAsync();
    }

    [ScenarioTheory]
    [InlineData("commit")]
    [InlineData("commit without writes")]
    [InlineData("rollback")]
    [InlineData("statement after the group")]
    public async Task Member_fails_if_it_has_seen_a_lost_row(string end)
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        var (commit, member) = await FormAsync(cluster[1], Insert("lost"));
        (await ReadAsync(member, Count)).Should().Be(1);
        await (end == "commit" ? RunAsync(member, Insert("copied")) : Task.CompletedTask);
        Falsify(cluster, InsertsLostRow);
        await (end == "statement after the group" ? commit : Task.CompletedTask);

        var failure = end switch
        {
            "rollback" => await member.RollBackAsync(_limit, default),
            "statement after the group" => (await member.RunAsync(ScenarioCluster.Sql(Count), _limit, default)).Failure,
            _ => Failed(await member.CommitAsync(_limit, default)),
        };

        failure.Should().Be(TransactionJournal.PredecessorLost);
        Failed(await commit);
        (await member.RollBackAsync(_limit, default)).Should().Be(TransactionJournal.PredecessorLost);
        (await cluster.TokensAsync(2, isStrong: true)).Should().BeEmpty();
    }

    [ScenarioTheory]
    [InlineData("open")]
    [InlineData("cancelled")]
    [InlineData("on another node")]
    public async Task Rollback_of_a_libSQL_client_reports_a_lost_row(string state)
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        using var store = new StreamStore(cluster[1].Transactions.Limits);
        using var memory = new MemoryBudget(1 << 20).Open();
        using var stream = new HranaStream(cluster[1].CreateHranaBackend(), store, DatabaseName.Main, token: null, Baton.Initial);
        var request = new HranaRequest(ClientAccess.Application, ClientAddress.Application, ShownToken: null, memory, default);
        var first = await BeginAsync(cluster[1], _immediate, Insert("lost"));
        var begin = stream.ExecuteSequenceAsync($"BEGIN IMMEDIATE; {Count}", request);
        await Task.Delay(TimeSpan.FromMilliseconds(5), cluster.Time);
        var commit = first.CommitAsync(_limit, default);
        (await begin).Should().BeNull();
        Falsify(cluster, InsertsLostRow);
        Failed(await commit);
        if (state == "cancelled")
        {
            cluster[1].Transactions.Cancel(cluster[1].Transactions.List().Single().Id).Should().BeTrue();
        }

        var signer = new StreamTokenSigner(() =>
            [
                [1],
            ]
        );
        var baton = Baton.Read(stream.Suspend().Write(signer, DatabaseName.Main, null), signer, DatabaseName.Main, null);
        using var other = new HranaStream(cluster[2].CreateHranaBackend(), store, DatabaseName.Main, token: null, baton);
        var continued = state == "on another node" ? other : stream;

        (await continued.ExecuteSequenceAsync("ROLLBACK", request))!.Message.Should().Contain("discard what it has read");

        continued.IsAutocommit.Should().BeTrue();
    }

    [Scenario]
    public async Task Expired_transaction_of_a_libSQL_client_is_rolled_back_without_an_error_if_its_rows_were_committed()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        using var store = new StreamStore(cluster[1].Transactions.Limits);
        using var memory = new MemoryBudget(1 << 20).Open();
        using var stream = new HranaStream(cluster[1].CreateHranaBackend(), store, DatabaseName.Main, token: null, Baton.Initial);
        var request = new HranaRequest(ClientAccess.Application, ClientAddress.Application, ShownToken: null, memory, default);
        var first = await BeginAsync(cluster[1], _immediate, Insert("first"));
        var begin = stream.ExecuteSequenceAsync($"BEGIN IMMEDIATE; {Count}", request);
        await Task.Delay(TimeSpan.FromMilliseconds(5), cluster.Time);
        var commit = first.CommitAsync(_limit, default);
        (await begin).Should().BeNull();
        stream.Suspend().IsTentative.Should().BeTrue();
        Done(await commit);
        var waiting = cluster.InsertAsync(2, "waiting");
        while (stream.HasLiveTransaction)
        {
            await Task.Delay(TimeSpan.FromSeconds(1), cluster.Time);
        }

        (await stream.ExecuteSequenceAsync("ROLLBACK", request)).Should().BeNull();

        stream.IsAutocommit.Should().BeTrue();
        await waiting;
    }

    [Scenario]
    public async Task Transaction_with_a_short_duration_is_not_held_back()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        var first = await BeginAsync(cluster[1], _immediate with { Duration = TimeSpan.FromMilliseconds(30) }, Insert("first"));
        var idle = BeginAsync(cluster[1], _immediate);

        Done(await first.CommitAsync(_limit, default));

        (await idle).Dispose();
    }

    [Scenario]
    public async Task Idle_member_outlives_the_time_limit_of_its_begin()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        var first = await BeginAsync(cluster[1], _immediate, Insert("0"));
        using var member = cluster[1].Transactions.Open(_immediate, out _)!;
        var begin = member.BeginAsync(TimeSpan.FromMilliseconds(300), default);
        var held = cluster.Network.Hold(letter => letter.Raft is AppendEntriesAccepted);
        var commit = first.CommitAsync(_limit, default);
        (await begin).Should().BeNull();
        await Task.Delay(TimeSpan.FromMilliseconds(500), cluster.Time);
        held.Release();

        Done(await AppendAsync(member));

        Done(await commit);
        await RequireChainAsync(cluster, 2);
    }

    [Scenario]
    public async Task Different_result_of_a_member_starts_a_comparison()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        var (commit, member) = await FormAsync(cluster[1], Insert("first"));
        await RunAsync(member, Insert("second"));
        Falsify(cluster, commit => commit.Command.Commit is { Predecessor: not null });

        Failed(await member.CommitAsync(_limit, default)).Should().Be(TransactionJournal.Irreproducible);

        Done(await commit);
        await cluster.UntilAsync(() => cluster.Network.Sent.Any(letter => letter.Message is ComparisonReply), "the files are compared");
    }

    [Scenario]
    public async Task Constraint_error_waits_for_the_row_that_causes_it()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        var (commit, member) = await FormAsync(cluster[1], "INSERT INTO w VALUES ('first', 1)");
        var held = cluster.Network.Hold(letter => letter.Raft is AppendEntriesAccepted);

        var insert = member.RunAsync(ScenarioCluster.Sql("INSERT INTO w VALUES ('second', 1)"), _limit, default);
        await Task.Delay(TimeSpan.FromMilliseconds(300), cluster.Time);
        insert.IsCompleted.Should().BeFalse();
        held.Release();

        (await insert).Failure!.Code.Should().Be(FailureCode.Constraint);
        await RunAsync(member, "INSERT INTO w VALUES ('second', 2)");
        Done(await member.CommitAsync(_limit, default)).Index.Should().BeGreaterThan(Done(await commit).Index);
    }

    [Scenario]
    public async Task Member_that_violates_a_deferred_foreign_key_stays_open()
    {
        await using var cluster = await StartWithTablesAsync();
        var (commit, member, next) = await FormThreeAsync(cluster[1], Insert("first"));
        await RunAsync(member, "INSERT INTO child VALUES (7)");

        Failed(await member.CommitAsync(_limit, default)).Code.Should().Be(FailureCode.Constraint);

        Done(await commit);
        next.IsCompleted.Should().BeFalse("the member still has the write lock");
        await RunAsync(member, "INSERT INTO w VALUES ('parent', 7)");
        Done(await member.CommitAsync(_limit, default));
        (await next).Dispose();
        await cluster.CheckAsync();
    }

    [Scenario]
    public async Task Idle_member_delays_the_group_briefly_and_keeps_the_lock_with_its_results()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        using var first = await BeginAsync(cluster[1], _immediate, Insert("first"));
        var overtaken = cluster.InsertAsync(2, "waiting");
        await Task.Delay(TimeSpan.FromMilliseconds(5), cluster.Time);
        var waiting = BeginAsync(cluster[1], _immediate);
        var started = cluster.Loop.Now;
        var commit = first.CommitAsync(_limit, default);
        using var member = await waiting;
        var inserted = await RunAsync(member, "INSERT INTO w(token) VALUES (strftime('%f') || random()) RETURNING token");

        Done(await commit);
        (cluster.Loop.Now - started).Should().BeLessThan(TimeSpan.FromMilliseconds(150));
        await Task.Delay(TimeSpan.FromSeconds(1), cluster.Time);
        overtaken.IsCompleted.Should().BeFalse();

        Done(await member.CommitAsync(_limit, default));
        Done(await overtaken);
        (await cluster.TokensAsync(2)).Should().BeEquivalentTo(inserted.Rows!.Rows[0][0].Text, "first", "waiting");
    }

    [ScenarioTheory]
    [InlineData("used")]
    [InlineData("first")]
    public async Task Commit_with_a_used_key_fails_alone(string key)
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        Done(await cluster.InsertAsync(1, "earlier", id: "used"));
        var (commit, member, next) = await FormThreeAsync(cluster[1], Insert("first"), key: "first");
        await RunAsync(member, Insert("refused"));

        var refused = member.CommitAsync(key, _limit, default);
        using var last = await next;
        (await ReadAsync(last, Count)).Should().Be(2);
        await RunAsync(last, Insert("last"));

        Done(await last.CommitAsync(_limit, default));
        Done(await commit);
        Failed(await refused).Code.Should().Be(FailureCode.IdReused);
    }

    [Scenario]
    public async Task Every_node_and_plain_writes_get_their_turn()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        var end = cluster.Loop.Now + TimeSpan.FromSeconds(0.5);
        var counts = new int[4];

        await Task.WhenAll(
            Enumerable
                .Range(0, 13)
                .Select(async client =>
                {
                    for (var kind = client / 4; cluster.Loop.Now < end; counts[kind]++)
                    {
                        Done(await (kind < 3 ? AppendAsync(cluster[kind]) : cluster.InsertAsync(2, $"plain {counts[kind]}")));
                    }
                })
        );

        counts[..3].Min().Should().BeGreaterThan(counts[..3].Max() / 2);
        counts[3].Should().BeGreaterThan(counts[..3].Min() / 8);
    }

    [ScenarioTheory]
    [InlineData(1, "open")]
    [InlineData(2, "open")]
    [InlineData(1, "sent in vain")]
    [InlineData(2, "sent in vain")]
    [InlineData(1, "in the log")]
    public async Task Group_survives_the_failure_of_its_leader(int node, string stage)
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        using var first = await BeginAsync(cluster[node], _immediate, Insert("0"));
        var waiting = Enumerable.Range(0, 3).Select(_ => BeginAsync(cluster[node], _immediate)).ToList();
        var other = AppendAsync(cluster[3 - node]);
        await Task.Delay(TimeSpan.FromMilliseconds(5), cluster.Time);
        cluster.Network.Drop(letter => stage == "in the log" ? (letter.From, letter.To) == (0, node) : letter.To == 0);
        List<Task<WriteResult>> commits = [first.CommitAsync(_limit, default), AppendAsync(await waiting[0])];
        var reader = await waiting[1];
        (await ReadAsync(reader, Count)).Should().Be(2);
        var rollback = reader.RollBackAsync(_limit, default).AsTask();
        using var heir = await waiting[2];
        await RunAsync(heir, Insert($"{await ReadAsync(heir, Count)}"));
        await Task.Delay(TimeSpan.FromMilliseconds(stage == "open" ? 0 : 200), cluster.Time);

        await cluster.CrashAsync(0);
        await cluster.ElectAsync(2);

        (await Task.WhenAll(commits)).Should().AllBeOfType<WriteResult.Done>();
        (await rollback).Should().BeNull();
        Done(await heir.CommitAsync(_limit, default));
        Done(await other);
        await RequireChainAsync(cluster, 4);
    }

    [Scenario]
    public async Task Write_freeze_of_a_move_waits_for_the_commits_of_a_group()
    {
        await using var cluster = await TenantCluster.StartAsync(ScenarioCluster.Options);
        var options = _immediate with { Database = "b" };
        var alone = await BeginAsync(cluster[0], options);
        var beginning = BeginAsync(cluster[0], options, "UPDATE t SET n = 1");
        alone.Dispose();
        using var first = await beginning;
        var freeze = cluster[0].Moves.FreezeAsync("b", Guid.NewGuid(), "http://target:8080", Caller.Node, default);

        var commit = Done(await first.CommitAsync(_limit, default));

        Done((await freeze).Result).Index.Should().BeGreaterThan(commit.Index);
    }

    [Scenario]
    public async Task Group_of_a_leader_that_hands_over_is_awaited()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        await Task.WhenAll(AppendAsync(cluster[0]), AppendAsync(cluster[0]));
        var (commit, member) = await FormAsync(cluster[0], Insert("2"));
        var late = cluster.Network.Hold(letter => letter is { From: 0, Message: LockRequest or ForwardedWrite });
        var waiting = AppendAsync(cluster[1]);

        await cluster[0].Replica.Raft.TransferLeadershipAsync();
        await Task.Delay(TimeSpan.FromMilliseconds(200), cluster.Time);
        late.Release();

        Done(await AppendAsync(member));
        (await Task.WhenAll(commit, waiting)).Should().AllBeOfType<WriteResult.Done>();
        await RequireChainAsync(cluster, 5);
    }

    [Scenario]
    public async Task Group_fails_if_another_write_has_come_first_at_the_new_leader()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        var (commit, member) = await FormAsync(cluster[1], "INSERT INTO w(rowid, token) VALUES (100, 'first')");
        (await ReadAsync(member, Count)).Should().Be(1);
        var held = cluster.Network.Hold(letter => letter is { From: 1, Message: ForwardedWrite or LockRequest });
        var rollback = member.RollBackAsync(_limit, default).AsTask();
        await cluster.ElectAsync(2);
        Done(await cluster.InsertAsync(2, "between"));

        held.Release();

        // The first transaction would have the same results. But there has never been a table that has only its row.
        Failed(await commit).Code.Should().Be(FailureCode.TransactionLost);
        (await rollback).Should().Be(TransactionJournal.PredecessorLost);
    }

    internal static string Insert(string token) => $"INSERT INTO w(token) VALUES ('{token}')";

    private static async Task<ScenarioCluster> StartWithTablesAsync()
    {
        var cluster = await ScenarioCluster.StartAsync();
        await TenantCluster.DoAsync(cluster, 0, "main", "CREATE VIRTUAL TABLE search USING fts5(text)");
        await TenantCluster.DoAsync(cluster, 0, "main", "CREATE TABLE child(k REFERENCES w(k) DEFERRABLE INITIALLY DEFERRED)");
        await cluster.SettleAsync();
        return cluster;
    }

    /// <summary>Gives some commits of groups a wrong result, which is how a file that silently differs looks to the leader.</summary>
    internal static void Falsify(ScenarioCluster cluster, Func<ForwardedWrite, bool> which) =>
        cluster.Network.Sending += letter =>
        {
            foreach (var commit in letter.Message is ForwardedWrite first ? first.Successors.Prepend(first).Where(which) : [])
            {
                var steps = (JournalStep[])commit.Command.Commit!.Steps;
                steps[^1] = new(ScenarioCluster.Sql("DELETE FROM w WHERE 0"), 0, ScenarioCluster.Sql("DELETE FROM w WHERE 0"), false);
            }
        };

    internal static bool InsertsLostRow(ForwardedWrite commit) => commit.Command.Commit?.Steps[^1].Statement.Sql == Insert("lost");

    /// <summary>Commits a write while another transaction waits. Returns that commit, and the other transaction with the lock.</summary>
    internal static async Task<(Task<WriteResult> Commit, Transaction Member)> FormAsync(ClusterNode node, string write)
    {
        var first = await BeginAsync(node, _immediate, write);
        var member = BeginAsync(node, _immediate);
        return (first.CommitAsync(_limit, default), await member);
    }

    /// <summary>Like <see cref="FormAsync"/>, with a third transaction that still waits.</summary>
    private static async Task<(Task<WriteResult> Commit, Transaction Member, Task<Transaction> Next)> FormThreeAsync(
        ClusterNode node,
        string write,
        string? key = null
    )
    {
        var first = await BeginAsync(node, _immediate, write);
        var (member, next) = (BeginAsync(node, _immediate), BeginAsync(node, _immediate));
        return (first.CommitAsync(key, _limit, default), await member, next);
    }

    private static async Task<WriteResult> AppendAsync(ClusterNode node) => await AppendAsync(await BeginAsync(node, _immediate));

    /// <summary>Inserts the number of rows that a transaction sees, and commits it.</summary>
    private static async Task<WriteResult> AppendAsync(Transaction transaction)
    {
        await RunAsync(transaction, $"{Insert($"{await ReadAsync(transaction, Count)}")} RETURNING random(), strftime('%f')");
        return await transaction.CommitAsync(_limit, default);
    }

    private static async Task RequireChainAsync(ScenarioCluster cluster, int count)
    {
        await cluster.CheckAsync();
        (await cluster.TokensAsync(1)).Should().Equal(Enumerable.Range(0, count).Select(number => $"{number}"));
    }

    internal static async Task<Transaction> BeginAsync(ClusterNode node, TransactionOptions options, string? write = null)
    {
        var transaction = node.Transactions.Open(options, out _)!;
        (await transaction.BeginAsync(_limit, default)).Should().BeNull();
        await (write is null ? Task.CompletedTask : RunAsync(transaction, write));
        return transaction;
    }

    internal static async Task<StatementResult> RunAsync(Transaction transaction, string sql)
    {
        var outcome = await transaction.RunAsync(ScenarioCluster.Sql(sql), _limit, default);
        outcome.Failure.Should().BeNull();
        return outcome.Result!;
    }

    internal static async Task<long> ReadAsync(Transaction transaction, string sql) =>
        (await RunAsync(transaction, sql)).Rows!.Rows.Single()[0].Integer;
}
