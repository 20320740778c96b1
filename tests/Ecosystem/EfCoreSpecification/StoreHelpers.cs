using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.EntityFrameworkCore.Sqlite.Diagnostics.Internal;
using Microsoft.EntityFrameworkCore.TestUtilities;
using Microsoft.Extensions.DependencyInjection;

namespace DistDb.EfCoreTests;

/// <summary>Creates models and services without a database, for tests that need them.</summary>
internal sealed class StoreHelpers : RelationalTestHelpers
{
    public static StoreHelpers Instance { get; } = new();

    public override LoggingDefinitions LoggingDefinitions { get; } = new SqliteLoggingDefinitions();

    public override IServiceCollection AddProviderServices(IServiceCollection services) => Store.AddProvider(services);

    public override DbContextOptionsBuilder UseProviderOptions(DbContextOptionsBuilder optionsBuilder) =>
        Store.Use(optionsBuilder, Store.Connect("unused"));
}
