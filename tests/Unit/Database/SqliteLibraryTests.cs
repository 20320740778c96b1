using DistDb.Node.Database;
using Microsoft.Data.Sqlite;

namespace DistDb.Tests.Unit.Database;

public sealed class SqliteLibraryTests
{
    [Fact]
    public void Program_and_managed_wrapper_use_the_same_library()
    {
        SqliteLibrary.Initialize();
        SqliteLibrary.Initialize();
        using var connection = new SqliteConnection("Data Source=:memory:");
        connection.Open();
        connection.ServerVersion.Should().Be(SqliteLibrary.Bundled.Version);
    }

    [Fact]
    public void Total_page_cache_size_is_limited()
    {
        SqliteLibrary.Initialize();
        using var connection = new SqliteConnection("Data Source=:memory:");
        connection.Open();
        using var command = connection.CreateCommand();
        command.CommandText = "PRAGMA soft_heap_limit";
        command.ExecuteScalar().Should().Be(48L * 1024 * 1024);
    }

    [Fact]
    public void Fingerprint_contains_the_source_id_and_is_stable()
    {
        SqliteLibrary.Bundled.Fingerprint.Should().MatchRegex("^20[0-9-]+ [0-9:]+ [0-9a-f]+.* options [0-9a-f]{16} [A-Za-z0-9]+$");
        SqliteLibrary.Bundled.Fingerprint.Should().Be(SqliteLibrary.Bundled.Fingerprint);
    }
}
