using DistDb.Node.Machine.Platform;
using DistDb.Node.Storage;

namespace DistDb.Hosting;

/// <summary>The data directory of a temporary node. Disposing deletes it.</summary>
internal sealed class TemporaryFolder : IDisposable
{
    private const string Prefix = "distdb-temporary-";

    /// <summary>The node of a younger directory may not have locked it yet.</summary>
    private static readonly TimeSpan _abandonedAgeMin = TimeSpan.FromMinutes(10);

    private static readonly Lazy<bool> _cleanup = new(() =>
    {
        DeleteAbandoned(System.IO.Path.GetTempPath());
        return true;
    });

    public TemporaryFolder() => _ = _cleanup.Value;

    public string Path { get; } = Directory.CreateTempSubdirectory(Prefix).FullName;

    /// <summary>Deletes the directories of processes that were killed, for example by a debugger.</summary>
    public static void DeleteAbandoned(string parent)
    {
        foreach (var folder in new DirectoryInfo(parent).GetDirectories(Prefix + "*"))
        {
            try
            {
                if (folder.LinkTarget is null && DateTime.UtcNow - folder.LastWriteTimeUtc > _abandonedAgeMin)
                {
                    NodeLock.RequireFree(NodeFolder.PathOf(folder.FullName, new(0)));
                    FileRemoval.DeleteFolder(folder.FullName);
                }
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException)
            {
                // Its node is running, it is another user's, or another process is deleting it.
            }
        }
    }

    public void Dispose()
    {
        if (Directory.Exists(Path))
        {
            FileRemoval.DeleteFolder(Path);
        }
    }
}
