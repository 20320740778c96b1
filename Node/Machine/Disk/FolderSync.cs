using DistDb.Node.Machine.Platform;

namespace DistDb.Node.Machine.Disk;

/// <summary>
/// Makes created, renamed and deleted files of a directory survive a power failure. Syncing a file does not sync its name.
/// </summary>
internal static class FolderSync
{
    /// <inheritdoc cref="HostSystem.SyncFolder"/>
    public static void Flush(string folder) => DiskAccount.Of(folder).Sync(folder, () => HostSystem.Current.SyncFolder(folder));
}
