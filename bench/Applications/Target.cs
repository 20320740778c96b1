using System.Data.Common;
using DistDb.Bench.Compare;
using DistDb.Data;
using DistDb.Sqlite;
using DistDb.Tools;
using Microsoft.Data.Sqlite;
using Microsoft.EntityFrameworkCore;
using Microsoft.Extensions.DependencyInjection;
using Npgsql;

namespace DistDb.Bench.Applications;

/// <summary>A measured system. Except for bulk loads, this is the only code of the workloads that differs between systems.</summary>
/// <param name="Name">The name in the results.</param>
/// <param name="Connect">Creates a connection.</param>
/// <param name="BeginAsync">Begins a transaction.</param>
/// <param name="EntityOptions">EF Core's default options for this system.</param>
internal sealed record Target(
    string Name,
    Func<DbConnection> Connect,
    Func<DbConnection, ValueTask<DbTransaction>> BeginAsync,
    DbContextOptions EntityOptions
)
{
    /// <summary>A statement that the system needs after a bulk load, if any.</summary>
    public string? AfterLoad { get; init; }

    /// <summary>The system's processes; null for a node in this process.</summary>
    public Peer? Servers { get; init; }

    /// <summary>The SQL type of byte arrays.</summary>
    public string BlobType { get; init; } = "BLOB";

    /// <param name="servers">The cluster.</param>
    /// <param name="ports">The nodes' ports on loopback; the provider begins with the first.</param>
    /// <param name="mode">Applies to all workloads except EF Core's.</param>
    /// <param name="readsLocally">Whether reads have the consistency <c>local</c> instead of the default.</param>
    /// <param name="database">The database.</param>
    public static Target DistDb(Peer servers, IEnumerable<int> ports, BeginMode mode, bool readsLocally = false, string database = "main")
    {
        var defaults = $"Servers={string.Join(',', ports.Select(port => $"http://127.0.0.1:{port}"))};Database={database}";
        defaults += readsLocally ? ";Consistency=local" : "";
        var settings = mode == BeginMode.Concurrent ? $"{defaults};Transaction Mode=Concurrent" : defaults;
        return new(
            readsLocally ? "distdb, local" : "distdb",
            () => new DistDbConnection(settings),
            async connection =>
                mode == BeginMode.Deferred
                    ? await ((DistDbConnection)connection).BeginTransactionAsync(DistDbTransactionMode.Deferred)
                    : await connection.BeginTransactionAsync(),
            new DbContextOptionsBuilder().UseDistDb(defaults).Options
        )
        {
            Servers = servers,
        };
    }

    /// <summary>An unchanged application for SQLite, with DistDb.Sqlite and all defaults.</summary>
    public static Target Bridge(Peer servers, DistDbDataSource source, string file)
    {
        DistDbSqlite.Replicate(file, source);
        return Sqlite("distdb", file) with { Servers = servers };
    }

    /// <summary>Microsoft.Data.Sqlite with all defaults.</summary>
    public static Target Sqlite(string name, string file)
    {
        var settings = $"Data Source={file}";
        var entities = new DbContextOptionsBuilder().UseSqlite(settings).Options;
        return new(name, () => new SqliteConnection(settings), connection => connection.BeginTransactionAsync(), entities);
    }

    /// <param name="source">A database of a node in this process.</param>
    public static Target Embedded(DistDbDataSource source) =>
        new(
            "distdb, embedded",
            source.CreateConnection,
            connection => connection.BeginTransactionAsync(),
            new DbContextOptionsBuilder()
                .UseApplicationServiceProvider(new ServiceCollection().AddSingleton(source).BuildServiceProvider())
                .UseDistDb()
                .Options
        );

    /// <param name="servers">The primary and its standbys.</param>
    /// <param name="port">The primary's port on loopback.</param>
    /// <param name="database">The database.</param>
    public static Target Postgres(Peer servers, int port, string database = "postgres")
    {
        // Prepared statements, because DistDb's nodes cache theirs too. Each client needs its own connection. Resetting
        // a pooled connection would take a third of the time of a read, and no workload needs that.
        var settings = $"Host=127.0.0.1;Port={port};Username=postgres;Max Auto Prepare=64;Maximum Pool Size=500;No Reset On Close=true";
        settings += $";Database={database}";
        return new(
            "postgresql",
            () => new NpgsqlConnection(settings),
            connection => connection.BeginTransactionAsync(),
            new DbContextOptionsBuilder().UseNpgsql(settings).Options
        )
        {
            AfterLoad = "VACUUM ANALYZE",
            Servers = servers,
            BlobType = "BYTEA",
        };
    }

    /// <summary>Creates the error for a wrong result of this system.</summary>
    public ToolException WrongAnswer(string problem) => new($"{Name} returned a wrong result: {problem}.", ExitCode.Failure);
}
