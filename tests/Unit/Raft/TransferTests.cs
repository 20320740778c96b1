using DistDb.Node.Raft;
using static DistDb.Tests.Unit.Raft.TestNode;

namespace DistDb.Tests.Unit.Raft;

/// <summary>Leadership transfer, thesis §3.10.</summary>
public sealed class TransferTests
{
    // Thesis §3.10: "the prior leader ... sends a TimeoutNow request to the target server" once its log is complete.
    [Fact]
    public void An_up_to_date_transfer_target_is_notified_immediately()
    {
        var node = new TestNode();
        node.BecomeSettledLeader();

        node.Raft.TransferLeadership(B).Should().BeTrue();

        node.Drain().Should().Equal(new TimeoutNow(Me, B, new(1)));
    }

    // Thesis §3.10: "the prior leader fully updates the target server's log to match its own log".
    [Fact]
    public void A_lagging_transfer_target_is_updated_first()
    {
        var node = new TestNode();
        node.BecomeSettledLeader();
        node.Propose();
        node.Drain();

        node.Raft.TransferLeadership(A).Should().BeTrue();
        node.Drain().Should().BeEmpty();
        node.Receive(Accepted(B, 1, 2)).OfType<TimeoutNow>().Should().BeEmpty();

        node.Receive(Accepted(A, 1, 2)).OfType<TimeoutNow>().Should().Equal(new TimeoutNow(Me, A, new(1)));
    }

    // Thesis §3.10: "The prior leader stops accepting new client requests."
    [Fact]
    public void Proposals_are_rejected_during_a_transfer()
    {
        var node = new TestNode();
        node.BecomeSettledLeader();
        node.Raft.TransferLeadership(A);

        node.Propose().Should().BeFalse();
    }

    // Thesis §3.10: "If leadership transfer does not complete after about an election timeout, the prior leader aborts the transfer", for
    // example because TimeoutNow was lost.
    [Fact]
    public void Leadership_transfers_time_out()
    {
        var node = new TestNode();
        node.BecomeSettledLeader();
        node.Tick(DefaultOptions.ElectionTimeoutTicksMin / 2);
        node.AllAccept();
        node.Raft.TransferLeadership(A);

        node.Tick(DefaultOptions.ElectionTimeoutTicksMin - 1);
        node.Propose().Should().BeFalse();
        node.Tick();

        node.Raft.Role.Should().Be(Role.Leader);
        node.Propose().Should().BeTrue();
    }

    // Thesis §3.10: only a leader can transfer leadership, and only to another voter.
    [Fact]
    public void Leadership_can_only_be_transferred_by_a_leader_to_another_voter()
    {
        var node = new TestNode();
        node.Raft.TransferLeadership(A).Should().BeFalse();
        node.BecomeLeader();

        node.Raft.TransferLeadership(Me).Should().BeFalse();
        node.Raft.TransferLeadership(new(9)).Should().BeFalse();
        node.Propose().Should().BeTrue();
    }

    // Thesis §3.10: the target "starts a new election" as if its timer had expired, but without a pre-vote, which the leader's followers
    // would refuse.
    [Fact]
    public void The_transfer_target_starts_an_election_immediately()
    {
        var node = new TestNode(term: 1, log: [1]);
        node.Receive(Append(A, 1, 1, 1, []));

        node.Receive(new TimeoutNow(A, Me, new(1)))
            .Should()
            .Equal(
                new RequestVote(Me, A, new(2), new(1), new(1), IsTransfer: true),
                new RequestVote(Me, B, new(2), new(1), new(1), IsTransfer: true)
            );
    }

    // Thesis §3.10 with §4.2.3: voters with an active leader vote nevertheless, because the leader itself requested the election. The
    // leader votes, too.
    [Fact]
    public void Voters_grant_transfer_votes_despite_an_active_leader()
    {
        var follower = new TestNode(term: 1);
        follower.Receive(Append(A, 1, 0, 0, []));
        follower.Ask<RequestVoteResponse>(VoteRequest(B, 2, isTransfer: true)).Granted.Should().BeTrue();

        var leader = new TestNode();
        leader.BecomeSettledLeader();
        leader.Raft.TransferLeadership(A);
        leader.Drain();
        leader.Ask<RequestVoteResponse>(VoteRequest(A, 2, last: 1, lastTerm: 1, isTransfer: true)).Granted.Should().BeTrue();
        leader.Raft.Role.Should().Be(Role.Follower);
    }

    // Raft §5.4.1: a transfer does not allow a node with an incomplete log to be elected.
    [Fact]
    public void A_transfer_target_needs_an_up_to_date_log()
    {
        var node = new TestNode();
        node.BecomeSettledLeader();

        node.Ask<RequestVoteResponse>(VoteRequest(A, 2, isTransfer: true)).Granted.Should().BeFalse();
    }
}
