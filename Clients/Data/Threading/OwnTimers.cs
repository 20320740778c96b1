namespace DistDb.Data.Threading;

/// <summary>
/// The system's clock, with timers that fire on the <see cref="OwnThreads"/>. The timers of .NET fire in the thread pool, where they wait
/// behind the blocked calls that they should end (docs/design/dotnet.md). Callbacks do not get their creator's execution context. Thread
/// safe.
/// </summary>
internal sealed class OwnTimers : TimeProvider
{
    // Guards the next fields, and those of all timers. Times are in milliseconds since an arbitrary point.
    private readonly object _lock = new();
    private readonly SortedSet<OwnTimer> _scheduled = new(Comparer<OwnTimer>.Create(static (a, b) => a.Due.CompareTo(b.Due)));
    private long _lastNumber;
    private long _wakesAtMs = long.MaxValue;

    private OwnTimers() => OwnThreads.Post(FireForever);

    public static OwnTimers Instance { get; } = new();

    private long NowMs => GetElapsedTime(0).Ticks / TimeSpan.TicksPerMillisecond;

    /// <inheritdoc/>
    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
    {
        var timer = new OwnTimer(this, callback, state);
        timer.Change(dueTime, period);
        return timer;
    }

    private void FireForever()
    {
        lock (_lock)
        {
            while (true)
            {
                var nowMs = NowMs;
                while (_scheduled.Min is { } timer && timer.Due.AtMs <= nowMs)
                {
                    Schedule(timer, timer.Period > TimeSpan.Zero ? timer.Period : Timeout.InfiniteTimeSpan);
                    OwnThreads.Post(timer.Fire);
                }

                _wakesAtMs = _scheduled.Min?.Due.AtMs ?? long.MaxValue;
                Monitor.Wait(_lock, (int)Math.Min(_wakesAtMs - nowMs, int.MaxValue));
            }
        }
    }

    /// <summary>Replaces the time at which a timer fires. The caller holds the lock.</summary>
    private void Schedule(OwnTimer timer, TimeSpan delay)
    {
        _scheduled.Remove(timer);
        if (delay == Timeout.InfiniteTimeSpan)
        {
            return;
        }

        // Rounded up, so that a timer never fires early.
        timer.Due = ((long)Math.Ceiling((GetElapsedTime(0) + delay).TotalMilliseconds), ++_lastNumber);
        _scheduled.Add(timer);

        // Most timers are disposed long before they are due. The thread keeps sleeping until then, so the next ones need not wake it.
        if (timer.Due.AtMs < _wakesAtMs)
        {
            _wakesAtMs = timer.Due.AtMs;
            Monitor.Pulse(_lock);
        }
    }

    private sealed class OwnTimer(OwnTimers timers, TimerCallback callback, object? state) : ITimer
    {
        private volatile bool _isDisposed;

        /// <summary>When it fires. The number makes the value unique.</summary>
        public (long AtMs, long Number) Due { get; set; }

        public TimeSpan Period { get; private set; }

        public void Fire()
        {
            if (!_isDisposed)
            {
                callback(state);
            }
        }

        public bool Change(TimeSpan dueTime, TimeSpan period)
        {
            lock (timers._lock)
            {
                Period = period;
                timers.Schedule(this, _isDisposed ? Timeout.InfiniteTimeSpan : dueTime);
                return !_isDisposed;
            }
        }

        public void Dispose()
        {
            _isDisposed = true;
            Change(Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        }

        public ValueTask DisposeAsync()
        {
            Dispose();
            return default;
        }
    }
}
