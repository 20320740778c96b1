using System.Net.Http.Headers;
using System.Text.Json;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Commands;
using DistDb.Node.Host;
using DistDb.Tests.Support;
using Microsoft.AspNetCore.Routing;

namespace DistDb.Tests.System.Api;

/// <summary>
/// Tests every route with every kind of client. New routes must be added here; the list is compared with the web server's routes.
/// </summary>
public sealed class RouteAccessTests(GuardedCluster guarded) : IClassFixture<GuardedCluster>
{
    /// <summary>The route, the required role (null for none), and a path and body to test it with.</summary>
    private static readonly (string Route, TokenRole? Needed, string Path, string? Body)[] _routes =
    [
        ("GET /", null, "/", null),
        ("GET /assets/{name}", null, "/assets/nothing.js", null),
        ("GET /events", TokenRole.Read, "/events", null),
        ("GET /access", TokenRole.Read, "/access", null),
        ("POST /", TokenRole.Read, "/", """{"command":"query","query":"SELECT 1"}"""),
        ("POST /query", TokenRole.Read, "/query", """{"command":"query","query":"SELECT 1"}"""),
        ("POST /transactions", TokenRole.Read, "/transactions", "{}"),
        ("POST /transactions/{id}", TokenRole.Read, "/transactions/none", """{"commit":true}"""),
        ("GET /calls", TokenRole.Read, "/calls", null),
        ("GET /version", null, "/version", null),
        ("POST /v1/execute", TokenRole.Read, "/v1/execute", """{"stmt":{"sql":"SELECT 1"}}"""),
        ("POST /v1/batch", TokenRole.Read, "/v1/batch", """{"batch":{"steps":[]}}"""),
        ("GET /db/{database}/version", null, "/db/main/version", null),
        ("POST /db/{database}/v1/execute", TokenRole.Read, "/db/main/v1/execute", """{"stmt":{"sql":"SELECT 1"}}"""),
        ("POST /db/{database}/v1/batch", TokenRole.Read, "/db/main/v1/batch", """{"batch":{"steps":[]}}"""),
        ("POST /db/{database}", TokenRole.Read, "/db/main", """{"statements":["SELECT 1"]}"""),
        ("GET /v2", null, "/v2", null),
        ("POST /v2/pipeline", TokenRole.Read, "/v2/pipeline", """{"requests":[{"type":"close"}]}"""),
        ("GET /v3", null, "/v3", null),
        ("POST /v3/pipeline", TokenRole.Read, "/v3/pipeline", """{"requests":[{"type":"close"}]}"""),
        ("POST /v3/cursor", TokenRole.Read, "/v3/cursor", """{"batch":{"steps":[]}}"""),
        ("GET /db/{database}/v2", null, "/db/main/v2", null),
        ("POST /db/{database}/v2/pipeline", TokenRole.Read, "/db/main/v2/pipeline", """{"requests":[{"type":"close"}]}"""),
        ("GET /db/{database}/v3", null, "/db/main/v3", null),
        ("POST /db/{database}/v3/pipeline", TokenRole.Read, "/db/main/v3/pipeline", """{"requests":[{"type":"close"}]}"""),
        ("POST /db/{database}/v3/cursor", TokenRole.Read, "/db/main/v3/cursor", """{"batch":{"steps":[]}}"""),
        ("GET /db/{database}/{consistency}/v2", null, "/db/main/local/v2", null),
        (
            "POST /db/{database}/{consistency}/v2/pipeline",
            TokenRole.Read,
            "/db/main/local/v2/pipeline",
            """{"requests":[{"type":"close"}]}"""
        ),
        ("GET /db/{database}/{consistency}/v3", null, "/db/main/local/v3", null),
        (
            "POST /db/{database}/{consistency}/v3/pipeline",
            TokenRole.Read,
            "/db/main/local/v3/pipeline",
            """{"requests":[{"type":"close"}]}"""
        ),
        ("POST /db/{database}/{consistency}/v3/cursor", TokenRole.Read, "/db/main/local/v3/cursor", """{"batch":{"steps":[]}}"""),
        ("POST /db/{version}/{operation}", null, "/db/v3/pipeline", "{}"),
        ("GET /writes/{id}", TokenRole.Read, "/writes/none", null),
        ("GET /outbox", TokenRole.Write, "/outbox", null),
        ("POST /outbox/retry", TokenRole.Write, "/outbox/retry?id=none", ""),
        ("POST /outbox/discard", TokenRole.Write, "/outbox/discard?id=none", ""),
        ("GET /history", TokenRole.Admin, "/history", null),
        ("GET /changes", TokenRole.Read, "/changes", null),
        ("DELETE /changes", TokenRole.Admin, "/changes?table=none", null),
        ("GET /databases", TokenRole.Read, "/databases", null),
        ("GET /saved-queries", TokenRole.Read, "/saved-queries", null),
        ("PUT /saved-queries", TokenRole.Write, "/saved-queries", """{"name":"","query":"SELECT 1"}"""),
        ("DELETE /saved-queries", TokenRole.Write, "/saved-queries?name=none", null),
        ("GET /backup", TokenRole.Admin, "/backup", null),
        ("GET /backup/{database}", TokenRole.Write, "/backup/main", null),
        ("POST /import/{database}", TokenRole.Write, "/import/-no-name", "no file"),
        ("GET /imports/{id}", TokenRole.Write, "/imports/none", null),
        ("POST /restore/{database}", TokenRole.Admin, "/restore/-no-name", "no file"),
        ("GET /moves/{database}", TokenRole.Admin, "/moves/shop", null),
        ("POST /moves/{database}", TokenRole.Admin, "/moves/shop", """{"step":"-"}"""),
        ("GET /moves/{database}/copy", TokenRole.Admin, "/moves/shop/copy", null),
        ("PUT /moves/{database}/copy", TokenRole.Admin, "/moves/-no-name/copy", "no file"),
        ("GET /backups", TokenRole.Admin, "/backups", null),
        ("POST /backups/restore", TokenRole.Admin, "/backups/restore", "{}"),
        ("GET /cluster/samples", TokenRole.Read, "/cluster/samples", null),
        ("GET /openapi/v1.json", null, "/openapi/v1.json", null),
        ("GET /activity", TokenRole.Read, "/activity", null),
        ("DELETE /activity/{id}", TokenRole.Read, "/activity/none", null),
        ("GET /statements", TokenRole.Read, "/statements", null),
        ("POST /statements/plan", TokenRole.Read, "/statements/plan", """{"sql":"SELECT 1"}"""),
        ("GET /metrics", TokenRole.Read, "/metrics", null),
        ("GET /status", TokenRole.Read, "/status", null),
        ("GET /cluster", TokenRole.Read, "/cluster", null),
        ("GET /health", null, "/health", null),
        ("GET /health/live", null, "/health/live", null),
        ("GET /health/ready", null, "/health/ready", null),
        ("GET /log-level", TokenRole.Read, "/log-level", null),
        ("PUT /log-level", TokenRole.Admin, "/log-level", """{"level":"information"}"""),
        ("GET /cluster/members", TokenRole.Read, "/cluster/members", null),
        ("POST /cluster/members", TokenRole.Admin, "/cluster/members", """{"id":99,"address":"http://127.0.0.1:1"}"""),
        ("DELETE /cluster/members/{id:int}", TokenRole.Admin, "/cluster/members/99", null),
        ("POST /cluster/promote", TokenRole.Admin, "/cluster/promote", """{"id":99}"""),
        ("POST /cluster/reset-time", TokenRole.Admin, "/cluster/reset-time", null),
        ("GET /cluster/settings", TokenRole.Read, "/cluster/settings", null),
        ("PUT /cluster/settings", TokenRole.Admin, "/cluster/settings", """{"schema_changes":"-"}"""),
        ("POST /cluster/verify", TokenRole.Admin, "/cluster/verify", "{}"),
        ("GET /tokens", TokenRole.Admin, "/tokens", null),
        ("POST /tokens", TokenRole.Admin, "/tokens", """{"name":"-","role":"read"}"""),
        ("DELETE /tokens/{name}", TokenRole.Admin, "/tokens/nobody", null),
        ("POST /tokens/init", null, "/tokens/init", ""),
    ];

    /// <summary>
    /// Commands with the role that they require, which may be higher than the route's. With a lower role, they are rejected and have no
    /// effect.
    /// </summary>
    public static IEnumerable<ITheoryDataRow> Commands =>
        new TheoryData<string, TokenRole>
        {
            { """{"command":"query","query":"SELECT * FROM t"}""", TokenRole.Read },
            { """{"command":"search","table":"t"}""", TokenRole.Read },
            { """{"command":"query","query":"WITH x AS (SELECT 1) SELECT * FROM x /* INSERT */"}""", TokenRole.Read },
            { """{"command":"exec","query":"INSERT INTO t VALUES (1)"}""", TokenRole.Write },
            { """{"command":"query","query":"INSERT INTO t VALUES (1) RETURNING a"}""", TokenRole.Write },
            {
                """{"command":"query","query":"/* SELECT */ WITH x AS (SELECT 1) INSERT INTO t SELECT * FROM x RETURNING a"}""",
                TokenRole.Write
            },
            { """{"command":"run","query":"-- SELECT\n DELETE FROM t"}""", TokenRole.Write },
            { """{"command":"exec","transaction":[{"query":"SELECT 1"}]}""", TokenRole.Write },
            { """{"command":"exec","transaction":[{"query":"SELECT 1"},{"query":"UPDATE t SET a = 1"}]}""", TokenRole.Write },
            { """{"command":"insert","table":"t","data":{"a":1}}""", TokenRole.Write },
            { """{"command":"update","table":"t","data":{"a":1},"all":true}""", TokenRole.Write },
            { """{"command":"delete","table":"t","all":true}""", TokenRole.Write },
            { """{"command":"exec","query":"CREATE TABLE IF NOT EXISTS u (a)"}""", TokenRole.Schema },
            { """{"command":"run","query":"CREATE TABLE IF NOT EXISTS u (a)"}""", TokenRole.Schema },
            { """{"command":"exec","query":"/* INSERT */ CREATE INDEX IF NOT EXISTS i ON t (a)"}""", TokenRole.Schema },
            { """{"command":"exec","query":"ANALYZE"}""", TokenRole.Schema },
            {
                """{"command":"exec","transaction":[{"query":"INSERT INTO t VALUES (1)"},{"query":"DROP TABLE IF EXISTS u"}]}""",
                TokenRole.Schema
            },
            { """{"command":"create_table","table":"u","columns":{"a":"int"},"if_not_exists":true}""", TokenRole.Schema },
            { """{"command":"drop_table","table":"u","if_exists":true}""", TokenRole.Schema },
            { """{"command":"exec","query":"CREATE DATABASE IF NOT EXISTS d"}""", TokenRole.Admin },
            { """{"command":"run","query":"CREATE DATABASE IF NOT EXISTS d"}""", TokenRole.Admin },
            { """{"command":"create_db","database":"d","if_not_exists":true}""", TokenRole.Admin },
            { """{"command":"drop_db","database":"d","if_exists":true}""", TokenRole.Admin },
            { """{"command":"exec","query":"DROP DATABASE IF EXISTS d"}""", TokenRole.Admin },
        };

    [Fact]
    public async Task Every_route_has_a_tested_access_rule()
    {
        var folder = Directory.CreateTempSubdirectory("distdb-routes-");
        try
        {
            await using var app = NodeProcess.Build(TestSettings.In(folder.FullName));
            var routes = ((IEndpointRouteBuilder)app).DataSources.SelectMany(d => d.Endpoints).OfType<RouteEndpoint>().ToList();
            routes.Should().OnlyContain(r => r.Metadata.GetMetadata<AccessRule>() != null, "a route without a rule is closed to everybody");
            var rules = routes.SelectMany(r =>
                r.Metadata.GetMetadata<IHttpMethodMetadata>()!
                    .HttpMethods.Select(method =>
                        ($"{method} /{r.RoutePattern.RawText!.Trim('/')}", r.Metadata.GetMetadata<AccessRule>()!.Needed)
                    )
            );
            rules.Should().BeEquivalentTo(_routes.Select(r => (r.Route, r.Needed)));
        }
        finally
        {
            folder.Delete(recursive: true);
        }
    }

    [Fact]
    public async Task Routes_reject_clients_without_the_required_role()
    {
        foreach (var (route, needed, path, body) in _routes)
        {
            foreach (var (client, token, role) in guarded.Clients)
            {
                foreach (var node in guarded.Cluster.Nodes)
                {
                    var answer = await SendAsync(node, new(route[..route.IndexOf(' ', StringComparison.Ordinal)]), path, body, token);
                    var what = $"{route} for {client} at node {node.Id}: {answer.Text}";
                    if (needed is null || role >= needed)
                    {
                        answer.Status.Should().NotBe(401, what).And.NotBe(403, what);
                    }
                    else
                    {
                        answer.Status.Should().Be(role is null ? 401 : 403, what);
                        answer.Code.Should().Be(role is null ? "unauthorized" : "forbidden", what);
                        answer.Detail.Should().Contain("Nothing was done").And.NotContain(token ?? "no token");
                    }
                }
            }
        }
    }

    [Theory]
    [MemberData(nameof(Commands))]
    internal async Task Commands_reject_clients_without_the_required_role(string body, TokenRole needed)
    {
        foreach (var (client, token, role) in guarded.Clients)
        {
            // The master and another node.
            foreach (var node in guarded.Cluster.Nodes.Take(2))
            {
                var answer = await SendAsync(node, HttpMethod.Post, "/query", body, token);
                if (role is null)
                {
                    answer.Code.Should().Be("unauthorized", $"for {client}: {answer.Text}");
                }
                else if (role < needed)
                {
                    answer.Code.Should().Be("forbidden", $"for {client}: {answer.Text}");
                    answer.Status.Should().Be(403);
                    answer.Detail.Should().Contain("requires a token with the role");
                }
                else if (needed >= TokenRole.Schema && node.Id > 0)
                {
                    answer.Code.Should().Be("not_master", $"for {client}: {answer.Text}");
                }
                else
                {
                    answer.IsOk.Should().BeTrue($"for {client}: {answer.Text}");
                }
            }
        }
    }

    [Fact]
    public async Task Unauthorized_responses_have_a_WWW_Authenticate_header()
    {
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false }) { BaseAddress = guarded.Cluster[1].Address };
        foreach (var header in (string?[])[null, "Bearer wrong", "Basic YTpi", "nonsense", "Bearer " + new string('x', 5000)])
        {
            using var request = new HttpRequestMessage(HttpMethod.Get, "/status");
            if (header is not null)
            {
                request.Headers.TryAddWithoutValidation("Authorization", header);
            }

            using var response = await http.SendAsync(request);
            ((int)response.StatusCode).Should().Be(401);
            response.Headers.WwwAuthenticate.Should().ContainSingle().Which.Scheme.Should().Be("Bearer");
        }
    }

    [Theory]
    [InlineData("/")]
    [InlineData("/db/main")]
    public async Task Rejections_have_the_member_that_the_JDBC_driver_reads(string path)
    {
        var answer = await SendAsync(guarded.Cluster[1], HttpMethod.Post, path, """{"statements":["DELETE FROM t"]}""", "wrong");

        answer.Json.GetProperty("error").GetString().Should().Contain("token is invalid");
    }

    [Fact]
    public async Task Unknown_routes_return_404_without_a_token()
    {
        (await guarded.Cluster[1].GetAsync("/nowhere")).Code.Should().Be("not_found");
        (await guarded.Cluster[1].DeleteAsync("/status")).Code.Should().Be("method_not_allowed");
        (await guarded.Cluster[1].GetAsync("/STATUS")).Code.Should().Be("unauthorized", "the same route in other letters");
        (await guarded.Cluster[1].GetAsync("/status/")).Code.Should().Be("unauthorized");
        (await guarded.Cluster[1].GetAsync("/health/../status")).Code.Should().Be("unauthorized");
        (await guarded.Cluster[1].GetAsync("/health/%2e%2e/status")).Status.Should().NotBe(200);
    }

    [Fact]
    public async Task Database_token_cannot_access_other_databases()
    {
        var token = guarded.Limited;
        var (here, there) = (guarded.Cluster[0], guarded.Cluster[2]);
        foreach (var node in (ProcessNode[])[here, there])
        {
            (await SendAsync(node, HttpMethod.Post, "/query", """{"command":"query","query":"SELECT 1","database":"shop"}""", token))
                .IsOk.Should()
                .BeTrue();
            (
                await SendAsync(
                    node,
                    HttpMethod.Post,
                    "/query",
                    """{"command":"insert","table":"t","data":{"a":1},"database":"SHOP"}""",
                    token
                )
            )
                .IsOk.Should()
                .BeTrue();
            foreach (
                var body in (string[])
                    [
                        """{"command":"query","query":"SELECT * FROM t"}""",
                        """{"command":"query","query":"SELECT * FROM t","database":"main"}""",
                        """{"command":"exec","query":"INSERT INTO t VALUES (1)","database":"other"}""",
                        """{"command":"search","table":"t","database":"main"}""",
                        """{"command":"insert","table":"t","data":{"a":1}}""",
                        """{"command":"create_db","database":"shop"}""",
                        """{"command":"query","query":"SELECT * FROM queries","database":"history_query"}""",
                        """{"command":"query","query":"SELECT 1","database":"nowhere"}""",
                    ]
            )
            {
                var answer = await SendAsync(node, HttpMethod.Post, "/query", body, token);
                answer.Code.Should().Be("forbidden", $"{body}: {answer.Text}");
            }

            (await SendAsync(node, HttpMethod.Get, "/history", null, token)).Code.Should().Be("forbidden", "it tells of all databases");
            var list = await SendAsync(node, HttpMethod.Get, "/databases", null, token);
            list.Json.GetProperty("databases").EnumerateArray().Select(d => d.GetProperty("name").GetString()).Should().Equal("shop");

            foreach (
                var sql in (string[])
                    [
                        "SELECT * FROM main.t2",
                        "ATTACH 'main.db' AS m",
                        "SELECT * FROM _distdb_requests",
                        "SELECT * FROM main._distdb_requests",
                        "SELECT count(*) FROM _DISTDB_REQUESTS",
                        "SELECT * FROM pragma_table_info('_distdb_requests') JOIN _distdb_requests",
                        "VACUUM INTO '/tmp/distdb-stolen.db'",
                    ]
            )
            {
                var answer = await SendAsync(
                    node,
                    HttpMethod.Post,
                    "/query",
                    JsonSerializer.Serialize(
                        new
                        {
                            command = "query",
                            query = sql,
                            database = "shop",
                        }
                    ),
                    token
                );
                answer.IsOk.Should().BeFalse($"{sql}: {answer.Text}");
            }
        }
    }

    [Fact]
    public async Task Saved_queries_are_visible_to_users_of_their_database()
    {
        var node = guarded.Cluster[0];
        foreach (var database in (string[])["main", "shop"])
        {
            var body = $$"""{"name":"one","query":"SELECT 1","database":"{{database}}"}""";
            (await SendAsync(node, HttpMethod.Put, "/saved-queries", body, GuardedCluster.Admin)).IsOk.Should().BeTrue();
        }

        (await DatabasesAsync(GuardedCluster.Admin)).Should().Equal("main", "shop");
        (await DatabasesAsync(guarded.Limited)).Should().Equal("shop");
        const string Others = """{"name":"one","query":"SELECT 2","database":"main"}""";
        (await SendAsync(node, HttpMethod.Put, "/saved-queries", Others, guarded.Limited)).Code.Should().Be("forbidden");
        (await SendAsync(node, HttpMethod.Delete, "/saved-queries?name=one", null, guarded.Limited)).Code.Should().Be("forbidden");
        (await SendAsync(node, HttpMethod.Delete, "/saved-queries?name=one&database=shop", null, guarded.Limited)).IsOk.Should().BeTrue();
        (await DatabasesAsync(GuardedCluster.Admin)).Should().Equal("main");

        async Task<IEnumerable<string?>> DatabasesAsync(string token) =>
            (await SendAsync(node, HttpMethod.Get, "/saved-queries", null, token))
                .Json.GetProperty("queries")
                .EnumerateArray()
                .Select(q => q.GetProperty("database").GetString());
    }

    [Theory]
    [InlineData("text/html")]
    [InlineData("*/*")]
    public async Task Public_routes_do_not_reveal_cluster_details(string accept)
    {
        foreach (var (route, _, path, _) in _routes.Where(r => r.Needed is null && r.Route.StartsWith("GET ", StringComparison.Ordinal)))
        {
            using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false }) { BaseAddress = guarded.Cluster[1].Address };
            using var request = new HttpRequestMessage(HttpMethod.Get, path) { Headers = { { "Accept", accept } } };
            using var response = await http.SendAsync(request);
            var all = $"{response.Headers}{response.Content.Headers}{await response.Content.ReadAsStringAsync()}";
            all.Should().NotContain("This is node", route);
            foreach (var node in guarded.Cluster.Nodes)
            {
                all.Should().NotContain($":{node.Address.Port}", route);
            }
        }
    }

    [Fact]
    public async Task Database_token_cannot_see_other_databases()
    {
        var node = guarded.Cluster[1];
        var metrics = (await SendAsync(node, HttpMethod.Get, "/metrics", null, guarded.Limited)).Text;
        metrics.Should().Contain("database=\"shop\"").And.NotContain("database=\"other\"").And.NotContain("database=\"main\"");
        (await SendAsync(node, HttpMethod.Get, "/metrics", null, GuardedCluster.Admin)).Text.Should().Contain("database=\"other\"");

        NamesIn((await SendAsync(node, HttpMethod.Get, "/status", null, guarded.Limited)).Json).Should().Equal("shop");
        using var events = await EventStream.OpenAsync(node.Address, "/events", token: guarded.Limited);
        NamesOfAll((await SendAsync(node, HttpMethod.Get, "/cluster", null, guarded.Limited)).Json).Should().Equal("shop");
        NamesOfAll((await events.NextAsync())!.Value.Data).Should().BeEmpty();

        static IEnumerable<string?> NamesOfAll(JsonElement cluster) =>
            cluster.GetProperty("nodes").EnumerateArray().SelectMany(n => NamesIn(n.GetProperty("status")));

        static IEnumerable<string?> NamesIn(JsonElement status) =>
            status.GetProperty("databases") is { ValueKind: JsonValueKind.Array } all
                ? all.EnumerateArray().Select(d => d.GetProperty("name").GetString())
                : [];
    }

    [Fact]
    public async Task History_includes_the_token_name()
    {
        var here = guarded.Cluster[2];
        const string Statement = "INSERT INTO t VALUES (4711)";
        (
            await SendAsync(
                here,
                HttpMethod.Post,
                "/query",
                $$"""{"command":"exec","query":"{{Statement}}","database":"shop"}""",
                guarded.Limited
            )
        )
            .IsOk.Should()
            .BeTrue();
        var history = await SendAsync(here, HttpMethod.Get, "/history?objects&contains=4711", null, GuardedCluster.Admin);
        var row = history.Json.GetProperty("rows").EnumerateArray().Should().ContainSingle(history.Text).Which;
        row.GetProperty("query").GetString().Should().Be(Statement);
        row.GetProperty("token").GetString().Should().Be("limited");
    }

    [Fact]
    public async Task Token_secrets_are_not_listed_stored_or_logged()
    {
        var list = await SendAsync(guarded.Cluster[2], HttpMethod.Get, "/tokens", null, GuardedCluster.Admin);
        list.IsOk.Should().BeTrue(list.Text);
        list.Json.GetProperty("tokens")
            .EnumerateArray()
            .Select(t => t.GetProperty("name").GetString())
            .Should()
            .Contain(["initial", "read", "limited"]);
        list.Text.Should().NotContain("hash");
        FileSearch.Containing(guarded.Cluster.Folder, "limited").Should().NotBeEmpty("the search finds the name of a token");
        var secrets = guarded.Clients.Select(c => c.Token).Append(guarded.Limited).OfType<string>().Distinct().ToList();
        foreach (var secret in secrets)
        {
            list.Text.Should().NotContain(secret);
            guarded.Cluster.Logs.Should().NotContain(secret);
            FileSearch.Containing(guarded.Cluster.Folder, secret).Should().BeEmpty();
        }
    }

    [Theory]
    [InlineData("""{"name":"","role":"read"}""", "name")]
    [InlineData("""{"name":"a b","role":"read"}""", "name")]
    [InlineData("""{"name":"../x","role":"read"}""", "name")]
    [InlineData("""{"role":"read"}""", "name")]
    [InlineData("""{"name":null,"role":"read"}""", "name")]
    [InlineData("""{"name":"x"}""", "role")]
    [InlineData("""{"name":"x","role":null}""", "role")]
    [InlineData("""{"name":"x","role":"root"}""", "role")]
    [InlineData("""{"name":"x","role":"Admin"}""", "role")]
    [InlineData("""{"name":"x","role":"read","databases":[]}""", "databases")]
    [InlineData("""{"name":"x","role":"read","databases":[null]}""", "databases")]
    [InlineData("""{"name":"x","role":"read","databases":["../main"]}""", "databases")]
    [InlineData("""{"name":"x","role":"read","databases":["a,b"]}""", "databases")]
    [InlineData("""{"name":"x","role":"admin","databases":["main"]}""", "databases")]
    [InlineData("""{"name":"x","role":"read","expires_in_s":0}""", "expires_in_s")]
    [InlineData("""{"name":"x","role":"read","expires_in_s":-1}""", "expires_in_s")]
    [InlineData("""{"name":"x","role":"read","expires_in_s":9223372036854775807}""", "expires_in_s")]
    [InlineData("""{"name":"x","role":"read","expires_in_s":1.5}""", "expires_in_s")]
    [InlineData("""{"name":"x","role":"read","token":"mine"}""", "token")]
    [InlineData("[]", "JSON")]
    [InlineData("", "JSON")]
    public async Task Invalid_token_requests_are_rejected(string body, string named)
    {
        var answer = await SendAsync(guarded.Cluster[1], HttpMethod.Post, "/tokens", body, GuardedCluster.Admin);
        answer.Code.Should().Be("bad_request", answer.Text);
        answer.Detail.Should().Contain(named).And.Contain("Nothing was done");
    }

    [Fact]
    public async Task Revoking_a_token_ends_its_change_feeds()
    {
        var token = (
            await SendAsync(
                guarded.Cluster.Master,
                HttpMethod.Post,
                "/tokens",
                """{"name":"follower","role":"read","databases":["shop"]}""",
                GuardedCluster.Admin
            )
        )
            .Json.GetProperty("token")
            .GetString();
        var node = guarded.Cluster[1];
        await guarded.Cluster.WaitUntilAsync("the node knows the token", async () =>
            (await SendAsync(node, HttpMethod.Get, "/access", null, token)).IsOk
        );
        (await SendAsync(node, HttpMethod.Get, "/changes?database=other", null, token)).Status.Should().Be(403);
        using var stream = await EventStream.OpenAsync(node.Address, "/changes?database=shop", token: token);
        (await stream.NextAsync())!.Value.Name.Should().Be("start");

        // The node applies the revocation before the next write, because the log contains both in this order.
        (await SendAsync(guarded.Cluster.Master, HttpMethod.Delete, "/tokens/follower", null, GuardedCluster.Admin))
            .IsOk.Should()
            .BeTrue();
        (
            await SendAsync(
                guarded.Cluster.Master,
                HttpMethod.Post,
                "/query",
                """{"command":"exec","database":"shop","query":"INSERT INTO t VALUES ('secret')"}""",
                GuardedCluster.Admin
            )
        )
            .IsOk.Should()
            .BeTrue();
        (await stream.NextAsync().WaitAsync(TimeSpan.FromSeconds(60))).Should().BeNull("the stream has ended");
    }

    [Fact]
    public async Task New_token_cannot_use_transactions_of_a_revoked_token_with_the_same_name()
    {
        var (cluster, node, asked) = (guarded.Cluster, guarded.Cluster[1], guarded.Cluster[2]);
        var old = await MakeAsync("""{"name":"reused","role":"write"}""");
        var begun = await SendAsync(node, HttpMethod.Post, "/transactions", """{"mode":"immediate"}""", old);
        var path = $"/transactions/{begun.Json.GetProperty("id").GetString()}";
        const string Begin = """{"requests":[{"type":"sequence","sql":"BEGIN IMMEDIATE; INSERT INTO t VALUES ('old')"}]}""";
        var baton = (await SendAsync(node, HttpMethod.Post, "/db/shop/v3/pipeline", Begin, old)).Json.GetProperty("baton").GetString();
        var commit = $$$"""{"baton":"{{{baton}}}","requests":[{"type":"sequence","sql":"COMMIT"}]}""";

        (await SendAsync(cluster.Master, HttpMethod.Delete, "/tokens/reused", null, GuardedCluster.Admin)).IsOk.Should().BeTrue();
        var token = await MakeAsync("""{"name":"reused","role":"read"}""");

        // On the node that manages the transactions, and through another one.
        foreach (var there in (ProcessNode[])[asked, node])
        {
            var native = await SendAsync(there, HttpMethod.Post, path, """{"commit":true}""", token);
            native.Code.Should().Be("no_such_transaction", native.Text);
            var stream = await SendAsync(there, HttpMethod.Post, "/db/shop/v3/pipeline", commit, token);
            stream.Text.Should().Contain("belongs to another token");
            (await SendAsync(there, HttpMethod.Post, path, """{"commit":true}""", old)).Code.Should().Be("unauthorized");
        }

        async Task<string> MakeAsync(string body)
        {
            var answer = await SendAsync(cluster.Master, HttpMethod.Post, "/tokens", body, GuardedCluster.Admin);
            var made = answer.Json.GetProperty("token").GetString()!;
            foreach (var other in cluster.Nodes)
            {
                await cluster.WaitUntilAsync($"node {other.Id} knows the token", async () =>
                    (await SendAsync(other, HttpMethod.Get, "/access", null, made)).IsOk
                );
            }

            return made;
        }
    }

    private static Task<Answer> SendAsync(ProcessNode node, HttpMethod method, string path, string? body, string? token) =>
        node.SendAsync(
            new(method, path)
            {
                Content = body is null ? null : new StringContent(body),
                Headers = { Authorization = token is null ? null : new AuthenticationHeaderValue("Bearer", token) },
            }
        );
}
