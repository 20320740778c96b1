namespace DistDb.Node.Machine.Platform;

/// <summary>An auto-reset event for one waiting thread; see <see cref="HostSystem.CreateWakeSignal"/>.</summary>
internal abstract class WakeSignal
{
    /// <summary>Ends the current or next <see cref="Wait"/>. Thread safe. Do not hold a lock that the waiting thread needs.</summary>
    public abstract void Set();

    /// <summary>Waits for <see cref="Set"/>. May return early, so the caller must check its condition again.</summary>
    /// <param name="timeout">Not negative, or <see cref="Timeout.InfiniteTimeSpan"/>.</param>
    public abstract void Wait(TimeSpan timeout);
}

/// <summary>The portable signal. Unlike an <see cref="AutoResetEvent"/>, it has no handle to dispose.</summary>
internal sealed class MonitorSignal : WakeSignal
{
    private readonly object _monitor = new();
    private bool _isSet;

    public override void Set()
    {
        lock (_monitor)
        {
            _isSet = true;
            Monitor.Pulse(_monitor);
        }
    }

    public override void Wait(TimeSpan timeout)
    {
        lock (_monitor)
        {
            if (!_isSet)
            {
                // Rounded up, or the caller would spin during the last millisecond.
                _ = Monitor.Wait(_monitor, (int)Math.Min(Math.Ceiling(timeout.TotalMilliseconds), int.MaxValue));
            }

            _isSet = false;
        }
    }
}
