namespace DistDb.Node.Machine.Platform;

/// <summary>
/// The memory that this process may use, from which the defaults of a node's memory limits are derived. docs/configuration.md lists them.
/// </summary>
internal static class AvailableMemory
{
    /// <summary>From this size on, no default is reduced. It is what a container with a limit of 4 GiB has.</summary>
    private const long AmpleBytes = 3L << 30;

    /// <summary>The most that the managed heap leaves to SQLite; see <see cref="LeaveRoomForSqlite"/>.</summary>
    private const long SqliteBytesMax = 256 << 20;

    /// <summary>
    /// The machine's memory, three quarters of the container's limit, or <c>DOTNET_GCHeapHardLimit</c> if that is set. The runtime finds
    /// it out for each operating system and each version of cgroups.
    /// </summary>
    public static long Bytes { get; } = GC.GetGCMemoryInfo().TotalAvailableMemoryBytes;

    /// <summary>A part of <see cref="Bytes"/> in whole mebibytes, at least one, and at most a limit's usual default.</summary>
    public static long Part(int divisor, long bytesMax) => Math.Clamp((Bytes / divisor) >> 20 << 20, 1 << 20, bytesMax);

    /// <summary>How many things of a size fit into <see cref="Bytes"/>, within a range.</summary>
    public static int Count(long bytesEach, int countMin, int countMax) => (int)Math.Clamp(Bytes / bytesEach, countMin, countMax);

    /// <summary>
    /// Lowers the limit of the managed heap if memory is scarce. The garbage collector does not know of SQLite's memory, and lets garbage
    /// accumulate up to its own limit, so the kernel would kill the process while most of its memory is unused. Affects the whole process.
    /// </summary>
    public static void LeaveRoomForSqlite()
    {
        if (Bytes < AmpleBytes)
        {
            AppContext.SetData("GCHeapHardLimit", (ulong)(Bytes - Part(3, SqliteBytesMax)));
            GC.RefreshMemoryLimit();
        }
    }
}
