using DistDb.Node.Commands;
using DistDb.Node.Database.Writes;
using DistDb.Tests.Support.Sql;
using static DistDb.Tests.Support.Sql.TestDatabase;

namespace DistDb.Tests.Unit.Database;

/// <summary>
/// The leader compares a commit's journal on top of the earlier writes of its entry, and must neither change nor lose them.
/// </summary>
public sealed class ComparisonOnEntryTests : IDisposable
{
    private static readonly WriteRights _rights = new(MayChangeSchema: true);

    private readonly TestDatabase _database = new() { ChangesBytesMax = 1 << 20 };

    private DatabaseWriter Writer => _database.Writer;

    public void Dispose() => _database.Dispose();

    [Theory]
    [InlineData("INSERT INTO t(rowid, a) VALUES (5, 2)", false)]
    [InlineData("DROP TABLE t", false)]
    [InlineData("SELECT count(*) FROM t", true)]
    [InlineData("INSERT OR ROLLBACK INTO t VALUES (1, 0)", true)]
    public void The_entry_is_committed_as_it_was_executed(string sql, bool conflicts)
    {
        _database.Do("CREATE TABLE t(a UNIQUE, b)");
        var transaction = new TransactionJournal(new(Guid.NewGuid(), StartMs, 1));
        Writer.Steps.Step(transaction, Sql(sql), _rights, Timeout.InfiniteTimeSpan).Failure.Should().BeNull();
        var write = _database.Command(Sql("INSERT INTO t VALUES (1, random()) RETURNING b"), "key");
        Writer.Begin(_database.NextEntry());
        var executed = (WriteOutcome.Succeeded)Writer.Execute(write, 0, _rights, Timeout.InfiniteTimeSpan);

        var failure = Writer.Confirm(TransactionJournal.Of(transaction.ToCommit()), _rights, Timeout.InfiniteTimeSpan);
        Writer.Renumber(100);
        Writer.Commit();

        (failure?.Code).Should().Be(conflicts ? FailureCode.Busy : null);
        _database.Value("SELECT b FROM t").Should().Be(executed.Results[0].Rows!.Rows.Single().Single());
        _database.Execute(write).Should().BeOfType<WriteOutcome.Duplicate>().Which.Index.Should().Be(100);
    }
}
