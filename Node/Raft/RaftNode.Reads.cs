namespace DistDb.Node.Raft;

/// <summary>
/// Linearizable reads without log entries (thesis §6.4). The leader records its commit index and lets a majority confirm that it is still
/// the leader. Any node that has applied that index may then read. One round of heartbeats confirms all earlier reads.
/// </summary>
internal sealed partial class RaftNode
{
    // Reads that wait for their round's majority, oldest first.
    private readonly Queue<PendingRead> _pendingReads = new();

    // Reads that arrived before this leader committed an entry of its term. Until then it may not know the latest commit index.
    private readonly List<(NodeId From, long Context, bool WantsLease)> _earlyReads = [];
    private long _readRound;

    // Null unless this node leads, and its owner has a clock.
    private LeaseHolders? _leases;

    /// <summary>
    /// The time for leases; null if no node of the cluster uses any. The owner must read its clock after the next inputs have arrived.
    /// Ticks would not do: those of a pause are caught up at once, and would end a wait that has only just begun.
    /// </summary>
    public TimeSpan? Now { get; set; }

    /// <summary>
    /// The last entry that another node may commit with the help of this one. Later entries are this node's own, and another leader could
    /// commit those only together with an entry of its term. A restarted node does not remember what it has committed itself, so it begins
    /// with the end of its log.
    /// </summary>
    public LogIndex LastReceived { get; private set; }

    /// <summary>
    /// Whether no node has committed anything after <see cref="CommitIndex"/>, so that this node can serve linearizable reads without a
    /// leader or a clock. That is so if it is one of two voters, and knows that all entries it has received are committed: every majority
    /// includes this node, until it receives the announcement of a change (docs/design/transactions.md).
    /// </summary>
    public bool KnowsAllCommits =>
        _voters.Length == 2
        && !Membership.AnnouncesChange
        && MayCampaign
        && Membership.Members.All(m => !m.IsVoter || m.LogId != 0)
        && LogIndex.Max(LastReceived, MembershipIndex) <= CommitIndex;

    /// <summary>Whether a commit may wait for the end of a lease, which no message will report.</summary>
    private bool WaitsForLease => _leases?.OnMajority > CommitIndex;

    /// <summary>
    /// Requests an index for a linearizable read. The result is in <see cref="Ready.Reads"/> with <paramref name="context"/>. It never
    /// arrives if leadership or messages are lost; repeat the request in that case. False if no leader is known.
    /// </summary>
    /// <param name="context">Must be unique, also across restarts of this node. It is the only identification of the response, and a late
    /// response must not confirm a new read.</param>
    /// <param name="wantsLease">Whether to ask for a lease too. All nodes that can become the leader must know leases.</param>
    public bool RequestRead(long context, bool wantsLease = false)
    {
        CheckNotBusy();
        if (Role == Role.Leader)
        {
            BeginRead(Id, context, wantsLease);
            return true;
        }

        if (Leader is not { } leader)
        {
            return false;
        }

        // A node that may not vote may have lost its log, and with it entries that the leader takes for confirmed.
        _earlyMessages.Add(new ReadIndexRequest(Id, leader, Term, context, wantsLease && MayVote));
        return true;
    }

    private void OnReadIndexRequest(ReadIndexRequest m)
    {
        if (Role == Role.Leader)
        {
            BeginRead(m.From, m.Context, m.WantsLease);
        }
    }

    private void BeginRead(NodeId from, long context, bool wantsLease)
    {
        if (CommitIndex < TermStart)
        {
            _earlyReads.Add((from, context, wantsLease));
            return;
        }

        // The hold begins now, not with the answer. Otherwise the holder could lack an entry that is committed during the round.
        var read = new ReadState(context, CommitIndex, wantsLease && TryGrantLease(from));
        if (IsSingleVoter)
        {
            AnswerRead(from, read);
            return;
        }

        _readRound++;
        _pendingReads.Enqueue(new(from, read, _readRound));
        BroadcastHeartbeat();
    }

    /// <summary>A learner gets only committed entries, so no commit can wait for it.</summary>
    private bool TryGrantLease(NodeId reader) =>
        _leases is not null
        && (
            reader == Id
            || (
                _voters.Contains(reader)
                && _progress[reader] is { MayVote: true, IsFull: false } progress
                && _leases.TryGrant(reader, CommitIndex.Value - progress.MatchIndex.Value, Now!.Value)
            )
        );

    private void StartDeferredReads()
    {
        if (_earlyReads.Count == 0 || CommitIndex < TermStart)
        {
            return;
        }

        var waiting = _earlyReads.ToList();
        _earlyReads.Clear();
        foreach (var (from, context, wantsLease) in waiting)
        {
            BeginRead(from, context, wantsLease);
        }
    }

    private void ConfirmReads(Progress progress, long round)
    {
        if (progress.MayVote)
        {
            progress.ReadRoundConfirmed = Math.Max(progress.ReadRoundConfirmed, round);
            AnswerConfirmedReads();
        }
    }

    private void AnswerConfirmedReads()
    {
        while (_pendingReads.Count > 0)
        {
            var read = _pendingReads.Peek();
            var confirmed = _voters.Count(v => v == Id || _progress[v].ReadRoundConfirmed >= read.Round);
            if (confirmed < Quorum.Size(_voters.Length))
            {
                return;
            }

            _pendingReads.Dequeue();
            AnswerRead(read.From, read.State);
        }
    }

    private void AnswerRead(NodeId from, ReadState read)
    {
        if (from == Id)
        {
            _reads.Add(read);
        }
        else
        {
            _earlyMessages.Add(new ReadIndexResponse(Id, from, Term, read.Context, read.Index, read.IsLease));
        }
    }

    private void ForgetReads()
    {
        _pendingReads.Clear();
        _earlyReads.Clear();
        (_readRound, _leases) = (0, null);
    }

    private readonly record struct PendingRead(NodeId From, ReadState State, long Round);
}
