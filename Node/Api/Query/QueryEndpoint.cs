using System.Diagnostics;
using DistDb.Data.Core;
using DistDb.Master;
using DistDb.Node.Api.Hrana;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Reads;
using DistDb.Node.Raft;
using DistDb.Node.Replication;
using DistDb.Node.Replication.Reads;
using DistDb.Node.Replication.Writes;

namespace DistDb.Node.Api.Query;

/// <summary>
/// <c>POST /query</c> and <c>POST /</c> execute SQL and structured commands. <c>GET /writes/{id}</c> returns the result of a write that did
/// not wait for it, and <c>GET /history</c> rows of the query history.
/// </summary>
internal sealed class QueryEndpoint(
    ClusterNode node,
    ReadService reads,
    WriteService writes,
    SchemaGate schema,
    Gates gates,
    MemoryBudget budget,
    RowStreamWriter rows,
    QueuedWrites queued
)
{
    private const string OfflineAdvice = "With \"offline\": true, a node keeps changes of rows in its outbox until it reaches a majority.";

    public static void Map(IEndpointRouteBuilder routes)
    {
        // Not a parameter of the handlers, which would need a service scope for each request. Not now, because it opens the node's files.
        var endpoint = new Lazy<QueryEndpoint>(routes.ServiceProvider.GetRequiredService<QueryEndpoint>);
        routes.MapPost("/query", context => endpoint.Value.HandleAsync(context, Parse)).Needs(TokenRole.Read);
        routes.MapPost("/", context => endpoint.Value.HandleAsync(context, ParseAtRoot)).Needs(TokenRole.Read);
        routes.MapGet("/writes/{id}", (HttpContext context, string id) => endpoint.Value.FindWriteAsync(context, id)).Needs(TokenRole.Read);
        routes.MapGet("/history", context => endpoint.Value.HistoryAsync(context)).Needs(TokenRole.Read);
    }

    private async Task HandleAsync(HttpContext context, RequestBody.Parser<(QueryRequest?, byte[]?)> parse)
    {
        using var slot = gates.Requests.Enter(context);
        using var memory = budget.Open(ClientAccess.Of(context).Share);
        var started = Stopwatch.GetTimestamp();

        // Ignores the Content-Type, because curl sends that of a form by default.
        var (request, statements) = await RequestBody.ReadAsync(context, node.RequestTimeout, memory, parse).ConfigureAwait(false);
        await (
            request is null
                ? StatelessEndpoints.ServeStatementsAsync(context, statements!, memory)
                : ServeAsync(context, request, memory, started)
        ).ConfigureAwait(false);
    }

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
            throw new RequestRejectedException(FailureCode.BadRequest, $"\"{name}\" is not a valid database name: {DatabaseName.Rule}.");
        }

        ClientAccess.Of(context).Require(database);
        var write = queued.Find(database.Value, id, node.Authority.CreationOf(database.Value), ClientAccess.Of(context).Token?.Id)
            ?? throw new RequestRejectedException(
                FailureCode.NoSuchWrite,
                $"Node {node.Id} does not know the write \"{id}\" in the database \"{database}\" (?database=). Ask the node that "
                    + $"accepted it; it keeps results for {QueuedWrites.KeptFor.TotalMinutes} minutes, or until it restarts. A write "
                    + "that you sent with an \"id\" can be sent again: it is executed only once. GET /outbox lists offline writes."
            );
        await AnswerAsync(context, write).ConfigureAwait(false);
    }

    private async Task HistoryAsync(HttpContext context)
    {
        using var slot = gates.Requests.Enter(context);
        using var memory = budget.Open(ClientAccess.Of(context).Share);
        await ServeAsync(context, HistoryRequest.Read(context.Request.Query), memory, Stopwatch.GetTimestamp()).ConfigureAwait(false);
    }

    private Task ServeAsync(HttpContext context, QueryRequest request, MemoryReservation memory, long started)
    {
        context.Features.Set(CommandSchema.Of(request.Command));
        if (request.Statements is [var first, ..])
        {
            request = request with
            {
                Statements = [first with { Counters = request.Counters ?? SessionCounters.Unknown }, .. request.Statements.Skip(1)],
            };
        }

        // Only SQLite can tell whether the statement is a write. Then its role is checked on the leader, or below.
        var access = ClientAccess.Of(context);
        if (request.Operation is not null)
        {
            access.Require(TokenRole.Admin, "Creating and dropping databases");
        }
        else
        {
            access.Require(request.Database);
        }

        return request.IsQuery && request.Operation is null
            ? QueryAsync(context, request, memory, started)
            : WriteAsync(context, request, memory, started);
    }

    private async Task QueryAsync(HttpContext context, QueryRequest request, MemoryReservation memory, long started)
    {
        var limits = new ReadLimits(node.TimeoutOf(request.Timeout, ClientAccess.Of(context).Token))
        {
            RowsMax = request.RowsMax,
            Caller = ClientAccess.Of(context).Caller,
            Memory = memory,
        };
        var read = await reads
            .QueryAsync(
                request.Database.Value,
                request.Statements[0],
                new(request.IsStrong, new(request.MinIndex), request.StalenessMax) { IsTentative = request.IsTentative },
                limits,
                context.RequestAborted
            )
            .ConfigureAwait(false);

        if (read is QueryResult.NotDone { Failure: var refusal } && WriteSyntax.MaySucceedOnLeader(request.Statements[0].Sql, refusal))
        {
            read = new QueryResult.NotARead(IsSchema: false, ReturnsRows: new SqlTokens(request.Statements[0].Sql).SkipPast("RETURNING"));
        }

        switch (read)
        {
            case QueryResult.Done { Index: var index, Rows: var all }:
                RecordRead(context, request);
                await rows.SendAsync(context, index, all, rest: null, started, limits.Time).ConfigureAwait(false);
                break;
            case QueryResult.Begun { Rest: var stopped } when stopped.Stopped.IsCancellationRequested:
                using (stopped)
                {
                    // Before the first byte, the response can still have an error status.
                    var last = await stopped.NextAsync().ConfigureAwait(false);
                    await FailAsync(context, request, last.Failure!).ConfigureAwait(false);
                }

                break;
            case QueryResult.Begun { Index: var index, First: var first, Rest: var rest }:
                RecordRead(context, request);
                await rows.SendAsync(context, index, first, rest, started, limits.Time).ConfigureAwait(false);
                break;
            case QueryResult.NotARead { ReturnsRows: false } when request.Command == CommandKind.Query:
                throw NotAQuery();
            case QueryResult.NotARead when request.RowsMax is not null:
                throw new RequestRejectedException(
                    FailureCode.BadRequest,
                    "\"max_rows\" is valid only for statements that read; this one writes. Nothing was done; omit it."
                );
            case QueryResult.NotARead { IsSchema: true } when !schema.IsOpenTo(ClientAccess.Of(context).Client):
                ClientAccess.Of(context).Require(TokenRole.Schema, "Changing the schema");
                await FailAsync(context, request, schema.Refusal()).ConfigureAwait(false);
                break;
            case QueryResult.NotARead:
                await WriteAsync(context, request, memory, started).ConfigureAwait(false);
                break;
            case QueryResult.NotDone { Failure: var failure }:
                await FailAsync(context, request, failure).ConfigureAwait(false);
                break;
            case var result:
                throw new UnreachableException(result.GetType().Name);
        }
    }

    /// <summary>The error if <c>query</c> is used for a write.</summary>
    internal static RequestRejectedException NotAQuery() =>
        new(
            FailureCode.BadRequest,
            "The statement changes data or the schema, and returns no rows. Nothing was changed; send it with command \"exec\"."
        );

    private async Task WriteAsync(HttpContext context, QueryRequest request, MemoryReservation memory, long started)
    {
        var access = ClientAccess.Of(context);

        // Every transaction goes through the leader and the log, even if it only reads.
        access.Require(TokenRole.Write, "Writing");
        var write = new WriteCommand
        {
            Database = request.Database.Value,
            Statements = request.Statements,
            IsTransaction = request.IsTransaction,
            WithoutForeignKeys = request.WithoutForeignKeys,
            IdempotencyKey = request.Id,
            Operation = request.Operation,
            Caller = access.BeginChange(),
        };
        var timeout = node.TimeoutOf(request.Timeout, access.Token);
        if (request.IsQueued)
        {
            // Its client is answered now, so it belongs to the database that has the name now.
            var creation = node.Authority.CreationOf(write.Target ?? DatabaseName.Main.Value);
            var pending = writes.QueueAsync(write with { AsOf = creation }, timeout);
            var added = queued.Add(request.Id ?? Guid.NewGuid().ToString("N"), request, pending, creation, write.TokenId);
            if (write.Operation is not null)
            {
                // It is in another lane than the later writes to its database, so only this keeps their order.
                await added.Result.WaitAsync(context.RequestAborted).ConfigureAwait(false);
            }

            await AnswerAsync(context, added).ConfigureAwait(false);
            return;
        }

        var result = await (
            request.IsOffline && write.Operation is null
                ? node.Offline.Writer.WriteAsync(write, timeout, memory)
                : writes.WriteAsync(write, timeout, memory, context.RequestAborted)
        ).ConfigureAwait(false);
        if (
            result is WriteResult.NotDone { Failure: { Code: FailureCode.NoQuorum } failure }
            && request is { IsOffline: false, Operation: null }
        )
        {
            result = new WriteResult.NotDone(failure with { Detail = $"{failure.Detail} {OfflineAdvice}" });
        }

        await AnswerAsync(context, request, result, started).ConfigureAwait(false);
    }

    /// <summary>Sends the result of a write, or 202 if it is not known yet.</summary>
    private async Task AnswerAsync(HttpContext context, QueuedRequest write)
    {
        if (write.Result.IsCompleted)
        {
            var result = await write.Result.ConfigureAwait(false);
            await AnswerAsync(context, write.Request, result, Stopwatch.GetTimestamp()).ConfigureAwait(false);
            return;
        }

        await Results
            .Json(new(write.Id, node.Id.Value), ApiJsonContext.Default.QueuedWriteAnswer, statusCode: StatusCodes.Status202Accepted)
            .ExecuteAsync(context)
            .ConfigureAwait(false);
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
            _ => throw new UnreachableException(result.GetType().Name),
        };

    private void RecordRead(HttpContext context, QueryRequest request)
    {
        if (node.RecordsReads)
        {
            node.RecordRead(
                ClientAccess.Of(context).Client,
                ClientAccess.Of(context).TokenName,
                request.Database.Value,
                request.Statements[0].Sql
            );
        }
    }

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
        AnswerHeaders.Set(context.Response, index, node.Id);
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

        await WriteResultsAsync(output, request, results, asObjects).ConfigureAwait(false);
        SessionCountersJson.Write(json, request.Counters is null ? null : StatementResult.CountersAfter(results) ?? request.Counters);
        ResultJson.WriteOrigin(json, index.Value, node.Id.Value, Stopwatch.GetElapsedTime(started).TotalMilliseconds);
        json.WriteEndObject();
        await output.EndAsync().ConfigureAwait(false);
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
                return Problem
                    .ToResult(schema.Refusal() with { StatementIndex = failure.StatementIndex }, [new("master", schema.MasterAddress)])
                    .ExecuteAsync(context);
            case FailureCode.OutcomeUnknown:
                return Problem.ToResult(failure, [new("id", request.Id)]).ExecuteAsync(context);
            default:
                return Problem
                    .ToResult(failure, Problem.MembersOf(request.Counters is null ? null : failure.Counters))
                    .ExecuteAsync(context);
        }
    }
}
