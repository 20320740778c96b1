using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Disk;
using DistDb.Node.Raft;
using DistDb.Node.Replication.Consensus;
using DistDb.Node.Replication.Integrity;
using DistDb.Node.Replication.Members;
using DistDb.Node.Replication.Snapshots;
using DistDb.Node.Replication.Writes;

namespace DistDb.Node.Replication.Status;

/// <summary>Whether this node is ready to serve clients, and the log messages about that.</summary>
internal sealed partial class NodeReadiness(
    DatabaseSet databases,
    RaftLoop raft,
    WriteWorkers writes,
    ReplicaPosition position,
    HealthMonitor health,
    RepairCoordinator repair,
    SnapshotReceiver receiver,
    CopyRequests requests,
    PeerReports reports,
    LeaderPreference preference,
    TokenDirectory tokens,
    NodeAvailability availability,
    DiskMonitor disks,
    TimeProvider time,
    ILogger logger
)
{
    private const long ProgressReportMs = 2000;
    private const long UnreadyReportMs = 1000;

    /// <summary>The nodes of a cluster start within this time, unless something is wrong.</summary>
    private const long NeverReadyReportMs = 15_000;

    /// <summary>Finding faults takes a millisecond with a thousand open databases.</summary>
    private const long FaultReportMs = 2000;

    /// <summary>A node that is more entries behind than this is not ready.</summary>
    private const long LagMax = 1000;

    private long _catchUpLoggedAtMs;
    private long _faultsDueAtMs;
    private long? _unreadySinceMs;
    private IReadOnlyDictionary<string, string> _reportedFaults = new Dictionary<string, string>();

    // What the log has said last; null if the node has been neither ready nor unready for long.
    private bool? _saidReady;

    /// <summary>Whether this node can serve writes and strong reads.</summary>
    public bool IsReady =>
        IsUpToDate && !availability.AwaitsRestore && !IsInDoubt && !IsLeaderDoubted && !raft.LacksMajority && !disks.Room.IsStalled;

    /// <summary>
    /// Whether clients should use another node because of this one's files. Not if the others are as badly off and some database works: a
    /// load balancer would then take all databases away because of one.
    /// </summary>
    private bool IsInDoubt =>
        preference.HasMoreTrouble || !health.IsTrusted(DatabaseName.Cluster) || (health.Trouble > 0 && !databases.Names.Any(IsUsable));

    /// <summary>Whether another node leads and does not execute writes.</summary>
    private bool IsLeaderDoubted => raft.Leadership.Leader is { } leader && reports.IsDoubted(leader);

    /// <summary>Whether a leader is known, and the databases are nearly up to date.</summary>
    public bool IsUpToDate =>
        raft.Leadership.Leader is not null
        && writes.Applied.ClusterId != Guid.Empty
        && writes.Scheduler.Lag < LagMax
        && !requests.LacksEntries
        && availability.IsMember
        && tokens.HasCaughtUp
        && health.CanServe(DatabaseName.Cluster);

    /// <summary>Why this node is not ready in one aspect, as a sentence; null if that aspect is fine.</summary>
    public string? ProblemWith(ReadinessAspect aspect) =>
        aspect switch
        {
            ReadinessAspect.Leader when raft.Leadership.Leader is null => $"The leader is unknown: {availability.DescribeQuorum()}",
            ReadinessAspect.Leader when raft.LacksMajority =>
                "This node leads, but cannot commit: too many voters are down, or need a snapshot to catch up.",
            ReadinessAspect.Leader when IsLeaderDoubted =>
                $"The leader, node {raft.Leadership.Leader}, accepts no writes, because its data is in doubt; see its status.",
            ReadinessAspect.Membership or ReadinessAspect.Progress when writes.Repair is not null && receiver.Progress is null => null,
            ReadinessAspect.Membership when writes.Applied.ClusterId == Guid.Empty =>
                "The cluster has not been formed yet, or this node has not been informed.",
            ReadinessAspect.Membership when !availability.IsMember => "This node is not a member of the cluster, or not yet.",
            ReadinessAspect.Progress when disks.Room is { IsStalled: true } room =>
                $"This node waits for room on its disk, which has {DiskRoom.Format(room.FreeBytes)} free.",
            ReadinessAspect.Progress when receiver.Progress is { } s && !databases.Missing.Contains(s.Database) =>
                $"This node is receiving a snapshot of \"{s.Database}\": {s.Arrived >> 20} of {s.Total >> 20} MiB.",
            ReadinessAspect.Progress when requests.LacksEntries => "This node has missed entries, and needs a snapshot to catch up.",
            ReadinessAspect.Progress when writes.Scheduler.Lag >= LagMax =>
                $"This node has applied entry {position.Applied} of {raft.CommitIndex}.",
            ReadinessAspect.Progress when !tokens.HasCaughtUp => "This node has not caught up with the cluster since its start.",
            ReadinessAspect.Content when IsInDoubt => repair.Repair is { } task
                ? $"{task.Reason} {task.Step}"
                : "This node's data differs from the majority's. Run distdb verify --repair.",
            ReadinessAspect.Content when availability.AwaitsRestore =>
                $"This node waits for the cluster's data (--restore-from); see the log of node {writes.Applied.Rules.Master}.",
            _ => null,
        };

    /// <summary>Called every few dozen milliseconds.</summary>
    public void Sweep()
    {
        ReportProgress();
        ReportReadiness();
        ReportFaults();
    }

    private bool IsUsable(string database) => database != DatabaseName.HistoryQuery.Value && health.IsTrusted(database);

    /// <summary>Logs when this node becomes ready, and when it has not been ready for a moment. Short elections are not logged.</summary>
    private void ReportReadiness()
    {
        var isReady = IsReady;
        if (isReady)
        {
            _unreadySinceMs = null;
        }
        else
        {
            _unreadySinceMs ??= time.GetTickMs();
        }

        if (isReady && _saidReady != true)
        {
            _saidReady = true;
            LogReady();
        }
        else if (_saidReady != false && time.GetTickMs() - _unreadySinceMs > (_saidReady is null ? NeverReadyReportMs : UnreadyReportMs))
        {
            // The node may have become ready just now.
            if (string.Join(' ', Enum.GetValues<ReadinessAspect>().Select(ProblemWith).OfType<string>()) is { Length: > 0 } problems)
            {
                _saidReady = false;
                LogUnready(problems);
            }
        }
    }

    /// <summary>Logs each database that is read-only because of its schema when it is opened.</summary>
    private void ReportFaults()
    {
        if (time.GetTickMs() < _faultsDueAtMs)
        {
            return;
        }

        _faultsDueAtMs = time.GetTickMs() + FaultReportMs;
        var faults = databases.Faults;
        foreach (var (name, fault) in faults.Where(f => !_reportedFaults.ContainsKey(f.Key)))
        {
            LogFault(name, fault);
        }

        _reportedFaults = faults;
    }

    /// <summary>Logs the progress every few seconds while this node is far behind.</summary>
    private void ReportProgress()
    {
        var now = time.GetTickMs();
        if (now - _catchUpLoggedAtMs < ProgressReportMs)
        {
            return;
        }

        if (receiver.Progress is { Database: not DatabaseName.Cluster } snapshot)
        {
            _catchUpLoggedAtMs = now;
            LogSnapshotProgress(snapshot.Arrived >> 20, snapshot.Total >> 20, snapshot.Database, databases.Missing.All.Count);
        }
        else if (writes.Scheduler.Lag > LagMax)
        {
            _catchUpLoggedAtMs = now;
            LogCatchUp(position.Applied, raft.CommitIndex);
        }
    }

    [LoggerMessage(
        EventId = 410,
        Level = LogLevel.Information,
        Message = "Catching up: received {Arrived} of {Total} MiB of \"{Database}\"; {Count} databases are missing."
    )]
    private partial void LogSnapshotProgress(long arrived, long total, string database, int count);

    [LoggerMessage(EventId = 411, Level = LogLevel.Information, Message = "Catching up: at entry {Applied} of {Committed}.")]
    private partial void LogCatchUp(LogIndex applied, LogIndex committed);

    [LoggerMessage(EventId = 413, Level = LogLevel.Information, Message = "This node is ready.")]
    private partial void LogReady();

    [LoggerMessage(EventId = 414, Level = LogLevel.Warning, Message = "This node is not ready: {Problems}")]
    private partial void LogUnready(string problems);

    [LoggerMessage(EventId = 418, Level = LogLevel.Error, Message = "Database \"{Name}\": {Fault}")]
    private partial void LogFault(string name, string fault);
}
