namespace DistDb.Tests.Simulator;

/// <summary>
/// The threads and timers of a node between a start and a crash. Its actions and asynchronous methods continue after random delays, in an
/// order that depends only on the seed. A pause of the node holds them back, and a crash ends them.
/// </summary>
internal sealed class SimulatedProcess : SynchronizationContext
{
    /// <summary>The longest time until a thread that was woken runs.</summary>
    private const long SwitchMax = 50;

    private readonly SimulatedNode _node;
    private readonly VirtualClock _clock;
    private readonly Random _random;
    private readonly int _life;
    private readonly Queue<Action> _held = new();

    public SimulatedProcess(SimulatedNode node, VirtualClock clock, Random random)
    {
        (_node, _clock, _random, _life) = (node, clock, random, node.Life);
        Time = new(clock, After);
    }

    public VirtualTime Time { get; }

    /// <summary>When its last pause ended; 0 if there was none.</summary>
    public long ResumedAt { get; private set; }

    public void After(long delay, Action action) => _clock.After(delay, () => Run(action));

    /// <summary>Runs an action on another thread.</summary>
    public void Soon(Action action) => After(_random.NextInt64(1, SwitchMax), action);

    /// <summary>Runs a check when a task has completed. Unlike in a continuation, its exception ends the simulation.</summary>
    public void When<T>(Func<Task<T>> start, Action<T> check) =>
        Run(() =>
        {
            var task = start();
            task.GetAwaiter().OnCompleted(() => After(0, () => check(task.Result)));
        });

    public override void Post(SendOrPostCallback d, object? state) => Soon(() => d(state));

    public void Resume()
    {
        ResumedAt = _clock.Now;
        while (_held.TryDequeue(out var action))
        {
            After(0, action);
        }
    }

    private void Run(Action action)
    {
        if (_node.Life != _life)
        {
            return;
        }

        if (!_node.IsUp)
        {
            _held.Enqueue(action);
            return;
        }

        var outer = Current;
        SetSynchronizationContext(this);
        try
        {
            action();
        }
        finally
        {
            SetSynchronizationContext(outer);
        }
    }
}
