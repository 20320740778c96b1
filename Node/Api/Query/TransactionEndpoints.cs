using System.Diagnostics;
using System.Text.Json;
using DistDb.Data.Core;
using DistDb.Master;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Api.Sessions;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Engine;

namespace DistDb.Node.Api.Query;

/// <summary>
/// <c>POST /transactions</c> begins an interactive transaction. <c>POST /transactions/{id}</c> executes statements in it, commits it or
/// rolls it back, on any node.
/// </summary>
internal sealed class TransactionEndpoints(
    ClusterTopology topology,
    RequestTimeouts timeouts,
    TransactionLimits limits,
    TransactionService transactions,
    NodeProxy proxy,
    SchemaGate schema,
    Gates gates,
    MemoryBudget budget
)
{
    public static void Map(IEndpointRouteBuilder routes)
    {
        // Not now, because it opens the node's files.
        var endpoints = new Lazy<TransactionEndpoints>(routes.ServiceProvider.GetRequiredService<TransactionEndpoints>);
        routes.MapPost("/transactions", context => endpoints.Value.BeginAsync(context)).Accepts("objects", "pretty").Needs(TokenRole.Read);
        routes
            .MapPost("/transactions/{id}", (HttpContext context, string id) => endpoints.Value.ContinueAsync(context, id))
            .Accepts("objects", "pretty")
            .Needs(TokenRole.Read);
    }

    private async Task BeginAsync(HttpContext context)
    {
        using var slot = gates.Requests.Enter(context);
        using var memory = budget.Open(ClientAccess.Of(context).Share);
        var steps = await RequestBody.ReadAsync(context, timeouts.Default, memory, TransactionStepsParser.ParseBegin);
        KeptTransaction kept;
        string id;
        try
        {
            (kept, id) = await transactions.BeginAsync(steps, ClientAccess.Of(context), context.RequestAborted);
        }
        catch (RequestRejectedException e) when (e.Failure.Code == FailureCode.NotMaster)
        {
            await Problem.ToResult(e.Failure, [new("master", schema.MasterAddress)]).ExecuteAsync(context);
            return;
        }

        var isAnswered = false;
        try
        {
            context.Response.Headers.Location = $"/transactions/{id}";

            // A client may close its connection as soon as it has the response, even before this method continues.
            context.Response.OnStarting(() =>
            {
                isAnswered = !context.RequestAborted.IsCancellationRequested;
                return Task.CompletedTask;
            });
            await RunAsync(context, kept, steps, id, memory);
            isAnswered |= !context.RequestAborted.IsCancellationRequested;
        }
        finally
        {
            if (!isAnswered)
            {
                kept.Transaction.Dispose();
            }
        }
    }

    private async Task ContinueAsync(HttpContext context, string id)
    {
        using var slot = gates.Requests.Enter(context);
        using var memory = budget.Open(ClientAccess.Of(context).Share);
        var body = await RequestBody.ReadAsync(context, timeouts.Default, memory, bytes => bytes.ToArray());
        var steps = TransactionStepsParser.Parse(body);
        var stream = transactions.ReadId(id);
        if (stream.Node == topology.Self)
        {
            (var kept, steps) = transactions.Find(stream, context.Request.Headers[NodeProxy.ViaHeader], steps, ClientAccess.Of(context));
            await RunAsync(context, kept, steps, id, memory);
            return;
        }

        context.Request.Headers[NodeProxy.ViaHeader] = transactions.ViaFor(stream);
        if (await proxy.ForwardAsync(context, stream.Node, body) is { } unanswered)
        {
            await FailAsync(context, TransactionOutcome.WithoutOwner(steps, unanswered.Why));
        }
    }

    private async Task RunAsync(HttpContext context, KeptTransaction kept, TransactionSteps steps, string id, MemoryReservation memory)
    {
        var (started, transaction) = (Stopwatch.GetTimestamp(), kept.Transaction);
        var outcome = await transactions.RunAsync(kept, steps, ClientAccess.Of(context), memory, context.RequestAborted);
        if (outcome.Failure is not null)
        {
            await FailAsync(context, outcome);
            return;
        }

        var (isPretty, asObjects) = AnswerFormat.JsonOptionsOf(context.Request);
        context.Response.ContentType = "application/json";
        AnswerHeaders.Set(context.Response, new(outcome.Index), topology.Self);
        using var output = new JsonOutput(context, isPretty);
        var json = output.Json;
        json.WriteStartObject();
        if (steps.Begin is { } begin)
        {
            json.WriteString("id"u8, id);
            json.WriteString("database"u8, transaction.Options.Database);
            json.WriteString("mode"u8, JsonNamingPolicy.SnakeCaseLower.ConvertName(begin.Mode.ToString()));
            json.WriteNumber("idle_ms"u8, (long)limits.Idle.TotalMilliseconds);
            json.WriteNumber("timeout_ms"u8, (long)transaction.Duration.TotalMilliseconds);
        }

        json.WritePropertyName("results"u8);
        await ResultJson.WriteResultsAsync(output, outcome.Results, asObjects, transaction.Options.HidesIds);
        SessionCountersJson.Write(json, outcome.Counters);
        json.WriteString("state"u8, outcome.State);
        ResultJson.WriteOrigin(json, outcome.Index, topology.Self.Value, Stopwatch.GetElapsedTime(started).TotalMilliseconds);
        json.WriteEndObject();
        await output.EndAsync();
    }

    private Task FailAsync(HttpContext context, TransactionOutcome outcome)
    {
        Dictionary<string, object?> members = new(Problem.MembersOf(outcome.Counters)) { ["state"] = outcome.State };
        if (outcome.Failure!.Code == FailureCode.NotMaster)
        {
            members["master"] = schema.MasterAddress;
        }

        return Problem.ToResult(outcome.Failure, members).ExecuteAsync(context);
    }
}
