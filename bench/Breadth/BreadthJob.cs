namespace DistDb.Bench.Breadth;

/// <summary>What the database <see cref="Trial.Work"/> contains when a job begins.</summary>
internal enum Start
{
    /// <summary>It does not exist.</summary>
    Missing,

    /// <summary>It has no tables.</summary>
    Empty,

    /// <summary>It has the table <c>items</c> without rows.</summary>
    Table,

    /// <summary>It is a copy of the dataset's database.</summary>
    Copy,
}

/// <summary>A line of the benchmark: something that users do, in the way in which each system offers it.</summary>
/// <param name="Name">The name in options and results.</param>
/// <param name="Description">What it does, for the results.</param>
internal abstract record BreadthJob(string Name, string Description)
{
    public Start Start { get; init; }

    /// <summary>It works on the dataset's size divided by this many rows or other things.</summary>
    public int Divisor { get; init; } = 1;

    /// <summary>Runs before the measurement.</summary>
    public Func<Trial, Task>? PrepareAsync { get; init; }

    /// <summary>Runs after the measurement, and throws if the result is wrong.</summary>
    public Func<Trial, Task>? CheckAsync { get; init; }

    /// <summary>Whether DistDb is a cluster of which one follower runs in this process.</summary>
    public virtual bool IsEmbedded => false;

    /// <summary>Whether its client runs in this process, whose code must be compiled before it is measured.</summary>
    public virtual bool NeedsWarmUp => true;

    /// <summary>Whether a system can do this job.</summary>
    public abstract bool RunsOn(Site site);

    /// <summary>Does what remains to be done before the measurement, and returns the measured part.</summary>
    public abstract Task<Func<Task>> BeginAsync(Trial trial);
}
