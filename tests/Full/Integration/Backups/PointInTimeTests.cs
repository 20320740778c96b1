using System.Globalization;
using DistDb.Node.Backups.Archive;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Files;
using DistDb.Node.Engine;
using DistDb.Node.Raft;
using DistDb.Tests.Integration.Database;
using DistDb.Tests.Support;
using DistDb.Tests.Support.Sql;
using Microsoft.Data.Sqlite;
using Microsoft.Extensions.Time.Testing;

namespace DistDb.Tests.Integration.Backups;

/// <summary>
/// Point-in-time recovery: a database rebuilt from a backup and archived entries equals the node's database at that entry.
/// </summary>
public sealed class PointInTimeTests : IDisposable
{
    private static readonly Guid _cluster = Guid.NewGuid();

    private readonly DirectoryInfo _place = Directory.CreateTempSubdirectory("distdb-point-in-time-");
    private readonly ListLog _log = new();
    private readonly DatabaseSet _set;
    private readonly LogArchiver _archiver;
    private long _timeMs = TestDatabase.StartMs;
    private int _made;
    private IReadOnlyList<string> _warnings = [];

    public PointInTimeTests()
    {
        _set = new(Place("databases"), new());
        _set.Open(0);
        _archiver = OpenArchive("archive");
        _log.Add(EntryKind.Command, LogCommandCodec.Encode(new BootstrapCommand(_cluster, SqliteLibrary.Bundled.Fingerprint)));
        _set.Bootstrap(1, new(_cluster, SqliteLibrary.Bundled.Fingerprint));
    }

    public void Dispose()
    {
        _archiver.Dispose();
        _set.Dispose();
        _place.Delete(recursive: true);
    }

    public static TheoryData<int> Seeds => [.. TestSize.Seeds(small: 1, large: 2)];

    [Fact]
    public void Write_with_the_protocol_of_version_0_4_is_refused_but_a_later_backup_is_rolled_forward()
    {
        var before = BackUp("main");
        var old = new WriteBatch(_timeMs, 1, [new(new() { Statements = [TestDatabase.Sql("CREATE TABLE old(v)")] }, default)]);
        _log.Add(EntryKind.Command, LogCommandCodec.Encode(old with { Protocol = ProtocolVersion.Unmarked }));
        var after = BackUp("main");
        Write(new WriteCommand { Statements = [TestDatabase.Sql("CREATE TABLE t(v)")] }).Should().Be(1);
        _archiver.Sweep(isLast: true);

        this.Invoking(_ => Rebuild(before, PointInTimeTarget.Last))
            .Should()
            .Throw<PointInTimeException>()
            .WithMessage("*Entry 2 of the archive uses the protocol of DistDb 0.4*with DistDb 0.5.0*");
        Rebuild(after, PointInTimeTarget.Last).Result.EntryCount.Should().Be(1);
    }

    [Theory]
    [MemberData(nameof(Seeds))]
    public void Database_can_be_restored_at_any_entry(int seed)
    {
        var random = new Random(seed);
        string[] names = ["main", "a", "b"];
        Operate(new CreateDatabaseOperation("a", false));
        Operate(new CreateDatabaseOperation("b", false, ForeignKeys: false));
        var workloads = names.ToDictionary(n => n, n => new Workload(seed + n.Length + n[0]).Writes().GetEnumerator());
        List<(string Name, string Path, long Index)> points = [];
        while (_log.LastIndex.Value < TestSize.Of(small: 100, large: 500) || points.Count < 10)
        {
            _timeMs += random.Next(3);
            List<WriteCommand> writes = [];
            var name = names[random.Next(names.Length)];
            for (var i = random.Next(1, 4); i > 0; i--)
            {
                workloads[name].MoveNext();
                writes.Add(workloads[name].Current with { Database = name });
            }

            Write([.. writes]);
            if (random.Next(40) == 0)
            {
                Skip();
            }

            if (random.Next(100) == 0)
            {
                _archiver.Sweep(isLast: true);
            }

            if (random.Next(50) == 0)
            {
                points.AddRange(names.Select(n => (n, BackUp(n), _log.LastIndex.Value)));
            }
        }

        _archiver.Sweep(isLast: true);
        foreach (var name in names)
        {
            var own = points.Where(p => p.Name == name).ToList();
            foreach (var point in own.Skip(1))
            {
                // Start from the oldest backup and from a later one.
                foreach (var backup in (HashSet<string>)[own[0].Path, own[random.Next(own.IndexOf(point) + 1)].Path])
                {
                    var (path, result) = Rebuild(backup, PointInTimeTarget.At(point.Index));
                    result.Index.Should().Be(point.Index);
                    Content(path).Should().Be(Content(point.Path), $"{name} at {point.Index} from {backup}");
                    BackupFile.Describe(path).Should().Be(BackupFile.Describe(point.Path));
                    ImportedFile
                        .Prepare(path, result.ForeignKeys, SqliteExtensions.None, [], default)
                        .Should()
                        .BeNull("it can be restored");
                }
            }
        }
    }

    [Theory]
    [InlineData("DELETE FROM sqlite_sequence")]
    [InlineData("CREATE TABLE next(id INTEGER PRIMARY KEY AUTOINCREMENT); INSERT INTO next DEFAULT VALUES")]
    [InlineData("CREATE TABLE seen AS SELECT group_concat(name) FROM sqlite_master")]
    [InlineData("CREATE TABLE later(a); CREATE TABLE seen AS SELECT rowid AS id, * FROM sqlite_master")]
    public void Replayed_writes_see_the_same_database_as_in_the_cluster(string writes)
    {
        const string Schema =
            "CREATE VIEW v AS SELECT 1; CREATE TABLE gone(id INTEGER PRIMARY KEY AUTOINCREMENT); CREATE TABLE t(a UNIQUE); "
            + "CREATE INDEX i ON t(a); CREATE VIRTUAL TABLE f USING fts5(a); CREATE TABLE u(a); DROP TABLE gone; "
            + "INSERT INTO sqlite_sequence VALUES ('next', 1000)";
        Array.ForEach(Schema.Split("; "), sql => Sql("main", sql));
        var backup = BackUp("main");
        Array.ForEach(writes.Split("; "), sql => Sql("main", sql));
        _archiver.Sweep(isLast: true);

        Content(Rebuild(backup, PointInTimeTarget.Last).Path).Should().Be(Content(BackUp("main")));
    }

    [Fact]
    public void Restore_point_can_be_an_entry_a_time_or_the_last_entry()
    {
        Sql("main", "CREATE TABLE t(a, at DEFAULT CURRENT_TIMESTAMP)");
        var backup = BackUp("main");
        for (var i = 1; i <= 5; i++)
        {
            _timeMs += 1000;
            Sql("main", $"INSERT INTO t(a) VALUES ({i})");
            Sql("main", $"INSERT INTO t(a) VALUES ({i})");
            Skip();
        }

        var last = _set.LastTimeMs;
        _archiver.Sweep(isLast: true);
        Rows(Rebuild(backup, PointInTimeTarget.Last).Path).Should().Be(10);
        Rows(Rebuild(backup, AtMs(last)).Path).Should().Be(10);
        Rows(Rebuild(backup, AtMs(last - 1)).Path).Should().Be(8);
        Rows(Rebuild(backup, AtMs(last - 1000)).Path).Should().Be(8, "entries of that very time are in it");
        Rows(Rebuild(backup, PointInTimeTarget.At(4)).Path).Should().Be(2);
        var (path, result) = Rebuild(backup, PointInTimeTarget.At(3));
        Rows(path).Should().Be(1);
        result.Should().Be(new PointInTimeResult("main", 3, last - 4000, 2, 1, true, false) { TimelineId = _cluster });
        Rows(Rebuild(backup, PointInTimeTarget.At(2)).Path).Should().Be(0, "that is the backup itself");
        Rows(Rebuild(path, PointInTimeTarget.At(4)).Path).Should().Be(2, "what was rebuilt is a backup, too");
        if (!OperatingSystem.IsWindows())
        {
            Directory.GetFileSystemEntries(Place("made"), ".*").Should().BeEmpty();
        }

        Refusal(backup, PointInTimeTarget.At(1))
            .Should()
            .Be($"The backup was made at entry 2 of {Time(last - 5000)}, which is after entry 1. Use an older backup.");
        Refusal(backup, AtMs(last - 5001)).Should().Contain($"which is after {Time(last - 5001)}");
        Refusal(backup, PointInTimeTarget.At(18)).Should().StartWith($"The archive ends at entry 17 of {Time(last)}, before entry 18");
        Refusal(backup, AtMs(last + 1)).Should().StartWith($"The archive ends at entry 17 of {Time(last)}, before {Time(last + 1)}");
    }

    [Fact]
    public void Time_ends_before_the_first_write_that_began_later_in_any_database()
    {
        Operate(new CreateDatabaseOperation("other", false));
        Sql("main", "CREATE TABLE t(a)");
        var backup = BackUp("main");
        var slowMs = _timeMs + 1000;

        // The write to "main" begins first, but ends last.
        _timeMs = slowMs + 1000;
        Sql("other", "CREATE TABLE t(a)");
        _timeMs = slowMs;
        Sql("main", "INSERT INTO t VALUES (1)");
        _archiver.Sweep(isLast: true);

        Rows(Rebuild(backup, AtMs(slowMs + 999)).Path).Should().Be(0, "it was not committed yet");
        Rows(Rebuild(backup, AtMs(slowMs + 1000)).Path).Should().Be(1);
    }

    [Fact]
    public void Time_before_the_first_write_is_refused()
    {
        // This backup has no time, because only entries with writes have one.
        var backup = BackUp("main");
        _archiver.ConfirmedEnd = new(_cluster, _log.LastIndex.Value, _timeMs);
        _archiver.Sweep(isLast: true);
        var refusal = $"The backup's cluster has no writes up to {Time(_timeMs - 1)}. Use an older backup, or choose a later point.";
        Refusal(backup, AtMs(_timeMs - 1)).Should().Be(refusal);

        Sql("main", "CREATE TABLE t(a)");
        _archiver.Sweep(isLast: true);

        Refusal(backup, AtMs(_timeMs - 1)).Should().Be(refusal);
        Rows(Rebuild(backup, AtMs(_timeMs)).Path).Should().Be(0);
        Rebuild(backup, PointInTimeTarget.At(1)).Result.Index.Should().Be(1);
    }

    [Fact]
    public void Time_after_the_last_entry_is_restored_if_the_log_ended_there()
    {
        Sql("main", "CREATE TABLE t(a)");
        var backup = BackUp("main");
        Sql("main", "INSERT INTO t VALUES (1)");
        _archiver.ConfirmedEnd = new(_cluster, _log.LastIndex.Value, _timeMs + 1000);
        _archiver.Sweep(isLast: true);

        // The next entry is not archived, so the time after it is not covered.
        _timeMs += 2000;
        Sql("main", "INSERT INTO t VALUES (2)");
        _archiver.ConfirmedEnd = new(_cluster, _log.LastIndex.Value, _timeMs + 1000);
        _archiver.Sweep();

        Rows(Rebuild(backup, AtMs(_timeMs - 1000)).Path).Should().Be(1);
        Refusal(backup, AtMs(_timeMs - 999)).Should().Contain($"Nothing was written until {Time(_timeMs - 1000)}.");
        Refusal(backup, AtMs(_timeMs) with { CurrentEnd = new(_cluster, _log.LastIndex.Value, _timeMs) })
            .Should()
            .StartWith("The archive ends");
        Refusal(backup, AtMs(_timeMs) with { CurrentEnd = new(Guid.NewGuid(), 1, _timeMs) }).Should().StartWith("The archive ends");

        _archiver.Sweep(isLast: true);
        Rows(Rebuild(backup, AtMs(_timeMs + 1000)).Path).Should().Be(2);
        Directory.GetFiles(Place("archive"), "*-end-*").Should().ContainSingle();
    }

    [Fact]
    public void Dropped_and_recreated_databases_can_both_be_restored()
    {
        Operate(new CreateDatabaseOperation("a", false, ForeignKeys: false));
        Sql("a", "CREATE TABLE t(a)");
        var backup = BackUp("a");
        Sql("a", "INSERT INTO t VALUES (1)");
        Operate(new CreateDatabaseOperation("a", IfNotExists: true));
        var before = _log.LastIndex.Value;
        Operate(new DropDatabaseOperation("a", false));
        Sql("main", "CREATE TABLE t(a)");
        var without = _log.LastIndex.Value;
        Operate(new CreateDatabaseOperation("a", false));
        Sql("a", "CREATE TABLE t(a)");
        _archiver.Sweep(isLast: true);

        Rows(Rebuild(backup, PointInTimeTarget.At(before)).Path).Should().Be(1);
        Refusal(backup, PointInTimeTarget.At(without))
            .Should()
            .Be(
                $"The database \"a\" did not exist at entry {without}: entry {before + 1} dropped it. To restore "
                    + $"its last state, use entry {before}."
            );
        var (path, result) = Rebuild(backup, PointInTimeTarget.Last);
        Rows(path).Should().Be(0);
        (result.ForeignKeys, BackupFile.Describe(path)!.ForeignKeys).Should().Be((true, true));
    }

    [Theory]
    [InlineData("main")]
    [InlineData("a")]
    public void Restored_files_are_replayed_from_the_archive(string name)
    {
        Operate(new CreateDatabaseOperation("a", false));
        Sql(name, "CREATE TABLE t(a)");
        var early = BackUp(name);
        var load = Stage(name, "CREATE TABLE t(a, b DEFAULT (random())); CREATE INDEX i ON t(a); INSERT INTO t(a) VALUES (1), (2)");
        var amid = BackUp(name);
        var other = Stage("a", "CREATE TABLE other(a)");
        Sql(name, "INSERT INTO t VALUES (1)");
        var before = _log.LastIndex.Value;
        Operate(load);
        Sql(name, "INSERT INTO t(a) SELECT a + 2 FROM t");
        var after = _log.LastIndex.Value;
        var wanted = Content(BackUp(name));
        Operate(other with { Name = "main" == name ? "a" : "b" });
        _archiver.Sweep(isLast: true);

        Rows(Rebuild(early, PointInTimeTarget.At(before)).Path).Should().Be(1);
        Content(Rebuild(early, PointInTimeTarget.At(after)).Path).Should().Be(wanted);
        Content(Rebuild(amid, PointInTimeTarget.Last).Path).Should().Be(wanted, "the pieces of the file are further back in the archive");

        using var late = OpenArchive("late", BackupFile.Describe(amid)!.Index);
        late.Sweep();
        late.Sweep(isLast: true);
        Refusal(amid, PointInTimeTarget.Last, "late")
            .Should()
            .StartWith($"Entry {before + 1} restored \"{name}\" from a file that is incomplete in the archive");
        Rows(Rebuild(amid, PointInTimeTarget.At(before), "late").Path).Should().Be(1);
    }

    [Fact]
    public void Archives_can_complement_each_other()
    {
        var backup = BackUpAndInsertTen(closesEachSegment: true);
        using var other = OpenArchive("other", 5, node: 3);
        other.Sweep();
        other.Sweep(isLast: true);
        foreach (var piece in ArchiveSegment.List(Place("archive")).Where(p => p.First.Value is 6 or 7 or 9))
        {
            File.Delete(piece.Path);
        }

        Refusal(backup, PointInTimeTarget.Last)
            .Should()
            .StartWith("The archive is missing the entries 6 to 7. ")
            .And.Contain("The latest point that can be restored is entry 5 of ");
        Rows(Rebuild(backup, PointInTimeTarget.At(5)).Path).Should().Be(3);
        Refusal(backup, PointInTimeTarget.Last, "other").Should().StartWith("The archive is missing the entries 3 to 5. ");
        Rows(Rebuild(backup, PointInTimeTarget.Last, "other", "archive").Path).Should().Be(10);
    }

    [Fact]
    public void Damaged_archive_files_are_replaced_by_their_copies()
    {
        var backup = BackUpAndInsertTen(closesEachSegment: false);
        foreach (var node in (int[])[1, 2])
        {
            using var other = OpenArchive("archive", node: node);
            other.Sweep();
            other.Sweep(isLast: true);
        }

        // No file is complete, but each entry is in one of them.
        var files = ArchiveSegment.List(Place("archive")).Select(segment => segment.Path).ToList();
        files.Should().HaveCount(3);
        File.WriteAllText(files[0], new string('x', 5000));
        Scalar(files[1], "UPDATE entries SET checksum = 0 WHERE idx IN (4, 9)");
        Scalar(files[2], "DELETE FROM entries WHERE idx IN (6, 11)");
        Rows(Rebuild(backup, PointInTimeTarget.Last).Path).Should().Be(10);
        _warnings.Should().Contain(warning => warning.StartsWith($"The archive file {files[2]} is damaged", StringComparison.Ordinal));

        Scalar(files[2], "DELETE FROM entries WHERE idx = 9");
        Refusal(backup, PointInTimeTarget.Last).Should().Contain("is damaged").And.Contain("a point before entry 9");
        Rows(Rebuild(backup, PointInTimeTarget.At(8)).Path).Should().Be(6);
    }

    [Fact]
    public void Archive_is_read_once_for_all_databases()
    {
        string[] names = ["a", "b", "main"];
        Operate(new CreateDatabaseOperation("a", false));
        Operate(new CreateDatabaseOperation("b", false));
        Array.ForEach(names, name => File.Move(BackUp(name), DatabaseFile.PathIn(Place("all"), name)));
        Array.ForEach(names, name => Sql(name, "CREATE TABLE t AS SELECT 1"));
        _archiver.Sweep(isLast: true);

        // The first report comes during the replay of the first database.
        PointInTime.RollForward(
            Place("all"),
            BackupFile.Describe(DatabaseFile.PathIn(Place("all"), "main"))!,
            null,
            _ => false,
            [Place("archive")],
            PointInTimeTarget.Last,
            SqliteExtensions.None,
            null,
            (_, _) => Array.ForEach(Directory.GetFiles(Place("archive")), File.Delete),
            default
        );

        names.Select(name => Rows(DatabaseFile.PathIn(Place("all"), name))).Should().Equal(1, 1, 1);
    }

    [Fact]
    public void Damaged_file_before_the_backup_stops_only_the_database_that_needs_it()
    {
        Operate(new CreateDatabaseOperation("a", false));
        var load = Stage("a", "CREATE TABLE t(a)");
        _archiver.Sweep(isLast: true);
        File.WriteAllText(ArchiveSegment.List(Place("archive")).MinBy(segment => segment.First)!.Path, new string('x', 5000));
        Array.ForEach(["a", "main"], name => File.Move(BackUp(name), DatabaseFile.PathIn(Place("all"), name)));
        Operate(load);
        Sql("main", "CREATE TABLE t AS SELECT 1");
        _archiver.Sweep(isLast: true);

        var report = PointInTime.RollForward(
            Place("all"),
            BackupFile.Describe(DatabaseFile.PathIn(Place("all"), "main"))!,
            null,
            _ => false,
            [Place("archive")],
            PointInTimeTarget.Last,
            SqliteExtensions.None,
            null,
            null,
            default
        );

        report
            .Failures.Select(failure => $"{failure.Database}: {failure.Reason}")
            .Should()
            .ContainSingle()
            .Which.Should()
            .Match("a: *is damaged*");
        Rows(Directory.GetFiles(Place("all")).Single()).Should().Be(1);
    }

    /// <summary>In DistDb 0.6, only the winners of a vote recorded it in their archives.</summary>
    [Fact]
    public void Entry_for_which_version_0_6_chose_another_result_is_refused_if_any_archive_says_so()
    {
        Sql("main", "CREATE TABLE t(a)");
        var backup = BackUp("main");
        Sql("main", "INSERT INTO t VALUES (1)");
        var disputed = _log.LastIndex.Value;
        _archiver.Sweep(isLast: true);
        Sql("main", "INSERT INTO t VALUES (2)");
        using var loser = OpenArchive("loser", node: 1);
        loser.Sweep(isLast: true);
        var segment = ArchiveSegment.List(Place("archive")).Single().Path;
        Scalar(segment, $"UPDATE entries SET overruled = 77 WHERE idx = {disputed}");

        Refusal(backup, PointInTimeTarget.Last).Should().StartWith($"Entry {disputed} cannot be replayed");

        // It must also be found behind a damaged entry.
        Scalar(segment, $"UPDATE entries SET checksum = 0 WHERE idx = {disputed - 1}");
        Refusal(backup, PointInTimeTarget.Last, "archive", "loser")
            .Should()
            .StartWith($"Entry {disputed} cannot be replayed")
            .And.Contain($"Points up to entry {disputed - 1} can be restored");
    }

    [Fact]
    public void Restore_stops_at_an_entry_that_writes_other_values()
    {
        Sql("main", "CREATE TABLE t AS SELECT 1 AS a");
        var backup = BackUp("main");
        Sql("main", "UPDATE t SET a = a + 1");
        _archiver.Sweep(isLast: true);
        using (var connection = PlainSqlite.Open(backup))
        {
            PlainSqlite.Run(connection, "UPDATE t SET a = 5");
        }

        Refusal(backup, PointInTimeTarget.Last).Should().StartWith($"Entry {_log.LastIndex.Value} had a different result");
    }

    [Fact]
    public async Task Entry_whose_commit_an_extension_has_rejected_loses_its_writes_only_if_a_repair_follows()
    {
        await TestModule.CompileAsync(Place("extensions"));
        Sql("main", "CREATE TABLE t(a)");
        var backup = BackUp("main");
        using var leader = new TestDatabase(new() { Extensions = SqliteExtensions.Read(Place("extensions")) });
        leader.Do("CREATE TABLE t(a)");
        var creation = leader.Log(Command("main", "CREATE VIRTUAL TABLE f USING tally")).Single();
        Record(creation.Effect, creation.Command);
        Statement[] rejected = [TestDatabase.Sql("INSERT INTO f VALUES (-1)"), TestDatabase.Sql("INSERT INTO t VALUES (1), (2)")];
        leader.Execute(creation.Command);
        var transaction = leader.Log(leader.Transaction(rejected)).Single();
        Record(transaction.Effect, transaction.Command);
        Skip();
        _archiver.Sweep(isLast: true);
        var (path, extensions) = (Path.Combine(Place("made"), "rebuilt"), SqliteExtensions.Read(Place("extensions")));
        var rebuild = () => PointInTime.Rebuild(backup, [Place("archive")], PointInTimeTarget.Last, path, extensions, null, null, default);

        // Without a repair, the commit may have succeeded on the nodes.
        rebuild.Should().Throw<PointInTimeException>().WithMessage("*rejected the commit*");

        Record(default, new() { Operation = new RepairOperation("main", _log.LastIndex.Value) { ConfirmsRejection = true } });
        Record(EffectOfInsert(1, 3), Command("main", "INSERT INTO t VALUES (3)"));
        _archiver.Sweep(isLast: true);
        rebuild();
        Rows(path).Should().Be(1);

        // A missing extension is not taken for a rejected commit.
        Refusal(backup, PointInTimeTarget.Last).Should().Contain("add --extensions");
    }

    [Fact]
    public void Invalid_backups_and_archives_are_rejected()
    {
        Sql("main", "CREATE TABLE t(a)");
        var backup = BackUp("main");
        _archiver.Sweep(isLast: true);
        var text = Path.Combine(Place("made"), "text");
        File.WriteAllText(text, new string('x', 5000));
        Refusal(text, PointInTimeTarget.Last).Should().Contain("does not contain the timeline and log index");
        Refusal(Path.Combine(Place("made"), "nothing"), PointInTimeTarget.Last)
            .Should()
            .StartWith("The file ")
            .And.Contain("does not exist");
        Refusal(_set.PathOf("main"), PointInTimeTarget.Last).Should().Contain("Use an unmodified DistDb backup of a single database");
        Refusal(backup, PointInTimeTarget.Last, "empty").Should().StartWith("No log archive").And.Contain("--archive-every");
        FluentActions
            .Invoking(() =>
                PointInTime.Rebuild(backup, [Place("archive")], PointInTimeTarget.Last, backup, SqliteExtensions.None, null, null, default)
            )
            .Should()
            .Throw<PointInTimeException>()
            .WithMessage("*already exists*");
        Refusal(BackUp("main", Guid.NewGuid()), PointInTimeTarget.Last)
            .Should()
            .StartWith("The backup belongs to the timeline")
            .And.Contain(Timeline.ShortIdOf(_cluster))
            .And.Contain("--archive-every");
        FluentActions
            .Invoking(() =>
                PointInTime.Rebuild(
                    backup,
                    [Path.Combine(_place.FullName, "none")],
                    PointInTimeTarget.Last,
                    text + "2",
                    SqliteExtensions.None,
                    null,
                    null,
                    default
                )
            )
            .Should()
            .Throw<PointInTimeException>()
            .WithMessage("The archive * cannot be read*");
    }

    private string Place(string name) => _place.CreateSubdirectory(name).FullName;

    private LogArchiver OpenArchive(string folder, long from = 0, int node = 0)
    {
        var log = _log;
        if (from > 0)
        {
            log = new ListLog();
            log.CutTo(new(from));
            foreach (var entry in _log.Read(new(from + 1), _log.LastIndex, int.MaxValue))
            {
                log.Add(entry.Kind, entry.Data.ToArray());
            }
        }

        return new(
            new(Place(folder), TimeSpan.FromHours(1)) { PieceBytesMax = 20_000 },
            new(node),
            log,
            () => log.LastIndex,
            () => new(_cluster),
            i => _set.FingerprintAt(i.Value),
            new FakeTimeProvider()
        );
    }

    private static PointInTimeTarget AtMs(long timeMs) => PointInTimeTarget.At(DateTimeOffset.FromUnixTimeMilliseconds(timeMs));

    private static string Time(long timeMs) =>
        DateTimeOffset.FromUnixTimeMilliseconds(timeMs).ToString("yyyy-MM-dd'T'HH:mm:ss.fff'Z'", CultureInfo.InvariantCulture);

    private static WriteCommand Command(string database, string sql) => new() { Database = database, Statements = [TestDatabase.Sql(sql)] };

    private void Sql(string database, string sql) => Write(Command(database, sql)).Should().Be(1, sql);

    private void Operate(Operation operation) => Write(new WriteCommand { Operation = operation }).Should().Be(1);

    /// <summary>
    /// Executes writes like the leader and logs the successful ones as one entry. Logs nothing if SQLite rolled them back.
    /// </summary>
    /// <returns>The number of successful writes.</returns>
    private int Write(params WriteCommand[] commands)
    {
        var context = new EntryContext(_log.LastIndex.Value + 1, _timeMs, ((ulong)_timeMs * 31) + (ulong)_log.LastIndex.Value);
        if (_set.Lead(context, commands).Batch is not { } batch)
        {
            return 0;
        }

        _log.Add(EntryKind.Command, LogCommandCodec.Encode(batch));
        return batch.Writes.Count;
    }

    /// <summary>Logs a write with a given effect of the leader, without applying it to the databases.</summary>
    private void Record(WriteEffect effect, WriteCommand command) =>
        _log.Add(EntryKind.Command, LogCommandCodec.Encode(new WriteBatch(_timeMs, 1, [new(command, effect)])));

    /// <summary>The effect, with its hash, of inserting one row into the table <c>t</c>.</summary>
    private static WriteEffect EffectOfInsert(long rowid, long value)
    {
        using var database = new TestDatabase();
        database.Do("CREATE TABLE t(a)");
        return database.Log(database.Command(TestDatabase.Sql($"INSERT INTO t(rowid, a) VALUES ({rowid}, {value})"))).Single().Effect;
    }

    /// <summary>Adds an entry without writes.</summary>
    private void Skip() => _log.Add(EntryKind.NoOp, []);

    /// <summary>Loads a SQLite file into a staging database.</summary>
    private LoadDatabaseOperation Stage(string target, string sql)
    {
        var path = Path.Combine(Place("made"), $"file-{++_made}");
        using (var connection = new SqliteConnection($"Data Source={path};Pooling=False"))
        {
            connection.Open();
            PlainSqlite.Run(connection, sql);
        }

        ImportedFile.Prepare(path, foreignKeys: true, SqliteExtensions.None, [], default).Should().BeNull();
        var content = File.ReadAllBytes(path);
        var staging = DatabaseName.StagingOf(Guid.NewGuid());
        Operate(new CreateDatabaseOperation(staging, false));
        Write(new WriteCommand { Database = staging, Statements = [StagedFile.Create] });
        foreach (var (number, piece) in content.Chunk(5000).Index().Reverse())
        {
            Write(new WriteCommand { Database = staging, Statements = [StagedFile.Insert(number * 5000, piece)] });
        }

        return new(target, staging, content.Length, Replaces: true, ForeignKeys: true);
    }

    private string BackUp(string name, Guid? cluster = null)
    {
        var path = Path.Combine(Place("made"), $"backup-{++_made}.db");
        using (var pin = _set.PinNow([name], _log.LastIndex.Value))
        {
            pin.Open(name).CopyTo(path + ".copy");
            var backup = new BackupDescription(name, pin.Index, pin.TimeMs, cluster ?? _cluster, _set.HasForeignKeys(name))
            {
                LastWrite = LastWrite.In(_log, new(pin.Index)),
                Origin = DatabaseOrigin.Of(new(_cluster), _set.CreationOf(name)!.Value),
            };
            BackupFile.Write(path + ".copy", path, backup);
        }

        return path;
    }

    private (string Path, PointInTimeResult Result) Rebuild(string backup, PointInTimeTarget target, params string[] archives)
    {
        var path = Path.Combine(Place("made"), $"rebuilt-{++_made}.db");
        var report = PointInTime.Rebuild(
            backup,
            [.. (archives.Length == 0 ? ["archive"] : archives).Select(Place)],
            target,
            path,
            SqliteExtensions.None,
            null,
            null,
            default
        );
        _warnings = report.Warnings;
        return (path, report.Results.Single());
    }

    private string Refusal(string backup, PointInTimeTarget target, params string[] archives)
    {
        var before = Directory.GetFileSystemEntries(Place("made"));
        var refusal = FluentActions.Invoking(() => Rebuild(backup, target, archives)).Should().Throw<PointInTimeException>().Which.Message;
        Directory.GetFileSystemEntries(Place("made")).Should().BeEquivalentTo(before);
        return refusal;
    }

    private static long Rows(string path) => (long)Scalar(path, "SELECT count(*) FROM t");

    /// <summary>
    /// All user data in a file. Excludes the rowids of the planner's statistics, because statistics of the cluster's own tables lie between
    /// them.
    /// </summary>
    private static string Content(string path)
    {
        var copy = path + ".seen";
        File.Copy(path, copy, overwrite: true);
        var statistics = "";
        if ((long)Scalar(copy, "SELECT count(*) FROM sqlite_master WHERE name = 'sqlite_stat1'") > 0)
        {
            statistics = Scalar(
                    copy,
                    "SELECT ifnull(group_concat(tbl || ifnull(idx, '') || stat, char(10)), '') FROM (SELECT * FROM "
                        + "sqlite_stat1 ORDER BY tbl, idx)"
                )
                .ToString();
            Scalar(copy, "DELETE FROM sqlite_stat1");
        }

        var hash = ContentHash.Of(copy);
        File.Delete(copy);
        return hash + statistics;
    }

    private static object Scalar(string path, string sql)
    {
        using var connection = new SqliteConnection($"Data Source={path};Pooling=False");
        connection.Open();
        using var command = connection.CreateCommand();
        command.CommandText = sql;
        return command.ExecuteScalar() ?? "";
    }

    /// <summary>Backs up an empty table, and archives ten inserts into it. Returns the backup.</summary>
    private string BackUpAndInsertTen(bool closesEachSegment)
    {
        Sql("main", "CREATE TABLE t(a)");
        var backup = BackUp("main");
        for (var i = 0; i < 10; i++)
        {
            Sql("main", $"INSERT INTO t VALUES ({i})");
            if (closesEachSegment || i == 9)
            {
                _archiver.Sweep(isLast: true);
            }
        }

        return backup;
    }
}
