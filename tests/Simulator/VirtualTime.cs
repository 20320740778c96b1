namespace DistDb.Tests.Simulator;

/// <summary>A simulation's clock as a <see cref="TimeProvider"/>. A tick lasts 10 ms, as on a real node.</summary>
/// <param name="clock">The clock.</param>
/// <param name="after">Schedules the callback of a timer.</param>
internal sealed class VirtualTime(VirtualClock clock, Action<long, Action> after) : TimeProvider
{
    private const long UnitsPerSecond = 100 * VirtualClock.Tick;

    public override long TimestampFrequency => UnitsPerSecond;

    /// <summary>A duration in units of the clock, rounded up.</summary>
    public static long UnitsOf(TimeSpan duration) => (long)Math.Ceiling(duration.TotalSeconds * UnitsPerSecond);

    public static TimeSpan DurationOf(long units) => new(units * (TimeSpan.TicksPerSecond / UnitsPerSecond));

    public override long GetTimestamp() => clock.Now;

    /// <summary>Creates a timer that fires once, and cannot be changed.</summary>
    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
    {
        var timer = new Timer(() => callback(state));
        after(UnitsOf(dueTime), timer.Fire);
        return timer;
    }

    private sealed class Timer(Action callback) : ITimer
    {
        private Action? _callback = callback;

        public void Fire() => _callback?.Invoke();

        public bool Change(TimeSpan dueTime, TimeSpan period) => throw new NotSupportedException();

        public void Dispose() => _callback = null;

        public ValueTask DisposeAsync()
        {
            Dispose();
            return default;
        }
    }
}
