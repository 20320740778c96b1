using DistDb.Node.Backups.Encryption;
using DistDb.Node.Machine.Settings;

namespace DistDb.Node.Backups;

/// <summary>Settings for scheduled backups.</summary>
/// <param name="Target">The directory for the backups, or a location in an object store (<c>s3://bucket/prefix</c>).</param>
/// <param name="KeptCount">The number of backups to keep.</param>
internal sealed record BackupScheduleOptions(string Target, TimeSpan Interval, int KeptCount)
{
    public const int DefaultKeptCount = 24;

    public static TimeSpan DefaultInterval { get; } = TimeSpan.FromHours(1);

    public static SettingValues<TimeSpan> Intervals { get; } = SettingValues.Duration(TimeSpan.FromSeconds(1), TimeSpan.FromDays(365));

    public static SettingValues<int> KeptCounts { get; } = SettingValues.Count(1);

    public static SettingValues<TimeSpan> KeptAges { get; } = SettingValues.Duration(TimeSpan.FromMinutes(1), TimeSpan.FromDays(36500));

    /// <summary>The age at which backups are deleted, except the newest two; null for no limit. Default null.</summary>
    public TimeSpan? KeptAge { get; init; }

    /// <summary>
    /// The time in which each shared object is read back once. It is an interval shorter than the time for which backups are kept, so that
    /// damage is found while a backup from before it still exists.
    /// </summary>
    public TimeSpan VerificationPeriod =>
        TimeSpan.FromSeconds(
            Math.Max(
                0,
                Math.Min(Interval.TotalSeconds * KeptCount, (KeptAge ?? TimeSpan.FromDays(36500)).TotalSeconds) - Interval.TotalSeconds
            )
        );

    /// <summary>The keys that encrypt the backups; null for none. Default null.</summary>
    public BackupKeys? Keys { get; init; }

    /// <summary>Whether archived log files that end before the oldest backup are deleted. Default false.</summary>
    public bool PrunesArchive { get; init; }
}
