using System.Reflection;
using SQLitePCL;

namespace DistDb.Sqlite;

/// <summary>
/// Notices that the application has loaded a provider for another SQLite library, such as SQLCipher or SQLite3MC. SQLitePCLRaw silently
/// ignores <c>SetProvider</c> once ours is in place, so the application's local files would use e_sqlite3 instead. That library ignores
/// <c>PRAGMA key</c>, and would write them as plain text. The ignored call cannot be observed, but its assembly is loaded before it.
/// Thread safe.
/// </summary>
internal static class OtherProviders
{
    private static volatile string? _loaded;

    /// <summary>Examines the assemblies of the process, now and whenever one is loaded.</summary>
    public static void Watch()
    {
        AppDomain.CurrentDomain.AssemblyLoad += (_, e) => Examine(e.LoadedAssembly);
        Array.ForEach(AppDomain.CurrentDomain.GetAssemblies(), Examine);
    }

    /// <summary>Called before the application opens a database that is not replicated.</summary>
    /// <param name="name">Its file name.</param>
    /// <exception cref="InvalidOperationException">The application may expect another library to open it.</exception>
    public static void RequireNone(string? name)
    {
        if (_loaded is { } provider)
        {
            // A URI may contain the key.
            var message =
                $"\"{name?.Split('?')[0]}\" was not opened, because the application has loaded {provider}, and DistDb works only with "
                + "e_sqlite3. The file would be opened without that library's features, such as encryption. Use only "
                + "SQLitePCLRaw.bundle_e_sqlite3, or reach the cluster with the package DistDb.Data instead.";
            Notices.Print(message);
            throw new InvalidOperationException(message);
        }
    }

    private static void Examine(Assembly assembly)
    {
        if (
            assembly.GetName().Name is { } name
            && name.Contains("PCLRaw.provider", StringComparison.OrdinalIgnoreCase)
            && name != typeof(SQLite3Provider_e_sqlite3).Assembly.GetName().Name
        )
        {
            _loaded = name;
        }
    }
}
