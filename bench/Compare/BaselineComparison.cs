using DistDb.Bench.Applications;
using DistDb.Tools;

namespace DistDb.Bench.Compare;

/// <summary>Starts a cluster of this build and one of an earlier build, and measures their JSON APIs alternately.</summary>
/// <param name="executable">The earlier build. It should be compiled like this one: native, or for the JIT compiler.</param>
/// <param name="plan">The settings; failovers are not measured.</param>
internal sealed class BaselineComparison(string executable, ComparisonPlan plan)
{
    /// <summary>Explains the table.</summary>
    public const string Legend = "Processor times are per request. No request failed.";

    private static readonly Job[] _jobs = [Job.Write, Job.Read];

    /// <summary>Runs all measurements, and stops the clusters.</summary>
    /// <param name="folderOf">Creates the folder for a cluster's files.</param>
    /// <param name="cancellation">Cancels the comparison.</param>
    /// <returns>The medians of all rounds; this build's come before the baseline's.</returns>
    /// <exception cref="ToolException">A cluster does not start, or a request fails.</exception>
    public async Task<IReadOnlyList<ApplicationSample>> RunAsync(Func<string, string> folderOf, CancellationToken cancellation)
    {
        await using var current = new DistDbPeer(folderOf("distdb"));
        await using var baseline = new DistDbPeer(folderOf("baseline")) { Executable = executable };
        Console.Error.WriteLine("starting distdb and the baseline");
        await Task.WhenAll(current.StartAsync(cancellation), baseline.StartAsync(cancellation));
        (string Name, Peer Peer)[] builds = [("distdb", current), ("baseline", baseline)];
        if (plan.Practice > TimeSpan.Zero)
        {
            foreach (var (job, build) in _jobs.SelectMany(_ => builds, (job, build) => (job, build)))
            {
                Console.Error.WriteLine($"warm-up: {Comparison.NameOf(job)}, {build.Name}");
                await build.Peer.RunAsync(job, false, plan.Clients.Max(), new(TimeSpan.Zero, plan.Practice), cancellation);
            }
        }

        // The builds differ by a few percent, so neither may always run in the aftermath of the other.
        var loads =
            from round in Enumerable.Range(1, plan.Rounds)
            from job in _jobs
            from clients in plan.Clients
            from build in round % 2 == 1 ? builds : Enumerable.Reverse(builds)
            select (round, job, clients, build.Name, build.Peer);
        List<ApplicationSample> samples = [];
        foreach (var (round, job, clients, name, peer) in loads)
        {
            Console.Error.WriteLine($"round {round} of {plan.Rounds}: {Comparison.NameOf(job)}, {clients} clients, {name}");
            var busy = ProcessorLoad.MeasureAsync(peer, plan.Load, cancellation);
            var sample = await peer.RunAsync(job, false, clients, plan.Load, cancellation);
            cancellation.ThrowIfCancellationRequested();
            if (sample.Failed > 0)
            {
                throw new ToolException($"{sample.Failed} requests to {name} failed.", ExitCode.Failure);
            }

            samples.Add(ApplicationSample.Of(Comparison.NameOf(job), clients, name, sample.PerSecond, sample.P99Ms, await busy));
        }

        return ApplicationSample.Medians(samples);
    }
}
