using DistDb.Node.Replication.Writes;
using DistDb.Tests.Support;

namespace DistDb.Tests.Replication;

public sealed class BatchPacerTests
{
    private readonly ManualTime _time = new();
    private readonly BatchPacer _pacer;

    public BatchPacerTests() => _pacer = new(_time);

    [Theory]
    [InlineData(1, 1000, 0)]
    [InlineData(2, 1000, 200)]
    [InlineData(16, 1000, 1600)]
    [InlineData(16, 300, 600)]
    [InlineData(1000, 5_000_000, 3000)]
    public void The_delay_is_limited_by_the_clients_and_the_last_batch(int clientCount, int batchMicroseconds, int expectedMicroseconds)
    {
        _pacer.Committed(clientCount, TimeSpan.FromMicroseconds(batchMicroseconds));

        _pacer.DelayOf(waitingCount: 0).Should().Be(TimeSpan.FromMicroseconds(expectedMicroseconds));
    }

    [Fact]
    public void The_delay_ends_when_all_clients_are_back()
    {
        _pacer.Committed(16, TimeSpan.FromMilliseconds(1));

        _pacer.DelayOf(15).Should().BePositive();
        _pacer.DelayOf(16).Should().Be(TimeSpan.Zero);
    }

    [Fact]
    public void The_delay_begins_with_the_commit_not_with_the_next_write()
    {
        _pacer.Committed(16, TimeSpan.FromMilliseconds(1));

        _time.Advance(TimeSpan.FromMilliseconds(2));

        _pacer.DelayOf(1).Should().Be(TimeSpan.Zero);
    }
}
