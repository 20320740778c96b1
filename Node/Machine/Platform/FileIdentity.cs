using System.Globalization;
using System.Runtime.InteropServices;

namespace DistDb.Node.Machine.Platform;

/// <summary>
/// Tells a file from its copies. The identity is the time of the file's creation, which lasts when the file is renamed, gets another owner,
/// or is mounted elsewhere. Device numbers would not do, because a container's volume gets a new one at each mount.
/// </summary>
internal static partial class FileIdentity
{
    /// <summary>The identity of a file, as hexadecimal digits.</summary>
    /// <exception cref="IOException">The file cannot be examined.</exception>
    public static string Of(string path) =>
        (HostSystem.Current is Linux ? ReadOnLinux(path) : File.GetCreationTimeUtc(path).Ticks).ToString("x", CultureInfo.InvariantCulture);

    /// <summary>
    /// On Linux, .NET reports the time of the last change instead, which copies keep. A file system without creation times, such as NFS,
    /// has the inode number as a substitute. The offsets are those of <c>struct statx</c>, which are the same on all processors.
    /// </summary>
    private static long ReadOnLinux(string path)
    {
        const int CurrentDirectory = -100;
        const uint Inode = 0x100;
        const uint CreationTime = 0x800;
        Span<byte> status = stackalloc byte[256];
        if (Describe(CurrentDirectory, path, flags: 0, Inode | CreationTime, status) != 0)
        {
            throw new IOException($"{path} cannot be examined: {Marshal.GetLastPInvokeErrorMessage()}.");
        }

        return (BitConverter.ToUInt32(status) & CreationTime) == 0
            ? BitConverter.ToInt64(status[32..])
            : (BitConverter.ToInt64(status[80..]) * 1_000_000_000) + BitConverter.ToUInt32(status[88..]);
    }

    [LibraryImport("libc", EntryPoint = "statx", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    private static partial int Describe(int directory, string path, int flags, uint mask, Span<byte> status);
}
