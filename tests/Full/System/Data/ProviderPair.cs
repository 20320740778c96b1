using System.Data.Common;
using Dapper;
using DistDb.Data;
using DistDb.Tests.Support;
using Microsoft.Data.Sqlite;

namespace DistDb.Tests.System.Data;

/// <summary>Open connections to two new databases: one of Microsoft.Data.Sqlite, and one in a cluster.</summary>
internal sealed class ProviderPair : IDisposable
{
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("distdb-data-");

    private ProviderPair(DistDbConnection ours)
    {
        Ours = ours;
        Theirs = new($"Data Source={_folder.FullName}/theirs.db;Pooling=False");
        Theirs.Open();
    }

    public SqliteConnection Theirs { get; }

    public DistDbConnection Ours { get; }

    public IEnumerable<DbConnection> Both => [Theirs, Ours];

    /// <summary>Creates the databases. By default, the connection string has all nodes.</summary>
    public static async Task<ProviderPair> OpenAsync(ProcessCluster cluster, string database, IEnumerable<ProcessNode>? servers = null)
    {
        await using var master = new DistDbConnection($"Servers={cluster.Master.Address}");
        await master.ExecuteAsync($"CREATE DATABASE IF NOT EXISTS {database}");
        var addresses = (servers ?? cluster.Nodes).Select(node => node.Address);
        var ours = new DistDbConnection($"Servers={string.Join(',', addresses)};Database={database}");
        await ours.OpenAsync();

        // Reads then wait until their node has the database.
        await ours.ExecuteAsync("SELECT 1; PRAGMA user_version = 0");
        return new(ours);
    }

    public (T Theirs, T Ours) Each<T>(Func<DbConnection, T> send) => (send(Theirs), send(Ours));

    public void Dispose()
    {
        Ours.Dispose();
        Theirs.Dispose();
        _folder.Delete(recursive: true);
    }
}
