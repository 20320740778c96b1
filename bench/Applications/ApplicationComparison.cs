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
    /// <summary>Explains the table.</summary>
    public const string Legend =
        "Processor times and retries are per transaction. The client's time includes the proxies. All invariants held.";

    /// <summary>All workloads.</summary>
    public static IReadOnlyList<Application> All { get; } =
    [new TpcB(), new TpcC(), new EntityRequest(), new Inserts(hasPausingClient: false), new Inserts(hasPausingClient: true)];

    /// <summary>Runs all measurements, and stops the systems.</summary>
    /// <param name="folderOf">Creates the folder for a system's files.</param>
    /// <param name="cancellation">Cancels the comparison.</param>
    /// <returns>The medians of all rounds; DistDb's come before PostgreSQL's.</returns>
    /// <exception cref="ToolException">A system does not start, or violates an invariant.</exception>
    public async Task<IReadOnlyList<ApplicationSample>> RunAsync(Func<string, string> folderOf, CancellationToken cancellation)
    {
        await using var network = new DelayedNetwork(roundTrip);
        await using var distDb = new DistDbPeer(folderOf("distdb")) { Route = network.Route };
        await using var postgres = new PostgresPeer(folderOf("postgresql")) { Route = network.Route };
        await Console.Error.WriteLineAsync("starting distdb and postgresql");
        await Task.WhenAll(distDb.StartAsync(cancellation), postgres.StartAsync(cancellation));
        Target[] targets =
        [
            Target.DistDb(distDb, (await distDb.PortsFromLeaderAsync(cancellation)).Select(network.Route), mode),
            Target.Postgres(postgres, network.Route(postgres.PrimaryPort)),
        ];
        foreach (var target in targets)
        {
            await PrepareAsync(target, cancellation);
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
            samples.Add(await new ApplicationLoad(application, target).RunAsync(clients, plan.Load, cancellation));
        }

        return ApplicationSample.Medians(samples);
    }

    private async Task PrepareAsync(Target target, CancellationToken cancellation)
    {
        await using var session = new Session(target);
        foreach (var application in applications)
        {
            await Console.Error.WriteLineAsync($"loading and warm-up: {application.Name}, {target.Name}");
            await application.PrepareAsync(session);
            if (plan.Practice > TimeSpan.Zero)
            {
                var practice = new LoadTime(TimeSpan.Zero, plan.Practice);
                await new ApplicationLoad(application, target).RunAsync(plan.Clients.Max(), practice, cancellation);
            }
        }

        if (target.AfterLoad is { } sql)
        {
            await session.ExecuteAsync(sql);
        }
    }
}
