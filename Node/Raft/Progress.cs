namespace DistDb.Node.Raft;

/// <summary>A leader's view of one follower's log (Raft Figure 2, "volatile state on leaders").</summary>
internal sealed class Progress(LogIndex nextIndex)
{
    private readonly Queue<LogIndex> _inflight = new();
    private bool _wasActive;

    /// <summary>The id of the follower's log; 0 until the follower responds.</summary>
    public ulong LogId { get; set; }

    /// <summary>All entries up to this one are on the follower's disk.</summary>
    public LogIndex MatchIndex { get; private set; }

    /// <summary>
    /// The part of <see cref="MatchIndex"/> that counts for majorities: the entries that the follower confirmed while it was allowed to
    /// vote. A node that lost its log may have promised a leader of a later term not to accept entries from this one.
    /// </summary>
    public LogIndex QuorumMatchIndex { get; private set; }

    /// <summary>The next entry to send; always above <see cref="MatchIndex"/>.</summary>
    public LogIndex NextIndex { get; private set; } = nextIndex;

    /// <summary>
    /// True until the matching position of the follower's log is known; the leader then sends one message at a time. Otherwise it sends
    /// entries ahead of the responses, within a window.
    /// </summary>
    public bool IsProbing { get; private set; } = true;

    /// <summary>A probe was sent. The next one waits for its response or the next heartbeat.</summary>
    public bool ProbeSent { get; set; }

    /// <summary>Whether the follower responded since the leader last checked for a majority.</summary>
    public bool RecentlyActive { get; private set; } = true;

    /// <summary>Whether the follower responded since that check, or within the election timeout before it.</summary>
    public bool IsActive => RecentlyActive || _wasActive;

    /// <summary>Whether the follower may vote, according to its last response.</summary>
    public bool MayVote { get; private set; }

    /// <summary>Whether the follower has no room for entries, according to its last response that accepted a message.</summary>
    public bool IsFull { get; set; }

    /// <summary>The entry that removed the follower. It is the last entry that the follower receives.</summary>
    public LogIndex? RemovedAt { get; set; }

    /// <summary>Ticks since its removal was committed.</summary>
    public int TicksRemoved { get; set; }

    /// <summary>The last commit index sent to the follower.</summary>
    public LogIndex CommitSent { get; set; }

    /// <summary>The newest read round that the follower has confirmed.</summary>
    public long ReadRoundConfirmed { get; set; }

    /// <summary>The number of messages with entries that are in flight.</summary>
    public int InflightCount => _inflight.Count;

    /// <summary>Records that the follower responded.</summary>
    public void Heard(bool mayVote)
    {
        RecentlyActive = true;
        MayVote = mayVote;
    }

    /// <summary>Starts a new activity period after a check for a majority.</summary>
    public void Looked() => (_wasActive, RecentlyActive) = (RecentlyActive, false);

    /// <summary>Records that the follower's log matches up to <paramref name="match"/>. Returns false if that was already known.</summary>
    public bool Accepted(LogIndex match)
    {
        while (_inflight.Count > 0 && _inflight.Peek() <= match)
        {
            _inflight.Dequeue();
        }

        var isNew = match > MatchIndex || (MayVote && match > QuorumMatchIndex);
        MatchIndex = LogIndex.Max(MatchIndex, match);
        QuorumMatchIndex = MayVote ? LogIndex.Max(QuorumMatchIndex, match) : QuorumMatchIndex;
        if (IsProbing)
        {
            // Continue from the confirmed position. The response also covers entries that a probe sent beyond it.
            IsProbing = false;
            NextIndex = MatchIndex.Next;
        }
        else
        {
            NextIndex = LogIndex.Max(NextIndex, MatchIndex.Next);
        }

        return isNew;
    }

    /// <summary>
    /// Records that the follower's log lacks <paramref name="prevLogIndex"/> and cannot match after <paramref name="lastPossibleMatch"/>.
    /// The next probe starts there.
    /// </summary>
    public void Rejected(LogIndex prevLogIndex, LogIndex lastPossibleMatch)
    {
        _inflight.Clear();
        IsProbing = true;
        ProbeSent = false;
        if (prevLogIndex <= MatchIndex)
        {
            // The follower lacks entries that it confirmed before: its disk was replaced by an empty one, and it needs all entries again.
            // (Or the response is an old one. The match index is then too low for a moment, which is harmless.)
            MatchIndex = LogIndex.Min(MatchIndex, lastPossibleMatch);
            QuorumMatchIndex = LogIndex.Min(QuorumMatchIndex, MatchIndex);
        }

        NextIndex = LogIndex.Max(MatchIndex, lastPossibleMatch).Next;
    }

    /// <summary>Whether a rejection refers to the latest message, not to an older one that was delayed.</summary>
    public bool IsCurrentRejection(LogIndex prevLogIndex) => IsProbing ? prevLogIndex == NextIndex.Previous : prevLogIndex >= MatchIndex;

    /// <summary>Records that entries up to <paramref name="last"/> are in flight.</summary>
    public void Sent(LogIndex last)
    {
        if (IsProbing)
        {
            ProbeSent = true;
            return;
        }

        _inflight.Enqueue(last);
        NextIndex = last.Next;
    }
}
