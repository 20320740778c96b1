using DistDb.Node.Replication.Reads;
using DistDb.Node.Replication.Writes;
using DistDb.Tests.Support;

namespace DistDb.Tests.Unit.Replication;

public sealed class ApplyPacerTests
{
    private readonly AppliedIndexWaiter _applied = new();
    private readonly ManualTime _time = new();
    private readonly ApplyPacer _pacer;
    private bool _hasOwnWrites;

    public ApplyPacerTests() => _pacer = new(_applied, () => _hasOwnWrites, _time);

    [Fact]
    public void Only_entries_that_follow_many_others_are_delayed()
    {
        Apply(ApplyPacer.StreakMin - 1);
        _pacer.DelayOf(_applied.Index.Next).Should().Be(TimeSpan.Zero);

        Apply(1);
        _pacer.DelayOf(_applied.Index.Next).Should().Be(ApplyPacer.Delay);

        _time.Advance(2 * ApplyPacer.Delay);
        Apply(1);
        _pacer.DelayOf(_applied.Index.Next).Should().Be(TimeSpan.Zero);
    }

    [Fact]
    public void More_entries_do_not_extend_the_delay()
    {
        Apply(ApplyPacer.StreakMin);

        _time.Advance(ApplyPacer.Delay / 2);
        _pacer.DelayOf(_applied.Index + 5).Should().Be(ApplyPacer.Delay / 2);

        _time.Advance(ApplyPacer.Delay / 2);
        _pacer.DelayOf(_applied.Index + 10).Should().Be(TimeSpan.Zero);
    }

    [Fact]
    public void A_node_that_catches_up_does_not_wait()
    {
        _pacer.Applied(1000, isBehind: true);

        _pacer.DelayOf(new(2000)).Should().Be(TimeSpan.Zero);
    }

    [Fact]
    public void Entries_that_clients_wait_for_are_not_delayed()
    {
        Apply(ApplyPacer.StreakMin);
        _ = _applied.WaitForAsync(_applied.Index + 2, default);

        _pacer.DelayOf(_applied.Index + 1).Should().Be(ApplyPacer.Delay);
        _pacer.DelayOf(_applied.Index + 2).Should().Be(TimeSpan.Zero);

        _hasOwnWrites = true;
        _pacer.DelayOf(_applied.Index + 1).Should().Be(TimeSpan.Zero);
    }

    [Fact]
    public void An_entry_whose_clients_were_answered_is_not_delayed()
    {
        Apply(ApplyPacer.StreakMin);
        _applied.Answer(_applied.Index.Next);

        _pacer.DelayOf(_applied.Index.Next).Should().Be(TimeSpan.Zero);
    }

    [Fact]
    public async Task Reads_wait_for_delayed_entries()
    {
        Apply(ApplyPacer.StreakMin);
        _pacer.DelayOf(_applied.Index + 2);

        Task[] reads = [_pacer.CatchUpAsync(), _pacer.CatchUpAsync()];
        _pacer.DelayOf(_applied.Index + 2).Should().Be(TimeSpan.Zero);
        Apply(1);
        reads.Should().OnlyContain(read => !read.IsCompleted);

        Apply(1);
        await Task.WhenAll(reads);
    }

    [Fact]
    public async Task Reads_do_not_wait_for_a_long_write()
    {
        Apply(ApplyPacer.StreakMin);
        _pacer.DelayOf(_applied.Index.Next);
        var read = _pacer.CatchUpAsync();

        _time.Advance(ApplyPacer.Delay);

        await read;
        _pacer.CatchUpAsync().IsCompletedSuccessfully.Should().BeTrue();
        _applied.WaiterCount.Should().Be(0);
    }

    private void Apply(int count)
    {
        _applied.Advance(_applied.Index + count);
        _pacer.Applied(count, isBehind: false);
    }
}
