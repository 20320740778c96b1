namespace DistDb.Node.Raft;

/// <summary>
/// Chained replication (ADR 30). Learners need only committed entries, and those are the same on all nodes. So a learner can fetch them
/// from any node, its upstream. The leader then sends it only heartbeats. They show whether entries are missing: if the upstream does not
/// deliver them within an election timeout, the leader does.
/// </summary>
internal sealed partial class RaftNode
{
    // The latest request of each node that fetches from this one.
    private readonly SortedDictionary<NodeId, PendingFetch> _fetches = [];
    private long _ticks;
    private long _fetchedAtTick;
    private long _pausedUntilTick;

    // When this node last was up to date, or received entries from its upstream.
    private long _progressAtTick;

    /// <summary>The node from which this one fetches entries while it is a learner; null for none.</summary>
    public NodeId? Upstream { get; init; }

    /// <summary>Whether entries currently come from <see cref="Upstream"/> instead of the leader.</summary>
    public bool HasUpstream { get; private set; }

    private bool MayFetch =>
        Upstream is not null && Upstream != Leader && _ticks >= _pausedUntilTick && Membership.Find(Id) is { IsVoter: false } && MayVote;

    /// <summary>Checks the upstream after a message from the leader.</summary>
    private void CheckUpstream(LogIndex leaderCommit)
    {
        if (leaderCommit <= CommitIndex)
        {
            _progressAtTick = _ticks;
        }
        else if (HasUpstream && _ticks - _progressAtTick >= _options.ElectionTimeoutTicksMin)
        {
            _pausedUntilTick = _ticks + _options.UpstreamPauseTicks;
        }

        HasUpstream &= MayFetch;
        if (MayFetch && _ticks - _fetchedAtTick >= _options.ElectionTimeoutTicksMin)
        {
            SendFetch();
        }
    }

    private void SendFetch()
    {
        _fetchedAtTick = _ticks;
        _earlyMessages.Add(new Fetch(Id, Upstream!.Value, Term, CommitIndex));
    }

    private void OnFetch(Fetch m)
    {
        // A repeated request is not answered again, because a large response may still be in transit.
        if (Membership.Find(m.From) is not null && _fetches.GetValueOrDefault(m.From)?.After != m.CommitIndex)
        {
            _fetches[m.From] = new(m.CommitIndex);
            AnswerFetches();
        }
    }

    private void AnswerFetches()
    {
        // Without a leader, this node's log may conflict with the cluster's.
        if (_fetches.Count == 0 || Leader is null)
        {
            return;
        }

        foreach (var (learner, fetch) in _fetches)
        {
            if (!fetch.IsAnswered && fetch.After < CommitIndex && _log.TermAt(fetch.After) is { } term)
            {
                fetch.IsAnswered = true;
                var entries = _log.Read(fetch.After.Next, CommitIndex, _options.AppendBytesMax);
                _earlyMessages.Add(new FetchResponse(Id, learner, Term, fetch.After, term, entries));
            }
        }
    }

    private void OnFetchResponse(FetchResponse m)
    {
        if (FindDefect(m.Term, m.PrevLogIndex, m.PrevLogTerm, m.Entries) is { } defect)
        {
            Refuse(m.From, defect);
            return;
        }

        if (!MayFetch || IsFull || m.From != Upstream || _log.TermAt(m.PrevLogIndex) != m.PrevLogTerm)
        {
            return;
        }

        // Otherwise, the leader has sent entries in the meantime.
        if (m.PrevLogIndex == CommitIndex)
        {
            Store(m.Entries);
            CommitIndex += m.Entries.Count;
        }

        (HasUpstream, _progressAtTick) = (true, _ticks);
        SendFetch();
    }

    /// <summary>Whether the leader sends a follower only heartbeats.</summary>
    private bool IsServedByUpstream(NodeId peer, Progress progress) => progress.HasUpstream && Membership.Find(peer) is { IsVoter: false };

    private sealed record PendingFetch(LogIndex After)
    {
        public bool IsAnswered { get; set; }
    }
}
