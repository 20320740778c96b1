using System.Diagnostics;
using System.Text.Json;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Backups;
using DistDb.Node.Raft;
using DistDb.Node.Replication;
using DistDb.Node.Replication.Monitoring;
using DistDb.Node.Replication.Status;

namespace DistDb.Node.Api.Status;

/// <summary>Creates the status of this node and of the cluster.</summary>
internal sealed class StatusBuilder(ClusterNode node, MachineMonitor machine, BackupSchedule? backups = null)
{
    /// <summary>An error can quote a long response of a store, and the status is sent several times a second.</summary>
    private const int ReasonLengthMax = 1000;

    private readonly long _started = Stopwatch.GetTimestamp();
    private readonly CommitTimes _commits = new(node.Time);

    /// <param name="listsDatabases">Whether to include the databases, which takes time if there are many.</param>
    public NodeStatus Node(bool listsDatabases = true) =>
        new()
        {
            Id = node.Id.Value,
            Role = RoleOf(node.Id),
            RaftRole = node.Role switch
            {
                Role.Leader => "leader",
                Role.Follower => "follower",
                _ => "candidate",
            },
            Address = node.AddressOf(node.Id),
            Suffrage = Suffrage(node.IsMember ? node.Membership.Find(node.Id) : null),
            Master = node.Master.Value,
            Leader = node.Leader?.Value,
            Upstream = node.Upstream?.Value,
            Term = node.Term.Value,
            CommitIndex = node.CommitIndex.Value,
            AppliedIndex = node.AppliedIndex.Value,
            FirstLogIndex = node.FirstLogIndex.Value,
            LastLogIndex = node.LastLogIndex.Value,
            StalenessMs = (long?)node.Staleness?.TotalMilliseconds,
            Snapshot = node.SnapshotProgress is { } s ? new(s.Arrived, s.Total) : null,
            Ready = node.IsReady,
            Verification = node.Verification is { } v ? VerificationStatus.Of(v) : null,
            Verifying = node.VerificationProgress,
            ArchivedIndex = node.ArchivedIndex?.Value,
            NewestBackupAt = backups?.NewestAt,
            Backups = backups is { Options: var schedule }
                ? new(schedule.Target, schedule.Interval.TotalSeconds, schedule.KeptCount, backups.NextAt, Failure(backups.LastFailure))
                : null,
            Archive = node.Archive is { } a
                ? new(a.Target, a.Interval.TotalSeconds, _commits.SecondsBehind(a.Index.Value), Failure(a.LastFailure))
                : null,
            BlockedWrites = node.BlockedWrites is [_, ..] blocked
                ? [.. blocked.Select(b => new BlockedWritesStatus(b.Database, b.Count, Math.Round(b.Longest.TotalSeconds, 1), b.BlockedBy))]
                : null,
            Outbox = node.Offline.Outbox.Totals is { Bytes: > 0 } o
                ? new(o.WaitingCount, o.ConflictCount, o.Bytes, node.Offline.Options.OutboxBytesMax)
                : null,
            Repair = node.Repair is { } r
                ? new(r.Reason, r.Since, r.Step, r.QuarantineFolder, r.Databases, r.DatabaseCount, r.IsCatchingUp)
                : null,
            ClusterId = node.ClusterId == Guid.Empty ? null : node.ClusterId,
            Peers = [.. node.Peers.Select(Peer)],
            Databases = listsDatabases ? [.. node.Databases.Select(d => new DatabaseStatus(d, node.BytesOf(d)))] : null,
            Versions = new(BuildVersion.Current, node.SqliteVersion, Environment.Version.ToString()),
            Counters = Counters(node.Counters),
            UptimeS = Math.Round(Stopwatch.GetElapsedTime(_started).TotalSeconds, 1),
            Machine = machine.Current,
        };

    /// <summary>The node's status as JSON.</summary>
    /// <param name="reader">The permissions of the client that receives it.</param>
    public byte[] WriteNode(ClientAccess reader) =>
        JsonSerializer.SerializeToUtf8Bytes(Node().For(reader), NodeStatusJsonContext.Default.NodeStatus);

    /// <summary>The node's status for its peers, as JSON. Call it regularly, because it also notes when entries are committed.</summary>
    public byte[] WriteReport()
    {
        _commits.Add(node.CommitIndex.Value);
        return JsonSerializer.SerializeToUtf8Bytes(Node(listsDatabases: false), NodeStatusJsonContext.Default.NodeStatus);
    }

    /// <param name="listsDatabases">Whether to include this node's databases.</param>
    public ClusterStatus Cluster(bool listsDatabases = true) =>
        new(
            node.Id.Value,
            node.Master.Value,
            node.Leader?.Value,
            [.. node.Membership.Members.Select(m => m.Id == node.Id ? Self(listsDatabases) : Member(m))]
        );

    private static CounterStatus Counters(NodeCounters counters) =>
        new(
            counters.LogSyncs,
            counters.Writes,
            counters.Batches,
            counters.PendingWrites,
            counters.Reads,
            counters.ReadP99Ms,
            counters.WriteP99Ms
        );

    private static FailureStatus? Failure(TargetFailure? failure) =>
        failure is null ? null : new(failure.At, failure.Reason[..Math.Min(failure.Reason.Length, ReasonLengthMax)], failure.IsResolved);

    private static long? LastContactMs(PeerView peer) =>
        peer.Link.Silence is { } silence ? Math.Max(0, (long)silence.TotalMilliseconds) : null;

    private static NodeStatus? StatusOf(PeerView peer) =>
        peer.Report is { } report ? JsonSerializer.Deserialize(report.Span, ApiJsonContext.Default.NodeStatus) : null;

    /// <summary>Reads only this value from a peer's last report, because it is needed several times a second.</summary>
    private static long? AppliedIndexOf(PeerView peer)
    {
        if (peer.Report is { } report)
        {
            var reader = new Utf8JsonReader(report.Span);
            while (reader.Read())
            {
                if (reader is { TokenType: JsonTokenType.PropertyName, CurrentDepth: 1 } && reader.ValueTextEquals("applied_index"u8))
                {
                    reader.Read();
                    return reader.GetInt64();
                }
            }
        }

        return null;
    }

    private string RoleOf(NodeId id) => node.Master == id ? "master" : "node";

    private string Suffrage(Member? member) =>
        member switch
        {
            null => "none",
            { IsVoter: true } => "voter",
            _ when node.IsReadReplica(member.Id) => "read_replica",
            _ => "learner",
        };

    private PeerStatus Peer(NodeId id)
    {
        var peer = node.ViewOf(id);
        var applied = AppliedIndexOf(peer);
        return new(
            id.Value,
            node.AddressOf(id),
            RoleOf(id),
            Suffrage(node.Membership.Find(id)),
            peer.Link.IsReachable,
            LastContactMs(peer),
            applied is null ? null : Math.Max(0, node.CommitIndex.Value - applied.Value),
            peer.Link.IsConnected ? null : peer.Link.Problem,
            applied is null ? null : _commits.SecondsBehind(applied.Value)
        );
    }

    private ClusterMemberStatus Self(bool listsDatabases) =>
        new(
            node.Id.Value,
            node.AddressOf(node.Id),
            RoleOf(node.Id),
            Suffrage(node.Membership.Find(node.Id)),
            Reachable: true,
            LastContactMs: 0,
            Node(listsDatabases)
        );

    private ClusterMemberStatus Member(Member member)
    {
        var peer = node.ViewOf(member.Id);
        return new(
            member.Id.Value,
            node.AddressOf(member.Id),
            RoleOf(member.Id),
            Suffrage(member),
            peer.Link.IsReachable,
            LastContactMs(peer),
            StatusOf(peer)
        );
    }
}
