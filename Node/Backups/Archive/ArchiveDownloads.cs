using DistDb.Node.Backups.Encryption;
using DistDb.Node.Backups.ObjectStorage;
using DistDb.Node.Machine.Disk;
using DistDb.Node.Machine.Platform;

namespace DistDb.Node.Backups.Archive;

/// <summary>
/// Lists archives in object stores, and downloads and decrypts segments when they are needed. Blocks the calling thread, like all reading
/// of an archive.
/// </summary>
/// <param name="folder">The directory for the downloaded and decrypted files; created on demand, and deleted with this object.</param>
/// <param name="keys">The keys for encrypted segments, or null.</param>
internal sealed class ArchiveDownloads(string folder, BackupKeys? keys = null, CancellationToken cancellation = default) : IDisposable
{
    private readonly Dictionary<string, string> _decrypted = [];
    private readonly Dictionary<string, ObjectStore> _stores = [];

    /// <summary>Lists the files of several archives.</summary>
    /// <exception cref="PointInTimeException">An archive cannot be read, or its location is invalid.</exception>
    public (List<ArchiveSegment> Segments, List<LogEnd> Ends) List(IReadOnlyList<string> archives)
    {
        var (segments, ends) = (new List<ArchiveSegment>(), new List<LogEnd>());
        foreach (var archive in archives)
        {
            try
            {
                var found = List(archive, ArchiveSegment.NameStart);
                ends.AddRange(found.Ends);

                // A node may have added a segment and its end while they were listed. The end alone would look like a lost segment.
                var isAhead = found.Ends.Exists(end =>
                    !found.Segments.Exists(s => s.TimelineId == end.TimelineId && s.Last.Value >= end.Index)
                );
                segments.AddRange(isAhead ? List(archive, ArchiveSegment.NameStart).Segments : found.Segments);
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException)
            {
                throw new PointInTimeException($"The archive {archive} cannot be read: {e.Message}", e);
            }
        }

        return (segments, ends);
    }

    /// <summary>
    /// Lists the files of an archive. Segments in an object store get the local paths where <see cref="Require"/> saves them.
    /// </summary>
    /// <param name="archive">A directory, or a location in an object store.</param>
    /// <param name="start">The start of their names.</param>
    /// <exception cref="IOException">The archive cannot be read, or its location is invalid.</exception>
    /// <exception cref="UnauthorizedAccessException">The directory cannot be read.</exception>
    public (List<ArchiveSegment> Segments, List<LogEnd> Ends) List(string archive, string start)
    {
        if (!ObjectLocation.IsLocation(archive))
        {
            var files = Directory.GetFiles(archive, start + "*");
            return ([.. ArchiveSegment.Find(files)], EndsAmong(files));
        }

        var location = ObjectLocation.TryParse(archive)
            ?? throw new ObjectStoreException($"\"{archive}\" is not valid; use s3://bucket/prefix");
        var store = ObjectStore.Open(location, TimeProvider.System);
        var place = Path.Combine(folder, $"{_stores.Count}");
        _stores.Add(place, store);
        var names = store.ListAsync(start, cancellation).GetAwaiter().GetResult();
        var segments = ArchiveSegment
            .Find(names)
            .Select(segment => segment with { Path = Path.Combine(place, segment.Path), Location = location.Describe(segment.Path) });
        return ([.. segments], EndsAmong(names));

        static List<LogEnd> EndsAmong(IEnumerable<string> files) => [.. files.Select(LogEnd.TryParse).OfType<LogEnd>()];
    }

    /// <summary>Downloads and decrypts a segment as far as necessary, and returns its SQLite file.</summary>
    /// <exception cref="PointInTimeException">It cannot be downloaded, read or decrypted.</exception>
    /// <exception cref="DiskFullException">It does not fit.</exception>
    public string Require(ArchiveSegment segment)
    {
        if (_decrypted.TryGetValue(segment.Path, out var plain))
        {
            return plain;
        }

        var (place, name) = (Path.GetDirectoryName(segment.Path)!, Path.GetFileName(segment.Path));
        var store = _stores.GetValueOrDefault(place);
        try
        {
            if (store is not null && !File.Exists(segment.Path))
            {
                PrivateFiles.CreateFolder(place);
                ObjectDownload.SaveAsync(store, name, segment.Path, null, cancellation).GetAwaiter().GetResult();
            }

            PrivateFiles.CreateFolder(folder);
            plain = EncryptedFile.Decrypt(segment.Path, Path.Combine(folder, $"{_decrypted.Count}.plain"), keys, cancellation);
        }
        catch (Exception e) when (e is InvalidDataException or UnauthorizedAccessException or (IOException and not DiskFullException))
        {
            throw new PointInTimeException($"The archive file {segment.Location} cannot be used: {e.Message.TrimEnd('.')}.", e);
        }

        _decrypted.Add(segment.Path, plain);
        if (store is not null && plain != segment.Path)
        {
            File.Delete(segment.Path);
        }

        return plain;
    }

    public void Dispose()
    {
        foreach (var store in _stores.Values)
        {
            store.Dispose();
        }

        FileRemoval.DeleteFolderIfExists(folder);
    }
}
