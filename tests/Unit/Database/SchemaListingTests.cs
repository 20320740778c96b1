using DistDb.Data.Core;
using DistDb.Node.Database.Writes;
using DistDb.Tests.Support.Sql;
using static DistDb.Tests.Support.Sql.TestDatabase;

namespace DistDb.Tests.Unit.Database;

/// <summary>Clients that list tables see their own and SQLite's, like in a plain SQLite file.</summary>
public sealed class SchemaListingTests : IDisposable
{
    private readonly TestDatabase _db = new();

    public SchemaListingTests() =>
        _db.Do("CREATE TABLE b(x INTEGER PRIMARY KEY AUTOINCREMENT, y UNIQUE)", "CREATE TABLE a(z)", "CREATE VIEW w AS SELECT 1 AS one");

    public void Dispose() => _db.Dispose();

    [Theory]
    [InlineData("SELECT name FROM sqlite_master")]
    [InlineData("SELECT name FROM sqlite_schema ORDER BY rowid")]
    [InlineData("select NAME from SQLITE_MASTER where 1")]
    [InlineData("SELECT name FROM main.sqlite_master")]
    [InlineData("SELECT m.name FROM \"main\".\"sqlite_master\" AS m")]
    [InlineData("SELECT sqlite_master.name FROM 'sqlite_master'")]
    [InlineData("SELECT sqlite_schema.name FROM [sqlite_schema] /* all */ ;")]
    [InlineData("SELECT m.name FROM sqlite_master m LEFT JOIN (SELECT 1) ON 1")]
    [InlineData("SELECT name FROM (SELECT 1), sqlite_master")]
    [InlineData("SELECT name FROM (SELECT 1) JOIN sqlite_master ON name IS DISTINCT FROM 'x'")]
    [InlineData("SELECT name FROM (sqlite_master)")]
    [InlineData("WITH m AS (SELECT * FROM sqlite_master) SELECT name FROM m")]
    [InlineData(
        "SELECT name FROM sqlite_master WHERE name NOT IN ('sqlite_master', \"sqlite_schema\") UNION ALL SELECT "
            + "name FROM sqlite_schema WHERE 0"
    )]
    public void Schema_queries_hide_internal_tables(string sql)
    {
        string[] expected = ["b", "sqlite_sequence", "sqlite_autoindex_b_1", "a", "w"];
        _db.Rows(sql).Rows.Select(r => r[0].Text).Should().BeEquivalentTo(expected);
        var inTransaction = _db.Execute(_db.Transaction(Sql("DELETE FROM a"), Sql(sql)))
            .Should()
            .BeOfType<WriteOutcome.Succeeded>()
            .Which.Results[1]
            .Rows!;
        inTransaction.Rows.Select(r => r[0].Text).Should().BeEquivalentTo(expected);
    }

    [Theory]
    [InlineData("PRAGMA table_list")]
    [InlineData("PRAGMA main.table_list;")]
    [InlineData("SELECT * FROM pragma_table_list")]
    [InlineData("SELECT l.* FROM pragma_table_list AS l WHERE l.schema = 'main'")]
    [InlineData("SELECT * FROM pragma_table_list()")]
    public void Table_lists_hide_internal_tables(string sql)
    {
        var rows = _db.Rows(sql);

        rows.Columns.Should().Equal("schema", "name", "type", "ncol", "wr", "strict");
        rows.Rows.Where(r => r[0].Text == "main")
            .Select(r => r[1].Text)
            .Should()
            .BeEquivalentTo("a", "b", "w", "sqlite_sequence", "sqlite_schema");
    }

    [Fact]
    public void Schema_table_has_its_standard_columns_and_rowids()
    {
        var rows = _db.Rows("SELECT * FROM sqlite_master ORDER BY rowid DESC");

        rows.Columns.Should().Equal("type", "name", "tbl_name", "rootpage", "sql");
        rows.Rows[0][1].Text.Should().Be("w");
        _db.Value("SELECT group_concat(rowid || ':' || rootpage, ' ') FROM sqlite_master").Text.Should().Be("1:2 2:3 3:4 4:5 5:0");
        _db.Value("SELECT sql FROM sqlite_master WHERE name = 'a'").Text.Should().Be("CREATE TABLE a(z)");
        _db.Value("SELECT count(*) FROM sqlite_master AS m JOIN pragma_table_info(m.name) AS c WHERE m.type = 'table'")
            .Should()
            .Be(SqlValue.From(5));
    }

    [Fact]
    public void Column_names_and_common_table_expressions_are_unchanged()
    {
        _db.Rows("SELECT (SELECT count(*) FROM main.sqlite_master), 1")
            .Columns.Should()
            .Equal("(SELECT count(*) FROM main.sqlite_master)", "1");
        _db.Value("WITH sqlite_schema(name) AS (VALUES ('mine')) SELECT name FROM sqlite_schema").Text.Should().Be("mine");
        _db.Rows("SELECT name FROM pragma_table_list('b')").Rows.Should().HaveCount(1);
    }

    [Fact]
    public void Text_mentioning_the_schema_table_is_unchanged()
    {
        _db.Value("SELECT 'FROM sqlite_master' || \"one\" FROM w /* FROM sqlite_master */").Text.Should().Be("FROM sqlite_master1");
        _db.Do("CREATE VIEW names AS SELECT name FROM sqlite_master");
        _db.Value("SELECT sql FROM sqlite_master WHERE name = 'names'")
            .Text.Should()
            .Be("CREATE VIEW names AS SELECT name FROM sqlite_master");
        _db.Fail("DELETE FROM sqlite_master").Detail.Should().Contain("sqlite_master");
    }

    [Fact]
    public void Copy_of_the_schema_table_contains_only_user_tables()
    {
        _db.Do("CREATE TABLE copy AS SELECT * FROM sqlite_master");

        _db.Value("SELECT count(*) FROM copy").Should().Be(SqlValue.From(5));
    }
}
