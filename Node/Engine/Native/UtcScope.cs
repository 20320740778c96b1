using System.Runtime.InteropServices;
using DistDb.Node.Machine.Platform;

namespace DistDb.Node.Engine.Native;

/// <summary>
/// Makes SQLite's <c>localtime</c> mean UTC on this thread until it is disposed, so that it is the same on every node. Outside of it, for
/// example in an application's own SQLite databases, it means the time zone of the process.
/// </summary>
internal readonly ref struct UtcScope : IDisposable
{
    [ThreadStatic]
    private static bool _isActive;

    [ThreadStatic]
    private static long _conversionCount;

    private readonly bool _wasActive;

    public UtcScope() => (_wasActive, _isActive) = (_isActive, true);

    /// <summary>How often SQLite has treated local time as UTC on this thread.</summary>
    public static long ConversionCount => _conversionCount;

    /// <summary>Replaces the function that a library calls for <c>localtime</c>.</summary>
    public static unsafe void Register(Sqlite3 sqlite)
    {
        const int TestControlLocalTime = 18;
        const int UseOther = 2;
        _ = sqlite.TestControl(TestControlLocalTime, UseOther, (nint)(delegate* unmanaged<nint, nint, int>)&SplitTime);
    }

    public void Dispose() => _isActive = _wasActive;

    /// <summary>Called by SQLite. Returns 0 for success.</summary>
    [UnmanagedCallersOnly]
    private static unsafe int SplitTime(nint time, nint parts)
    {
        if (!_isActive)
        {
            return HostSystem.Current.TrySplitLocalTime(time, parts) ? 0 : 1;
        }

        _conversionCount++;

        // SQLite moves all dates to the years 1970 to 2037 first. An exception would end the process.
        var seconds = *(long*)time;
        if (seconds is < int.MinValue or > uint.MaxValue)
        {
            return 1;
        }

        // struct tm begins with these fields on all systems, and SQLite uses no others.
        var utc = DateTime.UnixEpoch.AddSeconds(seconds);
        ReadOnlySpan<int> fields = [utc.Second, utc.Minute, utc.Hour, utc.Day, utc.Month - 1, utc.Year - 1900];
        fields.CopyTo(new((int*)parts, fields.Length));
        return 0;
    }
}
