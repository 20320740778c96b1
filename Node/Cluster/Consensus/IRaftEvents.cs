using DistDb.Node.Raft;

namespace DistDb.Node.Cluster.Consensus;

/// <summary>Events of the <see cref="RaftLoop"/>. They are raised within its passes, so methods must not block.</summary>
internal interface IRaftEvents
{
    /// <summary>Whether every node that can lead follows <see cref="MembershipRules.NeedsAnnouncement"/>.</summary>
    bool AreChangesAnnounced { get; }

    /// <summary>Leadership changed. Raised before all events that result from it.</summary>
    void LeadershipChanged(Leadership leadership);

    /// <summary>This node is about to write received entries to its log. They may never be committed.</summary>
    void EntriesReceived(IReadOnlyList<Entry> entries);

    /// <summary>The log is committed up to this entry.</summary>
    void Committed(LogIndex index);

    /// <summary>The membership in <see cref="RaftLoop.View"/> changed, or was committed.</summary>
    void MembershipChanged(ClusterView view);

    /// <summary>The cluster's log conflicts with this node's; see <see cref="RaftNode.Conflict"/>.</summary>
    void ConflictFound(LogConflict conflict);

    /// <summary>A peer's message was ignored. Raised at most once a minute for each peer and reason.</summary>
    void MessageRefused(Refusal refusal);

    /// <summary>This node needs a snapshot from the leader that includes this index. Repeated until one is installed.</summary>
    void SnapshotWanted(NodeId leader, LogIndex minIndex);
}
