using DistDb.Tools.Bench;

namespace DistDb.Bench.Compare;

/// <summary>Settings of a comparison.</summary>
internal sealed record ComparisonPlan
{
    /// <summary>Numbers of concurrent clients to measure.</summary>
    public required IReadOnlyList<int> Clients { get; init; }

    /// <summary>Duration of each load.</summary>
    public required LoadTime Load { get; init; }

    /// <summary>Warm-up time per system and operation before the first measurement, so that JIT-compiled code is fully optimized.</summary>
    public required TimeSpan Practice { get; init; }

    /// <summary>Number of rounds; the results are medians.</summary>
    public required int Rounds { get; init; }

    /// <summary>Number of failover measurements.</summary>
    public required int FailOvers { get; init; }

    /// <summary>The shortest election timeout of the other systems; null for their defaults.</summary>
    public int? ElectionTimeoutMs { get; init; }
}

/// <summary>One line of the result.</summary>
/// <param name="What">The operation: <c>write</c>, <c>write through a follower</c>, <c>read</c>, <c>strong read</c>, <c>100 rows per
/// request</c>, or a limit of the machine.</param>
/// <param name="Clients">Number of concurrent clients.</param>
/// <param name="System">The measured system.</param>
/// <param name="Median">The median of each value over all rounds.</param>
internal sealed record ComparisonLine(string What, int Clients, string System, Sample Median);

/// <summary>The results of a comparison.</summary>
/// <param name="Lines">Results of the loads.</param>
/// <param name="MemoryBytes">Memory use of each system's nodes after the loads that they share.</param>
/// <param name="BulkMemoryBytes">Memory use of DistDb's nodes after the bulk inserts, which no other system gets.</param>
/// <param name="FailOvers">For each system and signal to its leader, the times until the next write, in ascending order.</param>
internal sealed record ComparisonOutcome(
    IReadOnlyList<ComparisonLine> Lines,
    IReadOnlyDictionary<string, long> MemoryBytes,
    long BulkMemoryBytes,
    IReadOnlyDictionary<string, IReadOnlyList<TimeSpan>> FailOvers
);

/// <summary>
/// Measures systems alternately: each load runs on every system before the next load starts, and everything is repeated several times.
/// Other activity on the machine therefore affects all systems equally, so the ratios are meaningful even if the absolute rates are not.
/// </summary>
/// <param name="distDb">The reference system.</param>
/// <param name="others">The systems to compare with it.</param>
/// <param name="folder">A folder on the disk whose limits are measured.</param>
/// <param name="plan">The settings.</param>
/// <param name="progress">Shows the current measurement.</param>
internal sealed class Comparison(DistDbPeer distDb, IReadOnlyList<Peer> others, string folder, ComparisonPlan plan, TextWriter progress)
{
    /// <summary>Name of the result for the disk's limit.</summary>
    public const string DiskSynced = "disk: 4 KiB, synced";

    /// <summary>Name of the result for the network's limit.</summary>
    public const string RoundTrip = "loopback: round trip";

    private const int PracticeClients = 64;

    private readonly List<(string What, int Clients, string System, Sample Sample)> _samples = [];

    /// <summary>Runs all measurements. The systems must have been started.</summary>
    public async Task<ComparisonOutcome> RunAsync(CancellationToken cancellation)
    {
        await PractiseAsync(cancellation).ConfigureAwait(false);
        for (var round = 1; round <= plan.Rounds; round++)
        {
            progress.WriteLine($"round {round} of {plan.Rounds}");
            await RunRoundAsync(cancellation).ConfigureAwait(false);
        }

        Peer[] all = [distDb, .. others];
        var memory = all.ToDictionary(peer => peer.Name, peer => peer.MemoryBytes);
        for (var round = 1; round <= plan.Rounds; round++)
        {
            await InsertInBulkAsync(cancellation).ConfigureAwait(false);
        }

        var bulkMemory = distDb.MemoryBytes;
        var failOvers = new Dictionary<string, IReadOnlyList<TimeSpan>>();
        foreach (var peer in all.OfType<ElectingPeer>().Where(_ => plan.FailOvers > 0))
        {
            foreach (var signal in (string[])["KILL", "STOP"])
            {
                failOvers[$"{peer.Name}, {signal}"] = await FailOverAsync(peer, signal, cancellation);
            }
        }

        return new(
            [.. _samples.GroupBy(sample => (sample.What, sample.Clients, sample.System)).Select(Median)],
            memory,
            bulkMemory,
            failOvers
        );
    }

    /// <summary>Returns the median of at least one value.</summary>
    public static double MedianOf(IEnumerable<double> values)
    {
        double[] sorted = [.. values.Order()];
        return (sorted[(sorted.Length - 1) / 2] + sorted[sorted.Length / 2]) / 2;
    }

    /// <summary>Returns an operation's name in the results.</summary>
    public static string NameOf(Job job) => job == Job.StrongRead ? "strong read" : Workload.NameOf(Enum.Parse<Operation>(job.ToString()));

    private static ComparisonLine Median(
        IGrouping<(string What, int Clients, string System), (string What, int Clients, string System, Sample Sample)> samples
    )
    {
        return new(
            samples.Key.What,
            samples.Key.Clients,
            samples.Key.System,
            new(
                Of(sample => sample.PerSecond),
                Of(sample => sample.P50Ms),
                Of(sample => sample.P99Ms),
                samples.Sum(sample => sample.Sample.Failed)
            )
        );

        double Of(Func<Sample, double> value) => MedianOf(samples.Select(sample => value(sample.Sample)));
    }

    private async Task PractiseAsync(CancellationToken cancellation)
    {
        if (plan.Practice <= TimeSpan.Zero)
        {
            return;
        }

        var load = new LoadTime(TimeSpan.Zero, plan.Practice);
        foreach (var peer in others.Prepend(distDb))
        {
            progress.WriteLine($"warm-up: {peer.Name}");
            foreach (var job in Enum.GetValues<Job>().Where(job => peer.Describe(job) is not null))
            {
                await peer.RunAsync(job, false, PracticeClients, load, cancellation).ConfigureAwait(false);
                if (job == Job.Write && peer.HasFollowers)
                {
                    await peer.RunAsync(job, true, PracticeClients, load, cancellation).ConfigureAwait(false);
                }
            }
        }
    }

    private static Sample SampleOf(LoadResult result) =>
        new(result.PerSecond, result.All.Percentile(0.50).TotalMilliseconds, result.All.Percentile(0.99).TotalMilliseconds, 0);

    private Sample InsertAlone(int perCommit)
    {
        using var alone = new SqliteAlone(folder, "CREATE TABLE rows (id INTEGER PRIMARY KEY, client INTEGER, value TEXT)");
        object[] row = [1, new string('v', 100)];
        return alone.Run("INSERT INTO rows (client, value) VALUES (?1, ?2)", () => row, perCommit, plan.Load);
    }

    private async Task RunRoundAsync(CancellationToken cancellation)
    {
        Add(DiskSynced, 1, "machine", SampleOf(DiskProbe.Run(folder, plan.Load.Measured)));
        Add(RoundTrip, 1, "machine", SampleOf(LoopbackProbe.Run(plan.Load.Measured)));
        Add("SQLite alone: 1 row per commit", 1, "machine", InsertAlone(1));
        Add("SQLite alone: 64 rows per commit", 1, "machine", InsertAlone(64));
        foreach (var clients in plan.Clients)
        {
            Add(
                "web server: empty response",
                clients,
                "machine",
                await distDb.RunAsync(Operation.Live, clients, plan.Load, cancellation).ConfigureAwait(false)
            );
        }

        foreach (var job in Enum.GetValues<Job>())
        {
            foreach (var clients in plan.Clients)
            {
                foreach (var peer in others.Prepend(distDb).Where(peer => peer.Describe(job) is not null))
                {
                    await TellAsync(job, clients, peer).ConfigureAwait(false);
                    Add(
                        NameOf(job),
                        clients,
                        peer.Name,
                        await peer.RunAsync(job, false, clients, plan.Load, cancellation).ConfigureAwait(false)
                    );
                    if (job == Job.Write && peer.HasFollowers)
                    {
                        Add(
                            "write through a follower",
                            clients,
                            peer.Name,
                            await peer.RunAsync(job, true, clients, plan.Load, cancellation).ConfigureAwait(false)
                        );
                    }
                }
            }
        }
    }

    private async Task InsertInBulkAsync(CancellationToken cancellation)
    {
        foreach (var clients in plan.Clients)
        {
            var rows = await distDb.RunAsync(Operation.Rows, clients, plan.Load, cancellation).ConfigureAwait(false);
            Add(
                $"{Workload.RowsPerRequest} rows per request",
                clients,
                distDb.Name,
                rows with
                {
                    PerSecond = rows.PerSecond * Workload.RowsPerRequest,
                }
            );
        }
    }

    private async Task<IReadOnlyList<TimeSpan>> FailOverAsync(ElectingPeer peer, string signal, CancellationToken cancellation)
    {
        var times = new List<TimeSpan>();
        for (var i = 0; i < plan.FailOvers; i++)
        {
            progress.WriteLine($"{peer.Name}: {signal} to the leader, {i + 1} of {plan.FailOvers}");
            times.Add(await peer.FailOverAsync(signal, cancellation));
        }

        return [.. times.Order()];
    }

    private Task TellAsync(Job job, int clients, Peer peer) =>
        progress.WriteLineAsync($"  {NameOf(job)}, {clients} clients: {peer.Name}, {peer.Describe(job)}");

    private void Add(string what, int clients, string system, Sample sample) => _samples.Add((what, clients, system, sample));
}
