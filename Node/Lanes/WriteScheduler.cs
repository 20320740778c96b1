using DistDb.Node.Cluster;
using DistDb.Node.Cluster.Consensus;
using DistDb.Node.Cluster.Health;
using DistDb.Node.Commands;
using DistDb.Node.Lanes.Transactions;
using DistDb.Node.Machine;
using DistDb.Node.Raft;
using DistDb.Node.Transport;

namespace DistDb.Node.Lanes;

/// <summary>
/// Decides when the entries of each <see cref="Lane"/> are executed, answered, committed or rolled back, and when the workers do other work
/// or sleep. It only makes decisions, and has no thread, disk or network of its own. docs/architecture.md lists its priorities.
/// <para>Any thread may report events to the scheduler, but only workers call <see cref="Next"/> and report the results of their steps. A
/// lane has at most one worker and one open entry at a time, and the log alone decides whether that entry is applied
/// (docs/design/log.md).</para>
/// </summary>
internal sealed class WriteScheduler
{
    /// <summary>Bytes of entries to read from the log under the lock. Nearly always, they are in its cache.</summary>
    private const int DispatchedBytesMax = 64 << 10;

    /// <summary>An entry that takes this long to replay could use up the time for which clients wait beyond their time limit.</summary>
    private static readonly TimeSpan _slowReplay = TimeSpan.FromMilliseconds(500);

    /// <summary>A postponed entry is tried again after this time, because the disk may have more room by then.</summary>
    private static readonly TimeSpan _postponementMax = TimeSpan.FromSeconds(1);

    private readonly WriteQueue _queue;
    private readonly PendingWrites _pending;
    private readonly ReplicaPosition _position;
    private readonly HealthMonitor _health;
    private readonly ResumptionWait _resumptions;
    private readonly ILogStore _log;
    private readonly ILaneHost _host;
    private readonly TimeProvider _time;

    // Guards everything below. Never held while clients are answered.
    private readonly Lock _lock = new();
    private readonly LaneSet _lanes;
    private readonly WorkerPool _workers;
    private readonly CheckpointSchedule _checkpoints;
    private readonly HistorySchedule _history;
    private readonly OperationChooser _operations;
    private Leadership _leadership = new(Term.Zero, null, Role.Follower, LogIndex.Zero, IsTransferring: false);
    private LogIndex _committed;
    private bool _hasContent;
    private bool _isStopping;

    // This leader's proposals that were discarded. Until it is known whether they were committed, the leader cannot know the content of
    // their lanes.
    private readonly List<OpenEntry> _discarded = [];

    // The entries whose clients are answered after the current event has released the lock.
    private List<OpenEntry>? _acknowledged;

    // What other threads want the workers to do.
    private ReceivedSnapshot? _snapshot;
    private bool _isSnapshotVoid;
    private RepairRequest? _repair;

    // When the first delay ends, as found by the last Choose.
    private TimeSpan? _dueIn;

    /// <summary>Creates a scheduler that has no content until <see cref="Restart"/>.</summary>
    /// <param name="position">The replica's position, which the scheduler advances.</param>
    /// <param name="health">Decides whether writes may be executed and answered.</param>
    /// <param name="resumptions">Holds back the writes of clients while a new leader waits for transactions.</param>
    /// <param name="log">Contains the committed entries.</param>
    /// <param name="checkpoints">From now on, only the scheduler may use it.</param>
    /// <param name="parallelMax">The number of short steps that may run at once.</param>
    public WriteScheduler(
        WriteQueue queue,
        PendingWrites pending,
        ReplicaPosition position,
        HealthMonitor health,
        ResumptionWait resumptions,
        ILogStore log,
        CheckpointSchedule checkpoints,
        ILaneHost host,
        int parallelMax,
        TimeProvider time
    )
    {
        (_queue, _pending, _position, _health, _log) = (queue, pending, position, health, log);
        (_resumptions, _checkpoints, _host, _time) = (resumptions, checkpoints, host, time);
        _workers = new(parallelMax, () => WorkerWanted?.Invoke(), time);
        _lanes = new(position, _workers, time);
        _history = new(_lanes, position, time);
        _operations = new(_lanes, _workers, queue, health, host);
        position.Waiting += OnWaiting;
        health.Changed += OnHealthChanged;
        resumptions.Ended += () =>
        {
            using var held = Enter();
            _lanes.TouchAll();
        };
    }

    /// <summary>Asks for a thread that performs steps as a new <see cref="Worker"/>. Raised under the lock.</summary>
    public event Action? WorkerWanted;

    /// <summary>
    /// The number of committed entries that are not applied, except those that are deferred or wait for a slow write or a copy.
    /// </summary>
    public long Lag
    {
        get
        {
            lock (_lock)
            {
                var active = _lanes.Lagging.Where(lane => !IsSlow(lane) && !lane.IsCostly && !IsStopped(lane));
                return _committed - _lanes.Dispatched + active.Sum(lane => lane.Backlog.Count);
            }
        }
    }

    /// <inheritdoc cref="LaneSet.Reached"/>
    public LogIndex Reached
    {
        get
        {
            lock (_lock)
            {
                return LogIndex.Max(_lanes.Reached, _position.Applied);
            }
        }
    }

    /// <summary>
    /// Whether this node is the leader and knows all committed tokens. Until it does, a new leader could mistake a new token for a revoked
    /// one.
    /// </summary>
    public bool MayAuthorize
    {
        get
        {
            lock (_lock)
            {
                return _hasContent && MayPropose;
            }
        }
    }

    /// <summary>Whether all lanes must end their entries, and begin no others.</summary>
    private bool IsClosing => _isStopping || IsInstalling;

    /// <summary>Whether a snapshot of the cluster's file waits for the lanes.</summary>
    private bool IsInstalling => _snapshot is { IsOfCluster: true };

    /// <summary>Whether this node is the leader, and knows every entry of other leaders that precedes its next proposal.</summary>
    private bool MayPropose =>
        _leadership is { IsLeader: true, IsTransferring: false }
        && _lanes.Dispatched >= LogIndex.Max(_leadership.TermStart, _committed)
        && _discarded.Count == 0;

    /// <summary>Reports a change of leadership. Writes that were sent to this node in an earlier term are dropped.</summary>
    public void LeadershipChanged(Leadership leadership)
    {
        _queue.Lead(leadership.IsLeader ? leadership.Term : null);
        using var held = Enter();
        if (!leadership.Leads(_leadership.Term))
        {
            _operations.Membership = null;
            _discarded.Clear();
            Interrupt(step => step is WriteStep.Execute);
        }

        _leadership = leadership;
        _lanes.TouchAll();
    }

    /// <inheritdoc cref="WriteQueue.Enqueue"/>
    public Failure? Enqueue(ForwardedWrite write)
    {
        // Notify the lane even if the write is rejected, because it may have released early writes that were waiting for it.
        var refusal = _queue.Enqueue(write);
        using var held = Enter();
        _lanes.Hurry(_lanes[write.Command.Lane]);
        return refusal;
    }

    /// <summary>Reports that an interactive transaction is waiting for the write lock, has a request, or has ended.</summary>
    /// <param name="hasWork">Whether it needs <see cref="WriteStep.Transact"/>.</param>
    public void TransactionChanged(string database, bool hasWork)
    {
        using var held = Enter();
        var lane = _lanes[database];
        lane.HasTransactionWork |= hasWork;
        _lanes.Hurry(lane);
    }

    /// <summary>
    /// Reports that the trial run of an operation succeeded, which aborts the long write that the operation is waiting for.
    /// </summary>
    public void Approved(Operation operation)
    {
        using var held = Enter();
        _operations.FindDoomed(operation)?.Abort();
    }

    /// <summary>Reports the log's commit index. May answer clients on the calling thread, which saves a thread switch.</summary>
    public void Committed(LogIndex index)
    {
        using var held = Enter();
        _committed = LogIndex.Max(_committed, index);
    }

    /// <summary>Reports entries that a follower has received. Those that its clients may be waiting for run before they commit.</summary>
    public void Received(IReadOnlyList<Entry> entries)
    {
        if (_pending.Count == 0)
        {
            return;
        }

        using var held = Enter();
        foreach (var entry in entries)
        {
            if (_host.ScopeOf(entry) is { Lane: var name and not DatabaseName.Cluster } && _pending.HasWritesTo(name))
            {
                _lanes[name].Received = entry;
                _lanes.Hurry(_lanes[name]);
            }
        }
    }

    /// <summary>The Raft core has appended the proposal of an entry, and has not committed it yet.</summary>
    /// <param name="index">Its position in the log; null if it was rejected.</param>
    public void Proposed(OpenEntry entry, LogIndex? index)
    {
        using var held = Enter();
        entry.Place(index);
        if (index is null)
        {
            _lanes.Touch(_lanes[entry.Scope.Lane]);
        }
    }

    /// <summary>
    /// Proposes a configuration between two batches, if this node is the leader. It may be lost without notice, so the caller must check
    /// the log and propose again.
    /// </summary>
    /// <inheritdoc cref="ProposedMembership" path="/param"/>
    public void Propose(Membership membership, Membership basis)
    {
        using var held = Enter();
        _operations.Membership = new(membership, basis);
    }

    /// <summary>A snapshot has arrived.</summary>
    public void Install(ReceivedSnapshot snapshot)
    {
        using var held = Enter();
        (_snapshot, _isSnapshotVoid) = (snapshot, false);
        _lanes.TouchAll();
        Interrupt(_ => IsInstalling && IsNeeded(snapshot));
    }

    /// <summary>Reports that the leader lacks this node's next entries. A database copy that is waiting for them is rejected.</summary>
    public void LacksEntries()
    {
        using var held = Enter();
        _isSnapshotVoid = _snapshot is { IsOfCluster: false } snapshot && snapshot.Index > _committed;
    }

    /// <summary>Whether an operation waits for a stopped lane.</summary>
    public bool BlocksOperation(string name)
    {
        lock (_lock)
        {
            // A copy cannot be installed before an entry that needs all lanes.
            return _lanes.Find(name) is { Backlog.Count: > 0 } lane && IsStopped(lane) && (HasOperation(lane) || _lanes.HasBarrier);
        }
    }

    /// <summary>
    /// Discards a bad file as soon as possible. If it is the cluster's file, all files are discarded. Ignored while the node has no files.
    /// </summary>
    public void Repair(RepairRequest request)
    {
        using var held = Enter();
        if (request.Database == DatabaseName.Cluster)
        {
            _repair ??= request;
            Interrupt(_ => true);
        }
        else if (_hasContent)
        {
            var lane = _lanes[request.Database];
            lane.Repair ??= request;
            _lanes.Touch(lane);
            Interrupt(step => step is not WriteStep.InstallOne && step.Scope?.Lane == lane.Name);
        }
    }

    /// <summary>Makes databases release their unused space soon, even if they were not changed.</summary>
    /// <inheritdoc cref="CompactionTimer.Request" path="/param"/>
    public void Compact(IEnumerable<string> databases, bool isUrgent = false)
    {
        using var held = Enter();
        foreach (var name in databases)
        {
            _lanes[name].Compaction.Request(isUrgent);
        }
    }

    /// <summary>Stops acknowledging entries, and ends the workers once all acknowledged entries are in the files.</summary>
    public void Stop()
    {
        using var held = Enter();
        _isStopping = true;
        Interrupt(_ => true);
        _workers.WakeAll();
    }

    /// <summary>
    /// If all entries up to this index have been dispatched to their lanes, makes the reads of each database wait for them, and returns
    /// true. The node can then serve each database that has applied its own entries.
    /// </summary>
    public bool TryRequire(LogIndex index)
    {
        lock (_lock)
        {
            var hasEntries = _hasContent && _lanes.Dispatched >= index;
            if (hasEntries)
            {
                _position.Acknowledge(lane: null, index);
            }

            return hasEntries;
        }
    }

    /// <summary>
    /// Notes a read, and returns the entry that the read must wait for, so that a <see cref="Deferral"/> does not change what it sees.
    /// </summary>
    /// <param name="name">The database that is read; null for all.</param>
    /// <returns>
    /// The entry, and until when to wait for it; null if there is none. A read misses only entries that count as lag, so the node's
    /// staleness is true for every read.
    /// </returns>
    public (LogIndex Index, Deadline Deadline)? FindDeferred(string? name)
    {
        lock (_lock)
        {
            var lane = name is null ? null : _lanes.Find(name);
            lane?.NeededAt = _time.GetTimestamp();
            var deferral = name is null ? _lanes.All.Select(one => one.Deferral).MaxBy(one => one?.Last) : lane?.Deferral;
            return deferral is { IsLate: false } ? (deferral.Last, deferral.End()) : null;
        }
    }

    /// <summary>
    /// Calls a function with the last entry that any lane may have applied. No lane can apply a later entry during the call, so the
    /// function must return quickly.
    /// </summary>
    /// <returns>The function's result; null if the files are missing or being replaced.</returns>
    public T? AtDispatched<T>(Func<LogIndex, T?> function)
        where T : class
    {
        lock (_lock)
        {
            return _hasContent && !_workers.IsExclusive ? function(_lanes.Dispatched) : null;
        }
    }

    /// <summary>Returns the index of the last committed entry of each lane that still has entries to apply.</summary>
    public Dictionary<string, long> ListUnapplied()
    {
        lock (_lock)
        {
            return _lanes
                .All.Where(lane => lane.Backlog.Count > 0)
                .ToDictionary(lane => lane.Name, lane => lane.Backlog.LastOrDefault(entry => entry.Scope.Lane == lane.Name).Index.Value);
        }
    }

    /// <summary>Begins the work that is due, and ends the writes that have timed out. Called every few dozen milliseconds.</summary>
    /// <param name="isStalled">Whether entries are waiting for disk space. If so, writes get no extra time beyond their limits.</param>
    /// <param name="tailBytes">The size to which the log is truncated.</param>
    /// <returns>The answers to send.</returns>
    public List<WriteRefused> Sweep(long logBytes, bool isStalled = false, long tailBytes = long.MaxValue)
    {
        List<WriteRefused> refused;
        Dictionary<string, LaneBacklog> backlogs = [];
        using (Enter())
        {
            refused = _queue.RefuseExpired(TimedOut);
            _lanes.Retire();
            foreach (var lane in _lanes.All)
            {
                // A compaction waits for deferred entries. Otherwise no entry could be deferred for longer than the compaction delay.
                if (lane.Deferral?.IsDue ?? lane.Compaction.IsDue)
                {
                    _lanes.Touch(lane);
                }

                if (!isStalled && BacklogOf(lane) is { } backlog)
                {
                    backlogs.Add(lane.Name, backlog);
                }
            }

            _history.Sweep();
            _checkpoints.Sweep(_lanes.Applied, logBytes, tailBytes);
        }

        _pending.Sweep(backlogs);
        return refused;
    }

    /// <summary>The error for a write that has timed out before its execution.</summary>
    public Failure TimedOut(WriteCommand write, string? blocker)
    {
        lock (_lock)
        {
            return TakesWrites(write.Lane)
                ? WriteTimeouts.Behind(_workers.FindLongest(EntryScope.Of(write, _host.Databases)), blocker)
                : WriteTimeouts.OfSuspectFile;
        }
    }

    /// <summary>Returns a worker's next step. Its previous step must be complete.</summary>
    public WriteStep Next(Worker worker)
    {
        using var held = Enter();
        var own = End(worker);
        Dispatch();

        // The entry that this worker has just executed comes first, because another worker would have to be woken for it.
        var isUndisturbed = _repair is null && !_workers.IsExclusive;
        var closing = isUndisturbed && own is { Open: { } open, Repair: null } ? Close(own, open) : null;
        if ((closing ?? Choose()) is { } step)
        {
            Begin(worker, step);
            return step;
        }

        var rest = _workers.Rest(worker, _dueIn, _isStopping);
        Invariant.Check(
            _workers.Count > 0
                || _repair is not null
                || !_lanes.All.Any(lane => lane is { Open.Stage: EntryStage.Acknowledged, Repair: null }),
            "at an orderly stop, all acknowledged entries are applied"
        );
        return rest;
    }

    /// <summary>
    /// Reports that a step has executed an entry. The entry must not be proposed before this call, which may answer its clients.
    /// </summary>
    public void Opened(Worker worker, OpenEntry entry)
    {
        using var held = Enter();
        var lane = Held(worker, entry.Scope.Lane);
        Invariant.Check(lane.Open is null, "at most one entry of a lane is open");
        lane.Open = entry;
        Settle(lane);
    }

    /// <summary>Reports that a lane's open entry is in the files. Resumes the reads that wait for it, and answers its clients.</summary>
    public void Applied(Worker worker, OpenEntry entry)
    {
        using (Enter())
        {
            var lane = Held(worker, entry.Scope.Lane);
            Invariant.Check(entry == lane.Open, "only the open entry is applied");
            entry.Apply();
            lane.Open = null;
            if (entry.Batch is { } batch)
            {
                lane.Pacer.Committed(batch.Succeeded.Count, lane.WaitingCount, _time.GetElapsedTime(batch.BegunAt));
            }

            foreach (var changed in _lanes.Of(entry.Scope))
            {
                NoteChanged(changed);
            }

            _position.Acknowledge(lane.Name, entry.Index);
            _lanes.Advance(entry.Scope, entry.Index);
        }

        entry.Answer(_pending);
    }

    /// <summary>
    /// Reports that an entry of a step had a different result than recorded, or cannot be applied. The worker has rolled back. The lane
    /// then applies the entries up to that entry again, one at a time.
    /// </summary>
    /// <returns>Whether the failed entry is the lane's next entry.</returns>
    public bool Repeat(Worker worker, LogIndex index)
    {
        using var held = Enter();
        var lane = Held(worker, worker.Step!.Scope!.Lane);
        Discard(lane);
        lane.AloneUpTo = index;
        return lane.Backlog.Peek().Index == index;
    }

    /// <summary>
    /// Discards all open entries, because the files are bad. Nothing is executed until <see cref="Restart"/>. The caller holds all lanes,
    /// and closes the files.
    /// </summary>
    public void DiscardAll()
    {
        List<OpenEntry> entries;
        using (Enter())
        {
            Invariant.Check(_workers.IsExclusive, "files are closed only while no lane runs");
            entries = [.. _lanes.All.Select(Discard).OfType<OpenEntry>()];
            _hasContent = false;
            foreach (var lane in _lanes.All)
            {
                lane.Repair = null;
            }
        }

        entries.ForEach(PutBack);
    }

    /// <summary>
    /// Abandons the open entry of a worker's lane because of a bad file or a bug. If the entry is committed, the lane executes it again.
    /// </summary>
    public void Discard(Worker worker)
    {
        OpenEntry? entry;
        using (Enter())
        {
            var lane = Held(worker, worker.Step!.Scope!.Lane);
            entry = Discard(lane);
            lane.PostponedAt = null;
        }

        if (entry is not null)
        {
            PutBack(entry);
        }
    }

    /// <summary>Returns the <see cref="OpenEntry.Unsent"/> writes of an entry that was rolled back to the queue.</summary>
    public void PutBack(OpenEntry entry) => _queue.PutBack([.. entry.Unsent], entry.Term);

    /// <summary>
    /// Reports that the files were opened, at startup or from a snapshot. Earlier repair requests are dropped, because they concern the old
    /// content. If entries were skipped, call <see cref="PendingWrites.Skipped()"/> first.
    /// </summary>
    /// <param name="index">The last entry that all files contain on disk.</param>
    /// <param name="known">
    /// The last entry that any of the files contains. Reads wait until all files have reached it, because clients may already have seen it.
    /// </param>
    public void Restart(LogIndex index, LogIndex known)
    {
        using var held = Enter();
        (_hasContent, _repair, _committed) = (true, null, LogIndex.Max(_committed, index));
        _history.Restart(index);
        _position.Acknowledge(null, known);
        _lanes.Restart(index, _log.TermAt(index));
        _checkpoints.Restart(index);
    }

    /// <summary>Reports that the query history contains all entries up to the index.</summary>
    public void Recorded(Worker worker, LogIndex index)
    {
        using var held = Enter();
        NoteChanged(Held(worker, _lanes.History.Name));
        _lanes.Recorded = index;
    }

    /// <summary>Stops recording the query history after a bug. The log keeps the unrecorded entries for the node's next start.</summary>
    public void StopHistory()
    {
        using var held = Enter();
        _history.Stop();
    }

    /// <summary>
    /// Postpones a lane's next entry, because the disk has no room to apply it ahead of earlier entries (<see cref="ReplayOrder"/>). The
    /// lane releases its worker while it waits for them. Otherwise many such lanes would hold all workers, and the earlier entries would
    /// get none.
    /// </summary>
    public void Postpone(Worker worker)
    {
        using var held = Enter();
        Held(worker, worker.Step!.Scope!.Lane).PostponedAt = _time.GetTimestamp();

        // The earlier entries may be deferred.
        _lanes.TouchAll();
    }

    /// <summary>A step of a compaction has ended.</summary>
    /// <param name="isBusy">Whether the step found work to do.</param>
    public void Compacted(Worker worker, bool isBusy)
    {
        using var held = Enter();
        Held(worker, worker.Step!.Scope!.Lane).Compaction.EndStep(isBusy);
    }

    /// <summary>The first step that can begin now, or null. Sets <see cref="_dueIn"/> if there is none, and changes no lane.</summary>
    private WriteStep? Choose()
    {
        _dueIn = null;
        if (_workers.IsExclusive)
        {
            return null;
        }

        if (_repair is { } request && _hasContent)
        {
            return _workers.Running.Count == 0 && !_isStopping ? new WriteStep.Repair(request) : null;
        }

        if (_snapshot is { } snapshot && !_isStopping)
        {
            if (!IsNeeded(snapshot))
            {
                return new WriteStep.Reject(snapshot);
            }

            if (snapshot is { IsOfCluster: false, Database: var name })
            {
                // The copy waits until its lane has passed the copy's entry. A file that is ahead of the log would show clients rows of
                // entries that this node has not reached, and backups and comparisons could not pin all files at one entry.
                // A stopped lane skips its entries right after the copy is installed.
                var isReplacement = _health.Of(name).IsStopped && !(_lanes.Find(name) is { } lane && HasOperation(lane));
                if (IsFree(name) && (isReplacement ? _lanes.Dispatched : _position.AppliedOf(name)) >= snapshot.Index)
                {
                    return new WriteStep.InstallOne(snapshot);
                }
            }
            else if (_workers.Running.Count == 0 && _lanes.All.All(lane => lane.IsFree))
            {
                return new WriteStep.Install(snapshot);
            }
        }

        if (!_hasContent)
        {
            return null;
        }

        _discarded.RemoveAll(entry => entry.IsRefused || (entry.Index != LogIndex.Zero && entry.Index <= _lanes.Dispatched));
        var operation = _operations.Choose(MayPropose && !IsClosing ? _leadership.Term : null);
        return StepOf(_lanes.Cluster, mayExecute: false, out _) ?? operation ?? ChooseMaintenance() ?? ChooseLane();
    }

    /// <summary>A step for the query history or for a checkpoint, or null.</summary>
    private WriteStep? ChooseMaintenance() =>
        (IsInstalling && !_isStopping ? null : _history.Peek(_isStopping)) ?? (IsClosing ? null : _checkpoints.Peek(IsFree));

    /// <summary>The step of the database that has waited longest for one, or null.</summary>
    private WriteStep? ChooseLane()
    {
        // New writes wait while the cluster's lane has a committed entry to apply, so that they run under its effect. An operation on
        // databases is the exception: a drop can wait minutes for a long write, and would stop all other databases meanwhile. Writes still
        // learn of the entries behind it, such as a revocation, from AppliedState.Anticipate.
        var mayExecute = MayPropose && !(_lanes.Cluster.Backlog.TryPeek(out var first) && first.Scope.Others.Count == 0);
        for (
            var (node, next) = (_lanes.Candidates.First, _lanes.Candidates.First?.Next);
            node is not null;
            (node, next) = (next, next?.Next)
        )
        {
            var lane = node.Value;
            if (StepOf(lane, mayExecute && TakesWrites(lane.Name), out var isWaiting) is { } step)
            {
                return step;
            }

            if (!isWaiting)
            {
                _lanes.Skip(lane);
            }
        }

        return null;
    }

    /// <summary>A lane's next step, or null.</summary>
    /// <param name="mayExecute">Whether this node may execute new writes in it.</param>
    /// <param name="isWaiting">Whether the lane has work that is waiting for something outside the lane.</param>
    private WriteStep? StepOf(Lane lane, bool mayExecute, out bool isWaiting)
    {
        isWaiting = false;
        if (lane.Worker is not null)
        {
            return null;
        }

        if (lane.Repair is { } request)
        {
            return _isStopping ? null : new WriteStep.SetAside(request);
        }

        if (lane.Open is { } open)
        {
            return Close(lane, open);
        }

        isWaiting = true;
        if (IsClosing)
        {
            return null;
        }

        if (lane.Compaction.IsDue)
        {
            return new WriteStep.Compact(lane.Scope) { IsIdle = lane is { Compaction.IsLaneBusy: false, Backlog.Count: 0 } };
        }

        if (lane.Backlog.TryPeek(out var next))
        {
            var mayWait = !lane.HasTransactionWork && _position.Applied.Next < next.Index;
            if (mayWait && lane.PostponedAt is { } at && _time.GetElapsedTime(at) < _postponementMax)
            {
                return null;
            }

            isWaiting = IsStopped(lane);
            return StepOfBacklog(lane, next);
        }

        var hasStatements = lane.HasTransactionWork;
        if (!_leadership.IsLeader)
        {
            isWaiting = hasStatements;
            return hasStatements ? new WriteStep.Transact(lane.Scope)
                : lane.Received?.Index > _lanes.Dispatched && !_lanes.HasBarrier ? new WriteStep.Prepare(lane.Scope, lane.Received!)
                : null;
        }

        var load = lane == _lanes.Cluster ? default : _queue.LoadOf(lane.Name);
        isWaiting = load.IsReady || load.IsLockRequestNext || hasStatements;
        if (!isWaiting || _operations.IsClaimed(lane))
        {
            return null;
        }

        // Statements and writes alternate, so that neither can starve.
        mayExecute &= !_resumptions.IsWaiting;
        var hasWrites = mayExecute && load.IsReady;
        hasStatements |= mayExecute && load.IsLockRequestNext;
        if (!hasWrites || (hasStatements && !lane.HasTransacted))
        {
            return hasStatements ? new WriteStep.Transact(lane.Scope, MayGrant: mayExecute) : null;
        }

        if (!hasStatements && !load.HasTransactions && lane.Pacer.DelayOf(load.Count) is { Ticks: > 0 } delay)
        {
            _dueIn = _dueIn < delay ? _dueIn : delay;
            return null;
        }

        return new WriteStep.Execute(lane.Scope, _leadership.Term);
    }

    /// <summary>The step that applies a lane's next committed entry; null if it has to wait.</summary>
    private WriteStep.Replay? StepOfBacklog(Lane lane, LaneEntry next)
    {
        // An operation is in the backlog of every lane that it needs, and only its own lane runs it, once it is first in all of them.
        // Otherwise a drop could overtake an earlier write to its database on one node, and not on another.
        if (next.Scope.Lane != lane.Name || !_lanes.IsNext(next))
        {
            return null;
        }

        return IsStopped(lane) ? null : new WriteStep.Replay(lane.NextEntries()) { IsRepeated = next.Index == lane.AloneUpTo };
    }

    /// <summary>The step that commits or rolls back a lane's open entry; null while the entry's outcome is unknown.</summary>
    private WriteStep? Close(Lane lane, OpenEntry open)
    {
        if (open.Stage != EntryStage.Executed)
        {
            return _lanes.IsUnheld(open.Scope) ? new WriteStep.Commit(open) : null;
        }

        // The entry is executed, but the log has not committed it. A new leader may put another entry in its place; keeping this one would
        // then leave rows in this file that no other node has. A rollback is always safe: if the entry is committed after all, the lane
        // executes it again from the log.
        var isReplaced = lane.Backlog.Count > 0 || open.Term < _lanes.Term || lane.Received?.Term > open.Term;
        var isAbandoned = open.Batch is null ? IsInstalling || _lanes.HasBarrier : open.IsRefused || !_leadership.Leads(open.Term);
        return (isReplaced || isAbandoned) && !_isStopping ? new WriteStep.RollBack(open) : null;
    }

    private void Begin(Worker worker, WriteStep step)
    {
        Invariant.Check(step.Scope is null || _lanes.IsUnheld(step.Scope), "a lane has at most one worker");
        _workers.Run(worker, step);
        foreach (var held in step.Scope is null ? [] : _lanes.Of(step.Scope))
        {
            Invariant.Check(
                held.Open is null || step is WriteStep.Commit or WriteStep.RollBack or WriteStep.Repair or WriteStep.SetAside,
                "an open entry has its file to itself"
            );
            held.Worker = worker;
            _lanes.Skip(held);
        }

        var lane = step.Scope is null ? null : _lanes[step.Scope.Lane];
        switch (step)
        {
            case WriteStep.RollBack(var entry):
                // This happens under the lock. Otherwise the Raft loop could report the commit just now, and answer clients with the
                // results of a SQLite transaction that the worker is rolling back.
                entry.RollBack();
                lane!.Open = null;
                break;
            case WriteStep.Execute:
                lane!.HasTransacted = false;
                break;
            case WriteStep.Transact:
                (lane!.HasTransactionWork, lane.HasTransacted) = (false, true);
                lane.Compaction.NoteUsed();
                break;
            case WriteStep.Prepare or WriteStep.Replay:
                lane!.PostponedAt = null;
                lane.Received = step is WriteStep.Replay && lane.Received?.Index > _lanes.Dispatched ? lane.Received : null;
                break;
            case WriteStep.Configure:
                _operations.Membership = null;
                break;
            case WriteStep.SetAside:
                lane!.Repair = null;
                break;
            case WriteStep.Install or WriteStep.InstallOne or WriteStep.Reject:
                _snapshot = null;
                break;
            case WriteStep.Sync or WriteStep.Checkpoint:
                _checkpoints.BeginStep();
                break;
        }
    }

    /// <summary>Releases the lanes of a worker's last step. Returns the step's first lane, or null.</summary>
    private Lane? End(Worker worker)
    {
        var step = worker.Step;
        if (step is WriteStep.Replay { Scope.Lane: var name } replay)
        {
            _lanes[name].NoteReplay(replay.Entries, _workers.DurationOf(worker));
        }

        _workers.Return(worker);
        if (step is WriteStep.Sync or WriteStep.Checkpoint)
        {
            _checkpoints.EndStep();
        }

        if (step?.Scope is not { } scope)
        {
            return null;
        }

        foreach (var lane in _lanes.Of(scope))
        {
            _lanes.Release(lane);
        }

        return _lanes[scope.Lane];
    }

    private bool MayDispatch =>
        _lanes.Dispatched < _committed && _hasContent && _repair is null && !_isStopping && !_lanes.HasBarrier && !_workers.IsExclusive;

    /// <summary>Hands the next committed entries to their lanes.</summary>
    private void Dispatch()
    {
        if (!MayDispatch)
        {
            return;
        }

        foreach (var entry in _log.Read(_lanes.Dispatched.Next, _committed, DispatchedBytesMax).TakeWhile(_ => !_lanes.HasBarrier))
        {
            var scope = _host.ScopeOf(entry);
            if (scope?.Lane == DatabaseName.Cluster && _host.Dispatching(entry) is { } effective && _lanes.Cluster.Backlog.Count > 0)
            {
                // An earlier drop may wait for another tenant's long write. A revocation must not time out behind it.
                (_acknowledged ??= []).Add(new(scope, entry.Index, entry.Term, [(effective, [])]));
            }

            _lanes.Dispatch(entry, scope, MayDefer);
            if (scope is not null)
            {
                Settle(_lanes[scope.Lane]);
            }
        }
    }

    /// <summary>Whether nothing on this node waits for the next entry of a lane.</summary>
    private bool MayDefer(string lane) =>
        !_leadership.IsLeader
        && lane != DatabaseName.Cluster
        && !_position.IsAwaited(new(long.MaxValue), lane)
        && !_pending.HasWritesTo(lane)
        && !_host.HasSubscribers(lane);

    /// <summary>Notes whether the log has committed a lane's open entry, and whether its clients can be answered now.</summary>
    private void Settle(Lane lane)
    {
        // Unless the entry was read from the committed log, index and term must both match. After a change of the leader, the same index
        // can hold another entry, and the clients of this one would be told of a success that is in no log.
        if (
            lane.Open is not { Stage: EntryStage.Executed } open
            || !lane.Backlog.TryPeek(out var next)
            || !(open.IsFromLog || (next.Index, next.Term) == (open.Index, open.Term))
        )
        {
            return;
        }

        if (lane == _lanes.Cluster && open.Batch is not null)
        {
            // The leader only made a trial run, because the entry's effect depends on its index. It now replays the entry like every other
            // node.
            open.RollBack();
            lane.Open = null;
            return;
        }

        open.Commit();
        // Counted before the answers, because their clients send the next writes at once.
        lane.WaitingCount = open.Batch is null ? 0 : _queue.LoadOf(lane.Name).Count;

        // Clients can be answered before SQLite commits, because the log already has the entry on a majority. This does not apply if the
        // commit itself can still fail, as with a deferred foreign key. The position is noted first: a client's next read must wait for
        // this entry, or it would miss the client's own write.
        if (open.IsFinal && !_isStopping && _health.CanServe(lane.Name))
        {
            open.Acknowledge();
            _position.Acknowledge(lane.Name, open.Index);
            (_acknowledged ??= []).Add(open);
        }
    }

    /// <summary>Ends a lane's open entry in any stage, and returns it; null if there is none.</summary>
    private OpenEntry? Discard(Lane lane)
    {
        if (lane.Open is not { } entry)
        {
            return null;
        }

        if (entry.Stage == EntryStage.Acknowledged)
        {
            // The thread that acknowledged the entry may not have answered its clients yet, and later entries must not overtake it.
            (_acknowledged ??= []).Add(entry);
        }

        if (entry.Batch is not null && _leadership.Leads(entry.Term))
        {
            _discarded.Add(entry);
        }

        entry.Discard();
        lane.Open = null;
        return entry;
    }

    private void NoteChanged(Lane lane)
    {
        lane.Compaction.NoteUsed();
        _checkpoints.NoteChanged(lane.Name);
    }

    private LaneBacklog? BacklogOf(Lane lane)
    {
        var first = lane.Backlog.TryPeek(out var next) ? next.Index : (LogIndex?)null;
        first = lane.Worker?.Step is WriteStep.Commit(var entry) && !(first < entry.Index) ? entry.Index : first;
        return first is { } index && _hasContent && !IsStopped(lane) ? new(index, lane.Last, IsSlow(lane) && !_leadership.IsLeader) : null;
    }

    private bool IsSlow(Lane lane) =>
        lane.Worker is { } worker
            ? _workers.DurationOf(worker) >= _slowReplay
            : lane.PostponedAt is { } at && _time.GetElapsedTime(at) >= _slowReplay;

    /// <summary>Whether a snapshot contains anything that this node cannot get from its log.</summary>
    private bool IsNeeded(ReceivedSnapshot snapshot) =>
        !snapshot.IsOfCluster ? _hasContent && !_isSnapshotVoid : !_hasContent || _repair is not null || snapshot.Index > _committed;

    private static bool HasOperation(Lane lane) => lane.Backlog.Any(entry => entry.Scope.Lane != lane.Name);

    private bool IsStopped(Lane lane) => _health.Of(lane.Name).IsStopped;

    /// <summary>
    /// During an alarm, writes are taken from the queue even if the file is marked, so that they can be refused. Otherwise they would time
    /// out.
    /// </summary>
    private bool TakesWrites(string lane) => _host.HasAlarm(lane) ? _health.CanRead(lane) : _health.IsTrusted(lane);

    private bool IsFree(string lane) => _lanes.Find(lane)?.IsFree != false;

    private void Interrupt(Func<WriteStep, bool> isVoid)
    {
        foreach (var worker in _workers.Running.Where(worker => isVoid(worker.Step!)))
        {
            worker.Interrupt();
        }
    }

    private Lane Held(Worker worker, string name)
    {
        var lane = _lanes[name];
        Invariant.Check(lane.Worker == worker, "only a lane's worker changes its file");
        return lane;
    }

    private void OnHealthChanged()
    {
        using var held = Enter();
        var stopped = _health.Faulty.Where(file => file.Value.IsStopped);
        _position.SetStopped([.. stopped.Select(file => file.Key)]);
    }

    private void OnWaiting(string? name)
    {
        using var held = Enter();
        if (name is null)
        {
            _lanes.TouchAll();
        }
        else if (_lanes.Find(name) is { } lane)
        {
            _lanes.Hurry(lane);
        }
    }

    private LockScope Enter()
    {
        _lock.Enter();
        return new(this);
    }

    /// <summary>
    /// Ends an event: dispatches committed entries, releases the lock, answers clients, and wakes a worker if one is needed.
    /// </summary>
    private void Exit()
    {
        Worker? woken = null;
        List<OpenEntry>? acknowledged;
        (Term Term, IReadOnlySet<string> Behind)? term;
        try
        {
            Dispatch();
            if (!_workers.IsWaking && !_isStopping)
            {
                woken = _workers.Summon(hasStep: Choose() is not null, _dueIn);
            }

            (acknowledged, _acknowledged, term) = (_acknowledged, null, _lanes.TakeTerm());
        }
        finally
        {
            _lock.Exit();
        }

        acknowledged?.ForEach(entry => entry.Answer(_pending));
        woken?.Wake();
        if (term is var (applied, behind))
        {
            _pending.AppliedTerm(applied, behind);
        }
    }

    /// <summary>Holds the lock during an event.</summary>
    private readonly ref struct LockScope(WriteScheduler scheduler) : IDisposable
    {
        public void Dispose() => scheduler.Exit();
    }
}
