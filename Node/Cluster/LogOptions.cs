using DistDb.Node.Machine.Settings;
using DistDb.Node.Storage;

namespace DistDb.Node.Cluster;

/// <summary>Where the log is stored, and how much of it is kept.</summary>
internal sealed record LogOptions
{
    /// <summary>
    /// The maximum number of log entries to keep after the databases have stored them, so that a peer that was down needs no snapshot.
    /// Default 1,000,000, because each entry takes some memory, and is checked at startup.
    /// </summary>
    public int TailEntriesMax { get; init; } = 1_000_000;

    /// <summary>The maximum size of the kept entries; see <see cref="TailBytesFor"/>. Default 1 GiB.</summary>
    public long TailBytesMax { get; init; } = 1 << 30;

    public RaftStorageOptions Storage { get; init; } = new();

    /// <summary>While a node catches up, the log may grow to this many times its usual size.</summary>
    public const int KeptTails = 4;

    /// <summary>
    /// Sync the database and truncate the log after this many entries, or after <see cref="TailEntriesMax"/> if that is less. Default
    /// 1000, so that the cost per entry is small.
    /// </summary>
    public int CheckpointEntries { get; init; } = 1000;

    /// <summary>The properties that operators can set.</summary>
    public static SettingList<LogOptions> Definitions { get; } =
        new SettingList<LogOptions>()
            .Add(
                "--log-tail",
                SettingGroup.Advanced,
                "Maximum number of log entries kept for nodes that were offline; a node that needs older entries "
                    + "copies the databases that have changed.",
                SettingValues.Count(1),
                options => options.TailEntriesMax,
                (options, value) => options with { TailEntriesMax = value }
            )
            .Add(
                "--log-tail-bytes",
                SettingGroup.Advanced,
                "Maximum size in bytes of the log entries kept for nodes that were offline. Within this limit and --log-tail, the log "
                    + "keeps a tenth of the databases' size, and at least 16 MiB.",
                SettingValues.Bytes(1),
                options => options.TailBytesMax,
                (options, value) => options with { TailBytesMax = value }
            );

    /// <summary>
    /// A checkpoint is also taken when the log has grown by this many bytes, because a thousand entries of an import would take gigabytes.
    /// </summary>
    public const long CheckpointBytes = 32 << 20;

    /// <summary>About 100,000 small writes. With more of them, copying a small database would be faster.</summary>
    private const long TailBytesMin = 16 << 20;

    /// <summary>
    /// The bytes of entries to keep: a tenth of the data, because executing them takes longer than copying the same amount of data.
    /// </summary>
    /// <param name="roomBytes">
    /// The space that the log may use, including what it already uses. Its <see cref="KeptTails"/> must fit.
    /// </param>
    /// <param name="scale">Reduces a size on a small disk.</param>
    public long TailBytesFor(long dataBytes, long roomBytes, Func<long, long> scale) =>
        Math.Min(scale(TailBytesMax), Math.Max(scale(TailBytesMin), Math.Min(dataBytes / 10, roomBytes / (2 * KeptTails))));
}
