using DistDb.Node.Raft;

namespace DistDb.Node.Requests.Reads;

/// <summary>How current the data of a read must be. Default: whatever this node has.</summary>
/// <param name="IsStrong">Whether the read must see every write that was acknowledged before it (linearizable). Needs a majority.</param>
/// <param name="MinIndex">The read waits until this node has applied this entry; zero for none.</param>
/// <param name="StalenessMax">How old the data may be; null for no limit. If it is older, the read becomes a strong one.</param>
internal readonly record struct ReadConsistency(bool IsStrong = false, LogIndex MinIndex = default, TimeSpan? StalenessMax = null)
{
    /// <summary>The level <c>leased</c>.</summary>
    public static ReadConsistency Leased { get; } = new(IsStrong: true) { MayUseLease = true };

    /// <inheritdoc cref="Lanes.Transactions.TransactionOptions.MayUseLease"/>
    public bool MayUseLease { get; init; }

    /// <summary>Whether a query also sees the waiting writes of this node's outbox.</summary>
    public bool IsTentative { get; init; }
}
