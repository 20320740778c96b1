using DistDb.Node.Cluster;
using DistDb.Node.Cluster.Consensus;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Lanes;
using DistDb.Node.Machine;
using DistDb.Node.Raft;
using DistDb.Node.Repair.Snapshots;

namespace DistDb.Node.Requests.Readiness;

/// <summary>Logs when this node becomes ready or unready, how it catches up, and which databases are read-only.</summary>
internal sealed partial class ReadinessLog(
    NodeReadiness readiness,
    DatabaseSet databases,
    RaftLoop raft,
    WriteScheduler scheduler,
    ReplicaPosition position,
    SnapshotReceiver receiver,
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

    private long _catchUpLoggedAtMs;
    private long _faultsDueAtMs;
    private long? _unreadySinceMs;
    private IReadOnlyDictionary<string, string> _reportedFaults = new Dictionary<string, string>();

    // The readiness that was last logged; null if nothing has been logged yet.
    private bool? _saidReady;

    /// <summary>Called every few dozen milliseconds.</summary>
    public void Sweep()
    {
        ReportProgress();
        ReportReadiness();
        ReportFaults();
    }

    /// <summary>Logs when this node becomes ready, and when it has not been ready for a moment. Short elections are not logged.</summary>
    private void ReportReadiness()
    {
        var isReady = readiness.IsReady;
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
            if (
                string.Join(' ', Enum.GetValues<ReadinessAspect>().Select(readiness.ProblemWith).OfType<string>()) is
                { Length: > 0 } problems
            )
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
        else if (scheduler.Lag > ReplicaProgress.LagMax)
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
