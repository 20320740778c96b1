using System.Runtime.InteropServices;

namespace DistDb.Node.Database.Native;

/// <summary>
/// Functions of the C library: calendar dates for SQLite's <c>localtime</c> modifier, syncs and owners of files, and their limit.
/// </summary>
internal static partial class LibC
{
    /// <summary>
    /// Finds a function as a C program does. With "libc", .NET would bypass libraries in LD_PRELOAD, such as those that inject disk errors.
    /// </summary>
    private const string Process = "process";

    static LibC() =>
        NativeLibrary.SetDllImportResolver(typeof(LibC).Assembly, (name, _, _) =>
            name == Process ? NativeLibrary.GetMainProgramHandle() : 0
        );

    /// <summary>Splits a time into year, month and so on, in UTC.</summary>
    /// <param name="time">Pointer to the time, a <c>time_t</c>.</param>
    /// <param name="parts">Pointer to the result, a <c>struct tm</c>.</param>
    [LibraryImport("libc", EntryPoint = "gmtime_r")]
    public static partial nint SplitTime(nint time, nint parts);

    /// <summary>Like <see cref="SplitTime"/>, but in the time zone of the process.</summary>
    [LibraryImport("libc", EntryPoint = "localtime_r")]
    public static partial nint SplitLocalTime(nint time, nint parts);

    [LibraryImport("libc", EntryPoint = "open", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    public static partial int Open(string path, int flags);

    [LibraryImport(Process, EntryPoint = "fsync", SetLastError = true)]
    public static partial int Sync(SafeHandle file);

    [LibraryImport(Process, EntryPoint = "fdatasync", SetLastError = true)]
    public static partial int SyncData(SafeHandle file);

    /// <summary>Only for commands without an argument.</summary>
    [LibraryImport("libc", EntryPoint = "fcntl", SetLastError = true)]
    public static partial int Control(SafeHandle file, int command);

    /// <summary>Returns free memory of the C heap to the operating system. Only glibc has and needs such a function.</summary>
    public static unsafe void TrimHeap()
    {
        if (NativeLibrary.TryGetExport(NativeLibrary.GetMainProgramHandle(), "malloc_trim", out var trim))
        {
            _ = ((delegate* unmanaged<nuint, int>)trim)(0);
        }
    }

    /// <summary>The maximum number of open files and sockets of this process. .NET has already raised it as far as possible.</summary>
    /// <returns>Null if unknown.</returns>
    public static long? FindHandlesMax()
    {
        var resource = OperatingSystem.IsLinux() ? 7 : 8;
        Span<ulong> limits = [0, 0];
        return GetLimit(resource, limits) == 0 ? (long)Math.Min(limits[0], long.MaxValue) : null;
    }

    /// <summary>Gives a file the owner and group of another one. Requires Linux and root.</summary>
    /// <exception cref="IOException">A file does not exist, or the owner cannot be changed.</exception>
    public static void CopyOwner(string from, string to)
    {
        const int CurrentFolder = -100;
        const uint OwnerAndGroup = 0x18;

        // Unlike struct stat, struct statx is the same on all processors.
        Span<uint> status = stackalloc uint[64];
        if (GetStatus(CurrentFolder, from, 0, OwnerAndGroup, status) != 0 || ChangeOwner(to, owner: status[5], group: status[6]) != 0)
        {
            throw new IOException($"The owner of {from} cannot be kept: {Marshal.GetLastPInvokeErrorMessage()}.");
        }
    }

    [LibraryImport("libc", EntryPoint = "statx", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    private static partial int GetStatus(int folder, string path, int flags, uint fields, Span<uint> status);

    [LibraryImport("libc", EntryPoint = "lchown", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    private static partial int ChangeOwner(string path, uint owner, uint group);

    [LibraryImport("libc", EntryPoint = "getrlimit")]
    private static partial int GetLimit(int resource, Span<ulong> limits);
}
