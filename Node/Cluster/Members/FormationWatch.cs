using DistDb.Node.Cluster.Consensus;
using DistDb.Node.Machine;
using DistDb.Node.Raft;
using DistDb.Node.Storage;
using DistDb.Node.Transport;

namespace DistDb.Node.Cluster.Members;

/// <summary>
/// Decides when a node with a new log may vote, and logs what it waits for. A log is new at the beginning of a cluster, but also if it was
/// lost. In the second case, the node has forgotten its earlier votes, and another vote could elect a leader that lacks acknowledged
/// writes. A new cluster therefore begins only if all of its nodes report that they have no history. A majority is not enough, because the
/// missing node may be the one with the data, and would then continue as a second cluster.
/// </summary>
internal sealed partial class FormationWatch(
    ReplicationOptions options,
    ClusterSettings cluster,
    RaftStorage storage,
    MemberDirectory directory,
    OwnMembership own,
    FounderMark founder,
    RaftLoop raft,
    IPeerTransport transport,
    TimeProvider time,
    ILogger logger
)
{
    /// <summary>Nodes that start together meet sooner, and their logs should not mention the wait.</summary>
    private const long QuietMs = 1000;

    private readonly long _startedAtMs = time.GetTickMs();
    private long? _allMetAtMs;
    private string? _loggedMissing;
    private bool _hasLoggedCluster;

    /// <summary>Whether nodes that joined later may be the only ones with a history. None can have a brand-new secret.</summary>
    private bool ExpectsMoreNodes => cluster.HasSeeds || (FoundsAlone(cluster, options) && !cluster.HasNewSecret);

    /// <summary>Called every few dozen milliseconds.</summary>
    public void Sweep()
    {
        if (!storage.IsVotingSuspended || cluster.IsJoining)
        {
            return;
        }

        // In this order, because a node that connects between the two calls must not count as met before its history is seen.
        var missing = own.MissingFounders;
        var now = time.GetTickMs();
        if (transport.HasMetCluster)
        {
            own.Sweep();
            if (!own.IsMember && !_hasLoggedCluster)
            {
                _hasLoggedCluster = true;
                LogClusterExists();
            }
        }
        else if (missing.Count > 0)
        {
            var names = string.Join(" and ", missing.Select(Describe));
            if (now - _startedAtMs >= QuietMs && names != _loggedMissing && storage.LastIndex == LogIndex.Zero)
            {
                _loggedMissing = names;
                LogForming(names);
            }
        }
        else if (!ExpectsMoreNodes || now - (_allMetAtMs ??= now) >= options.SearchTime.TotalMilliseconds)
        {
            if (FoundsAlone(cluster, options))
            {
                founder.Set();
            }

            raft.AllowVoting();
        }
    }

    private string Describe(NodeId node) => directory.AddressOf(node) is { Length: > 0 } at ? $"node {node} at {at}" : $"node {node}";

    /// <summary>Whether an empty data directory is this node's only evidence that its cluster is new.</summary>
    private static bool FoundsAlone(ClusterSettings cluster, ReplicationOptions options) =>
        cluster.Nodes.Count == 1 && !options.StartsFromBackup;

    [LoggerMessage(
        EventId = 409,
        Level = LogLevel.Information,
        Message = "This node's log is new. Waiting for {Missing}, because a new cluster starts only when all of its nodes are running."
    )]
    private partial void LogForming(string missing);

    [LoggerMessage(
        EventId = 419,
        Level = LogLevel.Information,
        Message = "This node's log is new, but the cluster is not. Waiting for its leader to add this node."
    )]
    private partial void LogClusterExists();
}
