using DistDb.Node.Database.Files;
using DistDb.Node.ObjectStorage;

namespace DistDb.Node.Archive;

/// <summary>
/// Lists archives in object stores, and downloads their segments when they are needed. Blocks the calling thread, like all reading of an
/// archive.
/// </summary>
/// <param name="folder">The folder for the downloaded files; created on demand, and deleted with this object.</param>
internal sealed class ArchiveDownloads(string folder) : IDisposable
{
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

    /// <summary>Downloads a segment, unless it is already there or does not belong to an object store.</summary>
    /// <exception cref="IOException">It cannot be downloaded.</exception>
    public void Require(ArchiveSegment segment)
    {
        var place = Path.GetDirectoryName(segment.Path)!;
        if (_stores.TryGetValue(place, out var store) && !File.Exists(segment.Path))
        {
            PrivateFolder.Create(place);
            ObjectDownload
                .SaveAsync(store, Path.GetFileName(segment.Path), segment.Path, null, CancellationToken.None)
                .GetAwaiter()
                .GetResult();
        }
    }

    public void Dispose()
    {
        foreach (var store in _stores.Values)
        {
            store.Dispose();
        }

        if (Directory.Exists(folder))
        {
            Directory.Delete(folder, recursive: true);
        }
    }
}
