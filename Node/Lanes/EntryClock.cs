using DistDb.Node.Cluster.Consensus;
using DistDb.Node.Cluster.Members;
using DistDb.Node.Commands;
using DistDb.Node.Engine;
using DistDb.Node.Machine;
using DistDb.Node.Raft;
using DistDb.Node.Transport;

namespace DistDb.Node.Lanes;

/// <summary>The time of new log entries: the median of the voters' clocks (<see cref="ClockSkewLimiter"/>).</summary>
internal sealed class EntryClock(NodeId self, MemberDirectory directory, IPeerTransport transport, LogTime log, TimeProvider time)
{
    /// <summary>
    /// The most that the results of <see cref="Read"/> differ between two healthy nodes, because clock readings reach them with a delay.
    /// </summary>
    public const long SkewMaxMs = 1000;

    private readonly ClockSkewLimiter _clocks = new();
    private readonly Lock _lock = new();
    private long _resetIndex;

    // The difference between the log's time and the monotonic clock. It is constant unless the clocks jump.
    private long _steadyOffsetMs = time.GetUtcNow().ToUnixTimeMilliseconds() - time.GetTickMs();

    /// <summary>
    /// See <see cref="WriteBatch.SteadySinceMs"/>; valid after <see cref="Next"/>. The time before the node's start may be a jump.
    /// </summary>
    public long SteadySinceMs { get; private set; } = time.GetUtcNow().ToUnixTimeMilliseconds();

    /// <summary>The milliseconds by which the log's time is ahead of the voters' clocks; 0 if it is not.</summary>
    public long LeadMs => Math.Max(0, log.Current.LastMs - ResetMs);

    /// <summary>
    /// The time to which the log is reset, in milliseconds since 1970 UTC. If the median is uncertain, this is the latest candidate.
    /// </summary>
    public long ResetMs => Median(log.Current.LastMs);

    /// <summary>Stores a peer's clock reading, in milliseconds since 1970 UTC.</summary>
    public void Receive(NodeId peer, long clockMs) => _clocks.Receive(peer, clockMs, time.GetTickMs());

    /// <summary>The time for the next entry, in milliseconds since 1970 UTC. Thread safe.</summary>
    /// <param name="earliestMs">A lower bound for the result. The result is also never earlier than the log's time.</param>
    public long Next(long earliestMs = 0)
    {
        var others = FindOtherVoters();
        lock (_lock)
        {
            var lastMs = Math.Max(earliestMs, ReadLog());
            var tickMs = time.GetTickMs();
            var nextMs = _clocks.Next(lastMs, time.GetUtcNow().ToUnixTimeMilliseconds(), others, tickMs);
            if (Math.Abs(nextMs - tickMs - _steadyOffsetMs) > LogTime.LeadMaxMs)
            {
                (_steadyOffsetMs, SteadySinceMs) = (nextMs - tickMs, nextMs);
            }

            return nextMs;
        }
    }

    /// <summary>Like <see cref="Next"/>, on any node, and without an effect on later entries.</summary>
    public long Read(long lastMs) => Math.Max(lastMs, Median(lastMs));

    /// <summary>Whether a time from another node is not too far ahead.</summary>
    public bool IsPlausible(long timeMs) => timeMs <= Read(0) + SkewMaxMs;

    /// <summary>Whether a leader may have handed out a time since the last reset, for example with the write lock.</summary>
    public bool MayBeGranted(long timeMs)
    {
        long latestMs;
        lock (_lock)
        {
            latestMs = Math.Max(ReadLog(), _clocks.LastMs);
        }

        return timeMs <= latestMs || timeMs <= Read(latestMs) + LogTime.LeadMaxMs;
    }

    /// <summary>Returns the log's time. After a reset, forgets the times that this node has issued. The caller holds the lock.</summary>
    private long ReadLog()
    {
        var (lastMs, resetIndex) = log.Current;
        if (resetIndex != _resetIndex)
        {
            _resetIndex = resetIndex;
            _clocks.Forget();
        }

        return lastMs;
    }

    private long Median(long lastMs) =>
        _clocks.Median(lastMs, time.GetUtcNow().ToUnixTimeMilliseconds(), FindOtherVoters(), time.GetTickMs());

    private NodeId[] FindOtherVoters()
    {
        NodeId[] others = [.. directory.Membership.Voters.Where(v => v != self)];
        foreach (var voter in others.Where(v => !_clocks.Knows(v)))
        {
            // A leader has connected to a majority, but some nodes may not have reported since.
            if (transport.IdentityOf(voter) is { } identity)
            {
                _clocks.Receive(voter, identity.ClockMs, time.GetTickMs() - (long)time.GetElapsedTime(identity.ReadAt).TotalMilliseconds);
            }
        }

        return others;
    }
}
