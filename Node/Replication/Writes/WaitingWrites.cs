using DistDb.Node.Commands;

namespace DistDb.Node.Replication.Writes;

/// <summary>
/// Limits the number and the size of waiting writes, with a share for each token (<see cref="SharedLimit"/>). Operations are not counted:
/// they are small, and all writes may depend on one of them. Not thread safe.
/// </summary>
/// <param name="bytesMax">Maximum bytes. A single write may be larger.</param>
internal sealed class WaitingWrites(long countMax, long bytesMax)
{
    private readonly Dictionary<string, (long Count, long Bytes)> _shares = [];
    private (long Count, long Bytes) _all;

    /// <summary>Approximate size in bytes.</summary>
    public long Bytes => _all.Bytes;

    /// <summary>Whether another write may wait.</summary>
    public bool Allows(WriteCommand write, long bytes)
    {
        var own = write.Share is { } share ? _shares.GetValueOrDefault(share) : default;
        return write.Operation is not null
            || _all.Count == 0
            || (SharedLimit.Allows(countMax, _all.Count, own.Count, 1) && SharedLimit.Allows(bytesMax, _all.Bytes, own.Bytes, bytes));
    }

    public void Add(WriteCommand write, long bytes) => Change(write, 1, bytes);

    public void Remove(WriteCommand write, long bytes) => Change(write, -1, -bytes);

    public void Clear()
    {
        _shares.Clear();
        _all = default;
    }

    private void Change(WriteCommand write, int count, long bytes)
    {
        if (write.Operation is not null)
        {
            return;
        }

        _all = (_all.Count + count, _all.Bytes + bytes);
        if (write.Share is { } share && _shares.GetValueOrDefault(share) is var own)
        {
            if (own.Count + count == 0)
            {
                _shares.Remove(share);
            }
            else
            {
                _shares[share] = (own.Count + count, own.Bytes + bytes);
            }
        }
    }
}
