namespace DistDb.Node.Database;

/// <summary>A request's part of a <see cref="MemoryBudget"/>, released when it is disposed. Not thread safe.</summary>
internal sealed class MemoryReservation : IDisposable
{
    private readonly MemoryBudget _budget;
    private readonly string? _share;
    private long _bytes;

    internal MemoryReservation(MemoryBudget budget, string? share) => (_budget, _share) = (budget, share);

    /// <summary>The limit of the whole budget in bytes.</summary>
    public long BytesMax => _budget.BytesMax;

    /// <summary>Reserves more bytes, or none if that would exceed the budget or the client's share.</summary>
    /// <param name="bytes">How many, from 0.</param>
    public bool TryGrow(long bytes)
    {
        if (!_budget.Limit.TryTake(_share, bytes))
        {
            return false;
        }

        _bytes += bytes;
        return true;
    }

    public void Dispose()
    {
        _budget.Limit.GiveBack(_share, _bytes);
        _bytes = 0;
    }
}
