using DistDb.Node.Raft;

namespace DistDb.Node.Replication;

/// <summary>How far this node has applied the log, and the requests that wait for more. Thread safe.</summary>
internal sealed class ReplicaPosition
{
    private readonly Lock _lock = new();
    private readonly SortedSet<Waiter> _waiting = new(Comparer<Waiter>.Create((a, b) => (a.Index, a.Order).CompareTo((b.Index, b.Order))));
    private long _applied;
    private long _acknowledged;
    private long _order;

    /// <summary>Raised when a request begins to wait.</summary>
    public event Action? Waiting;

    /// <summary>The last index that is applied and committed to the database. Reads that start now see its effects.</summary>
    public LogIndex Applied => new(Interlocked.Read(ref _applied));

    /// <summary>
    /// The last index that clients may know: at least <see cref="Applied"/>, and higher while the entry of an answered write is being
    /// committed to the database. Reads must wait for it.
    /// </summary>
    public LogIndex Acknowledged => new(Interlocked.Read(ref _acknowledged));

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
        if (Applied >= index)
        {
            return;
        }

        Waiter waiter;
        lock (_lock)
        {
            if (Applied >= index)
            {
                return;
            }

            waiter = new(index.Value, _order++);
            _waiting.Add(waiter);
        }

        try
        {
            Waiting?.Invoke();

            // Not Task.WaitAsync, which would use the thread pool in the simulator too.
            using var registration = cancellationToken.Register(() => waiter.Completion.TrySetCanceled(cancellationToken));
            await waiter.Completion.Task.ConfigureAwait(ConfigureAwaitOptions.ContinueOnCapturedContext);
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

    /// <summary>Makes reads wait for an entry that clients may know from now on.</summary>
    public void Acknowledge(LogIndex index)
    {
        lock (_lock)
        {
            Interlocked.Exchange(ref _acknowledged, Math.Max(_acknowledged, index.Value));
        }
    }

    /// <summary>
    /// Raises <see cref="Applied"/>. Called by the write loop only. After a repair, entries are applied again, and their lower indexes are
    /// ignored.
    /// </summary>
    public void Advance(LogIndex index)
    {
        lock (_lock)
        {
            index = LogIndex.Max(index, Applied);
            Interlocked.Exchange(ref _applied, index.Value);
            Interlocked.Exchange(ref _acknowledged, Math.Max(_acknowledged, index.Value));
            while (_waiting.Min is { } waiter && waiter.Index <= index.Value)
            {
                _waiting.Remove(waiter);
                waiter.Completion.TrySetResult();
            }
        }
    }

    private sealed record Waiter(long Index, long Order)
    {
        public TaskCompletionSource Completion { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
    }
}
