using System.Runtime.InteropServices;

namespace DistDb.Node.Machine.Platform;

/// <summary>Functions of the C library of Linux and macOS that .NET does not offer.</summary>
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

    /// <summary>Splits a <c>time_t</c> into a <c>struct tm</c>, in the time zone of the process.</summary>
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

    [LibraryImport("libc", EntryPoint = "getrlimit")]
    public static partial int GetLimit(int resource, Span<ulong> limits);

    [LibraryImport("libc", EntryPoint = "nice")]
    public static partial int Nice(int increment);

    [LibraryImport("libc", EntryPoint = "signal")]
    public static partial nint SetSignalHandler(int signal, nint handler);

    [LibraryImport("libc", EntryPoint = "umask")]
    public static partial uint SetFileModeMask(uint mask);

    [LibraryImport("libc", EntryPoint = "link", StringMarshalling = StringMarshalling.Utf8)]
    public static partial int CreateHardLink(string existing, string path);

    [LibraryImport("libc", EntryPoint = "geteuid")]
    public static partial uint GetEffectiveUser();

    [LibraryImport("libc", EntryPoint = "socket")]
    public static partial int CreateSocket(int family, int type, int protocol);

    /// <summary>Reads a clock of <c>clock_gettime</c>.</summary>
    /// <exception cref="PlatformNotSupportedException">The system does not have it.</exception>
    public static unsafe TimeSpan ReadClock(int clock)
    {
        // Seconds and nanoseconds.
        var time = stackalloc nint[2];
        return GetTime(clock, time) == 0
            ? new((time[0] * TimeSpan.TicksPerSecond) + (time[1] / TimeSpan.NanosecondsPerTick))
            : throw new PlatformNotSupportedException($"This system does not have the clock {clock} of clock_gettime.");
    }

    [LibraryImport("libc", EntryPoint = "clock_gettime")]
    private static unsafe partial int GetTime(int clock, nint* time);
}
