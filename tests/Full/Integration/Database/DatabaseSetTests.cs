using System.Globalization;
using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Comparison;
using DistDb.Node.Database.Files;
using DistDb.Node.Database.Reads;
using DistDb.Node.Database.Writes;
using DistDb.Node.Engine;
using DistDb.Node.Machine.Platform;
using DistDb.Tests.Support;
using DistDb.Tests.Support.Sql;
using Microsoft.Data.Sqlite;

namespace DistDb.Tests.Integration.Database;

/// <summary>
/// Writes to several databases. A "crash" restores files to their state at an earlier entry, without closing anything properly.
/// </summary>
public sealed partial class DatabaseSetTests : IDisposable
{
    private const string Cluster = DatabaseName.Cluster;
    private const string History = "history_query";

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("distdb-set-");
    private readonly List<(EntryContext Stamp, WriteBatch Batch)> _log = [];
    private DatabaseSet _set;
    private long _sequence;
    private long? _changesBytesMax;

    public DatabaseSetTests() => _set = Open();

    public void Dispose()
    {
        _set.Dispose();
        _folder.Delete(recursive: true);
    }

    [Fact]
    public void Databases_are_created_and_dropped_with_their_files()
    {
        Create("books");
        _set.Names.Should().Contain(["books", "main"]);
        Do("books", "CREATE TABLE t(a)", "INSERT INTO t VALUES (1)");
        Do("main", "CREATE TABLE t(a)");
        Rows("books").Should().Be(1);
        Rows("main").Should().Be(0);
        File.Exists(PathOf("books")).Should().BeTrue();

        Drop("books");
        _set.Names.Should().NotContain("books").And.Contain("main");
        _folder.GetFiles("books*").Should().BeEmpty();
        Fail("books", "INSERT INTO t VALUES (1)").Code.Should().Be(FailureCode.NoSuchDatabase);

        Create("books");
        Fail("books", "INSERT INTO t VALUES (1)").Detail.Should().Contain("no such table");
    }

    [Fact]
    public void Create_and_drop_fail_on_conflicts_unless_an_if_exists_option_is_set()
    {
        Create("books");
        FailOperation(new CreateDatabaseOperation("books", false)).Code.Should().Be(FailureCode.Conflict);
        FailOperation(new DropDatabaseOperation("films", false)).Code.Should().Be(FailureCode.NoSuchDatabase);
        FailOperation(new CreateDatabaseOperation("main", false)).Code.Should().Be(FailureCode.Conflict);
        FailOperation(new CreateDatabaseOperation("films", false), maySchema: false).Code.Should().Be(FailureCode.NotMaster);
        FailOperation(new DropDatabaseOperation("books", false), maySchema: false).Code.Should().Be(FailureCode.NotMaster);
        Do("books", "CREATE TABLE t(a)");
        Perform(new CreateDatabaseOperation("books", true));
        Perform(new DropDatabaseOperation("films", true));
        Rows("books").Should().Be(0, "nothing was made anew");
    }

    [Fact]
    public void Foreign_key_setting_of_a_database_survives_restarts_and_copies()
    {
        LogOperation(new CreateDatabaseOperation("off", false, ForeignKeys: false));
        LogOperation(new CreateDatabaseOperation("on", false));
        foreach (var name in (string[])["off", "on"])
        {
            Do(name, "CREATE TABLE p(id PRIMARY KEY)", "CREATE TABLE t(p REFERENCES p)");
        }

        ShouldBeAsCreated();
        _set.Dispose();
        _set = Open();
        ShouldBeAsCreated();
        var copy = _folder.FullName + "-copy";
        Directory.CreateDirectory(copy);
        using (var pin = _set.PinNow())
        {
            pin.CopyTo(name => DatabaseFile.PathIn(copy, name));
        }

        DatabaseFile.SealFolder(copy, _set.FindLastIndex(), new Dictionary<string, long>());
        _set.Replace(copy, _set.FindLastIndex());
        ShouldBeAsCreated();

        Drop("off");
        Create("off");
        Do("off", "CREATE TABLE p(id PRIMARY KEY)", "CREATE TABLE t(p REFERENCES p)");
        Fail("off", "INSERT INTO t VALUES (1)").Code.Should().Be(FailureCode.Constraint, "the new one has nothing of the old one");

        void ShouldBeAsCreated()
        {
            (_set.HasForeignKeys("off"), _set.HasForeignKeys("on"), _set.HasForeignKeys("main")).Should().Be((false, true, true));
            Do("off", "INSERT INTO t VALUES (1)");
            Fail("on", "INSERT INTO t VALUES (1)").Code.Should().Be(FailureCode.Constraint);
        }
    }

    [Fact]
    public void Rolled_back_batch_leaves_no_database_or_row()
    {
        Create("books");
        Do("books", "CREATE TABLE t(a)");
        Try(Command("books", "INSERT INTO t VALUES (1)"));
        Try(new() { Operation = new CreateDatabaseOperation("films", false) });
        Rows("books").Should().Be(0);
        _folder.GetFiles("films*").Should().BeEmpty();
        Create("films");
    }

    [Fact]
    public void Entry_changes_only_its_file_and_failed_writes_leave_no_trace()
    {
        Create("a");
        Create("b");
        Do("a", "CREATE TABLE t(a UNIQUE)");
        Do("b", "CREATE TABLE t(a)");
        var before = (Index("b"), Index("main"), Index(Cluster));
        var (_, outcomes) = _set.Lead(NextEntry(), [Command("a", "INSERT INTO t VALUES (1)"), Command("a", "INSERT INTO t VALUES (1)")]);
        outcomes.Select(o => o.GetType()).Should().Equal(typeof(WriteOutcome.Succeeded), typeof(WriteOutcome.Failed));
        Fail("b", "INSERT INTO nowhere VALUES (1)");
        Rows("a").Should().Be(1);
        (Index("b"), Index("main"), Index(Cluster)).Should().Be(before);
        Index("a").Should().Be(5);
    }

    [Theory]
    [InlineData("main")]
    [InlineData("a")]
    [InlineData("b")]
    [InlineData("a", "b")]
    [InlineData("main", "a")]
    [InlineData("main", "a", "b")]
    public void Databases_catch_up_separately_from_the_log_after_a_power_failure(params string[] behind)
    {
        Create("a");
        Create("b");
        Log("a", "CREATE TABLE t(a)");
        Log("b", "CREATE TABLE t(a)");
        Log("main", "CREATE TABLE t(a)");
        var saved = Save();
        for (var i = 0; i < 5; i++)
        {
            Log("a", "INSERT INTO t VALUES (random())", key: $"a{i}");
            Log("main", "INSERT INTO t VALUES (random())", key: $"m{i}");
            Log("b", "INSERT INTO t VALUES (random())");
        }

        var wanted = Digests();
        _set.Dispose();
        Restore(saved, behind);
        _set = Open(saved.Index);
        _set.OpenedIndex.Should().Be(saved.Index);
        _set.Names.Where(name => _set.PositionOf(name) <= saved.Index).Should().BeEquivalentTo([.. behind, History]);

        Replay();

        Digests().Should().Equal(wanted);
    }

    [Theory]
    [InlineData(0)] // the database's file exists, but the cluster's file does not list it yet
    [InlineData(1)] // nothing exists yet
    public void Database_creation_interrupted_by_a_crash_is_repeated(int lostCount)
    {
        Log("main", "CREATE TABLE t(a)");
        var saved = Save();
        LogOperation(new CreateDatabaseOperation("a", false));
        Log("a", "CREATE TABLE t(a)");
        Log("a", "INSERT INTO t VALUES (random())");
        var wanted = Digests();
        _set.Dispose();
        Restore(saved, lostCount == 0 ? [Cluster] : [Cluster, "a"]);
        _set = Open();
        Replay();
        Digests().Should().Equal(wanted);
    }

    [Fact]
    public void Database_removal_interrupted_by_a_crash_is_completed_at_startup()
    {
        Create("a");
        Do("a", "CREATE TABLE t(a)");
        _set.Dispose();
        var left = File.ReadAllBytes(PathOf("a"));
        _set = Open();
        Drop("a");
        _set.Dispose();
        File.WriteAllBytes(PathOf("a"), left);
        _set = Open();
        File.Exists(PathOf("a")).Should().BeFalse();
        _set.Names.Should().NotContain("a");
    }

    [Fact]
    public void Replay_skips_writes_to_a_database_that_was_dropped_later()
    {
        Create("b");
        Log("b", "CREATE TABLE t(a)");
        var saved = Save();
        LogOperation(new CreateDatabaseOperation("a", false));
        Log("a", "CREATE TABLE t(a)");
        Log("b", "INSERT INTO t VALUES (random())");
        LogOperation(new DropDatabaseOperation("a", false));
        LogOperation(new CreateDatabaseOperation("a", false));
        Log("a", "CREATE TABLE other(a)");
        Log("b", "INSERT INTO t VALUES (random())");
        var wanted = Digests();
        _set.Dispose();
        Restore(saved, ["b"]);
        _set = Open();
        Replay();
        Digests().Should().Equal(wanted);
    }

    [Fact]
    public void Moving_a_missing_folder_aside_creates_a_new_one()
    {
        _set.Dispose();
        var folder = Path.Combine(_folder.FullName, "gone");
        DatabaseFile.MoveFolderAside(folder, Path.Combine(_folder.FullName, "aside"));
        Directory.Exists(folder).Should().BeTrue("there is a place for the next ones");
    }

    [Fact]
    public void Missing_history_is_recreated_only_if_allowed()
    {
        Create("a");
        Log(Command("main", "CREATE TABLE t(a)") with { Client = "10.0.0.1" });
        _set.Checkpoint();
        _set.Dispose();
        var history = PathOf("history_query");
        File.Delete(history);
        File.WriteAllText(history + "-wal", "left over");
        using (var set = new DatabaseSet(_folder.FullName, new()))
        {
            set.Invoking(s => s.Open(0))
                .Should()
                .Throw<StorageFailedException>()
                .Where(e => e.IsDamage)
                .WithMessage("*history_query*file is missing*");
        }

        _set = new DatabaseSet(_folder.FullName, new());
        _set.Open(1, mayRenewHistory: true).Should().BeTrue();
        _set.OpenedIndex.Should().Be(1, "the rest of the log is added to it");
        Rows("main").Should().Be(0, "everything else is as it was");
        _set.Dispose();
        _set = new DatabaseSet(_folder.FullName, new());
        _set.Open(1, mayRenewHistory: true).Should().BeFalse("it is there again");
        Replay();
        Rows(History, "queries").Should().Be(1);
        File.Delete(PathOf("a"));
        _set.Dispose();
        using var other = new DatabaseSet(_folder.FullName, new());
        other
            .Invoking(s => s.Open(0, mayRenewHistory: true))
            .Should()
            .Throw<StorageFailedException>("it is users' data")
            .WithMessage("*file is missing*");
    }

    [Fact]
    public void Missing_database_file_is_reported_as_damage()
    {
        Create("a");
        _set.Dispose();
        File.Delete(PathOf("a"));
        using var set = new DatabaseSet(_folder.FullName, new());
        set.Invoking(s => s.Open(0)).Should().Throw<StorageFailedException>().Where(e => e.IsDamage).WithMessage("*file is missing*");
    }

    [Fact]
    public async Task Hundreds_of_databases_work_with_few_open_files()
    {
        for (var i = 0; i < 100; i++)
        {
            Create($"d{i}");
            Do($"d{i}", "CREATE TABLE t(a)", $"INSERT INTO t VALUES ({i})");
        }

        for (var i = 0; i < 100; i++)
        {
            (await ReadAsync($"d{i}", "SELECT min(a) FROM t WHERE a <> 777")).Should().Be(i);
            Do($"d{99 - i}", "INSERT INTO t VALUES (777)");
        }

        OpenFiles.CountWithPrefix(_folder.FullName).Should().BeLessThan(8 * 10);
        _set.Checkpoint();
        _set.Dispose();
        _set = Open();
        _set.OpenedIndex.Should().Be(400);
        (await ReadAsync("d5", "SELECT count(*) FROM t")).Should().Be(2);
    }

    [Fact]
    [Trait("Suite", "large")]
    public async Task Hundreds_of_databases_can_be_read_with_few_open_files()
    {
        for (var i = 0; i < 100; i++)
        {
            Create($"d{i}");
            Do($"d{i}", "CREATE TABLE t(a)", $"INSERT INTO t VALUES ({i})");
        }

        for (var round = 0; round < 2; round++)
        {
            for (var i = 0; i < 100; i++)
            {
                (await ReadAsync($"d{i}", "SELECT min(a) FROM t")).Should().Be(i);
            }
        }

        OpenFiles.CountWithPrefix(_folder.FullName).Should().BeLessThan(8 * 10);
        Do("d7", "INSERT INTO t VALUES (777)");
        (await ReadAsync("d7", "SELECT max(a) FROM t")).Should().Be(777);
    }

    [Fact]
    public void File_changed_while_closed_is_reported_as_damage()
    {
        for (var i = 0; i < 20; i++)
        {
            Create($"d{i}");
            Do($"d{i}", "CREATE TABLE t(a)");
        }

        using (var connection = new SqliteConnection($"Data Source={PathOf("d0")};Pooling=False"))
        {
            connection.Open();
            using var command = connection.CreateCommand();
            command.CommandText = "INSERT INTO t VALUES (1)";
            command.ExecuteNonQuery();
        }

        this.Invoking(_ => Do("d0", "INSERT INTO t VALUES (2)")).Should().Throw<StorageFailedException>().Where(e => e.IsDamage);
    }

    [Fact]
    public void Closed_files_can_be_pinned_and_then_written_again()
    {
        for (var i = 0; i < 20; i++)
        {
            Create($"d{i}");
            Do($"d{i}", "CREATE TABLE t(a)");
        }

        using (var pin = _set.PinNow())
        {
            pin.Digest().Should().OnlyContain(d => d.Damage == null);
        }

        Do("d0", "INSERT INTO t VALUES (1)");
        Rows("d0").Should().Be(1);
    }

    [Fact]
    public async Task Readers_of_a_dropped_database_cannot_start_new_queries()
    {
        Create("a");
        Do("a", "CREATE TABLE t(a)", "INSERT INTO t VALUES (5)");
        using (var lease = await _set.LeaseAsync("a", default))
        {
            var (query, _) = (lease!.Readers, 0);
            (await query.QueryAsync(TestDatabase.Sql("SELECT a FROM t"), new(Timeout.InfiniteTimeSpan), default))
                .Should()
                .BeOfType<ReadOutcome.RowsRead>();
            lease.IsOver.Should().BeFalse();
            Drop("a");
            lease.IsOver.Should().BeTrue();
            await query
                .Awaiting(q => q.QueryAsync(TestDatabase.Sql("SELECT a FROM t"), new(Timeout.InfiniteTimeSpan), default))
                .Should()
                .ThrowAsync<ObjectDisposedException>("late readers must not open the new database");
        }

        (await _set.LeaseAsync("a", default)).Should().BeNull();
    }

    [Fact]
    public async Task Dropping_a_database_stops_its_running_queries()
    {
        const string Endless = "WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c) SELECT n FROM c WHERE n < 0";
        const string Many = "WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < 1000000) SELECT n FROM c";
        Create("a");
        using var lease = (await _set.LeaseAsync("a", default))!;
        var begun = (await Query(Many)).Should().BeOfType<ReadOutcome.RowsBegun>().Subject;
        Task<ReadOutcome>[] running = [Query(Endless), Query(Endless), Query(Endless)];
        while (
            (await lease.Readers.QueryAsync(TestDatabase.Sql("SELECT 1"), new(TimeSpan.FromMilliseconds(1)), default))
                is not ReadOutcome.Failed { Failure.Code: FailureCode.Overloaded }
        )
        {
            // Until all queries have started, a reader is still available.
        }

        var waiting = Query("SELECT 1");
        var dropping = Task.Run(() => Drop("a"));
        (await Task.WhenAll([.. running, waiting]))
            .Should()
            .OnlyContain(o => o is ReadOutcome.Failed && ((ReadOutcome.Failed)o).Failure == ReadPool.Dropped);
        using (begun.Rest)
        {
            begun.Rest.Stopped.WaitHandle.WaitOne(TimeSpan.FromSeconds(60)).Should().BeTrue();
            begun.Rest.Next().Failure.Should().Be(ReadPool.Dropped);
        }

        await dropping.WaitAsync(TimeSpan.FromSeconds(60));
        _folder.GetFiles("a.*").Should().BeEmpty();

        Task<ReadOutcome> Query(string sql) =>
            Task.Run(() => lease.Readers.QueryAsync(TestDatabase.Sql(sql), new(Timeout.InfiniteTimeSpan), default));
    }

    [Fact]
    public void Idempotency_keys_belong_to_their_database()
    {
        Create("a");
        Do("a", "CREATE TABLE t(a)");
        Do("main", "CREATE TABLE t(a)");
        Once("a", "INSERT INTO t VALUES (1) RETURNING a", "k").Should().BeOfType<WriteOutcome.Succeeded>();
        var again = Once("a", "INSERT INTO t VALUES (1) RETURNING a", "k").Should().BeOfType<WriteOutcome.Duplicate>().Subject;
        again.Results.Single().Rows!.Rows.Single()[0].Should().Be(SqlValue.From(1));
        Once("main", "INSERT INTO t VALUES (2)", "k").Should().BeOfType<WriteOutcome.Succeeded>();
        Once("a", "INSERT INTO t VALUES (2)", "k")
            .Should()
            .BeOfType<WriteOutcome.Failed>()
            .Which.Failure.Code.Should()
            .Be(FailureCode.IdReused);
        Rows("a").Should().Be(1);
        Rows("main").Should().Be(1);

        Drop("a");
        Create("a");
        Do("a", "CREATE TABLE t(a)");
        Once("a", "INSERT INTO t VALUES (3)", "k").Should().BeOfType<WriteOutcome.Succeeded>();
    }

    [Fact]
    public void Operation_with_an_idempotency_key_is_applied_once()
    {
        var create = new WriteCommand { Operation = new CreateDatabaseOperation("a", false), IdempotencyKey = "k" };
        Once(create).Should().BeOfType<WriteOutcome.Succeeded>();
        Once(create).Should().BeOfType<WriteOutcome.Duplicate>();
        Once(create with { Operation = new CreateDatabaseOperation("b", false) })
            .Should()
            .BeOfType<WriteOutcome.Failed>()
            .Which.Failure.Code.Should()
            .Be(FailureCode.IdReused);
    }

    [Fact]
    public void Content_can_be_pinned_at_an_entry_and_copied()
    {
        Create("a");
        Do("a", "CREATE TABLE t(a)", "INSERT INTO t VALUES (1)");
        using var pin = _set.PinNow();
        var wanted = Digests();
        Do("a", "INSERT INTO t VALUES (2)");
        Drop("a");
        pin.Index.Should().Be(_set.FindLastIndex() - 2);
        using var copy = new DatabaseSet(_folder.CreateSubdirectory("copy").FullName, new());
        pin.CopyTo(name => DatabaseFile.PathIn(copy.Folder, name));
        DatabaseFile.SealFolder(copy.Folder, pin.Index, new Dictionary<string, long>());
        copy.Open(pin.Index);
        copy.OpenedIndex.Should().Be(pin.Index);
        using var copied = copy.PinNow();
        copied.Digest().Select(Content).Should().Equal(wanted);
    }

    [Fact]
    public async Task Databases_are_closed_at_the_file_handle_limit()
    {
        _set.Dispose();
        _set = new(_folder.FullName, new() { OpenDatabasesMax = 1000, FileHandlesMax = 150 });
        _set.Open(0);
        for (var i = 0; i < 60; i++)
        {
            Create($"d{i}");
            Do($"d{i}", "CREATE TABLE t(a)", $"INSERT INTO t VALUES ({i})");
            (await ReadAsync($"d{i / 2}", "SELECT min(a) FROM t")).Should().Be(i / 2);
        }

        OpenFiles.CountWithPrefix(_folder.FullName).Should().BeLessThan(200);
        _set.OpenCount.Should().BeInRange(DatabaseOptions.OpenDatabasesMin, 50);
    }

    [Fact]
    public async Task Reads_alone_keep_the_file_handle_limit_although_all_open_databases_were_written()
    {
        _set.Dispose();
        _set = new(_folder.FullName, new() { OpenDatabasesMax = 1000, FileHandlesMax = 150 });
        _set.Open(0);
        for (var i = 0; i < 45; i++)
        {
            Create($"d{i}");
            Do($"d{i}", "CREATE TABLE t(a)", $"INSERT INTO t VALUES ({i})");
        }

        // Each read adds a connection to its database, and no lane runs that could close one.
        for (var i = 44; i >= 0; i--)
        {
            (await ReadAsync($"d{i}", "SELECT min(a) FROM t")).Should().Be(i);
        }

        OpenFiles.CountWithPrefix(_folder.FullName).Should().BeLessThan(170);
    }

    [Fact]
    public void Closing_does_not_sync_a_database_but_the_next_checkpoint_does()
    {
        CreateWithLog();
        using var logSyncs = DiskFault.Arm(PathOf("a") + "-wal", FaultyCall.Sync);

        CloseFirst();

        logSyncs.Count.Should().Be(0);
        _set.Invoking(set => set.Sync("a", hasLane: true)).Should().Throw<StorageFailedException>();
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_checkpoint_notices_that_the_disk_has_lost_writes_of_a_closed_database(bool hasLane)
    {
        CreateWithLog();
        CloseFirst();

        File.WriteAllBytes(PathOf("a") + "-wal", []);

        _set.Invoking(set => set.Sync("a", hasLane)).Should().Throw<StorageFailedException>().Which.IsDamage.Should().BeTrue();
    }

    [Theory]
    [InlineData("SELECT count(*) FROM t", true)]
    [InlineData("INSERT INTO t VALUES (2)", false)]
    public async Task Another_program_may_read_a_closed_database_with_a_log_but_not_write_it(string sql, bool isUsable)
    {
        CreateWithLog();
        CloseFirst();

        using (var other = PlainSqlite.Open(PathOf("a"), isForeign: true))
        {
            PlainSqlite.Run(other, sql);
        }

        File.Exists(PathOf("a") + "-wal").Should().BeFalse("SQLite has copied it into the file");
        var error = await Record.ExceptionAsync(async () => (await ReadAsync("a", "SELECT count(*) FROM t")).Should().Be(1));
        (error is null, error is StorageFailedException { IsDamage: true }).Should().Be((isUsable, !isUsable));
    }

    [Fact]
    public void The_log_of_a_closed_database_does_not_make_an_older_copy_look_current()
    {
        CreateWithLog();
        var older = File.ReadAllBytes(PathOf("a"));
        _set.Sync("a", hasLane: true);
        Do("a", "CREATE TABLE later(a)");
        CloseFirst();

        File.WriteAllBytes(PathOf("a"), older);

        _set.Invoking(set => set.LeaseForWriting("a")).Should().Throw<StorageFailedException>().Which.IsDamage.Should().BeTrue();
    }

    [Fact]
    public void The_log_of_a_database_that_is_closed_after_each_write_stays_small_and_ends_with_the_node()
    {
        CreateWithLog();
        for (var i = 0; i < 80; i++)
        {
            Do("a", "INSERT INTO t VALUES (randomblob(8000))");
            CloseFirst();
            FileStamp.Of(PathOf("a") + "-wal").ByteCount.Should().BeLessThan(500_000);
        }

        Do("a", "INSERT INTO t VALUES (1)");
        CloseFirst();
        _set.Dispose();

        _folder.GetFiles("*-wal").Should().BeEmpty();
    }

    [Fact]
    public void File_handle_limit_matches_the_limit_of_the_process()
    {
        var line = File.ReadLines("/proc/self/limits").Single(line => line.StartsWith("Max open files", StringComparison.Ordinal));
        HostSystem
            .Current.FindOpenFilesMax()
            .Should()
            .Be(long.Parse(line[26..].Split(' ', StringSplitOptions.RemoveEmptyEntries)[0], CultureInfo.InvariantCulture));
    }

    private DatabaseSet Open(long baseIndex = 0, string? folder = null)
    {
        var set = new DatabaseSet(folder ?? _folder.FullName, new() { OpenDatabasesMax = 8, ReaderCount = 4 });
        set.Open(baseIndex, findChanged: FindChanged);
        return set;
    }

    /// <summary>Creates the database "a" with a row that is only in its write-ahead log, and enough others to close it.</summary>
    private void CreateWithLog()
    {
        Enumerable.Range(0, 8).ToList().ForEach(i => Create($"d{i}"));
        Create("a");
        Do("a", "CREATE TABLE t(a)", "INSERT INTO t VALUES (1)");
    }

    /// <summary>Uses the other databases of <see cref="CreateWithLog"/>, so that "a" is closed.</summary>
    private void CloseFirst()
    {
        Enumerable.Range(0, 8).ToList().ForEach(i => _set.LeaseForWriting($"d{i}").Dispose());
        _set.CloseExcess();
        _set.HasOpen("a").Should().BeFalse();
    }

    private HashSet<string>? FindChanged(long after)
    {
        var scopes = _log.Where(e => e.Stamp.Index > after).Select(e => e.Batch.Scope).ToList();
        return scopes.Any(s => s.IsExclusive) ? null : [.. scopes.SelectMany(s => s.Others.Append(s.Lane))];
    }

    private string PathOf(string name) => Path.Combine(_folder.FullName, name + ".db");

    private EntryContext NextEntry() => EntryAt(_set.FindLastIndex() + 1);

    private EntryContext EntryAt(long index) => new(index, TestDatabase.StartMs + index, (ulong)index * 31, _changesBytesMax);

    private WriteCommand Command(string database, string sql, string? key = null) =>
        new()
        {
            Id = new(0, 1, ++_sequence),
            Database = database,
            Statements = [TestDatabase.Sql(sql)],
            IdempotencyKey = key,
        };

    /// <summary>Executes a write successfully, and rolls it back.</summary>
    private void Try(WriteCommand command)
    {
        var entry = _set.Begin(command.Lane, NextEntry())!;
        _set.Execute(entry, command, 0, new(MayChangeSchema: true), Timeout.InfiniteTimeSpan).Should().BeOfType<WriteOutcome.Succeeded>();
        entry.Rollback();
    }

    private WriteOutcome Once(string database, string sql, string key) => Once(Command(database, sql, key));

    /// <summary>Executes a write like the leader, and logs it if it succeeds.</summary>
    private WriteOutcome Once(WriteCommand command, bool maySchema = true)
    {
        var entry = NextEntry();
        var (batch, outcomes) = _set.Lead(entry, [command], maySchema);
        if (batch is not null)
        {
            _log.Add((entry, batch with { History = new(100, 100_000, new Dictionary<int, string>()) }));
            _set.History.Record([(entry.Index, _log[^1].Batch)]);
        }

        return outcomes[0];
    }

    private void Do(string database, params string[] statements)
    {
        foreach (var sql in statements)
        {
            Once(Command(database, sql)).Should().BeOfType<WriteOutcome.Succeeded>(because: sql);
        }
    }

    private Failure Fail(string database, string sql) =>
        Once(Command(database, sql)).Should().BeOfType<WriteOutcome.Failed>().Subject.Failure;

    private Failure FailOperation(Operation operation, bool maySchema = true) =>
        Once(new() { Operation = operation }, maySchema).Should().BeOfType<WriteOutcome.Failed>().Subject.Failure;

    private void Perform(Operation operation) => Once(new() { Operation = operation }).Should().BeOfType<WriteOutcome.Succeeded>();

    private void Create(string name) => LogOperation(new CreateDatabaseOperation(name, false));

    private void Drop(string name) => LogOperation(new DropDatabaseOperation(name, false));

    private void LogOperation(Operation operation) => Log(new() { Operation = operation });

    private void Log(string database, string sql, string? key = null) => Log(Command(database, sql, key));

    private void Log(WriteCommand command) => Once(command).Should().BeOfType<WriteOutcome.Succeeded>();

    /// <summary>Applies the log after the checkpoint, like a node that starts.</summary>
    private void Replay()
    {
        var entries = _log.Where(e => e.Stamp.Index > _set.OpenedIndex).ToList();
        entries.ForEach(e => _set.Replay(e.Stamp, e.Batch));
        _set.History.Record(entries.Select(e => (e.Stamp.Index, e.Batch)));
    }

    private Saved Save() =>
        new(_set.Checkpoint(), _set.Files.ToDictionary(n => n, n => File.ReadAllBytes(PathOf(n))), CheckpointFile.Read(_set.Folder));

    /// <summary>Restores the checkpoint and some files; deletes those that did not exist at that time.</summary>
    private void Restore(Saved saved, string[] names)
    {
        saved.Checkpoint.Write(_folder.FullName);
        foreach (var name in names)
        {
            DatabaseFile.Delete(PathOf(name));
            if (saved.Files.TryGetValue(name, out var content))
            {
                File.WriteAllBytes(PathOf(name), content);
            }
        }
    }

    private string[] Digests()
    {
        using var pin = _set.PinNow();
        return [.. pin.Digest().Select(Content)];
    }

    private static string Content(DatabaseDigest digest) =>
        $"{digest.Damage} {string.Join(", ", digest.Tables.Select(t => $"{t.Name} {t.RowCount} {t.Hash}"))}";

    private long Rows(string database, string table = "t") => ReadAsync(database, $"SELECT count(*) FROM {table}").GetAwaiter().GetResult();

    private long Index(string database) => DatabaseFileIndex(PathOf(database));

    private static long DatabaseFileIndex(string path)
    {
        using var connection = new SqliteConnection($"Data Source={path};Mode=ReadOnly;Pooling=False");
        connection.Open();
        using var command = connection.CreateCommand();
        command.CommandText = "SELECT applied_index FROM _distdb_state";
        return (long)command.ExecuteScalar()!;
    }

    private async Task<long> ReadAsync(string database, string sql)
    {
        using var lease = await _set.LeaseAsync(database, default);
        var outcome = await lease!.Readers.QueryAsync(TestDatabase.Sql(sql), new(Timeout.InfiniteTimeSpan), default);
        return outcome.Should().BeOfType<ReadOutcome.RowsRead>().Subject.Rows.Rows.Single()[0].Integer;
    }

    private sealed record Saved(long Index, Dictionary<string, byte[]> Files, CheckpointFile Checkpoint);
}
