using System.Runtime.CompilerServices;
using DistDb.Node.Engine;

namespace DistDb.Tests.Support;

/// <summary>Prepares the test process. The runtime calls these methods before any other code of this assembly.</summary>
internal static class TestEnvironment
{
    /// <summary>The variables that are meant for tests (docs/testing.md), and the one for a plugin under <c>distdb run</c>.</summary>
    private static readonly string[] _kept = ["DISTDB_PORTABLE", "DISTDB_TEST_SEED", "DISTDB_REPLICATE_1"];

    /// <summary>
    /// Configures SQLite as the program does at its start. The allocator that enforces limits can only be installed before SQLite's first
    /// use, so otherwise results would depend on which test opens a database first.
    /// </summary>
    [ModuleInitializer]
    public static void ConfigureSqlite()
    {
        if (Environment.GetCommandLineArgs() is not [_, "sqlite-first", ..])
        {
            _ = SqliteLibrary.Bundled;
            FaultVfs.Register();
        }
    }

    /// <summary>Keeps the AWS SDK, here and in child processes, from asking a cloud's metadata service for a region or a role.</summary>
    [ModuleInitializer]
    public static void DisableInstanceMetadata() => Environment.SetEnvironmentVariable("AWS_EC2_METADATA_DISABLED", "true");

    /// <summary>
    /// Removes the settings of the user's own cluster, such as <c>DISTDB_URL</c>, from this process and thus from its children. Otherwise
    /// tests would not run with the defaults, and their tools could change that cluster.
    /// </summary>
    [ModuleInitializer]
    public static void RemoveSettings()
    {
        var names = Environment.GetEnvironmentVariables().Keys.Cast<string>();
        foreach (var name in names.Where(name => name.StartsWith("DISTDB_", StringComparison.Ordinal)).Except(_kept))
        {
            Environment.SetEnvironmentVariable(name, null);
        }
    }
}
