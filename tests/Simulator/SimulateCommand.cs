using System.CommandLine;
using System.Diagnostics;

namespace DistDb.Tests.Simulator;

/// <summary>Runs many seeds, or repeats one; see <c>simulate --help</c>.</summary>
internal static class SimulateCommand
{
    /// <summary>One seed in this many runs again, to find code that goes around the runtime.</summary>
    private const int RepeatInterval = 100;

    public static int Run(string[] args)
    {
        var seeds = new Option<int>("--seeds") { Description = "How many seeds to run", DefaultValueFactory = _ => 200 };
        var from = new Option<int>("--from") { Description = "The first of them" };
        var seed = new Option<int?>("--seed") { Description = "Run this one alone, and print its timeline" };
        var details = new Option<bool>("--details") { Description = "Also print every message and request of it" };
        var stops = new Option<bool>("--until-failure") { Description = "Stop at the first seed that fails, and run none twice" };
        var command = new RootCommand("Simulates clusters of real nodes with random clients and faults")
        {
            seeds,
            from,
            seed,
            details,
            stops,
        };
        command.SetAction(parsed =>
        {
            var options = new SimulationOptions(parsed.GetValue(seed) ?? parsed.GetValue(from));
            return parsed.GetValue(seed) is null
                ? RunManyAsync(options, parsed.GetValue(seeds), parsed.GetValue(stops))
                : RunOneAsync(options with { IsDetailed = parsed.GetValue(details) });
        });
        return command.Parse(args).Invoke();
    }

    private static async Task<int> RunOneAsync(SimulationOptions options)
    {
        var result = await Simulation.RunAsync(options);
        Console.WriteLine(string.Join('\n', result.Timeline.Lines));
        Console.WriteLine(result.Failure is null ? "" : result.DescribeFailure(lineCount: 0));
        Console.WriteLine(HashLine(result));
        return result.Failure is null ? 0 : 1;
    }

    private static string HashLine(SimulationResult result) => $"hash {result.Timeline.Hash:x16}";

    /// <summary>
    /// Runs a seed again in another process, because its hash codes for strings differ, and can change the order of a collection.
    /// </summary>
    /// <returns>Null if the run is the same; otherwise where two detailed runs differ.</returns>
    private static async Task<string?> FindDifferenceAsync(SimulationResult result)
    {
        if ((await RunElsewhereAsync(result.Options.Arguments)).Contains(HashLine(result)))
        {
            return null;
        }

        var here = await Simulation.RunAsync(result.Options with { IsDetailed = true });
        var there = await RunElsewhereAsync($"{result.Options.Arguments} --details");
        var (one, other) = string.Join('\n', here.Timeline.Lines)
            .Split('\n')
            .Zip(there)
            .FirstOrDefault(lines => lines.First != lines.Second);
        return one is null ? "The timelines do not show where." : $"The first lines that differ:\n{one}\n{other}";

        static async Task<string[]> RunElsewhereAsync(string arguments)
        {
            using var process = Process.Start(new ProcessStartInfo(Environment.ProcessPath!, arguments) { RedirectStandardOutput = true })!;
            return (await process.StandardOutput.ReadToEndAsync()).ReplaceLineEndings("\n").Split('\n');
        }
    }

    private static async Task<int> RunManyAsync(SimulationOptions first, int count, bool stopsAtFailure)
    {
        var (watch, simulated, failedCount) = (Stopwatch.StartNew(), TimeSpan.Zero, 0);
        SortedDictionary<string, int> counts = new(StringComparer.Ordinal);
        for (var i = 1; i <= count && !(stopsAtFailure && failedCount > 0); i++)
        {
            var options = first with { Seed = first.Seed + i - 1 };
            var result = await Simulation.RunAsync(options);
            if (result.Failure is not null)
            {
                failedCount++;
                Console.WriteLine(result.DescribeFailure());
            }
            else if (!stopsAtFailure && options.Seed % RepeatInterval == 0 && await FindDifferenceAsync(result) is { } difference)
            {
                failedCount++;
                Console.WriteLine($"Seed {options.Seed} has run differently the second time. {difference}");
            }

            simulated += result.Duration;
            foreach (var (what, times) in result.Counts)
            {
                counts[what] = counts.GetValueOrDefault(what) + times;
            }

            if (i % 50 == 0 || i == count)
            {
                Console.WriteLine($"{i} seeds, {failedCount} failed: {simulated.TotalSeconds:F0} s in {watch.Elapsed.TotalSeconds:F0} s");
            }
        }

        Console.WriteLine(string.Join('\n', counts.Select(counted => $"{counted.Value, 10} {counted.Key}")));
        return failedCount == 0 ? 0 : 1;
    }
}
