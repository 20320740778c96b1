using DistDb.Node.Machine.Platform;

namespace DistDb.Tests.Simulator;

/// <summary>The runtime of one simulated process. All its threads, tasks and waits are events of the <see cref="EventLoop"/>.</summary>
internal sealed class SimulatedRuntime(EventLoop loop, SimulatedClock clock, SimulatedDisk disk) : NodeRuntime(clock)
{
    /// <summary>Semaphores and locks have no means to wake an event, so their waiters try again at this interval.</summary>
    private static readonly TimeSpan _pollInterval = TimeSpan.FromMilliseconds(1);

    /// <summary>The <see cref="SliceTimeMax"/> of a machine that is not slow.</summary>
    public static TimeSpan UsualSliceTimeMax { get; } = TimeSpan.FromMicroseconds(200);

    /// <summary>The longest time between two calls of <see cref="AllowPreemption"/>: a step of a worker, or 1,000 instructions.</summary>
    public TimeSpan SliceTimeMax { get; set; } = UsualSliceTimeMax;

    public override TimeSpan Uptime => clock.Uptime;

    public override int ProcessorCount => 2;

    protected override TaskScheduler Scheduler { get; } = new EventScheduler(loop);

    public override void FillRandom(Span<byte> bytes) => loop.Random.NextBytes(bytes);

    public override Guid NewGuid()
    {
        Span<byte> bytes = stackalloc byte[16];
        FillRandom(bytes);
        return new(bytes);
    }

    public override void Post(Action work) => loop.Post(work);

    public override Task StartThread(string name, Action work, int stackBytes = 0, bool isLowPriority = false) =>
        isLowPriority ? RunLateAsync(work) : Run(work);

    // With RunContinuationsAsynchronously, Task.WaitAsync and Task.WhenAny would continue on the real thread pool.
    public override TaskCompletionSource NewCompletion()
    {
        var completion = new TaskCompletionSource();
        RenewContextAfter(completion.Task);
        return completion;
    }

    public override TaskCompletionSource<T> NewCompletion<T>()
    {
        var completion = new TaskCompletionSource<T>();
        RenewContextAfter(completion.Task);
        return completion;
    }

    public override Task CancelAsync(CancellationTokenSource source)
    {
        loop.RenewContext();
        source.Cancel();
        return Task.CompletedTask;
    }

    public override WakeSignal CreateSignal() => new Signal(loop, clock);

    public override bool TryWait(Task task, TimeSpan? limit = null, CancellationToken cancellationToken = default)
    {
        if (!task.IsCompleted && !cancellationToken.IsCancellationRequested)
        {
            CancellationTokenRegistration registration = default;
            loop.Park(limit is { } duration ? clock.ToVirtual(duration) : null, resume =>
            {
                task.GetAwaiter().UnsafeOnCompleted(resume);
                registration = cancellationToken.Register(resume);
            });
            registration.Dispose();
            WaitForThaw(loop, clock);
        }

        return task.IsCompleted;
    }

    public override async Task<bool> EnterAsync(SemaphoreSlim semaphore, TimeSpan limit, CancellationToken cancellationToken)
    {
        var started = clock.GetTimestamp();
        while (!semaphore.Wait(0, cancellationToken))
        {
            if (limit != Timeout.InfiniteTimeSpan && clock.GetElapsedTime(started) >= limit)
            {
                return false;
            }

            await Task.Delay(_pollInterval, clock, cancellationToken);
        }

        return true;
    }

    public override Lock.Scope Enter(Lock mutex)
    {
        clock.Reading?.Invoke();
        while (!mutex.TryEnter())
        {
            loop.Park(_pollInterval);
        }

        // No other thread runs in between.
        mutex.Exit();
        return mutex.EnterScope();
    }

    public override void AllowPreemption()
    {
        loop.Park(loop.Draw(SliceTimeMax));
        WaitForThaw(loop, clock);
    }

    public override void Sync(string path, Action sync) => disk.Sync(path, sync);

    public override (long Free, long Capacity) MeasureDisk(string folder) => disk.Measure();

    /// <summary>The threads of a frozen process stop at their next wait. Its tasks stop at their next timer or message.</summary>
    private static void WaitForThaw(EventLoop loop, SimulatedClock clock)
    {
        while (clock.IsFrozen)
        {
            loop.Park(SimulatedClock.ThawCheckInterval);
        }
    }

    private async Task RunLateAsync(Action work)
    {
        await loop.DelayAsync(loop.Draw(100 * SliceTimeMax));
        work();
    }

    /// <summary>Adds the task's first continuation, which keeps the others from running on the thread that completes it.</summary>
    private void RenewContextAfter(Task task)
    {
        // With a flowing context, the continuation's change would be undone when it returns.
        using var flow = ExecutionContext.SuppressFlow();
        task.ContinueWith(_ => loop.RenewContext(), default, TaskContinuationOptions.ExecuteSynchronously, TaskScheduler.Default);
    }

    private sealed class EventScheduler(EventLoop loop) : TaskScheduler
    {
        protected override void QueueTask(Task task) => loop.Post(() => TryExecuteTask(task));

        protected override bool TryExecuteTaskInline(Task task, bool taskWasPreviouslyQueued) => false;

        protected override IEnumerable<Task>? GetScheduledTasks() => null;
    }

    private sealed class Signal(EventLoop loop, SimulatedClock clock) : WakeSignal
    {
        private bool _isSet;
        private Action? _resume;

        public override void Set()
        {
            _isSet = true;
            _resume?.Invoke();
            _resume = null;
        }

        public override void Wait(TimeSpan timeout)
        {
            if (!_isSet)
            {
                loop.Park(timeout == Timeout.InfiniteTimeSpan ? null : clock.ToVirtual(timeout), resume => _resume = resume);
            }

            WaitForThaw(loop, clock);
            (_isSet, _resume) = (false, null);
        }
    }
}
