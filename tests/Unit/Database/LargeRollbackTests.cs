using DistDb.Node.Commands;
using DistDb.Node.Database.Writes;
using DistDb.Tests.Support.Sql;
using static DistDb.Tests.Support.Sql.TestDatabase;

namespace DistDb.Tests.Unit.Database;

/// <summary>A rollback to a savepoint keeps all restored pages in memory, so large writes must avoid it.</summary>
public sealed class LargeRollbackTests : IDisposable
{
    /// <summary>Fails after it has written 48 MB.</summary>
    private const string Large =
        "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 49) "
        + "INSERT OR FAIL INTO t SELECT nullif(i, 49), zeroblob(1000000) FROM n";

    private readonly TestDatabase _database = new();

    public LargeRollbackTests() => _database.Do("CREATE TABLE t(a NOT NULL, b)");

    public void Dispose() => _database.Dispose();

    [Theory]
    [InlineData(Large)]
    [InlineData("INSERT OR FAIL INTO t VALUES (1, 1), (NULL, 2)")]
    public void The_entry_continues_after_its_first_write_has_failed(string sql)
    {
        _database.Writer.Begin(_database.NextEntry());
        Execute(sql, 0).Should().BeOfType<WriteOutcome.Failed>();
        Execute("INSERT INTO t VALUES (7, 7)", 0).Should().BeOfType<WriteOutcome.Succeeded>();
        _database.Writer.Commit();
        _database.Value("SELECT sum(a) FROM t").Integer.Should().Be(7);
    }

    [Fact]
    public void A_later_write_rolls_back_the_entry_only_if_it_is_large()
    {
        _database.Writer.Begin(_database.NextEntry());
        Execute("CREATE TABLE u(a)", 0).Should().BeOfType<WriteOutcome.Succeeded>();
        Execute("INSERT INTO t VALUES (NULL, 1)", 1).Should().BeOfType<WriteOutcome.Failed>();
        _database.Writer.HasTable("u").Should().BeTrue();
        Execute(Large, 1).Should().BeOfType<WriteOutcome.Failed>();
        _database.Writer.TransactionLost.Should().BeTrue();
    }

    [Fact]
    public void A_large_statement_that_fails_ends_its_interactive_transaction()
    {
        var transaction = new TransactionJournal(new(Guid.NewGuid(), StartMs, 1));
        var outcome = _database.Writer.Steps.Step(transaction, Sql(Large), new(MayChangeSchema: true), Timeout.InfiniteTimeSpan);
        (outcome.Failure!.Code, outcome.IsOver)
            .Should()
            .Be((FailureCode.SqlError, true), "only ON CONFLICT ROLLBACK returns to autocommit");
        outcome.Failure.Detail.Should().Contain("NOT NULL").And.Contain("the whole transaction was rolled back");
        _database.Do("INSERT INTO t VALUES (7, 7)");
        _database.Value("SELECT sum(a) FROM t").Integer.Should().Be(7);
    }

    private WriteOutcome Execute(string sql, int ordinal) =>
        _database.Writer.Execute(_database.Command(Sql(sql)), ordinal, new(MayChangeSchema: true), Timeout.InfiniteTimeSpan);
}
