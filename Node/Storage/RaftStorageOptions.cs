using DistDb.Node.Machine.Telemetry;

namespace DistDb.Node.Storage;

/// <summary>Settings of <see cref="RaftStorage"/>.</summary>
internal sealed record RaftStorageOptions
{
    /// <summary>
    /// Size of the newest entries' data to keep in memory, in bytes. Default 8 MiB: one second of heavy load, so that the disk is read only
    /// for peers that were disconnected.
    /// </summary>
    public long CachedBytesMax { get; init; } = 8 << 20;

    /// <summary>Receives metrics about appended entries and disk syncs. Default: none.</summary>
    public NodeInstruments? Instruments { get; init; }

    /// <summary>Opens the file. Tests replace this to simulate faults.</summary>
    internal Func<string, DiskFile> OpenFile { get; init; } = path => new(path);
}
