using System.Diagnostics;
using DistDb.Bench.Compare;
using DistDb.Tools;

namespace DistDb.Bench.Costs;

/// <summary>
/// Measures what an operation costs three nodes with 600 tenants, alternately on this build and on an earlier one or PostgreSQL. The time
/// ends when all nodes have applied the writes, so that work which a follower defers is not lost from the figures.
/// </summary>
/// <param name="cases">The cases.</param>
/// <param name="rounds">The results are the medians of this many rounds.</param>
/// <param name="baseline">The executable of the earlier build; null for PostgreSQL.</param>
internal sealed class CostComparison(IReadOnlyList<CostCase> cases, int rounds, string? baseline)
{
    /// <summary>An idle database gives up its cache within four seconds.</summary>
    private static readonly TimeSpan _idleTime = TimeSpan.FromSeconds(5);

    /// <summary>Runs all measurements, stops the systems, and returns the results.</summary>
    /// <param name="folderOf">Creates the folder for a system's files.</param>
    /// <param name="cancellation">Cancels the comparison.</param>
    /// <exception cref="ToolException">A system does not start.</exception>
    public async Task<ToolTable> RunAsync(Func<string, string> folderOf, CancellationToken cancellation)
    {
        var otherName = baseline is null ? "postgresql" : "baseline";
        await using var current = new DistDbPeer(folderOf("distdb"));
        await using Peer other = baseline is null
            ? new PostgresPeer(folderOf(otherName))
            : new DistDbPeer(folderOf(otherName)) { Executable = baseline };
        TenantSystem[] systems =
        [
            new(current.Name, current, folderOf(current.Name), cancellation),
            new(otherName, other, folderOf(otherName), cancellation),
        ];
        Console.Error.WriteLine("creating the tenants");
        await Task.WhenAll(systems.Select(system => system.StartAsync()));

        var table = new ToolTable("case", "measure", current.Name, otherName, "ratio");
        foreach (var one in cases.Where(one => baseline is not null || !one.IsForDistDb))
        {
            await Task.WhenAll(systems.Select(system => one.PrepareAsync?.Invoke(system) ?? Task.CompletedTask));
            List<(double Microseconds, double PerSecond)>[] samples =
            [
                [],
                [],
            ];
            for (var turn = 0; turn < 2 * rounds; turn++)
            {
                // Neither may always run in the aftermath of the other.
                var i = (turn + (turn / 2)) % 2;
                Console.Error.WriteLine($"round {(turn / 2) + 1} of {rounds}: {one.Name}, {systems[i].Name}");
                samples[i].Add(await MeasureAsync(one, systems[i]));
            }

            Add(one, $"processor µs / {one.Unit}", i => Median(samples[i].Select(sample => sample.Microseconds)));
            Add(one, $"{one.Unit} / s", i => Median(samples[i].Select(sample => sample.PerSecond)));
            if (one.MeasuresMemory)
            {
                await Task.Delay(_idleTime, cancellation);
                Add(one, "MiB of memory", i => systems[i].Servers.MemoryBytes >> 20);
            }
        }

        return table;

        void Add(CostCase one, string measure, Func<int, double> valueOf)
        {
            var (own, compared) = (valueOf(0), valueOf(1));
            table.Add(one.Name, measure, Report.Number(own, "N1"), Report.Number(compared, "N1"), Report.Number(own / compared, "0.00"));
        }
    }

    private static async Task<(double Microseconds, double PerSecond)> MeasureAsync(CostCase one, TenantSystem system)
    {
        await system.SettleAsync();
        var (before, started) = (system.Servers.ProcessorTime, Stopwatch.GetTimestamp());
        var count = await one.RunAsync(system);
        await system.SettleAsync();
        var elapsed = Stopwatch.GetElapsedTime(started);
        return ((system.Servers.ProcessorTime - before).TotalMicroseconds / count, count / elapsed.TotalSeconds);
    }

    private static double Median(IEnumerable<double> values) => values.Order().ToList() is var sorted ? sorted[sorted.Count / 2] : 0;
}
