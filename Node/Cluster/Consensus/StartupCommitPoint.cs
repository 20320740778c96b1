using DistDb.Node.Raft;

namespace DistDb.Node.Cluster.Consensus;

/// <summary>
/// Distinguishes entries that were created while this process ran from older ones. The boundary is the commit index when the process first
/// received a message from a leader, or became the leader. The log on disk cannot be used, because a node that was down receives the
/// entries of that time later. Used on one thread.
/// </summary>
internal sealed class StartupCommitPoint
{
    private (Term Term, LogIndex Index)? _point;

    /// <summary>Sets the boundary at the first call; later calls are ignored.</summary>
    /// <param name="index">The leader's commit index, or the end of the log if this node is the leader.</param>
    public void Receive(Term term, LogIndex index) => _point ??= (term, index);

    /// <summary>Whether an entry was created after the boundary.</summary>
    public bool IsBefore(Term term, LogIndex index) => _point is { } point && index > point.Index && term >= point.Term;

    /// <summary>Whether everything before the boundary is committed here, so that whatever a snapshot adds is newer.</summary>
    public bool IsReached(LogIndex committed) => _point is { } point && committed >= point.Index;
}
