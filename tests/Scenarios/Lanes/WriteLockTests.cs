using DistDb.Data.Core;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Database.Writes;
using DistDb.Node.Host;
using DistDb.Node.Lanes.Transactions;
using DistDb.Node.Raft;
using DistDb.Node.Requests.Transactions;
using DistDb.Node.Transport;
using DistDb.Tests.Simulator;
using DistDb.Tests.Support;
using static DistDb.Tests.Scenarios.Lanes.LeadershipWindowTests;

namespace DistDb.Tests.Scenarios.Lanes;

/// <summary>A transaction gets the write lock from the leader, and runs on its client's node (docs/design/transactions.md).</summary>
public sealed class WriteLockTests
{
    private const string Insert = "INSERT INTO w(token) VALUES ('a')";
    private const string Count = "SELECT count(*) FROM w";

    private static readonly TimeSpan _limit = TimeSpan.FromSeconds(30);
    private static readonly TransactionOptions _immediate = new() { Mode = TransactionMode.Immediate, Client = "127.0.0.1" };
    private static readonly TransactionOptions _deferred = new() { LocksAtFirstWrite = true, Client = "127.0.0.1" };

    /// <summary>TPC-B has five statements, and the save of an order with five lines has six. Node 3 is a read replica.</summary>
    [ScenarioTheory]
    [InlineData(0, 5, false, 1)]
    [InlineData(0, 1000, false, 1)]
    [InlineData(1, 5, false, 3)]
    [InlineData(1, 6, true, 3)]
    [InlineData(1, 1000, false, 3)]
    [InlineData(3, 5, false, 3)]
    public async Task Round_trips_do_not_depend_on_the_number_of_statements(int node, int count, bool isDeferred, int trips)
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        await cluster.JoinAsync(3, isReadReplica: true);
        await cluster.UntilAsync(() => cluster[3].Readiness.IsReady, "the read replica has joined");
        await cluster.SettleAsync();
        var before = cluster.Network.Sent.Count;

        using var transaction = await BeginAsync(cluster[node], isDeferred ? _deferred : _immediate, "SELECT random()");
        using var memory = cluster[node].Transactions.Limits.Memory.Open(null);
        (await transaction.DescribeAsync(ScenarioCluster.Sql(Insert), _limit, memory, default))
            .Should()
            .BeOfType<Node.Database.Reads.ReadOutcome.Described>();
        for (var i = 1; i <= count; i++)
        {
            (await RunAsync(transaction, Insert)).LastInsertId.Should().Be(i);
        }

        Done(await transaction.CommitAsync(_limit, default));

        // A repetition overlaps with its original, so it is no further round trip.
        cluster.Network.Sent.Skip(before).Select(TripOf).OfType<object>().Distinct().Should().HaveCount(trips);
        (await cluster.TokensAsync(node)).Should().HaveCount(count);
        await cluster.CheckAsync();

        static object? TripOf(Letter letter) =>
            letter switch
            {
                { Message: LockRequest { Action: LockAction.Acquire, Lock: var id } } => id,
                { Message: ForwardedWrite } => letter.Message.GetTransferKey(),
                { Raft: AppendEntries { Entries: [.., var entry] } } => entry.Index,
                _ => null,
            };
    }

    [ScenarioTheory]
    [InlineData("SELECT * FROM (SELECT 1 a, 2 a, 3 a, 4 a, 5 a, 6 a, 7 a)")]
    [InlineData("SELECT f.* FROM w LEFT JOIN (w a, w b, w c, w d, w e, w f) ON 1")]
    public async Task Random_names_of_columns_are_no_difference(string query)
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        using var transaction = await BeginAsync(cluster[1], _immediate, Insert, query);

        Done(await transaction.CommitAsync(_limit, default));
    }

    [Scenario]
    public async Task Grant_waits_for_the_open_entry()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        var held = cluster.Network.Hold(letter => letter.Raft is AppendEntriesAccepted);
        var write = cluster.InsertAsync(0, "open");
        await Task.Delay(TimeSpan.FromMilliseconds(20), cluster.Time);
        var begin = BeginAsync(cluster[1], _immediate);
        await Task.Delay(TimeSpan.FromMilliseconds(200), cluster.Time);
        begin.IsCompleted.Should().BeFalse();

        held.Release();
        using var transaction = await begin;
        (await ReadAsync(transaction, Count)).Should().Be(1);
        Done(await write);
    }

    [ScenarioTheory]
    [InlineData(1, true)]
    [InlineData(20, false)]
    public async Task Node_that_is_behind_gives_the_lock_back_until_it_has_caught_up(int lateSeconds, bool begins)
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        var held = cluster.Network.Hold(letter => letter is { To: 1, Raft: AppendEntries { Entries.Count: > 0 } });
        cluster.Loop.Schedule(TimeSpan.FromSeconds(lateSeconds), held.Release);
        Done(await cluster.InsertAsync(0, "missed"));
        using var transaction = cluster[1].Transactions.Open(_immediate, out _)!;

        var begin = transaction.BeginAsync(_limit, default);

        await Task.Delay(TimeSpan.FromMilliseconds(20), cluster.Time);
        Done(await cluster.InsertAsync(2, "not delayed").WaitAsync(TimeSpan.FromMilliseconds(400), cluster.Time));
        ((await begin)?.Code).Should().Be(begins ? null : FailureCode.NotReady);
        if (begins)
        {
            (await ReadAsync(transaction, Count)).Should().Be(2);
        }
    }

    [ScenarioTheory]
    [InlineData(1.8, true)]
    [InlineData(2.3, false)]
    public async Task Paused_node_keeps_its_lock_for_two_seconds(double seconds, bool keepsLock)
    {
        await using var cluster = await ScenarioCluster.StartAsync(_ => ScenarioCluster.Options with { Transactions = new() });
        using var transaction = await BeginAsync(cluster[1], _immediate, Insert);
        var pause = cluster.Network.Hold(letter => letter.From == 1 || letter.To == 1);
        var waiting = cluster.InsertAsync(2, "waited");

        await Task.Delay(TimeSpan.FromSeconds(seconds), cluster.Time);
        pause.Release();

        (await transaction.CommitAsync(_limit, default) is WriteResult.Done).Should().Be(keepsLock);
        Done(await waiting);
    }

    [Scenario]
    public async Task Closed_connection_frees_the_lock_at_once()
    {
        await using var cluster = await ScenarioCluster.StartAsync(_ => ScenarioCluster.Options with { Transactions = new() });
        using var transaction = await BeginAsync(cluster[1], _immediate, Insert);

        await cluster.CrashAsync(1);

        Done(await cluster.InsertAsync(2, "waited").WaitAsync(TimeSpan.FromMilliseconds(450), cluster.Time));
    }

    [Scenario]
    public async Task Lost_release_does_not_keep_others_waiting()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        var transaction = await BeginAsync(cluster[1], _immediate, Insert);
        using (cluster.Network.Drop(letter => letter.Message is LockRequest))
        {
            transaction.Dispose();
        }

        Done(await cluster.InsertAsync(2, "waited").WaitAsync(TimeSpan.FromMilliseconds(200), cluster.Time));
    }

    [Scenario]
    public async Task Reader_with_the_lock_of_a_deposed_leader_cannot_commit()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        using var stale = await BeginAsync(cluster[0], _immediate);
        cluster.Network.CutOff(0);
        await cluster.ElectAsync(2);
        Done(await cluster.InsertAsync(2, "acknowledged"));
        (await ReadAsync(stale, Count)).Should().Be(0);

        var commit = stale.CommitAsync(_limit, default);
        cluster.Network.Heal();

        Failed(await commit).Should().Be(TransactionJournal.Overtaken);
    }

    [Scenario]
    public async Task Transaction_without_the_lock_does_not_bring_the_wrong_time_of_its_node_into_the_log()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        var tomorrow = cluster.Time.GetUtcNow().AddDays(1).ToUnixTimeMilliseconds();
        var options = _immediate with
        {
            Mode = TransactionMode.Concurrent,
            Resumes = new(new(Guid.AllBitsSet, tomorrow, Seed: 1), BegunAtMs: tomorrow, AsOf: 0, Position: 0, Claim: null),
        };
        using var transaction = await BeginAsync(cluster[1], options, "INSERT INTO w(token) VALUES (date())");

        Done(await transaction.CommitAsync(_limit, default));

        (await cluster.TokensAsync(1)).Should().Equal(cluster.Time.GetUtcNow().ToString("yyyy-MM-dd", null));
    }

    [ScenarioTheory]
    [InlineData("CREATE TABLE made AS SELECT * FROM w")]
    [InlineData("CREATE TEMP TABLE made AS SELECT * FROM w")]
    [InlineData("PRAGMA table_info(w)")]
    [InlineData("SELECT rootpage FROM sqlite_master")]
    [InlineData("WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 300000) UPDATE w SET token = (SELECT max(i) FROM n)")]
    public async Task Any_statement_runs_on_a_follower_with_its_savepoints_and_random_values(string sql)
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        cluster.Machines[1].Process!.Runtime.SliceTimeMax = TimeSpan.FromMilliseconds(2);
        cluster.Network.Duplicate(letter => letter.Message is LockRequest or LockReply or ForwardedWrite);
        using var transaction = await BeginAsync(cluster[1], _immediate, "SELECT random(), unixepoch('subsec')");
        transaction.Via = new(0);
        var key = await ReadAsync(transaction, "INSERT INTO w VALUES ('kept', random()) RETURNING k");
        transaction.Via = null;
        (await FailAsync(transaction, "INSERT INTO w SELECT * FROM w")).Code.Should().Be(FailureCode.Constraint);
        await RunAsync(transaction, "SAVEPOINT s");
        await RunAsync(transaction, Insert);

        await RunAsync(transaction, sql);

        await RunAsync(transaction, "ROLLBACK TO s");
        (await ReadAsync(transaction, "SELECT k FROM w")).Should().Be(key);
        Done(await transaction.CommitAsync(_limit, default));
        (await cluster.TokensAsync(1)).Should().Equal("kept");
        await cluster.CheckAsync();
    }

    [ScenarioTheory]
    [Trait("Suite", "extended")]
    [InlineData(0)]
    [InlineData(1)]
    public async Task Size_limit_is_the_same_on_each_node_and_ignores_reads(int node)
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        using var transaction = await BeginAsync(cluster[node], _immediate);
        var value = SqlValue.From(new string('x', 1 << 20));
        var write = ScenarioCluster.Sql("INSERT INTO w(token) VALUES (length(?))", value);
        for (var i = 0; i < 15; i++)
        {
            (await transaction.RunAsync(ScenarioCluster.Sql("SELECT length(?)", value), _limit, default)).Failure.Should().BeNull();
            (await transaction.RunAsync(write, _limit, default)).Failure.Should().BeNull();
            cluster[node].Transactions.Limits.Memory.Taken.Should().BeInRange((i + 1) << 20, (i + 2) << 20);
        }

        (await transaction.RunAsync(write, _limit, default)).Failure!.Code.Should().Be(FailureCode.TooLarge);
        Done(await transaction.CommitAsync(_limit, default));
        (await cluster.TokensAsync(node)).Should().HaveCount(15);
        await cluster.UntilAsync(() => cluster.Running.All(n => n.Transactions.Limits.Memory.Taken == 0), "the memory is released");
    }

    [Scenario]
    public async Task Node_that_no_longer_hears_the_leader_does_not_keep_its_lock_alive()
    {
        await using var cluster = await TenantCluster.StartAsync(ScenarioCluster.Options with { Raft = new(), Transactions = new() });
        using var holder = await BeginAsync(cluster[1], _immediate with { Database = "a" });
        await RunAsync(holder, "UPDATE t SET n = 7");
        using var deafness = cluster.Network.Drop(letter => letter.To == 1);

        var write = TenantCluster.WriteAsync(cluster, 2, "a");
        for (var count = 0; count < 120 && !write.IsCompleted; count++)
        {
            await holder.RunAsync(ScenarioCluster.Sql("UPDATE t SET n = 8"), _limit, default);
            await Task.Delay(TimeSpan.FromMilliseconds(20), cluster.Time);
        }

        write.IsCompletedSuccessfully.Should().BeTrue("more than two seconds have passed");
    }

    [Scenario]
    public async Task Node_whose_write_has_another_effect_cannot_commit_and_is_repaired()
    {
        await using var cluster = await TenantCluster.StartAsync(ScenarioCluster.Options);
        await cluster.StopAsync(1);
        cluster.Tamper(1, "UPDATE t SET n = 7", "a");
        await cluster.StartAsync(1);
        await cluster.SettleAsync();
        using var misled = await BeginAsync(cluster[1], _immediate with { Database = "a" }, "UPDATE t SET n = 8 WHERE n = 7");

        Failed(await misled.CommitAsync(_limit, default)).Should().Be(TransactionJournal.Irreproducible);

        await cluster.UntilAsync(() => cluster.QuarantineFiles(1).Length > 0, "the file is set aside");
        await TenantCluster.RequireHealedAsync(cluster, "a", 0);
    }

    [ScenarioTheory]
    [Trait("Suite", "extended")]
    [InlineData("write", "was written in the meantime")]
    [InlineData("snapshot", "was written in the meantime")]
    [InlineData("restore", "dropped or replaced")]
    [InlineData("recreate", "dropped")]
    public async Task Client_sees_no_second_state_even_if_the_notice_is_lost(string change, string reason)
    {
        await using var cluster = await TenantCluster.StartAsync(TenantCluster.Options with { Transactions = new() });
        using var transaction = await BeginAsync(cluster[2], _immediate with { Database = "a" }, "UPDATE t SET n = 1000");
        if (change == "snapshot")
        {
            cluster.Network.CutOff(2);
        }

        cluster.Network.Drop(letter => letter.Message is LockReply);
        await (
            change switch
            {
                "restore" => TenantCluster.RestoreAsync(cluster, "b", "a"),
                "recreate" => TenantCluster.RecreateAsync(cluster, "a"),
                _ => TenantCluster.OutrunAsync(cluster),
            }
        );
        cluster.Network.Heal();
        await cluster.SettleAsync();

        (await FailAsync(transaction, "SELECT n FROM t")).Detail.Should().ContainAny(reason, "--lock-silence");
        await TenantCluster.RequireHealedAsync(cluster, "a", change is "write" or "snapshot" ? 50 : 0);
    }

    [Scenario]
    public async Task Commit_after_a_lost_lock_fails_with_the_reason()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        using var transaction = await BeginAsync(cluster[1], _immediate, Insert);

        Done(await cluster.InsertAsync(1, "waited"));

        Failed(await transaction.CommitAsync(_limit, default)).Detail.Should().Contain("--transaction-idle");
        (await cluster.TokensAsync(1, isStrong: true)).Should().Equal("waited");
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task Client_that_sends_statements_is_not_idle()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        using var transaction = await BeginAsync(cluster[1], _immediate);
        var waiting = cluster.InsertAsync(2, "waited");
        for (var i = 0; i < 3; i++)
        {
            await Task.Delay(TimeSpan.FromSeconds(4.8), cluster.Time);
            await RunAsync(transaction, Insert);
        }

        Done(await transaction.CommitAsync(_limit, default));
        Done(await waiting);
    }

    [Scenario]
    public async Task Leader_refuses_a_token_whose_revocation_the_lock_holder_has_missed()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        foreach (var (name, role) in new[] { ("admin", TokenRole.Admin), ("app", TokenRole.Write) })
        {
            byte[] hash = [(byte)role, .. new byte[31]];
            await TenantCluster.ChangeAsync(cluster, new CreateTokenOperation(name, role, [], LifetimeMs: null, hash, MustBeFirst: false));
        }

        await cluster.SettleAsync();
        var token = cluster[1].Tokens.Current!.All.Single(token => token.Name == "app");
        using var transaction = await BeginAsync(cluster[1], _immediate with { Token = token }, Insert);
        cluster.Network.Drop(letter => IsNotice(letter) || letter is { To: 1, Raft: AppendEntries });

        await TenantCluster.ChangeAsync(cluster, new RevokeTokenOperation("app"));

        Failed(await transaction.CommitAsync(_limit, default)).Code.Should().Be(FailureCode.Unauthorized);
    }

    [Scenario]
    public async Task Operator_cancels_a_statement_on_the_lock_holder()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        using var transaction = await BeginAsync(cluster[1], _immediate, Insert);
        var endless = FailAsync(transaction, "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i FROM n) SELECT max(i) FROM n");
        await Task.Delay(TimeSpan.FromMilliseconds(20), cluster.Time);

        cluster[1].Transactions.Cancel(transaction.ActivityIdOn(new(1))).Should().BeTrue();

        (await endless.WaitAsync(TimeSpan.FromMilliseconds(50), cluster.Time)).Code.Should().Be(FailureCode.Cancelled);
        Done(await cluster.InsertAsync(1, "next"));
        (await cluster.TokensAsync(1)).Should().Equal("next");
    }

    [Scenario]
    public async Task Lock_holder_that_becomes_the_leader_has_its_writes_once()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        using var old = await BeginAsync(cluster[1], _immediate, Insert);
        await cluster.ElectAsync(1);

        (await ReadAsync(old, Count)).Should().Be(1);

        Done(await old.CommitAsync(_limit, default));
        (await cluster.TokensAsync(1)).Should().ContainSingle();
        await cluster.CheckAsync();
    }

    [Scenario]
    public async Task Deferred_transaction_with_an_outdated_read_is_busy_at_its_first_write()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        using var transaction = await BeginAsync(cluster[1], _deferred, Count);
        Done(await cluster.InsertAsync(2, "between"));

        (await FailAsync(transaction, Insert)).Code.Should().Be(FailureCode.Busy);
    }

    [Scenario]
    public async Task Commit_that_a_full_leader_cannot_check_is_not_taken_for_one_without_writes()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        await TenantCluster.CreateAsync(cluster, "a");
        await TenantCluster.StopAllAsync(cluster, _ => { });
        await TenantCluster.StartAllAsync(cluster);
        await cluster.SettleAsync();
        using var transaction = await BeginAsync(cluster[1], _immediate with { Database = "a" }, "UPDATE t SET n = 1");
        cluster.Machines.ToList().ForEach(machine => machine.Disk.Fill(freeBytes: 0));
        await Task.Delay(TimeSpan.FromSeconds(3), cluster.Time);

        Failed(await transaction.CommitAsync(_limit, default)).Code.Should().Be(FailureCode.DiskFull);
    }

    [Scenario]
    public async Task Key_of_a_commit_reveals_its_unknown_outcome()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        using var transaction = await BeginAsync(cluster[1], _immediate, Insert);
        cluster.Network.Drop(letter => letter.To == 1);
        Failed(await transaction.CommitAsync("key", TimeSpan.FromSeconds(1), default)).Code.Should().Be(FailureCode.OutcomeUnknown);

        using var repeated = await BeginAsync(cluster[2], _immediate, Insert);

        Failed(await repeated.CommitAsync("key", _limit, default)).Code.Should().Be(FailureCode.IdReused);
        await cluster.CheckAsync();
        (await cluster.TokensAsync(1)).Should().Equal("a");
    }

    private static bool IsNotice(Letter letter) => letter.Message is LockReply { Failure: not null };

    private static async Task<Transaction> BeginAsync(ClusterNode node, TransactionOptions options, params string[] statements)
    {
        var transaction = node.Transactions.Open(options, out _)!;
        (await transaction.BeginAsync(_limit, isStatementNext: statements.Length > 0, default)).Should().BeNull();
        foreach (var sql in statements)
        {
            await RunAsync(transaction, sql);
        }

        return transaction;
    }

    private static async Task<StatementResult> RunAsync(Transaction transaction, string sql)
    {
        var outcome = await transaction.RunAsync(ScenarioCluster.Sql(sql), _limit, default);
        outcome.Failure.Should().BeNull();
        return outcome.Result!;
    }

    private static async Task<long> ReadAsync(Transaction transaction, string sql) =>
        (await RunAsync(transaction, sql)).Rows!.Rows.Single()[0].Integer;

    private static async Task<Failure> FailAsync(Transaction transaction, string sql) =>
        (await transaction.RunAsync(ScenarioCluster.Sql(sql), _limit, default)).Failure.Should().BeOfType<Failure>().Subject;
}
