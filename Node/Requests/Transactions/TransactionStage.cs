using DistDb.Node.Commands;
using DistDb.Node.Raft;

namespace DistDb.Node.Requests.Transactions;

/// <summary>The stage of a <see cref="Transaction"/>. The last three stages are final.</summary>
internal abstract record TransactionStage
{
    /// <summary>The transaction accepts statements.</summary>
    public sealed record Open : TransactionStage;

    /// <summary>The commit is in progress and may succeed, so only its result can change the stage.</summary>
    public sealed record Committing : TransactionStage;

    /// <param name="Index">
    /// The entry that contains its writes. For a transaction without writes, an entry that includes everything that it has read.
    /// </param>
    public sealed record Committed(LogIndex Index) : TransactionStage;

    /// <param name="Reason">Null if its client has rolled it back.</param>
    public sealed record RolledBack(Failure? Reason) : TransactionStage;

    /// <summary>The outcome of its commit is unknown. The commit may have taken effect, or may still do so.</summary>
    public sealed record Unknown(Failure Reason) : TransactionStage;
}
