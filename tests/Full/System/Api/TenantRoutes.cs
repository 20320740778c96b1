using System.Text.Json;
using DistDb.Tests.Support;

namespace DistDb.Tests.System.Api;

/// <summary>
/// A request for each route of the OpenAPI document that needs a token. Each is valid, and uses the database <c>shop</c> with the table
/// <c>t(a)</c> if the route has a database. Requests that change something do so with the word <c>intruder</c> where they can.
/// </summary>
internal static class TenantRoutes
{
    private const string Select = "SELECT * FROM t";
    private const string Insert = "INSERT INTO t VALUES ('intruder')";
    private const string Execute = $$$"""{"stmt":{"sql":"{{{Select}}}"}}""";
    private const string Batch = $$$"""{"batch":{"steps":[{{{Execute}}},{"stmt":{"sql":"{{{Insert}}}"}}]}}""";
    private const string Pipeline =
        $$$"""{"requests":[{"type":"execute","stmt":{"sql":"{{{Select}}}"}},{"type":"sequence","sql":"{{{Insert}}}"}]}""";

    private static readonly Dictionary<string, (string Path, string? Body)> _requests = new()
    {
        ["POST /"] = ("/", $$"""{"command":"exec","database":"shop","query":"{{Insert}}"}"""),
        ["POST /query"] = ("/query", $$"""{"command":"query","database":"shop","query":"{{Select}}","consistency":"tentative"}"""),
        ["POST /transactions"] = ("/transactions", $$"""{"database":"shop","statements":[{"query":"{{Select}}"}]}"""),
        ["POST /transactions/{id}"] = ("/transactions/{transaction}", $$"""{"statements":[{"query":"{{Select}}"}]}"""),
        ["POST /v1/execute"] = ("/v1/execute", Execute),
        ["POST /v1/batch"] = ("/v1/batch", Batch),
        ["POST /v2/pipeline"] = ("/v2/pipeline", Pipeline),
        ["POST /v3/pipeline"] = ("/v3/pipeline", Pipeline),
        ["POST /v3/cursor"] = ("/v3/cursor", Batch),
        ["POST /db/{database}"] = ("/db/shop", $$"""{"statements":["{{Select}}"]}"""),
        ["POST /db/{database}/v1/execute"] = ("/db/shop/v1/execute", Execute),
        ["POST /db/{database}/v1/batch"] = ("/db/shop/v1/batch", Batch),
        ["POST /db/{database}/v2/pipeline"] = ("/db/shop/v2/pipeline", Pipeline),
        ["POST /db/{database}/v3/pipeline"] = ("/db/shop/v3/pipeline", Pipeline),
        ["POST /db/{database}/v3/cursor"] = ("/db/shop/v3/cursor", Batch),
        ["POST /db/{database}/{consistency}/v2/pipeline"] = ("/db/shop/local/v2/pipeline", Pipeline),
        ["POST /db/{database}/{consistency}/v3/pipeline"] = ("/db/shop/local/v3/pipeline", Pipeline),
        ["POST /db/{database}/{consistency}/v3/cursor"] = ("/db/shop/local/v3/cursor", Batch),
        ["GET /databases"] = ("/databases", null),
        ["GET /saved-queries"] = ("/saved-queries", null),
        ["PUT /saved-queries"] = ("/saved-queries", """{"name":"intruder","query":"SELECT 1","database":"shop"}"""),
        ["DELETE /saved-queries"] = ("/saved-queries?database=shop&name=saved", null),
        ["GET /activity"] = ("/activity", null),
        ["DELETE /activity/{id}"] = ("/activity/{activity}", null),
        ["GET /statements"] = ("/statements", null),
        ["POST /statements/plan"] = ("/statements/plan", $$"""{"sql":"{{Select}}","database":"shop"}"""),
        ["GET /backup"] = ("/backup", null),
        ["GET /backup/{database}"] = ("/backup/shop", null),
        ["POST /restore/{database}"] = ("/restore/intruder", "{file}"),
        ["POST /import/{database}"] = ("/import/shop?table=t", "a\nintruder\n"),
        ["GET /imports/{id}"] = ("/imports/queued", null),
        ["GET /moves/{database}"] = ("/moves/shop", null),
        ["POST /moves/{database}"] = ("/moves/shop", $$"""{"step":"cancel","id":"{{Guid.Empty}}"}"""),
        ["GET /moves/{database}/copy"] = ($"/moves/shop/copy?id={Guid.Empty}", null),
        ["PUT /moves/{database}/copy"] = ("/moves/intruder/copy", "{file}"),
        ["GET /backups"] = ("/backups", null),
        ["POST /backups/restore"] = ("/backups/restore", """{"database":"intruder","source":"shop"}"""),
        ["GET /writes/{id}"] = ("/writes/queued?database=shop", null),
        ["GET /outbox"] = ("/outbox", null),
        ["POST /outbox/retry"] = ("/outbox/retry?database=shop&all=true", ""),
        ["POST /outbox/discard"] = ("/outbox/discard?database=shop&all=true", ""),
        ["GET /history"] = ("/history", null),
        ["GET /changes"] = ("/changes?database=shop&from=0", null),
        ["DELETE /changes"] = ("/changes?database=shop", null),
        ["GET /status"] = ("/status", null),
        ["GET /cluster"] = ("/cluster", null),
        ["GET /cluster/samples"] = ("/cluster/samples", null),
        ["GET /events"] = ("/events", null),
        ["GET /metrics"] = ("/metrics", null),
        ["GET /log-level"] = ("/log-level", null),
        ["PUT /log-level"] = ("/log-level", """{"level":"error"}"""),
        ["POST /cluster/promote"] = ("/cluster/promote", """{"id":0}"""),
        ["POST /cluster/reset-time"] = ("/cluster/reset-time", null),
        ["GET /cluster/settings"] = ("/cluster/settings", null),
        ["PUT /cluster/settings"] = ("/cluster/settings", """{"schema_changes":"forward"}"""),
        ["GET /cluster/members"] = ("/cluster/members", null),
        ["POST /cluster/members"] = ("/cluster/members", """{"id":0,"address":"http://intruder.invalid"}"""),
        ["DELETE /cluster/members/{id}"] = ("/cluster/members/0", null),
        ["POST /cluster/verify"] = ("/cluster/verify", "{}"),
        ["GET /tokens"] = ("/tokens", null),
        ["POST /tokens"] = ("/tokens", """{"name":"intruder","role":"admin"}"""),
        ["DELETE /tokens/{name}"] = ("/tokens/bystander", null),
        ["GET /calls"] = ("/calls", null),
        ["GET /access"] = ("/access", null),
    };

    /// <summary>The requests, in the order of the document. Fails if it has a route without one.</summary>
    /// <param name="transaction">The id of an open transaction.</param>
    /// <param name="activity">An id from <c>GET /activity</c>.</param>
    /// <param name="file">A SQLite file to restore.</param>
    public static List<(string Route, HttpRequestMessage Request)> Create(string transaction, string activity, byte[] file)
    {
        var document = JsonElement.Parse(Repository.Read("Node/Api/openapi.json"));
        List<string> routes =
        [
            .. from path in document.GetProperty("paths").EnumerateObject()
            from method in path.Value.EnumerateObject()
            where
                method.Name != "parameters"
                && !(method.Value.TryGetProperty("security", out var security) && security.GetArrayLength() == 0)
            select $"{method.Name.ToUpperInvariant()} {path.Name}",
        ];
        _requests.Keys.Should().BeEquivalentTo(routes, "each route that needs a token must be tested with ended and reused identities");
        return routes.ConvertAll(route => (route, Create(route)));

        HttpRequestMessage Create(string route)
        {
            var (path, body) = _requests[route];
            path = path.Replace("{transaction}", transaction, StringComparison.Ordinal)
                .Replace("{activity}", activity, StringComparison.Ordinal);
            return new(new(route.Split(' ')[0]), path)
            {
                Content = body switch
                {
                    null => null,
                    "{file}" => new ByteArrayContent(file),
                    _ => new StringContent(body),
                },
            };
        }
    }
}
