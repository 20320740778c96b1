using DistDb.Node.Raft;

namespace DistDb.Tests.Unit.Raft;

public sealed class QuorumTests
{
    // Raft §5.2, §5.3: a decision requires more than half, so any two majorities share a voter.
    [Fact]
    public void Majorities_contain_more_than_half_of_the_voters()
    {
        for (var voters = 1; voters <= 100; voters++)
        {
            (2 * Quorum.Size(voters)).Should().BeGreaterThan(voters);
            (2 * (Quorum.Size(voters) - 1)).Should().BeLessThanOrEqualTo(voters);
        }
    }

    // Raft Figure 2: "if there exists an N such that ... a majority of matchIndex[i] >= N", compared with a naive implementation.
    [Fact]
    public void The_index_reached_by_a_majority_matches_a_naive_count()
    {
        var random = new Random(1);
        for (var i = 0; i < 20_000; i++)
        {
            var values = Enumerable.Range(0, random.Next(1, 20)).Select(_ => random.NextInt64(10)).ToArray();
            var before = values.ToArray();

            var reached = Quorum.Reached(values);

            reached.Should().Be(values.Where(v => 2 * values.Count(w => w >= v) > values.Length).Max());
            values.Should().Equal(before);
        }
    }
}
