namespace DistDb.Node.Api.Status;

/// <summary>Remembers when this node saw entries committed, to express a lag in seconds. Thread safe.</summary>
internal sealed class CommitTimes(TimeProvider time)
{
    /// <summary>At this size, every second record is dropped, so old times become less exact.</summary>
    private const int RecordsMax = 4096;

    private readonly Lock _lock = new();
    private readonly List<long> _indexes = [];
    private readonly List<long> _timestamps = [];

    /// <summary>Records the current commit index.</summary>
    public void Add(long committed)
    {
        lock (_lock)
        {
            if (committed <= _indexes.LastOrDefault())
            {
                return;
            }

            if (_indexes.Count == RecordsMax)
            {
                Thin(_indexes);
                Thin(_timestamps);
            }

            _indexes.Add(committed);
            _timestamps.Add(time.GetTimestamp());
        }
    }

    /// <summary>For at least how many seconds an entry after this one has been committed; zero if none is.</summary>
    public double SecondsBehind(long index)
    {
        lock (_lock)
        {
            var found = _indexes.BinarySearch(index + 1);
            var next = found >= 0 ? found : ~found;
            return next == _indexes.Count ? 0 : Math.Round(time.GetElapsedTime(_timestamps[next]).TotalSeconds, 1);
        }
    }

    private static void Thin(List<long> values)
    {
        long[] kept = [.. values.Where((_, i) => i % 2 == 0)];
        values.Clear();
        values.AddRange(kept);
    }
}
