using DistDb.Node.Cluster.Consensus;

namespace DistDb.Tests.Unit.Cluster;

public sealed class FollowerPulseTests
{
    [Fact]
    public void Silence_counts_from_the_last_response_in_the_current_term()
    {
        var pulse = new FollowerPulse();
        pulse.Begin();
        pulse.Tick(5);
        pulse.TicksSilent(new(1)).Should().Be(5, "it has never responded");
        pulse.Receive(new(1));
        pulse.Tick(3);
        pulse.TicksSilent(new(1)).Should().Be(3);

        pulse.Begin();
        pulse.TicksSilent(new(1)).Should().Be(0, "only what this leader has observed counts");
    }
}
