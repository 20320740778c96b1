using DistDb.Node.Commands;
using DistDb.Node.Database.Writes;
using DistDb.Tests.Support.Sql;
using static DistDb.Tests.Support.Sql.TestDatabase;

namespace DistDb.Tests.Unit.Database;

/// <summary>Statements of interactive transactions run on top of a proposed entry, and can neither change nor destroy it.</summary>
public sealed class StatementsOnEntryTests : IDisposable
{
    private static readonly WriteRights _rights = new(MayChangeSchema: true);

    private readonly TestDatabase _database = new() { ChangesBytesMax = 1 << 20 };
    private readonly TransactionJournal _transaction = new(new(Guid.NewGuid(), StartMs, 1), new() { IsConcurrent = true });

    public StatementsOnEntryTests()
    {
        _database.Do("CREATE TABLE t(a UNIQUE, b)");
        Writer.Begin(_database.NextEntry());
        Writer.Execute(_database.Command(Sql("INSERT INTO t VALUES (1, random())"), "key"), 0, _rights, Timeout.InfiniteTimeSpan);
    }

    private DatabaseWriter Writer => _database.Writer;

    public void Dispose() => _database.Dispose();

    [Theory]
    [InlineData("INSERT INTO t VALUES (2, 0)", false, false)]
    [InlineData("DROP TABLE t", false, false)]
    [InlineData("INSERT OR ROLLBACK INTO t VALUES (1, 0)", true, false)]
    [InlineData("WITH RECURSIVE n(i) AS (SELECT 2 UNION ALL SELECT i + 1 FROM n) INSERT INTO t SELECT max(i), 0 FROM n", false, true)]
    public void The_entry_is_committed_as_it_was_executed(string sql, bool isOver, bool isPostponed)
    {
        var random = Step("SELECT b FROM t").Result!.Rows!.Rows.Single().Single();

        var outcome = Step(sql);
        Writer.Renumber(100);
        Writer.Commit();

        (outcome.IsOver, outcome.IsPostponed).Should().Be((isOver, isPostponed));
        _database.Value("SELECT b FROM t").Should().Be(random);
        Writer.AppliedIndex.Should().Be(100);
        _database
            .Execute(_database.Command(Sql("INSERT INTO t VALUES (1, random())"), "key"))
            .Should()
            .BeOfType<WriteOutcome.Duplicate>()
            .Which.Index.Should()
            .Be(100);
    }

    [Fact]
    public void No_statement_runs_while_the_entry_is_rolled_back()
    {
        Writer.Step(new(new(Guid.NewGuid())), Sql("INSERT OR ROLLBACK INTO t VALUES (1, 0)"), _rights, Timeout.InfiniteTimeSpan);

        Step("SELECT count(*) FROM t").IsPostponed.Should().BeTrue();
        Writer.Commit();

        Step("SELECT count(*) FROM t").Result!.Rows!.Rows.Single().Single().Integer.Should().Be(1);
    }

    [Theory]
    [InlineData(true, null)]
    [InlineData(false, nameof(FailureCode.Busy))]
    public void Reads_of_an_entry_count_only_if_it_is_committed(bool isCommitted, string? code)
    {
        Step("SELECT count(*) FROM t");
        (isCommitted ? Writer.Commit : (Action)Writer.Rollback)();
        _database.Do("DELETE FROM t");

        Writer.Begin(_database.NextEntry());

        (Writer.Confirm(_transaction, _rights, Timeout.InfiniteTimeSpan)?.Code.ToString()).Should().Be(code);
    }

    private StepOutcome Step(string sql) => Writer.Step(_transaction, Sql(sql), _rights, Timeout.InfiniteTimeSpan);
}
