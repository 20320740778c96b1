using System.Diagnostics;
using System.Runtime.InteropServices;

namespace DistDb.Node.Platform;

/// <summary>What a shell does for the programs that it starts, and <see cref="Process"/> does not.</summary>
internal static partial class ChildProcesses
{
    /// <summary>
    /// Finds a program like a shell. <see cref="Process"/> would prefer the working folder to <c>PATH</c>, and miss scripts such as
    /// <c>npm.cmd</c> on Windows.
    /// </summary>
    /// <param name="name">A path, or a name without a folder.</param>
    /// <param name="lastFolder">A folder to search after those in <c>PATH</c>.</param>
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
    public static void RequestStop(Process child)
    {
        const int Terminate = 15;
        if (!OperatingSystem.IsWindows() && !child.HasExited)
        {
            // Fails if the child has just exited, or belongs to another user. The caller waits for the exit anyway.
            _ = SendSignal(child.Id, Terminate);
        }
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

    private static string[] ReadList(string variable) =>
        (Environment.GetEnvironmentVariable(variable) ?? "").Split(Path.PathSeparator, StringSplitOptions.RemoveEmptyEntries);

    private static bool IsProgram(string path) =>
        File.Exists(path) && (OperatingSystem.IsWindows() || File.GetUnixFileMode(path).HasFlag(UnixFileMode.UserExecute));

    [LibraryImport("libc", EntryPoint = "kill")]
    private static partial int SendSignal(int process, int signal);

    [LibraryImport("libc", EntryPoint = "setpgid")]
    private static partial int SetProcessGroup(int process, int group);
}
