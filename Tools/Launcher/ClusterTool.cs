using System.CommandLine;
using System.CommandLine.Parsing;
using System.Net;
using System.Runtime.InteropServices;
using DistDb.Node.Host;

namespace DistDb.Tools.Launcher;

/// <summary><c>distdb cluster</c>: runs a master and n nodes on this machine.</summary>
internal static class ClusterTool
{
    public static Command Create()
    {
        var count = new Argument<int>("n")
        {
            Description = $"Number of nodes in addition to the master, from 0 to {NodeLocation.NodeCountMax}",
            CustomParser = result => IntegerOption.Parse(result, result.Tokens[0].Value, "<n>", 0, NodeLocation.NodeCountMax),
        };
        var words = new Argument<string[]>("command")
        {
            Description = "After --, a command to run when the cluster is ready",
            Arity = ArgumentArity.ZeroOrMore,
        };
        var basePort = IntegerOption.Create(
            "--base-port",
            "Port of the master; node i listens on this port plus i [DISTDB_BASE_PORT]",
            "port",
            ClusterPlan.DefaultPort,
            1,
            IPEndPoint.MaxPort,
            "DISTDB_BASE_PORT"
        );
        var data = new Option<string>("--data")
        {
            Description = "Directory for the nodes' data and logs, kept between runs",
            HelpName = "directory",
            DefaultValueFactory = _ => "data",
        };
        var fresh = new Option<bool>("--fresh") { Description = "Delete the data of earlier runs in the data directory" };
        var tls = new Option<bool>("--tls") { Description = "Use HTTPS, with a temporary CA and certificate in the data directory" };
        var command = new Command(
            "cluster",
            """
            Run a master and n nodes on this machine, until Ctrl-C

            If you give a command, distdb stops the cluster when the command ends and returns its exit code. The command receives
            the cluster's address in DISTDB_URL and, with --tls, the CA in DISTDB_CA. Variables such as DISTDB_TOKEN apply to all nodes.

            Examples:
              distdb cluster 2
              distdb cluster 2 --fresh --base-port 9000 -- npm test
            """
        )
        {
            count,
            words,
            basePort,
            data,
            fresh,
            tls,
        };
        command.SetTool(
            async (parsed, cancellation) =>
            {
                var toRun = ReadCommand(parsed, parsed.GetValue(words)!);
                var (nodeCount, port) = (parsed.GetValue(count), parsed.GetValue(basePort));
                if (port + nodeCount > IPEndPoint.MaxPort)
                {
                    throw WrongUsage($"--base-port {port} is too high for {nodeCount + 1} ports.");
                }

                var folder = parsed.GetValue(data) is { Length: > 0 } path ? path : throw WrongUsage("--data requires a directory.");
                var plan = new ClusterPlan(nodeCount, port, new(folder), parsed.GetValue(fresh), parsed.GetValue(tls), toRun);
                return await RunAsync(new(plan, parsed.InvocationConfiguration.Output, parsed.InvocationConfiguration.Error), cancellation);
            },
            ownsInterrupts: true
        );
        return command;
    }

    /// <summary>Runs the cluster until a signal arrives. Further signals are ignored, so that no node outlives this process.</summary>
    private static async Task<int> RunAsync(LocalCluster cluster, CancellationToken cancellation)
    {
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        using var interrupt = PosixSignalRegistration.Create(PosixSignal.SIGINT, Stop);
        using var terminate = PosixSignalRegistration.Create(PosixSignal.SIGTERM, Stop);
        using var hangup = PosixSignalRegistration.Create(PosixSignal.SIGHUP, Stop);
        return await cluster.RunAsync(stop.Token);

        void Stop(PosixSignalContext signal)
        {
            signal.Cancel = true;
            stop.Cancel();
        }
    }

    /// <summary>Checks that the command's words all follow <c>--</c>. The parser also puts surplus arguments there.</summary>
    private static string[] ReadCommand(ParseResult parsed, string[] words)
    {
        var fromDashes = parsed.Tokens.SkipWhile(token => token.Type != TokenType.DoubleDash).Count();
        return words.Length > Math.Max(0, fromDashes - 1) ? throw WrongUsage($"Unknown argument {words[0]}.")
            : fromDashes > 0 && words.Length == 0 ? throw WrongUsage("The command after -- is missing.")
            : words;
    }

    private static ToolException WrongUsage(string message) =>
        new($"{message}{Environment.NewLine}See: distdb cluster --help", ExitCode.WrongUsage);
}
