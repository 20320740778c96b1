using DistDb.Node.Cluster;
using DistDb.Node.Database.Writes;
using DistDb.Tests.Support.Sql;
using static DistDb.Tests.Support.Sql.TestDatabase;

namespace DistDb.Tests.Unit.Database;

/// <summary>The writer refuses a call that does not fit its stage, and an exception leaves nothing of a client behind.</summary>
public sealed class WriterStageTests : IDisposable
{
    private static readonly WriteRights _rights = new(MayChangeSchema: true);

    private readonly TestDatabase _database = new();
    private readonly TransactionJournal _transaction = new(new(Guid.NewGuid()));

    public WriterStageTests() => _database.Do("CREATE TABLE t(a UNIQUE)", "CREATE TABLE child(a REFERENCES t(a))");

    private DatabaseWriter Writer => _database.Writer;

    public void Dispose() => _database.Dispose();

    // It would see rows that may never be committed, and could roll them back although they are in the log.
    [Fact]
    public void No_statement_of_a_client_runs_on_top_of_an_entry()
    {
        Writer.Begin(_database.NextEntry());

        ShouldBeBugOfDatabase(() => Step("SELECT 1"), WriterStage.Entry);
    }

    [Fact]
    public void Nothing_runs_in_an_entry_that_a_write_has_rolled_back()
    {
        Writer.Begin(_database.NextEntry());
        Execute("INSERT INTO t VALUES (1)");
        Execute("INSERT OR ROLLBACK INTO t VALUES (1)");

        ShouldBeBugOfDatabase(() => Execute("INSERT INTO t VALUES (2)"), WriterStage.EntryLost);
        ShouldBeBugOfDatabase(() => Step("INSERT INTO t VALUES (2)"), WriterStage.EntryLost);
        ShouldBeBugOfDatabase(Writer.Commit, WriterStage.EntryLost);

        Writer.Rollback();
        _database.Do("INSERT INTO t VALUES (1)");
    }

    [Fact]
    public void Nothing_runs_after_the_writer_was_given_up()
    {
        Writer.Abandon();

        ShouldBeBugOfDatabase(() => Writer.Begin(_database.NextEntry()), WriterStage.Closed);
        ShouldBeBugOfDatabase(() => Step("SELECT 1"), WriterStage.Closed);
    }

    [Fact]
    public void Exception_in_a_statement_leaves_neither_its_scope_nor_its_settings()
    {
        // A DELETE asks for the followers' room after it was compiled, to decide whether it overwrites the freed pages.
        var isFailing = true;
        var rights = _rights with { FollowerRoom = () => isFailing ? throw new NotSupportedException("a bug") : null };
        var write = _database.Transaction(Sql("PRAGMA foreign_keys = OFF"), Sql("DELETE FROM t"));
        Writer.Begin(_database.NextEntry());

        Writer.Invoking(writer => writer.Execute(write, 0, rights, TimeSpan.FromMinutes(1))).Should().Throw<NotSupportedException>();
        isFailing = false;
        Writer.Rollback();

        _database.Fail("INSERT INTO child VALUES (1)").Detail.Should().Be("FOREIGN KEY constraint failed");
    }

    private static void ShouldBeBugOfDatabase(Action call, WriterStage stage)
    {
        var error = call.Should().Throw<InvalidOperationException>().WithMessage($"*in the stage {stage}.").Which;
        InternalErrors.IsBug(error).Should().BeTrue("the node and its other databases must continue");
    }

    private void Execute(string sql) => Writer.Execute(_database.Command(Sql(sql)), 0, _rights, Timeout.InfiniteTimeSpan);

    private void Step(string sql) => Writer.Steps.Step(_transaction, Sql(sql), _rights, TimeSpan.FromMinutes(1));
}
