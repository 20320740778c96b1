namespace DistDb.Node.Raft;

/// <summary>Leader election (Raft §5.2, §5.4.1; thesis §3.10, §9.6).</summary>
internal sealed partial class RaftNode
{
    // The responses to the current pre-vote or vote, by node.
    private readonly Dictionary<NodeId, bool> _votes = [];

    // The term for which this node requests pre-votes.
    private Term _wantedTerm;

    // A node does not start elections if it is not a voter in its newest configuration, or has lost its earlier promises.
    private bool MayCampaign => Membership.IsVoter(Id) && MayVoteFor(_log.LastIndex, _log.LastTerm);

    private bool MayVoteFor(LogIndex lastIndex, Term lastTerm) =>
        MayVote && _log.IsUpToDate(lastIndex, lastTerm) && new LogPosition(lastTerm, lastIndex).IsAtLeast(_newestKnownLog);

    private void StartPreVote()
    {
        Leader = null;
        ShortenElectionTimer();
        if (!MayCampaign)
        {
            return;
        }

        Role = Role.PreCandidate;
        _wantedTerm = DrawTerm();
        _votes.Clear();
        CountVote(Id, granted: true);
        if (Role != Role.PreCandidate)
        {
            return;
        }

        foreach (var peer in _voters.Where(v => v != Id))
        {
            _messages.Add(new PreVote(Id, peer, _wantedTerm, _log.LastIndex, _log.LastTerm));
        }
    }

    private void StartElection(Term term, bool isTransfer)
    {
        _isTransferElection = isTransfer;
        Role = Role.Candidate;
        Leader = null;
        Term = term;
        VotedFor = Id;
        ResetElectionTimer();
        _votes.Clear();
        CountVote(Id, granted: true);
        if (Role != Role.Candidate)
        {
            return;
        }

        foreach (var peer in _voters.Where(v => v != Id))
        {
            _messages.Add(new RequestVote(Id, peer, Term, _log.LastIndex, _log.LastTerm, isTransfer));
        }
    }

    private void OnPreVote(PreVote m)
    {
        // A node that was cut off asks again and again. If it could raise the term when it returns, a healthy leader would have to step
        // down, and all writes would pause. So a node that still hears its leader refuses.
        var granted = m.Term > Term && !HasActiveLeader && MayVoteFor(m.LastLogIndex, m.LastLogTerm);
        _messages.Add(new PreVoteResponse(Id, m.From, granted ? m.Term : Term, _logId, granted, CommitIndex, CommitTerm));
    }

    private void OnPreVoteResponse(PreVoteResponse m)
    {
        // A grant contains the requested term. A grant with another term belongs to an earlier attempt.
        if (Role == Role.PreCandidate && (!m.Granted || m.Term == _wantedTerm))
        {
            CountVote(m.From, m.Granted && HoldsCommitted(m.CommitIndex, m.CommitTerm));
        }
    }

    private void OnRequestVote(RequestVote m)
    {
        // One vote for each term prevents two leaders. The comparison of the logs prevents a leader that lacks an acknowledged write: a
        // majority has that write, and none of them votes for a node whose log is behind its own. A node that has lost its log has
        // forgotten both its vote and its writes, so it must not vote until it has caught up (MayVote).
        var granted = (VotedFor is null || VotedFor == m.From) && Leader is null && MayVoteFor(m.LastLogIndex, m.LastLogTerm);
        if (granted)
        {
            // Also ends this node's own pre-vote. Its late grants would disturb the election in which this node just voted.
            BecomeFollower(Term, null);
            VotedFor = m.From;
        }

        _messages.Add(new RequestVoteResponse(Id, m.From, Term, _logId, granted, CommitIndex, CommitTerm));
    }

    private void OnRequestVoteResponse(RequestVoteResponse m)
    {
        if (Role == Role.Candidate)
        {
            CountVote(m.From, m.Granted && HoldsCommitted(m.CommitIndex, m.CommitTerm));
        }
    }

    private void OnTimeoutNow()
    {
        if (Role != Role.Leader && MayCampaign)
        {
            StartElection(DrawTerm(), isTransfer: true);
        }
    }

    /// <summary>A random later term that no other election is likely to use; see <see cref="RaftOptions.TermGapMax"/>.</summary>
    private Term DrawTerm() => new(Term.Next.Value + _random.NextInt64(_options.TermGapMax));

    private void CountVote(NodeId voter, bool granted)
    {
        if (!_voters.Contains(voter))
        {
            return;
        }

        _votes.TryAdd(voter, granted);
        var majority = Quorum.Size(_voters.Length);
        var grants = _votes.Values.Count(g => g);
        if (grants >= majority)
        {
            if (Role == Role.PreCandidate)
            {
                StartElection(_wantedTerm, isTransfer: false);
            }
            else
            {
                BecomeLeader();
            }
        }
        else if (_votes.Count - grants >= majority)
        {
            // The election is lost: wait for the winner, or for the next timeout.
            var wasPreVote = Role == Role.PreCandidate;
            BecomeFollower(Term, null);
            if (wasPreVote)
            {
                ShortenElectionTimer();
            }
        }
    }
}
