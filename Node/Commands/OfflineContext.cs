namespace DistDb.Node.Commands;

/// <summary>
/// Identifies a write with <c>"offline": true</c>, so that its node can find out at any later time whether it was executed
/// (docs/design/feed-outbox-moves.md). The database keeps a receipt of the write until its node has settled it, like a client session in
/// Raft (thesis §6.3).
/// <para>A write without a <paramref name="Number"/> is an <i>epoch start</i>. It has no statements, makes the leader reject all writes of
/// earlier epochs, and returns the <see cref="OutboxReceipts"/>.</para>
/// </summary>
/// <param name="Number">Unique within the outbox; 0 for an epoch start.</param>
/// <param name="Epoch">When it was sent, on the same scale as the numbers.</param>
/// <param name="Settled">The node will not ask about lower numbers again, so their receipts are deleted.</param>
internal sealed record OfflineContext(Guid Outbox, long Number, long Epoch, long Settled)
{
    /// <summary>The error if the leader does not accept a write. Its node then starts a new epoch.</summary>
    public static Failure Superseded { get; } =
        new(FailureCode.NotReady, "The write was not executed, because its node is still submitting its outbox. Try again in a moment.");

    /// <summary>The write that must have been executed before this one; 0 for none.</summary>
    public long After { get; init; }

    /// <summary>
    /// Its node's replica includes all executed writes with lower numbers. Until then, the receipt of a first attempt with an idempotency
    /// key outlasts <see cref="Settled"/>, because its client may repeat it as another write.
    /// </summary>
    public long Seen { get; init; }

    /// <summary>Whether such a receipt shows that it was executed. The leader then only looks up its idempotency key.</summary>
    public bool IsRepetition { get; init; }

    /// <summary>The value of <c>'now'</c>, in milliseconds since 1970 UTC; null for the entry's time, in a first attempt.</summary>
    public long? TimeMs { get; init; }

    /// <summary>The seed of <c>random()</c> and <c>randomblob()</c>.</summary>
    public ulong Seed { get; init; }

    /// <summary>The tables and views as its node knew them. The leader rejects the write if one has changed; empty for no check.</summary>
    public IReadOnlyList<UsedTable> Tables { get; init; } = [];

    public bool IsEpochStart => Number == 0;

    /// <summary>Whether the leader may execute the write.</summary>
    /// <param name="lastEpoch">The highest epoch that the outbox has started in the database.</param>
    /// <param name="settled">The highest <see cref="Settled"/> of its writes there.</param>
    public bool IsAccepted(long lastEpoch, long settled, Func<long, bool> hasReceipt) =>
        IsEpochStart
        || (
            // Without the epoch start of its round, a submission has reached another database of the same name.
            (TimeMs is null ? Epoch >= lastEpoch : Epoch == lastEpoch)
            && Number >= settled
            && !hasReceipt(Number)
            && (After == 0 || hasReceipt(After))
        );
}
