using DistDb.Tests.Support;

namespace DistDb.Tests.Simulator;

public sealed class SimulationTests
{
    /// <summary><c>tests/run.sh simulate</c> runs more.</summary>
    [Fact]
    [Trait("Suite", "extended")]
    public async Task Random_seeds_pass()
    {
        HashSet<string> seen = [];
        foreach (var seed in Enumerable.Range(TestSize.Seed, TestSize.Of(small: 6, large: 100)))
        {
            seen.UnionWith((await RunAsync(new(seed))).Counts.Keys);
        }

        string[] successes =
        [
            "progress with a bare majority",
            "restore: Done",
            "copy: Done",
            "move",
            "revocation",
            "offline write",
            "late copy of a numbered write: Conflict",
            "changes followed",
            "shop: feed compared",
            "transaction with a key: Done",
            "conflict: Busy",
            "ticket, repeated",
            "sale: discarded",
            "libSQL request, repeated after its error",
        ];

        // Each change of the node or the faults gives a seed another run, and the first few may all lack a rare success.
        foreach (var seed in Enumerable.Range(TestSize.Seed + 100, 18).TakeWhile(_ => !seen.IsSupersetOf(successes)))
        {
            seen.UnionWith((await RunAsync(new(seed))).Counts.Keys);
        }

        seen.Should().Contain(successes, "the checks would also pass if all requests failed");
        seen.Should().ContainMatch("transaction: *, Done");
    }

    [Fact]
    public async Task Code_that_goes_around_the_runtime_fails_the_run()
    {
        var run = () => EventLoop.RunAsync(seed: 1, async () => await Task.Run(() => Thread.Sleep(50)));

        await run.Should().ThrowAsync<InvalidOperationException>();
    }

    internal static async Task<SimulationResult> RunAsync(SimulationOptions options)
    {
        var result = await Simulation.RunAsync(options);
        if (result.Failure is not null)
        {
            Assert.Fail(result.DescribeFailure());
        }

        return result;
    }
}
