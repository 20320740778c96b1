using System.Diagnostics;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Writes;
using DistDb.Node.Disk;
using DistDb.Node.Platform;
using DistDb.Node.Raft;
using DistDb.Node.Replication.Consensus;
using DistDb.Node.Replication.Integrity;
using DistDb.Node.Replication.Members;
using DistDb.Node.Replication.Monitoring;
using DistDb.Node.Replication.Transactions;
using DistDb.Node.Storage;
using DistDb.Node.Telemetry;
using DistDb.Node.Transport;

namespace DistDb.Node.Replication.Writes;

/// <summary>The only threads that write the databases. Each performs the steps that the <see cref="WriteScheduler"/> gives it.</summary>
internal sealed class WriteWorkers : ILaneHost, IDisposable
{
    /// <summary>Steps also wait for the disk, so even a small machine runs this many at once.</summary>
    private const int ParallelMin = 4;

    private readonly NodeRuntime _runtime;
    private readonly DatabaseSet _databases;
    private readonly RaftStorage _log;
    private readonly RaftLoop _raft;
    private readonly LogRetention _retention;
    private readonly DiskMonitor _disks;
    private readonly IWriteEvents _events;
    private readonly WriteQueue _queue;
    private readonly WriteResponder _responder;
    private readonly LeaderTransactions _transactions;
    private readonly BatchExecutor _batches;
    private readonly EntryApplier _entries;
    private readonly DatabaseReplacer _replacer;
    private readonly CancellationTokenSource _stopped = new();
    private readonly TaskCompletionSource _ended;
    private int _workerCount;
    private Exception? _failure;

    public WriteWorkers(
        DatabaseSet databases,
        NodeFolder folder,
        RaftStorage log,
        RaftLoop raft,
        PendingWrites pending,
        ReplicaPosition position,
        AppliedState applied,
        LocalReplayResults replayed,
        CopyRecords copies,
        HealthMonitor health,
        MemberDirectory directory,
        EntryClock clock,
        DamagePolicy damage,
        LogRetention retention,
        DiskMonitor disks,
        IPeerTransport transport,
        ReplicationOptions options,
        NodeInstruments instruments,
        RepairTask? repair,
        IWriteEvents events,
        ILogger logger
    )
    {
        (_databases, _log, _raft, _retention, _events, Applied) = (databases, log, raft, retention, events, applied);
        (_disks, _runtime, _ended) = (disks, options.Runtime, options.Runtime.NewCompletion());
        var time = options.Runtime.Time;
        Authority = new(applied, databases, time);
        _queue = new(options.Writes, time, pending.Dropped);
        var checkpoints = new CheckpointSchedule(options.Log, changedMax: 2 * databases.Options.OpenDatabasesMax, log.Disk, time);
        Scheduler = new(_queue, pending, position, health, log, checkpoints, this, Math.Max(ParallelMin, _runtime.ProcessorCount), time);
        _responder = new(folder.Node, transport, pending, events);
        _transactions = new(databases, _queue, Scheduler, applied, Authority, options.Transactions, instruments, _runtime, _responder.Reply)
        {
            OriginOf = node => node == folder.Node ? default : OriginState.Of(node, transport, raft, options.Transactions),
            NextTimeMs = () => clock.Next(databases.LastTimeMs),
            KeepsDamaged = damage.KeepsDamaged,
            FollowerRoom = () => disks.FollowerRoom,
        };
        _batches = new(
            folder.Node,
            databases,
            raft,
            Scheduler,
            _queue,
            _transactions,
            applied,
            Authority,
            _responder,
            directory,
            clock,
            damage,
            disks,
            options,
            instruments,
            logger,
            _stopped.Token
        );
        _entries = new(databases, log, Scheduler, pending, position, applied, replayed, health, instruments, events, _runtime);
        _replacer = new(
            folder,
            databases,
            log,
            raft,
            Scheduler,
            pending,
            position,
            applied,
            replayed,
            copies,
            _entries,
            _transactions,
            health,
            events,
            repair,
            _runtime,
            _stopped.Token
        );
        if (databases.IsOpen)
        {
            _replacer.Resume(known: raft.CommitIndex);
        }
    }

    /// <summary>Receives the events that the workers depend on.</summary>
    public WriteScheduler Scheduler { get; }

    /// <summary>The cluster's state as of its last applied entry.</summary>
    public AppliedState Applied { get; }

    /// <inheritdoc cref="Writes.Authority"/>
    public Authority Authority { get; }

    /// <summary>At the leader, the number and approximate bytes of writes that wait to be executed; zero at other nodes.</summary>
    public (int Writes, long Bytes) QueueSize => _queue.Size;

    /// <inheritdoc cref="DatabaseReplacer.Repair"/>
    public RepairTask? Repair => _replacer.Repair;

    bool ILaneHost.IsUnformed => !Applied.IsFormed;

    IReadOnlySet<string> ILaneHost.Databases => _databases.Names;

    /// <summary>Queues a write if this node is the leader and has not received it before. Thread safe.</summary>
    public void Enqueue(ForwardedWrite write)
    {
        if (write.Command.Interactive is { } commit)
        {
            _transactions.CommitArrived(commit.Transaction, TimeSpan.FromMilliseconds(write.RemainingMs));
        }

        // While it waits, its database may be dropped, and the name given to another tenant.
        write = write.Command.AsOf is null ? write with { Command = write.Command with { AsOf = _log.LastIndex.Value } } : write;
        if (Scheduler.Enqueue(write) is { } refusal)
        {
            _responder.Refuse(write.Command.Id, write.Term, refusal);
        }
    }

    /// <inheritdoc cref="LeaderTransactions.Receive"/>
    public void Enqueue(NodeId from, TransactionRequest request) =>
        _transactions.Receive(
            from,
            request.Start is { AsOf: null } start ? request with { Start = start with { AsOf = _log.LastIndex.Value } } : request
        );

    /// <inheritdoc cref="WriteScheduler.LeadershipChanged"/>
    public void LeadershipChanged(Leadership leadership)
    {
        Scheduler.LeadershipChanged(leadership);
        _transactions.Lead(leadership.IsLeader ? leadership.Term : null);
    }

    /// <summary>On the leader, the writes and transactions that wait or run. Thread safe.</summary>
    public IEnumerable<ActivityItem> List() => _queue.List().Concat(_transactions.List());

    /// <inheritdoc cref="WriteQueue.Cancel"/>
    public bool Cancel(string id) => _queue.Cancel(id);

    /// <summary>On the leader, the databases in which something has waited for a second. Thread safe.</summary>
    public List<BlockedWrites> FindBlocked() => _queue.FindBlocked(TimeSpan.FromSeconds(1));

    /// <summary>Ends the writes and transactions whose time or token has ended, even while their lanes are busy. Thread safe.</summary>
    public void Sweep()
    {
        var mayAuthorize = Scheduler.MayAuthorize;
        var ended = mayAuthorize ? _queue.RefuseEnded(Authority.Check) : [];
        var isStalled = _disks.Room.IsStalled;
        foreach (var (id, term, failure) in ended.Concat(Scheduler.Sweep(_log.EntryBytes, isStalled, _retention.TailBytes)))
        {
            // A write that has timed out behind a lane without room should name that cause.
            _responder.Refuse(id, term, (isStalled && failure.Code == FailureCode.Timeout ? _disks.RefusalOfAll() : null) ?? failure);
        }

        _transactions.Sweep(mayAuthorize);
    }

    /// <summary>Ends <see cref="RunAsync"/> as soon as the files contain all writes that this node has acknowledged. Thread safe.</summary>
    public void Stop()
    {
        Scheduler.Stop();
        _stopped.Cancel();
    }

    public void Dispose() => _stopped.Dispose();

    /// <summary>Runs until <see cref="Stop"/>, or until a worker fails. Closing the files afterwards rolls back the open entries.</summary>
    /// <exception cref="DatabaseTamperedException">This replica does not see what the leader saw, and there is no node to repair it
    /// from.</exception>
    /// <exception cref="StorageFailedException">The database cannot be written.</exception>
    /// <exception cref="RaftStorageException">The log cannot be read.</exception>
    public Task RunAsync()
    {
        ((ILaneHost)this).StartWorker();
        return _ended.Task;
    }

    EntryScope? ILaneHost.ScopeOf(Entry entry) => entry.ReadScope();

    WriteId? ILaneHost.Dispatching(Entry entry)
    {
        if (entry.ReadCommand() is not WriteBatch batch)
        {
            return null;
        }

        Applied.Anticipate(entry.Index, batch);
        if (batch.Writes is [{ Command.Operation: CompareOperation compare }])
        {
            _events.ComparisonCommitted(entry.Index, compare);
        }

        return batch.Writes is [{ Command: { Operation: CreateTokenOperation or RevokeTokenOperation, Id: var id } }] ? id : null;
    }

    void ILaneHost.StartWorker()
    {
        Interlocked.Increment(ref _workerCount);
        _ = _runtime.StartThread("distdb writes", Work, StatementLimits.WriterStackBytes);
    }

    private void Work()
    {
        try
        {
            var signal = _runtime.CreateSignal();
            var worker = new Worker(signal.Set);

            // Steps that can be refused or repeated have their own scopes. The others, such as a commit, can only wait.
            using var scope = new DiskScope(DiskUse.Essential) { Waits = true };

            // Only now, so that an error while the log is read stops the node like any other.
            Scheduler.Committed(_raft.CommitIndex);
            while (Scheduler.Next(worker) is var step and not WriteStep.Stop)
            {
                if (step is WriteStep.Sleep(var duration))
                {
                    signal.Wait(duration);
                }
                else
                {
                    _runtime.AllowPreemption();
                    PerformOrRepair(worker, step);
                }
            }
        }
        catch (Exception e)
        {
            // It keeps its lanes, so no other worker uses their files. If the node's stop has ended a wait for room, that is no failure,
            // because the log has the entries. Any other refusal is one, or the node would exit without a word.
            var wasWaiting = !_log.Disk.AllowsWaits && DiskFullException.Find(e) is not null;
            Interlocked.CompareExchange(ref _failure, wasWaiting ? null : e, null);
            Stop();
        }
        finally
        {
            if (Interlocked.Decrement(ref _workerCount) == 0)
            {
                _ = _failure is null ? _ended.TrySetResult() : _ended.TrySetException(_failure);
            }
        }
    }

    private void PerformOrRepair(Worker worker, WriteStep step)
    {
        try
        {
            Perform(worker, step);
            _databases.CloseExcess();
        }
        catch (ReplayMismatchException e) when (step is WriteStep.Replay or WriteStep.Commit)
        {
            (step as WriteStep.Commit)?.Entry.Transaction!.Rollback();
            _entries.OnMismatch(worker, e);
        }
        catch (DatabaseTamperedException e) when (step is not (WriteStep.Repair or WriteStep.SetAside))
        {
            _replacer.OnDamage(worker, e.Message, e.Path);
        }
        catch (StorageFailedException e) when (e.IsDamage)
        {
            _replacer.OnDamage(worker, _databases.DescribeDamage(e), e.Path);
        }
    }

    private void Perform(Worker worker, WriteStep step)
    {
        switch (step)
        {
            case WriteStep.Execute execute:
                _batches.Execute(worker, execute);
                break;
            case WriteStep.Transact(var scope, var open):
                _transactions.Run(scope!.Lane, open, worker.Interruption);
                break;
            case WriteStep.Form(var term):
                _batches.Form(worker, term);
                break;
            case WriteStep.Configure(var term, var proposal):
                _batches.Configure(worker, term, proposal);
                break;
            case WriteStep.Replay(var entries):
                _entries.Replay(worker, entries);
                break;
            case WriteStep.Prepare(_, var entry):
                _entries.Prepare(worker, entry);
                break;
            case WriteStep.Commit({ Batch: not null } entry):
                _transactions.EntryDecided(entry.Scope.Lane);
                _batches.Commit(worker, entry);
                break;
            case WriteStep.Commit(var entry):
                _entries.Commit(worker, entry);
                break;
            case WriteStep.RollBack(var entry):
                Scheduler.PutBack(entry);
                entry.Transaction?.Rollback();
                _transactions.EntryDecided(entry.Scope.Lane);
                break;
            case WriteStep.Overrule(_, var entry):
                _entries.Overrule(worker, entry);
                break;
            case WriteStep.Repair(var request):
                _replacer.BeginRepair(request.Reason);
                break;
            case WriteStep.SetAside(var request):
                _replacer.SetAside(worker, request);
                break;
            case WriteStep.InstallOne(var snapshot):
                _replacer.InstallOne(worker, snapshot);
                break;
            case WriteStep.Install(var snapshot):
                _replacer.Install(snapshot);
                break;
            case WriteStep.Reject(var snapshot):
                _replacer.Reject(snapshot);
                break;
            case WriteStep.Record(var first, var last):
                _entries.Record(worker, first, last);
                break;
            case WriteStep.Compact:
                Scheduler.Compacted(worker, isBusy: _databases.Compact(step.Scope!.Lane));
                break;
            case WriteStep.Sync(var name, var hasLane):
                _databases.Sync(name, hasLane);
                break;
            case WriteStep.Checkpoint(var index):
                Checkpoint(index);
                break;
            default:
                throw new UnreachableException(step.GetType().Name);
        }
    }

    private void Checkpoint(LogIndex index)
    {
        _databases.WriteCheckpoint(index.Value);
        _retention.OnCheckpoint(index);
    }
}
