using System.CommandLine;
using DistDb.Node.Api;
using DistDb.Tools.Client;

namespace DistDb.Tools.Admin;

/// <summary><c>distdb health</c>: checks whether one node is ready. Unlike other tools, it never tries another node.</summary>
internal static class HealthTool
{
    public static Command Create()
    {
        var connection = new ConnectionOptions();
        var command = new Command(
            "health",
            """
            Check whether one node is ready

            Checks the first address in --url, or else the base port. Exits with 1 if the node is not ready.
            A token is required only to see why the node is not ready.

            Example:
              distdb health --url http://127.0.0.1:8081
            """
        );
        connection.AddTo(command);
        command.SetTool(
            async (parsed, cancellation) =>
            {
                var settings = connection.Read(parsed);
                using var client = settings.Connect();
                var health = await client.GetReadinessAsync(settings.Urls is [var first, ..] ? first : settings.NodeAt(0), cancellation);
                parsed.InvocationConfiguration.Output.WriteLine(
                    settings.Json ? ToolJson.Write(health, ApiJsonContext.Default.HealthStatus)
                    : health.Detail is null ? health.Status
                    : $"{health.Status}: {health.Detail}"
                );
                return health.Status == "ready" ? ExitCode.Success : ExitCode.Failure;
            }
        );
        return command;
    }
}
