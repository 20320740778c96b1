using System.Reflection;
using System.Runtime.CompilerServices;
using System.Runtime.Loader;
using DistDb.Tools;
using Microsoft.Data.Sqlite;
using Microsoft.EntityFrameworkCore;
using SQLitePCL;

namespace DistDb.Tests.System.Sqlite;

/// <summary>An application that knows nothing of DistDb. <see cref="RunToolTests"/> starts it as a process.</summary>
internal static class UnchangedApplication
{
    /// <summary>The entry point. Returns the exit code.</summary>
    /// <param name="arguments">An optional kind of application, and then pairs of a file and its statements.</param>
    public static int Run(string[] arguments)
    {
        try
        {
            return arguments switch
            {
                ["--plugin", .. var rest] => RunAsPlugin(rest),
                ["--sqlite3mc", .. var rest] => RunWithEncryption(rest),
                ["--now", var file] => QueryWithLocalTime(file),
                _ => Execute(new SQLite3Provider_e_sqlite3(), arguments),
            };
        }
        catch (Exception e) when (e is SqliteException or InvalidOperationException)
        {
            Console.WriteLine(e.Message);
            return ExitCode.Failure;
        }
    }

    private static int Execute(ISQLite3Provider provider, string[] arguments)
    {
        raw.SetProvider(provider);
        raw.FreezeProvider();
        GC.Collect();
        GC.WaitForPendingFinalizers();
        arguments.Chunk(2).ToList().ForEach(pair => Console.WriteLine($"{pair[0]}: {ReplicatedFile.Run(pair[0], pair[1])}"));
        return ExitCode.Success;
    }

    /// <summary>Not inlined, because compiling it loads the other provider.</summary>
    [MethodImpl(MethodImplOptions.NoInlining)]
    private static int RunWithEncryption(string[] arguments) => Execute(new SQLite3Provider_sqlite3mc(), arguments);

    private static int RunAsPlugin(string[] arguments)
    {
        var plugin = new PluginContext().LoadFromAssemblyPath(typeof(UnchangedApplication).Assembly.Location);
        return (int)plugin.GetType(typeof(UnchangedApplication).FullName!)!.GetMethod(nameof(Run))!.Invoke(null, [arguments])!;
    }

    private static int QueryWithLocalTime(string file)
    {
        raw.SetProvider(new SQLite3Provider_e_sqlite3());
        using var context = new DbContext(new DbContextOptionsBuilder().UseSqlite($"Data Source={file}").Options);
        context.Database.OpenConnection();
        var past = context.Database.SqlQuery<DateTime>($"SELECT '2000-01-01' AS Value").Count(time => time < DateTime.Now);
        return past == 1 ? ExitCode.Success : ExitCode.Failure;
    }

    /// <summary>Has its own copy of the SQLite packages, as a plugin does.</summary>
    private sealed class PluginContext() : AssemblyLoadContext(isCollectible: true)
    {
        protected override Assembly? Load(AssemblyName assembly) =>
            assembly.Name!.Contains("sqlite", StringComparison.OrdinalIgnoreCase) || assembly.Name == "Dapper"
                ? LoadFromAssemblyPath(Path.Combine(AppContext.BaseDirectory, $"{assembly.Name}.dll"))
                : null;
    }
}
