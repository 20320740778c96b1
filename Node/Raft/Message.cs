namespace DistDb.Node.Raft;

/// <summary>A message between nodes. Messages may be lost, duplicated, delayed and reordered.</summary>
/// <param name="Term">The sender's term; in a pre-vote and its grant, the term of the possible election.</param>
internal abstract record Message(NodeId From, NodeId To, Term Term);

/// <summary>A response that makes a promise about the sender's log. It is binding for that log only.</summary>
/// <param name="LogId">The id of the sender's log, see <see cref="Member.LogId"/>.</param>
internal abstract record Answer(NodeId From, NodeId To, Term Term, ulong LogId) : Message(From, To, Term);

/// <summary>A candidate requests a vote (Raft §5.2).</summary>
/// <param name="IsTransfer">Whether the leader requested this election. If so, voters need not wait for the leader's timeout (thesis
/// §3.10).</param>
internal sealed record RequestVote(NodeId From, NodeId To, Term Term, LogIndex LastLogIndex, Term LastLogTerm, bool IsTransfer)
    : Message(From, To, Term);

/// <summary>The response to <see cref="RequestVote"/>.</summary>
/// <param name="CommitIndex">The last entry that the voter knows to be committed. A candidate without it must not become leader.</param>
internal sealed record RequestVoteResponse(
    NodeId From,
    NodeId To,
    Term Term,
    ulong LogId,
    bool Granted,
    LogIndex CommitIndex,
    Term CommitTerm
) : Answer(From, To, Term, LogId);

/// <summary>Checks whether a vote would be granted, without changing any term or vote (thesis §9.6).</summary>
internal sealed record PreVote(NodeId From, NodeId To, Term Term, LogIndex LastLogIndex, Term LastLogTerm) : Message(From, To, Term);

/// <summary>The response to <see cref="PreVote"/>. A grant contains the requested term, a rejection the voter's own.</summary>
/// <param name="CommitIndex">As in <see cref="RequestVoteResponse"/>.</param>
/// <param name="CommitTerm">As in <see cref="RequestVoteResponse"/>.</param>
internal sealed record PreVoteResponse(NodeId From, NodeId To, Term Term, ulong LogId, bool Granted, LogIndex CommitIndex, Term CommitTerm)
    : Answer(From, To, Term, LogId);

/// <summary>Entries from the leader. Without entries, it is a heartbeat or reports a new commit index (Raft §5.3).</summary>
/// <param name="PrevLogIndex">The position before the first of <paramref name="Entries"/>.</param>
/// <param name="PrevLogTerm">The term at that position in the leader's log.</param>
/// <param name="Entries">In order, without gaps.</param>
/// <param name="ReadRound">The leader's newest read round, returned in the response; 0 before the first.</param>
/// <param name="WantsAnswer">False if the message only reports a new commit index. The follower then responds only if its log does not
/// match. With the writes of a single client, this applies to every second message.</param>
internal sealed record AppendEntries(
    NodeId From,
    NodeId To,
    Term Term,
    LogIndex PrevLogIndex,
    Term PrevLogTerm,
    IReadOnlyList<Entry> Entries,
    LogIndex LeaderCommit,
    long ReadRound,
    bool WantsAnswer
) : Message(From, To, Term);

/// <summary>The follower's log matches the leader's up to <paramref name="MatchIndex"/>, and these entries are on its disk.</summary>
/// <param name="MayVote">Whether the response counts for majorities, see <see cref="RaftNode.MayVote"/>.</param>
internal sealed record AppendEntriesAccepted(
    NodeId From,
    NodeId To,
    Term Term,
    ulong LogId,
    LogIndex MatchIndex,
    long ReadRound,
    bool MayVote
) : Answer(From, To, Term, LogId)
{
    /// <summary>Whether the sender has no room for entries, so that it needs only heartbeats; see <see cref="RaftNode.IsFull"/>.</summary>
    public bool IsFull { get; init; }
}

/// <summary>
/// The follower's log does not contain the entry before the sent ones, or cannot be compared at that position; or the follower needs a
/// snapshot, or has just installed one; or the sender's term is outdated.
/// </summary>
/// <param name="PrevLogIndex">The rejected position. Identifies late responses.</param>
/// <param name="HintIndex">The last position at which the logs may match.</param>
/// <param name="HintTerm">The follower's term at that position.</param>
/// <param name="MayVote">As in <see cref="AppendEntriesAccepted"/>.</param>
internal sealed record AppendEntriesRejected(
    NodeId From,
    NodeId To,
    Term Term,
    ulong LogId,
    LogIndex PrevLogIndex,
    LogIndex HintIndex,
    Term HintTerm,
    long ReadRound,
    bool MayVote
) : Answer(From, To, Term, LogId);

/// <summary>
/// The leader's heartbeat to a follower that needs entries which the leader has compacted. The follower needs a snapshot instead (Raft
/// §7). The data is transferred outside the core: the follower's owner fetches it, at its own pace, from any node that has it.
/// </summary>
/// <param name="BaseIndex">The snapshot must include at least this entry, so that the leader's entries can follow.</param>
/// <param name="BaseTerm">The term of that entry in the leader's log.</param>
/// <param name="ReadRound">As in <see cref="AppendEntries"/>.</param>
internal sealed record InstallSnapshot(NodeId From, NodeId To, Term Term, LogIndex BaseIndex, Term BaseTerm, long ReadRound)
    : Message(From, To, Term);

/// <summary>A follower requests an index for a linearizable local read (thesis §6.4).</summary>
/// <param name="Context">The follower's id for the request, returned in the response.</param>
internal sealed record ReadIndexRequest(NodeId From, NodeId To, Term Term, long Context, bool WantsLease = false) : Message(From, To, Term);

/// <summary>The response to <see cref="ReadIndexRequest"/>. A node that has applied <paramref name="Index"/> may answer the read.</summary>
internal sealed record ReadIndexResponse(NodeId From, NodeId To, Term Term, long Context, LogIndex Index, bool IsLease = false)
    : Message(From, To, Term);

/// <summary>The leader requests that a follower start an election immediately (thesis §3.10).</summary>
internal sealed record TimeoutNow(NodeId From, NodeId To, Term Term) : Message(From, To, Term);
