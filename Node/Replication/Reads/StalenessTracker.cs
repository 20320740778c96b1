using DistDb.Node.Raft;

namespace DistDb.Node.Replication.Reads;

/// <summary>
/// Measures how old this node's data can be: the time since the leader reported a commit index that this node has applied by now. A leader
/// reports every 50 ms. The time that a report was in transit is not included. Thread safe.
/// </summary>
internal sealed class StalenessTracker(ReplicaPosition position, TimeProvider time)
{
    private const int ReportsMax = 1000;
    private static readonly TimeSpan _resolution = TimeSpan.FromMilliseconds(10);

    private readonly Lock _lock = new();

    // Reports with entries that were not applied yet, the oldest first.
    private readonly Queue<(LogIndex Committed, long At)> _reports = new();
    private long _lastAt;
    private long? _currentAt;

    /// <summary>The leader reported its commit index. Some of many reports are ignored, which makes the result slightly higher.</summary>
    public void Receive(LogIndex committed)
    {
        lock (_lock)
        {
            RemoveApplied();
            var now = time.GetTimestamp();
            if (_reports.Count == 0 || (_reports.Count < ReportsMax && time.GetElapsedTime(_lastAt, now) >= _resolution))
            {
                _reports.Enqueue((committed, now));
                _lastAt = now;
            }
        }
    }

    /// <summary>How old this node's data can be; null if it has never been up to date since its start.</summary>
    /// <param name="leading">At the leader, the index of its first entry in the term, and the time since a majority responded: another node
    /// may lead since then. Otherwise null.</param>
    public TimeSpan? Measure((LogIndex TermStart, TimeSpan Silence)? leading)
    {
        // A new leader may still have to apply entries of the previous one.
        if (leading is { } contact && position.Applied >= contact.TermStart)
        {
            return contact.Silence;
        }

        lock (_lock)
        {
            RemoveApplied();
            return _currentAt is { } at ? time.GetElapsedTime(at) : null;
        }
    }

    private void RemoveApplied()
    {
        while (_reports.TryPeek(out var report) && report.Committed <= position.Applied)
        {
            _currentAt = report.At;
            _reports.Dequeue();
        }
    }
}
