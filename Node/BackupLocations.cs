using DistDb.Node.Archive;
using DistDb.Node.Encryption;
using DistDb.Node.ObjectStorage;
using DistDb.Node.Storage;

namespace DistDb.Node;

/// <summary>Checks the locations of backups and archives, for the command line and for the options of applications.</summary>
internal static class BackupLocations
{
    /// <summary>Returns the full path of a folder, which may not exist yet, or a location in an object store.</summary>
    /// <param name="option">The name of the option, for the error.</param>
    /// <exception cref="SettingsException">It cannot be used.</exception>
    public static string CheckFolder(string option, string path)
    {
        if (ObjectLocation.IsLocation(path))
        {
            var location = ObjectLocation.TryParse(path)
                ?? throw new SettingsException($"{option} is \"{path}\"; use a folder, or s3://bucket/prefix.");
            var provider = ObjectStore.Provider
                ?? throw new SettingsException(
                    $"{option} is {location}, but this application has no support for object storage. Add the package DistDb.S3."
                );
            return provider.FindConfigurationProblem() is { } problem
                ? throw new SettingsException($"{option} cannot be used; check the AWS_* variables and the AWS profile. {problem}")
                : location.ToString();
        }

        var full = Path.GetFullPath(path);
        return File.Exists(full) ? throw new SettingsException($"{option} is {full}, which is a file; it must be a folder.") : full;
    }

    /// <summary>Like <see cref="CheckFolder"/>, but also accepts the file of a backup.</summary>
    public static string CheckSource(string option, string path) => File.Exists(path) ? Path.GetFullPath(path) : CheckFolder(option, path);

    /// <summary>Creates the settings of an archive.</summary>
    /// <param name="folder">A result of <see cref="CheckFolder"/>.</param>
    /// <param name="node">The node's location, where files wait for their encryption or upload.</param>
    public static LogArchiveOptions CreateArchive(string folder, TimeSpan interval, BackupKeys? keys, NodeLocation node)
    {
        var local = Path.Combine(NodeFolder.PathOf(node.DataFolder, node.Id), "archive");
        var bucket = ObjectLocation.TryParse(folder);
        return new(bucket is null ? folder : local, interval)
        {
            Location = bucket,
            Keys = keys,
            DraftFolder = local,
        };
    }
}
