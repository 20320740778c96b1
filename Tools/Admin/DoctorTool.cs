using System.CommandLine;
using System.Text.Json.Serialization;
using DistDb.Node.Api.Status;
using Spectre.Console;

namespace DistDb.Tools.Admin;

/// <summary><c>distdb doctor</c>: checks the cluster and its machines, and recommends what to do.</summary>
internal static class DoctorTool
{
    public static Command Create()
    {
        var command = new Command(
            "doctor",
            """
            Check all nodes, their machines and their configuration, and show how to solve problems

            Exits with 1 if there is a problem, but not for a warning.

            Examples:
              distdb doctor
              distdb doctor --json | jq '.[] | select(.ok == false)'
            """
        );
        return AdminTool.Define(command, async tool =>
        {
            var checks = (await tool.RequestAsync<ClusterStatus>(HttpMethod.Get, "/cluster")).Checks;
            tool.Print(checks, DiagnosisJsonContext.Default.IReadOnlyListDiagnosis, () => Show(ToolConsole.Create(tool.Output), checks));
            return checks.All(check => check.Ok || check.IsWarning) ? ExitCode.Success : ExitCode.Failure;
        });
    }

    private static void Show(IAnsiConsole console, IReadOnlyList<Diagnosis> checks)
    {
        foreach (var check in checks)
        {
            var (state, color) =
                check.Advice is null ? ("ok", Color.Green)
                : check.Ok ? ("hint", Color.Blue)
                : check.IsWarning ? ("warning", Color.Yellow)
                : ("PROBLEM", Color.Red);
            var help = check.Ok ? check.Advice : $"{check.Advice} See {check.Runbook}";
            console.Line($"{state, -7} {check.Name, -16} {check.Detail} {help}".TrimEnd(), new(color));
        }
    }
}

/// <summary>The JSON output of <c>distdb doctor</c>.</summary>
[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower)]
[JsonSerializable(typeof(IReadOnlyList<Diagnosis>))]
internal sealed partial class DiagnosisJsonContext : JsonSerializerContext;
