using DistDb.Node.Machine.Platform;
using Microsoft.Win32.SafeHandles;

namespace DistDb.Node.Machine.Disk;

/// <summary>
/// Syncs files to disk, and checks the result. .NET's own methods would go around the <see cref="DiskAccount"/> and the simulator,
/// so BannedSymbols.txt forbids them. After a failure, the file's content on disk is unknown even if a later sync succeeds: write it again.
/// </summary>
internal static class FileSync
{
    /// <summary>Writes a stream's buffer, and waits until the file is on disk.</summary>
    /// <exception cref="IOException">It failed.</exception>
    public static void Sync(FileStream file)
    {
        file.Flush();
        Sync(file.SafeFileHandle, file.Name);
    }

    /// <inheritdoc cref="HostSystem.SyncFile"/>
    public static void Sync(SafeFileHandle file, string path, bool onlyData = false) =>
        DiskAccount.Of(path).Sync(path, () => HostSystem.Current.SyncFile(file, path, onlyData));
}
