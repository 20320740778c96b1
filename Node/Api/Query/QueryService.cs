using System.Diagnostics;
using DistDb.Data.Core;
using DistDb.Master;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Database.Reads;
using DistDb.Node.Engine;
using DistDb.Node.Raft;
using DistDb.Node.Requests.Reads;

namespace DistDb.Node.Api.Query;

/// <summary>What has become of a <see cref="QueryRequest"/>.</summary>
internal closed record QueryOutcome
{
    /// <summary>It has read rows.</summary>
    /// <param name="Index">The log index that they reflect.</param>
    /// <param name="First">The columns and the first rows.</param>
    /// <param name="Rest">The remaining rows, which the caller disposes; null if there are none.</param>
    public sealed record Read(LogIndex Index, RowSet First, QueryRows? Rest, TimeSpan Limit) : QueryOutcome;

    /// <summary>It has written, or has failed.</summary>
    public sealed record Ended(WriteResult Result) : QueryOutcome;

    /// <summary>It is a write whose client does not wait.</summary>
    public sealed record Queued(DetachedRequest Write) : QueryOutcome;

    public static Ended Fail(Failure failure) => new(new WriteResult.NotDone(failure));
}

/// <summary>
/// Executes a <see cref="QueryRequest"/>. The JSON API and the calls of the .NET provider both use this class, so that they behave alike.
/// Thread safe.
/// </summary>
internal sealed class QueryService(
    RequestTimeouts timeouts,
    ReadService reads,
    ReadRecorder recorder,
    WriteRequests writes,
    SchemaGate schema
)
{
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
            return writes.OperateAsync(request, access, memory, cancellation);
        }

        // Only SQLite can tell whether the statement is a write. Then its role is checked on the leader, or below.
        access.Require(request.Database);
        var isDefinition =
            request is { Command: CommandKind.Run, RowsMax: null, Statements: [var only] }
            && WriteSyntax.IsDefinition(new(only.Sql))
            && schema.IsOpenTo(access.Client);
        return request.IsQuery && !isDefinition
            ? QueryAsync(request, access, memory, cancellation)
            : writes.WriteAsync(request, access, memory, cancellation);
    }

    private async Task<QueryOutcome> QueryAsync(
        QueryRequest request,
        ClientAccess access,
        MemoryReservation memory,
        CancellationToken cancellation
    )
    {
        var statement = request.Statements[0];
        var limits = new ReadLimits(timeouts.Of(request.Timeout, access.Token))
        {
            RowsMax = request.RowsMax,
            Caller = access.Caller,
            Memory = memory,
        };

        // A write is only compiled here. It must not wait for a majority twice, or make its node take a lease.
        var consistency = request.Consistency with { IsStrong = request.Consistency.IsStrong && !WriteSyntax.IsWrite(statement.Sql) };
        var read = await reads.QueryAsync(request.Database.Value, statement, consistency, limits, cancellation);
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
                    return QueryOutcome.Fail((await stopped.NextAsync()).Failure!);
                }

            case QueryResult.Begun { Index: var index, First: var first, Rest: var rest }:
                RecordRead(request, access);
                return new QueryOutcome.Read(index, first, rest, limits.Time);
            case QueryResult.NotARead { ReturnsRows: false } when request.Command == CommandKind.Query:
                throw NotAQuery();
            case QueryResult.NotARead when request.RowsMax is not null:
                throw StrictJson.Bad("\"max_rows\" is valid only for statements that read; this one writes. Nothing was done; omit it.");
            case QueryResult.NotARead { IsSchema: true } when !schema.IsOpenTo(access.Client):
                access.Require(TokenRole.Schema, "Changing the schema");
                return QueryOutcome.Fail(schema.Refusal());
            case QueryResult.NotARead:
                return await writes.WriteAsync(request, access, memory, cancellation);
            case QueryResult.NotDone { Failure: var failure }:
                return QueryOutcome.Fail(failure);
            case var result:
                throw new UnreachableException(result.GetType().Name);
        }
    }

    private void RecordRead(QueryRequest request, ClientAccess access) =>
        recorder.Add(access.Client, access.TokenName, request.Database.Value, request.Statements[0].Sql);
}
