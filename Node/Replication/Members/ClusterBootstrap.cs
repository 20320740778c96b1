using DistDb.Node.Raft;
using DistDb.Node.Transport;

namespace DistDb.Node.Replication.Members;

/// <summary>
/// Decides when a node with a new log may vote. A log is new at the beginning of a cluster, but also if it was lost. In the second case,
/// the node no longer knows its earlier votes, and another vote could elect a leader that lacks acknowledged writes. It therefore first
/// asks the other nodes: a new cluster begins only if none of them has a history. Otherwise this node waits until the leader adds it.
/// </summary>
/// <param name="others">The other nodes of the new cluster.</param>
/// <param name="timeout">How long to wait for all nodes; after that, a majority is enough.</param>
internal sealed class ClusterBootstrap(IReadOnlyCollection<NodeId> others, TimeSpan timeout, TimeProvider time)
{
    private const long WarningAfterMs = 1000;

    private readonly long _started = time.GetTickMs();
    private long? _majorityMetAtMs;
    private bool _hasWarned;

    /// <summary>
    /// Whether to wait for the whole timeout after a majority has been reached. This leaves time to reach nodes that joined later, and may
    /// be the only ones with a history.
    /// </summary>
    public bool ExpectsMoreNodes { get; init; }

    /// <summary>Whether the node may vote from now on.</summary>
    /// <param name="identityOf">What each node reported about itself; null if it was not reached yet.</param>
    public bool IsNewCluster(Func<NodeId, PeerIdentity?> identityOf)
    {
        // A node that joins an existing cluster does not belong to this new one.
        var met = others.Select(identityOf).OfType<PeerIdentity>().Where(m => !m.IsJoining).ToList();
        if (met.Any(m => m.HasHistory) || met.Count + 1 < Quorum.Size(others.Count + 1))
        {
            return false;
        }

        var now = time.GetTickMs();
        _majorityMetAtMs ??= now;
        return ExpectsMoreNodes
            ? now - _majorityMetAtMs >= timeout.TotalMilliseconds
            : met.Count == others.Count || now - _started >= timeout.TotalMilliseconds;
    }

    /// <summary>Returns true once, if forming the cluster takes longer than it should when all nodes start together.</summary>
    public bool TakeWarning()
    {
        if (_hasWarned || time.GetTickMs() - _started < WarningAfterMs)
        {
            return false;
        }

        _hasWarned = true;
        return true;
    }

    /// <summary>The nodes that were not reached yet.</summary>
    public IReadOnlyList<NodeId> Missing(Func<NodeId, PeerIdentity?> identityOf) => [.. others.Where(o => identityOf(o) is null)];
}
