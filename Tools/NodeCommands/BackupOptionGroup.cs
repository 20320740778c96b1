using System.CommandLine;
using DistDb.Master;
using DistDb.Node;
using DistDb.Node.Archive;
using DistDb.Node.Backups;
using DistDb.Node.Settings;

namespace DistDb.Tools.NodeCommands;

/// <summary>The options for scheduled backups, the log archive, and the start from a backup.</summary>
internal sealed class BackupOptionGroup
{
    private readonly Option<string> _backupFolder = SettingOption.Create(
        "--backup-to",
        "",
        "Folder or bucket (s3://bucket/prefix) for scheduled backups of all databases. Default: no scheduled backups."
    );

    private readonly Option<string> _backupEvery = SettingOption.Create(
        "--backup-every",
        "",
        "Backup interval, such as 1h or 30m, counted from the newest existing backup. "
            + $"Default: {Units.DurationOption(BackupScheduleOptions.DefaultInterval)}."
    );

    private readonly Option<int> _backupKeep = SettingOption.Create(
        "--backup-keep",
        BackupScheduleOptions.DefaultKeptCount,
        "Number of scheduled backups to keep; older ones are deleted."
    );

    private readonly Option<string> _backupKeepAge = SettingOption.Create(
        "--backup-keep-age",
        "",
        "Maximum age of scheduled backups, such as 30d; older ones are deleted, except the newest. Default: no limit."
    );

    private readonly Option<string> _archiveFolder = SettingOption.Create(
        "--archive",
        "",
        "Folder or bucket (s3://bucket/prefix) for the log archive, which allows point-in-time restores. Default: no archive."
    );

    private readonly Option<string> _archiveEvery = SettingOption.Create(
        "--archive-every",
        "",
        "Maximum delay until a committed entry is archived, such as 10s or 5m. "
            + $"Default: {Units.DurationOption(LogArchiveOptions.DefaultInterval)}."
    );

    private readonly Option<bool> _archivePrune = SettingOption.Create(
        "--archive-prune",
        false,
        "Delete archived log files that end before the oldest backup in --backup-to."
    );

    private readonly Option<string> _restoreFrom = SettingOption.Create(
        "--restore-from",
        "",
        "Start a new cluster from the newest backup in this folder or bucket, rolled forward with --archive. Ignored if the cluster exists."
    );

    private readonly Option<string> _restoreAt = SettingOption.Create(
        "--at",
        "",
        "With --restore-from: the time (2026-01-31T12:00:00Z) or log entry to restore. Default: the end of the archive."
    );

    private readonly BackupKeyOption _keys = new(
        "File with the key that encrypts scheduled backups and the log archive, and decrypts them for --restore-from. Default: none."
    );

    public IEnumerable<Option> All =>
        [
            _backupFolder,
            _backupEvery,
            _backupKeep,
            _backupKeepAge,
            _archiveFolder,
            _archiveEvery,
            _archivePrune,
            _restoreFrom,
            _restoreAt,
            _keys.Option,
            _keys.AllowUnencrypted,
        ];

    /// <summary>Reads the backup from which a new cluster starts; null for none. It need not exist, because the cluster may.</summary>
    /// <exception cref="SettingsException">A value is invalid.</exception>
    public ClusterRestoreOptions? ReadRestore(ParseResult parsed)
    {
        var (from, at) = (parsed.GetValue(_restoreFrom)!, parsed.GetValue(_restoreAt)!);
        if (at.Length > 0 && (from.Length == 0 || parsed.GetValue(_archiveFolder) is ""))
        {
            throw new SettingsException("--at requires --restore-from and --archive.");
        }

        return from.Length == 0
            ? null
            : new(
                BackupLocations.CheckSource(_restoreFrom.Name, from),
                at.Length == 0 ? null : PointInTimeTarget.Parse(at),
                _keys.Read(parsed)
            );
    }

    /// <summary>Reads the settings for scheduled backups; null for none.</summary>
    /// <exception cref="SettingsException">A value is invalid.</exception>
    public BackupScheduleOptions? ReadBackups(ParseResult parsed)
    {
        var kept = BackupScheduleOptions.KeptCounts.Require(_backupKeep.Name, parsed.GetValue(_backupKeep));
        var prunes = parsed.GetValue(_archivePrune);
        if (prunes && (parsed.GetValue(_backupFolder) is "" || parsed.GetValue(_archiveFolder) is ""))
        {
            throw new SettingsException("--archive-prune requires --backup-to and --archive.");
        }

        return
            ReadFolder(
                parsed,
                _backupFolder,
                _backupEvery,
                "the backups",
                BackupScheduleOptions.DefaultInterval,
                BackupScheduleOptions.Intervals
            )
                is var (folder, interval)
            ? new(folder, interval, kept)
            {
                PrunesArchive = prunes,
                Keys = _keys.Read(parsed),
                KeptAge = parsed.GetValue(_backupKeepAge) is { Length: > 0 } age
                    ? BackupScheduleOptions.KeptAges.Read(_backupKeepAge.Name, age)
                    : null,
            }
            : null;
    }

    /// <summary>Reads the settings for the log archive; null for none.</summary>
    /// <param name="location">The node's location, where files wait for their upload.</param>
    /// <exception cref="SettingsException">A value is invalid.</exception>
    public LogArchiveOptions? ReadArchive(ParseResult parsed, NodeLocation location) =>
        ReadFolder(parsed, _archiveFolder, _archiveEvery, "the archive", LogArchiveOptions.DefaultInterval, LogArchiveOptions.Intervals)
            is var (folder, interval)
            ? BackupLocations.CreateArchive(folder, interval, _keys.Read(parsed), location)
            : null;

    /// <summary>Reads a folder and the interval of writing to it; null if there is no folder.</summary>
    private static (string Folder, TimeSpan Interval)? ReadFolder(
        ParseResult parsed,
        Option<string> folderOption,
        Option<string> everyOption,
        string what,
        TimeSpan standard,
        SettingValues<TimeSpan> intervals
    )
    {
        var (folder, every) = (parsed.GetValue(folderOption)!, parsed.GetValue(everyOption)!);
        if (folder.Length == 0)
        {
            return every.Length == 0
                ? null
                : throw new SettingsException(
                    $"{everyOption.Name} is {every}, but the folder for {what} is missing: add {folderOption.Name}."
                );
        }

        var interval = every.Length == 0 ? standard : intervals.Read(everyOption.Name, every);
        return (BackupLocations.CheckFolder(folderOption.Name, folder), interval);
    }
}
