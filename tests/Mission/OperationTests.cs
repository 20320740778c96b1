using System.Collections.Concurrent;
using System.Net;
using System.Text.Json;
using DistDb.Tests.Support;
using Microsoft.Data.Sqlite;

namespace DistDb.Tests.Mission;

/// <summary>The promises to operators: failures lose nothing, replicas repair themselves, and only tokens give access.</summary>
[Collection<MissionClusters>]
public sealed class OperationTests(OperatedCluster cluster) : IAsyncLifetime
{
    public async ValueTask InitializeAsync() => await cluster.StartStoppedNodesAsync();

    public ValueTask DisposeAsync() => ValueTask.CompletedTask;

    [Fact]
    public async Task Killing_all_nodes_during_writes_loses_no_acknowledged_write_and_repeats_none()
    {
        await cluster.WriteAsync(node: 0, "CREATE TABLE payments (number INTEGER)");
        ConcurrentBag<int> acknowledged = [];
        var clients = Task.WhenAll(Enumerable.Range(0, 3).Select(PayUntilKilledAsync));
        await cluster.WaitUntilAsync("the clients have written", () => Task.FromResult(acknowledged.Count >= 30 || clients.IsCompleted));

        Parallel.ForEach(cluster.Processes.Nodes, node => node.Kill());
        var interrupted = await clients;
        await cluster.StartStoppedNodesAsync();

        // The clients cannot know whether their last writes were executed, and send them again.
        await Task.WhenAll(interrupted.Select(PayAsync));
        acknowledged.Count.Should().BeGreaterThan(30);
        var expected = JsonSerializer.Serialize(acknowledged.Order().Chunk(1));
        await cluster.ShouldHaveEverywhereAsync("SELECT number FROM payments ORDER BY number", expected);

        async Task PayAsync(int n)
        {
            await cluster.ShouldAcceptAsync(
                n % 3,
                $$"""{"command":"exec","query":"INSERT INTO payments VALUES ({{n}})","id":"pay-{{n}}"}"""
            );
            acknowledged.Add(n);
        }

        async Task<int> PayUntilKilledAsync(int node)
        {
            for (var number = node; ; number += 3)
            {
                try
                {
                    await PayAsync(number);
                }
                catch (Exception e) when (e is HttpRequestException or IOException)
                {
                    return number;
                }
            }
        }
    }

    [Fact]
    public async Task A_node_without_a_majority_commits_nothing_but_reads_and_keeps_offline_writes()
    {
        await cluster.WriteAsync(node: 0, "CREATE TABLE sales AS SELECT 'tea' AS article");
        await cluster.ShouldHaveEverywhereAsync("SELECT * FROM sales", """[["tea"]]""");
        cluster[0].Kill();
        cluster[1].Kill();

        var write = await cluster[2].PostAsync("""{"command":"exec","query":"UPDATE sales SET article = article","timeout_ms":500}""");
        write.Code.Should().BeOneOf("no_quorum", "outcome_unknown", "timeout");
        var strong = await cluster[2].PostAsync("""{"command":"query","query":"SELECT 1","consistency":"strong","timeout_ms":500}""");
        strong.Code.Should().BeOneOf("no_quorum", "timeout");

        var offline = await cluster.SendAsync(node: 2, """{"command":"exec","query":"INSERT INTO sales VALUES ('jam')","offline":true}""");
        offline.Status.Should().Be(202, "the node answered {0}", offline.Text);
        (await ReadAsync("local")).Rows.Should().Be("""[["tea"]]""");
        (await ReadAsync("tentative")).Rows.Should().Be("""[["tea"],["jam"]]""");

        await cluster.StartStoppedNodesAsync();
        await cluster.WaitUntilAsync("the outbox is empty", async () =>
            (await cluster[2].GetAsync("/outbox")).Json.GetProperty("writes").GetArrayLength() == 0
        );
        await cluster.ShouldHaveEverywhereAsync("SELECT * FROM sales", """[["tea"],["jam"]]""");

        Task<Answer> ReadAsync(string level) =>
            cluster.ShouldAcceptAsync(node: 2, $$"""{"command":"query","query":"SELECT * FROM sales","consistency":"{{level}}"}""");
    }

    [Fact]
    public async Task A_node_whose_file_was_changed_repairs_itself()
    {
        await cluster.WriteAsync(node: 0, "CREATE TABLE prices AS SELECT 100 AS cents");
        await cluster.ShouldHaveEverywhereAsync("SELECT cents FROM prices", "[[100]]");
        cluster[1].Kill();
        using (var file = new SqliteConnection($"Data Source={cluster[1].DatabasePath};Pooling=False"))
        {
            file.Open();
            using var change = new SqliteCommand("UPDATE prices SET cents = 1", file);
            change.ExecuteNonQuery().Should().Be(1);
        }

        await cluster.StartStoppedNodesAsync();

        await cluster.WaitUntilAsync("node 1 has the right value again", async () =>
            await cluster[1].LocalQueryAsync("SELECT cents FROM prices") is { IsOk: true, Rows: "[[100]]" }
        );
        await cluster.ShouldHaveEverywhereAsync("SELECT cents FROM prices", "[[100]]");
        cluster[1].QuarantineFiles.Should().NotBeEmpty("the changed file is kept");
    }

    [Fact]
    public async Task A_fourth_node_joins_with_all_data_and_leaves_again()
    {
        await cluster.WriteAsync(node: 0, "CREATE TABLE arrivals AS SELECT 'before' AS time");
        var fourth = cluster.Processes.Add(3, "--join", $"{cluster[0].Address}");
        fourth.Authenticate(OperatedCluster.AdminToken);

        await cluster.StartStoppedNodesAsync();
        await cluster.Processes.WaitForMembersAsync("0 1 2 3");
        await cluster.WriteAsync(node: 3, "INSERT INTO arrivals VALUES ('after')");
        await cluster.ShouldHaveEverywhereAsync("SELECT time FROM arrivals", """[["before"],["after"]]""");

        await cluster.RunToolAsync("members", "remove", "3");
        cluster.Processes.Forget(fourth);
        await cluster.Processes.WaitForMembersAsync("0 1 2");
    }

    [Fact]
    public async Task Every_node_requires_a_valid_token()
    {
        const string Read = """{"command":"query","query":"SELECT 1"}""";
        await cluster.ShouldHaveEverywhereAsync("SELECT 1", "[[1]]");
        using var anonymous = new HttpClient(new SocketsHttpHandler { UseProxy = false });

        foreach (var node in cluster.Processes.Nodes)
        {
            using var response = await anonymous.PostAsync(new Uri(node.Address, "/query"), new StringContent(Read));
            response.StatusCode.Should().Be(HttpStatusCode.Unauthorized);
            await cluster.ShouldRefuseAsync(node.Id, Read, 401, "unauthorized", token: "a-token-that-was-never-created");
        }
    }

    [Fact]
    public async Task A_token_allows_only_its_role_until_it_is_revoked()
    {
        const string Read = """{"command":"query","query":"SELECT total FROM reports"}""";
        await cluster.WriteAsync(node: 0, "CREATE TABLE reports AS SELECT 7 AS total");
        var token = (await cluster.RunToolAsync("token", "create", "auditor", "--role", "read")).Trim();
        await cluster.ShouldHaveEverywhereAsync("SELECT total FROM reports", "[[7]]");

        (await cluster.ShouldAcceptAsync(node: 1, Read, token)).Rows.Should().Be("[[7]]");
        await cluster.ShouldRefuseAsync(node: 1, """{"command":"exec","query":"DELETE FROM reports"}""", 403, "forbidden", token);

        await cluster.RunToolAsync("token", "revoke", "auditor");
        await cluster.WaitUntilAsync("node 1 rejects the token", async () =>
            (await cluster.SendAsync(node: 1, Read, token)).Code == "unauthorized"
        );
        await cluster.ShouldHaveEverywhereAsync("SELECT total FROM reports", "[[7]]");
    }
}
