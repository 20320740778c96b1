using System.Data.Common;
using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Node.Database.Files;
using DistDb.Node.Database.Reads;
using DistDb.Tests.Support.Sql;
using Microsoft.Data.Sqlite;
using Microsoft.EntityFrameworkCore;

namespace DistDb.Tests.Integration.Database;

/// <summary>The functions of EF Core's SQLite provider, which DistDb has too: same results, and only in statements.</summary>
public sealed class EntityFrameworkFunctionTests : IDisposable
{
    private readonly TestDatabase _database = new();

    public void Dispose() => _database.Dispose();

    [Fact]
    public void Decimal_functions_return_the_same_as_those_of_EF_Core()
    {
        string[] values =
        [
            "NULL",
            "'0.0'",
            "'-0.0'",
            "'1.50'",
            "' 1,000.5 '",
            "-3",
            "2.5",
            "1e20",
            "x'3132'",
            "'0.0000000000000000000000000001'",
            "'79228162514264337593543950335'",
            "'-79228162514264337593543950335'",
            "1e30",
            "''",
            "'one'",
        ];
        string[] binary = ["ef_add", "ef_multiply", "ef_divide", "ef_mod", "ef_compare"];
        string[] aggregates = ["ef_sum", "ef_avg", "ef_min", "ef_max"];
        Compare([
            .. binary.SelectMany(f => values.SelectMany(x => values.Select(y => $"SELECT {f}({x}, {y})"))),
            .. values.Select(x => $"SELECT ef_negate({x})"),
            .. aggregates.SelectMany(f =>
                values.SelectMany(x => values.Select(y => $"SELECT {f}(x) FROM (SELECT {x} AS x UNION ALL SELECT {y})"))
            ),
            .. aggregates.Select(f => $"SELECT {f}(1) WHERE 0"),
            .. aggregates.Select(f =>
                $"SELECT group_concat(s) FROM (SELECT {f}(value) AS s FROM json_each('[1, 2, 10, 4.5]') GROUP BY value > 3)"
            ),
            "SELECT group_concat(x) FROM (SELECT value AS x FROM json_each('[\"9.5\", \"10.0\", \"-1.0\", \"9.50\", \"2.0\"]') "
                + "ORDER BY value COLLATE EF_DECIMAL DESC)",
        ]);
    }

    [Fact]
    public void Regexp_returns_the_same_as_that_of_EF_Core()
    {
        string[] texts = ["NULL", "''", "'abc'", "'ABC'", "'a' || char(10) || 'b'", "'Ünï'", "'😀'", "'2026-12-21'", "12.5", "x'6162'"];
        string[] patterns =
        [
            "NULL",
            "''",
            "'b'",
            "'^b'",
            "'(?i)^AB.$'",
            @"'^\w+$'",
            @"'^\d{4}-\d\d'",
            "'a$'",
            "'^..$'",
            "'[[:alpha:]'",
            "'('",
            "1",
        ];
        Compare([.. texts.SelectMany(t => patterns.Select(p => $"SELECT {t} REGEXP {p}"))]);
    }

    [Theory]
    [InlineData("(?=a)b", "*Lookarounds*")]
    [InlineData(@"(a)\1", "*backreferences*")]
    [InlineData("(a{200}){200}", "*very long repetitions*")]
    public void Patterns_that_could_take_too_long_are_rejected(string pattern, string reason)
    {
        var outcome = _database.Query("SELECT 'a' REGEXP ?", SqlValue.From(pattern));
        outcome.Should().BeOfType<ReadOutcome.Failed>().Which.Failure.Detail.Should().Match(reason);
        _database.Query("SELECT 'a' REGEXP ?", SqlValue.From(new string('a', 1001))).Should().BeOfType<ReadOutcome.Failed>();
    }

    [Fact]
    public async Task Query_with_regexp_ends_at_its_time_limit()
    {
        // Each text takes a fraction of a second, and SQLite itself checks the limit only after about a hundred.
        var statement = TestDatabase.Sql(
            "SELECT sum(t.x REGEXP n.value) FROM (SELECT replace(hex(zeroblob(100000)), '00', 'abbabaab') AS x) AS t, "
                + "json_each('[' || replace(hex(zeroblob(5000)), '00', '\"(a|b)*a(a|b){900}c\",') || '1]') AS n"
        );
        var limits = new ReadLimits(TimeSpan.FromMilliseconds(300));
        var query = _database.Readers.QueryAsync(statement, limits, CancellationToken.None);
        (await query.WaitAsync(TimeSpan.FromSeconds(20)))
            .Should()
            .BeOfType<ReadOutcome.Failed>()
            .Which.Failure.Code.Should()
            .Be(FailureCode.Timeout);
    }

    [Theory]
    [InlineData("CREATE TABLE x(a CHECK (ef_compare(a, 1) > 0))")]
    [InlineData("CREATE TABLE x(a, b AS (ef_negate(a)))")]
    [InlineData("CREATE TABLE x(a, b AS (ef_negate(a)) STORED)")]
    [InlineData("CREATE TABLE x(a, b DEFAULT (ef_add(1, 1)))")]
    [InlineData("CREATE TABLE x(a COLLATE ef_decimal)")]
    [InlineData("ALTER TABLE t ADD COLUMN b CHECK (b REGEXP 'a')")]
    [InlineData("ALTER TABLE t ADD COLUMN b COLLATE \"EF_DECIMAL\"")]
    [InlineData("CREATE INDEX x ON t(ef_negate(a))")]
    [InlineData("CREATE INDEX x ON t(a) WHERE a REGEXP 'a'")]
    [InlineData("CREATE INDEX x ON t(a COLLATE EF_DECIMAL)")]
    [InlineData("CREATE VIEW x AS SELECT ef_sum(a) FROM t")]
    [InlineData("CREATE VIEW x AS SELECT a FROM t ORDER BY a COLLATE EF_DECIMAL")]
    [InlineData("CREATE TRIGGER x AFTER INSERT ON t WHEN regexp('a', new.a) BEGIN SELECT 1; END")]
    [InlineData("CREATE TRIGGER x AFTER DELETE ON t BEGIN UPDATE t SET a = ef_add(a, 1); END")]
    public void Definitions_that_other_programs_could_not_use_are_rejected(string sql)
    {
        _database.Do("CREATE TABLE t(a)", "INSERT INTO t VALUES ('1.0')");
        _database.Fail(sql).Should().BeEquivalentTo(new { Code = FailureCode.Forbidden });
        _database.Fail(sql).Detail.Should().Contain("can only be used in statements");
        _database.Value("SELECT group_concat(sql) FROM sqlite_schema").Text.Should().Be("CREATE TABLE t(a)");
    }

    [Fact]
    public void Results_can_be_stored_and_names_can_be_the_same()
    {
        _database.Do(
            "CREATE TABLE rules(regexp TEXT, ef_sum TEXT DEFAULT 'regexp(1, 2)')",
            "CREATE VIEW regexp AS SELECT regexp, ef_sum FROM rules",
            "CREATE INDEX ef_add ON rules(regexp)",
            "CREATE TRIGGER ef_max AFTER INSERT ON rules BEGIN UPDATE rules SET ef_sum = regexp; END",
            "INSERT INTO rules(regexp) VALUES (ef_add('1.10', 2))",
            "CREATE TABLE totals AS SELECT ef_sum(regexp) AS total FROM rules ORDER BY 1 COLLATE EF_DECIMAL"
        );
        _database.Value("SELECT ef_sum || total FROM regexp, totals").Text.Should().Be("3.13.1");
        using var plain = PlainSqlite.Open(_database.Path);
        PlainSqlite.Texts(plain, "PRAGMA integrity_check").Should().Equal("ok");
    }

    private void Compare(IReadOnlyList<string> queries)
    {
        using var context = new DbContext(new DbContextOptionsBuilder().UseSqlite("Data Source=:memory:").Options);
        context.Database.OpenConnection();
        var results = queries
            .Select(sql => (Sql: sql, Expected: Result(context.Database.GetDbConnection(), sql), Actual: Result(sql)))
            .ToList();
        results.Should().Contain(r => r.Expected == "error").And.Contain(r => r.Expected != "error");
        results.Where(r => r.Actual != r.Expected).Should().BeEmpty();
    }

    private string Result(string sql) =>
        _database.Query(sql) is ReadOutcome.RowsRead { Rows: var rows } ? $"{rows.Rows.Single().Single()}" : "error";

    private static string Result(DbConnection connection, string sql)
    {
        using var command = connection.CreateCommand();
        command.CommandText = sql;
        try
        {
            return command.ExecuteScalar() switch
            {
                string text => $"{SqlValue.From(text)}",
                long number => $"{SqlValue.From(number)}",
                _ => $"{SqlValue.Null}",
            };
        }
        catch (SqliteException)
        {
            return "error";
        }
    }
}
