using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Node.Database.Writes;
using DistDb.Node.Raft;
using DistDb.Node.Replication;
using DistDb.Node.Replication.Transactions;
using DistDb.Node.Transport;
using DistDb.Tests.Simulator;
using DistDb.Tests.Support;
using static DistDb.Tests.Scenarios.LeadershipWindowTests;

namespace DistDb.Tests.Scenarios;

/// <summary>The leader delegates the write lock of a transaction to its client's node (ADR 53).</summary>
public sealed class DelegatedLockTests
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
                { Message: TransactionRequest { IsKeepAlive: false } or ForwardedWrite } => letter.Message.GetTransferKey(),
                { Raft: AppendEntries { Entries: [.., var entry] } } => entry.Index,
                _ => null,
            };
    }

    [Scenario]
    public async Task Lock_is_delegated_while_the_upgrade_is_postponed()
    {
        var maintenance = ScenarioCluster.Options.Maintenance with { PostponesUpgrade = true };
        await using var cluster = await ScenarioCluster.StartAsync(_ => ScenarioCluster.Options with { Maintenance = maintenance });
        using var transaction = await BeginAsync(cluster[1], _immediate, Insert, Insert);
        Done(await transaction.CommitAsync(_limit, default));

        SentStatements(cluster).Should().BeEmpty();
        cluster.Network.Sent.Should().OnlyContain(letter => letter.Message.Protocol == ProtocolVersion.Oldest);
    }

    [Scenario]
    [Trait("Suite", "extended")]
    public async Task Lock_is_returned_before_its_check_would_take_long()
    {
        const string Slow = "WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c WHERE i < 20000) SELECT count(*) FROM c";
        await using var cluster = await ScenarioCluster.StartAsync();
        using var transaction = await BeginAsync(cluster[1], _immediate, Insert, Slow);
        SentStatements(cluster).Should().BeEmpty();

        for (var end = cluster.Loop.Now + TimeSpan.FromSeconds(2); cluster.Loop.Now < end; )
        {
            await RunAsync(transaction, Slow);
        }

        SentStatements(cluster).Should().Contain(Slow);
        Done(await transaction.CommitAsync(_limit, default));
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
        SentStatements(cluster).Should().BeEmpty();
        Done(await write);
    }

    [Scenario]
    public async Task Node_that_is_behind_sends_its_statements_to_the_leader()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        var held = cluster.Network.Hold(letter => letter is { To: 1, Raft: AppendEntries });
        Done(await cluster.InsertAsync(0, "missed"));
        var started = cluster.Loop.Now;

        using var transaction = await BeginAsync(cluster[1], _immediate, Insert);
        (await ReadAsync(transaction, Count)).Should().Be(2);

        (cluster.Loop.Now - started).Should().BeLessThan(TimeSpan.FromMilliseconds(100));
        held.Release();
        Done(await transaction.CommitAsync(_limit, default));
        (await BeginAsync(cluster[1], _immediate, "SELECT 'next'")).Dispose();
        SentStatements(cluster).Should().Contain("SELECT 'next'", "a node that lags would keep each write lock idle");
        await cluster.CheckAsync();
    }

    [ScenarioTheory]
    [InlineData("CREATE TABLE made AS SELECT * FROM w")]
    [InlineData("CREATE TEMP TABLE made AS SELECT * FROM w")]
    [InlineData("PRAGMA table_info(w)")]
    [InlineData("SELECT rootpage FROM sqlite_master")]
    [InlineData("WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 300000) UPDATE w SET token = (SELECT max(i) FROM n)")]
    public async Task Transaction_continues_on_the_leader_with_its_savepoints_and_random_values(string sql)
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        cluster.Machines[1].Process!.Runtime.SliceTimeMax = TimeSpan.FromMilliseconds(2);
        cluster.Network.Duplicate(letter => letter.Message is TransactionRequest or TransactionReply or ForwardedWrite);
        using var transaction = await BeginAsync(cluster[1], _immediate, "SELECT random(), unixepoch('subsec')");
        transaction.Via = new(0);
        var key = await ReadAsync(transaction, "INSERT INTO w VALUES ('kept', random()) RETURNING k");
        transaction.Via = null;
        (await FailAsync(transaction, "INSERT INTO w SELECT * FROM w")).Code.Should().Be(FailureCode.Constraint);
        await RunAsync(transaction, "SAVEPOINT s");
        await RunAsync(transaction, Insert);

        await RunAsync(transaction, sql);

        SentStatements(cluster).Should().Equal(sql);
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
            cluster[node].Transactions.Limits.Memory.Taken.Should().Match(bytes => (bytes > 0) == (node == 0 || i < 3));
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
        for (var count = 0; count < 100 && !write.IsCompleted; count++)
        {
            await holder.RunAsync(ScenarioCluster.Sql("UPDATE t SET n = 8"), _limit, default);
            await Task.Delay(TimeSpan.FromMilliseconds(20), cluster.Time);
        }

        write.IsCompletedSuccessfully.Should().BeTrue("two seconds have passed");
    }

    [ScenarioTheory]
    [InlineData("SELECT 1", false)]
    [InlineData("UPDATE t SET n = 8", false)]
    [InlineData("UPDATE t SET n = 8", true)]
    public async Task Node_whose_file_differs_cannot_commit_and_is_repaired(string sql, bool returnsEarly)
    {
        await using var cluster = await TenantCluster.StartAsync(ScenarioCluster.Options);
        await cluster.StopAsync(1);
        cluster.Tamper(1, "UPDATE t SET n = 7", "a");
        await cluster.StartAsync(1);
        await cluster.SettleAsync();
        using var misled = await BeginAsync(cluster[1], _immediate with { Database = "a" });
        (await ReadAsync(misled, "SELECT n FROM t")).Should().Be(7);
        await RunAsync(misled, sql);

        var failure = returnsEarly ? await FailAsync(misled, "PRAGMA user_version") : Failed(await misled.CommitAsync(_limit, default));

        failure.Should().Be(TransactionJournal.Differs);
        using (var again = await BeginAsync(cluster[1], _immediate with { Database = "a" }))
        {
            (await ReadAsync(again, "SELECT n FROM t")).Should().Be(0);
        }

        await cluster.UntilAsync(() => cluster.QuarantineFiles(1).Length > 0, "the file is set aside");
        await TenantCluster.RequireHealedAsync(cluster, "a", 0);
    }

    [ScenarioTheory]
    [Trait("Suite", "extended")]
    [InlineData("write", "--transaction-idle")]
    [InlineData("snapshot", "--transaction-idle")]
    [InlineData("restore", "dropped or replaced")]
    [InlineData("recreate", "dropped or replaced")]
    public async Task Client_sees_no_second_state_even_if_the_notice_is_lost(string change, string reason)
    {
        await using var cluster = await TenantCluster.StartAsync();
        using var transaction = await BeginAsync(cluster[2], _immediate with { Database = "a" }, "UPDATE t SET n = 1000");
        if (change == "snapshot")
        {
            cluster.Network.CutOff(2);
        }

        cluster.Network.Drop(IsNotice);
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

        (await FailAsync(transaction, "SELECT n FROM t")).Detail.Should().Contain(reason);
        await TenantCluster.RequireHealedAsync(cluster, "a", change is "write" or "snapshot" ? 50 : 0);
    }

    [ScenarioTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Commit_after_a_lost_lock_fails_with_the_reason(bool isNoticeLost)
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        cluster.Network.Drop(letter => isNoticeLost && IsNotice(letter));
        using var transaction = await BeginAsync(cluster[1], _immediate, Insert);

        Done(await cluster.InsertAsync(1, "waited"));

        transaction.IsOver.Should().Be(!isNoticeLost);
        Failed(await transaction.CommitAsync(_limit, default)).Detail.Should().Contain("--transaction-idle");
        (await cluster.TokensAsync(1, isStrong: true)).Should().Equal("waited");
    }

    [Scenario]
    public async Task Lost_notice_is_repeated_while_the_client_goes_on()
    {
        await using var cluster = await ScenarioCluster.StartAsync();
        using var transaction = await BeginAsync(cluster[1], _immediate, Insert);
        var notices = cluster.Network.Drop(IsNotice);
        using var next = await BeginAsync(cluster[2], _immediate);
        notices.Remove();
        (notices.Count > 0, transaction.IsOver).Should().Be((true, false));

        // The repeated notice may arrive before or after the statement has ended.
        _ = await transaction.RunAsync(ScenarioCluster.Sql(Insert), _limit, default);
        await Task.Delay(TimeSpan.FromMilliseconds(100), cluster.Time);

        transaction.Loss!.Detail.Should().Contain("--transaction-idle");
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
        SentStatements(cluster).Should().BeEmpty();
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
        SentStatements(cluster).Should().BeEmpty();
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

    private static bool IsNotice(Letter letter) => letter.Message is TransactionReply { Number: TransactionReply.Unrequested };

    /// <summary>The statements that nodes have asked the leader to answer.</summary>
    private static IEnumerable<string> SentStatements(ScenarioCluster cluster) =>
        cluster
            .Network.Sent.Select(letter => letter.Message)
            .OfType<TransactionRequest>()
            .DistinctBy(request => request.GetTransferKey())
            .Select(request => request.Statement?.Sql)
            .OfType<string>();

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
