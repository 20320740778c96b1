using System.Data;
using System.Data.Common;
using DistDb.Data;
using DistDb.EntityFrameworkCore;
using DistDb.Sqlite;
using Microsoft.Data.Sqlite;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Design;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Sqlite.Design.Internal;
using Microsoft.EntityFrameworkCore.Sqlite.Storage.Internal;
using Microsoft.EntityFrameworkCore.Storage;
using Microsoft.EntityFrameworkCore.TestUtilities;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;

namespace DistDb.EfCoreTests;

/// <summary>
/// A database for EF Core's tests: in the cluster whose addresses are in the environment variable DISTDB_SERVERS, or without it a file of
/// EF's SQLite provider. With addresses in DISTDB_FILE_SERVERS, DistDb.Sqlite replicates those files.
/// </summary>
internal sealed class Store : RelationalTestStore
{
    private const int CommandTimeout = 60;

    private static readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("distdb-ef-core-");
    private static readonly string? _fileServers = Environment.GetEnvironmentVariable("DISTDB_FILE_SERVERS");

    static Store()
    {
        AppDomain.CurrentDomain.ProcessExit += (_, _) => _folder.Delete(recursive: true);
        if (_fileServers is not null)
        {
            DistDbSqlite.Replicate(path =>
                Path.GetDirectoryName(path) == _folder.FullName
                    ? new DistDbDataSource($"Servers={_fileServers};Database={Path.GetFileNameWithoutExtension(path).ToLowerInvariant()}")
                    : null
            );
        }
    }

    public Store(string name, bool isShared)
        : base(name, isShared, Connect(name)) { }

    /// <summary>The cluster's addresses; null for SQLite.</summary>
    public static string? Servers { get; } = Environment.GetEnvironmentVariable("DISTDB_SERVERS");

    /// <summary>Adds the services of the selected provider.</summary>
    public static IServiceCollection AddProvider(IServiceCollection services) =>
        Servers is not null ? services.AddEntityFrameworkDistDb()
        : _fileServers is null ? services.AddEntityFrameworkSqlite()
        : services.AddEntityFrameworkSqlite().Replace(ServiceDescriptor.Scoped<IRelationalDatabaseCreator, DroppingCreator>());

    /// <summary>The selected provider's services for <c>dotnet ef</c>.</summary>
    public static IDesignTimeServices DesignTimeServices =>
        Servers is null ? new SqliteDesignTimeServices() : new DistDbDesignTimeServices();

    /// <summary>Selects the provider and a connection, either as a <see cref="DbConnection"/> or as text.</summary>
    public static DbContextOptionsBuilder Use(DbContextOptionsBuilder builder, DbConnection connection) =>
        Servers is null ? builder.UseSqlite(connection, Configure) : builder.UseDistDb(connection, Configure);

    /// <inheritdoc cref="Use(DbContextOptionsBuilder, DbConnection)"/>
    public static DbContextOptionsBuilder Use(DbContextOptionsBuilder builder, string? connectionString) =>
        Servers is null ? builder.UseSqlite(connectionString, Configure) : builder.UseDistDb(connectionString, Configure);

    /// <summary>Selects the provider, without a connection or other options.</summary>
    public static DbContextOptionsBuilder Use(DbContextOptionsBuilder builder) =>
        Servers is null ? builder.UseSqlite() : builder.UseDistDb();

    /// <summary>Changes the options of the selected provider.</summary>
    public static DbContextOptionsBuilder Change(
        DbContextOptionsBuilder builder,
        Func<RelationalOptionsExtension, RelationalOptionsExtension> change
    )
    {
        ((IDbContextOptionsBuilderInfrastructure)builder).AddOrUpdateExtension(change(RelationalOptionsExtension.Extract(builder.Options)));
        return builder;
    }

    /// <summary>Creates a parameter of the selected provider.</summary>
    public static DbParameter CreateParameter(string name, object value) =>
        Servers is null ? new SqliteParameter(name, value) : new DistDbParameter(name, value);

    /// <summary>Creates a connection to a database.</summary>
    public static DbConnection Connect(string name) =>
        Servers is null
            ? new SqliteConnection($"Data Source={Path.Combine(_folder.FullName, name)}.db")
            : new DistDbConnection($"Servers={Servers};Database={name.ToLowerInvariant()}");

    public override DbContextOptionsBuilder AddProviderOptions(DbContextOptionsBuilder builder) =>
        IgnoreModelWarnings(UseConnectionString ? Use(builder, ConnectionString) : Use(builder, Connection));

    /// <summary>Allows schemas and generated parts of keys, which the tests' models contain but SQLite does not support.</summary>
    public static DbContextOptionsBuilder IgnoreModelWarnings(DbContextOptionsBuilder builder) =>
        builder.ConfigureWarnings(warnings =>
            warnings.Ignore(SqliteEventId.CompositeKeyWithValueGeneration, SqliteEventId.SchemaConfiguredWarning)
        );

    /// <summary>Executes statements that a test has as text.</summary>
    public async Task ExecuteAsync(string sql)
    {
        if (ConnectionState == ConnectionState.Closed)
        {
            await OpenConnectionAsync();
        }

        await using var command = Connection.CreateCommand();
        command.CommandText = sql;
        await command.ExecuteNonQueryAsync();
    }

    public override async Task CleanAsync(DbContext context, bool createTables = true)
    {
        // SQLite would continue to use a deleted file.
        await context.Database.CloseConnectionAsync();
        CloseConnection();
        if (_fileServers is null)
        {
            await context.Database.EnsureDeletedAsync();
        }
        else
        {
            // Not every context has the services of AddProvider.
            Drop(context.Database.GetDbConnection());
        }

        if (createTables)
        {
            await context.Database.EnsureCreatedAsync();
        }
        else
        {
            await context.GetService<IRelationalDatabaseCreator>().CreateAsync();
        }
    }

    protected override async Task InitializeAsync(Func<DbContext> createContext, Func<DbContext, Task>? seed, Func<DbContext, Task>? clean)
    {
        await using var context = createContext();
        await CleanAsync(context);
        if (seed is not null)
        {
            await seed(context);
        }
    }

    private static void Drop(DbConnection connection)
    {
        var database = Path.GetFileNameWithoutExtension(new SqliteConnectionStringBuilder(connection.ConnectionString).DataSource);
        connection.Close();
        SqliteConnection.ClearPool((SqliteConnection)connection);
        using var cluster = new DistDbDataSource($"Servers={_fileServers}");
        using var drop = cluster.CreateCommand($"DROP DATABASE IF EXISTS \"{database.ToLowerInvariant()}\"");
        drop.ExecuteNonQuery();
        File.Delete(Path.Combine(_folder.FullName, $"{database}.db"));
    }

    private static void Configure<TBuilder, TExtension>(RelationalDbContextOptionsBuilder<TBuilder, TExtension> options)
        where TBuilder : RelationalDbContextOptionsBuilder<TBuilder, TExtension>
        where TExtension : RelationalOptionsExtension, new() =>
        options.CommandTimeout(CommandTimeout).UseQuerySplittingBehavior(QuerySplittingBehavior.SingleQuery);

    /// <summary><c>EnsureDeleted</c> works only for a file, and EF's tests of migrations begin with it.</summary>
    private sealed class DroppingCreator(
        RelationalDatabaseCreatorDependencies dependencies,
        ISqliteRelationalConnection connection,
        IRawSqlCommandBuilder commands
    ) : SqliteDatabaseCreator(dependencies, connection, commands)
    {
        public override void Delete() => Drop(Dependencies.Connection.DbConnection);
    }
}
