using DistDb.Data;
using DistDb.Sqlite.Files;
using SQLitePCL;

namespace DistDb.Sqlite;

/// <summary>
/// Makes SQLite file names mean DistDb databases, for all code in this process that uses SQLitePCLRaw: Microsoft.Data.Sqlite, EF Core's
/// <c>UseSqlite</c>, sqlite-net, and the packages on top of them. Call it before the application opens these files, because connections
/// that are open or pooled stay with the file. If several calls match a file, the last one counts. Thread safe.
/// <para>
/// The first connection imports an existing file into an empty database, keeps a copy as <c>app.db.before-distdb</c>, and overwrites the
/// file with a short text. It fails if the database already has other content.
/// </para>
/// </summary>
public static class DistDbSqlite
{
    private static readonly Lazy<RoutingProvider> _provider = new(Install);

    /// <summary>Makes a file name mean a database of a cluster. Nothing is sent until the application opens it.</summary>
    /// <param name="file">A path; or a name such as <c>app.db</c>, which means the first file with that name that is opened.</param>
    /// <param name="connectionString">
    /// For example <c>Servers=http://a:8080,http://b:8080;Database=shop</c>. Reads are leased, unless it has <c>Consistency</c> or
    /// <c>Offline=true</c>.
    /// </param>
    /// <exception cref="ArgumentException">The file name is empty, or the connection string is invalid.</exception>
    /// <exception cref="InvalidOperationException">The application uses another native library than e_sqlite3.</exception>
    public static void Replicate(string file, string connectionString) => Replicate(file, new DistDbDataSource(connectionString));

    /// <summary>Makes a file name mean the database of a data source, such as that of a node in this process.</summary>
    /// <param name="file">A path; or a name such as <c>app.db</c>, which means the first file with that name that is opened.</param>
    /// <param name="database">Creates the connections. Reads are leased, unless its connection string says otherwise.</param>
    /// <exception cref="ArgumentException">The file name is empty.</exception>
    /// <exception cref="InvalidOperationException">The application uses another native library than e_sqlite3.</exception>
    public static void Replicate(string file, DistDbDataSource database)
    {
        ArgumentException.ThrowIfNullOrWhiteSpace(file);
        ArgumentNullException.ThrowIfNull(database);
        Add(FileRoute.Of(file, database));
    }

    /// <summary>Decides for each file when it is opened, for example to give each tenant's file its own database.</summary>
    /// <param name="databaseOf">Gets the full path, on any thread. Returns the database, or null for an ordinary file.</param>
    /// <exception cref="InvalidOperationException">The application uses another native library than e_sqlite3.</exception>
    public static void Replicate(Func<string, DistDbDataSource?> databaseOf)
    {
        ArgumentNullException.ThrowIfNull(databaseOf);
        Add(new FileRoute.ByFunction(databaseOf));
    }

    /// <inheritdoc cref="RoutingProvider.AddRoute"/>
    internal static void Add(FileRoute route) => _provider.Value.AddRoute(route);

    private static RoutingProvider Install()
    {
        ISQLite3Provider local = new SQLite3Provider_e_sqlite3();
        if (FindLibraryName() is { } other && other != local.GetNativeLibraryName())
        {
            // Its open connections would be handed to the wrong library.
            throw new InvalidOperationException(
                $"This application uses the SQLite library \"{other}\", and DistDb.Sqlite works only with e_sqlite3. "
                    + "No file is replicated; reference SQLitePCLRaw.bundle_e_sqlite3 instead."
            );
        }

        // Microsoft.Data.Sqlite and sqlite-net set their own provider at their first use, unless it is frozen.
        var provider = new RoutingProvider(local);
        raw.FreezeProvider(false);
        raw.SetProvider(provider);
        raw.FreezeProvider();
        OtherProviders.Watch();
        return provider;
    }

    private static string? FindLibraryName()
    {
        try
        {
            return raw.GetNativeLibraryName();
        }
        catch (Exception e) when (e.GetType() == typeof(Exception))
        {
            // This is how SQLitePCLRaw reports that it has no provider yet.
            return null;
        }
    }
}
