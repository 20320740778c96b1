using System.CommandLine;
using System.Diagnostics;
using System.Globalization;
using DistDb.Data;
using DistDb.Node.Api.Status;
using DistDb.Tools.Client;
using Spectre.Console;

namespace DistDb.Tools.Bench;

/// <summary><c>distdb bench</c>: measures throughput and latency of a cluster under load.</summary>
internal static class BenchTool
{
    private static readonly string[] _throughs = ["all", "leader", "follower"];

    public static Command Create()
    {
        var mix = new Option<LoadMix>("--mix")
        {
            Description = "Operations with their weights: insert, update, read, transaction (two updates and an insert)",
            HelpName = "operation=weight,...",
            CustomParser = result => LoadMix.Parse(result, result.Tokens[0].Value),
            DefaultValueFactory = result => LoadMix.Parse(result, "insert=30,update=10,read=60"),
        };
        var clients = IntegerOption.Create("--clients", "Number of clients, each with one request at a time", "clients", 16, 1, 4096);
        var duration = IntegerOption.Create("--duration", "Duration of the measurement", "seconds", 10, 1, 86_400);
        var warmUp = IntegerOption.Create("--warm-up", "Warm-up time before the measurement", "seconds", 1, 0, 3600);
        var through = new Option<string>("--through") { Description = "Nodes that receive the requests", DefaultValueFactory = _ => "all" };
        through.AcceptOnlyFromAmong(_throughs);
        var strong = new Option<bool>("--strong") { Description = "Ask a majority for each read, instead of using a lease" };
        var rows = IntegerOption.Create("--rows", "Number of rows for reads and updates", "rows", 1000, 1, 1_000_000);
        var bytes = IntegerOption.Create("--value-bytes", "Text size of each row", "bytes", 100, 1, 1_000_000);
        var database = new Option<string?>("--database", "-d")
        {
            Description =
                "Create the test table in this database [default: a new database, which requires an admin token if "
                + "the cluster uses tokens]",
            HelpName = "name",
        };
        var options = new ConnectionOptions();
        var command = new Command(
            "bench",
            """
            Measure throughput and latency

            Each client sends its next request when the previous one completes. The benchmark creates a database (or, with
            --database, a table) and drops it at the end; by default, both require the master. It does not change other data, but
            its writes appear in the query history. If a node fails, its clients continue on another one, and the errors are
            counted. Exits with 1 if there were errors.

            Examples:
              distdb bench
              distdb bench --mix insert=70,read=30 --clients 64 --duration 60
              distdb bench --mix read --strong --through follower --json
            """
        )
        {
            mix,
            clients,
            duration,
            warmUp,
            through,
            strong,
            rows,
            bytes,
            database,
        };
        options.AddTo(command, hasTable: true);
        command.SetTool(
            async (parsed, cancellation) =>
            {
                var settings = options.Read(parsed);
                using var cluster = await ClusterConnection.OpenAsync(settings, cancellation);
                var error = parsed.InvocationConfiguration.Error;
                var table = new LoadTable(
                    parsed.GetValue(database),
                    parsed.GetValue(rows),
                    parsed.GetValue(bytes),
                    parsed.GetValue(strong),
                    settings.Token
                );
                var plan = new BenchReport.Plan(
                    parsed.GetRequiredValue(mix),
                    parsed.GetValue(clients),
                    parsed.GetValue(through)!,
                    parsed.GetValue(strong),
                    table.Description
                );
                error.WriteLine($"distdb: creating {table.Description}; it will be dropped at the end.");
                LoadResult result;
                try
                {
                    await table.CreateAsync(cluster, settings.Timeout, cancellation);
                    var generator = await CreateAsync(cluster, plan, table, settings, cancellation);
                    result = await RunAsync(
                        generator,
                        TimeSpan.FromSeconds(parsed.GetValue(warmUp)),
                        TimeSpan.FromSeconds(parsed.GetValue(duration)),
                        error,
                        cancellation
                    );
                }
                finally
                {
                    if (table.MayExist)
                    {
                        await DropAsync(cluster, table, settings, error);
                    }
                }

                new BenchReport(plan, result).Write(parsed.InvocationConfiguration.Output, settings);
                return result.Failed == 0 ? ExitCode.Success : ExitCode.Failure;
            }
        );
        return command;
    }

    private static async Task<LoadGenerator> CreateAsync(
        ClusterConnection cluster,
        BenchReport.Plan plan,
        LoadTable table,
        ConnectionSettings settings,
        CancellationToken cancellation
    )
    {
        var status = await cluster.ReadAsync(node => cluster.Client.GetClusterAsync(node, cancellation), cancellation);
        var nodes = NodesOf(cluster, status, plan.Through);
        return new(
            nodes,
            [.. status.Nodes.Select(node => cluster.AddressOf(node.Address)).Except(nodes)],
            plan.Clients,
            plan.Mix.Parts.Count,
            client => plan.Mix.SourceOf(client, table)
        )
        {
            Timeout = settings.Timeout,
            Trust = settings.Trust,
        };
    }

    /// <exception cref="ToolException">No node matches.</exception>
    private static Uri[] NodesOf(ClusterConnection cluster, ClusterStatus status, string through)
    {
        Uri[] nodes =
        [
            .. status
                .Nodes.Where(node =>
                    node.Reachable
                    && through switch
                    {
                        "leader" => node.Id == status.Leader,
                        "follower" => node.Id != status.Leader,
                        _ => true,
                    }
                )
                .Select(node => cluster.AddressOf(node.Address)),
        ];
        return nodes.Length > 0
            ? nodes
            : throw new ToolException(
                $"The cluster has no {(through == "all" ? "node" : through)} that can be reached; see 'distdb status'."
            );
    }

    /// <summary>Runs the load and shows its progress. If interrupted, returns the results so far.</summary>
    private static async Task<LoadResult> RunAsync(
        LoadGenerator generator,
        TimeSpan warmUp,
        TimeSpan time,
        TextWriter error,
        CancellationToken cancellation
    )
    {
        var running = generator.RunAsync(warmUp, time, cancellation);
        if (error != Console.Error || Console.IsErrorRedirected)
        {
            return await running;
        }

        var start = Stopwatch.GetTimestamp();
        var (lastCount, lastTime) = (0L, start);
        while (await Task.WhenAny(running, Task.Delay(500, CancellationToken.None)) != running)
        {
            var (latencies, failed) = generator.Progress;
            var now = Stopwatch.GetTimestamp();
            var rate = (latencies.Count - lastCount) / Stopwatch.GetElapsedTime(lastTime, now).TotalSeconds;
            (lastCount, lastTime) = (latencies.Count, now);
            var seconds = (Stopwatch.GetElapsedTime(start, now) - warmUp).TotalSeconds;
            var text =
                seconds < 0
                    ? "warming up"
                    : string.Create(
                        CultureInfo.InvariantCulture,
                        $"{seconds:0} of {time.TotalSeconds:0} s: {rate:N0}/s, p99 "
                            + $"{latencies.Percentile(0.99).TotalMilliseconds:0.0} ms, {failed:N0} errors"
                    );
            error.Write($"\r\e[K{text}");
        }

        error.Write("\r\e[K");
        return await running;
    }

    private static async Task DropAsync(ClusterConnection cluster, LoadTable table, ConnectionSettings settings, TextWriter error)
    {
        try
        {
            await table.DropAsync(cluster, settings.Timeout, CancellationToken.None);
        }
        catch (NodeFailure e)
        {
            await error.WriteLineAsync(
                $"distdb: {table.Description} could not be dropped: {e.Message.TrimEnd('.')}. To drop it: "
                    + $"distdb shell -c \"{table.DropStatement}\" --database "
                    + $"{(table.DropStatement.StartsWith("DROP DATABASE", StringComparison.Ordinal) ? "main" : table.Database)}"
            );
        }
    }
}
