namespace DistDb.Node.Lanes;

/// <summary>
/// Lets the leader wait a moment for the next writes of the clients that it has just answered, so that those writes share a batch.
/// Otherwise the first of them would get a log entry of its own, and all others would have to wait for that entry (docs/design/lanes.md).
/// Waiting helps only if the clients write again immediately, so the pacer turns itself off for a while if they do not. It never waits
/// after a batch from a single client. This class is part of the <see cref="WriteScheduler"/>, and is not thread safe.
/// </summary>
internal sealed class BatchPacer(TimeProvider time)
{
    /// <summary>The pacer pauses after this many batches in a row that did not contain nearly all clients.</summary>
    public const int MissesMax = 3;

    /// <summary>The number of batches in a pause. Enough that the next attempts hardly raise the average latency.</summary>
    public const int PausedBatches = 60;

    /// <summary>The delay is at most this multiple of the last batch's duration.</summary>
    private const int DurationFactor = 3;

    /// <summary>About three times what the web server needs for a response and the next request.</summary>
    private static readonly TimeSpan _delayPerClient = TimeSpan.FromMicroseconds(150);

    /// <summary>Caps the delay. With enough clients to reach this limit, batches are large enough anyway.</summary>
    private static readonly TimeSpan _delayMax = TimeSpan.FromMilliseconds(6);

    private int _expectedCount;
    private long _committedAt;
    private TimeSpan _delay;
    private int _missCount;
    private int _pausedCount;

    /// <summary>Notes that a batch was committed.</summary>
    /// <param name="waitingCount">The number of writes that waited for the next batch before its clients were answered.</param>
    /// <param name="duration">The time from its execution to its commit.</param>
    public void Committed(int writeCount, int waitingCount, TimeSpan duration)
    {
        var clientCount = writeCount + waitingCount;
        if (_expectedCount > 1)
        {
            var hasNearlyAll = 8 * writeCount >= 7 * Math.Max(_expectedCount, clientCount);
            _missCount = hasNearlyAll ? 0 : _missCount + 1;
        }

        (_missCount, _pausedCount) = _missCount == MissesMax ? (0, PausedBatches) : (_missCount, Math.Max(0, _pausedCount - 1));
        _expectedCount = _pausedCount > 0 ? 0 : clientCount;
        _committedAt = time.GetTimestamp();
        _delay = new(Math.Min(Math.Min(DurationFactor * duration.Ticks, clientCount * _delayPerClient.Ticks), _delayMax.Ticks));
    }

    /// <summary>Returns how long the next batch should wait for more writes; zero if it should begin now.</summary>
    public TimeSpan DelayOf(int waitingCount) =>
        _expectedCount <= Math.Max(waitingCount, 1) ? TimeSpan.Zero : new(Math.Max(0, (_delay - time.GetElapsedTime(_committedAt)).Ticks));
}
