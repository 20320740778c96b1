using System.Text.Json;
using DistDb.Tests.Support;
using DistDb.Tests.Support.Sql;

namespace DistDb.Tests.System.Cluster;

/// <summary>
/// SQLite's features on real nodes: schema changes only on the master, row changes on every node, and identical content everywhere.
/// The nodes run on different systems, if there are any.
/// </summary>
public sealed class SqlFeatureTests
{
    /// <summary>Number of features tested concurrently. Each has its own database and mostly waits for the disk.</summary>
    private const int AtOnce = 8;

    [Fact]
    public async Task SQL_features_work_in_a_cluster()
    {
        await using var cluster = await ProcessCluster.StartOnAsync(TestSystem.Mixed, ["--timeout", "50s"]);
        var features = SqlFeatures.All.Where(f => f.Module is null).ToList();
        await Parallel.ForEachAsync(
            Enumerable.Range(0, features.Count),
            new ParallelOptions { MaxDegreeOfParallelism = AtOnce },
            async (i, _) => await ShouldWorkAsync(cluster, features[i], $"feature{i}", cluster[1 + (i % 2)])
        );

        await cluster.ConvergeAsync();
        for (var i = 0; i < features.Count; i++)
        {
            var hashes = cluster.Nodes.Select(n => ContentHash.Of(Path.Combine(n.Folder, "databases", $"feature{i}.db"))).ToList();
            hashes.Should().AllBe(hashes[0], features[i].Name);
        }

        var verified = await cluster[1].VerifyAsync(repair: false);
        verified.Json.GetProperty("outcome").GetString().Should().Be("equal", verified.Text);
    }

    private static async Task ShouldWorkAsync(ProcessCluster cluster, SqlFeature feature, string database, ProcessNode node)
    {
        var last = await cluster.Master.ExecAsync($"CREATE DATABASE {database}");
        last.IsOk.Should().BeTrue(last.Text);
        foreach (var step in feature.Steps)
        {
            var body = JsonSerializer.Serialize(
                step.IsTransaction
                    ? (object)
                        new
                        {
                            command = "exec",
                            database,
                            transaction = step.Statements.Select(query => new { query }),
                        }
                    : new
                    {
                        command = "exec",
                        database,
                        query = step.Statements[0],
                    }
            );
            var because = $"{feature.Name}: {body}";
            if (step.Fails)
            {
                (await cluster.Master.PostAsync(body)).Code.Should().BeOneOf(["sql_error", "constraint"], because);
                continue;
            }

            if (step.IsSchema)
            {
                var refused = await node.PostAsync(body);
                refused.Code.Should().Be("not_master", $"{because} gave {refused.Text}");
            }

            last = await (step.IsSchema ? cluster.Master : node).PostAsync(body);
            last.IsOk.Should().BeTrue($"{because} gave {last.Text}");
        }

        string? rows = null;
        foreach (var reader in cluster.Nodes)
        {
            var read = await reader.PostAsync(
                JsonSerializer.Serialize(
                    new
                    {
                        command = "query",
                        database,
                        query = feature.Query,
                        min_index = last.Index,
                    }
                )
            );
            read.IsOk.Should().BeTrue($"{feature.Name} gave {read.Text}");
            (rows ??= read.Rows).Should().Be(read.Rows, feature.Name);
        }
    }
}
