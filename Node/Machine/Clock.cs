using DistDb.Node.Machine.Platform;

namespace DistDb.Node.Machine;

/// <summary>Readings of the node's clock (<see cref="NodeRuntime.Time"/>).</summary>
internal static class Clock
{
    /// <summary>Monotonic milliseconds since an arbitrary time.</summary>
    public static long GetTickMs(this TimeProvider time) => time.GetElapsedTime(0).Ticks / TimeSpan.TicksPerMillisecond;

    /// <summary>The deadline that is a duration from now.</summary>
    public static Deadline DeadlineAfter(this TimeProvider time, TimeSpan duration) =>
        new(time, time.GetTickMs() + (long)duration.TotalMilliseconds);
}
