using DistDb.Node.Api.Status;
using Microsoft.Extensions.Time.Testing;

namespace DistDb.Tests.Unit.Api;

public sealed class ClusterSamplesTests
{
    private readonly ClusterSamples _samples = new();

    [Fact]
    public void Writes_are_counted_once_and_reads_on_all_nodes()
    {
        Add(1, Node(0, 10, 100, 0), Node(1, 10, 100, 0), Node(2, 10, 0, 0));
        Add(2, Node(0, 11, 150, 7), Node(1, 11, 150, 3), Node(2, 11, 140, 0) with { ReachedIndex = 9990 });

        var last = _samples.After(1000).Should().ContainSingle().Subject;

        (last.WritesPerS, last.ReadsPerS).Should().Be((50, 10));
        last.Lags.Should().Equal(new NodeLag(0, 0), new NodeLag(1, 0), new NodeLag(2, 10));
    }

    [Fact]
    public void Restarted_node_has_no_rate()
    {
        Add(1, Node(0, 10, 100, 0));
        Add(2, Node(0, 0.5, 0, 0));

        _samples.After(0).Select(s => s.WritesPerS).Should().Equal(new double?[2]);
    }

    [Fact]
    public void An_hour_is_kept_in_ascending_order()
    {
        for (var second = 1; second <= 4000; second++)
        {
            Add(second, Node(0, second, 0, 0));
        }

        _samples.After(0).Should().HaveCount(3600).And.Subject.First().TimeMs.Should().Be(401_000);
        Add(3000, Node(0, 4001, 0, 0));
        _samples.After(2_998_000).Select(s => s.TimeMs).Should().Equal(2_999_000, 3_000_000);
    }

    [Fact]
    public void Lag_is_the_time_since_the_next_entry_was_committed()
    {
        var time = new FakeTimeProvider();
        var commits = new CommitTimes(time);
        for (var index = 10; index <= 100_000; index += 10)
        {
            commits.Add(index);
            time.Advance(TimeSpan.FromSeconds(1));
        }

        commits.SecondsBehind(100_000).Should().Be(0);
        commits.SecondsBehind(99_975).Should().Be(3);
        commits.SecondsBehind(0).Should().Be(10_000);
        commits.SecondsBehind(50_000).Should().BeInRange(4990, 5000);
    }

    private static NodeStatus Node(int id, double uptimeS, long writes, long reads) =>
        ClusterDiagnosisTests.Node(id) with
        {
            UptimeS = uptimeS,
            Counters = new(0, writes, 0, 0, reads),
        };

    private void Add(int second, params NodeStatus[] nodes) =>
        _samples.Add(ClusterDiagnosisTests.Cluster(nodes), DateTimeOffset.FromUnixTimeSeconds(second));
}
