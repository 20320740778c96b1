using DistDb.Tests.Support;

namespace DistDb.Tests.System.Api;

/// <summary>A whole database from a script, whose statements go to different nodes.</summary>
[Trait("Suite", "large")]
public sealed class ShopScriptTests
{
    private static readonly string _script = File.ReadAllText(Repository.Fixture("shop.sql"));

    [Fact]
    public async Task A_script_gives_the_same_result_as_sqlite3()
    {
        await using var cluster = await ProcessCluster.StartAsync();
        var nextNode = 0;
        foreach (var statement in SqlText.SplitStatements(_script))
        {
            var node = IsSchema(statement) ? cluster.Master : cluster[nextNode++ % 3];
            var answer = await node.ExecAsync(statement);
            answer.IsOk.Should().BeTrue($"{answer.Text}\n{statement[..Math.Min(200, statement.Length)]}");
        }

        await cluster.ConvergeAsync();
        await ShouldEqualWhatSqliteMakesAsync(cluster);
    }

    private static bool IsSchema(string statement) => statement.StartsWith("CREATE ", StringComparison.Ordinal);

    private static async Task ShouldEqualWhatSqliteMakesAsync(ProcessCluster cluster)
    {
        var folder = Directory.CreateTempSubdirectory("distdb-shop-");
        try
        {
            var expectedPath = Path.Combine(folder.FullName, "expected.db");
            await SqliteProgram.RunAsync(expectedPath, "BEGIN;\n" + _script + "\nCOMMIT;");
            var expected = await SqliteProgram.DumpSortedAsync(expectedPath);
            expected.Count.Should().BeGreaterThan(12_000);
            foreach (var node in cluster.Nodes)
            {
                var actual = await SqliteProgram.DumpSortedAsync(node.DatabasePath);
                actual
                    .SequenceEqual(expected)
                    .Should()
                    .BeTrue(
                        $"node {node.Id} has what sqlite3 has, but for: "
                            + $"{string.Join("\n", actual.Except(expected).Concat(expected.Except(actual)).Take(10))}"
                    );
            }
        }
        finally
        {
            folder.Delete(recursive: true);
        }
    }
}
