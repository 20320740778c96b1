using System.Collections.Concurrent;
using System.Diagnostics;
using System.Globalization;
using System.Text;

namespace DistDb.Tests.Support;

/// <summary>
/// A process of the executable, with its output. It is killed with its children when it is disposed, or when the test process ends.
/// </summary>
internal sealed class DistDbProcess : IDisposable
{
    private static readonly ConcurrentDictionary<int, Process> _running = [];

    private readonly Process _process;
    private readonly StringBuilder _output = new();
    private readonly StringBuilder _errors = new();

    static DistDbProcess() =>
        AppDomain.CurrentDomain.ProcessExit += (_, _) =>
        {
            foreach (var process in _running.Values)
            {
                process.Kill(entireProcessTree: true);
            }
        };

    private DistDbProcess(Process process)
    {
        _process = process;
        process.OutputDataReceived += (_, line) => Append(_output, line.Data);
        process.ErrorDataReceived += (_, line) => Append(_errors, line.Data);
        process.BeginOutputReadLine();
        process.BeginErrorReadLine();
        _running[process.Id] = process;
    }

    /// <summary>
    /// The executable under test: the native build specified by <c>tests/run.sh</c>, or the regular build next to the tests.
    /// </summary>
    public static string Executable { get; } =
        Environment.GetEnvironmentVariable("NATIVE_DISTDB") is { Length: > 0 } native
            ? native
            : Path.Combine(AppContext.BaseDirectory, OperatingSystem.IsWindows() ? "distdb.exe" : "distdb");

    /// <summary>Peak resident memory in bytes.</summary>
    public long PeakMemoryBytes => ReadMemory("VmHWM:");

    /// <summary>Resident memory in bytes.</summary>
    public long MemoryBytes => ReadMemory("VmRSS:");

    /// <summary>Number of open files and sockets. Needs Linux.</summary>
    public int HandleCount => Directory.GetFileSystemEntries($"/proc/{_process.Id}/fd").Length;

    /// <summary>Whether this is the Windows build, which on Linux runs under Wine.</summary>
    public bool IsWindows => _process.StartInfo.FileName.EndsWith(".exe", StringComparison.Ordinal);

    public bool HasExited => _process.HasExited;

    /// <summary>The exit code after the process has ended; 128 plus the signal's number if it was killed by a signal.</summary>
    public int ExitCode => _process.ExitCode;

    /// <summary>The standard output so far.</summary>
    public string Output => Read(_output);

    public string Errors => Read(_errors);

    /// <summary>Returns and clears the output since the last call, to limit memory use in long runs.</summary>
    public string Take() => Clear(_output) + Clear(_errors);

    /// <param name="workingFolder">The working folder; must not contain a <c>.env</c> file.</param>
    /// <param name="environment">Additional environment variables. Variables that set node options are not inherited.</param>
    /// <param name="arguments">The arguments.</param>
    public static DistDbProcess Start(
        string workingFolder,
        IReadOnlyDictionary<string, string> environment,
        params IEnumerable<string> arguments
    ) => StartProgram(workingFolder, environment, Executable, arguments);

    /// <summary>Starts a process with a maximum file size.</summary>
    public static DistDbProcess StartWithFileSizeLimit(string workingFolder, int fileKiBMax, params IEnumerable<string> arguments) =>
        StartProgram(
            workingFolder,
            new Dictionary<string, string>
            {
                // Otherwise, the limit would also apply to the runtime's memory-mapped code pages.
                ["DOTNET_EnableWriteXorExecute"] = "0",
            },
            "/bin/bash",
            [
                "-c",
                "trap '' XFSZ; ulimit -f \"$1\"; shift; exec \"$@\"",
                "bash",
                fileKiBMax.ToString(CultureInfo.InvariantCulture),
                Executable,
                .. arguments,
            ]
        );

    private long ReadMemory(string name)
    {
        var line = File.ReadLines($"/proc/{_process.Id}/status").Single(l => l.StartsWith(name, StringComparison.Ordinal));
        return 1024 * long.Parse(line.Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries)[1], CultureInfo.InvariantCulture);
    }

    /// <summary>Starts another program than the executable under test.</summary>
    public static DistDbProcess StartProgram(
        string workingFolder,
        IReadOnlyDictionary<string, string> environment,
        string program,
        IEnumerable<string> arguments
    )
    {
        var start = new ProcessStartInfo(program, arguments)
        {
            WorkingDirectory = workingFolder,
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };
        // The tests check readiness as a load balancer does, which would delay each stop.
        start.Environment["DISTDB_SHUTDOWN_DELAY"] = "0s";
        foreach (var (name, value) in environment)
        {
            start.Environment[name] = value;
        }

        // Otherwise it would inherit the input of the test runner, which never ends.
        var process = Process.Start(start)!;
        process.StandardInput.Close();
        return new(process);
    }

    /// <summary>Waits for the exit.</summary>
    /// <returns>The exit code.</returns>
    public async Task<int> WaitForExitAsync(TimeSpan limit)
    {
        using var timeout = new CancellationTokenSource(limit);
        try
        {
            await _process.WaitForExitAsync(timeout.Token);
        }
        catch (OperationCanceledException)
        {
            throw new TimeoutException($"distdb did not end within {limit.TotalSeconds} s. It printed:\n{Output}\n{Errors}");
        }

        return _process.ExitCode;
    }

    /// <summary>Kills the process with <c>kill -9</c> and waits for its exit.</summary>
    public void Kill()
    {
        _process.Kill();
        _process.WaitForExit();
    }

    public void Pause() => Posix.Pause(_process);

    public void Resume() => Posix.Resume(_process);

    /// <summary>Requests a graceful stop. Windows has only Ctrl-C for that.</summary>
    public void Terminate()
    {
        if (IsWindows)
        {
            Posix.Interrupt(_process);
        }
        else
        {
            Posix.Terminate(_process);
        }
    }

    public void Dispose()
    {
        if (!_process.HasExited)
        {
            // A script's children would keep running, and would keep its output open.
            _process.Kill(entireProcessTree: true);
            _process.WaitForExit();
        }

        _running.TryRemove(_process.Id, out _);
        _process.Dispose();
    }

    private static void Append(StringBuilder text, string? line)
    {
        if (line is not null)
        {
            lock (text)
            {
                text.AppendLine(line);
            }
        }
    }

    private static string Clear(StringBuilder text)
    {
        lock (text)
        {
            var taken = text.ToString();
            text.Clear();
            return taken;
        }
    }

    private static string Read(StringBuilder text)
    {
        lock (text)
        {
            return text.ToString();
        }
    }
}
