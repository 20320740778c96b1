using DistDb.Node.Engine;
using Microsoft.Data.Sqlite;

namespace DistDb.Tests.Unit.Engine;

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

        // It grows a little with each database that other tests have open.
        ((long)command.ExecuteScalar()!).Should().BeInRange(48L << 20, Math.Min(1L << 30, DatabaseOptions.OpenMemoryBytesMax));
    }

    [Fact]
    public void Fingerprint_contains_the_source_id() =>
        SqliteLibrary.Bundled.Fingerprint.Should().MatchRegex("^20[0-9-]+ [0-9:]+ [0-9a-f]+.* options [0-9a-f]{16}");

    /// <summary>
    /// A fused multiply-add rounds once where x64 rounds twice. In the package SQLite 3.53.4, the library for macOS has such instructions
    /// in its date and geopoly functions. If a new version for Linux has them too, <c>RoundsLikeX64</c> is wrong.
    /// </summary>
    [Theory]
    [InlineData("linux-arm64")]
    [InlineData("linux-musl-arm64")]
    public void Library_for_Linux_on_Arm64_rounds_like_x64(string runtime)
    {
        var file = File.ReadAllBytes(Path.Combine(AppContext.BaseDirectory, "runtimes", runtime, "native", "libe_sqlite3.so"));

        // The ELF header locates the sections. Each has flags, an offset and a size; flag 4 means that it has instructions.
        var instructions = (
            from number in Enumerable.Range(0, BitConverter.ToUInt16(file, 0x3c))
            let section = BitConverter.ToInt32(file, 0x28) + (64 * number)
            where (file[section + 8] & 4) != 0
            from position in Enumerable.Range(0, BitConverter.ToInt32(file, section + 0x20) / 4)
            select BitConverter.ToUInt32(file, BitConverter.ToInt32(file, section + 0x18) + (4 * position))
        ).ToList();

        // FMADD and its three variants, and the vector forms FMLA and FMLS.
        instructions.Count.Should().BeGreaterThan(100_000);
        instructions.Count(i => i >> 24 == 0x1f || (i & 0xbf20fc00) == 0x0e20cc00).Should().Be(0);
    }
}
