using DistDb.Node.Commands;
using DistDb.Node.Engine;
using DistDb.Node.Machine.Platform;
using DistDb.Node.Machine.Settings;
using DistDb.Node.Raft;

namespace DistDb.Node.Cluster;

/// <summary>Times and limits of replication.</summary>
internal sealed record ReplicationOptions
{
    public RaftOptions Raft { get; init; } = new();

    public WriteOptions Writes { get; init; } = new();

    public TransactionLimits Transactions { get; init; } = new();

    public OfflineOptions Offline { get; init; } = new();

    public LogOptions Log { get; init; } = new();

    public MaintenanceOptions Maintenance { get; init; } = new();

    /// <summary>Tick of the Raft core. Default 10 ms, which gives heartbeats every 50 ms and elections after 300 to 600 ms.</summary>
    public TimeSpan TickInterval { get; init; } = TimeSpan.FromMilliseconds(10);

    /// <summary>Time limit of a client's request, unless the client asks for another one. Default 10 s.</summary>
    public TimeSpan RequestTimeout { get; init; } = DatabaseOptions.DefaultRequestTimeout;

    /// <summary>
    /// The longest time limit that the roles <c>schema</c> and <c>admin</c> may ask for. Default 6 hours, for migrations of large tables.
    /// </summary>
    public TimeSpan RequestTimeoutMax { get; init; } = TimeSpan.FromHours(6);

    /// <summary>Maximum number of queued peer messages; more are dropped. Default 65,536.</summary>
    public int InboxMessagesMax { get; init; } = 65_536;

    /// <summary>
    /// How long a node that may not know all members of its cluster waits for them to connect. Default 3 s, because they try every second.
    /// </summary>
    public TimeSpan SearchTime { get; init; } = TimeSpan.FromSeconds(3);

    /// <summary>The SQLite libraries that this node can use, the newest first. Default: those of the program.</summary>
    public IReadOnlyList<SqliteLibrary> SqliteLibraries { get; init; } = SqliteLibrary.Included;

    /// <summary>Which nodes accept schema changes in a new cluster. Default: the master.</summary>
    public SchemaPolicy SchemaPolicy { get; init; }

    /// <summary>Whether a new cluster rejects clients until its master has restored a backup. Default false.</summary>
    public bool StartsFromBackup { get; init; }

    /// <summary>How long an orderly stop waits for another node to take over leadership. Default 1 s.</summary>
    public TimeSpan TransferTimeout { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>The threads, clock, random numbers and disk syncs of the node. Default: the machine's.</summary>
    public NodeRuntime Runtime { get; init; } = NodeRuntime.Machine;

    /// <summary>The properties that operators can set.</summary>
    public static SettingList<ReplicationOptions> Definitions { get; } =
        new SettingList<ReplicationOptions>()
            .Add(
                "--timeout",
                SettingGroup.Limits,
                "Time limit for a request, such as 10s or 500ms.",
                SettingValues.Duration(TimeSpan.FromMilliseconds(1), TimeSpan.FromDays(1)),
                options => options.RequestTimeout,
                (options, value) => options with { RequestTimeout = value }
            )
            .Add(
                "--max-timeout",
                SettingGroup.Limits,
                "Maximum time limit that a request with the role schema or admin can set.",
                SettingValues.Duration(TimeSpan.FromMilliseconds(1), TimeSpan.FromDays(1)),
                options => options.RequestTimeoutMax,
                (options, value) => options with { RequestTimeoutMax = value }
            )
            .Add(
                "--schema-changes",
                SettingGroup.Replication,
                "Which nodes of a new cluster accept schema changes: master or forward (all). Later, use \"distdb settings\".",
                SettingValues.Choice<SchemaPolicy>(),
                options => options.SchemaPolicy,
                (options, value) => options with { SchemaPolicy = value }
            )
            .Include(WriteOptions.Definitions, options => options.Writes, (options, value) => options with { Writes = value })
            .Include(
                TransactionLimits.Definitions,
                options => options.Transactions,
                (options, value) => options with { Transactions = value }
            )
            .Include(OfflineOptions.Definitions, options => options.Offline, (options, value) => options with { Offline = value })
            .Include(LogOptions.Definitions, options => options.Log, (options, value) => options with { Log = value })
            .Include(
                MaintenanceOptions.Definitions,
                options => options.Maintenance,
                (options, value) => options with { Maintenance = value }
            );
}
