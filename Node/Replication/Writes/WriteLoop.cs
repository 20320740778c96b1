using System.Diagnostics;
using DistDb.Node.Database;
using DistDb.Node.Database.Writes;
using DistDb.Node.Platform;
using DistDb.Node.Raft;
using DistDb.Node.Replication.Consensus;
using DistDb.Node.Replication.Integrity;
using DistDb.Node.Replication.Members;
using DistDb.Node.Replication.Transactions;
using DistDb.Node.Storage;
using DistDb.Node.Telemetry;
using DistDb.Node.Transport;

namespace DistDb.Node.Replication.Writes;

/// <summary>The only thread that writes the databases. It performs the steps that its <see cref="WriteScheduler"/> chooses.</summary>
internal sealed class WriteLoop : IDisposable
{
    /// <summary>How long rows of the query history may wait: long enough for a hundred entries. A reader ends the wait.</summary>
    public static readonly TimeSpan HistoryDelay = TimeSpan.FromMilliseconds(100);

    private readonly DatabaseSet _databases;
    private readonly RaftStorage _log;
    private readonly RaftLoop _raft;
    private readonly LogRetention _retention;
    private readonly WriteQueue _queue;
    private readonly WriteResponder _responder;
    private readonly TransactionManager _transactions;
    private readonly BatchExecutor _batches;
    private readonly EntryApplier _entries;
    private readonly DatabaseReplacer _replacer;
    private readonly CancellationTokenSource _stopped = new();
    private readonly WakeSignal _signal = new();

    public WriteLoop(
        DatabaseSet databases,
        NodeFolder folder,
        RaftStorage log,
        RaftLoop raft,
        PendingWrites pending,
        ReplicaPosition position,
        LocalReplayResults replayed,
        HealthMonitor health,
        MemberDirectory directory,
        EntryClock clock,
        DamagePolicy damage,
        LogRetention retention,
        IPeerTransport transport,
        ReplicationOptions options,
        NodeInstruments instruments,
        RepairTask? repair,
        IWriteEvents events,
        ILogger logger
    )
    {
        (_databases, _log, _raft, _retention, ReplayResults) = (databases, log, raft, retention, replayed);
        var time = options.TimeProvider;
        Applied = new(databases, raft, events);
        _queue = new(options.Writes, time, pending.Dropped);
        var maintenance = new MaintenanceSchedule(options.Log, changedMax: 2 * databases.Options.OpenDatabasesMax, time);
        Scheduler = new(_queue, pending, position, health, log.TermAt, maintenance, time, _signal.Set);
        _responder = new(folder.Node, transport, pending, events);
        _transactions = new(databases, _queue, options.Transactions, time, _responder.Reply)
        {
            Tokens = () => Applied.Tokens,
            OriginOf = node => node == folder.Node ? default : OriginState.Of(node, transport, raft, options.Transactions),
            NextTimeMs = () => clock.Next(databases.AppliedTimeMs),
            KeepsDamaged = damage.KeepsDamaged,
        };
        _batches = new(
            folder.Node,
            databases,
            raft,
            Scheduler,
            _queue,
            _transactions,
            Applied,
            _responder,
            health,
            directory,
            clock,
            damage,
            options,
            instruments,
            logger,
            _stopped.Token
        );
        _entries = new(databases, log, Scheduler, pending, position, Applied, replayed, health, instruments, events, time, options.Writes);
        _replacer = new(
            folder,
            databases,
            log,
            raft,
            Scheduler,
            pending,
            position,
            Applied,
            replayed,
            health,
            events,
            repair,
            time,
            _stopped.Token
        );
        _databases.HistoryRequested += _signal.Set;
        if (databases.IsOpen)
        {
            replayed.Begin(LogIndex.Max(log.BaseIndex, DatabaseQuarantine.FindCopied(folder)), databases.ReadOverruled());

            // The log takes precedence: after a recovery, the database gets its new cluster id from it.
            Applied.Load(Applied.Index, log.ClusterId ?? databases.ClusterId);
            position.Advance(Applied.Index);

            // After a crash, clients may know entries that some files lack. Reads wait until these are applied again.
            position.Acknowledge(new(databases.MainIndex));
        }

        Scheduler.Committed(raft.CommitIndex);
    }

    /// <summary>Receives the events that this loop depends on.</summary>
    public WriteScheduler Scheduler { get; }

    /// <summary>The state as of the last applied entry.</summary>
    public AppliedState Applied { get; }

    /// <summary>At the leader, the number and approximate bytes of writes that wait to be executed; zero at other nodes.</summary>
    public (int Writes, long Bytes) QueueSize => _queue.Size;

    /// <inheritdoc cref="DatabaseReplacer.Repair"/>
    public RepairTask? Repair => _replacer.Repair;

    /// <summary>The effects of entries on this node. While there is a divergence, nothing is applied and clients are not served.</summary>
    public LocalReplayResults ReplayResults { get; }

    /// <summary>Queues a write if this node is the leader and has not received it before. Thread safe.</summary>
    public void Enqueue(ForwardedWrite write)
    {
        if (Scheduler.Enqueue(write) is { } refusal)
        {
            _responder.Refuse(write.Command.Id, write.Term, refusal);
        }
    }

    /// <summary>Queues a request of an interactive transaction if this node is the leader. Thread safe.</summary>
    public void Enqueue(NodeId from, TransactionRequest request)
    {
        if (_queue.Leads(request.Term))
        {
            _transactions.Receive(from, request);
            _signal.Set();
        }
    }

    /// <inheritdoc cref="BatchExecutor.RefuseExpired"/>
    public void Sweep() => _batches.RefuseExpired();

    /// <summary>Ends <see cref="Run"/> as soon as the files contain all writes that this node has acknowledged. Thread safe.</summary>
    public void Stop()
    {
        Scheduler.Stop();
        _stopped.Cancel();
        _queue.Interrupt();
    }

    public void Dispose() => _stopped.Dispose();

    /// <summary>Runs until <see cref="Stop"/>. Closing the files afterwards rolls back an open entry.</summary>
    /// <exception cref="DatabaseTamperedException">This replica does not see what the leader saw, and there is no node to repair it
    /// from.</exception>
    /// <exception cref="StorageFailedException">The database cannot be written.</exception>
    /// <exception cref="RaftStorageException">The log cannot be read.</exception>
    public void Run()
    {
        try
        {
            while (Scheduler.Next(Describe()) is var step and not WriteStep.Stop)
            {
                try
                {
                    PerformOrDiverge(step);
                }
                catch (DatabaseTamperedException e) when (step is not WriteStep.Repair)
                {
                    _replacer.BeginRepair(new(e.Message, _databases.NameOf(e.Path)));
                }
                catch (StorageFailedException e) when (e.IsDamage)
                {
                    _replacer.BeginRepair(new(_databases.DescribeDamage(e), _databases.NameOf(e.Path)));
                }
            }
        }
        finally
        {
            _databases.AbandonHistory();
        }
    }

    private WriterState Describe()
    {
        var hasContent = Repair is null && _databases.IsOpen;
        var leads = hasContent && _raft.Leadership.IsLeader;
        return new(Applied.Index)
        {
            LacksContent = !hasContent,
            Divergence = ReplayResults.Divergence?.Index,
            IsUnformed = leads && _databases.ClusterId is null,
            HasTransactions = leads && _transactions.HasTransactions,
            HasTransactionWork = leads && _transactions.HasWork,
            HistoryDueIn = _databases.HistoryDueIn,
            IsCheckpointing = _databases.IsCheckpointing,
            ChangedCount = _databases.ChangedSinceCheckpointCount,
            LogBytes = _log.EntryBytes,
        };
    }

    private void PerformOrDiverge(WriteStep step)
    {
        try
        {
            Perform(step);
        }
        catch (ReplayMismatchException e) when (step is WriteStep.Replay or WriteStep.Commit)
        {
            Scheduler.Discard();
            _entries.OnMismatch(e);
        }
    }

    private void Perform(WriteStep step)
    {
        switch (step)
        {
            case WriteStep.Sleep(var duration):
                _signal.Wait(duration);
                break;
            case WriteStep.Execute(var term):
                _batches.Execute(term);
                break;
            case WriteStep.Configure(var term, var proposal):
                _batches.Configure(term, proposal);
                break;
            case WriteStep.Replay(var committed):
                _entries.Replay(committed);
                break;
            case WriteStep.Prepare(var entry):
                _entries.Prepare(entry);
                break;
            case WriteStep.Commit({ Batch: not null } entry):
                _batches.Commit(entry);
                break;
            case WriteStep.Commit(var entry):
                _entries.Commit(entry);
                break;
            case WriteStep.RollBack(var entry):
                Scheduler.PutBack(entry);
                _databases.Rollback();
                break;
            case WriteStep.Overrule:
                _entries.ApplyOverruling();
                break;
            case WriteStep.Repair(var request):
                _replacer.BeginRepair(request);
                break;
            case WriteStep.Install(var snapshot):
                _replacer.Install(snapshot);
                break;
            case WriteStep.FlushHistory:
                _databases.FlushHistory();
                break;
            case WriteStep.Compact:
                Scheduler.Compacted(isBusy: _databases.Compact());
                break;
            case WriteStep.Checkpoint:
                Checkpoint();
                break;
            default:
                throw new UnreachableException(step.GetType().Name);
        }
    }

    private void Checkpoint()
    {
        if (_databases.Checkpoint(MaintenanceSchedule.CheckpointStep) is { } durable)
        {
            _raft.AllowTrim(_retention.KeepAfter() is { } kept ? LogIndex.Min(kept, new(durable)) : new(durable));
        }

        Scheduler.Checkpointed();
    }
}
