using DistDb.Node.Lanes;
using Microsoft.Extensions.Time.Testing;

namespace DistDb.Tests.Unit.Lanes;

public sealed class BatchPacerTests
{
    private static readonly TimeSpan _duration = TimeSpan.FromMilliseconds(1);

    private readonly FakeTimeProvider _time = new();
    private readonly BatchPacer _pacer;

    public BatchPacerTests() => _pacer = new(_time);

    [Theory]
    [InlineData(1, 1000, 0)]
    [InlineData(2, 1000, 300)]
    [InlineData(16, 1000, 2400)]
    [InlineData(16, 300, 900)]
    [InlineData(1000, 5_000_000, 6000)]
    public void The_delay_is_limited_by_the_clients_and_the_last_batch(int clientCount, int batchMicroseconds, int expectedMicroseconds)
    {
        _pacer.Committed(clientCount, 0, TimeSpan.FromMicroseconds(batchMicroseconds));

        _pacer.DelayOf(waitingCount: 0).Should().Be(TimeSpan.FromMicroseconds(expectedMicroseconds));
    }

    [Fact]
    public void The_delay_ends_when_all_clients_are_back()
    {
        _pacer.Committed(12, 4, _duration);

        _pacer.DelayOf(15).Should().BePositive();
        _pacer.DelayOf(16).Should().Be(TimeSpan.Zero);
    }

    [Fact]
    public void The_delay_begins_with_the_commit_not_with_the_next_write()
    {
        _pacer.Committed(12, 4, _duration);

        _time.Advance(TimeSpan.FromMilliseconds(3));

        _pacer.DelayOf(1).Should().Be(TimeSpan.Zero);
    }

    [Theory]
    [InlineData(16, 0, 1.0)]
    [InlineData(15, 1, 1.0)]
    [InlineData(12, 4, 0.05)]
    public void The_pacer_pauses_if_writes_arrive_independently_of_the_answers(int writeCount, int waitingCount, double delayedShare)
    {
        const int BatchCount = 10 * (BatchPacer.MissesMax + BatchPacer.PausedBatches);
        var delayedCount = 0;
        for (var i = 0; i < BatchCount; i++)
        {
            _pacer.Committed(writeCount, waitingCount, _duration);
            delayedCount += _pacer.DelayOf(waitingCount) > TimeSpan.Zero ? 1 : 0;
        }

        ((double)delayedCount / BatchCount).Should().BeApproximately(delayedShare, 0.01);
    }
}
