using System.Collections.Concurrent;
using System.CommandLine;
using System.Globalization;
using System.Security.Cryptography;
using System.Text.Json;
using DistDb.Data;
using DistDb.Data.Core;
using DistDb.Node.Api.Status;
using DistDb.Tools.Client;
using Spectre.Console;

namespace DistDb.Tools.Bench;

/// <summary><c>distdb send-dummy</c>: inserts test rows into the table <c>users</c> through any node.</summary>
internal static class SendDummyTool
{
    private const string CreateTableSql =
        "CREATE TABLE IF NOT EXISTS users (id INTEGER PRIMARY KEY, username TEXT UNIQUE, email TEXT, created_at "
        + "TIMESTAMP DEFAULT CURRENT_TIMESTAMP)";

    private const string InsertSql = "INSERT INTO users (username, email) VALUES (?, ?)";

    public static Command Create()
    {
        var count = IntegerOption.Create("--count", "Number of rows to insert", "rows", 10, 1);
        var concurrency = IntegerOption.Create("--concurrency", "Number of concurrent inserts", "inserts", 1, 1, 1024);
        var retryFor = IntegerOption.Create(
            "--retry-for",
            "Seconds to retry an insert while the cluster is unavailable",
            "seconds",
            30,
            0,
            3600
        );
        var to = new Option<int?>("--to")
        {
            Description = "Send only to this node [default: all nodes in turn]",
            HelpName = "id",
            CustomParser = result => IntegerOption.Parse(result, result.Tokens[0].Value, "--to", 0, int.MaxValue),
        };
        var prefix = new Option<string>("--prefix")
        {
            Description = "Prefix of the usernames",
            HelpName = "text",
            DefaultValueFactory = _ => "user",
        };

        var options = new ConnectionOptions();
        var command = new Command(
            "send-dummy",
            """
            Create the table users and insert sample rows

            Examples:
              distdb send-dummy --count 1000
              distdb send-dummy --count 100 --to 1 --concurrency 8
            """
        )
        {
            count,
            concurrency,
            to,
            prefix,
            retryFor,
        };
        options.AddTo(command);
        command.SetTool(
            async (parsed, cancellation) =>
            {
                var settings = options.Read(parsed);
                using var connection = await ClusterConnection.OpenAsync(settings, cancellation);
                var limit = TimeSpan.FromSeconds(parsed.GetValue(retryFor));
                var cluster = await connection.ReadAsync(node => connection.Client.GetClusterAsync(node, cancellation), cancellation);
                var targets = Targets(connection, cluster, parsed.GetValue(to));
                await CreateTableAsync(connection, cluster, settings.Timeout, limit, cancellation);

                var run = new Run(connection.Client, targets, limit, parsed.GetValue(count), parsed.GetValue(prefix)!);
                var output = parsed.InvocationConfiguration.Output;
                var console = ToolConsole.Create(output);
                if (console.Profile.Out.IsTerminal && !settings.Json)
                {
                    await InsertWithProgressAsync(console, run, parsed.GetValue(concurrency), cancellation);
                }
                else
                {
                    await run.InsertAllAsync(parsed.GetValue(concurrency), cancellation);
                }

                foreach (var (message, failures) in run.Failures)
                {
                    parsed.InvocationConfiguration.Error.WriteLine($"distdb: {failures} failed: {message}");
                }

                if (settings.Json)
                {
                    output.WriteLine(run.ToJson());
                }
                else
                {
                    console.Line(run.ToString());
                }

                return run.Inserted == run.Count ? ExitCode.Success : ExitCode.Failure;
            }
        );
        return command;
    }

    private static Uri[] Targets(ClusterConnection connection, ClusterStatus cluster, int? to)
    {
        var targets = cluster
            .Nodes.Where(node => to is null || node.Id == to)
            .OrderBy(node => node.Id)
            .Select(node => connection.AddressOf(node.Address))
            .ToArray();
        return targets.Length > 0
            ? targets
            : throw new ToolException(
                $"There is no node {to} in this cluster; its nodes are {string.Join(", ", cluster.Nodes.Select(node => node.Id).Order())}.",
                ExitCode.WrongUsage
            );
    }

    private static async Task<bool> HasTableAsync(ClusterConnection connection, TimeSpan timeout, CancellationToken cancellation)
    {
        await using var main = connection.Connect("main", timeout);
        try
        {
            var found = await main.QueryAsync("SELECT 1 FROM sqlite_master WHERE type = 'table' AND name = 'users'", cancellation);
            return found.Rows.Count > 0;
        }
        catch (DistDbException e) when (e.Code is ErrorCodes.NoQuorum or ErrorCodes.Timeout)
        {
            // The node's advice, to accept old data, does not help a tool that writes.
            throw new ToolException(
                "The node has no majority, or is behind the others. Nothing was inserted; check the nodes with \"distdb status\"."
            );
        }
    }

    /// <summary>Creates the table if necessary. This requires the master; if the table exists, the master may be down.</summary>
    private static async Task CreateTableAsync(
        ClusterConnection connection,
        ClusterStatus cluster,
        TimeSpan timeout,
        TimeSpan limit,
        CancellationToken cancellation
    )
    {
        var client = connection.Client;
        if (await HasTableAsync(connection, timeout, cancellation))
        {
            return;
        }

        var master = cluster.Nodes.FirstOrDefault(node => node.Id == cluster.Master)
            ?? throw new ToolException($"The master, node {cluster.Master}, is not a member of the cluster.");
        var create = NodeRequest.Exec(CreateTableSql) with { Id = NewId() };
        var address = connection.AddressOf(master.Address);
        try
        {
            await client.FailOverAsync([address], limit, node => client.RunAsync(node, create, cancellation), mayWrite: true, cancellation);
        }
        catch (NodeFailure e) when (!e.MayHaveBeenExecuted)
        {
            throw new ToolException(
                $"The table users could not be created; this requires the master (node {master.Id}): "
                    + $"{ApiAdvice.ForTools(e).TrimEnd('.')}."
            );
        }
    }

    private static Task InsertWithProgressAsync(IAnsiConsole console, Run run, int concurrency, CancellationToken cancellation) =>
        console
            .Progress()
            .AutoClear(true)
            .Columns(new TaskDescriptionColumn(), new ProgressBarColumn(), new PercentageColumn(), new RemainingTimeColumn())
            .StartAsync(async progress =>
            {
                var task = progress.AddTask("Inserting", maxValue: run.Count);
                var inserting = run.InsertAllAsync(concurrency, cancellation);
                while (!inserting.IsCompleted)
                {
                    task.Value = run.Inserted + run.Failed;
                    task.Description = string.Create(CultureInfo.InvariantCulture, $"Inserting, {run.Rate:N0}/s");
                    await Task.WhenAny(inserting, Task.Delay(100, CancellationToken.None));
                }

                await inserting;
            });

    private static string NewId() => RandomNumberGenerator.GetHexString(16, lowercase: true);

    /// <summary>One run and its progress. The progress bar reads it concurrently.</summary>
    private sealed class Run(ClusterClient client, IReadOnlyList<Uri> targets, TimeSpan limit, int count, string prefix)
    {
        private readonly string _id = NewId();
        private readonly ConcurrentDictionary<string, int> _failures = new(StringComparer.Ordinal);
        private readonly long _start = TimeProvider.System.GetTimestamp();
        private int _next;
        private int _inserted;
        private int _failed;
        private TimeSpan? _duration;

        public int Count => count;

        public int Inserted => Volatile.Read(ref _inserted);

        public int Failed => Volatile.Read(ref _failed);

        /// <summary>Distinct errors with their number, most frequent first.</summary>
        public IEnumerable<KeyValuePair<string, int>> Failures => _failures.OrderByDescending(failure => failure.Value);

        /// <summary>Inserted rows per second so far.</summary>
        public double Rate => Inserted / Duration.TotalSeconds;

        private TimeSpan Duration => _duration ?? TimeProvider.System.GetElapsedTime(_start);

        /// <summary>Inserts all rows. If cancelled, returns early without an exception, so that the results are still reported.</summary>
        public async Task InsertAllAsync(int concurrency, CancellationToken cancellation)
        {
            await Task.WhenAll(Enumerable.Range(0, Math.Min(concurrency, count)).Select(_ => InsertSomeAsync(cancellation)));
            _duration = TimeProvider.System.GetElapsedTime(_start);
        }

        public string ToJson() =>
            JsonSerializer.Serialize(
                new(_id, Inserted, Failed, count - Inserted - Failed, Duration.TotalSeconds, Rate),
                RunJson.Default.RunSummary
            );

        public override string ToString()
        {
            var unsent = count - Inserted - Failed;
            return string.Create(
                CultureInfo.InvariantCulture,
                $"Inserted {Inserted:N0}, failed "
                    + $"{Failed:N0}{(unsent > 0 ? $", interrupted before {unsent:N0}" : "")}; {Duration.TotalSeconds:0.0} "
                    + $"s, {Rate:N0} inserts/s."
            );
        }

        private async Task InsertSomeAsync(CancellationToken cancellation)
        {
            // Numbered ids need no room for each write, so the length of a run is not limited.
            var session = Guid.NewGuid();
            for (int i; (i = Interlocked.Increment(ref _next) - 1) < count; )
            {
                var username = $"{prefix}-{_id}-{i}";
                var insert = NodeRequest.Exec(InsertSql, SqlValue.From(username), SqlValue.From($"{username}@example.org")) with
                {
                    Id = new NumberedId(session, i + 1L).ToString(),
                };
                try
                {
                    var first = i % targets.Count;
                    await client.FailOverAsync(
                        [.. targets.Skip(first), .. targets.Take(first)],
                        limit,
                        node => client.RunAsync(node, insert, cancellation),
                        mayWrite: true,
                        cancellation
                    );
                    Interlocked.Increment(ref _inserted);
                }
                catch (NodeFailure e)
                {
                    Interlocked.Increment(ref _failed);
                    _failures.AddOrUpdate(e.Message, 1, (_, failures) => failures + 1);
                }
                catch (OperationCanceledException) when (cancellation.IsCancellationRequested)
                {
                    return;
                }
            }
        }
    }
}
