using DistDb.Node.Backups.Archive;
using DistDb.Node.Backups.Encryption;
using DistDb.Node.Backups.ObjectStorage;
using DistDb.Node.Commands;
using DistDb.Node.Database.Files;

namespace DistDb.Node.Backups;

/// <summary>The backup to restore.</summary>
/// <param name="Location">Its path or URL.</param>
/// <param name="Older">The next older backup in its directory, or null.</param>
internal sealed record BackupSource(string Location, string? Older = null)
{
    /// <summary>Finds a backup in a directory.</summary>
    /// <param name="folder">The directory, which may be in an object store.</param>
    /// <param name="backups">Its backups.</param>
    /// <param name="target">Selects the newest backup before this point; the oldest if there is none. If it has no timeline, the directory
    /// must have only one (see <see cref="TimelineSelector"/>).</param>
    /// <exception cref="FileNotFoundException">There is no backup.</exception>
    public static BackupSource Find(string folder, IReadOnlyList<BackupName> backups, PointInTimeTarget target)
    {
        var all = target.Timeline is { } timeline ? BackupName.Select(backups, PartsThatReach(timeline, target)) : backups;
        if (all is not [var oldest, ..])
        {
            throw backups is []
                ? NoBackupIn(folder)
                : new FileNotFoundException(
                    $"There is no backup of the timeline {target.Timeline} in {folder} that can reach {target}. It has backups of "
                        + $"{NameList.Abbreviate([.. backups.Select(backup => backup.Timeline).OfType<string>().Distinct()])}; to restore "
                        + "one of these, name its timeline with --timeline."
                );
        }

        var fitting = all.Where(b => !(b.Index > target.Index || b.CompleteAtMs > target.TimeMs)).DefaultIfEmpty(oldest).ToList();
        return new(LocationIn(folder, fitting[^1]), fitting is [.., var older, _] ? LocationIn(folder, older) : null);
    }

    /// <summary>The error for a directory without any backup.</summary>
    public static FileNotFoundException NoBackupIn(string folder) =>
        new($"There is no backup (distdb-*.list or distdb-*.tar) in {folder}.");

    /// <summary>The backups in a directory, which may be in an object store, oldest first; null if the location is a file.</summary>
    /// <exception cref="FileNotFoundException">It does not exist.</exception>
    /// <exception cref="IOException">The directory cannot be read.</exception>
    public static async Task<IReadOnlyList<BackupName>?> ListFolderAsync(string from, CancellationToken cancellation) =>
        await ListAsync(from, cancellation) is { } names ? BackupName.Find(names) : null;

    /// <summary>The backups in a directory, which may be in an object store, oldest first.</summary>
    /// <exception cref="IOException">The directory cannot be read.</exception>
    public static async Task<IReadOnlyList<BackupName>> ListBackupsAsync(string folder, CancellationToken cancellation) =>
        await ListFolderAsync(folder, cancellation) ?? [];

    /// <summary>The path or URL of a backup in a directory.</summary>
    public static string LocationIn(string folder, BackupName backup) =>
        ObjectLocation.TryParse(folder)?.Describe(backup.ToString()) ?? Path.Combine(folder, backup.ToString());

    /// <summary>Returns the local path of the backup, which is downloaded first if it is in an object store.</summary>
    /// <param name="progress">Receives the downloaded and total bytes; may be null.</param>
    /// <exception cref="IOException">The backup cannot be downloaded.</exception>
    public async Task<string> FetchAsync(string path, Action<long, long?>? progress, CancellationToken cancellation)
    {
        if (ObjectLocation.TryParse(Location) is not { } location)
        {
            return Location;
        }

        using var bucket = OpenBucket(location);
        await ObjectDownload.SaveAsync(bucket, location.Prefix, path, progress, cancellation);
        return path;
    }

    /// <summary>Downloads and decrypts the backup, and saves some of its content in a directory.</summary>
    /// <inheritdoc cref="ExtractedBackup.OfAsync" path="/param"/>
    /// <exception cref="InvalidDataException">That failed; the message names the backup.</exception>
    public async Task<ExtractedBackup> ExtractAsync(
        string folder,
        string? only,
        bool withTokens,
        BackupKeys? keys,
        CancellationToken cancellation
    )
    {
        var (download, decrypted) = (Path.Combine(folder, "download"), Path.Combine(folder, "decrypted"));
        try
        {
            var path = await FetchAsync(
                download,
                (arrived, total) => ImportedFile.RequireRoom(folder, total ?? arrived, arrived),
                cancellation
            );
            ImportedFile.RequireRoom(folder, new FileInfo(path).Length, path == download ? new FileInfo(path).Length : 0);
            path = await Task.Run(() => EncryptedFile.Decrypt(path, decrypted, keys, cancellation), cancellation);
            if (path != download)
            {
                File.Delete(download);
            }

            return await ExtractedBackup.OfAsync(this, path, folder, only, withTokens, keys, cancellation);
        }
        catch (Exception e) when (e is InvalidDataException or IOException)
        {
            throw new InvalidDataException(DescribeFailure(e.Message), e);
        }
        finally
        {
            File.Delete(download);
            File.Delete(decrypted);
        }
    }

    /// <summary>Opens the backup's directory, to read its objects. The caller disposes the result if it is disposable.</summary>
    public IBackupTarget OpenFolder() =>
        ObjectLocation.IsLocation(Location) && ObjectLocation.TryParse(Location[..Location.TrimEnd('/').LastIndexOf('/')]) is { } folder
            ? new BackupBucket(folder, node: "", () => ObjectStore.Open(folder, TimeProvider.System))
            : new BackupFolder(Path.GetDirectoryName(Path.GetFullPath(Location))!);

    /// <summary>Whether the backup is still there.</summary>
    /// <exception cref="IOException">The store failed.</exception>
    public async Task<bool> ExistsAsync(CancellationToken cancellation) =>
        ObjectLocation.IsLocation(Location) ? await ListAsync(Location, cancellation) is null : File.Exists(Location);

    /// <summary>Explains that the backup cannot be used. The older one is only named, because it lacks the latest writes.</summary>
    /// <param name="reason">Why, as a sentence.</param>
    public string DescribeFailure(string reason) =>
        $"{Location} cannot be used: {reason.TrimEnd('.')}."
        + (Older is null ? "" : $" To restore the next older backup, specify it: {Older}.");

    /// <summary>
    /// The timelines whose backups can be rolled forward to a target. A cluster that was restored has a new log, so the backups from before
    /// that lead neither to one of its entries, nor to a time after its start.
    /// </summary>
    private static IEnumerable<TimelinePart> PartsThatReach(Timeline timeline, PointInTimeTarget target)
    {
        foreach (var part in timeline.Parts)
        {
            yield return part;
            if (part.Timeline.Branch is { SharesLog: false } branch && (target.Index is not null || target.TimeMs >= branch.TimeMs))
            {
                yield break;
            }
        }
    }

    /// <summary>The names in a directory; null if it is a file.</summary>
    private static async Task<IEnumerable<string>?> ListAsync(string from, CancellationToken cancellation)
    {
        if (!ObjectLocation.IsLocation(from))
        {
            return Directory.Exists(from) ? Directory.GetFiles(from).Select(f => Path.GetFileName(f))
                : File.Exists(from) ? null
                : throw new FileNotFoundException($"There is no file {from}.");
        }

        var location = ObjectLocation.TryParse(from)
            ?? throw new FileNotFoundException($"\"{from}\" is not valid; use s3://bucket/prefix.");
        using var bucket = OpenBucket(location);
        try
        {
            if (location.Prefix.Length > 0 && await bucket.FindAsync(location.Prefix, cancellation) is not null)
            {
                return null;
            }
        }
        catch (ObjectStoreException e) when (e.IsDenial && BackupName.TryParse(Path.GetFileName(location.Prefix)) is null)
        {
            // A policy for "bucket/p/*" does not include the key "p" itself. If the directory is forbidden too, its listing says so.
        }

        var keys = await bucket.ListAsync(location.KeyOf(BackupName.Start), cancellation);
        return keys.Select(k => k[location.KeyOf("").Length..]);
    }

    private static ObjectStore OpenBucket(ObjectLocation location) => ObjectStore.Open(new(location.Bucket, ""), TimeProvider.System);
}
