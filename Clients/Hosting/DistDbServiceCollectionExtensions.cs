using System.Data.Common;
using DistDb.Data;
using DistDb.Hosting;
using DistDb.Node.Engine;
using Microsoft.Extensions.DependencyInjection.Extensions;

// Like other libraries, so that AddDistDb needs no further using directive.
#pragma warning disable IDE0130
namespace Microsoft.Extensions.DependencyInjection;

#pragma warning restore IDE0130

/// <summary>Adds a DistDb node to an application.</summary>
public static class DistDbServiceCollectionExtensions
{
    /// <summary>
    /// Runs a node in this application, and registers a <see cref="DistDbDataSource"/> for its database <c>main</c> and the health check
    /// <c>distdb</c>. Requests of this application need neither a network nor a token.
    /// </summary>
    /// <param name="services">The application's services.</param>
    /// <param name="configure">Sets the options; by default, there is one node.</param>
    public static IServiceCollection AddDistDb(this IServiceCollection services, Action<DistDbOptions>? configure = null)
    {
        services.Configure(configure ?? (_ => { }));
        if (services.Any(service => service.ServiceType == typeof(DistDbNode)))
        {
            return services;
        }

        // The limits of statements must be installed before the application first uses SQLite.
        _ = SqliteLibrary.Bundled;
        services.AddMetrics();
        services.AddSingleton<DistDbNode>();
        services.AddHostedService(provider => provider.GetRequiredService<DistDbNode>());
        services.TryAddSingleton(provider => provider.GetRequiredService<DistDbNode>().CreateDataSource("main"));
        services.TryAddSingleton<DbDataSource>(provider => provider.GetRequiredService<DistDbDataSource>());
        services.AddHealthChecks().AddCheck<DistDbHealthCheck>("distdb");
        return services;
    }
}
