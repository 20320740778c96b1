using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace DistDb.Node.Platform;

/// <summary>
/// Syncs files to disk, and checks the result. .NET's own methods ignore errors of <c>fsync</c> (findings/dotnet-flush-ignores-errors.sh),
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

    /// <summary>Waits until all writes to a file are on disk.</summary>
    /// <param name="file">An open file or folder.</param>
    /// <param name="path">Its path, for the error message.</param>
    /// <param name="onlyData">Whether not to wait for the modification time, which is faster.</param>
    /// <exception cref="IOException">It failed.</exception>
    public static void Sync(SafeFileHandle file, string path, bool onlyData = false)
    {
        if (OperatingSystem.IsWindows())
        {
#pragma warning disable RS0030 // On Windows, it reports errors.
            RandomAccess.FlushToDisk(file);
#pragma warning restore RS0030
            return;
        }

        const int Interrupted = 4;
        while (CallSystem(file, onlyData) != 0)
        {
            if (Marshal.GetLastPInvokeError() is var error and not Interrupted)
            {
                throw new IOException($"{path} could not be synced to disk: {Marshal.GetPInvokeErrorMessage(error)}.", error);
            }
        }
    }

    private static int CallSystem(SafeFileHandle file, bool onlyData)
    {
        // On macOS, fsync leaves the data in the drive's cache.
        const int FullSync = 51;
        return OperatingSystem.IsMacOS() ? LibC.Control(file, FullSync)
            : onlyData ? LibC.SyncData(file)
            : LibC.Sync(file);
    }
}
