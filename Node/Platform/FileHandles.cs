namespace DistDb.Node.Platform;

/// <summary>The open files and sockets of this process.</summary>
internal static class FileHandles
{
    /// <summary>Their number; null if the operating system does not tell it.</summary>
    /// <exception cref="IOException">There is no handle left to count them with.</exception>
    public static long? Count() =>
        Directory.Exists("/proc/self/fd") ? Directory.EnumerateFileSystemEntries("/proc/self/fd").LongCount() : null;

    /// <summary>Their limit, which .NET has already raised as far as possible; null if unknown.</summary>
    public static long? FindMax()
    {
        var resource = OperatingSystem.IsLinux() ? 7 : 8;
        Span<ulong> limits = [0, 0];
        return LibC.GetLimit(resource, limits) == 0 ? (long)Math.Min(limits[0], long.MaxValue) : null;
    }
}
