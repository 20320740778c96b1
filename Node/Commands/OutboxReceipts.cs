using DistDb.Data.Core;

namespace DistDb.Node.Commands;

/// <summary>What a database knows about an outbox: the result of a fence (<see cref="OfflineContext"/>).</summary>
/// <param name="Fence">The highest epoch of its fences.</param>
/// <param name="Settled">The receipts of lower numbers were deleted.</param>
/// <param name="Numbers">The writes from there on that were executed.</param>
internal sealed record OutboxReceipts(long Fence, long Settled, IReadOnlySet<long> Numbers)
{
    /// <summary>Reverses <see cref="ToResult"/>.</summary>
    public static OutboxReceipts Of(StatementResult result)
    {
        long[] values = [.. result.Rows!.Rows.Select(row => row[0].Integer)];
        return new(values[0], values[1], values[2..].ToHashSet());
    }

    /// <summary>Converts it to the result of a write: one column with the fence, the settled number, and the numbers.</summary>
    public StatementResult ToResult() =>
        new(0, 0, new(["number"], ["INTEGER"], [.. Numbers.Prepend(Settled).Prepend(Fence).Select(n => new[] { SqlValue.From(n) })]));
}
