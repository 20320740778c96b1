using DistDb.Node.Disk;
using DistDb.Node.Encryption;
using DistDb.Node.ObjectStorage;
using DistDb.Node.Platform;

namespace DistDb.Node.Archive;

/// <summary>
/// Lists archives in object stores, and downloads and decrypts segments when they are needed. Blocks the calling thread, like all reading
/// of an archive.
/// </summary>
/// <param name="folder">The folder for the downloaded and decrypted files; created on demand, and deleted with this object.</param>
/// <param name="keys">The keys for encrypted segments, or null.</param>
internal sealed class ArchiveDownloads(string folder, BackupKeys? keys = null) : IDisposable
{
    private readonly Dictionary<string, string> _decrypted = [];
    private readonly Dictionary<string, ObjectStore> _stores = [];

    /// <summary>Lists the files of an archive, with the local paths where <see cref="Require"/> saves them.</summary>
    /// <exception cref="IOException">The archive cannot be read, or its location is invalid.</exception>
    public IEnumerable<string> List(string archive)
    {
        var location = ObjectLocation.TryParse(archive)
            ?? throw new ObjectStoreException($"\"{archive}\" is not valid; use s3://bucket/prefix");
        var store = ObjectStore.Open(location, TimeProvider.System);
        var place = Path.Combine(folder, $"{_stores.Count}");
        _stores.Add(place, store);
        var names = store.ListAsync(ArchiveSegment.NameStart, CancellationToken.None).GetAwaiter().GetResult();
        return names.Select(n => Path.Combine(place, n));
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
                ObjectDownload.SaveAsync(store, name, segment.Path, null, CancellationToken.None).GetAwaiter().GetResult();
            }

            PrivateFiles.CreateFolder(folder);
            plain = EncryptedFile.Decrypt(segment.Path, Path.Combine(folder, $"{_decrypted.Count}.plain"), keys, CancellationToken.None);
        }
        catch (Exception e) when (e is InvalidDataException or UnauthorizedAccessException or (IOException and not DiskFullException))
        {
            throw new PointInTimeException(
                $"The archive file {store?.Location.Describe(name) ?? segment.Path} cannot be used: {e.Message.TrimEnd('.')}.",
                e
            );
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

        if (Directory.Exists(folder))
        {
            FileRemoval.DeleteFolder(folder);
        }
    }
}
