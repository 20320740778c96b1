using DistDb.Node.Machine.Platform;
using DistDb.Node.Raft;

namespace DistDb.Node.Storage;

/// <summary>Everything that a Raft log stores besides its entries.</summary>
/// <param name="LogId">See <see cref="RaftStorage.LogId"/>.</param>
/// <param name="ClusterId">Null if it is not known yet.</param>
/// <param name="IsVotingSuspended">See <see cref="RaftStorage.IsVotingSuspended"/>.</param>
/// <param name="BaseIndex">The last compacted entry; 0 for none.</param>
/// <param name="BaseMembership">The newest configuration up to that entry, or null.</param>
/// <param name="CommitIndex">An entry that is known to be committed. Later ones may be committed too.</param>
internal sealed record LogState(
    NodeId Node,
    ulong LogId,
    Guid? ClusterId = null,
    bool IsVotingSuspended = true,
    HardState HardState = default,
    LogIndex BaseIndex = default,
    Term BaseTerm = default,
    Membership? BaseMembership = null,
    LogIndex CommitIndex = default
)
{
    public static LogState Create(NodeId node, NodeRuntime runtime) => new(node, runtime.NextRandom() | 1);
}
