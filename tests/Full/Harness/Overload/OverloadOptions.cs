namespace DistDb.Tests.Harness.Overload;

/// <summary>The load of an overload test.</summary>
internal sealed record OverloadOptions
{
    /// <summary>Number of connections, distributed over all nodes.</summary>
    public int ConnectionCount { get; init; } = 2000;

    /// <summary>Duration of the load.</summary>
    public TimeSpan Duration { get; init; } = TimeSpan.FromMinutes(1);

    /// <summary>Text size of each write in bytes.</summary>
    public int WriteBytes { get; init; } = 100;

    /// <summary>Additional arguments for each node.</summary>
    public IReadOnlyList<string> NodeOptions { get; init; } = [];
}
