using System.CommandLine;

namespace DistDb.Tests.Harness.Fuzz;

/// <summary><c>fuzz tenants</c>: runs a <see cref="TenantFuzzRun"/>. Returns exit code 0 if no problem was found.</summary>
internal static class TenantFuzzCommand
{
    public static int Run(string[] args)
    {
        var defaults = new TenantFuzzOptions();
        var seconds = new Option<int>("--seconds")
        {
            Description = "How long",
            DefaultValueFactory = _ => (int)defaults.Duration.TotalSeconds,
        };
        var seed = new Option<int?>("--seed") { Description = "Repeats the sessions of a run, but not their timing" };
        var lanes = new Option<int>("--lanes") { Description = "Concurrent sessions", DefaultValueFactory = _ => defaults.LaneCount };
        var disk = new Option<int>("--disk") { Description = "Each node's disk in MiB", DefaultValueFactory = _ => defaults.DiskMiB };
        var only = new Option<string[]>("--only") { Description = "Send only these sessions", AllowMultipleArgumentsPerToken = true };
        only.AcceptOnlyFromAmong([.. HostileSession.Names]);
        var command = new RootCommand("Sends the sessions of a hostile tenant to nodes with small disks, while another tenant works")
        {
            seconds,
            seed,
            lanes,
            disk,
            only,
        };
        command.SetAction(
            async (parsed, _) =>
            {
                TenantFuzzOptions options = new()
                {
                    Duration = TimeSpan.FromSeconds(parsed.GetValue(seconds)),
                    Seed = parsed.GetValue(seed) ?? Random.Shared.Next(),
                    LaneCount = parsed.GetValue(lanes),
                    DiskMiB = parsed.GetValue(disk),
                    Sessions = parsed.GetValue(only) ?? [],
                };
                Console.WriteLine($"seed {options.Seed}");
                var report = await TenantFuzzRun.RunAsync(options, Console.WriteLine);
                Console.Write(report);
                return report.IsClean ? 0 : 1;
            }
        );
        return command.Parse(args).Invoke();
    }
}
