using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace DistDb.Node.Platform;

/// <summary>
/// Makes created, renamed and deleted files of a folder survive a power failure. Syncing a file does not sync its name. Windows has no such
/// call and does not need it, because NTFS writes names in order.
/// </summary>
internal static class FolderSync
{
    /// <exception cref="IOException">The folder cannot be opened or synced.</exception>
    public static void Flush(string folder)
    {
        if (OperatingSystem.IsWindows())
        {
            return;
        }

        const int ReadOnly = 0;
        const int NotFound = 2;
        var descriptor = LibC.Open(folder, ReadOnly);
        if (descriptor < 0)
        {
            var error = Marshal.GetLastPInvokeError();
            var message = $"The folder {folder} could not be synced: {Marshal.GetPInvokeErrorMessage(error)}.";
            throw error == NotFound ? new DirectoryNotFoundException(message) : new IOException(message);
        }

        using var handle = new SafeFileHandle(descriptor, ownsHandle: true);
        FileSync.Sync(handle, folder);
    }
}
