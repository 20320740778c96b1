using System.Reflection;
using System.Runtime.Loader;

/// <summary>
/// Loads DistDb.Sqlite into a compiled application, before its <c>Main</c> (docs/design/dotnet.md). The runtime finds this class through
/// <c>DOTNET_STARTUP_HOOKS</c>, and demands this name without a namespace.
/// </summary>
internal static class StartupHook
{
    private const string Interface = "SQLitePCLRaw.core";

    /// <summary>Child processes inherit the hook, also those without SQLite, such as the compiler. It does nothing in those.</summary>
    public static void Initialize()
    {
        var own = FindInterface(AssemblyLoadContext.Default);
        AppDomain.CurrentDomain.AssemblyLoad += (_, e) => OnLoaded(e.LoadedAssembly);
        if (own is not null)
        {
            Install(own);
        }
    }

    private static Assembly? FindInterface(AssemblyLoadContext context)
    {
        try
        {
            return context.LoadFromAssemblyName(new(Interface));
        }
        catch (FileNotFoundException)
        {
            return null;
        }
    }

    /// <summary>A plugin can bring its own SQLite later.</summary>
    private static void OnLoaded(Assembly assembly)
    {
        switch (assembly.GetName().Name)
        {
            case Interface:
                Install(assembly);
                break;
            case "SQLitePCLRaw.provider.e_sqlite3":
                // Otherwise the runtime may load the interface while it creates the provider's type, which DistDb then cannot use.
                FindInterface(AssemblyLoadContext.GetLoadContext(assembly)!);
                break;
            case "System.Data.SQLite":
                Console.Error.WriteLine(
                    "distdb: This program has loaded System.Data.SQLite. Files that it opens with that library are NOT replicated."
                );
                break;
        }
    }

    private static void Install(Assembly sqlite)
    {
        try
        {
            var context = new BridgeContext(sqlite);
            if (context.IsCollectible)
            {
                // This handler also keeps the context alive. Without a reference, it would be unloaded while the plugin still needs it.
                AssemblyLoadContext.GetLoadContext(sqlite)!.Unloading += _ => context.Unload();
            }

            var bridge = context.LoadFromAssemblyName(new("DistDb.Sqlite"));
            bridge.GetType("DistDb.Sqlite.EnvironmentRoutes", throwOnError: true)!.GetMethod("Install")!.CreateDelegate<Action>()();
        }
        catch (Exception e)
        {
            // The runtime would abort with a core dump before Main, and ignore the exception for a plugin.
            var advice = e is FileNotFoundException or FileLoadException or TypeLoadException or MissingMemberException
                ? " DistDb needs a program that is not trimmed, with SQLitePCLRaw.bundle_e_sqlite3 from 2.1.2 to 3.0."
                : "";
            Console.Error.WriteLine(
                $"distdb: The program was stopped, because its files would not be replicated: {e.Message.Trim()}{advice}"
            );
            Environment.Exit(1);
        }
    }

    /// <summary>
    /// Keeps DistDb's assemblies apart from the application's, and binds them to the application's SQLitePCLRaw. The runtime lets only a
    /// collectible context refer to a plugin that can be unloaded.
    /// </summary>
    private sealed class BridgeContext(Assembly sqlite) : AssemblyLoadContext("DistDb", sqlite.IsCollectible)
    {
        private static readonly string _folder = Path.GetDirectoryName(typeof(StartupHook).Assembly.Location)!;

        protected override Assembly? Load(AssemblyName assembly) =>
            assembly.Name!.Split('.') switch
            {
                ["DistDb", ..] => LoadFromAssemblyPath(Path.Combine(_folder, $"{assembly.Name}.dll")),
                ["SQLitePCLRaw", "core"] => sqlite,
                ["SQLitePCLRaw", ..] => GetLoadContext(sqlite)!.LoadFromAssemblyName(new(assembly.Name)),
                _ => null,
            };
    }
}
