using System.Diagnostics;
using System.Text.Json;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Backups;
using DistDb.Node.Cluster;
using DistDb.Node.Cluster.Members;
using DistDb.Node.Commands;
using DistDb.Node.Machine;
using DistDb.Node.Raft;
using DistDb.Node.Requests;

namespace DistDb.Node.Api.Status;

/// <summary>Creates the status of this node and of the cluster.</summary>
internal sealed class StatusBuilder(
    ClusterTopology topology,
    RequestTimeouts timeouts,
    LocalDatabases local,
    INodeMonitor monitor,
    MachineMonitor machine,
    BackupSchedule? backups = null
)
{
    /// <summary>An error can quote a long response of a store, and the status is sent several times a second.</summary>
    private const int ReasonLengthMax = 1000;

    private const int MovesMax = 100;
    private const int AlarmsMax = 20;
    private const int NamesMax = 10;

    private readonly long _started = Stopwatch.GetTimestamp();
    private readonly CommitTimes _commits = new(timeouts.Time);

    /// <param name="listsDatabases">Whether to include the databases, which takes time if there are many.</param>
    public NodeStatus Node(bool listsDatabases = true) => Node(monitor.View, listsDatabases);

    /// <summary>The status for a view that the caller also uses for other values.</summary>
    public NodeStatus Node(NodeView view, bool listsDatabases) =>
        new()
        {
            Id = topology.Self.Value,
            Role = RoleOf(topology.Self),
            RaftRole = view.Role switch
            {
                Role.Leader => "leader",
                Role.Follower => "follower",
                _ => "candidate",
            },
            Address = topology.AddressOf(topology.Self),
            Suffrage = Suffrage(view.IsMember ? topology.Membership.Find(topology.Self) : null),
            Master = topology.Master.Value,
            Leader = topology.Leader?.Value,
            Term = view.Term.Value,
            CommitIndex = view.CommitIndex.Value,
            AppliedIndex = view.AppliedIndex.Value,
            ReachedIndex = view.ReachedIndex.Value,
            TokensIndex = view.TokensIndex,
            FirstLogIndex = view.FirstLogIndex.Value,
            LastLogIndex = view.LastLogIndex.Value,
            StalenessMs = (long?)view.Staleness?.TotalMilliseconds,
            Snapshot = view.SnapshotProgress is { } s ? new(s.Arrived, s.Total) : null,
            Ready = view.IsReady,
            Verification = view.Verification is { } v ? VerificationStatus.Of(v) : null,
            Verifying = view.VerificationProgress,
            ArchivedIndex = view.ArchivedIndex?.Value,
            NewestBackupAt = backups?.Watch.NewestAt,
            Backups = backups is { Options: var schedule }
                ? new(
                    schedule.Target,
                    schedule.Interval.TotalSeconds,
                    schedule.KeptCount,
                    backups.NextAt,
                    Shorten(backups.Watch.LastFailure),
                    Shorten(backups.Watch.RecentlyDamaged),
                    Shorten(backups.Watch.OtherWriters),
                    backups.Watch.OldestAt
                )
                : null,
            Archive = view.Archive is { } a
                ? new(a.Target, a.Interval.TotalSeconds, _commits.SecondsBehind(a.Index.Value), Shorten(a.LastFailure))
                : null,
            Moves = local.UnfinishedMoves.Take(MovesMax).Select(m => StatusOf(m.Key, m.Value)).ToList() is [_, ..] moves ? moves : null,
            BlockedWrites = view.BlockedWrites is [_, ..] blocked
                ? [.. blocked.Select(b => new BlockedWritesStatus(b.Database, b.Count, Math.Round(b.Longest.TotalSeconds, 1), b.BlockedBy))]
                : null,
            Outbox = view.Outbox is { Bytes: > 0 } o ? new(o.WaitingCount, o.ConflictCount, o.Bytes, view.OutboxBytesMax) : null,
            Repair = view.Repair,
            Alarms =
                view.Alarms.Count == 0
                    ? null
                    :
                    [
                        .. view
                            .Alarms.OrderBy(a => a.Value.Index)
                            .Take(AlarmsMax)
                            .Select(a => new AlarmStatus(a.Key, a.Value.Index, a.Value.Reason)),
                    ],
            AwaitedNodes = topology.AwaitedNodes is [_, ..] awaited ? [.. awaited.Select(node => node.Value)] : null,
            Waiting = view.Wait,
            ForeignNodes = topology.Peers.Where(peer => topology.ViewOf(peer).Link.IsOtherCluster).Select(peer => peer.Value).ToList()
                is [_, ..] foreign
                ? foreign
                : null,
            AwaitsRestore = view.AwaitsRestore,
            ClusterId = topology.ClusterId == Guid.Empty ? null : topology.ClusterId,
            Timeline = listsDatabases && topology.Timeline is { } timeline ? TimelineStatus.Of(timeline) : null,
            Peers = [.. topology.Peers.Select(peer => Peer(peer, view.CommitIndex))],
            Databases = listsDatabases ? [.. local.Names.Select(d => new DatabaseStatus(d, local.BytesOf(d)))] : null,
            Versions = new(BuildVersion.Current, local.SqliteVersion, Environment.Version.ToString())
            {
                Protocol = topology.Protocol,
                UpgradeObstacle = topology.UpgradeObstacle,
            },
            Counters = view.Counters,
            UptimeS = Math.Round(Stopwatch.GetElapsedTime(_started).TotalSeconds, 1),
            Machine = machine.Describe(view),
        };

    /// <summary>The node's status as JSON.</summary>
    /// <param name="reader">The permissions of the client that receives it.</param>
    public byte[] WriteNode(ClientAccess reader) =>
        JsonSerializer.SerializeToUtf8Bytes(Node().For(reader), NodeStatusJsonContext.Default.NodeStatus);

    /// <summary>The node's status for its peers, as JSON. Call it regularly, because it also notes when entries are committed.</summary>
    public byte[] WriteReport()
    {
        var view = monitor.View;
        _commits.Add(view.CommitIndex.Value);
        return JsonSerializer.SerializeToUtf8Bytes(Node(view, listsDatabases: false), NodeStatusJsonContext.Default.NodeStatus);
    }

    public ClusterStatus Cluster(bool listsDatabases = true) =>
        new(
            topology.Self.Value,
            topology.Master.Value,
            topology.Leader?.Value,
            [.. topology.Membership.Members.Select(m => m.Id == topology.Self ? Self(listsDatabases) : Member(m))]
        );

    /// <summary>The reachable node with an archive whose backups go back furthest; null if none has older ones than this node.</summary>
    public NodeStatus? FindLongerHistory() =>
        Cluster(listsDatabases: false)
            .Nodes.Where(member => member is { Reachable: true, Status: { Backups.OldestAt: not null, Archive: not null } })
            .Select(member => member.Status!)
            .Where(node => node.Backups!.OldestAt < (backups?.Watch.OldestAt ?? DateTimeOffset.MaxValue))
            .MinBy(node => node.Backups!.OldestAt);

    private static MoveStatus StatusOf(string database, DatabaseMove move) =>
        new(database, MoveAnswer.NameOf(move.State), move.State == MoveState.Arriving ? null : move.Address);

    private static FailureStatus? Shorten(FailureStatus? failure) =>
        failure is null ? null : failure with { Reason = failure.Reason[..Math.Min(failure.Reason.Length, ReasonLengthMax)] };

    private static List<string>? Shorten(IReadOnlyList<string> names) => names.Count == 0 ? null : [.. names.Take(NamesMax)];

    private static long? LastContactMs(PeerView peer) =>
        peer.Link.Silence is { } silence ? Math.Max(0, (long)silence.TotalMilliseconds) : null;

    /// <summary>A peer's last report; null if there is none.</summary>
    public static NodeStatus? StatusOf(PeerView peer) =>
        peer.Report is { } report ? JsonSerializer.Deserialize(report.Span, ApiJsonContext.Default.NodeStatus) : null;

    /// <summary>Reads only this value from a peer's last report, because it is needed several times a second.</summary>
    private static long? ReachedIndexOf(PeerView peer)
    {
        if (peer.Report is { } report)
        {
            var reader = new Utf8JsonReader(report.Span);
            while (reader.Read())
            {
                if (reader is { TokenType: JsonTokenType.PropertyName, CurrentDepth: 1 } && reader.ValueTextEquals("reached_index"u8))
                {
                    reader.Read();
                    return reader.GetInt64();
                }
            }
        }

        return null;
    }

    private string RoleOf(NodeId id) => topology.Master == id ? "master" : "node";

    private string Suffrage(Member? member) =>
        member switch
        {
            null => "none",
            { IsVoter: true } => "voter",
            _ when topology.IsReadReplica(member.Id) => "read_replica",
            _ => "learner",
        };

    private PeerStatus Peer(NodeId id, LogIndex committed)
    {
        var peer = topology.ViewOf(id);
        var applied = ReachedIndexOf(peer);
        return new(
            id.Value,
            topology.AddressOf(id),
            RoleOf(id),
            Suffrage(topology.Membership.Find(id)),
            peer.Link.IsReachable,
            LastContactMs(peer),
            applied is null ? null : Math.Max(0, committed.Value - applied.Value),
            peer.Link.IsConnected ? null : peer.Link.Problem,
            applied is null ? null : _commits.SecondsBehind(applied.Value)
        );
    }

    private ClusterMemberStatus Self(bool listsDatabases) =>
        new(
            topology.Self.Value,
            topology.AddressOf(topology.Self),
            RoleOf(topology.Self),
            Suffrage(topology.Membership.Find(topology.Self)),
            Reachable: true,
            LastContactMs: 0,
            Node(listsDatabases)
        );

    private ClusterMemberStatus Member(Member member)
    {
        var peer = topology.ViewOf(member.Id);
        return new(
            member.Id.Value,
            topology.AddressOf(member.Id),
            RoleOf(member.Id),
            Suffrage(member),
            peer.Link.IsReachable,
            LastContactMs(peer),
            StatusOf(peer)
        );
    }
}
