using DistDb.Node.Cluster.Consensus;
using DistDb.Node.Raft;

namespace DistDb.Tests.Unit.Cluster;

public sealed class ClockSkewLimiterTests
{
    private const long Noon = 1_800_000_000_000;
    private const long Hour = 3_600_000;

    /// <param name="own">Offset of this node's clock in hours.</param>
    /// <param name="others">Offsets of the other voters' clocks; NaN if unknown.</param>
    /// <param name="expected">Expected offset of the next log entry.</param>
    [Theory]
    [InlineData(30, new double[0], 30)]
    [InlineData(-30, new double[0], -30)]
    [InlineData(720, new[] { 0.0, 0.0 }, 0)] // the leader's clock is wrong
    [InlineData(-720, new[] { 0.0, 0.0 }, 0)]
    [InlineData(0, new[] { 720.0, 0.0 }, 0)] // a follower's clock is wrong
    [InlineData(0, new[] { 0.0, -720.0 }, 0)]
    [InlineData(720, new[] { -720.0, 0.0 }, 0)] // two clocks are wrong in different directions
    [InlineData(0, new[] { 30.0, 30.0 }, 30)]
    [InlineData(30, new[] { 0.0, 0.0, 0.0 }, 0)]
    [InlineData(-30, new[] { 0.0, 0.0, 0.0 }, 0)]
    [InlineData(30, new[] { 0.0, 0.0, 0.0, 30.0 }, 0)]
    [InlineData(30, new[] { 0.0, 0.0, 30.0, 30.0 }, 30)]
    [InlineData(720, new[] { 0.0, double.NaN }, 0)] // one clock is not known yet
    [InlineData(0, new[] { 720.0, double.NaN }, 0)]
    [InlineData(-720, new[] { 0.0, double.NaN }, 0)]
    [InlineData(0, new[] { -720.0, double.NaN }, 0)]
    [InlineData(720, new[] { 0.0, 0.0, double.NaN, double.NaN }, 0)]
    [InlineData(-720, new[] { 0.0, 0.0, double.NaN, double.NaN }, 0)]
    [InlineData(720, new[] { 0.0 }, 0)] // with two clocks, the one that matches the log
    [InlineData(-720, new[] { 0.0 }, 0)]
    [InlineData(0, new[] { 720.0 }, 0)]
    [InlineData(0, new[] { -720.0 }, 0)]
    public void Log_time_is_the_median_of_the_clocks_of_all_voters(double own, double[] others, double expected)
    {
        var clocks = new ClockSkewLimiter();
        foreach (var (i, ahead) in others.Index().Where(o => !double.IsNaN(o.Item)))
        {
            clocks.Receive(new(i + 1), Noon + (long)(ahead * Hour), nowMs: 1000);
        }

        // The last entry was written an hour earlier with correct clocks.
        var log = others.Length == 0 ? 0 : Noon - Hour;
        clocks
            .Next(log, Noon + (long)(own * Hour) + 500, Voters(others.Length), nowMs: 1500)
            .Should()
            .Be(Noon + (long)(expected * Hour) + 500);
    }

    [Fact]
    public void Log_time_follows_the_median_when_clocks_jump()
    {
        var clocks = new ClockSkewLimiter();
        clocks.Receive(new(1), Noon, nowMs: 0);
        clocks.Receive(new(2), Noon, nowMs: 0);
        var time = clocks.Next(Noon, Noon, Voters(2), nowMs: 0);
        (int Second, double Own, double Other)[] jumps = [(1, 720, 0), (2, -720, 0), (3, 0, 720), (4, 0, -720), (5, 0, 0), (6, 720, 0)];
        foreach (var (second, own, first) in jumps)
        {
            clocks.Receive(new(1), Noon + (long)(first * Hour) + (second * 1000), second * 1000);
            clocks.Receive(new(2), Noon + (second * 1000), second * 1000);
            time = clocks.Next(time, Noon + (long)(own * Hour) + (second * 1000), Voters(2), second * 1000);
            time.Should().Be(Noon + (second * 1000));
        }
    }

    [Fact]
    public void Log_time_slows_down_instead_of_going_back()
    {
        var clocks = new ClockSkewLimiter();
        clocks.Receive(new(1), Noon, nowMs: 0);
        clocks.Receive(new(2), Noon, nowMs: 0);
        var time = Noon + Hour;
        time = clocks.Next(time, Noon, Voters(2), nowMs: 0);
        time.Should().Be(Noon + Hour);
        time = clocks.Next(time, Noon + 10_000, Voters(2), nowMs: 10_000);
        time.Should().Be(Noon + Hour + 1000);

        var later = (Hour * ClockSkewLimiter.SlowDown / (ClockSkewLimiter.SlowDown - 1)) + 1;
        clocks.Next(time, Noon + later, Voters(2), nowMs: later).Should().Be(Noon + later, "the clocks have caught up");
    }

    [Fact]
    public void Delayed_and_invalid_clock_reports_are_ignored()
    {
        var clocks = new ClockSkewLimiter();
        for (var second = 0; second < 20; second++)
        {
            // Only every third message arrives without delay.
            var delay = second % 3 == 0 ? 0 : 900;
            clocks.Receive(new(1), Noon + (second * 1000), (second * 1000) + delay);
            clocks.Receive(new(2), Noon + (second * 1000), (second * 1000) + delay);
            clocks.Receive(new(2), long.MaxValue, (second * 1000) + delay);
            clocks.Next(Noon, Noon + Hour, Voters(2), (second * 1000) + 950).Should().Be(Noon + (second * 1000) + 950);
        }
    }

    [Fact]
    public void Clocks_of_silent_voters_count_and_those_of_non_members_do_not()
    {
        var clocks = new ClockSkewLimiter();
        clocks.Receive(new(1), Noon, nowMs: 0);
        clocks.Receive(new(2), Noon + 1, nowMs: 0);
        clocks.Next(Noon, Noon + (10 * Hour), Voters(2), nowMs: Hour).Should().Be(Noon + Hour + 1);
        new ClockSkewLimiter().Next(0, Noon + Hour, [], nowMs: 0).Should().Be(Noon + Hour);
    }

    private static NodeId[] Voters(int others) => [.. Enumerable.Range(1, others).Select(i => new NodeId(i))];
}
