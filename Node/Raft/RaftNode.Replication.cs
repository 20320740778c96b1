namespace DistDb.Node.Raft;

/// <summary>Log replication (Raft §5.3, §5.4.2).</summary>
internal sealed partial class RaftNode
{
    private readonly SortedDictionary<NodeId, Progress> _progress = [];
    private NodeId? _transferTarget;
    private bool _isTransferElection;

    /// <summary>Whether this node leads because the previous leader has transferred its leadership (thesis §3.10).</summary>
    public bool LeadsByTransfer => Role == Role.Leader && _isTransferElection;

    /// <summary>On a leader, the index of the no-op entry of its term; otherwise zero.</summary>
    public LogIndex TermStart { get; private set; }

    /// <summary>The leader's view of each other member; empty for other roles.</summary>
    public IEnumerable<FollowerState> FollowerProgress =>
        _progress
            .Where(p => p.Value.RemovedAt is null)
            .Select(p => new FollowerState(
                p.Key,
                Membership.IsVoter(p.Key),
                p.Value.LogId,
                p.Value.MatchIndex,
                p.Value.IsActive,
                FollowerMayVote(p.Key)
            ));

    /// <summary>Whether this leader is transferring leadership and therefore rejects proposals.</summary>
    public bool IsTransferring => _transferTarget is not null;

    /// <summary>
    /// Appends a command if this node is the leader of <paramref name="term"/>, is not transferring leadership, and
    /// <paramref name="index"/> is the next index of its log. False means that nothing was appended and nothing will be by this call.
    /// </summary>
    public bool TryPropose(Term term, LogIndex index, ReadOnlyMemory<byte> data)
    {
        CheckNotBusy();
        if (!MayPropose(term, index))
        {
            return false;
        }

        AppendOwn(EntryKind.Command, data);
        return true;
    }

    /// <summary>
    /// Transfers leadership to <paramref name="target"/>: sends it all missing entries, then requests that it start an election. Proposals
    /// are rejected during the transfer, which is aborted after an election timeout. False if this node is not the leader or the target is
    /// not another voter.
    /// </summary>
    public bool TransferLeadership(NodeId target)
    {
        CheckNotBusy();
        if (Role != Role.Leader || target == Id || !Membership.IsVoter(target))
        {
            return false;
        }

        var progress = _progress[target];
        if (_transferTarget is null)
        {
            // The target has a full timeout. Repeated requests neither extend it nor delay the check for a majority.
            _electionElapsed = 0;
        }

        _transferTarget = target;
        if (progress.MatchIndex == _log.LastIndex)
        {
            _earlyMessages.Add(new TimeoutNow(Id, target, Term));
        }
        else
        {
            SendEntries(target, progress);
        }

        return true;
    }

    private bool MayPropose(Term term, LogIndex index) =>
        Role == Role.Leader && Term == term && _transferTarget is null && index == _log.LastIndex.Next;

    private void BecomeLeader()
    {
        Role = Role.Leader;
        Leader = Id;
        _heartbeatElapsed = 0;
        _electionElapsed = 0;
        ForgetLeadership();
        foreach (var peer in Membership.Members.Where(m => m.Id != Id))
        {
            _progress.Add(peer.Id, new(_log.LastIndex.Next));
        }

        // This leader does not know who has a lease. But a majority has confirmed each one before it voted, so each began before now. If
        // its log is empty, no leader has committed anything, and so none has granted a lease.
        _leases = Now is { } now ? new(earlierEndAt: _log.LastIndex == LogIndex.Zero ? now : now + LeaseHolders.HoldTime) : null;

        // A leader may commit entries of earlier terms only together with one of its own (see AdvanceCommitIndex). Without this empty
        // entry, a write that the previous leader has acknowledged would stay invisible until some client writes again.
        TermStart = _log.LastIndex.Next;
        AppendOwn(EntryKind.NoOp, default);
    }

    private void ForgetLeadership()
    {
        _progress.Clear();
        _transferTarget = null;
        TermStart = LogIndex.Zero;
        ForgetReads();
    }

    private void AppendOwn(EntryKind kind, ReadOnlyMemory<byte> data)
    {
        _log.Append(new(_log.LastIndex.Next, Term, kind, data));
        FollowMembership();
        foreach (var (peer, progress) in _progress)
        {
            SendEntries(peer, progress);
        }
    }

    private void TickLeader()
    {
        if (_electionElapsed >= _options.ElectionTimeoutTicksMin)
        {
            _electionElapsed = 0;
            _transferTarget = null;
            if (!CheckMajority())
            {
                return;
            }
        }

        if (WaitsForLease)
        {
            AdvanceCommitIndex();
        }

        DropRemovedNodes();
        if (++_heartbeatElapsed >= _options.HeartbeatTicks)
        {
            BroadcastHeartbeat();
        }
    }

    /// <summary>Makes the leader step down if a majority does not respond (thesis §6.2), because there may be a new leader.</summary>
    private bool CheckMajority()
    {
        var active = _voters.Count(v => v == Id || _progress[v].RecentlyActive);
        if (active < Quorum.Size(_voters.Length))
        {
            BecomeFollower(Term, null);
            return false;
        }

        foreach (var progress in _progress.Values)
        {
            progress.Looked();
        }

        return true;
    }

    private void BroadcastHeartbeat()
    {
        _heartbeatElapsed = 0;
        foreach (var (peer, progress) in _progress)
        {
            // Send no entries, even if there are some: the response shows whether the follower lacks them, and then they are sent.
            SendAppend(peer, progress, [], wantsAnswer: true);
        }
    }

    /// <summary>Sends as many entries as the follower's window allows. False if none were sent.</summary>
    private bool SendEntries(NodeId peer, Progress progress)
    {
        var sent = false;
        var last = LastEntryFor(peer);
        while (
            !NeedsSnapshot(progress)
            && !progress.IsFull
            && progress.NextIndex <= last
            && (progress.IsProbing ? !progress.ProbeSent : progress.InflightCount < _options.InflightMessagesMax)
        )
        {
            var entries = _log.Read(progress.NextIndex, last, _options.AppendBytesMax);
            SendAppend(peer, progress, entries, wantsAnswer: true);
            progress.Sent(entries[^1].Index);
            sent = true;
        }

        return sent;
    }

    private bool NeedsSnapshot(Progress progress) => progress.NextIndex <= _log.BaseIndex;

    /// <summary>Whether the follower can use a newer commit index now.</summary>
    private bool LacksCommit(Progress progress) => !progress.IsProbing && !NeedsSnapshot(progress) && progress.CommitSent < CommitIndex;

    private void SendAppend(NodeId peer, Progress progress, IReadOnlyList<Entry> entries, bool wantsAnswer)
    {
        var prev = progress.NextIndex.Previous;
        _earlyMessages.Add(
            NeedsSnapshot(progress)
                ? new InstallSnapshot(Id, peer, Term, _log.BaseIndex, _log.TermAt(_log.BaseIndex)!.Value, _readRound)
                : new AppendEntries(Id, peer, Term, prev, _log.TermAt(prev)!.Value, entries, CommitIndex, _readRound, wantsAnswer)
        );
        progress.CommitSent = CommitIndex;
    }

    /// <summary>
    /// Commits entries that a majority has on disk. Counts replicas only for entries of the current term; earlier entries are committed
    /// with them (Raft §5.4.2, Figure 8).
    /// </summary>
    private void AdvanceCommitIndex()
    {
        // The leader sends entries while its own disk is still writing them, so it counts itself only for those that are synced. Otherwise
        // one follower and the leader's memory would be a majority, and a power failure of the leader would leave an acknowledged write on
        // one disk.
        var stable = _log.Unstable.Count > 0 ? _log.Unstable[0].Index.Previous : _log.LastIndex;
        Span<long> match = stackalloc long[_voters.Length];
        for (var i = 0; i < _voters.Length; i++)
        {
            match[i] = _voters[i] == Id ? stable.Value : _progress[_voters[i]].QuorumMatchIndex.Value;
        }

        var reached = new LogIndex(Quorum.Reached(match));
        reached = _leases?.Limit(reached, _progress, Now!.Value) ?? reached;

        // An entry of an earlier term is not safe just because a majority has it. Say node 2 once led a later term, and wrote another entry
        // at that index before it failed. Its log counts as newer, so it can still be elected, and overwrite the entry. Once an entry of
        // this term is on a majority too, node 2 no longer gets their votes.
        if (reached <= CommitIndex || _log.TermAt(reached) != Term)
        {
            return;
        }

        CommitIndex = reached;
        StartDeferredReads();

        // Send the commit index immediately, not with the next heartbeat, because a follower answers a client's write only after it has
        // applied it. Learners receive the entries only now.
        foreach (var (peer, progress) in _progress)
        {
            if (!SendEntries(peer, progress) && LacksCommit(progress))
            {
                SendAppend(peer, progress, [], wantsAnswer: false);
            }
        }
    }

    /// <summary>
    /// Call this after a snapshot replaced the owner's state. The log on disk must then have the snapshot's entry or begin just after it,
    /// and has later entries only if it had that very entry before. Call it between <see cref="Advance"/> and the next input.
    /// <para>When the sender created the snapshot, its term must not have been later than the term that this node has on disk. Otherwise
    /// the leader that this node still follows may never have had those entries, and this node would append that leader's entries after
    /// them.</para>
    /// </summary>
    /// <param name="index">The last entry included in the snapshot; the store's <see cref="ILogStore.BaseIndex"/> or later.</param>
    public void SnapshotInstalled(LogIndex index)
    {
        CheckNotBusy();
        Invariant.Check(_log.Unstable.Count == 0, "a snapshot is installed only when all entries are on disk");
        Invariant.Check(index >= _log.BaseIndex && index <= _log.LastIndex, "the log begins where the snapshot ends");
        CommitIndex = LogIndex.Max(CommitIndex, index);
        _commitHandedOut = LogIndex.Max(_commitHandedOut, index);
        LastReceived = _log.LastIndex;
        _log.Memberships.Reload();
        FollowMembership();
        if (Role == Role.Follower && Leader is { } leader)
        {
            // Do not report a match. The snapshot may come from another node, so the leader's next message must compare the logs.
            Reject(leader, CommitIndex, CommitIndex, readRound: 0);
        }
    }

    /// <summary>
    /// Reports that a part of an <see cref="AppendEntries"/> has arrived. If it is from the leader of this term, this resets the election
    /// timer and returns true: on a slow link, a large message takes longer than an election timeout, and heartbeats wait behind it.
    /// </summary>
    /// <param name="term">The term of the message.</param>
    public bool ReceivePart(NodeId from, Term term)
    {
        CheckNotBusy();
        if (Role != Role.Follower || Leader != from || term != Term)
        {
            return false;
        }

        _electionElapsed = 0;
        return true;
    }

    /// <summary>Whether a node that claims to be the leader of this term can be. If not, its message must be ignored.</summary>
    private bool MayLead(NodeId node)
    {
        if (Role != Role.Leader && (Leader is null || Leader == node))
        {
            return true;
        }

        Refuse(node, $"it claims to be the leader in term {Term}, but the leader is node {Leader}");
        return false;
    }

    private void OnLeaderMessage(NodeId leader)
    {
        if (Role != Role.Follower || Leader is null)
        {
            BecomeFollower(Term, leader);
        }

        _electionElapsed = 0;
    }

    private void OnInstallSnapshot(InstallSnapshot m)
    {
        if (!MayLead(m.From) || ConflictsAt(m.From, m.BaseIndex, m.BaseTerm, m.BaseIndex))
        {
            return;
        }

        OnLeaderMessage(m.From);
        if (CommitIndex < m.BaseIndex && Holds(m.BaseIndex, m.BaseTerm))
        {
            // The logs match up to that entry, so this node lacks only the news of its commit.
            CommitIndex = m.BaseIndex;
        }
        else if (CommitIndex < m.BaseIndex)
        {
            _snapshotWanted = m.BaseIndex;
        }

        Reject(m.From, m.BaseIndex, CommitIndex, m.ReadRound);
    }

    private void OnAppendEntries(AppendEntries m)
    {
        if (FindDefect(m.Term, m.PrevLogIndex, m.PrevLogTerm, m.Entries) is { } defect)
        {
            Refuse(m.From, defect);
            return;
        }

        if (
            !MayLead(m.From)
            || ConflictsAt(m.From, m.PrevLogIndex, m.PrevLogTerm, m.LeaderCommit)
            || m.Entries.TakeWhile(e => e.Index <= CommitIndex).Any(e => ConflictsAt(m.From, e.Index, e.Term, m.LeaderCommit))
        )
        {
            return;
        }

        OnLeaderMessage(m.From);

        // A node without room still answers, so that the leader keeps its majority for reads and does not step down. The answer covers no
        // new entries, so the node does not count for their commit.
        m = IsFull ? m with { Entries = [] } : m;

        // The logs match up to the commit index, as checked above, unless all sent entries are before the beginning of this log.
        var lastNew = m.PrevLogIndex + m.Entries.Count;
        if (lastNew < _log.BaseIndex)
        {
            Reject(m.From, m.PrevLogIndex, CommitIndex, m.ReadRound);
            return;
        }

        if (m.PrevLogIndex > CommitIndex && _log.TermAt(m.PrevLogIndex) != m.PrevLogTerm)
        {
            Reject(m.From, m.PrevLogIndex, _log.LastPossibleMatch(m.PrevLogIndex, m.PrevLogTerm), m.ReadRound);
            return;
        }

        Store(m.Entries);

        // This message has confirmed the log only up to lastNew. Beyond that, this node may have entries of a deposed leader, which it
        // would apply if it took over the leader's higher commit index.
        CommitIndex = LogIndex.Max(CommitIndex, LogIndex.Min(m.LeaderCommit, lastNew));
        if (m.WantsAnswer)
        {
            _messages.Add(new AppendEntriesAccepted(Id, m.From, Term, _logId, lastNew, m.ReadRound, MayVote) { IsFull = IsFull });
        }
    }

    /// <summary>Adds entries whose predecessor is in the log, and removes those that conflict with them.</summary>
    private void Store(IReadOnlyList<Entry> entries)
    {
        foreach (var entry in entries.Where(e => e.Index > CommitIndex))
        {
            // The log is cut only at a real conflict. Messages can be late or repeated: cutting it after the last entry of an old message
            // would delete entries that this node has acknowledged since, and that may be committed.
            var known = _log.TermAt(entry.Index);
            if (known is null)
            {
                _log.Append(entry);
                LastReceived = entry.Index;
            }
            else if (known != entry.Term)
            {
                _log.TruncateFrom(entry.Index, entry);
                LastReceived = entry.Index;
            }
        }

        FollowMembership();
    }

    /// <summary>Why the entries are invalid in any log, as a clause; null if they are valid.</summary>
    private static string? FindDefect(Term senderTerm, LogIndex prevLogIndex, Term prevLogTerm, IReadOnlyList<Entry> entries)
    {
        var (index, term) = (prevLogIndex, prevLogTerm);
        foreach (var entry in entries)
        {
            if (entry.Index != index.Next || entry.Term < term || entry.Term > senderTerm)
            {
                return $"it has entry {entry.Index} of term {entry.Term} after entry {index} of term {term}";
            }

            if (entry.Kind == EntryKind.Configuration && !MembershipCodec.CanDecode(entry.Data.Span))
            {
                return $"its configuration entry {entry.Index} is invalid";
            }

            (index, term) = (entry.Index, entry.Term);
        }

        return null;
    }

    private void Reject(NodeId leader, LogIndex prevLogIndex, LogIndex hint, long readRound) =>
        _messages.Add(
            new AppendEntriesRejected(Id, leader, Term, _logId, prevLogIndex, hint, _log.TermAt(hint)!.Value, readRound, MayVote)
        );

    private void OnAppendEntriesAccepted(AppendEntriesAccepted m)
    {
        if (Role != Role.Leader)
        {
            return;
        }

        if (m.MatchIndex > _log.LastIndex)
        {
            Refuse(m.From, $"it claims to match this leader's log up to entry {m.MatchIndex}, but that log ends at entry {_log.LastIndex}");
            return;
        }

        var progress = ProgressOf(m);
        progress.Heard(m.MayVote);
        ConfirmReads(progress, m.ReadRound);
        progress.IsFull = m.IsFull;
        if (progress.Accepted(m.MatchIndex))
        {
            AdvanceCommitIndex();
            if (_transferTarget == m.From && progress.MatchIndex == _log.LastIndex)
            {
                _earlyMessages.Add(new TimeoutNow(Id, m.From, Term));
            }
        }

        if (progress.RemovedAt <= progress.MatchIndex)
        {
            _progress.Remove(m.From);
            return;
        }

        if (!SendEntries(m.From, progress) && LacksCommit(progress))
        {
            SendAppend(m.From, progress, [], wantsAnswer: false);
        }
    }

    private void OnAppendEntriesRejected(AppendEntriesRejected m)
    {
        if (Role != Role.Leader)
        {
            return;
        }

        var progress = ProgressOf(m);
        progress.Heard(m.MayVote);
        ConfirmReads(progress, m.ReadRound);

        // A follower that needed a snapshot has installed one if its hint reaches the leader's base index.
        if (NeedsSnapshot(progress) ? m.HintIndex < _log.BaseIndex : !progress.IsCurrentRejection(m.PrevLogIndex))
        {
            return;
        }

        progress.Rejected(m.PrevLogIndex, _log.LastPossibleMatch(m.HintIndex, m.HintTerm));
        SendEntries(m.From, progress);
    }
}
