using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Raft;
using DistDb.Node.Repair.Integrity;

namespace DistDb.Tests.Unit.Repair;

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
    [InlineData("aaa", "...", "none")]
    [InlineData("aab", "..m", "replace 2, clear 0")]
    [InlineData("aab", "...", "replace 2, clear 0")]
    [InlineData("aaa", "..m", "replace , clear 1")] // a marked file with the right content
    [InlineData("abb", ".mm", "alarm")] // equal followers do not beat the leader
    [InlineData("aaa", ".mm", "alarm")]
    [InlineData("ab-", ".m.", "alarm")]
    [InlineData("abc", "...", "alarm")]
    [InlineData("ab", "..", "alarm")]
    [InlineData("aaA", "...", "replace 2, clear 0")]
    [InlineData("aA-", "...", "none")] // damage alone raises no alarm
    [InlineData("aB", "..", "alarm")] // but different rows do
    [InlineData("a--", "...", "none")]
    [InlineData("aaa", "rrr", "replace , clear 3, rejected")]
    [InlineData("a", "r", "replace , clear 1, rejected")]
    [InlineData("aa-", "rr.", "alarm")] // the commit may have succeeded on the absent leader
    [InlineData("abb", ".rr", "alarm")]
    [InlineData("aaa", "rrm", "alarm")]
    public void The_verdict_needs_a_majority_of_unmarked_files(string contents, string marks, string expected)
    {
        var verdict = Judge(contents, Membership.OfVoters(Ids(contents)), marks).Judge("a", new(9));

        var text = verdict switch
        {
            RepairOperation repair => $"replace {string.Concat(repair.Replaced)}, clear {repair.ClearedMarks.Count}"
                + (repair.ConfirmsRejection ? ", rejected" : ""),
            AlarmOperation => "alarm",
            _ => "none",
        };
        text.Should().Be(expected);
    }

    [Theory]
    [InlineData(6, true)]
    [InlineData(7, false)]
    public void A_copy_counts_only_if_it_precedes_the_difference(long arrival, bool counts)
    {
        var reports = Ids("aba").ToDictionary(id => id, id => Report("aba"[id.Value]) with { CopyArrival = id.Value == 2 ? arrival : 0 });

        var tally = new ComparisonTally(Membership.OfVoters(Ids("aba")), reports, alarm: new(Index: 8, Since: 7, ""));

        (tally.Judge("a", new(9)) is RepairOperation).Should().Be(counts);
    }

    [Fact]
    public void Equal_files_end_an_alarm_and_internal_files_get_none()
    {
        var voters = Membership.OfVoters(Ids("aaa"));

        Judge("aaa", voters, alarm: new(8, 7, "")).Judge("a", new(9)).Should().BeOfType<RepairOperation>();
        Judge("abc", voters, alarm: new(8, 7, "")).Judge("a", new(9)).Should().BeNull();
        Judge("abc", voters).Judge(DatabaseName.Cluster, new(9)).Should().BeNull();
    }

    [Theory]
    [InlineData("aba", "1")]
    [InlineData("aBa", "02")] // a damaged file cannot be chosen
    [InlineData("a-a", "02")]
    [InlineData("ABA", "1")] // unless no file is better
    [InlineData("AB-", "")]
    public void An_operator_may_choose_a_file_that_was_compared(string contents, string healthy) =>
        string.Concat(Judge(contents, Membership.OfVoters(Ids(contents)), kept: new(1)).Healthy).Should().Be(healthy);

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

    [Fact]
    public void An_operator_cannot_choose_a_file_with_damage_of_its_own_even_if_all_are_damaged()
    {
        var reports = Ids("ABA").ToDictionary(id => id, id => Report("ABA"[id.Value]));
        reports[new(1)] = reports[new(1)] with { Damage = "A page of an index has a wrong checksum." };

        new ComparisonTally(Membership.OfVoters(Ids("ABA")), reports, kept: new(1)).IsKept.Should().BeFalse();
    }

    [Theory]
    [InlineData("aa-a", true)]
    [InlineData("aA--", true)]
    [InlineData("a---", false)]
    [InlineData("a--a", false)]
    [InlineData("a--b", false)]
    [InlineData("a--A", false)]
    public void Only_voters_can_end_the_doubt_about_a_file(string contents, bool isCleared)
    {
        // The last node is a read replica.
        var members = Membership.OfVoters(Ids(contents).Take(3));
        var tally = Judge(contents, members);
        var result = new VerificationResult(new(9), default, default, Repairs: true, tally.Outcome, tally.Verdicts, [])
        {
            NeedsVerdict = tally.Judge("main", new(9)) is not null,
        };

        result.Clears(new(0), members).Should().Be(isCleared);
    }

    private static IEnumerable<NodeId> Ids(string contents) => Enumerable.Range(0, contents.Length).Select(i => new NodeId(i));

    /// <summary>Each node's mark is <c>m</c> for a write, <c>r</c> for a rejected commit, or a dot for none.</summary>
    private static ComparisonTally Judge(
        string contents,
        Membership members,
        string marks = ".....",
        NodeId? kept = null,
        Alarm? alarm = null
    ) =>
        new(
            members,
            Ids(contents).ToDictionary(id => id, id => Report(contents[id.Value]) with { Mark = MarkOf(marks[id.Value]) }),
            kept,
            alarm
        );

    private static FileMark? MarkOf(char kind) =>
        kind == '.' ? null : new(Id: 1, Index: 7, IsOfRejection: kind == 'r', "A write has differed.");

    private static DatabaseReport Report(char content) =>
        content == '-'
            ? DatabaseReport.Unchecked("it has too many open files")
            : new(char.ToLowerInvariant(content), char.IsUpper(content) ? "row 1 missing from index i" : null);
}
