using DistDb.Node.Machine.Platform;
using DistDb.Node.Machine.Settings;

namespace DistDb.Node.Cluster;

/// <summary>Limits of waiting writes and of their batches, and what a write records.</summary>
internal sealed record WriteOptions
{
    /// <summary>
    /// Maximum number of a node's pending writes; more are rejected as <c>overloaded</c>. Default 10,000, at most a second of load.
    /// </summary>
    public int PendingWritesMax { get; init; } = 10_000;

    /// <summary>
    /// Maximum bytes of SQL and parameters of a node's pending writes; more are rejected as <c>overloaded</c>. Default 128 MiB, eight of
    /// the largest requests, or less if memory is scarce.
    /// </summary>
    public long PendingBytesMax { get; init; } = AvailableMemory.Part(48, 128 << 20);

    /// <summary>
    /// Bytes of writes that a node sends to the leader before it waits for results; each database may always send one write, or a
    /// sixteenth of this. Default 4 MiB: a few entries, so that the leader always has work but the connections have room for heartbeats.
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

    /// <summary>
    /// How long the change feed keeps a change. Without this limit, a database with few writes would keep deleted values for years. Default
    /// 30 days, like the query history. The leader's value applies.
    /// </summary>
    public TimeSpan ChangesAgeMax { get; init; } = TimeSpan.FromDays(30);

    /// <summary>
    /// Whether this node records its clients' queries in the query history. Each one is an additional small write. Default false.
    /// </summary>
    public bool RecordsReads { get; init; }

    /// <summary>The properties that operators can set.</summary>
    public static SettingList<WriteOptions> Definitions { get; } =
        new SettingList<WriteOptions>()
            .Add(
                "--max-pending",
                SettingGroup.Advanced,
                "Maximum number of pending writes; further writes are rejected as \"overloaded\".",
                SettingValues.Count(1, 100_000_000),
                options => options.PendingWritesMax,
                (options, value) => options with { PendingWritesMax = value }
            )
            .Add(
                "--max-pending-bytes",
                SettingGroup.Advanced,
                "Maximum size of all pending writes in bytes.",
                SettingValues.Bytes(1, 1L << 40),
                options => options.PendingBytesMax,
                (options, value) => options with { PendingBytesMax = value }
            )
            .Add(
                "--history",
                SettingGroup.History,
                "Number of rows in the query history (database history_query); \"on\" for the default, \"off\" to disable it. The "
                    + "leader's setting applies.",
                SettingValues.RowsOrOff(new WriteOptions().HistoryRowsMax),
                options => options.HistoryRowsMax,
                (options, value) => options with { HistoryRowsMax = value },
                isCommon: true
            )
            .Add(
                "--history-age",
                SettingGroup.History,
                "Maximum age of the rows in the query history, such as 30d or 12h.",
                SettingValues.Duration(TimeSpan.FromSeconds(1), TimeSpan.FromDays(36500)),
                options => options.HistoryAgeMax,
                (options, value) => options with { HistoryAgeMax = value },
                isCommon: true
            )
            .Add(
                "--changes-bytes",
                SettingGroup.History,
                "Size in bytes of the change feed of each database (GET /changes); 0 to disable it. The leader's setting applies.",
                SettingValues.Bytes(1 << 20, 1L << 40, zeroMeans: "no change feed"),
                options => options.ChangesBytesMax,
                (options, value) => options with { ChangesBytesMax = value },
                isCommon: true
            )
            .Add(
                "--changes-age",
                SettingGroup.History,
                "Maximum age of the changes in the change feed, such as 30d or 12h. The leader's setting applies.",
                SettingValues.Duration(TimeSpan.FromSeconds(1), TimeSpan.FromDays(36500)),
                options => options.ChangesAgeMax,
                (options, value) => options with { ChangesAgeMax = value },
                isCommon: true
            )
            .Add(
                "--log-reads",
                SettingGroup.History,
                "Also record this node's reads in the query history, in batches.",
                SettingValues.Switch,
                options => options.RecordsReads,
                (options, value) => options with { RecordsReads = value }
            );
}
