using System.Collections.Concurrent;
using System.Collections.Immutable;
using DistDb.Node.Machine.Platform;

namespace DistDb.Node.Machine.Disk;

/// <summary>
/// The free space of the disk with a node's directory. All code that makes a file there grow takes the bytes from it first
/// (docs/design/resources.md). The file system does the bookkeeping: the account asks it again after each mebibyte, so it also sees other
/// programs, and deleted files need not be reported. Thread safe.
/// </summary>
internal sealed class DiskAccount : IDisposable
{
    /// <summary>Enough for the log's tail, a checkpoint, and a large <c>DELETE</c>. A small disk reserves an eighth instead.</summary>
    private const long ReserveBytesMax = 256 << 20;

    /// <summary>The sizes of logs and buffers on disk are chosen for a disk of at least this size; see <see cref="Scale"/>.</summary>
    private const long UsualCapacityBytes = 1 << 30;

    private const long UnmeasuredBytesMax = 1 << 20;

    /// <summary>More than the files that SQLite creates when it opens a database.</summary>
    private const int NewFileBytes = 64 << 10;

    /// <summary>Longer than the pauses between two attempts of stalled work, so that the state does not flicker.</summary>
    private static readonly TimeSpan _stallDuration = TimeSpan.FromSeconds(2);

    // Files find their account by their path, because some are opened by code that knows no node, such as SQLite's.
    private static ImmutableList<DiskAccount> _open = [];

    private readonly Lock _lock = new();
    private readonly ConcurrentDictionary<string, bool> _damaged = [];
    private readonly string _owner;
    private long _freeBytes = DiskRoom.UnknownBytes;
    private long _capacityBytes = DiskRoom.UnknownBytes;
    private long _unmeasuredBytes;
    private long _owedBytes;
    private long _uncommittedBytes;
    private long _spentBytes;
    private long _growthBytes;
    private long _sortingBytes;
    private long _statementFileBytes;
    private long? _stalledAt;
    private Ballast? _ballast;
    private CancellationToken _stopping = new(canceled: true);

    private DiskAccount(string folder, string owner, NodeRuntime runtime) => (Folder, _owner, Runtime) = (folder, owner, runtime);

    /// <summary>The account of files that belong to no node, such as those of the tools. Only the operating system limits them.</summary>
    public static DiskAccount None { get; } = new("", "this machine", NodeRuntime.Machine);

    /// <summary>The pause between two attempts of a write that waits for room.</summary>
    public static TimeSpan WaitInterval { get; } = TimeSpan.FromMilliseconds(100);

    /// <summary>The full path of the directory, with a trailing separator; empty for <see cref="None"/>.</summary>
    public string Folder { get; }

    public NodeRuntime Runtime { get; private set; }

    /// <summary>Times the operations on its files.</summary>
    public DiskWatch Watch { get; } = new();

    /// <summary>The room as of the last measurement, without what was taken since.</summary>
    public DiskRoom Room
    {
        get
        {
            lock (_lock)
            {
                return new(
                    _owner,
                    _freeBytes - _unmeasuredBytes - _owedBytes,
                    Math.Min(ReserveBytesMax, _capacityBytes / 8),
                    IsStalled: _stalledAt is { } at && Runtime.Time.GetElapsedTime(at) < _stallDuration,
                    KeptBytes
                );
            }
        }
    }

    /// <inheritdoc cref="DiskRoom.KeptBytes"/>
    public long KeptBytes
    {
        get => Interlocked.Read(ref field);
        set => Interlocked.Exchange(ref field, value);
    }

    /// <summary>The size of the disk; <see cref="DiskRoom.UnknownBytes"/> if it is unknown.</summary>
    public long CapacityBytes => Interlocked.Read(ref _capacityBytes);

    /// <summary>The bytes that open write transactions have taken, except those of a restore (<see cref="RoomWait"/>).</summary>
    public long UncommittedBytes => Interlocked.Read(ref _uncommittedBytes);

    /// <summary>The bytes that open write transactions have written, also in space that files already had.</summary>
    public long SpentBytes => Interlocked.Read(ref _spentBytes);

    /// <summary>The bytes by which committed transactions have made databases grow. It never decreases.</summary>
    public long GrowthBytes => Interlocked.Read(ref _growthBytes);

    /// <summary>The size of all files in which statements sort or keep temporary tables, in bytes.</summary>
    public long SortingBytes => Interlocked.Read(ref _sortingBytes);

    /// <summary>The full paths of the files in which a page has had a wrong checksum, sorted.</summary>
    public IReadOnlyList<string> DamagedFiles => _damaged.IsEmpty ? [] : [.. _damaged.Keys.Order(StringComparer.Ordinal)];

    /// <summary>Whether writes can wait for room: not while the node starts or stops.</summary>
    public bool AllowsWaits => !_stopping.IsCancellationRequested;

    /// <summary>Opens the account for the files in a directory and its subdirectories, until it is disposed.</summary>
    /// <param name="folder">The directory. It need not exist yet.</param>
    /// <param name="owner">See <see cref="DiskRoom.Owner"/>.</param>
    /// <param name="runtime">Measures and syncs the disk.</param>
    public static DiskAccount Open(string folder, string owner, NodeRuntime runtime)
    {
        folder = Path.TrimEndingDirectorySeparator(Path.GetFullPath(folder)) + Path.DirectorySeparatorChar;
        var account = new DiskAccount(folder, owner, runtime);
        account.Measure();
        ImmutableInterlocked.Update(ref _open, open => open.Add(account));
        return account;
    }

    /// <summary>Notes that the disk has returned a page of a file with a wrong checksum.</summary>
    /// <param name="path">The file, as a full path.</param>
    public void NoteDamage(string path) => _damaged[path] = true;

    /// <summary>Reverses <see cref="NoteDamage"/>, because the file was replaced or deleted.</summary>
    public void ForgetDamage(string path) => _damaged.TryRemove(Path.GetFullPath(path), out _);

    /// <summary>The account of a file: the one with the innermost directory that contains it, or <see cref="None"/>.</summary>
    public static DiskAccount Of(string path)
    {
        path = Path.GetFullPath(path) + Path.DirectorySeparatorChar;
        return _open.Where(account => path.StartsWith(account.Folder, StringComparison.Ordinal)).MaxBy(account => account.Folder.Length)
            ?? None;
    }

    /// <summary>The runtime of the node that has a file or directory; the machine's if none has it.</summary>
    public static NodeRuntime RuntimeOf(string path) => Of(path).Runtime;

    /// <summary>
    /// Reduces the size of a log or buffer in proportion if the disk has less than 1 GiB. Otherwise, those alone could fill it.
    /// </summary>
    public long Scale(long bytes) =>
        CapacityBytes is var capacity and < UsualCapacityBytes ? (long)Math.Ceiling((double)bytes * capacity / UsualCapacityBytes) : bytes;

    /// <summary>Performs a sync as <see cref="NodeRuntime.Sync"/> does, and watches it.</summary>
    /// <inheritdoc cref="DiskWatch.BeginSync" path="/param"/>
    public void Sync(string path, Action sync, bool isBounded = false)
    {
        using var watched = Watch.BeginSync(isBounded);
        Runtime.Sync(path, sync);
    }

    /// <summary>Asks the operating system, and returns the room. If that fails, the last answer remains valid.</summary>
    public DiskRoom Measure()
    {
        lock (_lock)
        {
            try
            {
                // Some virtual and network file systems report no size at all.
                (_freeBytes, _capacityBytes) =
                    this != None && Runtime.MeasureDisk(Folder) is (_, > 0) measured
                        ? measured
                        : (DiskRoom.UnknownBytes, DiskRoom.UnknownBytes);
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException or ArgumentException)
            {
                // The directory is missing, or is a network share on Windows. A full disk is then noticed only when a write fails.
            }

            _unmeasuredBytes = 0;
            return Room;
        }
    }

    /// <summary>
    /// Whether the disk is too full for a small file. SQLite reports no reason if it cannot open a file, and the free space does not show
    /// a user's quota, so this tries to create one.
    /// </summary>
    public bool RefusesNewFiles()
    {
        if (this == None || Measure().FreeBytes < NewFileBytes)
        {
            return this != None;
        }

        try
        {
            var path = $"{Folder}temporary-{Runtime.NewGuid():n}";
            using var file = File.OpenHandle(path, FileMode.CreateNew, FileAccess.Write, options: FileOptions.DeleteOnClose);
            RandomAccess.Write(file, new byte[NewFileBytes], fileOffset: 0);
            return false;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // For any other cause, the caller reports its own error.
            return e is IOException error && HostSystem.Current.IsDiskFull(error);
        }
    }

    /// <summary>
    /// Checks that a copy fits, before it begins. Its bytes are taken later, while it is written. So with a <see cref="RoomWait"/>, it can
    /// count on the room for which it would wait then.
    /// </summary>
    /// <exception cref="DiskFullException">It does not fit.</exception>
    public void Require(long bytes, DiskUse use = DiskUse.Temporary)
    {
        var room = Measure();
        var mayWait = use == DiskUse.Temporary && RoomWait.Current is not null;
        if (bytes > room.BytesFor(use, bytes) && !(mayWait && FitsAfterStatements(bytes)))
        {
            throw room.Refuse(use, bytes);
        }
    }

    /// <summary>Takes bytes by which a file is about to grow. False if they do not fit.</summary>
    /// <inheritdoc cref="DiskRoom.BytesFor" path="/param"/>
    public bool TryTake(long bytes, DiskUse use, long spentBytes = 0)
    {
        lock (_lock)
        {
            var fits =
                (_unmeasuredBytes < UnmeasuredBytesMax && bytes <= Room.BytesFor(use, spentBytes))
                || bytes <= Measure().BytesFor(use, spentBytes);
            _unmeasuredBytes += fits ? bytes : 0;
            return fits;
        }
    }

    /// <summary>
    /// Changes the bytes by which checkpoints will make database files grow. The file system still shows them as free, so without this, a
    /// write could be committed although its checkpoint can never complete.
    /// </summary>
    public void Owe(long bytes)
    {
        lock (_lock)
        {
            // The bytes were taken before they became a debt, and are written when they stop being one.
            _owedBytes += bytes;
            _unmeasuredBytes = Math.Max(0, _unmeasuredBytes - bytes);
        }
    }

    public void CountTransaction(long uncommittedBytes, long spentBytes, long growthBytes = 0)
    {
        Interlocked.Add(ref _growthBytes, growthBytes);
        Interlocked.Add(ref _spentBytes, spentBytes);
        Interlocked.Add(ref _uncommittedBytes, uncommittedBytes);
    }

    /// <summary>Changes <see cref="SortingBytes"/>, by a negative number if a file has shrunk.</summary>
    public void CountSorting(long bytes) => Interlocked.Add(ref _sortingBytes, bytes);

    /// <summary>Counts a size change of a statement's or transaction's temporary file, unless that works for a restore.</summary>
    public void CountStatementFile(long bytes) => Interlocked.Add(ref _statementFileBytes, bytes);

    /// <summary>Takes over the ballast of an earlier process, or creates one. The directory must be locked.</summary>
    public void KeepBallast() => _ballast = new(Path.Combine(Folder, Ballast.Name), Room.ReserveBytes / 4);

    /// <summary>Lets writes wait for room from now on. Before, they fail, so that a node does not hang silently while it starts.</summary>
    /// <param name="stopping">Ends all waits.</param>
    public void AllowWaits(CancellationToken stopping) => _stopping = stopping;

    /// <summary>Notes that committed entries cannot be stored or applied now.</summary>
    public void NoteStall()
    {
        lock (_lock)
        {
            _stalledAt = Runtime.Time.GetTimestamp();
        }
    }

    /// <summary>Notes a stall, and blocks the calling thread for a moment. False if the node stops.</summary>
    public bool TryWait()
    {
        if (!AllowsWaits)
        {
            return false;
        }

        NoteStall();
        Runtime.Sleep(WaitInterval, _stopping);
        return AllowsWaits;
    }

    /// <summary>
    /// Whether temporary bytes would fit if the running statements and transactions returned their room. On a stalled disk they never do,
    /// because committed entries may need the room that the waiting work has already taken.
    /// </summary>
    public bool FitsAfterStatements(long bytes)
    {
        // Read before the measurement, so that bytes which are returned in between are counted twice instead of not at all.
        var heldBytes = Interlocked.Read(ref _statementFileBytes) + UncommittedBytes;
        return AllowsWaits && Measure() is { IsStalled: false } room && bytes <= room.BytesFor(DiskUse.Temporary) + heldBytes;
    }

    /// <inheritdoc cref="Ballast.TryShed"/>
    public bool TryShedBallast(bool isEssential) => _ballast?.TryShed(isEssential) == true;

    /// <summary>Measures the disk, and restores the ballast if there is room. Called every few dozen milliseconds.</summary>
    public DiskRoom Sweep()
    {
        var room = Measure();
        if (room.BytesFor(DiskUse.Cleanup) > room.ReserveBytes / 4)
        {
            _ballast?.Restore();
        }

        return room;
    }

    /// <summary>Closes the account. The ballast stays, so that the node can start on a full disk.</summary>
    public void Dispose()
    {
        ImmutableInterlocked.Update(ref _open, open => open.Remove(this));

        // SQLite's list of file systems keeps the account until the process ends. It must not keep the rest of the node.
        (Runtime, _stopping) = (NodeRuntime.Machine, new(canceled: true));
    }
}
