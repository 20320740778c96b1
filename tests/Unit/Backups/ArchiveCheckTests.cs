using DistDb.Node.Backups.Archive;
using DistDb.Node.Commands;
using DistDb.Node.Engine;
using DistDb.Node.Raft;
using DistDb.Tests.Support;
using Microsoft.Extensions.Time.Testing;

namespace DistDb.Tests.Unit.Backups;

/// <summary>
/// Two logs that agree up to an entry, as after a data directory was copied, never mix in an archive (docs/design/backups.md).
/// </summary>
public sealed class ArchiveCheckTests : IDisposable
{
    private const int CommonCount = 7;

    private readonly DirectoryInfo _place = Directory.CreateTempSubdirectory("distdb-archive-check-");
    private readonly Timeline _timeline = new(Guid.NewGuid());

    public ArchiveCheckTests() => SqliteLibrary.Initialize();

    private LogArchiveOptions Options => new(_place.FullName, TimeSpan.FromMinutes(1)) { PieceBytesMax = 3 };

    public void Dispose() => _place.Delete(recursive: true);

    [Theory]
    [InlineData(0)]
    [InlineData(2)]
    [InlineData(5)]
    [InlineData(9)]
    public async Task Log_that_has_changed_gets_a_new_timeline_at_the_last_common_entry(int newCount)
    {
        Archive(LogWith(5, value: 1), _timeline);
        var log = LogWith(newCount, value: 2);
        var guard = GuardOf(log);
        var check = new ArchiveCheck(Options, new(0), guard);

        await check.RunAsync(default);

        check.Timeline.Should().BeNull("the archive of the new timeline is checked first");
        guard.Current!.Branch.Should().Match<Branch>(branch => branch.Parent == _timeline && branch.LastIndex == CommonCount);
        await check.RunAsync(default);
        log.CutTo(new(CommonCount - 2));
        Archive(log, check.Timeline!);
        Read(guard.Current).Should().Equal([.. Enumerable.Repeat(0, CommonCount), .. Enumerable.Repeat(2, newCount)]);
        Read(_timeline).Should().Equal([.. Enumerable.Repeat(0, CommonCount), .. Enumerable.Repeat(1, 5)]);
    }

    [Fact]
    public async Task Node_that_has_archived_none_of_the_abandoned_writes_does_not_add_its_new_ones_to_them()
    {
        Archive(LogWith(0, value: 0), _timeline, node: 1);
        Archive(LogWith(5, value: 1), _timeline, node: 0);
        var guard = GuardOf(LogWith(9, value: 2));
        var check = new ArchiveCheck(Options, new(1), guard);

        await check.RunAsync(default);

        check.Timeline.Should().BeNull();
        guard.Current!.Branch!.LastIndex.Should().Be(CommonCount);
    }

    [Fact]
    public async Task Node_that_always_lags_waits_only_for_the_segments_that_existed_at_its_start()
    {
        Archive(LogWith(2, value: 1), _timeline, node: 0);
        var applied = CommonCount;
        var check = new ArchiveCheck(Options, new(1), new FakeTimelineGuard(_timeline, (index, _) => index > applied ? null : true));
        await check.RunAsync(default);
        check.Timeline.Should().BeNull();

        Archive(LogWith(5, value: 1), _timeline, node: 0);
        applied += 2;
        await check.RunAsync(default);

        check.Timeline.Should().Be(_timeline);
    }

    [Fact]
    public async Task Node_that_is_only_behind_its_archive_waits_and_then_continues_it()
    {
        var log = LogWith(5, value: 1);
        Archive(log, _timeline);
        var isBehind = true;
        var check = new ArchiveCheck(Options, new(0), new FakeTimelineGuard(_timeline, (_, _) => isBehind ? null : true));

        await check.RunAsync(default);
        check.Timeline.Should().BeNull();
        isBehind = false;
        await check.RunAsync(default);

        check.Timeline.Should().Be(_timeline);
    }

    [Theory]
    [InlineData(0, "*does not continue entry 12*")]
    [InlineData(1, "*contain different writes as entry 8*")]
    public void Segments_of_two_logs_are_never_combined(int secondNode, string error)
    {
        Archive(LogWith(5, value: 1), _timeline);
        Archive(LogWith(9, value: 2), _timeline, secondNode);

        this.Invoking(_ => Read(_timeline)).Should().Throw<PointInTimeException>().WithMessage(error);
    }

    [Fact]
    public void Ancestor_that_is_idle_does_not_show_that_its_child_is_idle()
    {
        Archive(LogWith(0, value: 0), _timeline);
        new LogEnd(_timeline.Id, CommonCount, TimeMs: 2000).WriteTo(_place.FullName, new(0));
        var child = _timeline.BranchAt(Guid.NewGuid(), CommonCount, timeMs: 1000, sharesLog: true);

        ArchivedLog.Open([_place.FullName], [.. _timeline.Log], new(_place.FullName)).Ends.Should().ContainSingle();
        ArchivedLog.Open([_place.FullName], [.. child.Log], new(_place.FullName)).Ends.Should().BeEmpty();
    }

    [Fact]
    public void Backup_of_another_log_is_not_rolled_forward()
    {
        Archive(LogWith(5, value: 1), _timeline);
        var log = ArchivedLog.Open([_place.FullName], [.. _timeline.Log], new(_place.FullName));

        log.Read(new(10), LastWrite.In(LogWith(5, value: 1), new(9))).Should().HaveCount(3);
        log.Invoking(_ => log.Read(new(10), LastWrite.In(LogWith(5, value: 2), new(9))).ToList())
            .Should()
            .Throw<PointInTimeException>()
            .WithMessage("*does not continue entry 9*");
    }

    /// <summary>A log with the common entries, followed by writes with a value.</summary>
    private static ListLog LogWith(int count, byte value)
    {
        var log = new ListLog();
        for (var i = 0; i < CommonCount + count; i++)
        {
            // The first byte must not be that of a batch, whose time the archiver would read.
            log.Add(EntryKind.Command, [(byte)(100 + (i < CommonCount ? 0 : value))]);
        }

        return log;
    }

    private FakeTimelineGuard GuardOf(ListLog log) =>
        new(_timeline, (index, lastWrite) => index <= log.LastIndex.Value && !LastWrite.Differ(lastWrite, LastWrite.In(log, new(index))));

    private void Archive(ListLog log, Timeline timeline, int node = 0)
    {
        using var archiver = new LogArchiver(Options, new(node), log, () => log.LastIndex, () => timeline, _ => "", new FakeTimeProvider());
        archiver.Sweep(isLast: true);
    }

    private List<int> Read(Timeline timeline) =>
        [
            .. ArchivedLog
                .Open([_place.FullName], [.. timeline.Log], new(_place.FullName))
                .Read(new(1))
                .Select(e => e.Entry.Data.Span[0] - 100),
        ];
}
