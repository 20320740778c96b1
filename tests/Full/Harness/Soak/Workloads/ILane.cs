namespace DistDb.Tests.Harness.Soak.Workloads;

/// <summary>A group of clients that use one object after another.</summary>
internal interface ILane : IDisposable
{
    /// <summary>Runs until cancelled. At the end, the outcome of all operations on the objects has been checked.</summary>
    Task RunAsync(CancellationToken stop);

    /// <summary>Checks all remaining objects again.</summary>
    Task RecheckAllAsync();
}
