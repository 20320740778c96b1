using DistDb.Master;
using DistDb.Node.Api.Status;
using DistDb.Node.Backups;
using DistDb.Node.Backups.Archive;
using DistDb.Node.Cluster;
using DistDb.Node.Cluster.Members;
using DistDb.Node.Cluster.Monitoring;
using DistDb.Node.Engine;
using DistDb.Node.Lanes;
using DistDb.Node.Machine.Platform;
using DistDb.Node.Machine.Telemetry;
using DistDb.Node.Raft;
using DistDb.Node.Repair.Integrity;
using DistDb.Node.Requests;
using DistDb.Node.Requests.Maintenance;
using DistDb.Node.Requests.Offline;
using DistDb.Node.Requests.Readiness;
using DistDb.Node.Requests.Reads;
using DistDb.Node.Requests.Transactions;
using DistDb.Node.Requests.Writes;
using DistDb.Node.Storage;
using DistDb.Node.Transport;

namespace DistDb.Node.Host;

/// <summary>
/// One node of the cluster. It creates the components that serve clients and operators on top of the <see cref="Replica"/>, and starts and
/// stops them together. It does no work of its own, so an endpoint should ask the container for the components that it needs, and never for
/// this class.
/// </summary>
internal sealed class ClusterNode : IHostedService, IDisposable
{
    private readonly NodeRuntime _runtime;
    private readonly ReplicaLoops _loops;
    private readonly RunningReads _runningReads;
    private readonly StartupCatchUp _catchUp;
    private readonly RoundTrips _trips;
    private readonly ReadinessLog _readinessLog;
    private readonly SqliteUpgrade _sqlite;
    private readonly ProtocolUpgrade _protocol;
    private readonly MasterRole _masterRole;
    private readonly TableStatistics _statistics;
    private readonly ChangeExpiry _changeExpiry;

    // Never disposed: it has no timer, and the host may stop the node after it has disposed it.
    private readonly CancellationTokenSource _stop = new();

    /// <summary>Opens this node's files. Nothing runs until the service starts.</summary>
    /// <exception cref="NodeLockedException">Another process uses the directory.</exception>
    /// <exception cref="RaftStorageException">The log cannot be opened.</exception>
    /// <exception cref="StorageFailedException">The database cannot be opened.</exception>
    public ClusterNode(
        NodeFolder folder,
        ClusterSettings cluster,
        ReplicationOptions options,
        DatabaseOptions databaseOptions,
        LogArchiveOptions? archive,
        IPeerTransport transport,
        IHostApplicationLifetime lifetime,
        ILogger<ClusterNode> logger,
        NodeInstruments? instruments = null
    )
    {
        instruments ??= new();
        Folder = folder;
        var (runtime, time) = (_runtime = options.Runtime, options.Runtime.Time);
        var replica = Replica = new(folder, cluster, options, databaseOptions, archive, transport, instruments, logger);
        _loops = new(replica, transport, options.TransferTimeout, runtime, lifetime, logger);
        var (databases, health, availability) = (replica.Storage.Databases, replica.Cluster.Health, replica.Cluster.Availability);
        var (raft, pending, applied, scheduler) = (
            replica.Cluster.Raft,
            replica.Lanes.Pending,
            replica.Cluster.Applied,
            replica.Lanes.Scheduler
        );
        var (meter, statements) = (new RequestMeter(instruments, time), new StatementStatistics(time, logger));

        // Writes
        var recorder = new WriteRecorder(Authority, meter, statements, time);
        Writes = new(
            Topology,
            Timeouts,
            databaseOptions.ResultBytesMax,
            pending,
            Barrier,
            Position,
            availability,
            Authority,
            recorder,
            logger
        );
        var (outbox, stopping) = (replica.Storage.Outbox, replica.Cluster.State.Stopping);
        var copies = new TentativeCopies(folder.TransferPath, outbox, databases, replica.Lanes.Pinner, Position, runtime, logger, stopping);
        Offline = new(outbox, copies, databases, raft, applied, Authority, availability, Barrier, Writes, options, logger, stopping);

        // Reads
        var guard = new ReadGuard(databases, replica.Repair.Coordinator, health, replica.Repair.Damage, Offline.Copies, availability);
        _runningReads = new(Id, statements, runtime);
        Databases = new(databases, applied, availability, folder.TransferPath);
        _statistics = new(options.Maintenance.AnalyzeInterval, options.RequestTimeout, databases, raft, applied, Writes, runtime, logger);
        Reads = new(Barrier, Position, Offline.Copies, guard, time, meter, _runningReads, Authority, _statistics.OptimizeAsync);
        Changes = new(Timeouts, options.Writes.ChangesBytesMax, databases, raft, Barrier, Position, guard);
        Recorder = new(options.Writes.RecordsReads, Writes, time, logger);

        // Transactions
        var snapshots = new TransactionReads(databases, Barrier, guard, runtime);
        Transactions = new(
            Id,
            options.Transactions,
            databases,
            Reads,
            snapshots,
            Barrier,
            Writes,
            Position,
            Authority,
            availability,
            statements,
            replica.Lanes.Locks,
            replica.Execution.Runner,
            replica.Lanes.Clock,
            replica.Repair.Verifier.Suspect,
            runtime
        );
        replica.Lanes.Locks.Lost += Transactions.OnLockLost;
        // Administration and maintenance
        _catchUp = new(Timeouts, Barrier, raft, scheduler, replica.Storage.Directory, health, availability, logger);
        Tokens = new(time, cluster, applied, _catchUp, Writes, raft, health, availability, logger);
        Verifications = new(replica.Storage.Log.LogId, databases, replica.Storage.Directory, health, replica.Repair.Verifier, availability);
        var trial = new SqliteTrial(folder, databases, replica.Lanes.Pinner, runtime);
        _sqlite = new(
            options.SqliteLibraries,
            databases,
            trial,
            raft,
            Writes,
            health,
            replica.Repair.Holdings.MayBeAtPeer,
            replica.Storage.Directory,
            time,
            logger
        );
        databases.LibraryChanged += _sqlite.Changed;
        _protocol = new(raft, applied, Writes, replica.Storage.Directory, time, logger);
        _masterRole = new(Id, options.Maintenance, raft, applied, Writes, logger);
        _changeExpiry = new(
            options.Writes.ChangesAgeMax,
            options.RequestTimeout,
            databases,
            Changes,
            Writes,
            replica.Lanes.Clock,
            runtime,
            logger
        );

        // Status
        var progress = new ReplicaProgress(
            databases,
            raft,
            scheduler,
            Position,
            replica.Repair.Receiver,
            replica.Repair.Requests,
            _catchUp,
            replica.Cluster.Disks,
            health
        );
        _trips = new(raft, replica.Staleness.ReadIndexAsync, time);
        Readiness = new(
            databases,
            raft,
            applied,
            health,
            replica.Repair.Reporter,
            replica.Cluster.Reports,
            replica.Cluster.Preference,
            replica.Repair.Holdings,
            progress,
            _trips,
            availability
        );
        _readinessLog = new(Readiness, databases, raft, scheduler, Position, replica.Repair.Receiver, time, logger);
        Activity = new(_runningReads, pending, Transactions, replica.Execution.Writes, statements);
        Monitor = new NodeMonitor(replica, Readiness, meter, options, transport);

        // Whole databases
        TransferFolder = new(folder, logger);
        var sources = new SourceConfirmation(
            databases,
            replica.Storage.Directory,
            replica.Storage.Copies,
            replica.Repair.Verifier,
            availability
        );
        Backups = new(
            Timeouts,
            databases,
            replica.Lanes.Pinner,
            Barrier,
            applied,
            Authority,
            availability,
            health,
            sources,
            Timelines,
            runtime
        )
        {
            IsCatchingUp = () => Readiness.IsCatchingUp,
        };
        Loader = new(
            options.Writes.ResendInterval,
            databases,
            pending,
            applied,
            Writes,
            _sqlite,
            availability,
            replica.Repair.Holdings.MayBeAtPeer,
            runtime,
            logger
        );
        Templates = new(TransferFolder, databases, applied, Barrier, Writes, Backups, Loader, availability, runtime);
        Moves = new(
            options.RequestTimeout,
            databases,
            applied,
            Authority,
            replica.Lanes.Pinner,
            Barrier,
            Writes,
            Transactions,
            Loader,
            sources,
            runtime
        );
    }

    public NodeId Id => Replica.Id;

    public Replica Replica { get; }

    public ClusterTopology Topology => Replica.Cluster.Topology;

    public RequestTimeouts Timeouts => Replica.Cluster.Timeouts;

    public NodeFolder Folder { get; }

    /// <inheritdoc cref="AgreedTime"/>
    public TimeProvider AgreedTime => new AgreedTime(Replica.Lanes.Clock);

    public LocalDatabases Databases { get; }

    public ReplicaPosition Position => Replica.Storage.Position;

    public Authority Authority => Replica.Cluster.Authority;

    public TimelineGuard Timelines => Replica.Timelines;

    /// <inheritdoc cref="LogArchiving.IsChecking"/>
    public bool IsCheckingArchive => Replica.Archiver?.IsChecking == true;

    /// <inheritdoc cref="RepairCoordinator.KeptIndexOf"/>
    public Func<string, long> KeptIndexOf => Replica.Repair.Coordinator.KeptIndexOf;

    /// <summary>The entry that has last reset the log's time; 0 if there is none.</summary>
    public long TimeResetIndex => Replica.Storage.Databases.Time.Current.ResetIndex;

    public ReadBarrier Barrier => Replica.Barrier;

    public ReadService Reads { get; }

    public ChangeReader Changes { get; }

    public ReadRecorder Recorder { get; }

    public WriteService Writes { get; }

    public TransactionRegistry Transactions { get; }

    public OfflineService Offline { get; }

    public TokenDirectory Tokens { get; }

    public MemberChanges Members => Replica.Members.Changes;

    public OperatorVerifications Verifications { get; }

    public TransferFolder TransferFolder { get; }

    public DatabaseBackups Backups { get; }

    public DatabaseLoader Loader { get; }

    public TemplateCopies Templates { get; }

    public DatabaseMoves Moves { get; }

    public NodeReadiness Readiness { get; }

    public NodeActivity Activity { get; }

    public INodeMonitor Monitor { get; }

    /// <summary>Completes when the node has stopped, for any reason; null before its start.</summary>
    public Task? Execution { get; private set; }

    /// <inheritdoc cref="NodeState.HasFailed"/>
    public bool HasFailed => Replica.Cluster.State.HasFailed;

    /// <inheritdoc cref="LogArchiving.ArchiveAsync"/>
    public Task ArchiveAsync(LogIndex index, CancellationToken cancellationToken) =>
        Replica.Archiver?.ArchiveAsync(index, cancellationToken) ?? Task.CompletedTask;

    /// <inheritdoc cref="NodeState.BeginDrain"/>
    public void BeginDrain() => Replica.Cluster.State.BeginDrain();

    /// <inheritdoc cref="ReplicaLoops.DrainAsync"/>
    public Task DrainAsync() => Execution is { IsCompleted: false } ? _loops.DrainAsync() : Task.CompletedTask;

    /// <inheritdoc cref="NodeState.Stop"/>
    public void StopRequests() => Replica.Cluster.State.Stop();

    /// <summary>Starts the loops. Call it once.</summary>
    public Task StartAsync(CancellationToken cancellationToken)
    {
        Execution = _runtime.Run(() => _loops.RunAsync(Sweep, _stop.Token), CancellationToken.None);
        return Task.CompletedTask;
    }

    /// <summary>Stops the loops, and waits for them until the token is cancelled.</summary>
    public async Task StopAsync(CancellationToken cancellationToken)
    {
        _stop.Cancel();
        await (Execution ?? Task.CompletedTask).WaitAsync(cancellationToken).SuppressThrowing();
    }

    /// <summary>Stops the loops if they still run, waits for them, and closes the files.</summary>
    public void Dispose()
    {
        // If the host fails to start or reaches its shutdown timeout, the loops may still run. SQLite crashes if a file is closed while
        // another thread uses it.
        _stop.Cancel();
        _ = _runtime.TryWait(Execution ?? Task.CompletedTask);
        Offline.Copies.Dispose();
        Replica.Dispose();
    }

    /// <summary>Called every few dozen milliseconds.</summary>
    private void Sweep()
    {
        Replica.Sweep(Readiness.IsUpToDate);
        Transactions.Sweep();
        _runningReads.Sweep(caller => Authority.Check(caller));
        Authority.Sweep();
        Recorder.Sweep();
        _catchUp.Sweep();
        _trips.Sweep();
        Tokens.Sweep();
        Offline.Sweep(Readiness.IsUpToDate, database => Replica.Cluster.Health.CanServe(database) && !Replica.Cluster.Disks.Room.IsStalled);
        Loader.Sweep(Readiness.IsUpToDate && Topology.Master == Id);
        _protocol.Sweep(Readiness.IsReady);
        _sqlite.Sweep(Readiness.IsReady);
        _masterRole.Sweep(Readiness.IsReady);
        _statistics.Sweep(Readiness.IsReady);
        _changeExpiry.Sweep(Readiness.IsReady && Replica.Cluster.Raft.Leadership.IsLeader);
        if (!Replica.Cluster.State.IsDraining)
        {
            _readinessLog.Sweep();
        }
    }
}
