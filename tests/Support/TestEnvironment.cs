using System.Runtime.CompilerServices;

namespace DistDb.Tests.Support;

/// <summary>
/// Removes the settings of the user's own cluster, such as <c>DISTDB_URL</c>, from the test process and thus from its children. Otherwise
/// tests would not run with the defaults, and their tools could change that cluster.
/// </summary>
internal static class TestEnvironment
{
    /// <summary>The variables that are meant for tests (docs/testing.md).</summary>
    private static readonly string[] _kept = ["DISTDB_APPLY_DELAY", "DISTDB_PORTABLE", "DISTDB_TEST_SEED"];

    /// <summary>Called by the runtime before any other code of this assembly.</summary>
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
