namespace DistDb.Node.Cluster.Consensus;

/// <summary>Bounded queue: many threads add items, one takes all of them at once.</summary>
internal sealed class Inbox<T>(int capacity)
{
    private readonly Lock _lock = new();
    private List<T> _items = [];

    /// <summary>Adds an item. Returns false if the queue is full.</summary>
    public bool TryPost(T item) => TryAdd(item, capacity);

    /// <summary>Adds an item even if the queue is full. For items that are few and must not be lost.</summary>
    public void Post(T item) => TryAdd(item, int.MaxValue);

    /// <summary>Takes all items in order. The caller owns the returned list and passes in an empty one.</summary>
    public List<T> Drain(List<T> empty)
    {
        lock (_lock)
        {
            (empty, _items) = (_items, empty);
            return empty;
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
            return true;
        }
    }
}
