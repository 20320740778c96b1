using DistDb.Node.Raft;

namespace DistDb.Node.Backups.Recovery;

/// <summary>The state of a stopped node, on which the operator decides whether the cluster should continue from it.</summary>
internal sealed record RecoverySummary
{
    public required NodeId Node { get; init; }

    /// <summary>The number of entries in its log.</summary>
    public required long EntryCount { get; init; }

    /// <summary>
    /// The last entry. Of two nodes, the one with the higher (term, index) has all acknowledged entries that the other has.
    /// </summary>
    public required LogIndex LastIndex { get; init; }

    public required Term LastTerm { get; init; }

    /// <summary>
    /// The last entry applied to its databases. Later entries may or may not have been acknowledged; the recovery applies all of them.
    /// </summary>
    public required LogIndex AppliedIndex { get; init; }

    /// <summary>
    /// The cluster's members as far as this node knows; null if the membership has never changed and is only in the settings.
    /// </summary>
    public required Membership? OldMembership { get; init; }

    /// <summary>The old cluster's id; null if the log does not contain it.</summary>
    public required Guid? OldClusterId { get; init; }

    /// <summary>The databases of which it has no current file. They cannot be used until they are restored or dropped.</summary>
    public IReadOnlyList<string> MissingDatabases { get; init; } = [];

    /// <summary>The new cluster's id; null if nothing was changed yet.</summary>
    public Guid? NewClusterId { get; init; }
}
