using DistDb.Node.Archive;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Raft;
using DistDb.Node.Storage;

namespace DistDb.Node.Replication;

/// <summary>Times and limits of replication.</summary>
internal sealed record ReplicationOptions
{
    public RaftOptions Raft { get; init; } = new();

    /// <summary>Tick of the Raft core. Default 10 ms, which gives heartbeats every 50 ms and elections after 300 to 600 ms.</summary>
    public TimeSpan TickInterval { get; init; } = TimeSpan.FromMilliseconds(10);

    /// <summary>Maximum duration of a client's request. Default 10 s.</summary>
    public TimeSpan RequestTimeout { get; init; } = DatabaseOptions.DefaultRequestTimeout;

    /// <summary>Maximum number of queued peer messages; more are dropped. Default 65,536.</summary>
    public int InboxMessagesMax { get; init; } = 65_536;

    /// <summary>
    /// Maximum number of a node's pending writes; more are rejected as <c>overloaded</c>. Default 10,000, at most a second of load.
    /// </summary>
    public int PendingWritesMax { get; init; } = 10_000;

    /// <summary>
    /// Maximum bytes of SQL and parameters of a node's pending writes; more are rejected as <c>overloaded</c>. Default 128 MiB, eight of
    /// the largest requests.
    /// </summary>
    public long PendingBytesMax { get; init; } = 128 << 20;

    /// <summary>
    /// Bytes of writes that a node sends to the leader before it waits for results; at least one write is always sent. Default 4 MiB: a few
    /// entries, so that the leader always has work but the connections have room for heartbeats.
    /// </summary>
    public long ForwardedBytesMax { get; init; } = 4 << 20;

    /// <summary>Maximum number of writes in a log entry. Default 1024.</summary>
    public int BatchWritesMax { get; init; } = 1024;

    /// <summary>Maximum bytes of SQL and parameters in a log entry; a single larger write is allowed. Default 1 MiB.</summary>
    public int BatchBytesMax { get; init; } = 1 << 20;

    /// <summary>
    /// A batch is replicated after it has executed for this long, even if more writes are waiting. Default 10 ms, so that a slow write
    /// delays those after it only once.
    /// </summary>
    public TimeSpan BatchTimeMax { get; init; } = TimeSpan.FromMilliseconds(10);

    /// <summary>A forwarded write without a response is sent again after this time. Default 500 ms; duplicates are harmless.</summary>
    public TimeSpan ResendInterval { get; init; } = TimeSpan.FromMilliseconds(500);

    /// <summary>
    /// Number of log entries to keep after the database has stored them, so that a peer that was down needs no snapshot. Default 10,000.
    /// </summary>
    public int LogTailEntriesMax { get; init; } = 10_000;

    /// <summary>Maximum bytes of these entries. Default 64 MiB.</summary>
    public long LogTailBytesMax { get; init; } = 64 << 20;

    /// <summary>Settings of the log on disk.</summary>
    public RaftStorageOptions Storage { get; init; } = new();

    /// <summary>Where to archive the log; null for no archive. Default null.</summary>
    public LogArchiveOptions? Archive { get; init; }

    /// <summary>
    /// While a peer fetches a snapshot, the log may grow to this many times its usual size, or to the snapshot's size (docs/adr/0007).
    /// </summary>
    public const int KeptLogTails = 4;

    /// <summary>
    /// Sync the database and truncate the log after this many entries, or after <see cref="LogTailEntriesMax"/> if that is less. Default
    /// 1000, so that the cost per entry is small.
    /// </summary>
    public int CheckpointEntries { get; init; } = 1000;

    /// <summary>How long the nodes of a new cluster wait for all of them before a majority is enough. Default 3 s.</summary>
    public TimeSpan FormationTimeout { get; init; } = TimeSpan.FromSeconds(3);

    /// <summary>
    /// Interval at which the leader starts a verification of all nodes' content; each node also starts one after its start. Zero for never.
    /// Default 1 h, because every node reads all its data.
    /// </summary>
    public TimeSpan VerifyInterval { get; init; } = TimeSpan.FromHours(1);

    /// <summary>
    /// Interval at which the master looks for tables whose statistics are out of date, and updates them. Zero for never. Default 1 h.
    /// </summary>
    public TimeSpan AnalyzeInterval { get; init; } = TimeSpan.FromHours(1);

    /// <summary>
    /// Maximum number of rows in the query history; 0 for no history. Default 100,000, about 30 MB. The leader's value applies.
    /// </summary>
    public long HistoryRowsMax { get; init; } = 100_000;

    /// <summary>How long the query history keeps a row. Default 30 days.</summary>
    public TimeSpan HistoryAgeMax { get; init; } = TimeSpan.FromDays(30);

    /// <summary>
    /// Maximum bytes of changes that each database keeps for the change feed; 0 for none. Default 16 MiB, about 100,000 rows. The leader's
    /// value applies.
    /// </summary>
    public long ChangesBytesMax { get; init; } = 16 << 20;

    /// <summary>The SQLite libraries that this node can use, the newest first. Default: all that are available.</summary>
    public IReadOnlyList<SqliteLibrary> SqliteLibraries { get; init; } = [SqliteLibrary.Bundled];

    /// <summary>
    /// Whether this node records its clients' queries in the query history. Each one is an additional small write. Default false.
    /// </summary>
    public bool RecordsReads { get; init; }

    /// <summary>
    /// An interactive transaction is rolled back if its client sends nothing for this long. Default 5 s, because other clients wait for it.
    /// </summary>
    public TimeSpan TransactionIdle { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>Maximum duration of an interactive transaction, without the wait for its turn. Default 30 s.</summary>
    public TimeSpan TransactionTimeout { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>
    /// An interactive transaction is rolled back if its client's node has not responded to the leader for this long while others wait for
    /// the transaction; after half of it if the node is not connected either. Default 500 ms, ten heartbeats, so that writes continue
    /// within a second of a node's failure.
    /// </summary>
    public TimeSpan OriginSilenceMax { get; init; } = TimeSpan.FromMilliseconds(500);

    /// <summary>Which nodes accept schema changes in a new cluster. Default: the master.</summary>
    public SchemaPolicy SchemaPolicy { get; init; }

    /// <summary>Whether a new cluster rejects clients until its master has restored a backup. Default false.</summary>
    public bool StartsFromBackup { get; init; }

    /// <summary>
    /// If all nodes accept schema changes and the master has not responded for this long, the leader becomes the master. Default 30 s.
    /// </summary>
    public TimeSpan MasterSilenceMax { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>
    /// The leader removes a member that has not responded to it for this long; see <see cref="Members.MembershipPolicy.FindDead"/>. Zero
    /// for never. Default zero, because a removed node must join again.
    /// </summary>
    public TimeSpan RemoveDeadAfter { get; init; }

    /// <summary>
    /// Maximum number of interactive transactions, open or waiting, at the leader and at each node; more are rejected as <c>overloaded</c>.
    /// Default 1000.
    /// </summary>
    public int TransactionsMax { get; init; } = 1000;

    /// <summary>
    /// Maximum number of writing statements in an interactive transaction. Default 100,000, which a leader can repeat within a second.
    /// </summary>
    public int TransactionStatementsMax { get; init; } = 100_000;

    /// <summary>Maximum bytes of SQL and parameters of an interactive transaction. Default 16 MiB, the largest request.</summary>
    public long TransactionBytesMax { get; init; } = 16 << 20;

    /// <summary>
    /// Maximum bytes of rows that a statement of an interactive transaction returns, because the leader sends them in one message. Default
    /// 4 MiB, so that heartbeats are not delayed.
    /// </summary>
    public long TransactionResultBytesMax { get; init; } = 4 << 20;

    /// <summary>
    /// Maximum total time in which a leader repeats the statements of an interactive transaction after log entries interrupted it. Default
    /// 2 s.
    /// </summary>
    public TimeSpan TransactionRepeatMax { get; init; } = TimeSpan.FromSeconds(2);

    /// <summary>How long an orderly stop waits for another node to take over leadership. Default 1 s.</summary>
    public TimeSpan TransferTimeout { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>The clock for the time of log entries. Default: the machine's clock.</summary>
    public TimeProvider TimeProvider { get; init; } = TimeProvider.System;
}
