using DistDb.Master;
using DistDb.Node.Api.Sessions;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Database.Reads;
using DistDb.Node.Raft;
using DistDb.Node.Requests.Reads;
using DistDb.Node.Requests.Writes;

namespace DistDb.Node.Api.Hrana;

/// <summary>
/// Executes the statements of all <see cref="HranaStream"/>s on this node. Clients of libSQL cannot ask for a time limit, so each statement
/// gets the node's default. Thread safe.
/// </summary>
internal sealed class HranaBackend(
    ClusterTopology topology,
    RequestTimeouts timeouts,
    ReplicaPosition position,
    Authority authority,
    ReadBarrier barrier,
    ReadService reads,
    ReadRecorder recorder,
    WriteService writes,
    TransactionService transactions
)
{
    public NodeId Self => topology.Self;

    /// <summary>The time limit of a statement.</summary>
    public TimeSpan Timeout => timeouts.Default;

    /// <summary>Decides whether a client is still accepted.</summary>
    public Authority Authority => authority;

    public TransactionService Transactions => transactions;

    /// <summary>Explains a rejected schema change.</summary>
    public SchemaGate Schema { get; } = new(topology);

    /// <inheritdoc cref="ReplicaPosition.AcknowledgedOf"/>
    public LogIndex AcknowledgedOf(string database) => position.AcknowledgedOf(database);

    /// <summary>Waits until a database has all writes that any node has acknowledged. Returns null, or why that is not possible.</summary>
    public ValueTask<Failure?> CatchUpAsync(string database, ReadConsistency consistency, HranaRequest request) =>
        barrier.WaitAsync(database, consistency with { IsStrong = true }, timeouts.NewDeadline(), request.Cancellation);

    /// <summary>Reads all rows of a query outside of a transaction, and records it in the query history.</summary>
    /// <param name="asOf">See <see cref="WriteCommand.AsOf"/>.</param>
    public async Task<QueryResult> QueryAsync(string database, Statement statement, long? asOf, HranaRequest request)
    {
        var limits = new ReadLimits(Timeout)
        {
            RowsMax = long.MaxValue,
            PacksRows = true,
            Memory = request.Memory,
            Caller = request.Access.Caller,
            AsOf = asOf,
        };
        var result = await reads.QueryAsync(database, statement, default, limits, request.Cancellation);
        if (result is QueryResult.Done)
        {
            recorder.Add(request.Client, request.Access.TokenName, database, statement.Sql);
        }

        return result;
    }

    /// <inheritdoc cref="ReadService.DescribeAsync"/>
    public Task<ReadOutcome> DescribeAsync(string database, string sql, HranaRequest request) =>
        reads.DescribeAsync(database, sql, new(Timeout) { Memory = request.Memory }, request.Cancellation);

    /// <summary>Replicates a write outside of a transaction.</summary>
    public Task<WriteResult> WriteAsync(WriteCommand write, HranaRequest request) =>
        writes.WriteAsync(write, Timeout, request.Memory, request.Cancellation);
}
