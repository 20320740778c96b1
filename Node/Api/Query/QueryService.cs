using System.Diagnostics;
using DistDb.Data.Core;
using DistDb.Master;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Reads;
using DistDb.Node.Raft;
using DistDb.Node.Replication;
using DistDb.Node.Replication.Reads;
using DistDb.Node.Replication.Writes;

namespace DistDb.Node.Api.Query;

/// <summary>What has become of a <see cref="QueryRequest"/>.</summary>
internal abstract record QueryOutcome
{
    /// <summary>It has read rows.</summary>
    /// <param name="Index">The log index that they reflect.</param>
    /// <param name="First">The columns and the first rows.</param>
    /// <param name="Rest">The remaining rows, which the caller disposes; null if there are none.</param>
    /// <param name="Limit">The request's time limit.</param>
    public sealed record Read(LogIndex Index, RowSet First, QueryRows? Rest, TimeSpan Limit) : QueryOutcome;

    /// <summary>It has written, or has failed.</summary>
    public sealed record Ended(WriteResult Result) : QueryOutcome;

    /// <summary>It is a write whose client does not wait.</summary>
    public sealed record Queued(DetachedRequest Write) : QueryOutcome;
}

/// <summary>Executes a <see cref="QueryRequest"/>, whether it has arrived as JSON or as a call of the provider. Thread safe.</summary>
internal sealed class QueryService(ClusterNode node, ReadService reads, WriteService writes, SchemaGate schema, DetachedWrites queued,
    AuditLog audit
)
{
    private const string OfflineAdvice = "With \"offline\": true, a node keeps changes of rows in its outbox until it reaches a majority.";

    /// <summary>The error if <c>query</c> is used for a write.</summary>
    public static RequestRejectedException NotAQuery() =>
        new(
            FailureCode.BadRequest,
            "The statement changes data or the schema, and returns no rows. Nothing was changed; send it with command \"exec\"."
        );

    /// <summary>Executes a request. A query runs on the caller's thread, unless it has to wait.</summary>
    /// <param name="memory">The request's reservation, which the caller keeps until it has sent the results.</param>
    /// <param name="cancellation">Cancels a query, even while its rows are sent, and the wait for a write.</param>
    /// <exception cref="RequestRejectedException">The client may not do this.</exception>
    public Task<QueryOutcome> RunAsync(QueryRequest request, ClientAccess access, MemoryReservation memory, CancellationToken cancellation)
    {
        if (request.Statements is [var first, ..])
        {
            request = request with
            {
                Statements = [first with { Counters = request.Counters ?? SessionCounters.Unknown }, .. request.Statements.Skip(1)],
            };
        }

        if (request.Operation is not null)
        {
            access.Require(TokenRole.Admin, "Creating and dropping databases");
            return OperateAsync(request, access, memory, cancellation);
        }

        // Only SQLite can tell whether the statement is a write. Then its role is checked on the leader, or below.
        access.Require(request.Database);
        return request.IsQuery ? QueryAsync(request, access, memory, cancellation) : WriteAsync(request, access, memory, cancellation);
    }

    private static QueryOutcome.Ended Fail(Failure failure) => new(new WriteResult.NotDone(failure));

    private async Task<QueryOutcome> QueryAsync(
        QueryRequest request,
        ClientAccess access,
        MemoryReservation memory,
        CancellationToken cancellation
    )
    {
        var statement = request.Statements[0];
        var limits = new ReadLimits(node.TimeoutOf(request.Timeout, access.Token))
        {
            RowsMax = request.RowsMax,
            Caller = access.Caller,
            Memory = memory,
        };
        var consistency = new ReadConsistency(request.IsStrong, new(request.MinIndex), request.StalenessMax)
        {
            IsTentative = request.IsTentative,
        };
        var read = await reads.QueryAsync(request.Database.Value, statement, consistency, limits, cancellation).ConfigureAwait(false);
        if (read is QueryResult.NotDone { Failure: var refusal } && WriteSyntax.MaySucceedOnLeader(statement.Sql, refusal))
        {
            read = new QueryResult.NotARead(IsSchema: false, ReturnsRows: new SqlTokens(statement.Sql).SkipPast("RETURNING"));
        }

        switch (read)
        {
            case QueryResult.Done { Index: var index, Rows: var all }:
                RecordRead(request, access);
                return new QueryOutcome.Read(index, all, Rest: null, limits.Time);
            case QueryResult.Begun { Rest: var stopped } when stopped.Stopped.IsCancellationRequested:
                using (stopped)
                {
                    // Before the first byte, the response can still have an error status.
                    return Fail((await stopped.NextAsync().ConfigureAwait(false)).Failure!);
                }

            case QueryResult.Begun { Index: var index, First: var first, Rest: var rest }:
                RecordRead(request, access);
                return new QueryOutcome.Read(index, first, rest, limits.Time);
            case QueryResult.NotARead { ReturnsRows: false } when request.Command == CommandKind.Query:
                throw NotAQuery();
            case QueryResult.NotARead when request.RowsMax is not null:
                throw new RequestRejectedException(
                    FailureCode.BadRequest,
                    "\"max_rows\" is valid only for statements that read; this one writes. Nothing was done; omit it."
                );
            case QueryResult.NotARead { IsSchema: true } when !schema.IsOpenTo(access.Client):
                access.Require(TokenRole.Schema, "Changing the schema");
                return Fail(schema.Refusal());
            case QueryResult.NotARead:
                return await WriteAsync(request, access, memory, cancellation).ConfigureAwait(false);
            case QueryResult.NotDone { Failure: var failure }:
                return Fail(failure);
            case var result:
                throw new UnreachableException(result.GetType().Name);
        }
    }

    private async Task<QueryOutcome> OperateAsync(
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
            var outcome = await WriteAsync(request, access, memory, cancellation).ConfigureAwait(false);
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

    private async Task<QueryOutcome> WriteAsync(
        QueryRequest request,
        ClientAccess access,
        MemoryReservation memory,
        CancellationToken cancellation
    )
    {
        if (request.Operation is CopyDatabaseOperation && !schema.IsOpenTo(access.Client))
        {
            // The leader would say so only after the copy.
            return Fail(schema.Refusal());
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
        var timeout = node.TimeoutOf(request.Timeout, access.Token);
        if (write.Operation is CopyDatabaseOperation copy)
        {
            return new QueryOutcome.Ended(await node.Transfers.CopyAsync(copy, write, timeout, cancellation).ConfigureAwait(false));
        }

        if (request.IsDetached)
        {
            // The leader rejects it too, but a client that does not wait would never learn that all its writes are dropped.
            if (write.Operation is null && node.Authority.CheckMove(write.Database, passesFence: false) is { } moving)
            {
                return Fail(moving);
            }

            // Its client is answered now, so it belongs to the database that has the name now.
            var creation = node.Authority.CreationOf(write.Target ?? DatabaseName.Main.Value);
            var pending = writes.QueueAsync(write with { AsOf = creation }, timeout);
            var added = queued.Add(request.Id ?? Guid.NewGuid().ToString("N"), request, pending, creation, write.TokenId);
            if (write.Operation is not null)
            {
                // It is in another lane than the later writes to its database, so only this keeps their order.
                await added.Result.WaitAsync(cancellation).ConfigureAwait(false);
            }

            return new QueryOutcome.Queued(added);
        }

        var result = await (
            request.IsOffline && write.Operation is null
                ? node.Offline.Writer.WriteAsync(write, timeout, memory)
                : writes.WriteAsync(write, timeout, memory, cancellation)
        ).ConfigureAwait(false);
        return
            result is WriteResult.NotDone { Failure: { Code: FailureCode.NoQuorum } failure }
            && request is { IsOffline: false, Operation: null }
            ? Fail(failure with { Detail = $"{failure.Detail} {OfflineAdvice}" })
            : new QueryOutcome.Ended(result);
    }

    private void RecordRead(QueryRequest request, ClientAccess access)
    {
        if (node.RecordsReads)
        {
            node.RecordRead(access.Client, access.TokenName, request.Database.Value, request.Statements[0].Sql);
        }
    }
}
