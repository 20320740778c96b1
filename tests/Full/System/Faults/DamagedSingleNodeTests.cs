using System.Text.Json;
using DistDb.Tests.Support;
using DistDb.Tools;

namespace DistDb.Tests.System.Faults;

/// <summary>What the runbook advises if a page has a wrong checksum, and no other node can repair it.</summary>
public sealed class DamagedSingleNodeTests
{
    /// <summary>At its start, the node cannot apply the log to <c>shop</c>. It has nothing to apply to <c>main</c>.</summary>
    [Theory]
    [InlineData("shop", "CREATE TABLE", "CREATE table")]
    [InlineData("main", "CREATE TABLE", "CREATE table")]
    [InlineData("history_query", "INSERT INTO", "INSERT into")]
    public async Task A_damaged_database_does_not_hide_the_others(string database, string text, string changed)
    {
        await using var cluster = await StartAsync("--timeout", "4s");
        var node = cluster.Master;
        await ChangeWhileStoppedAsync(cluster, () => FilePages.Replace(node.PathOf(database), text, changed));
        (await RunAsync(node, "other", "CREATE TABLE more(v)")).Status.Should().Be(200);

        var answer = await node.GetAsync("/databases");

        answer.Status.Should().Be(200);
        var listed = answer.Json.GetProperty("databases").EnumerateArray().ToDictionary(d => d.GetProperty("name").GetString()!);
        listed[database].GetProperty("problem").GetString().Should().Contain("wrong checksum");
        listed["other"].GetProperty("tables").GetArrayLength().Should().Be(1);
    }

    [Fact]
    public async Task An_import_of_the_nodes_file_warns_only_if_it_is_damaged()
    {
        await using var cluster = await StartAsync();
        var node = cluster.Master;
        var (good, bad) = (Path.Combine(cluster.Folder, "good.db"), Path.Combine(cluster.Folder, "bad.db"));
        await ChangeWhileStoppedAsync(cluster, () =>
        {
            File.Copy(node.PathOf("shop"), good);
            FilePages.Replace(node.PathOf("shop"), "t(v)", "t(w)", page: 1);
            File.Copy(node.PathOf("shop"), bad);
        });

        (await ImportAsync("good", good)).Should().NotContain("checksum");
        (await ImportAsync("shop", bad, "--replace")).Should().Contain("1 of its pages had a wrong checksum");

        (await RunAsync(node, "shop", "SELECT w FROM t")).Rows.Should().Be("""[["tea"]]""");

        async Task<string> ImportAsync(params string[] arguments)
        {
            var result = await FakeCluster.RunToolAsync(["import", .. arguments, "--url", $"{node.Address}"]);
            result.ExitCode.Should().Be(ExitCode.Success, result.Error);
            return result.Output + result.Error;
        }
    }

    [Fact]
    public async Task A_damaged_history_can_be_deleted()
    {
        await using var cluster = await StartAsync();
        var (node, history) = (cluster.Master, cluster.Master.PathOf("history_query"));
        await ChangeWhileStoppedAsync(cluster, () => FilePages.Replace(history, "INSERT INTO", "INSERT into"));
        (await RunAsync(node, "shop", "DELETE FROM t")).Status.Should().Be(200);
        await Wait.ForAsync(() => node.Log.Should().Contain("\"history_query\" has a wrong checksum"));

        await ChangeWhileStoppedAsync(cluster, () => File.Delete(history));

        (await node.GetAsync("/history")).Status.Should().Be(200);
    }

    private static async Task<ProcessCluster> StartAsync(params string[] options)
    {
        var cluster = await ProcessCluster.StartAsync(0, options);
        foreach (var name in (string[])["shop", "other"])
        {
            (await RunAsync(cluster.Master, "main", $"CREATE DATABASE {name}")).Status.Should().Be(200);
        }

        (await RunAsync(cluster.Master, "shop", "CREATE TABLE t(v)")).Status.Should().Be(200);
        (await RunAsync(cluster.Master, "shop", "INSERT INTO t VALUES ('tea')")).Status.Should().Be(200);
        return cluster;
    }

    private static async Task ChangeWhileStoppedAsync(ProcessCluster cluster, Action change)
    {
        (await cluster.Master.StopAsync()).Should().Be(0);
        change();
        await cluster.RestartAsync(cluster.Master);
    }

    private static Task<Answer> RunAsync(ProcessNode node, string database, string query) =>
        node.PostAsync(
            JsonSerializer.Serialize(
                new
                {
                    command = "run",
                    database,
                    query,
                }
            )
        );
}
