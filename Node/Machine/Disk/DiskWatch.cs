namespace DistDb.Node.Machine.Disk;

/// <summary>
/// Knows how long the file operations of a node are taking. Time is counted in calls of <see cref="Tick"/>, so a process that was paused
/// does not blame its disk, and an operation reads no clock. Thread safe.
/// </summary>
internal sealed class DiskWatch
{
    /// <summary>The time between two calls of <see cref="Tick"/>.</summary>
    public static readonly TimeSpan TickInterval = TimeSpan.FromMilliseconds(50);

    /// <summary>A disk that completes no sync for this long, although an operation waits, is dead. A busy one completes some.</summary>
    private static readonly TimeSpan _silenceMax = TimeSpan.FromSeconds(5);

    /// <summary>Enough to sync the 24 MiB that a writer may leave unsynced, at 2 MiB/s. It finds a single file that hangs.</summary>
    private static readonly TimeSpan _boundedMax = TimeSpan.FromSeconds(15);

    private readonly Operations _bounded = new();
    private readonly Operations _unbounded = new();
    private int _silentTicks;

    /// <summary>How long the oldest operation has taken at least, if it is older than a tick; otherwise zero.</summary>
    public TimeSpan Age => Math.Max(_bounded.AgeTicks, _unbounded.AgeTicks) * TickInterval;

    /// <summary>Whether the disk has stopped working, as opposed to being slow.</summary>
    public bool IsHanging =>
        (Age >= _silenceMax && Volatile.Read(ref _silentTicks) * TickInterval >= _silenceMax)
        || _bounded.AgeTicks * TickInterval >= _boundedMax;

    /// <summary>Begins a read or write. Dispose the result when it has ended.</summary>
    public Operation BeginTransfer() => new(_bounded, synced: null);

    /// <summary>Begins a sync. Dispose the result when it has ended.</summary>
    /// <param name="isBounded">False for a file such as a backup, whose sync may take minutes on a sound disk.</param>
    public Operation BeginSync(bool isBounded) => new(isBounded ? _bounded : _unbounded, synced: this);

    /// <summary>Lets an interval pass. One thread at a time may call it.</summary>
    public void Tick()
    {
        _bounded.Tick();
        _unbounded.Tick();
        Interlocked.Increment(ref _silentTicks);
    }

    /// <summary>An operation in progress.</summary>
    public readonly struct Operation(Operations kind, DiskWatch? synced) : IDisposable
    {
        private readonly int _generation = kind.Begin();

        public void Dispose()
        {
            kind.End(_generation);
            if (synced is not null)
            {
                Volatile.Write(ref synced._silentTicks, 0);
            }
        }
    }

    /// <summary>
    /// Counts operations in two generations. New ones join the young one, which becomes the old one as soon as that is empty. So an
    /// operation needs no list, and a stream of short ones never looks like a long one.
    /// </summary>
    internal sealed class Operations
    {
        private readonly int[] _counts = new int[2];
        private volatile int _young;
        private volatile int _ageTicks;

        public int AgeTicks => _ageTicks;

        public int Begin()
        {
            var generation = _young;
            Interlocked.Increment(ref _counts[generation]);
            return generation;
        }

        public void End(int generation) => Interlocked.Decrement(ref _counts[generation]);

        public void Tick()
        {
            var old = 1 - _young;
            (_young, _ageTicks) = Volatile.Read(ref _counts[old]) == 0 ? (old, 0) : (_young, _ageTicks + 1);
        }
    }
}
