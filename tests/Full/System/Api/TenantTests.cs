using System.Net.Http.Headers;
using DistDb.Tests.Support;

namespace DistDb.Tests.System.Api;

/// <summary>A node whose clients have tokens for their own databases.</summary>
public sealed class TenantTests(TenantTests.Fixture fixture) : IClassFixture<TenantTests.Fixture>
{
    private const string Admin = GuardedCluster.Admin;

    [Fact]
    public async Task Tokens_of_a_dropped_database_are_not_valid_for_a_new_one()
    {
        var only = await CreateTenantAsync("gone");
        await CreateTenantAsync("gone_not");
        var both = await CreateTokenAsync("both", "gone", "gone_not");
        (await SelectAsync(both, "gone")).IsOk.Should().BeTrue();

        await DoAsync("/query", """{"command":"drop_db","database":"gone"}""");
        await DoAsync("/query", """{"command":"create_db","database":"gone"}""");

        (await SelectAsync(only, "gone")).Code.Should().Be("unauthorized");
        (await SelectAsync(both, "gone")).Code.Should().Be("forbidden");
        (await SelectAsync(both, "main")).Code.Should().Be("forbidden");
        (await SelectAsync(both, "gone_not")).IsOk.Should().BeTrue();
    }

    [Theory]
    [InlineData("status", "disk_free_bytes")]
    [InlineData("cluster", "open_files")]
    [InlineData("metrics", "process_")]
    [InlineData("metrics", "dotnet_thread")]
    public async Task Tenants_do_not_see_details_of_the_machine(string route, string detail)
    {
        var answer = await SendAsync(await CreateTokenAsync(detail, "main"), "/" + route);
        answer.Status.Should().Be(200);
        answer.Text.Should().NotContain(detail);
        (await SendAsync(Admin, "/" + route)).Text.Should().Contain(detail);
    }

    [Fact]
    public async Task Tenant_cannot_open_all_transactions()
    {
        var (greedy, other) = (await CreateTenantAsync("opener"), await CreateTenantAsync("beginner"));
        var count = 0;
        while ((await SendAsync(greedy, "/transactions", """{"database":"opener"}""")) is { IsOk: true })
        {
            (++count).Should().BeLessThan(1000);
        }

        count.Should().Be(500);
        (await SendAsync(other, "/transactions", """{"database":"beginner"}""")).IsOk.Should().BeTrue();
    }

    [Fact]
    public async Task Tenant_cannot_open_all_change_feeds()
    {
        var (greedy, other) = (await CreateTenantAsync("follower"), await CreateTenantAsync("reader"));
        var address = fixture.Cluster.Master.Address;
        List<EventStream> feeds = [];
        try
        {
            while (feeds.Count < 250)
            {
                feeds.Add(await EventStream.OpenAsync(address, "/changes?database=follower", token: greedy));
            }

            (await SendAsync(greedy, "/changes?database=follower")).Code.Should().Be("overloaded");
            feeds.Add(await EventStream.OpenAsync(address, "/changes?database=reader", token: other));
            (await feeds[^1].NextAsync()).Should().NotBeNull();
        }
        finally
        {
            feeds.ForEach(feed => feed.Dispose());
        }
    }

    [Fact]
    public async Task Tenant_cannot_use_all_memory_for_requests()
    {
        const string Query = """
            {"command":"query","database":"main","max_rows":100,"query":"SELECT zeroblob(100000) FROM json_each('[1,2,3,4,5,6,7]')"}
            """;
        (await SendAsync(await CreateTokenAsync("hungry", "main"), "/query", Query)).Code.Should().Be("overloaded");
        await DoAsync("/query", Query);
    }

    [Fact]
    public async Task Full_database_rejects_new_rows_until_others_are_deleted()
    {
        const string Insert = "INSERT INTO t VALUES (zeroblob(600000))";
        var token = await CreateTenantAsync("filled");
        await ExecAsync(null, "CREATE TABLE t(a)", "CREATE VIEW v AS SELECT 1 AS a");
        await ExecAsync(null, "CREATE TRIGGER g INSTEAD OF DELETE ON v BEGIN INSERT INTO t VALUES (zeroblob(900000)); END");

        // The change feed still has the deleted rows.
        await ExecAsync(null, Insert, "DELETE FROM t", Insert, "DELETE FROM t", Insert);
        await ExecAsync("too_large", Insert);

        // A trigger can exceed the limit, but not by much.
        await ExecAsync(null, "DELETE FROM v");
        await ExecAsync("too_large", "DELETE FROM v", "INSERT INTO t VALUES (1)", "CREATE TABLE u(a)");
        await ExecAsync(null, "DELETE FROM t WHERE 0", "DROP TRIGGER g", "VACUUM", "DELETE FROM t", Insert);
        (await SelectAsync(token, "filled")).IsOk.Should().BeTrue();

        async Task ExecAsync(string? code, params string[] statements)
        {
            foreach (var sql in statements)
            {
                var answer = await SendAsync(token, "/query", $$"""{"command":"exec","query":"{{sql}}","database":"filled"}""");
                (answer.IsOk ? null : answer.Code).Should().Be(code, $"{sql}: {answer.Text}");
            }
        }
    }

    private Task<Answer> SelectAsync(string token, string database) =>
        SendAsync(token, "/query", $$"""{"command":"query","query":"SELECT 1","database":"{{database}}"}""");

    private async Task<string> CreateTenantAsync(string name)
    {
        await DoAsync("/query", $$"""{"command":"create_db","database":"{{name}}"}""");
        return await CreateTokenAsync(name, name);
    }

    private async Task<string> CreateTokenAsync(string name, params string[] databases) =>
        (await DoAsync("/tokens", $$"""{"name":"{{name}}","role":"schema","databases":["{{string.Join("\",\"", databases)}}"]}"""))
            .Json.GetProperty("token")
            .GetString()!;

    private async Task<Answer> DoAsync(string path, string body)
    {
        var answer = await SendAsync(Admin, path, body);
        answer.IsOk.Should().BeTrue(answer.Text);
        return answer;
    }

    private Task<Answer> SendAsync(string token, string path, string? body = null) =>
        fixture.Cluster.Master.SendAsync(
            new(body is null ? HttpMethod.Get : HttpMethod.Post, path)
            {
                Content = body is null ? null : new StringContent(body),
                Headers = { Authorization = new AuthenticationHeaderValue("Bearer", token) },
            }
        );

    public sealed class Fixture : IAsyncLifetime
    {
        internal ProcessCluster Cluster { get; } =
            ProcessCluster.Create(
                0,
                _ =>
                    [
                        "--max-body",
                        "65536",
                        "--max-database",
                        "1048576",
                        "--request-memory",
                        "1000000",
                        "--transaction-idle",
                        "1h",
                        "--transaction-timeout",
                        "1h",
                    ],
                _ => new Dictionary<string, string> { ["DISTDB_TOKEN"] = Admin }
            );

        public async ValueTask InitializeAsync()
        {
            Cluster.StartAll();
            await Cluster.WaitUntilReadyAsync();
        }

        public async ValueTask DisposeAsync() => await Cluster.DisposeAsync();
    }
}
