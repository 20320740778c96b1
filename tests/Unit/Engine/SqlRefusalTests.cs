using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Node.Database.Reads;
using DistDb.Node.Database.Writes;
using DistDb.Tests.Support;
using DistDb.Tests.Support.Sql;
using static DistDb.Tests.Support.Sql.TestDatabase;

namespace DistDb.Tests.Unit.Engine;

/// <summary>Unavailable features are rejected with a reason and without effect, and docs/sql.md lists exactly these.</summary>
public sealed class SqlRefusalTests : IDisposable
{
    private readonly TestDatabase _database = new();

    public SqlRefusalTests() =>
        _database.Do(
            "CREATE TABLE t(a INTEGER PRIMARY KEY, b)",
            "INSERT INTO t VALUES (1, 1)",
            "CREATE VIRTUAL TABLE d USING fts5(x)",
            "CREATE VIRTUAL TABLE old USING fts4(x)",
            "INSERT INTO old VALUES (1)",
            "ANALYZE"
        );

    public static TheoryData<string, string> Statements
    {
        get
        {
            var data = new TheoryData<string, string>();
            foreach (var refusal in SqlRefusals.All)
            {
                foreach (var sql in refusal.Statements)
                {
                    data.Add(refusal.Row, sql);
                }
            }

            return data;
        }
    }

    /// <summary>The statements listed at https://sqlite.org/lang.html</summary>
    public static TheoryData<string> Language =>
        [
            .. (string[])
                [
                    "ALTER TABLE",
                    "ANALYZE",
                    "ATTACH DATABASE",
                    "BEGIN",
                    "COMMIT",
                    "CREATE INDEX",
                    "CREATE TABLE",
                    "CREATE TRIGGER",
                    "CREATE VIEW",
                    "CREATE VIRTUAL TABLE",
                    "DELETE",
                    "DETACH",
                    "DROP INDEX",
                    "DROP TABLE",
                    "DROP TRIGGER",
                    "DROP VIEW",
                    "END",
                    "EXPLAIN",
                    "INSERT",
                    "PRAGMA",
                    "REINDEX",
                    "RELEASE SAVEPOINT",
                    "REPLACE",
                    "ROLLBACK",
                    "SAVEPOINT",
                    "SELECT",
                    "UPDATE",
                    "VACUUM",
                    "WITH",
                ],
        ];

    public void Dispose() => _database.Dispose();

    [Theory]
    [MemberData(nameof(Statements))]
    public void Unsupported_statement_is_rejected_with_a_reason(string row, string sql)
    {
        var content = ContentHash.Of(_database.Path);
        var failure = _database.Fail(sql);
        failure.Code.Should().Be(FailureCode.Forbidden, failure.Detail);
        failure
            .Detail.Should()
            .MatchRegex(@"\w.* .*\.$", "it is a sentence, and not SQLite's \"not authorized\"")
            .And.NotContain("not authorized");
        _database
            .Fail(_database.Transaction(Sql("INSERT INTO t(b) VALUES (2)"), Sql(sql)))
            .Should()
            .BeEquivalentTo(new { Code = FailureCode.Forbidden, StatementIndex = 1 });
        ContentHash.Of(_database.Path).Should().Be(content);

        // Sent as a query, the statement must neither be executed nor be forwarded as a write.
        var read = _database.Query(sql);
        if (SqlRefusals.All.Single(r => r.Row == row).IsForReadsToo && read is not ReadOutcome.NotARead)
        {
            read.Should().BeOfType<ReadOutcome.Failed>().Subject.Failure.Code.Should().Be(FailureCode.Forbidden);
        }

        ContentHash.Of(_database.Path).Should().Be(content);
        File.Exists("x.db").Should().BeFalse();
    }

    [Fact]
    public void Documented_unsupported_SQL_matches_the_tests()
    {
        var document = Repository.Read("docs/sql.md");
        var section = document.Split("## Unsupported SQL", 2)[1].Split("\n##", 2)[0];
        var rows = section
            .Split('\n')
            .Where(line => line.StartsWith("| ", StringComparison.Ordinal))
            .Skip(1)
            .Select(line => line.Split('|')[1].Trim());
        rows.Should().Equal(SqlRefusals.All.Select(r => r.Row));
        foreach (var refusal in SqlRefusals.All)
        {
            foreach (var name in SqlRefusals.Names(refusal.Row).Refused)
            {
                refusal
                    .Statements.Should()
                    .Contain(sql => sql.Contains(name.TrimEnd('(', ')', '.'), StringComparison.Ordinal), $"{name} is to be tested");
            }
        }
    }

    [Theory]
    [InlineData("EXPLAIN SELECT 1")]
    [InlineData("PRAGMA data_version")]
    public void Replica_specific_results_are_rejected_in_writes_with_an_id(string sql)
    {
        // The result is stored with the idempotency key, so replicas would differ permanently.
        var write = _database.Transaction(Sql("INSERT INTO t(b) VALUES (2)"), Sql(sql)) with { IdempotencyKey = "k" };
        _database.Fail(write).Code.Should().Be(FailureCode.Forbidden);
        _database
            .Execute(_database.Transaction(Sql("EXPLAIN QUERY PLAN SELECT * FROM t"), Sql("SELECT 1")))
            .Should()
            .BeOfType<WriteOutcome.Succeeded>();
    }

    [Theory]
    [MemberData(nameof(Language))]
    public void Every_kind_of_statement_is_tested_as_supported_or_rejected(string statement)
    {
        var all = SqlFeatures
            .All.SelectMany(f => f.Steps.SelectMany(s => s.Statements).Append(f.Query))
            .Concat(SqlRefusals.All.SelectMany(r => r.Statements));
        all.Should().Contain(sql => sql == statement || sql.StartsWith(statement + " ", StringComparison.Ordinal));
    }

    [Fact]
    public void Only_stored_pragmas_can_write_and_errors_list_the_available_pragmas()
    {
        var allowed = 0;
        foreach (var row in _database.Rows("PRAGMA pragma_list").Rows)
        {
            var pragma = row[0].Text;
            if (pragma is "user_version" or "application_id")
            {
                _database.Do($"PRAGMA {pragma} = 1");
                _database.Value($"PRAGMA {pragma}").Should().Be(SqlValue.From(1));
                allowed++;
                continue;
            }

            _database.Fail($"PRAGMA {pragma}").Code.Should().BeOneOf([FailureCode.Forbidden, FailureCode.BadRequest], pragma);
            _database
                .Fail($"PRAGMA {pragma} = 1")
                .Code.Should()
                .BeOneOf([FailureCode.Forbidden, FailureCode.BadRequest, FailureCode.SqlError], pragma);
            switch (_database.Query($"PRAGMA {pragma}"))
            {
                case ReadOutcome.Failed { Failure: var failure }:
                    failure.Code.Should().Be(FailureCode.Forbidden, pragma);
                    failure.Detail.Should().ContainAll("not available", "table_info");
                    break;
                default:
                    allowed++;
                    break;
            }
        }

        allowed.Should().BeGreaterThan(10);
        foreach (var pragma in (string[])["table_info(t)", "index_list(t)", "foreign_key_check"])
        {
            _database.Query($"PRAGMA {pragma}").Should().BeOfType<ReadOutcome.RowsRead>();
        }
    }

    [Fact]
    public void Only_documented_modules_can_create_tables()
    {
        var allowed = SqlRefusals
            .Names(SqlRefusals.All.Single(r => r.Row.StartsWith("virtual tables", StringComparison.Ordinal)).Row)
            .Allowed;
        var modules = _database
            .Rows("SELECT name FROM pragma_module_list")
            .Rows.Select(row => row[0].Text)
            .Concat(allowed)
            .Distinct()
            .ToList();
        foreach (var module in modules.Union(["json_each", "dbstat", "sqlite_stmt"]))
        {
            var outcome = _database.Execute($"CREATE VIRTUAL TABLE \"made by {module}\" USING {module}");
            var isRefused = outcome is WriteOutcome.Failed { Failure.Code: FailureCode.Forbidden };
            isRefused.Should().Be(!allowed.Contains(module), $"{module}: {outcome}");
        }
    }

    [Theory]
    [InlineData("UPDATE sqlite_schema SET sql = ''")]
    [InlineData("DELETE FROM sqlite_master")]
    [InlineData("INSERT INTO f_data VALUES (1, x'00')")]
    [InlineData("UPDATE f4_content SET c0body = 'x'")]
    [InlineData("DELETE FROM r_node")]
    [InlineData("DROP TABLE r_rowid")]
    [InlineData("ALTER TABLE f_content ADD COLUMN x")]
    [InlineData("ALTER TABLE f_content ADD CHECK (id < 2)")]
    [InlineData("ALTER TABLE f_content ALTER c0 SET NOT NULL")]
    [InlineData("ALTER TABLE f_data ALTER block DROP NOT NULL")]
    [InlineData("ALTER TABLE sqlite_stat1 ADD CHECK (tbl <> 't')")]
    public void SQLite_rejects_writes_to_its_internal_tables(string sql)
    {
        _database.Do(
            "CREATE VIRTUAL TABLE f USING fts5(body)",
            "CREATE VIRTUAL TABLE f4 USING fts4(body)",
            "CREATE VIRTUAL TABLE r USING rtree(id, a, b)"
        );
        _database.Fail(sql).Code.Should().Be(FailureCode.SqlError);
    }

    [Fact]
    public void Failed_statement_leaves_no_partial_changes()
    {
        _database.Do(
            "CREATE TABLE u(a UNIQUE)",
            "CREATE TRIGGER g BEFORE INSERT ON u WHEN new.a = 9 BEGIN SELECT RAISE(FAIL, 'nine'); END",
            "INSERT INTO u VALUES (3)"
        );
        foreach (
            var sql in (string[])
                [
                    "INSERT OR FAIL INTO u VALUES (1), (2), (3)",
                    "INSERT INTO u VALUES (7), (8), (9)",
                    "UPDATE OR FAIL u SET a = 5 WHERE (SELECT count(*) FROM u) = 1 OR a = 3 RETURNING a / 0, abs(-9223372036854775808)",
                ]
        )
        {
            _database.Fail(sql);
            _database.Value("SELECT group_concat(a) FROM u").Text.Should().Be("3", sql);
        }
    }

    [Fact]
    public void Writes_of_earlier_versions_have_no_counters_and_begin_with_0_and_1()
    {
        _database.Do(
            "CREATE TABLE seen(id, count)",
            "INSERT INTO t VALUES (70, 1), (71, 1)",
            "INSERT INTO seen VALUES (last_insert_rowid(), changes())"
        );
        var within = _database.Transaction(
            Sql("INSERT INTO t VALUES (80, 1), (81, 1)"),
            Sql("INSERT INTO seen VALUES (last_insert_rowid(), changes())")
        );
        _database.Execute(within).Should().BeOfType<WriteOutcome.Succeeded>();
        _database.Rows("SELECT id, count FROM seen").Rows.Select(row => $"{row[0]} {row[1]}").Should().Equal("0 1", "81 2");
        _database.Value("SELECT last_insert_rowid()").Integer.Should().Be(0);
    }

    /// <summary>A foreign key may refer to a table that does not exist yet.</summary>
    [Theory]
    [InlineData("CREATE VIRTUAL TABLE later USING fts5(x)")]
    [InlineData("ALTER TABLE d RENAME TO later")]
    public void Virtual_table_is_rejected_if_its_shadow_tables_are_referenced(string sql)
    {
        _database.Do("CREATE TABLE x(a REFERENCES later_content)");
        _database.Fail(sql).Detail.Should().Contain("\"x\"").And.Contain("\"later_content\"");
        _database.Do("INSERT INTO d VALUES ('a')", "DROP TABLE x", sql, "INSERT INTO later VALUES ('a')");
    }
}
