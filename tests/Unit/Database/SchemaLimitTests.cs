using System.Globalization;
using System.Runtime.CompilerServices;
using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Node.Database.Comparison;
using DistDb.Node.Database.Writes;
using DistDb.Node.Engine;
using DistDb.Node.Engine.Statements;
using DistDb.Tests.Support;
using DistDb.Tests.Support.Sql;

namespace DistDb.Tests.Unit.Database;

/// <summary>Internal statements derived from a user's schema work with every schema that SQLite accepts.</summary>
public sealed class SchemaLimitTests : IDisposable
{
    private const int ColumnCountMax = 2000;
    private const int LimitVariableNumber = 9;

    private readonly TestDatabase _db = new() { ChangesBytesMax = 1 << 20 };

    public static TheoryData<string, string> WideTables()
    {
        string Columns(int count, string suffix = "") =>
            string.Join(", ", Enumerable.Range(0, count).Select(i => string.Create(CultureInfo.InvariantCulture, $"c{i}{suffix}")));

        // A table without a rowid takes about a minute at the full width.
        var keyColumnCount = TestSize.Of(small: 400, large: ColumnCountMax);
        return new()
        {
            { "no key", $"CREATE TABLE t({Columns(ColumnCountMax)})" },
            { "an integer key", $"CREATE TABLE t(c0 INTEGER PRIMARY KEY, {Columns(ColumnCountMax, " INT")[8..]})" },
            { "a text key", $"CREATE TABLE t({Columns(ColumnCountMax)[..^5]}c1999 TEXT PRIMARY KEY)" },
            {
                "all columns as the key",
                $"CREATE TABLE t({Columns(keyColumnCount, " DEFAULT 0")}, PRIMARY KEY({Columns(keyColumnCount)})) WITHOUT ROWID"
            },
            { "virtual columns", $"CREATE TABLE t({Columns(ColumnCountMax - 1)}, c1999 AS (c0))" },
            { "stored columns", $"CREATE TABLE t({Columns(ColumnCountMax - 1)}, c1999 AS (c0) STORED)" },
            { "every name of the rowid", $"CREATE TABLE t({Columns(ColumnCountMax - 3)}, rowid, _rowid_, oid)" },
        };
    }

    [Theory]
    [Trait("Suite", "extended")]
    [MemberData(nameof(WideTables))]
    public void Tables_can_have_the_maximum_number_of_columns(string what, string create)
    {
        what.Should().NotBeEmpty();
        _db.Do(
            create,
            "INSERT INTO t(c0, c1) VALUES (1, 'a'), (2, 'b')",
            "UPDATE t SET c1 = 'c' WHERE c0 = 2",
            "DELETE FROM t WHERE c0 = 1"
        );

        Digest().Damage.Should().BeNull();
        Digest().Tables.Single(t => t.Name == "t").RowCount.Should().Be(1);
    }

    [Fact]
    public void CREATE_TABLE_AS_can_create_the_maximum_number_of_columns()
    {
        _db.Do($"CREATE TABLE t AS SELECT {string.Join(", ", Enumerable.Range(0, ColumnCountMax))}");

        Digest().Damage.Should().BeNull();
        _db.Writer.HasChanges.Should().BeTrue();
    }

    [Fact]
    public void Row_digest_includes_the_last_column_of_the_widest_table()
    {
        _db.Do(WideTables().First().Data.Item2, "INSERT INTO t(c1999) VALUES (1)");
        var before = Digest().Tables.Single(t => t.Name == "t");

        _db.Do("UPDATE t SET c1999 = 2");

        Digest().Tables.Single(t => t.Name == "t").Should().NotBe(before);
    }

    [Fact]
    public void Tables_named_like_pragma_functions_do_not_affect_internal_statements()
    {
        var names = "index_info index_list table_xinfo foreign_key_list user_version application_id".Split(' ');
        _db.Do(["CREATE TABLE t(a)", .. names.Select(name => $"CREATE TABLE pragma_{name}(a)"), "INSERT INTO t VALUES (1)"]);

        Digest().Damage.Should().BeNull();
        Digest().Tables.Single(t => t.Name == "t").RowCount.Should().Be(1);
    }

    [Fact]
    public void Stored_tables_match_the_table_list_of_SQLite()
    {
        _db.Do(
            "CREATE TABLE \"a b\"(a INTEGER PRIMARY KEY AUTOINCREMENT)",
            "CREATE TABLE w(a PRIMARY KEY, b) WITHOUT ROWID",
            "CREATE TABLE p(a TEXT PRIMARY KEY)",
            "CREATE VIEW v AS SELECT * FROM w",
            "CREATE VIRTUAL TABLE three USING fts3(x)",
            "CREATE VIRTUAL TABLE Four USING FTS4(x)",
            "CREATE VIRTUAL TABLE five USING fts5(x)",
            "CREATE VIRTUAL TABLE tree USING rtree_i32(i, a, b)",
            "CREATE TABLE five_more(a)"
        );
        var connection = ConnectionOf(_db.Writer);

        Read($"{StoredTables.All} ORDER BY name")
            .Should()
            .Equal(
                Read(
                    "SELECT name, wr FROM pragma_table_list WHERE schema = 'main' AND type IN ('table', 'shadow') "
                        + "AND name <> 'sqlite_schema' ORDER BY name"
                )
            );
        Read($"SELECT name, 0 FROM ({StoredTables.ShadowNames}) WHERE name IN (SELECT name FROM sqlite_master) ORDER BY name")
            .Should()
            .Equal(Read("SELECT name, 0 FROM pragma_table_list WHERE type = 'shadow' ORDER BY name"));

        List<(string Name, long Value)> Read(string sql)
        {
            using var list = connection.CreateInternal(sql);
            List<(string, long)> rows = [];
            while (list.Step())
            {
                rows.Add((list.Text(0), list.Integer(1)));
            }

            return rows;
        }
    }

    [Fact]
    public unsafe void Write_is_rejected_if_an_internal_statement_fails()
    {
        // The statement that fails lists the tables.
        _db.Do("CREATE TABLE t(a)");
        _db.Restart();
        var connection = ConnectionOf(_db.Writer);
        var max = connection.Sqlite.sqlite3_limit(connection.Handle, LimitVariableNumber, 0);

        var failure = _db.Fail("INSERT INTO t VALUES (1)");

        failure.Code.Should().Be(FailureCode.SqlError);
        failure.Detail.Should().Contain("cannot record this write").And.Contain("Nothing was changed");
        _ = connection.Sqlite.sqlite3_limit(connection.Handle, LimitVariableNumber, max);
        _db.Do("INSERT INTO t VALUES (2)");
        _db.Value("SELECT a FROM t").Should().Be(SqlValue.From(2));
    }

    [Theory]
    [InlineData("key")]
    [InlineData(null)]
    public unsafe void Failed_internal_statement_of_a_follower_is_no_result_to_vote_for(string? key)
    {
        _db.Do("CREATE TABLE t(a)");
        var write = _db.Log(_db.Command(TestDatabase.Sql("INSERT INTO t VALUES (1)"), key)).Single();
        _db.Restart();
        _db.Log(_db.Command(TestDatabase.Sql("DELETE FROM t")));
        var connection = ConnectionOf(_db.Writer);
        _ = connection.Sqlite.sqlite3_limit(connection.Handle, LimitVariableNumber, 0);
        _db.Writer.Begin(_db.NextEntry());

        // Storing the key fails, or else the commit.
        var apply = () =>
        {
            _db.Writer.Replay(write, 0, collectRows: false);
            _db.Writer.CommitUnlessRejected();
        };

        apply.Should().Throw<StorageFailedException>().Which.IsInternalError.Should().BeTrue();
    }

    public void Dispose() => _db.Dispose();

    [UnsafeAccessor(UnsafeAccessorKind.Field, Name = "_connection")]
    private static extern ref Connection ConnectionOf(DatabaseWriter writer);

    private DatabaseDigest Digest()
    {
        using var content = PinnedDatabase.Open("main", _db.Path, _db.Writer.AppliedIndex);
        return content.Digest();
    }
}
