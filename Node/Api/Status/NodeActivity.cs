using DistDb.Node.Cluster.Monitoring;
using DistDb.Node.Lanes;
using DistDb.Node.Requests.Transactions;

namespace DistDb.Node.Api.Status;

/// <summary>Lists and cancels what runs on this node. Nothing here waits for a lane. Thread safe.</summary>
internal sealed class NodeActivity(
    RunningReads reads,
    PendingWrites pending,
    TransactionRegistry transactions,
    LeaderWrites writes,
    StatementStatistics statistics
)
{
    public StatementStatistics Statistics => statistics;

    /// <summary>
    /// The activity of this node's clients and, on the leader, the writes and transactions of others that wait or run here.
    /// </summary>
    public List<ActivityItem> List() => ActivityItem.Merge([.. reads.List(), .. pending.List(), .. transactions.List()], writes.List());

    /// <summary>Cancels a read or transaction of this node's clients or, on the leader, a write.</summary>
    /// <returns>False if it has ended, or is being committed.</returns>
    public bool Cancel(string id) =>
        ActivityId.IsOfWrite(id) ? writes.Cancel(id)
        : ActivityId.IsOfTransaction(id) ? transactions.Cancel(id)
        : reads.Cancel(id);
}
