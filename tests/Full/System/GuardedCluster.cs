using System.Net.Http.Headers;
using DistDb.Node.Commands;
using DistDb.Tests.Support;

namespace DistDb.Tests.System;

/// <summary>A three-node cluster that requires tokens, and clients with all kinds of credentials.</summary>
public sealed class GuardedCluster : IAsyncLifetime
{
    /// <summary>Set in the nodes' environment at the first start.</summary>
    internal const string Admin = "the-first-admins-token-0123456789";

    internal ProcessCluster Cluster { get; private set; } = null!;

    /// <summary>The name, token and role of each client; the role is null if the client has no access.</summary>
    internal IReadOnlyList<(string Client, string? Token, TokenRole? Role)> Clients { get; private set; } = [];

    /// <summary>A token with the role schema, limited to the database <c>shop</c>.</summary>
    internal string Limited { get; private set; } = "";

    public async ValueTask InitializeAsync()
    {
        Cluster = ProcessCluster.Create(2, _ => [], _ => new Dictionary<string, string> { ["DISTDB_TOKEN"] = Admin });
        Cluster.StartAll();
        await Cluster.WaitUntilReadyAsync();
        await DoAsync("/query", """{"command":"exec","query":"CREATE TABLE t (a)"}""");
        await DoAsync("/query", """{"command":"create_db","database":"shop"}""");
        await DoAsync("/query", """{"command":"create_db","database":"other"}""");
        await DoAsync("/query", """{"command":"exec","query":"CREATE TABLE t (a)","database":"shop"}""");
        List<(string, string?, TokenRole?)> clients =
        [
            ("a client without a token", null, null),
            ("a client with a wrong token", "distdb_AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA", null),
        ];
        clients.Add(("a client with an expired token", await MakeAsync("""{"name":"expired","role":"admin","expires_in_s":1}"""), null));
        clients.Add(("a client with a revoked token", await MakeAsync("""{"name":"revoked","role":"admin"}"""), null));
        Limited = await MakeAsync("""{"name":"limited","role":"schema","databases":["Shop"]}""");
        foreach (var role in TokenRoles.All)
        {
            var name = TokenRoles.NameOf(role);
            clients.Add(
                (
                    $"a client with the role {name}",
                    await MakeAsync($$"""{"name":"{{name}}","role":"{{name}}","expires_in_s":86400}"""),
                    role
                )
            );
        }

        clients.Add(("the first admin", Admin, TokenRole.Admin));
        Clients = clients;
        (await SendAsync(Cluster[2], HttpMethod.Delete, "/tokens/revoked", null)).IsOk.Should().BeTrue();

        // Wait until every node has all tokens, and has reached the expiry time of one of them.
        foreach (var node in Cluster.Nodes)
        {
            await Cluster.WaitUntilAsync($"node {node.Id} knows all tokens, and one has expired", async () =>
            {
                var list = (await SendAsync(node, HttpMethod.Get, "/tokens", null)).Json.GetProperty("tokens").EnumerateArray().ToList();
                return list.Count == 7
                    && list.Count(t => t.GetProperty("expired").GetBoolean()) == 1
                    && list.All(t => t.GetProperty("name").GetString() != "revoked");
            });
        }
    }

    public async ValueTask DisposeAsync()
    {
        if (Cluster is not null)
        {
            await Cluster.DisposeAsync();
        }
    }

    private static Task<Answer> SendAsync(ProcessNode node, HttpMethod method, string path, string? body) =>
        node.SendAsync(
            new(method, path)
            {
                Content = body is null ? null : new StringContent(body),
                Headers = { Authorization = new AuthenticationHeaderValue("Bearer", Admin) },
            }
        );

    private async Task<Answer> DoAsync(string path, string body)
    {
        var answer = await SendAsync(Cluster.Master, HttpMethod.Post, path, body);
        answer.IsOk.Should().BeTrue(answer.Text);
        return answer;
    }

    private async Task<string> MakeAsync(string body) => (await DoAsync("/tokens", body)).Json.GetProperty("token").GetString()!;
}
