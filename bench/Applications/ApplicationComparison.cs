using DistDb.Bench.Compare;
using DistDb.Tools;

namespace DistDb.Bench.Applications;

/// <summary>Starts DistDb and PostgreSQL in a delayed network, and measures application workloads on them alternately.</summary>
/// <param name="applications">The workloads.</param>
/// <param name="plan">The settings; failovers are not measured.</param>
/// <param name="roundTrip">The delay of all links.</param>
/// <param name="mode">How DistDb's transactions begin.</param>
internal sealed class ApplicationComparison(
    IReadOnlyList<Application> applications,
    ComparisonPlan plan,
    TimeSpan roundTrip,
    BeginMode mode
)
{
    /// <summary>All workloads.</summary>
    public static IReadOnlyList<Application> All { get; } =
    [new TpcB(), new TpcC(), new EntityRequest(), new Inserts(hasPausingClient: false), new Inserts(hasPausingClient: true)];

    /// <summary>Prints results, with DistDb's rate divided by PostgreSQL's.</summary>
    public static void PrintTable(TextWriter output, IReadOnlyList<ApplicationSample> samples)
    {
        var table = new ToolTable("workload", "clients", "system", "per second", "distdb is", "p99 ms", "retries", "round trips");
        foreach (var pair in samples.GroupBy(sample => (sample.Workload, sample.Clients)))
        {
            foreach (var sample in pair)
            {
                table.Add(
                    sample.Workload,
                    Report.Number(sample.Clients, "N0"),
                    sample.System,
                    Report.Number(sample.PerSecond, "N0"),
                    sample == pair.First() ? "" : Report.Number(pair.First().PerSecond / sample.PerSecond, "0.000") + " times",
                    Report.Number(sample.P99Ms, "0.0"),
                    Report.Number(sample.Retries, "0.00"),
                    Report.Number(sample.RoundTrips, "0.0")
                );
            }
        }

        table.Write(output, isCsv: false);
        output.WriteLine("Retries and round trips are per transaction. All invariants held.");
    }

    /// <summary>Runs all measurements, and stops the systems.</summary>
    /// <param name="folderOf">Creates the folder for a system's files.</param>
    /// <param name="cancellation">Cancels the comparison.</param>
    /// <returns>The medians of all rounds; DistDb's come before PostgreSQL's.</returns>
    /// <exception cref="ToolException">A system does not start, or violates an invariant.</exception>
    public async Task<IReadOnlyList<ApplicationSample>> RunAsync(Func<string, string> folderOf, CancellationToken cancellation)
    {
        await using var network = new DelayedNetwork(roundTrip);
        await using var distDb = new DistDbPeer(folderOf("distdb")) { Route = network.ForNodes };
        await using var postgres = new PostgresPeer(folderOf("postgresql")) { Route = network.ForNodes };
        await Console.Error.WriteLineAsync("starting distdb and postgresql");
        await Task.WhenAll(distDb.StartAsync(cancellation), postgres.StartAsync(cancellation));
        Target[] targets =
        [
            Target.DistDb((await distDb.PortsFromLeaderAsync(cancellation)).Select(network.ForClients), mode),
            Target.Postgres(network.ForClients(postgres.PrimaryPort)),
        ];
        foreach (var target in targets)
        {
            await PrepareAsync(target, network, cancellation);
        }

        List<ApplicationSample> samples = [];
        var loads =
            from round in Enumerable.Range(1, plan.Rounds)
            from application in applications
            from clients in plan.Clients
            from target in targets
            select (round, application, clients, target);
        foreach (var (round, application, clients, target) in loads)
        {
            await Console.Error.WriteLineAsync($"round {round} of {plan.Rounds}: {application.Name}, {clients} clients, {target.Name}");
            samples.Add(await new ApplicationLoad(application, target, network).RunAsync(clients, plan.Load, cancellation));
        }

        return [.. samples.GroupBy(sample => (sample.Workload, sample.Clients, sample.System), (_, rounds) => Median([.. rounds]))];
    }

    private static ApplicationSample Median(ApplicationSample[] rounds) =>
        rounds[0] with
        {
            PerSecond = Comparison.MedianOf(rounds.Select(sample => sample.PerSecond)),
            P99Ms = Comparison.MedianOf(rounds.Select(sample => sample.P99Ms)),
            Retries = Comparison.MedianOf(rounds.Select(sample => sample.Retries)),
            RoundTrips = Comparison.MedianOf(rounds.Select(sample => sample.RoundTrips)),
        };

    private async Task PrepareAsync(Target target, DelayedNetwork network, CancellationToken cancellation)
    {
        await using var session = new Session(target);
        foreach (var application in applications)
        {
            await Console.Error.WriteLineAsync($"loading and warm-up: {application.Name}, {target.Name}");
            await application.PrepareAsync(session);
            if (plan.Practice > TimeSpan.Zero)
            {
                var practice = new LoadTime(TimeSpan.Zero, plan.Practice);
                await new ApplicationLoad(application, target, network).RunAsync(plan.Clients.Max(), practice, cancellation);
            }
        }

        if (target.AfterLoad is { } sql)
        {
            await session.ExecuteAsync(sql);
        }
    }
}
