using System.Runtime.InteropServices;
using DistDb.Node.Database.Native;

namespace DistDb.Node.Database.Files;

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
        var file = LibC.Open(folder, ReadOnly);
        if (file < 0)
        {
            throw Failed(folder);
        }

        try
        {
            if (LibC.Sync(file) != 0)
            {
                throw Failed(folder);
            }
        }
        finally
        {
            _ = LibC.Close(file);
        }
    }

    private static IOException Failed(string folder)
    {
        const int NotFound = 2;
        var error = Marshal.GetLastPInvokeError();
        var message = $"The folder {folder} could not be synced: {Marshal.GetPInvokeErrorMessage(error)}.";
        return error == NotFound ? new DirectoryNotFoundException(message) : new IOException(message);
    }
}
