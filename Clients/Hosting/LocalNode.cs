using DistDb.Data;
using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Reads;
using DistDb.Node.Replication.Reads;
using StatementResult = DistDb.Data.StatementResult;

namespace DistDb.Hosting;

/// <summary>Executes queries of this process on its own node, without HTTP and JSON.</summary>
internal sealed class LocalNode(DistDbNode owner) : ILocalNode
{
    public async Task<string> OpenAsync(CancellationToken cancellation)
    {
        await owner.OpenAsync(cancellation).ConfigureAwait(false);
        return SqliteLibrary.Bundled.Version;
    }

    public async ValueTask<(StatementResult Result, long Index)?> TryQueryAsync(
        string database,
        BoundStatement statement,
        SessionCounters counters,
        bool isStrong,
        bool isTentative,
        long minIndex,
        TimeSpan timeout,
        CancellationToken cancellation
    )
    {
        if (owner.Running is not { RecordsReads: false } node)
        {
            return null;
        }

        if (SynchronizationContext.Current is not null || TaskScheduler.Current != TaskScheduler.Default)
        {
            // The node continues in its caller's context. If that is the thread of a user interface, and the application blocks it
            // with a synchronous query, the query would never end, and would keep one of the database's readers.
            await Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
        }

        var time = node.TimeoutOf(timeout == Timeout.InfiniteTimeSpan ? TimeSpan.MaxValue : timeout, token: null);
        var query = new Statement(statement.Sql, StatementParameters.FromPositional(statement.Values)) { Counters = counters };
        var limits = new ReadLimits(time) { Caller = new(ClientAddress.Application, Token: null), IsTrial = true };
        var consistency = new ReadConsistency(isStrong, new(minIndex)) { IsTentative = isTentative && !isStrong };
        switch (await node.Reads.QueryAsync(database, query, consistency, limits, cancellation).ConfigureAwait(false))
        {
            case QueryResult.Done { Index: var index, Rows: var rows }:
                var result = new StatementResult { Columns = rows.Columns, Types = rows.Types };
                result.Rows.AddRange(rows.Rows);
                return (result, index.Value);
            case QueryResult.Begun { Rest: var rest }:
                rest.Dispose();
                return null;
            case QueryResult.NotDone { Failure: { Code: FailureCode.Timeout } failure }:
                // A second attempt would take as long again.
                throw new DistDbException(failure.Detail, "timeout", isTransient: true, DistDbOutcome.NotDone);
            case QueryResult.NotDone { Failure: { Code: FailureCode.Cancelled } failure }:
                throw new DistDbException(failure.Detail, "cancelled", isTransient: false, DistDbOutcome.NotDone);
            default:
                // The request reports the error.
                return null;
        }
    }
}
