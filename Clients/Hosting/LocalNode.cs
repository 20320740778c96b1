extern alias data;
extern alias node;

using DistDb.Data;
using DistDb.Node.Commands;
using DistDb.Node.Database.Reads;
using DistDb.Node.Replication;
using DistDb.Node.Replication.Reads;
using ClientValue = data::DistDb.Node.Commands.SqlValue;
using ClientValueKind = data::DistDb.Node.Commands.SqlValueKind;
using NodeValue = node::DistDb.Node.Commands.SqlValue;
using NodeValueKind = node::DistDb.Node.Commands.SqlValueKind;
using SessionCounters = data::DistDb.Node.Commands.SessionCounters;
using StatementResult = data::DistDb.Data.StatementResult;

namespace DistDb.Hosting;

/// <summary>Executes queries of this process on its own node, without HTTP and JSON.</summary>
/// <param name="find">Returns the node; null if it is not running.</param>
internal sealed class LocalNode(Func<ClusterNode?> find) : ILocalNode
{
    public async ValueTask<(StatementResult Result, long Index)?> TryQueryAsync(
        string database,
        BoundStatement statement,
        SessionCounters counters,
        bool isStrong,
        long minIndex,
        TimeSpan timeout,
        CancellationToken cancellation
    )
    {
        if (find() is not { RecordsReads: false } node)
        {
            return null;
        }

        var time = timeout == Timeout.InfiniteTimeSpan || timeout > node.RequestTimeout ? node.RequestTimeout : timeout;
        var query = new Statement(statement.Sql, StatementParameters.FromPositional([.. statement.Values.Select(ToNode)]))
        {
            Counters = new(counters.LastInsertRowid, counters.Changes),
        };
        switch (
            await node.QueryAsync(database, query, new(isStrong, new(minIndex)), new ReadLimits(time), cancellation).ConfigureAwait(false)
        )
        {
            case QueryResult.Done { Index: var index, Rows: var rows }:
                var result = new StatementResult { Columns = rows.Columns, Types = rows.Types };
                foreach (var row in rows.Rows)
                {
                    result.Rows.Add(Array.ConvertAll(row, ToClient));
                }

                return (result, index.Value);
            case QueryResult.Begun { Rest: var rest }:
                rest.Dispose();
                return null;
            case QueryResult.NotDone { Failure: { Code: FailureCode.Timeout } failure }:
                // A second attempt would take as long again.
                throw new DistDbException(failure.Detail, "timeout", isTransient: true, DistDbOutcome.NotDone);
            default:
                // The request reports the error.
                return null;
        }
    }

    private static NodeValue ToNode(ClientValue value) =>
        value.Kind switch
        {
            ClientValueKind.Integer => NodeValue.From(value.Integer),
            ClientValueKind.Real => NodeValue.From(value.Real),
            ClientValueKind.Text => NodeValue.From(value.Text),
            ClientValueKind.Blob => NodeValue.From(value.Blob),
            _ => NodeValue.Null,
        };

    private static ClientValue ToClient(NodeValue value) =>
        value.Kind switch
        {
            NodeValueKind.Integer => ClientValue.From(value.Integer),
            NodeValueKind.Real => ClientValue.From(value.Real),
            NodeValueKind.Text => ClientValue.From(value.Text),
            NodeValueKind.Blob => ClientValue.From(value.Blob),
            _ => ClientValue.Null,
        };
}
