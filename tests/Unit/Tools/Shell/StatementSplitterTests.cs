using DistDb.Data.Core;
using DistDb.Tools;

namespace DistDb.Tests.Unit.Tools.Shell;

public sealed class StatementSplitterTests
{
    [Theory]
    [InlineData("SELECT 1; SELECT 2;", "SELECT 1|SELECT 2")]
    [InlineData(" ;; SELECT 1 ;;", "SELECT 1")]
    [InlineData("SELECT ';', \"a;b\", `c;`, [d;] ; SELECT 'it''s;'", "SELECT ';', \"a;b\", `c;`, [d;]|SELECT 'it''s;'")]
    [InlineData("-- one; two\nSELECT 1 -- ; '\n;/* ; ' */ SELECT /*/ ; */ 2;", "SELECT 1 -- ; '|SELECT /*/ ; */ 2")]
    [InlineData("SELECT 4 - 3, 4 / 2, 4--3;\n;", "SELECT 4 - 3, 4 / 2, 4--3;")]
    [InlineData(
        "CREATE TRIGGER t AFTER INSERT ON a BEGIN SELECT CASE WHEN 1 THEN 2 END; DELETE FROM b; END; SELECT 1;",
        "CREATE TRIGGER t AFTER INSERT ON a BEGIN SELECT CASE WHEN 1 THEN 2 END; DELETE FROM b; END|SELECT 1"
    )]
    [InlineData(
        "create temp trigger t after insert on a begin select 1; end; select 2",
        "create temp trigger t after insert on a begin select 1; end|select 2"
    )]
    [InlineData("CREATE TABLE trigger_ (a); SELECT 1;", "CREATE TABLE trigger_ (a)|SELECT 1")]
    [InlineData("BEGIN; SELECT 1; END;", "BEGIN|SELECT 1|END")]
    public void Scripts_are_split_into_statements_like_in_SQLite(string sql, string statements)
    {
        var splitter = new StatementSplitter();
        var found = splitter.Add(sql).ToList();
        if (splitter.End() is { } rest)
        {
            found.Add(rest);
        }

        string.Join('|', found.Select(statement => statement.Text)).Should().Be(statements);
    }

    [Theory]
    [InlineData("SELECT 1;", true)]
    [InlineData("SELECT 1; -- done", true)]
    [InlineData("", true)]
    [InlineData("SELECT 1", false)]
    [InlineData("SELECT '1;", false)]
    [InlineData("SELECT 1; /* more", false)]
    [InlineData("CREATE TRIGGER t AFTER INSERT ON a BEGIN SELECT 1;", false)]
    public void Incomplete_statements_are_detected(string sql, bool isComplete) =>
        StatementSplitter.IsComplete(sql).Should().Be(isComplete);

    [Theory]
    [InlineData("SELECT 1", "SELECT 1;")]
    [InlineData("SELECT 1 -- one", "SELECT 1 -- one\n;")]
    [InlineData("SELECT 1 -- one\n", "SELECT 1 -- one\n;")]
    [InlineData("SELECT 1 /* one */", "SELECT 1 /* one */;")]
    [InlineData("SELECT 1 /* one", "SELECT 1 /* one */;")]
    [InlineData("SELECT '-- one'", "SELECT '-- one';")]
    [InlineData("SELECT 1 /* -- one */ -- /*", "SELECT 1 /* -- one */ -- /*\n;")]
    public void Trailing_comments_are_closed_before_text_is_appended(string sql, string expected) =>
        $"{StatementSplitter.CloseComment(sql)};".Should().Be(expected);

    [Theory]
    [InlineData("insert into t values (1)", "INSERT")]
    [InlineData("WITH a AS (SELECT 1), \"insert\" (b) AS (DELETE) SELECT * FROM a", "SELECT")]
    [InlineData("WITH RECURSIVE a AS NOT MATERIALIZED (SELECT 1) /* SELECT */ delete FROM t", "DELETE")]
    [InlineData("WITH", "WITH")]
    public void The_verb_is_the_main_keyword_of_a_statement(string sql, string verb) => new StatementShape(sql).Verb.Should().Be(verb);

    [Fact]
    public async Task Scripts_can_contain_shell_commands_between_statements()
    {
        var script = new StringReader("-- a\n\nSELECT\n 1;\n.mode csv\nSELECT 'x\n.mode\n';  SELECT 2;\n");
        var found = new List<ScriptStatement>();
        await foreach (var statement in ScriptReader.ReadAsync(script))
        {
            found.Add(statement);
        }

        found.Should().Equal(new("SELECT\n 1", 3), new(".mode csv", 5), new("SELECT 'x\n.mode\n'", 6), new("SELECT 2", 8));
    }
}
