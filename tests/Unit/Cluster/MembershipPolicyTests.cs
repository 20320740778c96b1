using DistDb.Node.Cluster.Members;
using DistDb.Node.Commands;
using DistDb.Node.Raft;
using DistDb.Node.Transport;

namespace DistDb.Tests.Unit.Cluster;

/// <summary>Node 0 is the leader. The identity of each node's log is 100 plus its ID.</summary>
public sealed class MembershipPolicyTests
{
    private static readonly Membership _initial = Membership.OfVoters([new(0), new(1), new(2)]);
    private static readonly Membership _three = new([Voter(0), Voter(1), Voter(2)]);

    [Fact]
    public void The_first_configuration_records_the_logs_of_connected_nodes()
    {
        var begun = Next(_initial, Facts(met: [Identity(2)]))!;
        begun.Find(new(0)).Should().Be(Voter(0));
        begun.Find(new(1)).Should().Be(new Member(new(1), true, 0, ""), "it has not connected yet");
        begun.Find(new(2)).Should().Be(Voter(2));
    }

    [Fact]
    public void Logs_of_voters_that_must_not_vote_are_not_recorded()
    {
        var facts = Facts(met: [Identity(1), Identity(2)], heldBack: 2);
        Next(_initial, facts with { IsNewLeader = true }).Should().BeNull("it may be released any moment");
        Next(_initial, facts)!.Find(new(2))!.LogId.Should().Be(0);
        Next(_three.With(Voter(2) with { LogId = 0 }), facts)!
            .Find(new(2))
            .Should()
            .Be(Voter(2) with { IsVoter = false }, "it may have voted with an unknown log");
    }

    [Fact]
    public void An_up_to_date_configuration_is_not_changed() => Next(_three, Facts(met: [Identity(1), Identity(2)])).Should().BeNull();

    [Fact]
    public void A_voter_remains_a_voter_when_its_log_is_first_recorded()
    {
        var current = _three.With(Voter(2) with { LogId = 0 });
        Next(current, Facts(met: [Identity(1), Identity(2)])).Should().Be(_three);
    }

    [Fact]
    public void A_voter_with_a_new_log_is_a_learner_until_it_has_caught_up()
    {
        var demoted = Next(_three, Facts(met: [Identity(1), Identity(2, logId: 7)], commit: 5000))!;
        demoted.Find(new(2)).Should().Be(Voter(2) with { LogId = 7, IsVoter = false });

        Next(demoted, Facts(met: [Identity(1), Identity(2, logId: 7)], commit: 5000, matched: (2, 4000)))
            .Should()
            .BeNull("it lacks a thousand entries");
        var caughtUp = Facts(met: [Identity(1), Identity(2, logId: 7)], commit: 5000, matched: (2, 4950));
        var announced = Next(demoted, caughtUp)!;
        announced.Should().Be(demoted.WithAnnouncement(true));
        Next(announced, caughtUp).Should().Be(_three.With(Voter(2) with { LogId = 7 }));
    }

    [Fact]
    public void Membership_changes_that_cannot_be_committed_are_not_started()
    {
        var facts = Facts(met: [Identity(1), Identity(2, logId: 7)], silent: 1, heldBack: 2);
        Next(_three, facts).Should().BeNull("without node 2, which has forgotten, and with node 1 away, node 0 would be one of two");
        Next(_three, facts with { Followers = Facts(heldBack: 2).Followers }).Should().NotBeNull();
    }

    [Fact]
    public void Learners_are_promoted_only_after_reporting_that_they_may_vote()
    {
        var current = _three.With(Voter(2) with { IsVoter = false });
        Next(current, Facts(met: [Identity(2)], matched: (2, 0), heldBack: 2)).Should().BeNull();
        Next(current, Facts(met: [Identity(2)], matched: (2, 0))).Should().NotBeNull();
    }

    [Fact]
    public void Nodes_that_lack_databases_do_not_replace_those_that_have_them()
    {
        var facts = Facts(met: [Identity(1), Identity(2)]) with
        {
            LacksDatabases = node => node.Value == 2,
            FindOnlyCopy = node => node.Value == 1 ? "a" : null,
        };
        Next(_three.With(Voter(2) with { IsVoter = false }), facts).Should().BeNull();
        Evaluate(_three, new RemoveChange(new(1)), facts).Failure!.Detail.Should().Contain("which the other voters lack");
        Evaluate(_three, new RemoveChange(new(2)), facts).Failure.Should().BeNull();
    }

    [Fact]
    public void A_majority_with_all_databases_remains_unless_an_operator_removes_a_lost_node()
    {
        var four = _three.With(Voter(3));
        var facts = Facts(met: [Identity(1), Identity(2), Identity(3)]) with { CountMissing = node => node.Value is 1 or 2 ? 7 : 0 };
        var lost = Facts(met: [Identity(1), Identity(2)], silent: 3, dead: 3) with { CountMissing = facts.CountMissing };

        Evaluate(four, new RemoveChange(new(3)), facts).Failure!.Detail.Should().Contain("no majority of the voters would have");
        Evaluate(four, new RemoveChange(new(2)), facts).Failure.Should().BeNull();
        FindDead(four, lost).Should().BeNull();
        Evaluate(four, new RemoveChange(new(3)), lost).Failure.Should().BeNull();
    }

    [Fact]
    public void Read_replicas_never_vote()
    {
        PeerIdentity[] met = [Identity(1), Identity(2) with { IsReadReplica = true }];
        Next(_three.With(Voter(2) with { IsVoter = false }), Facts(met: met, matched: (2, 0))).Should().BeNull();
        Next(_three.With(Voter(2) with { LogId = 0 }), Facts(met: met))!.Find(new(2)).Should().Be(Voter(2) with { IsVoter = false });
    }

    [Fact]
    public void Responses_of_a_lost_log_do_not_promote_its_successor()
    {
        var facts = Facts(met: [Identity(2, logId: 7)], matched: (2, 0), saidBy: 102);
        Next(_three.With(Voter(2) with { LogId = 7, IsVoter = false }), facts).Should().BeNull();
        Next(_three.With(Voter(2) with { LogId = 0 }), facts)!.Find(new(2)).Should().Be(Voter(2) with { LogId = 7, IsVoter = false });
        Next(_initial, facts)!.Find(new(2))!.LogId.Should().Be(0);
    }

    [Fact]
    public void Unreachable_learners_are_not_promoted()
    {
        var current = _three.With(Voter(3) with { IsVoter = false });
        Next(current, Facts(met: [Identity(1)], commit: 10, matched: (3, 10))).Should().BeNull();
    }

    [Fact]
    public void New_nodes_join_as_learners()
    {
        var (membership, failure) = Evaluate(_three, new JoinChange(new(3), 9, "http://d"), Facts());
        failure.Should().BeNull();
        membership!.Find(new(3)).Should().Be(new Member(new(3), false, 9, "http://d"));
        membership.Members.Should().HaveCount(4);
    }

    [Fact]
    public void Joining_has_no_effect_for_existing_members() =>
        Evaluate(_three, new JoinChange(new(2), 102, "http://c"), Facts()).Membership.Should().Be(_three);

    [Fact]
    public void A_node_cannot_join_with_the_id_of_a_connected_member()
    {
        var join = new JoinChange(new(2), 7, "http://elsewhere");
        Evaluate(_three, join, Facts(met: [Identity(1), Identity(2)])).Failure!.Detail.Should().Contain("runs at http://2");
        Evaluate(_three, join, Facts(met: [Identity(1), Identity(2, logId: 7)]))
            .Membership!.Find(new(2))
            .Should()
            .Be(new Member(new(2), false, 7, "http://elsewhere"));
        Evaluate(_three, join, Facts(met: [Identity(1)]))
            .Membership!.Find(new(2))
            .Should()
            .Be(new Member(new(2), false, 7, "http://elsewhere"));
    }

    [Fact]
    public void Removed_nodes_can_rejoin_only_with_a_new_log()
    {
        var current = _three.Without(new(2));
        Evaluate(current, new JoinChange(new(2), 102, "http://c"), Facts()).Failure!.Code.Should().Be(FailureCode.Conflict);
        Evaluate(current, new JoinChange(new(2), 103, "http://c"), Facts()).Membership!.Find(new(2))!.IsVoter.Should().BeFalse();
    }

    [Fact]
    public void Removed_members_are_recorded_in_the_configuration()
    {
        var (membership, failure) = Evaluate(_three, new RemoveChange(new(2)), Facts(met: [Identity(1)]));
        failure.Should().BeNull();
        membership!.Voters.Should().Equal(new NodeId(0), new NodeId(1));
        membership.Removed.Should().Contain(new KeyValuePair<NodeId, ulong>(new(2), 102));
    }

    [Fact]
    public void The_master_cannot_be_removed() =>
        Evaluate(_three, new RemoveChange(new(1)), Facts(met: [Identity(1), Identity(2)], master: 1))
            .Failure!.Detail.Should()
            .Contain("is the master");

    [Fact]
    public void Members_needed_for_a_quorum_cannot_be_removed() =>
        Evaluate(_three, new RemoveChange(new(2)), Facts(met: [Identity(2)], silent: 1))
            .Failure!.Detail.Should()
            .Contain("lose its quorum");

    [Fact]
    public void Dead_voters_are_removed_while_three_others_remain()
    {
        var four = _three.With(Voter(3));
        FindDead(four, Facts(silent: 3, dead: 3)).Should().Be(3);
        FindDead(four, Facts(silent: 3)).Should().BeNull("it may return");
        FindDead(_three, Facts(silent: 2, dead: 2)).Should().BeNull("two voters tolerate no failure");
        FindDead(four, Facts(silent: 3, dead: 3, master: 3)).Should().BeNull("it is the master");
        FindDead(four, Facts(silent: 3, dead: [2, 3], master: 2)).Should().Be(3);
    }

    [Fact]
    public void Dead_learners_are_always_removed() =>
        FindDead(_three.With(Voter(3) with { IsVoter = false }), Facts(silent: 3, dead: 3)).Should().Be(3);

    [Fact]
    public void Dead_members_are_not_removed_without_a_majority() =>
        FindDead(_three.With(Voter(3)), Facts(silent: 1, heldBack: 2, dead: 3)).Should().BeNull();

    [Fact]
    public void Address_changes_are_recorded()
    {
        Evaluate(_three, new AddressChange(new(1), "http://elsewhere"), Facts())
            .Membership!.Find(new(1))!
            .Address.Should()
            .Be("http://elsewhere");
        Evaluate(_three, new AddressChange(new(1), "http://1"), Facts()).Membership.Should().BeSameAs(_three, "it is there already");
        Evaluate(_three, new AddressChange(new(8), "http://elsewhere"), Facts()).Failure!.Code.Should().Be(FailureCode.NoSuchNode);
        var taken = Evaluate(_three, new AddressChange(new(1), "http://2"), Facts()).Failure!;
        (taken.Code, taken.Detail)
            .Should()
            .Match<(FailureCode, string)>(f => f.Item1 == FailureCode.Conflict && f.Item2.Contains("http://2 is the address of node 2"));
    }

    [Fact]
    public void A_voter_that_responds_may_move_only_if_the_others_are_a_majority()
    {
        CodeOf(_three, node: 1, Facts(silent: 2)).Should().Be(FailureCode.Conflict);
        CodeOf(_three, node: 0, Facts(silent: 2)).Should().Be(FailureCode.Conflict, "the leader is no exception");
        CodeOf(_three.Without(new(2)), node: 1, Facts()).Should().Be(FailureCode.Conflict);
        CodeOf(_three, node: 2, Facts(silent: 2)).Should().BeNull();
        CodeOf(_three.Without(new(2)), node: 1, Facts(silent: 1)).Should().BeNull("only its new address brings the quorum back");
        CodeOf(_three.With(Voter(3) with { IsVoter = false }), node: 3, Facts(silent: 2)).Should().BeNull();
        CodeOf(_three.Without(new(1)).Without(new(2)), node: 0, Facts()).Should().BeNull("no other voter has to reach it");

        static FailureCode? CodeOf(Membership members, int node, MembershipFacts facts) =>
            Evaluate(members, new AddressChange(new(node), "http://elsewhere"), facts).Failure?.Code;
    }

    [Fact]
    public void Changes_between_http_and_https_are_recorded_automatically()
    {
        var next = Next(_three, Facts(met: [Identity(1), Identity(2) with { Address = "https://2:80" }]))!;
        next.Find(new(2)).Should().Be(Voter(2) with { Address = "https://2:80" });
        Next(next, Facts(met: [Identity(1), Identity(2)]))!.Find(new(2)).Should().Be(Voter(2));
        Next(next, Facts(met: [Identity(1), Identity(2) with { Address = "http://2:81" }]))
            .Should()
            .BeNull("moves are for operators to record");
        Next(_three, Facts(met: [Identity(1), Identity(2) with { Address = "https://elsewhere:80" }]))
            .Should()
            .BeNull("moves are for operators to record");
        Next(_three, Facts() with { Address = "https://0:80" })!.Find(new(0))!.Address.Should().Be("https://0:80", "the leader itself");
    }

    private static Membership? Next(Membership current, MembershipFacts facts) => MembershipPolicy.NextStep(current, facts);

    private static int? FindDead(Membership current, MembershipFacts facts) => MembershipPolicy.FindDead(current, facts)?.Id.Value;

    private static (Membership? Membership, Failure? Failure) Evaluate(
        Membership current,
        MembershipChange change,
        MembershipFacts facts
    ) => MembershipPolicy.Evaluate(current, change, facts);

    private static Member Voter(int id) => new(new(id), true, (ulong)(100 + id), $"http://{id}");

    private static PeerIdentity Identity(int id, ulong? logId = null) =>
        new()
        {
            Node = id,
            LogId = logId ?? (ulong)(100 + id),
            HasHistory = true,
            Address = $"http://{id}",
            IsJoining = false,
            ClusterSize = 3,
            ClusterId = Guid.Empty,
            Sqlite = "",
            SqliteLibraries = ["3.53.4"],
            Version = "",
        };

    private static MembershipFacts Facts(
        PeerIdentity[]? met = null,
        long commit = 0,
        int master = 0,
        (int Node, long Index) matched = default,
        int? heldBack = null,
        int? silent = null,
        ulong? saidBy = null,
        params int[] dead
    ) =>
        new(
            new(0),
            100,
            "http://0",
            new(master),
            new(commit),
            IsNewLeader: false,
            (met ?? []).ToDictionary(i => new NodeId(i.Node)),
            Enumerable
                .Range(1, 3)
                .ToDictionary(
                    i => new NodeId(i),
                    i => new FollowerState(
                        new(i),
                        true,
                        saidBy ?? met?.FirstOrDefault(m => m.Node == i)?.LogId ?? (ulong)(100 + i),
                        new(i == matched.Node ? matched.Index : 0),
                        IsActive: i != silent,
                        MayVote: i != heldBack
                    )
                ),
            dead.Select(i => new NodeId(i)).ToHashSet()
        );
}
