using DistDb.Node.Raft;

namespace DistDb.Node.Replication.Writes;

/// <summary>
/// Decides when the databases are compacted and synced. A checkpoint lets the log be truncated, and leaves few files to examine at a start.
/// Part of the <see cref="WriteScheduler"/>; not thread safe.
/// </summary>
/// <param name="log">How much the log may grow between two checkpoints.</param>
/// <param name="changedMax">How many databases may change between two checkpoints.</param>
/// <param name="time">The clock.</param>
internal sealed class MaintenanceSchedule(LogOptions log, int changedMax, TimeProvider time)
{
    /// <summary>An idle node syncs its databases if more than this many have changed.</summary>
    public const int IdleChangedMax = 16;

    /// <summary>A checkpoint syncs databases for this long, and then leaves as much time to other work.</summary>
    public static readonly TimeSpan CheckpointStep = TimeSpan.FromMilliseconds(10);

    /// <summary>How often to look for databases with many free pages.</summary>
    public static readonly TimeSpan CompactionInterval = TimeSpan.FromSeconds(2);

    /// <summary>Time between the steps of a compaction, so that they use at most a tenth of the loop's time.</summary>
    private static readonly TimeSpan _compactionPause = TimeSpan.FromMilliseconds(50);

    private Deadline _compaction = time.DeadlineAfter(CompactionInterval);
    private Deadline _checkpointPause = time.DeadlineAfter(TimeSpan.Zero);

    // The last applied entry at the last look for free pages, and whether there was none between the last two looks.
    private LogIndex _compactedAt;
    private bool _isIdle;

    // The last applied entry when the last checkpoint began, and the smallest size of the log since then.
    private LogIndex? _checkpointedAt;
    private long _logBytesMin;

    /// <summary>The step that is due, or null. No entry is open.</summary>
    public WriteStep? Take(in WriterState writer)
    {
        if (_compaction.HasPassed)
        {
            (_isIdle, _compactedAt) = (_compactedAt == writer.Applied, writer.Applied);
            return new WriteStep.Compact();
        }

        _checkpointedAt ??= writer.Applied;
        _logBytesMin = Math.Min(_logBytesMin, writer.LogBytes);
        if (writer.IsCheckpointing)
        {
            return _checkpointPause.HasPassed ? new WriteStep.Checkpoint() : null;
        }

        // If a long read prevents a checkpoint, it is not repeated until the next one is due.
        var entryCount = writer.Applied - _checkpointedAt.Value;
        var isDue =
            entryCount >= Math.Max(1, Math.Min(log.CheckpointEntries, log.TailEntriesMax))
            || (entryCount > 0 && writer.LogBytes - _logBytesMin >= LogOptions.CheckpointBytes)
            || writer.ChangedCount > Math.Max(IdleChangedMax, _isIdle && _compactedAt == writer.Applied ? 0 : changedMax);
        if (!isDue)
        {
            return null;
        }

        (_checkpointedAt, _logBytesMin) = (writer.Applied, writer.LogBytes);
        return new WriteStep.Checkpoint();
    }

    /// <summary>The time until a step is due if no entry is applied.</summary>
    public TimeSpan DueIn(in WriterState writer) =>
        (writer.IsCheckpointing ? _compaction.Earlier(_checkpointPause) : _compaction).Remaining;

    /// <summary>A step of the compaction has ended.</summary>
    /// <param name="isBusy">Whether it found something to do.</param>
    public void Compacted(bool isBusy) => _compaction = time.DeadlineAfter(isBusy ? _compactionPause : CompactionInterval);

    /// <summary>A step of a checkpoint has ended.</summary>
    public void Checkpointed() => _checkpointPause = time.DeadlineAfter(CheckpointStep);

    /// <summary>The files were replaced, so they need no checkpoint.</summary>
    public void Reset() => _checkpointedAt = null;
}
