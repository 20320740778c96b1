using DistDb.Node.Archive;
using DistDb.Node.Storage;

namespace DistDb.Node.Replication;

/// <summary>Where the log is stored, and how much of it is kept.</summary>
internal sealed record LogOptions
{
    /// <summary>
    /// Number of log entries to keep after the database has stored them, so that a peer that was down needs no snapshot. Default
    /// 100,000, which lasts for the reboot of a machine at 1,000 entries a second.
    /// </summary>
    public int TailEntriesMax { get; init; } = 100_000;

    /// <summary>Maximum bytes of these entries. Default 64 MiB.</summary>
    public long TailBytesMax { get; init; } = 64 << 20;

    /// <summary>Settings of the log on disk.</summary>
    public RaftStorageOptions Storage { get; init; } = new();

    /// <summary>Where to archive the log; null for no archive. Default null.</summary>
    public LogArchiveOptions? Archive { get; init; }

    /// <summary>
    /// While a peer fetches a snapshot, the log may grow to this many times its usual size, or to the snapshot's size (docs/adr/0007).
    /// </summary>
    public const int KeptTails = 4;

    /// <summary>
    /// Sync the database and truncate the log after this many entries, or after <see cref="TailEntriesMax"/> if that is less. Default
    /// 1000, so that the cost per entry is small.
    /// </summary>
    public int CheckpointEntries { get; init; } = 1000;

    /// <summary>Do that also when the log has grown by this many bytes. A thousand entries of an import would take gigabytes.</summary>
    public const long CheckpointBytes = 32 << 20;
}
