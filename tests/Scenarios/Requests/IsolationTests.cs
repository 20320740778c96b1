using DistDb.Data.Core;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Database.Writes;
using DistDb.Node.Requests.Reads;
using DistDb.Node.Requests.Transactions;
using DistDb.Tests.Support;

namespace DistDb.Tests.Scenarios.Requests;

/// <summary>
/// Concurrent transactions are serializable. The anomalies are those of Adya's thesis, in the order of Kleppmann's Hermitage. The table
/// <c>t</c> begins with the rows (1, 10) and (2, 20). Each test runs with deferred and with concurrent transactions, through followers.
/// </summary>
public sealed class IsolationTests : IScenarioSetting
{
    private const string All = "SELECT group_concat(value) FROM t";

    private static readonly TimeSpan _limit = TimeSpan.FromSeconds(60);

    private ScenarioCluster _cluster = null!;
    private int _begunCount;

    public static TheoryData<string> Modes { get; } = [nameof(TransactionMode.Deferred), nameof(TransactionMode.Concurrent)];

    async Task<ScenarioCluster> IScenarioSetting.StartAsync()
    {
        var options = ScenarioCluster.Options;
        _cluster = await ScenarioCluster.StartAsync(_ =>
            options with
            {
                Transactions = options.Transactions with { Idle = _limit, Timeout = 10 * _limit },
            }
        );
        await WriteAsync("CREATE TABLE t(id INTEGER PRIMARY KEY, value INTEGER)", "INSERT INTO t VALUES (1, 10), (2, 20)");
        return _cluster;
    }

    [ScenarioTheory, MemberData(nameof(Modes))]
    public async Task G0_writes_of_two_transactions_do_not_interleave(string mode)
    {
        var (t1, t2) = (Begin(mode), Begin(mode));
        await RunAsync(t1, "UPDATE t SET value = 11 WHERE id = 1");
        await RunAsync(t2, "UPDATE t SET value = 12 WHERE id = 1");
        await RunAsync(t2, "UPDATE t SET value = 22 WHERE id = 2");
        await RunAsync(t1, "UPDATE t SET value = 21 WHERE id = 2");

        await CommitAsync(t1);
        (await ReadAsync(All)).Should().Be("11,21");
        await CommitAsync(t2);
        (await ReadAsync(All)).Should().Be("12,22");
    }

    [ScenarioTheory, MemberData(nameof(Modes))]
    public async Task G1a_and_G1b_aborted_and_intermediate_values_are_not_read(string mode)
    {
        var (t1, t2) = (Begin(mode), Begin(mode));
        await RunAsync(t1, "UPDATE t SET value = 101 WHERE id = 1");
        (await RunAsync(t2, All)).Should().Be("10,20");

        t1.Dispose();

        (await RunAsync(t2, All)).Should().Be("10,20");
        await CommitAsync(t2);
    }

    [ScenarioTheory, MemberData(nameof(Modes))]
    public async Task G1c_information_does_not_flow_in_a_circle(string mode)
    {
        var (t1, t2) = (Begin(mode), Begin(mode));
        await RunAsync(t1, "UPDATE t SET value = 11 WHERE id = 1");
        await RunAsync(t2, "UPDATE t SET value = 22 WHERE id = 2");
        (await RunAsync(t1, "SELECT value FROM t WHERE id = 2")).Should().Be("20");
        (await RunAsync(t2, "SELECT value FROM t WHERE id = 1")).Should().Be("10");

        await CommitAsync(t1);

        await ConflictAsync(t2, "SELECT value FROM t WHERE id = 1");
    }

    [ScenarioTheory, MemberData(nameof(Modes))]
    public async Task P4_an_update_is_not_lost(string mode)
    {
        var (t1, t2) = (Begin(mode), Begin(mode));
        foreach (var transaction in new[] { t1, t2 })
        {
            (await RunAsync(transaction, "SELECT value FROM t WHERE id = 1")).Should().Be("10");
            await RunAsync(transaction, "UPDATE t SET value = 11 WHERE id = 1");
        }

        await CommitAsync(t1);

        await ConflictAsync(t2, "SELECT value FROM t WHERE id = 1");
    }

    [ScenarioTheory, MemberData(nameof(Modes))]
    public async Task G_single_no_statement_sees_another_state_than_the_earlier_ones(string mode)
    {
        var t1 = Begin(mode);
        (await RunAsync(t1, "SELECT value FROM t WHERE id = 1")).Should().Be("10");
        await WriteAsync("UPDATE t SET value = 12 WHERE id = 1", "UPDATE t SET value = 18 WHERE id = 2");

        var outcome = await StepAsync(t1, "UPDATE t SET value = value WHERE id = 2 RETURNING value");

        outcome.IsOver.Should().BeTrue();
        outcome.Failure!.Code.Should().Be(FailureCode.Busy);
    }

    [ScenarioTheory, MemberData(nameof(Modes))]
    public async Task G2_item_there_is_no_write_skew(string mode)
    {
        var (t1, t2) = (Begin(mode), Begin(mode));
        await RunAsync(t1, All);
        await RunAsync(t2, All);
        await RunAsync(t1, "UPDATE t SET value = 11 WHERE id = 1");
        await RunAsync(t2, "UPDATE t SET value = 21 WHERE id = 2");

        await CommitAsync(t1);

        await ConflictAsync(t2, All);
        (await ReadAsync(All)).Should().Be("11,20");
    }

    [ScenarioTheory, MemberData(nameof(Modes))]
    public async Task G2_there_are_no_phantoms(string mode)
    {
        const string Count = "SELECT count(*) FROM t WHERE value % 3 = 0";
        var (t1, t2) = (Begin(mode), Begin(mode));
        await RunAsync(t1, Count);
        await RunAsync(t2, Count);
        await RunAsync(t1, "INSERT INTO t VALUES (3, 30)");
        await RunAsync(t2, "INSERT INTO t VALUES (4, 42)");

        await CommitAsync(t1);

        await ConflictAsync(t2, Count);
    }

    [ScenarioTheory, MemberData(nameof(Modes))]
    public async Task Writes_that_change_no_result_do_not_conflict(string mode)
    {
        var (t1, t2) = (Begin(mode), Begin(mode));
        foreach (var transaction in new[] { t1, t2 })
        {
            await RunAsync(transaction, "SELECT value FROM t WHERE id = 2");
            await RunAsync(transaction, "UPDATE t SET value = value + 1 WHERE id = 1");
        }

        await WriteAsync("UPDATE t SET value = value + 100 WHERE id = 1");
        await CommitAsync(t2);
        await CommitAsync(t1);

        (await ReadAsync(All)).Should().Be("112,20");
    }

    [ScenarioTheory]
    [InlineData("INSERT INTO child VALUES (1, 1)", "DELETE FROM t WHERE id = 1")]
    [InlineData("DELETE FROM t WHERE id = 1", "INSERT INTO child VALUES (1, 1)")]
    [InlineData("INSERT INTO child VALUES (7, 1)", "INSERT INTO child VALUES (7, 2)")]
    [InlineData("INSERT OR ROLLBACK INTO child VALUES (7, 1)", "INSERT INTO child VALUES (7, 2)")]
    [InlineData("INSERT INTO child VALUES (7, 1)", "DROP TABLE child")]
    [InlineData("UPDATE t SET value = 1 RETURNING *", "ALTER TABLE t ADD more")]
    [InlineData("CREATE TABLE made(a)", "CREATE TABLE made(b)")]
    [InlineData("DELETE FROM t WHERE value > 15", "UPDATE t SET value = 16")]
    public async Task Keys_and_the_schema_are_checked_at_the_commit(string own, string other)
    {
        await WriteAsync("CREATE TABLE child(name UNIQUE, parent REFERENCES t)");
        var transaction = Begin(nameof(TransactionMode.Concurrent), node: 0);
        await RunAsync(transaction, own);

        await WriteAsync(other);

        await ConflictAsync(transaction, own);
    }

    [Scenario]
    public async Task An_error_is_a_result_too()
    {
        var transaction = Begin(nameof(TransactionMode.Concurrent));
        (await StepAsync(transaction, "INSERT INTO t VALUES (1, 0)")).Failure!.Code.Should().Be(FailureCode.Constraint);
        await RunAsync(transaction, "INSERT INTO t VALUES (3, 30)");

        await WriteAsync("DELETE FROM t WHERE id = 1");

        await ConflictAsync(transaction, "INSERT INTO t VALUES (1, 0)");
    }

    [Scenario]
    public async Task Another_error_is_another_result()
    {
        const string Fail = "SELECT iif(value = 10, json('{'), abs(value - value - 9223372036854775807 - 1)) FROM t WHERE id = 1";
        var transaction = Begin(nameof(TransactionMode.Concurrent));
        (await StepAsync(transaction, Fail)).Failure!.Detail.Should().Be("malformed JSON");
        await RunAsync(transaction, "INSERT INTO t VALUES (3, 30)");

        await WriteAsync("UPDATE t SET value = 11");

        await ConflictAsync(transaction, Fail);
    }

    [ScenarioTheory]
    [InlineData("SELECT sqlite_version()")]
    [InlineData("SELECT name FROM pragma_table_info('t')")]
    public async Task A_description_of_the_database_is_repeated_like_any_read(string read)
    {
        var transaction = Begin(nameof(TransactionMode.Deferred));
        await RunAsync(transaction, read);
        await WriteAsync("UPDATE t SET value = 11");

        (await StepAsync(transaction, "INSERT INTO t VALUES (3, 30)")).Failure.Should().BeNull();
    }

    [ScenarioTheory]
    [InlineData("EXPLAIN SELECT 1", "only available outside of writes")]
    [InlineData("SELECT zeroblob(22100000) FROM (VALUES (1), (2), (3))", "too large")]
    public async Task A_read_that_the_leader_cannot_repeat_is_named_as_such(string read, string cause)
    {
        var transaction = Begin(nameof(TransactionMode.Deferred));
        (await StepAsync(transaction, read)).Failure.Should().BeNull();
        await WriteAsync("UPDATE t SET value = 11");

        var failure = (await StepAsync(transaction, "INSERT INTO t VALUES (3, 30)")).Failure!;

        failure.Code.Should().Be(FailureCode.Busy);
        failure.Detail.Should().Contain(read).And.Contain(cause);
    }

    [Scenario]
    public async Task A_repeated_statement_that_reaches_the_time_limit_is_named()
    {
        const string Count =
            "WITH n(i) AS (SELECT value FROM t WHERE id = 1 UNION ALL SELECT i - 1 FROM n WHERE i > 0) SELECT min(i) FROM n";
        var transaction = Begin(nameof(TransactionMode.Deferred));
        await RunAsync(transaction, Count);
        await WriteAsync("UPDATE t SET value = 1000000000");

        var outcome = await transaction.RunAsync(ScenarioCluster.Sql("DELETE FROM t"), TimeSpan.FromSeconds(2), default);

        outcome.IsOver.Should().BeTrue();
        outcome.Failure!.Code.Should().Be(FailureCode.Timeout);
        outcome.Failure.Detail.Should().Contain(Count);
    }

    [Scenario]
    public async Task A_commit_that_times_out_says_that_the_transaction_has_ended()
    {
        var concurrent = Begin(nameof(TransactionMode.Concurrent));
        using var immediate = Begin(nameof(TransactionMode.Immediate));
        await RunAsync(concurrent, "DELETE FROM t");
        await RunAsync(immediate, All);

        var result = await concurrent.CommitAsync(TimeSpan.FromSeconds(2), default);

        result.Should().BeOfType<WriteResult.NotDone>().Which.Failure.Detail.Should().EndWith("run it again from the beginning.");
        concurrent.IsOver.Should().BeTrue();
    }

    [Scenario]
    public async Task A_generated_id_conflicts_if_the_client_has_learned_it()
    {
        var transaction = Begin(nameof(TransactionMode.Concurrent));
        (await StepAsync(transaction, "INSERT INTO t(value) VALUES (30)", SessionCounters.Initial)).Result!.LastInsertId.Should().Be(3);

        await WriteAsync("INSERT INTO t(value) VALUES (40)");

        await ConflictAsync(transaction, "INSERT INTO t(value) VALUES (30)");
    }

    [Scenario]
    public async Task Concurrent_inserts_with_keys_of_their_own_do_not_conflict_over_their_rowids()
    {
        await WriteAsync("CREATE TABLE tags(name TEXT PRIMARY KEY, n)");
        var (first, second) = (Begin(nameof(TransactionMode.Concurrent)), Begin(nameof(TransactionMode.Concurrent)));
        var inserted = await StepAsync(first, "INSERT INTO tags VALUES ('a', 0)", SessionCounters.Initial);
        var updated = await StepAsync(first, "UPDATE tags SET n = rowid WHERE rowid = last_insert_rowid()", inserted.Result!.Counters);
        await StepAsync(second, "INSERT INTO tags VALUES ('b', 0)", SessionCounters.Initial);

        await CommitAsync(second);
        await CommitAsync(first);

        (inserted.Result.LastInsertId, updated.Result!.LastInsertId).Should().Be((0, 0), "the rowid 1 would have been wrong");
        (await ReadAsync("SELECT group_concat(name || n) FROM tags")).Should().Be("b0,a2");
    }

    [ScenarioTheory]
    [MemberData(nameof(Modes))]
    public async Task A_transaction_stores_no_earlier_time_than_the_commit_before_it(string mode)
    {
        var transaction = Begin(mode);
        await RunAsync(transaction, "UPDATE t SET value = unixepoch() WHERE id = 1");
        await _cluster.Loop.DelayAsync(TimeSpan.FromSeconds(3));
        await WriteAsync("UPDATE t SET value = unixepoch() WHERE id = 2");

        await CommitAsync(transaction);

        (await ReadAsync("SELECT a.value >= b.value FROM t a, t b WHERE a.id = 1 AND b.id = 2")).Should().Be("1");
        await _cluster.CheckAsync();
    }

    [ScenarioTheory]
    [InlineData("Immediate", "SELECT count(*) FROM t WHERE id = 3", true)]
    [InlineData("Immediate", "SELECT count(*) FROM t WHERE id = 3", false)]
    [InlineData("Immediate", "INSERT INTO t VALUES (3, 0)", false)]
    [InlineData("Concurrent", "INSERT OR ROLLBACK INTO t VALUES (3, 0)", false)]
    public async Task No_statement_tells_of_an_entry_before_it_is_committed(string mode, string sql, bool isCommitted)
    {
        var (delay, last) = (_cluster.Network.Hold(letter => letter.From == 0), _cluster[0].Monitor.View.LastLogIndex);
        _ = _cluster[0].WriteAsync("main", [ScenarioCluster.Sql("INSERT INTO t VALUES (3, 30)")], false, null, default);
        await _cluster.UntilAsync(() => _cluster[0].Monitor.View.LastLogIndex > last, "the insert is in flight");

        var step = StepAsync(Begin(mode, node: 0), sql);
        await _cluster.Loop.DelayAsync(TimeSpan.FromMilliseconds(200));

        step.IsCompleted.Should().BeFalse();
        if (isCommitted)
        {
            delay.Dispose();
            (await step).Result!.Rows!.Rows[0][0].Integer.Should().Be(1);
        }
        else
        {
            await _cluster.ElectAsync(1);
            (await step).Failure!.Code.Should().BeOneOf(FailureCode.NoQuorum, FailureCode.TransactionLost, FailureCode.Timeout);
        }
    }

    [Scenario]
    public async Task A_write_after_reads_is_not_judged_by_the_schema_of_their_snapshot()
    {
        var transaction = Begin(nameof(TransactionMode.Deferred));
        await RunAsync(transaction, All);
        await WriteAsync("CREATE TABLE later(a)");

        await RunAsync(transaction, "WITH one AS (SELECT 1) INSERT INTO later SELECT * FROM one");

        await CommitAsync(transaction);
    }

    [Scenario]
    public async Task A_second_transaction_with_the_same_statements_and_id_is_rejected()
    {
        var (first, second) = (Begin(nameof(TransactionMode.Immediate)), Begin(nameof(TransactionMode.Immediate)));
        await RunAsync(first, "UPDATE t SET value = value + 1");
        (await first.CommitAsync("same", _limit, default)).Should().BeOfType<WriteResult.Done>();
        await RunAsync(second, "UPDATE t SET value = value + 1");

        var result = await second.CommitAsync("same", _limit, default);

        result.Should().BeOfType<WriteResult.NotDone>().Which.Failure.Code.Should().Be(FailureCode.IdReused);
        (await ReadAsync(All)).Should().Be("11,21");
    }

    [Scenario]
    public async Task A_hidden_id_may_change_and_later_statements_get_the_final_one()
    {
        var transaction = Begin(nameof(TransactionMode.Concurrent), hidesIds: true);
        var first = await StepAsync(transaction, "INSERT INTO t(value) VALUES (30)", SessionCounters.Initial);
        await WriteAsync("INSERT INTO t(value) VALUES (40)");
        await StepAsync(transaction, "INSERT INTO t(value) VALUES (last_insert_rowid())", first.Result!.Counters);
        await WriteAsync("INSERT INTO t(value) VALUES (50)");

        var committed = await CommitAsync(transaction);

        (await ReadAsync(All)).Should().Be("10,20,40,50,30,5");
        StatementResult.CountersAfter(committed.Results)!.LastInsertRowid.Should().Be(6);
    }

    // SQLite 3.53.4 keeps the rowid of a row that a failed statement has inserted and rolled back.
    [ScenarioTheory]
    [InlineData(false, 5)]
    [InlineData(true, 6)]
    public async Task The_final_rowid_is_that_of_an_insert_that_has_failed_halfway(bool isRepeated, long rowid)
    {
        const string Failing = "INSERT INTO t VALUES (NULL, 31), (NULL, 32), (1, 33)";
        var transaction = Begin(nameof(TransactionMode.Concurrent), hidesIds: true);
        var first = await StepAsync(transaction, "INSERT INTO t(value) VALUES (30)", SessionCounters.Initial);
        (await StepAsync(transaction, Failing, first.Result!.Counters)).Failure!.Counters.Should().Be(new SessionCounters(5, 0));
        if (isRepeated)
        {
            await WriteAsync("INSERT INTO t(value) VALUES (40)");
        }

        var committed = await CommitAsync(transaction);

        StatementResult.CountersAfter(committed.Results).Should().Be(new SessionCounters(rowid, 0));
    }

    [ScenarioTheory]
    [InlineData(nameof(TransactionMode.Immediate), "PRAGMA defer_foreign_keys = ON")]
    [InlineData(nameof(TransactionMode.Deferred), "PRAGMA defer_foreign_keys = ON|SELECT 1")]
    [InlineData(nameof(TransactionMode.Concurrent), "PRAGMA foreign_keys = OFF|PRAGMA legacy_alter_table = ON|PRAGMA foreign_keys = ON")]
    public async Task A_commit_may_follow_a_setting_that_no_write_has_used(string mode, string statements)
    {
        var transaction = Begin(mode);
        foreach (var sql in statements.Split('|').Prepend("UPDATE t SET value = value + 1"))
        {
            await RunAsync(transaction, sql);
        }

        await CommitAsync(transaction);

        (await ReadAsync(All)).Should().Be("11,21");
    }

    [Scenario]
    public async Task A_transaction_with_many_reads_takes_the_write_lock_at_its_first_write()
    {
        var transaction = Begin(nameof(TransactionMode.Deferred));
        for (var i = 0; i < 110; i++)
        {
            await RunAsync(transaction, All);
        }

        await RunAsync(transaction, "UPDATE t SET value = value + 1");
        var write = WriteAsync("UPDATE t SET value = -value");
        await _cluster.UntilAsync(() => _cluster[0].Monitor.View.Queue.LeaderWrites == 1, "the write waits");
        await CommitAsync(transaction);
        await write;

        (await ReadAsync(All)).Should().Be("-11,-21");
    }

    [Scenario]
    public async Task A_transaction_with_many_statements_takes_the_write_lock()
    {
        var transaction = Begin(nameof(TransactionMode.Concurrent));
        for (var i = 0; i < 110; i++)
        {
            await RunAsync(transaction, "UPDATE t SET value = value + 1 WHERE id = 1 RETURNING value");
        }

        var write = WriteAsync("UPDATE t SET value = -value");
        await _cluster.UntilAsync(() => _cluster[0].Monitor.View.Queue.LeaderWrites == 1, "the write waits");
        await CommitAsync(transaction);
        await write;

        (await ReadAsync(All)).Should().Be("-120,-20");
    }

    [Scenario]
    public async Task Statements_run_beside_an_immediate_transaction_and_their_commit_waits_for_it()
    {
        var (immediate, concurrent) = (Begin(nameof(TransactionMode.Immediate)), Begin(nameof(TransactionMode.Concurrent)));
        await RunAsync(immediate, "UPDATE t SET value = 11 WHERE id = 1");
        await RunAsync(concurrent, "UPDATE t SET value = value * 2");
        var commit = CommitAsync(concurrent);

        (await RunAsync(immediate, All)).Should().Be("11,20");
        await CommitAsync(immediate);
        await commit;

        (await ReadAsync(All)).Should().Be("22,40");
    }

    [ScenarioTheory]
    [Trait("Suite", "extended")]
    [InlineData("CREATE TABLE notes(text)")]
    [InlineData("CREATE VIRTUAL TABLE notes USING fts5(text)")]
    public async Task Many_clients_increment_a_counter_while_others_roll_back(string create)
    {
        const int ClientCount = 8;
        const int IncrementCount = 15;
        await WriteAsync(create);

        await Task.WhenAll(Enumerable.Range(0, ClientCount).Select(IncrementAsync));

        (await ReadAsync("SELECT (value - 10) || ' ' || (SELECT count(DISTINCT text) FROM notes) FROM t WHERE id = 1"))
            .Should()
            .Be($"{ClientCount * IncrementCount} {ClientCount * IncrementCount}");

        async Task IncrementAsync(int client)
        {
            var mode = (client % 4) switch
            {
                0 => TransactionMode.Immediate,
                1 => TransactionMode.Deferred,
                _ => TransactionMode.Concurrent,
            };
            for (var done = 0; done < IncrementCount; )
            {
                using (var doomed = Begin(nameof(TransactionMode.Concurrent)))
                {
                    (await StepAsync(doomed, "INSERT OR ROLLBACK INTO t VALUES (2, 0)")).IsOver.Should().BeTrue();
                }

                using var transaction = Begin(mode.ToString(), hidesIds: true);
                var read = await RunAsync(transaction, "SELECT value + 1 FROM t WHERE id = 1");
                var failure = (await StepAsync(transaction, $"UPDATE t SET value = {read} WHERE id = 1")).Failure
                    ?? (await StepAsync(transaction, $"INSERT INTO notes VALUES ('n{read}')")).Failure
                    ?? (await transaction.CommitAsync(_limit, default) as WriteResult.NotDone)?.Failure;
                (failure is null || (failure.Code == FailureCode.Busy && mode != TransactionMode.Immediate))
                    .Should()
                    .BeTrue(failure?.Detail);
                done += failure is null ? 1 : 0;
            }
        }
    }

    private static Task<StepOutcome> StepAsync(Transaction transaction, string sql, SessionCounters? counters = null) =>
        transaction.RunAsync(ScenarioCluster.Sql(sql) with { Counters = counters }, _limit, default);

    /// <summary>Executes a statement, and returns its first value, if it has one.</summary>
    private static async Task<string?> RunAsync(Transaction transaction, string sql)
    {
        var outcome = await StepAsync(transaction, sql);
        outcome.Failure.Should().BeNull();
        return outcome.Result!.Rows is { Rows: [var row, ..] } ? Text(row[0]) : null;
    }

    private static string Text(SqlValue value) => value.Kind == SqlValueKind.Text ? value.Text : value.ToString();

    private static async Task<WriteResult.Done> CommitAsync(Transaction transaction) =>
        (await transaction.CommitAsync(_limit, default)).Should().BeOfType<WriteResult.Done>().Which;

    private static async Task ConflictAsync(Transaction transaction, string statement)
    {
        var failure = (await transaction.CommitAsync(_limit, default)).Should().BeOfType<WriteResult.NotDone>().Which.Failure;
        failure.Code.Should().Be(FailureCode.Busy);
        failure.Detail.Should().Contain($"\"{statement}\"");
        transaction.IsOver.Should().BeTrue();
    }

    /// <summary>Creates a transaction, which begins with its first statement.</summary>
    private Transaction Begin(string mode, int? node = null, bool hidesIds = false) =>
        _cluster[node ?? 1 + (Interlocked.Increment(ref _begunCount) % 2)]
            .Transactions.Open(
                new()
                {
                    Mode = Enum.Parse<TransactionMode>(mode),
                    Client = "127.0.0.1",
                    HidesIds = hidesIds,
                },
                out _
            )!;

    private async Task WriteAsync(params string[] statements)
    {
        var result = await _cluster[0].WriteAsync("main", [.. statements.Select(sql => ScenarioCluster.Sql(sql))], true, null, default);
        result.Should().BeOfType<WriteResult.Done>();
        await _cluster.SettleAsync();
    }

    private async Task<string> ReadAsync(string sql) =>
        Text(
            (await _cluster[0].QueryAsync("main", ScenarioCluster.Sql(sql), true, default, default))
                .Should()
                .BeOfType<QueryResult.Done>()
                .Which.Rows.Rows[0][0]
        );
}
