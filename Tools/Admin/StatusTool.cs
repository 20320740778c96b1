using System.CommandLine;
using DistDb.Data;
using DistDb.Node.Api;
using DistDb.Node.Api.Status;
using DistDb.Tools.Client;
using Spectre.Console;

namespace DistDb.Tools.Admin;

/// <summary><c>distdb status</c>: prints the state of the cluster and each node, once or repeatedly.</summary>
internal static class StatusTool
{
    public static Command Create()
    {
        var watch = new Option<bool>("--watch", "-w") { Description = "Update continuously until Ctrl-C" };
        var interval = IntegerOption.Create("--interval", "Seconds between updates with --watch", "seconds", 1, 1, 3600);
        var command = new Command(
            "status",
            """
            Show the status of all nodes

            Exits with 1 if a node is down or there is no majority.

            Examples:
              distdb status
              distdb status --watch --url http://10.0.0.1:8080
              distdb status --json | jq .leader
            """
        )
        {
            watch,
            interval,
        };
        return AdminTool.Define(command, RunAsync, hasTable: true);

        async Task<int> RunAsync(AdminTool tool) =>
            tool.Parsed.GetValue(watch)
                ? await WatchAsync(tool, TimeSpan.FromSeconds(tool.Parsed.GetValue(interval)))
                : Show(await SendAsync(tool), tool.Settings, tool.Output);
    }

    private static Task<ClusterStatus> SendAsync(AdminTool tool) => tool.RequestAsync<ClusterStatus>(HttpMethod.Get, "/cluster");

    private static int Show(ClusterStatus status, ConnectionSettings settings, TextWriter output)
    {
        var summary = ClusterSummary.Of(status);
        if (settings.Json)
        {
            output.WriteLine(ToolJson.Write(status, ApiJsonContext.Default.ClusterStatus));
        }
        else
        {
            StatusTable.Of(summary).Write(output, settings.Csv);
            if (!settings.Csv)
            {
                ToolConsole.Create(output).Line(summary.Text, new(summary.IsGood ? Color.Green : Color.Red));
                if (ClusterDiagnosis.Moves(status) is { Ok: false } moves)
                {
                    ToolConsole.Create(output).Line($"{moves.Detail} {moves.Advice}", new(Color.Yellow));
                }
            }
        }

        return summary.IsGood ? ExitCode.Success : ExitCode.Failure;
    }

    private static async Task<int> WatchAsync(AdminTool tool, TimeSpan interval)
    {
        var (settings, output, cancellation) = (tool.Settings, tool.Output, tool.Cancellation);
        var console = ToolConsole.Create(output);
        var exitCode = ExitCode.Success;
        if (settings.Json || settings.Csv || !console.Profile.Out.IsTerminal)
        {
            await EachAsync(
                status => exitCode = Show(status, settings, output),
                e =>
                {
                    Console.Error.WriteLine($"distdb: {e.Message.TrimEnd('.')}.");
                    exitCode = ExitCode.Unreachable;
                }
            );
            return exitCode;
        }

        await console
            .Live(new Text(""))
            .Overflow(VerticalOverflow.Ellipsis)
            .StartAsync(live =>
                EachAsync(
                    status =>
                    {
                        var summary = ClusterSummary.Of(status);
                        exitCode = summary.IsGood ? ExitCode.Success : ExitCode.Failure;
                        live.UpdateTarget(
                            new Rows(
                                StatusTable.Of(summary).ToTable(),
                                new Text(summary.Text, new(summary.IsGood ? Color.Green : Color.Red)),
                                new Text(ClusterDiagnosis.Moves(status) is { Ok: false } moves ? moves.Detail : "", new(Color.Yellow))
                            )
                        );
                    },
                    e =>
                    {
                        exitCode = ExitCode.Unreachable;
                        live.UpdateTarget(new Text($"No node responds: {e.Message.TrimEnd('.')}.", new(Color.Red)));
                    }
                )
            );
        return exitCode;

        async Task EachAsync(Action<ClusterStatus> show, Action<NodeFailure> fail)
        {
            // Ctrl-C is the normal way to end the watch.
            while (!cancellation.IsCancellationRequested)
            {
                try
                {
                    show(await SendAsync(tool));
                    await Task.Delay(interval, cancellation);
                }
                catch (NodeFailure e)
                {
                    fail(e);
                    await Task.WhenAny(Task.Delay(interval, cancellation));
                }
                catch (OperationCanceledException) when (cancellation.IsCancellationRequested)
                {
                    return;
                }
            }
        }
    }
}
