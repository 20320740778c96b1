using DistDb.Tests.Support;
using DistDb.Tools;

namespace DistDb.Tests.System.Tools;

public sealed class OwnQueryTests(SharedNode shared) : IClassFixture<SharedNode>
{
    [Fact]
    public async Task Statistics_have_the_queries_of_users_but_not_those_that_tools_send_for_themselves()
    {
        var node = shared.Cluster.Master;
        using var shops = new Shops(shared.Cluster);
        var database = shops["a"];
        await shops.CreateAsync("a");
        shops.Write("1_t.sql", "CREATE TABLE t (a)");
        await shops.MigrateAsync(ExitCode.Success);
        shops.Write("t.csv", "a\n1\n");
        string[][] commands =
        [
            ["import", database, Path.Combine(shops.Folder, "t.csv"), "--table", "u"],
            ["compact", database],
            ["show-all", "--database", database],
            ["shell", "-c", $".use {database}\n.tables\n.schema\n.dump\nSELECT a AS typed FROM t;"],
            ["shell", "--databases", database, "-c", "SELECT a AS everywhere FROM t"],
        ];

        foreach (var command in commands)
        {
            var result = await FakeCluster.RunToolAsync([.. command, "--url", $"{node.Address}"]);
            result.ExitCode.Should().Be(ExitCode.Success, result.Error);
        }

        var statements = (await node.GetAsync("/statements")).Json.GetProperty("statements").EnumerateArray();
        statements
            .Where(statement => statement.GetProperty("database").GetString() == database)
            .Select(statement => statement.GetProperty("sql").GetString()!)
            .Where(sql => sql.Split(' ')[0] is "SELECT" or "WITH" or "PRAGMA")
            .Should()
            .BeEquivalentTo("SELECT a AS typed FROM t", "SELECT a AS everywhere FROM t");
    }
}
