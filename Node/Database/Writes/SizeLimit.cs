using DistDb.Node.Commands;
using DistDb.Node.Engine;
using DistDb.Node.Engine.Changes;

namespace DistDb.Node.Database.Writes;

/// <summary>
/// Limits the size of a database. Only the leader checks the limit, because page usage differs between replicas. That is enough: a write
/// that the leader rejects is not in the log, and a write that it accepts is applied everywhere.
/// </summary>
/// <param name="bytesMax">The limit; 0 for none.</param>
internal sealed class SizeLimit(Connection connection, long bytesMax)
{
    private readonly InternalStatement _pageBytes = connection.KeepInternal("PRAGMA page_size");
    private readonly InternalStatement _pages = connection.KeepInternal("PRAGMA page_count");
    private readonly InternalStatement _freePages = connection.KeepInternal("PRAGMA freelist_count");

    // The idempotency keys and the change feed have their own limits, and clients cannot delete them. A key also has a fingerprint, an
    // index entry and up to a page of unused space.
    private readonly InternalStatement _internalBytes = connection.KeepInternal(
        $"""
        SELECT count * 128 + bytes + min(bytes / 2, count * 4096)
            + ifnull((SELECT sum FROM _distdb_changes ORDER BY id DESC LIMIT 1), 0)
            - ifnull((SELECT sum - length(changes) - {ChangeLog.PieceOverhead} FROM _distdb_changes ORDER BY id LIMIT 1), 0)
        FROM _distdb_request_totals
        """
    );

    /// <summary>The error for a write that was stopped while it grew.</summary>
    public Failure Exceeded =>
        new(
            FailureCode.TooLarge,
            $"The database would grow beyond its limit of {bytesMax} bytes (--max-database). Nothing was changed; write less, or delete "
                + "rows or drop tables first."
        );

    /// <summary>
    /// Begins to limit a write. Returns the database's current size; null for unlimited writes, such as restores and the node's own.
    /// </summary>
    /// <exception cref="StorageFailedException">The file cannot be read.</exception>
    public long? Begin(WriteCommand write)
    {
        if (bytesMax == 0 || write.Client is null || DatabaseName.IsStaging(write.Database))
        {
            return null;
        }

        Impose();
        return Measure();
    }

    /// <summary>
    /// Until <see cref="Lift"/> is called, stops a statement as soon as it grows the file further than any write within the limit could
    /// need. <see cref="Check"/> alone would let the statement fill the disk first.
    /// </summary>
    /// <exception cref="StorageFailedException">The file cannot be read.</exception>
    public void Impose()
    {
        if (bytesMax > 0)
        {
            connection.Meter.DatabaseBytesMax = connection.Meter.CommittedBytes + _internalBytes.ReadInteger() + (2 * bytesMax);
        }
    }

    /// <summary>Lowers an entry's limit for idempotency keys, so that they do not let a tenant exceed its size many times over.</summary>
    public EntryContext LimitKeys(EntryContext entry) =>
        bytesMax > 0 && Math.Max(bytesMax, DatabaseOptions.RememberedTotalBytesMax) is var limit && limit < entry.KeyBytesMax
            ? entry with
            {
                KeyBytesMax = limit,
            }
            : entry;

    /// <summary>Lets the database grow again, for example by its change feed.</summary>
    public void Lift() => connection.Meter.DatabaseBytesMax = long.MaxValue;

    /// <summary>Checks the size after the statements of a write.</summary>
    /// <param name="before">The result of <see cref="Begin"/>.</param>
    /// <param name="onlyDeletes">Whether the statements only read, delete and drop.</param>
    /// <returns>Why the write must fail, or null.</returns>
    /// <exception cref="StorageFailedException">The file cannot be read.</exception>
    public Failure? Check(long before, bool onlyDeletes)
    {
        Lift();

        // Deletes may need space, for example in a full-text index. But their triggers must not be a way around the limit.
        var after = Measure();
        return after <= (onlyDeletes ? Math.Max(2 * bytesMax, before) : bytesMax)
            ? null
            : new(
                FailureCode.TooLarge,
                $"The database would have {after} bytes, but its limit is {bytesMax} (--max-database). Nothing was changed; "
                    + (onlyDeletes ? "drop the triggers that add rows." : "delete rows or drop tables first.")
            );
    }

    private long Measure() => ((_pages.ReadInteger() - _freePages.ReadInteger()) * _pageBytes.ReadInteger()) - _internalBytes.ReadInteger();
}
