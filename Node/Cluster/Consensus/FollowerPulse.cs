using System.Collections.Concurrent;
using DistDb.Node.Raft;

namespace DistDb.Node.Cluster.Consensus;

/// <summary>
/// Tracks how long it has been since each follower responded to the leader. It counts ticks of the Raft loop, not time, so that a leader
/// whose process was suspended reads its followers' messages before it judges them. Only <see cref="TicksSilent"/> is thread safe.
/// </summary>
internal sealed class FollowerPulse
{
    private readonly ConcurrentDictionary<NodeId, (long AtTick, long PartCount)> _last = [];
    private long _ticks;
    private long _begunAt;

    /// <summary>Starts a new term as the leader.</summary>
    public void Begin()
    {
        _last.Clear();
        Volatile.Write(ref _begunAt, _ticks);
    }

    public void Tick(int count) => Volatile.Write(ref _ticks, _ticks + count);

    /// <summary>A follower responded.</summary>
    public void Receive(NodeId follower) => _last[follower] = (_ticks, _last.GetValueOrDefault(follower).PartCount);

    /// <summary>
    /// Records how many parts of a follower's large message have arrived since the start. Its responses are queued behind that message.
    /// </summary>
    public void ReceiveParts(NodeId follower, long count)
    {
        if (_last.GetValueOrDefault(follower).PartCount != count)
        {
            _last[follower] = (_ticks, count);
        }
    }

    /// <summary>Ticks since a follower's last response, or since this node became the leader.</summary>
    public long TicksSilent(NodeId follower) =>
        Volatile.Read(ref _ticks) - (_last.TryGetValue(follower, out var last) ? last.AtTick : Volatile.Read(ref _begunAt));
}
