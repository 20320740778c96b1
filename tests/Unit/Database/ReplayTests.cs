using DistDb.Node.Commands;
using DistDb.Node.Database.Writes;
using DistDb.Tests.Support.Sql;
using static DistDb.Tests.Support.Sql.TestDatabase;

namespace DistDb.Tests.Unit.Database;

public sealed class ReplayTests : IDisposable
{
    private readonly TestDatabase _database = new();

    public ReplayTests() => _database.Do("CREATE TABLE t(id INTEGER PRIMARY KEY, a UNIQUE)");

    public void Dispose() => _database.Dispose();

    [Fact]
    public void Replay_with_the_same_effect_as_on_the_leader_returns_results()
    {
        var writes = _database.Log(
            _database.Command(Sql("INSERT INTO t(a) VALUES (5) RETURNING a")),
            _database.Command(Sql("INSERT INTO t(a) VALUES (6) RETURNING a"))
        );
        _database.Writer.Begin(_database.NextEntry());
        Replay("INSERT INTO t(a) VALUES (5) RETURNING a", new(1, 1, writes[0].Effect.Hash), collectRows: true)
            .Single()
            .Rows!.Rows.Single()
            .Single()
            .Integer.Should()
            .Be(5);
        Replay("INSERT INTO t(a) VALUES (6) RETURNING a", new(1, 2, writes[1].Effect.Hash), collectRows: false)
            .Single()
            .Rows.Should()
            .BeNull();
        _database.Writer.Commit();
        _database.Value("SELECT sum(a) FROM t").Integer.Should().Be(11);
    }

    [Theory]
    [InlineData("UPDATE t SET a = 1", 1, 0, "changed 1 rows")]
    [InlineData("INSERT INTO t(a) VALUES (5)", 1, 7, "last id 7")]
    [InlineData("INSERT INTO nosuch VALUES (5)", 1, 1, "no such table: nosuch")]
    [InlineData("INSERT INTO t VALUES (1, 1), (2, 1)", 2, 2, "UNIQUE constraint failed")]
    [InlineData("DELETE FROM _distdb_requests", 0, 0, "reserved")]
    public void Replay_with_a_different_effect_is_a_divergence(string sql, int rows, int id, string how)
    {
        _database.Writer.Begin(_database.NextEntry());
        this.Invoking(test => test.Replay(sql, new(rows, id), false))
            .Should()
            .Throw<ReplayMismatchException>()
            .WithMessage($"Write 0 of entry 2*{how}*")
            .Which.Should()
            .BeEquivalentTo(new { Entry = 2 });
        _database.Writer.Rollback();
        _database.Value("SELECT count(*) FROM t").Integer.Should().Be(0);
        _database.Writer.AppliedIndex.Should().Be(1);
    }

    [Fact]
    public void Replayed_idempotency_key_is_known_after_becoming_leader()
    {
        var command = _database.Command(Sql("INSERT INTO t(a) VALUES (5) RETURNING id"), "k");
        var write = _database.Log(command).Single();
        _database.Writer.Begin(_database.NextEntry());
        _database.Writer.Replay(write, 0, collectRows: false);
        _database.Writer.Commit();
        _database
            .Execute(command)
            .Should()
            .BeOfType<WriteOutcome.Duplicate>()
            .Subject.Results.Single()
            .Rows!.Rows.Single()
            .Single()
            .Integer.Should()
            .Be(1);
    }

    [Fact]
    public void Applied_write_has_its_local_effect_and_leaves_no_trace_if_it_fails()
    {
        _database.Do("INSERT INTO t(a) VALUES (1)");
        _database.Writer.Begin(_database.NextEntry());
        Apply("UPDATE t SET a = a + 10", new(0, 0), 0).Should().BeOfType<WriteOutcome.Succeeded>().Which.Effect.RowsAffected.Should().Be(1);
        Apply("INSERT INTO t VALUES (2, 2), (3, 11)", new(2, 3), 1)
            .Should()
            .BeOfType<WriteOutcome.Failed>()
            .Which.Failure.Code.Should()
            .Be(FailureCode.Constraint);
        Apply("INSERT INTO t(a) VALUES (12)", new(1, 2), 2).Should().BeOfType<WriteOutcome.Succeeded>();
        _database.Writer.Commit();
        _database.Value("SELECT group_concat(a) FROM (SELECT a FROM t ORDER BY a)").Text.Should().Be("11,12");
    }

    [Fact]
    public void Applied_write_that_rolls_back_its_entry_sets_TransactionLost()
    {
        _database.Do("INSERT INTO t(a) VALUES (1)");
        var entry = _database.NextEntry();
        _database.Writer.Begin(entry);
        Apply("INSERT INTO t(a) VALUES (2)", new(1, 2), 0);
        Apply("INSERT OR ROLLBACK INTO t(a) VALUES (1)", new(1, 3), 1).Should().BeOfType<WriteOutcome.Failed>();
        _database.Writer.TransactionLost.Should().BeTrue();
        _database.Writer.Rollback();
        _database.Writer.Begin(entry);
        Apply("INSERT INTO t(a) VALUES (2)", new(1, 2), 0);
        _database.Writer.Commit();
        _database.Value("SELECT group_concat(a) FROM t").Text.Should().Be("1,2");
    }

    [Fact]
    public void Internal_table_of_a_later_version_is_added_to_a_file()
    {
        using (var connection = Node.Database.Files.PlainSqlite.Open(_database.Path))
        {
            _database.Writer.Dispose();
            using var command = connection.CreateCommand();
            command.CommandText = "DROP TABLE _distdb_request_totals";
            command.ExecuteNonQuery();
        }

        _database.Restart();
        _database.Writer.HasTable("_distdb_request_totals").Should().BeTrue();
        _database.Do("CREATE TABLE more(a)");
    }

    private WriteOutcome Apply(string sql, WriteEffect effect, int ordinal) =>
        _database.Writer.Apply(new(_database.Command(Sql(sql)), effect), ordinal, collectRows: false);

    private IReadOnlyList<StatementResult> Replay(string sql, WriteEffect effect, bool collectRows) =>
        _database.Writer.Replay(new(_database.Command(Sql(sql)), effect), 0, collectRows);
}
