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

    // The arguments of waitid.
    private const int PPid = 1;
    private const int WStopped = 2;
    private const int WNoWait = 0x1000000;

    /// <summary>Requests a graceful stop.</summary>
    public static void Terminate(Process process) => Signal(process, SigTerm);

    /// <summary>Like Ctrl-C.</summary>
    public static void Interrupt(Process process) => Signal(process, SigInt);

    /// <summary>Pauses a child process, and waits until all its threads have stopped. Its sockets stay open.</summary>
    public static void Pause(Process process)
    {
        Signal(process, SigStop);

        // One thread receives the signal. On a busy machine, the others keep answering requests until that thread gets to run.
        Check(WaitId(PPid, process.Id, info: 0, WStopped | WNoWait));
    }

    public static void Resume(Process process) => Signal(process, SigCont);

    private static void Signal(Process process, int signal) => Check(Kill(process.Id, signal));

    private static void Check(int result)
    {
        if (result != 0)
        {
            throw new Win32Exception(Marshal.GetLastPInvokeError());
        }
    }

    [LibraryImport("libc", EntryPoint = "kill", SetLastError = true)]
    private static partial int Kill(int processId, int signal);

    [LibraryImport("libc", EntryPoint = "waitid", SetLastError = true)]
    private static partial int WaitId(int idType, int id, nint info, int options);
}
