namespace DistDb.Tests.Harness.Soak;

/// <summary>
/// Finds pauses of writes. Only the time in which clients run and a majority is healthy counts: after an outage, a pause begins when the
/// majority returns. Thread-safe.
/// </summary>
/// <param name="limit">The longest acceptable pause.</param>
/// <param name="time">The clock.</param>
internal sealed class PauseDetector(TimeSpan limit, TimeProvider time)
{
    private readonly Lock _lock = new();
    private readonly List<WritePause> _tooLong = [];
    private readonly SortedSet<string> _faultsOfPause = new(StringComparer.Ordinal);
    private IReadOnlyCollection<string> _activeFaults = [];
    private bool _areClientsRunning;
    private bool _isMajorityHealthy = true;

    // The timestamp at which the current pause began; null while no write is expected.
    private long? _since;

    /// <summary>The longest pause that has ended; null if there is none.</summary>
    public WritePause? Longest { get; private set; }

    /// <summary>The pauses above the limit that have ended, in order.</summary>
    public IReadOnlyList<WritePause> TooLong
    {
        get
        {
            lock (_lock)
            {
                return [.. _tooLong];
            }
        }
    }

    /// <summary>Called when the clients start or stop.</summary>
    public void SetClientsRunning(bool areRunning)
    {
        lock (_lock)
        {
            _areClientsRunning = areRunning;
            Restart();
        }
    }

    /// <summary>Records whether a majority is healthy and connected. The value may be the same as before.</summary>
    public void SetMajorityHealthy(bool isHealthy)
    {
        lock (_lock)
        {
            if (isHealthy != _isMajorityHealthy)
            {
                _isMajorityHealthy = isHealthy;
                Restart();
            }
        }
    }

    /// <summary>Called with all active faults when one begins or ends.</summary>
    public void SetFaults(IReadOnlyCollection<string> active)
    {
        lock (_lock)
        {
            _activeFaults = active;
            _faultsOfPause.UnionWith(active);
        }
    }

    /// <summary>Called for each acknowledged write.</summary>
    public void WriteDone()
    {
        lock (_lock)
        {
            Restart();
        }
    }

    /// <summary>Ends the current pause, and begins the next one if writes are expected. The caller must hold the lock.</summary>
    private void Restart()
    {
        var now = time.GetTimestamp();
        if (_since is { } since)
        {
            var duration = time.GetElapsedTime(since, now);
            var pause = new WritePause(time.GetUtcNow() - duration, duration, [.. _faultsOfPause]);
            Longest = Longest?.Duration >= duration ? Longest : pause;
            if (duration > limit)
            {
                _tooLong.Add(pause);
            }
        }

        _since = _areClientsRunning && _isMajorityHealthy ? now : null;
        _faultsOfPause.Clear();
        _faultsOfPause.UnionWith(_activeFaults);
    }
}
