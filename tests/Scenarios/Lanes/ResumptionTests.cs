using DistDb.Data.Core;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Lanes.Transactions;
using DistDb.Node.Raft;
using DistDb.Node.Requests.Reads;
using DistDb.Node.Requests.Transactions;
using DistDb.Node.Transport;
using DistDb.Tests.Support;

namespace DistDb.Tests.Scenarios.Lanes;

/// <summary>A client of node 1 has an open transaction when the leader, node 0, is replaced by node 2.</summary>
public sealed class ResumptionTests
{
    private const string Insert = "INSERT INTO t VALUES (random()) RETURNING rowid, n, strftime('%f')";
    private const string Increment = "UPDATE t SET n = n + 1";

    private static readonly TimeSpan _limit = TimeSpan.FromSeconds(30);
    private static readonly TransactionOptions _immediate = new()
    {
        Database = "a",
        Mode = TransactionMode.Immediate,
        Client = "127.0.0.1",
    };

    [ScenarioTheory]
    [InlineData(nameof(TransactionMode.Immediate), false)]
    [InlineData(nameof(TransactionMode.Concurrent), false)]
    [InlineData(nameof(TransactionMode.Deferred), false)]
    [InlineData(nameof(TransactionMode.Deferred), true)]
    public async Task It_continues_with_its_time_random_values_errors_and_savepoints(string mode, bool locks)
    {
        await using var cluster = await StartAsync();
        using var transaction = await BeginAsync(
            cluster,
            _immediate with
            {
                Mode = Enum.Parse<TransactionMode>(mode),
                LocksAtFirstWrite = locks,
            },
            "SELECT n FROM t"
        );
        var inserted = (await RunAsync(transaction, Insert)).Rows!.Rows[0][1].Integer;
        (await transaction.RunAsync(ScenarioCluster.Sql("INSERT INTO t SELECT json('{')"), _limit, default)).Failure.Should().NotBeNull();
        await RunAsync(transaction, "SAVEPOINT s");
        await RunAsync(transaction, "DELETE FROM t");

        await FailOverAsync(cluster);

        await RunAsync(transaction, "ROLLBACK TO s");
        (await transaction.CommitAsync(_limit, default)).Should().BeOfType<WriteResult.Done>();
        (await ValuesAsync(cluster)).Should().Equal(0, inserted);
    }

    [ScenarioTheory]
    [InlineData(0)]
    [InlineData(2)]
    public async Task It_survives_if_its_own_node_loses_or_gains_the_leadership(int node)
    {
        await using var cluster = await StartAsync();
        using var transaction = cluster[node].Transactions.Open(_immediate, out _)!;
        (await transaction.BeginAsync(_limit, default)).Should().BeNull();
        await RunAsync(transaction, Increment);

        await cluster.ElectAsync(2);
        await RunAsync(transaction, Increment);
        await cluster.ElectAsync(1);

        (await transaction.CommitAsync(_limit, default)).Should().BeOfType<WriteResult.Done>();
        (await ValuesAsync(cluster)).Should().Equal(2);
    }

    [ScenarioTheory]
    [InlineData(false, 0)]
    [InlineData(true, 0)]
    [InlineData(false, 200)]
    public async Task The_holder_of_the_write_lock_comes_before_the_writers_that_have_waited(bool isCommitting, int lateMs)
    {
        await using var cluster = await StartAsync();
        using var transaction = await BeginAsync(cluster, _immediate, "INSERT INTO t VALUES (1) RETURNING rowid");
        var waiting = cluster[2].WriteAsync("a", [ScenarioCluster.Sql("INSERT INTO t VALUES (2)")], false, null, default);
        cluster.Network.Drop(letter => letter is { From: 1, To: 0 });
        var commit = isCommitting ? transaction.CommitAsync(_limit, default) : null;

        var requests = cluster.Network.Hold(letter => letter is { From: 1, Message: LockRequest } && lateMs > 0);
        await FailOverAsync(cluster);
        await Task.Delay(TimeSpan.FromMilliseconds(lateMs), cluster.Time);
        requests.Release();
        await Task.Delay(TimeSpan.FromSeconds(0.5), cluster.Time);

        (await (commit ?? transaction.CommitAsync(_limit, default))).Should().BeOfType<WriteResult.Done>();
        (await waiting).Should().BeOfType<WriteResult.Done>();
        (await ValuesAsync(cluster)).Should().Equal(0, 1, 2);
    }

    [Scenario]
    public async Task The_new_leader_waits_for_a_request_that_the_announcement_overtakes()
    {
        await using var cluster = await StartAsync();
        using var transaction = await BeginAsync(cluster, _immediate, "INSERT INTO t VALUES (1) RETURNING rowid");
        var waiting = cluster[2].WriteAsync("a", [ScenarioCluster.Sql("INSERT INTO t VALUES (2)")], false, null, default);

        var late = cluster.Network.Hold(letter => letter.Message is LockRequest { IsResumption: true });
        await FailOverAsync(cluster);
        await Task.Delay(TimeSpan.FromMilliseconds(200), cluster.Time);
        late.Release();

        (await transaction.CommitAsync(_limit, default)).Should().BeOfType<WriteResult.Done>();
        (await waiting).Should().BeOfType<WriteResult.Done>();
        (await ValuesAsync(cluster)).Should().Equal(0, 1, 2);
    }

    [Scenario]
    public async Task It_continues_in_a_quiet_database_on_a_leader_that_was_restarted_before_it_began()
    {
        await using var cluster = await StartAsync();
        await cluster.StopAsync(2);
        await cluster.StartAsync(2);
        await cluster.SettleAsync();
        using var transaction = await BeginAsync(cluster, _immediate with { Mode = TransactionMode.Concurrent }, Increment);
        await TenantCluster.WriteAsync(cluster, 0, "a");

        await FailOverAsync(cluster);

        (await transaction.CommitAsync(_limit, default)).Should().BeOfType<WriteResult.Done>();
        (await ValuesAsync(cluster)).Should().Equal(2);
    }

    [Scenario]
    public async Task A_commit_that_is_in_the_log_is_not_doubled_and_releases_the_write_lock()
    {
        await using var cluster = await StartAsync();
        using var transaction = await BeginAsync(cluster, _immediate, Increment);
        var last = cluster[2].Monitor.View.LastLogIndex;
        cluster.Network.Drop(letter => letter is { From: 0, To: 1 } or { From: 2, To: 0 });
        var commit = transaction.CommitAsync(_limit, default);
        await cluster.UntilAsync(() => cluster[2].Monitor.View.LastLogIndex > last, "node 2 has the commit");

        await FailOverAsync(cluster);

        (await commit).Should().BeOfType<WriteResult.Done>();
        await TenantCluster.DoAsync(cluster, 2, "a", Increment).WaitAsync(TimeSpan.FromSeconds(1), cluster.Time);
        (await ValuesAsync(cluster)).Should().Equal(2);
    }

    /// <summary>
    /// Node 1 needs an entry of the new leader to repeat a commit, and also to confirm the reads of a transaction without writes.
    /// </summary>
    [ScenarioTheory]
    [InlineData(Increment, true, 10)]
    [InlineData(Increment, false, 1)]
    [InlineData("SELECT n FROM t", true, 10)]
    [InlineData("SELECT n FROM t", false, 0)]
    public async Task A_commit_that_waits_for_its_node_to_catch_up_keeps_the_lock_unless_writers_wait(string sql, bool isAwaited, long n)
    {
        await using var cluster = await StartWithDefaultLimitsAsync();
        using var transaction = await BeginAsync(cluster, _immediate, sql);
        cluster.Network.Drop(letter => letter is { From: 1, To: 0 });
        var commit = transaction.CommitAsync(_limit, default);

        // With a read index from before the other write, node 1 could rightly confirm the reads just before it applies that write.
        using (cluster.Network.Drop(letter => letter is { From: 1, Raft: ReadIndexRequest } && isAwaited))
        using (cluster.Network.Drop(letter => letter is { To: 1, Raft: AppendEntries { Entries.Count: > 0 } }))
        {
            await cluster.ElectAsync(2);
            var other = isAwaited ? TenantCluster.DoAsync(cluster, 2, "a", "UPDATE t SET n = n + 10") : Task.CompletedTask;
            await Task.Delay(TimeSpan.FromSeconds(3), cluster.Time);
            other.IsCompletedSuccessfully.Should().BeTrue("a slow node delays other writers no longer than a silent one");
            commit.IsCompleted.Should().BeFalse();
        }

        (((await commit) as WriteResult.NotDone)?.Failure.Code).Should().Be(isAwaited ? FailureCode.TransactionLost : null);
        (await ValuesAsync(cluster)).Should().Equal(n);
    }

    [Scenario]
    public async Task An_overtaken_holder_does_not_keep_the_lock_while_its_node_lacks_the_other_write()
    {
        await using var cluster = await StartWithDefaultLimitsAsync();
        using var transaction = await BeginAsync(cluster, _immediate with { Duration = TimeSpan.FromMinutes(5) }, Increment);
        using (cluster.Network.Drop(letter => letter is { To: 1, Raft: AppendEntries { Entries.Count: > 0 } }))
        {
            using (cluster.Network.Drop(letter => letter.Message is LockRequest))
            {
                await cluster.ElectAsync(2);
                await TenantCluster.DoAsync(cluster, 2, "a", "UPDATE t SET n = 5");
            }

            await Task.Delay(TimeSpan.FromSeconds(1), cluster.Time);
            transaction.KeepAlive();
            await TenantCluster.DoAsync(cluster, 2, "a", "UPDATE t SET n = 10").WaitAsync(TimeSpan.FromSeconds(2.3), cluster.Time);
        }

        (await transaction.CommitAsync(_limit, default)).Should().BeOfType<WriteResult.NotDone>();
        (await ValuesAsync(cluster)).Should().Equal(10);
    }

    [ScenarioTheory]
    [InlineData("write", "was written in the meantime")]
    [InlineData("restore", "dropped or replaced")]
    [InlineData("recreate", "dropped")]
    public async Task It_is_lost_if_the_data_has_changed_before_it_arrives(string change, string reason)
    {
        await using var cluster = await StartAsync();
        using var transaction = await BeginAsync(cluster, _immediate, $"{Increment} RETURNING n");
        using (cluster.Network.Drop(letter => letter.Message is LockRequest))
        {
            await cluster.ElectAsync(2);
            await (
                change switch
                {
                    "write" => TenantCluster.DoAsync(cluster, 2, "a", "UPDATE t SET n = 5"),
                    "restore" => TenantCluster.RestoreAsync(cluster, "b", "a"),
                    _ => TenantCluster.RecreateAsync(cluster, "a"),
                }
            );
        }

        var result = await transaction.CommitAsync(_limit, default);

        result.Should().BeOfType<WriteResult.NotDone>().Which.Failure.Detail.Should().Contain(reason);
        (await ValuesAsync(cluster)).Should().Equal(change == "write" ? 5 : 0);
        cluster.Messages.Should().NotContain(message => message.Contains("differs from another node's"));
    }

    [Scenario]
    public async Task It_does_not_outlive_a_restore_that_the_new_leader_has_applied_before_its_restart()
    {
        await using var cluster = await StartAsync();
        using var transaction = await BeginAsync(cluster, _immediate with { Mode = TransactionMode.Concurrent }, Increment);
        await TenantCluster.RestoreAsync(cluster, "b", "a");
        await cluster.SettleAsync();
        await cluster.StopAsync(2);
        await cluster.StartAsync(2);
        await cluster.SettleAsync();

        await FailOverAsync(cluster);

        (await transaction.CommitAsync(_limit, default)).Should().BeOfType<WriteResult.NotDone>();
        (await ValuesAsync(cluster)).Should().Equal(0);
    }

    [Scenario]
    public async Task Its_time_limit_does_not_begin_again()
    {
        await using var cluster = await StartAsync();
        using var transaction = await BeginAsync(cluster, _immediate with { Duration = TimeSpan.FromSeconds(3) }, Increment);
        await Task.Delay(TimeSpan.FromSeconds(2.5), cluster.Time);
        await cluster.ElectAsync(2);

        await TenantCluster.DoAsync(cluster, 2, "a", "UPDATE t SET n = 5").WaitAsync(TimeSpan.FromSeconds(1.5), cluster.Time);

        var result = await transaction.CommitAsync(_limit, default);
        result.Should().BeOfType<WriteResult.NotDone>().Which.Failure.Code.Should().Be(FailureCode.TransactionTimeout);
    }

    [Scenario]
    public async Task An_active_transaction_outlasts_a_slow_sync_of_its_node()
    {
        await using var cluster = await StartWithDefaultLimitsAsync();
        using var transaction = await BeginAsync(cluster, _immediate, Increment);
        var waiting = TenantCluster.DoAsync(cluster, 2, "a", Increment);

        // The node repeats its last confirmation for a second. After that, the leader's Raft loop hears nothing from it.
        cluster.Machines[1].Disk.Hangs = true;
        await TenantCluster.WriteAsync(cluster, 0, "b");
        for (var count = 0; count < 24; count++)
        {
            await Task.Delay(TimeSpan.FromSeconds(0.1), cluster.Time);
            await RunAsync(transaction, Increment);
        }

        cluster.Machines[1].Disk.Hangs = false;
        (await transaction.CommitAsync(_limit, default)).Should().BeOfType<WriteResult.Done>();
        await waiting;
        (await ValuesAsync(cluster)).Should().Equal(26);
    }

    [Scenario]
    public async Task A_statement_that_hangs_on_the_disk_does_not_keep_the_write_lock()
    {
        await using var cluster = await StartWithDefaultLimitsAsync();
        using var transaction = await BeginAsync(cluster, _immediate with { Duration = TimeSpan.FromMinutes(5) }, Increment);
        cluster.Machines[1].Disk.Hangs = true;
        await TenantCluster.DoAsync(cluster, 0, "b", $"UPDATE t SET n = length('{new string('x', 100_000)}')");
        await cluster.UntilAsync(() => cluster[1].Monitor.View.IsDiskHanging, "node 1 has noticed its disk");

        // Only the leader can end a transaction that is not idle.
        transaction.KeepAlive();
        await TenantCluster.DoAsync(cluster, 2, "a", Increment).WaitAsync(TimeSpan.FromSeconds(2.3), cluster.Time);

        cluster.Machines[1].Disk.Hangs = false;
        (await transaction.CommitAsync(_limit, default)).Should().BeOfType<WriteResult.NotDone>();
    }

    [Scenario]
    public async Task The_new_leader_does_not_wait_for_a_node_that_was_already_silent()
    {
        await using var cluster = await StartAsync();
        using var silence = cluster.Network.Drop(letter => letter.From == 1);
        await Task.Delay(TimeSpan.FromSeconds(1.5), cluster.Time);

        await cluster[0].Replica.Cluster.Raft.TransferLeadershipAsync();

        await TenantCluster.DoAsync(cluster, 2, "a", Increment).WaitAsync(TimeSpan.FromMilliseconds(200), cluster.Time);
    }

    [Scenario]
    public async Task A_node_that_hears_nothing_does_not_keep_the_write_lock_with_its_messages()
    {
        await using var cluster = await StartWithDefaultLimitsAsync();
        using var transaction = await BeginAsync(cluster, _immediate, Increment);
        using var deaf = cluster.Network.Drop(letter => letter.To == 1);

        await TenantCluster.DoAsync(cluster, 2, "a", Increment).WaitAsync(TimeSpan.FromSeconds(2.3), cluster.Time);

        deaf.Remove();
        (await transaction.CommitAsync(_limit, default)).Should().BeOfType<WriteResult.NotDone>();
    }

    [Scenario]
    public async Task Transactions_that_get_the_lock_during_a_slow_sync_of_their_node_have_time_to_use_it()
    {
        await using var cluster = await StartWithDefaultLimitsAsync();
        using var holder = cluster[2].Transactions.Open(_immediate, out _)!;
        (await holder.BeginAsync(_limit, default)).Should().BeNull();
        var waiting = await QueueIncrementsAsync(cluster, 3);

        // The entry is large, as when a node catches up. A small one could be synced by the thread that receives the leader's messages.
        cluster.Machines[1].Disk.Hangs = true;
        await TenantCluster.DoAsync(cluster, 0, "b", $"UPDATE t SET n = length('{new string('x', 100_000)}')");
        await Task.Delay(TimeSpan.FromSeconds(1), cluster.Time);
        holder.Dispose();
        await Task.Delay(TimeSpan.FromSeconds(1), cluster.Time);
        cluster.Machines[1].Disk.Hangs = false;

        await waiting;
        (await ValuesAsync(cluster)).Should().Equal(3);
    }

    [Scenario]
    public async Task Long_transactions_of_a_silent_node_do_not_each_delay_the_other_writers()
    {
        await using var cluster = await StartWithDefaultLimitsAsync();
        List<Transaction> concurrent = [];
        while (concurrent.Count < 4)
        {
            concurrent.Add(await BeginAsync(cluster, _immediate with { Mode = TransactionMode.Concurrent }, "INSERT INTO t VALUES (1)"));
            for (var count = 0; count < 100; count++)
            {
                await RunAsync(concurrent[^1], "DELETE FROM t WHERE 0");
            }
        }

        // They are so long that their next statements need the write lock.
        using var holder = cluster[2].Transactions.Open(_immediate, out _)!;
        (await holder.BeginAsync(_limit, default)).Should().BeNull();
        var statements = concurrent.ConvertAll(transaction => transaction.RunAsync(ScenarioCluster.Sql("SELECT 1"), _limit, default));
        await cluster.UntilAsync(() => cluster[0].Monitor.View.Queue.LeaderWrites == concurrent.Count, "they wait for the lock");

        cluster.Network.CutOff(1);
        holder.Dispose();

        await TenantCluster.DoAsync(cluster, 2, "a", Increment).WaitAsync(TimeSpan.FromSeconds(2.4), cluster.Time);
        cluster.Network.Heal();
        await Task.WhenAll(statements);
        concurrent.ForEach(transaction => transaction.Dispose());
    }

    [ScenarioTheory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_silent_node_delays_others_only_once_and_loses_only_the_transaction_with_the_lock(bool canSend)
    {
        await using var cluster = await TenantCluster.StartAsync(ScenarioCluster.Options with { Raft = new(), Transactions = new() });
        using var holder = await BeginAsync(cluster, _immediate, Increment);
        var waiting = await QueueIncrementsAsync(cluster, 5);

        using (cluster.Network.Drop(letter => letter.To == 1 || (letter.From == 1 && !canSend)))
        {
            await TenantCluster.DoAsync(cluster, 2, "a", Increment).WaitAsync(TimeSpan.FromSeconds(2.4), cluster.Time);
            await Task.Delay(TimeSpan.FromSeconds(0.3), cluster.Time);
            await TenantCluster.DoAsync(cluster, 2, "a", Increment).WaitAsync(TimeSpan.FromSeconds(0.1), cluster.Time);
        }

        await waiting;
        var result = await holder.CommitAsync(_limit, default);
        result.Should().BeOfType<WriteResult.NotDone>().Which.Failure.Code.Should().Be(FailureCode.TransactionLost);
        (await ValuesAsync(cluster)).Should().Equal(7);
    }

    [Scenario]
    public async Task A_node_that_stops_refuses_new_transactions_and_waits_for_the_active_ones()
    {
        await using var cluster = await StartAsync();
        using var idle = await BeginAsync(cluster, _immediate with { Database = "b" }, Increment);
        await Task.Delay(TimeSpan.FromSeconds(6), cluster.Time);
        using var active = await BeginAsync(cluster, _immediate, Increment);

        cluster[1].BeginDrain();
        var draining = cluster[1].Transactions.DrainAsync(default);
        await Task.Delay(TimeSpan.FromSeconds(1), cluster.Time);

        (cluster[1].Readiness.IsReady, draining.IsCompleted).Should().Be((false, false));
        cluster[1].Transactions.Open(_immediate, out var refusal).Should().BeNull();
        refusal!.Detail.Should().Contain("use another node");
        (await active.CommitAsync(_limit, default)).Should().BeOfType<WriteResult.Done>();
        (await draining.WaitAsync(TimeSpan.FromSeconds(0.1), cluster.Time)).Should().Be(1);
    }

    [Scenario]
    public async Task Later_writes_have_no_earlier_time_if_the_old_leader_was_ahead()
    {
        await using var cluster = await StartAsync();
        cluster.ShiftClocks(TimeSpan.FromSeconds(30));
        await Task.Delay(TimeSpan.FromSeconds(1), cluster.Time);
        using var transaction = await BeginAsync(cluster, _immediate, "UPDATE t SET n = unixepoch()");
        cluster.ShiftClocks(TimeSpan.Zero);
        await Task.Delay(TimeSpan.FromSeconds(1), cluster.Time);
        await FailOverAsync(cluster);
        (await transaction.CommitAsync(_limit, default)).Should().BeOfType<WriteResult.Done>();

        await TenantCluster.DoAsync(cluster, 2, "a", "INSERT INTO t VALUES (unixepoch())");

        (await ValuesAsync(cluster)).Should().HaveCount(2).And.BeInAscendingOrder();
    }

    private static Task<ScenarioCluster> StartAsync() => TenantCluster.StartAsync(ScenarioCluster.Options);

    /// <summary>In other scenarios, the leader waits a minute for a silent node.</summary>
    private static Task<ScenarioCluster> StartWithDefaultLimitsAsync() =>
        TenantCluster.StartAsync(ScenarioCluster.Options with { Transactions = new() });

    private static async Task FailOverAsync(ScenarioCluster cluster)
    {
        await cluster.CrashAsync(0);
        await cluster.ElectAsync(2);
    }

    private static async Task<Transaction> BeginAsync(ScenarioCluster cluster, TransactionOptions options, string first)
    {
        var transaction = cluster[1].Transactions.Open(options, out _)!;
        (await transaction.BeginAsync(_limit, isStatementNext: true, default)).Should().BeNull();
        await RunAsync(transaction, first);
        return transaction;
    }

    /// <summary>Lets clients of node 1 wait for the write lock. Each pauses for a tenth of a second when it has got the lock.</summary>
    /// <returns>A task that completes when all have committed.</returns>
    private static async Task<Task> QueueIncrementsAsync(ScenarioCluster cluster, int count)
    {
        var clients = Enumerable.Range(0, count).Select(_ => IncrementAsync()).ToList();
        await cluster.UntilAsync(() => cluster[0].Monitor.View.Queue.LeaderWrites == count, "they wait for the lock");
        return Task.WhenAll(clients);

        async Task IncrementAsync()
        {
            using var transaction = cluster[1].Transactions.Open(_immediate, out _)!;
            (await transaction.BeginAsync(_limit, default)).Should().BeNull();
            await Task.Delay(TimeSpan.FromSeconds(0.1), cluster.Time);
            await RunAsync(transaction, Increment);
            (await transaction.CommitAsync(_limit, default)).Should().BeOfType<WriteResult.Done>();
        }
    }

    private static async Task<StatementResult> RunAsync(Transaction transaction, string sql)
    {
        var outcome = await transaction.RunAsync(ScenarioCluster.Sql(sql), _limit, default);
        outcome.Failure.Should().BeNull();
        return outcome.Result!;
    }

    private static async Task<IEnumerable<long>> ValuesAsync(ScenarioCluster cluster) =>
        (await TenantCluster.QueryAsync(cluster, 2, "a"))
            .Should()
            .BeOfType<QueryResult.Done>()
            .Subject.Rows.Rows.Select(row => row[0].Integer);
}
