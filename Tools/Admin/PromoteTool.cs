using System.CommandLine;
using DistDb.Node.Api.Admin;
using DistDb.Tools.Client;

namespace DistDb.Tools.Admin;

/// <summary><c>distdb promote</c>: makes another node the master.</summary>
internal static class PromoteTool
{
    public static Command Create()
    {
        var id = MembersTool.NodeArgument("The new master");
        var connection = new ConnectionOptions();
        var command = new Command(
            "promote",
            """
            Make another node the master

            Example:
              distdb promote 1 --url http://10.0.0.1:8080
            """
        )
        {
            id,
        };
        connection.AddTo(command);
        command.SetTool(
            async (parsed, cancellation) =>
            {
                var settings = connection.Read(parsed);
                using var cluster = await ClusterConnection.OpenAsync(settings, cancellation);
                var output = parsed.InvocationConfiguration.Output;
                var answer = await cluster.RequestAsync<PromoteAnswer>(
                    HttpMethod.Post,
                    "/cluster/promote",
                    new PromoteRequest(parsed.GetValue(id)),
                    cancellation
                );
                output.WriteLine(
                    settings.Json
                        ? ToolJson.Write(answer, Node.Api.ApiJsonContext.Default.PromoteAnswer)
                        : $"Node {answer.Master} is the master as of entry {answer.Index}."
                );
                return ExitCode.Success;
            }
        );
        return command;
    }
}
