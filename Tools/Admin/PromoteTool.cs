using System.CommandLine;
using DistDb.Node.Api;
using DistDb.Node.Api.Admin;

namespace DistDb.Tools.Admin;

/// <summary><c>distdb promote</c>: makes another node the master.</summary>
internal static class PromoteTool
{
    public static Command Create()
    {
        var id = MembersTool.NodeArgument("The new master");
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
        return AdminTool.Define(command, async tool =>
        {
            var request = new PromoteRequest(tool.Parsed.GetValue(id));
            var answer = await tool.RequestAsync<PromoteAnswer>(HttpMethod.Post, "/cluster/promote", request);
            var text = $"Node {answer.Master} is the master as of entry {answer.Index}.";
            return tool.Print(answer, ApiJsonContext.Default.PromoteAnswer, text);
        });
    }
}
