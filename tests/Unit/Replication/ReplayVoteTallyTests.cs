using DistDb.Node.Raft;
using DistDb.Node.Replication.Integrity;
using DistDb.Node.Transport;

namespace DistDb.Tests.Unit.Replication;

public sealed class ReplayVoteTallyTests
{
    private const ulong Recorded = LocalReplayResults.AsRecorded;

    /// <summary>
    /// Votes of nodes 0, 1, ...: <c>r</c> for the recorded effect, another letter for a different one, <c>-</c> for no vote, and
    /// <c>a</c> for an abstention.
    /// </summary>
    [Theory]
    [InlineData("r--", 3, null)]
    [InlineData("rr-", 3, 'r')]
    [InlineData("rrx", 3, 'r')]
    [InlineData("rx-", 3, null)]
    [InlineData("rxx", 3, 'x')]
    [InlineData("-xx", 3, 'x')]
    [InlineData("rxy", 3, null)]
    [InlineData("---", 3, null)]
    [InlineData("rx", 2, null)]
    [InlineData("xx", 2, 'x')]
    [InlineData("rrxx-", 5, null)]
    [InlineData("rrxxr", 5, 'r')]
    [InlineData("rrxxx", 5, 'x')]
    [InlineData("r-xxx", 5, 'x')]
    [InlineData("rxxyy", 5, null)]
    [InlineData("--xxx", 5, 'x')]
    [InlineData("rxxrr", 3, 'x')]
    [InlineData("rx-rr", 3, null)]
    [InlineData("rxxxxx", 6, 'x')]
    [InlineData("rrrxxx", 6, null)]
    public void The_majority_of_voters_determines_the_correct_result(string votes, int voters, char? majority)
    {
        Judge(votes, voters).Majority.Should().Be(majority is { } c ? Vote(c) : null);
    }

    [Theory]
    [InlineData("rxr", "010", null)]
    [InlineData("r-r", "010", null)]
    [InlineData("xxx", "000", 'x')]
    [InlineData("rrx", "011", 'r')]
    [InlineData("rrrxx", "00234", null)]
    [InlineData("rrrrx", "00234", 'r')]
    public void A_copy_and_its_origin_count_as_one_replica(string votes, string origins, char? majority) =>
        Judge(votes, votes.Length, origins).Majority.Should().Be(majority is { } c ? Vote(c) : null);

    [Theory]
    [InlineData("rx", 2, false)]
    [InlineData("rxy", 3, true)]
    [InlineData("rx-", 3, false)]
    [InlineData("rx-y", 3, false)]
    [InlineData("rxx", 3, false)]
    [InlineData("rrxx", 4, true)]
    [InlineData("rxy-", 4, true)]
    [InlineData("rxx-", 4, false)]
    [InlineData("rxyz-", 5, true)]
    [InlineData("rxxy-", 5, false)]
    [InlineData("rxya", 4, true)]
    public void It_is_a_tie_only_if_the_missing_votes_cannot_make_a_majority(string votes, int voters, bool isTie) =>
        Judge(votes, voters).IsTie.Should().Be(isTie);

    [Theory]
    [InlineData("rxxr", "0120", false)]
    [InlineData("rxxr", "0110", false)]
    [InlineData("rxxr", "0113", true)]
    [InlineData("rxxyy", "01234", true)]
    [InlineData("rrxxy", "00234", false)]
    public void A_file_and_its_copy_win_no_tie_against_more_independent_replicas_or_the_only_other_one(
        string votes,
        string origins,
        bool isTie
    ) => Judge(votes, votes.Length, origins).IsTie.Should().Be(isTie);

    [Theory]
    [InlineData(2)]
    [InlineData(3)]
    [InlineData(4)]
    [InlineData(5)]
    [InlineData(6)]
    public void One_changed_file_on_the_leader_wins_no_tie_whoever_abstains_or_is_silent(int voterCount)
    {
        IEnumerable<string> all = ["r"];
        for (var count = 1; count < voterCount; count++)
        {
            all = all.SelectMany(votes => "xa-".Select(next => votes + next));
        }

        all.Where(votes => votes.Contains('x') && Judge(votes, voterCount).IsTie).Should().BeEmpty();
    }

    [Fact]
    public void The_description_lists_the_votes_and_the_missing_nodes()
    {
        var judge = Judge("rx-x-r", 5);
        judge.Quorum.Should().Be(3);
        judge.VoterCount.Should().Be(5);
        judge
            .Describe()
            .Should()
            .Be(
                "node 0 has the recorded result, nodes 1 and 3 observed a different result (0000000000000078), "
                    + "nodes 2 and 4 have not reported"
            );
        judge.Opponents(Recorded).Should().Equal(new NodeId(1), new NodeId(3));
        judge.Opponents(Vote('x')).Should().Equal([new NodeId(0), new NodeId(5)], "members that do not vote may hold it as well");
    }

    private static ReplayVoteTally Judge(string votes, int voters, string origins = "012345") =>
        new(
            new(Enumerable.Range(0, votes.Length).Select(n => new Member(new(n), n < voters, LogId: 1, Address: ""))),
            votes
                .Select((c, n) => (c, n))
                .Where(o => o.c != '-')
                .ToDictionary(
                    o => new NodeId(o.n),
                    o => o.c == 'a' ? new(0, 0) { Kind = VoteKind.NoFile } : new EffectVote(Vote(o.c), origins[o.n])
                )
        );

    private static ulong Vote(char c) => c == 'r' ? Recorded : c;
}
