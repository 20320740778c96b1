using DistDb.Node.Machine.Platform;
using DistDb.Node.Machine.Settings;

namespace DistDb.Node.Cluster;

/// <summary>The limits of a node's outbox, and when it is used.</summary>
internal sealed record OfflineOptions
{
    /// <summary>The highest <see cref="OutboxBytesMax"/>. The node adds to that limit, which must not overflow.</summary>
    public const long OutboxBytesLimit = 1L << 40;

    /// <summary>
    /// Maximum size of the outbox, which is also in memory. Default 128 MiB, about 150,000 small writes, or less if memory is scarce.
    /// </summary>
    public long OutboxBytesMax { get; init; } = AvailableMemory.Part(16, 128 << 20);

    /// <summary>
    /// Whether later writes to a database may overtake a conflicting write. Default false, because they may depend on it.
    /// </summary>
    public bool ContinuesAfterConflict { get; init; }

    /// <summary>A node is cut off if it has not known a leader for this long. Default 1 s, which is enough for an election.</summary>
    public TimeSpan LeaderlessMax { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>
    /// How long a write waits for the last batch of the outbox, so that the write does not have to be queued behind that batch. Default 2
    /// s.
    /// </summary>
    public TimeSpan DrainWaitMax { get; init; } = TimeSpan.FromSeconds(2);

    /// <summary>The pause after a submission that has made no progress. Default 500 ms.</summary>
    public TimeSpan RetryInterval { get; init; } = TimeSpan.FromMilliseconds(500);

    /// <summary>Maximum number of writes that are submitted together. Default 512; each batch takes two round trips.</summary>
    public int BatchWritesMax { get; init; } = 512;

    /// <summary>The properties that operators can set.</summary>
    public static SettingList<OfflineOptions> Definitions { get; } =
        new SettingList<OfflineOptions>()
            .Add(
                "--max-outbox",
                SettingGroup.Limits,
                "Maximum size in bytes of the offline writes that wait on this node.",
                SettingValues.Bytes(1, OutboxBytesLimit),
                options => options.OutboxBytesMax,
                (options, value) => options with { OutboxBytesMax = value }
            )
            .Add(
                "--continue-after-conflict",
                SettingGroup.Limits,
                "Keep submitting offline writes to a database even if an earlier write is in conflict.",
                SettingValues.Switch,
                options => options.ContinuesAfterConflict,
                (options, value) => options with { ContinuesAfterConflict = value }
            );
}
