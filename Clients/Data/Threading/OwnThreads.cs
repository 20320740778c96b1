namespace DistDb.Data.Threading;

/// <summary>
/// Runs the work on which blocking calls depend, because the application may have blocked its whole thread pool with such calls
/// (docs/design/dotnet.md). Work may block for any time: one thread is always in reserve, and it starts another before it takes any work.
/// Thread safe.
/// <para>These threads have a <see cref="SynchronizationContext"/>. It brings a plain <c>await</c> back to them, and it keeps .NET from
/// running an application's continuations on them.</para>
/// </summary>
internal static class OwnThreads
{
    /// <summary>After this time without work, a thread ends, unless it is the reserve.</summary>
    private static readonly TimeSpan _idleMax = TimeSpan.FromSeconds(20);

    private static readonly Context _context = new();

    // Guards the next fields.
    private static readonly object _lock = new();
    private static readonly Queue<(Context Context, SendOrPostCallback Callback, object? State)> _work = [];

    // The signals of the idle threads. The most recent one is woken first, so that surplus threads end.
    private static readonly LinkedList<SemaphoreSlim> _idle = [];

    // Whether a thread is on its way to the queue. Only one is woken at a time, so a burst of short work needs few threads.
    private static bool _isWaking;

    /// <summary>Runs tasks on these threads.</summary>
    public static TaskScheduler Scheduler { get; } = new OwnScheduler();

    /// <summary>Runs work for which nothing waits, without the caller's execution context. An exception ends the process.</summary>
    public static void Post(Action work) => _context.Post(static work => ((Action)work!)(), work);

    /// <summary>Runs work, as <see cref="Task.Run{T}(Func{T})"/> does.</summary>
    public static Task<T> Run<T>(Func<T> work) =>
        Task.Factory.StartNew(work, CancellationToken.None, TaskCreationOptions.HideScheduler, Scheduler);

    /// <summary>Until the result is disposed, each plain <c>await</c> of the current thread continues on these threads.</summary>
    public static ContextScope EnterContext()
    {
        var scope = new ContextScope(SynchronizationContext.Current);
        SynchronizationContext.SetSynchronizationContext(_context);
        return scope;
    }

    /// <summary>Gives the current thread a context that no <c>await</c> has captured, so that none continues on it directly.</summary>
    public static void RenewContext() => SynchronizationContext.SetSynchronizationContext(new Context());

    /// <summary>Sends a thread to the queue, unless one is on its way. The caller holds the lock.</summary>
    private static void Wake()
    {
        if (_isWaking)
        {
            return;
        }

        if (_idle.Last is { } idle)
        {
            _idle.Remove(idle);
            idle.Value.Release();
        }
        else
        {
            new Thread(Work) { IsBackground = true, Name = "DistDb" }.UnsafeStart();
        }

        _isWaking = true;
    }

    private static void Work()
    {
        using var signal = new SemaphoreSlim(0);
        var (self, clean) = (new LinkedListNode<SemaphoreSlim>(signal), ExecutionContext.Capture()!);
        do
        {
            for (var wasWoken = true; TryRunNext(self, wasWoken); wasWoken = false)
            {
                ExecutionContext.Restore(clean);
            }
        } while (WaitUntilWoken(self));
    }

    /// <returns>False if there is no work. The thread is then listed as idle.</returns>
    private static bool TryRunNext(LinkedListNode<SemaphoreSlim> self, bool wasWoken)
    {
        (Context Context, SendOrPostCallback Callback, object? State) next;
        lock (_lock)
        {
            _isWaking &= !wasWoken;
            if (!_work.TryDequeue(out next))
            {
                _idle.AddLast(self);
                return false;
            }

            if (_work.Count > 0 || _idle.Count == 0)
            {
                Wake();
            }
        }

        SynchronizationContext.SetSynchronizationContext(next.Context);
        next.Callback(next.State);
        return true;
    }

    /// <returns>False if the thread is no longer needed.</returns>
    private static bool WaitUntilWoken(LinkedListNode<SemaphoreSlim> self)
    {
        while (!self.Value.Wait(_idleMax))
        {
            lock (_lock)
            {
                if (self.List is not null && _idle.Count > 1)
                {
                    _idle.Remove(self);
                    return false;
                }
            }
        }

        return true;
    }

    /// <summary>Restores the context that the thread had before <see cref="EnterContext"/>.</summary>
    internal readonly struct ContextScope(SynchronizationContext? previous) : IDisposable
    {
        public void Dispose() => SynchronizationContext.SetSynchronizationContext(previous);
    }

    private sealed class Context : SynchronizationContext
    {
        public override void Post(SendOrPostCallback d, object? state)
        {
            lock (_lock)
            {
                _work.Enqueue((this, d, state));
                Wake();
            }
        }

        public override SynchronizationContext CreateCopy() => this;
    }

    private sealed class OwnScheduler : TaskScheduler
    {
        protected override void QueueTask(Task task) => Post(() => TryExecuteTask(task));

        protected override bool TryExecuteTaskInline(Task task, bool taskWasPreviouslyQueued) => false;

        protected override IEnumerable<Task>? GetScheduledTasks() => null;
    }
}
