using System.Runtime.InteropServices;
using DistDb.Node.Platform;

namespace DistDb.Node.Database.Native;

/// <summary>
/// Makes SQLite's <c>localtime</c> mean UTC on this thread until it is disposed, so that it is the same on every node. Outside of it, for
/// example in an application's own SQLite databases, it means the time zone of the process.
/// </summary>
internal readonly ref struct UtcScope : IDisposable
{
    [ThreadStatic]
    private static bool _isActive;

    private readonly bool _wasActive;

    public UtcScope() => (_wasActive, _isActive) = (_isActive, true);

    /// <summary>Replaces the function that a library calls for <c>localtime</c>.</summary>
    public static unsafe void Register(Sqlite3 sqlite)
    {
        const int TestControlLocalTime = 18;
        const int UseOther = 2;
        _ = sqlite.sqlite3_test_control(TestControlLocalTime, UseOther, &SplitTime);
    }

    public void Dispose() => _isActive = _wasActive;

    /// <summary>Called by SQLite. Returns 0 for success.</summary>
    [UnmanagedCallersOnly]
    private static int SplitTime(nint time, nint parts) =>
        (_isActive ? LibC.SplitTime(time, parts) : LibC.SplitLocalTime(time, parts)) == 0 ? 1 : 0;
}
