using System.ComponentModel;
using System.Diagnostics;
using System.Runtime.InteropServices;
using System.Text;
using Microsoft.Win32.SafeHandles;

namespace DistDb.Tests.Support;

/// <summary>Runs the executable in a pseudoterminal: tests send keys and read the screen.</summary>
internal sealed partial class PseudoTerminal : IDisposable
{
    public const string Up = "\eOA",
        ControlC = "\x03",
        ControlD = "\x04",
        Enter = "\r",
        Tab = "\t";

    private const int ReadWrite = 2;
    private const int NoControllingTerminal = 0x100;
    private const nuint SetWindowSize = 0x5414;

    /// <summary>Longer than any operation takes, even on a busy machine.</summary>
    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(60);

    private readonly SafeFileHandle _master;
    private readonly Process _process;
    private readonly Thread _reader;
    private readonly TerminalScreen _screen;

    private PseudoTerminal(SafeFileHandle master, Process process, TerminalScreen screen)
    {
        (_master, _process, _screen) = (master, process, screen);
        _reader = new(Read) { IsBackground = true, Name = "terminal" };
        _reader.Start();
    }

    /// <summary>The rows of the screen without trailing white space.</summary>
    public IReadOnlyList<string> Rows => _screen.Rows;

    /// <param name="width">Number of columns.</param>
    /// <param name="height">Number of rows.</param>
    /// <param name="environment">Additional environment variables.</param>
    /// <param name="arguments">The arguments.</param>
    public static PseudoTerminal Start(
        ushort width,
        ushort height,
        IReadOnlyDictionary<string, string> environment,
        params string[] arguments
    )
    {
        var master = OpenMaster(ReadWrite | NoControllingTerminal);
        var name = new byte[64];
        var size = new WindowSize { Rows = height, Columns = width };
        if (
            master.IsInvalid
            || Grant(master) != 0
            || Unlock(master) != 0
            || NameOf(master, name, (nuint)name.Length) != 0
            || Control(master, SetWindowSize, size) != 0
        )
        {
            throw new Win32Exception(Marshal.GetLastPInvokeError());
        }

        var path = Encoding.UTF8.GetString(name.AsSpan(0, name.AsSpan().IndexOf((byte)0)));
        // Start a new session with this terminal, so that Ctrl-C sends SIGINT only to this process. Reset the signal's handling first,
        // because background processes ignore SIGINT and pass this on to their children.
        var start = new ProcessStartInfo(
            "/bin/sh",
            [
                "-c",
                "exec env --default-signal=INT setsid --ctty --wait \"$@\" <>\"$0\" >&0 2>&0",
                path,
                DistDbProcess.Executable,
                .. arguments,
            ]
        );
        start.Environment["TERM"] = "xterm-256color";
        foreach (var (variable, value) in environment)
        {
            start.Environment[variable] = value;
        }

        return new(master, Process.Start(start)!, new(width, height));
    }

    /// <summary>Sends keys.</summary>
    public void Type(string keys)
    {
        var bytes = Encoding.UTF8.GetBytes(keys);
        if (WriteMaster(_master, bytes, (nuint)bytes.Length) != bytes.Length)
        {
            throw new Win32Exception(Marshal.GetLastPInvokeError());
        }
    }

    /// <summary>Waits until the screen meets a condition.</summary>
    public Task WaitForAsync(string what, Func<IReadOnlyList<string>, bool> condition) => PressUntilAsync("", what, condition);

    /// <summary>Presses a key repeatedly until the screen meets a condition.</summary>
    public async Task PressUntilAsync(string key, string what, Func<IReadOnlyList<string>, bool> condition)
    {
        var clock = Stopwatch.StartNew();
        for (var round = 0; !condition(Rows); round++)
        {
            if (clock.Elapsed > _timeout)
            {
                throw new TimeoutException($"The screen does not show {what}, but:\n{string.Join('\n', Rows)}");
            }

            if (key.Length > 0 && round % 20 == 0)
            {
                Type(key);
            }

            await Task.Delay(20);
        }
    }

    /// <returns>The exit code.</returns>
    public async Task<int> WaitForExitAsync()
    {
        using var timeout = new CancellationTokenSource(_timeout);
        await _process.WaitForExitAsync(timeout.Token);
        return _process.ExitCode;
    }

    public void Dispose()
    {
        if (!_process.HasExited)
        {
            _process.Kill(entireProcessTree: true);
            _process.WaitForExit();
        }

        // When the last process exits, the other end of the terminal closes and the reader ends.
        _reader.Join();
        _process.Dispose();
        _master.Dispose();
    }

    private void Read()
    {
        var bytes = new byte[4096];
        var characters = new char[4096];
        var decoder = Encoding.UTF8.GetDecoder();
        while (true)
        {
            var count = ReadMaster(_master, bytes, (nuint)bytes.Length);
            if (count <= 0)
            {
                return;
            }

            _screen.Write(characters.AsSpan(0, decoder.GetChars(bytes.AsSpan(0, (int)count), characters, flush: false)));
        }
    }

    [LibraryImport("libc", EntryPoint = "posix_openpt", SetLastError = true)]
    private static partial SafeFileHandle OpenMaster(int flags);

    [LibraryImport("libc", EntryPoint = "grantpt", SetLastError = true)]
    private static partial int Grant(SafeFileHandle master);

    [LibraryImport("libc", EntryPoint = "unlockpt", SetLastError = true)]
    private static partial int Unlock(SafeFileHandle master);

    [LibraryImport("libc", EntryPoint = "ptsname_r", SetLastError = true)]
    private static partial int NameOf(SafeFileHandle master, byte[] name, nuint length);

    [LibraryImport("libc", EntryPoint = "ioctl", SetLastError = true)]
    private static partial int Control(SafeFileHandle master, nuint request, in WindowSize size);

    [LibraryImport("libc", EntryPoint = "read", SetLastError = true)]
    private static partial nint ReadMaster(SafeFileHandle master, [Out] byte[] buffer, nuint length);

    [LibraryImport("libc", EntryPoint = "write", SetLastError = true)]
    private static partial nint WriteMaster(SafeFileHandle master, byte[] buffer, nuint length);

    [StructLayout(LayoutKind.Sequential)]
    private struct WindowSize
    {
        public ushort Rows;
        public ushort Columns;
        public ushort Width;
        public ushort Height;
    }
}
