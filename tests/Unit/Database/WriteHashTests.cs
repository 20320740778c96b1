using System.Runtime.CompilerServices;
using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Node.Database.Writes;
using DistDb.Node.Engine.Changes;
using DistDb.Tests.Support.Sql;

namespace DistDb.Tests.Unit.Database;

/// <summary>A replica notices a write that changes other rows than on the leader, even if their number and the last id are equal.</summary>
public sealed class WriteHashTests
{
    private const string Copy = "INSERT INTO t SELECT n FROM source";

    [Theory]
    [InlineData(Copy, "CREATE TABLE t(a)")]
    [InlineData(Copy, "CREATE TABLE t(a PRIMARY KEY) WITHOUT ROWID")]
    [InlineData(Copy, "CREATE VIRTUAL TABLE t USING fts5(a, content='')")]
    [InlineData("INSERT INTO t(docid, a) SELECT 1, n FROM source", "CREATE VIRTUAL TABLE t USING fts4(a, content='')")]
    [InlineData("INSERT INTO t SELECT 1, n, 9 FROM source", "CREATE VIRTUAL TABLE t USING rtree(id, low, high)")]
    [InlineData("INSERT INTO t SELECT iif(n = 1, 'a', x'61') FROM source", "CREATE TABLE t(a)")]
    [InlineData("INSERT INTO t SELECT column1 FROM source, (VALUES (1), (2)) ORDER BY n = column1", "CREATE TABLE t(a)")]
    [InlineData("UPDATE t SET a = 0 WHERE a IN source", "CREATE TABLE t(a)", "INSERT INTO t VALUES (1), (2)")]
    [InlineData("DELETE FROM t WHERE a IN source", "CREATE TABLE t(a)", "INSERT INTO t VALUES (1), (2)")]
    [InlineData("DELETE FROM t", "CREATE TABLE t(a INTEGER PRIMARY KEY)", Copy)]
    [InlineData("DELETE FROM source", "CREATE TABLE t(a)", $"CREATE TRIGGER g BEFORE DELETE ON source BEGIN {Copy}; END")]
    [InlineData("INSERT INTO sqlite_sequence SELECT 't', n FROM source", "CREATE TABLE t(a INTEGER PRIMARY KEY AUTOINCREMENT)")]
    [InlineData("CREATE TABLE t AS SELECT n FROM source")]
    [InlineData("CREATE TABLE t AS SELECT * FROM named")]
    [InlineData("ALTER TABLE named ADD b")]
    [InlineData("ANALYZE", "CREATE TABLE t AS SELECT 1 UNION SELECT n FROM source")]
    public void Other_rows_or_definitions_are_a_mismatch(string sql, params string[] setup)
    {
        using TestDatabase leader = Create(1, setup),
            different = Create(2, setup),
            equal = Create(1, setup);
        var entry = new LeaderEntry(leader.Writer, leader.NextEntry());
        entry.Execute(sql).Should().BeOfType<WriteOutcome.Succeeded>();

        // Without a change feed, with one that overflows at once, and with a large one.
        foreach (var feedBytes in (long[])[0, 1, 1 << 20])
        {
            var context = leader.NextEntry() with { ChangesBytesMax = feedBytes };
            entry.ReplayOn(equal.Writer, context);
            entry
                .Invoking(e => e.ReplayOn(different.Writer, context))
                .Should()
                .Throw<ReplayMismatchException>()
                .WithMessage($"*different rows or definitions*\"{SqlNormalizer.Normalize(sql)}\"*");
            equal.Writer.Rollback();
            different.Writer.Rollback();
        }
    }

    /// <summary>Logs and archives contain these hashes, so later versions must compute the same.</summary>
    [Fact]
    public void Hash_never_changes()
    {
        using var database = new TestDatabase();
        var write = database.Transaction(
            TestDatabase.Sql("CREATE TABLE t(id INTEGER PRIMARY KEY AUTOINCREMENT, a)"),
            TestDatabase.Sql("INSERT INTO t(a) VALUES (1), (2.5), ('three'), (x'04'), (NULL)"),
            TestDatabase.Sql("UPDATE t SET id = id * id * id WHERE id < 3"),
            TestDatabase.Sql("DELETE FROM t WHERE id = 3"),
            TestDatabase.Sql("UPDATE sqlite_sequence SET seq = 10"),
            TestDatabase.Sql("ANALYZE")
        );

        var outcome = database.Execute(write);

        outcome.Should().BeOfType<WriteOutcome.Succeeded>().Which.Effect.Hash.Should().Be(2913729489687717215UL);
    }

    /// <summary>Passing through SQLite, it would end the process. If it were ignored, the hash would lack a row.</summary>
    [Fact]
    public void Exception_in_the_hook_is_thrown_after_the_statement()
    {
        using var database = Create(1, []);
        OldKeyOf(CaptureOf(database.Writer)) = null;

        database.Invoking(d => d.Execute("UPDATE source SET n = 2")).Should().Throw<NullReferenceException>();

        database.Restart();
        database.Value("SELECT n FROM source").Integer.Should().Be(1);
    }

    [UnsafeAccessor(UnsafeAccessorKind.Field, Name = "_changes")]
    private static extern ref ChangeCapture CaptureOf(DatabaseWriter writer);

    [UnsafeAccessor(UnsafeAccessorKind.Field, Name = "_oldKey")]
    private static extern ref WireWriter? OldKeyOf(ChangeCapture capture);

    private static TestDatabase Create(int n, string[] setup)
    {
        var database = new TestDatabase();
        database.Do([$"CREATE TABLE source AS SELECT {n} AS n", $"CREATE TABLE named(a{n})", .. setup]);
        return database;
    }
}
