using DistDb.Node.Commands;
using DistDb.Node.Database.Writes;
using DistDb.Tests.Support.Sql;

namespace DistDb.Tests.Unit.Database;

public sealed class SizeLimitTests : IDisposable
{
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("distdb-size-limit-");

    public void Dispose() => _folder.Delete(recursive: true);

    [Theory]
    [InlineData("TABLE t(a, b, c)")]
    [InlineData("VIRTUAL TABLE t USING fts5(a, b, c)")]
    [InlineData("VIRTUAL TABLE t USING rtree(a, b, c)")]
    public void Replica_applies_writes_beyond_its_limit_and_as_the_leader_accepts_deletes(string table)
    {
        var path = Path.Combine(_folder.FullName, "main.db");
        using (var follower = Open())
        {
            follower.Begin(new(1, 0, 0));
            string[] log = [$"CREATE {table}", "INSERT INTO t VALUES (1, 2, 3)", "CREATE TABLE large AS SELECT zeroblob(3000000)"];
            foreach (var (ordinal, sql) in log.Index())
            {
                follower.Apply(new(Write(sql), default), ordinal, collectRows: false).Should().BeOfType<WriteOutcome.Succeeded>();
            }

            follower.Commit();
        }

        using var leader = Open();
        LeaderEntry entry = new(leader, new(2, 0, 0));
        entry.Execute("DELETE FROM t").Should().BeOfType<WriteOutcome.Succeeded>();
        entry
            .Execute("INSERT INTO t VALUES (1, 2, 3)")
            .Should()
            .BeOfType<WriteOutcome.Failed>()
            .Which.Failure.Code.Should()
            .Be(FailureCode.TooLarge);
        entry.Execute("DROP TABLE t").Should().BeOfType<WriteOutcome.Succeeded>();
        entry.Execute("DROP TABLE large").Should().BeOfType<WriteOutcome.Succeeded>();
        entry.Execute($"CREATE {table}").Should().BeOfType<WriteOutcome.Succeeded>();

        DatabaseWriter Open() => DatabaseWriter.Open(path, new() { DatabaseBytesMax = 1 << 20 });
    }

    [Fact]
    public void Large_results_with_idempotency_keys_make_no_room_for_rows()
    {
        using var database = new TestDatabase(new() { DatabaseBytesMax = 1 << 20 });
        database.Do("CREATE TABLE t(a)");
        for (var i = 0; i < 10; i++)
        {
            var write = Write("SELECT zeroblob(1000000)") with { IsTransaction = true, IdempotencyKey = $"key {i}" };
            database.Execute(write).Should().BeOfType<WriteOutcome.Succeeded>();
        }

        database.Fail(Write("INSERT INTO t VALUES (zeroblob(1200000))")).Code.Should().Be(FailureCode.TooLarge);
    }

    [Fact]
    public void Data_that_a_full_text_index_writes_after_the_statement_counts()
    {
        using var database = new TestDatabase(new() { DatabaseBytesMax = 300_000 });
        database.Do("CREATE VIRTUAL TABLE f USING fts5(a, content='')");
        var words = $"SELECT group_concat(hex(randomblob(50)), ' ') FROM json_each('[{string.Join(',', new int[4000])}]')";
        database.Fail(Write($"INSERT INTO f VALUES (({words}))")).Code.Should().Be(FailureCode.TooLarge);
    }

    private static WriteCommand Write(string sql) => new() { Statements = [new(sql, StatementParameters.None)], Client = "127.0.0.1" };
}
