using DistDb.Node.Platform;
using DistDb.Node.Replication;
using DistDb.Node.Replication.Reads;
using Microsoft.Extensions.Time.Testing;

namespace DistDb.Tests.Unit.Replication;

public sealed class StalenessTrackerTests
{
    private readonly FakeTimeProvider _time = new();
    private readonly ReplicaPosition _applied = new(NodeRuntime.Machine);
    private readonly StalenessTracker _tracker;

    public StalenessTrackerTests()
    {
        _tracker = new(_applied, _time);
    }

    [Fact]
    public void Staleness_is_unknown_until_the_node_has_caught_up()
    {
        _tracker.Measure(null).Should().BeNull();
        _tracker.Receive(new(5));
        _tracker.Measure(null).Should().BeNull();
        _applied.Dispatch(new(5));
        _tracker.Measure(null).Should().Be(TimeSpan.Zero);
    }

    [Fact]
    public void Staleness_grows_while_no_leader_reports()
    {
        _tracker.Receive(new(0));
        Pass(70);
        _tracker.Measure(null).Should().Be(TimeSpan.FromMilliseconds(70));
        _tracker.Receive(new(0));
        _tracker.Measure(null).Should().Be(TimeSpan.Zero);
    }

    [Fact]
    public void Staleness_is_the_age_of_the_newest_report_that_was_applied()
    {
        for (var index = 1; index <= 10; index++)
        {
            _tracker.Receive(new(index));
            Pass(50);
        }

        _applied.Dispatch(new(7));
        _tracker.Measure(null).Should().Be(TimeSpan.FromMilliseconds(200), "entry 7 was reported 4 reports ago");
        _applied.Dispatch(new(10));
        _tracker.Measure(null).Should().Be(TimeSpan.FromMilliseconds(50));
    }

    [Fact]
    public void Long_delays_do_not_make_stale_data_look_current()
    {
        for (var index = 1; index <= 5000; index++)
        {
            _tracker.Receive(new(index));
            Pass(50);
        }

        _applied.Dispatch(new(4999));
        _tracker.Measure(null).Should().BeGreaterThan(TimeSpan.FromSeconds(1), "some reports were dropped");
        _applied.Dispatch(new(5000));
        _tracker.Receive(new(5000));
        _tracker.Measure(null).Should().Be(TimeSpan.Zero);
    }

    [Fact]
    public void Leader_is_as_stale_as_the_last_response_of_a_majority()
    {
        _tracker.Receive(new(0));
        _tracker.Measure((new(0), TimeSpan.FromMilliseconds(30))).Should().Be(TimeSpan.FromMilliseconds(30));
    }

    [Fact]
    public void New_leader_is_stale_until_it_has_applied_the_entries_of_the_previous_one()
    {
        _tracker.Receive(new(5));
        _applied.Dispatch(new(5));
        Pass(2000);
        _tracker.Measure((new(9), TimeSpan.Zero)).Should().Be(TimeSpan.FromSeconds(2), "entries 6 to 8 may be acknowledged writes");
        _applied.Dispatch(new(9));
        _tracker.Measure((new(9), TimeSpan.Zero)).Should().Be(TimeSpan.Zero);
    }

    private void Pass(int milliseconds) => _time.Advance(TimeSpan.FromMilliseconds(milliseconds));
}
