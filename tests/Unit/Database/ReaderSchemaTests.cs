using DistDb.Node.Commands;
using DistDb.Node.Database.Reads;
using DistDb.Node.Engine;
using DistDb.Tests.Support.Sql;
using static DistDb.Tests.Support.Sql.TestDatabase;

namespace DistDb.Tests.Unit.Database;

/// <summary>A pooled reader behaves like a new connection, whatever it has compiled before.</summary>
public sealed class ReaderSchemaTests : IDisposable
{
    private readonly TestDatabase _db = new(new() { ReaderCount = 1 });

    public ReaderSchemaTests()
    {
        _db.Do("CREATE TABLE t(a, b)", "CREATE VIEW constant AS SELECT 1 AS n", "CREATE VIEW replaced AS SELECT 1 AS a");
        _db.Rows("SELECT * FROM t");
    }

    public void Dispose() => _db.Dispose();

    [Theory]
    [InlineData("ALTER TABLE t ADD COLUMN c", "INSERT INTO t VALUES (1, 2, 3)")]
    [InlineData("ALTER TABLE t DROP COLUMN b", "INSERT INTO t VALUES (1)")]
    [InlineData("ALTER TABLE t ADD COLUMN c", "SELECT * FROM t UNION SELECT 1, 2, 3")]
    [InlineData("ALTER TABLE t ADD COLUMN c", "SELECT * FROM t ORDER BY 3")]
    [InlineData("ALTER TABLE t DROP COLUMN b", "ALTER TABLE t ADD COLUMN b")]
    [InlineData("DROP TABLE t", "CREATE TABLE t(a)")]
    [InlineData("CREATE UNIQUE INDEX i ON t(a)", "INSERT INTO t VALUES (1, 2) ON CONFLICT (a) DO NOTHING")]
    [InlineData("CREATE INDEX i ON t(a)", "EXPLAIN QUERY PLAN SELECT * FROM t WHERE a = 1")]
    [InlineData("CREATE TABLE u(a UNIQUE REFERENCES t(a))", "PRAGMA index_list(u)")]
    [InlineData("CREATE TABLE u(a UNIQUE REFERENCES t(a))", "PRAGMA foreign_key_list(u)")]
    [InlineData("DROP VIEW constant; CREATE VIEW constant AS SELECT 2 AS m", "SELECT * FROM constant")]
    [InlineData("DROP VIEW replaced; CREATE TABLE replaced(a)", "INSERT INTO replaced VALUES (1)")]
    public void Statements_are_compiled_against_the_current_schema(string change, string sql)
    {
        var before = Describe(_db.Query(sql));
        _db.Do(change.Split("; "));

        using var snapshot = _db.Readers.BeginSnapshot(out _)!;
        var expected = snapshot.Query(Sql(sql), new(Timeout.InfiniteTimeSpan), CancellationToken.None);
        expected.Should().NotBeOfType<ReadOutcome.Failed>();
        Describe(_db.Query(sql)).Should().Be(Describe(expected)).And.NotBe(before);
    }

    [Fact]
    public void A_token_gets_half_of_the_read_transactions()
    {
        var greedy = Enumerable.Range(0, DatabaseOptions.SnapshotsMax).Select(_ => _db.Readers.BeginSnapshot(out var _, "greedy")).ToList();
        using var other = _db.Readers.BeginSnapshot(out _, "other");

        greedy.Count(snapshot => snapshot is not null).Should().Be(DatabaseOptions.SnapshotsMax / 2);
        other.Should().NotBeNull();
        greedy.ForEach(snapshot => snapshot?.Dispose());
    }

    [Theory]
    [InlineData("PRAGMA foreign_keys = ON")]
    [InlineData("PRAGMA recursive_triggers = OFF")]
    [InlineData("PRAGMA encoding = 'UTF-8'")]
    [InlineData("PRAGMA threads = 1")]
    public void Pragma_works_again_after_other_statements(string pragma)
    {
        for (var i = 0; i < 3; i++)
        {
            _db.Query(pragma).Should().BeOfType<ReadOutcome.RowsRead>();
            _db.Query($"CREATE TABLE other{i}(a)").Should().BeOfType<ReadOutcome.NotARead>();
            _db.Query(pragma).Should().BeOfType<ReadOutcome.RowsRead>();
            _db.Do($"CREATE TABLE other{i}(a)");
        }
    }

    [Fact]
    public void Cached_ALTER_TABLE_works_after_other_statements()
    {
        const string Alter = "ALTER TABLE t ADD COLUMN c CHECK (c IS NULL)";

        // The writer caches a statement even if this client may not execute it.
        _db.Fail(_db.Command(Sql(Alter)), maySchema: false).Code.Should().Be(FailureCode.NotMaster);
        _db.Do("INSERT INTO t VALUES (1, 2)");
        _db.Execute(_db.Transaction(Sql("PRAGMA foreign_keys = OFF"), Sql("INSERT INTO t VALUES (3, 4)")));
        _db.Do(Alter);
        _db.Rows("SELECT * FROM t").Columns.Should().Equal("a", "b", "c");
    }

    private static string Describe(ReadOutcome outcome) =>
        outcome is ReadOutcome.RowsRead { Rows: var rows }
            ? $"{string.Join(',', rows.Columns)}: {string.Join(',', rows.Rows.SelectMany(row => row))}"
            : outcome.ToString();
}
