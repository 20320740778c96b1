using System.Runtime.InteropServices;

namespace DistDb.Node.Machine.Platform;

/// <summary>
/// A signal based on Linux's futex(2). The events and monitors of .NET wake a thread while they hold locks that it needs, so it often has
/// to sleep a second time. This one needs one system call, and none if the thread is awake.
/// </summary>
internal sealed unsafe partial class FutexSignal : WakeSignal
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
        _ => 0,
    };

    // The kernel identifies a futex by its address.
    private readonly int[] _state = GC.AllocateArray<int>(1, pinned: true);

    /// <summary>Whether the number of the system call is known for this processor.</summary>
    public static bool IsSupported => _futex != 0;

    public override void Set()
    {
        if (Interlocked.Exchange(ref _state[0], Signaled) == Sleeping)
        {
            _ = SystemCall(_futex, ref _state[0], FutexWakePrivate, 1, null);
        }
    }

    public override void Wait(TimeSpan timeout)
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
