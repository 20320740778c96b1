namespace DistDb.Bench.Costs;

/// <summary>A line of the <see cref="CostComparison"/>.</summary>
/// <param name="Name">The name in options and results.</param>
/// <param name="Unit">What one operation is.</param>
/// <param name="RunAsync">Performs the measured operations, and returns their number.</param>
internal sealed record CostCase(string Name, string Unit, Func<TenantSystem, Task<int>> RunAsync)
{
    private const int Clients = 64;

    /// <summary>All cases, in the order in which they run.</summary>
    public static IReadOnlyList<CostCase> All { get; } =
    [
        new("one-database", "insert", system => system.InsertAsync(20_000, Clients, tenantCount: 1)),
        new("one-client", "insert", system => system.InsertAsync(4_000, clientCount: 1, tenantCount: 1)),
        new("60-tenants", "insert", system => system.InsertAsync(10_000, Clients, tenantCount: 60)),
        new("600-tenants", "insert", system => system.InsertAsync(10_000, Clients, tenantCount: 600)) { MeasuresMemory = true },
        new("read-first", "read and insert", system => system.InsertAsync(4_000, Clients, tenantCount: 60, readsFirst: true))
        {
            IsForDistDb = true,
        },
        new("new-tenant", "tenant", system => system.AddTenantsAsync(80)),
        new("bulk", "row", system => system.LoadAsync()),
        new("import", "MiB", system => system.ImportAsync()) { IsForDistDb = true },
        new("vacuum", "MiB", system => system.VacuumAsync()) { IsForDistDb = true, PrepareAsync = system => system.ImportAsync() },
        new("120-open", "insert", system => system.InsertAsync(2_000, Clients, tenantCount: 600))
        {
            IsForDistDb = true,
            PrepareAsync = system => system.LimitOpenDatabasesAsync(120),
        },
    ];

    /// <summary>Whether PostgreSQL has nothing like it.</summary>
    public bool IsForDistDb { get; init; }

    /// <summary>Whether the nodes' memory is measured after it.</summary>
    public bool MeasuresMemory { get; init; }

    /// <summary>Runs once before the first round, and is not measured.</summary>
    public Func<TenantSystem, Task>? PrepareAsync { get; init; }
}
