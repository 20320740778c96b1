using System.Collections.Immutable;
using DistDb.Node.Commands;

namespace DistDb.Tests.Simulator;

/// <summary>The receipts of a simulated database at one entry. Immutable.</summary>
internal sealed record SimulatedReceipts(ImmutableDictionary<Guid, OutboxReceipts> ByOutbox)
{
    private static readonly OutboxReceipts _none = new(0, 0, []);

    public static SimulatedReceipts Empty { get; } = new([]);

    public OutboxReceipts this[Guid outbox] => ByOutbox.GetValueOrDefault(outbox, _none);

    public bool Accepts(OfflineContext write) =>
        this[write.Outbox] is var known
        && write.IsAccepted(known.Fence, known.Settled, number => known.All.Any(receipt => receipt.Number == number));

    /// <summary>The receipts after a fence or a write.</summary>
    public SimulatedReceipts After(OfflineContext write)
    {
        var known = this[write.Outbox];
        return new(
            ByOutbox.SetItem(
                write.Outbox,
                new(
                    Math.Max(known.Fence, write.IsFence ? write.Epoch : 0),
                    Math.Max(known.Settled, write.Settled),
                    [.. known.All.Append(new(write.Number, 0, 0)).Where(receipt => receipt.Number >= write.Settled)]
                )
            )
        );
    }
}
