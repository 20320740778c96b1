namespace DistDb.Node.Machine.Telemetry;

/// <summary>
/// Logs the failures of background tasks that nothing else awaits, which would otherwise go unnoticed. It is meant for tasks that are
/// started again whenever they are needed.
/// </summary>
internal static partial class BackgroundTask
{
    /// <summary>Waits for a task and logs its failure, which is a bug but does not affect the node's data. Does not throw.</summary>
    /// <param name="work">What the task does, as the beginning of a sentence.</param>
    public static async Task LogFailureAsync(this Task task, ILogger logger, string work)
    {
        try
        {
            await task;
        }
        catch (Exception e) when (e is OperationCanceledException or ObjectDisposedException)
        {
            // The node is stopping, or its databases are being replaced.
        }
        catch (Exception e)
        {
            LogFailed(logger, e, work);
        }
    }

    [LoggerMessage(
        EventId = 114,
        Level = LogLevel.Error,
        Message = "{Work} failed; the node continues. This is a bug in DistDb; please report it."
    )]
    private static partial void LogFailed(ILogger logger, Exception exception, string work);
}
