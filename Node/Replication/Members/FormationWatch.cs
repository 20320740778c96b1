using DistDb.Node.Replication.Consensus;
using DistDb.Node.Storage;
using DistDb.Node.Transport;

namespace DistDb.Node.Replication.Members;

/// <summary>
/// Lets a node with a new log vote once <see cref="ClusterBootstrap"/> finds the cluster new, and logs what it waits for.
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
    private readonly ClusterBootstrap _formation = new([.. cluster.Nodes.Where(n => n != directory.Self)], options.FormationTimeout, time)
    {
        // No other node can have a secret that was just created.
        ExpectsMoreNodes = cluster.HasSeeds || (FoundsAlone(cluster, options) && !cluster.HasNewSecret),
    };

    private bool _hasLoggedCluster;

    /// <summary>Called every few dozen milliseconds.</summary>
    public void Sweep()
    {
        if (!storage.IsVotingSuspended || cluster.IsJoining)
        {
            return;
        }

        if (transport.HasMetCluster)
        {
            own.Sweep();
            if (!own.IsMember && !_hasLoggedCluster)
            {
                _hasLoggedCluster = true;
                LogClusterExists();
            }
        }
        else if (_formation.IsNewCluster(transport.IdentityOf))
        {
            if (FoundsAlone(cluster, options))
            {
                founder.Set();
            }

            raft.AllowVoting();
        }
        else if (_formation.TakeWarning() && _formation.Missing(transport.IdentityOf) is { Count: > 0 } missing)
        {
            var names = string.Join(
                " and ",
                missing.Select(m => directory.AddressOf(m) is { Length: > 0 } at ? $"node {m} at {at}" : $"node {m}")
            );
            LogForming(names);
        }
    }

    /// <summary>Whether an empty data directory is this node's only evidence that its cluster is new.</summary>
    private static bool FoundsAlone(ClusterSettings cluster, ReplicationOptions options) =>
        cluster.Nodes.Count == 1 && !options.StartsFromBackup;

    [LoggerMessage(
        EventId = 409,
        Level = LogLevel.Information,
        Message = "This node's log is new. Waiting for {Missing} to determine whether the cluster is also new."
    )]
    private partial void LogForming(string missing);

    [LoggerMessage(
        EventId = 419,
        Level = LogLevel.Information,
        Message = "This node's log is new, but the cluster is not. Waiting for its leader to add this node."
    )]
    private partial void LogClusterExists();
}
