using System.CommandLine;
using System.Security.Cryptography;

namespace DistDb.Tests.Harness.Soak;

/// <summary>
/// Long runs: <c>soak MINUTES [--seed N] [--nodes N] [--max-pause SECONDS]</c>. Returns exit code 0 if no error was found, otherwise 1.
/// </summary>
internal static class SoakCommand
{
    public static int Run(string[] args)
    {
        var minutes = new Argument<double>("minutes") { Description = "How long faults are injected" };
        var seed = new Option<int?>("--seed") { Description = "Decides about faults and clients; drawn and printed where it is not given" };
        var nodes = new Option<int>("--nodes") { Description = "How many nodes, the master included", DefaultValueFactory = _ => 3 };
        var pause = new Option<double>("--max-pause")
        {
            Description = "How many seconds writes may pause while a majority is healthy",
            DefaultValueFactory = _ => SoakOptions.DefaultWritePauseMax.TotalSeconds,
        };
        var command = new RootCommand(
            "Uses a cluster of real processes while everything goes wrong, and checks that nothing is lost, doubled or stale"
        )
        {
            minutes,
            seed,
            nodes,
            pause,
        };
        command.SetAction(
            (parsed, _) =>
                RunAsync(
                    new()
                    {
                        Seed = parsed.GetValue(seed) ?? RandomNumberGenerator.GetInt32(int.MaxValue),
                        Duration = TimeSpan.FromMinutes(parsed.GetValue(minutes)),
                        NodeCount = parsed.GetValue(nodes),
                        WritePauseMax = TimeSpan.FromSeconds(parsed.GetValue(pause)),
                    }
                )
        );
        return command.Parse(args).Invoke();
    }

    private static async Task<int> RunAsync(SoakOptions options)
    {
        Console.WriteLine($"seed {options.Seed}");
        var report = await SoakRun.RunAsync(options, Console.WriteLine);
        Console.WriteLine();
        Console.Write(report);
        return report.IsClean ? 0 : 1;
    }
}
