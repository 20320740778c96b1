using System.CommandLine;
using DistDb.Node.Api;
using DistDb.Node.Api.Admin;
using DistDb.Tools.Client;
using Spectre.Console;

namespace DistDb.Tools.Admin;

/// <summary><c>distdb members</c>: lists the members of the cluster, removes a node or changes its address.</summary>
internal static class MembersTool
{
    private const int NodeIdMax = 99;

    public static Command Create()
    {
        var command = new Command(
            "members",
            """
            List, remove and move the nodes of the cluster

            When listing the nodes, exits with 1 if a node cannot be reached.

            Examples:
              distdb members --csv
              distdb members remove 3
              distdb members update 2 http://127.0.0.1:9002
            """
        );
        command.Add(CreateRemove());
        command.Add(CreateUpdate());
        return AdminTool.Define(command, tool => RunAsync(tool, HttpMethod.Get, "/cluster/members"), hasTable: true);
    }

    internal static Argument<int> NodeArgument(string description) =>
        new("id")
        {
            Description = description,
            CustomParser = result => IntegerOption.Parse(result, result.Tokens[0].Value, "<id>", 0, NodeIdMax),
        };

    private static Command CreateRemove()
    {
        var id = NodeArgument("The node to remove");
        var abandon = new Option<bool>("--abandon-outbox")
        {
            Description = "Remove the node even if it is down, or has offline writes that are not committed; such writes are lost",
        };
        var command = new Command("remove", "Remove a node permanently; if it is running, it stops") { id, abandon };
        return AdminTool.Define(command, RemoveAsync, hasTable: true);

        Task<int> RemoveAsync(AdminTool tool)
        {
            var query = tool.Parsed.GetValue(abandon) ? "?abandon_outbox=true" : "";
            return RunAsync(tool, HttpMethod.Delete, $"/cluster/members/{tool.Parsed.GetValue(id)}{query}");
        }
    }

    private static Command CreateUpdate()
    {
        var id = NodeArgument("The node that has moved");
        var address = new Argument<Uri>("address")
        {
            Description = "The new address, such as http://127.0.0.1:9001",
            CustomParser = result => ConnectionOptions.ParseUrl(result, result.Tokens[0].Value)!,
        };
        var command = new Command("update", "Change the address of a node") { id, address };
        return AdminTool.Define(command, UpdateAsync, hasTable: true);

        Task<int> UpdateAsync(AdminTool tool)
        {
            var request = new MemberRequest(tool.Parsed.GetValue(id), tool.Parsed.GetValue(address)!.GetLeftPart(UriPartial.Authority));
            return RunAsync(tool, HttpMethod.Post, "/cluster/members", request);
        }
    }

    private static async Task<int> RunAsync(AdminTool tool, HttpMethod method, string path, object? body = null)
    {
        var answer = await tool.RequestAsync<MembersAnswer>(method, path, body);
        tool.Print(answer, ApiJsonContext.Default.MembersAnswer, () => Show(answer).Write(tool.Output, tool.Settings.Csv));

        // A change has succeeded at this point. A node that has removed itself reaches no other node.
        return method != HttpMethod.Get || answer.Members.All(m => m.Reachable) ? ExitCode.Success : ExitCode.Failure;
    }

    private static ToolTable Show(MembersAnswer answer)
    {
        var table = new ToolTable("node", "address", "role", "suffrage", "reachable");
        foreach (var member in answer.Members)
        {
            table.Add(
                $"{member.Id}",
                member.Address,
                member.Role,
                member.Suffrage,
                member.Reachable ? "yes" : new ToolCell("NO", Color.Red)
            );
        }

        return table;
    }
}
