using DistDb.Node.Commands;
using DistDb.Node.Database.Files;
using DistDb.Node.Database.Reads;
using DistDb.Node.Engine;
using DistDb.Tests.Support.Sql;

namespace DistDb.Tests.Unit.Engine;

/// <summary>SQLite's compiler is recursive, so every kind of nesting needs a limit. These inputs are harmless, and just past it.</summary>
public sealed class DepthLimitTests : IDisposable
{
    private const int DepthMax = 1000;

    private readonly TestDatabase _db = new();

    public DepthLimitTests() => _db.Do("CREATE TABLE t(a)", "INSERT INTO t VALUES (1)");

    public void Dispose() => _db.Dispose();

    public static string Collated(int count) => "1" + string.Concat(Enumerable.Repeat(" COLLATE NOCASE", count));

    [Theory]
    [InlineData("collations")]
    [InlineData("tables")]
    [InlineData("values")]
    public void A_query_past_the_limit_is_refused(string kind)
    {
        _db.Query(Nest(kind, 100)).Should().NotBeOfType<ReadOutcome.Failed>();

        _db.Query(Nest(kind, DepthMax + 1))
            .Should()
            .BeOfType<ReadOutcome.Failed>()
            .Which.Failure.Detail.Should()
            .MatchRegex("maximum depth 1000|nested too deep");
    }

    [Theory]
    [InlineData("CREATE VIEW v AS SELECT {0}")]
    [InlineData("CREATE TRIGGER r AFTER INSERT ON t BEGIN SELECT {0}; END")]
    [InlineData("CREATE TABLE u(a CHECK ({0}))")]
    [InlineData("CREATE INDEX i ON t(a) WHERE {0}")]
    [InlineData("UPDATE t SET a = {0}")]
    public void A_write_past_the_limit_is_refused(string sql) =>
        _db.Fail(sql.Replace("{0}", Collated(DepthMax), StringComparison.Ordinal)).Detail.Should().Contain("maximum depth 1000");

    [Fact]
    public void A_file_with_a_view_past_the_limit_is_refused()
    {
        var path = _db.Path + ".import";
        using (var connection = new Microsoft.Data.Sqlite.SqliteConnection($"Data Source={path};Pooling=False"))
        {
            connection.Open();
            PlainSqlite.Run(
                connection,
                "CREATE VIEW v AS SELECT 1; PRAGMA writable_schema = ON; "
                    + $"UPDATE sqlite_master SET sql = 'CREATE VIEW v AS SELECT {Collated(DepthMax)}'"
            );
        }

        ImportedFile
            .Prepare(path, foreignKeys: true, SqliteExtensions.None, [], default)
            .Should()
            .BeOfType<Failure>()
            .Which.Detail.Should()
            .Contain("maximum depth 1000");
    }

    private static string Nest(string kind, int depth) =>
        kind switch
        {
            "collations" => $"SELECT {Collated(depth)}",
            "tables" => "WITH c0 AS (SELECT 1)"
                + string.Concat(Enumerable.Range(1, depth).Select(i => $", c{i} AS (SELECT * FROM c{i - 1})"))
                + $" SELECT * FROM c{depth}",
            _ => $"SELECT count(*) FROM (VALUES {string.Join(", ", Enumerable.Repeat("(random())", depth))})",
        };
}
