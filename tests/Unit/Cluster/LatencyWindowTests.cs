using DistDb.Node.Cluster.Monitoring;
using Microsoft.Extensions.Time.Testing;

namespace DistDb.Tests.Unit.Cluster;

public sealed class LatencyWindowTests
{
    private readonly FakeTimeProvider _time = new();
    private readonly LatencyWindow _window;

    public LatencyWindowTests()
    {
        _window = new(_time);
    }

    [Fact]
    public void Quantiles_without_samples_are_null()
    {
        _window.QuantileMs(0.99).Should().BeNull();
    }

    [Fact]
    public void Quantiles_cover_the_last_complete_second()
    {
        _window.Add(TimeSpan.FromMilliseconds(10));
        _window.QuantileMs(0.99).Should().BeNull("the second is not over");
        _time.Advance(TimeSpan.FromSeconds(1));
        _window.QuantileMs(0.99).Should().BeInRange(10, 12);
        _time.Advance(TimeSpan.FromSeconds(1));
        _window.QuantileMs(0.99).Should().BeNull();
    }

    [Fact]
    public void Quantiles_are_null_after_a_pause()
    {
        _window.Add(TimeSpan.FromMilliseconds(10));
        _time.Advance(TimeSpan.FromSeconds(60));
        _window.QuantileMs(0.99).Should().BeNull();
    }

    [Fact]
    public void The_99th_percentile_excludes_the_slowest_samples()
    {
        for (var i = 0; i < 990; i++)
        {
            _window.Add(TimeSpan.FromMilliseconds(1));
        }

        for (var i = 0; i < 10; i++)
        {
            _window.Add(TimeSpan.FromSeconds(1));
        }

        _time.Advance(TimeSpan.FromSeconds(1));
        _window.QuantileMs(0.99).Should().BeInRange(1, 1.2);
        _window.QuantileMs(1).Should().BeInRange(1000, 1200);
    }

    [Fact]
    public void Extreme_durations_are_counted()
    {
        _window.Add(TimeSpan.Zero);
        _window.Add(TimeSpan.MaxValue);
        _time.Advance(TimeSpan.FromSeconds(1));
        _window.QuantileMs(0.5).Should().BeLessThan(0.01);
        _window.QuantileMs(1).Should().BeGreaterThan(3_600_000);
    }
}
