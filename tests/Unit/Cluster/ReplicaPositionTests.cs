using DistDb.Node.Cluster;
using DistDb.Node.Machine.Platform;

namespace DistDb.Tests.Unit.Cluster;

public sealed class ReplicaPositionTests
{
    private readonly ReplicaPosition _position = new(NodeRuntime.Machine);

    [Fact]
    public async Task Waiters_complete_when_their_index_is_applied()
    {
        var third = _position.WaitForAsync(null, new(3), CancellationToken.None);
        var first = _position.WaitForAsync(null, new(1), CancellationToken.None);
        var alsoThird = _position.WaitForAsync(null, new(3), CancellationToken.None);
        _position.Dispatch(new(1));
        await first;
        _position.Dispatch(new(2));
        third.IsCompleted.Should().BeFalse();
        _position.Dispatch(new(4));
        await third;
        await alsoThird;
        _position.Applied.Value.Should().Be(4);
        _position.WaiterCount.Should().Be(0);
    }

    [Fact]
    public void Waiting_for_an_applied_index_completes_immediately()
    {
        _position.Dispatch(new(5));
        _position.WaitForAsync(null, new(5), new(canceled: true)).IsCompletedSuccessfully.Should().BeTrue();
    }

    [Fact]
    public async Task Reads_wait_for_an_entry_whose_writes_were_answered()
    {
        _position.Dispatch(new(5));
        _position.Acknowledged.Value.Should().Be(5);
        _position.Acknowledge(null, new(6));
        var read = _position.WaitForAsync(null, _position.Acknowledged, CancellationToken.None);
        read.IsCompleted.Should().BeFalse();
        _position.Dispatch(new(6));
        await read;
    }

    [Fact]
    public async Task A_lane_that_is_behind_delays_only_its_own_readers_and_the_applied_index()
    {
        _position.SetBacklog("slow", new(3));
        var (slow, fast) = (_position.WaitForAsync("slow", new(5), default), _position.WaitForAsync("fast", new(5), default));

        _position.Dispatch(new(5));

        await fast;
        slow.IsCompleted.Should().BeFalse();
        (_position.Applied.Value, _position.AcknowledgedOf("slow").Value, _position.AppliedOf("fast").Value).Should().Be((2L, 2L, 5L));
        _position.SetBacklog("slow", null);
        await slow;
        _position.Applied.Value.Should().Be(5);
    }

    [Fact]
    public async Task Cancelled_waiters_are_removed()
    {
        using var cancel = new CancellationTokenSource();
        var waits = Enumerable.Range(0, 1000).Select(i => _position.WaitForAsync(null, new(1_000_000 + (i % 7)), cancel.Token)).ToArray();
        var patient = _position.WaitForAsync(null, new(1), CancellationToken.None);
        _position.WaiterCount.Should().Be(1001);
        await cancel.CancelAsync();
        foreach (var wait in waits)
        {
            await wait.Invoking(w => w).Should().ThrowAsync<OperationCanceledException>();
        }

        _position.WaiterCount.Should().Be(1);
        _position.Dispatch(new(2_000_000));
        await patient;
    }

    [Fact]
    public async Task No_waiter_is_missed_when_the_index_advances_concurrently()
    {
        var waiting = Task.Run(async () =>
        {
            for (var i = 1; i <= 20_000; i++)
            {
                await _position.WaitForAsync(null, new(i), CancellationToken.None);
            }
        });
        for (var i = 1; i <= 20_000; i++)
        {
            _position.Dispatch(new(i));
        }

        await waiting.WaitAsync(TimeSpan.FromSeconds(60));
    }
}
