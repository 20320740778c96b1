using System.Diagnostics;
using DistDb.Tests.Support.Sql;
using Microsoft.Data.Sqlite;

namespace DistDb.Tests.Integration.Database;

public sealed class LocalTimeTests
{
    [Fact]
    public async Task Local_time_is_UTC_in_replicas_but_not_in_other_databases_of_the_process()
    {
        using var process = Process.Start(
            new ProcessStartInfo("dotnet", [typeof(LocalTimeTests).Assembly.Location, "local-time"])
            {
                RedirectStandardOutput = true,
                Environment = { ["TZ"] = "JST-9" },
            }
        )!;

        (await process.StandardOutput.ReadToEndAsync()).Should().Be("write 12, read 12, other 21");
    }

    /// <summary>The entry point of a process with another time zone. Returns the exit code.</summary>
    internal static int PrintHours()
    {
        const string Hour = "SELECT strftime('%H', '2024-06-01 12:00', 'localtime') + 0";
        using var replica = new TestDatabase();
        replica.Do("CREATE TABLE t(a)", $"INSERT INTO t {Hour}");
        using var connection = new SqliteConnection("Data Source=:memory:");
        connection.Open();
        using var other = new SqliteCommand(Hour, connection);
        Console.Write(
            $"write {replica.Value("SELECT a FROM t").Integer}, read {replica.Value(Hour).Integer}, other {other.ExecuteScalar()}"
        );
        return 0;
    }
}
