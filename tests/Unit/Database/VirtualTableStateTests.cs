using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Node.Database.Writes;
using DistDb.Tests.Support;
using DistDb.Tests.Support.Sql;

namespace DistDb.Tests.Unit.Database;

/// <summary>
/// Virtual tables keep settings and counters in the connection, some even through a rollback (findings/sqlite-fts5-state-in-connection.sh,
/// SQLite 3.53). Their content must still depend only on the log.
/// </summary>
public sealed class VirtualTableStateTests : IDisposable
{
    private const string Failing = "INSERT INTO missing VALUES (1)";

    private static readonly string[] _schema =
    [
        "CREATE TABLE t(a)",
        "CREATE VIRTUAL TABLE f3 USING fts3(a)",
        "CREATE VIRTUAL TABLE f4 USING fts4(a)",
        "CREATE VIRTUAL TABLE f5 USING fts5(a)",
        "CREATE VIRTUAL TABLE e5 USING fts5(a, content='t')",
        "CREATE VIRTUAL TABLE c5 USING fts5(a, content='', contentless_delete=1)",
        "CREATE VIRTUAL TABLE r USING rtree(id, low, high)",
    ];

    private readonly TestDatabase _leader = new();
    private readonly TestDatabase _steady = new();
    private readonly TestDatabase _restarted = new();

    public VirtualTableStateTests() => Append([.. _schema.Select(sql => Write(sql))]);

    public void Dispose()
    {
        _leader.Dispose();
        _steady.Dispose();
        _restarted.Dispose();
    }

    [Theory]
    [InlineData("fts5(name, content=v, content_rowid=id)")]
    [InlineData("fts4(name, content=v)")]
    public void A_read_that_is_not_logged_leaves_no_statement_with_its_permissions(string module)
    {
        using var database = new TestDatabase();
        database.Do(
            "CREATE TABLE t(a)",
            "CREATE VIEW v AS SELECT cid + 1 AS id, cid + 1 AS rowid, name FROM pragma_table_info('t')",
            $"CREATE VIRTUAL TABLE f USING {module}"
        );
        var read = TestDatabase.Sql("SELECT f.name FROM f, pragma_table_info('t') WHERE f.rowid = 1");
        var transaction = new TransactionJournal(new(Guid.NewGuid()));
        database.Writer.Steps.Step(transaction, read, new(MayChangeSchema: false), Timeout.InfiniteTimeSpan).Failure.Should().BeNull();

        database.Fail("INSERT INTO t SELECT name FROM f WHERE rowid = 1");
    }

    [Theory]
    [InlineData("f5", "rebuild")]
    [InlineData("e5", "delete-all")]
    [InlineData("c5", "delete-all")]
    public void Emptying_an_index_has_the_same_effect_after_a_restart(string table, string command)
    {
        Append(Write($"INSERT INTO {table}({table}, rank) VALUES ('rank', 'bm25(2.0)')"));
        Append(Write($"INSERT INTO {table}({table}) VALUES ('{command}')"));
        AssertEqual();
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Rows_without_tokens_are_not_counted_in_the_next_entry(bool abandonsTransaction)
    {
        Append(Write("INSERT INTO c5 VALUES (''), (NULL), ('?')"));
        if (abandonsTransaction)
        {
            Abandon("INSERT INTO f5 VALUES ('tea')");
        }

        Append(Write("INSERT INTO c5 VALUES ('')"), Write("INSERT INTO c5 VALUES ('milk')"));
        AssertEqual();
    }

    // FTS3 creates its table of statistics during the merge. The rollback that discards pending rows then closes all virtual tables.
    [Fact]
    public void Rebuild_keeps_the_counter_of_settings_after_pending_rows_were_discarded()
    {
        Append(Write("INSERT INTO f5(f5, rank) VALUES ('rank', 'bm25(2.0)')"));
        Append(Write("INSERT INTO c5 VALUES ('tea')"), Write("INSERT INTO f3(f3) VALUES ('merge=2,2')"));
        Append(Write("INSERT INTO f5(f5) VALUES ('rebuild')"));
        AssertEqual();
    }

    [Fact]
    public void Setting_of_a_failed_write_is_not_used()
    {
        Append(Write("INSERT INTO f5 VALUES ('milk')"));
        Append(Write("INSERT INTO f5(f5, rank) VALUES ('secure-delete', 1)", Failing), Write("DELETE FROM f5"));
        AssertEqual();
    }

    [Fact]
    public void Setting_of_an_abandoned_transaction_is_not_used()
    {
        Append(Write("INSERT INTO f5 VALUES ('milk')"));
        Abandon("INSERT INTO f5(f5, rank) VALUES ('secure-delete', 1)");
        Append(Write("DELETE FROM f5"));
        AssertEqual();
    }

    [Fact]
    public void Setting_that_a_client_has_rolled_back_is_not_used()
    {
        Append(Write("INSERT INTO f5 VALUES ('milk')"));
        Append(Interactive("SAVEPOINT s", "INSERT INTO f5(f5, rank) VALUES ('secure-delete', 1)", "ROLLBACK TO s"));
        Append(Write("DELETE FROM f5"));
        AssertEqual();
    }

    [Fact]
    public void Setting_through_a_foreign_key_and_a_trigger_is_not_used()
    {
        const string Delete = "DELETE FROM parent WHERE id = 1";
        Append(
            Write(
                "CREATE TABLE parent(id INTEGER PRIMARY KEY)",
                "CREATE TABLE child(id REFERENCES parent ON DELETE CASCADE)",
                "CREATE TRIGGER g AFTER DELETE ON child BEGIN INSERT INTO F5(f5, rank) VALUES ('secure-delete', 1); END"
            )
        );
        Append(Write("PRAGMA foreign_keys = OFF", Delete));
        Append(Write("INSERT INTO parent VALUES (1)", "INSERT INTO child VALUES (1)", "INSERT INTO f5 VALUES ('milk')"));
        Append(Write(Delete, Failing), Write("DELETE FROM f5"));
        AssertEqual();
    }

    [Fact]
    public void Setting_of_a_failed_statement_is_not_used_by_its_transaction()
    {
        Append(Write("INSERT INTO f5 VALUES ('milk'), ('tea'), ('rice')"));
        var step = Begin();
        const string Rank = "SELECT rank FROM f5('milk')";
        var before = step(Rank).Result!.Rows!.Rows[0][0];
        step("INSERT INTO f5(f5, rank) VALUES ('rank', 'bm25(9.0)'), ('unknown', 1)").Failure.Should().NotBeNull();
        step(Rank).Result!.Rows!.Rows[0][0].Should().Be(before);
    }

    [Theory]
    [InlineData("f3")]
    [InlineData("f4")]
    public void Transaction_can_be_repeated_after_a_failed_statement(string table)
    {
        var step = Begin();
        step($"INSERT INTO {table} VALUES ('milk')").Result!.LastInsertId.Should().Be(1);
        step("INSERT INTO t VALUES (abs(-9223372036854775807 - 1))").Failure.Should().NotBeNull();
        _leader.Writer.Suspend();
        step("DELETE FROM t").Result!.LastInsertId.Should().Be(1);
    }

    [Theory]
    [InlineData("f3")]
    [InlineData("f4")]
    public void Automatic_merges_stay_off_because_they_would_run_in_the_commit(string table)
    {
        _leader.Do($"INSERT INTO {table}({table}) VALUES ('automerge=2')");
        _leader.Value($"SELECT value FROM {table}_stat WHERE id = 2").Integer.Should().Be(0);
    }

    [Fact]
    public void Automatic_merges_stay_off_if_their_row_is_deleted_by_the_same_statement()
    {
        _leader.Do("INSERT INTO f4(f4) VALUES ('automerge=2'), ('rebuild')");
        _leader.Value("SELECT value FROM f4_stat WHERE id = 2").Integer.Should().Be(0);
    }

    [Fact]
    [Trait("Suite", "extended")]
    public void Full_text_index_with_too_many_segments_fails_only_the_statement()
    {
        _leader.Do("INSERT INTO f5(f5, rank) VALUES ('automerge', 0), ('crisismerge', 1999)");

        // Each lower rowid begins a segment. The last one is written after the last row.
        const string Insert = "INSERT INTO f5(rowid, a) SELECT -key - 1 - (SELECT count(*) FROM f5), 'w' FROM json_each(?)";
        var rows = SqlValue.From($"[{string.Join(',', new int[1999])}]");
        _leader.Execute(Insert, rows).Should().BeOfType<WriteOutcome.Succeeded>();
        _leader.Fail(Insert, rows).Code.Should().Be(FailureCode.SqlError);
        _leader.Do("INSERT INTO t VALUES (1)");
    }

    [Theory]
    [InlineData("CREATE VIRTUAL TABLE f USING \ufefffts3(a)")]
    [InlineData("CREATE VIRTUAL TABLE f \ufeffUSING fts3(a)")]
    public void Byte_order_mark_is_white_space_as_in_SQLite(string sql) => VirtualTableDefinition.Parse(sql).Module.Should().Be("fts3");

    [Theory]
    [InlineData("TABLE F_STAT(id INTEGER PRIMARY KEY, value BLOB CHECK (id > 0))", "DROP TABLE f")]
    [InlineData("VIEW f_stat(id, value) AS SELECT 2, 0", "DROP VIEW f_stat")]
    public void FTS3_does_not_use_the_table_of_a_client_for_its_statistics(string definition, string undo)
    {
        _leader.Do($"CREATE {definition}", "CREATE VIRTUAL TABLE f USING fts3(a)");
        _leader.Fail("INSERT INTO f VALUES ('milk')").Detail.Should().ContainEquivalentOf("f_stat");
        _leader.Do(undo);
    }

    [Fact]
    public void Failed_write_keeps_an_entry_that_only_reads_virtual_tables()
    {
        LeaderEntry entry = new(_leader.Writer, _leader.NextEntry());
        entry.Execute("INSERT INTO t SELECT a FROM f5").Should().BeOfType<WriteOutcome.Succeeded>();
        entry.Execute(Write("INSERT INTO t VALUES (1)", Failing)).Should().BeOfType<WriteOutcome.Failed>();
        entry.LostCount.Should().Be(0);
    }

    public static TheoryData<int> Seeds => [.. TestSize.Seeds(small: 1, large: 3)];

    [Theory]
    [MemberData(nameof(Seeds))]
    [Trait("Suite", "extended")]
    public void Random_writes_and_rollbacks_leave_equal_replicas(int seed)
    {
        var random = new Random(seed);
        for (var entry = 0; entry < 150; entry++)
        {
            if (random.Next(4) == 0)
            {
                Abandon(NextStatement(random));
            }

            Append([.. Enumerable.Range(0, random.Next(1, 5)).Select(_ => NextWrite(random))]);
        }

        AssertEqual();
    }

    private static string NextStatement(Random random)
    {
        string Pick(params string[] choices) => choices[random.Next(choices.Length)];
        var (old, fts5, any) = (Pick("f3", "f4"), Pick("f5", "e5", "c5"), Pick("f3", "f4", "f5", "c5"));
        var setting = Pick(
            "'rank', 'bm25(2.0)'",
            "'automerge', 2",
            "'pgsz', 64",
            "'pgsz', 4000",
            "'secure-delete', 0",
            "'secure-delete', 1"
        );

        // Some writes fill many pages.
        var numbers = string.Join(',', new int[random.Next(2) == 0 ? 2 : 400]);
        var words = $"SELECT group_concat(hex(randomblob(60)), ' ') FROM json_each('[{numbers}]')";
        return Pick(
            $"INSERT INTO {any}(a) {words}",
            $"INSERT INTO {old}(a) {words}",
            $"INSERT INTO {old}(a) {words}",
            $"DELETE FROM {any} WHERE rowid = {random.Next(20)}",
            $"INSERT INTO {old}({old}) VALUES ('automerge={Pick("0", "2", "2", "4")}')",
            $"INSERT INTO {fts5}({fts5}, rank) VALUES ({setting})",
            $"INSERT INTO {fts5}({fts5}) VALUES ('{Pick("rebuild", "delete-all", "optimize")}')",
            $"INSERT INTO r VALUES (NULL, {random.Next(100)}, {random.Next(100, 200)})",
            $"CREATE TABLE x{random.Next(10)}(a)",
            "INSERT INTO t VALUES (hex(randomblob(4)))"
        );
    }

    private WriteCommand NextWrite(Random random) =>
        random.Next(5) switch
        {
            0 => Write(NextStatement(random), NextStatement(random), Failing),
            1 => Interactive("SAVEPOINT s", NextStatement(random), "ROLLBACK TO s", NextStatement(random)),
            _ => Write(NextStatement(random)),
        };

    private WriteCommand Write(params string[] statements) => _leader.Transaction([.. statements.Select(sql => TestDatabase.Sql(sql))]);

    private WriteCommand Interactive(params string[] statements) => Write(statements) with { Interactive = new(Guid.Empty) };

    private void Abandon(string sql) => Begin()(sql);

    /// <summary>Begins an interactive transaction on the leader.</summary>
    private Func<string, StepOutcome> Begin()
    {
        TransactionJournal transaction = new(new(Guid.Empty));
        return sql => _leader.Writer.Steps.Step(transaction, TestDatabase.Sql(sql), new(MayChangeSchema: true), Timeout.InfiniteTimeSpan);
    }

    /// <summary>Executes writes as one entry on the leader, and those that succeed on the replicas.</summary>
    private void Append(params WriteCommand[] commands)
    {
        LeaderEntry entry = new(_leader.Writer, _leader.NextEntry());
        foreach (var command in commands)
        {
            entry.Execute(command);
        }

        _leader.Writer.Commit();
        _restarted.Restart();
        foreach (var replica in new[] { _steady.Writer, _restarted.Writer })
        {
            entry.ReplayOn(replica);
            replica.Commit();
        }
    }

    private void AssertEqual()
    {
        var expected = ContentHash.Of(_leader.Path);
        ContentHash.Of(_steady.Path).Should().Be(expected, "the leader's rollbacks leave no trace");
        ContentHash.Of(_restarted.Path).Should().Be(expected, "a restart changes nothing");
    }
}
