using DistDb.Tests.Support;

namespace DistDb.Tests.System.Api;

/// <summary>Tokens and databases whose names are used again, and nodes that have missed that.</summary>
public sealed class ReusedNameTests
{
    private const string OnlyShop = ""","databases":["shop"]""";

    [Fact]
    public async Task No_route_mixes_up_tenants_whose_tokens_and_databases_have_the_same_names()
    {
        await using var cluster = await StartAsync();
        var (till, admin) = (cluster[2], new TokenClient(cluster.Master.Address, GuardedCluster.Admin));
        var adminAtTill = admin with { Node = till.Address };
        await admin.RunAsync("CREATE DATABASE shop");
        await admin.RunAsync("CREATE TABLE t(a, former DEFAULT 1)");

        // The former tenant leaves traces in everything that a node keeps.
        var former = await adminAtTill.CreateAsync("tenant", "schema", OnlyShop);
        var survivor = await adminAtTill.CreateAsync("survivor", "schema", ""","databases":["shop","spare"]""");
        await former.RunAsync("INSERT INTO t(a) VALUES ('former') RETURNING a", more: ""","id":"key" """);
        await former.DoAsync(
            "POST",
            "/query",
            """{"command":"exec","database":"shop","query":"UPDATE t SET former = 2","id":"queued","wait":false}"""
        );
        await former.RunAsync("SELECT former FROM t");
        await former.DoAsync("PUT", "/saved-queries", """{"name":"saved","query":"SELECT 'former'","database":"shop"}""");
        var begun = await former.DoAsync(
            "POST",
            "/transactions",
            """{"database":"shop","statements":[{"query":"SELECT former FROM t"}]}"""
        );
        var activity = (await former.GetAsync("/activity")).Json.GetProperty("activity")[0].GetProperty("id").GetString()!;
        await cluster.ConvergeAsync();
        cluster[0].Kill();
        cluster[1].Kill();
        await cluster.WaitUntilAsync("the till is cut off", async () => !await till.IsReadyAsync());
        foreach (var id in (string[])["offline", "behind"])
        {
            var accepted = await survivor.RunAsync(
                "INSERT INTO t(a) VALUES (?)",
                more: $$""","params":["former"],"offline":true,"id":"{{id}}" """
            );
            accepted.Status.Should().Be(202);
        }

        till.Pause();
        cluster[0].Start();
        cluster[1].Start();
        await cluster.WaitUntilAsync("a majority is back", async () => await cluster[0].IsReadyAsync() && await cluster[1].IsReadyAsync());
        await admin.RunAsync("DROP DATABASE shop");
        await admin.RunAsync("CREATE DATABASE shop");
        await admin.RunAsync("CREATE TABLE t(a)");
        var current = await admin.CreateAsync("tenant", "schema", OnlyShop) with { Node = till.Address };
        var index = (await admin.RunAsync("INSERT INTO t VALUES ('newcomer')")).Index;
        till.Resume();
        await cluster.WaitUntilAsync("the till is back", till.IsReadyAsync);
        await adminAtTill.RunAsync("SELECT 1", more: $$""","min_index":{{index}}""");

        // Neither the keys nor the outbox of the former tenant apply.
        (await current.RunAsync("INSERT INTO t VALUES ('newcomer') RETURNING a", more: ""","id":"key" """))
            .Rows.Should()
            .Contain("newcomer");
        (await current.RunAsync("INSERT INTO t VALUES ('newcomer')", more: ""","offline":true,"id":"offline" """)).Status.Should().Be(200);
        await current.RunAsync("SELECT a AS newcomer FROM t");
        await current.DoAsync("PUT", "/saved-queries", """{"name":"other","query":"SELECT 'newcomer'","database":"shop"}""");
        string[] ofFormer =
        [
            "POST /transactions/{id}",
            "DELETE /saved-queries",
            "DELETE /activity/{id}",
            "GET /writes/{id}",
            "GET /imports/{id}",
            "GET /changes",
            "POST /outbox/retry",
            "POST /outbox/discard",
        ];
        foreach (var (client, foreign) in ((TokenClient, string)[])[(former, "newcomer"), (survivor, "newcomer"), (current, "former")])
        {
            foreach (var (route, request) in TenantRoutes.Create(begun.Json.GetProperty("id").GetString()!, activity, []))
            {
                var answer = await client.SendAsync(request);

                answer.Text.Should().NotContain(foreign, "{0} must not show another tenant's data", route);
                int[] expected =
                    client == former ? [401]
                    : route == "GET /calls" ? [400]
                    : client == survivor ? [200, 403, 404]
                    : ofFormer.Contains(route) ? [404, 410]
                    : [200, 403];
                answer.Status.Should().BeOneOf(expected, "that is the status of {0}: {1}", route, answer.Text);
            }

            if (client != current)
            {
                (await adminAtTill.RunAsync("SELECT DISTINCT a FROM t")).Rows.Should().Be("""[["newcomer"]]""");
            }
        }

        // The operator still has the former tenant's writes, but cannot commit them to the new one's database by accident.
        (await adminAtTill.GetAsync("/outbox")).Json.GetProperty("conflicts").GetInt32().Should().Be(2);
        (await adminAtTill.PostAsync("/outbox/retry?database=shop&all=true", "")).Detail.Should().Contain("earlier database");
        till.Kill();
        await cluster.RestartAsync(till);
        (await current.GetAsync("/outbox")).Text.Should().NotContain("former");
        await adminAtTill.DoAsync("POST", "/outbox/discard?database=shop&all=true");
        (await adminAtTill.GetAsync("/outbox")).Json.GetProperty("conflicts").GetInt32().Should().Be(0);
    }

    [Fact]
    public async Task A_node_that_has_missed_a_revocation_commits_nothing_for_that_token()
    {
        await using var cluster = await StartAsync();
        var (stale, admin) = (cluster[2], new TokenClient(cluster.Master.Address, GuardedCluster.Admin));
        await admin.RunAsync("CREATE TABLE t(a)", "main");
        var revoked = await (admin with { Node = stale.Address }).CreateAsync("operator", "admin");
        await cluster.ConvergeAsync();
        (await stale.StopAsync()).Should().Be(0);
        (await admin.SendAsync(new(HttpMethod.Delete, "/tokens/operator"))).Code.Should().Be("partly_applied");
        await admin.CreateAsync("operator", "admin");

        // The others are paused, so the node certainly admits the requests before it has caught up.
        cluster[0].Pause();
        cluster[1].Pause();
        stale.Start();
        await cluster.WaitUntilAsync("the node listens", async () => await stale.StatusAsync() is not null);
        await revoked.RunAsync("INSERT INTO t VALUES (1)", "main", ""","offline":true""");
        Task<Answer>[] requests =
        [
            revoked.PostAsync("/tokens", """{"name":"intruder","role":"admin"}"""),
            revoked.PostAsync("/cluster/promote", """{"id":2}"""),
            revoked.PostAsync("/cluster/members", """{"id":1,"address":"http://intruder.invalid"}"""),
            revoked.PostAsync("/cluster/verify", "{}"),
            revoked.PostAsync("/query", """{"command":"exec","query":"INSERT INTO t VALUES (2)"}"""),
            revoked.SendAsync(new(HttpMethod.Put, "/saved-queries") { Content = new StringContent("""{"name":"a","query":"SELECT 1"}""") }),
            revoked.SendAsync(new(HttpMethod.Get, "/backup/main")),
        ];
        await revoked.DoAsync("GET", "/access");
        cluster[0].Resume();
        cluster[1].Resume();

        (await Task.WhenAll(requests)).Select(answer => answer.Status).Should().AllBeEquivalentTo(401);

        // Its offline write is committed only if an operator says so.
        admin = admin with { Node = stale.Address };
        await cluster.WaitUntilAsync("the write is a conflict", async () =>
            (await admin.GetAsync("/outbox?state=conflict")).Text.Contains("revoked", StringComparison.Ordinal)
        );
        (await admin.PostAsync("/outbox/retry?all=true", "")).Detail.Should().Contain("\"operator\"").And.Contain("take_over");
        await admin.DoAsync("POST", "/outbox/retry?all=true&take_over=true");
        await Wait.ForAsync(async () => (await admin.RunAsync("SELECT a FROM t", "main")).Rows.Should().Be("[[1]]"));
    }

    [Fact]
    public async Task A_tenant_gets_no_long_time_limit_and_its_values_are_not_logged()
    {
        await using var cluster = await StartAsync(0, "--timeout", "2s");
        var admin = new TokenClient(cluster.Master.Address, GuardedCluster.Admin);
        var tenant = await admin.CreateAsync("tenant", "schema", ""","databases":["main"]""");
        const string Numbers = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n)";
        const string Fails = "SELECT zeroblob(9000), json_extract('1', iif(i < 99, '$', ?)) FROM n";
        const string FailsLate = $$"""{"command":"query","params":["my-secret"],"query":"{{Numbers}} {{Fails}}"}""";

        await tenant.Awaiting(client => client.PostAsync("/query", FailsLate)).Should().ThrowAsync<Exception>();
        await Wait.ForAsync(() => cluster.Master.Log.Should().Contain("Response aborted"));
        cluster.Master.Log.Should().NotContain("my-secret");
        var endless = await tenant.PostAsync(
            "/query",
            $$"""{"command":"query","timeout_ms":3600000,"query":"{{Numbers}} SELECT count(*) FROM n"}"""
        );
        endless.Code.Should().Be("timeout");
    }

    private static async Task<ProcessCluster> StartAsync(int nodeCount = 2, params string[] options)
    {
        var cluster = ProcessCluster.Create(
            nodeCount,
            _ => options.Length > 0 ? options : ["--timeout", "1m", "--transaction-idle", "1h", "--transaction-timeout", "1h"],
            _ => new Dictionary<string, string> { ["DISTDB_TOKEN"] = GuardedCluster.Admin }
        );
        foreach (var node in cluster.Nodes)
        {
            node.Authenticate(GuardedCluster.Admin);
        }

        cluster.StartAll();
        await cluster.WaitUntilReadyAsync();
        return cluster;
    }
}
