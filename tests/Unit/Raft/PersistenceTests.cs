using DistDb.Node.Raft;
using static DistDb.Tests.Unit.Raft.TestNode;

namespace DistDb.Tests.Unit.Raft;

/// <summary>Raft Figure 2: persistent state is "updated on stable storage before responding to RPCs".</summary>
public sealed class PersistenceTests
{
    // Raft Figure 2: the vote is written before the response is sent.
    [Fact]
    public void Votes_are_written_before_the_response_is_sent()
    {
        var node = new TestNode(term: 1);
        node.Raft.Step(VoteRequest(A, 2));

        var ready = node.Raft.TakeReady();

        ready.HardState.Should().Be(new HardState(new(2), A));
        ready.MustSync.Should().BeTrue();
        ready.MessagesBeforeSync.Should().BeEmpty();
        ready.Messages.Should().Equal(new RequestVoteResponse(Me, A, new(2), MyLog, Granted: true, LogIndex.Zero, Term.Zero));
    }

    // Raft Figure 2: the same applies to a candidate's vote for itself.
    [Fact]
    public void A_candidate_writes_its_term_and_vote_before_requesting_votes()
    {
        var node = new TestNode();
        node.TimeOut();
        node.Raft.Step(PreVoteAnswer(A, 1));

        var ready = node.Raft.TakeReady();

        ready.HardState.Should().Be(new HardState(new(1), Me));
        ready.MessagesBeforeSync.Should().BeEmpty();
        ready.Messages.Should().AllBeOfType<RequestVote>().And.HaveCount(2);
    }

    // The only voter becomes leader through its own vote. If it sent entries before writing the vote, it could lead the same term again
    // after a crash, with different entries for its learners.
    [Fact]
    public void A_new_leader_writes_its_term_before_sending_entries()
    {
        var node = new TestNode(term: 1, log: [1], initial: new([Voter(Me, MyLog), Learner(A, LogOf(A))]));
        for (var i = 0; i < DefaultOptions.ElectionTimeoutTicksMax; i++)
        {
            node.Raft.Tick();
        }

        node.Raft.Role.Should().Be(Role.Leader);
        var ready = node.Raft.TakeReady();
        ready.HardState.Should().Be(new HardState(new(2), Me));
        ready.MessagesBeforeSync.Should().BeEmpty();
        ready.Messages.Should().NotBeEmpty().And.AllBeOfType<AppendEntries>();
    }

    // Raft §5.3: a follower confirms entries only after writing them.
    [Fact]
    public void Followers_write_entries_before_confirming_them()
    {
        var node = new TestNode(term: 1);
        var entries = Entries(1, 1, 1);
        node.Raft.Step(Append(A, 1, 0, 0, entries));

        var ready = node.Raft.TakeReady();

        ready.HardState.Should().BeNull();
        ready.Entries.Should().Equal(entries);
        ready.MustSync.Should().BeTrue();
        ready.MessagesBeforeSync.Should().BeEmpty();
        ready.Messages.Should().Equal(Accepted(A, 1, 2) with { From = Me, To = A, LogId = MyLog });
    }

    // Thesis §10.2.1: "the leader can write to its own disk in parallel with replicating to the followers".
    [Fact]
    public void A_leader_sends_entries_before_writing_them()
    {
        var node = new TestNode();
        node.BecomeSettledLeader();
        node.Propose();

        var ready = node.Raft.TakeReady();

        ready.Entries.Should().ContainSingle();
        ready.Messages.Should().BeEmpty();
        ready.MessagesBeforeSync.Should().AllBeOfType<AppendEntries>().And.HaveCount(2);
    }

    // Thesis §10.2.1: "the leader may even commit an entry before it has been written to its own disk, if a majority of followers have";
    // but the leader does not count itself until then.
    [Fact]
    public void A_leader_counts_itself_only_after_writing_the_entry()
    {
        var node = new TestNode(voterCount: 5);
        node.BecomeSettledLeader();
        node.Propose();
        node.Raft.Step(Accepted(A, 1, 2));
        node.Raft.Step(Accepted(B, 1, 2));
        node.Raft.CommitIndex.Should().Be(new LogIndex(1), "two followers are no majority of five");

        var ready = node.Raft.TakeReady();
        node.Disk.Write(ready.HardState, ready.Entries);
        node.Raft.Advance();

        node.Raft.CommitIndex.Should().Be(new LogIndex(2));
    }

    // Thesis §10.2.1, first half of the sentence.
    [Fact]
    public void A_majority_of_followers_commits_entries_before_the_leader_has_written_them()
    {
        var node = new TestNode(voterCount: 5);
        node.BecomeSettledLeader();
        node.Propose();
        node.Raft.Step(Accepted(A, 1, 2));
        node.Raft.Step(Accepted(B, 1, 2));

        node.Raft.Step(Accepted(C, 1, 2));

        node.Raft.CommitIndex.Should().Be(new LogIndex(2));
    }

    // Raft Figure 2: unchanged state is not written again.
    [Fact]
    public void Unchanged_state_is_not_written_again()
    {
        var node = new TestNode(term: 1);
        node.Receive(Append(A, 1, 0, 0, Entries(1, 1)));

        node.Raft.Step(Append(A, 1, 0, 0, Entries(1, 1), commit: 1));
        var ready = node.Raft.TakeReady();

        ready.MustSync.Should().BeFalse();
        ready.CommitIndex.Should().Be(new LogIndex(1));
        node.Raft.Advance();
        node.Raft.HasReady.Should().BeFalse();
    }

    // The caller must complete each Ready before it does anything else.
    [Fact]
    public void Each_ready_must_be_completed_before_the_next_call()
    {
        var node = new TestNode(term: 1);
        node.Raft.Step(VoteRequest(A, 2));
        node.Raft.TakeReady();

        node.Raft.HasReady.Should().BeFalse();
        node.Raft.Invoking(r => r.Tick()).Should().Throw<InvariantViolationException>();
        node.Raft.Invoking(r => r.Step(VoteRequest(A, 3))).Should().Throw<InvariantViolationException>();
        node.Raft.Invoking(r => r.TakeReady()).Should().Throw<InvariantViolationException>();
        node.Raft.Invoking(r => r.RequestRead(1)).Should().Throw<InvariantViolationException>();
        node.Raft.Invoking(r => r.TransferLeadership(A)).Should().Throw<InvariantViolationException>();
        node.Raft.Invoking(r => r.TryPropose(new(2), new(1), default)).Should().Throw<InvariantViolationException>();
        node.Raft.Advance();
        node.Raft.Invoking(r => r.Advance()).Should().Throw<InvariantViolationException>();
    }

    // Raft Figure 2: detects a disk that lost a completed write.
    [Fact]
    public void Missing_writes_are_detected()
    {
        var node = new TestNode(term: 1);
        node.Raft.Step(Append(A, 1, 0, 0, Entries(1, 1)));
        node.Raft.TakeReady();

        node.Raft.Invoking(r => r.Advance()).Should().Throw<InvariantViolationException>();
    }

    // Raft Figure 2: the applied index cannot exceed the log.
    [Fact]
    public void Starting_with_an_applied_index_beyond_the_log_fails()
    {
        var start = () => new TestNode(log: [1], commit: 2);

        start.Should().Throw<InvariantViolationException>();
    }

    // Raft Figure 2: commitIndex is volatile, but at least the durably applied index is known after a restart.
    [Fact]
    public void The_commit_index_starts_at_the_applied_index_after_a_restart()
    {
        var node = new TestNode(term: 1, log: [1, 1], commit: 1);

        node.Raft.CommitIndex.Should().Be(new LogIndex(1));
        node.Raft.HasReady.Should().BeFalse();
        node.Receive(Append(A, 1, 2, 1, [], commit: 2));
        node.Raft.CommitIndex.Should().Be(new LogIndex(2));
    }
}
