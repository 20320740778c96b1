using System.CommandLine;
using DistDb.Node.Api;
using DistDb.Node.Api.Status;
using DistDb.Tools.Client;
using Spectre.Console;

namespace DistDb.Tools.Admin;

/// <summary><c>distdb verify</c>: compares the content of all nodes at one log index and prints the result.</summary>
internal static class VerifyTool
{
    /// <summary>Minimum timeout in seconds. Long, because every node reads all its data.</summary>
    private const int SecondsMin = 180;

    public static Command Create()
    {
        var repair = new Option<bool>("--repair")
        {
            Description = "Repair nodes that differ from the majority or have damaged files, with data from another node",
        };
        var connection = new ConnectionOptions();
        var command = new Command(
            "verify",
            """
            Compare the content of all nodes, table by table, at the same log entry

            Exits with 1 if the nodes differ or some could not be compared.

            Examples:
              distdb verify
              distdb verify --repair
            """
        )
        {
            repair,
        };
        connection.AddTo(command);
        command.SetTool(
            async (parsed, cancellation) =>
            {
                var settings = connection.Read(parsed);
                using var cluster = await ClusterConnection.OpenAsync(settings, cancellation, atLeast: TimeSpan.FromSeconds(SecondsMin));
                var output = parsed.InvocationConfiguration.Output;
                var request = new VerifyRequest { Repair = parsed.GetValue(repair) };
                var answer = await cluster.SendAsync(node => cluster.Client.VerifyAsync(node, request, cancellation), cancellation);
                if (settings.Json)
                {
                    await output.WriteLineAsync(ToolJson.Write(answer, ApiJsonContext.Default.VerificationStatus));
                }
                else
                {
                    Show(ToolConsole.Create(output), answer);
                }

                return answer.Outcome == "equal" && answer.Nodes.All(n => n.Health == "healthy") ? ExitCode.Success : ExitCode.Failure;
            }
        );
        return command;
    }

    private static void Show(IAnsiConsole console, VerificationStatus answer)
    {
        foreach (var database in answer.Databases)
        {
            foreach (var table in database.Tables)
            {
                console.Line($"{database.Name}, table {table.Table}: {table.Detail}");
                foreach (var key in table.Keys)
                {
                    console.Line($"  {key}");
                }
            }
        }

        foreach (var node in answer.Nodes.Where(n => n.Health != "healthy"))
        {
            console.Line($"node {node.Id}: {node.Health}{(node.Damage is { } damage ? $" ({damage})" : "")}", new(Color.Red));
        }

        console.Line(Verdict(answer));
    }

    private static string Verdict(VerificationStatus answer)
    {
        var isDamaged = answer.Nodes.Any(n => n.Health == "damaged");
        var next = answer.Repair
            ? "The affected nodes are being repaired; see GET /status."
            : "Run the command with --repair to repair the affected nodes.";
        return answer.Outcome switch
        {
            "equal" when !isDamaged => $"All {answer.Nodes.Count} replicas are identical at entry {answer.Index} ({answer.DurationMs} ms).",
            "equal" => $"The replicas are identical at entry {answer.Index}, but some files are damaged. {next}",
            "incomplete" => $"The available replicas are identical at entry {answer.Index}. Verify again when all nodes are up.",
            "differs" => $"The replicas differ at entry {answer.Index}. {next}",
            _ => $"The replicas differ at entry {answer.Index}, and there is no majority, so nothing was changed. "
                + "Check the files, and then choose the node whose data to keep.",
        };
    }
}
