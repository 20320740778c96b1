using DistDb.Node.Machine.Platform;

namespace DistDb.Node.Machine.Disk;

/// <summary>
/// Keeps a node's large temporary files, such as the copies of a backup, from delaying its writes. Every write waits for a sync of the log,
/// and that sync waits for whatever else the file system is doing: flushing gigabytes of another file, or freeing them. So such files are
/// synced while they grow, and shortened step by step before they are deleted. RocksDB does both for the same reason.
/// </summary>
internal static class TemporaryFile
{
    /// <summary>The most that is written to such a file between two syncs. A disk with 200 MB/s needs 20 ms for it.</summary>
    public const int UnsyncedBytesMax = 4 << 20;

    /// <summary>
    /// Freeing this much takes about as long as such a sync, also if the file system tells the device about it (discard).
    /// </summary>
    private const int FreedBytesAtOnce = 32 << 20;

    /// <summary>Deletes a file, if it exists. Its content is destroyed, so nothing else may still read it, or have a link to it.</summary>
    /// <exception cref="IOException">It failed.</exception>
    public static void Delete(string path)
    {
        try
        {
            if (
                new FileInfo(path) is { Exists: true, Length: > FreedBytesAtOnce and var length }
                && DiskAccount.Of(path) != DiskAccount.None
            )
            {
                using var file = File.OpenHandle(path, FileMode.Open, FileAccess.Write, FileShare.ReadWrite | FileShare.Delete);
                while ((length -= FreedBytesAtOnce) > 0)
                {
                    RandomAccess.SetLength(file, length);
                    FileSync.Sync(file, path);
                }
            }
        }
        finally
        {
            FileRemoval.Delete(path);
        }
    }

    /// <summary>Deletes a directory whose files are all such files, if it exists.</summary>
    /// <exception cref="IOException">It failed.</exception>
    public static void DeleteFolder(string path)
    {
        if (Directory.Exists(path))
        {
            Array.ForEach(Directory.GetFiles(path), Delete);
            FileRemoval.DeleteFolder(path);
        }
    }
}
