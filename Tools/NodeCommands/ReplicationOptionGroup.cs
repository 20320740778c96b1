using System.CommandLine;
using DistDb.Node;
using DistDb.Node.Commands;
using DistDb.Node.Replication;

namespace DistDb.Tools.NodeCommands;

/// <summary>The options for the log, interactive transactions, verification, dead nodes, schema changes and the clock.</summary>
internal sealed class ReplicationOptionGroup
{
    private static readonly ReplicationOptions _replication = new();

    private readonly Option<int> _logTailEntries = SettingOption.Create(
        "--log-tail",
        _replication.Log.TailEntriesMax,
        "The most log entries kept for nodes that were offline; a node that needs older ones copies the databases that have changed."
    );

    private readonly Option<long> _logTailBytes = SettingOption.Create(
        "--log-tail-bytes",
        _replication.Log.TailBytesMax,
        "The most bytes of those entries. Within both limits, the log keeps a tenth of the databases' size, and at least 16 MiB."
    );

    private readonly Option<string> _transactionIdle = SettingOption.Create(
        "--transaction-idle",
        Duration.Format(_replication.Transactions.Idle),
        "Roll back a transaction that others wait for if its client is idle for this long."
    );

    private readonly Option<string> _transactionTimeout = SettingOption.Create(
        "--transaction-timeout",
        Duration.Format(_replication.Transactions.Timeout),
        "Roll back a transaction that others wait for at this age, unless its client shows that it is alive."
    );

    private readonly Option<string> _transactionLifetime = SettingOption.Create(
        "--transaction-lifetime",
        Duration.Format(_replication.Transactions.Lifetime),
        "Roll back a transaction at this age even if its client is alive, or no other client waits for it."
    );

    private readonly Option<string> _verifyEvery = SettingOption.Create(
        "--verify-every",
        Duration.Format(_replication.Maintenance.VerifyInterval),
        "Interval for comparing the changed databases of all nodes, such as 1h or 30m; 0 to disable it, also after a start."
    );

    private readonly Option<string> _scrubEvery = SettingOption.Create(
        "--scrub-every",
        Duration.Format(_replication.Maintenance.ScrubInterval),
        "Period within which these comparisons also read all unchanged databases and check all indexes; 0 to disable it."
    );

    private readonly Option<string> _analyzeEvery = SettingOption.Create(
        "--analyze-every",
        Duration.Format(_replication.Maintenance.AnalyzeInterval),
        "Interval for updating the statistics of tables that have grown or shrunk much (ANALYZE), for better query plans; 0 to disable it."
    );

    private readonly Option<string> _removeDeadAfter = SettingOption.Create(
        "--remove-dead-after",
        "off",
        "Remove nodes that have not responded for this long, such as 1h, but keep three voters and the master."
    );

    private readonly Option<string> _schemaChanges = SettingOption.Create(
        "--schema-changes",
        "master",
        "Which nodes of a new cluster accept schema changes: master or forward (all). Later, use \"distdb settings\"."
    );

    private readonly Option<string> _clockOffsetFile = SettingOption.Create(
        "--clock-offset-file",
        "",
        "For tests: file with the clock offset in milliseconds."
    );

    public ReplicationOptionGroup() => _clockOffsetFile.Hidden = true;

    public IEnumerable<Option> All =>
        [
            _logTailEntries,
            _logTailBytes,
            _transactionIdle,
            _transactionTimeout,
            _transactionLifetime,
            _verifyEvery,
            _scrubEvery,
            _analyzeEvery,
            _removeDeadAfter,
            _schemaChanges,
            _clockOffsetFile,
        ];

    /// <summary>Returns the options with the values from the command line.</summary>
    /// <exception cref="SettingsException">A value is invalid.</exception>
    public ReplicationOptions Apply(ParseResult parsed, ReplicationOptions options)
    {
        var (entries, bytes) = (parsed.GetValue(_logTailEntries), parsed.GetValue(_logTailBytes));
        if (entries < 1 || bytes < 1)
        {
            throw new SettingsException($"--log-tail is {entries} and --log-tail-bytes {bytes}; both must be at least 1.");
        }

        return options with
        {
            Log = options.Log with { TailEntriesMax = entries, TailBytesMax = bytes },
            Transactions = options.Transactions with
            {
                Idle = ReadTransactionTime(parsed, _transactionIdle),
                Timeout = ReadTransactionTime(parsed, _transactionTimeout),
                Lifetime = ReadTransactionTime(parsed, _transactionLifetime),
            },
            Maintenance = options.Maintenance with
            {
                VerifyInterval = ReadInterval(parsed, _verifyEvery, TimeSpan.FromSeconds(1)),
                ScrubInterval = ReadInterval(parsed, _scrubEvery, TimeSpan.FromSeconds(1)),
                AnalyzeInterval = ReadInterval(parsed, _analyzeEvery, TimeSpan.FromSeconds(1)),
                RemoveDeadAfter = ReadInterval(parsed, _removeDeadAfter, TimeSpan.FromSeconds(10)),
            },
            SchemaPolicy = parsed.GetValue(_schemaChanges) switch
            {
                "master" => SchemaPolicy.Master,
                "forward" => SchemaPolicy.Forward,
                var other => throw new SettingsException($"--schema-changes is \"{other}\"; it must be master or forward."),
            },
            Runtime = parsed.GetValue(_clockOffsetFile) is { Length: > 0 } file ? new(new OffsetTimeProvider(file)) : options.Runtime,
        };
    }

    private static TimeSpan ReadInterval(ParseResult parsed, Option<string> option, TimeSpan min) =>
        parsed.GetValue(option) is "0" or "off"
            ? TimeSpan.Zero
            : Duration.Parse(option.Name, parsed.GetValue(option)!, min, TimeSpan.FromDays(365));

    private static TimeSpan ReadTransactionTime(ParseResult parsed, Option<string> option) =>
        Duration.Parse(option.Name, parsed.GetValue(option)!, TimeSpan.FromSeconds(1), TimeSpan.FromHours(1));
}
