namespace DistDb.Tests.Harness.Soak.Clients;

/// <summary>
/// Checks that a node's reads never go back in time: as long as the process runs, each read must include everything in its earlier
/// responses.
/// </summary>
internal sealed class NodeWatch(Arena arena)
{
    private readonly (int Incarnation, long Index)[] _latest = new (int, long)[arena.NodeCount];
    private readonly Lock _lock = new();

    /// <summary>Must be called before a request is sent.</summary>
    /// <returns>The current process, and the minimum index of its response.</returns>
    public (int Incarnation, long Index) Begin(int node)
    {
        lock (_lock)
        {
            var incarnation = arena.IncarnationOf(node);
            return _latest[node].Incarnation == incarnation ? _latest[node] : (incarnation, 0);
        }
    }

    /// <summary>Must be called for each response.</summary>
    /// <returns>False if a read went back in time. (A retried write may return the earlier index of its first attempt.)</returns>
    public bool End(int node, (int Incarnation, long Index) begin, long index, bool isRead)
    {
        lock (_lock)
        {
            if (arena.IncarnationOf(node) != begin.Incarnation)
            {
                return true;
            }

            if (_latest[node].Incarnation != begin.Incarnation || _latest[node].Index < index)
            {
                _latest[node] = (begin.Incarnation, index);
            }

            return !isRead || index >= begin.Index;
        }
    }
}
