using DistDb.Node.Raft;
using static DistDb.Tests.Unit.Raft.TestNode;

namespace DistDb.Tests.Unit.Raft;

/// <summary>Messages that cannot occur in a correct cluster: a peer's disk was restored to an earlier state, or a peer is faulty.</summary>
public sealed class ConflictTests
{
    // The leader had an older copy of this node's log, and committed other entries together with a node that had been down.
    [Theory]
    [InlineData(4, 3, new long[] { }, 4)] // its last entry has another term
    [InlineData(2, 1, new long[] { 3 }, 3)] // its log ends earlier and continues in its own term
    [InlineData(9, 1, new long[] { }, 5)] // beyond this log, in an earlier term than what is committed here
    public void A_node_stops_if_its_committed_entries_conflict_with_the_leader(long prev, long prevTerm, long[] entries, long differing)
    {
        var node = new TestNode(term: 2, log: [1, 1, 2, 2, 2, 2], commit: 5);

        node.Receive(Append(A, 3, prev, prevTerm, Entries(prev + 1, entries), commit: 9)).Should().BeEmpty("nothing of it is confirmed");

        (node.Raft.Conflict?.Leader, node.Raft.Conflict?.Index.Value).Should().Be((A, differing));
        node.DiskTerms.Should().Equal([1, 1, 2, 2, 2, 2], "its log is kept");
        node.Receive(VoteRequest(B, 9, 9, 9)).Should().BeEmpty("it no longer votes");
    }

    [Theory]
    [InlineData(3, 2, new long[] { }, true)] // may agree: terms do not decrease
    [InlineData(3, 1, new long[] { 2 }, true)]
    [InlineData(3, 1, new long[] { 3 }, false)] // term 3 before the beginning, which has term 2
    [InlineData(4, 3, new long[] { }, false)]
    public void Entries_before_the_start_of_the_log_are_compared_by_term(long prev, long prevTerm, long[] entries, bool isCompatible)
    {
        var node = new TestNode(term: 3, log: [2], logBase: (5, 2), commit: 6);

        var answers = node.Receive(Append(A, 3, prev, prevTerm, Entries(prev + 1, entries), commit: 9));

        (node.Raft.Conflict is null).Should().Be(isCompatible);
        if (isCompatible)
        {
            var answer = answers.Should().ContainSingle().Which.Should().BeOfType<AppendEntriesRejected>("nothing was compared").Subject;
            (answer.HintIndex, answer.HintTerm).Should().Be((new LogIndex(6), new Term(2)));
        }
    }

    [Theory]
    [InlineData(4, 3)]
    [InlineData(9, 1)]
    [InlineData(2, 3)]
    public void Conflicts_with_committed_entries_are_detected_in_snapshot_requests(long index, long term)
    {
        var node = new TestNode(term: 3, log: [2, 2], logBase: (3, 2), commit: 5);

        node.Receive(new InstallSnapshot(A, Me, new(3), new(index), new(term), 0)).Should().BeEmpty();

        node.Raft.Conflict.Should().NotBeNull();
        node.SnapshotsWanted.Should().BeEmpty("it would replace what is committed here");
    }

    [Fact]
    public void Conflicts_with_uncommitted_entries_of_the_leader_do_not_stop_the_node()
    {
        var node = new TestNode(term: 2, log: [1, 1, 2], commit: 3);

        node.Receive(Append(A, 3, 2, 1, Entries(3, 3), commit: 2)).Should().BeEmpty();

        node.Raft.Conflict.Should().BeNull();
        node.Raft.Leader.Should().BeNull("that leader may be replaced by one whose log agrees");
        node.Ask<AppendEntriesAccepted>(Append(B, 4, 3, 2, Entries(4, 4))).MatchIndex.Should().Be(new LogIndex(4));
    }

    [Fact]
    public void A_follower_confirms_only_compared_entries()
    {
        var node = new TestNode(term: 2, log: [1, 1, 2, 2], commit: 4);

        node.Ask<AppendEntriesAccepted>(Append(A, 2, 2, 1, [], commit: 2)).MatchIndex.Should().Be(new LogIndex(2));
    }

    // The candidate's log ends in a later term, so the voter's check (Raft §5.4.1) succeeds.
    [Theory]
    [InlineData(3, 2, false)] // entry 3 has term 3 here
    [InlineData(9, 2, false)] // not there at all
    [InlineData(2, 1, true)]
    [InlineData(0, 0, true)]
    public void A_candidate_ignores_votes_of_nodes_whose_committed_entries_it_lacks(long commit, long commitTerm, bool counts)
    {
        var node = new TestNode(term: 3, log: [1, 1, 3, 3]);
        node.TimeOut();
        node.Receive(PreVoteAnswer(A, 4, commit: commit, commitTerm: commitTerm));
        (node.Raft.Role == Role.Candidate).Should().Be(counts);

        var candidate = new TestNode(term: 3, log: [1, 1, 3, 3]);
        candidate.BecomeCandidate();
        candidate.Receive(Vote(A, 4, commit: commit, commitTerm: commitTerm));
        (candidate.Raft.Role == Role.Leader).Should().Be(counts);
    }

    // A node that has lost its vote may vote again. Random gaps between terms make it unlikely that this happens in the same term.
    [Fact]
    public void Elections_use_random_gaps_between_terms()
    {
        var options = DefaultOptions with { TermGapMax = new RaftOptions().TermGapMax };

        var terms = Enumerable
            .Range(0, 20)
            .Select(seed =>
            {
                var node = new TestNode(term: 5, options: options, seed: seed);
                return node.TimeOut().OfType<PreVote>().First().Term;
            });

        terms.Should().OnlyHaveUniqueItems().And.OnlyContain(t => t > new Term(5));
    }

    [Fact]
    public void Match_indexes_beyond_the_log_of_the_leader_are_rejected()
    {
        var node = new TestNode();
        node.BecomeSettledLeader();

        node.Receive(Accepted(A, 1, 2)).Should().BeEmpty();

        node.Refusals.Should().ContainSingle().Which.Peer.Should().Be(A);
        node.Raft.Role.Should().Be(Role.Leader);
        node.Raft.FollowerProgress.Single(f => f.Id == A).MatchIndex.Should().Be(new LogIndex(1));
    }

    // Raft §5.1 (election safety): a term has at most one leader.
    [Fact]
    public void A_second_leader_in_the_same_term_is_rejected()
    {
        var follower = new TestNode(term: 1);
        follower.Receive(Append(A, 1, 0, 0, []));
        follower.Receive(Append(B, 1, 0, 0, Entries(1, 1))).Should().BeEmpty();
        (follower.Raft.Leader, follower.Raft.LastIndex).Should().Be((A, LogIndex.Zero));
        follower.Refusals.Should().ContainSingle().Which.Peer.Should().Be(B);

        var leader = new TestNode();
        leader.BecomeLeader();
        leader.Receive(Append(B, 1, 0, 0, [])).Should().BeEmpty();
        leader.Receive(new InstallSnapshot(B, Me, new(1), new(9), new(1), 0)).Should().BeEmpty();
        leader.Raft.Role.Should().Be(Role.Leader);
        leader.Refusals.Select(r => r.Peer).Should().Equal(B, B);
    }

    [Fact]
    public void Invalid_log_entries_are_rejected()
    {
        var node = new TestNode(term: 3, log: [1]);
        Entry[][] defective =
        [
            Entries(3, 3), // a gap
            Entries(2, 3, 2), // a term that decreases
            Entries(2, 4), // a term to come
            [new(new(2), new(3), EntryKind.Configuration, new byte[] { 1, 2, 3 })],
        ];

        foreach (var entries in defective)
        {
            node.Receive(Append(A, 3, 1, 1, entries)).Should().BeEmpty();
        }

        node.Refusals.Should().HaveCount(defective.Length);
        node.DiskTerms.Should().Equal(1);
    }

    [Fact]
    public void Implausibly_high_terms_are_rejected()
    {
        var node = new TestNode(term: 3);

        node.Receive(VoteRequest(A, long.MaxValue)).Should().BeEmpty();

        node.Raft.Term.Should().Be(new Term(3));
        node.Refusals.Should().ContainSingle();
    }
}
