namespace DistDb.Tests.Harness.Soak;

/// <summary>Options of a soak run.</summary>
internal sealed record SoakOptions
{
    /// <summary>The default of <see cref="WritePauseMax"/>.</summary>
    public static TimeSpan DefaultWritePauseMax { get; } = TimeSpan.FromSeconds(3);

    /// <summary>
    /// Determines the faults, affected nodes and requests. The exact timing also depends on the operating system's scheduler.
    /// </summary>
    public required int Seed { get; init; }

    /// <summary>How long faults are caused.</summary>
    public required TimeSpan Duration { get; init; }

    /// <summary>
    /// Minimum number of faults. If necessary, the run is extended by some minutes, because faults take longer on a busy machine.
    /// </summary>
    public int FaultCountMin { get; init; }

    /// <summary>Number of nodes, including the master.</summary>
    public int NodeCount { get; init; } = 3;

    /// <summary>
    /// Maximum time between pauses without faults, in which the replicas are compared. Short enough that no archived object has been
    /// removed yet.
    /// </summary>
    public TimeSpan RoundMax { get; init; } = TimeSpan.FromMinutes(2);

    /// <summary>
    /// The run fails if no write is acknowledged for longer than this while a majority is healthy and connected. Default 3 s: several
    /// elections.
    /// </summary>
    public TimeSpan WritePauseMax { get; init; } = DefaultWritePauseMax;

    /// <summary>Minimum duration of a fault.</summary>
    public TimeSpan HoldMin { get; init; } = TimeSpan.FromMilliseconds(200);

    /// <summary>Maximum duration of a fault.</summary>
    public TimeSpan HoldMax { get; init; } = TimeSpan.FromSeconds(12);

    /// <summary>Maximum pause after a fault, for each of the <see cref="FaultsAtOnce"/>.</summary>
    public TimeSpan RestMax { get; init; } = TimeSpan.FromSeconds(4);

    /// <summary>Maximum number of simultaneous faults.</summary>
    public int FaultsAtOnce { get; init; } = 2;

    /// <summary>Number of objects of each type in use at the same time.</summary>
    public int LanesPerWorkload { get; init; } = 2;

    /// <summary>Number of clients per object.</summary>
    public int ClientsPerLane { get; init; } = 5;

    /// <summary>Number of former objects whose history is kept, to check them again later.</summary>
    public int ArchivedPerLane { get; init; } = 40;

    /// <summary>Permanent databases, each with objects of every type.</summary>
    public IReadOnlyList<string> Databases { get; init; } = ["main", "second", "third"];

    /// <summary>
    /// Number of temporary databases per type, each created and dropped with a single object, in addition to the one in use.
    /// </summary>
    public int DatabasesPerLane { get; init; } = 3;

    /// <summary>A deliberate client error, to check that it is found.</summary>
    public SoakSabotage Sabotage { get; init; }
}
