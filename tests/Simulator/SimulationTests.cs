using DistDb.Tests.Support;

namespace DistDb.Tests.Simulator;

public sealed class SimulationTests
{
    /// <summary><c>tests/run.sh simulate</c> runs more.</summary>
    [Fact]
    public async Task Random_seeds_pass()
    {
        HashSet<string> seen = [];
        foreach (var seed in Enumerable.Range(TestSize.Seed, TestSize.Of(small: 8, large: 100)))
        {
            seen.UnionWith((await RunAsync(new(seed))).Counts.Keys);
        }

        string[] successes = ["progress with a bare majority", "restore: Done", "revocation", "offline write", "changes followed"];
        seen.Should().Contain(successes, "the checks would also pass if all requests failed");
        seen.Should().ContainMatch("transaction: *, Done");
    }

    /// <summary>A change of the node can make them do something else. The bugs that they have found also have tests of their own.</summary>
    [Theory]
    [InlineData(380)] // a power failure during a snapshot
    [InlineData(1416)] // copies of a damaged file made their receiver give up
    [InlineData(1597)] // the leader wrote once more after an operator had chosen another node
    [InlineData(20566)] // an orderly stop on a full disk closed a database with an open entry
    public async Task Seeds_that_have_failed_pass(int seed) => await RunAsync(new(seed));

    [Fact]
    public async Task A_seed_repeats_its_run_exactly()
    {
        var first = await RunAsync(new(TestSize.Seed) { IsDetailed = true });
        var second = await RunAsync(new(TestSize.Seed) { IsDetailed = true });

        second.Timeline.Lines.Should().Equal(first.Timeline.Lines);
        second.Timeline.Hash.Should().Be(first.Timeline.Hash);
    }

    [Fact]
    public async Task Code_that_goes_around_the_runtime_fails_the_run()
    {
        var run = () => EventLoop.RunAsync(seed: 1, async () => await Task.Run(() => Thread.Sleep(50)));

        await run.Should().ThrowAsync<InvalidOperationException>();
    }

    private static async Task<SimulationResult> RunAsync(SimulationOptions options)
    {
        var result = await Simulation.RunAsync(options);
        if (result.Failure is not null)
        {
            Assert.Fail(result.DescribeFailure());
        }

        return result;
    }
}
