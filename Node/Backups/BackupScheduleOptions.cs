using DistDb.Node.Encryption;

namespace DistDb.Node.Backups;

/// <summary>Settings for scheduled backups.</summary>
/// <param name="Target">The folder for the backups, or a location in an object store (<c>s3://bucket/prefix</c>).</param>
/// <param name="Interval">The interval, from one second to one year.</param>
/// <param name="KeptCount">The number of backups to keep, at least 1.</param>
internal sealed record BackupScheduleOptions(string Target, TimeSpan Interval, int KeptCount)
{
    /// <summary>The age at which backups are deleted, except the newest; null for no limit. Default null.</summary>
    public TimeSpan? KeptAge { get; init; }

    /// <summary>The keys that encrypt the backups; null for none. Default null.</summary>
    public BackupKeys? Keys { get; init; }

    /// <summary>Whether archived log files that end before the oldest backup are deleted. Default false.</summary>
    public bool PrunesArchive { get; init; }
}
