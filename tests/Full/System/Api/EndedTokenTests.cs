using System.Collections.Concurrent;
using DistDb.Node.Host;
using DistDb.Node.Raft;
using DistDb.Tests.Support;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.Logging;

namespace DistDb.Tests.System.Api;

/// <summary>Tokens that end while their requests run. The node is in this process, so that a test can act at an exact moment.</summary>
public sealed class EndedTokenTests(EndedTokenTests.Fixture fixture) : IClassFixture<EndedTokenTests.Fixture>
{
    private const string Endless = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT count(*) FROM n";

    private TokenClient Admin => fixture.Admin;

    [Theory]
    [InlineData(true, Traits = ["Suite", "large"])]
    [InlineData(false)]
    public async Task Every_route_returns_401_and_changes_nothing_if_the_token_ends_during_the_request(bool expires)
    {
        using var backup = await Admin.BeginAsync(new(HttpMethod.Get, "/backup/shop"));
        var file = await backup.Content.ReadAsByteArrayAsync();
        var before = await DescribeAsync();
        for (var i = 0; i < TenantRoutes.Create("", "", file).Count; i++)
        {
            var client = await Admin.CreateAsync("ending", "admin", ""","expires_in_s":3600""");
            var transaction = (await client.DoAsync("POST", "/transactions", """{"database":"shop"}"""))
                .Json.GetProperty("id")
                .GetString()!;
            var activity = (await client.GetAsync("/activity")).Json.GetProperty("activity")[0].GetProperty("id").GetString()!;
            var (route, request) = TenantRoutes.Create(transaction, activity, file)[i];
            fixture.AfterAdmission[client.Token] = async () =>
            {
                if (expires)
                {
                    fixture.Clock.Offset += TimeSpan.FromHours(1);
                    return;
                }

                // A new token with the same name must not count.
                await Admin.RevokeAsync("ending");
                await Admin.CreateAsync("ending", "admin");
            };

            var answer = await client.SendAsync(request);

            fixture.AfterAdmission.Should().NotContainKey(client.Token, "{0} was admitted", route);
            answer.Status.Should().Be(401, "the token has ended during {0}: {1}", route, answer.Text);
            answer.Text.Should().Contain(expires ? "has expired" : "was revoked");
            await Admin.RevokeAsync("ending");
        }

        (await DescribeAsync()).Should().Equal(before);
    }

    [Theory]
    [InlineData("/query", $$"""{"command":"query","query":"{{Endless}}"}""")]
    [InlineData("/query", $$"""{"command":"exec","query":"INSERT INTO t {{Endless}}"}""")]
    [InlineData("/query", $$"""{"command":"exec","offline":true,"query":"INSERT INTO t {{Endless}}"}""")]
    [InlineData("/transactions", $$"""{"mode":"read_only","statements":[{"query":"{{Endless}}"}]}""")]
    [InlineData("/transactions", $$"""{"mode":"immediate","statements":[{"query":"INSERT INTO t {{Endless}}"}]}""")]
    [InlineData("/v3/pipeline", $$"""{"requests":[{"type":"sequence","sql":"{{Endless}}"},{"type":"sequence","sql":"SELECT 1"}]}""")]
    [InlineData("/v3/pipeline", $$"""{"requests":[{"type":"sequence","sql":"DELETE FROM t; {{Endless}}"}]}""")]
    [InlineData("/v3/pipeline", $$"""{"requests":[{"type":"sequence","sql":"DELETE FROM t; BEGIN; INSERT INTO t {{Endless}}"}]}""")]
    public async Task A_revocation_ends_a_running_statement(string path, string body)
    {
        var name = Guid.NewGuid().ToString("N");
        var running = (await Admin.CreateAsync(name, "write")).PostAsync(path, body);
        await Wait.UntilAsync("it runs", async () =>
            (await Admin.GetAsync("/activity")).Text.Contains("RECURSIVE", StringComparison.Ordinal)
        );

        await Admin.RevokeAsync(name);

        (await running).Status.Should().Be(401, (await running).Text);
        await Admin.RunAsync("DELETE FROM t", "main");
        await Wait.ForAsync(async () => (await Admin.GetAsync("/activity")).Text.Should().NotContain(name));
    }

    [Fact]
    public async Task A_revocation_ends_a_write_that_waits_for_another_tenant()
    {
        var begun = await Admin.DoAsync("POST", "/transactions", """{"mode":"immediate"}""");
        var waiting = (await Admin.CreateAsync("waiter", "write")).PostAsync("/query", """{"command":"exec","query":"DELETE FROM t"}""");
        await Wait.UntilAsync("it waits", async () =>
            (await Admin.GetAsync("/activity")).Text.Contains("waiter", StringComparison.Ordinal)
        );

        await Admin.RevokeAsync("waiter");

        (await waiting).Code.Should().Be("unauthorized");
        await Admin.DoAsync("POST", $"/transactions/{begun.Json.GetProperty("id")}", """{"rollback":true}""");
    }

    [Fact]
    public async Task A_revocation_breaks_a_response_that_has_begun()
    {
        const string Rows =
            """{"command":"query","query":"WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT i FROM n"}""";
        var client = await Admin.CreateAsync("streamer", "read");
        using var response = await client.BeginAsync(new(HttpMethod.Post, "/query") { Content = new StringContent(Rows) });

        await Admin.RevokeAsync("streamer");

        await Wait.ForAsync(async () => (await Admin.GetAsync("/activity")).Text.Should().NotContain("streamer"));
        await response.Content.Awaiting(content => content.CopyToAsync(Stream.Null)).Should().ThrowAsync<HttpRequestException>();
    }

    [Fact]
    public async Task An_admin_that_revokes_its_own_token_is_told_that_it_succeeded() =>
        await (await Admin.CreateAsync("leaving", "admin")).RevokeAsync("leaving");

    [Fact]
    public async Task Streams_and_transactions_do_not_continue_in_a_later_database_with_their_name()
    {
        await Admin.RunAsync("CREATE DATABASE again");
        const string Select = """ "requests":[{"type":"sequence","sql":"SELECT 1"},{"type":"sequence","sql":"CREATE TABLE u(a)"}]""";
        var baton = (await Admin.DoAsync("POST", "/db/again/v3/pipeline", $"{{{Select}}}")).Json.GetProperty("baton");
        var seen = (await Admin.RunAsync("INSERT INTO u VALUES (1)", "again")).Index;
        List<string> transactions = [];
        foreach (var mode in (string[])["deferred", "concurrent", "read_only"])
        {
            var begun = await Admin.DoAsync("POST", "/transactions", $$"""{"database":"again","mode":"{{mode}}"}""");
            transactions.Add($"/transactions/{begun.Json.GetProperty("id")}");
        }

        await Admin.RunAsync("DROP DATABASE again");
        await Admin.RunAsync("CREATE DATABASE again");

        var results = (await Admin.DoAsync("POST", "/db/again/v3/pipeline", $$"""{"baton":"{{baton}}",{{Select}}}""")).Json.GetProperty(
            "results"
        );
        results.EnumerateArray().Should().OnlyContain(result => result.ToString().Contains("no_such_database", StringComparison.Ordinal));
        foreach (var path in transactions)
        {
            (await Admin.PostAsync(path, """{"statements":[{"query":"SELECT 1"}]}""")).Code.Should().Be("no_such_database");
        }

        (await Admin.GetAsync($"/changes?database=again&from={seen}")).Code.Should().Be("changes_gone");
        await Admin.RunAsync("DROP DATABASE again");
    }

    [Fact]
    public async Task A_request_that_was_admitted_for_a_dropped_database_does_not_read_the_next_one()
    {
        await Admin.RunAsync("CREATE DATABASE passed");
        var client = await Admin.CreateAsync("two", "read", ""","databases":["passed","main"]""");
        fixture.AfterAdmission[client.Token] = async () =>
        {
            await Admin.RunAsync("DROP DATABASE passed");
            await Admin.RunAsync("CREATE DATABASE passed");
        };

        (await client.PostAsync("/query", """{"command":"query","database":"passed","query":"SELECT 1"}""")).Code.Should().Be("forbidden");
        await client.RunAsync("SELECT 1", "main");
    }

    /// <summary>What the requests of <see cref="TenantRoutes"/> could change.</summary>
    private async Task<List<string>> DescribeAsync()
    {
        List<string> state = [(await Admin.RunAsync("SELECT * FROM t")).Rows, (await Admin.RunAsync("SELECT * FROM t", "main")).Rows];
        foreach (var path in (string[])["/saved-queries", "/log-level", "/cluster/settings", "/cluster/members"])
        {
            state.Add((await Admin.DoAsync("GET", path)).Text);
        }

        // Not their last uses, which change with each request.
        var tokens = (await Admin.DoAsync("GET", "/tokens")).Json.GetProperty("tokens").EnumerateArray();
        state.AddRange(tokens.Select(token => string.Concat(token.EnumerateObject().Where(field => field.Name != "last_used"))));
        (await Admin.DoAsync("GET", "/databases")).Text.Should().NotContain("intruder");
        return state;
    }

    public sealed class Fixture : IAsyncLifetime
    {
        private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("distdb-identity-");
        private WebApplication _app = null!;

        internal TokenClient Admin { get; private set; } = null!;

        internal ShiftedClock Clock { get; } = new();

        /// <summary>What happens between the admission of a token's next request and its endpoint.</summary>
        internal ConcurrentDictionary<string, Func<Task>> AfterAdmission { get; } = [];

        public async ValueTask InitializeAsync()
        {
            var (port, settings, hour) = (FreePorts.Find(1), TestSettings.In(_folder.FullName), TimeSpan.FromHours(1));
            var address = new Uri($"http://127.0.0.1:{port}");
            _app = NodeProcess.Build(
                settings with
                {
                    Location = settings.Location with
                    {
                        Port = port,
                        Addresses = new Dictionary<NodeId, Uri> { [new(0)] = address },
                    },
                    Secrets = settings.Secrets with { InitialToken = GuardedCluster.Admin },
                    LogLevel = LogLevel.Critical,
                    Replication = new()
                    {
                        RequestTimeout = hour,
                        Runtime = new(Clock),
                        Transactions = new() { Idle = hour, Timeout = hour },
                    },
                }
            );
            _app.Use(
                async (context, next) =>
                {
                    if (AfterAdmission.TryRemove(context.Request.Headers.Authorization.ToString().Split(' ')[^1], out var action))
                    {
                        await action();
                    }

                    await next(context);
                }
            );
            await _app.StartAsync();
            Admin = new(address, GuardedCluster.Admin);
            await Wait.UntilAsync("the node is ready", async () => (await Admin.GetAsync("/health/ready")).IsOk);
            await Admin.RunAsync("CREATE DATABASE shop");
            await Admin.RunAsync("CREATE TABLE t(a)");
            await Admin.RunAsync("CREATE TABLE t(a)", "main");
            await Admin.DoAsync("PUT", "/saved-queries", """{"name":"saved","query":"SELECT 1","database":"shop"}""");
            await Admin.CreateAsync("bystander", "read");
        }

        public async ValueTask DisposeAsync()
        {
            await _app.StopAsync();
            await _app.DisposeAsync();
            _folder.Delete(recursive: true);
        }
    }

    /// <summary>Shifts the time of day, but no timers.</summary>
    internal sealed class ShiftedClock : TimeProvider
    {
        public TimeSpan Offset { get; set; }

        public override DateTimeOffset GetUtcNow() => base.GetUtcNow() + Offset;
    }
}
