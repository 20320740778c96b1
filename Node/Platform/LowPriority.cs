using System.Runtime.ExceptionServices;

namespace DistDb.Node.Platform;

/// <summary>Runs work that should yield the processor to clients' requests.</summary>
internal static class LowPriority
{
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
                HostSystem.Current.LowerThreadPriority();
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
        };
        thread.Start();
        thread.Join();
        failure?.Throw();
        return result;
    }
}
