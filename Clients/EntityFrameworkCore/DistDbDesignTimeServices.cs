using DistDb.EntityFrameworkCore.Scaffolding;
using Microsoft.EntityFrameworkCore.Design;
using Microsoft.EntityFrameworkCore.Scaffolding;
using Microsoft.EntityFrameworkCore.Sqlite.Design.Internal;
using Microsoft.Extensions.DependencyInjection;

[assembly: DesignTimeProviderServices("DistDb.EntityFrameworkCore.DistDbDesignTimeServices")]

namespace DistDb.EntityFrameworkCore;

/// <summary>Services for <c>dotnet ef</c>. Migrations have the same code as those of EF's SQLite provider.</summary>
public sealed class DistDbDesignTimeServices : IDesignTimeServices
{
    /// <inheritdoc/>
    public void ConfigureDesignTimeServices(IServiceCollection serviceCollection)
    {
        // The first registration counts.
        serviceCollection.AddEntityFrameworkDistDb();
        serviceCollection
            .AddScoped<IDatabaseModelFactory, DistDbDatabaseModelFactory>()
            .AddSingleton<IProviderConfigurationCodeGenerator, DistDbCodeGenerator>();
        new SqliteDesignTimeServices().ConfigureDesignTimeServices(serviceCollection);
    }
}
