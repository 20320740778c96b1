using DistDb.Node.Backups;
using DistDb.Node.Cluster;
using DistDb.Node.Cluster.Members;
using DistDb.Node.Lanes;

namespace DistDb.Node.Host;

/// <summary>The parts that change the membership, and that watch this node's own place in it.</summary>
internal sealed class MemberParts
{
    private readonly MembershipManager _manager;
    private readonly FormationWatch _formation;
    private readonly CopyWatch _copy;

    public MemberParts(
        StorageParts storage,
        ClusterParts cluster,
        WriteScheduler scheduler,
        TimelineGuard timelines,
        ClusterSettings settings,
        ReplicationOptions options,
        ILogger logger
    )
    {
        var (id, runtime, log, raft, transport) = (storage.Folder.Node, options.Runtime, storage.Log, cluster.Raft, cluster.Transport);
        var deadAfter = options.Maintenance.RemoveDeadAfter;
        var observer = new MembershipObserver(
            id,
            settings,
            raft,
            transport,
            () => cluster.Applied.Rules.Master,
            cluster.Reports,
            log,
            storage.Databases.Missing,
            deadAfter
        );
        _manager = new(
            id,
            raft,
            observer,
            scheduler.Propose,
            () => scheduler.MayAuthorize,
            caller => cluster.Authority.Check(caller),
            deadAfter,
            runtime.Time,
            logger
        );
        Requests = new(raft, transport, _manager, runtime);
        Changes = new(id, storage.Folder, storage.Founder, cluster.Timeouts, Requests, cluster.Availability, runtime);
        _formation = new(options, settings, log, storage.Directory, cluster.Own, storage.Founder, raft, transport, runtime.Time, logger);
        _copy = new(storage.Copy, log, raft, timelines, options.SearchTime, runtime, logger);
        Watch = new(storage.Directory, cluster.Own, raft, Changes, logger);
    }

    public MembershipRequests Requests { get; }

    public MemberChanges Changes { get; }

    public MembershipWatch Watch { get; }

    public void Sweep()
    {
        Requests.Sweep();
        _manager.Sweep();
        _formation.Sweep();
        _copy.Sweep();
        Watch.Sweep();
    }
}
