using DistDb.Node.Raft;
using static DistDb.Tests.Unit.Raft.TestNode;

namespace DistDb.Tests.Unit.Raft;

/// <summary>Logs that start after a snapshot, and followers that need a snapshot (Raft §7).</summary>
public sealed class SnapshotTests
{
    // Raft §7: "the leader must occasionally send snapshots to followers that lag behind". Here, heartbeats tell the follower to fetch
    // one, because this takes longer.
    [Fact]
    public void Snapshots_are_requested_only_with_heartbeats()
    {
        var node = LeaderWhoseLogWasCut();

        node.Propose();
        node.Drain().Should().OnlyContain(m => m.To == A, "nothing can be sent to B");
        var heartbeats = node.Tick(DefaultOptions.HeartbeatTicks);

        heartbeats.Should().ContainSingle(m => m.To == B).Which.Should().Be(new InstallSnapshot(Me, B, new(2), new(4), new(2), 0));
        heartbeats.Should().ContainSingle(m => m.To == A).Which.Should().BeOfType<AppendEntries>();
    }

    [Fact]
    public void Followers_that_need_compacted_entries_receive_no_commit_notifications()
    {
        var node = new TestNode(options: DefaultOptions with { InflightMessagesMax = 1 });
        node.BecomeSettledLeader();
        for (var i = 0; i < 3; i++)
        {
            node.Propose();
        }

        node.Drain();
        node.Receive(Accepted(A, 1, 4));
        node.Disk.CutTo(new(4));
        node.Propose();
        node.Drain();

        node.Receive(Accepted(A, 1, 5)).Should().OnlyContain(m => m.To == A);
        node.Raft.CommitIndex.Should().Be(new LogIndex(5));
        node.Tick(DefaultOptions.HeartbeatTicks).OfType<InstallSnapshot>().Should().ContainSingle().Which.To.Should().Be(B);
    }

    // Raft Figure 13, step 6. The follower may be part of that entry's majority, and a snapshot would make it give up databases.
    [Fact]
    public void A_follower_that_has_the_first_entry_of_the_leaders_log_needs_no_snapshot()
    {
        var node = new TestNode(term: 2, entries: Entries(1, 1, 2, 2, 2), commit: 1);

        node.Ask<AppendEntriesRejected>(new InstallSnapshot(A, Me, new(2), new(3), new(2), 0)).HintIndex.Should().Be(new LogIndex(3));

        node.SnapshotsWanted.Should().BeEmpty();
    }

    [Fact]
    public void Replication_resumes_when_the_follower_has_the_snapshot()
    {
        var node = LeaderWhoseLogWasCut();
        node.Propose();
        node.Drain();

        var sent = node.Receive(Accepted(B, 2, 4)).Should().ContainSingle().Which.Should().BeOfType<AppendEntries>().Subject;

        (sent.To, sent.PrevLogIndex, sent.PrevLogTerm, sent.Entries.Count).Should().Be((B, new LogIndex(4), new Term(2), 1));
    }

    [Fact]
    public void Replication_resumes_after_the_last_entry_of_a_newer_snapshot()
    {
        var node = LeaderWhoseLogWasCut();
        node.Propose();
        node.Propose();
        node.Drain();

        node.Receive(Accepted(B, 2, 5)).OfType<AppendEntries>().First(m => m.To == B).PrevLogIndex.Should().Be(new LogIndex(5));
    }

    [Fact]
    public void A_follower_requests_a_snapshot_and_reports_its_commit_index()
    {
        var node = new TestNode(term: 3, log: [1, 1, 2]);

        var answer = node.Ask<AppendEntriesRejected>(Install(A, 3, 10, round: 7));

        (answer.PrevLogIndex, answer.HintIndex, answer.HintTerm, answer.ReadRound)
            .Should()
            .Be((new LogIndex(10), LogIndex.Zero, Term.Zero, 7L));
        node.SnapshotsWanted.Should().Equal(10);
        node.Receive(Install(A, 3, 12));
        node.SnapshotsWanted.Should().Equal([10, 12], "it is said again until a snapshot is there");
        node.DiskTerms.Should().Equal([1, 1, 2], "the owner decides what to do with them");
    }

    // Raft §5.2: a leader's heartbeat prevents elections.
    [Fact]
    public void Snapshot_requests_count_as_heartbeats()
    {
        var node = new TestNode(term: 3);
        for (var i = 0; i < 10; i++)
        {
            node.Receive(Install(A, 3, 10));
            node.Tick(DefaultOptions.ElectionTimeoutTicksMin - 1).Should().BeEmpty();
        }

        node.Raft.Leader.Should().Be(A);
        node.Receive(VoteRequest(B, 4, 20, 3)).Should().BeEmpty("a leader is heard");
    }

    [Fact]
    public void A_candidate_that_receives_a_snapshot_request_becomes_a_follower()
    {
        var node = new TestNode();
        node.BecomeCandidate();

        node.Receive(Install(A, 1, 10));

        (node.Raft.Role, node.Raft.Leader).Should().Be((Role.Follower, A));
    }

    [Fact]
    public void Responses_to_snapshot_requests_confirm_the_leader_and_reads()
    {
        var node = LeaderWhoseLogWasCut();
        for (var i = 0; i < 5; i++)
        {
            node.Tick(DefaultOptions.ElectionTimeoutTicksMin - 1);
            node.Receive(Rejected(B, 2, 4, 0, 0));
        }

        node.Raft.Role.Should().Be(Role.Leader, "B answers, though it has nothing");
        node.Raft.RequestRead(42).Should().BeTrue();
        var round = node.Drain().OfType<InstallSnapshot>().Should().ContainSingle().Which.ReadRound;
        node.Reads.Should().BeEmpty();
        node.Receive(Rejected(B, 2, 4, 0, 0, round));
        node.Reads.Should().Equal(new ReadState(42, new(4)));
    }

    [Fact]
    public void A_later_term_in_a_snapshot_request_is_adopted()
    {
        var node = new TestNode(term: 3);
        node.BecomeSettledLeader();

        node.Ask<AppendEntriesRejected>(Install(B, 9, 10)).Term.Should().Be(new Term(9));

        (node.Raft.Role, node.Raft.Leader, node.Disk.HardState.Term).Should().Be((Role.Follower, B, new Term(9)));
    }

    [Fact]
    public void Snapshot_requests_of_an_earlier_term_are_rejected()
    {
        var node = new TestNode(term: 3, log: [1]);

        var answer = node.Ask<AppendEntriesRejected>(Install(A, 2, 10));

        answer.Term.Should().Be(new Term(3));
        node.SnapshotsWanted.Should().BeEmpty();
        node.Raft.Leader.Should().BeNull();
    }

    [Fact]
    public void A_follower_that_has_the_base_entry_needs_no_snapshot()
    {
        var node = new TestNode(term: 3, log: [1, 1, 2, 2], commit: 3);

        node.Ask<AppendEntriesRejected>(Install(A, 3, 3, round: 5, baseTerm: 2))
            .Should()
            .Be(new AppendEntriesRejected(Me, A, new(3), MyLog, new(3), new(3), new(2), 5, MayVote: true));
        node.Ask<AppendEntriesRejected>(Install(A, 3, 2, baseTerm: 1)).HintIndex.Should().Be(new LogIndex(3));

        node.SnapshotsWanted.Should().BeEmpty();
    }

    [Theory]
    [InlineData(5, 2, new long[] { })] // beyond the end
    [InlineData(3, 2, new long[] { })] // the end
    [InlineData(2, 1, new long[] { 2 })] // the same entry: later ones are kept
    [InlineData(2, 2, new long[] { })] // another leader's entry: later ones are removed
    public void The_log_continues_after_an_installed_snapshot(long index, long term, long[] tail)
    {
        var node = new TestNode(term: 3, log: [1, 1, 2]);
        node.Receive(Install(A, 3, 2));

        var answer = InstallOnDisk(node, index, term).Should().ContainSingle().Which.Should().BeOfType<AppendEntriesRejected>().Subject;

        (answer.To, answer.HintIndex, answer.HintTerm)
            .Should()
            .Be((A, new LogIndex(index), new Term(term)), "the leader is to compare there");
        node.Raft.CommitIndex.Should().Be(new LogIndex(index));
        node.DiskTerms.Should().Equal(tail);
        node.Raft.LastIndex.Should().Be(new LogIndex(index + tail.Length));
        node.Ask<AppendEntriesAccepted>(Append(A, 3, index, term, Entries(index + 1, 3))).MatchIndex.Should().Be(new LogIndex(index + 1));
        node.DiskTerms.Should().Equal(3);
    }

    [Fact]
    public void Snapshots_before_the_commit_index_do_not_decrease_it()
    {
        var node = new TestNode(term: 3, log: [1, 1, 2, 2], commit: 1);
        node.Receive(Append(A, 3, 4, 2, [], commit: 4));

        InstallOnDisk(node, 2, 1)
            .Should()
            .ContainSingle()
            .Which.Should()
            .BeOfType<AppendEntriesRejected>()
            .Which.HintIndex.Should()
            .Be(new LogIndex(4));

        node.Raft.CommitIndex.Should().Be(new LogIndex(4));
    }

    [Fact]
    public void Installed_snapshots_must_match_the_start_of_the_log()
    {
        var node = new TestNode(term: 3, log: [1, 1, 2]);

        node.Raft.Invoking(r => r.SnapshotInstalled(new(4))).Should().Throw<InvariantViolationException>("the log does not reach there");
        node.Disk.CutTo(new(2));
        node.Raft.Invoking(r => r.SnapshotInstalled(new(1))).Should().Throw<InvariantViolationException>("the log begins behind it");
    }

    [Fact]
    public void Installing_a_snapshot_with_unwritten_entries_fails()
    {
        var node = new TestNode(term: 3, log: [1]);
        node.Raft.Step(Append(A, 3, 1, 1, Entries(2, 3)));

        node.Raft.Invoking(r => r.SnapshotInstalled(new(1))).Should().Throw<InvariantViolationException>();
    }

    // Raft §5.3: the leader searches backwards for the matching index, but not beyond the start of its log.
    [Theory]
    [InlineData(0, 0)] // an empty log
    [InlineData(3, 1)] // before the base
    [InlineData(4, 2)] // just before the base
    [InlineData(5, 1)] // at the base, but another leader's entry
    [InlineData(9, 1)] // after the end, but another leader's entry
    public void Followers_that_need_entries_before_the_base_receive_a_snapshot_request(long hint, long hintTerm)
    {
        var node = new TestNode(term: 3, log: [3, 3], logBase: (5, 2), commit: 5);
        node.BecomeLeader();

        node.Receive(Rejected(A, 4, 7, hint, hintTerm)).Should().BeEmpty("what A needs is cut off");

        node.Tick(DefaultOptions.HeartbeatTicks).Single(m => m.To == A).Should().Be(new InstallSnapshot(Me, A, new(4), new(5), new(2), 0));
        node.Receive(Rejected(A, 4, 5, hint, hintTerm)).Should().BeEmpty("the next heartbeat says it again");
    }

    [Theory]
    [InlineData(5, 2, 5)]
    [InlineData(6, 2, 5)]
    [InlineData(6, 3, 6)]
    public void Probing_can_reach_the_base(long hint, long hintTerm, long prev)
    {
        var node = new TestNode(term: 3, log: [3, 3], logBase: (5, 2), commit: 5);
        node.BecomeLeader();

        var probe = node.Receive(Rejected(A, 4, 7, hint, hintTerm))
            .Should()
            .ContainSingle()
            .Which.Should()
            .BeOfType<AppendEntries>()
            .Subject;

        (probe.PrevLogIndex, probe.Entries[0].Index).Should().Be((new LogIndex(prev), new LogIndex(prev + 1)));
    }

    [Fact]
    public void Delayed_responses_do_not_reset_a_follower_that_installed_a_snapshot()
    {
        var node = LeaderWhoseLogWasCut();
        node.Propose();
        node.AllAccept();

        node.Receive(Rejected(B, 2, 4, 0, 0)).Should().BeEmpty();
        node.Receive(Accepted(B, 2, 1)).Should().BeEmpty();
        node.Propose();

        node.Drain().OfType<AppendEntries>().Where(m => m.To == B).Should().ContainSingle().Which.PrevLogIndex.Should().Be(new LogIndex(5));
    }

    // Raft §5.4.1: without later entries, the snapshot's index and term count as the log's last entry.
    [Theory]
    [InlineData(4, 2, false)]
    [InlineData(9, 1, false)]
    [InlineData(5, 2, true)]
    [InlineData(4, 3, true)]
    public void Vote_requests_are_compared_with_the_base_if_the_log_is_empty(long last, long lastTerm, bool granted)
    {
        var node = new TestNode(term: 3, logBase: (5, 2), commit: 5);

        node.Ask<PreVoteResponse>(PreVoteRequest(A, 4, last, lastTerm)).Granted.Should().Be(granted);
        node.Ask<RequestVoteResponse>(VoteRequest(A, 4, last, lastTerm)).Granted.Should().Be(granted);
    }

    [Theory]
    [InlineData(5, 2, true)]
    [InlineData(3, 1, false)] // before the base there is nothing to compare with
    [InlineData(6, 3, false)]
    public void The_previous_entry_may_be_the_base(long prev, long prevTerm, bool accepted)
    {
        var node = new TestNode(term: 3, logBase: (5, 2), commit: 5);

        var answer = node.Receive(Append(A, 3, prev, prevTerm, [])).Should().ContainSingle().Subject;

        if (accepted)
        {
            answer.Should().BeOfType<AppendEntriesAccepted>().Which.MatchIndex.Should().Be(new LogIndex(5));
        }
        else
        {
            var rejected = answer.Should().BeOfType<AppendEntriesRejected>().Subject;
            (rejected.HintIndex, rejected.HintTerm).Should().Be((new LogIndex(5), new Term(2)));
        }
    }

    [Fact]
    public void Entries_up_to_the_base_are_skipped()
    {
        var node = new TestNode(term: 3, logBase: (5, 2), commit: 5);

        node.Ask<AppendEntriesAccepted>(Append(A, 3, 3, 2, Entries(4, 2, 2, 3, 3))).MatchIndex.Should().Be(new LogIndex(7));

        node.Disk.Entries.Select(e => e.Index.Value).Should().Equal(6, 7);
    }

    [Fact]
    public void A_node_whose_log_starts_after_a_snapshot_can_lead()
    {
        var node = new TestNode(term: 3, logBase: (5, 2), commit: 5);

        var sent = node.BecomeLeader().OfType<AppendEntries>().ToList();

        sent.Should().OnlyContain(m => m.PrevLogIndex == new LogIndex(5) && m.PrevLogTerm == new Term(2));
        sent.Select(m => m.Entries.Single().Index.Value).Should().Equal(6, 6);
        node.AllAccept();
        node.Raft.CommitIndex.Should().Be(new LogIndex(6));
    }

    [Fact]
    public void The_log_can_be_compacted_while_entries_are_in_flight()
    {
        var node = new TestNode();
        node.BecomeSettledLeader();
        node.Propose();
        node.Propose();
        node.Drain();
        node.Receive(Accepted(A, 1, 3));
        node.Disk.CutTo(new(3));

        node.Receive(Accepted(B, 1, 2)).Should().BeEmpty("3 is under way to it");
        node.Propose();
        node.Drain().OfType<AppendEntries>().Where(m => m.To == B).Should().ContainSingle().Which.PrevLogIndex.Should().Be(new LogIndex(3));

        // Entry 3 was lost and has since been compacted.
        node.Receive(Rejected(B, 1, 3, 2, 1)).Should().BeEmpty();
        node.Tick(DefaultOptions.HeartbeatTicks)
            .Single(m => m.To == B)
            .Should()
            .BeOfType<InstallSnapshot>()
            .Which.BaseIndex.Should()
            .Be(new LogIndex(3));
    }

    [Fact]
    public void A_log_that_starts_after_the_commit_index_is_rejected()
    {
        FluentActions.Invoking(() => new TestNode(term: 3, logBase: (5, 2), commit: 4)).Should().Throw<InvariantViolationException>();
    }

    private static InstallSnapshot Install(NodeId from, long term, long index, long round = 0, long? baseTerm = null) =>
        new(from, Me, new(term), new(index), new(baseTerm ?? term), round);

    private static AppendEntriesRejected Rejected(NodeId from, long term, long prev, long hint, long hintTerm, long round = 0) =>
        new(from, Me, new(term), LogOf(from), new(prev), new(hint), new(hintTerm), round, MayVote: true);

    private static List<Message> InstallOnDisk(TestNode node, long index, long term)
    {
        node.Disk.InstallBase(new(index), new(term));
        node.Raft.SnapshotInstalled(new(index));
        return node.Drain();
    }

    /// <summary>
    /// Creates the leader of term 2 with an empty log after entry 4 and everything committed. A has all entries; B has none and needs
    /// compacted ones.
    /// </summary>
    private static TestNode LeaderWhoseLogWasCut()
    {
        var node = new TestNode(term: 1, log: [1, 1, 1]);
        node.BecomeLeader();
        node.Receive(Accepted(A, 2, 4));
        node.Receive(Rejected(B, 2, 3, 0, 0));
        node.Disk.CutTo(new(4));
        return node;
    }
}
