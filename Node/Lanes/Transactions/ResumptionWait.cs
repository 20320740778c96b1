using DistDb.Node.Cluster.Consensus;
using DistDb.Node.Machine;
using DistDb.Node.Raft;
using DistDb.Node.Transport;

namespace DistDb.Node.Lanes.Transactions;

/// <summary>
/// Keeps a new leader from executing writes until the other nodes have asked it for their write locks (docs/design/transactions.md).
/// Otherwise a writer that has waited for the write lock could overtake its holder, whose node is only a little slower. Thread safe.
/// </summary>
/// <param name="findPeers">
/// Returns the peers that should report their locks. Waiting for a peer that was silent before the election would only add a delay.
/// </param>
internal sealed class ResumptionWait(Func<IEnumerable<NodeId>> findPeers, TimeProvider time)
{
    /// <summary>A node that has just frozen or been cut off delays the first writes of a term by this much.</summary>
    private static readonly TimeSpan _waitMax = TimeSpan.FromMilliseconds(400);

    private readonly Lock _lock = new();
    private Dictionary<NodeId, Progress> _awaited = [];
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

    /// <summary>Begins the wait if this node has become the leader. The caller must then make the scheduler check its lanes.</summary>
    public void LeadershipChanged(Leadership leadership)
    {
        HashSet<NodeId> peers = leadership.IsLeader ? [.. findPeers()] : [];
        lock (_lock)
        {
            if (!leadership.Leads(_term))
            {
                // The previous leader has failed, unless it transferred leadership. Skip it, because a frozen node looks connected.
                peers.RemoveWhere(peer => peer == _lastLeader && !leadership.LeadsByTransfer);
                _awaited = peers.ToDictionary(peer => peer, _ => new Progress());
                (_term, _end) = (leadership.IsLeader ? leadership.Term : default, time.DeadlineAfter(_waitMax));
            }

            _lastLeader = leadership.Leader ?? _lastLeader;
        }
    }

    /// <summary>
    /// Counts a request that the leader has queued. Each node announces how many requests it sends, because messages can be lost.
    /// </summary>
    public void Received(NodeId node, LockRequest request)
    {
        if (!request.IsResumption && request.Action != LockAction.Announce)
        {
            return;
        }

        lock (_lock)
        {
            if (request.Term != _term || !_awaited.TryGetValue(node, out var progress))
            {
                return;
            }

            if (request.Action == LockAction.Announce)
            {
                progress.AnnouncedCount = request.Count;
            }
            else
            {
                progress.Arrived.Add(request.Lock);
            }
        }

        Sweep();
    }

    /// <summary>Ends the wait if it is complete, or has taken too long. Called every few dozen milliseconds.</summary>
    public void Sweep()
    {
        if (!IsWaiting)
        {
            return;
        }

        // A leader that has transferred leadership usually stops right afterwards.
        HashSet<NodeId> reachable = [.. findPeers()];
        lock (_lock)
        {
            var isComplete = _awaited.All(node => node.Value.Arrived.Count >= node.Value.AnnouncedCount || !reachable.Contains(node.Key));
            if (_awaited.Count == 0 || !(_end.HasPassed || isComplete))
            {
                return;
            }

            _awaited.Clear();
        }

        Ended?.Invoke();
    }

    /// <summary>What a node has sent in the current term.</summary>
    private sealed class Progress
    {
        /// <summary>The number of locks that the node resumes; null until its announcement has arrived.</summary>
        public int? AnnouncedCount { get; set; }

        /// <summary>The ids of the locks whose requests have arrived. A request may be repeated.</summary>
        public HashSet<Guid> Arrived { get; } = [];
    }
}
