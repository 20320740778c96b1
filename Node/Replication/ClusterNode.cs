using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Statements;
using DistDb.Node.Database.Writes;
using DistDb.Node.Disk;
using DistDb.Node.Platform;
using DistDb.Node.Raft;
using DistDb.Node.Replication.Integrity;
using DistDb.Node.Replication.Maintenance;
using DistDb.Node.Replication.Monitoring;
using DistDb.Node.Replication.Reads;
using DistDb.Node.Replication.Status;
using DistDb.Node.Replication.Transactions;
using DistDb.Node.Replication.Transfers;
using DistDb.Node.Replication.Writes;
using DistDb.Node.Storage;
using DistDb.Node.Telemetry;
using DistDb.Node.Transport;

namespace DistDb.Node.Replication;

/// <summary>
/// One node of the cluster, as its clients and operators use it: replicated writes, reads with a chosen consistency, transactions, and
/// changes of the cluster. <see cref="Replica"/> does the replication.
/// </summary>
internal sealed class ClusterNode : IHostedService, IDisposable
{
    private readonly ReplicationOptions _options;
    private readonly IPeerTransport _transport;
    private readonly bool _isReadReplica;
    private readonly RequestMeter _meter;
    private readonly Replica _replica;
    private readonly NodeFolder _folder;
    private readonly ReplicaLoops _loops;
    private readonly TokenDirectory _tokens;
    private readonly TransactionRegistry _transactions;
    private readonly NodeReadiness _readiness;
    private readonly SqliteUpgrade _sqlite;
    private readonly MasterRole _masterRole;
    private readonly TableStatistics _statistics;
    private readonly ReadRecorder? _recorder;
    private readonly RunningReads _runningReads;

    // Never disposed: it has no timer, and the host may stop the node after it has disposed it.
    private readonly CancellationTokenSource _stop = new();

    /// <summary>Opens this node's files. Nothing runs until the service starts.</summary>
    /// <exception cref="NodeLockedException">Another process uses the folder.</exception>
    /// <exception cref="RaftStorageException">The log cannot be opened.</exception>
    /// <exception cref="StorageFailedException">The database cannot be opened.</exception>
    public ClusterNode(
        NodeFolder folder,
        ClusterSettings cluster,
        ReplicationOptions options,
        DatabaseOptions databaseOptions,
        IPeerTransport transport,
        IHostApplicationLifetime lifetime,
        ILogger<ClusterNode> logger,
        NodeInstruments? instruments = null
    )
    {
        instruments ??= new();
        _folder = folder;
        (_options, _transport, _isReadReplica, _meter) = (
            options,
            transport,
            cluster.IsReadReplica,
            new(instruments, options.Runtime.Time)
        );
        var replica = _replica = new(folder, cluster, options, databaseOptions, transport, instruments, logger);
        _loops = new(replica, options.TransferTimeout, Runtime, lifetime, logger);
        var (databases, health, availability) = (replica.Databases, replica.Health, replica.Availability);
        var (raft, writes, position, barrier) = (replica.Raft, replica.Writes, replica.Position, replica.Barrier);
        var resultBytesMax = databaseOptions.ResultBytesMax;

        var statements = new StatementStatistics(Time, logger);
        _runningReads = new(Id, statements, Runtime);
        Writes = new(
            Id,
            RequestTimeout,
            resultBytesMax,
            replica.Pending,
            raft,
            writes,
            barrier,
            position,
            availability,
            Time,
            _meter,
            statements,
            logger
        );
        _tokens = new(RequestTimeout, Time, cluster, writes, Writes, barrier, raft, health, availability, logger);
        Offline = new(replica, Writes, folder.TransferPath, options, logger);
        Reads = new(
            RequestTimeout,
            options.Writes.ChangesBytesMax,
            databases,
            raft,
            writes.Scheduler,
            barrier,
            position,
            health,
            replica.Damage,
            Offline.Copies,
            availability,
            Runtime,
            _meter,
            _runningReads,
            Authority
        );
        _transactions = new(
            Id,
            options.Transactions,
            databases,
            replica.LeaderCalls,
            Reads,
            barrier,
            Writes,
            position,
            Authority,
            availability,
            statements,
            Runtime
        );
        Activity = new(_runningReads, replica.Pending, _transactions, writes, statements);
        _recorder = options.Writes.RecordsReads ? new(Writes, Time, logger) : null;
        _readiness = new(
            databases,
            raft,
            writes,
            position,
            health,
            replica.Repair,
            replica.Receiver,
            replica.Requests,
            replica.Reports,
            replica.Preference,
            _tokens,
            availability,
            replica.Disks,
            Time,
            logger
        );
        _sqlite = new(
            Id,
            folder,
            options.SqliteLibraries,
            databases,
            replica.Pinner,
            raft,
            Writes,
            health,
            replica.Directory,
            transport,
            Runtime,
            logger
        );
        databases.LibraryChanged += _sqlite.Changed;
        _masterRole = new(Id, options.Maintenance, raft, writes.Applied, Writes, logger);
        _statistics = new(options.Maintenance, RequestTimeout, databases, position, Reads, Writes, Time, logger);
        Transfers = new(
            folder,
            RequestTimeout,
            options.Writes.ResendInterval,
            databases,
            replica.Pinner,
            replica.Pending,
            writes,
            barrier,
            Writes,
            _sqlite,
            availability,
            Runtime,
            logger
        );
        Moves = new(RequestTimeout, databases, writes.Applied, replica.Pinner, barrier, Writes, _transactions, Transfers, Runtime);
    }

    public NodeId Id => _replica.Id;

    /// <inheritdoc cref="ReadService"/>
    public ReadService Reads { get; }

    /// <inheritdoc cref="WriteService"/>
    public WriteService Writes { get; }

    /// <inheritdoc cref="Replication.Writes.Authority"/>
    public Authority Authority => _replica.Writes.Authority;

    /// <summary>Offline writes and the outbox.</summary>
    public OfflineService Offline { get; }

    /// <summary>What runs on this node, and what has run.</summary>
    public NodeActivity Activity { get; }

    /// <summary>On the leader, the databases whose writes wait for long.</summary>
    public IReadOnlyList<BlockedWrites> BlockedWrites => _replica.Writes.FindBlocked();

    /// <inheritdoc cref="IndexAdvisor.Suggest"/>
    public string? SuggestIndex(string sql, IReadOnlyList<SchemaObject> schema) =>
        IndexAdvisor.Suggest(sql, schema, _folder.TransferPath, _replica.Databases.Options with { Library = _replica.Databases.Library });

    /// <summary>Completes when the node has stopped, for any reason; null before its start.</summary>
    public Task? Execution { get; private set; }

    /// <inheritdoc cref="ReplicationOptions.Runtime"/>
    public NodeRuntime Runtime => _options.Runtime;

    /// <summary>The node's clock.</summary>
    public TimeProvider Time => Runtime.Time;

    /// <summary>The time limit of a request, unless its client asks for another one.</summary>
    public TimeSpan RequestTimeout => _options.RequestTimeout;

    /// <summary>The cluster's id; empty until the first leader has assigned it.</summary>
    public Guid ClusterId => _replica.Writes.Applied.ClusterId;

    /// <summary>The master. It alone can restore databases, and unless the policy says otherwise, change the schema.</summary>
    public NodeId Master => _replica.Writes.Applied.Rules.Master;

    /// <summary>Which nodes accept schema changes.</summary>
    public SchemaPolicy SchemaPolicy => _replica.Writes.Applied.Rules.SchemaPolicy;

    /// <summary>The saved queries of all databases, sorted by database and name.</summary>
    public IReadOnlyList<SavedQuery> SavedQueries => _replica.Writes.Applied.SavedQueries;

    public NodeId? Leader => _replica.Raft.Leadership.Leader;

    /// <summary>The node that currently sends this read replica its entries instead of the leader, or null.</summary>
    public NodeId? Upstream => _replica.Raft.View.Upstream;

    public Role Role => _replica.Raft.Leadership.Role;

    public Term Term => _replica.Raft.Leadership.Term;

    public LogIndex CommitIndex => _replica.Raft.CommitIndex;

    /// <inheritdoc cref="ReplicaPosition.Acknowledged"/>
    public LogIndex AcknowledgedIndex => _replica.Position.Acknowledged;

    /// <inheritdoc cref="ReplicaPosition.AcknowledgedOf"/>
    public LogIndex AcknowledgedOf(string database) => _replica.Position.AcknowledgedOf(database);

    /// <inheritdoc cref="ReplicaPosition.Applied"/>
    public LogIndex AppliedIndex => _replica.Position.Applied;

    /// <summary>The oldest entry in the log, or the next index if the log is empty.</summary>
    public LogIndex FirstLogIndex => _replica.Log.BaseIndex.Next;

    public LogIndex LastLogIndex => _replica.Log.LastIndex;

    /// <inheritdoc cref="StalenessTracker.Measure"/>
    public TimeSpan? Staleness => _replica.Staleness.Measure(_replica.Raft.MajorityContact);

    /// <summary>Received and total bytes of the snapshot that this node is fetching; null if it fetches none.</summary>
    public (long Arrived, long Total)? SnapshotProgress => _replica.Receiver.Progress is { } p ? (p.Arrived, p.Total) : null;

    /// <summary>All other members of the cluster.</summary>
    public IReadOnlyList<NodeId> Peers => _replica.Directory.Peers;

    /// <inheritdoc cref="NodeAvailability.IsMember"/>
    public bool IsMember => _replica.Availability.IsMember;

    /// <summary>The cluster's members according to this node's log.</summary>
    public Membership Membership => _replica.Directory.Membership;

    /// <summary>Counters since this node's start.</summary>
    public NodeCounters Counters
    {
        get
        {
            var (writes, batches) = _replica.Writes.Applied.Counts;
            return new(_replica.Log.SyncCount, writes, batches, _replica.Pending.Count, _meter.Reads, _meter.ReadP99Ms, _meter.WriteP99Ms);
        }
    }

    /// <summary>This node's queues and their limits.</summary>
    public QueueView Queue
    {
        get
        {
            var (writes, bytes) = _replica.Writes.QueueSize;
            return new(
                _replica.Pending.Count,
                _options.Writes.PendingWritesMax,
                _replica.Pending.Bytes,
                _options.Writes.PendingBytesMax,
                writes,
                bytes
            );
        }
    }

    /// <summary>The room on this node's disk.</summary>
    public DiskRoom DiskRoom => _replica.Disks.Room;

    /// <summary>The current size of this node's files.</summary>
    public StorageView Storage => _replica.Files.Measure(_replica.Log, _replica.Databases);

    /// <inheritdoc cref="NodeReadiness.IsReady"/>
    public bool IsReady => !HasFailed && _readiness.IsReady;

    /// <inheritdoc cref="NodeReadiness.IsUpToDate"/>
    internal bool IsUpToDate => _readiness.IsUpToDate;

    /// <inheritdoc cref="NodeAvailability.AwaitsRestore"/>
    internal bool AwaitsRestore => _replica.Availability.AwaitsRestore;

    /// <summary>The result of the last verification; null if there was none since this node's start.</summary>
    public VerificationResult? Verification => _replica.Verifier.Last;

    /// <inheritdoc cref="ReplicaVerifier.Progress"/>
    public VerificationProgress? VerificationProgress => _replica.Verifier.Progress;

    /// <inheritdoc cref="RepairCoordinator.Repair"/>
    public RepairView? Repair => _replica.Repair.Repair;

    /// <inheritdoc cref="CopyRecords.HasUnconfirmed"/>
    public bool HasUnconfirmedCopies => _replica.Copies.HasUnconfirmed;

    /// <summary>The version of the SQLite that executes the log, such as <c>3.53.4</c>.</summary>
    public string SqliteVersion => _replica.Databases.Library.Version;

    /// <inheritdoc cref="DatabaseSet.Extensions"/>
    internal SqliteExtensions Extensions => _replica.Databases.Extensions;

    /// <summary>The last entry in a completed archive file; null if this node does not archive.</summary>
    public LogIndex? ArchivedIndex => _replica.Archiver?.StoredIndex;

    /// <summary>The state of the log archive; null if this node does not archive.</summary>
    public ArchiveView? Archive => _replica.Archiver?.View;

    /// <inheritdoc cref="TokenDirectory.Current"/>
    public TokenSet? Tokens => _tokens.Current;

    /// <inheritdoc cref="TokenDirectory.FoundNone"/>
    public bool FoundNoTokens => _tokens.FoundNone;

    /// <inheritdoc cref="TokenDirectory.Now"/>
    public DateTimeOffset Now => _tokens.Now;

    /// <inheritdoc cref="TokenDirectory.AwaitsFirst"/>
    public bool AwaitsFirstToken => _tokens.AwaitsFirst;

    /// <inheritdoc cref="Replication.TransactionLimits"/>
    public TransactionLimits TransactionLimits => _options.Transactions;

    /// <summary>Backups of this node's databases, and restores.</summary>
    internal DatabaseTransfers Transfers { get; }

    /// <inheritdoc cref="DatabaseMoves"/>
    internal DatabaseMoves Moves { get; }

    /// <inheritdoc cref="NodeReadiness.ProblemWith"/>
    public string? ProblemWith(ReadinessAspect aspect) => _readiness.ProblemWith(aspect);

    /// <summary>Size of a database file in bytes, without its write-ahead log.</summary>
    public long BytesOf(string database) => _replica.Databases.ByteCount(database);

    /// <summary>Size of all database files in bytes, without their write-ahead logs.</summary>
    public long DatabaseBytes => Databases.Sum(BytesOf);

    /// <inheritdoc cref="DatabaseSet.HasForeignKeys"/>
    public bool HasForeignKeys(string database) => _replica.Databases.HasForeignKeys(database);

    /// <inheritdoc cref="DatabaseSet.FaultOf"/>
    public string? FaultOf(string database) => _replica.Databases.FaultOf(database);

    /// <summary>All databases that clients can see, sorted by name.</summary>
    public IReadOnlyCollection<string> Databases => [.. _replica.Databases.Names.Where(n => !DatabaseName.IsStaging(n))];

    /// <summary>Whether a node never votes, as it reported when it last connected.</summary>
    public bool IsReadReplica(NodeId node) => node == Id ? _isReadReplica : _transport.IdentityOf(node) is { IsReadReplica: true };

    /// <summary>A peer's state as this node sees it.</summary>
    public PeerView ViewOf(NodeId peer) => new(_transport.StateOf(peer), _replica.Reports.StatusOf(peer));

    /// <summary>Sends this node's status to all peers.</summary>
    /// <param name="status">The response of <c>GET /status</c> as UTF-8 JSON; peers return it in <see cref="PeerView.Report"/>.</param>
    public void Report(ReadOnlyMemory<byte> status)
    {
        // A node that needs a snapshot cannot take over, however good its files are.
        var trouble = Math.Max(_replica.Health.Trouble, _replica.Requests.LacksEntries ? int.MaxValue - 1 : 0);
        var report = new NodeReport(Now.ToUnixTimeMilliseconds(), trouble, status, _replica.Disks.Report(AppliedIndex))
        {
            Doubted = [.. _replica.Health.Files.Where(file => !file.Value.IsTrusted).Select(file => file.Key).Take(NodeReport.DoubtedMax)],
            Holdings = _replica.Retention.Holdings,
            IsCopying = _replica.Receiver.Progress is not null,
        };

        // After it has lost its log, a node does not know its peers, which would keep showing its last report from before.
        foreach (var peer in IsMember ? Peers : Peers.Union(_transport.NonMembers))
        {
            _transport.Send(peer, report);
        }
    }

    /// <summary>Completes when the database may have new changes.</summary>
    public Task NextChanges(string database) => _replica.Databases.ChangeNotifier.Next(database);

    /// <summary>
    /// Waits until this node has applied an entry, so that clients do not see older data here than they saw on another node.
    /// </summary>
    /// <exception cref="OperationCanceledException">Cancelled.</exception>
    /// <param name="database">The database that must have it; null for all.</param>
    public Task WaitForAsync(string? database, LogIndex index, CancellationToken cancellationToken) =>
        _replica.Position.WaitForAsync(database, index, cancellationToken);

    /// <inheritdoc cref="ReadBarrier"/>
    public ReadBarrier Barrier => _replica.Barrier;

    /// <inheritdoc cref="TransactionRegistry.Open"/>
    public Transaction? OpenTransaction(TransactionOptions options, out Failure? failure) => _transactions.Open(options, out failure);

    /// <inheritdoc cref="TokenDirectory.ChangeAsync"/>
    public Task<WriteResult> ChangeTokensAsync(Operation operation, Caller caller, CancellationToken cancellationToken) =>
        _tokens.ChangeAsync(operation, caller, cancellationToken);

    /// <summary>Whether this node records the queries of its clients in the query history.</summary>
    public bool RecordsReads => _recorder is not null;

    /// <summary>
    /// Records an answered query in the query history if this node is configured to. Queries of the history itself are not recorded, or a
    /// client that polls it would fill it.
    /// </summary>
    /// <param name="client">The client's IP address.</param>
    /// <param name="token">The name of the client's token, or null.</param>
    public void RecordRead(string client, string? token, string database, string sql)
    {
        if (database != DatabaseName.HistoryQuery.Value)
        {
            _recorder?.Add(client, token, database, sql);
        }
    }

    /// <summary>
    /// A member's base URL without a trailing slash, such as <c>http://127.0.0.1:8081</c>; empty if the node is not a member. A member
    /// that was never discovered has a reserved name that does not resolve (RFC 2606), so clients treat it like any node that is down.
    /// </summary>
    public string AddressOf(NodeId node) =>
        _replica.Directory.AddressOf(node) is var address && (address.Length > 0 || Membership.Find(node) is null)
            ? address
            : $"{new Uri(AddressOf(Id)).Scheme}://undiscovered-{node}.invalid";

    /// <inheritdoc cref="ReplicaVerifier.VerifyAsync(bool, Caller, CancellationToken)"/>
    public Task<VerifyAnswer> VerifyAsync(bool repairs, Caller caller, CancellationToken cancellationToken) =>
        VerifyAsync(() => _replica.Verifier.VerifyAsync(repairs, caller, cancellationToken));

    /// <inheritdoc cref="RepairCoordinator.KeepAsync"/>
    public Task<VerifyAnswer> KeepAsync(string database, Caller caller, CancellationToken cancellationToken) =>
        VerifyAsync(() => _replica.Repair.KeepAsync(database, caller, cancellationToken));

    private async Task<VerifyAnswer> VerifyAsync(Func<Task<VerifyAnswer>> verify)
    {
        try
        {
            return _replica.Health.CanServe(DatabaseName.Cluster)
                ? await verify()
                : new VerifyAnswer.NotDone(_replica.Availability.Unavailable(DatabaseName.Cluster));
        }
        catch (OperationCanceledException) when (_replica.Availability.IsStopping)
        {
            return new VerifyAnswer.NotDone(NodeAvailability.Stopping);
        }
    }

    /// <summary>The time limit of a request. A limit above the client's maximum is reduced, because clients cannot know that.</summary>
    /// <param name="wanted">The limit that the client asks for, or null.</param>
    /// <param name="token">The client's token; null if it needs none.</param>
    public TimeSpan TimeoutOf(TimeSpan? wanted, StoredToken? token)
    {
        var mayTakeLong = token?.MayTakeLong ?? true;
        var max = mayTakeLong && _options.RequestTimeoutMax > RequestTimeout ? _options.RequestTimeoutMax : RequestTimeout;
        return wanted > max ? max : wanted ?? RequestTimeout;
    }

    /// <summary>Removes a member permanently. Returns null when that is committed, otherwise the reason for the failure.</summary>
    /// <param name="cancellationToken">Cancels the wait, not the change.</param>
    public Task<Failure?> RemoveMemberAsync(NodeId node, Caller caller, CancellationToken cancellationToken) =>
        _replica.Members.ChangeAsync(new RemoveChange(node), caller, cancellationToken);

    /// <inheritdoc cref="Members.MemberChanges.LeaveAsync"/>
    public Task<Failure?> LeaveAsync(CancellationToken cancellationToken) => _replica.Members.LeaveAsync(cancellationToken);

    /// <inheritdoc cref="Members.MemberChanges.WasRemoved"/>
    public bool WasRemoved => _replica.Members.WasRemoved;

    /// <summary>Changes the address of a member. Returns null when that is committed, otherwise the reason for the failure.</summary>
    /// <param name="address">Its base URL without a trailing slash.</param>
    /// <param name="cancellationToken">Cancels the wait, not the change.</param>
    public Task<Failure?> MoveMemberAsync(NodeId node, string address, Caller caller, CancellationToken cancellationToken) =>
        _replica.Members.ChangeAsync(new AddressChange(node, address), caller, cancellationToken);

    /// <inheritdoc cref="NodeState.HasFailed"/>
    public bool HasFailed => _replica.State.HasFailed;

    /// <summary>Prepares an orderly stop: transfers leadership and gives requests in progress a moment to finish.</summary>
    public Task DrainAsync() => Execution is { IsCompleted: false } ? _loops.DrainAsync() : Task.CompletedTask;

    /// <inheritdoc cref="NodeState.Stop"/>
    public void StopRequests() => _replica.State.Stop();

    /// <summary>Starts the loops. Call it once.</summary>
    public Task StartAsync(CancellationToken cancellationToken)
    {
        Execution = Runtime.Run(() => _loops.RunAsync(Sweep, _stop.Token), CancellationToken.None);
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
        _ = Runtime.TryWait(Execution ?? Task.CompletedTask);
        Offline.Dispose();
        _replica.Dispose();
    }

    /// <summary>Called every few dozen milliseconds.</summary>
    private void Sweep()
    {
        _replica.Sweep(IsUpToDate);
        _transactions.Sweep();
        _runningReads.Sweep(caller => Authority.Check(caller));
        Authority.Sweep();
        _recorder?.Sweep();
        _tokens.Sweep();
        Offline.Sweep(IsUpToDate);
        Transfers.Sweep(IsUpToDate && Master == Id);
        _sqlite.Sweep(IsReady);
        _masterRole.Sweep(IsReady);
        _statistics.Sweep(IsReady && Master == Id);
        _readiness.Sweep();
    }
}
