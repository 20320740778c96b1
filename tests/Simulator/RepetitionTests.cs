using DistDb.Tests.Support;

namespace DistDb.Tests.Simulator;

/// <summary>
/// Runs alone, because a run repeats only if it has SQLite to itself. The page caches of all connections in a process share one limit, so
/// other tests can make SQLite write a page earlier.
/// </summary>
[CollectionDefinition(DisableParallelization = true)]
[Collection(typeof(RepetitionTests))]
public sealed class RepetitionTests
{
    [Fact]
    [Trait("Suite", "extended")]
    public async Task A_seed_repeats_its_run_exactly()
    {
        var first = await SimulationTests.RunAsync(new(TestSize.Seed) { IsDetailed = true });
        var second = await SimulationTests.RunAsync(new(TestSize.Seed) { IsDetailed = true });

        second.Timeline.Lines.Should().Equal(first.Timeline.Lines);
        second.Timeline.Hash.Should().Be(first.Timeline.Hash);
    }
}
