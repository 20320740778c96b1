using DistDb.Node.Raft;
using DistDb.Node.Replication.Integrity;

namespace DistDb.Tests.Unit.Replication;

public sealed class ComparisonTallyTests
{
    [Theory]
    [InlineData("aaa", VerificationOutcome.Equal, "HHH")]
    [InlineData("aa-", VerificationOutcome.Incomplete, "HHS")]
    [InlineData("aab", VerificationOutcome.Differs, "HHD")]
    [InlineData("baa", VerificationOutcome.Differs, "DHH")]
    [InlineData("abc", VerificationOutcome.NoMajority, "UUU")]
    [InlineData("ab-", VerificationOutcome.NoMajority, "UUS")]
    [InlineData("a--", VerificationOutcome.Incomplete, "USS")] // nodes that cannot check do not differ
    [InlineData("aaA", VerificationOutcome.Differs, "HHX")] // the same rows in a damaged file
    [InlineData("aAA", VerificationOutcome.NoMajority, "UXX")]
    [InlineData("AAA", VerificationOutcome.Equal, "HHH")] // the same damage on all nodes was replicated by the log
    [InlineData("AA-", VerificationOutcome.Incomplete, "HHS")]
    [InlineData("ABB", VerificationOutcome.Differs, "XHH")]
    [InlineData("---", VerificationOutcome.Incomplete, "SSS")]
    [InlineData("aabb", VerificationOutcome.NoMajority, "UUUU")]
    [InlineData("ab", VerificationOutcome.NoMajority, "UU")]
    [InlineData("a", VerificationOutcome.Equal, "H")]
    internal void Replicas_are_compared_with_the_majority_of_all_voters(string contents, VerificationOutcome outcome, string verdicts)
    {
        var judge = Judge(contents, Membership.OfVoters(Ids(contents)));
        judge.Outcome.Should().Be(outcome);
        string.Concat(
                Ids(contents)
                    .Select(id =>
                        judge.Verdicts[id.Value].Health switch
                        {
                            ComparisonVerdict.Healthy => 'H',
                            ComparisonVerdict.Differs => 'D',
                            ComparisonVerdict.Damaged => 'X',
                            ComparisonVerdict.Silent => 'S',
                            _ => 'U',
                        }
                    )
            )
            .Should()
            .Be(verdicts);
    }

    [Theory]
    [InlineData("aba", "010", null, "")]
    [InlineData("a-a", "010", null, "")]
    [InlineData("aAa", "010", null, "02")] // the third file is known to be bad
    [InlineData("aaa", "000", null, "012")]
    [InlineData("aba", "010", 1, "1")]
    [InlineData("aba", "012", 1, "1")]
    [InlineData("aBa", "012", 1, "02")] // a damaged file cannot be chosen
    public void A_copy_and_its_origin_count_as_one_replica_and_an_operator_may_decide(
        string contents,
        string origins,
        int? kept,
        string healthy
    ) =>
        string.Concat(Judge(contents, Membership.OfVoters(Ids(contents)), origins, kept is { } id ? new(id) : null).Healthy)
            .Should()
            .Be(healthy);

    [Fact]
    public void Learners_are_compared_but_do_not_count_towards_the_majority()
    {
        var members = Membership
            .OfVoters([new(0), new(1), new(2)])
            .With(new(new(3), IsVoter: false, LogId: 0, Address: ""))
            .With(new(new(4), IsVoter: false, LogId: 0, Address: ""));
        var judge = Judge("aabbb", members);
        judge.Healthy.Should().Equal([new NodeId(0), new NodeId(1)]);
        judge.Verdicts[3].Health.Should().Be(ComparisonVerdict.Differs);
    }

    private static IEnumerable<NodeId> Ids(string contents) => Enumerable.Range(0, contents.Length).Select(i => new NodeId(i));

    private static ComparisonTally Judge(string contents, Membership members, string origins = "01234", NodeId? kept = null) =>
        new(members, Ids(contents).ToDictionary(id => id, id => Report(contents[id.Value]) with { Origin = origins[id.Value] }), kept);

    private static DatabaseReport Report(char content) =>
        content == '-'
            ? DatabaseReport.Unchecked("it has too many open files")
            : new(char.ToLowerInvariant(content), char.IsUpper(content) ? "row 1 missing from index i" : null);
}
