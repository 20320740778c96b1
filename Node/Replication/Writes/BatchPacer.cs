namespace DistDb.Node.Replication.Writes;

/// <summary>
/// Lets the leader wait briefly for the clients that it has just answered. Otherwise the first of their next writes would get its own log
/// entry, and all others would wait for that (ADR 34). A single client never waits. Thread safe.
/// </summary>
/// <param name="time">The clock.</param>
internal sealed class BatchPacer(TimeProvider time)
{
    /// <summary>About twice the time that the web server needs for a response and the next request.</summary>
    private static readonly TimeSpan _delayPerWrite = TimeSpan.FromMicroseconds(100);

    /// <summary>Longer delays gained nothing in measurements.</summary>
    private static readonly TimeSpan _delayMax = TimeSpan.FromMilliseconds(3);

    private readonly Lock _lock = new();
    private int _expectedCount;
    private long _committedAt;
    private TimeSpan _delay;

    /// <summary>Notes that a batch was committed.</summary>
    /// <param name="clientCount">The number of its writes, and of those that wait for the next one.</param>
    /// <param name="duration">The time from its execution to its commit. The delay is at most twice as long.</param>
    public void Committed(int clientCount, TimeSpan duration)
    {
        lock (_lock)
        {
            (_expectedCount, _committedAt) = (clientCount, time.GetTimestamp());
            _delay = new(Math.Min(Math.Min(2 * duration.Ticks, _delayMax.Ticks), clientCount * _delayPerWrite.Ticks));
        }
    }

    /// <summary>Returns how long the next batch should wait for more writes; zero if it should begin now.</summary>
    /// <param name="waitingCount">The number of waiting writes.</param>
    public TimeSpan DelayOf(int waitingCount)
    {
        lock (_lock)
        {
            return _expectedCount <= Math.Max(waitingCount, 1)
                ? TimeSpan.Zero
                : new(Math.Max(0, (_delay - time.GetElapsedTime(_committedAt)).Ticks));
        }
    }
}
