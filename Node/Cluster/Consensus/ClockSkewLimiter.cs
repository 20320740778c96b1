using System.Collections.Concurrent;
using DistDb.Node.Database.Writes;
using DistDb.Node.Raft;

namespace DistDb.Node.Cluster.Consensus;

/// <summary>
/// The time of log entries: the median of the voters' clocks, so a single wrong clock has no effect, even the leader's. It never goes
/// backwards. If the log is ahead of the median (clocks were set back, or a majority was wrong), its time runs at a tenth of the normal
/// speed until the median has caught up. Thread safe, except that <see cref="Next"/> must be called on one thread.
/// </summary>
internal sealed class ClockSkewLimiter
{
    /// <summary>If it is uncertain which clock is the median, a clock that is behind the log by more than this is ignored.</summary>
    public const long BehindMaxMs = 60_000;

    /// <summary>While the log is ahead of the median, its time advances by 1 ms per this many milliseconds.</summary>
    public const int SlowDown = 10;

    /// <summary>A delayed report makes a clock look slow, so the highest reading within this time is used.</summary>
    public const long BestReportMs = 5000;

    /// <summary>Connections are closed after this long without a message, so a clock that looks slower than this was set back.</summary>
    public const long DelayMaxMs = 3000;

    private readonly ConcurrentDictionary<NodeId, Reading> _readings = [];
    private long _lastAtMs;

    /// <summary>The last result of <see cref="Next"/>; 0 if there is none.</summary>
    public long LastMs { get; private set; }

    /// <summary>Forgets the earlier results of <see cref="Next"/>, because the log's time was reset.</summary>
    public void Forget() => LastMs = 0;

    /// <summary>Whether a node's clock has been reported. A node that stopped responding keeps its last reading.</summary>
    public bool Knows(NodeId peer) => _readings.ContainsKey(peer);

    /// <summary>Stores a peer's clock reading.</summary>
    /// <param name="clockMs">Its clock, in milliseconds since 1970 UTC.</param>
    /// <param name="nowMs">When the report arrived, on this node's monotonic clock.</param>
    public void Receive(NodeId peer, long clockMs, long nowMs)
    {
        if (clockMs is >= 0 and <= DatabaseWriter.TimeMsMax)
        {
            var reading = new Reading(clockMs - nowMs, nowMs);
            _readings.AddOrUpdate(peer, reading, (_, known) => IsDelayed(reading, known) ? known : reading);
        }
    }

    /// <summary>The time for the next entry, in milliseconds since 1970 UTC.</summary>
    /// <param name="logMs">The last entry's time.</param>
    /// <param name="otherVoters">All voters except this node.</param>
    /// <param name="nowMs">This node's monotonic clock.</param>
    public long Next(long logMs, long ownMs, IReadOnlyCollection<NodeId> otherVoters, long nowMs)
    {
        var slowed = LastMs + ((nowMs - _lastAtMs) / SlowDown);
        LastMs = Math.Max(Math.Max(logMs, slowed), Median(logMs, ownMs, otherVoters, nowMs));
        _lastAtMs = nowMs;
        return LastMs;
    }

    /// <summary>
    /// The median clock. With an even number of voters, or if voters have not reported since this node's start, several clocks may be the
    /// median. Then the earliest that is not behind the log is used, because time can be corrected forwards later, but not backwards.
    /// </summary>
    public long Median(long logMs, long ownMs, IReadOnlyCollection<NodeId> otherVoters, long nowMs)
    {
        List<long> clocks = [ownMs];
        foreach (var voter in otherVoters)
        {
            if (_readings.TryGetValue(voter, out var reading))
            {
                clocks.Add(Math.Clamp(reading.Offset + nowMs, 0, DatabaseWriter.TimeMsMax));
            }
        }

        clocks.Sort();
        var voterCount = otherVoters.Count + 1;
        var unknownCount = voterCount - clocks.Count;
        var first = Math.Max(((voterCount - 1) / 2) - unknownCount, 0);
        var last = Math.Min(voterCount / 2, clocks.Count - 1);
        while (first < last && clocks[first] + BehindMaxMs < logMs)
        {
            first++;
        }

        return clocks[first];
    }

    private static bool IsDelayed(Reading reading, Reading known) =>
        reading.Offset < known.Offset
        && reading.Offset >= known.Offset - DelayMaxMs
        && reading.ReceivedAtMs <= known.ReceivedAtMs + BestReportMs;

    /// <param name="Offset">The reported clock minus this node's monotonic clock.</param>
    /// <param name="ReceivedAtMs">When it was reported, on the monotonic clock.</param>
    private readonly record struct Reading(long Offset, long ReceivedAtMs);
}
