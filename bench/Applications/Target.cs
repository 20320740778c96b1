using System.Data.Common;
using DistDb.Data;
using Microsoft.EntityFrameworkCore;
using Npgsql;

namespace DistDb.Bench.Applications;

/// <summary>A measured system. This is the only code of the workloads that differs between systems.</summary>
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

    /// <param name="ports">The nodes' ports on loopback; the provider begins with the first.</param>
    /// <param name="mode">Applies to all workloads except EF Core's.</param>
    public static Target DistDb(IEnumerable<int> ports, BeginMode mode)
    {
        var defaults = $"Servers={string.Join(',', ports.Select(port => $"http://127.0.0.1:{port}"))}";
        var settings = mode == BeginMode.Concurrent ? $"{defaults};Transaction Mode=Concurrent" : defaults;
        return new(
            "distdb",
            () => new DistDbConnection(settings),
            async connection =>
                mode == BeginMode.Deferred
                    ? await ((DistDbConnection)connection).BeginTransactionAsync(DistDbTransactionMode.Deferred)
                    : await connection.BeginTransactionAsync(),
            new DbContextOptionsBuilder().UseDistDb(defaults).Options
        );
    }

    /// <param name="port">The primary's port on loopback.</param>
    public static Target Postgres(int port)
    {
        // Prepared statements, because DistDb's nodes cache theirs too. Each client needs its own connection.
        var settings = $"Host=127.0.0.1;Port={port};Username=postgres;Max Auto Prepare=64;Maximum Pool Size=500";
        return new(
            "postgresql",
            () => new NpgsqlConnection(settings),
            connection => connection.BeginTransactionAsync(),
            new DbContextOptionsBuilder().UseNpgsql(settings).Options
        )
        {
            AfterLoad = "VACUUM ANALYZE",
        };
    }
}
