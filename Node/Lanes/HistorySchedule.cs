using DistDb.Node.Cluster;
using DistDb.Node.Machine;
using DistDb.Node.Raft;

namespace DistDb.Node.Lanes;

/// <summary>Decides when entries are recorded in the query history. Part of the <see cref="WriteScheduler"/>; not thread safe.</summary>
internal sealed class HistorySchedule(LaneSet lanes, ReplicaPosition position, TimeProvider time)
{
    /// <summary>How long rows may wait: long enough for a hundred entries. A reader ends the wait.</summary>
    private static readonly TimeSpan _delay = TimeSpan.FromMilliseconds(100);

    // The entry up to which the history must be recorded, and when that index is next advanced.
    private LogIndex _due;
    private Deadline _advancesAt = time.DeadlineAfter(TimeSpan.Zero);
    private bool _isStopped;

    public void Restart(LogIndex index) => _due = index;

    public void Stop() => _isStopped = true;

    public void Sweep()
    {
        if (_advancesAt.HasPassed)
        {
            (_due, _advancesAt) = (lanes.Dispatched, time.DeadlineAfter(_delay));
        }
    }

    /// <summary>The step that is due, or null.</summary>
    /// <param name="isUrgent">Whether nothing may wait, because the node is stopping.</param>
    public WriteStep? Peek(bool isUrgent)
    {
        var (recorded, dispatched) = (lanes.Recorded, lanes.Dispatched);
        var isPossible = recorded < dispatched && !_isStopped && lanes.History.IsFree;
        return isPossible && (recorded < _due || isUrgent || position.IsAwaited(dispatched, lanes.History.Name))
            ? new WriteStep.Record(recorded.Next, dispatched)
            : null;
    }
}
