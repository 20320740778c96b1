using DistDb.Node.Raft;
using DistDb.Node.Replication.Consensus;
using DistDb.Node.Replication.Members;
using DistDb.Node.Transport;

namespace DistDb.Node.Replication.Writes;

/// <summary>The time of new log entries: the median of the voters' clocks (<see cref="ClockSkewLimiter"/>).</summary>
internal sealed class EntryClock(NodeId self, MemberDirectory directory, IPeerTransport transport, TimeProvider time)
{
    private readonly ClockSkewLimiter _clocks = new();
    private readonly Lock _lock = new();

    /// <summary>Stores a peer's clock reading, in milliseconds since 1970 UTC.</summary>
    public void Receive(NodeId peer, long clockMs) => _clocks.Receive(peer, clockMs, time.GetTickMs());

    /// <summary>The time for the next entry, in milliseconds since 1970 UTC. Thread safe.</summary>
    /// <param name="lastMs">The last entry's time; the result is not earlier.</param>
    public long Next(long lastMs)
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

        lock (_lock)
        {
            return _clocks.Next(lastMs, time.GetUtcNow().ToUnixTimeMilliseconds(), others, time.GetTickMs());
        }
    }
}
