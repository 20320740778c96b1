using System.Runtime.InteropServices;
using System.Security.Cryptography;

namespace DistDb.Node.Machine.Platform;

/// <summary>
/// Provides a node's threads, tasks, clock, random numbers and disk syncs. Apart from the network, these are the only things that can make
/// two runs differ (docs/testing.md). This class uses the real ones, and the simulator overrides it so that a seed determines the order of
/// all events. Thread safe.
/// <para>The code of a node must not use <c>ConfigureAwait(false)</c>, because the simulator schedules continuations through a
/// <see cref="SynchronizationContext"/>. An embedded node uses one too, to stay out of its application's thread pool
/// (docs/design/dotnet.md).</para>
/// </summary>
internal class NodeRuntime(TimeProvider time)
{
    /// <summary>The runtime with the machine's clock.</summary>
    public static NodeRuntime Machine { get; } = new(TimeProvider.System);

    /// <summary>The clock for all timeouts, and for the time of log entries.</summary>
    public TimeProvider Time { get; } = time;

    /// <inheritdoc cref="HostSystem.Uptime"/>
    public virtual TimeSpan Uptime => HostSystem.Current.Uptime;

    /// <summary>The number of threads that can compute at the same time.</summary>
    public virtual int ProcessorCount => Environment.ProcessorCount;

    /// <summary>Runs the work of <see cref="Run(Action, CancellationToken)"/>.</summary>
    protected virtual TaskScheduler Scheduler => TaskScheduler.Default;

    /// <summary>Fills a buffer with bytes that no client can predict.</summary>
    public virtual void FillRandom(Span<byte> bytes) => RandomNumberGenerator.Fill(bytes);

    /// <summary>Returns 64 random bits.</summary>
    public ulong NextRandom()
    {
        var bits = 0UL;
        FillRandom(MemoryMarshal.AsBytes(new Span<ulong>(ref bits)));
        return bits;
    }

    /// <summary>Returns a random number from 0 to one less than <paramref name="count"/>.</summary>
    public long NextRandom(long count) => (long)(NextRandom() % (ulong)count);

    /// <summary>Returns a random UUID (version 4).</summary>
    public virtual Guid NewGuid() => Guid.NewGuid();

    /// <summary>Runs work on the thread pool, as <see cref="Task.Run(Action, CancellationToken)"/> does.</summary>
    public Task Run(Action work, CancellationToken cancellationToken = default) =>
        Task.Factory.StartNew(work, cancellationToken, TaskCreationOptions.HideScheduler, Scheduler);

    /// <inheritdoc cref="Run(Action, CancellationToken)"/>
    public Task<T> Run<T>(Func<T> work, CancellationToken cancellationToken = default) =>
        Task.Factory.StartNew(work, cancellationToken, TaskCreationOptions.HideScheduler, Scheduler);

    /// <inheritdoc cref="Run(Action, CancellationToken)"/>
    public Task Run(Func<Task> work, CancellationToken cancellationToken = default) => Run<Task>(work, cancellationToken).Unwrap();

    /// <inheritdoc cref="Run(Action, CancellationToken)"/>
    public Task<T> Run<T>(Func<Task<T>> work, CancellationToken cancellationToken = default) =>
        Run<Task<T>>(work, cancellationToken).Unwrap();

    /// <summary>Runs work for which nothing waits on the thread pool. An exception ends the process.</summary>
    public virtual void Post(Action work) => ThreadPool.QueueUserWorkItem(static work => work(), work, preferLocal: false);

    /// <summary>Runs work that blocks or computes for long on a new thread. The task completes or fails when the work does.</summary>
    /// <param name="stackBytes">The size of the thread's stack; 0 for the default.</param>
    /// <param name="isLowPriority">Whether it yields the processor to other threads. Threads that it starts would inherit that.</param>
    public virtual Task StartThread(string name, Action work, int stackBytes = 0, bool isLowPriority = false)
    {
        var ended = NewCompletion();
        new Thread(Run, stackBytes) { Name = name, IsBackground = true }.Start();
        return ended.Task;

        void Run()
        {
            try
            {
                if (isLowPriority)
                {
                    HostSystem.Current.LowerThreadPriority();
                }

                work();
                ended.SetResult();
            }
            catch (Exception e)
            {
                ended.SetException(e);
            }
        }
    }

    /// <summary>Creates a task's source. Its continuations never run on the thread that completes it, which may hold locks.</summary>
    public virtual TaskCompletionSource NewCompletion() => new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <inheritdoc cref="NewCompletion"/>
    public virtual TaskCompletionSource<T> NewCompletion<T>() => new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Cancels a source at once, but does not run the cancelled work on the calling thread.</summary>
    public virtual Task CancelAsync(CancellationTokenSource source) => source.CancelAsync();

    /// <summary>Creates an event for one waiting thread.</summary>
    public virtual WakeSignal CreateSignal() => HostSystem.Current.CreateWakeSignal();

    /// <summary>Blocks the calling thread until a task has ended. It does not throw the task's exception.</summary>
    /// <param name="limit">The longest wait; null for none.</param>
    /// <param name="cancellationToken">Ends the wait early.</param>
    /// <returns>Whether the task has ended.</returns>
    public virtual bool TryWait(Task task, TimeSpan? limit = null, CancellationToken cancellationToken = default)
    {
        try
        {
            var limitMs = (int)Math.Min(limit?.TotalMilliseconds ?? Timeout.Infinite, int.MaxValue);
            return Task.WaitAny([task], limitMs, cancellationToken) == 0;
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            return task.IsCompleted;
        }
    }

    /// <summary>Blocks the calling thread until a task has ended, and throws its exception as <c>await</c> does.</summary>
    /// <exception cref="OperationCanceledException">The token was cancelled first.</exception>
    public void Wait(Task task, CancellationToken cancellationToken = default)
    {
        if (!TryWait(task, limit: null, cancellationToken))
        {
            throw new OperationCanceledException(cancellationToken);
        }

        task.GetAwaiter().GetResult();
    }

    /// <summary>As <see cref="Wait(Task, CancellationToken)"/>, and returns the task's result.</summary>
    public T Wait<T>(Task<T> task, CancellationToken cancellationToken = default)
    {
        Wait((Task)task, cancellationToken);
        return task.Result;
    }

    /// <summary>Blocks the calling thread for a time, or until the token is cancelled.</summary>
    public void Sleep(TimeSpan duration, CancellationToken cancellationToken = default) =>
        _ = TryWait(NewCompletion().Task, duration, cancellationToken);

    /// <summary>Waits for a slot of a semaphore. False if the time is over.</summary>
    /// <param name="limit">The longest wait, or <see cref="Timeout.InfiniteTimeSpan"/>.</param>
    public virtual Task<bool> EnterAsync(SemaphoreSlim semaphore, TimeSpan limit, CancellationToken cancellationToken) =>
        semaphore.WaitAsync(limit, cancellationToken);

    /// <summary>Takes a lock whose holders may wait, for example for the disk. Other locks use the <c>lock</c> statement.</summary>
    public virtual Lock.Scope Enter(Lock mutex) => mutex.EnterScope();

    /// <summary>
    /// Marks a point in long work at which other threads may overtake the calling one. It does nothing here, because the operating system
    /// interrupts threads at any point.
    /// </summary>
    public virtual void AllowPreemption() { }

    /// <summary>Performs the system call that writes a file or a directory's names to the disk. Every sync of a node passes here.</summary>
    /// <param name="sync">The call.</param>
    public virtual void Sync(string path, Action sync) => sync();

    /// <summary>The free and the total bytes of the disk with a directory.</summary>
    /// <exception cref="IOException">The directory is missing.</exception>
    /// <exception cref="ArgumentException">It is a network share on Windows.</exception>
    public virtual (long Free, long Capacity) MeasureDisk(string folder)
    {
        var drive = new DriveInfo(folder);
        return (drive.AvailableFreeSpace, drive.TotalSize);
    }
}
