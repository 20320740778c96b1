using DistDb.Node.Raft;
using static DistDb.Tests.Unit.Raft.TestNode;

namespace DistDb.Tests.Unit.Raft;

public sealed class ReplicationTests
{
    // Raft §8 and §5.4.2: "each leader commit[s] a blank no-op entry into the log at the start of its term".
    [Fact]
    public void A_new_leader_appends_a_no_op_entry()
    {
        var node = new TestNode(term: 4, log: [1, 4]);

        var sent = node.BecomeLeader();

        node.Disk.Entries[^1].Should().Be(new Entry(new(3), new(5), EntryKind.NoOp, default));
        sent.OfType<AppendEntries>()
            .Select(m => (m.To, m.PrevLogIndex.Value, m.PrevLogTerm.Value, m.Entries.Single().Kind))
            .Should()
            .Equal((A, 2, 4, EntryKind.NoOp), (B, 2, 4, EntryKind.NoOp));
    }

    // Raft §5.2: leaders "send periodic heartbeats (AppendEntries RPCs that carry no log entries) to all followers".
    [Fact]
    public void Leaders_send_periodic_heartbeats_to_all_followers()
    {
        var node = new TestNode();
        node.BecomeSettledLeader();

        for (var i = 0; i < 3; i++)
        {
            node.Tick().Should().BeEmpty();
            var heartbeats = node.Tick().Cast<AppendEntries>().ToList();
            heartbeats.Select(m => m.To).Should().Equal(A, B);
            heartbeats
                .Should()
                .OnlyContain(m =>
                    m.Entries.Count == 0 && m.PrevLogIndex == new LogIndex(1) && m.LeaderCommit == new LogIndex(1) && m.WantsAnswer
                );
        }
    }

    // Raft §5.3: "If a follower does not find an entry in its log with the same index and term, then it refuses the new entries."
    [Theory]
    [InlineData(0, 0, true)]
    [InlineData(2, 1, true)]
    [InlineData(3, 2, true)]
    [InlineData(2, 2, false)]
    [InlineData(3, 1, false)]
    [InlineData(4, 2, false)]
    public void Entries_are_accepted_only_if_the_previous_entry_matches(long prev, long prevTerm, bool accepted)
    {
        var node = new TestNode(term: 3, log: [1, 1, 2]);

        var answer = node.Receive(Append(A, 3, prev, prevTerm, [])).Single();

        answer.Should().BeOfType(accepted ? typeof(AppendEntriesAccepted) : typeof(AppendEntriesRejected));
        node.DiskTerms.Should().Equal(1, 1, 2);
    }

    // Raft §5.3: "if an existing entry conflicts with a new one (same index but different terms), delete the existing entry and all that
    // follow it". Figure 7's followers become the leader's copy.
    [Theory]
    [InlineData(new long[] { 1, 1, 1, 4, 4, 5, 5, 6, 6 })]
    [InlineData(new long[] { 1, 1, 1, 4 })]
    [InlineData(new long[] { 1, 1, 1, 4, 4, 5, 5, 6, 6, 6, 6 })]
    [InlineData(new long[] { 1, 1, 1, 4, 4, 5, 5, 6, 6, 6, 7, 7 })]
    [InlineData(new long[] { 1, 1, 1, 4, 4, 4, 4 })]
    [InlineData(new long[] { 1, 1, 1, 2, 2, 2, 3, 3, 3, 3, 3 })]
    public void Conflicting_entries_are_replaced(long[] log)
    {
        long[] leaderLog = [1, 1, 1, 4, 4, 5, 5, 6, 6, 6, 8];
        var node = new TestNode(term: 8, log: log);
        var prev = leaderLog.Length - 1;
        while (
            node.Receive(Append(A, 8, prev, prev == 0 ? 0 : leaderLog[prev - 1], Entries(prev + 1, leaderLog[prev..]))).Single()
            is AppendEntriesRejected
        )
        {
            prev--;
        }

        node.DiskTerms.Should().Equal(leaderLog);
    }

    // Raft §5.3: only a conflict deletes entries. A delayed or duplicate message must not remove later ones.
    [Fact]
    public void Delayed_messages_do_not_truncate_the_log()
    {
        var node = new TestNode(term: 1);
        node.Receive(Append(A, 1, 0, 0, Entries(1, 1, 1, 1)));

        node.Ask<AppendEntriesAccepted>(Append(A, 1, 0, 0, Entries(1, 1))).MatchIndex.Should().Be(new LogIndex(1));
        node.Ask<AppendEntriesAccepted>(Append(A, 1, 0, 0, [])).MatchIndex.Should().Be(LogIndex.Zero);
        node.Ask<AppendEntriesAccepted>(Append(A, 1, 1, 1, Entries(2, 1))).MatchIndex.Should().Be(new LogIndex(2));

        node.DiskTerms.Should().Equal(1, 1, 1);
    }

    // Raft §5.3: entries that are not on disk yet can be replaced as well.
    [Fact]
    public void Conflicting_entries_not_yet_on_disk_are_replaced()
    {
        var node = new TestNode(term: 1, log: [1]);
        node.Raft.Step(Append(A, 1, 1, 1, Entries(2, 1, 1, 1)));
        node.Raft.Step(Append(B, 2, 2, 1, Entries(3, 2)));

        var ready = node.Raft.TakeReady();

        ready.Entries.Select(e => (e.Index.Value, e.Term.Value)).Should().Equal((2, 1), (3, 2));
    }

    // Raft §5.3: committed entries are never replaced. Only compared entries are confirmed.
    [Fact]
    public void Committed_entries_are_never_replaced()
    {
        var node = new TestNode(term: 3, log: [1, 1, 2], commit: 3);

        node.Ask<AppendEntriesAccepted>(Append(A, 3, 0, 0, Entries(1, 1))).MatchIndex.Should().Be(new LogIndex(1));

        node.DiskTerms.Should().Equal(1, 1, 2);
    }

    // Raft Figure 2: "set commitIndex = min(leaderCommit, index of last new entry)": later entries may come from another leader.
    [Fact]
    public void A_follower_commits_only_matching_entries()
    {
        var node = new TestNode(term: 2, log: [1, 1, 1]);

        node.Receive(Append(A, 2, 1, 1, [], commit: 3));
        node.Raft.CommitIndex.Should().Be(new LogIndex(1));
        node.Receive(Append(A, 2, 1, 1, Entries(2, 2), commit: 3));
        node.Raft.CommitIndex.Should().Be(new LogIndex(2));
        node.Receive(Append(A, 2, 0, 0, [], commit: 1));
        node.Raft.CommitIndex.Should().Be(new LogIndex(2), "it never goes back");
    }

    // Heartbeats and entries require a response, so that the leader knows which nodes are active and what they have. A commit notification
    // does not.
    [Fact]
    public void Commit_notifications_are_not_answered()
    {
        var node = new TestNode(term: 1, log: [1, 1]);

        node.Receive(Append(A, 1, 2, 1, [], commit: 2, wantsAnswer: false)).Should().BeEmpty();

        node.Raft.CommitIndex.Should().Be(new LogIndex(2));
    }

    // The leader may not know yet that entries are missing.
    [Fact]
    public void Commit_notifications_are_rejected_if_the_log_does_not_match()
    {
        var node = new TestNode(term: 1, log: [1]);

        node.Ask<AppendEntriesRejected>(Append(A, 1, 2, 1, [], commit: 2, wantsAnswer: false)).HintIndex.Should().Be(new LogIndex(1));

        node.Raft.CommitIndex.Should().Be(LogIndex.Zero);
    }

    // Raft §5.3: "A log entry is committed once the leader that created the entry has replicated it on a majority of the servers."
    [Fact]
    public void Entries_are_committed_by_a_majority()
    {
        var node = new TestNode(voterCount: 5);
        node.BecomeLeader();
        node.Raft.CommitIndex.Should().Be(LogIndex.Zero);

        node.Receive(Accepted(A, 1, 1));
        node.Receive(Accepted(A, 1, 1));
        node.Raft.CommitIndex.Should().Be(LogIndex.Zero, "one follower counts once");
        node.Receive(Accepted(D, 1, 1));
        node.Raft.CommitIndex.Should().Be(new LogIndex(1));
    }

    // Raft §5.4.2, Figure 8: "only log entries from the leader's current term are committed by counting replicas".
    [Fact]
    public void Entries_of_earlier_terms_are_not_committed_by_counting_replicas()
    {
        var node = new TestNode(term: 4, log: [1, 2]);
        node.BecomeLeader();

        node.Receive(Accepted(A, 5, 2));
        node.Receive(Accepted(B, 5, 2));
        node.Raft.CommitIndex.Should().Be(LogIndex.Zero, "entry 2 of term 2 is everywhere, yet another leader could still replace it");

        node.Receive(Accepted(A, 5, 3));
        node.Raft.CommitIndex.Should().Be(new LogIndex(3), "with the first entry of its own term all before it are committed");
    }

    // Raft §5.3: followers learn the commit index with the next AppendEntries. Here it is sent immediately, because their clients wait for
    // it.
    [Fact]
    public void Followers_are_notified_of_commits_immediately()
    {
        var node = new TestNode();
        node.BecomeSettledLeader();
        node.Propose();
        node.Drain();

        var told = node.Receive(Accepted(A, 1, 2)).Cast<AppendEntries>().ToList();

        told.Select(m => m.To).Should().Equal(A, B);
        told.Should().OnlyContain(m => m.LeaderCommit == new LogIndex(2) && m.Entries.Count == 0 && !m.WantsAnswer);
        node.Receive(Accepted(B, 1, 2)).Should().BeEmpty("it was told");
        node.Receive(Accepted(A, 1, 2)).Should().BeEmpty();
    }

    // Not part of Raft: a disk was replaced by an empty one, so a node lacks entries that it had confirmed.
    [Fact]
    public void A_follower_that_lost_its_log_receives_all_entries_again()
    {
        var node = new TestNode();
        node.BecomeSettledLeader();
        node.Propose();
        node.AllAccept();

        var probe = node.Receive(new AppendEntriesRejected(A, Me, new(1), LogOf(A), new(2), new(0), new(0), 0, MayVote: true))
            .OfType<AppendEntries>()
            .Single(m => m.To == A);

        (probe.PrevLogIndex.Value, probe.Entries.Count).Should().Be((0, 2));
        node.Raft.FollowerProgress.Single(f => f.Id == A).MatchIndex.Should().Be(LogIndex.Zero);
        node.Receive(Accepted(A, 1, 2));
        node.Raft.FollowerProgress.Single(f => f.Id == A).MatchIndex.Should().Be(new LogIndex(2));
        node.Raft.CommitIndex.Should().Be(new LogIndex(2));
    }

    // Raft §5.3: "the leader decrements nextIndex and retries"; "one entry per conflicting term" is skipped at once, on both sides.
    [Fact]
    public void Rejection_hints_skip_whole_terms()
    {
        var node = new TestNode(term: 6, log: [1, 1, 2, 2, 2, 5, 5]);
        node.BecomeLeader();

        // The follower has [1, 1, 3, 3, 3, 4]. For (7, 5), its last possible match is (6, 4).
        var retry = node.Receive(new AppendEntriesRejected(A, Me, new(7), LogOf(A), new(7), new(6), new(4), 0, MayVote: true))
            .Should()
            .ContainSingle()
            .Subject;
        retry
            .Should()
            .BeOfType<AppendEntries>()
            .Which.PrevLogIndex.Should()
            .Be(new LogIndex(5), "the leader's last entry of term 4 or less");

        // For (5, 2), it is (2, 1).
        retry = node.Receive(new AppendEntriesRejected(A, Me, new(7), LogOf(A), new(5), new(2), new(1), 0, MayVote: true))
            .Should()
            .ContainSingle()
            .Subject;
        retry.Should().BeOfType<AppendEntries>().Which.PrevLogIndex.Should().Be(new LogIndex(2));
        ((AppendEntries)retry).Entries.Select(e => e.Term.Value).Should().Equal(2, 2, 2, 5, 5, 7);
    }

    // Raft §5.3, on the follower.
    [Theory]
    [InlineData(9, 5, 6, 4)]
    [InlineData(6, 3, 5, 3)]
    [InlineData(4, 2, 2, 1)]
    [InlineData(6, 2, 2, 1)]
    [InlineData(1, 0, 0, 0)]
    public void Rejections_contain_the_last_possible_match(long prev, long prevTerm, long hint, long hintTerm)
    {
        var node = new TestNode(term: 6, log: [1, 1, 3, 3, 3, 4]);

        node.Ask<AppendEntriesRejected>(Append(A, 6, prev, prevTerm, [], round: 3))
            .Should()
            .Be(new AppendEntriesRejected(Me, A, new(6), MyLog, new(prev), new(hint), new(hintTerm), 3, MayVote: true));
    }

    // Raft §5.3: a late rejection does not apply to entries sent since.
    [Fact]
    public void Delayed_rejections_are_ignored()
    {
        var node = new TestNode(term: 6, log: [1, 1, 1, 1]);
        node.BecomeLeader();
        node.Receive(new AppendEntriesRejected(A, Me, new(7), LogOf(A), new(4), new(2), new(1), 0, MayVote: true)).Should().ContainSingle();

        node.Receive(new AppendEntriesRejected(A, Me, new(7), LogOf(A), new(4), new(2), new(1), 0, MayVote: true))
            .Should()
            .BeEmpty("doubled, while the retry is out");
        node.Receive(Accepted(A, 7, 5));
        node.Receive(new AppendEntriesRejected(A, Me, new(7), LogOf(A), new(2), new(1), new(1), 0, MayVote: true))
            .Should()
            .BeEmpty("before what is known to match");
    }

    // Raft §5.3: "the leader retries AppendEntries RPCs indefinitely". A lost probe is repeated after the next heartbeat's response.
    [Fact]
    public void Lost_probes_are_repeated()
    {
        var node = new TestNode(log: [1], term: 1);
        node.BecomeLeader();
        node.Propose();
        node.Drain().OfType<AppendEntries>().Should().BeEmpty("the probe with the no-op is out");

        node.Tick(DefaultOptions.HeartbeatTicks).OfType<AppendEntries>().Should().OnlyContain(m => m.Entries.Count == 0);
        var sent = node.Receive(Accepted(A, 2, 1)).OfType<AppendEntries>().Single();

        sent.Entries.Select(e => e.Index.Value).Should().Equal(2, 3);
    }

    // Raft §5.3: the next heartbeat detects lost entries, and they are sent again.
    [Fact]
    public void Lost_entries_are_sent_again()
    {
        var node = new TestNode();
        node.BecomeSettledLeader();
        node.Propose();
        node.Propose();
        node.Drain().OfType<AppendEntries>().Count(m => m.To == A).Should().Be(2);

        var heartbeat = node.Tick(DefaultOptions.HeartbeatTicks).OfType<AppendEntries>().First(m => m.To == A);
        heartbeat.PrevLogIndex.Should().Be(new LogIndex(3));
        var again = node.Receive(new AppendEntriesRejected(A, Me, new(1), LogOf(A), new(3), new(1), new(1), 0, MayVote: true))
            .OfType<AppendEntries>()
            .Single();

        again.PrevLogIndex.Should().Be(new LogIndex(1));
        again.Entries.Should().HaveCount(2);
    }

    // Thesis §10.2.1: once the logs are known to match, entries are pipelined up to a limit.
    [Fact]
    public void Pipelining_stops_at_the_limit_of_messages_in_flight()
    {
        var node = new TestNode(options: DefaultOptions with { InflightMessagesMax = 3 });
        node.BecomeSettledLeader();
        for (var i = 0; i < 5; i++)
        {
            node.Propose().Should().BeTrue();
        }

        node.Drain().OfType<AppendEntries>().Where(m => m.To == A).Select(m => m.Entries.Single().Index.Value).Should().Equal(2, 3, 4);

        node.Receive(Accepted(A, 1, 2))
            .OfType<AppendEntries>()
            .Where(m => m.To == A && m.Entries.Count > 0)
            .SelectMany(m => m.Entries.Select(e => e.Index.Value))
            .Should()
            .Equal([5, 6], "what waits goes together");
    }

    // Raft §5.3: until the matching index is known, only one message is sent at a time.
    [Fact]
    public void Probing_sends_one_message_at_a_time()
    {
        var node = new TestNode();
        node.BecomeLeader();

        node.Propose();
        node.Propose();

        node.Drain().Should().BeEmpty();
    }

    // The size limit for messages applies to their entries, but each message may contain at least one entry.
    [Fact]
    public void Append_messages_respect_the_byte_limit()
    {
        var node = new TestNode(options: DefaultOptions with { AppendBytesMax = 100 });
        node.BecomeLeader();
        foreach (var bytes in new[] { 60, 40, 1, 500, 50 })
        {
            node.Propose(bytes);
        }

        node.Drain();
        var sent = node.Receive(Accepted(A, 1, 1)).OfType<AppendEntries>().Where(m => m.To == A && m.Entries.Count > 0);

        sent.Select(m => string.Join(' ', m.Entries.Select(e => e.Data.Length))).Should().Equal("60 40", "1", "500", "50");
    }

    // Raft §5.3: a proposal is valid only for one term and index, because the leader has already executed the command for exactly that
    // entry.
    [Fact]
    public void Proposals_require_the_current_term_and_next_index()
    {
        var node = new TestNode(term: 1);
        node.Raft.TryPropose(new(1), new(1), default).Should().BeFalse("a follower has no say");
        node.BecomeLeader();

        node.Raft.TryPropose(new(1), new(2), default).Should().BeFalse();
        node.Raft.TryPropose(new(2), new(1), default).Should().BeFalse();
        node.Raft.TryPropose(new(2), new(3), default).Should().BeFalse();
        node.Raft.LastIndex.Should().Be(new LogIndex(1));
        node.Raft.TryPropose(new(2), new(2), default).Should().BeTrue();
        node.Raft.TryPropose(new(2), new(2), default).Should().BeFalse("the place is taken");
        node.Raft.LastIndex.Should().Be(new LogIndex(2));
    }
}
