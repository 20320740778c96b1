using System.ComponentModel;
using DistDb.EntityFrameworkCore.Migrations;
using DistDb.EntityFrameworkCore.Storage;
using DistDb.EntityFrameworkCore.Update;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Migrations;
using Microsoft.EntityFrameworkCore.Sqlite.Infrastructure.Internal;
using Microsoft.EntityFrameworkCore.Storage;
using Microsoft.EntityFrameworkCore.Update;
using Microsoft.Extensions.DependencyInjection;

namespace DistDb.EntityFrameworkCore;

/// <summary>Registers the provider's services in EF Core's internal service provider.</summary>
public static class DistDbServiceCollectionExtensions
{
    /// <summary>Adds the services of the provider. Applications call <c>UseDistDb</c> instead.</summary>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public static IServiceCollection AddEntityFrameworkDistDb(this IServiceCollection services)
    {
        // The first registration counts, so EF's SQLite provider only adds what is missing here: SQL, types and the translation of LINQ.
        new EntityFrameworkRelationalServicesBuilder(services)
            .TryAdd<IDatabaseProvider, DistDbDatabaseProvider>()
            .TryAdd<IRelationalConnection>(provider => provider.GetRequiredService<DistDbRelationalConnection>())
            .TryAdd<IRelationalDatabaseCreator, DistDbDatabaseCreator>()
            .TryAdd<IExecutionStrategyFactory, DistDbExecutionStrategyFactory>()
            .TryAdd<IDatabase, DistDbDatabase>()
            .TryAdd<ICommandBatchPreparer, DistDbCommandBatchPreparer>()
            .TryAdd<IModificationCommandBatchFactory, DistDbModificationCommandBatchFactory>()
            .TryAdd<IMigrationsSqlGenerator, DistDbMigrationsSqlGenerator>()
            .TryAdd<IHistoryRepository, DistDbHistoryRepository>()
            .TryAdd<IMigrator, DistDbMigrator>()
            .TryAddProviderSpecificServices(specific => specific.TryAddScoped<DistDbRelationalConnection, DistDbRelationalConnection>());
        services.AddEntityFrameworkSqlite();

        // EF allows only one database provider.
        services.Remove(services.Single(service => service.ImplementationType == typeof(DatabaseProvider<SqliteOptionsExtension>)));
        return services;
    }
}
