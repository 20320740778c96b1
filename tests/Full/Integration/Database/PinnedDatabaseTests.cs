using DistDb.Node.Database;
using DistDb.Node.Database.Comparison;
using DistDb.Tests.Support;
using DistDb.Tests.Support.Sql;

namespace DistDb.Tests.Integration.Database;

public sealed class PinnedDatabaseTests : IDisposable
{
    private readonly TestDatabase _database = new();

    public PinnedDatabaseTests() =>
        _database.Do(
            "CREATE TABLE t(id INTEGER PRIMARY KEY, a, b)",
            "CREATE TABLE n(name TEXT PRIMARY KEY, v) WITHOUT ROWID",
            "CREATE TABLE p(x, y, PRIMARY KEY (x, y))",
            "CREATE TABLE r(rowid, _rowid_, oid)",
            "CREATE TABLE g(a INTEGER, twice GENERATED ALWAYS AS (a * 2) VIRTUAL, thrice GENERATED ALWAYS AS (a * 3) STORED)",
            "CREATE VIRTUAL TABLE f USING fts5(body)",
            "INSERT INTO t(a, b) VALUES (1, 'x'), (2.5, x'00ff'), (NULL, 'z')",
            "INSERT INTO n VALUES ('ann', 1), ('it''s', 2)",
            "INSERT INTO p VALUES (1, 'one'), (2, NULL)",
            "INSERT INTO r VALUES (1, 2, 3), (1, 2, 3)",
            "INSERT INTO g(a) VALUES (7)",
            "INSERT INTO f VALUES ('some words')",
            "ANALYZE"
        );

    public void Dispose() => _database.Dispose();

    [Fact]
    public void Digest_contains_all_tables_including_shadow_tables()
    {
        var digest = Digest();
        digest.Damage.Should().BeNull();
        digest
            .Tables.Select(t => t.Name)
            .Should()
            .Contain([
                "sqlite_schema",
                "t",
                "n",
                "p",
                "r",
                "g",
                "f_data",
                "f_content",
                "sqlite_stat1",
                "_distdb_state",
                "_distdb_requests",
                "_distdb_request_totals",
            ]);
        digest.Tables.Select(t => t.Name).Should().NotContain("f");
        digest.Tables.Single(t => t.Name == "t").RowCount.Should().Be(3);
    }

    [Theory]
    [InlineData("UPDATE t SET a = 1.0 WHERE id = 1", "t")] // another storage class of the same number
    [InlineData("UPDATE t SET a = '1' WHERE id = 1", "t")]
    [InlineData("UPDATE t SET b = 'y' WHERE id = 1", "t")]
    [InlineData("UPDATE t SET id = 9 WHERE id = 1", "t")]
    [InlineData("DELETE FROM n WHERE v = 2", "n")]
    [InlineData("INSERT INTO p VALUES (3, x'ab')", "p")]
    [InlineData("UPDATE r SET oid = 4", "r")]
    [InlineData("UPDATE g SET a = 8", "g")]
    [InlineData("INSERT INTO f VALUES ('more')", "f_content")]
    [InlineData("DELETE FROM sqlite_stat1 WHERE tbl = 'p'", "sqlite_stat1")]
    [InlineData("CREATE INDEX i ON t(a)", "sqlite_schema")]
    [InlineData("DROP TABLE g", "sqlite_schema")]
    [InlineData("UPDATE _distdb_state SET time_ms = 2", "_distdb_state")]
    [InlineData("INSERT INTO _distdb_requests VALUES ('k', x'00', 1, 1, x'00')", "_distdb_requests")]
    public void Digests_identify_the_table_of_a_change(string change, string table)
    {
        var before = Digest();
        _database.Writer.Dispose();
        FilePages.ChangeWithChecksums(_database.Path, change);

        var after = Digest();
        after.Damage.Should().BeNull();
        before.Tables.Except(after.Tables).Concat(after.Tables.Except(before.Tables)).Select(t => t.Name).Should().Contain(table);
    }

    [Fact]
    public void Snapshot_is_unaffected_by_later_writes()
    {
        using var pinned = Pin();
        var before = pinned.Digest();
        _database.Do("DELETE FROM t", "CREATE TABLE later(a)");
        pinned.Digest().Hash.Should().Be(before.Hash);
        Digest().Hash.Should().NotBe(before.Hash);
    }

    [Fact]
    public void Digest_of_a_small_database_is_small()
    {
        // A cluster may have thousands of databases, whose digests are in memory at the same time.
        using var empty = new TestDatabase();
        empty.Do("CREATE TABLE one (a)", "INSERT INTO one VALUES (1)");
        using var pinned = PinnedDatabase.Open("empty", empty.Path, empty.Writer.AppliedIndex);
        ContentCodec.Encode(pinned.Digest().Tables).Length.Should().BeLessThan(2048);
    }

    [Fact]
    public void Copied_file_has_the_same_digest()
    {
        var copy = _database.Path + ".copy";
        Pin().CopyTo(copy);
        using var pinned = PinnedDatabase.Open("main", copy, _database.Writer.AppliedIndex);
        var digest = pinned.Digest();
        digest.Hash.Should().Be(Digest().Hash);
        ContentCodec.DecodeTables(ContentCodec.Encode(digest.Tables)).Should().Equal(digest.Tables);
    }

    [Fact]
    public void File_at_another_index_is_reported_as_replaced()
    {
        this.Invoking(_ => PinnedDatabase.Open("main", _database.Path, _database.Writer.AppliedIndex + 1).Dispose())
            .Should()
            .Throw<DatabaseTamperedException>()
            .WithMessage("*the file was replaced*");
    }

    [Fact]
    public void Overwritten_page_is_reported_with_its_table()
    {
        _database.Do(
            "WITH RECURSIVE c(n) AS (SELECT 10 UNION ALL SELECT n + 1 FROM c WHERE n < 5000) INSERT INTO t SELECT n, n, 'row ' || n FROM c"
        );
        var index = _database.Writer.AppliedIndex;
        _database.Writer.Checkpoint().Should().Be(index);
        _database.Writer.Dispose();
        FilePages.Overwrite(_database.Path, "row 4321");
        using var pinned = PinnedDatabase.Open("main", _database.Path, index);
        var digest = pinned.Digest();
        digest.Damage.Should().NotBeNull();
        digest.Tables.Where(t => t.IsDamaged).Select(t => t.Name).Should().Equal("t");
        ContentCodec.DecodeTables(ContentCodec.Encode(digest.Tables)).Should().Equal(digest.Tables);
    }

    /// <summary>
    /// Normal statements can cause this, so every replica has the same state. SQLite's integrity check reports it since 3.44.
    /// </summary>
    [Fact]
    public void Full_text_index_with_different_content_is_not_damage()
    {
        _database.Do(
            "CREATE VIRTUAL TABLE contentless USING fts4(x, content='')",
            "INSERT INTO contentless(docid, x) VALUES (1, 'a')",
            "CREATE VIRTUAL TABLE elsewhere USING fts4(a, content='t')",
            "INSERT INTO elsewhere(docid, a) VALUES (1, 'other text')",
            "DELETE FROM t WHERE id = 1"
        );
        Digest().Damage.Should().BeNull();
    }

    [Fact]
    public void Digest_calculation_can_be_cancelled()
    {
        _database.Do(
            "WITH RECURSIVE c(n) AS (SELECT 10 UNION ALL SELECT n + 1 FROM c WHERE n < 50000) INSERT INTO t SELECT n, n, 'row ' || n FROM c"
        );
        using var pinned = Pin();
        this.Invoking(_ => pinned.Digest(cancellationToken: new(canceled: true))).Should().Throw<OperationCanceledException>();
    }

    [Fact]
    public async Task No_other_program_can_write_while_the_writer_is_open()
    {
        Prerequisites.Program("sqlite3");
        await this.Awaiting(_ => SqliteProgram.RunAsync(_database.Path, "UPDATE t SET a = 0"))
            .Should()
            .ThrowAsync<Exception>()
            .WithMessage("*database is locked*");
        (await SqliteProgram.RunAsync(_database.Path, "SELECT count(*) FROM t")).Trim().Should().Be("3");
        _database.Do("INSERT INTO t(a) VALUES (4)");
        _database.Fail("INSERT INTO nosuch VALUES (1)");
        _database.Writer.Checkpoint().Should().Be(_database.Writer.AppliedIndex);
        await this.Awaiting(_ => SqliteProgram.RunAsync(_database.Path, "DROP TABLE t"))
            .Should()
            .ThrowAsync<Exception>()
            .WithMessage("*database is locked*");
    }

    private PinnedDatabase Pin() => PinnedDatabase.Open("main", _database.Path, _database.Writer.AppliedIndex);

    private DatabaseDigest Digest()
    {
        using var pinned = Pin();
        return pinned.Digest();
    }
}
