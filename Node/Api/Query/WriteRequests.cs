using DistDb.Master;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Engine;
using DistDb.Node.Requests.Offline;
using DistDb.Node.Requests.Writes;

namespace DistDb.Node.Api.Query;

/// <summary>
/// Executes the requests of the <see cref="QueryService"/> that write. It chooses their way: to the leader with or without waiting, to the
/// outbox, or to the copy of a template. Thread safe.
/// </summary>
internal sealed class WriteRequests(
    RequestTimeouts timeouts,
    Authority authority,
    DatabaseMoves moves,
    OfflineService offline,
    TemplateCopies templates,
    WriteService writes,
    SchemaGate schema,
    DetachedWrites queued,
    AuditLog audit
)
{
    private const string OfflineAdvice = "With \"offline\": true, a node keeps changes of rows in its outbox until it reaches a majority.";

    /// <summary>Creates or drops a database, and leaves an audit event.</summary>
    public async Task<QueryOutcome> OperateAsync(
        QueryRequest request,
        ClientAccess access,
        MemoryReservation memory,
        CancellationToken cancellation
    )
    {
        // A drop whose client has disconnected may still be committed, so it is logged too.
        var status = StatusCodes.Status499ClientClosedRequest;
        try
        {
            var outcome = await WriteAsync(request, access, memory, cancellation);
            status = outcome switch
            {
                QueryOutcome.Ended { Result: WriteResult.NotDone { Failure: var failure } } => Problem.Of(failure.Code).Status,
                QueryOutcome.Queued => StatusCodes.Status202Accepted,
                _ => StatusCodes.Status200OK,
            };
            return outcome;
        }
        finally
        {
            audit.AddOperation(request.Operation!, access.Caller, status);
        }
    }

    /// <summary>Executes a write, or an operation.</summary>
    public async Task<QueryOutcome> WriteAsync(
        QueryRequest request,
        ClientAccess access,
        MemoryReservation memory,
        CancellationToken cancellation
    )
    {
        if (request.Operation is CopyDatabaseOperation && !schema.IsOpenTo(access.Client))
        {
            // The leader would say so only after the copy.
            return QueryOutcome.Fail(schema.Refusal());
        }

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
        var timeout = timeouts.Of(request.Timeout, access.Token);
        if (write.Operation is CopyDatabaseOperation copy)
        {
            return new QueryOutcome.Ended(await templates.CopyAsync(copy, write, timeout, cancellation));
        }

        if (request.IsDetached)
        {
            // The leader rejects it too, but a client that does not wait would never learn that all its writes are dropped.
            if (write.Operation is null && await moves.FindRefusalAsync(write.Database, passesFreeze: false, cancellation) is { } moving)
            {
                return QueryOutcome.Fail(moving);
            }

            // Its client is answered now, so it belongs to the database that has the name now.
            var creation = authority.CreationOf(write.Target ?? DatabaseName.Main.Value);
            var pending = RequireResultsAsync(write, writes.QueueAsync(write with { AsOf = creation }, timeout));
            var added = queued.Add(request.Id ?? Guid.NewGuid().ToString("N"), request, pending, creation, write.TokenId);
            if (write.Operation is not null)
            {
                // It is in another lane than the later writes to its database, so only this keeps their order.
                await added.Result.WaitAsync(cancellation);
            }

            return new QueryOutcome.Queued(added);
        }

        var result = await RequireResultsAsync(
            write,
            request.IsOffline && write.Operation is null
                ? offline.Writer.WriteAsync(write, timeout, memory)
                : writes.WriteAsync(write, timeout, memory, cancellation)
        );
        return
            result is WriteResult.NotDone { Failure: { Code: FailureCode.NoQuorum } failure }
            && request is { IsOffline: false, Operation: null }
            ? QueryOutcome.Fail(failure with { Detail = $"{failure.Detail} {OfflineAdvice}" })
            : new QueryOutcome.Ended(result);
    }

    /// <summary>Reports an error for a retry whose results are not stored. An empty result would suggest that nothing changed.</summary>
    private static async Task<WriteResult> RequireResultsAsync(WriteCommand write, Task<WriteResult> running) =>
        await running is var result && result is WriteResult.Done { Results: [] } && write.Statements.Count > 0
            ? new WriteResult.NotDone(
                new(
                    FailureCode.ResultGone,
                    $"The write with the id \"{write.IdempotencyKey}\" was committed by an earlier request, but its result is not stored. "
                        + "It was not executed again. Do not send it with a new id; query the database for the values that you need."
                )
            )
            : result;
}
