using DistDb.Bench.Applications;
using DistDb.Bench.Compare;

namespace DistDb.Bench.Breadth;

/// <summary>Three nodes with default settings.</summary>
/// <param name="cluster">The running nodes.</param>
/// <param name="ports">Their ports, beginning with the leader's.</param>
internal sealed class DistDbSite(DistDbPeer cluster, int[] ports, string folder, CancellationToken cancellation)
    : Site(folder, cancellation)
{
    public override DistDbPeer Servers => cluster;

    /// <summary>The leader's address.</summary>
    public string Url => $"http://127.0.0.1:{ports[0]}";

    protected override string[] Variables => [PathWith(Path.GetDirectoryName(Path.GetFullPath(cluster.Executable))!), $"DISTDB_URL={Url}"];

    public override Target TargetOf(string database) =>
        cluster.Embedded is { } node
            ? Target.Embedded(node.CreateDataSource(database))
            : Target.DistDb(cluster, ports, BeginMode.Immediate, database: database);

    /// <summary>Returns Microsoft.Data.Sqlite for a database, on top of the embedded node.</summary>
    public Target BridgeTo(string database) =>
        Target.Bridge(cluster, cluster.Embedded!.CreateDataSource(database), Path.Combine(Folder, $"{Guid.NewGuid():N}.db"));

    public override async Task LoadAsync(Dataset data)
    {
        await CreateAsync(data.Database, template: null);
        await ExecuteAsync(data.Database, Dataset.CreateTable);
        await RunAsync(
            "distdb import $data $files/items.csv --table items; distdb shell $data -c .dump >$data.sql; "
                + "distdb backup $data --to $data.backup",
            data
        );
    }

    public override Task CreateAsync(string database, string? template) =>
        AdministerAsync($"CREATE DATABASE {database}{(template is null ? "" : $" TEMPLATE {template}")}");

    public override Task DropAsync(string database) => AdministerAsync($"DROP DATABASE IF EXISTS {database}");

    public override Task SettleAsync() => cluster.WaitUntilAppliedAsync(Cancellation);

    private Task AdministerAsync(string sql) => ExecuteAsync("main", sql);
}
