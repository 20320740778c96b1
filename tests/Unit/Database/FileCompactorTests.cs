using DistDb.Node.Database.Reads;
using DistDb.Node.Engine;
using DistDb.Tests.Support;
using DistDb.Tests.Support.Sql;
using static DistDb.Tests.Support.Sql.TestDatabase;

namespace DistDb.Tests.Unit.Database;

public sealed class FileCompactorTests
{
    private const string Fill =
        "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 3000) "
        + "INSERT INTO t(a, b) SELECT i, hex(randomblob(500)) FROM n";

    [Theory]
    [InlineData("DELETE FROM t WHERE a % 3 <> 0", true)]
    [InlineData("DELETE FROM t WHERE a % 5 = 0", false)]
    [InlineData("DELETE FROM t WHERE a > 2900", false)]
    public void A_file_gets_smaller_if_many_of_its_pages_are_free(string delete, bool isSmaller)
    {
        using var database = Create(new());
        database.Execute(delete);
        var content = ContentHash.Of(database.Path);
        var bytes = Checkpoint(database);
        Compact(database);
        (Checkpoint(database) < bytes * 0.7).Should().Be(isSmaller);
        ContentHash.Of(database.Path).Should().Be(content, "it includes the rowids");
    }

    [Fact]
    public void Vacuum_returns_all_free_pages()
    {
        using var database = Create(new() { FreePercentMax = 100 });
        database.Execute("DELETE FROM t WHERE a > 2900");
        Compact(database);
        FreePages(database).Should().BePositive();
        database.Execute("VACUUM");
        Compact(database);
        FreePages(database).Should().Be(0);
    }

    [Fact]
    public void Reads_continue_during_a_compaction()
    {
        using var database = Create(new());
        database.Execute("DELETE FROM t WHERE a % 3 <> 0");
        using var snapshot = database.Readers.BeginSnapshot(out _)!;
        Count().Should().Be(1000);
        Compact(database);
        Count().Should().Be(1000);
        database.Value("SELECT count(*) FROM t").Integer.Should().Be(1000);

        long Count() =>
            snapshot
                .Query(Sql("SELECT count(*) FROM t"), new(TimeSpan.FromMinutes(1)), default)
                .Should()
                .BeOfType<ReadOutcome.RowsRead>()
                .Subject.Rows.Rows[0][0]
                .Integer;
    }

    private static TestDatabase Create(DatabaseOptions options)
    {
        var database = new TestDatabase(options);
        database.Execute("CREATE TABLE t(a, b)");
        database.Execute(Fill);
        return database;
    }

    private static void Compact(TestDatabase database)
    {
        for (var steps = 0; database.Writer.Compact(); steps++)
        {
            steps.Should().BeLessThan(100_000);
        }
    }

    private static long Checkpoint(TestDatabase database)
    {
        database.Writer.Checkpoint().Should().NotBeNull();
        return new FileInfo(database.Path).Length;
    }

    private static long FreePages(TestDatabase database) => database.Value("PRAGMA freelist_count").Integer;
}
