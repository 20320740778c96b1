using DistDb.Node.Archive;
using DistDb.Node.ObjectStorage;

namespace DistDb.Node.Backups;

/// <summary>Finds and downloads the backup to restore.</summary>
internal static class BackupSource
{
    /// <summary>Returns the path or URL of a backup.</summary>
    /// <param name="from">A file or a folder with scheduled backups, which may be in an object store.</param>
    /// <param name="target">Selects the newest backup in the folder before this point; the oldest if there is none.</param>
    /// <param name="cancellation">Cancels the operation.</param>
    /// <exception cref="FileNotFoundException">There is no backup.</exception>
    /// <exception cref="IOException">The folder cannot be read.</exception>
    public static async Task<string> FindAsync(string from, PointInTimeTarget target, CancellationToken cancellation)
    {
        if (!ObjectLocation.IsLocation(from))
        {
            return Directory.Exists(from)
                    ? Path.Combine(from, Select(from, Directory.GetFiles(from).Select(f => Path.GetFileName(f)), target))
                : File.Exists(from) ? from
                : throw new FileNotFoundException($"There is no file {from}.");
        }

        var location = ObjectLocation.TryParse(from)
            ?? throw new FileNotFoundException($"\"{from}\" is not valid; use s3://bucket/prefix.");
        using var bucket = OpenBucket(location);
        if (location.Prefix.Length > 0 && await bucket.FindAsync(location.Prefix, cancellation).ConfigureAwait(false) is not null)
        {
            return from;
        }

        var keys = await bucket.ListAsync(location.KeyOf(BackupName.Start), cancellation).ConfigureAwait(false);
        return location.Describe(Select(from, keys.Select(k => k[location.KeyOf("").Length..]), target));
    }

    /// <summary>Returns the local path of a backup, which is downloaded first if it is in an object store.</summary>
    /// <param name="backup">The result of <see cref="FindAsync"/>.</param>
    /// <param name="path">The file for a download.</param>
    /// <param name="progress">Receives the downloaded and total bytes; may be null.</param>
    /// <param name="cancellation">Cancels the operation.</param>
    /// <exception cref="IOException">The backup cannot be downloaded.</exception>
    public static async Task<string> FetchAsync(string backup, string path, Action<long, long?>? progress, CancellationToken cancellation)
    {
        if (ObjectLocation.TryParse(backup) is not { } location)
        {
            return backup;
        }

        using var bucket = OpenBucket(location);
        await ObjectDownload.SaveAsync(bucket, location.Prefix, path, progress, cancellation).ConfigureAwait(false);
        return path;
    }

    private static ObjectStore OpenBucket(ObjectLocation location) => ObjectStore.Open(new(location.Bucket, ""), TimeProvider.System);

    private static string Select(string folder, IEnumerable<string> names, PointInTimeTarget target)
    {
        if (BackupName.Find(names) is not [var oldest, ..] backups)
        {
            throw new FileNotFoundException($"There is no backup (distdb-*.tar) in {folder}.");
        }

        // The time in a name is rounded down to a second.
        bool IsTooNew(BackupName backup) =>
            backup.Index > target.Index || backup.MadeAt.AddSeconds(1).ToUnixTimeMilliseconds() > target.TimeMs;

        return backups.LastOrDefault(b => !IsTooNew(b), oldest).ToString();
    }
}
