namespace DistDb.Node.Replication;

/// <summary>When the cluster checks its data and replaces failed members.</summary>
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
    /// Interval at which the master looks for tables whose statistics are out of date, and updates them. Zero for never. Default 1 h.
    /// </summary>
    public TimeSpan AnalyzeInterval { get; init; } = TimeSpan.FromHours(1);

    /// <summary>
    /// If all nodes accept schema changes and the master has not responded for this long, the leader becomes the master. Default 30 s.
    /// </summary>
    public TimeSpan MasterSilenceMax { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>
    /// The leader removes a member that has not responded to it for this long; see <see cref="Members.MembershipPolicy.FindDead"/>. Zero
    /// for never. Default zero, because a removed node must join again.
    /// </summary>
    public TimeSpan RemoveDeadAfter { get; init; }
}
