namespace DistDb.Data;

/// <summary>
/// Adds threads to the thread pool while all of its threads are blocked. Responses arrive through the pool, behind the application's queued
/// work, and by itself it adds only about one thread a second. So 30 tasks that each wait for a synchronous call would take 30 s, and a
/// transaction would be rolled back because its signs of life are late. Thread safe.
/// </summary>
internal static class ThreadPoolGrowth
{
    /// <summary>The most threads that this class asks for. Each reserves a stack.</summary>
    private const int ThreadCountMax = 1000;

    private const int StepMax = 32;

    /// <summary>The pool counts as blocked if no work item ends for this long although some are queued.</summary>
    private static readonly TimeSpan _patience = TimeSpan.FromMilliseconds(20);

    private static readonly object _lock = new();
    private static long _lookedAt;
    private static long _completedCount;

    // The pool's minimum before it was raised, and the raised one; 0 while it is the application's.
    private static int _originalMin;
    private static volatile int _raisedMin;

    /// <summary>Blocks the calling thread until a task has ended, and throws its exception.</summary>
    public static void Wait(Task task)
    {
        while (!task.IsCompleted && Task.WaitAny([task], _patience) < 0)
        {
            GrowIfBlocked();
        }

        RestoreIfIdle();
        task.GetAwaiter().GetResult();
    }

    /// <inheritdoc cref="Wait(Task)"/>
    public static T Wait<T>(Task<T> task)
    {
        Wait((Task)task);
        return task.GetAwaiter().GetResult();
    }

    /// <summary>Raises the pool's minimum if it has made no progress since the last call. Waiting threads call this repeatedly.</summary>
    public static void GrowIfBlocked()
    {
        lock (_lock)
        {
            if (TimeProvider.System.GetElapsedTime(_lookedAt) < _patience)
            {
                return;
            }

            var blockedCount = ThreadPool.CompletedWorkItemCount == _completedCount ? ThreadPool.PendingWorkItemCount : 0;
            (_lookedAt, _completedCount) = (TimeProvider.System.GetTimestamp(), ThreadPool.CompletedWorkItemCount);
            ThreadPool.GetMinThreads(out var min, out var ioMin);
            var wanted = Math.Min(ThreadPool.ThreadCount + (int)Math.Min(blockedCount, StepMax), ThreadCountMax);
            if (blockedCount > 0 && wanted > min && ThreadPool.SetMinThreads(wanted, ioMin))
            {
                (_originalMin, _raisedMin) = (min == _raisedMin ? _originalMin : min, wanted);
            }
        }
    }

    /// <summary>Gives the pool its own minimum back once nothing is queued, unless the application has set another meanwhile.</summary>
    public static void RestoreIfIdle()
    {
        if (_raisedMin == 0 || ThreadPool.PendingWorkItemCount > 0)
        {
            return;
        }

        lock (_lock)
        {
            ThreadPool.GetMinThreads(out var min, out var ioMin);
            _ = min == _raisedMin && ThreadPool.SetMinThreads(_originalMin, ioMin);
            _raisedMin = 0;
        }
    }
}
