using DistDb.Data.Core;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Host;
using DistDb.Node.Raft;
using DistDb.Node.Requests.Reads;
using DistDb.Node.Requests.Transactions;
using DistDb.Node.Transport;
using DistDb.Tests.Simulator;
using DistDb.Tests.Support;

namespace DistDb.Tests.Scenarios.Requests;

/// <summary>Interactive transactions: isolation, waiting, and atomicity on all nodes.</summary>
public sealed class TransactionTests
{
    private static readonly TimeSpan _limit = TimeSpan.FromSeconds(30);

    [ScenarioTheory]
    [InlineData(0)]
    [InlineData(1)]
    public async Task Uncommitted_writes_are_visible_only_within_their_transaction(int node)
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        var before = cluster[0].Monitor.View.LastLogIndex;
        using var transaction = await BeginAsync(cluster[node], TransactionMode.Immediate);
        (await RunAsync(transaction, "INSERT INTO w(token, k) VALUES ('a', 1), ('b', 2)")).RowsAffected.Should().Be(2);
        (await RunAsync(transaction, "SELECT count(*), last_insert_rowid() FROM w"))
            .Rows!.Rows[0]
            .Should()
            .Equal(SqlValue.From(2), SqlValue.From(2));
        (await RunAsync(transaction, "UPDATE w SET k = k + 10 WHERE token = 'a' RETURNING k"))
            .Rows!.Rows.Single()
            .Should()
            .Equal(SqlValue.From(11));
        (await cluster.TokensAsync(0)).Should().BeEmpty();
        (await cluster.TokensAsync(node)).Should().BeEmpty();
        cluster[0].Monitor.View.LastLogIndex.Should().Be(before);
        Done(await transaction.CommitAsync(_limit, default));
        (await cluster.TokensAsync(node)).Should().Equal("a", "b");
        cluster[0].Monitor.View.LastLogIndex.Should().Be(before.Next, "it is one entry");
        await cluster.CheckAsync();
    }

    [Scenario]
    public async Task Commit_passes_the_writes_that_wait_for_its_transaction_on_its_node()
    {
        var writes = ScenarioCluster.Options.Writes with { ForwardedBytesMax = 100 };
        await using var cluster = await ScenarioCluster.StartAsync(_ => ScenarioCluster.Options with { Writes = writes });
        using var transaction = await BeginAsync(cluster[1], TransactionMode.Immediate);
        await RunAsync(transaction, "INSERT INTO w(token) VALUES ('first')");
        var waiting = Task.WhenAll(cluster.InsertAsync(1, new('a', 200)), cluster.InsertAsync(1, new('b', 200)));
        await cluster.UntilAsync(() => cluster[0].Monitor.View.Queue.LeaderWrites == 1, "one write fills the way to the leader");
        var started = cluster.Loop.Now;

        Done(await transaction.CommitAsync(_limit, default));

        (cluster.Loop.Now - started).Should().BeLessThan(TimeSpan.FromSeconds(1));
        (await waiting).Should().AllBeOfType<WriteResult.Done>();
        await cluster.CheckAsync();
    }

    [Scenario]
    public async Task Rollback_releases_the_write_lock()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        var before = cluster[0].Monitor.View.LastLogIndex;
        var first = await BeginAsync(cluster[1], TransactionMode.Immediate);
        await RunAsync(first, "INSERT INTO w(token) VALUES ('lost')");
        var second = BeginAsync(cluster[2], TransactionMode.Immediate);
        await cluster.UntilAsync(() => cluster[0].Monitor.View.Queue.LeaderWrites == 1, "it waits for the first");
        var write = cluster.InsertAsync(1, "after");
        await cluster.UntilAsync(() => cluster[0].Monitor.View.Queue.LeaderWrites == 2, "so does the write");
        second.IsCompleted.Should().BeFalse();
        write.IsCompleted.Should().BeFalse();
        first.Dispose();
        using var holder = await second;
        (await RunAsync(holder, "SELECT count(*) FROM w")).Rows!.Rows[0][0].Integer.Should().Be(0, "the write came after it");
        await RunAsync(holder, "INSERT INTO w(token) VALUES ('kept')");
        Done(await holder.CommitAsync(_limit, default));
        (await write).Should().BeOfType<WriteResult.Done>();
        (await cluster.TokensAsync(1, isStrong: true)).Should().Equal("after", "kept");
        cluster[0].Monitor.View.LastLogIndex.Value.Should().Be(before.Value + 2);
        await cluster.CheckAsync();
    }

    [Scenario]
    public async Task Transactions_with_savepoints_and_random_values_are_identical_on_all_replicas()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        Done(
            await ExecAsync(
                cluster,
                0,
                "CREATE TABLE x(id INTEGER PRIMARY KEY, r DEFAULT (random()), t DEFAULT CURRENT_TIMESTAMP, n UNIQUE)"
            )
        );
        Done(await ExecAsync(cluster, 0, "CREATE VIRTUAL TABLE f USING fts5(body)"));
        using var transaction = await BeginAsync(cluster[1], TransactionMode.Immediate);
        var seen = (await RunAsync(transaction, "INSERT INTO x(n) VALUES (1) RETURNING r")).Rows!.Rows[0][0];
        await RunAsync(transaction, "SAVEPOINT \"Write\"");
        await RunAsync(transaction, "INSERT INTO x(n) VALUES (2)");
        await RunAsync(transaction, "INSERT INTO f VALUES ('undone words')");
        await RunAsync(transaction, "ROLLBACK TO write");
        await RunAsync(transaction, "INSERT INTO f VALUES ('kept words')");
        await RunAsync(transaction, "SAVEPOINT inner_one");
        await RunAsync(transaction, "INSERT INTO x(n) VALUES (3)");
        (await FailAsync(transaction, "INSERT INTO x(n) VALUES (4), (1)")).Code.Should().Be(FailureCode.Constraint);
        (await FailAsync(transaction, "INSERT OR FAIL INTO x(n) VALUES (5), (1)")).Code.Should().Be(FailureCode.Constraint);
        await RunAsync(transaction, "INSERT INTO x(n) SELECT 100 + changes() + last_insert_rowid()");
        await RunAsync(transaction, "RELEASE inner_one");
        (await FailAsync(transaction, "RELEASE inner_one")).Detail.Should().Be("no such savepoint: inner_one");
        (await FailAsync(transaction, "BEGIN")).Detail.Should().Contain("within a transaction");
        await RunAsync(transaction, "RELEASE write");
        var one = (await RunAsync(transaction, "SELECT random()")).Rows!.Rows[0][0];
        (await RunAsync(transaction, "SELECT random()")).Rows!.Rows[0][0].Should().NotBe(one);
        (await RunAsync(transaction, "PRAGMA table_info(x)")).Rows!.Rows.Should().HaveCount(4);
        Done(await transaction.CommitAsync(_limit, default));
        (await RowsAsync(cluster, 1, "SELECT n FROM x ORDER BY id")).Should().Equal("1", "3", "102");
        (await RowsAsync(cluster, 1, "SELECT r FROM x WHERE n = 1")).Should().Equal(seen.ToString());
        (await RowsAsync(cluster, 2, "SELECT body FROM f WHERE f MATCH 'words'")).Should().Equal("kept words");
        await cluster.CheckAsync();
    }

    [Scenario]
    public async Task Transactions_are_not_affected_by_writes_to_other_databases()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        (
            await cluster[0]
                .Writes.WriteAsync(new WriteCommand { Operation = new CreateDatabaseOperation("other", false) }, _limit, null, default)
        )
            .Should()
            .BeOfType<WriteResult.Done>();
        Done(await cluster[0].WriteAsync("other", [ScenarioCluster.Sql("CREATE TABLE o(a)")], false, null, default));
        using var transaction = await BeginAsync(cluster[2], TransactionMode.Immediate);
        var first = (await RunAsync(transaction, "INSERT INTO w(token, k) VALUES ('a', random()) RETURNING k")).Rows!.Rows[0][0];
        for (var i = 0; i < 5; i++)
        {
            Done(
                await cluster[1]
                    .WriteAsync("other", [ScenarioCluster.Sql("INSERT INTO o VALUES (1)")], false, null, default)
                    .WaitAsync(_limit, cluster.Time)
            );
            (await RunAsync(transaction, "SELECT k FROM w WHERE token = 'a'")).Rows!.Rows[0][0].Should().Be(first);
            await RunAsync(transaction, $"INSERT INTO w(token) VALUES ('more {i}')");
        }

        Done(await transaction.CommitAsync(_limit, default));
        (await RowsAsync(cluster, 1, "SELECT k FROM w WHERE token = 'a'")).Should().Equal(first.ToString());
        (await cluster.TokensAsync(0, isStrong: true)).Should().HaveCount(6);
        await cluster.CheckAsync();
    }

    [Scenario]
    public async Task Deferred_transactions_read_a_snapshot_and_fail_with_busy_if_it_is_outdated()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        using var good = await BeginAsync(cluster[1], TransactionMode.Deferred);
        (await RunAsync(good, "SELECT count(*) FROM w")).Rows!.Rows[0][0].Integer.Should().Be(0);
        await RunAsync(good, "INSERT INTO w(token) VALUES ('upgraded')");
        Done(await good.CommitAsync(_limit, default));
        using var late = await BeginAsync(cluster[1], TransactionMode.Deferred);
        (await RunAsync(late, "SELECT count(*) FROM w")).Rows!.Rows[0][0].Integer.Should().Be(1);
        Done(await cluster.InsertAsync(2, "between"));
        await cluster.SettleAsync();
        (await RunAsync(late, "SELECT count(*) FROM w")).Rows!.Rows[0][0].Integer.Should().Be(1, "it reads what it read");
        (await FailAsync(late, "INSERT INTO w(token) VALUES ('on sand')")).Code.Should().Be(FailureCode.Busy);
        using var reader = await BeginAsync(cluster[1], TransactionMode.ReadOnly);
        (await FailAsync(reader, "INSERT INTO w(token) VALUES ('never')")).Code.Should().Be(FailureCode.Forbidden);
        (await RunAsync(reader, "SELECT count(*) FROM w")).Rows!.Rows[0][0].Integer.Should().Be(2);
        Done(await reader.CommitAsync(_limit, default));
        await cluster.CheckAsync();
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task Transactions_see_writes_that_were_just_answered()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        for (var i = 0; i < 100; i++)
        {
            Done(await cluster.InsertAsync(i % 3, $"x{i}"));
            using var reader = await BeginAsync(cluster[i % 3], TransactionMode.ReadOnly);
            (await RunAsync(reader, $"SELECT count(*) FROM w WHERE token = 'x{i}'")).Rows!.Rows[0][0].Integer.Should().Be(1);
        }
    }

    [Scenario]
    public async Task Writers_wait_for_a_client_that_is_alive_for_the_time_that_it_has_asked_for()
    {
        var limits = ScenarioCluster.Options.Transactions with { Idle = TimeSpan.FromMilliseconds(300), Timeout = TimeSpan.FromSeconds(1) };
        await using var cluster = await ScenarioCluster.StartAsync(_ => ScenarioCluster.Options with { Transactions = limits });
        const string Insert = "INSERT INTO w(token) VALUES ('a')";
        using var overdue = await BeginAsync(cluster[1], TransactionMode.Immediate, duration: TimeSpan.FromSeconds(4));
        var waiting = cluster.InsertAsync(2, "waited");
        await KeepAliveAsync(overdue, seconds: 3);
        await RunAsync(overdue, Insert);
        await KeepAliveAsync(overdue, seconds: 2);
        overdue.Loss!.Detail.Should().Contain("longer than 4 s");
        Done(await waiting);

        using var dead = await BeginAsync(cluster[1], TransactionMode.Immediate, duration: TimeSpan.FromMinutes(10));
        waiting = cluster.InsertAsync(2, "waited too");
        await KeepAliveAsync(dead, seconds: 2);
        await RunAsync(dead, Insert);
        Done(await waiting.WaitAsync(TimeSpan.FromSeconds(0.5), cluster.Time));
        (await FailAsync(dead, Insert)).Detail.Should().Contain("--transaction-idle");
        (await cluster.TokensAsync(2)).Should().Equal("waited", "waited too");

        async Task KeepAliveAsync(Transaction transaction, int seconds)
        {
            for (var i = 0; i < 10 * seconds; i++)
            {
                await Task.Delay(TimeSpan.FromSeconds(0.1), cluster.Time);
                transaction.KeepAlive();
            }
        }
    }

    [ScenarioTheory]
    [InlineData("Immediate", "INSERT INTO w(token) VALUES ('paused')")]
    [InlineData("Concurrent", "INSERT INTO w(rowid, token) VALUES (100, 'paused')")]
    [InlineData("Deferred", "SELECT count(*) FROM w")]
    public async Task Transaction_that_is_in_the_way_of_no_client_can_pause_until_the_end_of_its_lifetime(string mode, string sql)
    {
        var limits = ScenarioCluster.Options.Transactions with
        {
            Idle = TimeSpan.FromMilliseconds(300),
            Timeout = TimeSpan.FromSeconds(1),
            Lifetime = TimeSpan.FromSeconds(5),
        };
        await using var cluster = await ScenarioCluster.StartAsync(_ => ScenarioCluster.Options with { Transactions = limits });
        using var paused = await BeginAsync(cluster[1], Enum.Parse<TransactionMode>(mode));
        await RunAsync(paused, sql);
        if (mode != "Immediate")
        {
            Done(await cluster.InsertAsync(2, "beside it"));
        }

        await Task.Delay(TimeSpan.FromSeconds(4), cluster.Time);
        await RunAsync(paused, "SELECT 1");
        await Task.Delay(TimeSpan.FromSeconds(1.5), cluster.Time);

        paused.Loss!.Detail.Should().Contain("longer than 5 s (--transaction-lifetime)");
        (await cluster.TokensAsync(0)).Should().NotContain("paused");
    }

    [ScenarioTheory]
    [Trait("Suite", "extended")]
    [InlineData("Concurrent", 20)]
    [InlineData("ReadOnly", 1000)]
    public async Task Transactions_of_dead_clients_do_not_fill_a_limit(string mode, int countMax)
    {
        var limits = ScenarioCluster.Options.Transactions with { Idle = TimeSpan.FromMilliseconds(300), CountMax = countMax };
        await using var cluster = await ScenarioCluster.StartAsync(_ => ScenarioCluster.Options with { Transactions = limits });
        List<Transaction> dead = [];

        // More than a node has for either kind.
        for (var i = 0; i < 80; i++)
        {
            dead.Add(await BeginAsync(cluster[1], Enum.Parse<TransactionMode>(mode)));
            await RunAsync(dead[^1], "SELECT count(*) FROM w");
            await Task.Delay(TimeSpan.FromSeconds(0.05), cluster.Time);
        }

        await Task.Delay(TimeSpan.FromSeconds(1), cluster.Time);
        dead.Count(transaction => !transaction.IsOver).Should().Be(mode == "ReadOnly" ? 16 : 5, "a quarter of the limit may stay");
        dead.ForEach(transaction => transaction.Dispose());
    }

    [Scenario]
    public async Task Client_that_disconnects_during_a_read_ends_its_transaction()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        using var transaction = await BeginAsync(cluster[1], TransactionMode.ReadOnly);

        await FluentActions
            .Awaiting(() => transaction.RunAsync(ScenarioCluster.Sql("SELECT 1"), _limit, new(canceled: true)))
            .Should()
            .ThrowAsync<OperationCanceledException>();

        transaction.IsOver.Should().BeTrue();
    }

    [Scenario]
    public async Task Long_transaction_of_a_dead_client_makes_way_for_a_concurrent_one()
    {
        var limits = ScenarioCluster.Options.Transactions with { Idle = TimeSpan.FromMilliseconds(300) };
        await using var cluster = await ScenarioCluster.StartAsync(_ => ScenarioCluster.Options with { Transactions = limits });
        using var dead = await BeginAsync(cluster[0], TransactionMode.Immediate);
        for (var i = 0; i < 110; i++)
        {
            await RunAsync(dead, $"INSERT INTO w(token) VALUES ('{i}')");
        }

        using var concurrent = await BeginAsync(cluster[1], TransactionMode.Concurrent);
        await RunAsync(concurrent, "INSERT INTO w(token) VALUES ('alive')");

        Done(await concurrent.CommitAsync(_limit, default));
        (await cluster.TokensAsync(1)).Should().Equal("alive");
    }

    [Scenario]
    public async Task Read_that_fails_takes_no_write_lock()
    {
        await using var cluster = await ScenarioCluster.StartAsync(_ => PatientOptions);
        using var transaction = cluster[1].Transactions.Open(new() { LocksAtFirstWrite = true, Client = "127.0.0.1" }, out _)!;
        (await transaction.BeginAsync(_limit, default)).Should().BeNull();

        (await FailAsync(transaction, "SELECT * FROM missing")).Detail.Should().Be("no such table: missing");

        Done(await cluster.InsertAsync(2, "beside it"));
    }

    [Scenario]
    public async Task Strong_snapshot_waits_for_a_write_that_another_node_has_acknowledged()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        cluster.Network.CutOff(2);
        Done(await cluster.InsertAsync(0, "acknowledged"));
        using var transaction = cluster[2].Transactions.Open(new() { Mode = TransactionMode.ReadOnly, IsStrong = true }, out _)!;

        (await transaction.BeginAsync(TimeSpan.FromSeconds(1), default))!.Code.Should().Be(FailureCode.NoQuorum);
    }

    [Scenario]
    public async Task Idle_and_long_transactions_time_out_if_a_writer_waits()
    {
        await using var cluster = await ScenarioCluster.StartAsync(_ =>
            ScenarioCluster.Options with
            {
                Transactions = ScenarioCluster.Options.Transactions with
                {
                    Idle = TimeSpan.FromMilliseconds(300),
                    Timeout = TimeSpan.FromSeconds(1),
                },
            }
        );
        using var silent = await BeginAsync(cluster[1], TransactionMode.Immediate);
        await RunAsync(silent, "INSERT INTO w(token) VALUES ('silent')");
        Done(await cluster.InsertAsync(2, "waited").WaitAsync(_limit, cluster.Time));
        (await FailAsync(silent, "SELECT 1"))
            .Should()
            .Match<Failure>(f => f.Code == FailureCode.TransactionTimeout && f.Detail.Contains("--transaction-idle"));
        silent.IsOver.Should().BeTrue();
        using var lengthy = await BeginAsync(cluster[1], TransactionMode.Immediate);
        var next = cluster.InsertAsync(2, "waited too");
        Failure? end = null;
        await Wait.UntilAsync("it took too long", async () =>
            (end = (await lengthy.RunAsync(ScenarioCluster.Sql("SELECT 1"), _limit, default)).Failure) is not null
        );
        end!.Should().Match<Failure>(f => f.Code == FailureCode.TransactionTimeout && f.Detail.Contains("--transaction-timeout"));
        Done(await next);
        (await cluster.TokensAsync(1, isStrong: true)).Should().Equal("waited", "waited too");
        await cluster.CheckAsync();
    }

    /// <summary>The transactions' own timeouts are longer than the test, so only the node's failure ends them.</summary>
    [ScenarioTheory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Transactions_of_a_failed_node_do_not_block_others(bool crashes)
    {
        await using var cluster = await ScenarioCluster.StartAsync(_ =>
            PatientOptions with
            {
                Transactions = PatientOptions.Transactions with { LockSilence = TimeSpan.FromMilliseconds(600) },
            }
        );
        Done(
            await cluster[0]
                .Writes.WriteAsync(
                    new WriteCommand { Operation = new CreateDatabaseOperation("shop", false), Client = "127.0.0.1" },
                    _limit,
                    null,
                    default
                )
        );
        Done(await cluster[0].WriteAsync("shop", [ScenarioCluster.Sql("CREATE TABLE items(name)")], false, null, default));
        await cluster.SettleAsync();
        using var open = await BeginAsync(cluster[1], TransactionMode.Immediate);
        await RunAsync(open, "INSERT INTO w(token) VALUES ('lost')");
        using var elsewhere = await BeginAsync(cluster[1], TransactionMode.Immediate, "shop");
        var queued = Enumerable
            .Range(0, 3)
            .Select(_ => cluster[1].Transactions.Open(new() { Mode = TransactionMode.Immediate, Client = "127.0.0.1" }, out var _)!)
            .ToList();
        var beginnings = queued.Select(t => t.BeginAsync(_limit, default)).ToList();
        await cluster.UntilAsync(() => cluster[0].Monitor.View.Queue.LeaderWrites == queued.Count, "they wait for the first");

        if (crashes)
        {
            await cluster.CrashAsync(1);
        }
        else
        {
            cluster.Network.CutOff(1);
        }

        Done(await cluster.InsertAsync(2, "kept").WaitAsync(_limit, cluster.Time));
        Statement[] insert = [ScenarioCluster.Sql("INSERT INTO items VALUES ('tea')")];
        Done(await cluster[2].WriteAsync("shop", insert, false, null, default).WaitAsync(_limit, cluster.Time));
        if (!crashes)
        {
            cluster.Network.Heal();

            // Until the node hears from the leader again, it answers from the content at the grant of its lock.
            await cluster.SettleAsync();
            var failure = await FailAsync(open, "SELECT 1");
            failure.Code.Should().Be(FailureCode.TransactionLost);
            failure.Detail.Should().Contain("did not respond");
        }

        await Task.WhenAll(beginnings);
        queued.ForEach(t => t.Dispose());
        (await cluster.TokensAsync(0, isStrong: true)).Should().Equal("kept");
    }

    [Scenario]
    public async Task Transactions_end_when_their_node_restarts()
    {
        await using var cluster = await ScenarioCluster.StartAsync(_ => PatientOptions);
        using var open = await BeginAsync(cluster[1], TransactionMode.Immediate);
        await RunAsync(open, "INSERT INTO w(token) VALUES ('lost')");

        await cluster.CrashAsync(1);
        await cluster.StartAsync(1);

        Done(await cluster.InsertAsync(2, "kept").WaitAsync(_limit, cluster.Time));
        (await cluster.TokensAsync(0, isStrong: true)).Should().Equal("kept");
    }

    [Scenario]
    public async Task Transactions_survive_short_network_failures_if_no_other_write_waits()
    {
        await using var cluster = await ScenarioCluster.StartAsync(_ =>
            PatientOptions with
            {
                Transactions = PatientOptions.Transactions with { LockSilence = TimeSpan.FromMilliseconds(100) },
            }
        );
        using var open = await BeginAsync(cluster[1], TransactionMode.Immediate);
        await RunAsync(open, "INSERT INTO w(token) VALUES ('kept')");

        var heartbeats = cluster.Network.Sent.Count(IsHeartbeat);
        cluster.Network.CutOff(1);
        await cluster.UntilAsync(() => cluster.Network.Sent.Count(IsHeartbeat) > heartbeats + 20, "a second has passed at the leader");
        cluster.Network.Heal();

        Done(await open.CommitAsync(_limit, default));
        (await cluster.TokensAsync(0, isStrong: true)).Should().Equal("kept");

        static bool IsHeartbeat(Letter letter) => letter is { From: 0, To: 1, Raft: AppendEntries };
    }

    [Scenario]
    public async Task Open_transactions_continue_when_the_leader_is_isolated()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        using var remote = await BeginAsync(cluster[1], TransactionMode.Immediate);
        await RunAsync(remote, "INSERT INTO w(token) VALUES ('half')");
        cluster.Network.CutOff(0);
        await cluster.ElectAsync(1);
        await RunAsync(remote, "INSERT INTO w(token) VALUES ('other half')");
        Done(await remote.CommitAsync(_limit, default));
        cluster.Network.Heal();
        await cluster.SettleAsync();
        (await cluster.TokensAsync(0)).Should().Equal("half", "other half");
        await cluster.CheckAsync();
    }

    [Scenario]
    public async Task Commits_are_atomic_when_the_leader_fails()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        using var transaction = await BeginAsync(cluster[1], TransactionMode.Immediate);
        await RunAsync(transaction, "INSERT INTO w(token) VALUES ('one')");
        await RunAsync(transaction, "INSERT INTO w(token) VALUES ('two')");

        // The entry reaches node 1, but the leader does not receive the confirmation.
        cluster.Network.Drop(m => m.To == 0 && m.Raft is Node.Raft.AppendEntriesAccepted);
        var before = cluster[1].Monitor.View.LastLogIndex;
        var commit = transaction.CommitAsync(_limit, default);
        await cluster.UntilAsync(() => cluster[1].Monitor.View.LastLogIndex > before, "the entry is at node 1");
        cluster.Network.CutOff(0);
        await cluster.ElectAsync(1);
        Done(await commit);
        (await cluster.TokensAsync(1, isStrong: true)).Should().Equal("one", "two");

        using var other = await BeginAsync(cluster[2], TransactionMode.Immediate);
        await RunAsync(other, "INSERT INTO w(token) VALUES ('resumed')");
        cluster.Network.Heal();
        await cluster.SettleAsync();
        cluster.Network.Drop(m => m.From == 1 && m.Raft is Node.Raft.AppendEntries { Entries.Count: > 0 });
        var lost = other.CommitAsync(_limit, default);
        await cluster.UntilAsync(
            () => cluster[1].Monitor.View.LastLogIndex > cluster[2].Monitor.View.LastLogIndex,
            "the leader alone has it"
        );
        cluster.Network.CutOff(1);
        await cluster.ElectAsync(2);
        Done(await lost);
        await cluster.CheckAsync();
        (await cluster.TokensAsync(1)).Should().Equal("one", "resumed", "two");
    }

    [ScenarioTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Nothing_rolls_back_a_commit_that_may_still_take_effect(bool isCancelled)
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        using var transaction = await BeginAsync(cluster[0], TransactionMode.Immediate);
        await RunAsync(transaction, "INSERT INTO w(token) VALUES ('late')");
        using var cancellation = new CancellationTokenSource();
        var (delay, before) = (cluster.Network.Hold(letter => letter.To == 0), cluster[1].Monitor.View.LastLogIndex);
        var commit = transaction.CommitAsync(TimeSpan.FromSeconds(1), cancellation.Token);
        await cluster.UntilAsync(() => cluster[1].Monitor.View.LastLogIndex > before, "the entry is at node 1");

        transaction.TryRollBack(reason: null).Should().BeFalse();
        if (isCancelled)
        {
            cancellation.Cancel();
        }

        await cluster.UntilAsync(() => commit.IsCompleted, "the wait has ended");
        delay.Dispose();
        transaction.Dispose();

        transaction.Stage.Should().BeOfType<TransactionStage.Unknown>();
        (await FailAsync(transaction, "SELECT 1")).Code.Should().Be(FailureCode.OutcomeUnknown);
        Failed(await transaction.CommitAsync(_limit, default)).Code.Should().Be(FailureCode.OutcomeUnknown);
        await cluster.SettleAsync();
        (await cluster.TokensAsync(1)).Should().Equal("late");
    }

    [ScenarioTheory]
    [InlineData(0)]
    [InlineData(1)]
    public async Task Cancelled_transactions_leave_the_queue(int node)
    {
        await using var cluster = await ScenarioCluster.StartAsync(_ =>
            ScenarioCluster.Options with
            {
                Transactions = ScenarioCluster.Options.Transactions with { Idle = 2 * _limit },
            }
        );
        var first = await BeginAsync(cluster[node], TransactionMode.Immediate);
        using var cancellation = new CancellationTokenSource();
        Task<Failure?>[] waiting =
        [
            .. Enumerable
                .Range(0, 2)
                .Select(_ =>
                    cluster[node]
                        .Transactions.Open(new() { Mode = TransactionMode.Immediate }, out var _)!
                        .BeginAsync(_limit, cancellation.Token)
                ),
        ];
        await cluster.UntilAsync(() => cluster[0].Monitor.View.Queue.LeaderWrites == 2, "both wait for the first");
        cancellation.Cancel();
        foreach (var begin in waiting)
        {
            await FluentActions.Awaiting(() => begin).Should().ThrowAsync<OperationCanceledException>();
        }

        await cluster.UntilAsync(() => cluster[0].Monitor.View.Queue.LeaderWrites == 0, "both have finished");
        first.Dispose();
        Done(await cluster.InsertAsync(node, "next").WaitAsync(_limit, cluster.Time));
        await cluster.CheckAsync();
    }

    [ScenarioTheory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Delayed_begin_messages_of_ended_transactions_are_ignored(bool isCommitted)
    {
        await using var cluster = await ScenarioCluster.StartAsync(_ =>
            ScenarioCluster.Options with
            {
                Transactions = ScenarioCluster.Options.Transactions with { Idle = 2 * _limit },
            }
        );
        var transaction = await BeginAsync(cluster[1], TransactionMode.Immediate);
        var begin = cluster.Network.Sent.First(l => l.Message is LockRequest { Action: LockAction.Acquire });
        if (isCommitted)
        {
            await RunAsync(transaction, "INSERT INTO w(token) VALUES ('once')");
            Done(await transaction.CommitAsync(_limit, default));
        }

        transaction.Dispose();
        cluster.Network.Inject(begin);
        Done(await cluster.InsertAsync(1, "next").WaitAsync(_limit, cluster.Time));
        await cluster.CheckAsync();
    }

    [Scenario]
    public async Task Rollback_can_arrive_before_begin()
    {
        await using var cluster = await ScenarioCluster.StartAsync(_ =>
            ScenarioCluster.Options with
            {
                Transactions = ScenarioCluster.Options.Transactions with { Idle = 2 * _limit },
            }
        );
        var held = cluster.Network.Hold(l => l.Message is LockRequest { Action: LockAction.Acquire });
        using var cancellation = new CancellationTokenSource();
        var begin = cluster[1].Transactions.Open(new() { Mode = TransactionMode.Immediate }, out _)!.BeginAsync(_limit, cancellation.Token);
        await cluster.UntilAsync(() => held.Count > 0, "the begin is on its way");
        cancellation.Cancel();
        await FluentActions.Awaiting(() => begin).Should().ThrowAsync<OperationCanceledException>();
        await cluster.UntilAsync(() => cluster.Network.Delivered.Any(l => l.Message is LockRequest), "the rollback has arrived");
        cluster.Network.Inject(held.Matched[0]);
        Done(await cluster.InsertAsync(1, "next").WaitAsync(_limit, cluster.Time));
        await cluster.CheckAsync();
    }

    [Scenario]
    public async Task Transactions_tolerate_lost_and_duplicate_messages()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        cluster.Network.Duplicate(m => m.Message is LockRequest or LockReply);
        using (var doubled = await BeginAsync(cluster[1], TransactionMode.Immediate))
        {
            await RunAsync(doubled, "INSERT INTO w(token) VALUES ('once')");
            Done(await doubled.CommitAsync(_limit, default));
        }

        cluster.Network.Heal();
        var chance = new Random(9);
        cluster.Network.Drop(m => m.Message is LockRequest or LockReply && chance.Next(2) == 0);
        using var lossy = await BeginAsync(cluster[2], TransactionMode.Immediate);
        await RunAsync(lossy, "INSERT INTO w(token) VALUES ('as well')");
        Done(await lossy.CommitAsync(_limit, default));
        (await cluster.TokensAsync(2, isStrong: true)).Should().Equal("as well", "once");
        await cluster.CheckAsync();
    }

    [Scenario]
    public async Task Deferred_foreign_keys_are_checked_on_commit_unless_disabled()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        Done(await ExecAsync(cluster, 0, "CREATE TABLE p(id INTEGER PRIMARY KEY)"));
        Done(await ExecAsync(cluster, 0, "CREATE TABLE c(p REFERENCES p(id) DEFERRABLE INITIALLY DEFERRED)"));
        using var held = await BeginAsync(cluster[1], TransactionMode.Immediate);
        await RunAsync(held, "INSERT INTO c VALUES (7)");
        Failed(await held.CommitAsync(_limit, default)).Code.Should().Be(FailureCode.Constraint);
        held.IsOver.Should().BeFalse("it can still be mended");
        await RunAsync(held, "INSERT INTO p VALUES (7)");
        Done(await held.CommitAsync(_limit, default));
        using var off = cluster[0]
            .Transactions.Open(
                new()
                {
                    Mode = TransactionMode.Immediate,
                    WithoutForeignKeys = true,
                    Client = "127.0.0.1",
                },
                out _
            )!;
        (await off.BeginAsync(_limit, default)).Should().BeNull();
        await RunAsync(off, "DROP TABLE p");
        await RunAsync(off, "CREATE TABLE p(id INTEGER PRIMARY KEY, more)");
        Done(await off.CommitAsync(_limit, default));
        (await RowsAsync(cluster, 2, "SELECT p FROM c")).Should().Equal("7");
        await cluster.CheckAsync();
    }

    [ScenarioTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Acknowledged_repair_of_deferred_foreign_keys_is_not_lost(bool isConcurrent)
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        Done(await ExecAsync(cluster, 0, "CREATE TABLE p(id INTEGER PRIMARY KEY)"));
        Done(await ExecAsync(cluster, 0, "CREATE TABLE c(p REFERENCES p(id) DEFERRABLE INITIALLY DEFERRED)"));
        Statement[] orphan = [ScenarioCluster.Sql("PRAGMA foreign_keys = OFF"), ScenarioCluster.Sql("INSERT INTO c VALUES (7)")];
        Done(await cluster[0].WriteAsync("main", orphan, true, null, default));

        using var held = await BeginAsync(cluster[0], isConcurrent ? TransactionMode.Concurrent : TransactionMode.Immediate);
        await RunAsync(held, "INSERT INTO c VALUES (7)");
        await RunAsync(held, "INSERT INTO p VALUES (7)");
        Done(await held.CommitAsync(_limit, default));

        await cluster.CheckAsync();
        (await RowsAsync(cluster, 2, "SELECT id FROM p JOIN c ON p = id")).Should().Equal("7", "7");
    }

    [Scenario]
    public async Task Only_transactions_on_the_master_can_change_the_schema()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        using (var elsewhere = await BeginAsync(cluster[1], TransactionMode.Immediate))
        {
            (await FailAsync(elsewhere, "CREATE TABLE no(a)")).Code.Should().Be(FailureCode.NotMaster);
            await RunAsync(elsewhere, "INSERT INTO w(token) VALUES ('goes on')");
            Done(await elsewhere.CommitAsync(_limit, default));
        }

        using var master = await BeginAsync(cluster[0], TransactionMode.Immediate);
        await RunAsync(master, "SAVEPOINT s");
        await RunAsync(master, "CREATE TABLE gone(a)");
        await RunAsync(master, "ROLLBACK TO s");
        (await FailAsync(master, "INSERT INTO gone VALUES (1)")).Detail.Should().Be("no such table: gone");
        await RunAsync(master, "CREATE TABLE made(a)");
        await RunAsync(master, "INSERT INTO made VALUES (1)");
        Done(await master.CommitAsync(_limit, default));
        (await RowsAsync(cluster, 0, "SELECT a FROM made")).Should().Equal("1");
        await cluster.CheckAsync();
    }

    private static ReplicationOptions PatientOptions { get; } =
        ScenarioCluster.Options with
        {
            Transactions = ScenarioCluster.Options.Transactions with
            {
                Idle = TimeSpan.FromMinutes(10),
                Timeout = TimeSpan.FromMinutes(10),
            },
        };

    private static async Task<Transaction> BeginAsync(
        ClusterNode node,
        TransactionMode mode,
        string database = "main",
        TimeSpan? duration = null
    )
    {
        var transaction = node.Transactions.Open(
            new()
            {
                Mode = mode,
                Client = "127.0.0.1",
                Database = database,
                Duration = duration,
            },
            out var failure
        );
        failure.Should().BeNull();
        (await transaction!.BeginAsync(_limit, default)).Should().BeNull();
        return transaction;
    }

    private static async Task<StatementResult> RunAsync(Transaction transaction, string sql)
    {
        var outcome = await transaction.RunAsync(new(sql, StatementParameters.None), _limit, default);
        outcome.Failure.Should().BeNull();
        return outcome.Result!;
    }

    private static async Task<Failure> FailAsync(Transaction transaction, string sql) =>
        (await transaction.RunAsync(new(sql, StatementParameters.None), _limit, default)).Failure!;

    private static Task<WriteResult> ExecAsync(ScenarioCluster cluster, int node, string sql) =>
        cluster[node].WriteAsync("main", [ScenarioCluster.Sql(sql)], false, null, default);

    private static async Task<List<string>> RowsAsync(ScenarioCluster cluster, int node, string sql)
    {
        await cluster.SettleAsync();
        var result = await cluster[node].QueryAsync("main", ScenarioCluster.Sql(sql), false, default, default);
        return [.. result.Should().BeOfType<QueryResult.Done>().Subject.Rows.Rows.Select(row => row[0].ToString())];
    }

    private static void Done(WriteResult result) => result.Should().BeOfType<WriteResult.Done>();

    private static Failure Failed(WriteResult result) => result.Should().BeOfType<WriteResult.NotDone>().Subject.Failure;
}
