using System.Diagnostics;
using System.Text.Json;
using DistDb.Data.Core;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Api.Sessions;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Database.Reads;
using DistDb.Node.Engine;

namespace DistDb.Node.Api.Hrana;

/// <summary>
/// Hrana over HTTP, libSQL's protocol, in JSON: <c>POST /v2/pipeline</c>, <c>/v3/pipeline</c> and <c>/v3/cursor</c> for <c>main</c>, and
/// under <c>/db/{database}</c> for any database. Under <c>/db/{database}/{consistency}</c>, a client chooses how it reads and locks.
/// </summary>
internal static class HranaEndpoints
{
    /// <summary>Executes a request and sends its response.</summary>
    /// <param name="bytes">The body as it was received.</param>
    public delegate Task Handler(byte[] bytes, JsonElement body, DatabaseName database, HranaRequest request);

    public static void Map(IEndpointRouteBuilder routes)
    {
        foreach (var prefix in (string[])["", "/db/{database}"])
        {
            MapStreams(routes, prefix);
            StatelessEndpoints.Map(routes, prefix);
        }

        // libSQL's clients accept no options in a URL's query.
        MapStreams(routes, "/db/{database}/{consistency}");
        routes
            .MapPost("/db/{version}/{operation}", ExplainMissingSlashAsync)
            .Accepts(RequestNames.KeyHeader, RequestNames.NamespaceHeader)
            .IsOpenToAll();
    }

    /// <summary>
    /// Middleware for clients such as libsql-stateless, which append <c>/v3/pipeline</c> to an address that ends with a slash. It must run
    /// before routing. Other double slashes stay, so that no request can pass the rule of a proxy for another path.
    /// </summary>
    public static Task RemoveDoubleSlashAsync(HttpContext context, RequestDelegate next)
    {
        var path = context.Request.Path.Value ?? "";
        var slash = path.IndexOf("//", StringComparison.Ordinal);
        if (
            slash >= 0
            && path[(slash + 2)..] is "v2" or "v3" or "v2/pipeline" or "v3/pipeline" or "v3/cursor" or "v1/execute" or "v1/batch"
        )
        {
            context.Request.Path = new(path.Remove(slash, 1));
        }

        return next(context);
    }

    private static void MapStreams(IEndpointRouteBuilder routes, string prefix)
    {
        foreach (var version in (string[])["v2", "v3"])
        {
            routes.MapGet($"{prefix}/{version}", GreetAsync).IsOpenToAll();
            routes
                .MapPost($"{prefix}/{version}/pipeline", context => ServeAsync(context, RunPipelineAsync))
                .Accepts(RequestNames.KeyHeader, RequestNames.NamespaceHeader)
                .Needs(TokenRole.Read);
        }

        routes
            .MapPost($"{prefix}/v3/cursor", context => ServeAsync(context, RunCursorAsync))
            .Accepts(RequestNames.KeyHeader, RequestNames.NamespaceHeader)
            .Needs(TokenRole.Read);
    }

    /// <summary>
    /// Explains an error that occurs with <c>@libsql/client</c> if its URL lacks a trailing slash: it replaces what follows the last slash,
    /// which in <c>/db/shop</c> is the name of the database.
    /// </summary>
    private static Task ExplainMissingSlashAsync(HttpContext context) =>
        RefuseAsync(
            context,
            new HranaFailure(
                "NO_DATABASE",
                "The request does not specify a database. End the client's URL with a slash, as in "
                    + $"{context.Request.Scheme}://{context.Request.Host}/db/shop/"
            )
            {
                Status = StatusCodes.Status404NotFound,
            }
        );

    /// <summary>Clients use this to check whether a protocol version is supported.</summary>
    private static Task GreetAsync(HttpContext context) => context.Response.WriteAsync("Hrana over HTTP, in JSON.\n");

    public static T Get<T>(HttpContext context)
        where T : notnull => context.RequestServices.GetRequiredService<T>();

    private static Task ServeAsync(HttpContext context, Func<Exchange, Task> run) =>
        ReceiveAsync(context, async (bytes, body, database, request) =>
        {
            var (backend, store, seal) = (Get<HranaBackend>(context), Get<StreamStore>(context), Get<StreamTokenSigner>(context));
            var baton = HranaJson.Member(body, "baton") is { } text
                ? Baton.Read(HranaJson.Text(text, "baton"), seal, database, request.ShownToken)
                : FirstBatonOf(body);
            HranaStream? kept = null;
            Failure? unknown = null;
            if (baton.Kept is { } id && id.Node == backend.Self)
            {
                kept = store.Take(id);
            }
            else if (baton.Kept is { Node: var owner })
            {
                if (await Get<NodeProxy>(context).ForwardAsync(context, owner, bytes) is not { } unanswered)
                {
                    return;
                }

                var detail =
                    $"{unanswered.Why} It may have executed this request, including any COMMIT in it; check before you run it again.";
                unknown = unanswered.MayHaveArrived && request.Key is null ? new(FailureCode.OutcomeUnknown, detail) : null;
            }

            if (kept is not null && kept.Token?.Id != request.Access.Token?.Id)
            {
                // The same text is another token now, so the transaction has the wrong permissions.
                kept.Dispose();
                kept = null;
            }

            if (backend.Transactions.IsClosed && kept is null && baton.Transaction != SessionState.InTransaction)
            {
                // If only its BEGIN failed, the rest of a pipeline would be committed statement by statement. And a proxy can repeat this.
                throw new RequestRejectedException(NodeAvailability.Stopping);
            }

            var stream = kept
                ?? new(backend, store, database, request.Access.Token, baton)
                {
                    UnknownOutcome = unknown,
                    Texts = { MayLackSome = request.MayCommitElsewhere && baton.Kept is not null },
                };
            using var exchange = new Exchange(context, body, stream, request, seal);
            if (kept is null && baton.Transaction == SessionState.InTransaction)
            {
                await stream.FindEarlierCommitAsync(request);
            }

            await run(exchange);
        });

    /// <summary>
    /// The state of a new stream. A client that keeps a connection sends its ROLLBACK on a new stream if an error has ended the previous
    /// one, and that must succeed. But if a client opens a stream for each call, its ROLLBACK must fail, because it has undone nothing.
    /// libSQL's native clients close such a stream too, but they ask for its state first.
    /// </summary>
    private static Baton FirstBatonOf(JsonElement body)
    {
        var types = HranaJson.Member(body, "requests") is null ? [] : HranaJson.Items(body, "requests").Select(TypeOf).ToHashSet();
        return types.Contains("close") && !types.Contains("get_autocommit") ? Baton.Initial : Baton.Reconnected;
    }

    private static string TypeOf(JsonElement item) => HranaJson.Text(HranaJson.Member(item, "type"), "type");

    /// <summary>Reads the body of a request within the node's limits, and continues as <see cref="HandleAsync"/>.</summary>
    public static async Task ReceiveAsync(HttpContext context, Handler handle)
    {
        context.Features.Set<RequestErrors.Writer>(RefuseAsync);
        using var slot = Get<Gates>(context).Requests.Enter(context);
        using var memory = Get<MemoryBudget>(context).Open(ClientAccess.Of(context).Share);
        var bytes = await RequestBody.ReadAsync(context, Get<HranaBackend>(context).Timeout, memory, body => body.ToArray());
        await HandleAsync(context, bytes, memory, handle);
    }

    /// <summary>Parses a body, checks the client's access to the database, and calls a handler. Errors get Hrana's format.</summary>
    public static async Task HandleAsync(HttpContext context, byte[] bytes, MemoryReservation memory, Handler handle)
    {
        context.Features.Set<RequestErrors.Writer>(RefuseAsync);
        try
        {
            using var document = HranaJson.Parse(bytes);
            var (database, request) = (DatabaseOf(context), HranaRequest.Of(context, memory));
            request.Access.Require(database);

            // The protocol allows unknown members, but a client that sends these relies on their meaning in DistDb's own API.
            if ((HranaJson.Member(document.RootElement, "database") ?? HranaJson.Member(document.RootElement, "id")) is not null)
            {
                throw new HranaException(
                    "libSQL's protocol has neither \"database\" nor \"id\" in its body. Nothing was done; use a URL that begins with "
                        + $"/db/<name>, and the header {RequestNames.KeyHeader}."
                );
            }

            await handle(bytes, document.RootElement, database, request);
        }
        catch (HranaException e)
        {
            await RefuseAsync(context, e.Failure);
        }
    }

    /// <summary>Sends a response. Clients read the body of an error only if the content type is exactly this, without a charset.</summary>
    public static async Task AnswerAsync(HttpContext context, Func<JsonOutput, ValueTask> write)
    {
        context.Response.ContentType = "application/json";
        using var output = new JsonOutput(context);
        await write(output);
        await output.EndAsync();
    }

    private static async Task RunPipelineAsync(Exchange exchange)
    {
        var (context, body, _, request, _) = exchange;
        List<JsonElement> items = [.. HranaJson.Items(body, "requests")];
        var types = items.ConvertAll(TypeOf);
        var closes = types.Contains("close");
        var lastStatement = types.TakeWhile(t => t != "close").ToList().FindLastIndex(t => t is "execute" or "batch" or "sequence");
        var results = new ItemResult[items.Count];

        // The first item is parsed before it runs anyway.
        for (var i = 1; i < items.Count; i++)
        {
            RequireWellFormed(items[i], types[i]);
        }

        for (var i = 0; i < items.Count; i++)
        {
            if (i == 2 && types is ["batch", "get_autocommit", "close"])
            {
                RejectUnintendedClose(items[0], exchange.Stream);
            }

            var item = request.At(i) with { EndsStream = closes && i == lastStatement, HasLaterItems = i < lastStatement };
            try
            {
                results[i] = await RunAsync(items[i], types[i], exchange, item);
            }
            catch (HranaException e) when (types.Take(i).Any(type => type is "execute" or "batch" or "sequence"))
            {
                // A stored text is unknown. The client must learn what the earlier items have committed, and the later ones must not run.
                results[i] = new(e.Failure);
                exchange.Stream.Reset();
                exchange.IsClosed = true;
            }
        }

        var baton = await exchange.EndAsync();
        await AnswerAsync(context, WriteAsync);

        async ValueTask WriteAsync(JsonOutput output)
        {
            output.Json.WriteStartObject();
            output.Json.WriteString("baton"u8, baton);
            output.Json.WriteNull("base_url"u8);
            output.Json.WriteStartArray("results"u8);
            for (var i = 0; i < results.Length; i++)
            {
                await WriteItemAsync(output, types[i], results[i]);
            }

            output.Json.WriteEndArray();
            output.Json.WriteEndObject();
        }
    }

    /// <summary>
    /// libSQL's native clients close their stream after a statement that was prepared outside of the transaction, and then send the next
    /// statements on a new stream, where they would be committed. After an error they keep their baton instead.
    /// </summary>
    /// <param name="batch">The request that was executed before the stream is closed.</param>
    private static void RejectUnintendedClose(JsonElement batch, HranaStream stream)
    {
        if (
            stream is { IsAutocommit: false, MayBeCommitted: false }
            && !HranaJson
                .ReadBatch(HranaJson.Member(batch, "batch"), stream)
                .Exists(step =>
                    TransactionControl.Parse(step.Statement.Statement.Sql)?.Verb is TransactionVerb.Commit or TransactionVerb.Rollback
                )
        )
        {
            throw new HranaException(
                "The client closed its stream within a transaction. libSQL's native clients do so after a statement that was prepared "
                    + "before BEGIN, and after SAVEPOINT without BEGIN. The transaction was rolled back; send ROLLBACK, and prepare "
                    + "statements after BEGIN."
            );
        }
    }

    /// <summary>Parses a request of a pipeline without executing it.</summary>
    /// <exception cref="HranaException">It is malformed.</exception>
    private static void RequireWellFormed(JsonElement item, string type) =>
        _ = type switch
        {
            "execute" => HranaJson.ReadStatement(HranaJson.Member(item, "stmt"), stream: null),
            "batch" => HranaJson.ReadBatch(HranaJson.Member(item, "batch"), stream: null),
            "sequence" or "describe" => HranaJson.ReadSql(item, stream: null),
            "store_sql" => (SqlIdOf(item), HranaJson.Text(HranaJson.Member(item, "sql"), "sql")),
            "close_sql" => SqlIdOf(item),
            "close" or "get_autocommit" => (object?)null,
            _ => throw UnknownType(type),
        };

    private static int SqlIdOf(JsonElement item) => HranaJson.Int(HranaJson.Member(item, "sql_id"), "sql_id");

    private static HranaException UnknownType(string type) => new($"Unknown request type \"{type}\". Nothing was done.");

    /// <summary>Executes a request of a pipeline.</summary>
    private static async Task<ItemResult> RunAsync(JsonElement item, string type, Exchange exchange, HranaRequest request)
    {
        var stream = exchange.Stream;
        var started = Stopwatch.GetTimestamp();
        if (exchange.IsClosed)
        {
            return new(new("STREAM_CLOSED", "The stream was closed by an earlier request."));
        }

        switch (type)
        {
            case "close":
                stream.Reset();
                exchange.IsClosed = true;
                return default;
            case "execute":
            {
                var statement = HranaJson.ReadStatement(HranaJson.Member(item, "stmt"), stream);
                var (result, failure) = await stream.ExecuteAsync(statement, request);
                failure ??= stream.FindAbandonedTransaction(request);
                var (wantRows, elapsedMs) = (statement.WantRows, Stopwatch.GetElapsedTime(started).TotalMilliseconds);
                return new(failure, output => HranaJson.WriteResultAsync(output, result!, wantRows, elapsedMs));
            }

            case "batch":
            {
                var steps = HranaJson.ReadBatch(HranaJson.Member(item, "batch"), stream);
                var outcomes = await stream.ExecuteAsync(steps, request);
                var elapsedMs = Stopwatch.GetElapsedTime(started).TotalMilliseconds;
                var abandoned = stream.FindAbandonedTransaction(request, outcomes);
                return new(abandoned, output => HranaJson.WriteBatchAsync(output, steps, outcomes, elapsedMs));
            }

            case "sequence":
                return new(
                    HranaJson.ReadSql(item, stream) is { } script
                        ? await stream.ExecuteSequenceAsync(script, request) ?? stream.FindAbandonedTransaction(request)
                        : stream.ReportMissingText(request)
                );
            case "describe":
            {
                if (HranaJson.ReadSql(item, stream) is not { } sql)
                {
                    return new(stream.ReportMissingText(request));
                }

                var outcome = await stream.DescribeAsync(sql, request);
                return outcome is ReadOutcome.Described { Description: var description } && request.Memory.TryGrowForRead(description.Bytes)
                    ? new(null, output => HranaJson.WriteDescriptionAsync(output, description))
                    : new(request.Keep(HranaFailure.Of((outcome as ReadOutcome.Failed)?.Failure ?? MemoryBudget.Exhausted, sql)));
            }

            case "store_sql":
                var refusal = stream.StoreSql(
                    SqlIdOf(item),
                    HranaJson.Text(HranaJson.Member(item, "sql"), "sql"),
                    request.MayCommitElsewhere
                );
                return new(refusal is null ? null : request.Keep(refusal));
            case "close_sql":
                stream.Texts.Close(SqlIdOf(item));
                return default;
            case "get_autocommit":
                return new(null, IsAutocommit: stream.IsAutocommit);
            default:
                throw UnknownType(type);
        }
    }

    private static async ValueTask WriteItemAsync(JsonOutput output, string type, ItemResult result)
    {
        var json = output.Json;
        json.WriteStartObject();
        json.WriteString("type"u8, result.Failure is null ? "ok"u8 : "error"u8);
        if (result.Failure is { } failure)
        {
            json.WritePropertyName("error"u8);
            failure.Write(json);
        }
        else
        {
            json.WriteStartObject("response"u8);
            json.WriteString("type"u8, type);
            if (result.Write is { } write)
            {
                json.WritePropertyName("result"u8);
                await write(output);
            }
            else if (result.IsAutocommit is { } isAutocommit)
            {
                json.WriteBoolean("is_autocommit"u8, isAutocommit);
            }

            json.WriteEndObject();
        }

        json.WriteEndObject();
        await output.SendIfFullAsync();
    }

    private static async Task RunCursorAsync(Exchange exchange)
    {
        var (context, body, stream, request, _) = exchange;
        var steps = HranaJson.ReadBatch(HranaJson.Member(body, "batch"), stream);

        // The baton is the first line, but contains the state after the last step.
        var outcomes = await stream.ExecuteAsync(steps, request);
        var baton = await exchange.EndAsync();
        context.Response.ContentType = "application/x-ndjson";
        using var output = new JsonOutput(context);
        var json = output.Json;
        json.WriteStartObject();
        json.WriteString("baton"u8, baton);
        json.WriteNull("base_url"u8);
        await EndLineAsync();
        foreach (var (step, outcome) in outcomes.Index().Where(o => o.Item != default))
        {
            await WriteStepAsync(step, outcome);
        }

        await output.EndAsync();

        async Task WriteStepAsync(int step, HranaOutcome outcome)
        {
            BeginLine(outcome.Failure is null ? "step_begin"u8 : "step_error"u8);
            json.WriteNumber("step"u8, step);
            if (outcome.Failure is { } failure)
            {
                json.WritePropertyName("error"u8);
                failure.Write(json);
                await EndLineAsync();
                return;
            }

            var result = outcome.Result!;
            await HranaJson.WriteColumnsAsync(output, result.Rows);
            await EndLineAsync();
            foreach (var row in steps[step].Statement.WantRows ? result.Rows?.Rows ?? [] : [])
            {
                BeginLine("row"u8);
                json.WritePropertyName("row"u8);
                await output.WriteRowsAsync([row], HranaJson.Values);
                await EndLineAsync();
            }

            BeginLine("step_end"u8);
            HranaJson.WriteCounts(json, result);
            await EndLineAsync();
        }

        void BeginLine(ReadOnlySpan<byte> type)
        {
            json.WriteStartObject();
            json.WriteString("type"u8, type);
        }

        ValueTask EndLineAsync()
        {
            json.WriteEndObject();
            return output.EndLineAsync();
        }
    }

    private static DatabaseName DatabaseOf(HttpContext context)
    {
        var (inPath, inHeader) = (
            context.Request.RouteValues["database"] as string,
            (string?)context.Request.Headers[RequestNames.NamespaceHeader]
        );
        var name = inPath ?? inHeader ?? DatabaseName.Main.Value;
        return !name.Equals(inHeader ?? name, StringComparison.OrdinalIgnoreCase)
                ? throw new HranaException(
                    $"The URL and the header {RequestNames.NamespaceHeader} name different databases. Nothing was done; remove one of them."
                )
            : DatabaseName.TryParse(name, out var database) ? database
            : throw new HranaException($"\"{name}\" is not a valid database name.");
    }

    private static Task RefuseAsync(HttpContext context, Failure failure) => RefuseAsync(context, HranaFailure.Of(failure));

    private static Task RefuseAsync(HttpContext context, HranaFailure failure)
    {
        context.Response.StatusCode = failure.Status;
        return AnswerAsync(context, output =>
        {
            var json = output.Json;
            json.WriteStartObject();
            json.WriteString("message"u8, failure.Message);
            json.WriteString("code"u8, failure.Code);
            json.WriteString("error"u8, failure.Message);
            if (failure.Address is { } address)
            {
                json.WriteString("address"u8, address);
            }

            json.WriteEndObject();
            return default;
        });
    }

    /// <summary>
    /// The result of a request of a pipeline. It is written after the last one, because the response begins with the baton.
    /// </summary>
    /// <param name="Write">Writes its member <c>result</c>; null if it has none.</param>
    /// <param name="IsAutocommit">The answer to <c>get_autocommit</c>.</param>
    private readonly record struct ItemResult(HranaFailure? Failure, Func<JsonOutput, ValueTask>? Write = null, bool? IsAutocommit = null);

    /// <summary>A request to a stream, and its response. At the end, the stream either waits for its next request or is closed.</summary>
    private sealed record Exchange(
        HttpContext Context,
        JsonElement Body,
        HranaStream Stream,
        HranaRequest Request,
        StreamTokenSigner Signer
    ) : IDisposable
    {
        private bool _isSuspended;

        /// <summary>Whether the stream is closed at the end.</summary>
        public bool IsClosed { get; set; }

        /// <summary>
        /// Ends the use of the stream before the response is sent, because the client can send its next request as soon as it has the
        /// baton.
        /// </summary>
        /// <returns>The baton; null if the stream is closed.</returns>
        /// <inheritdoc cref="HranaStream.SettleAsync" path="/exception"/>
        public async Task<string?> EndAsync()
        {
            await Stream.SettleAsync(Request);
            _isSuspended = !IsClosed;
            return IsClosed ? null : Stream.Suspend().Write(Signer, Stream.Database, Request.ShownToken);
        }

        public void Dispose()
        {
            if (!_isSuspended)
            {
                Stream.Dispose();
            }
        }
    }
}
