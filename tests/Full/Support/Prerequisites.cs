using DistDb.Node.Engine;
using Xunit.Sdk;

namespace DistDb.Tests.Support;

/// <summary>Skips the current test if this machine lacks something. In CI, a skipped test fails.</summary>
internal static class Prerequisites
{
    /// <summary>The operating system's SQLite, as a second version.</summary>
    public static SqliteLibrary InstalledSqlite => SqliteLibrary.Load("libsqlite3.so.0") ?? throw Missing("libsqlite3-0");

    /// <summary>Debian keeps PostgreSQL's server programs out of the path.</summary>
    private static IEnumerable<string> PostgresFolders =>
        Directory.Exists("/usr/lib/postgresql") ? Directory.GetDirectories("/usr/lib/postgresql").Select(version => $"{version}/bin") : [];

    /// <summary>The exception that skips the current test.</summary>
    public static Exception Missing(string what) => SkipException.ForSkip($"Requires {what}");

    /// <summary>Returns the path of the first of these programs that is installed.</summary>
    public static string Program(params string[] names)
    {
        string[] folders = [.. $"{Environment.GetEnvironmentVariable("PATH")}:/usr/sbin".Split(Path.PathSeparator), .. PostgresFolders];
        return names.SelectMany(_ => folders, (name, folder) => Path.Combine(folder, name)).FirstOrDefault(File.Exists)
            ?? throw Missing(names[0]);
    }
}
