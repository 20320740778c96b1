namespace DistDb.Bench.Applications;

/// <summary>A workload that runs unchanged on all systems. It has its own tables, and no state outside of them.</summary>
internal abstract class Application
{
    /// <summary>The name in options and results.</summary>
    public abstract string Name { get; }

    /// <summary>The other workloads whose tables it uses.</summary>
    public virtual IReadOnlyList<Application> Parts => [];

    /// <summary>SQL expressions that must all have the same value, in several groups.</summary>
    public virtual IReadOnlyList<string[]> Invariants => [];

    /// <summary>A SQL expression that grows by one with each call of <see cref="RunAsync"/>; null if the workload only reads.</summary>
    public virtual string? DoneCount => null;

    /// <summary>The number of operations that one call of <see cref="RunAsync"/> counts as, such as the rows of a bulk load.</summary>
    public virtual int OperationsPerRun => 1;

    /// <summary>Creates and fills the tables.</summary>
    public abstract Task PrepareAsync(Session session);

    /// <summary>Performs one measured transaction or request, including its retries.</summary>
    public abstract Task RunAsync(Session session, Random random);

    /// <summary>Runs a further client that is not measured, until cancelled. Most workloads have none.</summary>
    public virtual Task DisturbAsync(Session session, CancellationToken end) => Task.CompletedTask;

    /// <summary>Runs after each load and its checks. Most workloads keep their rows.</summary>
    public virtual Task CleanUpAsync(Session session) => Task.CompletedTask;
}
