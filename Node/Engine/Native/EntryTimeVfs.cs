using System.Runtime.InteropServices;

namespace DistDb.Node.Engine.Native;

/// <summary>
/// The clock of the writers' virtual file system (VFS). It returns the time of the current log entry. Every form of <c>'now'</c> uses this
/// clock: in statements, column defaults and triggers.
/// </summary>
internal static unsafe class EntryTimeVfs
{
    /// <summary>SQLite's time is in milliseconds since noon in Greenwich on November 24, 4714 BC. This is the beginning of 1970.</summary>
    private const long UnixEpochJulianMs = 210_866_760_000_000;

    private const double DayMs = 86_400_000.0;

    [ThreadStatic]
    private static long _unixMs;

    /// <summary>
    /// Sets the clock of the calling thread, in milliseconds since 1970 UTC. Call it before executing statements. The clock belongs to the
    /// thread, because SQLite does not report which connection reads the clock, and a process may contain several replicas.
    /// </summary>
    public static void SetClock(long unixMs) => _unixMs = unixMs;

    /// <summary>Gives a VFS this clock.</summary>
    public static void Install(Sqlite3.Vfs* vfs)
    {
        vfs->CurrentTime = &CurrentTime;
        vfs->CurrentTimeInt64 = &CurrentTimeInt64;
    }

    [UnmanagedCallersOnly]
    private static int CurrentTime(Sqlite3.Vfs* vfs, double* julianDays)
    {
        *julianDays = (_unixMs + UnixEpochJulianMs) / DayMs;
        return Sqlite3.Ok;
    }

    [UnmanagedCallersOnly]
    private static int CurrentTimeInt64(Sqlite3.Vfs* vfs, long* julianMs)
    {
        *julianMs = _unixMs + UnixEpochJulianMs;
        return Sqlite3.Ok;
    }
}
