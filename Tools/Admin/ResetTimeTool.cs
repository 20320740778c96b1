using System.CommandLine;
using DistDb.Node.Api.Admin;
using DistDb.Tools.Client;

namespace DistDb.Tools.Admin;

/// <summary><c>distdb reset-time</c>: takes the log's time back to the voters' clocks.</summary>
internal static class ResetTimeTool
{
    public static Command Create()
    {
        var connection = new ConnectionOptions();
        var command = new Command(
            "reset-time",
            """
            Reset the cluster's time after a majority of the clocks ran ahead

            Correct the clocks first. Timestamps that are stored in your tables do not change.

            Example:
              distdb reset-time --url http://10.0.0.1:8080
            """
        );
        connection.AddTo(command);
        command.SetTool(
            async (parsed, cancellation) =>
            {
                var settings = connection.Read(parsed);
                using var cluster = await ClusterConnection.OpenAsync(settings, cancellation);
                var answer = await cluster.RequestAsync<ResetTimeAnswer>(HttpMethod.Post, "/cluster/reset-time", null, cancellation);
                parsed.InvocationConfiguration.Output.WriteLine(
                    settings.Json
                        ? ToolJson.Write(answer, Node.Api.ApiJsonContext.Default.ResetTimeAnswer)
                        : $"The cluster's time follows the clocks again as of entry {answer.Index}. Your tables may still contain "
                            + "timestamps from the future."
                );
                return ExitCode.Success;
            }
        );
        return command;
    }
}
