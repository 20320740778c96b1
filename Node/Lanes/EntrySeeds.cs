using System.Runtime.InteropServices;
using DistDb.Node.Machine.Platform;

namespace DistDb.Node.Lanes;

/// <summary>
/// Unpredictable seeds for the random numbers of log entries. They are generated in advance, because each call of the generator delays a
/// write measurably. Thread safe.
/// </summary>
internal sealed class EntrySeeds(NodeRuntime runtime)
{
    private readonly ulong[] _seeds = new ulong[256];
    private readonly Lock _lock = new();
    private int _count;

    public ulong Next()
    {
        using var held = _lock.EnterScope();
        if (_count == 0)
        {
            runtime.FillRandom(MemoryMarshal.AsBytes(_seeds.AsSpan()));
            _count = _seeds.Length;
        }

        return _seeds[--_count];
    }
}
