namespace DistDb.Tests.Simulator;

/// <summary>A clock in the virtual time of an <see cref="EventLoop"/>.</summary>
/// <param name="loop">The loop, which also runs the timers.</param>
/// <param name="rate">How fast it runs; 1 is correct.</param>
internal sealed class SimulatedClock(EventLoop loop, double rate = 1) : TimeProvider
{
    private static readonly DateTimeOffset _start = new(2026, 1, 1, 0, 0, 0, TimeSpan.Zero);

    /// <summary>A machine has usually run for a while, and nodes take the timestamp 0 for "long ago".</summary>
    private static readonly TimeSpan _uptime = TimeSpan.FromHours(1);

    private TimeSpan _slept;
    private TimeSpan? _asleepSince;

    /// <summary>How wrong the time of day is. It does not affect timestamps and timers.</summary>
    public TimeSpan Offset { get; set; }

    /// <summary>Called for each timestamp, and before the runtime takes a lock, so that a test can make most code throw.</summary>
    public Action? Reading { get; set; }

    /// <summary>Whether its process is stopped, as by SIGSTOP. The time goes on, but timers wait.</summary>
    public bool IsFrozen { get; set; }

    /// <summary>How often something that waits for a frozen process looks again.</summary>
    public static TimeSpan ThawCheckInterval { get; } = TimeSpan.FromMilliseconds(20);

    /// <summary>The clock for leases, which goes on while the machine sleeps.</summary>
    public TimeSpan Uptime => _uptime + (loop.Now * rate);

    /// <summary>The virtual time for which the machine has slept.</summary>
    private TimeSpan Slept => _slept + (loop.Now - _asleepSince ?? TimeSpan.Zero);

    public override long TimestampFrequency => TimeSpan.TicksPerSecond;

    public override long GetTimestamp()
    {
        Reading?.Invoke();
        return (_uptime + ((loop.Now - Slept) * rate)).Ticks;
    }

    public override DateTimeOffset GetUtcNow() => _start + (loop.Now * rate) + Offset;

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
    {
        var timer = new VirtualTimer(loop, this, () => callback(state));
        timer.Change(dueTime, period);
        return timer;
    }

    /// <summary>Suspends the machine for a while. Its process is frozen, and its timestamps and timers stand still.</summary>
    public async Task SleepAsync(TimeSpan duration)
    {
        (IsFrozen, _asleepSince) = (true, loop.Now);
        await loop.DelayAsync(duration);
        (IsFrozen, _slept, _asleepSince) = (false, Slept, null);
    }

    /// <summary>The virtual time after which this clock has advanced by a duration.</summary>
    public TimeSpan ToVirtual(TimeSpan duration) => (duration / rate) + TimeSpan.FromTicks(1);

    private sealed class VirtualTimer(EventLoop loop, SimulatedClock clock, Action callback) : ITimer
    {
        private EventLoop.Event? _due;
        private bool _isDisposed;

        public bool Change(TimeSpan dueTime, TimeSpan period)
        {
            var slept = clock.Slept;
            _due?.Cancel();
            _due = _isDisposed || dueTime == Timeout.InfiniteTimeSpan ? null : loop.Schedule(clock.ToVirtual(dueTime), Fire);
            return !_isDisposed;

            void Fire()
            {
                if (clock.IsFrozen)
                {
                    _due = loop.Schedule(ThawCheckInterval, Fire);
                    return;
                }

                if (clock.Slept > slept)
                {
                    (_due, slept) = (loop.Schedule(clock.Slept - slept, Fire), clock.Slept);
                    return;
                }

                if (period > TimeSpan.Zero)
                {
                    Change(period, period);
                }

                callback();
            }
        }

        public void Dispose()
        {
            _isDisposed = true;
            _due?.Cancel();
        }

        public ValueTask DisposeAsync()
        {
            Dispose();
            return ValueTask.CompletedTask;
        }
    }
}
