using System.Diagnostics;
using DistDb.Data.Core;
using DistDb.Master;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Api.Query;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Replication;
using DistDb.Node.Replication.Transactions;
using DistDb.Node.Replication.Writes;

namespace DistDb.Node.Api.Sessions;

/// <summary>
/// <c>POST /transactions</c> begins an interactive transaction. <c>POST /transactions/{id}</c> executes statements in it, commits it or
/// rolls it back, on any node.
/// </summary>
internal static class TransactionEndpoints
{
    /// <summary>
    /// Names the node that has forwarded a request: the transaction's id, signed with that node instead of the owner. Clients never get it.
    /// </summary>
    public const string ViaHeader = "X-DistDb-Via";

    public static void Map(IEndpointRouteBuilder routes)
    {
        routes.MapPost("/transactions", BeginAsync).Needs(TokenRole.Read);
        routes.MapPost("/transactions/{id}", ContinueAsync).Needs(TokenRole.Read);
    }

    private static async Task BeginAsync(
        HttpContext context,
        ClusterNode node,
        SchemaGate schema,
        StreamStore store,
        StreamTokenSigner seal,
        Gates gates,
        MemoryBudget budget
    )
    {
        using var slot = gates.Requests.Enter(context);
        using var memory = budget.Open(ClientAccess.Of(context).Share);
        var steps = await RequestBody
            .ReadAsync(context, node.RequestTimeout, memory, TransactionStepsParser.ParseBegin)
            .ConfigureAwait(false);
        var options = OptionsOf(context, node, steps.Begin!);
        if (steps.Begin!.Schema && !schema.IsOpenTo(options.Client!))
        {
            var detail =
                $"A transaction that changes the schema must begin on the master: node {node.Master} at "
                + $"{schema.MasterAddress}. Nothing was done; send the request there.";
            await Problem
                .ToResult(new(FailureCode.NotMaster, detail), [new("master", schema.MasterAddress)])
                .ExecuteAsync(context)
                .ConfigureAwait(false);
            return;
        }

        var transaction = node.OpenTransaction(options, out var failure) ?? throw new RequestRejectedException(failure!);
        var isAnswered = false;
        try
        {
            var limit = node.TimeoutOf(steps.Timeout, options.Token);
            failure = await transaction
                .BeginAsync(limit, isStatementNext: steps.Statements.Count > 0, context.RequestAborted)
                .ConfigureAwait(false);
            if (failure is not null)
            {
                throw new RequestRejectedException(failure);
            }

            var native = new HttpTransaction(transaction);
            var id = seal.Write(new(node.Id, native.Id, 0));
            context.Response.Headers.Location = $"/transactions/{id}";
            store.Keep(native);

            // A client may close its connection as soon as it has the response, even before this method continues.
            context.Response.OnStarting(() =>
            {
                isAnswered = !context.RequestAborted.IsCancellationRequested;
                return Task.CompletedTask;
            });
            await RunAloneAsync(context, node, schema, native, steps, id, memory).ConfigureAwait(false);
            isAnswered |= !context.RequestAborted.IsCancellationRequested;
        }
        finally
        {
            // Without the id, the client cannot end it.
            if (!isAnswered)
            {
                transaction.Dispose();
            }
        }
    }

    private static TransactionOptions OptionsOf(HttpContext context, ClusterNode node, BeginTransactionRequest request)
    {
        var access = ClientAccess.Of(context);
        if (!DatabaseName.TryParse(request.Database ?? DatabaseName.Main.Value, out var database))
        {
            throw StrictJson.Bad($"\"{request.Database}\" is not a valid database name. Nothing was done.");
        }

        access.Require(database);
        var mode = request.Mode
            ?? throw StrictJson.Bad(
                $"Unknown mode \"{request.ModeName}\"; use deferred, concurrent, immediate or read_only. Nothing was done."
            );
        if (mode == TransactionMode.ReadOnly && (request.Schema || !request.ForeignKeys))
        {
            throw StrictJson.Bad(
                "\"schema\": true and \"foreign_keys\": false are valid only for transactions that can write, not for "
                    + "the mode read_only. Nothing was done."
            );
        }

        if (request.LocksAtFirstWrite && mode != TransactionMode.Deferred)
        {
            throw StrictJson.Bad("\"lock_at_first_write\": true is valid only for the mode deferred. Nothing was done.");
        }

        var limits = node.TransactionLimits;
        var duration =
            request.DurationMs is { } ms ? TimeSpan.FromMilliseconds(ms)
            : request.KeepsAlive ? new[] { limits.Lifetime, limits.Timeout }.Max()
            : (TimeSpan?)null;
        var durationMax = new[] { limits.Lifetime, limits.Timeout, node.TimeoutOf(duration, access.Token) }.Max();
        return new()
        {
            Database = database.Value,
            Duration = duration > durationMax ? durationMax : duration,
            Mode = mode,
            WithoutForeignKeys = !request.ForeignKeys,
            HidesIds = !request.LastInsertId,
            LocksAtFirstWrite = request.LocksAtFirstWrite,
            MinIndex = new(request.MinIndex),
            IsStrong = request.IsStrong,
            Client = access.Client,
            Token = access.Token,
        };
    }

    private static async Task ContinueAsync(
        string id,
        HttpContext context,
        ClusterNode node,
        SchemaGate schema,
        StreamStore store,
        StreamTokenSigner seal,
        Gates gates,
        MemoryBudget budget,
        StreamOwnerProxy proxy
    )
    {
        using var slot = gates.Requests.Enter(context);
        using var memory = budget.Open(ClientAccess.Of(context).Share);
        var body = await RequestBody.ReadAsync(context, node.RequestTimeout, memory, bytes => bytes.ToArray()).ConfigureAwait(false);
        var steps = TransactionStepsParser.Parse(body);
        if (seal.Read(id) is not { } stream)
        {
            throw new RequestRejectedException(new(FailureCode.NoSuchTransaction, "The transaction id is invalid. Nothing was done."));
        }

        if (stream.Node != node.Id)
        {
            context.Request.Headers[ViaHeader] = seal.Write(stream with { Node = node.Id });
            if (await proxy.ForwardAsync(context, stream.Node, body).ConfigureAwait(false) is { } unanswered)
            {
                await FailWithoutOwnerAsync(context, schema, steps, unanswered.Why).ConfigureAwait(false);
            }

            return;
        }

        if (store.Find(stream.Id) is not { } native || native.Transaction.Options.Token?.Id != ClientAccess.Of(context).Token?.Id)
        {
            throw new RequestRejectedException(
                new(
                    FailureCode.NoSuchTransaction,
                    "The node no longer has this transaction: it ended a while ago, or the node was restarted "
                        + "and the transaction was rolled back. Begin a new one."
                )
            );
        }

        var via = seal.Read(context.Request.Headers[ViaHeader].ToString()) is { } relay && relay.Id == stream.Id ? relay.Node : node.Id;
        await RunAloneAsync(context, node, schema, native, steps with { Via = via }, id, memory).ConfigureAwait(false);
    }

    /// <summary>Waits for the transaction's earlier requests, executes this one, and answers it.</summary>
    private static async Task RunAloneAsync(
        HttpContext context,
        ClusterNode node,
        SchemaGate schema,
        HttpTransaction native,
        TransactionSteps steps,
        string id,
        MemoryReservation memory
    )
    {
        await native.Gate.WaitAsync(context.RequestAborted).ConfigureAwait(false);
        try
        {
            await RunAsync(context, node, schema, native, steps, id, memory).ConfigureAwait(false);
        }
        finally
        {
            native.UsedAtMs = Environment.TickCount64;
            native.Gate.Release();
        }
    }

    private static async Task RunAsync(
        HttpContext context,
        ClusterNode node,
        SchemaGate schema,
        HttpTransaction native,
        TransactionSteps steps,
        string id,
        MemoryReservation memory
    )
    {
        var started = Stopwatch.GetTimestamp();
        var transaction = native.Transaction;
        var limit = node.TimeoutOf(steps.Timeout, transaction.Options.Token);
        var results = new List<StatementResult>();
        if (native.CommittedIndex is not null && steps is not { EndsWithCommit: true, Statements.Count: 0 })
        {
            await FailAsync(
                    context,
                    schema,
                    new(
                        FailureCode.NoSuchTransaction,
                        $"The transaction was already committed in entry {native.CommittedIndex}. Nothing was done."
                    ),
                    "committed"
                )
                .ConfigureAwait(false);
            return;
        }

        if (native.IsRolledBack && !steps.EndsWithRollback)
        {
            await FailAsync(
                    context,
                    schema,
                    transaction.Loss ?? new(FailureCode.NoSuchTransaction, "The transaction was rolled back. Nothing was done."),
                    "rolled_back"
                )
                .ConfigureAwait(false);
            return;
        }

        if (steps.IsKeepAlive)
        {
            transaction.KeepAlive();
            if (transaction.Loss is { } loss)
            {
                await FailAsync(context, schema, loss, loss.Code == FailureCode.OutcomeUnknown ? "unknown" : "rolled_back")
                    .ConfigureAwait(false);
                return;
            }
        }
        else if (!native.IsRolledBack && native.CommittedIndex is null)
        {
            (native.Counters, transaction.Via) = (steps.Counters ?? native.Counters, steps.Via);
            foreach (var statement in steps.Statements)
            {
                if (
                    TransactionControl.Parse(statement.Sql) is
                    { Verb: TransactionVerb.Begin or TransactionVerb.Commit or TransactionVerb.Rollback }
                )
                {
                    throw new RequestRejectedException(
                        FailureCode.BadRequest,
                        $"Statement {results.Count} begins or ends a transaction; use \"commit\": true or "
                            + "\"rollback\": true instead. The previous statements were executed, and the transaction is "
                            + "still open."
                    );
                }

                var outcome = await transaction
                    .RunAsync(statement with { Counters = native.Counters }, limit, memory, context.RequestAborted)
                    .ConfigureAwait(false);
                native.Counters = outcome.Result?.Counters ?? outcome.Failure?.Counters ?? native.Counters;
                if (outcome.Failure is { } failure)
                {
                    if (steps.Begin is not null && IsWorthRepeating(failure))
                    {
                        // The client sends the whole request again, and this transaction must not keep the turn meanwhile.
                        transaction.Dispose();
                    }

                    native.IsRolledBack = transaction.IsOver;
                    await FailAsync(
                            context,
                            schema,
                            failure with
                            {
                                StatementIndex = results.Count,
                            },
                            native.IsRolledBack ? "rolled_back" : "open",
                            steps.Counters is null ? null : native.Counters
                        )
                        .ConfigureAwait(false);
                    return;
                }

                results.Add(outcome.Result!);
            }

            if (steps.EndsWithRollback)
            {
                transaction.Dispose();
                native.IsRolledBack = true;
            }
            else if (steps.EndsWithCommit)
            {
                _ = ClientAccess.Of(context).BeginChange();

                // Wait even if the client disconnects, because a repeated commit must get this result.
                switch (await transaction.CommitAsync(steps.Id, limit, CancellationToken.None).ConfigureAwait(false))
                {
                    case WriteResult.Done { Index: var index, Results: var committed }:
                        native.CommittedIndex = index.Value;
                        if (transaction.Options.MayRenumberRows && StatementResult.CountersAfter(committed) is { } final)
                        {
                            // Its rows may have got other ids than at first.
                            native.Counters = native.Counters with { LastInsertRowid = final.LastInsertRowid };
                        }

                        break;
                    case WriteResult.NotDone { Failure: var failure }:
                        native.IsRolledBack = transaction.IsOver && failure.Code != FailureCode.OutcomeUnknown;
                        await FailAsync(
                                context,
                                schema,
                                failure,
                                native.IsRolledBack ? "rolled_back"
                                    : transaction.IsOver ? "unknown"
                                    : "open"
                            )
                            .ConfigureAwait(false);
                        return;
                }
            }
        }

        var (isPretty, asObjects) = AnswerFormat.JsonOptionsOf(context.Request);
        context.Response.ContentType = "application/json";
        var at = native.CommittedIndex ?? node.AcknowledgedOf(transaction.Options.Database).Value;
        AnswerHeaders.Set(context.Response, new(at), node.Id);
        using var output = new JsonOutput(context, isPretty);
        var json = output.Json;
        json.WriteStartObject();
        if (steps.Begin is { } begin)
        {
            json.WriteString("id"u8, id);
            json.WriteString("database"u8, transaction.Options.Database);
            json.WriteString("mode"u8, begin.ModeName);
            json.WriteNumber("idle_ms"u8, (long)node.TransactionLimits.Idle.TotalMilliseconds);
            json.WriteNumber("timeout_ms"u8, (long)transaction.Duration.TotalMilliseconds);
        }

        json.WritePropertyName("results"u8);
        await ResultJson.WriteResultsAsync(output, results, asObjects, transaction.Options.HidesIds).ConfigureAwait(false);
        SessionCountersJson.Write(json, steps.Counters is null ? null : native.Counters);
        json.WriteString(
            "state"u8,
            native.CommittedIndex is not null ? "committed"u8
                : native.IsRolledBack ? "rolled_back"u8
                : "open"u8
        );
        ResultJson.WriteOrigin(json, at, node.Id.Value, Stopwatch.GetElapsedTime(started).TotalMilliseconds);
        json.WriteEndObject();
        await output.EndAsync().ConfigureAwait(false);
    }

    private static bool IsWorthRepeating(Failure failure) =>
        failure.Code
            is FailureCode.NotMaster
                or FailureCode.Overloaded
                or FailureCode.NoQuorum
                or FailureCode.NotReady
                or FailureCode.Repairing;

    /// <summary>Reports that the transaction's node cannot be reached. It may have executed a commit before it failed.</summary>
    private static Task FailWithoutOwnerAsync(HttpContext context, SchemaGate schema, TransactionSteps steps, string why)
    {
        var (code, state, advice) = steps.EndsWithCommit
            ? (FailureCode.OutcomeUnknown, "unknown", "was committed or rolled back; check before you run it again")
            : (FailureCode.TransactionLost, "rolled_back", "was rolled back, unless you sent its commit; run it again from the beginning");
        return FailAsync(context, schema, new(code, $"{why} The transaction {advice}."), state);
    }

    private static Task FailAsync(HttpContext context, SchemaGate schema, Failure failure, string state, SessionCounters? counters = null)
    {
        Dictionary<string, object?> members = new(Problem.MembersOf(counters)) { ["state"] = state };
        if (failure.Code == FailureCode.NotMaster)
        {
            failure = schema.Refusal() with { StatementIndex = failure.StatementIndex };
            members["master"] = schema.MasterAddress;
        }

        return Problem.ToResult(failure, members).ExecuteAsync(context);
    }
}
