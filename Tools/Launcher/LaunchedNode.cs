using System.Diagnostics;
using DistDb.Node.Machine.Platform;

namespace DistDb.Tools.Launcher;

/// <summary>
/// The child process of a node that <c>distdb cluster</c> has started. The node writes its own log file, and shuts down when its standard
/// input is closed. Unlike SIGTERM, that also works on Windows, and it stops the nodes even if the launcher is killed.
/// </summary>
internal sealed class LaunchedNode : IDisposable
{
    /// <summary>Tells a node that it was launched, and contains the path of its log.</summary>
    private const string LogVariable = "DISTDB_LAUNCHER_LOG";

    /// <summary>Starts a node.</summary>
    /// <param name="command">The program and its arguments.</param>
    /// <param name="log">The path of its log.</param>
    public LaunchedNode(int id, string[] command, string log)
    {
        (Id, Command, Log) = (id, command, log);
        Process = Process.Start(
            new ProcessStartInfo(command[0], command[1..])
            {
                RedirectStandardInput = true,
                RedirectStandardOutput = true,
                RedirectStandardError = true,
                CreateNoWindow = true,
                Environment = { [LogVariable] = log },
            }
        )!;
        Exited = CompleteLogAsync();
    }

    public int Id { get; }

    public string[] Command { get; }

    public string Log { get; }

    public Process Process { get; }

    /// <summary>Completes when the process has exited and its log is complete.</summary>
    public Task Exited { get; }

    /// <summary>Called by a node. If it was launched, sends its output to its log, and watches its standard input.</summary>
    /// <returns>Cancelled when the node must stop.</returns>
    public static CancellationToken Attach()
    {
        if (Environment.GetEnvironmentVariable(LogVariable) is not { Length: > 0 } path)
        {
            return CancellationToken.None;
        }

        ChildProcesses.LeaveProcessGroup();

        // The log and the token are needed until the process ends.
        var log = TextWriter.Synchronized(OpenLog(path));
        Console.SetOut(log);
        Console.SetError(log);
        var stop = new CancellationTokenSource();
        new Thread(() =>
        {
            Console.OpenStandardInput().CopyTo(Stream.Null);
            stop.Cancel();
        })
        {
            Name = "distdb launcher",
            IsBackground = true,
        }.Start();
        return stop.Token;
    }

    public void RequestStop() => Process.StandardInput.BaseStream.Dispose();

    /// <summary>The end of the log so far.</summary>
    public string[] ReadLastLines(int count)
    {
        using var reader = new StreamReader(new FileStream(Log, FileMode.Open, FileAccess.Read, FileShare.ReadWrite));
        return [.. reader.ReadToEnd().ReplaceLineEndings("\n").Split('\n', StringSplitOptions.RemoveEmptyEntries).TakeLast(count)];
    }

    public void Dispose() => Process.Dispose();

    private static StreamWriter OpenLog(string path) =>
        new(PrivateFiles.OpenWrite(path, FileMode.Append, FileShare.ReadWrite | FileShare.Delete)) { AutoFlush = true };

    /// <summary>Appends what the node could not write itself: errors in its command line, and the runtime's report of a crash.</summary>
    private async Task CompleteLogAsync()
    {
        // Each read blocks a thread on Windows, so those of many nodes would exhaust the thread pool.
        var reads = new[] { Process.StandardOutput, Process.StandardError }.Select(pipe =>
            Task.Factory.StartNew(pipe.ReadToEnd, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default)
        );
        var rest = string.Concat(await Task.WhenAll(reads));
        await Process.WaitForExitAsync();
        if (rest.Length > 0)
        {
            await using var log = OpenLog(Log);
            await log.WriteAsync(rest);
        }
    }
}
