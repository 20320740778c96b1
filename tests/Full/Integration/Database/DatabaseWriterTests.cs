using System.Globalization;
using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Node.Database.Files;
using DistDb.Node.Database.Reads;
using DistDb.Node.Database.Writes;
using DistDb.Node.Engine;
using DistDb.Node.Engine.Native;
using DistDb.Node.Engine.Statements;
using DistDb.Tests.Support;
using DistDb.Tests.Support.Sql;
using Microsoft.Data.Sqlite;
using static DistDb.Tests.Support.Sql.TestDatabase;

namespace DistDb.Tests.Integration.Database;

public sealed class DatabaseWriterTests : IDisposable
{
    private static readonly WriteRights _all = new(MayChangeSchema: true);

    private readonly TestDatabase _database = new();

    public void Dispose() => _database.Dispose();

    [Fact]
    public void Committed_entry_is_readable_and_survives_a_restart()
    {
        _database.Do("CREATE TABLE t(id INTEGER PRIMARY KEY, a TEXT)");
        var outcome = _database.Execute("INSERT INTO t(a) VALUES (?), (?)", SqlValue.From("x"), SqlValue.From("y"));

        var succeeded = outcome.Should().BeOfType<WriteOutcome.Succeeded>().Subject;
        succeeded.Effect.Should().BeEquivalentTo(new { RowsAffected = 2, LastInsertId = 2 });
        succeeded.Results.Should().ContainSingle().Which.Should().Be(new StatementResult(2, 2, null));
        _database.Rows("SELECT a FROM t ORDER BY id").Rows.Select(row => row[0].Text).Should().Equal("x", "y");

        _database.Restart();
        _database.Writer.AppliedIndex.Should().Be(2);
        _database.Writer.AppliedTimeMs.Should().Be(StartMs + 1);
        _database.Rows("SELECT a FROM t ORDER BY id").Rows.Should().HaveCount(2);
    }

    [Fact]
    public void Readers_do_not_see_uncommitted_or_rolled_back_entries()
    {
        _database.Do("CREATE TABLE t(a)");
        _database.Writer.Begin(_database.NextEntry());
        _database.Writer.Execute(_database.Command(Sql("INSERT INTO t VALUES (1)")), 0, _all, Timeout.InfiniteTimeSpan);
        _database.Value("SELECT count(*) FROM t").Integer.Should().Be(0);
        _database.Writer.Rollback();
        _database.Value("SELECT count(*) FROM t").Integer.Should().Be(0);
        _database.Writer.AppliedIndex.Should().Be(1);
    }

    [Fact]
    public void Failed_write_is_rolled_back_without_affecting_other_writes()
    {
        _database.Do("CREATE TABLE t(a INTEGER PRIMARY KEY)", "INSERT INTO t VALUES (5)");
        var writer = _database.Writer;
        writer.Begin(_database.NextEntry());
        Run("INSERT INTO t VALUES (1)", 0).Should().BeOfType<WriteOutcome.Succeeded>();
        var failed = writer
            .Execute(
                _database.Transaction(Sql("INSERT INTO t VALUES (2)"), Sql("CREATE TABLE u(a)"), Sql("INSERT INTO t VALUES (5)")),
                1,
                _all,
                Timeout.InfiniteTimeSpan
            )
            .Should()
            .BeOfType<WriteOutcome.Failed>()
            .Subject.Failure;
        failed.Code.Should().Be(FailureCode.Constraint);
        failed.StatementIndex.Should().Be(2);
        failed.SqliteCode.Should().Be(1555);
        failed.Detail.Should().Contain("UNIQUE constraint failed: t.a");
        writer.TransactionLost.Should().BeFalse();
        Run("INSERT INTO t VALUES (3)", 1).Should().BeOfType<WriteOutcome.Succeeded>();
        writer.Commit();
        _database.Rows("SELECT a FROM t ORDER BY a").Rows.Select(row => row[0].Integer).Should().Equal(1, 3, 5);
        _database.Rows("SELECT 1 FROM sqlite_master WHERE name = 'u'").Rows.Should().BeEmpty();
    }

    [Fact]
    public void Transaction_returns_the_results_of_writes_and_reads()
    {
        var outcome = _database.Execute(
            _database.Transaction(
                Sql("CREATE TABLE t(id INTEGER PRIMARY KEY, a TEXT)"),
                Sql("INSERT INTO t(a) VALUES ('x'), ('y')"),
                Sql("SELECT a FROM t ORDER BY id"),
                Sql("UPDATE t SET a = a || '!' RETURNING id, a")
            )
        );
        var results = outcome.Should().BeOfType<WriteOutcome.Succeeded>().Subject.Results;
        results.Select(r => r.RowsAffected).Should().Equal(0, 2, 0, 2);
        results[2].Rows!.Rows.Select(row => row[0].Text).Should().Equal("x", "y");
        results[3].Rows!.Columns.Should().Equal("id", "a");
        results[3].Rows!.Types.Should().Equal("INTEGER", "TEXT");
        results[3].Rows!.Rows.Select(row => row[1].Text).Should().Equal("x!", "y!");
        ((WriteOutcome.Succeeded)outcome).Effect.Should().BeEquivalentTo(new { RowsAffected = 4, LastInsertId = 2 });
    }

    [Theory]
    [InlineData("INSERT OR ROLLBACK INTO t VALUES (5)")]
    [InlineData("INSERT INTO u VALUES (5)")]
    public void Statement_that_rolls_back_everything_sets_TransactionLost(string sql)
    {
        _database.Do(
            "CREATE TABLE t(a INTEGER PRIMARY KEY)",
            "CREATE TABLE u(a)",
            "CREATE TRIGGER r BEFORE INSERT ON u BEGIN SELECT RAISE(ROLLBACK, 'no'); END",
            "INSERT INTO t VALUES (5)"
        );
        var writer = _database.Writer;
        var entry = _database.NextEntry();
        writer.Begin(entry);
        Run("INSERT INTO t VALUES (1)", 0).Should().BeOfType<WriteOutcome.Succeeded>();
        Run(sql, 1).Should().BeOfType<WriteOutcome.Failed>().Subject.Failure.Code.Should().Be(FailureCode.Constraint);
        writer.TransactionLost.Should().BeTrue();
        writer.Invoking(w => w.Commit()).Should().Throw<InvalidOperationException>();

        writer.Rollback();
        writer.TransactionLost.Should().BeFalse();
        writer.Begin(entry);
        Run("INSERT INTO t VALUES (1)", 0).Should().BeOfType<WriteOutcome.Succeeded>();
        writer.Commit();
        _database.Rows("SELECT a FROM t ORDER BY a").Rows.Select(row => row[0].Integer).Should().Equal(1, 5);
    }

    [Fact]
    public void Timeout_of_a_write_rolls_back_the_transaction_and_the_writer_continues()
    {
        _database.Do("CREATE TABLE t(a)");
        var writer = _database.Writer;
        writer.Begin(_database.NextEntry());
        var endless = _database.Command(
            Sql("INSERT INTO t WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c) SELECT n FROM c WHERE n < 0")
        );
        writer
            .Execute(endless, 0, _all, TimeSpan.FromMilliseconds(20))
            .Should()
            .BeOfType<WriteOutcome.Failed>()
            .Subject.Failure.Code.Should()
            .Be(FailureCode.Timeout);
        writer.TransactionLost.Should().BeTrue();
        writer.Rollback();
        _database.Do("INSERT INTO t VALUES (1)");
    }

    [Fact]
    public void Large_value_exceeding_the_time_limit_is_not_written()
    {
        _database.Do("CREATE TABLE t(a)");
        var writer = _database.Writer;
        writer.Begin(_database.NextEntry());
        writer
            .Execute(_database.Command(Sql("INSERT INTO t VALUES (randomblob(20000000))")), 0, _all, TimeSpan.FromMilliseconds(1))
            .Should()
            .BeOfType<WriteOutcome.Failed>()
            .Subject.Failure.Code.Should()
            .Be(FailureCode.Timeout);

        // If the statement is far too late, an allocation fails, and SQLite rolls back the whole entry.
        if (writer.TransactionLost)
        {
            writer.Rollback();
            writer.Begin(_database.NextEntry());
        }

        writer.Commit();
        _database.Value("SELECT count(*) FROM t").Integer.Should().Be(0);
    }

    [Fact]
    public void Timeout_of_a_read_fails_only_its_own_write()
    {
        _database.Do("CREATE TABLE t(a)");
        var writer = _database.Writer;
        writer.Begin(_database.NextEntry());
        Run("INSERT INTO t VALUES (1)", 0).Should().BeOfType<WriteOutcome.Succeeded>();
        var endless = _database.Transaction(
            Sql("INSERT INTO t VALUES (2)"),
            Sql("WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c) SELECT n FROM c WHERE n < 0")
        );

        // The limit must outlast the first statement, even on a busy machine.
        var failure = writer.Execute(endless, 1, _all, TimeSpan.FromSeconds(2)).Should().BeOfType<WriteOutcome.Failed>().Subject.Failure;
        failure.Code.Should().Be(FailureCode.Timeout);
        failure.StatementIndex.Should().Be(1);
        writer.TransactionLost.Should().BeFalse();
        writer.Commit();
        _database.Value("SELECT group_concat(a) FROM t").Text.Should().Be("1");
    }

    // SQLite 3.53.4 would refuse the commit; see findings/sqlite-commit-refuses-repaired-keys.sh.
    [Theory]
    [InlineData("INSERT INTO c VALUES (7)", "INSERT INTO p VALUES (7)")]
    [InlineData("INSERT INTO c VALUES (8)", "DELETE FROM c WHERE p = 1", "INSERT INTO p VALUES (7), (8)")]
    [InlineData("UPDATE p SET id = 7", "DELETE FROM c WHERE p = 1")]
    public void Write_that_gives_old_orphans_a_parent_commits_and_hides_no_later_violation(params string[] repair)
    {
        _database.Do("CREATE TABLE p(id INTEGER PRIMARY KEY)", "CREATE TABLE c(p REFERENCES p DEFERRABLE INITIALLY DEFERRED)");
        _database.Do("INSERT INTO p VALUES (1)");
        _database.Writer.Begin(_database.NextEntry());
        Execute(0, "PRAGMA foreign_keys = OFF", "INSERT INTO c VALUES (1), (7), (7), (7)").Should().BeOfType<WriteOutcome.Succeeded>();

        Execute(1, repair).Should().BeOfType<WriteOutcome.Succeeded>();
        Execute(2, "INSERT INTO c VALUES (9)").Should().BeOfType<WriteOutcome.Failed>();
        _database.Writer.Commit();

        _database.Value("SELECT count(*) FROM p WHERE id = 7").Integer.Should().Be(1);
        _database.Value("SELECT count(*) FROM c WHERE p NOT IN (SELECT id FROM p)").Integer.Should().Be(0);

        WriteOutcome Execute(int ordinal, params string[] texts) =>
            _database.Writer.Execute(_database.Transaction([.. texts.Select(sql => Sql(sql))]), ordinal, _all, Timeout.InfiniteTimeSpan);
    }

    [Fact]
    public void Deferred_foreign_key_violation_fails_only_its_own_write()
    {
        _database.Do("CREATE TABLE p(id INTEGER PRIMARY KEY)", "CREATE TABLE c(p REFERENCES p DEFERRABLE INITIALLY DEFERRED)");
        var writer = _database.Writer;
        writer.Begin(_database.NextEntry());
        Run("INSERT INTO c VALUES (7)", 0)
            .Should()
            .BeOfType<WriteOutcome.Failed>()
            .Subject.Failure.Should()
            .BeEquivalentTo(new { Code = FailureCode.Constraint, SqliteCode = 787 });
        writer
            .Execute(
                _database.Transaction(Sql("INSERT INTO c VALUES (8)"), Sql("INSERT INTO p VALUES (8)")),
                0,
                _all,
                Timeout.InfiniteTimeSpan
            )
            .Should()
            .BeOfType<WriteOutcome.Succeeded>();
        writer.Commit();
        _database.Value("SELECT p FROM c").Integer.Should().Be(8);
    }

    [Fact]
    public void Cluster_id_and_master_are_committed_with_their_entry()
    {
        using var cluster = new TestDatabase(name: DatabaseName.Cluster);
        var id = Guid.NewGuid();
        cluster.Writer.Cluster!.Id.Should().BeNull();
        cluster.Writer.Begin(cluster.NextEntry());
        cluster.Writer.Cluster!.SetId(id);
        cluster
            .Writer.Execute(new() { Operation = new PromoteOperation(3) }, 0, new(MayChangeSchema: false), Timeout.InfiniteTimeSpan)
            .Should()
            .BeOfType<WriteOutcome.Succeeded>();
        cluster.Writer.Rollback();
        cluster.Restart();
        cluster.Writer.Cluster!.Id.Should().BeNull();
        cluster.Writer.Cluster!.MasterNode.Should().Be(0);

        cluster.Writer.Begin(cluster.NextEntry());
        cluster.Writer.Cluster!.SetId(id);
        cluster
            .Writer.Execute(new() { Operation = new PromoteOperation(3) }, 0, new(MayChangeSchema: false), Timeout.InfiniteTimeSpan)
            .Should()
            .BeOfType<WriteOutcome.Succeeded>();
        cluster.Writer.Commit();
        cluster.Writer.Cluster!.Id.Should().Be(id);
        cluster.Restart();
        cluster.Writer.Cluster!.Id.Should().Be(id);
        cluster.Writer.Cluster!.MasterNode.Should().Be(3);
    }

    [Fact]
    public void Entries_must_have_increasing_indexes()
    {
        var writer = _database.Writer;
        writer.Begin(new(10, StartMs, 1));
        writer.Invoking(w => w.Begin(new(11, StartMs, 1))).Should().Throw<InvalidOperationException>();
        writer.Commit();
        writer.Invoking(w => w.Begin(new(10, StartMs, 1))).Should().Throw<ArgumentOutOfRangeException>();
        writer.Invoking(w => w.Begin(new(11, -1, 1))).Should().Throw<ArgumentOutOfRangeException>();
        writer.Invoking(w => w.Commit()).Should().Throw<InvalidOperationException>();
        writer.Rollback();
        writer.Begin(new(11, StartMs, 1));
        writer.Rollback();
        writer.AppliedIndex.Should().Be(10);
    }

    [Fact]
    public void Checkpoint_copies_all_committed_data_to_the_file()
    {
        _database.Do("CREATE TABLE t(a)", "INSERT INTO t VALUES (1)");
        _database.Writer.Checkpoint().Should().Be(2);

        // Copy only the main file, as if the WAL had been lost in a power failure.
        var copy = _database.Path + ".copy";
        File.Copy(_database.Path, copy);
        using var connection = new SqliteConnection($"Data Source={copy};Pooling=False");
        connection.Open();
        using var command = connection.CreateCommand();
        command.CommandText = "SELECT count(*) FROM t";
        command.ExecuteScalar().Should().Be(1L);
    }

    [Fact]
    public async Task Checkpoint_by_another_program_does_not_prevent_writes()
    {
        _database.Do("CREATE TABLE t(a)", "INSERT INTO t VALUES (1)");

        // The other process holds the checkpoint lock while it waits for the writer lock. If a PASSIVE checkpoint of this loop was faster,
        // the other process returns at once; then start it again.
        Task<string> others;
        do
        {
            others = CheckpointAsync(".timeout 3000\nPRAGMA wal_checkpoint(FULL);");
            while (!others.IsCompleted && await CheckpointAsync("PRAGMA wal_checkpoint(PASSIVE);") == "0") { }
        } while (others.IsCompleted);

        // The other process may finish just before SQLite requests the lock.
        (_database.Writer.Checkpoint() ?? 2).Should().Be(2);
        _database.Do("INSERT INTO t VALUES (2)");
        await others;
        _database.Writer.Checkpoint().Should().Be(3);

        // Returns SQLite's "busy" flag: "0" if the checkpoint was not blocked.
        async Task<string> CheckpointAsync(string script) => (await SqliteProgram.RunAsync(_database.Path, script)).Trim().Split('|')[0];
    }

    [Fact]
    public void Opening_a_file_that_is_not_a_database_fails()
    {
        var path = _database.Path + ".txt";
        File.WriteAllText(path, string.Concat(Enumerable.Repeat("this is no database ", 100)));
        var open = () => DatabaseWriter.Open(path, new());
        open.Should().Throw<StorageFailedException>().WithMessage($"*{path}*not a database*").Which.SqliteCode.Should().Be(26);
        OpenFiles.CountWithPrefix(path).Should().Be(0);
    }

    [Fact]
    public void Failed_opening_closes_the_file()
    {
        _database.Writer.Checkpoint().Should().NotBeNull();
        var path = _database.Path + ".altered";
        File.Copy(_database.Path, path);
        FilePages.ChangeWithChecksums(path, "ALTER TABLE _distdb_state RENAME COLUMN time_ms TO other");
        var open = () => DatabaseWriter.Open(path, new());
        open.Should().Throw<StorageFailedException>().WithMessage("*time_ms*");
        OpenFiles.CountWithPrefix(path).Should().Be(0);
    }

    [Fact]
    public void Briefly_full_disk_affects_only_the_write_that_fills_it()
    {
        _database.Do("CREATE TABLE t(a)");
        _database.Do("INSERT INTO t VALUES (1)");
        var writer = _database.Writer;
        writer.Begin(_database.NextEntry());

        // Larger than the cache, so SQLite writes thousands of pages before the commit.
        var write = _database.Command(Sql("INSERT INTO t VALUES (zeroblob(20000000))"));
        using (var fault = DiskFault.Arm(_database.Path, FaultyCall.Write, DiskFault.Full, passes: 1000))
        {
            writer
                .Execute(write, 0, _all, Timeout.InfiniteTimeSpan)
                .Should()
                .BeOfType<WriteOutcome.Failed>()
                .Which.Failure.SqliteCode.Should()
                .Be(DiskFault.Full);
            fault.Count.Should().Be(1);
        }

        writer.TransactionLost.Should().BeTrue();
        writer.Rollback();
        _database.Do("INSERT INTO t VALUES (2)");
        _database.Value("SELECT sum(a) FROM t").Integer.Should().Be(3);
    }

    [Fact]
    public void Full_disk_while_a_transaction_is_resumed_ends_only_that_transaction()
    {
        _database.Do("CREATE TABLE t(a)");
        var writer = _database.Writer;
        var transaction = new TransactionJournal(new(Guid.NewGuid(), StartMs, 5));

        // Larger than the cache, so SQLite writes thousands of pages before the commit.
        Step("INSERT INTO t VALUES (zeroblob(20000000))").Failure.Should().BeNull();
        writer.Suspend();
        using var fault = DiskFault.Arm(_database.Path, FaultyCall.Write, DiskFault.Full, passes: 1000);
        var outcome = Step("SELECT 1");
        (outcome.Failure?.Code, outcome.IsOver, fault.Count).Should().Be((FailureCode.DiskFull, true, 1));
        _database.Do("INSERT INTO t VALUES (2)");

        StepOutcome Step(string sql) => writer.Steps.Step(transaction, Sql(sql), _all, Timeout.InfiniteTimeSpan);
    }

    [Theory]
    [InlineData(false, "wrong checksum", CountedVfs.WrongChecksum)]
    [InlineData(true, "malformed", SqliteErrors.Corrupt)]
    public async Task Damaged_page_is_a_storage_error_and_not_a_statement_error(bool hasValidChecksum, string reason, int code)
    {
        _database.Do("CREATE TABLE t(a)");
        _database.Execute("INSERT INTO t VALUES (?)", SqlValue.From(new string('x', 100_000)));
        _database.Do("CREATE TABLE u(a)", "INSERT INTO u VALUES (1)");
        var damaged = CopyWithDamaged("u");
        if (hasValidChecksum)
        {
            FileChecksums.Renew(damaged, CancellationToken.None);
        }

        using var writer = DatabaseWriter.Open(damaged, new());
        writer.Begin(_database.NextEntry());
        var execute = () => writer.Execute(_database.Command(Sql("INSERT INTO u VALUES (2)")), 0, _all, Timeout.InfiniteTimeSpan);
        execute.Should().Throw<StorageFailedException>().WithMessage($"*{damaged}*{reason}*").Which.SqliteCode.Should().Be(code);
        var index = writer.AppliedIndex;
        writer.Rollback();
        writer.AppliedIndex.Should().Be(index);
        using var readers = new ReadPool(damaged, new());
        await readers
            .Awaiting(r => r.QueryAsync(Sql("SELECT * FROM u"), new(Timeout.InfiniteTimeSpan), CancellationToken.None))
            .Should()
            .ThrowAsync<StorageFailedException>();
    }

    [Fact]
    public void An_entry_that_finds_damage_at_its_beginning_is_not_open()
    {
        _database.Do("CREATE TABLE t(a)");
        using var writer = DatabaseWriter.Open(CopyWithDamaged("_distdb_changes"), new());

        writer.Invoking(w => w.Begin(_database.NextEntry())).Should().Throw<StorageFailedException>();

        writer.Checkpoint().Should().NotBeNull("the file is closed like any other if too many are open");
    }

    /// <summary>Copies the file, and overwrites the root page of a table in the copy.</summary>
    private string CopyWithDamaged(string table)
    {
        _database.Writer.Checkpoint().Should().NotBeNull();
        var copy = _database.Path + ".damaged";
        File.Copy(_database.Path, copy);
        long rootPage;
        using (var connection = PlainSqlite.Open(copy))
        {
            var found = PlainSqlite.Texts(connection, $"SELECT CAST(rootpage AS TEXT) FROM sqlite_master WHERE name = '{table}'");
            rootPage = long.Parse(found.Single(), CultureInfo.InvariantCulture);
        }

        using var file = File.OpenWrite(copy);
        file.Position = (rootPage - 1) * 4096;
        file.Write(Enumerable.Repeat((byte)0x5a, 4096).ToArray());
        return copy;
    }

    private WriteOutcome Run(string sql, int ordinal) =>
        _database.Writer.Execute(_database.Command(Sql(sql)), ordinal, _all, Timeout.InfiniteTimeSpan);

    [Theory]
    [InlineData("CREATE VIRTUAL TABLE f USING fts5(body)")]
    [InlineData("CREATE VIRTUAL TABLE f USING fts4(body)")]
    [InlineData("CREATE VIRTUAL TABLE f USING fts3(body)")]
    public void Rolled_back_full_text_table_leaves_no_trace(string create)
    {
        _database
            .Fail(_database.Transaction(Sql(create), Sql("INSERT INTO f VALUES ('one')"), Sql("nonsense")))
            .Code.Should()
            .Be(FailureCode.SqlError);
        _database.Do(create, "INSERT INTO f VALUES ('two')");

        // The same between other writes in one entry.
        LeaderEntry entry = new(_database.Writer, _database.NextEntry());
        var other = create.Replace(" f ", " g ", StringComparison.Ordinal);
        entry.Execute("INSERT INTO f VALUES ('three')");
        entry.Execute(
            _database.Transaction(Sql(other), Sql("INSERT INTO g VALUES ('one')"), Sql("INSERT INTO f VALUES ('four')"), Sql("nonsense"))
        );
        entry.Execute(_database.Transaction(Sql("DROP TABLE f"), Sql("nonsense")));
        entry.Execute("INSERT INTO f VALUES ('five')");
        entry.Writes.Should().HaveCount(2);
        _database.Writer.Commit();
        _database
            .Rows("SELECT body FROM f WHERE f MATCH 'two OR three OR four OR five'")
            .Rows.Select(row => row[0].Text)
            .Should()
            .BeEquivalentTo("two", "three", "five");
        _database.Value("PRAGMA integrity_check").Text.Should().Be("ok");
    }
}
