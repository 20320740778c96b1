using System.Globalization;
using System.Text.Json;
using DistDb.Tests.System;

namespace DistDb.Tests.Support;

/// <summary>A client with its own database and token, in a cluster whose first token is <see cref="GuardedCluster.Admin"/>.</summary>
internal sealed record Tenant(string Database, string Token)
{
    /// <summary>The environment of the cluster's nodes.</summary>
    public static IReadOnlyDictionary<string, string> Environment { get; } =
        new Dictionary<string, string> { ["DISTDB_TOKEN"] = GuardedCluster.Admin };

    /// <summary>
    /// Creates a database with the table <c>t(a)</c> and a token with the role schema, and waits until all nodes have them.
    /// </summary>
    public static async Task<Tenant> CreateAsync(ProcessCluster cluster, string name)
    {
        var admin = new Tenant(name, GuardedCluster.Admin);
        (await admin.PostAsync(cluster.Master, "/query", new { command = "create_db", database = name })).IsOk.Should().BeTrue();
        (await admin.RunAsync(cluster.Master, "CREATE TABLE t(a)")).IsOk.Should().BeTrue();
        var created = await admin.PostAsync(
            cluster.Master,
            "/tokens",
            new
            {
                name,
                role = "schema",
                databases = (string[])[name],
            }
        );
        var tenant = admin with { Token = created.Json.GetProperty("token").GetString()! };
        foreach (var node in cluster.Nodes)
        {
            await cluster.WaitUntilAsync($"node {node.Id} knows {name}", async () => (await tenant.RunAsync(node, "SELECT * FROM t")).IsOk);
        }

        return tenant;
    }

    /// <summary>The value of one of a node's metrics.</summary>
    public static async Task<double> MeasureAsync(ProcessNode node, string metric)
    {
        var metrics = await node.SendAsync(new Tenant("", GuardedCluster.Admin).Request("/metrics", null));
        var line = metrics.Text.Split('\n').Single(line => line.Split(' ', '{')[0] == metric);
        return double.Parse(line.Split(' ')[^1], CultureInfo.InvariantCulture);
    }

    /// <summary>The requests of a libSQL pipeline that executes these statements.</summary>
    public static object Pipeline(IEnumerable<string> statements, string? baton = null) =>
        new { baton, requests = statements.Select(sql => new { type = "execute", stmt = new { sql } }) };

    /// <summary>The path of libSQL's pipelines.</summary>
    public string PipelinePath => $"/db/{Database}/v2/pipeline";

    /// <summary>A POST with the body as JSON, or a GET if that is null.</summary>
    public HttpRequestMessage Request(string path, object? body) =>
        new(body is null ? HttpMethod.Get : HttpMethod.Post, path)
        {
            Content = body is null ? null : new ByteArrayContent(JsonSerializer.SerializeToUtf8Bytes(body)),
            Headers = { Authorization = new("Bearer", Token) },
        };

    public Task<Answer> PostAsync(ProcessNode node, string path, object body) => node.SendAsync(Request(path, body));

    /// <summary>Executes a read or a write.</summary>
    public Task<Answer> RunAsync(ProcessNode node, string query, params object[] values) =>
        PostAsync(
            node,
            "/query",
            new
            {
                command = "run",
                database = Database,
                query,
                @params = values,
            }
        );

    /// <summary>Begins an interactive transaction with some statements.</summary>
    public Task<Answer> BeginAsync(ProcessNode node, string mode, IEnumerable<string> statements, params object[] values) =>
        PostAsync(
            node,
            "/transactions",
            new
            {
                database = Database,
                mode,
                statements = statements.Select(query => new { query, @params = values }),
            }
        );

    /// <summary>Sends the next request of the transaction that a response has begun.</summary>
    public Task<Answer> ContinueAsync(ProcessNode node, Answer begun, object body) =>
        PostAsync(node, $"/transactions/{begun.Json.GetProperty("id")}", body);
}
