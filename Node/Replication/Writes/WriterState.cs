using DistDb.Node.Raft;

namespace DistDb.Node.Replication.Writes;

/// <summary>What the write loop reports to the <see cref="WriteScheduler"/> before each step.</summary>
/// <param name="Applied">The last entry in the files.</param>
internal readonly record struct WriterState(LogIndex Applied)
{
    /// <summary>Whether bad databases were moved away, so that only a snapshot helps.</summary>
    public bool LacksContent { get; init; }

    /// <summary>The next entry, if it has another effect here than recorded.</summary>
    public LogIndex? Divergence { get; init; }

    /// <summary>Whether the cluster has no id yet, which a leader must propose.</summary>
    public bool IsUnformed { get; init; }

    /// <summary>Whether there are interactive transactions, which may reach a deadline.</summary>
    public bool HasTransactions { get; init; }

    /// <summary>Whether a transaction has a request, or has reached a deadline.</summary>
    public bool HasTransactionWork { get; init; }

    /// <summary>The time until the waiting rows of the query history must be committed; null if there are none.</summary>
    public TimeSpan? HistoryDueIn { get; init; }

    /// <summary>Whether a checkpoint has begun and is not complete.</summary>
    public bool IsCheckpointing { get; init; }

    /// <summary>The number of databases that were changed since the last checkpoint began.</summary>
    public int ChangedCount { get; init; }

    /// <summary>The size of the entries in the log.</summary>
    public long LogBytes { get; init; }
}
