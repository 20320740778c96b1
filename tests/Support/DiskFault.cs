using DistDb.Node.Machine.Disk;

namespace DistDb.Tests.Support;

/// <summary>SQLite's calls to a file that can fail.</summary>
public enum FaultyCall
{
    Read,
    Write,
    Truncate,
    Sync,
}

/// <summary>
/// A disk fault for some files, active until disposed. It also records the content of the files at their last sync, to simulate a power
/// failure. See <see cref="FaultyFile"/>, and <c>FaultVfs</c> for databases.
/// </summary>
internal sealed class DiskFault : IDisposable
{
    /// <summary>SQLITE_FULL.</summary>
    public const int Full = 13;

    /// <summary>SQLITE_NOMEM.</summary>
    public const int NoMemory = 7;

    private const int InputOutput = 10;

    private static readonly Lock _lock = new();
    private static volatile DiskFault[] _armed = [];

    private readonly string _pathPrefix;
    private readonly Func<string, FaultyCall, bool> _which;
    private readonly int _code;
    private readonly Dictionary<string, byte[]> _synced = [];
    private readonly TaskCompletionSource _ended;
    private int _passes;
    private int _heldCount;

    private DiskFault(string pathPrefix, Func<string, FaultyCall, bool> which, int code, int passes)
    {
        _pathPrefix = pathPrefix;
        _ended = DiskAccount.RuntimeOf(pathPrefix).NewCompletion();
        _which = which;
        _code = code;
        _passes = passes;
    }

    public static bool AnyArmed => _armed.Length > 0;

    /// <summary>Number of failed calls.</summary>
    public int Count { get; private set; }

    /// <summary>How many times SQLite repeated the failed call on the same file.</summary>
    public int RetryCount { get; private set; }

    /// <summary>Number of blocked calls.</summary>
    public int HeldCount => Volatile.Read(ref _heldCount);

    private bool Holds { get; init; }

    private string? StruckPath { get; set; }

    /// <summary>Makes a call fail once, and records whether it is retried.</summary>
    /// <param name="pathPrefix">Prefix of the affected files. A database's path includes its WAL.</param>
    /// <param name="call">The failing call.</param>
    /// <param name="code">The SQLite error code; by default, the I/O error of the call.</param>
    /// <param name="passes">Number of successful calls before the failure.</param>
    /// <param name="suffix">Suffix of the affected files.</param>
    public static DiskFault Arm(string pathPrefix, FaultyCall call, int? code = null, int passes = 0, string suffix = "") =>
        Begin(pathPrefix, call, suffix, code ?? CodeOf(call), passes, holds: false);

    /// <summary>
    /// Blocks a call until the fault is disposed, like a busy or hanging disk. For the parameters, see <see cref="Arm"/>.
    /// </summary>
    public static DiskFault Hold(string pathPrefix, FaultyCall call, string suffix = "") =>
        Begin(pathPrefix, call, suffix, code: 0, passes: 0, holds: true);

    /// <summary>Blocks the calls that a function selects, which is called on their threads.</summary>
    public static DiskFault Hold(string pathPrefix, Func<FaultyCall, bool> which) =>
        Add(new(pathPrefix, (_, call) => which(call), code: 0, passes: 0) { Holds = true });

    /// <summary>Whether a fault may apply to a file.</summary>
    public static bool IsArmedFor(string path) => _armed.Any(fault => path.StartsWith(fault._pathPrefix, StringComparison.Ordinal));

    /// <summary>Returns the error code for a call, or 0. Blocks as long as the call is blocked.</summary>
    public static int Of(string path, FaultyCall call)
    {
        DiskFault[] holding;
        lock (_lock)
        {
            holding = [.. _armed.Where(f => f.Holds && f.IsMeant(path, call))];
            if (holding.Length == 0)
            {
                return _armed.Where(f => !f.Holds).Select(f => f.On(path, call)).FirstOrDefault(code => code != 0);
            }
        }

        foreach (var fault in holding)
        {
            Interlocked.Increment(ref fault._heldCount);
            DiskAccount.RuntimeOf(path).Wait(fault._ended.Task);
        }

        return 0;
    }

    public static void Synced(string path)
    {
        lock (_lock)
        {
            foreach (var fault in _armed.Where(f => path.StartsWith(f._pathPrefix, StringComparison.Ordinal)))
            {
                fault._synced[path] = ReadAll(path);
            }
        }
    }

    /// <summary>Restores the files to their content at the last sync. They must be closed.</summary>
    public void LoseUnsynced()
    {
        foreach (var (path, content) in _synced)
        {
            File.WriteAllBytes(path, content);
        }
    }

    /// <summary>Lets further calls pass, but not those that are blocked.</summary>
    public void Disarm()
    {
        lock (_lock)
        {
            _armed = [.. _armed.Where(f => f != this)];
        }
    }

    public void Dispose()
    {
        Disarm();
        _ended.TrySetResult();
    }

    private static DiskFault Begin(string pathPrefix, FaultyCall call, string suffix, int code, int passes, bool holds) =>
        Add(new(pathPrefix, (path, c) => c == call && path.EndsWith(suffix, StringComparison.Ordinal), code, passes) { Holds = holds });

    private static DiskFault Add(DiskFault fault)
    {
        lock (_lock)
        {
            _armed = [.. _armed, fault];
        }

        return fault;
    }

    private static int CodeOf(FaultyCall call) =>
        InputOutput
        | (
            call switch
            {
                FaultyCall.Read => 1,
                FaultyCall.Write => 3,
                FaultyCall.Sync => 4,
                FaultyCall.Truncate => 6,
                _ => throw new ArgumentOutOfRangeException(nameof(call)),
            } << 8
        );

    private static byte[] ReadAll(string path)
    {
        using var file = new FileStream(path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete);
        var bytes = new byte[file.Length];
        file.ReadExactly(bytes);
        return bytes;
    }

    private bool IsMeant(string path, FaultyCall call) => path.StartsWith(_pathPrefix, StringComparison.Ordinal) && _which(path, call);

    private int On(string path, FaultyCall call)
    {
        if (!path.StartsWith(_pathPrefix, StringComparison.Ordinal))
        {
            return 0;
        }

        if (call is FaultyCall.Write or FaultyCall.Truncate && !_synced.ContainsKey(path))
        {
            // The content at the time of arming counts as synced.
            _synced[path] = ReadAll(path);
        }

        if (!_which(path, call))
        {
            return 0;
        }

        if (StruckPath is not null)
        {
            RetryCount += path == StruckPath ? 1 : 0;
            return 0;
        }

        if (_passes-- > 0)
        {
            return 0;
        }

        StruckPath = path;
        Count++;
        return _code;
    }
}
