using System.Runtime.ExceptionServices;

namespace DistDb.Node.Platform;

/// <summary>Runs work that should yield the processor to clients' requests.</summary>
internal static class LowPriority
{
    /// <summary>About a quarter of a busy core. With less, read snapshots would stay open for too long.</summary>
    private const int Niceness = 5;

    /// <summary>
    /// Runs a function on a new thread, and waits for it. It must not start threads or tasks, which would inherit the priority.
    /// </summary>
    public static T Run<T>(Func<T> work)
    {
        T result = default!;
        ExceptionDispatchInfo? failure = null;
        var thread = new Thread(() =>
        {
            try
            {
                if (OperatingSystem.IsLinux())
                {
                    // .NET ignores the priority there, but Linux has a niceness for each thread. A failure only leaves it as it was.
                    _ = LibC.Nice(Niceness);
                }

                result = work();
            }
            catch (Exception e)
            {
                failure = ExceptionDispatchInfo.Capture(e);
            }
        })
        {
            Name = "distdb compare",
            IsBackground = true,
            Priority = ThreadPriority.BelowNormal,
        };
        thread.Start();
        thread.Join();
        failure?.Throw();
        return result;
    }
}
