using System.Text;
using DistDb.Node.Machine.Disk;

namespace DistDb.Node.Backups.Archive;

/// <summary>
/// Remembers across restarts that the location of the backups or the archive has had files. A share that is not mounted looks like a new
/// location. The node would write to its own disk instead, and those files would be hidden once the share returns.
/// </summary>
/// <param name="path">The file in the node's directory that names the location.</param>
/// <param name="location">The path or URL of the location. A different one than in the file is new.</param>
internal sealed class LocationMemory(string path, string location)
{
    /// <summary>Whether the location has had files.</summary>
    /// <exception cref="IOException">The node's disk failed.</exception>
    public bool HadFiles => File.Exists(path) && File.ReadAllText(path) == location;

    /// <summary>Notes whether the location has files now.</summary>
    /// <exception cref="IOException">Its files have disappeared, or the node's disk failed.</exception>
    public void Observe(bool hasFiles)
    {
        if (!hasFiles && HadFiles)
        {
            throw new IOException(
                "its earlier files have disappeared, so this node does not write new files. If the location is a network share, mount "
                    + $"it. If the files were deleted on purpose, also delete {path}"
            );
        }

        if (hasFiles && !HadFiles)
        {
            using var file = new CountedFile(path, use: DiskUse.Log);
            file.Write(Encoding.UTF8.GetBytes(location));
        }
    }
}
