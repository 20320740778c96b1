using DistDb.Node.Raft;
using DistDb.Node.Replication.Consensus;

namespace DistDb.Node.Replication.Transactions;

/// <summary>
/// Keeps a new leader from executing writes until the other nodes have sent it their open transactions (docs/adr/0055). Otherwise a writer
/// that has waited for the write lock could overtake its holder, whose node is only a little slower. Thread safe.
/// </summary>
/// <param name="findPeers">Returns the connected peers that would report.</param>
/// <param name="time">The clock.</param>
internal sealed class ResumptionWait(Func<IEnumerable<NodeId>> findPeers, TimeProvider time)
{
    /// <summary>A node that is frozen or cut off delays the first writes of each term by this much.</summary>
    private static readonly TimeSpan _waitMax = TimeSpan.FromMilliseconds(400);

    private readonly Lock _lock = new();
    private HashSet<NodeId> _awaited = [];
    private NodeId? _lastLeader;
    private Term _term;
    private Deadline _end;

    /// <summary>Raised when <see cref="IsWaiting"/> has become false.</summary>
    public event Action? Ended;

    /// <summary>Whether this node leads, and must not execute writes yet.</summary>
    public bool IsWaiting
    {
        get
        {
            lock (_lock)
            {
                return _awaited.Count > 0;
            }
        }
    }

    /// <summary>Begins the wait if this node has become the leader. The caller must then have the scheduler look at its lanes.</summary>
    public void LeadershipChanged(Leadership leadership)
    {
        HashSet<NodeId> peers = leadership.IsLeader ? [.. findPeers()] : [];
        lock (_lock)
        {
            if (!leadership.Leads(_term))
            {
                // The previous leader has usually failed, or is stopping.
                peers.RemoveWhere(peer => peer == _lastLeader);
                (_awaited, _term, _end) = (peers, leadership.IsLeader ? leadership.Term : default, time.DeadlineAfter(_waitMax));
            }

            _lastLeader = leadership.Leader ?? _lastLeader;
        }
    }

    /// <summary>A node has sent all its transactions to the leader of a term.</summary>
    public void Reported(NodeId node, Term term) => StopAwaiting(peer => peer == node && term == _term);

    /// <summary>Ends a wait that has taken too long. Called every few dozen milliseconds.</summary>
    public void Sweep() => StopAwaiting(_ => _end.HasPassed);

    private void StopAwaiting(Predicate<NodeId> which)
    {
        lock (_lock)
        {
            if (_awaited.RemoveWhere(which) == 0 || _awaited.Count > 0)
            {
                return;
            }
        }

        Ended?.Invoke();
    }
}
