using DistDb.Data.Core;

namespace DistDb.Node.Commands;

/// <summary>Shows that an offline write was executed.</summary>
/// <param name="Request">For a first attempt with an idempotency key, the hash of key and statements; otherwise 0.</param>
/// <param name="TimeMs">The time of its entry, in milliseconds since 1970 UTC.</param>
internal readonly record struct Receipt(long Number, long Request, long TimeMs);

/// <summary>What a database knows about an outbox: the result of an epoch start (<see cref="OfflineContext"/>).</summary>
/// <param name="Epoch">The highest epoch that it has started.</param>
/// <param name="Settled">The receipts of lower numbers may have been deleted.</param>
/// <param name="All">The others.</param>
internal sealed record OutboxReceipts(long Epoch, long Settled, IReadOnlyList<Receipt> All)
{
    public static OutboxReceipts Of(StatementResult result)
    {
        var rows = result.Rows!.Rows;
        return new(
            rows[0][0].Integer,
            rows[0][1].Integer,
            [.. rows.Skip(1).Select(r => new Receipt(r[0].Integer, r[1].Integer, r[2].Integer))]
        );
    }

    /// <summary>Converts it to the result of a write: a row with the epoch and the settled number, and one for each receipt.</summary>
    public StatementResult ToResult()
    {
        var rows = All.Prepend(new(Epoch, Settled, 0)).Select(r => Array.ConvertAll([r.Number, r.Request, r.TimeMs], SqlValue.From));
        return new(0, 0, new(["number", "request", "time_ms"], ["INTEGER", "INTEGER", "INTEGER"], [.. rows]));
    }
}
