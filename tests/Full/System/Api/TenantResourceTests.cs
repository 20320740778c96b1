using System.Text.Json;
using DistDb.Data.Calls;
using DistDb.Tests.Support;

namespace DistDb.Tests.System.Api;

/// <summary>Whatever a client makes a node hold counts against a limit.</summary>
public sealed class TenantResourceTests
{
    [Fact]
    public async Task Temporary_tables_and_sorts_are_limited_by_the_size_of_a_database()
    {
        const string Rows = "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT {0}) SELECT randomblob(100000) AS a FROM n";
        await using var cluster = await ProcessCluster.StartAsync(0, "--max-database", "5000000");
        var (node, large, small) = (cluster.Master, Rows.Replace("{0}", "1000"), Rows.Replace("{0}", "100"));

        foreach (var fill in new[] { [large], Enumerable.Repeat(small, 10).ToArray() })
        {
            var statements = fill.Select(rows => $"INSERT INTO draft {rows}")
                .Prepend("CREATE TEMP TABLE draft (a)")
                .Select(query => new { query });
            (await node.PostAsync(JsonSerializer.Serialize(new { command = "exec", transaction = statements })))
                .Detail.Should()
                .Contain("4 times --max-database");
            (await node.PostAsync("/transactions", JsonSerializer.Serialize(new { mode = "immediate", statements })))
                .Detail.Should()
                .Contain("4 times --max-database");
        }

        (await node.QueryAsync($"SELECT count(DISTINCT a) FROM ({large})")).Code.Should().Be("too_large");
        (await node.QueryAsync($"SELECT count(DISTINCT a) FROM ({small})")).Rows.Should().Be("[[100]]");
        (await node.ExecAsync("CREATE TABLE t (a)")).IsOk.Should().BeTrue();
    }

    [Fact]
    public async Task The_pages_that_savepoints_keep_are_limited()
    {
        await using var cluster = await ProcessCluster.StartAsync(0, "--max-database", "5000000");
        var node = cluster.Master;
        await node.ExecAsync(
            "CREATE TABLE t AS WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 1800) SELECT randomblob(999) AS a FROM n"
        );

        var statements = Enumerable
            .Range(0, 400)
            .Select(i => new { query = i % 2 == 0 ? "SAVEPOINT s" : "UPDATE t SET a = randomblob(999)" });
        (await node.PostAsync("/transactions", JsonSerializer.Serialize(new { mode = "immediate", statements })))
            .Text.Should()
            .Contain("4 times --max-database");
    }

    [Fact]
    public async Task A_revocation_does_not_wait_behind_a_flood_of_saved_queries()
    {
        await using var cluster = ProcessCluster.Create(0, _ => [], _ => Tenant.Environment);
        cluster.Master.Authenticate(GuardedCluster.Admin);
        cluster.StartAll();
        await cluster.WaitUntilReadyAsync();
        var created = await cluster.Master.PostAsync("/tokens", """{"name":"flood","role":"write","databases":["main"]}""");
        using var http = new HttpClient { BaseAddress = cluster.Master.Address };
        http.DefaultRequestHeaders.Authorization = new("Bearer", created.Json.GetProperty("token").GetString());

        await Wait.UntilAsync("the token exceeds its share", async () =>
            (await Task.WhenAll(Flood())).Any(text => text.Contains("changes of saved"))
        );
        var flood = Flood();
        (await cluster.Master.DeleteAsync("/tokens/flood")).IsOk.Should().BeTrue();
        await Task.WhenAll(flood);

        List<Task<string>> Flood() => [.. Enumerable.Range(0, 100).Select(_ => SaveAsync())];

        async Task<string> SaveAsync()
        {
            using var response = await http.PutAsync("/saved-queries", new StringContent("""{"name":"q","query":"SELECT 1"}"""));
            return await response.Content.ReadAsStringAsync();
        }
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Errors_keep_the_places_of_their_calls_until_the_client_reads_or_closes(bool closes)
    {
        await using var cluster = await ProcessCluster.StartAsync(0, "--max-requests", "50");
        using var client = await RawCallClient.OpenAsync(cluster.Master.Address);
        var number = 0u;

        await Wait.UntilAsync("the node is full", async () =>
        {
            // Fewer than the limit, and only after the node has answered, so that running queries alone do not fill it.
            const string Sql = "SELECT json_extract('1', replace(format('%4000d', 1), ' ', char(8364)))";
            await client.SendAsync([.. Enumerable.Range(0, 25).SelectMany(_ => RawCallClient.Query(++number, Sql))]);
            return (await cluster.Master.QueryAsync("SELECT 1")).Code == "overloaded" && number > 100;
        });

        await (closes ? client.CloseOutputAsync() : Task.CompletedTask);
        for (var i = 0; i < number && !closes; i++)
        {
            (await client.ReadAsync())!.Value.Kind.Should().Be(FrameKind.Error);
        }

        await Wait.UntilAsync("the places are free", async () => (await cluster.Master.QueryAsync("SELECT 1")).IsOk);
    }

    [Fact]
    public async Task Each_of_many_oversized_calls_in_one_read_gets_its_error()
    {
        await using var cluster = await ProcessCluster.StartAsync(0);
        using var client = await RawCallClient.OpenAsync(cluster.Master.Address);

        await client.SendAsync([
            .. Enumerable.Range(1, 5000).SelectMany(i => RawCallClient.Bytes(Frame.OfByteCount(FrameKind.Long, (uint)i, 1 << 30))),
        ]);

        for (var i = 1u; i <= 5000; i++)
        {
            (await client.ReadAsync())!.Value.Call.Should().Be(i);
        }
    }

    [Fact]
    public async Task Tokens_are_listed_in_pages()
    {
        await using var cluster = ProcessCluster.Create(0, _ => [], _ => Tenant.Environment);
        cluster.StartAll();
        cluster.Master.Authenticate(GuardedCluster.Admin);
        await cluster.WaitUntilReadyAsync();
        await cluster.Master.PostAsync("/tokens", """{"name":"a","role":"read"}""");

        var first = (await cluster.Master.GetAsync("/tokens?limit=1")).Json;
        var second = await cluster.Master.GetAsync($"/tokens?limit=1&from={first.GetProperty("next")}");

        first.GetProperty("tokens").EnumerateArray().Single().GetProperty("name").GetString().Should().Be("a");
        second.Text.Should().Contain("\"name\":\"initial\"").And.NotContain("\"next\":\"");
        (await cluster.Master.GetAsync("/tokens?limit=0")).Code.Should().Be("bad_request");
    }
}
