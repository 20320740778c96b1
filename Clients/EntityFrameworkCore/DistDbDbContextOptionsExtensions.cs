using System.Data.Common;
using DistDb.Data;
using DistDb.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Infrastructure;

// Like the other providers, so that UseDistDb needs no further using directive.
#pragma warning disable IDE0130
namespace Microsoft.EntityFrameworkCore;

#pragma warning restore IDE0130

/// <summary>Configures a context to use DistDb.</summary>
public static class DistDbDbContextOptionsExtensions
{
    /// <summary>
    /// Connects the context to the <see cref="DistDbDataSource"/> of the application, which <c>AddDistDb</c> registers for the node in this
    /// process.
    /// </summary>
    /// <param name="options">The options of the context.</param>
    /// <param name="configure">Sets further options.</param>
    public static TBuilder UseDistDb<TBuilder>(this TBuilder options, Action<DistDbDbContextOptionsBuilder>? configure = null)
        where TBuilder : DbContextOptionsBuilder => Use(options, extension => extension, configure);

    /// <summary>Connects the context to a DistDb cluster.</summary>
    /// <param name="options">The options of the context.</param>
    /// <param name="connectionString">
    /// For example <c>Servers=http://a:8080,http://b:8080;Database=shop</c>; null if <c>SetConnectionString</c> sets it later.
    /// </param>
    /// <param name="configure">Sets further options.</param>
    public static TBuilder UseDistDb<TBuilder>(
        this TBuilder options,
        string? connectionString,
        Action<DistDbDbContextOptionsBuilder>? configure = null
    )
        where TBuilder : DbContextOptionsBuilder => Use(options, extension => extension.WithConnectionString(connectionString), configure);

    /// <summary>Connects the context to a DistDb cluster with an existing connection, which the caller disposes.</summary>
    /// <param name="options">The options of the context.</param>
    /// <param name="connection">The connection. If it is closed, the context opens and closes it when needed.</param>
    /// <param name="configure">Sets further options.</param>
    public static TBuilder UseDistDb<TBuilder>(
        this TBuilder options,
        DbConnection connection,
        Action<DistDbDbContextOptionsBuilder>? configure = null
    )
        where TBuilder : DbContextOptionsBuilder => Use(options, extension => extension.WithConnection(connection), configure);

    private static TBuilder Use<TBuilder>(
        TBuilder options,
        Func<DistDbOptionsExtension, RelationalOptionsExtension> connect,
        Action<DistDbDbContextOptionsBuilder>? configure
    )
        where TBuilder : DbContextOptionsBuilder
    {
        IDbContextOptionsBuilderInfrastructure infrastructure = options;
        infrastructure.AddOrUpdateExtension(
            (DistDbOptionsExtension)connect(options.Options.FindExtension<DistDbOptionsExtension>() ?? new())
        );
        infrastructure.AddOrUpdateExtension(
            RelationalOptionsExtension.WithDefaultWarningConfiguration(options.Options.FindExtension<CoreOptionsExtension>() ?? new())
        );
        configure?.Invoke(new(options));
        return options;
    }
}
