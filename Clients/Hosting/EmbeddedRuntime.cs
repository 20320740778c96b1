using DistDb.Data.Threading;
using DistDb.Node.Machine.Platform;

namespace DistDb.Hosting;

/// <summary>
/// Runs an embedded node on the <see cref="OwnThreads"/>, because the application's blocking calls to the node may occupy the whole thread
/// pool (docs/design/dotnet.md). It overrides the same members as the simulator, which would not be deterministic if a replica used the
/// pool in any other way.
/// </summary>
internal sealed class EmbeddedRuntime() : NodeRuntime(OwnTimers.Instance)
{
    protected override TaskScheduler Scheduler => OwnThreads.Scheduler;

    public override void Post(Action work) => OwnThreads.Post(work);

    public override Task StartThread(string name, Action work, int stackBytes = 0, bool isLowPriority = false) =>
        base.StartThread(
            name,
            () =>
            {
                OwnThreads.RenewContext();
                work();
            },
            stackBytes,
            isLowPriority
        );

    // With RunContinuationsAsynchronously, Task.WaitAsync and Task.WhenAny would continue in the thread pool.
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

    /// <summary>
    /// Waits for the moment in which another thread marks the source as cancelled. A callback could not signal that: another one may
    /// need a lock that the caller holds.
    /// </summary>
    public override Task CancelAsync(CancellationTokenSource source)
    {
        var cancelling = Run(source.Cancel);
        SpinWait.SpinUntil(() => source.IsCancellationRequested || cancelling.IsCompleted);
        return cancelling;
    }

    /// <summary>With a token or a time limit, <see cref="SemaphoreSlim.WaitAsync()"/> would continue in the thread pool.</summary>
    public override async Task<bool> EnterAsync(SemaphoreSlim semaphore, TimeSpan limit, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        var entering = semaphore.WaitAsync(CancellationToken.None);
        if (entering.IsCompleted)
        {
            return true;
        }

        var decided = NewCompletion<bool>();
        _ = entering.ContinueWith(_ => TakeOrPassOn(), CancellationToken.None, TaskContinuationOptions.HideScheduler, Scheduler);
        using var timeout = new TimeLimit(limit, cancellationToken);
        using var givingUp = timeout.Token.UnsafeRegister(_ => Post(() => decided.TrySetResult(false)), state: null);
        return await decided.Task.ConfigureAwait(true)
            || (cancellationToken.IsCancellationRequested ? throw new OperationCanceledException(cancellationToken) : false);

        // A caller that has given up cannot leave the semaphore's queue.
        void TakeOrPassOn()
        {
            if (!decided.TrySetResult(true))
            {
                semaphore.Release();
            }
        }
    }

    /// <summary>Adds the task's first continuation, which keeps the others from running on the thread that completes it.</summary>
    private static void RenewContextAfter(Task task)
    {
        // With a flowing execution context, the continuation's change would be undone when it returns.
        using var flow = ExecutionContext.SuppressFlow();
        _ = task.ContinueWith(
            static _ => OwnThreads.RenewContext(),
            CancellationToken.None,
            TaskContinuationOptions.ExecuteSynchronously,
            TaskScheduler.Default
        );
    }
}
