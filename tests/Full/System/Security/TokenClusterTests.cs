using System.Globalization;
using System.Net.Http.Headers;
using System.Text.Json;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Storage;
using DistDb.Tests.Support;

namespace DistDb.Tests.System.Security;

/// <summary>
/// Tokens on a cluster of real processes: created on one node, valid on all, revoked on all, even if nodes fail in between.
/// </summary>
public sealed class TokenClusterTests
{
    private const string Initial = "the-first-admins-token-0123456789";
    private const string Other = "another-first-admins-token-0123456789";

    [Fact]
    public async Task Token_works_on_every_node_until_it_is_revoked()
    {
        await using var cluster = await StartAsync(_ => Initial);
        var token = await MakeAsync(cluster[1], Initial, """{"name":"app","role":"write"}""");
        (await PostAsync(cluster[0], Initial, """{"command":"exec","query":"CREATE TABLE t (a)"}""")).IsOk.Should().BeTrue();
        foreach (var node in cluster.Nodes)
        {
            await UntilStatusAsync(cluster, node, token, 200);
            (await PostAsync(node, token, """{"command":"exec","query":"INSERT INTO t VALUES (1)"}""")).IsOk.Should().BeTrue();
        }

        (await SendAsync(cluster[2], HttpMethod.Delete, "/tokens/app", null, Initial)).IsOk.Should().BeTrue();
        foreach (var node in cluster.Nodes)
        {
            (await SendAsync(node, HttpMethod.Get, "/status", null, token)).Status.Should().Be(401);
        }

        (await SendAsync(cluster[0], HttpMethod.Delete, "/tokens/app", null, Initial)).Code.Should().Be("no_such_token");
        (await SendAsync(cluster[0], HttpMethod.Delete, "/tokens/initial", null, Initial))
            .Code.Should()
            .Be("conflict", "no admin token would be left");
        (await SendAsync(cluster[0], HttpMethod.Post, "/tokens/init", null, null)).Code.Should().Be("conflict");
    }

    [Fact]
    public async Task Revoking_fails_until_every_member_rejects_the_token()
    {
        await using var cluster = await StartAsync(_ => Initial);
        var token = await MakeAsync(cluster[0], Initial, """{"name":"app","role":"read"}""");
        cluster.Nodes.ToList().ForEach(node => node.Authenticate(Initial));
        await StopLastAsync(cluster);

        var (_, errors) = await RunAsync(cluster, Initial, 1, "token", "revoke", "app");

        errors.Should().Contain("\"app\" is revoked").And.Contain($"node 2 ({cluster[2].Address.GetLeftPart(UriPartial.Authority)})");
        errors.Should().NotContain("node 1");
        (await SendAsync(cluster[1], HttpMethod.Get, "/status", null, token)).Status.Should().Be(401);
        (await SendAsync(cluster[1], HttpMethod.Delete, "/tokens/app", null, Initial)).Code.Should().Be("partly_applied", "it is a repeat");
        await cluster.RestartAsync(cluster[2]);
        await cluster.WaitUntilAsync("all nodes have confirmed it", async () =>
            (await SendAsync(cluster[0], HttpMethod.Delete, "/tokens/app", null, Initial)).Code == "no_such_token"
        );
        (await SendAsync(cluster[2], HttpMethod.Get, "/status", null, token)).Status.Should().Be(401);
    }

    [Fact]
    public async Task The_first_token_is_printed_but_fails_while_a_member_may_serve_anonymous_clients()
    {
        await using var cluster = await ProcessCluster.StartAsync();
        await StopLastAsync(cluster);

        var (output, errors) = await RunAsync(cluster, null, 1, "token", "init");

        errors.Should().Contain("node 2").And.Contain("without a token").And.NotContain(output.Trim());
        (await SendAsync(cluster[1], HttpMethod.Get, "/status", null, null)).Status.Should().Be(401);
        (await SendAsync(cluster[1], HttpMethod.Get, "/status", null, output.Trim())).Status.Should().Be(200);
    }

    [Fact]
    [Trait("Suite", "large")]
    public async Task Tokens_survive_restarts_and_are_part_of_snapshots()
    {
        await using var cluster = await StartAsync(_ => Initial, "--log-tail", "30");
        (await PostAsync(cluster[0], Initial, """{"command":"exec","query":"CREATE TABLE t (a)"}""")).IsOk.Should().BeTrue();
        var before = await MakeAsync(cluster[0], Initial, """{"name":"before","role":"read"}""");
        await UntilStatusAsync(cluster, cluster[2], before, 200);

        // Revoke and create tokens while the node is down, and compact the log so that it needs a snapshot.
        cluster[2].Kill();
        (await SendAsync(cluster[0], HttpMethod.Delete, "/tokens/before", null, Initial)).Code.Should().Be("partly_applied");
        var after = await MakeAsync(cluster[0], Initial, """{"name":"after","role":"read"}""");
        cluster[0].Authenticate(Initial);
        cluster[1].Authenticate(Initial);
        await cluster.WriteBeyondLogTailAsync(120, async _ =>
            (await cluster[0].ExecAsync("INSERT INTO t VALUES (1)")).IsOk.Should().BeTrue()
        );
        cluster[0].Authenticate(null);
        cluster[1].Authenticate(null);

        await cluster.RestartAsync(cluster[2]);
        await Wait.ForAsync(() => cluster[2].Current().Should().Contain("Installed a snapshot"));
        await UntilStatusAsync(cluster, cluster[2], after, 200);
        await UntilStatusAsync(cluster, cluster[2], before, 401);

        // Restart all nodes without the variable that created the first token.
        foreach (var node in cluster.Nodes)
        {
            (await node.StopAsync()).Should().Be(0);
        }

        cluster.StartAll();
        await cluster.WaitUntilReadyAsync();
        foreach (var node in cluster.Nodes)
        {
            (await SendAsync(node, HttpMethod.Get, "/status", null, after)).Status.Should().Be(200);
            (await SendAsync(node, HttpMethod.Get, "/status", null, before)).Status.Should().Be(401);
            (await SendAsync(node, HttpMethod.Get, "/status", null, null)).Status.Should().Be(401);
            node.Current().Should().Contain("token required; the cluster has 2").And.NotContain(Initial);
        }
    }

    [Fact]
    public async Task A_node_without_data_rejects_clients_until_it_has_the_tokens()
    {
        await using var cluster = await StartAsync(id => id == 0 ? Initial : null);
        await UntilStatusAsync(cluster, cluster[1], Initial, 200);
        cluster[1].Kill();
        Directory.Delete(cluster[1].Folder, recursive: true);

        // Without the other nodes, it cannot get the tokens.
        foreach (var other in (ProcessNode[])[cluster[0], cluster[2]])
        {
            other.Pause();
        }

        cluster[1].Start();
        await cluster.WaitUntilAsync("the emptied node answers", async () => await cluster[1].StatusAsync() is not null);
        foreach (
            var (method, path, body) in ((HttpMethod, string, string?)[])
                [
                    (HttpMethod.Post, "/cluster/promote", """{"id":1}"""),
                    (HttpMethod.Delete, "/cluster/members/2", null),
                    (HttpMethod.Post, "/tokens", """{"name":"mine","role":"admin"}"""),
                    (HttpMethod.Post, "/tokens/init", null),
                    (HttpMethod.Get, "/tokens", null),
                    (HttpMethod.Post, "/query", """{"command":"exec","query":"CREATE TABLE t (a)"}"""),
                    (HttpMethod.Post, "/query", """{"command":"query","query":"SELECT 1"}"""),
                ]
        )
        {
            var answer = await SendAsync(cluster[1], method, path, body, null);
            answer.Code.Should().Be("not_ready", $"{method} {path}: {answer.Text}");
        }

        cluster[0].Resume();
        cluster[2].Resume();
        await cluster.WaitUntilReadyAsync();
        (await SendAsync(cluster[1], HttpMethod.Get, "/status", null, Initial)).Status.Should().Be(200);
        (await SendAsync(cluster[1], HttpMethod.Get, "/status", null, null)).Status.Should().Be(401);
    }

    [Fact]
    public async Task Only_one_of_two_initial_tokens_is_accepted()
    {
        await using var cluster = await StartAsync(id => id == 0 ? Initial : Other);
        var isOther = new HashSet<bool>();
        foreach (var node in cluster.Nodes)
        {
            var statuses = new[]
            {
                (await SendAsync(node, HttpMethod.Get, "/tokens", null, Initial)).Status,
                (await SendAsync(node, HttpMethod.Get, "/tokens", null, Other)).Status,
            };
            statuses.Should().BeEquivalentTo([200, 401]);
            isOther.Add(statuses[1] == 200);
        }

        isOther.Should().ContainSingle("all nodes agree");
    }

    [Fact]
    public async Task Tools_can_create_the_first_token_and_authenticate()
    {
        await using var cluster = await ProcessCluster.StartAsync();
        await Wait.ForAsync(() =>
            cluster[0].Log.Should().Contain("the cluster has no tokens, so only this user and root can read and write")
        );
        var reader = await SendAsync(cluster[1], HttpMethod.Post, "/tokens", """{"name":"reader","role":"read"}""", null);
        reader.Code.Should().Be("conflict", "no admin token would be left");

        var made = await RunAsync(cluster, null, 0, "token", "init", "--json");
        var admin = JsonElement.Parse(made.Output).GetProperty("token").GetString()!;
        admin.Should().MatchRegex("^distdb_[A-Za-z0-9_-]{43}$");
        (await RunAsync(cluster, null, 1, "token", "init")).Errors.Should().Contain("already has tokens");
        foreach (var node in cluster.Nodes)
        {
            await UntilStatusAsync(cluster, node, null, 401);
        }

        (await RunAsync(cluster, null, 1, "members")).Errors.Should().Contain("DISTDB_TOKEN").And.Contain("--token-file");
        (await RunAsync(cluster, admin, 0, "members")).Output.Should().Contain("voter");
        (await RunAsync(cluster, admin, 0, "show-all", "3")).Output.Should().Contain("identical");

        var created = await RunAsync(
            cluster,
            admin,
            0,
            "token",
            "create",
            "app",
            "--role",
            "write",
            "--database",
            "main",
            "--database",
            "shop",
            "--expires",
            "30d"
        );
        var app = created.Output.Trim();
        app.Should().StartWith("distdb_", "it is alone on its line");
        var file = Path.Combine(cluster.Folder, "app.token");
        await File.WriteAllTextAsync(file, app + "\n");
        (await RunAsync(cluster, admin, 1, "token", "list", "--token-file", file))
            .Errors.Should()
            .Contain("\"admin\"", "the file counts more than the variable");
        var list = JsonElement.Parse((await RunAsync(cluster, admin, 0, "token", "list", "--json")).Output).GetProperty("tokens");
        list.GetArrayLength().Should().Be(2);
        var (createdAt, expires) = (list[1].GetProperty("created").GetDateTimeOffset(), list[1].GetProperty("expires").GetDateTimeOffset());
        (expires - createdAt).Should().Be(TimeSpan.FromDays(30));
        list[1].GetProperty("databases").GetRawText().Should().Be("""["main","shop"]""");
        (await RunAsync(cluster, admin, 0, "token", "list")).Output.Should().Contain("app").And.Contain("write").And.NotContain(app);

        (await RunAsync(cluster, admin, 0, "token", "revoke", "app")).Output.Should().Contain("\"app\" was revoked");
        (await RunAsync(cluster, admin, 1, "token", "revoke", "app")).Errors.Should().Contain("The token \"app\" does not exist");
        (await RunAsync(cluster, null, 1, "token", "list", "--token-file", file)).Errors.Should().Contain("revoked");
        (await RunAsync(cluster, null, 2, "token", "list", "--token-file", "nowhere")).Errors.Should().Contain("nowhere");
        (await RunAsync(cluster, "short", 2, "token", "list")).Errors.Should().Contain("DISTDB_TOKEN").And.NotContain("short");
        (await RunAsync(cluster, admin, 2, "token", "create", "x", "--role", "root")).Errors.Should().Contain("root");
        (await RunAsync(cluster, admin, 2, "token", "create", "x", "--role", "read", "--expires", "soon")).Errors.Should().Contain("soon");
        (await RunAsync(cluster, admin, 2, "token", "create", "x")).Errors.Should().Contain("--role");

        // The admin's token is lost. The cluster secret allows creating another one, which can revoke the lost one.
        var secretFile = Path.Combine(cluster.Folder, "cluster.secret");
        var found = (await RunAsync(cluster, null, 0, "token", "init", "--cluster-secret-file", secretFile)).Output.Trim();
        (await RunAsync(cluster, found, 0, "token", "revoke", "admin")).Output.Should().Contain("\"admin\" was revoked");
        (await RunAsync(cluster, admin, 1, "token", "list")).Errors.Should().Contain("revoked");
        await File.WriteAllTextAsync(file, "another secret of some length");
        (await RunAsync(cluster, null, 1, "token", "init", "--cluster-secret-file", file))
            .Errors.Should()
            .Contain("does not contain the current cluster secret");
        (await RunAsync(cluster, null, 2, "token", "init", "--cluster-secret-file", "nowhere")).Errors.Should().Contain("nowhere");
        (await SendAsync(cluster[0], HttpMethod.Get, "/status", null, BearerToken.OfSecret(ClusterSecret.ReadFile(secretFile)[0])))
            .Status.Should()
            .Be(401, "it is good for that alone");
    }

    private static async Task<ProcessCluster> StartAsync(Func<int, string?> first, params string[] options)
    {
        var cluster = ProcessCluster.Create(
            2,
            _ => options,
            id => first(id) is { } token ? new Dictionary<string, string> { ["DISTDB_TOKEN"] = token } : new Dictionary<string, string>()
        );
        cluster.StartAll();
        await cluster.WaitUntilReadyAsync();
        await cluster.WaitUntilAsync("every node asks for tokens", async () =>
        {
            var answers = await Task.WhenAll(cluster.Nodes.Select(n => SendAsync(n, HttpMethod.Get, "/status", null, null)));
            return answers.All(a => a.Status == 401);
        });
        return cluster;
    }

    /// <summary>The other nodes cannot tell a node that is down from one that is cut off.</summary>
    private static async Task StopLastAsync(ProcessCluster cluster)
    {
        await cluster[2].StopAsync();
        await cluster.FindLeaderAsync();
    }

    private static Task UntilStatusAsync(ProcessCluster cluster, ProcessNode node, string? token, int status) =>
        cluster.WaitUntilAsync($"node {node.Id} answers {status}", async () =>
            (await SendAsync(node, HttpMethod.Get, "/status", null, token)).Status == status
        );

    private static Task<Answer> PostAsync(ProcessNode node, string token, string body) =>
        SendAsync(node, HttpMethod.Post, "/query", body, token);

    private static async Task<string> MakeAsync(ProcessNode node, string token, string body)
    {
        var answer = await SendAsync(node, HttpMethod.Post, "/tokens", body, token);
        answer.IsOk.Should().BeTrue(answer.Text);
        return answer.Json.GetProperty("token").GetString()!;
    }

    private static Task<Answer> SendAsync(ProcessNode node, HttpMethod method, string path, string? body, string? token) =>
        node.SendAsync(
            new(method, path)
            {
                Content = body is null ? null : new StringContent(body),
                Headers = { Authorization = token is null ? null : new AuthenticationHeaderValue("Bearer", token) },
            }
        );

    private static async Task<(string Output, string Errors)> RunAsync(
        ProcessCluster cluster,
        string? token,
        int exitCode,
        params string[] arguments
    )
    {
        var variables = new Dictionary<string, string> { ["DISTDB_BASE_PORT"] = cluster.BasePort.ToString(CultureInfo.InvariantCulture) };
        if (token is not null)
        {
            variables["DISTDB_TOKEN"] = token;
        }

        using var tool = DistDbProcess.Start(cluster.Folder, variables, arguments);
        var actual = await tool.WaitForExitAsync(TimeSpan.FromSeconds(60));
        actual.Should().Be(exitCode, $"{string.Join(' ', arguments)}: {tool.Errors}");
        return (tool.Output, tool.Errors);
    }
}
