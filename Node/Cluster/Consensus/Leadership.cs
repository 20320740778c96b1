using DistDb.Node.Raft;

namespace DistDb.Node.Cluster.Consensus;

/// <summary>Immutable view of who leads, as far as this node knows. The Raft loop replaces it when it changes.</summary>
/// <param name="Leader">The leader of that term; null if unknown.</param>
/// <param name="TermStart">At the leader, the index of its first entry in the term: it may execute writes once that is applied. Zero at
/// other nodes.</param>
/// <param name="IsTransferring">Whether the leader rejects proposals because it is transferring leadership.</param>
internal sealed record Leadership(Term Term, NodeId? Leader, Role Role, LogIndex TermStart, bool IsTransferring)
{
    /// <inheritdoc cref="RaftNode.LeadsByTransfer"/>
    public bool LeadsByTransfer { get; init; }

    public bool IsLeader => Role == Role.Leader;

    public bool Leads(Term term) => IsLeader && Term == term;
}
