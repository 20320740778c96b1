using DistDb.Node.Backups.Encryption;
using DistDb.Node.Backups.ObjectStorage;
using DistDb.Node.Machine.Settings;

namespace DistDb.Node.Backups.Archive;

/// <summary>Settings for archiving a node's log.</summary>
/// <param name="Interval">A segment is closed this long after its first entry was added, or when it is large enough. Only entries in closed
/// segments can be recovered.</param>
internal sealed record LogArchiveOptions(string Folder, TimeSpan Interval)
{
    public static TimeSpan DefaultInterval { get; } = TimeSpan.FromMinutes(1);

    public static SettingValues<TimeSpan> Intervals { get; } = SettingValues.Duration(TimeSpan.FromSeconds(1), TimeSpan.FromDays(1));

    /// <summary>
    /// The archive, if it is in an object store. The directory then only contains segments that are not uploaded yet, and the newest one.
    /// Default null.
    /// </summary>
    public ObjectLocation? Location { get; init; }

    /// <summary>The keys that encrypt the segments; null for none. Default null.</summary>
    public BackupKeys? Keys { get; init; }

    /// <summary>The directory for the open segment if there are keys. It is not encrypted yet, so it must stay on the node.</summary>
    public string DraftFolder { get; init; } = Folder;

    /// <summary>The directory of the node's scheduled backups; null if there are none, or if they are in an object store.</summary>
    public string? BackupFolder { get; init; }

    /// <summary>The path or URL of the archive.</summary>
    public string Target => Location?.ToString() ?? Folder;

    /// <summary>
    /// Size of the entries' data at which a segment is closed, in bytes. Default 16 MiB, which results in few files that are easy to copy.
    /// </summary>
    public long PieceBytesMax { get; init; } = 16 << 20;
}
