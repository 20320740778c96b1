using DistDb.Bench.Applications;
using DistDb.Bench.Compare;
using DistDb.Hosting;
using DistDb.Tools;

namespace DistDb.Bench.Provider;

/// <summary>
/// Measures what a .NET application gets from DistDb and from PostgreSQL, alternately. All connections are direct, because a proxy's
/// processor time would hide that of the providers. Each operation opens a connection and creates a command, as a web request does.
/// </summary>
/// <param name="cases">The cases.</param>
/// <param name="plan">The settings; each case has its own number of callers, and failovers are not measured.</param>
internal sealed class ProviderComparison(IReadOnlyList<ProviderCase> cases, ComparisonPlan plan)
{
    /// <summary>Explains the table.</summary>
    public const string Legend =
        "Rates and processor times are per operation; for bulk, per row. An embedded node counts as client. All results were correct.";

    /// <summary>Runs all measurements, and stops the systems.</summary>
    /// <param name="folderOf">Creates the folder for a system's files.</param>
    /// <param name="cancellation">Cancels the comparison.</param>
    /// <returns>The medians of all rounds; DistDb's come before PostgreSQL's.</returns>
    /// <exception cref="ToolException">A system does not start, or returns a wrong result.</exception>
    public async Task<IReadOnlyList<ApplicationSample>> RunAsync(Func<string, string> folderOf, CancellationToken cancellation)
    {
        await using var distDb = new DistDbPeer(folderOf("distdb"));
        await using var postgres = new PostgresPeer(folderOf("postgresql"));
        Console.Error.WriteLine("starting distdb and postgresql");
        await Task.WhenAll(distDb.StartAsync(cancellation), postgres.StartAsync(cancellation));
        await using var node = cases.Any(one => one.IsEmbedded) ? await DistDbNode.StartTemporaryAsync(null, cancellation) : null;

        var ports = await distDb.PortsFromLeaderAsync(cancellation);
        var cluster = Target.DistDb(distDb, ports, BeginMode.Immediate);
        var local = Target.DistDb(distDb, ports, BeginMode.Immediate, readsLocally: true);
        var embedded = node is null ? null : Target.Embedded(node.CreateDataSource("main"));
        var pooled = Target.Postgres(postgres, postgres.PrimaryPort);
        (string Name, Load Load)[] lines =
        [
            .. from one in cases from target in TargetsOf(one) select (one.Name, new Load(one.Application, one.Callers, target)),
        ];
        var rounds = await MeasureAsync([.. lines.Select(line => line.Load).Distinct()], cancellation);
        return [.. lines.Select(line => ApplicationSample.Median([.. rounds[line.Load]]) with { Workload = line.Name })];

        Target[] TargetsOf(ProviderCase one) =>
            one switch
            {
                { IsEmbedded: true } => [embedded!, pooled],
                { HasLocalReads: true } => [cluster, local, pooled],
                _ => [cluster, pooled],
            };
    }

    private static async Task PrepareAsync(IEnumerable<Load> loads)
    {
        // Targets with the same servers share their tables.
        foreach (var system in loads.GroupBy(load => load.Target.Servers))
        {
            await using var session = new Session(system.First().Target);
            await Console.Error.WriteLineAsync($"loading: {session.Target.Name}");
            foreach (var application in system.Select(load => load.Application).Distinct())
            {
                await application.PrepareAsync(session);
            }

            if (session.Target.AfterLoad is { } sql)
            {
                await session.ExecuteAsync(sql);
            }
        }
    }

    private async Task<ILookup<Load, ApplicationSample>> MeasureAsync(Load[] loads, CancellationToken cancellation)
    {
        await PrepareAsync(loads);
        if (plan.Practice > TimeSpan.Zero)
        {
            foreach (var load in loads)
            {
                await load.RunAsync("warm-up", new(TimeSpan.Zero, plan.Practice), cancellation);
            }
        }

        List<(Load Load, ApplicationSample Sample)> samples = [];
        for (var round = 1; round <= plan.Rounds; round++)
        {
            foreach (var load in loads)
            {
                samples.Add((load, await load.RunAsync($"round {round} of {plan.Rounds}", plan.Load, cancellation)));
            }
        }

        return samples.ToLookup(one => one.Load, one => one.Sample);
    }

    private sealed record Load(Application Application, int Callers, Target Target)
    {
        public async Task<ApplicationSample> RunAsync(string phase, LoadTime time, CancellationToken cancellation)
        {
            Console.Error.WriteLine($"{phase}: {Application.Name}, {Callers} clients, {Target.Name}");
            var load = new ApplicationLoad(Application, Target) { ConnectsForEachRun = true };
            return await load.RunAsync(Callers, time, cancellation);
        }
    }
}
