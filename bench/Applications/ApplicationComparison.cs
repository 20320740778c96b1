using DistDb.Bench.Compare;
using DistDb.Data;
using DistDb.Tools;

namespace DistDb.Bench.Applications;

/// <summary>Starts DistDb and PostgreSQL in a delayed network, and measures application workloads on them alternately.</summary>
/// <param name="applications">The workloads.</param>
/// <param name="plan">The settings; failovers are not measured.</param>
/// <param name="roundTrip">The delay of all links.</param>
/// <param name="mode">How DistDb's transactions begin.</param>
/// <param name="placement">The node of an application that uses DistDb.Sqlite; null for DistDb's own providers.</param>
internal sealed class ApplicationComparison(
    IReadOnlyList<Application> applications,
    ComparisonPlan plan,
    TimeSpan roundTrip,
    BeginMode mode,
    Placement? placement
)
{
    /// <summary>Explains the table.</summary>
    public const string Legend = "Processor times and retries are per transaction. They omit the proxies. All invariants held.";

    private static readonly Mix _mix = new(new(), new());

    /// <summary>All workloads.</summary>
    public static IReadOnlyList<Application> All { get; } =
    [
        new TpcB(),
        new TpcC(),
        .. _mix.Parts,
        _mix,
        new InsertLoop(),
        new Inserts(hasPausingClient: false),
        new Inserts(hasPausingClient: true),
    ];

    /// <summary>Runs all measurements, and stops the systems.</summary>
    /// <param name="folderOf">Creates the folder for a system's files.</param>
    /// <param name="cancellation">Cancels the comparison.</param>
    /// <returns>The medians of all rounds; DistDb's come before PostgreSQL's.</returns>
    /// <exception cref="ToolException">A system does not start, or violates an invariant.</exception>
    public async Task<IReadOnlyList<ApplicationSample>> RunAsync(Func<string, string> folderOf, CancellationToken cancellation)
    {
        await using var network = new DelayedNetwork(roundTrip);
        await using var distDb = new DistDbPeer(folderOf("distdb"))
        {
            Route = network.Route,
            RouteToEmbedded = placement >= Placement.Follower ? network.RouteWithSamePort : null,
        };
        await using var postgres = new PostgresPeer(folderOf("postgresql")) { Route = network.Route };
        Console.Error.WriteLine("starting distdb and postgresql");
        await Task.WhenAll(distDb.StartAsync(cancellation), postgres.StartAsync(cancellation));
        Target[] targets =
        [
            placement is null
                ? Target.DistDb(distDb, (await distDb.PortsFromLeaderAsync(cancellation)).Select(network.Route), mode)
                : Target.Bridge(distDb, await PlaceAsync(distDb, network, cancellation), Path.Combine(folderOf("application"), "app.db")),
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
            Console.Error.WriteLine($"round {round} of {plan.Rounds}: {application.Name}, {clients} clients, {target.Name}");
            samples.Add(await new ApplicationLoad(application, target).RunAsync(clients, plan.Load, cancellation));
        }

        // A follower whose transactions compete for the write lock becomes the leader, and the results include that gain.
        var mayLead = placement is null or Placement.Sidecar or Placement.Follower;
        return mayLead || await distDb.DoesMasterLeadAsync(cancellation) == (placement == Placement.Leader)
            ? ApplicationSample.Medians(samples)
            : throw new ToolException("An election has changed the placement, so the results are void. Run it again.", ExitCode.Failure);
    }

    private async Task<DistDbDataSource> PlaceAsync(DistDbPeer distDb, DelayedNetwork network, CancellationToken cancellation)
    {
        // Each client blocks a thread, and the proxies need some too.
        ThreadPool.SetMinThreads(plan.Clients.Max() + (2 * Environment.ProcessorCount), 1);
        await distDb.ChooseLeaderAsync(isMaster: placement == Placement.Leader, cancellation);
        var ports = (await distDb.PortsFromLeaderAsync(cancellation)).Order().ToList();

        // The provider would prefer the sidecar by itself, but here all addresses are of this machine.
        var servers = placement == Placement.Sidecar ? ports.Take(1) : ports.Select(network.Route);
        return distDb.Embedded?.CreateDataSource("main")
            ?? new($"Servers={string.Join(',', servers.Select(port => $"http://127.0.0.1:{port}"))}");
    }

    private async Task PrepareAsync(Target target, CancellationToken cancellation)
    {
        await using var session = new Session(target);
        foreach (var application in applications.SelectMany(each => each.Parts.Append(each)).Distinct())
        {
            Console.Error.WriteLine($"loading and warm-up: {application.Name}, {target.Name}");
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
