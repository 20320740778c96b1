namespace DistDb.Data;

/// <summary>
/// Finds the leader among the servers of a connection string. Their addresses may differ from those that the nodes advertise, so it
/// compares node ids. It requests them in the background: no request waits for a server that is down. The result is only a hint, because
/// every node accepts writes. Thread-safe.
/// </summary>
/// <param name="serverCount">The number of servers.</param>
/// <param name="findId">Requests the node id of the server at a position, within a time limit; null if it does not respond.</param>
internal sealed class LeaderFinder(int serverCount, Func<int, Task<int?>> findId)
{
    private const int None = -1;

    /// <summary>Time between searches for the same leader, which may be unreachable or not among the servers.</summary>
    private static readonly TimeSpan _searchInterval = TimeSpan.FromSeconds(10);

    private readonly object _lock = new();
    private int _place = None;
    private int? _wanted;
    private long _searchedAt;

    /// <summary>The leader's position among the servers; null if it is unknown.</summary>
    public int? Place => Volatile.Read(ref _place) is not None and var place ? place : null;

    /// <summary>Stops preferring a server, for example because it has failed.</summary>
    public void Forget(int place) => Interlocked.CompareExchange(ref _place, None, place);

    /// <summary>Learns from the response to a write.</summary>
    /// <param name="place">The position of the server that responded; negative if it is not among the servers.</param>
    /// <param name="node">Its node id.</param>
    /// <param name="leader">The id of its leader.</param>
    public void OnResponse(int place, int node, int leader)
    {
        if (place < 0 || serverCount == 1)
        {
            return;
        }

        if (node == leader)
        {
            Volatile.Write(ref _place, place);
            return;
        }

        Forget(place);
        lock (_lock)
        {
            if (_wanted == leader && TimeProvider.System.GetElapsedTime(_searchedAt) < _searchInterval)
            {
                return;
            }

            (_wanted, _searchedAt) = (leader, TimeProvider.System.GetTimestamp());
        }

        foreach (var other in Enumerable.Range(0, serverCount).Where(other => other != place))
        {
            // Nothing waits for these tasks. They end within the time limit, and only set the hint.
            _ = Task.Run(() => CheckAsync(other, leader));
        }
    }

    private async Task CheckAsync(int place, int leader)
    {
        var id = await findId(place).ConfigureAwait(false);
        lock (_lock)
        {
            if (id == leader && _wanted == leader)
            {
                Volatile.Write(ref _place, place);
            }
        }
    }
}
