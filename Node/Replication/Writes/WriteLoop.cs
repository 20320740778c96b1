using System.Diagnostics;
using DistDb.Node.Database;
using DistDb.Node.Database.Writes;
using DistDb.Node.Platform;
using DistDb.Node.Raft;
using DistDb.Node.Replication.Consensus;
using DistDb.Node.Replication.Integrity;
using DistDb.Node.Replication.Members;
using DistDb.Node.Replication.Reads;
using DistDb.Node.Replication.Snapshots;
using DistDb.Node.Replication.Transactions;
using DistDb.Node.Storage;
using DistDb.Node.Telemetry;
using DistDb.Node.Transport;

namespace DistDb.Node.Replication.Writes;

/// <summary>
/// The only thread that writes the databases. On every node, it applies committed entries in order. The leader first executes clients'
/// writes: many in one open SQLite transaction per database, each in its own savepoint. It proposes them as one log entry. When
/// that entry is committed, the clients are answered (<see cref="EarlyAnswer"/>), and it commits the SQLite transaction.
/// <para>Only the log decides whether an open transaction is committed. If the entry at its index has the same term, it is the proposed
/// entry. If it has another term, the transaction is rolled back and the entry is executed instead. The transaction is also rolled back
/// when leadership is lost. If the next leader commits the entry after all, it is executed from the log like any other.</para>
/// </summary>
internal sealed class WriteLoop : IDisposable
{
    /// <summary>How long rows of the query history may wait: long enough for a hundred entries. A reader ends the wait.</summary>
    public static readonly TimeSpan HistoryDelay = TimeSpan.FromMilliseconds(100);

    private const int ExpiryIntervalMs = 50;

    /// <summary>How often to look for databases with many free pages.</summary>
    private const int CompactionIntervalMs = 2000;

    /// <summary>Time between the steps of a compaction, so that they use at most a tenth of the loop's time.</summary>
    private const int CompactionPauseMs = 50;

    /// <summary>A checkpoint syncs databases for this long, and then leaves as much time to other work.</summary>
    private const int CheckpointStepMs = 10;

    /// <summary>An idle node syncs its databases if more than this many have changed, so that a start need not examine them.</summary>
    private const int IdleChangedMax = 16;

    private readonly DatabaseSet _databases;
    private readonly RaftStorage _log;
    private readonly RaftLoop _raft;
    private readonly ReplicationOptions _options;
    private readonly HealthMonitor _health;
    private readonly LogRetention _retention;
    private readonly PendingWrites _pending;
    private readonly AppliedIndexWaiter _waiter;
    private readonly WriteQueue _queue;
    private readonly WriteResponder _responder;
    private readonly EarlyAnswer _early;
    private readonly TransactionManager _transactions;
    private readonly BatchExecutor _batches;
    private readonly EntryApplier _entries;
    private readonly DatabaseReplacer _replacer;
    private readonly CancellationTokenSource _stopped = new();
    private readonly WakeSignal _signal = new();

    // Guards the state that other threads change. Never held while waiting for something else.
    private readonly Lock _lock = new();
    private Leadership _leadership;
    private LogIndex _committed;
    private Entry? _received;
    private ReceivedSnapshot? _snapshot;
    private LogIndex? _overruleWanted;

    // Null until the node stops. Then the last entry that must still be applied, because clients may know it.
    private LogIndex? _stopAfter;

    // Whether the loop sleeps at most until the end of a delay.
    private bool _isDelaying;

    private LogIndex _checkpointTried;
    private long _checkpointAtMs;

    // The last applied entry at the last look for databases to compact.
    private LogIndex _compactedAt;

    // The smallest size of the log since the last checkpoint began.
    private long _logBytesMin;
    private long _compactAtMs = Environment.TickCount64 + CompactionIntervalMs;

    public WriteLoop(
        DatabaseSet databases,
        NodeFolder folder,
        RaftStorage log,
        RaftLoop raft,
        PendingWrites pending,
        AppliedIndexWaiter waiter,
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
        (_databases, _log, _raft, _options, _health, _retention) = (databases, log, raft, options, health, retention);
        (_pending, _waiter) = (pending, waiter);
        ReplayResults = replayed;
        Pacer = new(waiter, () => pending.Count > 0, TimeProvider.System);
        Applied = new(databases, raft, pending, waiter, events);
        _queue = new(options.Writes);
        _responder = new(folder.Node, transport, pending, events);
        _early = new(databases, log, waiter);
        _transactions = new(databases, _queue, options.Transactions, _responder.Reply)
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
            _queue,
            _transactions,
            pending,
            Applied,
            _responder,
            _early,
            health,
            directory,
            clock,
            damage,
            options,
            instruments,
            logger,
            Wake,
            _stopped.Token
        );
        _entries = new(databases, log, pending, Applied, _early, replayed, health, instruments, events, options.Writes);
        _replacer = new(folder, databases, log, raft, _batches, pending, Applied, replayed, health, events, repair, _stopped.Token);
        _health.Changed += Wake;
        _waiter.Waiting += Wake;
        _databases.HistoryRequested += Wake;
        _leadership = raft.Leadership;
        if (databases.IsOpen)
        {
            replayed.Begin(LogIndex.Max(log.BaseIndex, DatabaseQuarantine.FindCopied(folder)), databases.ReadOverruled());

            // The log takes precedence: after a recovery, the database gets its new cluster id from it.
            Applied.Load(Applied.Index, log.ClusterId ?? databases.ClusterId);

            // After a crash, clients may know entries that some files lack. Reads wait until these are applied again.
            waiter.Answer(new(databases.MainIndex));
        }

        _committed = raft.CommitIndex;
        _checkpointTried = Applied.Index;
    }

    /// <summary>The state as of the last applied entry.</summary>
    public AppliedState Applied { get; }

    /// <summary>Decides when a follower applies committed entries.</summary>
    public ApplyPacer Pacer { get; }

    /// <summary>At the leader, the number and approximate bytes of writes that wait to be executed; zero at other nodes.</summary>
    public (int Writes, long Bytes) QueueSize => _queue.Size;

    /// <inheritdoc cref="DatabaseReplacer.Repair"/>
    public RepairTask? Repair => _replacer.Repair;

    /// <summary>The effects of entries on this node. While there is a divergence, nothing is applied and clients are not served.</summary>
    public LocalReplayResults ReplayResults { get; }

    /// <summary>Queues a snapshot to be installed.</summary>
    public void Install(ReceivedSnapshot snapshot)
    {
        lock (_lock)
        {
            _snapshot = snapshot;
        }

        Wake();
    }

    /// <summary>
    /// Proposes a configuration between two batches, if this node is the leader. It may be lost without notice, so the caller must check
    /// the log and propose again.
    /// </summary>
    /// <inheritdoc cref="ProposedMembership" path="/param"/>
    public void Propose(Membership membership, Membership basis)
    {
        _batches.SetProposal(new(membership, basis));
        Wake();
    }

    /// <summary>Discards bad content as soon as possible, and waits for a snapshot.</summary>
    /// <param name="reason">The problem, as a sentence.</param>
    /// <param name="database">The bad database; null for all.</param>
    public void DiscardDatabase(string reason, string? database)
    {
        _replacer.Add(new(reason, database));
        Wake();
    }

    /// <summary>
    /// Applies the divergent entry with the effect that it has on this node. Ignored if the loop is not waiting at that entry.
    /// </summary>
    public void Overrule(LogIndex index)
    {
        lock (_lock)
        {
            _overruleWanted = index;
        }

        Wake();
    }

    /// <summary>Queues a write if this node is the leader and has not received it before.</summary>
    public void Enqueue(ForwardedWrite write)
    {
        if (_queue.Enqueue(write) is { } refusal)
        {
            _responder.Refuse(write.Command.Id, write.Term, refusal);
        }

        // Even a rejected write may have released others that waited for it.
        lock (_lock)
        {
            // The loop looks at the queue anyway when the batch or the delay ends.
            if (_batches.Open is not null || KeepsSleeping)
            {
                return;
            }
        }

        Wake();
    }

    /// <summary>Queues a request of an interactive transaction if this node is the leader.</summary>
    public void Enqueue(NodeId from, TransactionRequest request)
    {
        lock (_lock)
        {
            if (_leadership.Leads(request.Term))
            {
                _transactions.Receive(from, request);
            }
        }

        Wake();
    }

    public void LeadershipChanged(Leadership leadership)
    {
        List<QueuedWrite> dropped = [];
        Term term;
        lock (_lock)
        {
            term = _leadership.Term;
            if (_leadership.IsLeader && !leadership.Leads(term))
            {
                dropped = _queue.End();
                _transactions.Clear();
                _batches.SetProposal(null);
            }

            if (leadership.IsLeader)
            {
                _queue.Begin(leadership.Term);
            }

            _leadership = leadership;
        }

        Wake();
        _batches.Drop(dropped, term);
    }

    /// <summary>If clients of this follower wait for writes, executes the entry while the cluster commits it.</summary>
    public void EntryReceived(Entry entry)
    {
        if (_pending.Count == 0)
        {
            return;
        }

        lock (_lock)
        {
            _received = entry;
        }

        Wake();
    }

    /// <summary>The log is committed up to an index. May answer clients on the calling thread.</summary>
    public void Committed(LogIndex index)
    {
        if (_health.Current.CanServe)
        {
            _early.SendIfCommitted(index);
        }

        lock (_lock)
        {
            _committed = index;
            if (KeepsSleeping)
            {
                return;
            }
        }

        Wake();
    }

    /// <summary>Ends <see cref="Run"/> as soon as the files contain all writes that this node has acknowledged.</summary>
    public void Stop()
    {
        var answered = _early.Stop();
        lock (_lock)
        {
            (_stopAfter, _committed) = (answered, LogIndex.Max(_committed, answered));
        }

        Wake();
        _stopped.Cancel();
        _queue.Interrupt();
    }

    public void Dispose()
    {
        _health.Changed -= Wake;
        _waiter.Waiting -= Wake;
        _databases.HistoryRequested -= Wake;
        _stopped.Dispose();
    }

    /// <summary>Runs until <see cref="Stop"/>.</summary>
    /// <exception cref="DatabaseTamperedException">This replica does not see what the leader saw, and there is no node to repair it
    /// from.</exception>
    /// <exception cref="StorageFailedException">The database cannot be written.</exception>
    /// <exception cref="RaftStorageException">The log cannot be read.</exception>
    public void Run()
    {
        try
        {
            WorkUntilStopped();
        }
        finally
        {
            _databases.AbandonHistory();
        }
    }

    private void WorkUntilStopped()
    {
        while (true)
        {
            var work = WaitForWork(out var committed, out var leadership);
            if (work == Work.Stop)
            {
                // Closing the file rolls back an open entry.
                return;
            }

            try
            {
                Do(work, committed, leadership);
            }
            catch (DatabaseTamperedException e) when (work != Work.Repair)
            {
                _replacer.BeginRepair(new(e.Message, _databases.NameOf(e.Path)));
            }
            catch (StorageFailedException e) when (e.IsDamage)
            {
                _replacer.BeginRepair(new(_databases.DescribeDamage(e), _databases.NameOf(e.Path)));
            }
        }
    }

    /// <summary>Makes the loop look for work.</summary>
    private void Wake() => _signal.Set();

    private void Do(Work work, LogIndex committed, Leadership leadership)
    {
        if (work is not (Work.Apply or Work.FlushHistory))
        {
            _entries.RollBackPrepared();
        }

        switch (work)
        {
            case Work.Repair:
                _replacer.BeginRepair(_replacer.Request!);
                break;
            case Work.FlushHistory:
                _databases.FlushHistory();
                break;
            case Work.Apply:
                ApplyUpTo(committed);
                break;
            case Work.Prepare:
                Prepare();
                break;
            case Work.Overrule:
                _entries.ApplyOverruling();
                break;
            case Work.Install:
                Install();
                break;
            case Work.Abandon:
                _batches.Abandon();
                break;
            case Work.Compact:
                var isBusy = _databases.Compact();
                _compactAtMs = Environment.TickCount64 + (isBusy ? CompactionPauseMs : CompactionIntervalMs);
                if (
                    _compactedAt == Applied.Index
                    && _databases is { IsCheckpointing: false, ChangedSinceCheckpointCount: > IdleChangedMax }
                )
                {
                    Checkpoint();
                }

                _compactedAt = Applied.Index;
                break;
            case Work.Checkpoint:
                Checkpoint();
                break;
            case Work.Execute:
                _batches.Execute(leadership.Term);
                break;
            default:
                throw new UnreachableException(work.ToString());
        }
    }

    /// <summary>Commits the open batch if it is next in the log. Otherwise applies entries from the log.</summary>
    private void ApplyUpTo(LogIndex committed)
    {
        try
        {
            if (_batches.Open is { } batch && _log.TermAt(batch.Index) == batch.Term)
            {
                _batches.Commit();
            }
            else
            {
                if (_batches.Open is not null)
                {
                    // Another leader's entry is at this index, so the open batch will never be committed.
                    _batches.RollBack();
                }

                var before = Applied.Index;
                _entries.ApplyUpTo(committed);
                Pacer.Applied(Applied.Index - before, isBehind: Applied.Index < committed);
            }

            CheckpointIfDue();
        }
        catch (ReplayMismatchException e)
        {
            lock (_lock)
            {
                _overruleWanted = null;
            }

            _entries.OnDivergence(e);
        }
    }

    private void Prepare()
    {
        Entry entry;
        lock (_lock)
        {
            (entry, _received) = (_received!, null);
        }

        _entries.Prepare(entry);
    }

    private void Install()
    {
        ReceivedSnapshot snapshot;
        lock (_lock)
        {
            snapshot = _snapshot!;
            _snapshot = null;
        }

        if (_replacer.Install(snapshot))
        {
            _checkpointTried = Applied.Index;
        }
    }

    /// <summary>
    /// Syncs the databases from time to time, so that the log can be truncated, and a start has few of them to examine. If a long read
    /// prevents it, the next attempt will succeed.
    /// </summary>
    private void CheckpointIfDue()
    {
        _logBytesMin = Math.Min(_logBytesMin, _log.EntryBytes);
        var isDue =
            Applied.Index - _checkpointTried >= Math.Min(_options.Log.CheckpointEntries, _options.Log.TailEntriesMax)
            || _log.EntryBytes - _logBytesMin >= LogOptions.CheckpointBytes
            || _databases.ChangedSinceCheckpointCount > Math.Max(IdleChangedMax, 2 * _databases.Options.OpenDatabasesMax);
        if (isDue && !_databases.IsCheckpointing)
        {
            Checkpoint();
        }
    }

    /// <summary>Begins or continues a checkpoint.</summary>
    private void Checkpoint()
    {
        if (!_databases.IsCheckpointing)
        {
            (_checkpointTried, _logBytesMin) = (Applied.Index, _log.EntryBytes);
        }

        var synced = _databases.Checkpoint(TimeSpan.FromMilliseconds(CheckpointStepMs));
        _checkpointAtMs = Environment.TickCount64 + CheckpointStepMs;
        if (synced is { } durable)
        {
            _raft.AllowTrim(_retention.KeepAfter() is { } kept ? LogIndex.Min(kept, new(durable)) : new(durable));
        }
    }

    private enum Work
    {
        Stop,
        Repair,
        Install,
        FlushHistory,
        Apply,
        Prepare,
        Overrule,
        Abandon,
        Compact,
        Checkpoint,
        Execute,
    }

    private Work WaitForWork(out LogIndex committed, out Leadership leadership)
    {
        while (true)
        {
            TimeSpan timeout;
            lock (_lock)
            {
                (committed, leadership) = (_committed, _leadership);
                var delay = Delay;
                var work = FindWork(isDelayed: delay > TimeSpan.Zero);
                _isDelaying = work is null && delay > TimeSpan.Zero;
                if (work is not null)
                {
                    return work.Value;
                }

                // Writes that wait for the voters' decision or a transaction can time out, and so can the transaction.
                var waitMs = MayExecute && _batches.HasDeadlines ? ExpiryIntervalMs : long.MaxValue;
                waitMs = Math.Min(waitMs, Math.Min(MsUntil(IsBetweenEntries ? _compactAtMs : null), MsUntil(_databases.HistoryDueAtMs)));
                waitMs = Math.Min(waitMs, MsUntil(IsBetweenEntries && _databases.IsCheckpointing ? _checkpointAtMs : null));
                timeout =
                    _isDelaying && delay.TotalMilliseconds < waitMs ? delay
                    : waitMs == long.MaxValue ? Timeout.InfiniteTimeSpan
                    : TimeSpan.FromMilliseconds(waitMs);
            }

            _signal.Wait(timeout);
        }
    }

    private static long MsUntil(long? atMs) => atMs is { } at ? Math.Max(1, at - Environment.TickCount64) : long.MaxValue;

    private Work? FindWork(bool isDelayed)
    {
        if (_databases.HistoryDueAtMs is { } dueAtMs && (_stopAfter is not null || Environment.TickCount64 >= dueAtMs))
        {
            return Work.FlushHistory;
        }

        if (_stopAfter is { } last)
        {
            var mayApply = _replacer is { Repair: null, Request: null } && ReplayResults.Divergence is null;

            // After an interrupted installation of a snapshot, the files are ahead of the applied state.
            return mayApply && _databases.AppliedIndex < last.Value ? Work.Apply : Work.Stop;
        }

        if (_replacer.Repair is not null)
        {
            return _snapshot is null ? null : Work.Install;
        }

        if (_replacer.Request is not null)
        {
            return Work.Repair;
        }

        if (_snapshot is not null && _batches.Open is null)
        {
            return Work.Install;
        }

        if (ReplayResults.Divergence is { } divergence)
        {
            return _overruleWanted == divergence.Index ? Work.Overrule : null;
        }

        if (IsBetweenEntries && Environment.TickCount64 >= _compactAtMs)
        {
            return Work.Compact;
        }

        if (IsBetweenEntries && _databases.IsCheckpointing && Environment.TickCount64 >= _checkpointAtMs)
        {
            return Work.Checkpoint;
        }

        if (_committed > Applied.Index && !isDelayed)
        {
            return Work.Apply;
        }

        if (_batches.Open is { } batch && (batch.IsRefused || !_leadership.Leads(batch.Term)))
        {
            return Work.Abandon;
        }

        if (_received is not null && _batches.Open is null && !isDelayed)
        {
            return Work.Prepare;
        }

        return MayExecute && !isDelayed && _batches.HasWork ? Work.Execute : null;
    }

    /// <summary>How long a follower collects entries before it applies them, or the leader collects writes for its next batch.</summary>
    private TimeSpan Delay =>
        !_leadership.IsLeader ? Pacer.DelayOf(_committed)
        : MayExecute && _committed <= Applied.Index ? _batches.Delay
        : TimeSpan.Zero;

    /// <summary>Whether new entries and writes need not wake the loop.</summary>
    private bool KeepsSleeping => _isDelaying && Delay > TimeSpan.Zero;

    private bool IsBetweenEntries =>
        _batches.Open is null && !_entries.HasPrepared && _replacer.Repair is null && ReplayResults.Divergence is null && _databases.IsOpen;

    private bool MayExecute =>
        _batches.Open is null
        && _replacer.Repair is null
        && ReplayResults.Divergence is null
        && _leadership is { IsLeader: true, IsTransferring: false }
        && Applied.Index >= _leadership.TermStart;
}
