using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace DistDb.Node.Machine.Platform;

/// <summary>macOS.</summary>
internal sealed class MacOS : Unix
{
    /// <summary>Reads <c>CLOCK_MONOTONIC_RAW</c>.</summary>
    public override TimeSpan Uptime => LibC.ReadClock(4);

    public override string LibraryExtension => ".dylib";

    /// <summary>Here, fsync leaves the data in the drive's cache. It is used only on file systems without more, such as SMB.</summary>
    protected override int CallSync(SafeFileHandle file, bool onlyData)
    {
        const int FullSync = 51;
        const int NotSupported = 45;
        var result = LibC.Control(file, FullSync);
        return result != 0 && Marshal.GetLastPInvokeError() == NotSupported ? base.CallSync(file, onlyData) : result;
    }
}
