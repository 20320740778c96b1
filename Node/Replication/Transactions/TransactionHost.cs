using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Raft;
using DistDb.Node.Replication.Monitoring;
using DistDb.Node.Replication.Reads;
using DistDb.Node.Replication.Writes;

namespace DistDb.Node.Replication.Transactions;

/// <summary>What an interactive transaction uses of its client's node: its reads, its writes and its checks. Thread safe.</summary>
internal sealed class TransactionHost(
    DatabaseSet databases,
    ReadService reads,
    TransactionReads snapshots,
    ReadBarrier barrier,
    WriteService writer,
    ReplicaPosition position,
    Authority authority,
    NodeAvailability availability,
    StatementStatistics statistics
)
{
    /// <inheritdoc cref="TransactionReads"/>
    public TransactionReads Snapshots => snapshots;

    /// <summary>Describes the statements of transactions that have no snapshot yet.</summary>
    public ReadService Reads => reads;

    /// <inheritdoc cref="ReadBarrier"/>
    public ReadBarrier Barrier => barrier;

    /// <inheritdoc cref="StatementStatistics"/>
    public StatementStatistics Statistics => statistics;

    /// <inheritdoc cref="Writes.Authority"/>
    public Authority Authority => authority;

    /// <inheritdoc cref="ReplicaPosition.AppliedOf"/>
    public LogIndex AppliedOf(string database) => position.AppliedOf(database);

    /// <summary>Whether this node has a database.</summary>
    public bool Has(string database) => databases.Names.Contains(database);

    /// <summary>Replicates the writes of a transaction.</summary>
    public Task<WriteResult> CommitAsync(WriteCommand commit, TimeSpan timeout, CancellationToken cancellationToken) =>
        writer.WriteAsync(commit, timeout, memory: null, cancellationToken);

    /// <summary>The error for a transaction that could not begin, because there is no leader.</summary>
    public Failure NoLeader() =>
        availability.IsStopping
            ? NodeAvailability.Stopping
            : new(
                FailureCode.NoQuorum,
                $"The transaction was not begun: {availability.DescribeQuorum()} Begin it again when more nodes are up; reads still work."
            );

    /// <inheritdoc cref="IAvailability.Refusal"/>
    public Failure? Refusal(string database) => availability.Refusal(database);
}
