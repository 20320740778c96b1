using DistDb.Tests.Harness.Soak;
using Microsoft.Extensions.Time.Testing;

namespace DistDb.Tests.Integration.Harness;

/// <summary>Which pauses of writes make a soak run fail.</summary>
[Trait("Suite", "large")]
public sealed class PauseDetectorTests
{
    private readonly FakeTimeProvider _time = new();
    private readonly PauseDetector _pauses;

    public PauseDetectorTests()
    {
        _pauses = new(TimeSpan.FromSeconds(3), _time);
        _pauses.SetClientsRunning(true);
    }

    private IEnumerable<(double Start, double Duration)> TooLong =>
        _pauses.TooLong.Select(p => ((p.Start - _time.Start).TotalSeconds, p.Duration.TotalSeconds));

    [Fact]
    public void Each_pause_above_the_limit_is_reported_with_its_time()
    {
        foreach (var seconds in (int[])[3, 5, 1, 4])
        {
            Pass(seconds);
            _pauses.WriteDone();
        }

        TooLong.Should().Equal((3, 5), (9, 4));
        _pauses.Longest.Should().BeSameAs(_pauses.TooLong[0]);
    }

    [Fact]
    public void Only_the_time_with_a_healthy_majority_counts()
    {
        Pass(2);
        _pauses.SetMajorityHealthy(false);
        Pass(60);
        _pauses.SetMajorityHealthy(true);
        Pass(2);
        _pauses.SetMajorityHealthy(true);
        Pass(2);
        _pauses.WriteDone();
        TooLong.Should().Equal((62, 4));
    }

    [Fact]
    public void A_pause_is_reported_even_if_no_write_ends_it()
    {
        Pass(4);
        _pauses.SetMajorityHealthy(false);
        _pauses.SetMajorityHealthy(true);
        Pass(5);
        _pauses.SetClientsRunning(false);
        TooLong.Should().Equal((0, 4), (4, 5));
    }

    [Fact]
    public void The_time_without_clients_does_not_count()
    {
        _pauses.SetClientsRunning(false);
        _pauses.WriteDone();
        Pass(60);
        _pauses.SetClientsRunning(true);
        _pauses.WriteDone();
        TooLong.Should().BeEmpty();
    }

    [Fact]
    public void A_pause_names_the_faults_that_were_active_during_it()
    {
        _pauses.SetFaults(["before", "cut"]);
        _pauses.SetFaults(["cut"]);
        _pauses.WriteDone();
        _pauses.SetFaults(["kill"]);
        Pass(4);
        _pauses.SetFaults([]);
        _pauses.WriteDone();
        _pauses.TooLong.Single().ToString().Should().Be("4.00 s from 2000-01-01T00:00:00.0000000Z (cut, kill)");
    }

    private void Pass(int seconds) => _time.Advance(TimeSpan.FromSeconds(seconds));
}
