using DistDb.Node.Cluster;
using DistDb.Node.Cluster.Consensus;
using DistDb.Node.Raft;

namespace DistDb.Node.Requests.Reads;

/// <summary>
/// Measures how old this node's data can be: the time since it asked a majority for an index that it has applied by now. That index
/// includes every write that was acknowledged before the request. A heartbeat gives no such guarantee: it may have waited in a socket for a
/// minute, or come from a leader that does not know of its successor. Thread safe.
/// </summary>
/// <param name="readIndex">Returns an index that a majority has confirmed, as <see cref="RaftLoop.ReadIndexAsync"/>.</param>
/// <param name="uptime">Reads a clock that keeps running while the machine sleeps.</param>
internal sealed class StalenessTracker(ReplicaPosition position, Func<CancellationToken, Task<LogIndex>> readIndex, Func<TimeSpan> uptime)
{
    private const int ConfirmationsMax = 1000;
    private static readonly TimeSpan _resolution = TimeSpan.FromMilliseconds(10);

    private readonly Lock _lock = new();

    // The confirmed indexes that were not applied yet, the oldest first.
    private readonly Queue<(LogIndex Index, TimeSpan AskedAt)> _confirmations = new();
    private TimeSpan _lastAskedAt;
    private TimeSpan? _currentAt;

    /// <summary>
    /// Returns the index for a strong read, and records it. Under load, only some indexes are recorded, which slightly overstates the
    /// staleness.
    /// </summary>
    public async Task<LogIndex> ReadIndexAsync(CancellationToken cancellationToken)
    {
        var askedAt = uptime();
        var index = await readIndex(cancellationToken);
        lock (_lock)
        {
            RemoveApplied();
            var isDue = _confirmations.Count < ConfirmationsMax && askedAt - _lastAskedAt >= _resolution;
            if (isDue || _confirmations.Count == 0)
            {
                _confirmations.Enqueue((index, askedAt));
                _lastAskedAt = askedAt;
            }
        }

        return index;
    }

    /// <summary>How old this node's data can be; null if it has never been up to date since its start.</summary>
    /// <param name="applied">The last entry that the data in question includes. Other databases may be further behind.</param>
    public TimeSpan? Measure(LogIndex applied)
    {
        lock (_lock)
        {
            RemoveApplied();
            var reached = _confirmations.Where(confirmed => confirmed.Index <= applied);
            return uptime() - reached.Select(confirmed => (TimeSpan?)confirmed.AskedAt).Append(_currentAt).Max();
        }
    }

    private void RemoveApplied()
    {
        while (_confirmations.TryPeek(out var oldest) && oldest.Index <= position.Applied)
        {
            _currentAt = _currentAt > oldest.AskedAt ? _currentAt : oldest.AskedAt;
            _confirmations.Dequeue();
        }
    }
}
