using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Disk;
using DistDb.Node.Raft;
using DistDb.Node.Replication.Consensus;
using DistDb.Node.Replication.Integrity;
using DistDb.Node.Replication.Maintenance;
using DistDb.Node.Replication.Members;
using DistDb.Node.Replication.Offline;
using DistDb.Node.Replication.Reads;
using DistDb.Node.Replication.Snapshots;
using DistDb.Node.Replication.Transactions;
using DistDb.Node.Replication.Writes;
using DistDb.Node.Storage;
using DistDb.Node.Telemetry;
using DistDb.Node.Transport;

namespace DistDb.Node.Replication;

/// <summary>
/// The log and the databases of this node, and the components that replicate them. The constructor creates the components in the order of
/// their dependencies and connects them. Events of the two loops and of the verifier are passed on here, because their handlers depend on
/// their sources. <see cref="ReplicaLoops"/> runs the loops.
/// </summary>
internal sealed partial class Replica : IRaftEvents, IWriteEvents, IVerificationEvents, IDisposable
{
    private readonly ReplicationOptions _options;
    private readonly IPeerTransport _transport;
    private readonly ILogger _logger;
    private readonly LeadershipReporter _leadershipReporter;
    private readonly SnapshotSender _sender;

    /// <summary>Opens this node's files.</summary>
    /// <exception cref="NodeLockedException">Another process uses the folder.</exception>
    /// <exception cref="RaftStorageException">The log cannot be opened.</exception>
    /// <exception cref="StorageFailedException">The database cannot be opened.</exception>
    public Replica(
        NodeFolder folder,
        ClusterSettings cluster,
        ReplicationOptions options,
        DatabaseOptions databaseOptions,
        IPeerTransport transport,
        NodeInstruments instruments,
        ILogger logger
    )
    {
        (Id, _options, _transport, _logger) = (folder.Node, options, transport, logger);
        _leadershipReporter = new(instruments, logger);
        var (runtime, time) = (options.Runtime, options.Runtime.Time);
        Timeouts = new(options.RequestTimeout, options.RequestTimeoutMax, time);
        Position = new(runtime);
        Staleness = new(Position, time);
        try
        {
            // Files
            Files = new(folder, runtime, logger);

            // The ballast lets a node start on a full disk, so that something can be deleted.
            using var scope = new DiskScope(DiskUse.Essential);
            Outbox = new(new OutboxFile(folder.OutboxPath, folder.Create), options.Offline);
            Log = RaftStorage.Open(folder.RaftLogPath, Id, options.Log.Storage with { Instruments = instruments });
            Directory = new(Id, cluster, transport, Log.Membership ?? cluster.InitialMembership);
            SnapshotInstallation.Recover(folder, Log);
            Databases = new(folder.DatabasesPath, databaseOptions with { Library = options.SqliteLibraries[0] });
            Databases.Missing.NextQuarantine = () => DatabaseQuarantine.NextFolder(folder, time.GetUtcNow());
            Copies = new(folder, Log.LogId, runtime);
            var replacement = new DatabaseStartup(folder, Databases, Log, Directory, time, logger).Open();
            Health = new(runtime);

            // Consensus
            var core = CreateCore(cluster, new(replacement is null ? Databases.FindLastIndex() : 0));
            Reports = new(transport, time);
            Disks = new(Id, Files.Disk, Directory, Reports, time, logger);
            Preference = new(Id, Health, Files.Disk, Directory, Reports);
            Raft = new(core, Log, transport, options, Preference, this);
            var applied = new AppliedState(Databases);
            applied.ClusterIdChanged += Raft.SetClusterId;
            Topology = new(cluster.IsReadReplica, Directory, Raft, applied, transport, Reports);
            Availability = new(Id, State, cluster, Log, Directory, transport, Health, Raft, options.StartsFromBackup, () =>
                applied.Rules.Phase
            );

            // Requests to the leader
            var incarnation = runtime.NextRandom();
            Pending = new(Id, incarnation, options.Writes, runtime)
            {
                Forward = Forward,
                DescribeQuorum = Availability.DescribeQuorum,
                RefusalOf = write => write.Operation is { } operation ? Directory.RefusalOf(operation) : Disks.RefusalOf(write),
                LeaderlessMax = options.RequestTimeout,
            };
            LeaderCalls = new(options.Writes.ResendInterval, State, runtime, Forward);

            // Content
            Verifier = new(
                Id,
                options.Maintenance,
                Databases,
                () => Directory.Membership,
                Position,
                Log.LastIndex,
                Copies,
                this,
                (operation, caller) =>
                    Pending.SubmitAsync(new() { Operation = operation, Caller = caller }, time.DeadlineAfter(options.RequestTimeout)),
                transport,
                LogVerifyProblem,
                runtime,
                logger
            );
            Damage = new(Id, Databases, Verifier, Directory, transport, Reports, time);
            var replayed = new LocalReplayResults(Position, Health, Copies);
            var resolver = new DivergenceResolver(Id, replayed, () => Directory.Membership, () => Directory.Peers, transport.Send, Health);
            Archiver = options.Log.Archive is { } archive ? new(Id, archive, Log, Databases, Position, replayed, runtime, logger) : null;
            _sender = new(
                Databases,
                (name, minIndex) => Pinner!.PinAsync(name, minIndex, CancellationToken.None),
                name => Repair!.OriginOfCopy(name),
                (name, reason) => Writes!.Scheduler.Repair(new(reason, name)),
                Log.TermAt,
                () => Raft.Leadership.Term,
                transport.Send,
                LogSnapshotProblem,
                runtime,
                instruments
            );
            Receiver = new(
                folder.SnapshotPath,
                transport.Send,
                peer => transport.PartsOf(peer).Snapshots,
                peer => transport.StateOf(peer).IsConnected,
                snapshot => Requests!.OnReceived(snapshot),
                LogSnapshotProblem,
                runtime,
                instruments
            );
            Receiver.Clear();
            Requests = new(
                Databases,
                Position,
                Health,
                Receiver,
                new CopyTurns(Health, Directory, Reports, time, logger),
                new SnapshotDeferral(Id, cluster.IsReadReplica, Directory, Reports, time),
                snapshot => Writes!.Scheduler.Install(snapshot),
                time
            );

            // Writes
            var clock = new EntryClock(Id, Directory, transport, time);
            Retention = new(Id, options.Log, Log, Raft, Databases, Directory, Reports, Copies, Requests, Archiver, time, logger);
            Writes = new(
                Databases,
                folder,
                Log,
                Raft,
                Pending,
                Position,
                applied,
                replayed,
                Copies,
                Health,
                Directory,
                clock,
                Damage,
                Retention,
                Disks,
                transport,
                options,
                instruments,
                replacement,
                this,
                logger
            );

            Pinner = new(Databases, Writes.Scheduler, Position, options.RequestTimeout, time);
            Barrier = new(
                Writes.Scheduler,
                Position,
                Health,
                Availability,
                Raft.ReadIndexAsync,
                () => Staleness.Measure(Raft.MajorityContact),
                options.RequestTimeout,
                time
            );

            // Repair
            Repair = new(
                Id,
                options,
                Databases,
                Position,
                Health,
                Copies,
                Directory,
                Raft,
                Writes,
                Requests,
                _sender,
                Verifier,
                resolver,
                Preference,
                instruments,
                logger
            );
            Repair.OnStarted(replacement);

            // Members and messages
            var manager = new MembershipManager(
                Id,
                Log.LogId,
                cluster,
                Raft,
                transport,
                Writes.Scheduler.Propose,
                () => Writes.Applied.Rules.Master,
                Reports,
                Log,
                Databases.Missing,
                () => Writes.Scheduler.MayAuthorize,
                caller => Writes.Authority.Check(caller),
                options.Maintenance.RemoveDeadAfter,
                runtime,
                logger
            );
            Members = new(
                Id,
                folder,
                options.FormationTimeout,
                options.RequestTimeout,
                cluster,
                Log,
                Directory,
                manager,
                Raft,
                transport,
                Availability,
                runtime,
                logger
            );
            var router = new PeerMessageRouter(
                Log,
                Raft,
                Writes,
                Pending,
                LeaderCalls,
                Receiver,
                _sender,
                manager,
                Verifier,
                resolver,
                Requests,
                Reports,
                clock,
                time,
                logger
            );
            var introduction = new PeerIntroduction(
                Id,
                incarnation,
                cluster,
                options.SqliteLibraries,
                time,
                Log,
                Databases,
                Writes,
                Health,
                Availability
            );
            transport.Introduce(introduction.Create, router.Receive);
            transport.Expelled = Members.Expel;
            State.Stopping.Register(() =>
            {
                Pending.Stop();
                LeaderCalls.Stop();
                Verifier.Stop();
            });
            Directory.Update(core.Membership, core.MembershipIndex <= core.CommitIndex, isNew: false);
            Files.Disk.AllowWaits(State.Stopping);
        }
        catch
        {
            Dispose();
            throw;
        }
    }

    public NodeId Id { get; }

    public NodeState State { get; } = new();

    public RequestTimeouts Timeouts { get; }

    public NodeFiles Files { get; }

    public Outbox Outbox { get; }

    public RaftStorage Log { get; }

    public MemberDirectory Directory { get; }

    public DatabaseSet Databases { get; }

    public HealthMonitor Health { get; }

    public CopyRecords Copies { get; }

    public PeerReports Reports { get; }

    public LeaderPreference Preference { get; }

    public DiskMonitor Disks { get; }

    public RaftLoop Raft { get; }

    public ClusterTopology Topology { get; }

    public NodeAvailability Availability { get; }

    public ReplicaPosition Position { get; }

    public StalenessTracker Staleness { get; }

    public ReplicaVerifier Verifier { get; }

    public DamagePolicy Damage { get; }

    /// <summary>Null if this node does not archive its log.</summary>
    public LogArchiving? Archiver { get; }

    public PendingWrites Pending { get; }

    /// <summary>The requests of this node's interactive transactions to the leader.</summary>
    public LeaderConnection LeaderCalls { get; }

    public WriteWorkers Writes { get; }

    public ReadBarrier Barrier { get; }

    public ContentPinner Pinner { get; }

    public SnapshotReceiver Receiver { get; }

    public CopyRequests Requests { get; }

    public LogRetention Retention { get; }

    public RepairCoordinator Repair { get; }

    public MemberChanges Members { get; }

    /// <summary>Called every few dozen milliseconds.</summary>
    /// <param name="isUpToDate">Whether this node knows a leader, and has nearly caught up.</param>
    public void Sweep(bool isUpToDate)
    {
        if (Disks.Sweep(() => Log.LastIndex))
        {
            Writes.Scheduler.Compact(Databases.OpenNames);
            Raft.Shrink();
        }

        if (Databases.HasExcess)
        {
            // Workers close databases after each step. Without writes there is none, although new connections may need the handles.
            Writes.Scheduler.Compact([DatabaseName.Cluster]);
        }

        Writes.Sweep();
        LeaderCalls.Sweep();
        Members.Sweep();
        Files.Sweep(Log, Raft, Outbox);
        Receiver.Sweep();
        _sender.Sweep();
        Requests.Sweep();
        Retention.Sweep();
        Copies.Sweep();
        Repair.Sweep(isUpToDate);
    }

    /// <summary>Closes the files. The loops must have ended.</summary>
    public void Dispose()
    {
        // If the constructor failed, some are null.
        Verifier?.Dispose();
        Archiver?.Dispose();
        Writes?.Dispose();
        Raft?.Dispose();
        Receiver?.Dispose();
        _sender?.Dispose();
        Databases?.Dispose();
        Log?.Dispose();
        Outbox?.Dispose();
        Files?.Dispose();
    }

    void IRaftEvents.LeadershipChanged(Leadership leadership)
    {
        // First the scheduler, so that the writes it drops can be sent to the new leader.
        Writes.LeadershipChanged(leadership);
        Pending.LeadershipChanged(leadership);
        LeaderCalls.LeadershipChanged(leadership);
        _leadershipReporter.Report(leadership);
    }

    void IRaftEvents.EntriesReceived(IReadOnlyList<Entry> entries) => Writes.Scheduler.Received(entries);

    void IRaftEvents.Committed(LogIndex index) => Writes.Scheduler.Committed(index);

    void IRaftEvents.CommitIndexReceived(LogIndex index) => Staleness.Receive(index);

    void IRaftEvents.MembershipChanged(ClusterView view) => Members.OnMembershipChanged(view);

    void IRaftEvents.ConflictFound(LogConflict conflict) => Members.OnConflict(conflict);

    void IRaftEvents.MessageRefused(Refusal refusal) => LogRefused(refusal.Peer, refusal.Reason);

    void IRaftEvents.SnapshotWanted(NodeId leader, LogIndex minIndex)
    {
        Writes.Scheduler.LacksEntries();
        Requests.OnLacksEntries(leader, minIndex);
    }

    void IWriteEvents.Diverged(Divergence divergence) => Repair.OnDiffered(divergence);

    void IWriteEvents.Overruled(Divergence divergence) => Repair.OnOverruled(divergence);

    void IWriteEvents.ComparisonCommitted(LogIndex index, CompareOperation operation) => Verifier.Begin(index, operation);

    void IWriteEvents.ReplacementBegins(RepairRequest request) => Repair.OnRepairBegins(request);

    void IWriteEvents.MovedAside(RepairTask task) => Repair.OnMovedAside(task);

    void IWriteEvents.SnapshotDamaged(ReceivedSnapshot snapshot, string reason) =>
        LogSnapshotProblem($"The copy of \"{snapshot.Database}\" cannot be used, and another one is requested. {reason}");

    void IWriteEvents.SnapshotDone(ReceivedSnapshot snapshot, bool isInstalled)
    {
        if (isInstalled && snapshot.IsOfCluster)
        {
            LogSnapshotInstalled(snapshot.Index, Databases.Missing.All.Count);
        }

        if (isInstalled)
        {
            Repair.OnInstalled(snapshot);
        }

        Requests.Done(snapshot, isInstalled);
    }

    void IWriteEvents.TransactionAnswered(TransactionReply reply) => LeaderCalls.Answered(reply);

    string? IVerificationEvents.FindObstacle(string? database) => Repair.FindObstacle(database);

    void IVerificationEvents.Finished(VerificationResult result, bool isOfContent) => Repair.OnVerified(result, isOfContent);

    /// <summary>Creates the Raft core with the state in the log.</summary>
    /// <param name="cluster">The settings from the command line.</param>
    /// <param name="committed">The last entry that the databases show to be committed.</param>
    private RaftNode CreateCore(ClusterSettings cluster, LogIndex committed) =>
        new(
            Id,
            Log.LogId,
            cluster.InitialMembership,
            Log.IsVotingSuspended,
            Log.HardState,
            Log,
            LogIndex.Max(committed, Log.CommitIndex),
            _options.Raft,
            new Random((int)_options.Runtime.NextRandom(int.MaxValue))
        )
        {
            Upstream = cluster.Upstream,
        };

    private void Forward(NodeId leader, ForwardedWrite write)
    {
        if (leader == Id)
        {
            Writes.Enqueue(write);
        }
        else
        {
            _transport.Send(leader, write);
        }
    }

    private void Forward(NodeId leader, TransactionRequest request)
    {
        if (leader == Id)
        {
            Writes.Enqueue(Id, request);
        }
        else
        {
            _transport.Send(leader, request);
        }
    }

    [LoggerMessage(
        EventId = 406,
        Level = LogLevel.Information,
        Message = "Installed a snapshot at entry {Index}. This node follows the log from there, and needs copies of {Count} databases."
    )]
    private partial void LogSnapshotInstalled(LogIndex index, int count);

    [LoggerMessage(EventId = 407, Level = LogLevel.Warning, Message = "{Problem}")]
    private partial void LogSnapshotProblem(string problem);

    [LoggerMessage(EventId = 416, Level = LogLevel.Warning, Message = "Ignored an invalid message from node {Peer}: {Reason}.")]
    private partial void LogRefused(NodeId peer, string reason);

    [LoggerMessage(EventId = 423, Level = LogLevel.Warning, Message = "{Problem}")]
    private partial void LogVerifyProblem(string problem);
}
