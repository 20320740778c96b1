using System.Diagnostics;
using DistDb.Data.Core;
using DistDb.Node.Cluster;
using DistDb.Node.Cluster.Monitoring;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Reads;
using DistDb.Node.Engine.Statements;
using DistDb.Node.Machine;
using DistDb.Node.Machine.Telemetry;
using DistDb.Node.Raft;
using DistDb.Node.Requests.Offline;

namespace DistDb.Node.Requests.Reads;

/// <summary>Executes reads on this node's databases, at the consistency level that the client has chosen. Thread safe.</summary>
/// <param name="optimize">Does what <c>PRAGMA optimize</c> asks for in a database.</param>
internal sealed class ReadService(
    ReadBarrier barrier,
    ReplicaPosition position,
    TentativeCopies copies,
    ReadGuard guard,
    TimeProvider time,
    RequestMeter meter,
    RunningReads running,
    Authority authority,
    Func<string, CancellationToken, Task> optimize
)
{
    /// <summary>Queries one of this node's databases.</summary>
    /// <param name="consistency">How current the data must be.</param>
    /// <param name="limits">The query's limits. The time limit includes waiting, reading and sending the rows.</param>
    /// <param name="cancellationToken">Cancels the query, even while its rows are sent.</param>
    public async Task<QueryResult> QueryAsync(
        string database,
        Statement statement,
        ReadConsistency consistency,
        ReadLimits limits,
        CancellationToken cancellationToken
    )
    {
        var isOfClient = limits.Caller.Client is not null;
        if (isOfClient && authority.CheckBeforeWait(limits.Caller, database, limits.AsOf) is { } rejection)
        {
            return new QueryResult.NotDone(rejection);
        }

        var read = isOfClient ? running.Begin(database, statement.Sql, limits.Caller, cancellationToken) : null;
        var (stop, started) = (read?.Stopped ?? cancellationToken, read?.Started ?? time.GetTimestamp());
        QueryResult? result = null;
        try
        {
            using var span = NodeTracing.Start("query");
            read?.Database = authority.IdOf(database);
            read?.WaitsFor = "its node to catch up";
            var deadline = time.DeadlineAfter(limits.Time);
            var behind = await barrier.WaitAsync(database, consistency, deadline, stop);
            if ((behind ?? authority.Check(limits.Caller, database, limits.AsOf)) is { } failure)
            {
                return result = new QueryResult.NotDone(failure);
            }

            if (limits.Caller.Role >= TokenRole.Write && PragmaRules.Optimizes(Pragma.Parse(statement.Sql)))
            {
                read?.WaitsFor = "the leader to update the statistics";
                await optimize(database, stop);
                deadline = time.DeadlineAfter(limits.Time);
            }

            // This comes after the wait, because the client may have waited for a database that this node did not have yet.
            var id = authority.IdOf(database);
            read?.Database = id;
            var (copy, index, uncopied) = consistency.IsTentative
                ? await copies.LeaseAsync(database, consistency.MinIndex, deadline, stop)
                : (null, position.AppliedOf(database), null);
            if (uncopied is not null)
            {
                return result = new QueryResult.NotDone(uncopied);
            }

            read?.WaitsFor = null;
            var (outcome, lease) = await guard.ReadAsync<ReadOutcome>(
                database,
                copy,
                readers => readers.QueryAsync(statement, limits with { Time = deadline.Remaining }, stop),
                refused => new ReadOutcome.Failed(refused),
                goesOn: begun => begun is ReadOutcome.RowsBegun,
                stop
            );
            var refusal = authority.Check(limits.Caller, database, limits.AsOf ?? id?.Creation);
            if (refusal is not null || outcome is null || !guard.CanServe(database, isLocal: !consistency.IsStrong))
            {
                // The token became invalid or the database was dropped in the meantime, or the content was found to be bad.
                (outcome as ReadOutcome.RowsBegun)?.Rest.Dispose();
                lease?.Dispose();
                return result = new QueryResult.NotDone(refusal ?? guard.Unavailable(database));
            }

            if (outcome is ReadOutcome.RowsRead or ReadOutcome.RowsBegun)
            {
                meter.CountRead(started);
            }

            return result = ResultOf(outcome, index, lease, read);
        }
        catch (OperationCanceledException) when (read is { IsCancelled: true })
        {
            return result = new QueryResult.NotDone(authority.Check(limits.Caller) ?? ActivityItem.Cancellation("query"));
        }
        finally
        {
            read?.Failure = result is null ? FailureCode.Cancelled : (result as QueryResult.NotDone)?.Failure.Code;
            read?.IsCounted = result is not QueryResult.NotARead;
            if (result is not QueryResult.Begun)
            {
                read?.Dispose();
            }
        }
    }

    /// <summary>Returns the parameters and columns of a statement without executing it.</summary>
    /// <returns>The description, or why the statement cannot be compiled or the database cannot be read.</returns>
    public async Task<ReadOutcome> DescribeAsync(string database, string sql, ReadLimits limits, CancellationToken cancellationToken)
    {
        var deadline = time.DeadlineAfter(limits.Time);
        if (await barrier.WaitAsync(database, default, deadline, cancellationToken) is { } behind)
        {
            return new ReadOutcome.Failed(behind);
        }

        var (outcome, _) = await guard.ReadAsync<ReadOutcome>(
            database,
            copy: null,
            readers => readers.DescribeAsync(sql, limits with { Time = deadline.Remaining }, cancellationToken),
            refused => new ReadOutcome.Failed(refused),
            goesOn: _ => false,
            cancellationToken
        );
        return outcome ?? new ReadOutcome.Failed(guard.Unavailable(database));
    }

    private QueryResult ResultOf(ReadOutcome outcome, LogIndex index, DatabaseLease? lease, RunningReads.Read? read)
    {
        read?.ScannedRows = outcome.ScannedRows;
        read?.Rows = ((outcome as ReadOutcome.RowsRead)?.Rows ?? (outcome as ReadOutcome.RowsBegun)?.First)?.Rows.Count ?? 0;
        return outcome switch
        {
            ReadOutcome.RowsRead { Rows: var rows } => new QueryResult.Done(index, rows),
            ReadOutcome.RowsBegun begun => new QueryResult.Begun(index, begun.First, new(begun.Rest, lease!, guard, read)),
            ReadOutcome.NotARead write => new QueryResult.NotARead(write.IsSchema, write.ReturnsRows),
            ReadOutcome.Failed { Failure: var failed } => new QueryResult.NotDone(failed),
            _ => throw new UnreachableException(outcome.GetType().Name),
        };
    }
}
