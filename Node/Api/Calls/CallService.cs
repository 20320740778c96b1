using System.Diagnostics;
using DistDb.Data;
using DistDb.Data.Calls;
using DistDb.Data.Core;
using DistDb.Master;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Api.Query;
using DistDb.Node.Api.Sessions;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Requests.Reads;
using ClientResult = DistDb.Data.StatementResult;
using StatementResult = DistDb.Node.Commands.StatementResult;

namespace DistDb.Node.Api.Calls;

/// <summary>
/// Executes the calls of the .NET provider, whether they arrive over a WebSocket or come directly from an application that embeds this node
/// (docs/design/dotnet.md). Thread safe.
/// </summary>
internal sealed partial class CallService(
    ClusterTopology topology,
    QueryService queries,
    TransactionService transactions,
    NodeProxy proxy,
    SchemaGate schema,
    AccessControl accessControl,
    RequestMetrics metrics,
    AuditLog audit,
    ILogger<CallService> logger
)
{
    /// <summary>The name of each kind in metrics and traces.</summary>
    private static readonly string[] _names = ["", .. Enum.GetNames<CallKind>().Select(name => name.ToLowerInvariant())];

    /// <summary>Counts a call that was rejected before it was decoded or executed, and returns its error.</summary>
    /// <param name="client">The client of its connection, if its token may be the reason.</param>
    public CallError Reject(Failure failure, ConnectedClient? client = null)
    {
        var error = ErrorOf(failure);
        if (client is not null)
        {
            audit.AddFailedCall(client.Address, client.ShownToken, error.Status, error.Code);
        }

        metrics.EndCall(span: null, command: "", error.Status, Stopwatch.GetTimestamp());
        return error;
    }

    /// <summary>
    /// Executes a call, and sends its results or its error, unless its client has cancelled it. A query runs on the caller's thread, unless
    /// it has to wait. Does not throw.
    /// </summary>
    /// <param name="running">The admitted call, which the caller disposes afterwards.</param>
    public async Task ServeAsync(Call call, RunningCall running, ICallOutput output)
    {
        var started = Stopwatch.GetTimestamp();
        using var span = metrics.StartCall(call.TraceParent, call.TraceState);
        CallError? error;
        try
        {
            running.Stopped.ThrowIfCancellationRequested();
            error = await (
                call.Kind switch
                {
                    CallKind.Begin => BeginAsync(call, running, output),
                    CallKind.Continue or CallKind.Commit or CallKind.Rollback => ContinueAsync(call, running, output),
                    _ => QueryAsync(call, running, output),
                }
            );
        }
        catch (OperationCanceledException) when (running.Refusal is not null || running.Stopped.IsCancellationRequested)
        {
            if (running.Refusal is null)
            {
                metrics.EndCall(span, _names[(int)call.Kind], StatusCodes.Status499ClientClosedRequest, started);
                return;
            }

            error = ErrorOf(running.Refusal, running);
        }
        catch (Exception e)
        {
            error = RequestErrors.FailureOf(e) is { } failure ? ErrorOf(failure, running) : InternalError(e);
        }

        if (error is not null)
        {
            audit.AddFailedCall(running.Access.Client, running.ShownToken, error.Status, error.Code);
            output.Fail(error);
        }

        metrics.EndCall(span, _names[(int)call.Kind], error?.Status ?? StatusCodes.Status200OK, started);
    }

    private static CallError ErrorOf(Failure failure)
    {
        var (code, status, _) = Problem.Of(failure.Code);
        return new(code, status, failure.Detail)
        {
            SqliteCode = failure.SqliteCode ?? 0,
            Statement = failure.StatementIndex,
            Address = failure.Address,
        };
    }

    private static ClientAccess AccessOf(Call call, RunningCall running) =>
        call.Has(CallOptions.RefusesLocalTime) ? running.Access with { RefusesLocalTime = true } : running.Access;

    private static ClientResult ResultOf(long? rowsAffected, RowSet? rows)
    {
        var result = new ClientResult
        {
            RowsAffected = rowsAffected,
            Columns = rows?.Columns,
            Types = rows?.Types ?? [],
        };
        result.Rows.AddRange(rows?.Rows ?? []);
        return result;
    }

    private static ClientResult[] ResultsOf(IReadOnlyList<StatementResult> results) =>
        [.. results.Select(result => ResultOf(result.RowsAffected, result.Rows))];

    /// <summary>
    /// The outbox keeps the results of a tentative write, and an application in this process may modify the blobs that it gets.
    /// </summary>
    private static StatementResult[] CopyOf(IReadOnlyList<StatementResult> results)
    {
        var writer = new WireWriter();
        StatementResultCodec.Write(writer, results);
        var reader = new WireReader(writer.Written.Span);
        return [.. StatementResultCodec.Read(ref reader)];
    }

    // Each of the next methods returns the call's error, or null if it has sent all results.
    private async Task<CallError?> QueryAsync(Call call, RunningCall running, ICallOutput output)
    {
        var request = CallRequests.ToQuery(call);
        var outcome = await queries.RunAsync(request, AccessOf(call, running), running.Memory, running.Stopped);
        if (outcome is QueryOutcome.Read read)
        {
            var first = new Answer([ResultOf(rowsAffected: null, read.First)], read.Index.Value) { HasMoreRows = read.Rest is not null };
            return await (read.Rest is null ? SendAsync(first, running, output) : StreamAsync(first, read.Rest, running, output));
        }

        var result = ((QueryOutcome.Ended)outcome).Result;
        if (result is WriteResult.NotDone { Failure: var failure })
        {
            return ErrorOf(schema.Explain(failure), running) with { Counters = failure.Counters };
        }

        var (index, results) = result is WriteResult.Done done
            ? (done.Index, done.Results)
            : (((WriteResult.Tentative)result).Index, CopyOf(((WriteResult.Tentative)result).Results));
        var answer = new Answer(request.Operation is null ? ResultsOf(results) : [ClientResult.Nothing], index.Value)
        {
            Counters = StatementResult.CountersAfter(results),
            IndirectRows = results.Sum(one => one.IndirectRows),
            IsTentative = result is WriteResult.Tentative,
        };
        return await SendAsync(answer, running, output);
    }

    /// <summary>
    /// Sends the rows of a large result as the client consumes them. Each wait ends with the cursor, so that a client which does not read
    /// cannot keep a database from being dropped or replaced.
    /// </summary>
    private async Task<CallError?> StreamAsync(Answer first, QueryRows rest, RunningCall running, ICallOutput output)
    {
        var rows = new WireWriter();
        using (rest)
        {
            try
            {
                running.Check();
                await output.SendAsync(WithOrigin(first), rest.Stopped);

                // The current thread has other calls to begin, or is that of the application.
                await Task.Yield();
                var batch = await rest.NextAsync(rows);
                while (!batch.IsLast)
                {
                    running.Check();
                    await output.SendAsync(rows.Written, isLast: false, rest.Stopped);
                    await running.SpendAsync(rows.BytesWritten, rest);
                    rows.Clear();
                    batch = await rest.NextAsync(rows);
                }

                if (batch.Failure is { } failure)
                {
                    return ErrorOf(running.Refusal ?? failure, running);
                }
            }
            catch (OperationCanceledException) when (rest.Stopped.IsCancellationRequested && !running.Stopped.IsCancellationRequested)
            {
                return ErrorOf((await rest.NextAsync()).Failure!, running);
            }
        }

        running.Check();
        await output.SendAsync(rows.Written, isLast: true, running.Stopped);
        return null;
    }

    private async Task<CallError?> BeginAsync(Call call, RunningCall running, ICallOutput output)
    {
        var steps = CallRequests.ToSteps(call);
        var (kept, id) = await transactions.BeginAsync(steps, AccessOf(call, running), running.Stopped);
        try
        {
            var outcome = await transactions.RunAsync(kept, steps, running.Access, running.Memory, running.Stopped);
            running.Stopped.ThrowIfCancellationRequested();
            return await SendAsync(outcome, id, running, output);
        }
        catch
        {
            kept.Transaction.Dispose();
            throw;
        }
    }

    private async Task<CallError?> ContinueAsync(Call call, RunningCall running, ICallOutput output)
    {
        var (id, steps) = (transactions.ReadId(call.Transaction ?? ""), CallRequests.ToSteps(call));
        if (id.Node != topology.Self)
        {
            return await ForwardAsync(call, id, steps, running, output);
        }

        (var kept, steps) = transactions.Find(id, call.Via, steps, running.Access);
        var outcome = await transactions.RunAsync(kept, steps, running.Access, running.Memory, running.Stopped);
        return await SendAsync(outcome, begun: null, running, output);
    }

    private async Task<CallError?> ForwardAsync(Call call, StreamId id, TransactionSteps steps, RunningCall running, ICallOutput output)
    {
        // The owner checks the token, and only it knows whether a commit has succeeded.
        _ = running.Access.BeginChange();
        var forwarded = call with { Via = transactions.ViaFor(id) };
        try
        {
            if (await TryForwardAsync() is { } answer)
            {
                return await SendAsync(answer, running, output);
            }
        }
        catch (NodeFailure e)
        {
            return e.Error ?? await LoseAsync($"The transaction belongs to node {id.Node}, and {e.Message}");
        }

        try
        {
            var rollback = forwarded with { Kind = CallKind.Rollback, Statements = [] };
            _ = await proxy.ForwardAsync(rollback, id.Node, running.ShownToken, running.Stopped);
        }
        catch (NodeFailure)
        {
            // The idle limit ends the transaction instead. This error would tell the client that its executed statements were not.
        }

        return await LoseAsync(
            $"The transaction belongs to node {id.Node}, and node {topology.Self} does not have enough memory to forward its result."
        );

        Task<CallError?> LoseAsync(string why) => SendAsync(TransactionOutcome.WithoutOwner(steps, why), begun: null, running, output);

        // Null if the answer is too large.
        async Task<Answer?> TryForwardAsync()
        {
            try
            {
                var answer = await proxy.ForwardAsync(forwarded, id.Node, running.ShownToken, running.Stopped);
                return running.Memory.TryGrowForRead(answer.Results.Sum(BytesOf)) ? answer : null;
            }
            catch (NodeFailure e) when (e.InnerException is InvalidDataException)
            {
                return null;
            }
        }

        static long BytesOf(ClientResult result) => WriteSize.Of(result.Rows.SelectMany(row => row));
    }

    /// <param name="begun">The transaction's id if the call has begun it; otherwise null.</param>
    private Task<CallError?> SendAsync(TransactionOutcome outcome, string? begun, RunningCall running, ICallOutput output) =>
        outcome.Failure is { } failure
            ? Task.FromResult<CallError?>(
                ErrorOf(failure, running) with
                {
                    Counters = outcome.Counters,
                    TransactionState = outcome.State,
                    Point = outcome.Point,
                    Transaction = begun,
                }
            )
            : SendAsync(
                new Answer(ResultsOf(outcome.Results), outcome.Index)
                {
                    Counters = outcome.Counters,
                    IndirectRows = outcome.Results.Sum(result => result.IndirectRows),
                    Transaction = begun,
                    Point = outcome.Point,
                },
                running,
                output
            );

    private async Task<CallError?> SendAsync(Answer answer, RunningCall running, ICallOutput output)
    {
        running.Check();
        await output.SendAsync(WithOrigin(answer), running.Stopped);
        return null;
    }

    private Answer WithOrigin(Answer answer) => answer with { Node = topology.Self.Value, Leader = topology.Leader?.Value };

    private CallError ErrorOf(Failure failure, RunningCall running) =>
        ErrorOf(accessControl.Explain(failure, running.Access, running.ShownToken)) with
        {
            Master = failure.Code == FailureCode.NotMaster ? schema.MasterAddress : null,
        };

    private CallError InternalError(Exception e)
    {
        LogInternalError(e);
        return new(ErrorCodes.Internal, StatusCodes.Status500InternalServerError, Problem.InternalDetail);
    }

    [LoggerMessage(EventId = 520, Level = LogLevel.Error, Message = "A call of the .NET provider has failed with an internal error.")]
    private partial void LogInternalError(Exception exception);
}
