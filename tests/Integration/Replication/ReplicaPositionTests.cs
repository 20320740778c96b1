using DistDb.Node.Replication;

namespace DistDb.Tests.Integration.Replication;

public sealed class ReplicaPositionTests
{
    private readonly ReplicaPosition _position = new();

    [Fact]
    public async Task Waiters_complete_when_their_index_is_applied()
    {
        var third = _position.WaitForAsync(new(3), CancellationToken.None);
        var first = _position.WaitForAsync(new(1), CancellationToken.None);
        var alsoThird = _position.WaitForAsync(new(3), CancellationToken.None);
        _position.Advance(new(1));
        await first;
        _position.Advance(new(2));
        third.IsCompleted.Should().BeFalse();
        _position.Advance(new(4));
        await third;
        await alsoThird;
        _position.Applied.Value.Should().Be(4);
        _position.WaiterCount.Should().Be(0);
    }

    [Fact]
    public void Waiting_for_an_applied_index_completes_immediately()
    {
        _position.Advance(new(5));
        _position.WaitForAsync(new(5), new(canceled: true)).IsCompletedSuccessfully.Should().BeTrue();
    }

    [Fact]
    public async Task Reads_wait_for_an_entry_whose_writes_were_answered()
    {
        _position.Advance(new(5));
        _position.Acknowledged.Value.Should().Be(5);
        _position.Acknowledge(new(6));
        var read = _position.WaitForAsync(_position.Acknowledged, CancellationToken.None);
        read.IsCompleted.Should().BeFalse();
        _position.Advance(new(6));
        await read;
    }

    [Fact]
    public async Task Cancelled_waiters_are_removed()
    {
        using var cancel = new CancellationTokenSource();
        var waits = Enumerable.Range(0, 1000).Select(i => _position.WaitForAsync(new(1_000_000 + (i % 7)), cancel.Token)).ToArray();
        var patient = _position.WaitForAsync(new(1), CancellationToken.None);
        _position.WaiterCount.Should().Be(1001);
        await cancel.CancelAsync();
        foreach (var wait in waits)
        {
            await wait.Invoking(w => w).Should().ThrowAsync<OperationCanceledException>();
        }

        _position.WaiterCount.Should().Be(1);
        _position.Advance(new(2_000_000));
        await patient;
    }

    [Fact]
    public async Task No_waiter_is_missed_when_the_index_advances_concurrently()
    {
        var waiting = Task.Run(async () =>
        {
            for (var i = 1; i <= 20_000; i++)
            {
                await _position.WaitForAsync(new(i), CancellationToken.None);
            }
        });
        for (var i = 1; i <= 20_000; i++)
        {
            _position.Advance(new(i));
        }

        await waiting.WaitAsync(TimeSpan.FromSeconds(60));
    }
}
