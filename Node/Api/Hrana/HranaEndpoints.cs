using System.Buffers;
using System.Diagnostics;
using System.Text.Json;
using DistDb.Data.Core;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Api.Query;
using DistDb.Node.Api.Sessions;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Writes;
using DistDb.Node.Replication;

namespace DistDb.Node.Api.Hrana;

/// <summary>
/// Hrana over HTTP, libSQL's protocol, in JSON: <c>POST /v2/pipeline</c>, <c>/v3/pipeline</c> and <c>/v3/cursor</c> for <c>main</c>, and
/// under <c>/db/{database}</c> for any database.
/// </summary>
internal static class HranaEndpoints
{
    /// <summary>Bytes of a cursor's rows to buffer before they are sent.</summary>
    private const int FlushBytes = 64 * 1024;

    /// <summary>Executes a request and sends its response.</summary>
    /// <param name="bytes">The body as it was received.</param>
    public delegate Task Handler(byte[] bytes, JsonElement body, DatabaseName database, HranaRequest request);

    public static void Map(IEndpointRouteBuilder routes)
    {
        foreach (var prefix in (string[])["", "/db/{database}"])
        {
            foreach (var version in (string[])["v2", "v3"])
            {
                routes.MapGet($"{prefix}/{version}", GreetAsync).IsOpenToAll();
                routes.MapPost($"{prefix}/{version}/pipeline", PipelineAsync).Needs(TokenRole.Read);
            }

            routes.MapPost($"{prefix}/v3/cursor", CursorAsync).Needs(TokenRole.Read);
            StatelessEndpoints.Map(routes, prefix);
        }

        routes.MapPost("/db/{version}/{operation}", ExplainMissingSlashAsync).IsOpenToAll();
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

    private static Task PipelineAsync(
        HttpContext context,
        ClusterNode node,
        StreamStore store,
        StreamTokenSigner seal,
        Gates gates,
        MemoryBudget budget,
        StreamOwnerProxy proxy
    ) => ServeAsync(context, node, store, seal, gates, budget, proxy, RunPipelineAsync);

    private static Task CursorAsync(
        HttpContext context,
        ClusterNode node,
        StreamStore store,
        StreamTokenSigner seal,
        Gates gates,
        MemoryBudget budget,
        StreamOwnerProxy proxy
    ) => ServeAsync(context, node, store, seal, gates, budget, proxy, RunCursorAsync);

    private static Task ServeAsync(
        HttpContext context,
        ClusterNode node,
        StreamStore store,
        StreamTokenSigner seal,
        Gates gates,
        MemoryBudget budget,
        StreamOwnerProxy proxy,
        Func<Exchange, Task> run
    ) => ReceiveAsync(context, node, gates, budget, async (bytes, body, database, request) =>
        {
            var baton = HranaJson.Member(body, "baton") is { } text
                ? Baton.Read(HranaJson.Text(text, "baton"), seal, database, request.ShownToken)
                : Baton.Initial;
            HranaStream? kept = null;
            Failure? doubt = null;
            if (baton.Kept is { } id && id.Node == node.Id)
            {
                kept = store.Take(id);
            }
            else if (baton.Kept is { Node: var owner })
            {
                if (await proxy.ForwardAsync(context, owner, bytes).ConfigureAwait(false) is not { } unanswered)
                {
                    return;
                }

                var detail = $"{unanswered.Why} It may have executed this request, also a COMMIT in it; check before you run it again.";
                doubt = unanswered.MayHaveArrived ? new(FailureCode.OutcomeUnknown, detail) : null;
            }

            if (kept is not null && kept.Token?.Id != request.Access.Token?.Id)
            {
                // The same text is another token now, so the transaction has the wrong permissions.
                kept.Dispose();
                kept = null;
            }

            var stream = kept ?? new(node, store, database, request.Access.Token, baton) { Doubt = doubt };
            using var exchange = new Exchange(context, body, stream, request, seal);
            await run(exchange).ConfigureAwait(false);
        });

    /// <summary>Reads the body of a request within the node's limits, and continues as <see cref="HandleAsync"/>.</summary>
    public static async Task ReceiveAsync(HttpContext context, ClusterNode node, Gates gates, MemoryBudget budget, Handler handle)
    {
        context.Features.Set<RequestErrors.Writer>(RefuseAsync);
        using var slot = gates.Requests.Enter(context);
        using var memory = budget.Open(ClientAccess.Of(context).Share);
        var bytes = await RequestBody.ReadAsync(context, node.RequestTimeout, memory, body => body.ToArray()).ConfigureAwait(false);
        await HandleAsync(context, bytes, memory, handle).ConfigureAwait(false);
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
            await handle(bytes, document.RootElement, database, request).ConfigureAwait(false);
        }
        catch (HranaException e)
        {
            await RefuseAsync(context, e.Failure).ConfigureAwait(false);
        }
    }

    /// <summary>Sends a response. Clients read the body of an error only if the content type is exactly this, without a charset.</summary>
    public static async Task AnswerAsync(HttpContext context, Action<Utf8JsonWriter> write)
    {
        context.Response.ContentType = "application/json";
        using (var json = new Utf8JsonWriter(context.Response.BodyWriter, ResultJson.Options(isPretty: false)))
        {
            write(json);
        }

        await context.Response.BodyWriter.FlushAsync(context.RequestAborted).ConfigureAwait(false);
    }

    private static async Task RunPipelineAsync(Exchange exchange)
    {
        var (context, body, _, request, _) = exchange;
        var results = new ArrayBufferWriter<byte>();
        var json = new Utf8JsonWriter(results, ResultJson.Options(isPretty: false));
        await using (json.ConfigureAwait(false))
        {
            json.WriteStartArray();
            List<JsonElement> items = [.. HranaJson.Items(body, "requests")];
            var types = items.ConvertAll(i => HranaJson.Text(HranaJson.Member(i, "type"), "type"));
            var lastStatement = types.Contains("close") ? types.FindLastIndex(t => t is "execute" or "batch" or "sequence") : -1;
            for (var i = 0; i < items.Count; i++)
            {
                if (i == 2 && types is ["batch", "get_autocommit", "close"])
                {
                    RejectUnintendedClose(items[0], exchange.Stream);
                }

                await RunAsync(json, items[i], types[i], exchange, request with { IsLast = i == lastStatement }).ConfigureAwait(false);
            }

            json.WriteEndArray();
        }

        var baton = exchange.End();
        await AnswerAsync(context, Write).ConfigureAwait(false);

        void Write(Utf8JsonWriter answer)
        {
            answer.WriteStartObject();
            answer.WriteString("baton"u8, baton);
            answer.WriteNull("base_url"u8);
            answer.WritePropertyName("results"u8);
            answer.WriteRawValue(results.WrittenSpan, skipInputValidation: true);
            answer.WriteEndObject();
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
            !stream.IsAutocommit
            && !HranaJson
                .ReadBatch(HranaJson.Member(batch, "batch"), stream)
                .Exists(step =>
                    TransactionControl.Parse(step.Statement.Statement.Sql)?.Verb is TransactionVerb.Commit or TransactionVerb.Rollback
                )
        )
        {
            throw new HranaException(
                "The client closes its stream within a transaction. libSQL's native clients do so after a statement that was prepared "
                    + "before BEGIN, and after SAVEPOINT without BEGIN. The transaction was rolled back; send ROLLBACK, and prepare "
                    + "statements after BEGIN."
            );
        }
    }

    /// <summary>Executes a request of a pipeline and writes its result.</summary>
    private static async Task RunAsync(Utf8JsonWriter json, JsonElement item, string type, Exchange exchange, HranaRequest request)
    {
        var stream = exchange.Stream;
        HranaFailure? failure = null;
        Action? write = null;
        var started = Stopwatch.GetTimestamp();
        if (exchange.IsClosed)
        {
            failure = new("STREAM_CLOSED", "The stream was closed by an earlier request.");
        }
        else
        {
            switch (type)
            {
                case "close":
                    stream.Reset();
                    exchange.IsClosed = true;
                    break;
                case "execute":
                    var statement = HranaJson.ReadStatement(
                        HranaJson.Member(item, "stmt") ?? throw new HranaException("\"execute\" must have a \"stmt\"."),
                        stream
                    );
                    var outcome = await stream.ExecuteAsync(statement, request).ConfigureAwait(false);
                    failure = outcome.Failure;
                    write = () =>
                        HranaJson.WriteResult(
                            json,
                            outcome.Result!,
                            statement.WantRows,
                            Stopwatch.GetElapsedTime(started).TotalMilliseconds
                        );
                    break;
                case "batch":
                    var steps = HranaJson.ReadBatch(HranaJson.Member(item, "batch"), stream);
                    var outcomes = await stream.ExecuteAsync(steps, request).ConfigureAwait(false);
                    write = () => HranaJson.WriteBatch(json, steps, outcomes, Stopwatch.GetElapsedTime(started).TotalMilliseconds);
                    break;
                case "sequence":
                    failure = HranaJson.ReadSql(item, stream) is { } script
                        ? await stream.ExecuteSequenceAsync(script, request).ConfigureAwait(false)
                        : stream.MissingText;
                    break;
                case "describe":
                    if (HranaJson.ReadSql(item, stream) is not { } sql)
                    {
                        failure = stream.MissingText;
                        break;
                    }

                    var (description, refusal) = await stream.DescribeAsync(sql, request).ConfigureAwait(false);
                    failure = refusal is null ? null : HranaFailure.Of(refusal, sql);
                    write = () => HranaJson.WriteDescription(json, description!);
                    break;
                case "store_sql":
                    failure = stream.StoreSql(
                        HranaJson.Int(HranaJson.Member(item, "sql_id"), "sql_id"),
                        HranaJson.Text(HranaJson.Member(item, "sql"), "sql")
                    );
                    break;
                case "close_sql":
                    stream.CloseSql(HranaJson.Int(HranaJson.Member(item, "sql_id"), "sql_id"));
                    break;
                case "get_autocommit":
                    break;
                default:
                    throw new HranaException($"Unknown request type \"{type}\".");
            }
        }

        json.WriteStartObject();
        json.WriteString("type"u8, failure is null ? "ok"u8 : "error"u8);
        if (failure is not null)
        {
            json.WritePropertyName("error"u8);
            failure.Write(json);
        }
        else
        {
            json.WriteStartObject("response"u8);
            json.WriteString("type"u8, type);
            if (write is not null)
            {
                json.WritePropertyName("result"u8);
                write();
            }
            else if (type == "get_autocommit")
            {
                json.WriteBoolean("is_autocommit"u8, stream.IsAutocommit);
            }

            json.WriteEndObject();
        }

        json.WriteEndObject();
    }

    private static async Task RunCursorAsync(Exchange exchange)
    {
        var (context, body, stream, request, _) = exchange;
        var steps = HranaJson.ReadBatch(HranaJson.Member(body, "batch"), stream);

        // The baton is the first line, but contains the state after the last step.
        var outcomes = await stream.ExecuteAsync(steps, request).ConfigureAwait(false);
        var baton = exchange.End();
        context.Response.ContentType = "application/x-ndjson";
        var output = context.Response.BodyWriter;
        WriteLine(json =>
        {
            json.WriteString("baton"u8, baton);
            json.WriteNull("base_url"u8);
        });
        foreach (var (step, outcome) in outcomes.Index().Where(o => o.Item != default))
        {
            await WriteStepAsync(step, outcome).ConfigureAwait(false);
        }

        await output.FlushAsync(request.Cancellation).ConfigureAwait(false);

        async Task WriteStepAsync(int step, HranaOutcome outcome)
        {
            if (outcome.Failure is { } failure)
            {
                WriteLine(json =>
                {
                    json.WriteString("type"u8, "step_error"u8);
                    json.WriteNumber("step"u8, step);
                    json.WritePropertyName("error"u8);
                    failure.Write(json);
                });
                return;
            }

            var result = outcome.Result!;
            WriteLine(json =>
            {
                json.WriteString("type"u8, "step_begin"u8);
                json.WriteNumber("step"u8, step);
                HranaJson.WriteColumns(json, result.Rows);
            });
            foreach (var row in steps[step].Statement.WantRows ? result.Rows?.Rows ?? [] : [])
            {
                WriteLine(json =>
                {
                    json.WriteString("type"u8, "row"u8);
                    json.WritePropertyName("row"u8);
                    HranaJson.WriteRow(json, row);
                });
                if (output.UnflushedBytes > FlushBytes)
                {
                    await output.FlushAsync(request.Cancellation).ConfigureAwait(false);
                }
            }

            WriteLine(json =>
            {
                json.WriteString("type"u8, "step_end"u8);
                HranaJson.WriteCounts(json, result);
            });
        }

        void WriteLine(Action<Utf8JsonWriter> write)
        {
            using (var json = new Utf8JsonWriter(output, ResultJson.Options(isPretty: false)))
            {
                json.WriteStartObject();
                write(json);
                json.WriteEndObject();
            }

            output.Write("\n"u8);
        }
    }

    private static DatabaseName DatabaseOf(HttpContext context) =>
        context.Request.RouteValues["database"] is not string name ? DatabaseName.Main
        : DatabaseName.TryParse(name, out var database) ? database
        : throw new HranaException($"\"{name}\" is not a valid database name.");

    private static Task RefuseAsync(HttpContext context, Failure failure) => RefuseAsync(context, HranaFailure.Of(failure));

    private static Task RefuseAsync(HttpContext context, HranaFailure failure)
    {
        context.Response.StatusCode = failure.Status;
        return AnswerAsync(context, json =>
        {
            json.WriteStartObject();
            json.WriteString("message"u8, failure.Message);
            json.WriteString("code"u8, failure.Code);
            json.WriteString("error"u8, failure.Message);
            json.WriteEndObject();
        });
    }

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
        public string? End()
        {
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
