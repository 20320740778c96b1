using DistDb.Node.Commands;

namespace DistDb.Node.Lanes;

/// <summary>
/// Limits the number and the size of waiting writes, with a share for each token (<see cref="SharedLimit"/>). Operations are not counted:
/// they are small, and all writes may depend on one of them. Not thread safe.
/// </summary>
/// <param name="bytesMax">
/// Maximum bytes. A single write may be larger. A write that uses a token counts as at most half of this limit.
/// </param>
internal sealed class WriteLimits(long countMax, long bytesMax)
{
    private readonly Dictionary<string, (long Count, long Bytes)> _shares = [];
    private (long Count, long Bytes) _all;

    /// <summary>Approximate size in bytes.</summary>
    public long Bytes { get; private set; }

    /// <summary>Whether another write may wait.</summary>
    public bool Allows(WriteCommand write, long bytes)
    {
        var own = write.Share is { } share ? _shares.GetValueOrDefault(share) : default;
        return write.Operation is not null
            || _all.Count == 0
            || (SharedLimit.Allows(countMax, _all.Count, own.Count, 1) && SharedLimit.Allows(bytesMax, _all.Bytes, own.Bytes, bytes));
    }

    public void Add(WriteCommand write, long bytes) => Change(write, 1, bytes);

    public void Remove(WriteCommand write, long bytes) => Change(write, -1, bytes);

    public void Clear()
    {
        _shares.Clear();
        (_all, Bytes) = (default, 0);
    }

    private void Change(WriteCommand write, int count, long bytes)
    {
        if (write.Operation is not null)
        {
            return;
        }

        Bytes += count * bytes;

        // A token's first write may be as large as the whole limit, or larger. If its full size counted, the writes of all other tokens
        // would be refused for as long as that write waits.
        var counted = count * (write.Share is null ? bytes : Math.Min(bytes, bytesMax / 2));
        _all = (_all.Count + count, _all.Bytes + counted);
        if (write.Share is { } share && _shares.GetValueOrDefault(share) is var own)
        {
            if (own.Count + count == 0)
            {
                _shares.Remove(share);
            }
            else
            {
                _shares[share] = (own.Count + count, own.Bytes + counted);
            }
        }
    }
}
