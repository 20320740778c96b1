using DistDb.Node.Commands;
using DistDb.Node.Database.Reads;
using DistDb.Node.Database.Writes;
using DistDb.Node.Engine;
using DistDb.Node.Machine.Disk;
using DistDb.Node.Machine.Platform;
using DistDb.Tests.Support.Sql;
using static DistDb.Tests.Support.Sql.TestDatabase;

namespace DistDb.Tests.Unit.Machine;

/// <summary>
/// A database on a disk of 32 MiB, of which 4 are reserved (docs/design/resources.md). The disk's free space is computed from the files.
/// </summary>
public sealed class DiskRoomTests : IDisposable
{
    private const long MiB = 1 << 20;
    private const string Numbers = "WITH RECURSIVE n(i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM n";

    private readonly TestDatabase _database = new();
    private readonly DiskAccount _disk;
    private readonly SkippingTime _time = new();
    private long _otherBytes;
    private Action? _duringWait;

    public DiskRoomTests()
    {
        _disk = DiskAccount.Open(Folder, "node 7", new Runtime(this));
        _disk.AllowWaits(CancellationToken.None);
        _database.Restart();
        _database.Do("CREATE TABLE t (b)");
    }

    private string Folder => Path.GetDirectoryName(_database.Path)!;

    private long UsedBytes => new DirectoryInfo(Folder).EnumerateFiles().Sum(file => file.Length);

    private long WalBytes => new FileInfo(_database.Path + "-wal").Length;

    public void Dispose()
    {
        _database.Dispose();
        _disk.Dispose();
    }

    /// <summary>With 5 MB, the pages are still in SQLite's cache when the statement ends.</summary>
    [Theory]
    [InlineData(20, 0)]
    [InlineData(5, 20)]
    public void A_write_must_fit_together_with_its_checkpoint(int megabytes, int otherMiB)
    {
        _otherBytes = otherMiB * MiB;
        var before = _disk.Measure();

        var failure = _database.Fail(Insert(megabytes));

        (failure.Code, failure.SqliteCode).Should().Be((FailureCode.DiskFull, 13));
        failure.Detail.Should().StartWith($"The disk of node 7 has {DiskRoom.Format(before.FreeBytes)} free.");
        (_disk.Measure(), _disk.UncommittedBytes).Should().Be((before, 0));
        _database.Do(Insert(1));
        _database.Value("SELECT count(*) FROM t").Integer.Should().Be(10);
    }

    [Fact]
    public void Pages_count_as_used_until_their_checkpoint()
    {
        _database.Rows("SELECT 1");
        var before = _disk.Measure().FreeBytes;
        using (_database.Readers.BeginSnapshot(out _))
        {
            _database.Do(Insert(5));
            (before - _disk.Measure().FreeBytes).Should().BeCloseTo(10_000_000, 500_000);
        }

        _database.Writer.Checkpoint().Should().NotBeNull();
        _disk.Measure().FreeBytes.Should().Be((32 * MiB) - UsedBytes);
        _disk.GrowthBytes.Should().BeCloseTo(5_000_000, 250_000);
    }

    [Fact]
    public void A_write_must_fit_on_the_follower_too()
    {
        _database.Writer.Begin(_database.NextEntry());
        var rights = new WriteRights(MayChangeSchema: true) { FollowerRoom = () => new("node 2", 6 * MiB, ReserveBytes: 4 * MiB) };

        var outcome = _database.Writer.Execute(_database.Command(Sql(Insert(1))), 0, rights, Timeout.InfiniteTimeSpan);

        outcome.Should().BeOfType<WriteOutcome.Failed>().Which.Failure.Detail.Should().StartWith("The disk of node 2 has 6 MiB free.");
    }

    [Fact]
    public void A_table_can_be_dropped_when_no_row_fits()
    {
        using var lane = new DiskScope(DiskUse.Essential);
        _database.Do(Insert(10));
        FillDisk();
        _database.Fail("INSERT INTO t VALUES (1)").Code.Should().Be(FailureCode.DiskFull);

        _database.Do("DELETE FROM t WHERE rowid < 50", "DROP TABLE t");
        while (_database.Writer.Compact())
        {
            // On a disk with room, the write-ahead log would keep up to 2 MiB for later writes.
            FillDisk();
        }

        UsedBytes.Should().BeLessThan(MiB, "the pages that were not overwritten leave the file");

        void FillDisk()
        {
            _otherBytes += _disk.Measure().FreeBytes - (3 * MiB);
            _disk.Measure();
        }
    }

    [Fact]
    public void A_transaction_that_does_not_fit_ends()
    {
        using var lane = new DiskScope(DiskUse.Essential);
        _database.Do("INSERT INTO t VALUES (1)");
        var transaction = new TransactionJournal(new(Guid.NewGuid(), StartMs, 5));
        _otherBytes = 27 * MiB;

        var insert = Sql("INSERT INTO t VALUES (zeroblob(20000000))");
        var outcome = _database.Writer.Steps.Step(transaction, insert, new(true), Timeout.InfiniteTimeSpan);

        (outcome.Failure?.Code, outcome.IsOver).Should().Be((FailureCode.DiskFull, true));
        _database.Value("SELECT sum(b) FROM t").Integer.Should().Be(1);
        WalBytes.Should().BeLessThan(MiB);
    }

    /// <summary>Nodes vote with the digest of a failure, and a restore compares it, so it must not depend on their disks.</summary>
    [Fact]
    public void A_transaction_from_the_log_fails_in_the_same_way_on_a_larger_disk()
    {
        using var lane = new DiskScope(DiskUse.Essential);
        using var larger = new TestDatabase();
        larger.Do("CREATE TABLE t (b)");
        var insert = Sql($"{Numbers} WHERE i < 120) INSERT INTO t (rowid, b) SELECT min(i, 119), zeroblob(100000) FROM n");

        Replay(_database).Should().Be(Replay(larger)).And.Be(FailureCode.Constraint);

        FailureCode Replay(TestDatabase database)
        {
            var commit = database.Transaction(insert) with { Interactive = new(Guid.NewGuid(), StartMs, 5) };
            database.Writer.Begin(database.NextEntry());
            return database.Writer.Apply(new(commit, default), 0, false).Should().BeOfType<WriteOutcome.Failed>().Subject.Failure.Code;
        }
    }

    [Fact]
    public void A_committed_write_that_does_not_fit_is_no_divergence_and_can_be_repeated()
    {
        var write = _database.Log(_database.Command(Sql(Insert(10)))).Single();
        _otherBytes = 20 * MiB;
        using (new DiskScope(DiskUse.Replay))
        {
            FluentActions.Invoking(Replay).Should().Throw<StorageFailedException>().Which.IsDiskFull.Should().BeTrue();
            _database.Writer.Rollback();
        }

        _otherBytes = 0;
        using (new DiskScope(DiskUse.Replay))
        {
            Replay();
            _database.Writer.Commit();
        }

        _database.Value("SELECT count(*) FROM t").Integer.Should().Be(100);

        void Replay()
        {
            _database.Writer.Begin(_database.NextEntry());
            _database.Writer.Replay(write, 0, collectRows: false);
            _database.Writer.PrepareCommit();
        }
    }

    [Fact]
    public void Temporary_files_are_refused_before_writes()
    {
        const string Sorted = $"({Numbers} LIMIT 20000) SELECT count(*) FROM (SELECT DISTINCT printf('%0900d', i) FROM n))";
        _otherBytes = 25 * MiB;
        _disk.Measure();

        _database.Query($"SELECT {Sorted}").Should().BeOfType<ReadOutcome.Failed>().Which.Failure.Code.Should().Be(FailureCode.DiskFull);
        using var lane = new DiskScope(DiskUse.Essential);
        _database.Do("INSERT INTO t VALUES (1)");
        _database.Fail($"DELETE FROM t WHERE b = {Sorted}").Code.Should().Be(FailureCode.DiskFull);
        _database.Value("SELECT count(*) FROM t").Integer.Should().Be(1);
    }

    [Fact]
    public void A_full_sequence_is_not_taken_for_a_full_disk()
    {
        _database.Fail(Insert(20));
        _database.Do("CREATE TABLE s (id INTEGER PRIMARY KEY AUTOINCREMENT)", "INSERT INTO s VALUES (1)");
        _database.Do($"UPDATE sqlite_sequence SET seq = {long.MaxValue}");

        _database.Fail("INSERT INTO s DEFAULT VALUES").Code.Should().Be(FailureCode.SqlError);
    }

    [Fact]
    public void Reads_that_hold_up_the_write_ahead_log_are_ended()
    {
        _database.Do(Insert(1));
        using var snapshot = _database.Readers.BeginSnapshot(out _)!;
        using var cursor = _database.Query("SELECT * FROM t").Should().BeOfType<ReadOutcome.RowsBegun>().Subject.Rest;
        using var giveBack = cursor.Stopped.Register(cursor.Dispose);
        while (!_database.Writer.Wal.IsHeldUp)
        {
            _database.Do("UPDATE t SET b = randomblob(length(b))");
        }

        _database.Writer.RestartWal(markReads: null);
        WalBytes.Should().BeInRange(2 * MiB, 6 * MiB);
        while (WalBytes > 0)
        {
            _database.Writer.RestartWal(_database.Readers.MarkReads);
        }

        var ended = snapshot.Query(Sql("SELECT 1"), new(Timeout.InfiniteTimeSpan), CancellationToken.None);
        ended.Should().BeOfType<ReadOutcome.Failed>().Which.Failure.Detail.Should().Be(ReadPool.Outdated.Detail);
    }

    [Fact]
    public void Other_files_are_counted_while_they_are_written()
    {
        using var file = new CountedFile(Path.Combine(Folder, "copy"));

        file.Write(new byte[20 * MiB].AsSpan());

        file.Invoking(f => f.Write(new byte[5 * MiB].AsSpan())).Should().Throw<DiskFullException>();

        file.Length.Should().Be(20 * MiB);
    }

    [Fact]
    public void A_restore_waits_for_the_room_that_a_transaction_returns()
    {
        using var wait = new RoomWait(default);
        BeginLargeTransaction();
        _duringWait = () => OnLane(_database.Writer.Suspend);

        _disk.Require(15 * MiB);
        Copy(15 * MiB);

        _time.Skipped.Should().BePositive().And.BeLessThan(TimeSpan.FromSeconds(1));
    }

    [Fact]
    public void A_restore_waits_for_the_room_that_a_query_returns()
    {
        var sorted = _database.Query($"{Numbers} LIMIT 8000) SELECT printf('%0900d', i) AS b FROM n ORDER BY b");
        using var cursor = sorted.Should().BeOfType<ReadOutcome.RowsBegun>().Subject.Rest;
        using var wait = new RoomWait(default);
        _duringWait = cursor.Dispose;

        Copy(20 * MiB);

        _time.Skipped.Should().BePositive();
    }

    [Fact]
    public void A_restore_does_not_wait_forever()
    {
        using var wait = new RoomWait(default);
        BeginLargeTransaction();

        FluentActions.Invoking(() => Copy(15 * MiB)).Should().Throw<DiskFullException>();

        _time.Skipped.Should().BeCloseTo(TimeSpan.FromSeconds(30), DiskAccount.WaitInterval);
    }

    [Fact]
    public void A_restore_stops_waiting_when_its_client_leaves()
    {
        using var client = new CancellationTokenSource();
        using var wait = new RoomWait(client.Token);
        BeginLargeTransaction();
        _duringWait = client.Cancel;

        FluentActions.Invoking(() => Copy(15 * MiB)).Should().Throw<DiskFullException>();

        _time.Skipped.Should().Be(DiskAccount.WaitInterval);
    }

    [Fact]
    public void A_restore_fails_at_once_if_waiting_cannot_help()
    {
        using var wait = new RoomWait(default);
        BeginLargeTransaction();

        FluentActions.Invoking(() => _disk.Require(25 * MiB)).Should().Throw<DiskFullException>();
        FluentActions.Invoking(() => Copy(25 * MiB)).Should().Throw<DiskFullException>();

        _time.Skipped.Should().Be(TimeSpan.Zero);
    }

    [Fact]
    public void A_restore_does_not_keep_its_room_while_committed_entries_wait()
    {
        using var wait = new RoomWait(default);
        BeginLargeTransaction();
        _disk.NoteStall();

        FluentActions.Invoking(() => Copy(MiB)).Should().Throw<DiskFullException>();

        _time.Skipped.Should().Be(TimeSpan.Zero);
    }

    /// <summary>A restore executes the archived log, and sorts for its indexes, in the same way as a lane does.</summary>
    [Theory]
    [InlineData("INSERT INTO t SELECT randomblob(100000) FROM n")]
    [InlineData("INSERT INTO t SELECT count(*) FROM (SELECT DISTINCT randomblob(100000) FROM n)")]
    public void A_restore_does_not_wait_for_itself(string insert)
    {
        using var wait = new RoomWait(default);
        var write = _database.Log(_database.Command(Sql($"{Numbers} LIMIT 100) {insert}"))).Single();
        _otherBytes = 20 * MiB;
        _database.Writer.Begin(_database.NextEntry());

        _database.Writer.Invoking(writer => writer.Replay(write, 0, collectRows: false)).Should().Throw<StorageFailedException>();

        _time.Skipped.Should().Be(TimeSpan.Zero);
    }

    /// <summary>A lane could wait for its own transaction, and a backup would keep its snapshot meanwhile.</summary>
    [Fact]
    public void Other_work_does_not_wait_for_room()
    {
        BeginLargeTransaction();
        var copy = FluentActions.Invoking(() => Copy(15 * MiB));

        using (new RoomWait(default))
        {
            OnLane(() => copy.Should().Throw<DiskFullException>());
        }

        copy.Should().Throw<DiskFullException>();
        FluentActions.Invoking(() => _disk.Require(15 * MiB)).Should().Throw<DiskFullException>();
        _time.Skipped.Should().Be(TimeSpan.Zero);
    }

    private static string Insert(int megabytes) => $"{Numbers} LIMIT {megabytes * 10}) INSERT INTO t SELECT randomblob(100000) FROM n";

    private static void OnLane(Action work)
    {
        using var lane = new DiskScope(DiskUse.Essential);
        work();
    }

    /// <summary>Leaves a transaction open whose pages take about half of the 24 MiB that copies may use.</summary>
    private void BeginLargeTransaction()
    {
        var transaction = new TransactionJournal(new(Guid.NewGuid(), StartMs, 5));
        OnLane(() =>
            _database.Writer.Steps.Step(transaction, Sql(Insert(7)), new(true), Timeout.InfiniteTimeSpan).Failure.Should().BeNull()
        );

        // All tests share SQLite's memory limit, so the number of pages that stay in the cache varies. This writes all of them.
        using (new DiskScope(DiskUse.Write))
        {
            _database.Writer.PrepareCommit();
        }

        _disk.Measure().BytesFor(DiskUse.Temporary).Should().BeInRange(5 * MiB, 14 * MiB);
    }

    private void Copy(long byteCount)
    {
        using var file = new CountedFile(Path.Combine(Folder, "copy"));
        file.Write(new byte[byteCount].AsSpan());
    }

    /// <summary>Passes only during waits, so everything else seems to run on an infinitely fast machine.</summary>
    private sealed class SkippingTime : TimeProvider
    {
        public TimeSpan Skipped { get; set; }

        public override long GetTimestamp() => (long)(Skipped.TotalSeconds * TimestampFrequency);
    }

    /// <summary>Measures the disk of the test, and skips the time of each wait.</summary>
    private sealed class Runtime(DiskRoomTests test) : NodeRuntime(test._time)
    {
        // SQLite deletes the names of its temporary files, so the directory does not show them.
        public override (long Free, long Capacity) MeasureDisk(string folder) =>
            ((32 * MiB) - test.UsedBytes - (test._disk?.SortingBytes ?? 0) - test._otherBytes, 32 * MiB);

        public override bool TryWait(Task task, TimeSpan? limit = null, CancellationToken cancellationToken = default)
        {
            test._time.Skipped += limit!.Value;
            test._duringWait?.Invoke();
            return false;
        }
    }
}
