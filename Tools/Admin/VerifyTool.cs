using System.CommandLine;
using DistDb.Node.Api;
using DistDb.Node.Api.Status;
using DistDb.Tools.Client;
using Spectre.Console;

namespace DistDb.Tools.Admin;

/// <summary><c>distdb verify</c>: compares the content of all nodes, and prints the result.</summary>
internal static class VerifyTool
{
    /// <summary>No real limit: every node reads all its data. A node that hangs is noticed when it is asked for its progress.</summary>
    private static readonly TimeSpan _timeout = TimeSpan.FromDays(30);

    private static readonly TimeSpan _progressInterval = TimeSpan.FromSeconds(2);

    public static Command Create()
    {
        var repair = new Option<bool>("--repair")
        {
            Description = "Repair nodes that differ from the majority or have damaged files, by copying data from another node",
        };
        var keep = new Option<int?>("--keep")
        {
            Description = "Keep this node's copy of --database. Nodes whose copy differs move it to quarantine",
            HelpName = "node",
        };
        var database = new Option<string?>("--database") { Description = "The database for --keep", HelpName = "name" };
        var connection = new ConnectionOptions();
        var command = new Command(
            "verify",
            """
            Compare all databases of all nodes, and check their indexes

            Shows its progress on standard error. Exits with 1 if the nodes differ or some could not be compared.

            Examples:
              distdb verify
              distdb verify --repair
              distdb verify --keep 1 --database shop
            """
        )
        {
            repair,
            keep,
            database,
        };
        command.Validators.Add(result =>
        {
            if (result.GetResult(keep) is null != result.GetResult(database) is null)
            {
                result.AddError("--keep and --database must be used together, as in --keep 1 --database shop.");
            }
        });
        connection.AddTo(command);
        command.SetTool(
            async (parsed, cancellation) =>
            {
                var settings = connection.Read(parsed);
                using var cluster = await ClusterConnection.OpenAsync(settings, cancellation, atLeast: _timeout);
                var observer = cluster.Client.WithTimeout(settings.Timeout);
                var output = parsed.InvocationConfiguration.Output;
                var request = new VerifyRequest { Repair = parsed.GetValue(repair), Keep = parsed.GetValue(database) };

                // That request must not go to another node if the chosen one fails.
                var answer = parsed.GetValue(keep) is { } id
                    ? await VerifyAsync(await FindNodeAsync(cluster, id, cancellation))
                    : await cluster.SendAsync(VerifyAsync, mayWrite: parsed.GetValue(repair), cancellation);
                var isKept = answer.Nodes.Any(n => n.Id == parsed.GetValue(keep) && n.Health == "healthy");
                if (settings.Json)
                {
                    output.WriteLine(ToolJson.Write(answer, ApiJsonContext.Default.VerificationStatus));
                }
                else
                {
                    Show(
                        ToolConsole.Create(output),
                        answer,
                        isKept
                            ? $"Node {parsed.GetValue(keep)} keeps its data. The other nodes will copy it, including "
                                + "those that are currently down."
                            : Verdict(answer)
                    );
                }

                return isKept || (answer.Outcome == "equal" && answer.Nodes.All(n => n.Health == "healthy"))
                    ? ExitCode.Success
                    : ExitCode.Failure;

                async Task<VerificationStatus> VerifyAsync(Uri node)
                {
                    using var abandoned = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
                    var running = cluster.Client.SendAsync<VerificationStatus>(
                        node,
                        HttpMethod.Post,
                        "/cluster/verify",
                        request,
                        abandoned.Token
                    );
                    try
                    {
                        while (await Task.WhenAny(running, Task.Delay(_progressInterval, CancellationToken.None)) != running)
                        {
                            if ((await observer.GetStatusAsync(node, cancellation)).Verifying is { } progress)
                            {
                                parsed.InvocationConfiguration.Error.WriteLine(
                                    $"Compared {progress.DatabasesDone} of {progress.DatabasesTotal} databases; "
                                        + $"read {progress.RowsRead} rows."
                                );
                            }
                        }

                        return await running;
                    }
                    finally
                    {
                        await abandoned.CancelAsync();
                    }
                }
            }
        );
        return command;
    }

    private static async Task<Uri> FindNodeAsync(ClusterConnection cluster, int id, CancellationToken cancellation) =>
        (await cluster.ReadAsync(node => cluster.Client.GetMembersAsync(node, cancellation), cancellation)).Members.FirstOrDefault(member =>
            member.Id == id
        )
            is { } found
            ? await cluster.ReachAsync(id, found.Address, cancellation)
            : throw new ToolException($"The cluster has no node {id}. Nothing was done; see distdb status.");

    private static void Show(IAnsiConsole console, VerificationStatus answer, string verdict)
    {
        foreach (var database in answer.Databases)
        {
            foreach (var table in database.Tables)
            {
                console.Line($"{database.Name}, table {table.Table}: {table.Detail}");
            }

            console.Line($"To see the rows that differ, run: distdb show-all --database {database.Name}");
        }

        foreach (var node in answer.Nodes.Where(n => n.Health != "healthy"))
        {
            console.Line($"node {node.Id}: {node.Health}{((node.Damage ?? node.Problem) is { } why ? $" ({why})" : "")}", new(Color.Red));
        }

        console.Line(verdict);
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
            "incomplete" =>
                $"No differences were found up to entry {answer.Index}, but not all nodes could be compared. Run the command again when "
                    + "all nodes are available.",
            "differs" => $"The replicas differ at entry {answer.Index}. {next}",
            _ => $"The replicas differ at entry {answer.Index}, and there is no majority, so nothing was changed. "
                + "Check the files, and then choose the node whose data to keep with --keep and --database.",
        };
    }
}
