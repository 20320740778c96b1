using DistDb.Node.Backups;
using DistDb.Node.Backups.Archive;
using DistDb.Node.Cluster;
using DistDb.Node.Cluster.Consensus;
using DistDb.Node.Cluster.Health;
using DistDb.Node.Cluster.Members;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Engine;
using DistDb.Node.Lanes;
using DistDb.Node.Lanes.Transactions;
using DistDb.Node.Machine.Disk;
using DistDb.Node.Machine.Telemetry;
using DistDb.Node.Raft;
using DistDb.Node.Repair;
using DistDb.Node.Repair.Integrity;
using DistDb.Node.Repair.Snapshots;
using DistDb.Node.Requests.Offline;
using DistDb.Node.Requests.Reads;
using DistDb.Node.Requests.Transactions;
using DistDb.Node.Storage;
using DistDb.Node.Transport;
using DistDb.Node.Upgrades;

namespace DistDb.Node.Host;

/// <summary>
/// This node's log and databases, together with the components that replicate them. The constructor creates the components in the order of
/// their dependencies, and connects them. This class also forwards the events of the Raft loop, which cannot call their handlers directly
/// because those handlers depend on the loop. <see cref="ReplicaLoops"/> runs the components' loops.
/// </summary>
internal sealed partial class Replica : IRaftEvents, IDisposable
{
    private readonly ReplicationOptions _options;
    private readonly IPeerTransport _transport;
    private readonly ILogger _logger;
    private readonly LeadershipReporter _leadershipReporter;
    private readonly SnapshotSender _sender;
    private readonly LogRetention _retention;
    private readonly LeaderHandover _handover;
    private readonly DiskProbe _probe;
    private readonly MembershipManager _memberManager;
    private readonly MembershipRequests _memberRequests;
    private readonly MembershipWatch _membership;
    private readonly FormationWatch _formation;
    private readonly DirectoryCopy _copy;
    private readonly CopyWatch _copyWatch;
    private readonly PeerMessageRouter _router;

    /// <summary>Opens this node's files.</summary>
    /// <exception cref="NodeLockedException">Another process uses the directory.</exception>
    /// <exception cref="RaftStorageException">The log cannot be opened.</exception>
    /// <exception cref="StorageFailedException">The database cannot be opened.</exception>
    public Replica(
        NodeFolder folder,
        ClusterSettings cluster,
        ReplicationOptions options,
        DatabaseOptions databaseOptions,
        LogArchiveOptions? archive,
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
        try
        {
            // Files
            Files = new(folder, runtime, logger);

            // The ballast lets a node start on a full disk, so that something can be deleted.
            using var scope = new DiskScope(DiskUse.Essential);
            Outbox = new(new OutboxFile(folder.OutboxPath, folder.Create), options.Offline);
            Log = RaftStorage.Open(folder.RaftLogPath, Id, options.Log.Storage with { Instruments = instruments });
            Log.RequireSupportedEntries();
            var founder = new FounderMark(folder);
            founder.Open(Log);
            Directory = new(Id, cluster, transport, Log.Membership ?? cluster.InitialMembership)
            {
                PostponesUpgrade = options.Maintenance.PostponesUpgrade,
            };
            _copy = new(folder, Log, Directory, transport, logger);
            SnapshotInstallation.Recover(folder, Log);
            new ChecksumUpgrade(folder, databaseOptions.Extensions, time, logger).Run(Log);
            Databases = new(folder.DatabasesPath, databaseOptions with { Library = options.SqliteLibraries[0], Requests = new() });
            Databases.Missing.NextQuarantine = () => DatabaseQuarantine.NextFolder(folder, time.GetUtcNow());
            var errors = new InternalErrors(Databases, logger);
            Databases.SurvivesInMain = errors.SurvivesInMain;
            Copies = new(folder, Position, runtime);
            var clusterHealth = new DatabaseStartup(folder, Databases, Log, Directory, time, logger).Open();
            Health = new(runtime);

            // Consensus
            var core = CreateCore(cluster, new(Databases.IsOpen ? Databases.FindLastIndex() : 0));
            Reports = new(transport, time);
            Disks = new(Id, Files.Disk, Directory, Reports, time, logger);
            Preference = new(Id, Health, Files.Disk, Directory, Reports, time);
            Raft = new(core, Log, transport, options, Preference, this);
            _probe = new(Files.Disk, Raft, time, logger);
            Applied = new(Databases);
            Applied.ClusterIdChanged += Raft.SetClusterId;
            Authority = new(Applied, Databases, time);
            Topology = new(cluster.IsReadReplica, Directory, Raft, Applied, transport, Reports);
            var own = new OwnMembership(cluster, Log, Directory, _copy, transport, Raft);
            Availability = new(State, own, Health, options.StartsFromBackup, () => Applied.Rules);

            // Requests to the leader
            var incarnation = runtime.NextRandom();
            Pending = new(Id, incarnation, options.Writes, runtime)
            {
                Forward = (leader, write) => Send(leader, write.For(Applied.Rules.Protocol)),
                DescribeQuorum = Availability.DescribeQuorum,
                RefusalOf = write =>
                    write.Operation is { } operation ? Directory.RefusalOf(operation, Applied.Rules.Protocol) : Disks.RefusalOf(write),
                LeaderlessMax = options.RequestTimeout,
            };
            Locks = new(options.Writes.ResendInterval, State, runtime, Availability.DescribeQuorum, () => Disks.IsHanging, Send);

            // Copies from other nodes
            Receiver = new(
                folder.SnapshotPath,
                transport.Send,
                peer => transport.PartsOf(peer).Snapshots,
                peer => transport.StateOf(peer).IsConnected,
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
                new CopyTurns(Health, Directory, Reports, Availability.HasAlarm, time, logger),
                new SnapshotDeferral(cluster.IsReadReplica, time),
                time
            );
            Receiver.Received += Requests.OnReceived;
            RepairReporter = new(Health, Requests, logger);

            // Content
            var local = new LocalComparisons(
                Databases,
                Position,
                Log.LastIndex,
                Copies,
                Health,
                RepairReporter.FindObstacle,
                Send,
                runtime,
                LogVerifyProblem
            );
            var verifications = new VerificationRunner(
                Directory,
                Databases,
                Applied,
                Submit,
                Send,
                peer => transport.StateOf(peer).IsConnected,
                local,
                runtime
            );
            Verifier = new(Id, options.Maintenance, Databases, Position, local, verifications, runtime, logger);
            Clock = new(Id, Directory, transport, Databases.Time, time);
            Timelines = new(Applied, _copy, Log, Position, Raft, Pending, Timeouts, Clock, runtime, logger);

            // Lanes
            var queue = new WriteQueue(options.Writes, time, Pending.Dropped);
            var checkpoints = new CheckpointSchedule(
                options.Log,
                changedMax: Math.Max(2 * Databases.Options.OpenDatabasesMax, CheckpointSchedule.BusyChangedMin),
                Databases.HasFile,
                Log.Disk,
                time
            );
            var host = new LaneHost(Databases, Applied, local);
            var parallelMax = Math.Max(WorkerPool.ParallelMin, runtime.ProcessorCount);
            var resumptions = new ResumptionWait(() => Directory.Peers.Where(peer => transport.StateOf(peer).IsReachable), time);
            Scheduler = new(queue, Pending, Position, Health, resumptions, Log, checkpoints, host, parallelMax, time);
            Pinner = new(Databases, Scheduler, Position, options.RequestTimeout, time);

            // The archive waits neither for deferred entries, nor for a database that a bug has stopped.
            LogIndex FindArchivable() => LogIndex.Max(Scheduler.Reached, Position.AppliedOf(lane: null));
            Archiver = archive is null ? null : new(folder, archive, Log, Databases, FindArchivable, Timelines, runtime, logger);

            // Repair
            Requests.Due += Scheduler.Install;
            _handover = new(options, Health, Raft, Preference, logger);
            Repair = new(
                folder,
                Databases,
                Log,
                Health,
                Copies,
                Directory,
                Scheduler,
                Requests,
                Verifier,
                _handover,
                errors,
                options,
                logger
            );
            Damage = new(Id, Databases, Files.Disk, Health, Repair, Verifier, Directory, transport, Reports, time);
            Holdings = new(cluster.IsReadReplica, transport, Log, Raft, Databases, Directory, Reports, Health);
            Verdicts = new(
                Databases,
                Position,
                Applied,
                Directory,
                Reports,
                Verifier,
                Health,
                alarm => Submit(alarm, default),
                runtime,
                logger
            );
            Verifier.Finished += new VerificationReporter(Id, Repair, instruments, logger).OnVerified;
            Verifier.Finished += (result, _) => Verdicts.OnVerified(result);
            var source = new SnapshotSource(
                Databases,
                Log,
                (name, minIndex) => Pinner.PinAsync(name, minIndex, CancellationToken.None),
                Availability.MayBeCopied,
                Verifier.IsConfirmed,
                (name, reason) => Repair.Condemn(new(reason, name)),
                Holdings.FindBaseFor,
                () => Raft.Leadership.Term
            );
            _sender = new(source, transport.Send, peer => transport.StateOf(peer).IsConnected, LogSnapshotProblem, runtime, instruments);
            Repair.Withdrawn += _sender.Discard;

            // The leader's writes
            var clock = Clock;
            _retention = new(options.Log, Log, Raft, Databases, Holdings, Requests, () => Archiver?.ArchivedIndex, time, logger);
            var stopped = new CancellationTokenSource();
            Runner = new(
                Id,
                Databases,
                Scheduler,
                Position,
                Applied,
                Authority,
                Availability,
                Damage,
                Disks,
                options.Transactions,
                instruments,
                runtime
            );
            var lockTable = new LockTable(
                Databases,
                Raft,
                queue,
                Scheduler,
                Authority,
                clock,
                options.Transactions,
                instruments,
                time,
                node => node == Id || transport.StateOf(node).IsConnected,
                Send,
                logger,
                stopped.Token
            );
            Writes = new(Log, queue, Scheduler, lockTable, resumptions, Send, Authority, Disks);
            var admission = new WriteAdmission(Id, Databases, Raft, Applied, Authority, Damage, Disks, Archiver?.Room, Clock);
            var batches = new BatchExecutor(
                Databases,
                Raft,
                Scheduler,
                queue,
                lockTable,
                admission,
                Applied,
                Directory,
                clock,
                Disks,
                Send,
                errors,
                options,
                instruments,
                logger,
                stopped.Token
            );

            // Entries and copies, on every node
            var entries = new EntryApplier(Databases, Log, Scheduler, Pending, Position, Applied, Repair, instruments, runtime, logger);
            var differing = new DifferingEntries(Databases, Scheduler, entries, Pending, Applied, Repair, runtime, logger);
            var lanes = new LaneRestart(Databases, Log, Scheduler, Pending, Position, Applied);
            var snapshots = new SnapshotInstaller(folder, Databases, Raft, Applied, lanes, Health, Copies, Repair, runtime, stopped.Token);
            var steps = new WriteSteps(
                Databases,
                Scheduler,
                lockTable,
                Runner,
                batches,
                entries,
                differing,
                Repair,
                Damage,
                Health,
                snapshots,
                _retention,
                errors
            );
            Workers = new(Scheduler, steps, Raft, Log.Disk, runtime, stopped);
            Scheduler.WorkerWanted += Workers.StartWorker;
            if (Databases.IsOpen)
            {
                lanes.Resume(known: Raft.CommitIndex, hasSkipped: false);
            }

            Repair.Start(clusterHealth);

            // Reads
            Staleness = new(Position, Raft.ReadIndexAsync, () => runtime.Uptime);
            Barrier = new(
                Scheduler,
                Position,
                Health,
                Availability,
                Staleness.ReadIndexAsync,
                () =>
                {
                    var index = Raft.FindLeasedIndex();
                    instruments.LeasedRead(hasLease: index is not null || Raft.Lease.FindIndex() is not null);
                    return index;
                },
                Raft.LeasedIndexAsync,
                Staleness.Measure,
                options.RequestTimeout,
                time
            );

            // Members
            var removeDeadAfter = options.Maintenance.RemoveDeadAfter;
            var observer = new MembershipObserver(
                Id,
                cluster,
                Raft,
                transport,
                () => Applied.Rules.Master,
                Reports,
                Log,
                Databases.Missing,
                removeDeadAfter
            );
            _memberManager = new(
                Id,
                Raft,
                observer,
                Scheduler.Propose,
                () => Scheduler.MayAuthorize,
                caller => Authority.Check(caller),
                removeDeadAfter,
                time,
                logger
            );
            _memberRequests = new(Raft, transport, _memberManager, runtime);
            Members = new(Id, folder, founder, Timeouts, _memberRequests, Availability, runtime);
            _formation = new(options, cluster, Log, Directory, own, founder, Raft, transport, time, logger);
            _copyWatch = new(_copy, Log, Raft, Timelines, options.SearchTime, runtime, logger);
            _membership = new(Directory, own, Raft, Members, logger);

            // Messages
            _router = new(
                Log,
                Raft,
                Writes,
                Pending,
                Locks,
                Receiver,
                _sender,
                _memberRequests,
                Verifier,
                Requests,
                Reports,
                clock,
                logger
            );
            var introduction = new PeerIntroduction(incarnation, cluster, options, time, Log, Databases, Applied, Health, own);
            transport.Introduce(introduction.Create, _router.Receive);
            transport.Expelled = Members.Expel;
            transport.Claimed = Members.OnClaim;
            State.Stopping.Register(() =>
            {
                Pending.Stop();
                Locks.Stop();
                Runner.Sweep();
                verifications.Stop();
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

    /// <summary>Begins a new timeline if the backups or the archive contain writes that the cluster does not have.</summary>
    public TimelineGuard Timelines { get; }

    public PendingWrites Pending { get; }

    public NodeLocks Locks { get; }

    public TransactionRunner Runner { get; }

    public EntryClock Clock { get; }

    public AppliedState Applied { get; }

    public Authority Authority { get; }

    public WriteScheduler Scheduler { get; }

    public LeaderWrites Writes { get; }

    public WriteWorkers Workers { get; }

    public MemberHoldings Holdings { get; }

    public RepairCoordinator Repair { get; }

    public VerdictProposer Verdicts { get; }

    public RepairReporter RepairReporter { get; }

    public ReadBarrier Barrier { get; }

    public ContentPinner Pinner { get; }

    public SnapshotReceiver Receiver { get; }

    public CopyRequests Requests { get; }

    public MemberChanges Members { get; }

    /// <summary>Called every few dozen milliseconds.</summary>
    /// <param name="isUpToDate">Whether this node knows a leader, and has nearly caught up.</param>
    public void Sweep(bool isUpToDate)
    {
        Archiver?.Room.Sweep();
        if (Disks.Sweep(() => Log.LastIndex))
        {
            Scheduler.Compact(Databases.OpenNames);
            Raft.Shrink();
        }

        foreach (var path in Databases.Options.Requests.Vacuums)
        {
            if (Databases.NameOf(path) is { } name && Databases.HasOpen(name))
            {
                Scheduler.Compact([name], isUrgent: true);
            }
            else
            {
                Databases.Options.Requests.TakeVacuum(path);
            }
        }

        if (Databases.HasExcess)
        {
            // Workers close databases after each step. Without writes there are no steps, although new connections may need the file
            // handles.
            Scheduler.Compact([DatabaseName.Cluster]);
        }

        Preference.Sweep(Raft.CommitIndex, Scheduler.Reached);
        Writes.Sweep(_retention.TailBytes);
        Locks.Sweep();
        _memberRequests.Sweep();
        _memberManager.Sweep();
        _formation.Sweep();
        _copyWatch.Sweep();
        _membership.Sweep();
        Files.Sweep(Log, Raft, Outbox);
        Receiver.Sweep();
        _sender.Sweep();
        Damage.Sweep();
        Requests.Sweep();
        _retention.Sweep();
        Copies.Sweep();
        Repair.Sweep();
        _handover.Sweep();
        RepairReporter.Sweep();
        var leadership = Raft.Leadership;
        Verdicts.Sweep(isUpToDate && leadership.IsLeader);

        // While outdated databases are still arriving, a full verification could not confirm this node.
        var isCatchingUp = Requests.Current is not null && Health.OutdatedCount > 0 && !leadership.IsLeader;
        Verifier.Sweep(isUpToDate && !isCatchingUp ? leadership.Leader : null);
    }

    /// <summary>Closes the files. The loops must have ended.</summary>
    public void Dispose()
    {
        // If the constructor failed, some of these components are null.
        _probe?.Dispose();
        Verifier?.Dispose();
        Archiver?.Dispose();
        Workers?.Dispose();
        Raft?.Dispose();
        Receiver?.Dispose();
        _sender?.Dispose();
        Databases?.Dispose();
        Log?.Dispose();
        Outbox?.Dispose();
        _copy?.Dispose();
        Files?.Dispose();
    }

    void IRaftEvents.LeadershipChanged(Leadership leadership)
    {
        // Notify the scheduler first, so that the writes that it drops can be sent to the new leader.
        Writes.LeadershipChanged(leadership);
        Pending.LeadershipChanged(leadership);
        Locks.LeadershipChanged(leadership);
        _leadershipReporter.Report(leadership);
    }

    void IRaftEvents.EntriesReceived(IReadOnlyList<Entry> entries) => Scheduler.Received(entries);

    bool IRaftEvents.AreChangesAnnounced => Applied.Rules.Protocol >= ProtocolVersion.AnnouncedChanges;

    void IRaftEvents.Committed(LogIndex index) => Scheduler.Committed(index);

    void IRaftEvents.MembershipChanged(ClusterView view) => _membership.OnMembershipChanged(view);

    void IRaftEvents.ConflictFound(LogConflict conflict) => Members.OnConflict(conflict);

    void IRaftEvents.MessageRefused(Refusal refusal) => LogRefused(refusal.Peer, refusal.Reason);

    void IRaftEvents.SnapshotWanted(NodeId leader, LogIndex minIndex)
    {
        Scheduler.LacksEntries();
        Requests.OnLacksEntries(leader, minIndex);
    }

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
            MayHaveForgotten = _copy.IsUnconfirmed,
        };

    private Task<WriteResult> Submit(Operation operation, Caller caller) =>
        Pending.SubmitAsync(new() { Operation = operation, Caller = caller }, Timeouts.NewDeadline());

    /// <summary>Sends a message to a node. A message to this node is handled on the calling thread, without encoding.</summary>
    private void Send(NodeId to, PeerMessage message)
    {
        if (to == Id)
        {
            _router.Receive(Id, message);
        }
        else
        {
            _transport.Send(to, message);
        }
    }

    [LoggerMessage(EventId = 407, Level = LogLevel.Warning, Message = "{Problem}")]
    private partial void LogSnapshotProblem(string problem);

    [LoggerMessage(EventId = 416, Level = LogLevel.Warning, Message = "Ignored an invalid message from node {Peer}: {Reason}.")]
    private partial void LogRefused(NodeId peer, string reason);

    [LoggerMessage(EventId = 423, Level = LogLevel.Warning, Message = "{Problem}")]
    private partial void LogVerifyProblem(string problem);
}
