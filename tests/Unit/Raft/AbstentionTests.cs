using DistDb.Node.Raft;
using static DistDb.Tests.Unit.Raft.TestNode;

namespace DistDb.Tests.Unit.Raft;

/// <summary>
/// Nodes that have lost their log, and with it their vote and term (Raft Figure 2, "persistent state"). Their votes and confirmations must
/// not count.
/// </summary>
public sealed class AbstentionTests
{
    // Raft Figure 2: votes and terms must survive crashes. With a new log, the node does not know whether it has already voted, so it must
    // not vote.
    [Fact]
    public void New_logs_must_not_vote_until_released()
    {
        var node = new TestNode(isVotingSuspended: true);
        node.Ask<PreVoteResponse>(PreVoteRequest(A, 1)).Granted.Should().BeFalse();
        node.Ask<RequestVoteResponse>(VoteRequest(A, 1)).Granted.Should().BeFalse();
        node.Tick(1000).Should().BeEmpty();
        node.Receive(new TimeoutNow(A, Me, new(1))).Should().BeEmpty();
        node.Raft.Role.Should().Be(Role.Follower);

        node.Raft.AllowVoting();

        node.Ask<PreVoteResponse>(PreVoteRequest(A, 2)).Granted.Should().BeTrue();
        node.Ask<RequestVoteResponse>(VoteRequest(A, 2)).Granted.Should().BeTrue();
        node.TimeOut().Should().NotBeEmpty();
    }

    // Raft §5.4.1: the node may have acknowledged any entry of the newest log, so that log takes the place of its own in the comparison.
    [Fact]
    public void A_copied_log_votes_as_if_it_were_the_newest_one()
    {
        var node = new TestNode();

        node.Raft.VoteAsIf(new(new(2), new(5)));

        node.Raft.Term.Should().Be(new Term(2), "a leader of an earlier term must not get its confirmations");
        node.Tick(1000).Should().BeEmpty("its own log is too old for a leader");
        node.Ask<RequestVoteResponse>(new RequestVote(A, Me, new(3), new(4), new(2), false)).Granted.Should().BeFalse();
        node.Ask<RequestVoteResponse>(new RequestVote(A, Me, new(4), new(5), new(2), false)).Granted.Should().BeTrue();
    }

    // Only a voter that is part of every majority has all committed entries.
    [Theory]
    [InlineData(2, 1, MyLog + 1, true)]
    [InlineData(3, 1, MyLog + 1, false)]
    [InlineData(2, 0, MyLog + 1, false)] // an earlier configuration may still be in effect
    [InlineData(2, 1, 555UL, false)] // the lost log was already replaced
    public void One_of_two_voters_can_give_up_the_other(int voterCount, long commit, ulong lostLog, bool leads)
    {
        var node = new TestNode(term: 1, entries: [Configuration(1, 1, Voters(voterCount))], commit: commit);

        node.Raft.GiveUp(A, lostLog);
        node.Tick(1000);

        (node.Raft.Role == Role.Leader).Should().Be(leads);
        (node.Raft.CommitIndex == new LogIndex(2)).Should().Be(leads);
    }

    // Raft §5.3: it accepts entries as usual, but its confirmations do not count towards a majority: it may have voted for a later leader.
    [Fact]
    public void A_node_that_must_not_vote_still_accepts_entries()
    {
        var node = new TestNode(isVotingSuspended: true);

        node.Ask<AppendEntriesAccepted>(Append(A, 1, 0, 0, Entries(1, 1), round: 3)).MayVote.Should().BeFalse();
        node.Ask<AppendEntriesRejected>(Append(A, 1, 9, 1, [])).MayVote.Should().BeFalse();
        node.DiskTerms.Should().Equal(1);
    }

    // Raft §5.4.1 with thesis §4.1: only the log whose identity the configuration contains may vote.
    [Theory]
    [InlineData(MyLog, true, true)]
    [InlineData(555UL, true, false)]
    [InlineData(MyLog, false, true)]
    [InlineData(555UL, false, false)]
    [InlineData(0UL, true, true)]
    [InlineData(0UL, false, false)]
    public void Only_the_log_recorded_in_the_configuration_may_vote(ulong recorded, bool isVoter, bool votes)
    {
        var members = Voters(3).With(new(Me, isVoter, recorded, ""));
        var node = new TestNode(term: 1, entries: [Configuration(1, 1, members)], commit: 1);

        node.Raft.MayVote.Should().Be(votes);
        node.Ask<PreVoteResponse>(PreVoteRequest(A, 2, 1, 1)).Granted.Should().Be(votes);
        node.Ask<RequestVoteResponse>(VoteRequest(A, 2, 1, 1)).Granted.Should().Be(votes);
        node.Ask<AppendEntriesAccepted>(Append(A, 2, 1, 1, [])).MayVote.Should().Be(votes);
    }

    // Thesis §4.1: a candidate may have a newer configuration than the voter, so a learner votes, and the candidate decides whether the
    // vote counts. The response contains the log's identity, in case the candidate's configuration still contains the lost log. The learner
    // does not need to know that its entry is committed, because it may have lost its commit index in a crash.
    [Fact]
    public void A_learner_votes_once_the_configuration_contains_its_log()
    {
        Entry[] entries = [Configuration(1, 1, Voters(3).With(Voter(Me, 555))), Configuration(2, 1, Voters(3).With(Learner(Me, MyLog)))];
        var node = new TestNode(term: 1, entries: entries, commit: 1);

        var answer = node.Ask<RequestVoteResponse>(VoteRequest(A, 2, 3, 1));

        (answer.Granted, answer.LogId).Should().Be((true, MyLog));
        new TestNode(term: 1, entries: entries[..1], commit: 1).Raft.MayVote.Should().BeFalse();
    }

    // Thesis §4.1: a founder that must not vote yet is added as a learner, and votes as soon as the configuration contains its log.
    [Fact]
    public void A_node_with_a_new_log_votes_once_the_configuration_contains_its_log()
    {
        var node = new TestNode(isVotingSuspended: true);
        node.Ask<AppendEntriesAccepted>(Append(A, 1, 0, 0, [Configuration(1, 1, Voters(3).With(Voter(Me, 0)))])).MayVote.Should().BeFalse();

        node.Ask<AppendEntriesAccepted>(Append(A, 1, 1, 1, [Configuration(2, 1, Voters(3).With(Learner(Me, MyLog)))], commit: 2))
            .MayVote.Should()
            .BeTrue();
        node.Ask<AppendEntriesAccepted>(Append(A, 1, 2, 1, [Configuration(3, 1, Voters(3))])).MayVote.Should().BeTrue();
    }

    // Raft §5.3, on the leader: only confirmations from nodes that may vote commit an entry.
    [Fact]
    public void Confirmations_from_nodes_that_must_not_vote_do_not_commit_entries()
    {
        var node = new TestNode();
        node.BecomeLeader();

        node.Receive(Accepted(A, 1, 1, mayVote: false));
        node.Raft.CommitIndex.Should().Be(LogIndex.Zero);
        node.Raft.FollowerProgress.Single(f => f.Id == A)
            .Should()
            .Be(new FollowerState(A, IsVoter: true, LogOf(A), new(1), IsActive: true, MayVote: false));
        node.Receive(Accepted(A, 1, 1, mayVote: true));

        node.Raft.CommitIndex.Should().Be(new LogIndex(1), "it may vote by now");
    }

    // Thesis §6.4: nor do they confirm the leader for reads, because the node may have voted for another one.
    [Fact]
    public void Confirmations_from_nodes_that_must_not_vote_do_not_confirm_reads()
    {
        var node = new TestNode();
        node.BecomeSettledLeader();
        node.Raft.RequestRead(1);
        var round = node.Drain().OfType<AppendEntries>().Max(m => m.ReadRound);

        node.Receive(Accepted(A, 1, 1, round, mayVote: false));
        node.Receive(new AppendEntriesRejected(A, Me, new(1), LogOf(A), new(1), new(0), new(0), round, MayVote: false));
        node.Reads.Should().BeEmpty();
        node.Receive(Accepted(B, 1, 1, round));

        node.Reads.Should().ContainSingle();
    }

    // Thesis §6.2: the responses still show that the leader is not isolated. If it stepped down, it could not make the node a voter again.
    [Fact]
    public void Responses_from_nodes_that_must_not_vote_keep_the_leader_active()
    {
        var node = new TestNode(voterCount: 2);
        node.BecomeSettledLeader();
        for (var i = 0; i < 3; i++)
        {
            node.Receive(Accepted(A, 1, 0, mayVote: false));
            node.Tick(DefaultOptions.ElectionTimeoutTicksMin);
        }

        node.Raft.Role.Should().Be(Role.Leader);
    }

    // Raft Figure 2: confirmations of a lost log are invalid, however late they arrive.
    [Fact]
    public void Confirmations_of_a_lost_log_do_not_commit_entries()
    {
        var node = LeaderWhereAWasTakenInAgain();
        node.Propose();
        node.Drain();

        node.Receive(Accepted(A, 1, 5));
        node.Receive(new AppendEntriesRejected(A, Me, new(1), LogOf(A), new(4), new(0), new(0), 0, MayVote: true)).Should().BeEmpty();

        node.Raft.CommitIndex.Should().Be(new LogIndex(4), "it was another log that had the entry");
        node.Raft.FollowerProgress.Single(f => f.Id == A).MatchIndex.Should().Be(new LogIndex(4));
        node.Receive(Accepted(A, 1, 5, logId: 999));
        node.Raft.CommitIndex.Should().Be(new LogIndex(5));
    }

    // Thesis §6.4: nor do they confirm the leader for reads.
    [Fact]
    public void Confirmations_of_a_lost_log_do_not_confirm_reads()
    {
        var node = LeaderWhereAWasTakenInAgain();
        node.Raft.RequestRead(1);
        var round = node.Drain().OfType<AppendEntries>().Max(m => m.ReadRound);

        node.Receive(Accepted(A, 1, 4, round));
        node.Reads.Should().BeEmpty();
        node.Receive(Accepted(A, 1, 4, round, logId: 999));

        node.Reads.Should().ContainSingle();
    }

    // Raft §5.2: votes of a lost log, granted or refused, do not count.
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Votes_of_a_lost_log_do_not_count(bool granted)
    {
        var node = new TestNode(term: 1, entries: [Configuration(1, 1, Voters(3).With(Voter(A, 999)))], commit: 1);
        node.TimeOut();

        node.Receive(PreVoteAnswer(A, granted ? 2 : 1, granted)).Should().BeEmpty();
        node.Raft.Role.Should().Be(Role.PreCandidate);
        node.Receive(PreVoteAnswer(A, 2, logId: 999)).Should().NotBeEmpty("the first answer of the log that counts");
        node.Receive(Vote(A, 2, granted)).Should().BeEmpty();
        node.Raft.Role.Should().Be(Role.Candidate);
        node.Receive(Vote(A, 2, logId: 999));

        node.Raft.Role.Should().Be(Role.Leader);
    }

    // Thesis §4.2.3: like a non-member, it must not depose a leader.
    [Fact]
    public void Later_terms_of_a_lost_log_do_not_depose_the_leader()
    {
        var node = LeaderWhereAWasTakenInAgain();

        node.Receive(new AppendEntriesRejected(A, Me, new(9), LogOf(A), new(4), new(0), new(0), 0, MayVote: true)).Should().BeEmpty();
        node.Receive(Vote(A, 9, granted: false)).Should().BeEmpty();

        node.Raft.Role.Should().Be(Role.Leader);
        node.Raft.Term.Should().Be(new Term(1));
    }

    // Thesis §6.2: the responses show that the leader is not isolated, but a new log's confirmations count only when the configuration
    // contains it.
    [Fact]
    public void Responses_of_an_unrecorded_log_keep_the_leader_active_but_do_not_commit_entries()
    {
        var node = new TestNode(voterCount: 2);
        node.BecomeSettledLeader();
        node.Settle(Voters(2));
        node.Propose();
        node.Drain();
        for (var i = 0; i < 3; i++)
        {
            node.Receive(Accepted(A, 1, 3, logId: 999)).Should().BeEmpty();
            node.Tick(DefaultOptions.ElectionTimeoutTicksMin);
        }

        node.Raft.Role.Should().Be(Role.Leader);
        node.Raft.CommitIndex.Should().Be(new LogIndex(2));
        node.Raft.FollowerProgress.Should().Equal(new FollowerState(A, IsVoter: true, LogOf(A), new(2), IsActive: true, MayVote: false));
    }

    // Raft §5.3: a log can also be lost before the configuration contains its identity. Replication to the new log starts from the
    // beginning.
    [Fact]
    public void Probing_restarts_if_an_unrecorded_voter_has_a_new_log()
    {
        var node = new TestNode();
        node.BecomeLeader();
        node.Receive(Accepted(A, 1, 1));
        node.Raft.FollowerProgress.Single(f => f.Id == A)
            .Should()
            .Be(new FollowerState(A, IsVoter: true, LogOf(A), new(1), IsActive: true, MayVote: true));

        node.Receive(Accepted(A, 1, 0, mayVote: false, logId: 999));

        node.Raft.FollowerProgress.Single(f => f.Id == A)
            .Should()
            .Be(new FollowerState(A, IsVoter: true, 999, new(0), IsActive: true, MayVote: false));
    }

    // Thesis §4.1: confirmations of the lost log do not apply to the new one.
    [Fact]
    public void Probing_restarts_if_the_configuration_contains_a_new_log_for_a_member()
    {
        var node = new TestNode();
        node.BecomeSettledLeader();
        node.Settle(Voters(3));
        node.ProposeMembership(Voters(3).With(Learner(A, 999)));
        node.Drain();

        node.Raft.FollowerProgress.Single(f => f.Id == A).MatchIndex.Should().Be(LogIndex.Zero);
    }

    /// <summary>
    /// Creates the leader of term 1 with two voters. A has lost its log, and votes again with the new log 999. The last entry is 4.
    /// </summary>
    private static TestNode LeaderWhereAWasTakenInAgain()
    {
        var node = new TestNode(voterCount: 2);
        node.BecomeSettledLeader();
        node.Settle(Voters(2));
        node.Settle(Voters(2).With(Learner(A, 999)));
        node.Settle(Voters(2).With(Voter(A, 999)));
        node.Raft.LastIndex.Should().Be(new LogIndex(4));
        return node;
    }
}
