namespace DistDb.Tests.Harness.Fuzz;

/// <summary>Options of a fuzzer run.</summary>
internal sealed record FuzzOptions
{
    /// <summary>Number of requests.</summary>
    public int Count { get; init; } = 100_000;

    /// <summary>Determines each request, together with its position.</summary>
    public int Seed { get; init; }

    /// <summary>Position of the first request, from 0.</summary>
    public int First { get; init; }

    /// <summary>Whether a late response is a problem. That requires a quiet machine.</summary>
    public bool ChecksTime { get; init; }

    /// <summary>Number of concurrent requests.</summary>
    public int LaneCount { get; init; } = 12;
}
