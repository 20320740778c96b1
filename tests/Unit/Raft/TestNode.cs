using DistDb.Node.Raft;
using DistDb.Tests.RaftSimulator;

namespace DistDb.Tests.Unit.Raft;

/// <summary>Node 0 of a cluster. The test plays the other nodes: it sends messages to node 0 and receives its responses.</summary>
internal sealed class TestNode
{
    public static readonly NodeId Me = new(0);
    public static readonly NodeId A = new(1);
    public static readonly NodeId B = new(2);
    public static readonly NodeId C = new(3);
    public static readonly NodeId D = new(4);

    public static readonly RaftOptions DefaultOptions = new()
    {
        HeartbeatTicks = 2,
        ElectionTimeoutTicksMin = 10,
        ElectionTimeoutTicksMax = 20,
        TermGapMax = 0,
    };

    /// <summary>Identity of this node's log.</summary>
    public const ulong MyLog = 100;

    /// <param name="voterCount">Number of voters, including this node.</param>
    /// <param name="term">Term at startup.</param>
    /// <param name="votedFor">Vote in that term.</param>
    /// <param name="log">Terms of the entries on disk.</param>
    /// <param name="logBase">Index and term after which a compacted log starts.</param>
    /// <param name="commit">Commit index known at startup.</param>
    /// <param name="options">Options, if different from <see cref="DefaultOptions"/>.</param>
    /// <param name="seed">Seed for the election timeouts.</param>
    /// <param name="initial">Initial configuration, if it does not only contain voters.</param>
    /// <param name="isVotingSuspended">Whether the log is new and must not vote yet.</param>
    /// <param name="entries">Entries on disk, if their terms are not sufficient.</param>
    public TestNode(
        int voterCount = 3,
        long term = 0,
        NodeId? votedFor = null,
        long[]? log = null,
        long commit = 0,
        (long Index, long Term) logBase = default,
        RaftOptions? options = null,
        int seed = 1,
        Membership? initial = null,
        bool isVotingSuspended = false,
        Entry[]? entries = null
    )
    {
        Disk.InstallBase(new(logBase.Index), new(logBase.Term));
        Disk.Write(new HardState(new(term), votedFor), entries ?? Entries(logBase.Index + 1, log ?? []));
        initial ??= Membership.OfVoters(Enumerable.Range(0, voterCount).Select(i => new NodeId(i)));
        Raft = new(Me, MyLog, initial, isVotingSuspended, Disk.HardState, Disk, new(commit), options ?? DefaultOptions, new(seed));
    }

    public RaftNode Raft { get; }

    public MemoryLogStore Disk { get; } = new();

    /// <summary>Reads confirmed so far.</summary>
    public List<ReadState> Reads { get; } = [];

    /// <summary>Messages rejected so far.</summary>
    public List<Refusal> Refusals { get; } = [];

    /// <summary>Snapshots requested so far, as the minimum index that they must contain.</summary>
    public List<long> SnapshotsWanted { get; } = [];

    public IEnumerable<long> DiskTerms => Disk.Entries.Select(e => e.Term.Value);

    /// <summary>Creates entries with the given terms, starting at index <paramref name="from"/>.</summary>
    public static Entry[] Entries(long from, params long[] terms) => [.. terms.Select((t, i) => Entry(from + i, t))];

    public static Entry Entry(long index, long term, int bytes = 1) => new(new(index), new(term), EntryKind.Command, new byte[bytes]);

    public static Entry Configuration(long index, long term, Membership membership) =>
        new(new(index), new(term), EntryKind.Configuration, MembershipCodec.Encode(membership));

    /// <summary>Creates a configuration of voters whose logs have the identities 100, 101 and so on, starting with this node.</summary>
    public static Membership Voters(int count) =>
        new(Enumerable.Range(0, count).Select(i => new Member(new(i), IsVoter: true, LogOf(new(i)), "")));

    public static Member Voter(NodeId id, ulong logId) => new(id, IsVoter: true, logId, "");

    public static Member Learner(NodeId id, ulong logId) => new(id, IsVoter: false, logId, "");

    public static AppendEntries Append(
        NodeId from,
        long term,
        long prev,
        long prevTerm,
        Entry[] entries,
        long commit = 0,
        long round = 0,
        bool wantsAnswer = true
    ) => new(from, Me, new(term), new(prev), new(prevTerm), entries, new(commit), round, wantsAnswer);

    /// <summary>The identity of a node's original log, as in <see cref="Voters"/>.</summary>
    public static ulong LogOf(NodeId node) => MyLog + (ulong)node.Value;

    public static AppendEntriesAccepted Accepted(
        NodeId from,
        long term,
        long match,
        long round = 0,
        bool mayVote = true,
        ulong? logId = null
    ) => new(from, Me, new(term), logId ?? LogOf(from), new(match), round, mayVote);

    public static RequestVote VoteRequest(NodeId from, long term, long last = 0, long lastTerm = 0, bool isTransfer = false) =>
        new(from, Me, new(term), new(last), new(lastTerm), isTransfer);

    public static RequestVoteResponse Vote(
        NodeId from,
        long term,
        bool granted = true,
        ulong? logId = null,
        long commit = 0,
        long commitTerm = 0
    ) => new(from, Me, new(term), logId ?? LogOf(from), granted, new(commit), new(commitTerm));

    public static PreVote PreVoteRequest(NodeId from, long term, long last = 0, long lastTerm = 0) =>
        new(from, Me, new(term), new(last), new(lastTerm));

    public static PreVoteResponse PreVoteAnswer(
        NodeId from,
        long term,
        bool granted = true,
        ulong? logId = null,
        long commit = 0,
        long commitTerm = 0
    ) => new(from, Me, new(term), logId ?? LogOf(from), granted, new(commit), new(commitTerm));

    /// <summary>Processes Ready until there is none left. Returns all messages in the order in which they are sent.</summary>
    public List<Message> Drain()
    {
        var sent = new List<Message>();
        while (Raft.HasReady)
        {
            var ready = Raft.TakeReady();
            sent.AddRange(ready.MessagesBeforeSync);
            Disk.Write(ready.HardState, ready.Entries);
            sent.AddRange(ready.Messages);
            Raft.Advance();
            Reads.AddRange(ready.Reads);
            Refusals.AddRange(ready.Refusals);
            if (ready.SnapshotWanted is { } index)
            {
                SnapshotsWanted.Add(index.Value);
            }
        }

        return sent;
    }

    /// <summary>Processes a message and returns the resulting messages.</summary>
    public List<Message> Receive(Message message)
    {
        Raft.Step(message);
        return Drain();
    }

    /// <summary>Processes a message and returns its only response.</summary>
    public T Ask<T>(Message message)
        where T : Message => Receive(message).Should().ContainSingle().Which.Should().BeOfType<T>().Subject;

    public List<Message> Tick(int count = 1)
    {
        var sent = new List<Message>();
        for (var i = 0; i < count; i++)
        {
            Raft.Tick();
            sent.AddRange(Drain());
        }

        return sent;
    }

    /// <summary>Advances the time until the node requests pre-votes.</summary>
    public List<Message> TimeOut()
    {
        for (var i = 0; i < 2 * DefaultOptions.ElectionTimeoutTicksMax; i++)
        {
            var sent = Tick();
            if (sent.OfType<PreVote>().Any() || Raft.Role == Role.Leader)
            {
                return sent;
            }
        }

        throw new InvalidOperationException("The node did not time out.");
    }

    /// <summary>Wins the pre-vote and requests votes.</summary>
    public List<Message> BecomeCandidate()
    {
        TimeOut();
        var sent = new List<Message>();
        foreach (var voter in Majority())
        {
            sent.AddRange(Receive(PreVoteAnswer(voter, Raft.Term.Value + 1)));
        }

        Raft.Role.Should().Be(Role.Candidate);
        return sent;
    }

    /// <summary>Wins an election. The no-op entry is sent but not confirmed.</summary>
    public List<Message> BecomeLeader()
    {
        BecomeCandidate();
        var sent = new List<Message>();
        foreach (var voter in Majority())
        {
            sent.AddRange(Receive(Vote(voter, Raft.Term.Value)));
        }

        Raft.Role.Should().Be(Role.Leader);
        return sent;
    }

    /// <summary>Wins an election; all nodes then confirm all entries.</summary>
    public void BecomeSettledLeader()
    {
        BecomeLeader();
        AllAccept();
        Raft.CommitIndex.Should().Be(Raft.LastIndex);
    }

    public void AllAccept()
    {
        foreach (var member in Raft.Membership.Members.Where(m => m.Id != Me))
        {
            Receive(Accepted(member.Id, Raft.Term.Value, Raft.LastIndex.Value, logId: member.LogId == 0 ? null : member.LogId));
        }
    }

    public bool Propose(int bytes = 1) => Raft.TryPropose(Raft.Term, Raft.LastIndex.Next, new byte[bytes]);

    public bool ProposeMembership(Membership membership) => Raft.TryProposeMembership(Raft.Term, Raft.LastIndex.Next, membership);

    /// <summary>Proposes a configuration, commits it, and replicates it to all nodes.</summary>
    public void Settle(Membership membership)
    {
        ProposeMembership(membership).Should().BeTrue();
        AllAccept();
        AllAccept();
        Raft.CommitIndex.Should().Be(Raft.LastIndex);
    }

    // Enough other voters for a majority with this node.
    private IEnumerable<NodeId> Majority() => Raft.Membership.Voters.Where(v => v != Me).Take(Raft.Membership.Voters.Count() / 2);
}
