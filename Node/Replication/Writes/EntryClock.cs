using DistDb.Node.Raft;
using DistDb.Node.Replication.Consensus;
using DistDb.Node.Replication.Members;
using DistDb.Node.Transport;

namespace DistDb.Node.Replication.Writes;

/// <summary>The time of new log entries: the median of the voters' clocks (<see cref="ClockSkewLimiter"/>).</summary>
internal sealed class EntryClock(NodeId self, MemberDirectory directory, IPeerTransport transport, TimeProvider time)
{
    /// <summary>
    /// The results of <see cref="Read"/> on two sound nodes differ by at most this, because they hear the clocks with delays.
    /// </summary>
    public const long SkewMaxMs = 1000;

    private readonly ClockSkewLimiter _clocks = new();
    private readonly Lock _lock = new();

    /// <summary>Stores a peer's clock reading, in milliseconds since 1970 UTC.</summary>
    public void Receive(NodeId peer, long clockMs) => _clocks.Receive(peer, clockMs, time.GetTickMs());

    /// <summary>The time for the next entry, in milliseconds since 1970 UTC. Thread safe.</summary>
    /// <param name="lastMs">The last entry's time; the result is not earlier.</param>
    public long Next(long lastMs)
    {
        var others = FindOtherVoters();
        lock (_lock)
        {
            return _clocks.Next(lastMs, time.GetUtcNow().ToUnixTimeMilliseconds(), others, time.GetTickMs());
        }
    }

    /// <summary>Like <see cref="Next"/>, on any node, and without an effect on later entries.</summary>
    public long Read(long lastMs) => Math.Max(lastMs, Median(lastMs));

    /// <summary>How far the last entry's time is ahead of the voters' clocks; zero if it is not.</summary>
    public TimeSpan MeasureLead(long lastMs) => TimeSpan.FromMilliseconds(Math.Max(0, lastMs - Median(lastMs)));

    /// <summary>Whether a time from another node is not too far ahead.</summary>
    public bool IsPlausible(long timeMs) => timeMs <= Read(0) + SkewMaxMs;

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
