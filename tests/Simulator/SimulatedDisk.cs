using DistDb.Node.Machine.Disk;
using DistDb.Node.Machine.Platform;
using DistDb.Node.Storage;
using DistDb.Tests.Support;

namespace DistDb.Tests.Simulator;

/// <summary>The disk of a simulated machine. The files are real; their syncs, the free space and power failures are simulated.</summary>
internal sealed class SimulatedDisk(EventLoop loop, NodeFolder folder) : IDisposable
{
    private const long LargeBytes = 100L << 30;

    private static readonly TimeSpan _usualSyncTimeMax = TimeSpan.FromMicroseconds(500);
    private static readonly TimeSpan _hangCheckInterval = TimeSpan.FromMilliseconds(20);

    private long _foreignBytes;
    private DiskFault? _heldTransfers;

    /// <summary>Raised before and after each sync takes effect, with the file or folder.</summary>
    public event Action<string>? Syncing;

    /// <summary>Raised when a sync has taken effect, with the file or folder.</summary>
    public event Action<string>? HasSynced;

    /// <summary>The size of the disk.</summary>
    public long CapacityBytes { get; set; } = LargeBytes;

    /// <summary>The longest time that a sync takes.</summary>
    public TimeSpan SyncTimeMax { get; set; } = _usualSyncTimeMax;

    /// <summary>Whether syncs of the log and the databases wait until this is false again.</summary>
    public bool Hangs
    {
        get;
        set
        {
            if (!(field = value))
            {
                _heldTransfers?.Dispose();
                _heldTransfers = null;
            }
        }
    }

    /// <summary>What a power failure would leave of the files; null if there are no power failures, which saves time.</summary>
    public SyncedFiles? Synced { get; set; }

    /// <inheritdoc cref="NodeRuntime.Sync"/>
    public void Sync(string path, Action sync)
    {
        // Other files are synced under plain locks. A thread that waits for one of those would stop the whole simulation.
        if (path == folder.RaftLogPath || Path.GetDirectoryName(path) == folder.DatabasesPath)
        {
            do
            {
                loop.Park(Hangs ? _hangCheckInterval : loop.Draw(SyncTimeMax));
            } while (Hangs);
        }

        Syncing?.Invoke(path);

        // The system call takes long and changes nothing that a simulation can see, unless a test makes it fail.
        if (DiskFault.IsArmedFor(path))
        {
            sync();
        }

        (IsKept(path) ? Synced : null)?.Add(path);
        HasSynced?.Invoke(path);
        Syncing?.Invoke(path);
    }

    /// <inheritdoc cref="NodeRuntime.MeasureDisk"/>
    public (long Free, long Capacity) Measure() => (Math.Max(0, CapacityBytes - _foreignBytes - CountFileBytes()), CapacityBytes);

    /// <summary>
    /// Lets the reads and writes of clients' statements and log entries wait until <see cref="Hangs"/> is set to false. Other ones happen
    /// under plain locks.
    /// </summary>
    public void HangDatabases() =>
        _heldTransfers ??= DiskFault.Hold(folder.DatabasesPath, call =>
            call is FaultyCall.Read or FaultyCall.Write && DiskScope.Innermost?.Use is DiskUse.Write or DiskUse.Cleanup or DiskUse.Replay
        );

    /// <summary>Whether a power failure could change a byte of a file. False if it does not exist.</summary>
    public bool HasUnsyncedBytes(string path) => File.Exists(path) && Synced!.HasUnsyncedBytes(path);

    /// <summary>Lets another program take all but some of the free space.</summary>
    public void Fill(long freeBytes) => _foreignBytes += Math.Max(0, Measure().Free - freeBytes);

    /// <summary>Makes the disk fast, and reverses <see cref="Fill"/>.</summary>
    public void Heal() => (SyncTimeMax, Hangs, _foreignBytes) = (_usualSyncTimeMax, false, 0);

    /// <summary>Takes all files as synced.</summary>
    public void SyncAll()
    {
        foreach (var path in Directory.GetFiles(folder.Path, "*", SearchOption.AllDirectories).Where(IsKept))
        {
            Synced?.Add(path);
        }
    }

    /// <summary>Copies the node's folder as the end of its process would leave it now.</summary>
    /// <param name="target">A new folder.</param>
    /// <param name="losesPower">Whether writes that were not synced may be lost.</param>
    /// <returns>The synced content of each file of the copy, by its relative path.</returns>
    public Dictionary<string, byte[]> CopyTo(string target, bool losesPower)
    {
        Dictionary<string, byte[]> synced = [];
        Directory.CreateDirectory(target);
        foreach (var path in Directory.GetFileSystemEntries(folder.Path, "*", SearchOption.AllDirectories).Order(StringComparer.Ordinal))
        {
            var name = Path.GetRelativePath(folder.Path, path);
            if (Directory.Exists(path))
            {
                Directory.CreateDirectory(Path.Combine(target, name));
            }
            else if (IsKept(path))
            {
                var (content, durable) = (SyncedFiles.Read(path), Synced?.Find(path) ?? []);
                content = losesPower ? SyncedFiles.Tear(durable, content, loop.Random) : content;
                File.WriteAllBytes(Path.Combine(target, name), content);
                synced[name] = losesPower ? content : durable;
            }
        }

        return synced;
    }

    public void Dispose()
    {
        // After a failure, held calls stay where they are: no event may be added from outside of the loop.
        _heldTransfers?.Disarm();
        Synced?.Clear();
    }

    /// <summary>Whether the next process needs a file. The current one has exclusive locks on some of the others.</summary>
    private bool IsKept(string path) =>
        Path.GetFileName(path) is not (NodeLock.FileName or Ballast.Name)
        && !path.StartsWith(folder.TransferPath, StringComparison.Ordinal);

    /// <summary>
    /// Nodes ask twenty times a second, so the files are counted only if the disk is small enough for them to matter. The lock is left out,
    /// because it contains the id of the real process.
    /// </summary>
    private long CountFileBytes() =>
        CapacityBytes < LargeBytes
            ? new DirectoryInfo(folder.Path)
                .EnumerateFiles("*", SearchOption.AllDirectories)
                .Where(file => file.Name != NodeLock.FileName)
                .Sum(file => file.Length)
            : 0;
}
