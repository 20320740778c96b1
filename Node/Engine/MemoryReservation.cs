namespace DistDb.Node.Engine;

/// <summary>A request's or transaction's part of a <see cref="MemoryBudget"/>, released when it is disposed. Not thread safe.</summary>
internal sealed class MemoryReservation : IDisposable
{
    private readonly MemoryBudget _budget;

    internal MemoryReservation(MemoryBudget budget, string? share) => (_budget, Share) = (budget, share);

    /// <summary>The client that the reservation is charged to; see <see cref="Commands.SharedLimit.ShareOf"/>.</summary>
    public string? Share { get; }

    public long Bytes { get; private set; }

    /// <summary>The limit of the whole budget in bytes.</summary>
    public long BytesMax => _budget.BytesMax;

    /// <summary>Reserves more bytes, or none if that would exceed the budget or the client's share.</summary>
    /// <param name="bytes">How many, from 0.</param>
    public bool TryGrow(long bytes) => IsWithinHalf(bytes) && TryResize(Bytes + bytes);

    /// <summary>Like <see cref="TryGrow"/>, for the result of a read. It leaves <see cref="MemoryBudget.WriteBytes"/> to writes.</summary>
    public bool TryGrowForRead(long bytes) => IsWithinHalf(bytes) && TryResize(Bytes + bytes, _budget.WriteBytes);

    public void Shrink(long bytes) => _ = TryResize(Bytes - bytes);

    /// <summary>
    /// Changes the size of the reservation, unless growing would exceed the budget or the client's share. Shrinking always succeeds.
    /// </summary>
    /// <remarks>
    /// A token's first reservation only has to fit, so the caller must have a limit of its own, as it does for request bodies.
    /// </remarks>
    /// <param name="bytes">How many in total, from 0.</param>
    public bool TryResize(long bytes) => TryResize(bytes, spare: 0);

    public void Dispose() => Shrink(Bytes);

    /// <summary>Limits a token to half the budget per step. Otherwise its first reservation could take the whole budget.</summary>
    private bool IsWithinHalf(long moreBytes) => Share is null || moreBytes <= (BytesMax / 2) + _budget.FreeBytes;

    private bool TryResize(long bytes, long spare)
    {
        var change = Math.Max(bytes, _budget.FreeBytes) - Math.Max(Bytes, _budget.FreeBytes);
        if (change < 0)
        {
            _budget.Limit.GiveBack(Share, -change);
        }
        else if (!_budget.Limit.TryTake(Share, change, spare))
        {
            return false;
        }

        Bytes = bytes;
        return true;
    }
}
