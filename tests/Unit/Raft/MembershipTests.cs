using DistDb.Node.Raft;
using static DistDb.Tests.Unit.Raft.TestNode;

namespace DistDb.Tests.Unit.Raft;

/// <summary>Membership changes (thesis §4): which nodes vote, receive entries and count towards majorities.</summary>
public sealed class MembershipTests
{
    private static readonly NodeId _e = new(5);

    // Thesis §4.1: "The new configuration takes effect on each server as soon as it is added to that server's log".
    [Fact]
    public void Configurations_take_effect_when_appended_to_the_log()
    {
        var leader = SettledLeader(3, Learner(C, 103));
        leader.ProposeMembership(Voters(3).With(Voter(C, 103))).Should().BeTrue();
        leader.Raft.Membership.Should().Be(Voters(4));
        (leader.Raft.MembershipIndex, leader.Raft.CommitIndex).Should().Be((new LogIndex(3), new LogIndex(2)));

        var follower = new TestNode(term: 1);
        follower.Raft.Step(Append(A, 1, 0, 0, [Configuration(1, 1, Voters(4))]));
        follower.Raft.Membership.Should().Be(Voters(4), "a configuration applies before it is on disk");
        follower.Raft.MembershipIndex.Should().Be(new LogIndex(1));
    }

    // Thesis §4.1: a server whose configuration entry was truncated "falls back to the previous configuration in its log".
    [Fact]
    public void Truncation_restores_the_previous_configuration()
    {
        var node = new TestNode(term: 1);
        node.Receive(Append(A, 1, 0, 0, [Configuration(1, 1, Voters(3)), Configuration(2, 1, Voters(4)), Entry(3, 1)]));
        node.Raft.Membership.Should().Be(Voters(4));

        node.Receive(Append(B, 2, 1, 1, Entries(2, 2)));
        node.Raft.Membership.Should().Be(Voters(3));
        node.Receive(Append(C, 3, 0, 0, Entries(1, 3)));

        node.Raft.Membership.Should().Be(Membership.OfVoters([Me, A, B]));
        node.Raft.MembershipIndex.Should().Be(LogIndex.Zero);
    }

    // Thesis §4.1 with §5.1: the log keeps the configuration of its compacted entries.
    [Fact]
    public void Restarts_and_compaction_preserve_the_configuration()
    {
        Entry[] entries = [Configuration(1, 1, Voters(3)), Entry(2, 1), Configuration(3, 1, Voters(4)), Entry(4, 1)];
        var node = new TestNode(term: 1, entries: entries, commit: 3);
        node.Raft.Membership.Should().Be(Voters(4));
        node.Raft.MembershipIndex.Should().Be(new LogIndex(3));

        node.Disk.CutTo(new(2));
        node.Receive(Append(A, 1, 4, 1, [Configuration(5, 1, Voters(5))]));
        node.Disk.CutTo(new(3));
        node.Receive(Append(B, 2, 4, 1, Entries(5, 2)));

        node.Raft.Membership.Should().Be(Voters(4), "the entry was cut off, not truncated");
        node.Raft.MembershipIndex.Should().Be(LogIndex.Zero);
    }

    // Thesis §5.1: a snapshot contains the configuration at its last entry.
    [Fact]
    public void Installing_a_snapshot_applies_its_configuration()
    {
        var node = new TestNode(term: 3);
        node.Receive(new InstallSnapshot(A, Me, new(3), new(10), new(3), 0));

        node.Disk.InstallBase(new(10), new(2), Voters(4));
        node.Raft.SnapshotInstalled(new(10));

        node.Raft.Membership.Should().Be(Voters(4));
        node.TimeOut().Select(m => m.To).Should().Equal(A, B, C);
    }

    // Thesis §4.1: "only one server can be added or removed from the cluster at a time".
    [Fact]
    public void Only_one_voter_can_be_added_or_removed_at_a_time()
    {
        var node = SettledLeader(3, Learner(C, 103), Learner(D, 104));

        node.ProposeMembership(Voters(5)).Should().BeFalse();
        node.ProposeMembership(new([Voter(Me, 100)])).Should().BeFalse();
        node.ProposeMembership(new([Voter(Me, 100), Voter(A, 101), Voter(C, 103)])).Should().BeFalse("one comes and one goes");
        node.Raft.LastIndex.Should().Be(new LogIndex(2));

        node.ProposeMembership(new([Voter(Me, 100), Voter(A, 101), Learner(B, 102), Learner(C, 103), Learner(D, 104)]))
            .Should()
            .BeTrue("learners are free");
    }

    // Thesis §4.1: "...when a configuration entry is committed, [it is] safe to start another".
    [Fact]
    public void Membership_changes_are_rejected_until_the_previous_one_is_committed()
    {
        var node = SettledLeader(3, Learner(C, 103), Learner(D, 104));
        node.ProposeMembership(Voters(4).With(Learner(D, 104))).Should().BeTrue();
        node.Drain();
        node.Receive(Accepted(A, 1, 3));
        node.ProposeMembership(Voters(4)).Should().BeFalse("two of four have it");

        node.Receive(Accepted(B, 1, 3));
        node.Receive(Accepted(D, 1, 3));

        node.ProposeMembership(Voters(5)).Should().BeTrue();
    }

    // The bug found in this algorithm in 2015 (raft-dev, "bug in single-server membership changes"): a leader that has not committed an
    // entry in its own term may not know of a concurrent change by another leader.
    [Fact]
    public void A_leader_cannot_change_members_before_committing_an_entry_in_its_term()
    {
        var node = new TestNode(term: 1, entries: [Configuration(1, 1, Voters(3).With(Learner(C, 103)))], commit: 1);
        node.BecomeLeader();
        node.ProposeMembership(Voters(4)).Should().BeFalse();

        node.Receive(Accepted(C, 2, 2));
        node.ProposeMembership(Voters(4)).Should().BeFalse();
        node.Receive(Accepted(A, 2, 2));

        node.ProposeMembership(Voters(4)).Should().BeTrue();
    }

    // §5.3, like any proposal; and thesis §3.10: "The prior leader stops accepting new client requests".
    [Fact]
    public void Membership_changes_require_the_current_term_and_index_and_no_pending_transfer()
    {
        var node = SettledLeader(3, Learner(C, 103));

        node.Raft.TryProposeMembership(new(1), new(4), Voters(4)).Should().BeFalse();
        node.Raft.TryProposeMembership(new(2), new(3), Voters(4)).Should().BeFalse();
        node.Raft.TransferLeadership(A);
        node.ProposeMembership(Voters(4)).Should().BeFalse();
        new TestNode().ProposeMembership(Voters(3)).Should().BeFalse("a follower has no say");
    }

    // Thesis §4.2.2: a leader must transfer leadership before it is removed. It cannot remove or demote itself.
    [Fact]
    public void A_leader_cannot_remove_or_demote_itself()
    {
        var node = SettledLeader(3);

        node.ProposeMembership(Voters(3).Without(Me)).Should().BeFalse();
        node.ProposeMembership(Voters(3).With(Learner(Me, 100))).Should().BeFalse();
        node.ProposeMembership(Voters(3).With(Voter(Me, 1))).Should().BeFalse();
    }

    // Thesis §4.1: a node with a new log is a different voter, so it must be demoted first.
    [Fact]
    public void A_voter_with_a_new_log_must_be_demoted_first()
    {
        var node = SettledLeader(3);
        node.ProposeMembership(Voters(3).With(Voter(A, 999))).Should().BeFalse();
        node.ProposeMembership(Voters(3).With(Voter(A, 0))).Should().BeFalse();

        node.Settle(Voters(3).With(Learner(A, 999)));
        node.Settle(node.Raft.Membership.WithAnnouncement(true));

        node.ProposeMembership(Voters(3).With(Voter(A, 999))).Should().BeTrue();
    }

    // Thesis §4.2.1: a node must be a learner first and confirm that it may vote. Otherwise, it could refuse its vote when it is needed.
    [Fact]
    public void Only_learners_that_may_vote_can_be_promoted()
    {
        var node = SettledLeader(3, Learner(C, 103));
        node.ProposeMembership(Voters(3).With(Voter(D, 104))).Should().BeFalse("D was no learner");
        node.Receive(Accepted(C, 1, 2, mayVote: false));
        node.ProposeMembership(Voters(4)).Should().BeFalse();

        node.Receive(Accepted(C, 1, 2));

        node.ProposeMembership(Voters(4)).Should().BeTrue();
    }

    // A learner that is behind may vote according to an old configuration, but can lose that right with the next entry that it receives.
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Only_learners_that_have_the_current_configuration_can_be_promoted(bool isCompacted)
    {
        var node = SettledLeader(3);
        node.ProposeMembership(Voters(3).With(Learner(C, 103))).Should().BeTrue();
        node.Drain();
        node.Receive(Accepted(A, 1, 3));
        if (isCompacted)
        {
            node.Disk.CutTo(new(3));
        }

        node.Receive(Accepted(C, 1, 2, mayVote: true));
        node.ProposeMembership(Voters(4)).Should().BeFalse();
        node.Raft.FollowerProgress.Single(f => f.Id == C).MayVote.Should().BeFalse("the policy must not wait for this promotion");

        node.Receive(Accepted(C, 1, 3));

        node.ProposeMembership(Voters(4)).Should().BeTrue();
    }

    // Thesis §4.1: the initial configuration does not contain the identities of the voters' logs. A log is recorded only if it may vote,
    // because a new log may have replaced a lost one.
    [Fact]
    public void The_log_of_a_voter_is_recorded_once_and_only_if_it_may_vote()
    {
        var node = new TestNode();
        node.BecomeSettledLeader();
        node.Receive(Accepted(B, 1, 1, mayVote: false));
        node.ProposeMembership(Voters(3)).Should().BeFalse("B's log is new, and may have been lost");

        node.ProposeMembership(new([Voter(Me, 100), Voter(A, 101), Voter(B, 0)])).Should().BeTrue();
        node.ProposeMembership(new([Voter(Me, 0), Voter(A, 101), Voter(B, 0)])).Should().BeFalse();
        node.Receive(Accepted(A, 1, 2));
        node.Receive(Accepted(B, 1, 2));

        node.ProposeMembership(Voters(3)).Should().BeTrue();
    }

    // The same: a confirmation from one log does not apply to another.
    [Fact]
    public void Only_the_log_that_confirmed_that_it_may_vote_is_recorded()
    {
        var node = new TestNode();
        node.BecomeSettledLeader();

        node.ProposeMembership(new([Voter(Me, 100), Voter(A, 999), Voter(B, 0)])).Should().BeFalse();
        node.ProposeMembership(new([Voter(Me, 100), Learner(A, 999), Voter(B, 0)])).Should().BeTrue();
        node.Raft.FollowerProgress.Single(f => f.Id == A).MatchIndex.Should().Be(LogIndex.Zero);
    }

    // Thesis §4.2.1: "the new server joins the cluster as a non-voting member: the leader replicates log entries to it". Here, a learner
    // receives entries only after they are committed. With uncommitted entries it could refuse its vote to a candidate that lacks them,
    // although it cannot be elected itself (docs/design/membership.md).
    [Fact]
    public void Learners_receive_only_committed_entries()
    {
        var node = SettledLeader(3, Learner(C, 103));
        node.Propose();
        node.Drain().OfType<AppendEntries>().Where(m => m.Entries.Count > 0).Select(m => m.To).Should().Equal(A, B);
        node.Tick(DefaultOptions.HeartbeatTicks)
            .OfType<AppendEntries>()
            .Should()
            .Contain(m => m.To == C)
            .And.OnlyContain(m => m.Entries.Count == 0);
        node.Receive(Accepted(C, 1, 2)).Should().BeEmpty();

        var sent = node.Receive(Accepted(A, 1, 3)).OfType<AppendEntries>().Single(m => m.To == C);

        (sent.Entries.Single().Index, sent.LeaderCommit).Should().Be((new LogIndex(3), new LogIndex(3)));
    }

    // The same: the first uncommitted entry that a new voter receives is the one that makes it a voter.
    [Fact]
    public void Promotion_requires_all_previous_entries_to_be_committed()
    {
        var node = SettledLeader(3, Learner(C, 103));
        node.Propose();
        node.Drain();
        node.ProposeMembership(Voters(4)).Should().BeFalse();

        node.Receive(Accepted(A, 1, 3));
        node.ProposeMembership(Voters(4)).Should().BeTrue();

        node.Drain()
            .OfType<AppendEntries>()
            .Where(m => m.To == C)
            .SelectMany(m => m.Entries)
            .Should()
            .ContainSingle()
            .Which.Kind.Should()
            .Be(EntryKind.Configuration);
    }

    // Thesis §4.2.1: a non-voting member "is not yet counted towards majorities".
    [Fact]
    public void Learners_do_not_count_towards_majorities()
    {
        var node = SettledLeader(3);
        node.Settle(Voters(3).With(Learner(C, 103)).With(Learner(D, 104)));

        node.Propose();
        node.Drain();
        node.Receive(Accepted(C, 1, 4));
        node.Receive(Accepted(D, 1, 4));
        node.Raft.CommitIndex.Should().Be(new LogIndex(3), "learners do not commit");

        node.Raft.RequestRead(1);
        var round = node.Drain().OfType<AppendEntries>().Max(m => m.ReadRound);
        node.Receive(Accepted(C, 1, 4, round));
        node.Receive(Accepted(D, 1, 4, round));
        node.Reads.Should().BeEmpty("learners do not confirm reads");

        for (var i = 0; i < 2; i++)
        {
            node.Tick(DefaultOptions.ElectionTimeoutTicksMin - 1).Where(m => m.To == C).Should().NotBeEmpty("they get heartbeats");
            node.Receive(Accepted(C, 1, 4));
            node.Receive(Accepted(D, 1, 4));
            node.Tick();
        }

        node.Raft.Role.Should().Be(Role.Follower, "learners do not make a majority");
    }

    // Thesis §4.2.1: learners receive the commit index like voters, and send their reads to the leader.
    [Fact]
    public void Learners_receive_the_commit_index_and_can_request_reads()
    {
        var node = SettledLeader(3);
        node.Settle(Voters(3).With(Learner(C, 103)));
        node.Propose();
        node.Drain();

        node.Receive(Accepted(A, 1, 4))
            .OfType<AppendEntries>()
            .Where(m => m.LeaderCommit == new LogIndex(4))
            .Select(m => m.To)
            .Should()
            .Contain(C);
        var round = node.Receive(new ReadIndexRequest(C, Me, new(1), 5)).OfType<AppendEntries>().Max(m => m.ReadRound);
        node.Receive(Accepted(A, 1, 4, round)).OfType<ReadIndexResponse>().Should().Equal(new ReadIndexResponse(Me, C, new(1), 5, new(4)));
    }

    // Thesis §4.2.1: a non-voting member never starts an election, not even on request.
    [Fact]
    public void Learners_do_not_start_elections()
    {
        var node = new TestNode(term: 1, entries: [Configuration(1, 1, Voters(3).With(Learner(Me, MyLog)))], commit: 1);
        node.Receive(Append(A, 1, 1, 1, []));

        node.Tick(1000).Should().BeEmpty();
        node.Receive(Append(A, 1, 1, 1, []));
        node.Receive(new TimeoutNow(A, Me, new(1))).Should().BeEmpty();

        node.Raft.Role.Should().Be(Role.Follower);
        node.Raft.Term.Should().Be(new Term(1));
    }

    // Thesis §4.2.1: nor can it vote or become the leader, and its responses do not count in an election.
    [Fact]
    public void Learners_do_not_take_part_in_elections()
    {
        var members = Voters(3).With(Learner(C, 103));
        var node = new TestNode(term: 1, entries: [Configuration(1, 1, members)], commit: 1);

        node.TimeOut().Select(m => m.To).Should().Equal(A, B);
        node.Receive(PreVoteAnswer(C, 2)).Should().BeEmpty();
        node.Receive(PreVoteAnswer(A, 2)).Select(m => m.To).Should().Equal(A, B);
        node.Receive(Vote(C, 2)).Should().BeEmpty();
        node.Raft.Role.Should().Be(Role.Candidate);
        node.Receive(Vote(A, 2));
        node.AllAccept();

        node.Raft.TransferLeadership(C).Should().BeFalse();
        node.Raft.TransferLeadership(A).Should().BeTrue();
    }

    // Thesis §4.2.1: a single voter is a majority, and still replicates everything to its learners.
    [Fact]
    public void A_single_voter_replicates_to_its_learners()
    {
        var node = new TestNode(voterCount: 1);
        node.TimeOut();
        node.Settle(Voters(1).With(Learner(A, 101)));

        node.Propose();

        node.Drain().OfType<AppendEntries>().Select(m => (m.To, m.Entries.Count, m.LeaderCommit.Value)).Should().Equal((A, 1, 3));
        node.Raft.CommitIndex.Should().Be(new LogIndex(3));
        node.Raft.RequestRead(4);
        node.Drain();
        node.Reads.Should().ContainSingle();
    }

    // Thesis §4.1: nodes accept votes and entries from outside their own configuration, which may be outdated: "a server ... grants its
    // vote to a candidate that is not part of [its] configuration", and "accepts AppendEntries requests from a leader" likewise.
    [Fact]
    public void Requests_from_nodes_outside_the_configuration_are_accepted()
    {
        var node = new TestNode(term: 1);
        node.Ask<RequestVoteResponse>(VoteRequest(_e, 2)).Granted.Should().BeTrue();
        node.Ask<AppendEntriesAccepted>(Append(_e, 2, 0, 0, Entries(1, 2))).MatchIndex.Should().Be(new LogIndex(1));
        node.Raft.Leader.Should().Be(_e);

        var joining = new TestNode(initial: Membership.Empty, isVotingSuspended: true);
        joining.Ask<AppendEntriesAccepted>(Append(A, 7, 0, 0, Entries(1, 7))).MatchIndex.Should().Be(new LogIndex(1));
    }

    // Thesis §4.2.3: non-members must not depose the leader.
    [Fact]
    public void Leaders_ignore_responses_from_non_members()
    {
        var node = SettledLeader(3);

        node.Receive(new AppendEntriesRejected(_e, Me, new(9), LogOf(_e), new(1), new(0), new(0), 0, MayVote: true)).Should().BeEmpty();
        node.Receive(Accepted(_e, 1, 2)).Should().BeEmpty();
        node.Receive(Vote(_e, 9, granted: false)).Should().BeEmpty();

        node.Raft.Role.Should().Be(Role.Leader);
    }

    // Thesis §4.1: replication to a new member starts when the configuration is committed, with a probe.
    [Fact]
    public void Replication_to_a_new_member_starts_when_the_configuration_is_committed()
    {
        var node = SettledLeader(3);
        node.ProposeMembership(Voters(3).With(Learner(C, 103)));
        node.Drain();

        var probe = node.Receive(Accepted(A, 1, 3)).OfType<AppendEntries>().Single(m => m.To == C);

        (probe.PrevLogIndex.Value, probe.Entries.Count).Should().Be((2, 1));
        node.Receive(new AppendEntriesRejected(C, Me, new(1), LogOf(C), new(2), new(0), new(0), 0, MayVote: false))
            .OfType<AppendEntries>()
            .Single()
            .Entries.Should()
            .HaveCount(3);
        node.Raft.FollowerProgress.Should()
            .Contain(new FollowerState(C, IsVoter: false, LogOf(C), LogIndex.Zero, IsActive: true, MayVote: false));
    }

    // Thesis §4.1: majorities are based on the latest configuration in the log, also for earlier entries.
    [Fact]
    public void Earlier_entries_are_committed_by_the_majority_of_the_latest_configuration()
    {
        var node = SettledLeader(2);
        node.Settle(Voters(2).WithAnnouncement(true));
        node.Propose();
        node.ProposeMembership(Voters(2).Without(A)).Should().BeTrue();
        node.Raft.CommitIndex.Should().Be(new LogIndex(3));

        node.Drain();

        node.Raft.CommitIndex.Should().Be(new LogIndex(5), "one of one has it");
    }

    [Fact]
    public void Two_voters_change_only_after_both_have_the_announcement()
    {
        var node = SettledLeader(2);
        node.Raft.KnowsAllCommits.Should().BeTrue();
        node.ProposeMembership(Voters(2).Without(A)).Should().BeFalse();

        node.ProposeMembership(Voters(2).WithAnnouncement(true)).Should().BeTrue();
        node.Drain();
        node.ProposeMembership(Voters(2).Without(A)).Should().BeFalse();
        node.AllAccept();

        node.Raft.KnowsAllCommits.Should().BeFalse();
        node.ProposeMembership(Voters(2).Without(A)).Should().BeTrue();
    }

    // Thesis §4.1 with §6.4: pending reads need the current majority.
    [Fact]
    public void Pending_reads_are_confirmed_by_the_majority_of_the_latest_configuration()
    {
        var node = SettledLeader(2);
        node.Settle(Voters(2).WithAnnouncement(true));
        node.Raft.RequestRead(7);
        node.Drain();
        node.Reads.Should().BeEmpty();

        node.ProposeMembership(Voters(2).Without(A)).Should().BeTrue();
        node.Drain();

        node.Reads.Should().Equal(new ReadState(7, new(3)));
    }

    // According to thesis §4.2.2, a removed node may still have to become leader. To avoid this, it receives the entry only when the
    // others no longer need it.
    [Fact]
    public void A_removed_voter_receives_the_configuration_only_after_it_is_committed()
    {
        var node = SettledLeader(4);
        node.ProposeMembership(Voters(4).Without(C)).Should().BeTrue();
        node.Drain().OfType<AppendEntries>().Select(m => m.To).Should().Equal(A, B);
        node.Receive(Accepted(C, 1, 2)).Should().BeEmpty();

        var told = node.Receive(Accepted(A, 1, 3)).OfType<AppendEntries>().Single(m => m.To == C);

        told.Entries.Should().ContainSingle().Which.Kind.Should().Be(EntryKind.Configuration);
        told.LeaderCommit.Should().Be(new LogIndex(3));
    }

    // Thesis §4.2.2: the same for a voter that becomes a learner, and under the next leader.
    [Fact]
    public void A_demoted_voter_receives_the_configuration_only_after_it_is_committed()
    {
        var node = new TestNode(
            term: 1,
            entries: [Configuration(1, 1, Voters(4)), Configuration(2, 1, Voters(4).With(Learner(C, 103)))],
            commit: 1
        );

        node.BecomeLeader().OfType<AppendEntries>().Where(m => m.To == C).Should().BeEmpty();
        node.Receive(Accepted(C, 2, 1)).OfType<AppendEntries>().Should().OnlyContain(m => m.Entries.Count == 0);

        node.Receive(Accepted(A, 2, 3)).OfType<AppendEntries>().Single(m => m.To == C).Entries.Should().HaveCount(2);
    }

    // Thesis §4.2.2: the leader continues to replicate to a removed node until the node knows about its removal.
    [Fact]
    public void A_removed_node_receives_the_entry_that_removes_it()
    {
        var node = SettledLeader(3);
        node.ProposeMembership(Voters(3).Without(B)).Should().BeTrue();
        node.Drain();
        node.Raft.FollowerProgress.Select(f => f.Id).Should().Equal(A);
        node.Receive(Accepted(A, 1, 3)).OfType<AppendEntries>().Should().Contain(m => m.To == B && m.Entries.Count == 1);

        node.Tick(DefaultOptions.HeartbeatTicks).Select(m => m.To).Should().Equal(A, B);
        node.Receive(Accepted(B, 1, 3)).Should().BeEmpty();

        node.Tick(DefaultOptions.HeartbeatTicks).Select(m => m.To).Should().Equal(A);
    }

    // Thesis §4.2.2: but not forever, because the node may be gone.
    [Fact]
    public void Replication_to_an_unresponsive_removed_node_stops()
    {
        var node = SettledLeader(3);
        node.ProposeMembership(Voters(3).Without(B));
        node.Drain();
        node.Receive(Accepted(A, 1, 3));

        for (var i = 0; i <= DefaultOptions.ElectionTimeoutTicksMax / DefaultOptions.HeartbeatTicks; i++)
        {
            node.Tick(DefaultOptions.HeartbeatTicks);
            node.Receive(Accepted(A, 1, 3));
        }

        node.Tick(DefaultOptions.HeartbeatTicks).Select(m => m.To).Should().Equal(A);
    }

    // Thesis §4.2.3: a node that knows about its removal starts no elections.
    [Fact]
    public void Removed_nodes_do_not_start_elections()
    {
        var node = new TestNode(term: 1);
        node.Receive(Append(A, 1, 0, 0, [Configuration(1, 1, Voters(3)), Configuration(2, 1, Voters(3).Without(Me))], commit: 2));

        node.Tick(1000).Should().BeEmpty();

        node.Raft.MayVote.Should().BeFalse();
    }

    // Thesis §4.1: a removed node that returns is probed like any new member.
    [Fact]
    public void A_removed_node_can_be_added_again()
    {
        var node = SettledLeader(3);
        node.ProposeMembership(Voters(3).Without(B));
        node.Drain();
        node.Receive(Accepted(A, 1, 3));

        node.ProposeMembership(Voters(3).Without(B).With(Learner(B, 777))).Should().BeTrue();

        node.Raft.FollowerProgress.Single(f => f.Id == B).MatchIndex.Should().Be(LogIndex.Zero);
        node.Raft.Membership.Removed.Should().BeEmpty();
    }

    /// <summary>
    /// Creates the leader of term 1 in a cluster in which the logs of all voters are recorded; the configuration is entry 2.
    /// </summary>
    private static TestNode SettledLeader(int voters, params Member[] learners)
    {
        var node = new TestNode(voters);
        node.BecomeSettledLeader();
        node.Settle(learners.Aggregate(Voters(voters), (members, learner) => members.With(learner)));
        return node;
    }
}
