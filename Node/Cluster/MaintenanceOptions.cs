using DistDb.Node.Cluster.Members;
using DistDb.Node.Machine.Settings;

namespace DistDb.Node.Cluster;

/// <summary>When the cluster checks its data, replaces failed members and completes an upgrade.</summary>
internal sealed record MaintenanceOptions
{
    /// <summary>
    /// Interval at which the nodes compare the databases that have changed. All are compared after a node's start. Zero for never. Default
    /// 1 h, because every node reads them completely.
    /// </summary>
    public TimeSpan VerifyInterval { get; init; } = TimeSpan.FromHours(1);

    /// <summary>
    /// Within this period, the regular verifications also read each unchanged database once, and check all indexes. Zero for never. Default
    /// 7 days.
    /// </summary>
    public TimeSpan ScrubInterval { get; init; } = TimeSpan.FromDays(7);

    /// <summary>
    /// Interval at which the leader looks for tables whose statistics are out of date, and updates them. Zero for never. Default 5 min.
    /// </summary>
    public TimeSpan AnalyzeInterval { get; init; } = TimeSpan.FromMinutes(5);

    /// <summary>
    /// If all nodes accept schema changes and the master has not responded for this long, the leader becomes the master. Default 30 s.
    /// </summary>
    public TimeSpan MasterSilenceMax { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>
    /// The leader removes a member that has not responded to it for this long; see <see cref="MembershipPolicy.FindDead"/>. Zero
    /// for never. Default zero, because a removed node must join again.
    /// </summary>
    public TimeSpan RemoveDeadAfter { get; init; }

    /// <summary>
    /// Whether this node keeps the cluster from changing to a newer protocol or SQLite, so that a downgrade stays possible. Default false,
    /// because the new release's checks and features would otherwise stay off until an operator remembers them.
    /// </summary>
    public bool PostponesUpgrade { get; init; }

    /// <summary>The properties that operators can set.</summary>
    public static SettingList<MaintenanceOptions> Definitions { get; } =
        new SettingList<MaintenanceOptions>()
            .Add(
                "--verify-every",
                SettingGroup.Replication,
                "Interval for comparing the changed databases of all nodes, such as 1h or 30m; 0 disables these regular comparisons, "
                    + "and the one after startup.",
                SettingValues.Interval(TimeSpan.FromSeconds(1)),
                options => options.VerifyInterval,
                (options, value) => options with { VerifyInterval = value }
            )
            .Add(
                "--scrub-every",
                SettingGroup.Advanced,
                "Period within which the comparisons of --verify-every also read all unchanged databases and check all "
                    + "indexes; 0 to disable it.",
                SettingValues.Interval(TimeSpan.FromSeconds(1)),
                options => options.ScrubInterval,
                (options, value) => options with { ScrubInterval = value }
            )
            .Add(
                "--analyze-every",
                SettingGroup.Replication,
                "Interval for updating the statistics of tables that have grown or shrunk significantly, as PRAGMA optimize "
                    + "does; 0 to disable it.",
                SettingValues.Interval(TimeSpan.FromSeconds(1)),
                options => options.AnalyzeInterval,
                (options, value) => options with { AnalyzeInterval = value }
            )
            .Add(
                "--remove-dead-after",
                SettingGroup.Replication,
                "Remove nodes that have not responded for this long, such as 1h, but keep three voters and the master.",
                SettingValues.Interval(TimeSpan.FromSeconds(10)),
                options => options.RemoveDeadAfter,
                (options, value) => options with { RemoveDeadAfter = value },
                isCommon: true
            )
            .Add(
                "--postpone-upgrade",
                SettingGroup.Replication,
                "Keep the cluster compatible with the previous release while this node runs with this option, so that you can downgrade.",
                SettingValues.Switch,
                options => options.PostponesUpgrade,
                (options, value) => options with { PostponesUpgrade = value }
            );
}
