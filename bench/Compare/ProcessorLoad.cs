using System.Diagnostics;

namespace DistDb.Bench.Compare;

/// <summary>The average number of busy cores during a load. Divided by the rate, this is the processor time of one operation.</summary>
/// <param name="ClientCores">Cores used by this process.</param>
/// <param name="ServerCores">Cores used by all processes of the measured system.</param>
internal readonly record struct ProcessorLoad(double ClientCores, double ServerCores)
{
    /// <summary>Observes the measured period of a load that starts now.</summary>
    /// <param name="servers">The measured system; null if it runs in this process.</param>
    /// <param name="load">The duration.</param>
    /// <param name="cancellation">Ends the observation early; the result is then meaningless.</param>
    public static Task<ProcessorLoad> MeasureAsync(Peer? servers, LoadTime load, CancellationToken cancellation) =>
        // The load keeps the thread pool busy, which would delay a timer.
        Task.Factory.StartNew(
            () => Measure(servers, load, cancellation.WaitHandle),
            CancellationToken.None,
            TaskCreationOptions.LongRunning,
            TaskScheduler.Default
        );

    private static ProcessorLoad Measure(Peer? servers, LoadTime load, WaitHandle cancelled)
    {
        var loadStarted = Stopwatch.GetTimestamp();
        WaitUntil(load.WarmUp);

        // Reading the servers' time takes milliseconds, so it is outside of the client's period.
        var serverBefore = servers?.ProcessorTime ?? TimeSpan.Zero;
        var (started, clientBefore) = (Stopwatch.GetTimestamp(), Environment.CpuUsage.TotalTime);
        WaitUntil(load.WarmUp + load.Measured);
        var (elapsed, client) = (Stopwatch.GetElapsedTime(started), Environment.CpuUsage.TotalTime - clientBefore);
        var server = (servers?.ProcessorTime ?? TimeSpan.Zero) - serverBefore;
        return new(client / elapsed, server / elapsed);

        void WaitUntil(TimeSpan time) =>
            cancelled.WaitOne(TimeSpan.FromTicks(Math.Max(0, (time - Stopwatch.GetElapsedTime(loadStarted)).Ticks)));
    }
}
