using DistDb.Node.Commands;
using DistDb.Node.Database.Reads;
using DistDb.Node.Database.Writes;
using DistDb.Tests.Support;
using DistDb.Tests.Support.Sql;
using static DistDb.Tests.Support.Sql.TestDatabase;

namespace DistDb.Tests.Unit.Database;

public sealed class VacuumTests : IDisposable
{
    private const string Numbers = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 10000)";
    private const string UsedPages = "SELECT page_count - freelist_count FROM pragma_page_count, pragma_freelist_count";

    private readonly TestDatabase _database = new();

    public void Dispose() => _database.Dispose();

    [Theory]
    [InlineData("(id INTEGER PRIMARY KEY, a TEXT)")]
    [InlineData("(id, a TEXT)")]
    [InlineData("(id PRIMARY KEY, a TEXT) WITHOUT ROWID")]
    public void Half_empty_pages_are_filled(string definition)
    {
        var empty = _database.Value(UsedPages).Integer;
        _database.Do(
            $"CREATE TABLE t {definition}",
            $"{Numbers} INSERT INTO t SELECT i, hex(randomblob(100)) FROM n",
            "UPDATE t SET a = NULL"
        );
        using var snapshot = _database.Readers.BeginSnapshot(out _)!;

        _database.Do("VACUUM");

        (_database.Value(UsedPages).Integer - empty).Should().BeLessThan(35, "SQLite needs 20 to 30");
        var read = snapshot.Query(Sql("SELECT count(*) FROM t"), new(TimeSpan.FromMinutes(1)), default);
        read.Should().BeOfType<ReadOutcome.RowsRead>().Which.Rows.Rows[0][0].Integer.Should().Be(10_000);
    }

    [Fact]
    public void Content_and_settings_stay_the_same()
    {
        using var database = new TestDatabase { ChangesBytesMax = 1 << 20 };
        database.Do(
            "CREATE TABLE parent (id INTEGER PRIMARY KEY AUTOINCREMENT, a REAL CHECK (a > 0), b AS (a * 2) STORED, c AS (a + 1))",
            "CREATE TABLE child (p REFERENCES parent ON DELETE CASCADE, rowid UNIQUE ON CONFLICT IGNORE)",
            "CREATE TABLE hidden (rowid, oid, _rowid_)",
            "CREATE TABLE vacuum_0 (a ANY, b INTEGER PRIMARY KEY DESC) STRICT",
            "CREATE VIRTUAL TABLE search USING fts5(a)",
            "CREATE INDEX partial ON parent (c) WHERE a > 1",
            "INSERT INTO parent (id, a) VALUES (3, 1), (9, 2.5)",
            "INSERT INTO child (oid, p, rowid) VALUES (-5, 3, '1'), (70, 9, x'00')",
            "INSERT INTO hidden VALUES (1, 1, 1), (2, 2, 2)",
            "DELETE FROM hidden WHERE oid = 1",
            "INSERT INTO vacuum_0 VALUES ('1', 8), (1.0, 4)",
            "INSERT INTO search VALUES ('word')",
            "ALTER TABLE child ADD COLUMN late TEXT DEFAULT 5",
            "UPDATE sqlite_sequence SET seq = 1",
            "CREATE TRIGGER counted AFTER DELETE ON child BEGIN INSERT INTO hidden VALUES (0, 0, 0); END"
        );
        string[] queries =
        [
            "SELECT rowid, * FROM sqlite_master",
            "SELECT rowid, * FROM sqlite_sequence",
            "SELECT * FROM parent",
            "SELECT oid, * FROM child",
            "SELECT * FROM hidden",
            "SELECT rowid, * FROM vacuum_0",
            "SELECT rowid, * FROM search('word')",
        ];
        var before = Read();

        database.Do("VACUUM");

        Read().Should().Equal(before);
        database.Writer.HasChanges.Should().BeFalse();
        database.Fail("INSERT INTO parent (a) VALUES (0)").Code.Should().Be(FailureCode.Constraint);
        database.Do("DELETE FROM parent");
        database.Writer.HasChanges.Should().BeTrue();
        database.Value("SELECT count(*) FROM hidden").Integer.Should().Be(3, "foreign keys and triggers work again");

        List<DistDb.Data.Core.SqlValue> Read() => [.. queries.SelectMany(sql => database.Rows(sql).Rows).SelectMany(row => row)];
    }

    [Fact]
    public void Indexes_keep_their_rows_in_the_schema_their_statistics_and_their_constraints()
    {
        _database.Do(
            "CREATE TABLE t (a UNIQUE, b)",
            "CREATE UNIQUE INDEX \"by b\" ON t (-b) WHERE b > 0",
            "CREATE TABLE later (a)",
            $"{Numbers} INSERT INTO t SELECT i, i * 7919 % 10007 FROM n",
            "ANALYZE"
        );
        const string Schema = "SELECT group_concat(rowid || name) || (SELECT group_concat(stat) FROM sqlite_stat1) FROM sqlite_master";
        var before = _database.Value(Schema);

        _database.Do("VACUUM", "INSERT OR IGNORE INTO t VALUES (0, 7919), (-1, 20000)");

        _database.Value(Schema).Should().Be(before);
        _database.Value("SELECT count(*) FROM t").Integer.Should().Be(10_001);
        _database.Value("PRAGMA integrity_check").Text.Should().Be("ok");
    }

    [Fact]
    public void Generated_columns_are_not_computed_again()
    {
        _database.Do(
            "CREATE TABLE stored (doc TEXT, env TEXT AS (json_object('doc', doc)) STORED)",
            "INSERT INTO stored VALUES (json('[1]'))",
            "CREATE TABLE failing AS SELECT 'no JSON' AS doc",
            "ALTER TABLE failing ADD COLUMN a AS (doc ->> '$.a')"
        );
        var before = _database.Value("SELECT env FROM stored");

        _database.Do("VACUUM");

        _database.Value("SELECT env FROM stored").Should().Be(before);
    }

    [Fact]
    public void It_changes_nothing_if_it_exceeds_its_time_limit()
    {
        _database.Do("CREATE TABLE t (a CHECK (a > 0))", $"{Numbers} INSERT INTO t SELECT i FROM n");
        var before = ContentHash.Of(_database.Path);
        _database.Fail(_database.Command(Sql("VACUUM")), limit: TimeSpan.Zero).Code.Should().Be(FailureCode.Timeout);
        ContentHash.Of(_database.Path).Should().Be(before);
        _database.Execute("INSERT INTO t VALUES (0)").Should().BeOfType<WriteOutcome.Failed>();
    }
}
