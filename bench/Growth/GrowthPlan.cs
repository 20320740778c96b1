using DistDb.Bench.Compare;

namespace DistDb.Bench.Growth;

/// <summary>The quantities that grow, and their sizes.</summary>
internal sealed record GrowthPlan
{
    /// <summary>Rows in one table.</summary>
    public required IReadOnlyList<int> Rows { get; init; }

    /// <summary>Nodes in the cluster.</summary>
    public required IReadOnlyList<int> Nodes { get; init; }

    /// <summary>Bytes per value.</summary>
    public required IReadOnlyList<int> Values { get; init; }

    /// <summary>Databases in the cluster.</summary>
    public required IReadOnlyList<int> Databases { get; init; }

    /// <summary>Seconds of continuous inserts, to grow the log.</summary>
    public required IReadOnlyList<int> LogSeconds { get; init; }

    /// <summary>Megabytes in one database, for the <see cref="Cases"/>.</summary>
    public required IReadOnlyList<int> Megabytes { get; init; }

    /// <summary>Databases with five filled tables each, for the <see cref="Cases"/>.</summary>
    public required IReadOnlyList<int> Tenants { get; init; }

    /// <summary>The cases in which availability is measured.</summary>
    public required IReadOnlyList<AvailabilityCase> Cases { get; init; }

    /// <summary>The time after which a case is cancelled.</summary>
    public required TimeSpan CaseLimit { get; init; }

    /// <summary>Duration of each load.</summary>
    public required LoadTime Load { get; init; }

    /// <summary>Warm-up time of each cluster before the first measurement.</summary>
    public required TimeSpan Practice { get; init; }
}
