using System.CommandLine;

namespace DistDb.Tests.Harness.Endurance;

/// <summary><c>endurance [MINUTES]</c>: looks for leaks in nodes that run for hours. Returns exit code 0 if it has found none.</summary>
internal static class EnduranceCommand
{
    public static int Run(string[] args)
    {
        var minutes = new Argument<double>("minutes") { Description = "How long the load lasts", DefaultValueFactory = _ => 60 };
        var command = new RootCommand("Keeps a cluster under steady load, and checks that memory, handles and disk space stop growing")
        {
            minutes,
        };
        command.SetAction(
            async (parsed, _) =>
            {
                var findings = await EnduranceRun.RunAsync(TimeSpan.FromMinutes(parsed.GetValue(minutes)), Console.WriteLine);
                Console.WriteLine(findings.Count == 0 ? "Nothing was found." : string.Join('\n', findings));
                return findings.Count == 0 ? 0 : 1;
            }
        );
        return command.Parse(args).Invoke();
    }
}
