using System.CommandLine;
using System.Globalization;
using DistDb.Node.Api;
using DistDb.Node.Api.Monitoring;
using DistDb.Tools.Client;

namespace DistDb.Tools.Admin;

/// <summary><c>distdb activity</c>: lists the running statements and open transactions, or cancels one.</summary>
internal static class ActivityTool
{
    public static Command Create()
    {
        var cancel = new Option<string>("--cancel") { Description = "Cancel this statement or transaction", HelpName = "id" };
        var command = new Command(
            "activity",
            """
            Show running statements and open transactions, or cancel one

            Examples:
              distdb activity
              distdb activity --cancel t1-5f0c2a91be
            """
        )
        {
            cancel,
        };
        return AdminTool.Define(command, tool => RunAsync(tool, tool.Parsed.GetValue(cancel)), hasTable: true);
    }

    /// <param name="id">The activity to cancel; null to list all.</param>
    private static async Task<int> RunAsync(AdminTool tool, string? id)
    {
        var (parsed, settings, cluster, cancellation) = tool;
        if (id is not null)
        {
            await cluster.SendAsync(
                node => cluster.Client.SendAsync(node, HttpMethod.Delete, "/activity/" + Uri.EscapeDataString(id), cancellation),
                mayWrite: true,
                cancellation
            );
            (settings.Json || settings.Csv ? TextWriter.Null : tool.Output).WriteLine($"Cancelled {id}.");
            return ExitCode.Success;
        }

        var answer = await tool.RequestAsync<ActivityAnswer>(HttpMethod.Get, "/activity");
        Show(answer, settings, tool.Output);
        foreach (var (node, detail) in answer.Missing)
        {
            parsed.InvocationConfiguration.Error.WriteLine($"distdb: The activity of node {node} is missing. {detail}");
        }

        return ExitCode.Success;
    }

    private static void Show(ActivityAnswer answer, ConnectionSettings settings, TextWriter output)
    {
        if (settings.Json || (answer.Activity.Count == 0 && !settings.Csv))
        {
            output.WriteLine(settings.Json ? ToolJson.Write(answer, ApiJsonContext.Default.ActivityAnswer) : "Nothing is running.");
            return;
        }

        var table = new ToolTable("id", "database", "client", "token", "age s", "state", "waits for", "sql");
        foreach (var item in answer.Activity)
        {
            table.Add(
                item.Id,
                item.Database,
                item.Client ?? $"node {item.Node}",
                item.Token ?? "",
                (item.AgeMs / 1000.0).ToString("0.0", CultureInfo.InvariantCulture),
                item.State,
                item.BlockedBy ?? item.WaitsFor ?? "",
                ForeignText.Fit(item.Sql, isWhole: settings.Csv)
            );
        }

        table.Write(output, settings.Csv);
    }
}
