using System.Diagnostics;
using DistDb.Data;
using DistDb.Node.Engine;
using Microsoft.Data.Sqlite;

namespace DistDb.Tests.System.Data;

/// <summary>Compares the providers in a separate process, because the time zone in .NET applies to the whole process.</summary>
internal static class TimeZoneProcess
{
    /// <summary>Starts the process, which prints its time zone and then the differences.</summary>
    /// <param name="timeZone">A time zone such as <c>Europe/Berlin</c>.</param>
    /// <param name="file">The database file for SQLite's provider.</param>
    /// <param name="connectionString">The connection string of a cluster with the same tables.</param>
    public static Process Start(string timeZone, string file, string connectionString) =>
        Process.Start(
            new ProcessStartInfo("dotnet", [typeof(TimeZoneProcess).Assembly.Location, "compare-getters", file, connectionString])
            {
                RedirectStandardOutput = true,
                RedirectStandardError = true,
                Environment = { ["TZ"] = timeZone },
            }
        )!;

    /// <summary>The entry point of the process.</summary>
    /// <returns>The exit code.</returns>
    public static int Compare(string file, string connectionString)
    {
        Console.WriteLine(TimeZoneInfo.Local.Id);
        SqliteLibrary.Initialize();
        using var theirs = new SqliteConnection($"Data Source={file};Mode=ReadOnly;Pooling=False");
        theirs.Open();
        using var ours = new DistDbConnection(connectionString);
        ours.Open();
        foreach (var difference in SideBySideTests.DifferencesOfGetters(theirs, ours))
        {
            Console.WriteLine(difference);
        }

        return 0;
    }
}
