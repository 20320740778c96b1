using DistDb.Node.Platform;
using DistDb.Node.Replication;
using DistDb.Node.Replication.Writes;
using Microsoft.Extensions.Time.Testing;

namespace DistDb.Tests.Unit.Replication;

public sealed class ApplyPacerTests
{
    private readonly ReplicaPosition _applied = new(NodeRuntime.Machine);

    // Its timestamps count from the year 1. Those of a later start are too large for exact milliseconds in GetElapsedTime.
    private readonly FakeTimeProvider _time = new(DateTimeOffset.MinValue);
    private readonly ApplyPacer _pacer;
    private bool _hasOwnWrites;

    public ApplyPacerTests() => _pacer = new(_applied, () => _hasOwnWrites, _time);

    [Fact]
    public void Only_entries_that_follow_many_others_are_delayed()
    {
        Apply(ApplyPacer.StreakMin - 1);
        _pacer.DelayOf(_applied.Applied.Next).Should().Be(TimeSpan.Zero);

        Apply(1);
        _pacer.DelayOf(_applied.Applied.Next).Should().Be(ApplyPacer.Delay);

        _time.Advance(2 * ApplyPacer.Delay);
        Apply(1);
        _pacer.DelayOf(_applied.Applied.Next).Should().Be(TimeSpan.Zero);
    }

    [Fact]
    public void More_entries_do_not_extend_the_delay()
    {
        Apply(ApplyPacer.StreakMin);

        _time.Advance(ApplyPacer.Delay / 2);
        _pacer.DelayOf(_applied.Applied + 5).Should().Be(ApplyPacer.Delay / 2);

        _time.Advance(ApplyPacer.Delay / 2);
        _pacer.DelayOf(_applied.Applied + 10).Should().Be(TimeSpan.Zero);
    }

    [Fact]
    public void A_node_that_catches_up_does_not_wait()
    {
        _pacer.Dispatched(1000, isBehind: true);

        _pacer.DelayOf(new(2000)).Should().Be(TimeSpan.Zero);
    }

    [Fact]
    public void Entries_that_clients_wait_for_are_not_delayed()
    {
        Apply(ApplyPacer.StreakMin);
        _ = _applied.WaitForAsync("main", _applied.Applied + 2, default);

        _pacer.DelayOf(_applied.Applied + 1).Should().Be(ApplyPacer.Delay);
        _pacer.DelayOf(_applied.Applied + 2).Should().Be(TimeSpan.Zero);

        _hasOwnWrites = true;
        _pacer.DelayOf(_applied.Applied + 1).Should().Be(TimeSpan.Zero);
    }

    [Fact]
    public void Reads_end_the_delay_and_wait_for_its_entries()
    {
        Apply(ApplyPacer.StreakMin);
        var last = _applied.Applied + 2;
        _pacer.DelayOf(last);

        _pacer.EndDelay("main")!.Value.Index.Should().Be(last);
        _pacer.DelayOf(last).Should().Be(TimeSpan.Zero);
        Apply(1);
        _pacer.EndDelay("main")!.Value.Index.Should().Be(last);

        Apply(1);
        _pacer.EndDelay("main").Should().BeNull();
    }

    [Fact]
    public void Reads_do_not_wait_for_a_long_write()
    {
        Apply(ApplyPacer.StreakMin);
        _pacer.DelayOf(_applied.Applied.Next);
        _pacer.EndDelay("main")!.Value.Deadline.Remaining.Should().Be(ApplyPacer.Delay);

        _time.Advance(ApplyPacer.Delay);

        _pacer.EndDelay("main").Should().BeNull();
    }

    private void Apply(int count)
    {
        _applied.Dispatch(_applied.Applied + count);
        _pacer.Dispatched(count, isBehind: false);
    }
}
