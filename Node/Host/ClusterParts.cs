using DistDb.Node.Cluster;
using DistDb.Node.Cluster.Consensus;
using DistDb.Node.Cluster.Health;
using DistDb.Node.Cluster.Members;
using DistDb.Node.Raft;
using DistDb.Node.Transport;

namespace DistDb.Node.Host;

/// <summary>The Raft loop, and the state of the cluster that all higher parts read.</summary>
internal sealed class ClusterParts : IDisposable
{
    private readonly NodeId _id;
    private readonly DiskProbe _probe;

    /// <param name="events">Gets the events of the Raft loop, once that runs.</param>
    public ClusterParts(
        StorageParts storage,
        ClusterSettings settings,
        ReplicationOptions options,
        IPeerTransport transport,
        IRaftEvents events,
        ILogger logger
    )
    {
        var (runtime, time, disk) = (options.Runtime, options.Runtime.Time, storage.Files.Disk);
        var (log, databases, directory) = (storage.Log, storage.Databases, storage.Directory);
        (_id, Transport) = (storage.Folder.Node, transport);
        Timeouts = new(options.RequestTimeout, options.RequestTimeoutMax, time);
        Health = new(runtime);
        var committed = new LogIndex(databases.IsOpen ? databases.FindLastIndex() : 0);
        Core = new(
            _id,
            log.LogId,
            settings.InitialMembership,
            log.IsVotingSuspended,
            log.HardState,
            log,
            LogIndex.Max(committed, log.CommitIndex),
            options.Raft,
            new Random((int)runtime.NextRandom(int.MaxValue))
        )
        {
            MayHaveForgotten = storage.Copy.IsUnconfirmed,
        };
        Reports = new(transport, time);
        Disks = new(_id, disk, directory, Reports, time, logger);
        Preference = new(_id, Health, disk, directory, Reports, time);
        Raft = new(Core, log, transport, options, Preference, events);
        _probe = new(disk, Raft, time, logger);
        Applied = new(databases);
        Applied.ClusterIdChanged += Raft.SetClusterId;
        Authority = new(Applied, databases, time);
        Topology = new(settings.IsReadReplica, directory, Raft, Applied, transport, Reports);
        Own = new(settings, log, directory, storage.Copy, transport, Raft);
        Availability = new(State, Own, Health, options.StartsFromBackup, () => Applied.Rules);
        Incarnation = runtime.NextRandom();
    }

    /// <summary>Raised with each message that this node sends to itself, on the sending thread.</summary>
    public event Action<NodeId, PeerMessage>? SentToSelf;

    public NodeState State { get; } = new();

    /// <summary>Distinguishes this run of the node from its earlier ones.</summary>
    public ulong Incarnation { get; }

    /// <summary>Only the loop may use it, once that runs.</summary>
    public RaftNode Core { get; }

    public IPeerTransport Transport { get; }

    public RequestTimeouts Timeouts { get; }

    public HealthMonitor Health { get; }

    public PeerReports Reports { get; }

    public DiskMonitor Disks { get; }

    public LeaderPreference Preference { get; }

    public RaftLoop Raft { get; }

    public AppliedState Applied { get; }

    public Authority Authority { get; }

    public ClusterTopology Topology { get; }

    public OwnMembership Own { get; }

    public NodeAvailability Availability { get; }

    public bool IsConnected(NodeId peer) => Transport.StateOf(peer).IsConnected;

    /// <summary>Sends a message to a node. A message to this node is not encoded.</summary>
    public void Send(NodeId to, PeerMessage message)
    {
        if (to == _id)
        {
            SentToSelf?.Invoke(to, message);
        }
        else
        {
            Transport.Send(to, message);
        }
    }

    public void Dispose()
    {
        _probe.Dispose();
        Raft.Dispose();
    }
}
