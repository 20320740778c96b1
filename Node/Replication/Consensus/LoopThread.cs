namespace DistDb.Node.Replication.Consensus;

/// <summary>Runs a loop on its own thread.</summary>
internal static class LoopThread
{
    /// <summary>Starts the thread. The task completes or fails when the loop does.</summary>
    public static Task Start(string name, Action run)
    {
        var ended = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        new Thread(() =>
        {
            try
            {
                run();
                ended.SetResult();
            }
            catch (Exception e)
            {
                ended.SetException(e);
            }
        })
        {
            Name = name,
            IsBackground = true,
        }.Start();
        return ended.Task;
    }
}
