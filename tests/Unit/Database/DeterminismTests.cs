using System.Reflection;
using DistDb.Node.Commands;
using DistDb.Node.Database.Writes;
using DistDb.Node.Engine;
using DistDb.Tests.Support;
using DistDb.Tests.Support.Sql;
using static DistDb.Tests.Support.Sql.TestDatabase;

namespace DistDb.Tests.Unit.Database;

/// <summary>Everything that could make replicas differ, one test per cause.</summary>
public sealed class DeterminismTests : IDisposable
{
    private readonly TestDatabase _database = new();

    public void Dispose() => _database.Dispose();

    /// <summary>SQLite 3.53.4 stores the processor's NaN: FFC00000 on x64, and 7FC00000 on Arm64.</summary>
    [Theory]
    [InlineData("geopoly_xform('[[0,0],[1,0],[1,1],[0,0]]', 1e999, 0, 0, 1, 0, 0)")]
    [InlineData("geopoly_regular(0, 0, 1e999, 4)")]
    public void Polygons_have_the_same_NaN_on_all_processors(string polygon)
    {
        using var database = new TestDatabase(new() { Library = SqliteLibrary.Included[^1] });
        database.Do($"CREATE TABLE t AS SELECT {polygon} AS p");

        database.Value("SELECT hex(p) FROM t").Text.Should().Contain("0000C07F").And.NotContain("0000C0FF");
    }

    [Theory]
    [InlineData("CURRENT_TIMESTAMP", "2024-02-29 12:34:56")]
    [InlineData("CURRENT_DATE", "2024-02-29")]
    [InlineData("CURRENT_TIME", "12:34:56")]
    [InlineData("datetime('now')", "2024-02-29 12:34:56")]
    [InlineData("datetime()", "2024-02-29 12:34:56")]
    [InlineData("strftime('%Y-%m-%d %H:%M:%f', 'now')", "2024-02-29 12:34:56.789")]
    [InlineData("datetime('now', 'localtime')", "2024-02-29 12:34:56")]
    [InlineData("datetime('now', 'utc')", "2024-02-29 12:34:56")]
    [InlineData("strftime('%s', 'now')", "1709210096")]
    [InlineData("printf('%.6f', julianday('now'))", "2460370.024268")]
    [InlineData("unixepoch('now')", "1709210096")]
    public void Current_time_is_the_time_of_the_log_entry(string expression, string expected)
    {
        _database
            .Execute($"CREATE TABLE t(id INTEGER PRIMARY KEY, direct, fallback DEFAULT ({expression}), triggered)")
            .Should()
            .BeOfType<WriteOutcome.Succeeded>();
        _database.Do($"CREATE TRIGGER g AFTER INSERT ON t BEGIN UPDATE t SET triggered = {expression} WHERE id = new.id; END");
        var entry = new EntryContext(_database.Writer.AppliedIndex + 1, StartMs, 1);
        _database.Execute(_database.Command(Sql($"INSERT INTO t(direct) VALUES ({expression})")), entry: entry);
        _database
            .Rows("SELECT direct || '', fallback || '', triggered || '' FROM t")
            .Rows.Single()
            .Select(value => value.Text)
            .Should()
            .Equal(expected, expected, expected);
    }

    [Fact]
    public void Random_values_depend_on_the_seed_and_the_position_of_the_write()
    {
        string Content(ulong seed, params int[] ordinals)
        {
            using var database = new TestDatabase();
            database.Do(
                "CREATE TABLE t(id INTEGER PRIMARY KEY, a, b DEFAULT (random()), c)",
                "CREATE TRIGGER g AFTER INSERT ON t BEGIN UPDATE t SET c = hex(randomblob(20)) WHERE id = new.id; END"
            );
            var writer = database.Writer;
            writer.Begin(new(writer.AppliedIndex + 1, StartMs, seed));
            foreach (var ordinal in ordinals)
            {
                writer
                    .Execute(
                        database.Command(Sql("INSERT INTO t(a) SELECT random() FROM (VALUES (1), (2))")),
                        ordinal,
                        new(false),
                        Timeout.InfiniteTimeSpan
                    )
                    .Should()
                    .BeOfType<WriteOutcome.Succeeded>();
            }

            writer.Commit();
            return database.Value("SELECT group_concat(a || ' ' || b || ' ' || c) FROM t").Text;
        }

        Content(7, 0, 1).Should().Be(Content(7, 0, 1));
        Content(7, 0, 1).Should().NotBe(Content(8, 0, 1));
        Content(7, 0, 1).Should().NotBe(Content(7, 0, 2));
        Content(7, 0).Split(',', ' ').Should().OnlyHaveUniqueItems();
    }

    [Fact]
    public void Failed_write_does_not_affect_later_random_values()
    {
        string Content(bool withFailure)
        {
            using var database = new TestDatabase();
            database.Do("CREATE TABLE t(a NOT NULL)");
            var writer = database.Writer;
            writer.Begin(new(writer.AppliedIndex + 1, StartMs, 5));
            if (withFailure)
            {
                writer
                    .Execute(database.Command(Sql("INSERT INTO t VALUES (random()), (NULL)")), 0, new(false), Timeout.InfiniteTimeSpan)
                    .Should()
                    .BeOfType<WriteOutcome.Failed>();
            }

            writer.Execute(database.Command(Sql("INSERT INTO t VALUES (random())")), 0, new(false), Timeout.InfiniteTimeSpan);
            writer.Commit();
            return database.Value("SELECT a FROM t").ToString();
        }

        Content(withFailure: true).Should().Be(Content(withFailure: false));
    }

    [Fact]
    public void Randomblob_respects_its_size_limits()
    {
        _database.Do("CREATE TABLE t(a)", "INSERT INTO t VALUES (randomblob(0)), (randomblob(-5)), (randomblob(13))");
        _database.Rows("SELECT length(a) FROM t").Rows.Select(row => row[0].Integer).Should().Equal(1, 1, 13);
        _database.Fail("INSERT INTO t VALUES (randomblob(9000000000))").Code.Should().Be(FailureCode.TooLarge);
        _database.Fail("CREATE INDEX i ON t(a) WHERE a > random()").Detail.Should().Contain("non-deterministic");
    }

    [Theory]
    [InlineData("INSERT INTO t(a) VALUES (9223372036854775807)")]
    [InlineData("UPDATE t SET a = 9223372036854775807")]
    [InlineData("INSERT INTO t VALUES (1, 1) ON CONFLICT DO UPDATE SET a = 9223372036854775807")]
    [InlineData("INSERT INTO f(rowid, body) VALUES (9223372036854775807, 'x')")]
    [InlineData("INSERT INTO r VALUES (9223372036854775807, 0, 1)")]
    [InlineData("INSERT INTO g VALUES (1)")]
    [InlineData("INSERT INTO t(a) VALUES (9223372036854775806), (NULL)")]
    public void Highest_rowid_is_rejected(string sql)
    {
        _database.Do(
            "CREATE TABLE t(a INTEGER PRIMARY KEY, b)",
            "INSERT INTO t VALUES (1, 1)",
            "CREATE VIRTUAL TABLE f USING fts5(body)",
            "CREATE VIRTUAL TABLE r USING rtree(id, x0, x1)",
            "CREATE TABLE g(a)",
            "CREATE TRIGGER g_t AFTER INSERT ON g BEGIN INSERT INTO t(a) VALUES (9223372036854775807); END"
        );
        var failure = _database.Fail(sql);
        failure.Code.Should().Be(FailureCode.Forbidden);
        failure.Detail.Should().Contain("rowid");
        _database.Do("INSERT INTO t(a) VALUES (9223372036854775806)", "DELETE FROM t WHERE a = 9223372036854775806");
    }

    [Fact]
    public void Last_insert_rowid_and_changes_are_reset_after_failures_and_restarts()
    {
        _database.Do("CREATE TABLE t(a UNIQUE)", "CREATE TABLE seen(id, count)", "INSERT INTO t VALUES (1), (2), (3)");
        const string Look = "INSERT INTO seen VALUES (last_insert_rowid(), changes())";
        _database.Do(Look);
        _database.Fail("INSERT INTO t VALUES (4), (5), (1)");
        _database.Do(Look);
        _database.Restart();
        _database.Do(Look);
        var writer = _database.Writer;
        writer.Begin(_database.NextEntry());
        writer.Execute(_database.Command(Sql("INSERT INTO t VALUES (8), (9), (1)")), 0, new(false), Timeout.InfiniteTimeSpan);
        writer.Execute(_database.Command(Sql(Look)), 0, new(false), Timeout.InfiniteTimeSpan);
        writer.Commit();
        _database
            .Rows("SELECT id, count FROM seen")
            .Rows.Should()
            .HaveCount(4)
            .And.OnlyContain(row => row[0].Integer == 0 && row[1].Integer == 1);
    }

    [Fact]
    public void Exhausted_autoincrement_is_a_statement_error()
    {
        _database.Do(
            "CREATE TABLE t(a INTEGER PRIMARY KEY AUTOINCREMENT)",
            "INSERT INTO t VALUES (1)",
            "UPDATE sqlite_sequence SET seq = 9223372036854775807"
        );
        var failure = _database.Fail("INSERT INTO t DEFAULT VALUES");
        failure.Code.Should().Be(FailureCode.SqlError);
        failure.SqliteCode.Should().Be(13);
        _database.Do("UPDATE sqlite_sequence SET seq = 5", "INSERT INTO t DEFAULT VALUES");
        _database.Value("SELECT max(a) FROM t").Integer.Should().Be(6);
        Directory.GetFiles(Path.GetDirectoryName(_database.Path)!).Should().NotContain(file => file.EndsWith(".probe"));
    }

    [Fact]
    public void Inconsistent_full_text_index_is_a_statement_error()
    {
        _database.Do(
            "CREATE TABLE t(id INTEGER PRIMARY KEY, body)",
            "CREATE VIRTUAL TABLE f USING fts5(body, content='t', content_rowid='id')",
            "INSERT INTO t VALUES (1, 'one')"
        );
        var failure = _database.Fail("INSERT INTO f(f, rank) VALUES ('integrity-check', 1)");
        failure.Code.Should().Be(FailureCode.SqlError);
        failure.SqliteCode.Should().Be(267);
        _database.Do("INSERT INTO f(f) VALUES ('rebuild')");
    }

    [Fact]
    public void ANALYZE_skips_internal_tables_and_its_rollback_restores_query_plans()
    {
        _database.Do(
            "CREATE TABLE t(a, b)",
            "CREATE INDEX t_a ON t(a)",
            "CREATE INDEX t_b ON t(b)",
            "INSERT INTO t WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < 500) SELECT n, 1 FROM c"
        );

        // The plan of the writer's connection determines the results of INSERT ... SELECT and LIMIT.
        string Plan()
        {
            _database.Writer.Begin(_database.NextEntry());
            var outcome = _database.Writer.Execute(
                _database.Transaction(Sql("EXPLAIN QUERY PLAN SELECT * FROM t WHERE a = 1 AND b = 1")),
                0,
                new(true),
                Timeout.InfiniteTimeSpan
            );
            _database.Writer.Rollback();
            return outcome.Should().BeOfType<WriteOutcome.Succeeded>().Subject.Results[0].Rows!.Rows[0][3].Text;
        }

        var before = Plan();
        _database.Fail(_database.Transaction(Sql("ANALYZE"), Sql("SELECT nosuch"))).Code.Should().Be(FailureCode.SqlError);
        Plan().Should().Be(before);
        _database.Writer.Begin(_database.NextEntry());
        _database.Writer.Execute(_database.Command(Sql("ANALYZE")), 0, new(true), Timeout.InfiniteTimeSpan);
        _database.Writer.Rollback();
        Plan().Should().Be(before);

        _database.Do("ANALYZE");
        var analyzed = Plan();
        analyzed.Should().NotBe(before, because: "otherwise this test shows nothing");
        _database.Restart();
        Plan().Should().Be(analyzed);
        _database.Rows("SELECT DISTINCT tbl FROM sqlite_stat1").Rows.Select(row => row[0].Text).Should().Equal("t");
        _database.Do("DROP INDEX t_a", "DROP INDEX t_b");
        var dropped = Plan();
        _database.Restart();
        Plan().Should().Be(dropped);
    }

    [Fact]
    public void Full_text_rows_survive_a_schema_change_in_the_same_entry()
    {
        _database.Do("CREATE VIRTUAL TABLE f USING fts5(body)", "CREATE VIRTUAL TABLE f4 USING fts4(body)");
        LeaderEntry entry = new(_database.Writer, _database.NextEntry());
        foreach (
            var sql in (string[])
                [
                    "INSERT INTO f VALUES ('one')",
                    "INSERT INTO f4 VALUES ('one')",
                    "CREATE TABLE t(a)",
                    "INSERT INTO f VALUES ('two')",
                    "INSERT INTO f4 VALUES ('two')",
                    "ALTER TABLE t ADD COLUMN b",
                    "INSERT INTO f VALUES ('one two')",
                ]
        )
        {
            entry.Execute(sql).Should().BeOfType<WriteOutcome.Succeeded>(because: sql);
        }

        entry
            .Execute(_database.Transaction(Sql("INSERT INTO f VALUES ('two')"), Sql("CREATE TABLE x(a)"), Sql("nonsense")))
            .Should()
            .BeOfType<WriteOutcome.Failed>();
        _database.Writer.Commit();
        _database.Value("SELECT count(*) FROM f WHERE f MATCH 'one'").Integer.Should().Be(2);
        _database.Value("SELECT count(*) FROM f WHERE f MATCH 'two'").Integer.Should().Be(2);
        _database.Value("SELECT count(*) FROM f4 WHERE f4 MATCH 'two'").Integer.Should().Be(1);
        _database.Do("INSERT INTO f(f, rank) VALUES ('integrity-check', 1)", "INSERT INTO f4(f4) VALUES ('integrity-check')");
    }

    /// <summary>In SQLite 3.53.4, this query returns how many pages of the index the connection has read.</summary>
    [Theory]
    [InlineData("SELECT f FROM f('*reads')")]
    [InlineData("SELECT f FROM f WHERE f MATCH '*' || upper(' reads')")]
    [InlineData("SELECT f FROM f WHERE f = (SELECT char(42) || 'reads')")]
    [InlineData("SELECT n FROM v")]
    [InlineData("SELECT n FROM f('*reads') LEFT JOIN (SELECT 0 AS f, 1 AS n) USING (f)")]
    [InlineData("SELECT n FROM joined")]
    public void Writes_cannot_use_the_read_count_of_a_full_text_index(string query)
    {
        _database.Do("CREATE VIRTUAL TABLE f USING fts5(a)", "INSERT INTO f VALUES ('reads')", "CREATE TABLE t(v)");
        _database.Do("CREATE VIEW v AS SELECT f AS n FROM f('*reads')");

        _database.Do("CREATE VIEW joined AS SELECT n FROM f('*reads') LEFT JOIN (SELECT 0 AS f, 1 AS n) USING (f)");
        _database
            .Fail($"INSERT INTO t {query}")
            .Should()
            .Match<Failure>(f => f.Code == FailureCode.Forbidden && f.Detail.Contains("*reads"));

        _database.Rows(query).Rows.Should().ContainSingle();
        _database.Do("INSERT INTO t SELECT a FROM f('reads')");
        _database.Value("SELECT group_concat(v) FROM t").Text.Should().Be("reads");
    }

    /// <summary>SQLite adds a row for each further table, and chooses its rowid at random once the largest one is taken.</summary>
    [Theory]
    [InlineData("main")]
    [InlineData("temp")]
    public void The_rowids_of_sequences_cannot_become_random(string schema)
    {
        string[] statements =
        [
            $"CREATE TABLE {schema}.x(id INTEGER PRIMARY KEY AUTOINCREMENT)",
            $"CREATE TABLE {schema}.y(id INTEGER PRIMARY KEY AUTOINCREMENT)",
            $"INSERT INTO {schema}.sqlite_sequence(rowid) VALUES (9223372036854775806)",
            "INSERT INTO x DEFAULT VALUES",
            "INSERT INTO y DEFAULT VALUES",
        ];

        var failure = _database.Fail(_database.Transaction([.. statements.Select(sql => Sql(sql))]));

        failure.Code.Should().Be(FailureCode.Forbidden);
        failure.Detail.Should().Contain("sqlite_sequence");
    }

    [Fact]
    public void A_high_rowid_of_a_sequence_is_remembered_after_a_restart_and_can_be_removed()
    {
        _database.Do(
            "CREATE TABLE x(id INTEGER PRIMARY KEY AUTOINCREMENT)",
            "INSERT INTO sqlite_sequence(rowid) VALUES (9223372036854775806)"
        );
        _database.Restart();

        _database.Fail("INSERT INTO x DEFAULT VALUES").Code.Should().Be(FailureCode.Forbidden);

        _database.Do("DELETE FROM sqlite_sequence", "INSERT INTO x DEFAULT VALUES");
    }

    [Fact]
    public void A_write_cannot_name_a_column_whose_number_is_random()
    {
        _database.Do("CREATE TABLE t(v)", "CREATE VIEW w AS SELECT 1 AS a, 2 AS a, 3 AS a, 4 AS a, 5 AS a, 6 AS a");
        _database.Do("INSERT INTO t SELECT \"a:4\" FROM w");
        var connection = typeof(DatabaseWriter)
            .GetField("_connection", BindingFlags.NonPublic | BindingFlags.Instance)!
            .GetValue(_database.Writer);
        var name = ((Connection)connection!).ReadTexts("SELECT name FROM pragma_table_xinfo('w')")[^1];

        _database.Fail($"INSERT INTO t SELECT \"{name}\" FROM w").Detail.Should().Contain("at random");
    }

    [Fact]
    public void The_results_that_are_stored_for_an_idempotency_key_are_part_of_the_hash()
    {
        static ulong Hash(int value)
        {
            using var database = new TestDatabase();
            database.Do($"CREATE TABLE t AS SELECT {value} AS a");
            var outcome = database.Execute(database.Command(Sql("DELETE FROM t RETURNING a"), key: "key"));
            return outcome.Should().BeOfType<WriteOutcome.Succeeded>().Subject.Effect.Hash;
        }

        Hash(1).Should().Be(Hash(1)).And.NotBe(Hash(2));
    }

    [Fact]
    public void Content_hash_detects_changed_values_and_types()
    {
        string Hash(string value)
        {
            using var database = new TestDatabase();
            database.Do("CREATE TABLE t(a)", "INSERT INTO t VALUES (1), (2), (3)", $"UPDATE t SET a = {value} WHERE rowid = 2");
            return ContentHash.Of(database.Path);
        }

        Hash("2").Should().Be(Hash("2"));
        Hash("2").Should().NotBe(Hash("4"));
        Hash("2").Should().NotBe(Hash("2.0"));
        Hash("2").Should().NotBe(Hash("'2'"));
    }
}
