using System.Runtime.InteropServices;

namespace DistDb.Node.Platform;

/// <summary>
/// An auto-reset event for one waiting thread, based on Linux's futex(2). The events and monitors of .NET wake a thread while they hold
/// locks that it needs, so it often has to sleep a second time. This one needs one system call, and none if the thread is awake.
/// </summary>
internal sealed unsafe partial class WakeSignal
{
    private const int Awake = 0;
    private const int Signaled = 1;
    private const int Sleeping = 2;

    private const int FutexWaitPrivate = 128;
    private const int FutexWakePrivate = 129;

    private static readonly nint _futex = RuntimeInformation.ProcessArchitecture switch
    {
        Architecture.X64 => 202,
        Architecture.Arm64 => 98,
        var other => throw new PlatformNotSupportedException($"DistDb requires an x64 or Arm64 processor, not {other}."),
    };

    // The kernel identifies a futex by its address.
    private readonly int[] _state = GC.AllocateArray<int>(1, pinned: true);

    /// <summary>Ends the current or next <see cref="Wait"/>. Thread safe. Do not hold a lock that the waiting thread needs.</summary>
    public void Set()
    {
        if (Interlocked.Exchange(ref _state[0], Signaled) == Sleeping)
        {
            _ = SystemCall(_futex, ref _state[0], FutexWakePrivate, 1, null);
        }
    }

    /// <summary>Waits for <see cref="Set"/>. May return early, so the caller must check its condition again.</summary>
    /// <param name="timeout">Not negative, or <see cref="Timeout.InfiniteTimeSpan"/>.</param>
    public void Wait(TimeSpan timeout)
    {
        if (Interlocked.CompareExchange(ref _state[0], Sleeping, Awake) == Awake)
        {
            var (seconds, ticks) = Math.DivRem(timeout.Ticks, TimeSpan.TicksPerSecond);
            var time = stackalloc long[] { seconds, ticks * TimeSpan.NanosecondsPerTick };

            // It fails after the timeout, after a signal to the process, or if the state has already changed. All of these end the wait.
            _ = SystemCall(_futex, ref _state[0], FutexWaitPrivate, Sleeping, timeout == Timeout.InfiniteTimeSpan ? null : time);
        }

        Interlocked.Exchange(ref _state[0], Awake);
    }

    [LibraryImport("libc", EntryPoint = "syscall")]
    private static partial nint SystemCall(nint number, ref int address, nint operation, nint value, long* timeout);
}
