using DistDb.Node.Commands;
using DistDb.Node.Machine.Platform;
using DistDb.Node.Raft;

namespace DistDb.Node.Cluster;

/// <summary>
/// Tracks how far this node has applied the log, both in each lane and overall, and lets requests wait until it has reached a given entry.
/// If a member takes a lane, null stands for all lanes except two kinds: the query history, which is allowed to lag, and lanes that are
/// stopped by a bug. Thread safe. Only the write scheduler changes the position.
/// </summary>
internal sealed class ReplicaPosition(NodeRuntime runtime)
{
    private const string AllLanes = "";
    private static readonly string _historyName = DatabaseName.HistoryQuery.Value;

    private readonly Lock _lock = new();

    // The lanes with committed entries that are not applied yet, and the same lanes ordered by their first such entry.
    private readonly Dictionary<string, (LogIndex First, LogIndex Acknowledged)> _behind = [];
    private readonly SortedSet<(LogIndex First, string Lane)> _inOrder = new(
        Comparer<(LogIndex First, string Lane)>.Create(
            (a, b) => a.First == b.First ? string.CompareOrdinal(a.Lane, b.Lane) : a.First.CompareTo(b.First)
        )
    );
    private readonly Dictionary<string, SortedSet<Waiter>> _waiting = [];
    private LogIndex _dispatched;
    private LogIndex _recorded;

    private HashSet<string> _stopped = [];

    // Reads of all lanes wait for this entry.
    private LogIndex _floor;
    private long _applied;
    private long _acknowledged;
    private long _order;

    /// <summary>Raised when a request begins to wait, with its lane.</summary>
    public event Action<string?>? Waiting;

    /// <summary>The last index up to which all lanes have applied the log. It never decreases.</summary>
    public LogIndex Applied => new(Interlocked.Read(ref _applied));

    /// <summary>The last index in any lane that clients of this node may have seen. At least <see cref="Applied"/>.</summary>
    public LogIndex Acknowledged => new(Interlocked.Read(ref _acknowledged));

    /// <summary>The last index that lanes have received, or that they must reach again after a crash or a repair.</summary>
    public LogIndex Dispatched
    {
        get
        {
            lock (_lock)
            {
                return LogIndex.Max(_dispatched, _floor);
            }
        }
    }

    /// <summary>The number of waiting requests.</summary>
    public int WaiterCount
    {
        get
        {
            lock (_lock)
            {
                return _waiting.Values.Sum(waiters => waiters.Count);
            }
        }
    }

    /// <summary>The last index up to which a lane's entries are in its file. Reads that start now see their effects.</summary>
    public LogIndex AppliedOf(string? lane)
    {
        lock (_lock)
        {
            return Find(lane ?? AllLanes);
        }
    }

    /// <summary>
    /// The last index in a lane that clients may have seen: at least <see cref="AppliedOf"/>, and higher while the entry of an answered
    /// write is being committed to its file. Reads must wait for this index.
    /// </summary>
    public LogIndex AcknowledgedOf(string? lane)
    {
        lock (_lock)
        {
            return lane is null ? Acknowledged
                : lane != _historyName && _behind.TryGetValue(lane, out var behind)
                    ? LogIndex.Max(LogIndex.Max(behind.Acknowledged, _floor), Find(lane))
                : LogIndex.Max(_dispatched, _floor);
        }
    }

    /// <summary>The lanes that have not applied all their entries up to an index.</summary>
    public HashSet<string> FindBehind(LogIndex index)
    {
        lock (_lock)
        {
            return [.. _behind.Keys.Where(lane => Find(lane) < index)];
        }
    }

    /// <summary>Whether a request waits for this entry or an earlier one.</summary>
    /// <param name="lane">The lane that must apply it; null for any.</param>
    public bool IsAwaited(LogIndex index, string? lane = null)
    {
        lock (_lock)
        {
            return _waiting.Count > 0
                && (lane is null ? _waiting.Keys.Any(Awaits) : Awaits(lane) || (lane != _historyName && Awaits(AllLanes)));
        }

        bool Awaits(string key) => _waiting.GetValueOrDefault(key)?.Min?.Index <= index;
    }

    /// <summary>Waits until a lane has applied its entries up to an index.</summary>
    /// <exception cref="OperationCanceledException">The token was cancelled first.</exception>
    public async Task WaitForAsync(string? lane, LogIndex index, CancellationToken cancellationToken)
    {
        lane ??= AllLanes;
        Waiter waiter;
        lock (_lock)
        {
            if (Find(lane) >= index)
            {
                return;
            }

            _waiting.TryAdd(lane, []);
            _waiting[lane].Add(waiter = new(index, _order++, runtime.NewCompletion()));
        }

        try
        {
            Waiting?.Invoke(lane == AllLanes ? null : lane);
            using var registration = cancellationToken.Register(() => waiter.Completion.TrySetCanceled(cancellationToken));
            await waiter.Completion.Task;
        }
        finally
        {
            // Remove the waiter, because the requested index may never be reached.
            lock (_lock)
            {
                _waiting.GetValueOrDefault(lane)?.Remove(waiter);
                Release(lane);
            }
        }
    }

    /// <summary>Sets the first committed entry that a lane has not applied; null if there is none.</summary>
    public void SetBacklog(string lane, LogIndex? first)
    {
        lock (_lock)
        {
            if (_behind.Remove(lane, out var old))
            {
                _inOrder.Remove((old.First, lane));
            }

            if (first is { } index)
            {
                _behind.Add(lane, (index, old.Acknowledged));
                _inOrder.Add((index, lane));
            }

            Advance();
            Release(lane);
            Release(AllLanes);
        }
    }

    /// <summary>Sets the lanes that are stopped by a bug, so that one such database does not delay backups and the archive.</summary>
    public void SetStopped(HashSet<string> lanes)
    {
        lock (_lock)
        {
            _stopped = lanes;
            Release(AllLanes);
        }
    }

    /// <summary>All entries up to this one are applied, or in the backlog of their lanes.</summary>
    public void Dispatch(LogIndex index)
    {
        lock (_lock)
        {
            _dispatched = index;
            Advance();
            foreach (var lane in _waiting.Keys)
            {
                Release(lane);
            }
        }
    }

    /// <summary>The query history has all entries up to this one.</summary>
    public void Record(LogIndex index)
    {
        lock (_lock)
        {
            _recorded = index;
            Release(_historyName);
        }
    }

    /// <summary>Makes reads wait for an entry that clients may know from now on.</summary>
    /// <param name="lane">The entry's lane; null if it could be any lane.</param>
    public void Acknowledge(string? lane, LogIndex index)
    {
        lock (_lock)
        {
            Interlocked.Exchange(ref _acknowledged, Math.Max(_acknowledged, index.Value));
            if (lane is null)
            {
                _floor = LogIndex.Max(_floor, index);
            }
            else if (_behind.TryGetValue(lane, out var behind))
            {
                _behind[lane] = behind with { Acknowledged = index };
            }
        }
    }

    /// <summary>
    /// Starts over after the files were opened with all entries up to this one. Reads wait until the files contain everything that clients
    /// have seen.
    /// </summary>
    public void Restart(LogIndex index)
    {
        lock (_lock)
        {
            Acknowledge(null, _dispatched);
            _behind.Clear();
            _inOrder.Clear();
            _recorded = index;
            Dispatch(index);
        }
    }

    private LogIndex Find(string lane) =>
        lane == _historyName ? _recorded
        : lane == AllLanes ? LogIndex.Max(Applied, _stopped.Count == 0 ? default : FindAppliedUnlessStopped())
        : LogIndex.Max(Applied, _behind.TryGetValue(lane, out var behind) ? LogIndex.Min(behind.First.Previous, _dispatched) : _dispatched);

    private LogIndex FindAppliedUnlessStopped() =>
        _inOrder.FirstOrDefault(behind => !_stopped.Contains(behind.Lane)) is { Lane: not null, First: var first }
            ? LogIndex.Min(first.Previous, _dispatched)
            : _dispatched;

    private void Advance()
    {
        var applied = _inOrder.Count == 0 ? _dispatched : LogIndex.Min(_inOrder.Min.First.Previous, _dispatched);
        Interlocked.Exchange(ref _acknowledged, Math.Max(_acknowledged, applied.Value));
        Interlocked.Exchange(ref _applied, Math.Max(_applied, applied.Value));
    }

    private void Release(string lane)
    {
        if (!_waiting.TryGetValue(lane, out var waiters))
        {
            return;
        }

        for (var applied = Find(lane); waiters.Min is { } waiter && waiter.Index <= applied; waiters.Remove(waiter))
        {
            waiter.Completion.TrySetResult();
        }

        if (waiters.Count == 0)
        {
            _waiting.Remove(lane);
        }
    }

    private sealed record Waiter(LogIndex Index, long Order, TaskCompletionSource Completion) : IComparable<Waiter>
    {
        public int CompareTo(Waiter? other) => (Index, Order).CompareTo((other!.Index, other.Order));
    }
}
