using System.CommandLine;
using System.Diagnostics;
using System.Globalization;
using DistDb.Bench.Compare;
using DistDb.Data;
using DistDb.Tools;
using DistDb.Tools.Bench;
using DistDb.Tools.Client;

namespace DistDb.Bench.Growth;

/// <summary><c>distdb-bench lanes</c>: measures how databases affect each other's writes. The nodes have the default settings.</summary>
internal static class LanesCommand
{
    private const string Tenant = "tenant";
    private const int Clients = 64;

    private static readonly TimeSpan _limit = TimeSpan.FromHours(1);
    private static readonly TimeSpan _interval = TimeSpan.FromMilliseconds(20);
    private static readonly LoadTime _load = new(TimeSpan.FromSeconds(5), TimeSpan.FromSeconds(20));

    public static Command Create()
    {
        var megabytes = new Option<int>("--megabytes")
        {
            Description = "Size of the migrated table, in MB; 0 for no migrations",
            DefaultValueFactory = _ => 2000,
        };
        var tenants = new Option<int>("--tenants")
        {
            Description = "Number of databases for the scattered writes; 0 for none",
            DefaultValueFactory = _ => 5000,
        };
        var open = new Option<int?>("--open-databases") { Description = "This option of the nodes, for the scattered writes" };
        var command = new Command("lanes", "Start a cluster on this machine, and measure writes during migrations and to many databases")
        {
            megabytes,
            tenants,
            open,
        };
        command.SetTool(
            async (parsed, cancellation) =>
            {
                await WithClusterAsync(parsed.GetValue(megabytes), MigrateAsync, cancellation).ConfigureAwait(false);
                string[] options = parsed.GetValue(open) is { } count ? [open.Name, Text(count)] : [];
                await WithClusterAsync(parsed.GetValue(tenants), ScatterAsync, cancellation, options).ConfigureAwait(false);
                return ExitCode.Success;
            }
        );
        return command;
    }

    private static Task WithClusterAsync(
        int size,
        Func<DistDbPeer, int, CancellationToken, Task> measure,
        CancellationToken cancellation,
        params string[] options
    ) => size == 0 ? Task.CompletedTask : DistDbPeer.UseTemporaryAsync(peer => measure(peer, size, cancellation), cancellation, options);

    /// <summary>Migrates a table in <c>main</c>, while clients use another database through the leader and a follower.</summary>
    private static async Task MigrateAsync(DistDbPeer peer, int megabytes, CancellationToken cancellation)
    {
        (string Name, string[] Statements)[] cases =
        [
            ("INSERT", [GrowthTable.Create, GrowthTable.FillMegabytes(megabytes)]),
            ("CREATE INDEX", ["CREATE INDEX by_client ON grown (client)"]),
            ("UPDATE of 1 row in 8", ["UPDATE grown SET value = 'x' || substr(value, 2) WHERE id % 8 = 0"]),
            (
                "table rebuild",
                [
                    "CREATE TABLE rebuilt (id INTEGER PRIMARY KEY, client INTEGER NOT NULL, value TEXT)",
                    "INSERT INTO rebuilt SELECT * FROM grown",
                    "DROP TABLE grown",
                    "ALTER TABLE rebuilt RENAME TO grown",
                ]
            ),
        ];
        using var client = new ClusterClient(_limit);
        await CreateTenantAsync(client, peer, Tenant, cancellation).ConfigureAwait(false);
        var leaderId = (await client.GetClusterAsync(peer.AddressOf(0), cancellation).ConfigureAwait(false)).Leader!.Value;
        var (leader, follower) = (peer.AddressOf(leaderId), peer.AddressOf((leaderId + 1) % Peer.ComparedNodeCount));
        var read = NodeRequest.Query("SELECT 1") with { Database = Tenant, Consistency = "strong" };
        var table = new ToolTable("case", "s", "write, leader ms", "write, follower ms", "strong read, follower ms", "MiB");
        foreach (var (name, statements) in cases)
        {
            var started = Stopwatch.GetTimestamp();
            var migration = RunOnAllNodesAsync(peer, statements, cancellation);
            var peak = 0L;
            var longest = await Task.WhenAll(
                    LongestAsync(() => client.RunAsync(leader, WriteTo(Tenant), cancellation)),
                    LongestAsync(() => client.RunAsync(follower, WriteTo(Tenant), cancellation)),
                    LongestAsync(() => client.RunAsync(follower, read, cancellation))
                )
                .ConfigureAwait(false);
            await migration.ConfigureAwait(false);
            string[] row =
            [
                name,
                Report.Number(Stopwatch.GetElapsedTime(started).TotalSeconds, "0"),
                .. longest.Select(ms => Report.Number(ms, "N0")),
                Report.Number(peak >> 20, "N0"),
            ];
            table.Add([.. row]);

            // The whole run takes many minutes.
            Console.Error.WriteLine(string.Join("  ", row));

            async Task<double> LongestAsync(Func<Task> send)
            {
                var ms = 0.0;
                while (!migration.IsCompleted)
                {
                    var sent = Stopwatch.GetTimestamp();
                    await send().ConfigureAwait(false);
                    ms = Math.Max(ms, Stopwatch.GetElapsedTime(sent).TotalMilliseconds);
                    peak = Math.Max(peak, Enumerable.Range(0, Peer.ComparedNodeCount).Max(id => peer.ProcessOf(id).ResidentBytes));
                    await Task.Delay(_interval, cancellation).ConfigureAwait(false);
                }

                return ms;
            }
        }

        table.Write(Console.Out, isCsv: false);
    }

    /// <summary>Runs an interactive transaction, as an ORM does, and waits until every node has applied it.</summary>
    private static async Task RunOnAllNodesAsync(DistDbPeer peer, string[] statements, CancellationToken cancellation)
    {
        var connection = new DistDbConnection($"Servers={peer.AddressOf(0)};Command Timeout={Text((int)_limit.TotalSeconds)}");
        await using (connection.ConfigureAwait(false))
        {
            await connection.OpenAsync(cancellation).ConfigureAwait(false);
            using var transaction = await connection.BeginTransactionAsync(cancellation).ConfigureAwait(false);
            using var command = connection.CreateCommand();
            foreach (var statement in statements)
            {
                command.CommandText = statement;
                await command.ExecuteNonQueryAsync(cancellation).ConfigureAwait(false);
            }

            await transaction.CommitAsync(cancellation).ConfigureAwait(false);
        }

        using var client = new ClusterClient(_limit);
        var read = NodeRequest.Query("SELECT 1") with { Consistency = "strong" };
        var started = Stopwatch.GetTimestamp();
        for (var id = 0; id < Peer.ComparedNodeCount; )
        {
            try
            {
                await client.RunAsync(peer.AddressOf(id), read, cancellation).ConfigureAwait(false);
                id++;
            }
            catch (NodeFailure e) when (e.Code == "timeout" && Stopwatch.GetElapsedTime(started) < _limit)
            {
                // The node is still applying the transaction. A read waits for that only until the node's --timeout.
            }
        }
    }

    /// <summary>Writes to random databases.</summary>
    private static async Task ScatterAsync(DistDbPeer peer, int tenants, CancellationToken cancellation)
    {
        using var client = new ClusterClient(_limit);
        var names = Enumerable.Range(0, tenants).Select(i => Tenant + Text(i)).ToArray();
        var creating = new ParallelOptions { MaxDegreeOfParallelism = 16, CancellationToken = cancellation };
        await Parallel
            .ForEachAsync(names, creating, (name, token) => new(CreateTenantAsync(client, peer, name, token)))
            .ConfigureAwait(false);
        var writes = Array.ConvertAll(names, name => LoadConnection.Request("POST", "/query", WriteTo(name).ToJson().Span));
        var sample = await peer.RunAsync(id => new Random(id).GetItems(writes, tenants), Clients, _load, cancellation)
            .ConfigureAwait(false);
        var table = new ToolTable("databases", "writes/s", "p50 ms", "p99 ms", "failed", "MiB of a node", "its open files");
        table.Add(
            Report.Number(tenants, "N0"),
            Report.Number(sample.PerSecond, "N0"),
            Report.Number(sample.P50Ms, "N0"),
            Report.Number(sample.P99Ms, "N0"),
            Report.Number(sample.Failed, "N0"),
            Report.Number(peer.ProcessOf(0).ResidentBytes >> 20, "N0"),
            Report.Number(peer.ProcessOf(0).OpenFileCount, "N0")
        );
        table.Write(Console.Out, isCsv: false);
    }

    private static async Task CreateTenantAsync(ClusterClient client, DistDbPeer peer, string name, CancellationToken cancellation)
    {
        var create = NodeRequest.Exec(GrowthTable.Create) with { Database = name };
        await client.RunAsync(peer.AddressOf(0), NodeRequest.Exec($"CREATE DATABASE {name}"), cancellation).ConfigureAwait(false);
        await client.RunAsync(peer.AddressOf(0), create, cancellation).ConfigureAwait(false);
    }

    private static NodeRequest WriteTo(string database) =>
        NodeRequest.Exec("INSERT INTO grown (client, value) VALUES (0, 'probe')") with
        {
            Database = database,
        };

    private static string Text(int number) => number.ToString(CultureInfo.InvariantCulture);
}
