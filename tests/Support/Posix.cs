using System.ComponentModel;
using System.Diagnostics;
using System.Runtime.InteropServices;

namespace DistDb.Tests.Support;

/// <summary>Signals for which .NET has no API.</summary>
internal static partial class Posix
{
    private const int SigInt = 2;
    private const int SigTerm = 15;
    private const int SigCont = 18;
    private const int SigStop = 19;

    /// <summary>Requests a graceful stop.</summary>
    public static void Terminate(Process process) => Signal(process, SigTerm);

    /// <summary>Like Ctrl-C.</summary>
    public static void Interrupt(Process process) => Signal(process, SigInt);

    /// <summary>Pauses a process. Its sockets stay open, but it does not respond.</summary>
    public static void Pause(Process process) => Signal(process, SigStop);

    public static void Resume(Process process) => Signal(process, SigCont);

    private static void Signal(Process process, int signal)
    {
        if (Kill(process.Id, signal) != 0)
        {
            throw new Win32Exception(Marshal.GetLastPInvokeError());
        }
    }

    [LibraryImport("libc", EntryPoint = "kill", SetLastError = true)]
    private static partial int Kill(int processId, int signal);
}
