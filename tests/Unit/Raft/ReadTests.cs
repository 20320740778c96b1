using DistDb.Node.Raft;
using static DistDb.Tests.Unit.Raft.TestNode;

namespace DistDb.Tests.Unit.Raft;

/// <summary>ReadIndex, thesis §6.4.</summary>
public sealed class ReadTests
{
    // Thesis §6.4, step 1: "If the leader has not yet marked an entry from its current term committed, it waits until it has done so."
    [Fact]
    public void A_new_leader_confirms_reads_only_after_committing_an_entry_in_its_term()
    {
        var node = new TestNode(term: 1, log: [1], commit: 1);
        node.BecomeLeader();
        node.Raft.RequestRead(7).Should().BeTrue();
        node.Drain().Should().BeEmpty("it does not know yet what it would have to confirm");
        node.Receive(Accepted(A, 2, 1, round: 1));
        node.Reads.Should().BeEmpty();

        var round = node.Receive(Accepted(A, 2, 2)).OfType<AppendEntries>().Max(m => m.ReadRound);
        node.Reads.Should().BeEmpty("the majority has still to confirm the leader");
        node.Receive(Accepted(A, 2, 2, round));

        node.Reads.Should().Equal(new ReadState(7, new(2)));
    }

    // Thesis §6.4, steps 2 and 3: the leader notes its commit index and "issues a new round of heartbeats and waits for their
    // acknowledgments from a majority of the cluster".
    [Fact]
    public void Reads_are_confirmed_by_a_majority()
    {
        var node = new TestNode(voterCount: 5);
        node.BecomeSettledLeader();
        node.Raft.RequestRead(7);
        var round = Round(node.Drain());

        node.Receive(Accepted(A, 1, 1, round));
        node.Receive(Accepted(A, 1, 1, round));
        node.Reads.Should().BeEmpty("one follower counts once");
        node.Receive(Accepted(B, 1, 1, round));

        node.Reads.Should().Equal(new ReadState(7, new(1)));
    }

    // docs/design/transactions.md: the leader still has the lost log's match index, and would commit entries that the new log lacks.
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_node_that_has_lost_its_log_neither_requests_nor_gets_a_lease(bool hasLog)
    {
        var follower = new TestNode(isVotingSuspended: !hasLog);
        follower.Receive(Append(A, 1, 0, 0, []));
        follower.Raft.RequestRead(7, wantsLease: true);
        follower.Drain().OfType<ReadIndexRequest>().Single().WantsLease.Should().Be(hasLog);

        var leader = new TestNode { Raft = { Now = TimeSpan.Zero } };
        leader.BecomeLeader();
        leader.Raft.Now = LeaseHolders.HoldTime;
        leader.Receive(Accepted(B, 1, 1));
        leader.Receive(Accepted(A, 1, 1, mayVote: hasLog));
        var round = Round(leader.Receive(new ReadIndexRequest(A, Me, new(1), 7, WantsLease: true)));
        leader.Receive(Accepted(B, 1, 1, round)).OfType<ReadIndexResponse>().Single().IsLease.Should().Be(hasLog);
    }

    // Thesis §6.4: heartbeats sent before the read do not confirm it.
    [Fact]
    public void Earlier_heartbeat_rounds_do_not_confirm_reads()
    {
        var node = new TestNode();
        node.BecomeSettledLeader();
        node.Raft.RequestRead(1);
        var first = Round(node.Drain());
        node.Raft.RequestRead(2);
        var second = Round(node.Drain());

        node.Receive(Accepted(A, 1, 1, first));
        node.Reads.Select(r => r.Context).Should().Equal(1);
        node.Receive(Accepted(B, 1, 1, first));
        node.Reads.Should().ContainSingle();
        node.Receive(Accepted(B, 1, 1, second));

        node.Reads.Select(r => r.Context).Should().Equal(1, 2);
    }

    // Thesis §6.4: "a single round of heartbeats can confirm any number of reads that came before it".
    [Fact]
    public void One_heartbeat_round_confirms_all_earlier_reads()
    {
        var node = new TestNode();
        node.BecomeSettledLeader();
        node.Raft.RequestRead(1);
        node.Raft.RequestRead(2);
        node.Raft.RequestRead(3);
        var last = Round(node.Drain());

        node.Receive(Accepted(A, 1, 1, last));

        node.Reads.Select(r => r.Context).Should().Equal(1, 2, 3);
    }

    // Thesis §6.4: the read index is the commit index at the time of the request, not of the confirmation. Rejected entries also confirm
    // the leader.
    [Fact]
    public void The_read_index_is_the_commit_index_at_the_time_of_the_request()
    {
        var node = new TestNode();
        node.BecomeSettledLeader();
        node.Raft.RequestRead(1);
        var round = Round(node.Drain());
        node.Propose();
        node.Drain();
        node.Receive(Accepted(A, 1, 2));
        node.Raft.CommitIndex.Should().Be(new LogIndex(2));

        node.Receive(new AppendEntriesRejected(B, Me, new(1), LogOf(B), new(2), new(1), new(1), round, MayVote: true));

        node.Reads.Should().Equal(new ReadState(1, new(1)));
    }

    // Thesis §6.4: a deposed leader discards its reads, even if it becomes leader again.
    [Fact]
    public void A_deposed_leader_discards_pending_reads()
    {
        var node = new TestNode();
        node.BecomeSettledLeader();
        node.Raft.RequestRead(1);
        var round = Round(node.Drain());
        node.Receive(Append(A, 2, 1, 1, []));

        node.Receive(Accepted(B, 1, 1, round));
        node.BecomeSettledLeader();
        var newer = Round(node.Tick(DefaultOptions.HeartbeatTicks));
        node.Receive(Accepted(A, node.Raft.Term.Value, node.Raft.LastIndex.Value, newer));

        node.Reads.Should().BeEmpty();
    }

    // Thesis §6.4: "followers can ask the leader for a current readIndex" and then read their own state.
    [Fact]
    public void A_follower_requests_the_read_index_from_the_leader()
    {
        var node = new TestNode(term: 1);
        node.Raft.RequestRead(5).Should().BeFalse("no leader is known");
        node.Receive(Append(A, 1, 0, 0, []));

        node.Raft.RequestRead(5).Should().BeTrue();
        node.Drain().Should().Equal(new ReadIndexRequest(Me, A, new(1), 5));
        node.Receive(new ReadIndexResponse(A, Me, new(1), 5, new(3)));

        node.Reads.Should().Equal(new ReadState(5, new(3)));
    }

    // Thesis §6.4, on the leader.
    [Fact]
    public void A_leader_returns_the_read_index_after_a_heartbeat_round()
    {
        var node = new TestNode();
        node.BecomeSettledLeader();
        var round = Round(node.Receive(new ReadIndexRequest(B, Me, new(1), 5)));

        node.Receive(Accepted(A, 1, 1, round)).Should().Equal(new ReadIndexResponse(Me, B, new(1), 5, new(1)));

        node.Reads.Should().BeEmpty();
    }

    // Thesis §6.4: only the leader can confirm reads.
    [Fact]
    public void Followers_ignore_read_index_requests()
    {
        var node = new TestNode(term: 1);

        node.Receive(new ReadIndexRequest(B, Me, new(1), 5)).Should().BeEmpty();
    }

    // Thesis §6.4: a response contains the round of the request.
    [Fact]
    public void Follower_responses_contain_the_round_of_the_request()
    {
        var node = new TestNode(term: 1);

        node.Ask<AppendEntriesAccepted>(Append(A, 1, 0, 0, [], round: 9)).ReadRound.Should().Be(9);
        node.Ask<AppendEntriesRejected>(Append(A, 1, 5, 1, [], round: 10)).ReadRound.Should().Be(10);
    }

    private static long Round(List<Message> sent) => sent.OfType<AppendEntries>().Max(m => m.ReadRound);
}
