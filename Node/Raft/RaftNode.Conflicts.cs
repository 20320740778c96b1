namespace DistDb.Node.Raft;

/// <summary>
/// Detects logs whose committed entries differ. Raft rules this out as long as no disk loses confirmed data. A disk that returns to an
/// earlier state (a directory restored from a copy, a virtual machine from a snapshot) may form a majority with nodes that were offline,
/// and that majority may commit other entries than the remaining nodes have. No node discards a committed entry, so the two logs cannot be
/// merged: the cluster continues with its majority, and a node that conflicts with it stops (docs/design/membership.md).
/// </summary>
internal sealed partial class RaftNode
{
    /// <summary>
    /// Set if the cluster has committed another entry than this node. The owner must then stop the node, which ignores all further
    /// messages. Null if there is no known conflict.
    /// </summary>
    public LogConflict? Conflict { get; private set; }

    /// <summary>
    /// Whether a snapshot may replace this node's state. False if its last entry, by index and term, conflicts with the committed entries
    /// of this node, or, on a leader, is missing from the log.
    /// </summary>
    public bool MayInstall(LogIndex index, Term term) => IsCompatible(index, term) && (Role != Role.Leader || HoldsCommitted(index, term));

    /// <summary>Whether this node's log has an entry, and so all entries before it.</summary>
    public bool Holds(LogIndex index, Term term) => _log.TermAt(index) == term;

    /// <summary>The term of the entry at <see cref="CommitIndex"/>.</summary>
    private Term CommitTerm => _log.TermAt(CommitIndex)!.Value;

    /// <summary>
    /// Whether the leader's log differs from this one in a committed entry, according to its term at an index. The message must then be
    /// ignored. If the leader has committed its entry as well, this is a <see cref="Conflict"/>; until then this node has no leader.
    /// </summary>
    private bool ConflictsAt(NodeId leader, LogIndex index, Term term, LogIndex leaderCommit)
    {
        if (IsCompatible(index, term))
        {
            return false;
        }

        // After the commit index, the entry that differs is the one at the commit index.
        var differing = LogIndex.Min(index, CommitIndex);
        if (leaderCommit >= differing)
        {
            Conflict ??= new(leader, differing);
        }

        if (Leader is not null || Role == Role.Candidate)
        {
            BecomeFollower(Term, null);
        }

        return true;
    }

    /// <summary>
    /// Whether a log with a given term at an index can contain all committed entries of this node. Terms never decrease along a log, so
    /// this can also be decided if this node has no entry to compare with: after the commit index and before the beginning.
    /// </summary>
    private bool IsCompatible(LogIndex index, Term term) =>
        index > CommitIndex ? term >= CommitTerm
        : index < _log.BaseIndex ? term <= _log.TermAt(_log.BaseIndex)!.Value
        : term == _log.TermAt(index)!.Value;

    /// <summary>
    /// Whether this node has all entries that a voter knows to be committed. If a disk returned to an earlier state, this node's log may
    /// lack some even if it ends in a later term than the voter's; as a leader, it would conflict with the voter.
    /// </summary>
    private bool HoldsCommitted(LogIndex index, Term term) =>
        index <= _log.LastIndex && (index < _log.BaseIndex ? term <= _log.TermAt(_log.BaseIndex)!.Value : _log.TermAt(index) == term);
}

/// <summary>The cluster and this node have committed different entries at the same index.</summary>
/// <param name="Leader">The leader whose log contains the other entry.</param>
internal sealed record LogConflict(NodeId Leader, LogIndex Index);
