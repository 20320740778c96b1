using DistDb.Node.Backups.Archive;
using DistDb.Node.Backups.Encryption;
using DistDb.Node.Commands;
using DistDb.Node.Engine;
using DistDb.Node.Raft;
using DistDb.Tests.Support;
using Microsoft.Extensions.Time.Testing;

namespace DistDb.Tests.Unit.Backups;

/// <summary>Writing completed log segments to a folder.</summary>
public sealed class LogArchiverTests : IDisposable
{
    private static readonly Timeline _timeline = new(new("11111111-2222-3333-4444-555555555555"));
    private static readonly TimeSpan _minute = TimeSpan.FromMinutes(1);

    private readonly DirectoryInfo _place = Directory.CreateTempSubdirectory("distdb-archive-");
    private readonly FakeTimeProvider _time = new();
    private readonly ListLog _log = new();
    private readonly List<string> _told = [];
    private Timeline? _known = _timeline;
    private long _upgradedAt = long.MaxValue;
    private LogArchiver _archiver;
    private BackupKeys? _keys;

    public LogArchiverTests()
    {
        SqliteLibrary.Initialize();
        _archiver = Open();
    }

    private string Folder => Path.Combine(_place.FullName, "archive");

    private string DraftFolder => Path.Combine(_place.FullName, "node");

    private string[] Pieces =>
        Directory.Exists(Folder) ? [.. ArchiveSegment.List(Folder).OrderBy(p => p.First).Select(p => $"{p.First}-{p.Last}")] : [];

    public void Dispose()
    {
        _archiver.Dispose();
        _place.Delete(recursive: true);
    }

    [Fact]
    public void Segments_are_closed_after_an_interval_or_at_a_size_limit()
    {
        Add(3);
        _archiver.Sweep();
        Pieces.Should().BeEmpty("it is open");
        _archiver.ArchivedIndex.Should().Be(LogIndex.Zero);
        _time.Advance(_minute / 2);
        Add(2);
        _archiver.Sweep();
        Pieces.Should().BeEmpty();
        _time.Advance(_minute / 2);
        _archiver.Sweep(wasDue: false);
        Pieces.Should().BeEmpty("the caller has not looked for another cluster's segments");
        _archiver.Sweep();
        Pieces.Should().Equal("1-5");
        _archiver.ArchivedIndex.Value.Should().Be(5);
        Directory.GetFiles(Folder).Select(Path.GetFileName).Should().Equal("distdb-log-11111111222233334444555555555555-node2-1-5.db");
        if (!OperatingSystem.IsWindows())
        {
            File.GetUnixFileMode(Folder).Should().Be(UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
        }

        _time.Advance(_minute);
        _archiver.Sweep();
        Pieces.Should().Equal(["1-5"], "there is nothing for another one");

        Add(25, bytes: 100);
        _archiver.Sweep();
        Pieces.Should().Equal("1-5", "6-15", "16-25");
        _archiver.Sweep(isLast: true);
        Pieces.Should().Equal("1-5", "6-15", "16-25", "26-30");
        ShouldHaveAllFrom(1);
        _told.Should().Equal("began 1");
    }

    [Fact]
    public void Segments_contain_entries_of_only_one_SQLite_version()
    {
        _upgradedAt = 4;
        Add(6);
        _archiver.Sweep(isLast: true);
        Pieces.Should().Equal("1-3", "4-6");
        ArchivedLog
            .Open([Folder], [.. _timeline.Log], new(Folder))
            .Read(new(1))
            .Select(e => e.Sqlite)
            .Should()
            .Equal("3.40.1", "3.40.1", "3.40.1", "3.53.4", "3.53.4", "3.53.4");
    }

    [Fact]
    public void Archiving_resumes_after_the_last_closed_segment()
    {
        Add(3);
        _archiver.Sweep(isLast: true);
        Add(3);
        _archiver.Sweep();
        Restart();
        _archiver.ArchivedIndex.Should().Be(LogIndex.Zero, "the log must not be truncated before the archive was checked");
        _archiver.Sweep();
        _archiver.ArchivedIndex.Value.Should().Be(3);
        _archiver.Sweep(isLast: true);
        Pieces.Should().Equal("1-3", "4-6");
        ShouldHaveAllFrom(1);
        _told.Should().Equal("began 1");
    }

    [Fact]
    public void Archiving_waits_for_the_timeline_and_starts_at_the_first_log_entry()
    {
        Add(9);
        _log.CutTo(new(4));
        _known = null;
        _archiver.Sweep(isLast: true);
        _archiver.ArchivedIndex.Should().Be(LogIndex.Zero);
        _known = _timeline;
        _archiver.Sweep();
        _archiver.ArchivedIndex.Value.Should().Be(4);
        _archiver.Sweep(isLast: true);
        Pieces.Should().Equal("5-9");
        _told.Should().Equal("began 5");
    }

    [Fact]
    public void Archiving_resumes_without_gaps_after_write_failures()
    {
        Add(3);
        _archiver.Sweep(isLast: true);
        Add(2);
        _archiver.Sweep();
        Directory.Move(Folder, Folder + "-away");
        File.WriteAllText(Folder, "a file in the folder's place");
        for (var seconds = 0; seconds < 400; seconds++)
        {
            _time.Advance(TimeSpan.FromSeconds(1));
            Add(1);
            _archiver.Sweep();
        }

        _archiver.ArchivedIndex.Value.Should().Be(3);
        _told
            .Should()
            .HaveCount(3, "it is said at first and again in five minutes")
            .And.Contain(t => t.StartsWith("failed ", StringComparison.Ordinal));

        File.Delete(Folder);
        Directory.Move(Folder + "-away", Folder);
        _time.Advance(_minute);
        _archiver.Sweep();
        _archiver.Sweep(isLast: true);
        _told[^1].Should().Be("recovered");
        _archiver.ArchivedIndex.Value.Should().Be(405);
        ShouldHaveAllFrom(1);
    }

    [Fact]
    public void Gap_after_a_snapshot_is_reported()
    {
        Add(3);
        _archiver.Sweep();
        _log.CutTo(new(10));
        Add(2);
        _archiver.Sweep(isLast: true);
        Pieces.Should().Equal("1-3", "11-12");
        _told.Should().Equal("began 1", "gap 4-10");
        _archiver.ArchivedIndex.Value.Should().Be(12);
    }

    [Fact]
    public void Nodes_can_share_an_archive_folder()
    {
        Add(3);
        using var other = Open(node: 7);
        other.Sweep();
        _archiver.Sweep();
        _archiver.Sweep(isLast: true);
        Add(2);
        other.Sweep(isLast: true);
        Directory
            .GetFiles(Folder)
            .Select(Path.GetFileName)
            .Should()
            .BeEquivalentTo(
                "distdb-log-11111111222233334444555555555555-node2-1-3.db",
                "distdb-log-11111111222233334444555555555555-node7-1-5.db"
            );
        ShouldHaveAllFrom(1);
    }

    [Fact]
    public void Damaged_segment_is_detected()
    {
        Add(3, bytes: 64);
        _archiver.Sweep(isLast: true);
        var path = ArchiveSegment.List(Folder).Single().Path;
        var content = File.ReadAllBytes(path);
        var at = content.AsSpan().IndexOf(new byte[] { 2, 2, 2, 2, 2, 2, 2, 2 });
        content[at] ^= 1;
        File.WriteAllBytes(path, content);
        FluentActions
            .Invoking(() => ArchivedLog.Open([Folder], [.. _timeline.Log], new(Folder)).Read(new(1)).ToList())
            .Should()
            .Throw<PointInTimeException>()
            .WithMessage($"The archive file {path} is damaged: entry 2 is corrupted.*");
    }

    [Fact]
    public void With_a_key_the_open_segment_stays_on_the_node()
    {
        var path = Path.Combine(_place.FullName, "key");
        File.WriteAllText(path, new string('1', 64));
        _keys = BackupKeys.Read(path);
        Restart();
        Add(3);

        _archiver.Sweep();
        Directory.GetFiles(Folder).Should().BeEmpty();
        _archiver.Sweep(isLast: true);

        EncryptedFile.HasSignature(Directory.GetFiles(Folder).Single()).Should().BeTrue();
        Directory.GetFiles(DraftFolder).Should().BeEmpty();
        using var downloads = new ArchiveDownloads(Path.Combine(_place.FullName, "downloads"), _keys);
        ArchivedLog.Open([Folder], [.. _timeline.Log], downloads).Read(new(1)).Should().HaveCount(3);
    }

    [Fact]
    public void With_a_key_a_plain_segment_is_not_read()
    {
        Add(3);
        _archiver.Sweep(isLast: true);
        var path = Path.Combine(_place.FullName, "key");
        File.WriteAllText(path, new string('1', 64));
        using var downloads = new ArchiveDownloads(Path.Combine(_place.FullName, "downloads"), BackupKeys.Read(path));

        FluentActions
            .Invoking(() => ArchivedLog.Open([Folder], [.. _timeline.Log], downloads).Read(new(1)).ToList())
            .Should()
            .Throw<PointInTimeException>()
            .WithMessage("*is not encrypted*--allow-unencrypted*");
    }

    private LogArchiver Open(int node = 2) =>
        new(
            new(Folder, _minute)
            {
                PieceBytesMax = 1000,
                Keys = _keys,
                DraftFolder = DraftFolder,
            },
            new(node),
            _log,
            () => _log.LastIndex,
            () => _known,
            i => i.Value < _upgradedAt ? "3.40.1" : "3.53.4",
            _time
        )
        {
            Began = first => _told.Add($"began {first}"),
            GapFound = (first, last) => _told.Add($"gap {first}-{last}"),
            Failed = reason => _told.Add($"failed {reason}"),
            Recovered = () => _told.Add("recovered"),
        };

    private void Restart()
    {
        _archiver.Dispose();
        _archiver = Open();
    }

    private void Add(int count, int bytes = 1)
    {
        for (var i = 0; i < count; i++)
        {
            var value = (byte)_log.LastIndex.Next.Value;
            _log.Add(EntryKind.Configuration, [.. Enumerable.Repeat(value, bytes)]);
        }
    }

    private void ShouldHaveAllFrom(long first)
    {
        var wanted = _log.Read(new(first), _log.LastIndex, int.MaxValue);
        var found = ArchivedLog.Open([Folder], [.. _timeline.Log], new(Folder)).Read(new(first)).ToList();
        found.Select(f => Describe(f.Entry)).Should().Equal(wanted.Select(Describe));
    }

    private static string Describe(Entry entry) => $"{entry.Index} {entry.Term} {entry.Kind} {Convert.ToHexString(entry.Data.Span)}";
}
