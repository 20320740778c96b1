using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Files;
using DistDb.Node.Database.Reads;
using DistDb.Node.Database.Writes;
using DistDb.Node.Engine;
using DistDb.Tests.Support;
using DistDb.Tests.Support.Sql;
using Microsoft.Data.Sqlite;

namespace DistDb.Tests.Integration.Database;

/// <summary>Replacing a database with the content of a file.</summary>
public sealed partial class DatabaseSetTests
{
    /// <summary>Creates a file of many pieces, whose table has three rows.</summary>
    private const string ThreeRows = "CREATE TABLE t(a); INSERT INTO t VALUES (randomblob(30000)), (randomblob(30000)), (3)";

    [Theory]
    [InlineData("main")]
    [InlineData("a")]
    [InlineData("b")]
    public void File_can_replace_or_create_a_database(string target)
    {
        Create("a");
        Do("main", "CREATE TABLE old(a)", "INSERT INTO old VALUES (1)");
        Do("a", "CREATE TABLE old(a)");
        Log("main", "INSERT INTO old VALUES (2)", key: "main's");
        Log("a", "INSERT INTO old VALUES (2)", key: "a's");
        LogOperation(new SaveQueryOperation(new(target == "b" ? "a" : target, "sum", "SELECT s FROM v")));

        Load(target, "CREATE TABLE t(a); INSERT INTO t VALUES (1), (2), (3); CREATE VIEW v AS SELECT sum(a) AS s FROM t");

        Rows(target).Should().Be(3);
        _set.Names.Should().Contain(target).And.NotContain(n => DatabaseName.IsStaging(n));
        _folder.GetFiles("*staging*").Should().BeEmpty();
        _set.Cluster.Queries.Committed.Should().ContainSingle().Which.Name.Should().Be("sum");
        Fail(target, "INSERT INTO old VALUES (1)").Detail.Should().Contain("no such table");
        Index(target).Should().Be(_set.FindLastIndex());
        Do(target, "INSERT INTO t SELECT s FROM v");
        Rows(target).Should().Be(4);
        foreach (var name in (string[])["main", "a"])
        {
            var repeated = Once(name, "INSERT INTO old VALUES (2)", $"{name}'s");
            if (name == target)
            {
                repeated.Should().BeOfType<WriteOutcome.Failed>().Which.Failure.Code.Should().Be(FailureCode.Conflict);
            }
            else
            {
                repeated.Should().BeOfType<WriteOutcome.Duplicate>();
            }
        }

        var wanted = Digests();
        _set.Dispose();
        _set = Open();
        Digests().Should().Equal(wanted);
    }

    [Theory]
    [InlineData("main", Cluster)]
    [InlineData("main", Cluster, "main")]
    [InlineData("a", Cluster)]
    [InlineData("a", Cluster, "a")]
    [InlineData("b", Cluster)]
    [InlineData("b", Cluster, "b")]
    public void Load_interrupted_by_a_crash_is_repeated(string target, params string[] behind)
    {
        Create("a");
        Log("main", "CREATE TABLE old(a)");
        Log("a", "CREATE TABLE old(a)");
        Log("main", "INSERT INTO old VALUES (2)", key: "once");
        var load = Stage(target, "CREATE TABLE t(a); INSERT INTO t VALUES (1), (2), (3)");
        var saved = Save();
        LogOperation(load);
        Log(target, "INSERT INTO t VALUES (random())");
        var wanted = Digests();
        _set.Dispose();

        // The staging file still exists after a crash, because it is deleted only after the cluster's file is on disk.
        Restore(saved, [.. behind, load.Staging]);
        File.WriteAllText(DraftOf(load), "a part of it");
        _set = Open(saved.Index);
        _set.OpenedIndex.Should().Be(saved.Index);

        Replay();

        Digests().Should().Equal(wanted);
        _folder.GetFiles("*staging*").Should().BeEmpty();
    }

    /// <summary>A crash has left the new file under some name, and possibly the old file's write-ahead log.</summary>
    [Theory]
    [InlineData("main", ".draft", true, 1)]
    [InlineData("main", ".new", true, 3)]
    [InlineData("main", ".new", false, 3)]
    [InlineData("a", ".draft", true, 1)]
    [InlineData("a", ".new", true, 3)]
    [InlineData("a", ".new", false, 3)]
    public void Crash_during_the_replacement_leaves_the_old_or_the_new_content(string target, string suffix, bool hasLog, int rows)
    {
        Create("a");
        Log(target, "CREATE TABLE t(a)");
        var load = Stage(target, ThreeRows);
        var saved = Save();
        Log(target, "INSERT INTO t VALUES ('only in the write-ahead log')");
        var logs = _folder.GetFiles("*-wal").ToDictionary(file => file.FullName, file => File.ReadAllBytes(file.FullName));
        LogOperation(load);
        var (wanted, loaded) = (Digests(), Save().Files[target]);
        _set.Dispose();

        Restore(saved, [.. saved.Files.Keys]);
        foreach (var (path, content) in logs.Where(log => hasLog || log.Key != PathOf(target) + "-wal"))
        {
            File.WriteAllBytes(path, content);
        }

        File.WriteAllBytes(PathOf(target) + suffix, loaded);
        _set = Open(saved.Index);

        Rows(target).Should().Be(rows);
        Replay();
        Digests().Should().Equal(wanted);
        _folder.GetFiles().Should().NotContain(file => file.Name.Contains("staging") || file.Name.EndsWith(suffix));
    }

    [Theory]
    [InlineData("main")]
    [InlineData("a")]
    [InlineData("b")]
    public void Load_that_fails_at_any_sync_of_the_draft_is_repeated(string target)
    {
        Create("a");
        var failedCount = 0;
        for (var passes = 0; ; passes++)
        {
            var load = Stage(target, "CREATE TABLE t(a); INSERT INTO t VALUES (1), (2), (3)");
            using (var fault = DiskFault.Arm(DraftOf(load), FaultyCall.Sync, passes: passes))
            {
                var error = Record.Exception(() => LogOperation(load));
                if (fault.Count == 0)
                {
                    error.Should().BeNull();
                    break;
                }

                error.Should().BeOfType<StorageFailedException>();
                failedCount++;
            }

            _set.Dispose();
            _set = Open();
            _set.Names.Should().Contain(load.Staging);
            LogOperation(load);
            Rows(target).Should().Be(3);
            Log(target, "DELETE FROM t");
        }

        failedCount.Should().BePositive();
    }

    [Theory]
    [InlineData("main")]
    [InlineData("a")]
    public void Failed_rename_keeps_the_old_content(string target)
    {
        Create("a");
        Do(target, "CREATE TABLE t(a)", "INSERT INTO t VALUES (1)");
        var load = Stage(target, ThreeRows);
        var obstacle = Directory.CreateDirectory(PathOf(target) + ".new");

        FluentActions.Invoking(() => LogOperation(load)).Should().Throw<IOException>();

        obstacle.Delete();
        _set.Dispose();
        _set = Open();
        Rows(target).Should().Be(1);
        LogOperation(load);
        Rows(target).Should().Be(3);
    }

    [Fact]
    public void Draft_follows_the_pieces_and_is_assembled_again_in_steps_after_a_restart()
    {
        var load = Stage("main", ThreeRows);
        var content = File.ReadAllBytes(Path.Combine(_folder.FullName, "outside", "file"));
        File.ReadAllBytes(DraftOf(load)).Should().Equal(content);
        _set.Dispose();
        File.Exists(DraftOf(load)).Should().BeFalse();
        File.WriteAllBytes(DraftOf(load), new byte[content.Length]);
        _set = Open();

        Log(load.Staging, $"DELETE FROM {StagedFile.Table} WHERE 0");
        _set.Compact(load.Staging).Should().BeTrue();
        File.ReadAllBytes(DraftOf(load)).Should().NotEqual(content);
        while (_set.Compact(load.Staging)) { }

        File.ReadAllBytes(DraftOf(load)).Should().Equal(content);
        Drop(load.Staging);
        _folder.GetFiles("*staging*").Should().BeEmpty();
    }

    [Fact]
    public void A_piece_that_cannot_be_expanded_is_damage_of_its_staging_database()
    {
        var load = Stage("main", ThreeRows);

        var write = () => Log(load.Staging, $"INSERT INTO {StagedFile.Table}(position, size, bytes) VALUES (1 << 20, 100, x'0102')");

        var failure = write.Should().Throw<StorageFailedException>().Which;
        (failure.IsDamage, failure.Path).Should().Be((true, PathOf(load.Staging)));
    }

    [Fact]
    public void Deleted_draft_is_assembled_again_by_the_load()
    {
        var load = Stage("main", ThreeRows);
        File.Delete(DraftOf(load));
        LogOperation(load);
        Rows("main").Should().Be(3);
    }

    [Theory]
    [InlineData("main")]
    [InlineData("a")]
    public void Open_snapshot_keeps_the_old_content_and_does_not_harm_the_new_one(string target)
    {
        Create("a");
        Do(target, "CREATE TABLE t(a)", "INSERT INTO t VALUES (randomblob(50000))");
        var load = Stage(target, ThreeRows);
        var before = Digests();
        using (var pin = _set.PinNow())
        {
            LogOperation(load);
            Do(target, "INSERT INTO t VALUES (4)");
            pin.Digest().Select(Content).Should().Equal(before);
        }

        File.Exists(PathOf(target) + "-wal").Should().BeTrue();
        Do(target, "INSERT INTO t VALUES (5)");
        _set.Dispose();
        _set = Open();
        Rows(target).Should().Be(5);
    }

    [Fact]
    public async Task Load_ends_running_queries_and_read_transactions_instead_of_waiting()
    {
        var load = Stage("main", ThreeRows);
        using var lease = (await _set.LeaseAsync("main", default))!;
        using var transaction = lease.Readers.BeginSnapshot(out _)!;
        var endless = TestDatabase.Sql("WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i FROM n) SELECT count(*) FROM n");
        var query = Task.Run(() => lease.Readers.QueryAsync(endless, new(Timeout.InfiniteTimeSpan), default));

        LogOperation(load);

        await FluentActions.Awaiting(() => query).Should().ThrowAsync<ObjectDisposedException>("the caller then repeats it");
        lease.IsOver.Should().BeTrue();
        var ended = transaction.Query(TestDatabase.Sql("SELECT 1"), new(Timeout.InfiniteTimeSpan), default);
        ended.Should().BeOfType<ReadOutcome.Failed>().Which.Failure.Code.Should().Be(FailureCode.TransactionLost);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Closed_database_can_be_replaced_if_it_is_damaged_or_missing(bool isMissing)
    {
        Create("a");
        Do("a", "CREATE TABLE t(a)");
        _set.Dispose();
        var copy = Path.Combine(_folder.CreateSubdirectory("outside").FullName, "copy");
        File.Move(PathOf("a"), copy);
        File.WriteAllText(PathOf("a") + (isMissing ? "-wal" : ""), "damaged");
        var cache = new DatabaseCache(_folder.FullName, new(), new());
        cache.OpenCluster();

        cache.ReplaceAndLease("a", copy).Dispose();

        cache.Find("a")!.Writer.HasTable("t").Should().BeTrue();
        cache.Close();
    }

    [Fact]
    public void Rolled_back_load_changes_nothing()
    {
        Log("main", "CREATE TABLE old(a)");
        var load = Stage("main", "CREATE TABLE t(a)");
        var before = Digests();
        Try(new() { Operation = load });
        Digests().Should().Equal(before);
        LogOperation(load);
        Rows("main").Should().Be(0);
    }

    [Theory]
    [InlineData("main")]
    [InlineData("a")]
    public void Load_succeeds_after_a_failed_write(string target)
    {
        Create("a");
        Log(target, "CREATE TABLE old(a)");
        var load = Stage(target, "CREATE TABLE t(a)");
        Fail(target, "INSERT INTO nowhere VALUES (1)");
        LogOperation(load);
        Rows(target).Should().Be(0);
        Do(target, "INSERT INTO t VALUES (1)");
    }

    [Fact]
    public void Rejected_load_changes_nothing()
    {
        Create("full");
        Do("full", "CREATE TABLE t(a)");
        Create("empty");
        var load = Stage("full", "CREATE TABLE u(a)");
        FailOperation(load with { Replaces = false }).Code.Should().Be(FailureCode.Conflict);
        FailOperation(load, maySchema: false).Code.Should().Be(FailureCode.NotMaster);
        FailOperation(load with { ByteCount = load.ByteCount + 1 }).Detail.Should().Contain("is incomplete");
        FailOperation(load with { Staging = "full" }).Code.Should().Be(FailureCode.Conflict);
        FailOperation(load with { Name = "history_query" }).Code.Should().Be(FailureCode.Forbidden);
        Rows("full").Should().Be(0);

        LogOperation(load with { Replaces = false, Name = "empty" });
        Do("empty", "INSERT INTO u VALUES (1)");
    }

    [Fact]
    public async Task Readers_see_the_new_content_and_schema_after_a_load()
    {
        Do("main", "CREATE TABLE t(a)", "INSERT INTO t VALUES (7)");
        (await ReadAsync("main", "SELECT count(*) FROM t")).Should().Be(1, "a connection of the pool knows the old schema now");
        var load = Stage("main", "CREATE TABLE u(b); CREATE TABLE t(x, a); INSERT INTO t VALUES (1, 2), (3, 4)");
        LogOperation(load);
        (await ReadAsync("main", "SELECT sum(a) FROM t")).Should().Be(6);
    }

    /// <summary>Imports reject such files, but a node must not depend on that.</summary>
    [Theory]
    [InlineData("main", "REFERENCES _distdb_state(applied_index)")]
    [InlineData("main", "REFERENCES _distdb_requests(time_ms) DEFERRABLE INITIALLY DEFERRED")]
    [InlineData("a", "REFERENCES _distdb_state(applied_index)")]
    [InlineData("a", "REFERENCES _DISTDB_changes(id) ON DELETE CASCADE")]
    public void Database_referencing_an_internal_table_is_read_only(string target, string reference)
    {
        Create("a");
        Create("b");
        Do("b", "CREATE TABLE t(a)");
        LogOperation(Stage(target, $"CREATE TABLE t(a); INSERT INTO t VALUES (1); CREATE TABLE bad(a {reference})", isChecked: false));
        Check();
        _set.Dispose();
        _set = Open();
        Check();

        LogOperation(Stage(target, "CREATE TABLE t(a)"));
        Do(target, "INSERT INTO t VALUES (1)");
        _set.Faults.Should().BeEmpty();

        void Check()
        {
            Fail(target, "INSERT INTO t VALUES (2)").Detail.Should().Contain("read-only").And.Contain("\"bad\"").And.Contain("Restore");
            // The rejected transaction must not enforce the foreign keys of internal tables again.
            Once(
                    new()
                    {
                        Database = target,
                        Statements =
                        [
                            new("PRAGMA foreign_keys = OFF", StatementParameters.None),
                            new("INSERT INTO t VALUES (2)", StatementParameters.None),
                        ],
                        IsTransaction = true,
                    }
                )
                .Should()
                .BeOfType<WriteOutcome.Failed>()
                .Which.Failure.Detail.Should()
                .Contain("read-only");
            Rows(target).Should().Be(1);
            _set.Faults.Keys.Should().Equal(target);
            Do("b", "INSERT INTO t VALUES (1)");
            Create($"new{_set.FindLastIndex()}");
        }
    }

    /// <summary>Loads a SQLite file into a staging database, like the master.</summary>
    private LoadDatabaseOperation Stage(string target, string sql, bool isChecked = true)
    {
        var path = Path.Combine(_folder.CreateSubdirectory("outside").FullName, "file");
        File.Delete(path);
        using (var connection = new SqliteConnection($"Data Source={path};Pooling=False"))
        {
            connection.Open();
            using var command = connection.CreateCommand();
            command.CommandText = sql;
            command.ExecuteNonQuery();
        }

        if (isChecked)
        {
            ImportedFile.Prepare(path, foreignKeys: true, SqliteExtensions.None, [], default).Should().BeNull();
        }

        var content = File.ReadAllBytes(path);
        var staging = DatabaseName.StagingOf(Guid.NewGuid());
        Create(staging);
        Log(new() { Database = staging, Statements = [StagedFile.Create] });
        foreach (var (number, piece) in content.Chunk(3000).Index().Reverse())
        {
            Log(new() { Database = staging, Statements = [StagedFile.Insert(number * 3000, piece)] });
        }

        return new(target, staging, content.Length, Replaces: true, ForeignKeys: true);
    }

    private string DraftOf(LoadDatabaseOperation load) => FileReplacement.DraftOf(PathOf(load.Staging));

    private void Load(string target, string sql) => LogOperation(Stage(target, sql));
}
