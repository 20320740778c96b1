using DistDb.Data;
using DistDb.Node.Host;
using DistDb.Node.Machine.Platform;
using DistDb.Tools.Client;
using DistDb.Tools.Shell;

namespace DistDb.Tools.NodeCommands;

/// <summary>
/// Runs the SQL that is typed into the terminal of a node, as an ordinary client of that node. There is no prompt and no line editor,
/// because the node prints its log to the same terminal, and Ctrl-C must still stop it.
/// </summary>
internal static class NodeTerminal
{
    /// <summary>Begins to read the input if it is a terminal. Nothing that happens to the shell ends the node.</summary>
    public static void Start(NodeSettings node, CancellationToken cancellation)
    {
        if (!Console.IsInputRedirected)
        {
            var (address, token) = (node.Location.Addresses[node.Location.Id], node.Secrets.InitialToken);
            var settings = new ConnectionSettings([address], "", 0, ShellSession.RetryTime, Json: false, token, node.Tls.Trust);
            _ = Task.Run(() => RunAsync(settings, cancellation), cancellation);
        }
    }

    private static async Task RunAsync(ConnectionSettings settings, CancellationToken cancellation)
    {
        using var input = HostSystem.Current.OpenTerminal();
        while (true)
        {
            try
            {
                // The connection is needed only when a user types.
                if (ShellRunner.ReadPlain("", input) is (EditorOutcome.Text, var text))
                {
                    using var cluster = await ClusterConnection.OpenAsync(settings, cancellation);
                    await using var session = new ShellSession(cluster, settings, new(Console.Out), Console.Error, isInteractive: true);
                    await new ShellRunner(session, Console.Error).RunTypedAsync(text, input, cancellation);
                }

                Console.Error.WriteLine("The node keeps running; press Ctrl-C to stop it.");
            }
            catch (IOException)
            {
                // The node is a background job, which may return to the foreground.
                await Task.Delay(TimeSpan.FromSeconds(1), cancellation);
            }
            catch (Exception e) when (e is NodeFailure or ToolException)
            {
                Console.Error.WriteLine($"Error: {ApiAdvice.ForTools(e)}");
            }
        }
    }
}
