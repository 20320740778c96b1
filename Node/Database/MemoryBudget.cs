using DistDb.Node.Commands;

namespace DistDb.Node.Database;

/// <summary>
/// Limits the memory that a node's requests use at the same time for their bodies and result rows. Each request has a
/// <see cref="MemoryReservation"/> and is rejected if it would exceed the limit, so that the others can finish. Thread safe.
/// </summary>
/// <param name="bytesMax">The limit in bytes.</param>
internal sealed class MemoryBudget(long bytesMax)
{
    /// <summary>The limit in bytes.</summary>
    public long BytesMax { get; } = bytesMax;

    /// <summary>Bytes in use.</summary>
    public long Taken => Limit.Taken;

    internal SharedLimit Limit { get; } = new(bytesMax);

    /// <summary>Creates an empty reservation.</summary>
    /// <param name="share">See <see cref="SharedLimit.ShareOf"/>.</param>
    public MemoryReservation Open(string? share = null) => new(this, share);
}
