using DistDb.Node.Commands;
using DistDb.Node.Machine.Platform;

namespace DistDb.Node.Engine;

/// <summary>
/// Limits the memory that a node buffers for its clients' requests and transactions, in every protocol (docs/design/resources.md). Each has
/// a <see cref="MemoryReservation"/> and is rejected if it would exceed the limit or its token's share, so that the others can finish.
/// Thread safe.
/// </summary>
/// <param name="freeBytes">
/// The bytes of each reservation that do not count towards the limit. Their total is bounded by the limits on the number of requests and
/// transactions.
/// </param>
internal sealed class MemoryBudget(long bytesMax, long freeBytes = 0)
{
    /// <summary>
    /// A node's <see cref="FreeBytes"/>. Most requests need less, so they work regardless of what other clients do, and take no lock.
    /// </summary>
    public const long NodeFreeBytes = 32 << 10;

    /// <summary>The <see cref="DefaultRequestBytesMax"/> if memory is not scarce.</summary>
    public const long RequestBytesWithPlenty = 16 << 20;

    /// <summary>The default limit, at most eight of the largest requests. Buffered data takes several times its size.</summary>
    public static long DefaultBytesMax { get; } = AvailableMemory.Part(16, 128 << 20);

    /// <summary>
    /// The default size of the largest request or transaction. A write takes about twenty times its size on the leader, and must also fit
    /// on every follower, which cannot refuse it.
    /// </summary>
    public static long DefaultRequestBytesMax { get; } = AvailableMemory.Part(64, RequestBytesWithPlenty);

    /// <summary>The error if a request or transaction gets no memory before it has any effect.</summary>
    public static Failure Exhausted { get; } = ExhaustedBut("Nothing was done; try again in a moment.");

    /// <summary>The error if a transaction gets no memory for a statement or its result.</summary>
    public static Failure ExhaustedInTransaction { get; } =
        ExhaustedBut("The transaction was rolled back; run it again in a moment, or with less data.");

    /// <summary>The error if the rows of a statement in a transaction get no memory while they are collected.</summary>
    public static Failure ExhaustedByResult { get; } =
        ExhaustedBut("The statement had no effect; run it again in a moment, or return fewer rows.");

    public long BytesMax { get; } = bytesMax;

    /// <summary>The bytes of each reservation that do not count.</summary>
    public long FreeBytes { get; } = freeBytes;

    /// <summary>Bytes in use.</summary>
    public long Taken => Limit.Taken;

    /// <summary>
    /// The bytes that are kept free for writes, and that read results cannot use. By default, this is the size of the largest request.
    /// </summary>
    internal long WriteBytes => BytesMax / 8;

    internal SharedLimit Limit { get; } = new(bytesMax);

    /// <summary>Creates an empty reservation.</summary>
    /// <param name="share">See <see cref="SharedLimit.ShareOf"/>.</param>
    public MemoryReservation Open(string? share = null) => new(this, share);

    private static Failure ExhaustedBut(string state) =>
        new(
            FailureCode.Overloaded,
            $"The node has reached its memory limit for requests (--request-memory), {SharedLimit.OrShare}. {state}"
        );
}
