using DistDb.Node.Database;
using Xunit.Sdk;

namespace DistDb.Tests.Support;

/// <summary>Skips the current test if this machine lacks something. <c>tests/run.sh</c> lists such tests, and in CI they fail.</summary>
internal static class Prerequisites
{
    /// <summary>The operating system's SQLite, as a second version.</summary>
    public static SqliteLibrary InstalledSqlite => SqliteLibrary.Load("libsqlite3.so.0") ?? throw Missing("libsqlite3-0");

    /// <summary>The exception that skips the current test.</summary>
    public static Exception Missing(string what) => SkipException.ForSkip($"Requires {what}");

    /// <summary>Returns the path of the first of these programs that is installed.</summary>
    public static string Program(params string[] names)
    {
        var folders = $"{Environment.GetEnvironmentVariable("PATH")}:/usr/sbin".Split(Path.PathSeparator);
        return names.SelectMany(_ => folders, (name, folder) => Path.Combine(folder, name)).FirstOrDefault(File.Exists)
            ?? throw Missing(names[0]);
    }
}
