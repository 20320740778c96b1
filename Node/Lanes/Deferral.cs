using DistDb.Node.Machine;
using DistDb.Node.Raft;

namespace DistDb.Node.Lanes;

/// <summary>
/// The entries that a follower leaves in the log for a while, so that they share one commit of their database (docs/design/lanes.md). A
/// deferred lane is simply not a candidate for a step, so any event that concerns it ends the wait. Part of the
/// <see cref="WriteScheduler"/>; not thread safe.
/// </summary>
internal sealed class Deferral(LogTraffic traffic, TimeProvider time)
{
    /// <summary>
    /// The longest that an entry waits. With hundreds of tenants, it takes this long for each to accumulate a dozen entries.
    /// </summary>
    public static readonly TimeSpan Delay = TimeSpan.FromSeconds(5);

    /// <summary>
    /// A database defers no entries if a client has needed it within this time, because the next client would have to wait for them.
    /// </summary>
    public static readonly TimeSpan DemandTime = TimeSpan.FromSeconds(1);

    /// <summary>
    /// An entry that took the leader this long is not deferred, because a commit adds little to its cost. This limits the work that a lane
    /// defers, and that its next read waits for, to about a quarter of a second.
    /// </summary>
    public static readonly TimeSpan EntryTimeMax = TimeSpan.FromMilliseconds(2);

    /// <summary>For entries of this size, the cost of a commit no longer matters.</summary>
    private const int BytesMax = 64 << 10;

    /// <summary>
    /// How far the log may advance while entries are deferred: 8,192 small entries. This limits the work that remains after the last write,
    /// and the work that a new leader must catch up on.
    /// </summary>
    private const int DistanceBytesMax = 8192 * LogTraffic.EntryBytesMin;

    /// <summary>Entries that are still not applied this long after the deferral has ended count as replication lag.</summary>
    private static readonly TimeSpan _applyMax = TimeSpan.FromSeconds(1);

    private readonly Deadline _end = time.DeadlineAfter(Delay);
    private readonly long _endBytes = traffic.Bytes + DistanceBytesMax;
    private long _bytes;
    private Deadline? _lateAt;

    /// <summary>The last deferred entry.</summary>
    public LogIndex Last { get; private set; }

    /// <summary>Whether the entries have waited long enough, or no more are to be expected.</summary>
    public bool IsDue => _end.HasPassed || traffic.Bytes >= _endBytes || !traffic.IsBusy;

    /// <summary>Whether the entries should be in the file by now, so that they count as lag.</summary>
    public bool IsLate => _lateAt is { HasPassed: true };

    /// <summary>Adds an entry. Returns whether the deferral may continue.</summary>
    public bool TryAdd(Entry entry)
    {
        Last = _lateAt is null ? entry.Index : Last;
        return _lateAt is null && (_bytes += entry.Data.Length) < BytesMax;
    }

    /// <summary>Ends the deferral. Further calls do nothing.</summary>
    /// <returns>When the entries begin to count as lag.</returns>
    public Deadline End() => _lateAt ??= time.DeadlineAfter(_applyMax);
}

/// <summary>How many entries the lanes receive. Part of the <see cref="WriteScheduler"/>; not thread safe.</summary>
internal sealed class LogTraffic(TimeProvider time)
{
    /// <summary>Each entry counts as at least this many bytes, because it has a fixed cost.</summary>
    public const int EntryBytesMin = 512;

    /// <summary>The log is busy after this many entries without a <see cref="Pause"/>. Fewer are not worth a delay.</summary>
    public const int BusyCountMin = 64;

    /// <summary>This long after the last write, or after the failure of the leader, a follower applies all its entries.</summary>
    public static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(100);

    private long _countSincePause;
    private long _lastAt;

    /// <summary>The size of all entries so far.</summary>
    public long Bytes { get; private set; }

    /// <summary>Whether more entries are likely to follow at once.</summary>
    public bool IsBusy => _countSincePause >= BusyCountMin && time.GetElapsedTime(_lastAt) < Pause;

    public void Add(Entry entry)
    {
        _countSincePause = time.GetElapsedTime(_lastAt) < Pause ? _countSincePause + 1 : 1;
        (_lastAt, Bytes) = (time.GetTimestamp(), Bytes + Math.Max(entry.Data.Length, EntryBytesMin));
    }
}
