namespace DistDb.Tests.Harness.Soak.Clients;

/// <summary>
/// Checks that a node's reads never go back in time: as long as the process runs, each read must include everything in its earlier
/// responses about the same database.
/// </summary>
internal sealed class NodeWatch(Arena arena)
{
    private readonly Dictionary<(int Node, string Database), (int Incarnation, long Index)> _latest = [];
    private readonly Lock _lock = new();

    /// <summary>Must be called before a request is sent.</summary>
    /// <returns>The current process, and the minimum index of its response.</returns>
    public (int Incarnation, long Index) Begin(int node, string database)
    {
        lock (_lock)
        {
            var incarnation = arena.IncarnationOf(node);
            return _latest.TryGetValue((node, database), out var latest) && latest.Incarnation == incarnation ? latest : (incarnation, 0);
        }
    }

    /// <summary>Must be called for each response.</summary>
    /// <returns>False if a read went back in time. (A retried write may return the earlier index of its first attempt.)</returns>
    public bool End(int node, string database, (int Incarnation, long Index) begin, long index, bool isRead)
    {
        lock (_lock)
        {
            if (arena.IncarnationOf(node) != begin.Incarnation)
            {
                return true;
            }

            if (Begin(node, database).Index < index)
            {
                _latest[(node, database)] = (begin.Incarnation, index);
            }

            return !isRead || index >= begin.Index;
        }
    }
}
