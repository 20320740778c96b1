using System.Text.Json;
using DistDb.Tests.Support;
using DistDb.Tests.Support.Sql;

namespace DistDb.Tests.System.Api;

/// <summary>
/// SQLite's features on real nodes: schema changes only on the master, row changes on every node, and identical content everywhere.
/// The nodes run on different systems, if there are any.
/// </summary>
public sealed class SqlFeatureTests
{
    /// <summary>Number of features tested concurrently. Each has its own database and mostly waits for the disk.</summary>
    private const int AtOnce = 8;

    private static readonly List<SqlFeature> _features = [.. SqlFeatures.All.Where(f => f.Module is null)];

    [Fact]
    [Trait("Suite", "large")]
    public async Task SQL_features_work_in_a_cluster()
    {
        await using var cluster = await ProcessCluster.StartOnAsync(TestSystem.Mixed, ["--timeout", "50s"]);
        await ShouldAllWorkAsync(cluster);
        await ShouldBeIdenticalAsync(cluster);
    }

    /// <summary>
    /// The two releases cannot work together, so node 2 is down while the previous one executes the features, and applies them from the log
    /// after the upgrade. <c>tests/run.sh upgrade</c> provides the previous release.
    /// </summary>
    [Fact]
    [Trait("Suite", "upgrade")]
    public async Task SQL_features_have_the_same_effects_in_the_previous_release()
    {
        var previous = Environment.GetEnvironmentVariable("PREVIOUS_DISTDB") ?? throw Prerequisites.Missing("tests/run.sh upgrade");
        await using var cluster = ProcessCluster.Create(2, _ => ["--timeout", "50s", "--slow-elections"]);
        foreach (var node in cluster.Nodes)
        {
            node.Executable = previous;
        }

        cluster.StartAll();
        await cluster.WaitUntilReadyAsync();
        (await cluster.Master.ExecAsync("CREATE TABLE t(a UNIQUE, b)")).Status.Should().Be(200);
        await cluster.ConvergeAsync();
        (await cluster[2].StopAsync()).Should().Be(0);
        await cluster.FindLeaderAsync();
        await ShouldCommitTransactionsAsync(cluster);
        await ShouldAllWorkAsync(cluster);

        foreach (var node in cluster.Nodes)
        {
            if (node.IsRunning)
            {
                (await node.StopAsync()).Should().Be(0);
            }

            node.Executable = DistDbProcess.Executable;
        }

        cluster.StartAll();
        await cluster.WaitUntilReadyAsync();

        await ShouldBeIdenticalAsync(cluster);
        cluster.Logs.Should().NotContain("has a different result than on the leader");
        cluster[2].Log.Should().NotContainAny(["Installed a snapshot", "the copy is installed"], "it must execute the writes itself");
    }

    /// <summary>The node of a transaction and its leader compare each result, and the log gets placeholders for failures.</summary>
    private static async Task ShouldCommitTransactionsAsync(ProcessCluster cluster)
    {
        foreach (var (node, mode) in Running(cluster).SelectMany(_ => (string[])["immediate", "deferred", "concurrent"], (n, m) => (n, m)))
        {
            var path = $"/transactions/{(await node.PostAsync("/transactions", $$"""{"mode":"{{mode}}"}""")).Json.GetProperty("id")}";
            await RunAsync("INSERT INTO t VALUES (random(), strftime('%f')) RETURNING *", code: null);
            await RunAsync("SELECT random(), last_insert_rowid(), changes()", code: null);
            await RunAsync("INSERT INTO t VALUES (1, 0), (2, 0), (1, 0)", "constraint");
            await RunAsync("INSERT INTO t VALUES (random(), last_insert_rowid() || changes())", code: null);
            await RunAsync("INSERT INTO t VALUES (1, 0), (1, 0)", "constraint");
            await RunAsync("SELECT 1", code: null);
            var commit = await node.PostAsync(path, """{"commit":true}""");
            commit.IsOk.Should().BeTrue($"{mode} on node {node.Id} gave {commit.Text}");

            async Task RunAsync(string query, string? code)
            {
                var answer = await node.PostAsync(path, JsonSerializer.Serialize(new { statements = new[] { new { query } } }));
                (answer.IsOk ? null : answer.Code).Should().Be(code, $"{query} gave {answer.Text}");
            }
        }
    }

    private static List<ProcessNode> Running(ProcessCluster cluster) => [.. cluster.Nodes.Where(node => node.IsRunning)];

    private static async Task ShouldAllWorkAsync(ProcessCluster cluster)
    {
        var others = Running(cluster)[1..];
        await Parallel.ForEachAsync(
            Enumerable.Range(0, _features.Count),
            new ParallelOptions { MaxDegreeOfParallelism = AtOnce },
            async (i, _) => await ShouldWorkAsync(cluster, _features[i], $"feature{i}", others[i % others.Count])
        );
    }

    private static async Task ShouldBeIdenticalAsync(ProcessCluster cluster)
    {
        await cluster.ConvergeAsync();
        for (var i = 0; i < _features.Count; i++)
        {
            var hashes = cluster.Nodes.Select(n => ContentHash.Of(Path.Combine(n.Folder, "databases", $"feature{i}.db"))).ToList();
            hashes.Should().AllBe(hashes[0], _features[i].Name);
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
        foreach (var reader in Running(cluster))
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
