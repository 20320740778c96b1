using System.Text.RegularExpressions;
using DistDb.Data;
using DistDb.Tests.Support;
using DistDb.Tests.System.Cluster;
using DistDb.Tools;

namespace DistDb.Tests.System.Security;

/// <summary>Changing the secret of a running cluster, as described in docs/security.md.</summary>
public sealed class SecretChangeTests
{
    private const string Old = "the old secret of the cluster";
    private const string New = "the new secret of the cluster";

    [Fact]
    public async Task The_secret_is_changed_without_a_failed_request_and_the_old_one_is_then_rejected()
    {
        await using var cluster = ProcessCluster.Create(2, id => ["--cluster-secret-file", $"secret-{id}", "--timeout", "60s"]);
        Write(cluster, "old", Old);
        foreach (var node in cluster.Nodes)
        {
            Write(cluster, $"secret-{node.Id}", Old);
        }

        cluster.StartAll();
        await cluster.WaitUntilReadyAsync();
        await cluster.WaitForMembersAsync("0 1 2");
        await using (var writers = await ClusterWriters.StartAsync(cluster, "secret"))
        {
            await ChangeAsync(cluster, $"{Old}\naccept {New}", cluster.Nodes);

            // Nodes with different own secrets work together.
            var connections = Count(cluster[0], "Connected to node");
            await ChangeAsync(cluster, $"{New}\naccept {Old}", [cluster[0]]);
            await cluster.WaitUntilAsync("node 0 has new links", () => Count(cluster[0], "Connected to node") >= connections + 2);
            await writers.WaitForProgressAsync(5);
            await ChangeAsync(cluster, $"{New}\naccept {Old}", [cluster[1], cluster[2]]);
            await ChangeAsync(cluster, New, cluster.Nodes);
            await writers.WaitForProgressAsync(5);

            writers.Failures.Should().BeEmpty();
            await writers.StopAndCheckAsync();
        }

        (await cluster.Master.PostAsync("/tokens/init", "")).IsOk.Should().BeTrue();
        (await InitTokenAsync(cluster, "old")).Should().Be(ExitCode.Failure);
        (await InitTokenAsync(cluster, "secret-0")).Should().Be(ExitCode.Success);
    }

    [Fact]
    public async Task Open_links_with_a_secret_end_when_it_is_no_longer_accepted()
    {
        await using var cluster = ProcessCluster.Create(1, id => ["--cluster-secret-file", $"secret-{id}"]);
        Write(cluster, "secret-0", $"{New}\naccept {Old}");
        Write(cluster, "secret-1", $"{Old}\naccept {New}");
        cluster.StartAll();
        await cluster.WaitUntilReadyAsync();

        await ChangeAsync(cluster, New, [cluster[0]]);

        await cluster.WaitUntilAsync("node 1 is rejected", () => Count(cluster[1], "different cluster secret") > 0);
    }

    [Fact]
    public async Task A_transaction_continues_while_its_secret_is_accepted()
    {
        string[] options = ["--cluster-secret-file", "secret-0", "--transaction-idle", "60s", "--transaction-timeout", "60s"];
        await using var cluster = ProcessCluster.Create(0, _ => options);
        Write(cluster, "secret-0", Old);
        cluster.StartAll();
        await cluster.WaitUntilReadyAsync();
        (await cluster.Master.ExecAsync("CREATE TABLE t(a)")).IsOk.Should().BeTrue();
        await using var connection = new DistDbConnection($"Servers={cluster.Master.Address}");
        await connection.OpenAsync();
        await using var transaction = await connection.BeginTransactionAsync();
        await using var insert = connection.CreateCommand();
        insert.CommandText = "INSERT INTO t VALUES (1)";
        await insert.ExecuteNonQueryAsync();

        await ChangeAsync(cluster, $"{New}\naccept {Old}", cluster.Nodes);
        await insert.ExecuteNonQueryAsync();
        await transaction.CommitAsync();

        (await cluster.Master.QueryAsync("SELECT count(*) FROM t")).Rows.Should().Be("[[2]]");
    }

    private static void Write(ProcessCluster cluster, string file, string text) =>
        File.WriteAllText(Path.Combine(cluster.Folder, file), text);

    private static int Count(ProcessNode node, string text) => Regex.Count(node.Current(), Regex.Escape(text));

    private static Task ChangeAsync(ProcessCluster cluster, string text, IReadOnlyList<ProcessNode> nodes)
    {
        const string Loaded = "accepted secrets";
        var before = nodes.ToDictionary(node => node, node => Count(node, Loaded));
        foreach (var node in nodes)
        {
            Write(cluster, $"secret-{node.Id}", text);
        }

        return cluster.WaitUntilAsync("the secrets are loaded", () => nodes.All(node => Count(node, Loaded) > before[node]));
    }

    private static async Task<int> InitTokenAsync(ProcessCluster cluster, string file)
    {
        using var tool = DistDbProcess.Start(
            cluster.Folder,
            new Dictionary<string, string>(),
            ["token", "init", "--cluster-secret-file", file, "--url", $"{cluster.Master.Address}"]
        );
        return await tool.WaitForExitAsync(TimeSpan.FromMinutes(2));
    }
}
