using DistDb.Node.Backups.Archive;
using DistDb.Node.Cluster;
using DistDb.Node.Machine.Telemetry;
using DistDb.Node.Repair;
using DistDb.Node.Repair.Integrity;
using DistDb.Node.Repair.Snapshots;

namespace DistDb.Node.Host;

/// <summary>The parts that compare this node's files with its peers', copy files in both directions, and truncate the log.</summary>
internal sealed partial class RepairParts : IDisposable
{
    private readonly ILogger _logger;
    private readonly ClusterParts _cluster;
    private readonly CopyRecords _copies;
    private readonly LeaderHandover _handover;

    /// <param name="archiver">Null if this node does not archive its log.</param>
    public RepairParts(
        StorageParts storage,
        ClusterParts cluster,
        LaneParts lanes,
        LogArchiving? archiver,
        bool isReadReplica,
        ReplicationOptions options,
        NodeInstruments instruments,
        ILogger logger
    )
    {
        (_logger, _cluster, _copies) = (logger, cluster, storage.Copies);
        var (id, runtime, time, transport) = (storage.Folder.Node, options.Runtime, options.Runtime.Time, cluster.Transport);
        var (log, databases, position, directory) = (storage.Log, storage.Databases, storage.Position, storage.Directory);
        var (health, reports, raft, applied) = (cluster.Health, cluster.Reports, cluster.Raft, cluster.Applied);

        // Copies from other nodes
        Receiver = new(
            storage.Folder.SnapshotPath,
            transport.Send,
            peer => transport.PartsOf(peer).Snapshots,
            cluster.IsConnected,
            LogSnapshotProblem,
            runtime,
            instruments
        );
        Receiver.Clear();
        var turns = new CopyTurns(health, directory, reports, cluster.Availability.HasAlarm, time, logger);
        Requests = new(databases, position, health, Receiver, turns, new SnapshotDeferral(isReadReplica, time), time);
        Receiver.Received += Requests.OnReceived;
        Requests.Due += lanes.Scheduler.Install;
        Reporter = new(health, Requests, logger);

        // Comparisons
        var local = new LocalComparisons(
            databases,
            position,
            log.LastIndex,
            _copies,
            health,
            Reporter.FindObstacle,
            cluster.Send,
            runtime,
            LogVerifyProblem
        );
        lanes.Host.Comparing += local.Begin;
        var runner = new VerificationRunner(
            directory,
            databases,
            applied,
            lanes.SubmitAsync,
            cluster.Send,
            cluster.IsConnected,
            local,
            runtime
        );
        Verifier = new(id, options.Maintenance, databases, position, local, runner, runtime, logger);
        Verifications = runner;
        Verdicts = new(
            databases,
            position,
            applied,
            directory,
            reports,
            Verifier,
            health,
            alarm => lanes.SubmitAsync(alarm, default),
            runtime,
            logger
        );

        // Repairs
        _handover = new(options, health, raft, cluster.Preference, logger);
        Coordinator = new(
            storage.Folder,
            databases,
            log,
            health,
            _copies,
            directory,
            lanes.Scheduler,
            Requests,
            Verifier,
            _handover,
            storage.Errors,
            options,
            logger
        );
        Damage = new(id, databases, storage.Files.Disk, health, Coordinator, Verifier, directory, transport, reports, time);
        Verifier.Finished += new VerificationReporter(id, Coordinator, instruments, logger).OnVerified;
        Verifier.Finished += (result, _) => Verdicts.OnVerified(result);

        // Copies for other nodes
        Holdings = new(isReadReplica, transport, log, raft, databases, directory, reports, health);
        var source = new SnapshotSource(
            databases,
            log,
            (name, minIndex) => lanes.Pinner.PinAsync(name, minIndex, CancellationToken.None),
            cluster.Availability.MayBeCopied,
            Verifier.IsConfirmed,
            (name, reason) => Coordinator.Condemn(new(reason, name)),
            Holdings.FindBaseFor,
            () => raft.Leadership.Term
        );
        Sender = new(source, transport.Send, cluster.IsConnected, LogSnapshotProblem, runtime, instruments);
        Coordinator.Withdrawn += Sender.Discard;
        Retention = new(options.Log, log, raft, databases, Holdings, Requests, () => archiver?.ArchivedIndex, time, logger);
    }

    public SnapshotReceiver Receiver { get; }

    public CopyRequests Requests { get; }

    public RepairReporter Reporter { get; }

    public VerificationRunner Verifications { get; }

    public ReplicaVerifier Verifier { get; }

    public VerdictProposer Verdicts { get; }

    public RepairCoordinator Coordinator { get; }

    public DamagePolicy Damage { get; }

    public MemberHoldings Holdings { get; }

    public SnapshotSender Sender { get; }

    public LogRetention Retention { get; }

    /// <inheritdoc cref="Replica.Sweep"/>
    public void Sweep(bool isUpToDate)
    {
        Receiver.Sweep();
        Sender.Sweep();
        Damage.Sweep();
        Requests.Sweep();
        Retention.Sweep();
        _copies.Sweep();
        Coordinator.Sweep();
        _handover.Sweep();
        Reporter.Sweep();
        var leadership = _cluster.Raft.Leadership;
        Verdicts.Sweep(isUpToDate && leadership.IsLeader);

        // While outdated databases are still arriving, a full verification could not confirm this node.
        var isCatchingUp = Requests.Current is not null && _cluster.Health.OutdatedCount > 0 && !leadership.IsLeader;
        Verifier.Sweep(isUpToDate && !isCatchingUp ? leadership.Leader : null);
    }

    public void Dispose()
    {
        Verifier.Dispose();
        Receiver.Dispose();
        Sender.Dispose();
    }

    [LoggerMessage(EventId = 407, Level = LogLevel.Warning, Message = "{Problem}")]
    private partial void LogSnapshotProblem(string problem);

    [LoggerMessage(EventId = 423, Level = LogLevel.Warning, Message = "{Problem}")]
    private partial void LogVerifyProblem(string problem);
}
