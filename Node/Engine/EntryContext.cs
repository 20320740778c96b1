using DistDb.Node.Commands;

namespace DistDb.Node.Engine;

/// <summary>The values that a log entry provides to the statements that are executed for it.</summary>
/// <param name="Index">Its position in the log, from 1.</param>
/// <param name="TimeMs">The time for <c>'now'</c>, in milliseconds since 1970 UTC; from 1970 to the year 9999.</param>
/// <param name="Seed">The seed for <c>random()</c> and <c>randomblob()</c>.</param>
/// <param name="ChangesBytesMax">Maximum bytes of changes that each database keeps, 0 for none; null if the entry's changes are not kept
/// and the limit does not change.</param>
/// <param name="RememberedBytesMax">A reduced size limit for the results of each database's idempotency keys; null for the default.</param>
/// <param name="Protocol">See <see cref="WriteBatch.Protocol"/>.</param>
/// <param name="SteadySinceMs">See <see cref="WriteBatch.SteadySinceMs"/>.</param>
/// <param name="KeyBytesMax">The disk space for a database's idempotency keys. Only the leader checks it; null for no limit.</param>
internal readonly record struct EntryContext(
    long Index,
    long TimeMs,
    ulong Seed,
    long? ChangesBytesMax = null,
    long? RememberedBytesMax = null,
    int Protocol = ProtocolVersion.Current,
    long SteadySinceMs = 0,
    long? KeyBytesMax = null
)
{
    /// <inheritdoc cref="EntryRules"/>
    public EntryRules Rules => new(Protocol);

    /// <summary>The context in which the leader has executed a batch, which is now in the log at an index.</summary>
    public static EntryContext Of(long index, WriteBatch batch) =>
        new(index, batch.TimeMs, batch.Seed, batch.ChangesBytesMax, batch.RememberedBytesMax, batch.Protocol, batch.SteadySinceMs);
}
