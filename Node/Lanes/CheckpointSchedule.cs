using DistDb.Node.Cluster;
using DistDb.Node.Machine.Disk;
using DistDb.Node.Raft;

namespace DistDb.Node.Lanes;

/// <summary>
/// Decides when to take a checkpoint, which syncs the changed database files to disk one at a time. After a checkpoint, the log can be
/// truncated, and a restarted node has only a few files to examine. This class is part of the <see cref="WriteScheduler"/>, and is not
/// thread safe.
/// </summary>
/// <param name="log">How much the log may grow between two checkpoints.</param>
/// <param name="changedMax">How many files may change between two checkpoints.</param>
/// <param name="exists">Returns whether a file exists, without taking a lock.</param>
/// <param name="disk">The disk that holds the log. On a small disk, the log is allowed to grow less.</param>
internal sealed class CheckpointSchedule(LogOptions log, int changedMax, Func<string, bool> exists, DiskAccount disk, TimeProvider time)
{
    /// <summary>An idle node syncs its files if more than this many have changed.</summary>
    public const int IdleChangedMax = 16;

    /// <summary>
    /// A busy node allows at least this many files to change between checkpoints. A closed file must be opened to be synced, which would
    /// otherwise double its cost.
    /// </summary>
    public const int BusyChangedMin = 2000;

    /// <summary>A node is idle after this time without a change.</summary>
    public static readonly TimeSpan IdleTime = TimeSpan.FromSeconds(2);

    /// <summary>
    /// Every changed file has to be synced, so checkpoints are taken less often when many files change. Each group of this many files adds
    /// the usual number of entries to the interval.
    /// </summary>
    private const int FilesPerInterval = 10;

    // The files that have changed since the last checkpoint began, and the files that this checkpoint still has to sync.
    private readonly HashSet<string> _changed = [];
    private readonly Queue<string> _remaining = new();
    private long _changedAt;

    // Changed files that were dropped, and need no sync. If they counted, short-lived tenants would postpone the checkpoint faster than
    // entries arrive.
    private readonly HashSet<string> _dropped = [];

    // The last checkpoint, and the smallest size of the log since it began.
    private LogIndex _index;
    private bool _isRunning;
    private bool _isInStep;
    private long _logBytesMin;

    /// <summary>
    /// Notes that a file has applied or skipped entries. Skipped entries count too, because after a process crash the file may contain them
    /// without having been synced.
    /// </summary>
    public void NoteChanged(string name)
    {
        _changed.Add(name);
        _ = exists(name) ? _dropped.Remove(name) : _dropped.Add(name);
        _changedAt = time.GetTimestamp();
    }

    /// <summary>Begins a checkpoint if one is due.</summary>
    /// <param name="applied">The last entry that has been applied to all files.</param>
    /// <param name="tailBytes">The size to which the log is truncated.</param>
    public void Sweep(LogIndex applied, long logBytes, long tailBytes)
    {
        _logBytesMin = Math.Min(_logBytesMin, logBytes);
        var entryCount = applied - _index;
        var isIdle = time.GetElapsedTime(_changedAt) >= IdleTime;
        var syncCount = _changed.Count - _dropped.Count;

        // The last checkpoint may have ended just before a large entry, which would otherwise stay in the log of an idle node.
        var isDue =
            entryCount >= Math.Max(1, Math.Min(log.CheckpointEntries, log.TailEntriesMax)) * Math.Max(1L, syncCount / FilesPerInterval)
            || logBytes - _logBytesMin >= disk.Scale(LogOptions.CheckpointBytes)
            || (isIdle && logBytes - disk.Scale(LogOptions.CheckpointBytes) >= tailBytes)
            || _changed.Count > Math.Max(IdleChangedMax, isIdle ? 0 : changedMax);
        if (_isRunning || entryCount <= 0 || !isDue)
        {
            return;
        }

        (_index, _logBytesMin, _isRunning) = (applied, logBytes, true);
        foreach (var name in _changed)
        {
            _remaining.Enqueue(name);
        }

        _changed.Clear();
        _dropped.Clear();
    }

    /// <summary>The next step of the checkpoint, or null.</summary>
    /// <param name="isFree">Returns whether a step can acquire a file's lane now.</param>
    public WriteStep? Peek(Func<string, bool> isFree) =>
        !_isRunning || _isInStep ? null
        : _remaining.TryPeek(out var name) ? new WriteStep.Sync(name, isFree(name))
        : new WriteStep.Checkpoint(_index);

    /// <summary>Notes that the step returned by <see cref="Peek"/> has begun.</summary>
    public void BeginStep() => _isInStep = true;

    /// <summary>Notes that the current step has ended. If it failed, the node stops or a repair follows.</summary>
    public void EndStep() => (_isInStep, _isRunning) = (false, _remaining.TryDequeue(out _));

    /// <summary>Starts over after the files were opened. All files contain the given entry on disk.</summary>
    public void Restart(LogIndex index)
    {
        (_index, _isRunning) = (index, false);
        _changed.Clear();
        _dropped.Clear();
        _remaining.Clear();
    }
}
