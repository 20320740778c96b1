using DistDb.Node.Backups;
using DistDb.Node.Commands;
using DistDb.Node.Database.Files;
using DistDb.Node.Engine;
using DistDb.Node.Machine.Disk;
using DistDb.Tests.Support;
using Microsoft.Extensions.Logging.Testing;

namespace DistDb.Tests.Integration.Backups;

/// <summary>Scheduled backups.</summary>
public sealed class BackupScheduleTests : IAsyncDisposable
{
    private static readonly TimeSpan _hour = TimeSpan.FromHours(1);
    private static readonly TimeSpan _minute = TimeSpan.FromMinutes(1);
    private static readonly StorageFailedException _noRoom = new(new DiskFullException("No room.", DiskUse.Temporary, 0), "No copy.");

    private readonly DirectoryInfo _place = Directory.CreateTempSubdirectory("distdb-backup-schedule-");
    private readonly TimerCountingTime _time = new(new(2026, 11, 28, 15, 59, 14, TimeSpan.Zero));
    private readonly FakeLogger<BackupSchedule> _notes = new();
    private readonly Timeline _timeline = new(new("aaaaaaaa-0000-0000-0000-000000000000"));
    private readonly Timeline _other = new(new("bbbbbbbb-0000-0000-0000-000000000000"));
    private readonly FakeTimelineGuard _guard;
    private readonly List<long> _pruned = [];
    private readonly List<BackupSchedule> _started = [];
    private bool _isReady = true;
    private bool _awaitsRestore;
    private string? _failing;
    private Exception _writeError = new IOException("It is damaged.");
    private long? _uploadIndex;
    private long _copyIndex;
    private Failure? _failure;
    private Exception? _exception;
    private long _index = 7;

    // The first entry whose write differs from those in the earlier backups, because the node runs on an old copy of its directory.
    private long _changedFrom = long.MaxValue;

    public BackupScheduleTests() =>
        _guard = new(_timeline, (index, lastWrite) => index <= _index && (lastWrite is null || lastWrite == LastWriteAt(index)));

    private string Folder => Path.Combine(_place.FullName, "backups", "here");

    private string WorkFolder => Path.Combine(_place.FullName, "work");

    private string[] Names =>
        Directory.Exists(Folder)
            ? [.. Directory.GetFiles(Folder).Select(f => Path.GetFileName(f)!).Where(IsBackup).Order(StringComparer.Ordinal)]
            : [];

    public async ValueTask DisposeAsync()
    {
        // Disposing a schedule only cancels it, so it may still write to its folders.
        await Task.WhenAll(_started.Select(schedule => schedule.StopAsync(CancellationToken.None)));
        _place.Delete(recursive: true);
    }

    [Fact]
    public async Task A_later_backup_of_another_node_resolves_a_failure()
    {
        _exception = new IOException("The disk is full.");
        using var failing = await StartAsync();
        await UntilWaitingAsync(1);
        _exception = null;
        _time.Advance(_minute);
        using (await StartAsync())
        {
            await Wait.UntilAsync("the other node has made a backup", () => Names.Length == 1);
        }

        // The next backup is due, but this node cannot make it.
        _isReady = false;
        _time.Advance(2 * _hour);

        await Wait.UntilAsync("the failure is resolved", () => failing.Watch.LastFailure is { IsResolved: true });
    }

    [Fact]
    public async Task Unexpected_exception_is_logged_and_the_backup_is_tried_again()
    {
        _exception = new FormatException("unexpected");
        using var schedule = await StartAsync();
        await UntilWaitingAsync(1);
        LastNote().Should().StartWith("Warning:").And.Contain("unexpected");

        _exception = null;
        _time.Advance(5 * _minute);
        await UntilWaitingAsync(2);
        Names.Should().ContainSingle();
    }

    [Fact]
    public async Task First_backup_is_made_immediately()
    {
        using var schedule = await StartAsync();

        await UntilWaitingAsync(1);

        Names.Should().Equal("distdb-20261128T155914Z-aaaaaaaa-7.list");
        if (!OperatingSystem.IsWindows())
        {
            File.GetUnixFileMode(Folder).Should().Be(UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
        }

        var list = BackupList.Read(Path.Combine(Folder, Names[0]))!;
        list.Databases.Select(database => (database.Name, Read(database.Object!)))
            .Should()
            .Equal(("a", "content of a at 7"), ("main", "content of main at 7"));
        Read(list.Tokens).Should().Be("[]");
        LastNote().Should().StartWith("Information: Backed up 2 databases to " + Folder);
        Directory.GetFileSystemEntries(WorkFolder).Should().BeEmpty();
    }

    [Fact]
    public async Task Backups_are_made_at_each_interval_and_the_oldest_are_deleted()
    {
        Directory.CreateDirectory(Folder);
        string[] others = ["distdb-20200101T000000Z-1.tar.gz", "my-distdb-20200101T000000Z-1.tar", "distdb-2020-1.tar", "notes.txt"];
        others.ToList().ForEach(o => File.WriteAllText(Path.Combine(Folder, o), ""));
        File.WriteAllText(Path.Combine(Folder, "distdb-20200101T000000Z-1.tar"), "");
        File.WriteAllText(Path.Combine(Folder, "distdb-20200101T000000Z-1.tar.part"), "");
        using var schedule = await StartAsync(keptCount: 3);
        for (var made = 1; made <= 4; made++)
        {
            await UntilWaitingAsync(made);
            _index++;
            _time.Advance(_hour);
        }

        await UntilWaitingAsync(5);
        _pruned.Should().Equal([1, 1, 1, 7, 8], "the archive reaches back to the last deleted backup");
        Directory
            .GetFiles(Folder)
            .Select(Path.GetFileName)
            .Should()
            .BeEquivalentTo([
                .. others,
                ".distdb-backup.lock",
                "distdb-20261128T175914Z-aaaaaaaa-9.list",
                "distdb-20261128T185914Z-aaaaaaaa-10.list",
                "distdb-20261128T195914Z-aaaaaaaa-11.list",
            ]);
    }

    [Fact]
    public async Task Backups_over_the_maximum_age_are_deleted_except_the_newest()
    {
        Directory.CreateDirectory(Folder);
        File.WriteAllText(Path.Combine(Folder, "distdb-20200101T000000Z-1.tar"), "");
        using var schedule = await StartAsync(keptAge: 90 * _minute);
        for (var made = 1; made <= 3; made++)
        {
            await UntilWaitingAsync(made);
            schedule.Watch.NewestAt.Should().Be(_time.GetUtcNow());
            _time.Advance(_hour);
        }

        await UntilWaitingAsync(4);
        Names.Should().Equal("distdb-20261128T175914Z-aaaaaaaa-7.list", "distdb-20261128T185914Z-aaaaaaaa-7.list");

        _time.Advance(TimeSpan.FromDays(2));
        await UntilWaitingAsync(5);
        Names.Should().HaveCount(2, "the last backup before a jump of the clocks must survive it");
    }

    [Theory]
    [InlineData(1, 1)]
    [InlineData(5, 3)]
    [InlineData(99, 89)]
    public void Jump_of_all_clocks_expires_only_the_oldest_backups(int before, int keptCount)
    {
        var now = _time.GetUtcNow();
        var names = Enumerable.Range(0, before).Select(i => $"distdb-{now.AddHours(i):yyyyMMdd'T'HHmmss}Z-aaaaaaaa-{i + 1}.list");
        var owned = names.Append("distdb-20300101T000000Z-aaaaaaaa-999.list").Select(name => BackupName.TryParse(name)!).ToList();

        var expired = BackupRetention.FindExpired(
            owned,
            new(Folder, _hour, 1000) { KeptAge = TimeSpan.FromDays(30) },
            owned[^1].MadeAt,
            _ => false
        );

        expired.Should().Equal(owned.Take(before - keptCount));
    }

    [Theory]
    [InlineData("distdb-20261128T152914Z-5.tar", 30, "half of the interval has passed")]
    [InlineData("distdb-20261128T145914Z-5.tar", 0, "it is due")]
    [InlineData("distdb-20300101T000000Z-5.tar", 60, "the clock was wrong when it was made")]
    public async Task Restart_does_not_shift_the_backup_schedule(string there, int minutes, string because)
    {
        Directory.CreateDirectory(Folder);
        File.WriteAllText(Path.Combine(Folder, there), "");
        using var schedule = await StartAsync();
        if (minutes > 0)
        {
            await UntilWaitingAsync(0);
            _time.Advance((minutes * _minute) - TimeSpan.FromSeconds(1));
            await UntilWaitingAsync(0);
            Names.Should().Equal([there], because);
            _time.Advance(TimeSpan.FromSeconds(1));
        }

        await UntilWaitingAsync(1);
        Names.Should().HaveCount(2, because);
    }

    [Fact]
    public async Task Failed_backup_is_logged_and_retried()
    {
        _failure = new(FailureCode.NotReady, "Not now.");
        using var schedule = await StartAsync();
        await UntilWaitingAsync(1);
        LastNote()
            .Should()
            .StartWith($"Warning: The scheduled backup to {Folder} failed: Not now. Earlier backups are kept. Retrying in 00:05:00");
        Names.Should().BeEmpty();

        _failure = null;
        _time.Advance(4 * _minute);
        await UntilWaitingAsync(1);
        Names.Should().BeEmpty("not every moment");
        _time.Advance(_minute);

        await UntilWaitingAsync(2);
        Names.Should().Equal("distdb-20261128T160414Z-aaaaaaaa-7.list");
    }

    [Fact]
    public async Task Unusable_backup_folder_is_reported_immediately()
    {
        File.WriteAllText(Path.Combine(_place.FullName, "backups"), "a file");
        using var schedule = await StartAsync();
        await UntilWaitingAsync(1);
        LastNote().Should().StartWith("Warning").And.Contain($"backup to {Folder} failed");

        File.Delete(Path.Combine(_place.FullName, "backups"));
        _time.Advance(5 * _minute);
        await UntilWaitingAsync(2);
        Names.Should().HaveCount(1);
    }

    [Fact]
    public async Task First_backup_waits_until_the_node_is_ready()
    {
        _isReady = false;
        using var schedule = await StartAsync();
        await UntilWaitingAsync(0);
        Names.Should().BeEmpty();
        _isReady = true;
        _time.Advance(TimeSpan.FromSeconds(2));
        await UntilWaitingAsync(1);
        Names.Should().HaveCount(1);
    }

    [Fact]
    public async Task Nodes_sharing_a_folder_make_only_one_backup()
    {
        var target = new BackupFolder(Folder);
        await target.PrepareAsync(CancellationToken.None);
        var other = await target.TryEnterAsync(CancellationToken.None);
        using var schedule = await StartAsync();
        await UntilWaitingAsync(0);
        Names.Should().BeEmpty("another node is making one");

        File.WriteAllText(Path.Combine(Folder, "distdb-20261128T155914Z-7.tar"), "the other's");
        await other!.DisposeAsync();
        _time.Advance(5 * _minute);
        await UntilWaitingAsync(0);
        _time.Advance(54 * _minute);
        await UntilWaitingAsync(0);
        Names.Should().HaveCount(1, "the other's will do for an hour");
        _time.Advance(_minute);
        await UntilWaitingAsync(1);
        Names.Should().HaveCount(2);
    }

    [Fact]
    public async Task Another_cluster_that_locks_the_folder_every_five_minutes_does_not_prevent_backups()
    {
        var target = new BackupFolder(Folder);
        await target.PrepareAsync(CancellationToken.None);
        var other = await target.TryEnterAsync(CancellationToken.None);
        using var schedule = await StartAsync();
        await UntilWaitingAsync(0);
        await other!.DisposeAsync();

        _time.Advance(4 * _minute);

        await UntilWaitingAsync(1);
        Names.Should().HaveCount(1);
    }

    [Fact]
    public async Task Backup_waits_for_the_restore_of_a_new_cluster_and_follows_it_immediately()
    {
        Directory.CreateDirectory(Folder);
        File.WriteAllText(Path.Combine(Folder, "distdb-20261128T155900Z-bbbbbbbb-99.tar"), "");
        _awaitsRestore = true;
        using var schedule = await StartAsync();
        await UntilWaitingAsync(0);
        _time.Advance(_minute);
        await UntilWaitingAsync(0);
        Names.Should().ContainSingle();

        _awaitsRestore = false;
        _time.Advance(_minute);
        await UntilWaitingAsync(1);

        Names.Should().HaveCount(2);
    }

    [Theory]
    [InlineData("aaaaaaaa", 0)]
    [InlineData("bbbbbbbb", 1)]
    public async Task Only_a_backup_of_this_cluster_delays_the_next_one(string recent, int madeCount)
    {
        _guard.Current = null;
        Directory.CreateDirectory(Folder);
        File.WriteAllText(Path.Combine(Folder, $"distdb-20261128T155900Z-{recent}-5.tar"), "");
        using var schedule = await StartAsync();
        await UntilWaitingAsync(0);

        _guard.Current = _timeline;
        _time.Advance(_minute);
        await Wait.UntilAsync("the next backup is planned", () => schedule.NextAt > _time.GetUtcNow());

        Names.Should().HaveCount(1 + madeCount);
    }

    [Theory]
    [InlineData(8)]
    [InlineData(50)]
    public async Task Cluster_on_an_old_copy_of_its_directory_begins_a_new_timeline_and_keeps_the_other_backups(long reached)
    {
        string[] earlier = [await BackUpOnceAsync(9), await BackUpOnceAsync(9), await BackUpOnceAsync(9)];
        (_changedFrom, _index) = (8, reached);

        using var schedule = await StartAsync(keptCount: 1, keptAge: _hour);
        await Wait.UntilAsync("the new timeline has a backup", () => schedule.NextAt == _time.GetUtcNow() + _hour);

        _guard.Current!.Branch.Should().Match<Branch>(branch => branch.Parent == _timeline && branch.LastIndex == 7 && branch.SharesLog);
        Names.Should().Equal([.. earlier.Select(Path.GetFileName), $"distdb-20261128T185914Z-{_guard.Current}-{reached}.list"]);
    }

    [Theory]
    [InlineData("aaaaaaaa-5")]
    [InlineData("50")]
    public async Task Backup_from_a_fast_clock_does_not_make_the_best_one_expire(string other)
    {
        Directory.CreateDirectory(Folder);
        File.WriteAllText(Path.Combine(Folder, $"distdb-20300101T000000Z-{other}.tar"), "");
        using var schedule = await StartAsync(keptCount: 1);
        await UntilWaitingAsync(0);

        _time.Advance(_hour);
        await UntilWaitingAsync(1);

        Names.Should().Equal("distdb-20261128T165914Z-aaaaaaaa-7.list");
    }

    [Theory]
    [InlineData("unrelated", 3)]
    [InlineData("ancestor since an hour", 3)]
    [InlineData("ancestor that still runs", 3)]
    [InlineData("ancestor that has stopped", 1)]
    public async Task Backups_of_another_timeline_expire_only_if_it_is_an_ancestor_that_has_stopped(string other, int keptCount)
    {
        Directory.CreateDirectory(Folder);
        string[] theirs = ["20200101T000000Z-bbbbbbbb-1", "20200102T000000Z-bbbbbbbb-2", "20260101T000000Z-bbbbbbbb-3"];
        theirs.ToList().ForEach(name => File.WriteAllText(Path.Combine(Folder, $"distdb-{name}.tar"), ""));
        var branchedAt = _time.GetUtcNow() - (other.EndsWith("hour") ? _hour : TimeSpan.FromDays(other.EndsWith("runs") ? 400 : 2));
        _guard.Current = other == "unrelated" ? _timeline : _other.BranchAt(_timeline.Id, 2, branchedAt.ToUnixTimeMilliseconds(), false);
        using var schedule = await StartAsync(keptCount: 1, keptAge: _hour);

        await UntilWaitingAsync(1);

        Names.Should().Equal([.. theirs[^keptCount..].Select(name => $"distdb-{name}.tar"), "distdb-20261128T155914Z-aaaaaaaa-7.list"]);
    }

    [Fact]
    public async Task Second_writer_is_reported_within_a_minute_and_answered_with_one_backup()
    {
        using var schedule = await StartAsync();
        await UntilWaitingAsync(1);
        foreach (var name in new[] { "distdb-20261128T155930Z-bbbbbbbb-9.tar", "distdb-20261128T160030Z-bbbbbbbb-9.tar" })
        {
            File.WriteAllText(Path.Combine(Folder, name), "");
            _time.Advance(_minute);
            await UntilWaitingAsync(3);
        }

        schedule.Watch.OtherWriters.Should().Equal("bbbbbbbb");
        _notes.Collector.GetSnapshot()[1].Message.Should().Contain("timeline bbbbbbbb, also stores backups");
        Names.Should().HaveCount(4).And.Contain("distdb-20261128T160014Z-aaaaaaaa-7.list");
    }

    [Fact]
    public async Task Object_that_a_restore_could_not_use_is_stored_again_at_once_and_reported_for_a_day()
    {
        using var schedule = await StartAsync();
        await UntilWaitingAsync(1);
        var bad = BackupList.Read(Path.Combine(Folder, Names[0]))!.Databases[0].Object!.Name;
        File.WriteAllText(Path.Combine(Folder, bad), "CONTENT of a at 7");

        schedule.Watch.Suspect([bad]);
        _time.Advance(TimeSpan.FromSeconds(2));
        await UntilWaitingAsync(3);

        Read(BackupList.Read(Path.Combine(Folder, Names[1]))!.Databases[0].Object!).Should().Be("content of a at 7");
        schedule.Watch.RecentlyDamaged.Should().Equal("a");
        _time.Advance(24 * _hour);
        schedule.Watch.RecentlyDamaged.Should().BeEmpty();
    }

    [Fact]
    public async Task Database_that_fails_is_reported_and_keeps_the_archive_until_it_succeeds()
    {
        using var schedule = await StartAsync(keptCount: 1);
        await UntilWaitingAsync(1);
        foreach (var (failing, noteCount) in new[] { ("a", 3), ("a", 5), ("a", 7), (null, 8) })
        {
            (_failing, _index) = (failing, _index + 1);
            _time.Advance(_hour);
            await UntilWaitingAsync(noteCount);
            (schedule.Watch.LastFailure?.Reason)
                .Should()
                .Be(failing is null ? null : "1 of 2 databases were not backed up: a. The reason for a: It is damaged");
        }

        _pruned.Should().Equal(7, 7, 7, 10);
    }

    [Fact]
    public async Task Database_is_not_left_out_if_the_node_lacks_room_only_for_a_moment()
    {
        (_failing, _writeError) = ("a", _noRoom);
        using var schedule = await StartAsync();
        await UntilWaitingAsync(1);
        Names.Should().BeEmpty();

        _failing = null;
        _time.Advance(TimeSpan.FromSeconds(2));
        await UntilWaitingAsync(2);

        BackupList.Read(Path.Combine(Folder, Names.Single()))!.DescribeGaps().Should().BeNull();
        schedule.Watch.LastFailure.Should().BeNull();
    }

    [Fact]
    public async Task Database_that_never_has_room_delays_the_backup_of_the_others_only_once()
    {
        (_failing, _writeError) = ("a", _noRoom);
        using var schedule = await StartAsync();
        for (var noteCount = 1; noteCount <= 3; noteCount++)
        {
            await UntilWaitingAsync(noteCount);
            Names.Should().BeEmpty();

            // Another node has the lock when this one tries again, which must not make this one count from the beginning.
            await using (await new BackupFolder(Folder).TryEnterAsync(default))
            {
                _time.Advance(TimeSpan.FromSeconds(30));
                await Wait.UntilAsync("it waits for the lock", () => schedule.NextAt > _time.GetUtcNow() && _time.WaitingCount > 0);
            }

            _time.Advance(5 * _minute);
        }

        await UntilWaitingAsync(5);
        _index++;
        _time.Advance(_hour);
        await UntilWaitingAsync(7);

        Names.Should().HaveCount(2);
        schedule.Watch.LastFailure!.Reason.Should().StartWith("1 of 2 databases were not backed up: a.");
    }

    [Fact]
    public async Task Tar_archive_is_kept_while_one_of_its_databases_fails()
    {
        AddTarArchive();
        using var schedule = await StartAsync(keptCount: 1);
        await UntilWaitingAsync(0);
        foreach (var (failing, noteCount) in new[] { ("a", 2), ("a", 4), (null, 5) })
        {
            (_failing, _index) = (failing, _index + 1);
            _time.Advance(_hour);
            await UntilWaitingAsync(noteCount);
            Directory.GetFiles(Folder, "*.tar").Should().HaveCount(failing is null ? 0 : 1);
        }
    }

    [Theory]
    [InlineData(false, false)]
    [InlineData(false, true)]
    [InlineData(true, false)]
    public async Task Database_that_fails_keeps_an_older_backup_if_its_last_one_is_unusable(bool isOlderList, bool isListDamaged)
    {
        if (isOlderList)
        {
            await BackUpOnceAsync(keptCount: 2);
        }
        else
        {
            AddTarArchive();
            _time.Advance(_hour);
        }

        var last = await BackUpOnceAsync(keptCount: 2);
        if (isListDamaged)
        {
            await File.WriteAllTextAsync(last, "damaged");
        }
        else
        {
            File.Delete(Path.Combine(Folder, BackupList.Read(last)!.Databases[0].Object!.Name));
        }

        _failing = "a";
        await BackUpOnceAsync();
        var failed = BackupList.Read(await BackUpOnceAsync())!.Databases[0];

        var kept = Path.Combine(Folder, failed.Object?.Name ?? failed.Gap!.EarlierBackup!);
        (await File.ReadAllTextAsync(kept)).Should().Contain("content of a at 7");
        failed.Gap!.Index.Should().Be(isOlderList ? 7 : 0);
        File.Exists(last).Should().BeFalse();
    }

    [Fact]
    public async Task Archive_keeps_the_start_of_an_upload_that_spans_the_last_good_backup_of_a_database()
    {
        _uploadIndex = 3;
        await BackUpOnceAsync();
        await BackUpOnceAsync();
        (_failing, _uploadIndex) = ("a", null);
        await BackUpOnceAsync();
        await BackUpOnceAsync();
        _failing = null;
        await BackUpOnceAsync();

        _pruned.Should().Equal(3, 3, 3, 10);
    }

    [Fact]
    public async Task Node_that_was_repaired_makes_its_next_backup_at_once()
    {
        using var first = await StartAsync();
        await UntilWaitingAsync(1);
        await first.StopAsync(default);
        _copyIndex = 7;
        _time.Advance(_minute);

        using var second = await StartAsync();

        await UntilWaitingAsync(2);
        second.NextAt.Should().Be(_time.GetUtcNow() + _hour);
    }

    private static bool IsBackup(string name) => Path.GetExtension(name) is ".list" or ".tar";

    private long LastWriteAt(long index) => index < _changedFrom ? index : -index;

    private string Read(BackupObject stored) => File.ReadAllText(Path.Combine(Folder, stored.Name));

    /// <summary>Puts a backup of the current entry into the folder, with the name that a download from <c>GET /backup</c> has.</summary>
    private void AddTarArchive()
    {
        Directory.CreateDirectory(Folder);
        File.WriteAllText(Path.Combine(Folder, $"distdb-20261128T155914Z-aaaaaaaa-{_index}.tar"), $"content of a at {_index++}");
    }

    private async Task<BackupSchedule> StartAsync(int keptCount = 24, TimeSpan? keptAge = null, IBackupTarget? target = null)
    {
        var options = new BackupScheduleOptions(Folder, _hour, keptCount) { KeptAge = keptAge };
        target ??= new BackupFolder(Folder);
        var store = new BackupStore(target, keys: null, node: 0, _ => _copyIndex, WorkFolder);
        var watch = new BackupWatch(options, target, store, _guard, _time, _notes);
        var maker = new BackupMaker(options, target, store, watch, PinAsync, WorkFolder, _time, _notes)
        {
            PruneArchive = (_, index, _) =>
            {
                _pruned.Add(index);
                return Task.CompletedTask;
            },
        };
        var schedule = new BackupSchedule(options, target, watch, maker, () => _isReady, _time, _notes)
        {
            AwaitsRestore = () => _awaitsRestore,
        };
        _started.Add(schedule);
        await schedule.StartAsync(CancellationToken.None);
        return schedule;
    }

    /// <summary>Lets a new schedule make one backup, and returns its path. The next one is then due.</summary>
    private async Task<string> BackUpOnceAsync(int keptCount = 1)
    {
        using var schedule = await StartAsync(keptCount);
        await Wait.UntilAsync("the next backup is planned", () => schedule.NextAt == _time.GetUtcNow() + _hour);
        await schedule.StopAsync(default);
        _time.Advance(_hour);
        return Directory.GetFiles(Folder, $"distdb-*-{_index++}.*").Single();
    }

    private Task<(IBackupSnapshot?, Failure?)> PinAsync(CancellationToken cancellationToken)
    {
        string[] names = ["a", "main"];
        var point = new BackupDescription("", _index, 0, null, true) { LastWrite = LastWriteAt(_index) }.On(_guard.Current);
        var snapshot = new FakeSnapshot([
            .. names.Select(name => new DatabaseVersion(point with { Database = name }, 0, _index, _copyIndex)),
        ])
        {
            UploadIndex = _uploadIndex,
            OnWrite = name => _ = name == _failing ? throw _writeError : 0,
        };
        return _exception is null
            ? Task.FromResult<(IBackupSnapshot?, Failure?)>((_failure is null ? snapshot : null, _failure))
            : throw _exception;
    }

    /// <summary>Waits until the schedule has logged the given number of messages and is waiting for its next run.</summary>
    private Task UntilWaitingAsync(int count) =>
        Wait.UntilAsync($"there are {count} messages", () => _notes.Collector.Count == count && _time.WaitingCount > 0);

    private string LastNote() => $"{_notes.LatestRecord.Level}: {_notes.LatestRecord.Message}";
}
