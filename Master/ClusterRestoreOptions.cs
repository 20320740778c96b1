using DistDb.Node.Backups.Archive;
using DistDb.Node.Backups.Encryption;

namespace DistDb.Master;

/// <summary>The backup from which a new cluster starts.</summary>
/// <param name="Source">A backup of all databases or a directory with scheduled backups, which may be in an object store.</param>
/// <param name="Target">The point to restore, which requires an archive; null for the latest one, with or without an archive.</param>
/// <param name="Keys">The keys for an encrypted backup and archive, or null.</param>
internal sealed record ClusterRestoreOptions(string Source, PointInTimeTarget? Target, BackupKeys? Keys)
{
    /// <summary>The short id of the timeline to restore; null if the backups have only one history.</summary>
    public string? Timeline { get; init; }
}
