using DistDb.Node.Raft;

namespace DistDb.Node.Replication.Reads;

/// <summary>The last applied log index, and the requests that wait for a higher one. Thread safe.</summary>
internal sealed class AppliedIndexWaiter
{
    private readonly Lock _lock = new();
    private readonly SortedSet<Waiter> _waiting = new(Comparer<Waiter>.Create((a, b) => (a.Index, a.Order).CompareTo((b.Index, b.Order))));
    private long _index;
    private long _answered;
    private long _order;

    /// <summary>Raised when a request begins to wait.</summary>
    public event Action? Waiting;

    /// <summary>The last index that is applied and committed to the database. Reads that start now see its effects.</summary>
    public LogIndex Index => new(Interlocked.Read(ref _index));

    /// <summary>
    /// The last index that clients may know: at least <see cref="Index"/>, and higher while the entry of an answered write is being
    /// committed to the database. Reads must wait for it.
    /// </summary>
    public LogIndex Answered => new(Interlocked.Read(ref _answered));

    /// <summary>The number of waiting requests.</summary>
    public int WaiterCount
    {
        get
        {
            lock (_lock)
            {
                return _waiting.Count;
            }
        }
    }

    /// <summary>Whether a request waits for this entry or an earlier one.</summary>
    public bool IsAwaited(LogIndex index)
    {
        lock (_lock)
        {
            return _waiting.Min?.Index <= index.Value;
        }
    }

    /// <summary>Waits until <paramref name="index"/> is applied.</summary>
    /// <exception cref="OperationCanceledException">The token was cancelled first.</exception>
    public async Task WaitForAsync(LogIndex index, CancellationToken cancellationToken)
    {
        if (Index >= index)
        {
            return;
        }

        Waiter waiter;
        lock (_lock)
        {
            if (Index >= index)
            {
                return;
            }

            waiter = new(index.Value, _order++);
            _waiting.Add(waiter);
        }

        try
        {
            Waiting?.Invoke();
            await waiter.Completion.Task.WaitAsync(cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            // Remove the waiter, because the requested index may never be reached.
            lock (_lock)
            {
                _waiting.Remove(waiter);
            }
        }
    }

    /// <summary>Clients are about to be told that their writes are done, in an entry that is applied next.</summary>
    public void Answer(LogIndex index)
    {
        lock (_lock)
        {
            Interlocked.Exchange(ref _answered, Math.Max(_answered, index.Value));
        }
    }

    /// <summary>
    /// Sets the index. Called by the write loop only, in order. After a repair, the index can be slightly lower than before. That is
    /// harmless, because the entries in between did not change any data.
    /// </summary>
    public void Advance(LogIndex index)
    {
        lock (_lock)
        {
            index = LogIndex.Max(index, Index);
            Interlocked.Exchange(ref _index, index.Value);
            Interlocked.Exchange(ref _answered, Math.Max(_answered, index.Value));
            while (_waiting.Min is { } waiter && waiter.Index <= index.Value)
            {
                _waiting.Remove(waiter);
                waiter.Completion.SetResult();
            }
        }
    }

    private sealed record Waiter(long Index, long Order)
    {
        public TaskCompletionSource Completion { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
    }
}
