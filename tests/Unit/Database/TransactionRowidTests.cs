using DistDb.Node.Database.Writes;
using DistDb.Tests.Support.Sql;

namespace DistDb.Tests.Unit.Database;

/// <summary><c>last_insert_rowid()</c> in a transaction that is executed again, after other clients have taken its rowids.</summary>
public sealed class TransactionRowidTests : IDisposable
{
    private const string InsertOwn = "INSERT INTO t VALUES ('own')";
    private const string InsertOther = "INSERT INTO t VALUES ('other')";
    private const string InsertChild = "INSERT INTO child VALUES (last_insert_rowid())";
    private const string RefusedRead = "PRAGMA short_column_names = 0";
    private const string OversizedWrite = "INSERT INTO t VALUES (1), (2) RETURNING zeroblob(2000)";

    private static readonly WriteRights _rights = new(MayChangeSchema: false) { ResultBytesMax = 1000 };

    private readonly TestDatabase _database = new();
    private readonly TransactionJournal _transaction = new(new(Guid.NewGuid()), new() { HidesRowids = true });

    public TransactionRowidTests() => _database.Do("CREATE TABLE t(a)", "CREATE TABLE child(parent)", "CREATE TABLE unrelated(a)");

    public void Dispose() => _database.Dispose();

    [Fact]
    public void Rowid_from_before_the_transaction_survives_a_refused_read()
    {
        Step(RefusedRead, 7);
        Step(InsertChild, 7);

        CommitAfter(InsertOther);

        _database.Value("SELECT parent FROM child").Integer.Should().Be(7);
    }

    // A client that has missed a response sends an old rowid. The settings of a libSQL stream have none.
    [Theory]
    [InlineData(RefusedRead, 1L, 2L)]
    [InlineData(RefusedRead, 0L, 0L)]
    [InlineData("SELECT 1", 1L, 1L)]
    [InlineData("SAVEPOINT s", 1L, 1L)]
    [InlineData("PRAGMA defer_foreign_keys = 1", null, 1L)]
    [InlineData(OversizedWrite, 1L, 2L)]
    public void Rowid_follows_the_inserted_row_whatever_the_client_sends(string between, long? sentBetween, long sentAfter)
    {
        Step(InsertOwn, 0);
        _database.Do(InsertOther);
        Step(between, sentBetween);
        Step(InsertChild, sentAfter);

        CommitAfter(InsertOther);

        _database.Value("SELECT group_concat(a) FROM child JOIN t ON t.rowid = parent").ToString().Should().Be("own");
    }

    [Theory]
    [InlineData(RefusedRead)]
    [InlineData(OversizedWrite)]
    public void Refused_statement_keeps_the_rowid_and_causes_no_conflict(string refused)
    {
        Step(InsertOwn, 0);
        Step(refused, 0).Failure!.Counters!.LastInsertRowid.Should().Be(1);
        Step("SELECT last_insert_rowid()", 0).Result!.Rows!.Rows[0][0].Integer.Should().Be(1);

        CommitAfter("INSERT INTO unrelated VALUES (1)");
    }

    private StepOutcome Step(string sql, long? sentRowid)
    {
        var statement = TestDatabase.Sql(sql) with { Counters = sentRowid is null ? null : new(sentRowid, 0) };
        return _database.Writer.Steps.Step(_transaction, statement, _rights, Timeout.InfiniteTimeSpan);
    }

    private void CommitAfter(string otherWrite)
    {
        _database.Do(otherWrite);
        _database.Writer.Begin(_database.NextEntry());
        _database.Writer.Confirm(_transaction, _rights, Timeout.InfiniteTimeSpan).Should().BeNull();
        _database.Writer.Rollback();
        var commit = _database.Transaction([.. _transaction.LoggedStatements]) with { Interactive = _transaction.Context };
        _database.Execute(commit).Should().BeOfType<WriteOutcome.Succeeded>();
    }
}
