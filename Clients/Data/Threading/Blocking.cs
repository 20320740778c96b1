namespace DistDb.Data.Threading;

/// <summary>
/// Runs the provider's asynchronous code synchronously, so that a blocking call never needs the thread pool (docs/design/dotnet.md). While
/// a thread is in <see cref="Run(Func{Task})"/>, <see cref="Wait"/> blocks it and returns a completed task. No <c>await</c> is ever
/// suspended then, so there is no continuation that would have to be scheduled.
/// <para>Every wait for something that another thread completes must therefore go through this class, and every time limit must be a
/// <see cref="TimeLimit"/>.</para>
/// </summary>
internal static class Blocking
{
    [ThreadStatic]
    private static bool _isActive;

    /// <summary>Whether the current thread executes a blocking call.</summary>
    public static bool IsActive => _isActive;

    /// <summary>Executes an asynchronous method on the current thread, and throws its exception.</summary>
    public static void Run(Func<Task> call) => Start(call, static call => call()).GetAwaiter().GetResult();

    /// <inheritdoc cref="Run(Func{Task})"/>
    public static T Run<T>(Func<Task<T>> call) => Run(call, static call => call());

    /// <summary>Like <see cref="Run{T}(Func{Task{T}})"/>, without a closure, for calls that are made for each row.</summary>
    public static T Run<TState, T>(TState state, Func<TState, Task<T>> call) => Start(state, call).GetAwaiter().GetResult();

    /// <summary>Executes an asynchronous method as a blocking call on one of the <see cref="OwnThreads"/>.</summary>
    public static Task<T> RunInBackground<T>(Func<Task<T>> call) => OwnThreads.Run(() => Start(call, static call => call())).Unwrap();

    /// <summary>Like <see cref="Task.WaitAsync(CancellationToken)"/>, but it blocks the thread of a blocking call.</summary>
    public static Task Wait(Task task, CancellationToken cancellation)
    {
        if (_isActive)
        {
            try
            {
                task.Wait(cancellation);
            }
            catch (Exception e) when (e is AggregateException or OperationCanceledException)
            {
                // The returned task reports the failure or the cancellation.
            }
        }

        return task.WaitAsync(cancellation);
    }

    /// <inheritdoc cref="Wait"/>
    public static Task<T> Wait<T>(Task<T> task, CancellationToken cancellation)
    {
        if (_isActive)
        {
            _ = Wait((Task)task, cancellation);
        }

        return task.WaitAsync(cancellation);
    }

    /// <summary>Like <see cref="Task.Delay(TimeSpan, CancellationToken)"/>, but it blocks the thread of a blocking call.</summary>
    /// <param name="pause">How long to wait.</param>
    /// <param name="cancellation">Ends the pause.</param>
    /// <param name="time">The clock; null for <see cref="OwnTimers"/>.</param>
    public static Task Delay(TimeSpan pause, CancellationToken cancellation, TimeProvider? time = null) =>
        Wait(Task.Delay(pause, time ?? OwnTimers.Instance, cancellation), CancellationToken.None);

    private static TTask Start<TState, TTask>(TState state, Func<TState, TTask> call)
    {
        var wasActive = _isActive;
        _isActive = true;
        try
        {
            return call(state);
        }
        finally
        {
            _isActive = wasActive;
        }
    }
}
