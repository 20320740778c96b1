namespace DistDb.Node.Platform;

/// <summary>Makes created, renamed and deleted files of a folder survive a power failure. Syncing a file does not sync its name.</summary>
internal static class FolderSync
{
    /// <inheritdoc cref="HostSystem.SyncFolder"/>
    public static void Flush(string folder) => HostSystem.Current.SyncFolder(folder);
}
