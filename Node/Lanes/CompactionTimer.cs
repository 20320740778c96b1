using DistDb.Node.Machine;

namespace DistDb.Node.Lanes;

/// <summary>Decides when a <see cref="Lane"/>'s database is examined for free pages. Not thread safe.</summary>
internal sealed class CompactionTimer(TimeProvider time)
{
    /// <summary>How long after a change a database is examined.</summary>
    public static readonly TimeSpan Delay = TimeSpan.FromSeconds(2);

    /// <summary>Time between the steps of a compaction, so that they use at most a tenth of their lane's time.</summary>
    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(50);

    // Null if the database has not changed since it was last examined.
    private Deadline? _next;

    public bool IsSet => _next is not null;

    public bool IsDue => _next is { HasPassed: true };

    /// <summary>Whether the lane has been used since the timer was set. If not, its database releases its cache.</summary>
    public bool IsLaneBusy { get; private set; }

    public void NoteUsed()
    {
        IsLaneBusy = IsSet;
        _next ??= time.DeadlineAfter(Delay);
    }

    /// <summary>Sets the timer although the database may not have changed.</summary>
    /// <param name="isUrgent">Whether a client is waiting. If so, the usual delay after a change is skipped.</param>
    public void Request(bool isUrgent) => _next = (isUrgent ? null : _next) ?? time.DeadlineAfter(TimeSpan.Zero);

    public void EndStep(bool hadWork)
    {
        _next =
            hadWork ? time.DeadlineAfter(_pause)
            : IsLaneBusy ? time.DeadlineAfter(Delay)
            : null;
        IsLaneBusy &= hadWork;
    }
}
