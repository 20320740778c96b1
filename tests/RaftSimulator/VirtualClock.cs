namespace DistDb.Tests.RaftSimulator;

/// <summary>
/// A simulated clock that advances from event to event. Events at the same time run in the order in which they were scheduled.
/// </summary>
internal sealed class VirtualClock
{
    /// <summary>Time units per tick of an accurate clock.</summary>
    public const long Tick = 1000;

    private readonly PriorityQueue<Action, (long Time, long Order)> _events = new();
    private long _planned;

    public long Now { get; private set; }

    /// <summary>Number of events so far.</summary>
    public long Step { get; private set; }

    public void After(long delay, Action action) => _events.Enqueue(action, (Now + delay, _planned++));

    public void RunNext()
    {
        if (!_events.TryDequeue(out var action, out var at))
        {
            throw new InvalidOperationException("A simulation has always something to do: its nodes' clocks tick.");
        }

        Now = at.Time;
        Step++;
        action();
    }
}
