using DistDb.Node.Database;

namespace DistDb.Node.Replication;

/// <summary>Limits of interactive transactions.</summary>
internal sealed record TransactionLimits
{
    /// <summary>
    /// An interactive transaction is rolled back if its client sends nothing for this long. Default 5 s, because other clients wait for it.
    /// </summary>
    public TimeSpan Idle { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>
    /// Maximum duration of an interactive transaction, without the wait for its turn. For the roles <c>schema</c> and <c>admin</c>, the
    /// time of its statements does not count. Default 30 s.
    /// </summary>
    public TimeSpan Timeout { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>
    /// An interactive transaction is rolled back if its client's node has not responded to the leader for this long while others wait for
    /// the transaction; after half of it if the node is not connected either. Default 500 ms, ten heartbeats, so that writes continue
    /// within a second of a node's failure.
    /// </summary>
    public TimeSpan OriginSilenceMax { get; init; } = TimeSpan.FromMilliseconds(500);

    /// <summary>
    /// Maximum number of interactive transactions, open or waiting, at the leader and at each node; more are rejected as <c>overloaded</c>.
    /// Default 1000.
    /// </summary>
    public int CountMax { get; init; } = 1000;

    /// <summary>
    /// Maximum number of writing statements in an interactive transaction. Default 100,000, which a leader can repeat within a second.
    /// </summary>
    public int StatementsMax { get; init; } = 100_000;

    /// <summary>Maximum bytes of SQL and parameters of an interactive transaction. Default 16 MiB, the largest request.</summary>
    public long BytesMax { get; init; } = 16 << 20;

    /// <summary>
    /// Maximum bytes of rows that a statement of an interactive transaction returns, because the leader sends them in one message. Default
    /// 4 MiB, so that heartbeats are not delayed.
    /// </summary>
    public long ResultBytesMax { get; init; } = 4 << 20;

    /// <summary>The memory for what transactions keep between their requests. A node uses the same as for its requests.</summary>
    internal MemoryBudget Memory { get; init; } = new(MemoryBudget.DefaultBytesMax);
}
