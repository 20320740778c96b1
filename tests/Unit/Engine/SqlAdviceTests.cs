using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Node.Database.Reads;
using DistDb.Tests.Support.Sql;

namespace DistDb.Tests.Unit.Engine;

/// <summary>The error for a feature that SQLite was built without says what to write instead.</summary>
public sealed class SqlAdviceTests : IDisposable
{
    private readonly TestDatabase _database = new();

    public SqlAdviceTests() => _database.Do("CREATE TABLE t(a)", "INSERT INTO t VALUES (1), (2), (3)");

    public void Dispose() => _database.Dispose();

    [Theory]
    [InlineData("DELETE FROM t ORDER BY a LIMIT 1")]
    [InlineData("delete from t limit 1")]
    [InlineData("UPDATE t SET a = replace(a, 1, 2) WHERE a IN (SELECT a FROM t) LIMIT 1 OFFSET 2")]
    [InlineData("WITH x AS (SELECT 1 LIMIT 1) UPDATE t SET a = 1 ORDER BY a LIMIT 1")]
    public void UPDATE_or_DELETE_with_LIMIT_is_rejected_with_a_subquery_suggestion(string sql)
    {
        if (_database.Value("SELECT sqlite_compileoption_used('ENABLE_UPDATE_DELETE_LIMIT')").Integer == 1)
        {
            _database.Do(sql);
            return;
        }

        var failure = _database.Fail(sql);
        failure.Code.Should().Be(FailureCode.SqlError);
        failure.Detail.Should().StartWith("near \"").And.Contain("WHERE rowid IN (SELECT rowid FROM t ORDER BY a LIMIT 10)");
    }

    [Theory]
    [InlineData("ALTER TABLE `t` ALTER COLUMN \"a\" TO \"a\" text NOT NULL")]
    [InlineData("alter table main.t alter a to a integer")]
    public void ALTER_COLUMN_of_libSQL_is_rejected_with_the_dialect_to_use(string sql) =>
        _database.Fail(sql).Detail.Should().Contain("syntax error").And.Contain("extension of libSQL").And.Contain("dialect \"sqlite\"");

    [Theory]
    [InlineData("ALTER TABLE t ALTER COLUMN a TYPE text")]
    [InlineData("SELECT a FROM t LIMIT 1 ORDER BY a")]
    [InlineData("DELETE FROM t WHERE a IN (SELECT a FROM t LIMIT 1 ORDER BY a)")]
    [InlineData("INSERT INTO t VALUES (1) ON CONFLICT DO UPDATE SET a = 1 LIMIT 1")]
    public void Other_syntax_errors_are_unchanged(string sql) => _database.Fail(sql).Detail.Should().EndWith(": syntax error");

    [Fact]
    public void Too_many_parameters_are_rejected_with_a_JSON_suggestion()
    {
        var values = Enumerable.Range(1, 300_000).ToList();
        var list = string.Join(", ", values.Select(_ => "?"));
        foreach (var sql in (string[])[$"SELECT a FROM t WHERE a IN ({list})", "SELECT a FROM t WHERE a = ?300000"])
        {
            var failure = _database.Query(sql).Should().BeOfType<ReadOutcome.Failed>().Which.Failure;
            failure.Detail.Should().Contain("json_each(?)").And.MatchRegex("can have at most [0-9]+ parameters");
        }

        var json = SqlValue.From($"[{string.Join(',', values)}]");
        _database.Rows("SELECT a FROM t WHERE a IN (SELECT value FROM json_each(?))", json).Rows.Should().HaveCount(3);
    }

    [Theory]
    [InlineData("SELECT * FROM dbstat")]
    [InlineData("SELECT * FROM main.sqlite_stmt")]
    public void Tables_with_process_information_are_not_available(string sql) =>
        _database.Query(sql).Should().BeOfType<ReadOutcome.Failed>().Which.Failure.Detail.Should().Contain("not available");
}
