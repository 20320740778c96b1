using DistDb.Tests.RaftSimulator;

namespace DistDb.Tests.Integration.Harness;

/// <summary>Tests the simulator's checks. Each case searches for a seed that reveals its fault, which can take hundreds.</summary>
[Trait("Suite", "large")]
public sealed class SabotageTests
{
    /// <summary>The checks are effective: each deliberate fault is detected, and each property is violated at least once.</summary>
    [Theory]
    [InlineData(nameof(Sabotage.MessagesBeforeWrite), "Committed entries stay on a majority's disks")]
    [InlineData(nameof(Sabotage.VotesBeforeWrite), "One vote per term")]
    [InlineData(nameof(Sabotage.HardStateLostAtCrash), "One vote per term")]
    [InlineData(nameof(Sabotage.SyncedEntriesLostAtCrash), "Committed entries stay on a majority's disks")]
    [InlineData(nameof(Sabotage.UncommittedApplied), "State machine safety")]
    [InlineData(nameof(Sabotage.RestartCommitsAll), "Committed entries stay on a majority's disks")]
    [InlineData(nameof(Sabotage.ReadsUnconfirmed), "Linearizable reads")]
    [InlineData(nameof(Sabotage.SnapshotIndexWrong), "State machine safety")]
    [InlineData(nameof(Sabotage.ForeignTailKept), "Log matching")]
    [InlineData(nameof(Sabotage.LogCutBeyondDurable), "Broken invariant")]
    [InlineData(nameof(Sabotage.InstallationForgottenAtCrash), "Broken invariant")]
    [InlineData(nameof(Sabotage.MembershipUncommittedTwice), "Committed entries stay on a majority's disks")]
    [InlineData(nameof(Sabotage.VoterForgetsAndVotes), "Leader completeness")]
    [InlineData(nameof(Sabotage.VoterForgetsAndVotes), "Learners hold only committed entries")]
    [InlineData(nameof(Sabotage.AbstainersCounted), "Committed entries stay on a majority's disks")]
    [InlineData(nameof(Sabotage.LostLogsCounted), "Leader completeness")]
    public void Deliberate_faults_are_detected(string sabotage, string property)
    {
        const int SeedsMax = 2000;
        var found = Enumerable
            .Range(0, SeedsMax)
            .Select(seed => SimulationTests.Try(seed, Enum.Parse<Sabotage>(sabotage)))
            .FirstOrDefault(f => f is not null && f.InnerException!.Message.StartsWith(property, StringComparison.Ordinal));

        found.Should().NotBeNull();
        found!.Message.Should().Contain($"simulate raft --seed {found.Seed} --trace").And.Contain($"step {found.Step}");
    }
}
