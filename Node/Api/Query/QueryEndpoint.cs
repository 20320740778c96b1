using System.Diagnostics;
using DistDb.Data.Core;
using DistDb.Master;
using DistDb.Node.Api.Hrana;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Engine;
using DistDb.Node.Raft;

namespace DistDb.Node.Api.Query;

/// <summary>
/// <c>POST /query</c> and <c>POST /</c> execute SQL and structured commands. <c>GET /writes/{id}</c> returns the result of a write that did
/// not wait for it, and <c>GET /history</c> rows of the query history.
/// </summary>
internal sealed class QueryEndpoint(
    ClusterTopology topology,
    RequestTimeouts timeouts,
    Authority authority,
    QueryService queries,
    SchemaGate schema,
    Gates gates,
    MemoryBudget budget,
    RowStreamWriter rows,
    DetachedWrites queued
)
{
    public static void Map(IEndpointRouteBuilder routes)
    {
        // Not a parameter of the handlers, which would need a service scope for each request. Not now, because it opens the node's files.
        var endpoint = new Lazy<QueryEndpoint>(routes.ServiceProvider.GetRequiredService<QueryEndpoint>);
        routes
            .MapPost("/query", context => endpoint.Value.HandleAsync(context, Parse))
            .Accepts("objects", "pretty", RequestNames.KeyHeader)
            .Needs(TokenRole.Read);
        routes
            .MapPost("/", context => endpoint.Value.HandleAsync(context, ParseAtRoot))
            .Accepts("objects", "pretty", RequestNames.KeyHeader, RequestNames.NamespaceHeader)
            .Needs(TokenRole.Read);
        routes
            .MapGet("/writes/{id}", (HttpContext context, string id) => endpoint.Value.FindWriteAsync(context, id))
            .Accepts("database", "objects", "pretty")
            .Needs(TokenRole.Read);
        routes
            .MapGet("/history", context => endpoint.Value.HistoryAsync(context))
            .Accepts("database", "table", "node", "operation", "contains", "since", "limit", "consistency", "objects", "pretty")
            .Needs(TokenRole.Admin, isLocalRead: _ => true);
    }

    private async Task HandleAsync(HttpContext context, RequestBody.Parser<(QueryRequest?, byte[]?)> parse)
    {
        using var slot = gates.Requests.Enter(context);
        using var memory = budget.Open(ClientAccess.Of(context).Share);
        var started = Stopwatch.GetTimestamp();

        // Ignores the Content-Type, because curl sends that of a form by default.
        var (request, statements) = await RequestBody.ReadAsync(context, timeouts.Default, memory, parse);
        await (
            request is null
                ? StatelessEndpoints.ServeStatementsAsync(context, statements!, memory)
                : ServeAsync(context, WithHeaders(request, context.Request.Headers), memory, started)
        );
    }

    private static QueryRequest WithHeaders(QueryRequest request, IHeaderDictionary headers) =>
        headers[RequestNames.KeyHeader] switch
        {
            _ when headers.ContainsKey(RequestNames.NamespaceHeader) => throw RequestNames.UnusedNamespace(),
            [] => request,
            [var key] when (request.Id ?? key) == key => request with { Id = RequestFields.RequireValidId(key) },
            _ => throw StrictJson.Bad($"The values of {RequestNames.KeyHeader} and \"id\" differ. Nothing was done; send only one."),
        };

    private static (QueryRequest?, byte[]?) Parse(ReadOnlySpan<byte> body) => (QueryRequestParser.Parse(body), null);

    /// <summary>libSQL's older API has the same path. Its bodies are returned as they are.</summary>
    private static (QueryRequest?, byte[]?) ParseAtRoot(ReadOnlySpan<byte> body) =>
        StatelessEndpoints.HasStatements(body) ? (null, body.ToArray()) : Parse(body);

    private async Task FindWriteAsync(HttpContext context, string id)
    {
        using var slot = gates.Requests.Enter(context);
        var name = context.Request.Query["database"] is { Count: > 0 } given ? given.ToString() : DatabaseName.Main.Value;
        if (!DatabaseName.TryParse(name, out var database))
        {
            throw StrictJson.Bad($"\"{name}\" is not a valid database name: {DatabaseName.Rule}.");
        }

        ClientAccess.Of(context).Require(database);
        var write = queued.Find(database.Value, id, authority.CreationOf(database.Value), ClientAccess.Of(context).Token?.Id)
            ?? throw new RequestRejectedException(
                FailureCode.NoSuchWrite,
                $"Node {topology.Self} does not know the write \"{id}\" in the database \"{database}\" (?database=). Ask the node that "
                    + $"accepted it; it keeps results for {DetachedWrites.KeptFor.TotalMinutes} minutes, or until it restarts. A write "
                    + "that you sent with an \"id\" can be sent again: it is executed only once. GET /outbox lists offline writes."
            );
        await AnswerAsync(context, write);
    }

    private async Task HistoryAsync(HttpContext context)
    {
        using var slot = gates.Requests.Enter(context);
        using var memory = budget.Open(ClientAccess.Of(context).Share);
        var request = HistoryRequest.Read(context.Request.Query) with { Consistency = ConsistencyParameter.Read(context.Request) };
        await ServeAsync(context, request, memory, Stopwatch.GetTimestamp());
    }

    private async Task ServeAsync(HttpContext context, QueryRequest request, MemoryReservation memory, long started)
    {
        context.Features.Set(CommandSchema.Of(request.Command));
        await (
            await queries.RunAsync(request, ClientAccess.Of(context), memory, context.RequestAborted) switch
            {
                QueryOutcome.Read(var index, var first, var rest, var limit) => rows.SendAsync(context, index, first, rest, started, limit),
                QueryOutcome.Ended(var result) => AnswerAsync(context, request, result, started),
                QueryOutcome.Queued(var write) => AnswerAsync(context, write),
            }
        );
    }

    /// <summary>Sends the result of a write, or 202 if it is not known yet.</summary>
    private async Task AnswerAsync(HttpContext context, DetachedRequest write)
    {
        if (write.Result.IsCompleted)
        {
            var result = await write.Result;
            await AnswerAsync(context, write.Request, result, Stopwatch.GetTimestamp());
            return;
        }

        await Results
            .Json(new(write.Id, topology.Self.Value), ApiJsonContext.Default.QueuedWriteAnswer, statusCode: StatusCodes.Status202Accepted)
            .ExecuteAsync(context);
    }

    private Task AnswerAsync(HttpContext context, QueryRequest request, WriteResult result, long started) =>
        result switch
        {
            WriteResult.Done { Index: var index, Results: var results } => AnswerAsync(
                context,
                request,
                index,
                results,
                tentative: null,
                started
            ),
            WriteResult.Tentative tentative => AnswerAsync(context, request, tentative.Index, tentative.Results, tentative, started),
            WriteResult.NotDone { Failure: var failure } => FailAsync(context, request, failure),
        };

    private static ValueTask WriteResultsAsync(
        JsonOutput output,
        QueryRequest request,
        IReadOnlyList<StatementResult> results,
        bool asObjects
    )
    {
        if (request.Operation is not null || request.CombinesResults)
        {
            // An operation has no results, and a command with many rows has one for each of its statements.
            return ResultJson.WriteResultAsync(
                output,
                new(results.Sum(r => r.RowsAffected), results is [.., var last] ? last.LastInsertId : 0, Rows: null),
                asObjects
            );
        }

        if (!request.IsTransaction)
        {
            return ResultJson.WriteResultAsync(output, results[0], asObjects);
        }

        output.Json.WritePropertyName("results"u8);
        return ResultJson.WriteResultsAsync(output, results, asObjects);
    }

    /// <param name="tentative">The write's result if it was executed on a tentative copy; otherwise null.</param>
    private async Task AnswerAsync(
        HttpContext context,
        QueryRequest request,
        LogIndex index,
        IReadOnlyList<StatementResult> results,
        WriteResult.Tentative? tentative,
        long started
    )
    {
        var (isPretty, asObjects) = AnswerFormat.JsonOptionsOf(context.Request);
        context.Response.ContentType = "application/json";
        AnswerHeaders.Set(context.Response, index, topology.Self);
        using var output = new JsonOutput(context, isPretty);
        var json = output.Json;
        json.WriteStartObject();
        if (tentative?.Id is { } id)
        {
            context.Response.StatusCode = StatusCodes.Status202Accepted;
            json.WriteString("id"u8, id);
        }

        if (tentative is not null)
        {
            json.WriteBoolean("tentative"u8, true);
        }

        await WriteResultsAsync(output, request, results, asObjects);
        SessionCountersJson.Write(json, request.Counters is null ? null : StatementResult.CountersAfter(results) ?? request.Counters);
        ResultJson.WriteOrigin(json, index.Value, topology.Self.Value, Stopwatch.GetElapsedTime(started).TotalMilliseconds);
        json.WriteEndObject();
        await output.EndAsync();
    }

    private Task FailAsync(HttpContext context, QueryRequest request, Failure failure)
    {
        if (request.CombinesResults)
        {
            // The client does not know the statements that its command was converted to.
            failure = failure with { StatementIndex = null };
        }

        switch (failure.Code)
        {
            case FailureCode.Unauthorized:
                return RequestErrors.AnswerAsync(context, failure);
            case FailureCode.NotMaster:
                return Problem.ToResult(schema.Explain(failure), [new("master", schema.MasterAddress)]).ExecuteAsync(context);
            case FailureCode.OutcomeUnknown:
                return Problem.ToResult(failure, [new("id", request.Id)]).ExecuteAsync(context);
            default:
                return Problem
                    .ToResult(failure, Problem.MembersOf(request.Counters is null ? null : failure.Counters))
                    .ExecuteAsync(context);
        }
    }
}
