using System.Diagnostics;
using System.Diagnostics.Metrics;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Engine;
using DistDb.Node.Machine;
using DistDb.Node.Machine.Platform;
using DistDb.Node.Machine.Telemetry;

namespace DistDb.Node.Api.Status;

/// <summary>Gauges with the values of <c>GET /status</c> and some others. They are read only when metrics are requested.</summary>
internal sealed class NodeGauges
{
    /// <summary>
    /// The first databases by name have their own series; the sizes of the others are added up, so that clients cannot create any number of
    /// series.
    /// </summary>
    private const int NamedDatabasesMax = 20;

    /// <summary>Not a valid name of a database.</summary>
    private const string OtherDatabases = "(others)";

    /// <summary>All gauges of a response use the same status.</summary>
    private static readonly TimeSpan _pictureAge = TimeSpan.FromMilliseconds(100);

    private readonly StatusBuilder _builder;
    private readonly INodeMonitor _monitor;
    private readonly Meter _meter;
    private readonly Lock _lock = new();
    private (NodeStatus Status, StorageView Storage)? _picture;
    private long _takenAt;

    public NodeGauges(NodeInstruments instruments, StatusBuilder builder, INodeMonitor monitor, MemoryBudget memory, Gates gates)
    {
        _builder = builder;
        _monitor = monitor;
        _meter = instruments.Meter;
        AddIdentity();
        AddRaft();
        AddPeers();
        AddQueue(memory, gates);
        AddStorage();
        AddVerification();
        AddProcess();
    }

    private NodeStatus Picture => Sample.Status;

    private (NodeStatus Status, StorageView Storage) Sample
    {
        get
        {
            lock (_lock)
            {
                if (_picture is not { } picture || Stopwatch.GetElapsedTime(_takenAt) > _pictureAge)
                {
                    _picture = picture = (_builder.Node(), _monitor.MeasureStorage());
                    _takenAt = Stopwatch.GetTimestamp();
                }

                return picture;
            }
        }
    }

    /// <summary>Every problem always has a series, so that a dashboard can tell a solved one from a missing node.</summary>
    private IEnumerable<Measurement<long>> Problems()
    {
        var found = _builder.Cluster(listsDatabases: false).Checks.Select(check => check.Definition).ToHashSet();
        return ProblemDefinition.All.Select(problem => new Measurement<long>(
            Bit(found.Contains(problem)),
            new("code", problem.Code),
            new("severity", problem.SeverityName),
            new("runbook", problem.Runbook)
        ));
    }

    private void AddIdentity()
    {
        Gauge("distdb.build.info", "Version information; always 1.", () =>
            [new(1, new("version", BuildVersion.Current), new("commit", BuildVersion.Commit ?? ""), new("sqlite", Picture.Versions.Sqlite))]
        );
        Gauge("distdb.node.info", "Node and cluster ids; always 1.", () =>
            [new(1, new("node", Picture.Id), new KeyValuePair<string, object?>("cluster", Picture.ClusterId?.ToString() ?? ""))]
        );
        Gauge("distdb.problem", "Whether this node sees a problem in the cluster, as distdb doctor would: 1 or 0.", Problems);
        Gauge("distdb.ready", "Whether this node is ready: 1 or 0.", () => Bit(Picture.Ready));
        Gauge("distdb.repairing", "Whether a database on this node is being repaired or checked: 1 or 0.", () =>
            Bit(Picture.Repair is { CatchingUp: false })
        );
        _meter.CreateObservableGauge(
            "distdb.alarm",
            () => (Picture.Alarms ?? []).Select(a => new Measurement<int>(1, new("database", a.Database), new("reason", a.Reason))),
            description: "1 for each database whose replicas differ without a majority; absent if there is none."
        );
        _meter.CreateObservableGauge("distdb.uptime", () => Picture.UptimeS, "s", "Time since the node started.");
    }

    private void AddRaft()
    {
        Gauge("distdb.raft.term", "The current term.", () => Picture.Term);
        Gauge("distdb.raft.leader", "Id of the current leader, or -1 if unknown.", () => Picture.Leader ?? -1);
        Gauge("distdb.raft.is_leader", "Whether this node is the leader: 1 or 0.", () => Bit(Picture.Leader == Picture.Id));
        Gauge("distdb.is_master", "Whether this node is the master: 1 or 0.", () => Bit(Picture.Master == Picture.Id));
        Gauge("distdb.is_voter", "Whether this node is a voter: 1 or 0.", () => Bit(Picture.Suffrage == "voter"));
        Gauge("distdb.log.first.index", "Index of the first log entry.", () => Picture.FirstLogIndex);
        Gauge("distdb.log.last.index", "Index of the last log entry.", () => Picture.LastLogIndex);
        Gauge("distdb.commit.index", "Index of the last committed entry.", () => Picture.CommitIndex);
        Gauge("distdb.applied.index", "Index of the last applied entry.", () => Picture.AppliedIndex);
        _meter.CreateObservableGauge<double>(
            "distdb.staleness",
            () => Picture.StalenessMs is { } ms ? [new(ms / 1000.0)] : [],
            "s",
            "Maximum staleness of this node's data; absent if the node has not caught up since it started."
        );
        Counter("distdb.applied.writes", "{write}", "Client writes applied, from all nodes.", () => Picture.Counters.Writes);
        Counter("distdb.applied.batches", "{entry}", "Log entries with client writes applied.", () => Picture.Counters.Batches);
        Gauge(
            "distdb.snapshot.fetch.arrived",
            "Bytes received of the current snapshot; absent if none is being received.",
            () => Picture.Snapshot is { } s ? [new(s.ArrivedBytes)] : [],
            "By"
        );
        Gauge(
            "distdb.snapshot.fetch.total",
            "Total bytes of the current snapshot; absent if none is being received.",
            () => Picture.Snapshot is { } s ? [new(s.TotalBytes)] : [],
            "By"
        );
    }

    private void AddPeers()
    {
        Gauge("distdb.peer.up", "Whether a peer sent a message within the last second: 1 or 0.", () => OfPeers(p => Bit(p.Reachable)));
        Gauge("distdb.peer.lag.entries", "Entries committed on this node but not yet applied by the peer, as of its last report.", () =>
            OfPeers(p => p.Lag)
        );
        _meter.CreateObservableGauge(
            "distdb.peer.last.contact",
            () =>
                Picture
                    .Peers.Where(p => p.LastContactMs is not null)
                    .Select(p => new Measurement<double>(p.LastContactMs!.Value / 1000.0, Peer(p))),
            "s",
            "Time since the last message from a peer."
        );
    }

    private void AddQueue(MemoryBudget memory, Gates gates)
    {
        Gauge("distdb.http.requests.active", "Active requests to /query and /databases.", () => gates.Requests.Count);
        Gauge("distdb.http.requests.active.limit", "Maximum number of active requests (--max-requests).", () => gates.Requests.CountMax);
        Gauge("distdb.request.memory", "Memory used for requests, their results and transactions.", () => memory.Taken, "By");
        Gauge(
            "distdb.request.memory.limit",
            "Maximum memory for requests, their results and transactions (--request-memory).",
            () => memory.BytesMax,
            "By"
        );
        Gauge("distdb.pending.writes", "Pending writes of this node's clients.", () => _monitor.View.Queue.PendingWrites);
        Gauge("distdb.pending.writes.limit", "Maximum number of pending writes (--max-pending).", () =>
            _monitor.View.Queue.PendingWritesMax
        );
        Gauge("distdb.pending.size", "Approximate size of the pending writes.", () => _monitor.View.Queue.PendingBytes, "By");
        Gauge(
            "distdb.pending.size.limit",
            "Maximum size of the pending writes (--max-pending-bytes).",
            () => _monitor.View.Queue.PendingBytesMax,
            "By"
        );
        Gauge("distdb.outbox.waiting", "Offline writes that wait in this node's outbox.", () => _monitor.View.Outbox.WaitingCount);
        Gauge("distdb.outbox.conflicts", "Offline writes that the cluster has rejected.", () => _monitor.View.Outbox.ConflictCount);
        Gauge("distdb.outbox.size", "Approximate size of the outbox.", () => _monitor.View.Outbox.Bytes, "By");
        Gauge("distdb.outbox.size.limit", "Maximum size of the outbox (--max-outbox).", () => _monitor.View.OutboxBytesMax, "By");
        Gauge("distdb.leader.queue.writes", "Writes waiting to be executed by this leader.", () => _monitor.View.Queue.LeaderWrites);
        Gauge(
            "distdb.leader.queue.size",
            "Approximate size of the writes waiting to be executed by this leader.",
            () => _monitor.View.Queue.LeaderBytes,
            "By"
        );
    }

    private void AddStorage()
    {
        _meter.CreateObservableGauge<double>(
            "distdb.backup.age",
            () =>
                Picture.Backups is null ? []
                : Picture.NewestBackupAt is { } at ? [new(Math.Max(0, (DateTimeOffset.UtcNow - at).TotalSeconds))]
                : [new(double.PositiveInfinity)],
            "s",
            "Time since the newest scheduled backup; infinite if there is none, and absent if this node does not make backups."
        );
        Gauge("distdb.archive.index", "Index of the last archived log entry; absent if this node has no archive.", () =>
            _monitor.View.ArchivedIndex is { } archived ? [new(archived.Value)] : []
        );
        Gauge("distdb.log.size", "Data size of all log entries.", () => Sample.Storage.LogEntryBytes, "By");
        Gauge("distdb.log.file", "Size of the log files.", () => Sample.Storage.LogFileBytes, "By");
        Gauge(
            "distdb.database.file",
            "Size of a database file; the first 20 by name are reported separately, all others as a sum.",
            DatabaseSizes,
            "By"
        );
        Gauge("distdb.database.wal", "Total size of the SQLite write-ahead logs.", () => Sample.Storage.WalBytes, "By");
        Gauge(
            "distdb.disk.free",
            "Free space on the node's disk; absent if unknown.",
            () => Picture.Machine?.DiskFreeBytes is { } free ? [new(free)] : [],
            "By"
        );
        Gauge(
            "distdb.disk.reserve",
            "Free space that writes must leave on the node's disk.",
            () => _monitor.View.DiskRoom.ReserveBytes,
            "By"
        );
        Gauge("distdb.databases", "Number of databases.", () => Picture.Databases!.Count);
        Gauge("distdb.databases.open", "Number of open databases.", () => Sample.Storage.OpenDatabases);
        Gauge("distdb.sqlite.memory", "Memory used by SQLite, mostly for page caches.", () => SqliteLibrary.MemoryBytes, "By");
        Gauge("distdb.sqlite.memory.limit", "Soft limit for the memory used by SQLite.", () => SqliteLibrary.MemoryBytesSoftMax, "By");
    }

    private void AddVerification()
    {
        Gauge("distdb.verification.index", "Log index of the last verification; absent before the first one.", () =>
            Picture.Verification is { } v ? [new(v.Index)] : []
        );
        _meter.CreateObservableGauge(
            "distdb.verification.age",
            () =>
                Picture.Verification is { } v
                    ? [new Measurement<double>(Math.Max(0, (DateTimeOffset.UtcNow - v.At).TotalSeconds))]
                    : Array.Empty<Measurement<double>>(),
            "s",
            "Time since the last verification."
        );
        Gauge(
            "distdb.verification.healthy",
            "Whether a node was healthy in the last verification: 1, or 0 if it differed, was damaged or did not report.",
            () =>
                Picture.Verification is { } v
                    ?
                    [
                        .. v.Nodes.Select(n => new Measurement<long>(
                            Bit(n.Health == "healthy"),
                            new KeyValuePair<string, object?>("node", n.Id)
                        )),
                    ]
                    : []
        );
    }

    /// <summary>Adds metrics that .NET's own meter lacks, with the usual names of Prometheus clients.</summary>
    private void AddProcess()
    {
        var start = (Process.GetCurrentProcess().StartTime.ToUniversalTime() - DateTime.UnixEpoch).TotalSeconds;
        _meter.CreateObservableGauge("process.start_time", () => start, "s", "Start time of the process, in seconds since 1970.");
        _meter.CreateObservableCounter("process.cpu", () => Environment.CpuUsage.TotalTime.TotalSeconds, "s", "CPU time used.");
        Gauge("process.resident_memory", "Resident memory.", () => Environment.WorkingSet, "By");
        Gauge("process.open_fds", "Open file descriptors.", OpenFiles);
        Gauge("process.threads", "Number of operating system threads.", () => Threads());
        Gauge("dotnet.thread_pool.threads", "Number of thread pool threads.", () => ThreadPool.ThreadCount);
        Gauge("dotnet.thread_pool.queue", "Number of queued thread pool work items.", () => ThreadPool.PendingWorkItemCount);
    }

    private Measurement<long>[] DatabaseSizes()
    {
        var all = Picture.Databases!;
        var others = all.Skip(NamedDatabasesMax).ToList();
        return
        [
            .. all.Take(NamedDatabasesMax).Select(d => Of(d.Name, d.Bytes)),
            .. others.Count == 0 ? [] : (Measurement<long>[])[Of(OtherDatabases, others.Sum(d => d.Bytes))],
        ];

        static Measurement<long> Of(string name, long bytes) =>
            new(bytes, new KeyValuePair<string, object?>(MetricFamily.DatabaseLabel, name));
    }

    private static long Threads()
    {
        using var self = Process.GetCurrentProcess();
        return self.Threads.Count;
    }

    /// <summary>The number of open files; not on Windows.</summary>
    private static Measurement<long>[] OpenFiles() => HostSystem.Current.CountOpenFiles() is { } count ? [new(count)] : [];

    private IEnumerable<Measurement<long>> OfPeers(Func<PeerStatus, long?> value) =>
        Picture
            .Peers.Select(p => (Peer: p, Value: value(p)))
            .Where(p => p.Value is not null)
            .Select(p => new Measurement<long>(p.Value!.Value, Peer(p.Peer)));

    private static KeyValuePair<string, object?> Peer(PeerStatus peer) => new("peer", peer.Id);

    private static long Bit(bool isSo) => isSo ? 1 : 0;

    private void Gauge(string name, string help, Func<long> value, string? unit = null) =>
        _meter.CreateObservableGauge(name, value, unit, help);

    private void Gauge(string name, string help, Func<IEnumerable<Measurement<long>>> values, string? unit = null) =>
        _meter.CreateObservableGauge(name, values, unit, help);

    private void Counter(string name, string unit, string help, Func<long> value) =>
        _meter.CreateObservableCounter(name, value, unit, help);
}
