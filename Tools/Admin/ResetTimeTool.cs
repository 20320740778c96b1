using System.CommandLine;
using DistDb.Node.Api;
using DistDb.Node.Api.Admin;

namespace DistDb.Tools.Admin;

/// <summary><c>distdb reset-time</c>: takes the log's time back to the voters' clocks.</summary>
internal static class ResetTimeTool
{
    public static Command Create()
    {
        var command = new Command(
            "reset-time",
            """
            Reset the cluster's time after a majority of the clocks ran ahead

            Correct the clocks first. Timestamps that are stored in your tables do not change.

            Example:
              distdb reset-time --url http://10.0.0.1:8080
            """
        );
        return AdminTool.Define(command, async tool =>
        {
            var answer = await tool.RequestAsync<ResetTimeAnswer>(HttpMethod.Post, "/cluster/reset-time");
            var text =
                $"The cluster's time follows the clocks again as of entry {answer.Index}. Your tables may still contain "
                + "timestamps from the future.";
            return tool.Print(answer, ApiJsonContext.Default.ResetTimeAnswer, text);
        });
    }
}
