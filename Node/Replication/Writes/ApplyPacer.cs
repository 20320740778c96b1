using DistDb.Node.Raft;
using DistDb.Node.Replication.Reads;

namespace DistDb.Node.Replication.Writes;

/// <summary>
/// Lets a follower without active clients collect entries, so that they share one SQLite commit (ADR 34). The entries are already in its
/// log. A client that needs them ends the delay. Thread safe.
/// </summary>
/// <param name="applied">The last applied entry, and the requests that wait for a later one.</param>
/// <param name="hasOwnWrites">Whether clients of this node wait for writes.</param>
internal sealed class ApplyPacer(AppliedIndexWaiter applied, Func<bool> hasOwnWrites, TimeProvider time)
{
    /// <summary>Long enough for a dozen entries of a single client.</summary>
    public static readonly TimeSpan Delay = TimeSpan.FromMilliseconds(10);

    /// <summary>Entries are delayed only after this many have followed each other closely, without a read.</summary>
    public const int StreakMin = 8;

    private readonly Lock _lock = new();
    private long _appliedAt;
    private long _streak;
    private LogIndex _delayed;

    /// <summary>
    /// Returns how long the entries up to <paramref name="committed"/> should wait, and remembers them for <see cref="CatchUpAsync"/>. Zero
    /// if they should be applied now. More entries do not extend the delay.
    /// </summary>
    public TimeSpan DelayOf(LogIndex committed)
    {
        lock (_lock)
        {
            var remaining = Delay - time.GetElapsedTime(_appliedAt);
            if (_streak < StreakMin || remaining <= TimeSpan.Zero || HasClients(committed))
            {
                return TimeSpan.Zero;
            }

            _delayed = committed;
            return remaining;
        }
    }

    /// <summary>Notes that entries were applied from the log.</summary>
    /// <param name="isBehind">Whether more entries were due, but did not fit.</param>
    public void Applied(long count, bool isBehind)
    {
        lock (_lock)
        {
            var followsClosely = time.GetElapsedTime(_appliedAt) < 2 * Delay;
            _streak = isBehind ? 0 : count + (followsClosely ? _streak : 0);
            _appliedAt = time.GetTimestamp();
        }
    }

    /// <summary>
    /// Ends the delay before a read, so that it sees what it would have seen without one. Waits for the delayed entries, but at most for
    /// <see cref="Delay"/>, because a local read must not wait for a long write.
    /// </summary>
    public async Task CatchUpAsync()
    {
        LogIndex delayed;
        lock (_lock)
        {
            (delayed, _streak) = (_delayed, 0);
        }

        if (delayed > applied.Index)
        {
            using var timeout = new CancellationTokenSource(Delay, time);
            await applied.WaitForAsync(delayed, timeout.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            lock (_lock)
            {
                // If they are still being applied, later reads need not wait again.
                _delayed = _delayed == delayed ? LogIndex.Zero : _delayed;
            }
        }
    }

    /// <summary>Whether clients wait for the entries, or have just been answered.</summary>
    private bool HasClients(LogIndex committed) => applied.IsAwaited(committed) || hasOwnWrites() || applied.Answered > applied.Index;
}
