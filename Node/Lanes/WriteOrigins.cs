using DistDb.Node.Commands;
using DistDb.Node.Machine;
using DistDb.Node.Raft;

namespace DistDb.Node.Lanes;

/// <summary>
/// On the leader, counts where writes come from, to find a node that should lead instead. Transactions with the write lock take turns, and
/// a follower's turn lasts a round trip longer than the leader's, so their rate depends on which node leads. Other writes overlap, and are
/// no reason for an election. Thread safe.
/// </summary>
internal sealed class WriteOrigins(TimeProvider time)
{
    /// <summary>The length of each count. Shorter bursts do not repay the pause of an election.</summary>
    private const long PeriodMs = 5000;

    /// <summary>With fewer commits in a period, their transactions hardly wait for each other.</summary>
    private const int LockedCountMin = 250;

    /// <summary>The other nodes' writes must be too few to matter, since they do not gain from the change.</summary>
    private const double ShareMin = 0.9;

    /// <summary>How long this node refrains from a second choice, so that a load which moves around causes few elections.</summary>
    private const long PauseMs = 300_000;

    private readonly Lock _lock = new();
    private readonly Dictionary<int, (int All, int Locked)> _counts = [];
    private long _countedSinceMs = time.GetTickMs();
    private long _pausedUntilMs = long.MinValue;

    public void Add(WriteCommand write)
    {
        lock (_lock)
        {
            var (all, locked) = _counts.GetValueOrDefault(write.Id.Node);
            _counts[write.Id.Node] = (all + 1, locked + (write.Commit?.Lock is null ? 0 : 1));
        }
    }

    /// <summary>At the end of a period, returns the node that has sent nearly all writes, if enough of them have held the lock.</summary>
    /// <param name="mayLead">Whether leadership can be transferred to a node now.</param>
    public NodeId? Choose(Func<NodeId, bool> mayLead)
    {
        var now = time.GetTickMs();
        if (now - _countedSinceMs < PeriodMs)
        {
            return null;
        }

        NodeId? busiest;
        lock (_lock)
        {
            var total = _counts.Values.Sum(count => count.All);
            busiest = _counts
                .Where(node => node.Value.Locked >= LockedCountMin && node.Value.All >= ShareMin * total)
                .Select(node => (NodeId?)new NodeId(node.Key))
                .FirstOrDefault();
            _counts.Clear();
        }

        _countedSinceMs = now;
        if (busiest is not { } chosen || now < _pausedUntilMs || !mayLead(chosen))
        {
            return null;
        }

        _pausedUntilMs = now + PauseMs;
        return chosen;
    }
}
