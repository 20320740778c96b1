using System.Diagnostics;
using System.Runtime.InteropServices;

namespace DistDb.Node.Machine.Platform;

/// <summary>What a shell does for the programs that it starts, and <see cref="Process"/> does not.</summary>
internal static partial class ChildProcesses
{
    private const int Terminate = 15;

    /// <summary>
    /// Finds a program like a shell. <see cref="Process"/> would prefer the working directory to <c>PATH</c>, and miss scripts such as
    /// <c>npm.cmd</c> on Windows.
    /// </summary>
    /// <param name="name">A path, or a name without a directory.</param>
    /// <param name="lastFolder">A directory to search after those in <c>PATH</c>.</param>
    /// <returns>The full path; null if there is no such executable file.</returns>
    public static string? FindProgram(string name, string lastFolder)
    {
        string[] folders = Path.GetFileName(name) == name ? [.. ReadList("PATH"), lastFolder] : [Environment.CurrentDirectory];
        string[] names = !OperatingSystem.IsWindows()
            ? [name]
            : [.. ReadList("PATHEXT").Select(extension => name + extension), Path.HasExtension(name) ? name : name + ".exe"];
        return folders.SelectMany(folder => names.Select(file => Path.GetFullPath(Path.Combine(folder, file)))).FirstOrDefault(IsProgram);
    }

    /// <summary>
    /// Sends SIGTERM. Does nothing on Windows, which has no such signal; there, a child receives its parent's Ctrl-C from their console.
    /// </summary>
    public static void RequestStop(Process child) => Send(child, Terminate);

    /// <summary>
    /// Passes signals on to a child instead of acting on them, until the results are disposed. A child in the same terminal gets Ctrl-C by
    /// itself, and many programs take a second one as the order to stop without cleaning up.
    /// </summary>
    /// <param name="child">Starts the child. A signal during that waits for it; otherwise it would end only this process.</param>
    public static List<PosixSignalRegistration> ForwardSignals(Lazy<Process> child)
    {
        List<(PosixSignal Name, int Number)> signals =
        [
            (PosixSignal.SIGHUP, 1),
            (PosixSignal.SIGINT, 2),
            (PosixSignal.SIGQUIT, 3),
            (PosixSignal.SIGTERM, Terminate),
        ];

        // SIGUSR1 and SIGUSR2.
        int[] others =
            OperatingSystem.IsLinux() ? [10, 12]
            : OperatingSystem.IsMacOS() ? [30, 31]
            : [];
        signals.AddRange(others.Select(number => ((PosixSignal)number, number)));
        return signals.ConvertAll(signal => PosixSignalRegistration.Create(signal.Name, context =>
            {
                context.Cancel = true;
                if (signal.Name is not (PosixSignal.SIGINT or PosixSignal.SIGQUIT) || !IsInForeground())
                {
                    Send(child.Value, signal.Number);
                }
            }));
    }

    /// <summary>
    /// Keeps the terminal's Ctrl-C and hangup from this process, so that its parent decides when it stops. On Windows, the parent does this
    /// with <see cref="ProcessStartInfo.CreateNoWindow"/>.
    /// </summary>
    public static void LeaveProcessGroup()
    {
        if (!OperatingSystem.IsWindows())
        {
            // Fails only for the leader of a session, which already has its own group.
            _ = SetProcessGroup(0, 0);
        }
    }

    private static void Send(Process child, int signal)
    {
        if (!OperatingSystem.IsWindows() && !child.HasExited)
        {
            // Fails if the child has just exited, or belongs to another user. The caller waits for the exit anyway.
            _ = SendSignal(child.Id, signal);
        }
    }

    /// <summary>Whether one of the standard streams is a terminal that sends its signals to this process group.</summary>
    private static bool IsInForeground() =>
        OperatingSystem.IsWindows() || Enumerable.Range(0, 3).Select(GetForegroundGroup).Contains(GetProcessGroup());

    private static string[] ReadList(string variable) =>
        (Environment.GetEnvironmentVariable(variable) ?? "").Split(Path.PathSeparator, StringSplitOptions.RemoveEmptyEntries);

    private static bool IsProgram(string path) =>
        File.Exists(path) && (OperatingSystem.IsWindows() || File.GetUnixFileMode(path).HasFlag(UnixFileMode.UserExecute));

    [LibraryImport("libc", EntryPoint = "kill")]
    private static partial int SendSignal(int process, int signal);

    [LibraryImport("libc", EntryPoint = "setpgid")]
    private static partial int SetProcessGroup(int process, int group);

    [LibraryImport("libc", EntryPoint = "getpgrp")]
    private static partial int GetProcessGroup();

    [LibraryImport("libc", EntryPoint = "tcgetpgrp")]
    private static partial int GetForegroundGroup(int descriptor);
}
