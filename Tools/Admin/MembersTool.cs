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
        var connection = new ConnectionOptions();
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
        connection.AddTo(command, hasTable: true);
        command.SetTool(
            (parsed, cancellation) =>
                RunAsync(parsed, connection, isChange: false, (client, node) => client.GetMembersAsync(node, cancellation), cancellation)
        );
        command.Add(CreateRemove());
        command.Add(CreateUpdate());
        return command;
    }

    /// <summary>Creates an argument for a node ID.</summary>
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
        var connection = new ConnectionOptions();
        var command = new Command("remove", "Remove a node permanently; if it is running, it stops") { id, abandon };
        connection.AddTo(command, hasTable: true);
        command.SetTool(
            (parsed, cancellation) =>
                RunAsync(
                    parsed,
                    connection,
                    isChange: true,
                    (client, node) =>
                        client.SendAsync<MembersAnswer>(
                            node,
                            HttpMethod.Delete,
                            $"/cluster/members/{parsed.GetValue(id)}{(parsed.GetValue(abandon) ? "?abandon_outbox=true" : "")}",
                            body: null,
                            cancellation
                        ),
                    cancellation
                )
        );
        return command;
    }

    private static Command CreateUpdate()
    {
        var id = NodeArgument("The node that has moved");
        var address = new Argument<Uri>("address")
        {
            Description = "The new address, such as http://127.0.0.1:9001",
            CustomParser = result => ConnectionOptions.ParseUrl(result, result.Tokens[0].Value)!,
        };
        var connection = new ConnectionOptions();
        var command = new Command("update", "Change the address of a node") { id, address };
        connection.AddTo(command, hasTable: true);
        command.SetTool(
            (parsed, cancellation) =>
                RunAsync(
                    parsed,
                    connection,
                    isChange: true,
                    (client, node) =>
                        client.SendAsync<MembersAnswer>(
                            node,
                            HttpMethod.Post,
                            "/cluster/members",
                            new MemberRequest(parsed.GetValue(id), parsed.GetValue(address)!.GetLeftPart(UriPartial.Authority)),
                            cancellation
                        ),
                    cancellation
                )
        );
        return command;
    }

    private static async Task<int> RunAsync(
        ParseResult parsed,
        ConnectionOptions connection,
        bool isChange,
        Func<ClusterClient, Uri, Task<MembersAnswer>> send,
        CancellationToken cancellation
    )
    {
        var settings = connection.Read(parsed);
        using var cluster = await ClusterConnection.OpenAsync(settings, cancellation);
        var answer = await cluster.SendAsync(node => send(cluster.Client, node), cancellation);
        var output = parsed.InvocationConfiguration.Output;
        if (settings.Json)
        {
            output.WriteLine(ToolJson.Write(answer, ApiJsonContext.Default.MembersAnswer));
        }
        else
        {
            Show(answer).Write(output, settings.Csv);
        }

        // A change has succeeded at this point. A node that has removed itself reaches no other node.
        return isChange || answer.Members.All(m => m.Reachable) ? ExitCode.Success : ExitCode.Failure;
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
