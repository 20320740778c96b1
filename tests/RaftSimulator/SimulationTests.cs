using DistDb.Node.Raft;
using DistDb.Tests.Support;

namespace DistDb.Tests.RaftSimulator;

public sealed class SimulationTests
{
    /// <summary>Number of seeds per test. <c>tests/run.sh simulate raft</c> runs more.</summary>
    private static int SeedsPerTest => TestSize.Of(small: 60, large: 250);

    public static TheoryData<int> FirstSeeds => [.. TestSize.Of<int[]>(small: [0], large: [0, 100_000, 200_000])];

    [Theory]
    [MemberData(nameof(FirstSeeds))]
    [Trait("Suite", "extended")]
    public void Raft_invariants_hold_in_random_simulations(int from)
    {
        var sum = RunAll(from, SeedsPerTest);

        // Check that the simulations were eventful enough to be meaningful.
        sum.LeaderCount.Should().BeGreaterThan(3 * SeedsPerTest);
        sum.CommittedCount.Should().BeGreaterThan(100 * SeedsPerTest);
        sum.ReadCount.Should().BeGreaterThan(50 * SeedsPerTest);
        sum.CrashCount.Should().BeGreaterThan(3 * SeedsPerTest);
        sum.ReplacedCount.Should().BeGreaterThan(SeedsPerTest);
        sum.SnapshotCount.Should().BeGreaterThan(SeedsPerTest);
        sum.ChangeCount.Should().BeGreaterThan(3 * SeedsPerTest);
        sum.WipeCount.Should().BeGreaterThan(SeedsPerTest / 3);
        sum.StuckCount.Should().BeLessThan(SeedsPerTest / 20);
    }

    [Fact]
    [Trait("Suite", "extended")]
    public void The_membership_rules_keep_the_cluster_safe_and_available()
    {
        var sum = RunAll(Simulation.MembershipPolicyFrom, SeedsPerTest);

        sum.ChangeCount.Should().BeGreaterThan(3 * SeedsPerTest);
        sum.WipeCount.Should().BeGreaterThan(SeedsPerTest / 3);
    }

    [Fact]
    [Trait("Suite", "extended")]
    public void Followers_with_full_logs_confirm_nothing_and_catch_up_later() =>
        RunAll(Simulation.FullLogsFrom, SeedsPerTest / 2).CommittedCount.Should().BeGreaterThan(20 * SeedsPerTest);

    [Fact]
    [Trait("Suite", "extended")]
    public void Log_files_survive_the_crashes_of_simulations()
    {
        var count = TestSize.Of(small: 6, large: 30);
        var sum = RunAll(Simulation.LogFilesFrom, count);

        sum.CrashCount.Should().BeGreaterThan(10 * count / 3);
        sum.ReplacedCount.Should().BePositive();
        sum.SnapshotCount.Should().BePositive();
    }

    /// <summary>The node crashes during three writes in a row.</summary>
    [Fact]
    public void Torn_writes_do_not_complete_each_other() => Simulation.Run(1_000_495).CrashCount.Should().BeGreaterThan(2);

    [Fact]
    [Trait("Suite", "extended")]
    public void Raft_invariants_hold_with_lasting_learners_and_noticed_disconnects()
    {
        var count = TestSize.Of(small: 12, large: 100);

        RunAll(Simulation.LearnersFrom, count).CommittedCount.Should().BeGreaterThan(20 * count);
    }

    /// <summary>
    /// One node's folder is repeatedly replaced by an old copy. The other nodes must continue to work, and no node may continue with a
    /// conflicting log.
    /// </summary>
    [Theory]
    [MemberData(nameof(FirstSeeds))]
    [Trait("Suite", "extended")]
    public void A_majority_keeps_working_if_a_disk_is_restored_to_an_earlier_state(int from)
    {
        var sum = RunAll(from, SeedsPerTest, Sabotage.DiskReverts);

        sum.ConflictCount.Should().BeGreaterThan(SeedsPerTest / 50);
        sum.CommittedCount.Should().BeGreaterThan(20 * SeedsPerTest);
    }

    /// <summary>No message from a peer may violate an invariant.</summary>
    [Fact]
    [Trait("Suite", "extended")]
    public void Altered_messages_do_not_violate_invariants() =>
        Enumerable
            .Range(0, SeedsPerTest)
            .Select(seed => Try(seed, Sabotage.TermsAltered)?.InnerException)
            .Should()
            .NotContain(e => e is InvariantViolationException);

    /// <summary>Seeds that once found a bug.</summary>
    [Theory]
    [InlineData(10_083)] // the only voter led a term twice, because it sent entries before the term was on disk
    [InlineData(3032)] // a leader probed the start of its log forever
    [InlineData(1_004_618)] // the only founding member lost its disk and created a second cluster
    [InlineData(1_007_953)] // the removal of the last spare voter was still in progress when the others were healed
    [InlineData(901_261)] // a learner had newer entries than all nodes that could be elected, and one of them needed its vote
    [InlineData(434_471)] // a learner became a voter before it had the entry that added it, and then refused its vote
    public void Previously_failing_seeds_pass(int seed) => Simulation.Run(seed).LeaderCount.Should().BePositive();

    [Theory]
    [InlineData(7)]
    [InlineData(8)]
    [InlineData(9)]
    public void Simulations_with_the_same_seed_are_identical(int seed)
    {
        using var first = new StringWriter();
        using var second = new StringWriter();

        var result = Simulation.Run(seed, trace: first);

        Simulation.Run(seed, trace: second).Should().Be(result);
        second.ToString().Should().Be(first.ToString());
        Simulation.Run(seed + 1).TraceHash.Should().NotBe(result.TraceHash);
    }

    /// <summary>Runs a seed, and returns its failure or null.</summary>
    internal static SimulationFailedException? Try(int seed, Sabotage sabotage)
    {
        try
        {
            Simulation.Run(seed, sabotage);
            return null;
        }
        catch (SimulationFailedException e)
        {
            return e;
        }
    }

    /// <summary>Runs consecutive seeds, and adds up their statistics.</summary>
    private static SimulationResult RunAll(int from, int count, Sabotage sabotage = Sabotage.None) =>
        Enumerable.Range(from, count).Select(seed => Simulation.Run(seed, sabotage)).Aggregate((a, b) => a + b);
}
