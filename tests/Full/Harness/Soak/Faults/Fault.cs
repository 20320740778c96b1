namespace DistDb.Tests.Harness.Soak.Faults;

/// <summary>
/// A type of fault. To add one, derive from this class, claim the affected nodes, cause the fault, wait, repair it, and add the class to
/// <see cref="FaultCatalogue"/>.
/// </summary>
internal abstract class Fault
{
    /// <summary>The name in the report.</summary>
    public abstract string Kind { get; }

    /// <summary>Whether the fault requires several nodes.</summary>
    public virtual bool NeedsPeers => false;

    /// <summary>Causes the fault, waits and repairs it. Nothing of the fault may remain when this method returns or throws.</summary>
    /// <param name="arena">The cluster.</param>
    /// <param name="random">Determines the affected nodes.</param>
    /// <param name="hold">Duration of the fault.</param>
    /// <param name="findings">Receives errors that must not occur even during the fault.</param>
    /// <param name="end">Cancelled at the end of the run: repair immediately.</param>
    /// <returns>False if no suitable node was available.</returns>
    public abstract Task<bool> RunAsync(Arena arena, Random random, TimeSpan hold, Findings findings, CancellationToken end);

    /// <summary>Waits for the duration of the fault.</summary>
    protected static Task HoldAsync(TimeSpan hold, CancellationToken end) =>
        Task.Delay(hold, end)
            .ContinueWith(_ => { }, CancellationToken.None, TaskContinuationOptions.ExecuteSynchronously, TaskScheduler.Default);
}
