namespace DistDb.Node.Engine;

/// <summary>
/// The latest time of the log's entries. It only grows, except at a <see cref="Commands.ResetTimeOperation"/>. Files that were not written
/// since then still have their old time, so every time is noted together with its entry. Thread safe.
/// </summary>
internal sealed class LogTime
{
    /// <summary>
    /// If the log's time is ahead of the clocks by at most this much, the lead is neither reported nor reset, because it disappears within
    /// a minute.
    /// </summary>
    public const long LeadMaxMs = 60_000;

    private readonly Lock _lock = new();
    private (long LastMs, long ResetIndex) _current;

    /// <summary>The time in milliseconds since 1970 UTC, and the entry that has last reset it; 0 if none has.</summary>
    public (long LastMs, long ResetIndex) Current
    {
        get
        {
            lock (_lock)
            {
                return _current;
            }
        }
        set
        {
            lock (_lock)
            {
                _current = value;
            }
        }
    }

    /// <summary>Notes the time of an entry. It is ignored if the entry precedes the last reset.</summary>
    public void Note(long index, long timeMs)
    {
        lock (_lock)
        {
            if (index >= _current.ResetIndex && timeMs > _current.LastMs)
            {
                _current.LastMs = timeMs;
            }
        }
    }
}
