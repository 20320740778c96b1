using System.Globalization;
using System.Net.WebSockets;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using System.Text.Json;
using DistDb.Data;
using DistDb.Data.Calls;
using DistDb.Data.Core;
using DistDb.Node.Api;
using DistDb.Node.Api.Admin;
using DistDb.Node.Api.Status;
using DistDb.Node.Database.Files;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.Data.Sqlite;
using Microsoft.Extensions.Logging;

namespace DistDb.Tests.Support;

/// <summary>A request received by a fake node.</summary>
internal sealed record FakeRequest(string Command, string Query, IReadOnlyList<SqlValue> Parameters, string? Id, long MinIndex);

/// <summary>An error response.</summary>
/// <param name="Status">The HTTP status.</param>
/// <param name="Code">The error code.</param>
/// <param name="Apply">Whether to apply the write nevertheless, as if only its response were lost.</param>
internal sealed record FakeProblem(int Status, string Code, bool Apply = false)
{
    /// <summary>The address that <c>not_master</c> names.</summary>
    public string? Master { get; init; }
}

/// <summary>
/// Implements a node's HTTP API with an in-memory SQLite database and without a cluster. Tests control its data and responses.
/// </summary>
internal sealed class FakeNode : IAsyncDisposable
{
    private readonly WebApplication _host;
    private readonly SqliteConnection _database = PlainSqlite.Open(":memory:");
    private readonly Lock _lock = new();
    private readonly List<FakeRequest> _requests = [];
    private readonly HashSet<string> _ids = [];
    private readonly Queue<string> _pending = new();

    private FakeNode(int id, WebApplication host)
    {
        Id = id;
        _host = host;
        host.MapGet("/status", () => Results.Json(Status(), ApiJsonContext.Default.NodeStatus));
        host.MapGet("/cluster", () =>
            Results.Json(
                new(
                    Id,
                    0,
                    0,
                    [
                        .. Cluster.Select(node => new ClusterMemberStatus(
                            node.Id,
                            node.Address,
                            node.Id == 0 ? "master" : "node",
                            "voter",
                            true,
                            0,
                            null
                        )),
                    ]
                ),
                ApiJsonContext.Default.ClusterStatus
            )
        );
        host.MapGet("/health/live", () => Results.Json(new("live"), ApiJsonContext.Default.HealthStatus));
        host.MapGet("/cluster/members", () =>
            Results.Json(
                new([.. Cluster.Select(node => new MemberAnswer(node.Id, node.Address, node.Id == 0 ? "master" : "node", "voter", true))]),
                ApiJsonContext.Default.MembersAnswer
            )
        );
        host.MapGet("/databases", () =>
            Results.Json(new([new("main", 0, ForeignKeys: true, null, [])], 1, null, 0, Id), ApiJsonContext.Default.DatabasesAnswer)
        );
        host.MapPost("/query", AnswerAsync);
        // A fake node imports nothing, so a test must intercept this.
        host.MapPost("/import/{database}", context => WriteProblemAsync(context, Intercept(new("import", "", [], null, 0))!));
        host.UseWebSockets();
        host.MapGet(Frame.Path, AcceptCallsAsync);
    }

    public int Id { get; }

    /// <summary>The address, also after the node has been disposed.</summary>
    public string Address { get; private set; } = "";

    /// <summary>The nodes that <c>/cluster</c> returns.</summary>
    public IReadOnlyList<FakeNode> Cluster { get; set; } = [];

    /// <summary>The applied index.</summary>
    public long Index { get; set; } = 10;

    /// <summary>Called before each request is executed. A non-null result replaces the response.</summary>
    public Func<FakeRequest, FakeProblem?> Intercept { get; set; } = _ => null;

    public IReadOnlyList<FakeRequest> Requests
    {
        get
        {
            lock (_lock)
            {
                return [.. _requests];
            }
        }
    }

    public static Task<FakeNode> StartAsync(int id) => StartAsync(id, certificate: null);

    public static async Task<FakeNode> StartAsync(int id, X509Certificate2? certificate)
    {
        var builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders();
        builder.WebHost.UseUrls(certificate is null ? "http://127.0.0.1:0" : "https://127.0.0.1:0");
        builder.WebHost.UseKestrelHttpsConfiguration();
        builder.WebHost.ConfigureKestrel(kestrel => kestrel.ConfigureHttpsDefaults(https => https.ServerCertificate = certificate));
        var node = new FakeNode(id, builder.Build());
        await node._host.StartAsync();
        node.Address = node._host.Urls.First();
        return node;
    }

    public void Execute(string sql)
    {
        lock (_lock)
        {
            Run(sql, []);
        }
    }

    /// <summary>Executes a statement only when a reader waits for an index higher than the current one.</summary>
    public void ExecuteLate(string sql) => _pending.Enqueue(sql);

    public long Scalar(string sql)
    {
        lock (_lock)
        {
            return Run(sql, []).Rows[0][0].Integer;
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _host.DisposeAsync();
        _database.Dispose();
    }

    private NodeStatus Status() =>
        new()
        {
            Suffrage = "voter",
            Id = Id,
            Role = Id == 0 ? "master" : "node",
            RaftRole = Id == 0 ? "leader" : "follower",
            Address = Address,
            Master = 0,
            Leader = 0,
            Term = 1,
            CommitIndex = Index,
            AppliedIndex = Index,
            ReachedIndex = Index,
            FirstLogIndex = 1,
            LastLogIndex = Index,
            StalenessMs = 0,
            Snapshot = null,
            Ready = true,
            ClusterId = Guid.Empty,
            Peers = [],
            Databases = [new("main", 0)],
            Versions = new("0", "0", "0"),
            Counters = new(0, 0, 0, 0),
            UptimeS = 1,
        };

    private async Task AnswerAsync(HttpContext context)
    {
        using var body = await JsonDocument.ParseAsync(context.Request.Body);
        var (rows, problem) = Serve(Read(body.RootElement));
        if (problem is not null)
        {
            await WriteProblemAsync(context, problem);
            return;
        }

        var written = string.Create(
            CultureInfo.InvariantCulture,
            $$"""{"results":[{"rows_affected":1}],"rows_affected":1,"index":{{Index}},"node":{{Id}},"elapsed_ms":0.1}"""
        );
        context.Response.ContentType = "application/json";
        await context.Response.Body.WriteAsync(rows is { } read ? Write(read) : Encoding.UTF8.GetBytes(written));
    }

    /// <summary>Answers short calls with one statement each.</summary>
    private async Task AcceptCallsAsync(HttpContext context)
    {
        (context.Response.Headers["X-DistDb-Node"], context.Response.Headers[Frame.SqliteHeader]) = ($"{Id}", "3");
        using var socket = await context.WebSockets.AcceptWebSocketAsync(Frame.Protocol);
        using var stopping = _host.Lifetime.ApplicationStopping.Register(socket.Abort);
        await using var stream = WebSocketStream.Create(socket, WebSocketMessageType.Binary);
        var (writer, header) = (new FrameWriter(socket), new byte[Frame.HeaderBytes]);
        while (await stream.ReadAtLeastAsync(header, header.Length, throwOnEndOfStream: false) > 0)
        {
            var payload = new byte[BitConverter.ToUInt16(header)];
            await stream.ReadExactlyAsync(payload);
            var message = new WireWriter();
            await writer.WriteAsync(
                Serve(CallCodec.ReadCall(payload), message),
                BitConverter.ToUInt32(header, 3),
                message.Written,
                default
            );
            writer.Flush();
        }
    }

    private FrameKind Serve(Call call, WireWriter message)
    {
        var (command, statement) = (call.Kind is CallKind.Exec or CallKind.Batch ? "exec" : "query", call.Statements.Single());
        var (rows, problem) = Serve(new(command, statement.Sql, statement.Values, call.Id, call.MinIndex));
        if (problem is not null)
        {
            CallCodec.Write(message, new CallError(problem.Code, problem.Status, $"detail of {problem.Code}."));
            return FrameKind.Error;
        }

        var result = new StatementResult
        {
            RowsAffected = rows is null ? 1 : null,
            Columns = rows?.Columns,
            Types = rows?.Columns ?? [],
        };
        result.Rows.AddRange(rows?.Rows ?? []);
        CallCodec.Write(message, new Data.Calls.Answer([result], Index));
        return FrameKind.Answer;
    }

    /// <returns>The rows of a query, or the error; neither for a write that has succeeded.</returns>
    private ((string[] Columns, List<SqlValue[]> Rows)? Rows, FakeProblem? Problem) Serve(FakeRequest request)
    {
        lock (_lock)
        {
            _requests.Add(request);
        }

        var problem = Intercept(request);
        try
        {
            return (problem is { Apply: false } ? null : Do(request), problem);
        }
        catch (SqliteException e)
        {
            return (null, e.SqliteErrorCode == 19 ? new(409, "constraint") : new(400, "sql_error"));
        }
    }

    private (string[] Columns, List<SqlValue[]> Rows)? Do(FakeRequest request)
    {
        lock (_lock)
        {
            while (request.MinIndex > Index && _pending.TryDequeue(out var late))
            {
                Run(late, []);
                Index++;
            }

            Index = Math.Max(Index, request.MinIndex);
            if (request.Command != "exec")
            {
                return Run(request.Query, request.Parameters);
            }

            if (request.Id is null || _ids.Add(request.Id))
            {
                Run(request.Query, request.Parameters);
                Index++;
            }

            return null;
        }
    }

    private (string[] Columns, List<SqlValue[]> Rows) Run(string sql, IReadOnlyList<SqlValue> parameters)
    {
        using var command = _database.CreateCommand();

        // SQLite's provider only supports named parameters.
        var position = 0;
        command.CommandText =
            parameters.Count == 0 || sql.Contains("?1", StringComparison.Ordinal)
                ? sql
                : string.Concat(sql.Split('?').SelectMany((part, i) => i == 0 ? [part] : new[] { $"?{i}", part }));
        foreach (var value in parameters)
        {
            command.Parameters.AddWithValue(
                $"?{++position}",
                value.Kind switch
                {
                    SqlValueKind.Null => DBNull.Value,
                    SqlValueKind.Integer => value.Integer,
                    SqlValueKind.Real => value.Real,
                    SqlValueKind.Text => value.Text,
                    _ => value.Blob,
                }
            );
        }

        using var reader = command.ExecuteReader();
        var rows = new List<SqlValue[]>();
        while (reader.Read())
        {
            rows.Add([
                .. Enumerable
                    .Range(0, reader.FieldCount)
                    .Select(i =>
                        reader.GetValue(i) switch
                        {
                            DBNull => SqlValue.Null,
                            long integer => SqlValue.From(integer),
                            double real => SqlValue.From(real),
                            string text => SqlValue.From(text),
                            byte[] blob => SqlValue.From(blob),
                            var other => throw new InvalidOperationException(other.GetType().Name),
                        }
                    ),
            ]);
        }

        return ([.. Enumerable.Range(0, reader.FieldCount).Select(reader.GetName)], rows);
    }

    private byte[] Write((string[] Columns, List<SqlValue[]> Rows) result)
    {
        using var buffer = new MemoryStream();
        using (var json = new Utf8JsonWriter(buffer))
        {
            json.WriteStartObject();
            json.WriteStartArray("columns");
            foreach (var column in result.Columns)
            {
                json.WriteStringValue(column);
            }

            json.WriteEndArray();
            json.WriteStartArray("rows");
            foreach (var row in result.Rows)
            {
                json.WriteStartArray();
                foreach (var value in row)
                {
                    SqlValueJson.Write(json, value);
                }

                json.WriteEndArray();
            }

            json.WriteEndArray();
            json.WriteNumber("index", Index);
            json.WriteEndObject();
        }

        return buffer.ToArray();
    }

    private static FakeRequest Read(JsonElement json) =>
        new(
            json.GetProperty("command").GetString()!,
            (json.TryGetProperty("transaction", out var all) ? all.EnumerateArray().Single() : json).GetProperty("query").GetString()!,
            json.TryGetProperty("params", out var parameters) ? [.. parameters.EnumerateArray().Select(ReadValue)] : [],
            json.TryGetProperty("id", out var id) ? id.GetString() : null,
            json.TryGetProperty("min_index", out var index) ? index.GetInt64() : 0
        );

    private static SqlValue ReadValue(JsonElement value) =>
        value.ValueKind switch
        {
            JsonValueKind.Null => SqlValue.Null,
            JsonValueKind.String => SqlValue.From(value.GetString()!),
            JsonValueKind.Object => SqlValue.From(value.GetProperty("base64").GetBytesFromBase64()),
            _ when value.GetRawText().AsSpan().IndexOfAny('.', 'E', 'e') >= 0 => SqlValue.From(value.GetDouble()),
            _ => SqlValue.From(value.GetInt64()),
        };

    private static Task WriteProblemAsync(HttpContext context, FakeProblem problem)
    {
        context.Response.StatusCode = problem.Status;
        context.Response.ContentType = "application/problem+json";
        var (status, code, master) = (problem.Status, problem.Code, problem.Master is null ? "null" : $"\"{problem.Master}\"");
        return context.Response.WriteAsync(
            $$"""{"type":"u:x","title":"t","status":{{status}},"code":"{{code}}","detail":"detail of {{code}}.","master":{{master}}}"""
        );
    }
}
