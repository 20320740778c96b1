using DistDb.Node.Raft;

namespace DistDb.Node.Replication.Writes;

/// <summary>
/// Lets a follower without active clients collect several entries and apply them in one SQLite commit, which saves work (ADR 10). The delay
/// puts no data at risk, because the entries are already in the follower's log, and it ends as soon as a client needs them. This class is
/// part of the <see cref="WriteScheduler"/>, and is not thread safe.
/// </summary>
/// <param name="position">The last applied entry, and the requests that wait for a later one.</param>
/// <param name="hasOwnWrites">Whether clients of this node wait for writes.</param>
internal sealed class ApplyPacer(ReplicaPosition position, Func<bool> hasOwnWrites, TimeProvider time)
{
    /// <summary>Long enough for a dozen entries of a single client.</summary>
    public static readonly TimeSpan Delay = TimeSpan.FromMilliseconds(10);

    /// <summary>Entries are delayed only after this many have followed each other closely, without a read.</summary>
    public const int StreakMin = 8;

    private long _appliedAt;
    private long _streak;
    private LogIndex _delayed;
    private (LogIndex Index, Deadline Deadline) _catchUp;

    /// <summary>
    /// Returns how long the entries up to <paramref name="committed"/> should wait, and remembers them for <see cref="EndDelay"/>. Zero if
    /// they should be applied now. More entries do not extend the delay.
    /// </summary>
    public TimeSpan DelayOf(LogIndex committed)
    {
        var remaining = Delay - time.GetElapsedTime(_appliedAt);
        if (_streak < StreakMin || remaining <= TimeSpan.Zero || position.IsAwaited(committed) || hasOwnWrites())
        {
            return TimeSpan.Zero;
        }

        _delayed = committed;
        return remaining;
    }

    /// <summary>Notes that entries were handed to their lanes.</summary>
    /// <param name="isBehind">Whether more entries were due, but did not fit.</param>
    public void Dispatched(long count, bool isBehind)
    {
        var followsClosely = time.GetElapsedTime(_appliedAt) < 2 * Delay;
        _streak = isBehind ? 0 : count + (followsClosely ? _streak : 0);
        _appliedAt = time.GetTimestamp();
    }

    /// <summary>Ends a follower's delay before a read, so that the read sees what it would have seen without one.</summary>
    /// <param name="lane">The database that is read; null for all.</param>
    /// <returns>The entry that the read should wait for, and until when: a local read must not wait for a long write. Null if there is
    /// none.</returns>
    public (LogIndex Index, Deadline Deadline)? EndDelay(string? lane)
    {
        _streak = 0;
        if (_delayed <= position.Applied || _delayed <= position.AppliedOf(lane))
        {
            return null;
        }

        _catchUp = _catchUp.Index == _delayed ? _catchUp : (_delayed, time.DeadlineAfter(Delay));
        return _catchUp.Deadline.HasPassed ? null : _catchUp;
    }
}
