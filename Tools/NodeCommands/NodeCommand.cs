using System.CommandLine;
using System.Globalization;
using DistDb.Node.Host;
using DistDb.Node.Machine.Settings;
using DistDb.Tools.Launcher;

namespace DistDb.Tools.NodeCommands;

/// <summary>
/// The commands <c>master &lt;n&gt;</c> and <c>node &lt;id&gt; &lt;n&gt;</c>. Each option can also be set by an environment variable
/// (<c>DISTDB_</c> and its name) or in a <c>.env</c> file, in this order of precedence.
/// </summary>
internal static class NodeCommand
{
    public static IEnumerable<Command> Create()
    {
        yield return CreateMaster();
        yield return CreateNode();
        yield return RecoverCommand.Create(IdArgument("Id of the node"), CountArgument());
    }

    private static Command CreateMaster()
    {
        var count = CountArgument();
        var command = new Command(
            "master",
            """
            Start node 0, the initial master

            Example, for a cluster of three nodes; run each command in its own terminal:
              distdb master 2
              distdb node 1 2
              distdb node 2 2

            SQL that you type into the terminal of a node runs as in "distdb shell".
            """
        )
        {
            count,
        };
        var options = new NodeOptions();
        options.AddTo(command);
        command.SetAction((parsed, token) => RunAsync(parsed, () => options.Read(parsed, new(0), parsed.GetValue(count)), token));
        return command;
    }

    private static Command CreateNode()
    {
        var id = IdArgument("Id of this node, from 1 to n");
        var count = CountArgument();
        var command = new Command("node", "Start another node") { id, count };
        var options = new NodeOptions();
        options.AddTo(command);
        command.SetAction(
            (parsed, token) =>
                RunAsync(
                    parsed,
                    () =>
                    {
                        var (node, n) = (parsed.GetValue(id), parsed.GetValue(count));

                        // With discovery, all nodes can have the same command, as in a StatefulSet of Kubernetes.
                        return node < (options.HasSeeds(parsed) ? 0 : 1) || node > NodeLocation.NodeCountMax
                            ? throw new SettingsException(
                                $"The node's id is {node}; it must be from 1 to {NodeLocation.NodeCountMax}. (Node 0 is started "
                                    + $"with \"distdb master {n}\".)"
                            )
                            : options.Read(parsed, new(node), n);
                    },
                    token
                )
        );
        return command;
    }

    private static Argument<int> CountArgument() =>
        NumberArgument("n", "Number of nodes in addition to the master", "a number of nodes, such as 2");

    private static Argument<int> IdArgument(string description) => NumberArgument("id", description, "the id of a node, such as 1");

    /// <summary>An argument with its own error message, because the parser's would contain the name of a .NET type.</summary>
    private static Argument<int> NumberArgument(string name, string description, string wanted) =>
        new(name)
        {
            Description = description,
            CustomParser = result =>
            {
                var text = result.Tokens[0].Value;
                if (int.TryParse(text, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out var number))
                {
                    return number;
                }

                result.AddError($"<{name}> is \"{text}\"; it must be {wanted}.");
                return default;
            },
        };

    /// <summary>Runs a node until it stops. Exit code 0 after a normal shutdown, 1 if it failed, 2 if a setting is invalid.</summary>
    private static async Task<int> RunAsync(ParseResult parsed, Func<NodeSettings> read, CancellationToken cancellationToken)
    {
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, LaunchedNode.Attach());
        try
        {
            VariableNames.Check(parsed);
            var settings = read();
            NodeTerminal.Start(settings, cancellationToken);
            return await NodeProcess.RunAsync(settings, stop.Token);
        }
        catch (Exception e) when (e is SettingsException or ToolException)
        {
            Console.Error.WriteLine(e.Message);
            return 2;
        }
    }
}
