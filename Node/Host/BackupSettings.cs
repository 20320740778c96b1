using DistDb.Master;
using DistDb.Node.Backups;
using DistDb.Node.Backups.Archive;
using DistDb.Node.Backups.Encryption;
using DistDb.Node.Backups.ObjectStorage;
using DistDb.Node.Machine.Settings;
using DistDb.Node.Storage;

namespace DistDb.Node.Host;

/// <summary>
/// The unchecked settings of backups, the archive and a restore, from the command line or from an application's options. Each has the
/// name of its option in <c>docs/options.md</c>. An empty location means none.
/// </summary>
/// <param name="NameOf">Returns the name by which the user knows an option such as <c>--backup-to</c>, for errors.</param>
internal sealed record BackupSettings(
    string BackupTo,
    TimeSpan BackupEvery,
    int BackupKeep,
    TimeSpan? BackupKeepAge,
    string Archive,
    TimeSpan ArchiveEvery,
    bool ArchivePrune,
    string RestoreFrom,
    PointInTimeTarget? At,
    string Timeline,
    BackupKeys? Keys,
    Func<string, string> NameOf
)
{
    /// <summary>Returns the settings of scheduled backups; null for none.</summary>
    /// <exception cref="SettingsException">A value is invalid.</exception>
    public BackupScheduleOptions? CheckBackups()
    {
        if (ArchivePrune && (BackupTo is "" || Archive is ""))
        {
            throw new SettingsException($"{NameOf("--archive-prune")} requires {NameOf("--backup-to")} and {NameOf("--archive")}.");
        }

        var kept = BackupScheduleOptions.KeptCounts.Require(NameOf("--backup-keep"), BackupKeep);
        var every = BackupScheduleOptions.Intervals.Require(NameOf("--backup-every"), BackupEvery);
        return BackupTo is ""
            ? null
            : new(CheckFolder(NameOf("--backup-to"), BackupTo), every, kept)
            {
                KeptAge = BackupKeepAge is { } age ? BackupScheduleOptions.KeptAges.Require(NameOf("--backup-keep-age"), age) : null,
                Keys = Keys,
                PrunesArchive = ArchivePrune,
            };
    }

    /// <summary>Returns the settings of the log archive; null for none.</summary>
    /// <param name="node">The node's location, where files wait for their encryption or upload.</param>
    /// <exception cref="SettingsException">A value is invalid.</exception>
    public LogArchiveOptions? CheckArchive(NodeLocation node)
    {
        if (Archive is "")
        {
            return null;
        }

        var folder = CheckFolder(NameOf("--archive"), Archive);
        var local = Path.Combine(NodeFolder.PathOf(node.DataFolder, node.Id), "archive");
        var bucket = ObjectLocation.TryParse(folder);
        return new(bucket is null ? folder : local, LogArchiveOptions.Intervals.Require(NameOf("--archive-every"), ArchiveEvery))
        {
            Location = bucket,
            Keys = Keys,
            DraftFolder = local,
            BackupFolder = BackupTo is "" || ObjectLocation.IsLocation(BackupTo) ? null : Path.GetFullPath(BackupTo),
        };
    }

    /// <summary>Returns the backup from which a new cluster starts; null for none. It need not exist, because the cluster may.</summary>
    /// <exception cref="SettingsException">A value is invalid.</exception>
    public ClusterRestoreOptions? CheckRestore()
    {
        if (At is not null && (RestoreFrom is "" || Archive is ""))
        {
            throw new SettingsException($"{NameOf("--at")} requires {NameOf("--restore-from")} and {NameOf("--archive")}.");
        }

        if (Timeline is not "" && RestoreFrom is "")
        {
            throw new SettingsException($"{NameOf("--timeline")} requires {NameOf("--restore-from")}.");
        }

        return RestoreFrom is ""
            ? null
            : new(File.Exists(RestoreFrom) ? Path.GetFullPath(RestoreFrom) : CheckFolder(NameOf("--restore-from"), RestoreFrom), At, Keys)
            {
                Timeline = Timeline is "" ? null : TimelineSelector.Parse(Timeline, NameOf("--timeline")),
            };
    }

    /// <summary>Returns the full path of a directory, which may not exist yet, or a location in an object store.</summary>
    /// <param name="option">The name of the option, for the error.</param>
    /// <exception cref="SettingsException">It cannot be used.</exception>
    private static string CheckFolder(string option, string path)
    {
        if (ObjectLocation.IsLocation(path))
        {
            var location = ObjectLocation.TryParse(path)
                ?? throw new SettingsException($"{option} is \"{path}\"; use a directory, or s3://bucket/prefix.");
            var provider = ObjectStore.Provider
                ?? throw new SettingsException(
                    $"{option} is {location}, but this application has no support for object storage. Add the package DistDb.S3."
                );
            return provider.FindConfigurationProblem() is { } problem
                ? throw new SettingsException($"{option} cannot be used; check the AWS_* variables and the AWS profile. {problem}")
                : location.ToString();
        }

        var full = Path.GetFullPath(path);
        return File.Exists(full) ? throw new SettingsException($"{option} is {full}, which is a file; it must be a directory.") : full;
    }
}
