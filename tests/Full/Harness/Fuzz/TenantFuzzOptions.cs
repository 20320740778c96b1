namespace DistDb.Tests.Harness.Fuzz;

/// <summary>Options of a <see cref="TenantFuzzRun"/>.</summary>
internal sealed record TenantFuzzOptions
{
    /// <summary>How long new sessions begin.</summary>
    public TimeSpan Duration { get; init; } = TimeSpan.FromMinutes(20);

    /// <summary>Determines each session, together with its position.</summary>
    public int Seed { get; init; }

    /// <summary>Number of concurrent sessions. Many of them send several requests at a time.</summary>
    public int LaneCount { get; init; } = 8;

    /// <summary>The size of each node's disk in MiB.</summary>
    public int DiskMiB { get; init; } = 256;

    /// <summary>The names of the sessions to send; empty for all.</summary>
    public IReadOnlyList<string> Sessions { get; init; } = [];
}
