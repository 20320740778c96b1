using System.Runtime.InteropServices;

namespace DistDb.Node.Database.Native;

/// <summary>
/// A copy of SQLite's default virtual file system (VFS) whose clock returns the time of the current log entry. Every form of <c>'now'</c>
/// uses this clock: in statements, column defaults and triggers.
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

    /// <summary>Registers the VFS with a library.</summary>
    /// <returns>The name to open a database with.</returns>
    public static byte* Register(Sqlite3 sqlite)
    {
        var vfs = IncrementalSync.Wrap(sqlite.sqlite3_vfs_find(null));
        vfs->Next = 0;
        vfs->Name = (byte*)Marshal.StringToCoTaskMemUTF8("distdb");
        vfs->CurrentTime = &CurrentTime;
        vfs->CurrentTimeInt64 = &CurrentTimeInt64;
        var code = sqlite.sqlite3_vfs_register(vfs, 0);
        return code == Sqlite3.Ok
            ? vfs->Name
            : throw new InvalidOperationException($"SQLite did not register the entry time file system (code {code}).");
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
