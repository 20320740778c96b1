using System.CommandLine;
using DistDb.Node.Backups;
using DistDb.Node.Backups.Archive;
using DistDb.Node.Host;
using DistDb.Node.Machine.Settings;

namespace DistDb.Tools.NodeCommands;

/// <summary>The options for scheduled backups, the log archive, and the start from a backup.</summary>
internal sealed class BackupOptionGroup
{
    private readonly Option<string> _backupFolder = SettingOption.Create(
        "--backup-to",
        "",
        "Directory or bucket (s3://bucket/prefix) for scheduled backups of all databases. Default: no scheduled backups."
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
        "Maximum age of scheduled backups, such as 30d; older ones are deleted, except the newest two. Default: no limit."
    );

    private readonly Option<string> _archiveFolder = SettingOption.Create(
        "--archive",
        "",
        "Directory or bucket (s3://bucket/prefix) for the log archive, which allows point-in-time restores. Default: no archive."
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
        "Start a new cluster from the newest backup in this directory or bucket, rolled forward with --archive. Ignored "
            + "if the cluster exists."
    );

    private readonly Option<string> _restoreAt = SettingOption.Create(
        "--at",
        "",
        "With --restore-from: the time (2026-01-31T12:00:00Z) or log entry to restore. Default: the end of the archive."
    );

    private readonly Option<string> _restoreTimeline = SettingOption.Create(
        "--timeline",
        "",
        "With --restore-from: the timeline to restore, if the backups have several branches, such as those of a staging cluster."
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
            _restoreTimeline,
            _keys.Option,
            _keys.AllowUnencrypted,
        ];

    /// <summary>Parses the options. The result checks how they fit together.</summary>
    /// <exception cref="SettingsException">A value is invalid.</exception>
    public BackupSettings Read(ParseResult parsed)
    {
        var (backups, archive, restore) = (TextOf(_backupFolder), TextOf(_archiveFolder), TextOf(_restoreFrom));
        return new(
            backups,
            ReadInterval(_backupEvery, _backupFolder, BackupScheduleOptions.Intervals) ?? BackupScheduleOptions.DefaultInterval,
            parsed.GetValue(_backupKeep),
            TextOf(_backupKeepAge) is { Length: > 0 } age ? BackupScheduleOptions.KeptAges.Read(_backupKeepAge.Name, age) : null,
            archive,
            ReadInterval(_archiveEvery, _archiveFolder, LogArchiveOptions.Intervals) ?? LogArchiveOptions.DefaultInterval,
            parsed.GetValue(_archivePrune),
            restore,
            TextOf(_restoreAt) is { Length: > 0 } at ? PointInTimeTarget.Parse(at) : null,
            TextOf(_restoreTimeline),
            // The key's variable may be meant for the tools, and name a file that this node cannot read.
            (backups, archive, restore)
                is ("", "", "")
                ? null
                : _keys.Read(parsed),
            NameOf: option => option
        );

        string TextOf(Option<string> option) => parsed.GetValue(option)!;

        TimeSpan? ReadInterval(Option<string> every, Option<string> folder, SettingValues<TimeSpan> intervals) =>
            TextOf(every) is "" ? null
            : TextOf(folder) is "" ? throw new SettingsException($"{every.Name} is {TextOf(every)}, but {folder.Name} is missing.")
            : intervals.Read(every.Name, TextOf(every));
    }
}
