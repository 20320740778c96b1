using DistDb.Node.Cluster;
using DistDb.Node.Machine.Platform;
using DistDb.Node.Raft;
using DistDb.Node.Requests.Reads;
using Microsoft.Extensions.Time.Testing;

namespace DistDb.Tests.Unit.Requests;

public sealed class StalenessTrackerTests
{
    private readonly FakeTimeProvider _time = new();
    private readonly ReplicaPosition _applied = new(NodeRuntime.Machine);
    private readonly StalenessTracker _tracker;
    private TaskCompletionSource<LogIndex> _answer = new();

    public StalenessTrackerTests()
    {
        _tracker = new(_applied, _ => _answer.Task, () => _time.GetUtcNow() - _time.Start);
    }

    [Fact]
    public async Task A_database_is_not_stale_because_another_one_is_behind()
    {
        _applied.SetBacklog("deferred", new(3));
        _applied.Dispatch(new(5));

        await ConfirmAsync(5);

        _tracker.Measure(_applied.AppliedOf("other")).Should().Be(TimeSpan.Zero);
        _tracker.Measure(_applied.AppliedOf("deferred")).Should().BeNull();
    }

    [Fact]
    public async Task Staleness_is_unknown_until_the_node_has_caught_up()
    {
        _tracker.Measure(_applied.Applied).Should().BeNull();
        await ConfirmAsync(5);
        _tracker.Measure(_applied.Applied).Should().BeNull();
        _applied.Dispatch(new(5));
        _tracker.Measure(_applied.Applied).Should().Be(TimeSpan.Zero);
    }

    [Fact]
    public async Task Staleness_grows_while_no_leader_reports()
    {
        await ConfirmAsync(0);
        Pass(70);
        _tracker.Measure(_applied.Applied).Should().Be(TimeSpan.FromMilliseconds(70));
        await ConfirmAsync(0);
        _tracker.Measure(_applied.Applied).Should().Be(TimeSpan.Zero);
    }

    [Fact]
    public async Task Staleness_is_the_age_of_the_newest_report_that_was_applied()
    {
        for (var index = 1; index <= 10; index++)
        {
            await ConfirmAsync(index);
            Pass(50);
        }

        _applied.Dispatch(new(7));
        _tracker.Measure(_applied.Applied).Should().Be(TimeSpan.FromMilliseconds(200), "entry 7 was reported 4 reports ago");
        _applied.Dispatch(new(10));
        _tracker.Measure(_applied.Applied).Should().Be(TimeSpan.FromMilliseconds(50));
    }

    [Fact]
    public async Task Long_delays_do_not_make_stale_data_look_current()
    {
        for (var index = 1; index <= 5000; index++)
        {
            await ConfirmAsync(index);
            Pass(50);
        }

        _applied.Dispatch(new(4999));
        _tracker.Measure(_applied.Applied).Should().BeGreaterThan(TimeSpan.FromSeconds(1), "some reports were dropped");
        _applied.Dispatch(new(5000));
        await ConfirmAsync(5000);
        _tracker.Measure(_applied.Applied).Should().Be(TimeSpan.Zero);
    }

    [Fact]
    public async Task Staleness_includes_the_time_that_the_answer_has_taken()
    {
        _answer = new();
        var index = _tracker.ReadIndexAsync(default);
        Pass(2000);
        _answer.SetResult(LogIndex.Zero);
        await index;
        _tracker.Measure(_applied.Applied).Should().Be(TimeSpan.FromSeconds(2));
    }

    private Task<LogIndex> ConfirmAsync(long index)
    {
        _answer = new();
        _answer.SetResult(new(index));
        return _tracker.ReadIndexAsync(default);
    }

    private void Pass(int milliseconds) => _time.Advance(TimeSpan.FromMilliseconds(milliseconds));
}
