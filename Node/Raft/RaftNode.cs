namespace DistDb.Node.Raft;

/// <summary>
/// The Raft state machine of one node. It is deterministic, and has no clock, random numbers, disk or network of its own. The caller
/// changes its state with <see cref="Step"/>, <see cref="Tick"/>, <see cref="TryPropose"/> and <see cref="RequestRead"/>, and then calls
/// <see cref="TakeReady"/> to get the resulting work. Not thread safe.
/// <para>In addition to the algorithm of the paper, it implements pre-vote and check-quorum (thesis §6.2, §9.6), so that an isolated node
/// does not disturb the others and an isolated leader steps down. It also supports leadership transfer (thesis §3.10), pipelined entries
/// with conflict hints, ReadIndex (thesis §6.4), and single-server membership changes with learners (thesis §4).</para>
/// <para>No message from a peer can crash the node. A message that a correct node would never send is ignored and reported in
/// <see cref="Ready.Refusals"/>. If the node's log conflicts with the cluster's, that is detected before it can do harm
/// (<see cref="Conflict"/>).</para>
/// </summary>
internal sealed partial class RaftNode
{
    // Far higher than any number of elections can reach, and far below an overflow.
    private const long TermMax = 1L << 62;

    private readonly RaftOptions _options;
    private readonly RaftLog _log;
    private readonly Random _random;
    private readonly ulong _logId;
    private readonly List<Message> _messages = [];
    private readonly List<Message> _earlyMessages = [];
    private readonly List<ReadState> _reads = [];
    private readonly List<Refusal> _refusals = [];

    private HardState _persistedHardState;
    private LogIndex _commitHandedOut;
    private LogIndex? _snapshotWanted;
    private NodeId[] _voters = [];
    private bool _isVotingSuspended;
    private bool _readyTaken;

    // Ticks since the last message from a leader, or since an election began. On a leader, ticks since the last check for a majority.
    private int _electionElapsed;
    private int _electionTimeout;
    private int _heartbeatElapsed;

    /// <param name="logId">The id of <paramref name="store"/>; see <see cref="Member.LogId"/>.</param>
    /// <param name="initial">The membership until a configuration entry is in the log; empty for a node that joins a cluster.</param>
    /// <param name="isVotingSuspended">Whether the log is new and it is not known yet whether the cluster is new as well; see
    /// <see cref="AllowVoting"/>.</param>
    /// <param name="hardState">The last written state, or default.</param>
    /// <param name="commitIndex">An index known to be committed, such as the last one that was applied durably; zero if none.</param>
    /// <param name="random">The only source of randomness, used for election timeouts and terms.</param>
    public RaftNode(
        NodeId id,
        ulong logId,
        Membership initial,
        bool isVotingSuspended,
        HardState hardState,
        ILogStore store,
        LogIndex commitIndex,
        RaftOptions options,
        Random random
    )
    {
        Id = id;
        _logId = logId;
        _isVotingSuspended = isVotingSuspended;
        _log = new(store, initial);
        Membership = _log.Memberships.Current;
        _voters = [.. Membership.Voters];
        _options = options;
        _random = random;
        _persistedHardState = hardState;
        Term = hardState.Term;
        VotedFor = hardState.VotedFor;
        CommitIndex = commitIndex;
        _commitHandedOut = commitIndex;
        LastReceived = _log.LastIndex;
        Invariant.Check(commitIndex <= _log.LastIndex, "committed entries are in the log");
        Invariant.Check(commitIndex >= _log.BaseIndex, "entries removed from the log were committed and applied");
        ShortenElectionTimer();
    }

    public NodeId Id { get; }

    public Term Term { get; private set; }

    public NodeId? VotedFor { get; private set; }

    public Role Role { get; private set; } = Role.Follower;

    /// <summary>The leader of <see cref="Term"/> as far as this node knows.</summary>
    public NodeId? Leader { get; private set; }

    /// <summary>All entries up to this one are committed permanently.</summary>
    public LogIndex CommitIndex { get; private set; }

    /// <summary>The index of the last entry, written to disk or not.</summary>
    public LogIndex LastIndex => _log.LastIndex;

    /// <summary>Whether <see cref="TakeReady"/> would return any work.</summary>
    public bool HasReady =>
        !_readyTaken
        && (
            _earlyMessages.Count > 0
            || _messages.Count > 0
            || _reads.Count > 0
            || _refusals.Count > 0
            || _snapshotWanted is not null
            || _log.Unstable.Count > 0
            || CommitIndex > _commitHandedOut
            || new HardState(Term, VotedFor) != _persistedHardState
        );

    /// <summary>
    /// Whether another node should preferably be leader. This node then starts elections later, by the longest timeout of the others, so
    /// that one of them starts first if possible. It still votes, and becomes leader if no other node does.
    /// </summary>
    public bool HasLowPriority { get; set; }

    /// <summary>
    /// Whether the owner has no room for more entries. This node then treats the leader's entries as heartbeats, and asks for no others. It
    /// still votes and confirms reads. If it ignored the messages instead, the leader would send them again and again.
    /// </summary>
    public bool IsFull { get; set; }

    /// <summary>
    /// Whether there is no connection to <see cref="Leader"/>. Its process has probably ended, so this node waits for it only a third of
    /// the usual time. A mistake is harmless, because an election requires pre-votes from a majority (docs/design/log.md).
    /// </summary>
    public bool IsLeaderDisconnected { get; set; }

    /// <summary>Ticks until the next timer may fire, at least 1. Earlier ticks have no effect unless a message arrives.</summary>
    public int TicksUntilDue =>
        Math.Max(
            1,
            WaitsForLease ? 1
                : Role == Role.Leader
                    ? Math.Min(_options.HeartbeatTicks - _heartbeatElapsed, _options.ElectionTimeoutTicksMin - _electionElapsed)
                : ElectionTimeoutTicks - _electionElapsed
        );

    private bool IsSingleVoter => _voters.Length == 1;

    private int ElectionTimeoutTicks => Shortened(_electionTimeout) + (HasLowPriority ? _options.ElectionTimeoutTicksMax : 0);

    /// <summary>Advances the time by one tick.</summary>
    public void Tick()
    {
        CheckNotBusy();
        _electionElapsed++;
        if (Role == Role.Leader)
        {
            TickLeader();
        }
        else if (_electionElapsed >= ElectionTimeoutTicks)
        {
            StartPreVote();
        }
    }

    public void Step(Message message)
    {
        CheckNotBusy();
        Invariant.Check(message.To == Id, "messages are delivered to their recipient");
        if (message.From == Id || Conflict is not null || (message is Answer answer && IsVoid(answer)))
        {
            return;
        }

        if (message.Term.Value is < 0 or > TermMax)
        {
            Refuse(message.From, $"its term {message.Term} is impossibly high");
            return;
        }

        if (message.Term > Term && !StepHigherTerm(message))
        {
            return;
        }

        if (message.Term < Term)
        {
            AnswerLowerTerm(message);
            return;
        }

        switch (message)
        {
            case PreVote m:
                OnPreVote(m);
                break;
            case PreVoteResponse m:
                OnPreVoteResponse(m);
                break;
            case RequestVote m:
                OnRequestVote(m);
                break;
            case RequestVoteResponse m:
                OnRequestVoteResponse(m);
                break;
            case AppendEntries m:
                OnAppendEntries(m);
                break;
            case InstallSnapshot m:
                OnInstallSnapshot(m);
                break;
            case AppendEntriesAccepted m:
                OnAppendEntriesAccepted(m);
                break;
            case AppendEntriesRejected m:
                OnAppendEntriesRejected(m);
                break;
            case ReadIndexRequest m:
                OnReadIndexRequest(m);
                break;
            case ReadIndexResponse m:
                _reads.Add(new(m.Context, m.Index, m.IsLease));
                break;
            case TimeoutNow:
                OnTimeoutNow();
                break;
            default:
                throw new InvariantViolationException($"every message type is handled, including {message.GetType().Name}");
        }
    }

    /// <summary>Returns the pending work; see <see cref="Ready"/> for the order. Call <see cref="Advance"/> before the next call.</summary>
    public Ready TakeReady()
    {
        CheckNotBusy();
        _readyTaken = true;
        var hardState = new HardState(Term, VotedFor);

        // Do not send messages that depend on a term before that term is on disk. The only voter of a cluster becomes leader by its own
        // vote; after a crash, it could otherwise lead the same term again with other entries.
        var isTermWritten = hardState == _persistedHardState;
        var ready = new Ready
        {
            HardState = isTermWritten ? null : hardState,
            Entries = [.. _log.Unstable],
            MessagesBeforeSync = isTermWritten ? [.. _earlyMessages] : [],
            Messages = isTermWritten ? [.. _messages] : [.. _earlyMessages, .. _messages],
            CommitIndex = CommitIndex,
            Reads = [.. _reads],
            Refusals = [.. _refusals],
            SnapshotWanted = _snapshotWanted,
        };
        _persistedHardState = hardState;
        _commitHandedOut = CommitIndex;
        _earlyMessages.Clear();
        _messages.Clear();
        _reads.Clear();
        _refusals.Clear();
        _snapshotWanted = null;
        return ready;
    }

    /// <summary>Confirms that the last <see cref="Ready"/> was processed and its data is on disk. No input is allowed in between.</summary>
    public void Advance()
    {
        Invariant.Check(_readyTaken, "Advance follows TakeReady");
        _readyTaken = false;
        _log.MarkStable();
        if (Role == Role.Leader)
        {
            AdvanceCommitIndex();
        }
    }

    /// <summary>Rules for messages with a newer term (Raft §5.1, thesis §4.2.3, §9.6). False if the message must be ignored.</summary>
    private bool StepHigherTerm(Message message)
    {
        switch (message)
        {
            case PreVote:
            case PreVoteResponse { Granted: true }:
                // The term of a possible election, which no node has entered yet.
                return true;
            case RequestVote { IsTransfer: false } when HasActiveLeader:
                // A node that cannot reach the leader must not depose it while others can.
                return false;
            case AppendEntries or InstallSnapshot:
                BecomeFollower(message.Term, message.From);
                return true;
            default:
                BecomeFollower(message.Term, null);
                return true;
        }
    }

    /// <summary>Reports the current term to a sender with an outdated one. Drops all other messages from earlier terms.</summary>
    private void AnswerLowerTerm(Message message)
    {
        switch (message)
        {
            case AppendEntries m:
                Reject(m.From, m.PrevLogIndex, _log.LastIndex, readRound: 0);
                break;
            case InstallSnapshot m:
                Reject(m.From, m.BaseIndex, _log.LastIndex, readRound: 0);
                break;
            case PreVote m:
                _messages.Add(new PreVoteResponse(Id, m.From, Term, _logId, Granted: false, CommitIndex, CommitTerm));
                break;
            case RequestVote m:
                _messages.Add(new RequestVoteResponse(Id, m.From, Term, _logId, Granted: false, CommitIndex, CommitTerm));
                break;
            default:
                break;
        }
    }

    /// <summary>Ignores and reports a message that no correct node sends.</summary>
    private void Refuse(NodeId peer, string reason) => _refusals.Add(new(peer, reason));

    private void CheckNotBusy() => Invariant.Check(!_readyTaken, "a Ready is completed before the next step");

    /// <summary>Whether this node is the leader, or received a message from a leader within the shortest election timeout.</summary>
    private bool HasActiveLeader =>
        Role == Role.Leader || (Leader is not null && _electionElapsed < Shortened(_options.ElectionTimeoutTicksMin));

    private int Shortened(int ticks) => Leader is not null && IsLeaderDisconnected ? ticks / 3 : ticks;

    private void BecomeFollower(Term term, NodeId? leader)
    {
        Invariant.Check(term >= Term, "terms never decrease");
        if (term > Term)
        {
            Term = term;
            VotedFor = null;
        }

        Role = Role.Follower;
        Leader = leader;
        ResetElectionTimer();
        ForgetLeadership();
    }

    private void ResetElectionTimer()
    {
        _electionElapsed = 0;
        _electionTimeout = _random.Next(_options.ElectionTimeoutTicksMin, _options.ElectionTimeoutTicksMax);
    }

    /// <summary>
    /// Shortens the election timeout of a node without a known leader. Pre-votes depose no leader, so the node need not wait for a full
    /// election timeout. It has just started, or the other nodes could not be reached yet, or they still knew a leader that has disappeared
    /// since (docs/design/log.md).
    /// </summary>
    private void ShortenElectionTimer()
    {
        _electionElapsed = 0;
        _electionTimeout = IsSingleVoter && MayCampaign ? 1 : _random.Next(_options.HeartbeatTicks, _options.ElectionTimeoutTicksMin);
    }
}
