using System.Diagnostics;

namespace DistDb.Node.Replication.Consensus;

/// <summary>Bounded queue of a thread: many threads add items, one takes all of them at once.</summary>
internal sealed class Inbox<T>(int capacity)
{
    private readonly Lock _lock = new();
    private readonly WakeSignal _signal = new();
    private List<T> _items = [];

    /// <summary>Adds an item. Returns false if the queue is full.</summary>
    public bool TryPost(T item) => TryAdd(item, capacity);

    /// <summary>Adds an item even if the queue is full. For items that are few and must not be lost.</summary>
    public void Post(T item) => TryAdd(item, int.MaxValue);

    /// <summary>
    /// Waits for items until the timeout, and takes all of them in order. The caller owns the returned list and passes in an empty one.
    /// </summary>
    public List<T> Drain(List<T> empty, TimeSpan timeout)
    {
        var started = Stopwatch.GetTimestamp();
        while (true)
        {
            var remaining = timeout - Stopwatch.GetElapsedTime(started);
            lock (_lock)
            {
                if (_items.Count > 0 || remaining <= TimeSpan.Zero)
                {
                    (empty, _items) = (_items, empty);
                    return empty;
                }
            }

            _signal.Wait(remaining);
        }
    }

    private bool TryAdd(T item, int countMax)
    {
        lock (_lock)
        {
            if (_items.Count >= countMax)
            {
                return false;
            }

            _items.Add(item);
        }

        _signal.Set();
        return true;
    }
}
