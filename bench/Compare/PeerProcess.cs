using System.Diagnostics;
using System.Globalization;
using DistDb.Tools;

namespace DistDb.Bench.Compare;

/// <summary>A process of a compared system. Its output is saved to a file for troubleshooting. Disposing kills the process.</summary>
internal sealed class PeerProcess : IDisposable
{
    /// <summary>The unit of times in <c>/proc</c> (<c>USER_HZ</c>), which is the same on all supported architectures.</summary>
    private static readonly TimeSpan _clockTick = TimeSpan.FromMilliseconds(10);

    private readonly Process _process;
    private readonly StreamWriter _log;
    private readonly Lock _reading = new();

    private PeerProcess(Process process, string logPath)
    {
        _process = process;
        LogPath = logPath;
        _log = new(logPath, append: true) { AutoFlush = true };
        process.OutputDataReceived += (_, line) => Keep(line.Data);
        process.ErrorDataReceived += (_, line) => Keep(line.Data);
        process.BeginOutputReadLine();
        process.BeginErrorReadLine();
    }

    /// <summary>The processor time of this process, and of the programs that it has run to their end.</summary>
    public static TimeSpan OwnProcessorTime => Environment.CpuUsage.TotalTime + (_clockTick * StatOf(Environment.ProcessId, 13..15).Sum());

    /// <summary>The file with the process's output.</summary>
    public string LogPath { get; }

    public bool HasExited => _process.HasExited;

    /// <summary>Memory use in bytes, including child processes. Shared pages are counted proportionally (PSS).</summary>
    public long MemoryBytes => WithChildren([_process.Id]).Sum(MemoryOf);

    /// <summary>Memory use in bytes, with all shared pages (RSS). Cheaper to read than <see cref="MemoryBytes"/>.</summary>
    public long ResidentBytes => Read(process => process.WorkingSet64);

    /// <summary>The highest <see cref="ResidentBytes"/> since <see cref="ResetPeak"/>.</summary>
    public long PeakBytes => Read(process => process.PeakWorkingSet64);

    /// <summary>The processor time that it has used.</summary>
    public TimeSpan ProcessorTime => Read(process => process.TotalProcessorTime);

    /// <summary>The number of its file handles, including sockets.</summary>
    public long OpenFileCount => Handles.Count();

    /// <summary>Bytes of the files that it has open although they are deleted, such as SQLite's temporary files.</summary>
    public long DeletedFileBytes => Handles.Sum(DeletedBytesOf);

    private IEnumerable<string> Handles => Directory.EnumerateFileSystemEntries($"/proc/{Read(process => process.Id)}/fd");

    /// <summary>Starts a process.</summary>
    /// <param name="logPath">The file for its output.</param>
    /// <param name="user">The user for a program that refuses to run as root; applies only if this process runs as root. Null for the
    /// current user.</param>
    /// <param name="program">The program.</param>
    /// <param name="arguments">Its arguments.</param>
    public static PeerProcess Start(string logPath, string? user, string program, params IEnumerable<string> arguments) =>
        new(Process.Start(StartInfo(user, program, arguments))!, logPath);

    /// <summary>Runs a program and waits for its exit.</summary>
    /// <returns>Its standard output.</returns>
    /// <exception cref="ToolException">The program failed.</exception>
    public static async Task<string> RunAsync(string? user, string program, IEnumerable<string> arguments, CancellationToken cancellation)
    {
        using var process = Process.Start(StartInfo(user, program, arguments))!;
        try
        {
            var errors = process.StandardError.ReadToEndAsync(cancellation);
            var output = await process.StandardOutput.ReadToEndAsync(cancellation).ConfigureAwait(false);
            await process.WaitForExitAsync(cancellation).ConfigureAwait(false);
            return process.ExitCode == 0
                ? output
                : throw new ToolException(
                    $"{program} failed with {process.ExitCode}: {output}{await errors.ConfigureAwait(false)}",
                    ExitCode.Failure
                );
        }
        finally
        {
            if (!process.HasExited)
            {
                process.Kill(entireProcessTree: true);
            }
        }
    }

    /// <summary>Returns the processor time that processes and all their descendants have used, including those that have exited.</summary>
    public static TimeSpan ProcessorTimeOf(IEnumerable<PeerProcess> processes) =>
        // The fields are utime, stime, cutime and cstime. The last two contain the children that have exited.
        _clockTick * WithChildren(processes.Select(process => process._process.Id)).Sum(id => StatOf(id, 11..15).Sum());

    /// <summary>Lets Linux set <see cref="PeakBytes"/> to the current value; see proc_pid_clear_refs(5).</summary>
    public void ResetPeak() => File.WriteAllText($"/proc/{_process.Id}/clear_refs", "5");

    /// <summary>Kills the process and its children with <c>kill -9</c>, and waits for its exit.</summary>
    public void Kill()
    {
        _process.Kill(entireProcessTree: true);
        _process.WaitForExit();
    }

    /// <summary>Sends a signal such as <c>STOP</c> to the process.</summary>
    public Task SignalAsync(string signal, CancellationToken cancellation) =>
        RunAsync(null, "sh", ["-c", FormattableString.Invariant($"kill -{signal} {_process.Id}")], cancellation);

    /// <summary>Sends <c>SIGTERM</c> to the process, and waits for its exit.</summary>
    public async Task StopAsync(CancellationToken cancellation)
    {
        await SignalAsync("TERM", cancellation).ConfigureAwait(false);
        await _process.WaitForExitAsync(cancellation).ConfigureAwait(false);
    }

    public void Dispose()
    {
        if (!_process.HasExited)
        {
            Kill();
        }

        _process.Dispose();
        lock (_log)
        {
            _log.Dispose();
        }
    }

    private static ProcessStartInfo StartInfo(string? user, string program, IEnumerable<string> arguments)
    {
        var start =
            Environment.IsPrivilegedProcess && user is not null
                ? new ProcessStartInfo("runuser", ["-u", user, "--", program, .. arguments])
                : new ProcessStartInfo(program, arguments);
        start.RedirectStandardOutput = start.RedirectStandardError = true;

        // Use a folder that every user can enter.
        start.WorkingDirectory = "/";
        return start;
    }

    private static IEnumerable<int> WithChildren(IEnumerable<int> ids)
    {
        var parents = Directory
            .EnumerateDirectories("/proc")
            .Select(path => int.TryParse(Path.GetFileName(path), CultureInfo.InvariantCulture, out var pid) ? pid : 0)
            .Where(pid => pid > 0)
            .ToLookup(ParentOf);
        return ids.SelectMany(Below);

        IEnumerable<int> Below(int parent) => [parent, .. parents[parent].SelectMany(Below)];
    }

    private static int ParentOf(int id) => (int)StatOf(id, 1..2).FirstOrDefault();

    /// <summary>Returns numbers from <c>/proc/pid/stat</c>, in which the state is field 0; none if the process has exited.</summary>
    private static long[] StatOf(int id, Range fields)
    {
        try
        {
            // Format: "pid (name) state parent ...". The name may contain any character.
            var text = File.ReadAllText($"/proc/{id}/stat");
            return [.. text[(text.LastIndexOf(')') + 2)..].Split(' ')[fields].Select(n => long.Parse(n, CultureInfo.InvariantCulture))];
        }
        catch (IOException)
        {
            return [];
        }
    }

    private static long DeletedBytesOf(string handle)
    {
        try
        {
            if (
                new FileInfo(handle).LinkTarget is not { } target
                || !target.EndsWith(" (deleted)", StringComparison.Ordinal)
                || target.StartsWith("/memfd:", StringComparison.Ordinal)
            )
            {
                return 0;
            }

            using var file = File.OpenHandle(handle, share: FileShare.ReadWrite);
            return RandomAccess.GetLength(file);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or NotSupportedException)
        {
            // The handle was closed, and may have been reused.
            return 0;
        }
    }

    private static long MemoryOf(int id)
    {
        var line = File.ReadLines($"/proc/{id}/smaps_rollup").First(line => line.StartsWith("Pss:", StringComparison.Ordinal));
        return 1024 * long.Parse(line.Split(' ', StringSplitOptions.RemoveEmptyEntries)[1], CultureInfo.InvariantCulture);
    }

    /// <summary>Reads a current value. A refresh by another thread would make the process appear to have exited.</summary>
    private T Read<T>(Func<Process, T> value)
    {
        lock (_reading)
        {
            _process.Refresh();
            return HasExited
                ? throw new ToolException($"A node has exited: {File.ReadLines(LogPath).LastOrDefault()}", ExitCode.Failure)
                : value(_process);
        }
    }

    private void Keep(string? line)
    {
        lock (_log)
        {
            if (line is not null && _log.BaseStream is not null)
            {
                _log.WriteLine(line);
            }
        }
    }
}
