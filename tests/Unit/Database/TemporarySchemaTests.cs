using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Node.Database.Writes;
using DistDb.Node.Engine;
using DistDb.Node.Engine.Statements;
using DistDb.Tests.Support.Sql;
using static DistDb.Tests.Support.Sql.TestDatabase;

namespace DistDb.Tests.Unit.Database;

/// <summary>A write can use temporary tables, and leaves nothing that a replica with another past would not have.</summary>
public sealed class TemporarySchemaTests : IDisposable
{
    private const string Leftovers = "SELECT (SELECT count(*) FROM sqlite_temp_master), (SELECT group_concat(name) FROM sqlite_sequence)";

    private readonly TestDatabase _db = new() { ChangesBytesMax = 1 << 20 };

    public TemporarySchemaTests() => _db.Do("CREATE TABLE t(id INTEGER PRIMARY KEY AUTOINCREMENT, a)", "INSERT INTO t VALUES (1, 1)");

    public void Dispose() => _db.Dispose();

    [Theory]
    [InlineData("CREATE TEMP TABLE x(a); CREATE INDEX i ON x(a); INSERT INTO x VALUES (5); INSERT INTO t(a) SELECT a FROM x")]
    [InlineData("CREATE TABLE temp.x AS SELECT 5 AS a; CREATE TEMP VIEW v AS SELECT * FROM x; INSERT INTO t(a) SELECT a FROM v")]
    [InlineData("CREATE TEMP TABLE x(id INTEGER PRIMARY KEY AUTOINCREMENT); INSERT INTO x VALUES (5); INSERT INTO t(a) SELECT id FROM x")]
    [InlineData("CREATE TEMP TABLE x(a); DROP TABLE x; DROP TABLE IF EXISTS temp.x; INSERT INTO t(a) VALUES (5)")]
    [InlineData(
        "CREATE TEMP TABLE x(a PRIMARY KEY); CREATE TEMP TABLE \"y\"\"\"(a REFERENCES x); INSERT INTO x VALUES (5); "
            + "INSERT INTO \"y\"\"\" VALUES (5); INSERT INTO t(a) SELECT a FROM x"
    )]
    public void They_need_no_master_and_are_gone_for_the_next_write_of_the_entry(string script)
    {
        _db.Writer.Begin(_db.NextEntry());
        for (var i = 0; i < 4; i += 2)
        {
            Execute(script, i).Should().BeOfType<WriteOutcome.Succeeded>();
            var left = Execute(Leftovers, i + 1).Should().BeOfType<WriteOutcome.Succeeded>().Subject.Results[0].Rows!.Rows[0];
            (left[0].Integer, left[1].Text).Should().Be((0, "t"));
        }

        _db.Writer.Commit();

        _db.Value("SELECT sum(a) FROM t").Integer.Should().Be(11);

        WriteOutcome Execute(string sql, int ordinal) =>
            _db.Writer.Execute(Script(sql), ordinal, new(MayChangeSchema: false, TokenRole.Write), Timeout.InfiniteTimeSpan);
    }

    [Theory]
    [InlineData("CREATE TEMP TABLE T(a)", "would hide")]
    [InlineData("CREATE TEMP TABLE x(a); CREATE TABLE main.x(a)", "would hide")]
    [InlineData("CREATE TEMP TABLE x(a); ALTER TABLE t RENAME TO x", "would hide")]
    [InlineData("CREATE TEMP TABLE pragma_table_xinfo(a)", "would hide")]
    [InlineData("CREATE TEMP VIEW json_each AS SELECT 1", "would hide")]
    [InlineData("CREATE TEMP TABLE _distdb_state(a)", "reserved")]
    [InlineData("CREATE TEMP TABLE x(a); CREATE TRIGGER y AFTER INSERT ON x BEGIN SELECT 1; END", "Temporary triggers")]
    [InlineData("CREATE VIRTUAL TABLE temp.x USING fts5(a)", "virtual tables")]
    [InlineData("CREATE TEMP TABLE x(a); ALTER TABLE x ADD b", "ALTER TABLE")]
    [InlineData("CREATE TEMP TABLE x(a UNIQUE); ANALYZE x", "ANALYZE")]
    [InlineData("ANALYZE temp", "ANALYZE")]
    [InlineData("CREATE TEMP TABLE x(a NOT NULL); INSERT INTO x VALUES (NULL)", "NOT NULL")]
    public void A_rejected_write_leaves_nothing(string script, string message)
    {
        _db.Fail(Script(script)).Detail.Should().Contain(message);

        FirstRow(Leftovers)[0].Integer.Should().Be(0);
    }

    [Theory]
    [InlineData("CREATE TEMP TABLE x(a)")]
    [InlineData("CREATE TABLE temp.x(a)")]
    [InlineData("CREATE TEMP VIEW x AS SELECT 1")]
    [InlineData("CREATE VIEW temp.x AS SELECT 1")]
    public void They_require_a_transaction(string sql) => _db.Fail(sql).Detail.Should().Contain("only within a transaction");

    [Fact]
    public void The_check_does_not_rely_on_the_authorizer_for_triggers()
    {
        using var connection = Connection.OpenWriter(_db.Path + "-other");
        connection.RunInternal("CREATE TABLE t(a)");
        connection.RunInternal("CREATE TEMP TRIGGER x AFTER INSERT ON t BEGIN SELECT 1; END");

        TemporarySchema.Check(connection)!.Detail.Should().Be(TemporarySchema.Unsupported);
    }

    [Fact]
    public void They_work_beside_virtual_tables()
    {
        _db.Do("CREATE VIRTUAL TABLE docs USING fts5(a)", "CREATE VIRTUAL TABLE boxes USING rtree(id, x0, x1)");

        _db.Execute(
                Script(
                    "CREATE TEMP TABLE x AS SELECT 'word' AS a; INSERT INTO docs SELECT a FROM x; INSERT INTO boxes VALUES (1, 0, 1); "
                        + "INSERT INTO x SELECT id FROM boxes, docs('word')"
                )
            )
            .Should()
            .BeOfType<WriteOutcome.Succeeded>();

        _db.Do("INSERT INTO docs VALUES ('word')", "INSERT INTO docs(docs) VALUES ('integrity-check')");
        _db.Value("SELECT count(*) FROM docs('word'), boxes").Integer.Should().Be(2);
    }

    [Fact]
    public void Their_page_numbers_are_hidden_because_they_depend_on_earlier_writes() =>
        FirstRow("CREATE TEMP TABLE x(a); SELECT count(rootpage) FROM temp.sqlite_master")[0].Integer.Should().Be(0);

    private SqlValue[] FirstRow(string script) =>
        _db.Execute(Script(script)).Should().BeOfType<WriteOutcome.Succeeded>().Subject.Results[^1].Rows!.Rows[0];

    private WriteCommand Script(string script) =>
        _db.Transaction([.. StatementSplitter.Split(script).Select(statement => Sql(statement.Text))]);
}
