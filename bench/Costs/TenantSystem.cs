using System.Data.Common;
using DistDb.Bench.Applications;
using DistDb.Bench.Compare;
using DistDb.Bench.Growth;
using DistDb.Bench.Provider;
using DistDb.Data;
using DistDb.Node.Api.Admin;
using DistDb.Node.Database.Files;
using DistDb.Tools.Client;
using Session = DistDb.Bench.Applications.Session;

namespace DistDb.Bench.Costs;

/// <summary>A cluster with many tenants: a database for each in DistDb, and a schema for each in PostgreSQL.</summary>
/// <param name="name">The name in the results.</param>
/// <param name="servers">The cluster, which has not started yet.</param>
/// <param name="folder">A folder for the file to import.</param>
/// <param name="cancellation">Cancels the comparison.</param>
internal sealed class TenantSystem(string name, Peer servers, string folder, CancellationToken cancellation)
{
    private const int TenantCount = 600;
    private const int ImportedMegabytes = 50;
    private const string Imported = "imported";

    private static readonly string _text = new('v', 100);
    private static readonly TimeSpan _limit = TimeSpan.FromMinutes(10);
    private static readonly BulkLoad _bulk = new();

    private Target _target = null!;
    private int[] _ports = [];
    private int _tenantCount;

    public string Name => name;

    public Peer Servers => servers;

    private DistDbPeer Cluster => (DistDbPeer)servers;

    private string ImportedPath => Path.Combine(folder, "import.db");

    /// <summary>Starts the cluster, and creates the tenants.</summary>
    public async Task StartAsync()
    {
        await servers.StartAsync(cancellation);
        await ConnectAsync();
        await AddTenantsAsync(TenantCount);
        await using var session = new Session(_target);
        await _bulk.PrepareAsync(session);
        using var file = PlainSqlite.Open(ImportedPath);
        PlainSqlite.Run(file, $"{GrowthTable.Create}; {GrowthTable.FillMegabytes(ImportedMegabytes)}");
        PlainSqlite.Run(file, "CREATE INDEX by_client ON grown (client)");
    }

    /// <summary>Waits until all nodes have applied all writes. PostgreSQL's standbys do that at once.</summary>
    public Task SettleAsync() => servers is DistDbPeer ? Cluster.WaitUntilAppliedAsync(cancellation) : Task.CompletedTask;

    /// <summary>Creates tenants with five tables each.</summary>
    public async Task<int> AddTenantsAsync(int count)
    {
        await using var session = new Session(_target);
        foreach (var tenant in Enumerable.Range(_tenantCount, count))
        {
            await session.ExecuteAsync($"CREATE {(servers is DistDbPeer ? "DATABASE" : "SCHEMA")} t{tenant}");
            var key = servers is DistDbPeer ? "INTEGER" : "bigserial";
            await using var own = new Session(TargetOf(tenant, _ports));
            await own.ExecuteAsync(
                string.Join(';', Enumerable.Range(0, 5).Select(i => $"CREATE TABLE {TableOf(tenant, i)} (id {key} PRIMARY KEY, v TEXT)"))
            );
        }

        _tenantCount += count;
        return count;
    }

    /// <summary>Inserts rows into random tenants, each with a new connection from the pool.</summary>
    /// <param name="count">The number of rows.</param>
    /// <param name="clientCount">The number of concurrent clients.</param>
    /// <param name="tenantCount">The number of tenants that get rows.</param>
    /// <param name="readsFirst">Whether a read at a follower precedes each insert.</param>
    public async Task<int> InsertAsync(int count, int clientCount, int tenantCount, bool readsFirst = false)
    {
        Target[] targets = [.. Enumerable.Range(0, tenantCount).Select(tenant => TargetOf(tenant, _ports))];
        Target[] followers = [.. Enumerable.Range(0, tenantCount).Select(tenant => TargetOf(tenant, _ports.Skip(1).Take(1)))];
        var options = new ParallelOptions { MaxDegreeOfParallelism = clientCount, CancellationToken = cancellation };
        await Parallel.ForAsync(0, count, options, async (_, _) =>
        {
            var tenant = Random.Shared.Next(tenantCount);
            if (readsFirst)
            {
                await using var reader = new Session(followers[tenant]);
                await reader.NumberAsync("SELECT ifnull(max(id), 0) FROM items0");
            }

            await using var session = new Session(targets[tenant]);
            await session.ExecuteAsync($"INSERT INTO {TableOf(tenant, 0)} (v) VALUES (@p0)", _text);
        });
        return count;
    }

    /// <inheritdoc cref="BulkLoad"/>
    public async Task<int> LoadAsync()
    {
        const int RunCount = 3;
        await using var session = new Session(_target);
        for (var i = 0; i < RunCount; i++)
        {
            await _bulk.RunAsync(session, Random.Shared);
        }

        return RunCount * _bulk.OperationsPerRun;
    }

    /// <summary>Imports a SQLite file with one table and an index, and returns its size in MiB.</summary>
    public async Task<int> ImportAsync()
    {
        using var client = new ClusterClient(_limit);
        await using var file = File.OpenRead(ImportedPath);
        var size = (int)(file.Length >> 20);
        var content = new UploadContent(file, _ => { });
        await client.SendAsync<RestoreAnswer>(
            Cluster.AddressOf(0),
            HttpMethod.Post,
            $"/restore/{Imported}?replace=true",
            content,
            cancellation
        );
        return size;
    }

    /// <summary>Vacuums the imported database, and returns its size in MiB.</summary>
    public async Task<int> VacuumAsync()
    {
        await Cluster.ExecuteAsync(NodeRequest.Exec("VACUUM") with { Database = Imported, Timeout = _limit }, cancellation);
        return (int)(new FileInfo(ImportedPath).Length >> 20);
    }

    /// <summary>Restarts the nodes with <c>--open-databases</c>, and uses each tenant, so that none is checked during a round.</summary>
    public async Task LimitOpenDatabasesAsync(int count)
    {
        await Cluster.RestartWithAsync(["--open-databases", $"{count}"], cancellation);
        await ConnectAsync();
        await InsertAsync(3 * TenantCount, clientCount: 16, TenantCount);
    }

    private async Task ConnectAsync()
    {
        _ports = servers is PostgresPeer postgres ? [postgres.PrimaryPort] : await Cluster.PortsFromLeaderAsync(cancellation);
        _target = servers is DistDbPeer ? Target.DistDb(servers, _ports, BeginMode.Immediate) : Target.Postgres(servers, _ports[0]);
    }

    private string TableOf(int tenant, int number) => servers is DistDbPeer ? $"items{number}" : $"t{tenant}.items{number}";

    private Target TargetOf(int tenant, IEnumerable<int> ports)
    {
        var settings = $"Servers={string.Join(',', ports.Select(port => $"http://127.0.0.1:{port}"))};Database=t{tenant}";
        return servers is DistDbPeer ? _target with { Connect = DbConnection () => new DistDbConnection(settings) } : _target;
    }
}
