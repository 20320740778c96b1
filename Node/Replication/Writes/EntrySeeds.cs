using System.Runtime.InteropServices;
using System.Security.Cryptography;

namespace DistDb.Node.Replication.Writes;

/// <summary>
/// Unpredictable seeds for the random numbers of log entries. They are generated in advance, because each call of the generator delays a
/// write measurably. Thread safe.
/// </summary>
internal sealed class EntrySeeds
{
    private readonly ulong[] _seeds = new ulong[256];
    private readonly Lock _lock = new();
    private int _count;

    public ulong Next()
    {
        using var turn = _lock.EnterScope();
        if (_count == 0)
        {
            RandomNumberGenerator.Fill(MemoryMarshal.AsBytes(_seeds.AsSpan()));
            _count = _seeds.Length;
        }

        return _seeds[--_count];
    }
}
