using DistDb.Node.Database.Files;
using DistDb.Tests.Support;
using static DistDb.Tools.ExitCode;

namespace DistDb.Tests.System.Tools;

/// <summary>A tool refuses input that it could only guess at, instead of deleting data.</summary>
public sealed class MistakenInputTests(SharedNode shared) : IClassFixture<SharedNode>, IDisposable
{
    private readonly Shops _shops = new(shared.Cluster);

    private ProcessNode Node => shared.Cluster.Master;

    public void Dispose() => _shops.Dispose();

    [Theory]
    [InlineData("")]
    [InlineData("PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\nCOMMIT;\n")]
    [InlineData(null)]
    public async Task A_file_without_a_table_replaces_no_database(string? text)
    {
        await _shops.CreateAsync("a");
        await _shops.ExecuteAsync("a", "CREATE TABLE t AS SELECT 1");
        var path = Path.Combine(_shops.Folder, "empty.db");
        await File.WriteAllTextAsync(path, text);
        if (text is null)
        {
            using var connection = PlainSqlite.Open(path);
            PlainSqlite.Run(connection, "PRAGMA user_version = 1");
        }

        var result = await FakeCluster.RunToolAsync("import", _shops["a"], path, "--replace", "--url", $"{Node.Address}");

        result.ExitCode.Should().Be(Failure);
        result.Error.Should().Contain("has no table");
        (await _shops.QueryAsync("SELECT * FROM t")).Should().Be("a,1");
    }

    [Fact]
    public async Task An_address_with_the_path_of_a_database_does_not_lead_to_main()
    {
        (await Node.ExecAsync("CREATE TABLE w AS SELECT 1")).IsOk.Should().BeTrue();

        var result = await FakeCluster.RunToolAsync("shell", "--url", $"{new Uri(Node.Address, "/db/shop/")}", "-c", "DELETE FROM w");

        result.ExitCode.Should().Be(WrongUsage);
        result.Error.Should().Contain("has a path");
        (await Node.QueryAsync("SELECT * FROM w")).Rows.Should().Be("[[1]]");
    }
}
