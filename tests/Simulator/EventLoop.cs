using System.Diagnostics.CodeAnalysis;
using DistDb.Node.Engine;

namespace DistDb.Tests.Simulator;

/// <summary>
/// One queue of events in virtual time, which a seed makes the same in every run. Events run on real threads, because SQLite blocks its
/// thread, but only one thread runs at any time. If an event blocks (<see cref="Park"/>), another thread continues with the queue. So the
/// simulated code needs no locks, and has no data races.
/// </summary>
internal sealed class EventLoop
{
    /// <summary>A run that takes this much virtual time waits for something that will never happen.</summary>
    private static readonly TimeSpan _timeMax = TimeSpan.FromMinutes(30);

    /// <summary>One event may compute for this many seconds on a busy machine.</summary>
    private const int BusySecondsMax = 120;

    /// <summary>An event may really block for this many seconds, on a lock that it shares with other tests.</summary>
    private const int BlockedSecondsMax = 10;

    [ThreadStatic]
    private static Carrier? _carrier;

    private readonly PriorityQueue<Event, (TimeSpan At, long Order)> _queue = new();
    private readonly Stack<Carrier> _idle = [];
    private readonly TaskCompletionSource _ended = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource _lastEventEnded = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private long _order;
    private long _eventCount;

    // Null while the turn passes from one thread to another.
    private volatile Thread? _running;

    private EventLoop(int seed) => (Random, Time) = (new(seed), new SimulatedClock(this));

    /// <summary>The loop of the calling thread; null outside of a simulation.</summary>
    public static EventLoop? Current => _carrier?.Loop;

    /// <summary>The source of all decisions.</summary>
    public Random Random { get; }

    /// <summary>The virtual time since the start.</summary>
    public TimeSpan Now { get; private set; }

    /// <summary>A correct clock, for clients and tests.</summary>
    public TimeProvider Time { get; }

    /// <summary>Runs a function on a new loop, until its task has ended.</summary>
    /// <exception cref="InvalidOperationException">Code has gone around the loop, or the run hangs.</exception>
    public static async Task RunAsync(int seed, Func<Task> main)
    {
        var loop = new EventLoop(seed);
        loop._queue.Enqueue(new() { Action = () => _ = loop.RunMainAsync(main) }, default);
        new Carrier(loop).Continue(next: null);
        await loop.WatchAsync();

        // The event that has failed the run goes on, and could create files while the caller deletes them. It may also hang.
        var lastEvent = loop._lastEventEnded.Task.WaitAsync(TimeSpan.FromSeconds(BlockedSecondsMax));
        await lastEvent.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await loop._ended.Task;
    }

    /// <summary>
    /// Gives the calling thread a new context. An <c>await</c> continues at once if its task is completed in the context in which it began.
    /// After this call, it continues in an event of its own.
    /// </summary>
    public void RenewContext() => SynchronizationContext.SetSynchronizationContext(new Context(this));

    /// <summary>Runs an action after a delay, unless the result is cancelled.</summary>
    public Event Schedule(TimeSpan delay, Action action) => Add(delay, new() { Action = action });

    /// <summary>Runs an action as a thread pool does: soon, and not necessarily before those that are posted later.</summary>
    public void Post(Action action) => Schedule(DrawWakeDelay(), action);

    /// <summary>Completes after some virtual time.</summary>
    public Task DelayAsync(TimeSpan delay) => Task.Delay(delay, Time);

    /// <summary>A random duration up to a maximum.</summary>
    public TimeSpan Draw(TimeSpan max) => max * Random.NextDouble();

    /// <summary>Blocks the calling thread while other events run.</summary>
    /// <param name="limit">The time after which it continues; null for never.</param>
    /// <param name="register">Receives an action that lets it continue sooner. Calling that later has no effect.</param>
    public void Park(TimeSpan? limit, Action<Action>? register = null)
    {
        var self = _carrier ?? throw new InvalidOperationException("A thread outside of the simulation waits for it.");
        var resume = new Event { Resumes = self };
        if (limit is { } duration)
        {
            Add(duration + DrawWakeDelay(), resume);
        }

        register?.Invoke(() => Add(DrawWakeDelay(), resume));
        var next = TakeNext();
        if (next?.Resumes != self)
        {
            // After the end of the run, the thread stays here: it is in the middle of a node's code.
            if (next is not null)
            {
                (next.Resumes ?? (_idle.TryPop(out var idle) ? idle : new(this))).Continue(next);
            }

            self.AwaitTurn();
        }

        RenewContext();
    }

    /// <summary>Ends the run at once. Thread safe.</summary>
    public void Fail(Exception exception) => _ended.TrySetException(exception);

    /// <summary>A thread usually wakes within microseconds, but the processor is sometimes busy.</summary>
    private TimeSpan DrawWakeDelay() => TimeSpan.FromMicroseconds(Random.Next(200) == 0 ? Random.Next(10_000) : Random.Next(10, 100));

    /// <summary>Waits for the end of the run in real time, and fails it if an event does not end.</summary>
    private async Task WatchAsync()
    {
        for (var (count, seconds) = (0L, 0); !_ended.Task.IsCompleted; )
        {
            await _ended.Task.WaitAsync(TimeSpan.FromSeconds(1)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            seconds = count == (count = Interlocked.Read(ref _eventCount)) ? seconds + 1 : 0;
            if (seconds >= BlockedSecondsMax && _running is { } thread && thread.ThreadState.HasFlag(ThreadState.WaitSleepJoin))
            {
                Fail(new InvalidOperationException($"A thread waits without the runtime, at {Now}:\n{await FindStackAsync(thread)}"));
            }
            else if (seconds >= BusySecondsMax)
            {
                Fail(new InvalidOperationException($"An event does not end, at {Now}."));
            }
        }
    }

    /// <summary>Interrupts a blocked thread to learn where it is, and keeps it there for good.</summary>
    private static async Task<string> FindStackAsync(Thread thread)
    {
        var stack = new TaskCompletionSource<string>(TaskCreationOptions.RunContinuationsAsynchronously);
        AppDomain.CurrentDomain.FirstChanceException += (_, _) =>
        {
            if (Thread.CurrentThread == thread)
            {
                stack.SetResult(Environment.StackTrace);
                Thread.Sleep(Timeout.Infinite);
            }
        };
        thread.Interrupt();
        return await stack.Task.WaitAsync(TimeSpan.FromSeconds(BusySecondsMax));
    }

    private async Task RunMainAsync(Func<Task> main)
    {
        try
        {
            await main();
            _ended.TrySetResult();
        }
        catch (Exception e)
        {
            Fail(e);
        }
    }

    private Event Add(TimeSpan delay, Event added)
    {
        if (Current == this)
        {
            _queue.Enqueue(added, (Now + delay, _order++));
        }
        else
        {
            Fail(new InvalidOperationException($"Code has gone around the runtime, and runs on another thread:\n{Environment.StackTrace}"));
        }

        return added;
    }

    /// <summary>Advances the time to the next event, and returns it; null if the run has ended.</summary>
    private Event? TakeNext()
    {
        while (!_ended.Task.IsCompleted)
        {
            if (!_queue.TryDequeue(out var next, out var due) || due.At > _timeMax)
            {
                Fail(new InvalidOperationException($"The simulation still waits at {Now}, for something that does not happen."));
            }
            else if (!next.IsOver)
            {
                next.Cancel();
                Now = due.At;
                Interlocked.Increment(ref _eventCount);
                return next;
            }
        }

        while (_idle.TryPop(out var idle))
        {
            idle.Continue(next: null);
        }

        _lastEventEnded.TrySetResult();
        return null;
    }

    private void RunEvents(Carrier self)
    {
        _carrier = self;
        var next = self.AwaitTurn() ?? TakeNext();
        while (next is not null)
        {
            if (next.Resumes is { } parked)
            {
                _idle.Push(self);
                parked.Continue(next);
                next = self.AwaitTurn();
                continue;
            }

            try
            {
                RenewContext();
                next.Action!();
            }
            catch (Exception e)
            {
                Fail(e);
            }

            next = TakeNext();
        }
    }

    /// <summary>An action to run, or a parked thread to continue. It happens once, even if it is in the queue twice.</summary>
    internal sealed class Event
    {
        public Action? Action { get; init; }

        public Carrier? Resumes { get; init; }

        public bool IsOver { get; private set; }

        public void Cancel() => IsOver = true;
    }

    /// <summary>A real thread that runs events when it has the turn.</summary>
    [SuppressMessage("Design", "CA1001", Justification = "The event has no handle.")]
    internal sealed class Carrier
    {
        // Without spinning, which took a tenth of the processor time of the scenarios: the turn rarely returns soon enough.
        private readonly ManualResetEventSlim _turn = new(initialState: false, spinCount: 0);
        private Event? _next;

        public Carrier(EventLoop loop)
        {
            Loop = loop;
            new Thread(() => loop.RunEvents(this), StatementLimits.WriterStackBytes)
            {
                Name = "simulator",
                IsBackground = true,
            }.UnsafeStart();
        }

        public EventLoop Loop { get; }

        /// <summary>Gives it the turn. The caller must touch nothing of the simulation afterwards.</summary>
        public void Continue(Event? next)
        {
            (_next, Loop._running) = (next, null);
            _turn.Set();
        }

        public Event? AwaitTurn()
        {
            _turn.Wait();
            _turn.Reset();
            Loop._running = Thread.CurrentThread;
            return _next;
        }
    }

    private sealed class Context(EventLoop loop) : SynchronizationContext
    {
        public override void Post(SendOrPostCallback d, object? state) => loop.Post(() => d(state));
    }
}
