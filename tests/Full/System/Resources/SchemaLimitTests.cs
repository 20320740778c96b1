using System.Text.Json;
using DistDb.Tests.Support;
using DistDb.Tests.Support.Sql;

namespace DistDb.Tests.System.Resources;

/// <summary>No schema may crash a node, neither immediately nor at the next start.</summary>
[Trait("Suite", "large")]
public sealed class SchemaLimitTests
{
    /// <summary>Seeds for schemas with wide tables, or many indexes or triggers.</summary>
    private static readonly int[] _seeds = TestSize.Of<int[]>(small: [2, 4], large: [2, 4, 8, 15, 25]);

    [Fact]
    public async Task Random_schemas_survive_a_crash_of_all_nodes()
    {
        await using var cluster = await ProcessCluster.StartAsync(2, "--timeout", "60s");
        foreach (var seed in _seeds)
        {
            (await SendAsync(cluster.Master, "exec", $"CREATE DATABASE s{seed}", "main")).IsOk.Should().BeTrue();
            foreach (var sql in RandomSchema.Create(seed).Prepend("CREATE TABLE probe(a)"))
            {
                var answer = await SendAsync(cluster.Master, "exec", sql, $"s{seed}");
                answer
                    .Code.Should()
                    .BeOneOf([null, "sql_error", "constraint"], $"seed {seed}: {answer.Text} for {sql[..Math.Min(200, sql.Length)]}");
                answer.Text.Should().NotContain("cannot record");
            }
        }

        await CheckAsync(cluster, 1);
        foreach (var node in cluster.Nodes)
        {
            node.Kill();
        }

        await Task.WhenAll(cluster.Nodes.Select(n => n.WaitForExitAsync()));
        cluster.StartAll();
        await cluster.WaitUntilReadyAsync();
        await CheckAsync(cluster, 2);
    }

    private static async Task CheckAsync(ProcessCluster cluster, int count)
    {
        foreach (var seed in _seeds)
        {
            var written = await SendAsync(cluster[1], "exec", "INSERT INTO probe VALUES (1)", $"s{seed}");
            written.IsOk.Should().BeTrue(written.Text);
            var read = await SendAsync(cluster[2], "query", "SELECT count(*) FROM probe", $"s{seed}", "strong");
            read.Rows.Should().Be($"[[{count}]]", read.Text);
        }

        var verified = await cluster.Master.VerifyAsync(repair: false);
        verified.Json.GetProperty("outcome").GetString().Should().Be("equal", verified.Text);
    }

    private static Task<Answer> SendAsync(ProcessNode node, string command, string query, string database, string? consistency = null) =>
        node.PostAsync(
            JsonSerializer.Serialize(
                new
                {
                    command,
                    query,
                    database,
                    consistency,
                }
            )
        );
}
