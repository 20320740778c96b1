using DistDb.Node.Cluster;
using DistDb.Node.Cluster.Monitoring;
using DistDb.Node.Commands;
using DistDb.Node.Lanes.Transactions;
using DistDb.Node.Machine;
using DistDb.Node.Raft;
using DistDb.Node.Transport;

namespace DistDb.Node.Lanes;

/// <summary>
/// The writes that the leader has received and not executed yet, and the interactive transactions that wait for the write lock. Empty at
/// other nodes. Thread safe.
/// <para>
/// Each lane has a queue, in order of arrival. A transaction gets the write lock when all earlier writes to its database are executed.
/// Until it releases the lock, only its commit leaves the queue. Operations may run in any order.
/// </para>
/// </summary>
/// <param name="dropped">Called with each write that is dropped because its term has ended. It is not in the log.</param>
internal sealed class WriteQueue(WriteOptions options, TimeProvider time, Action<WriteId, Term> dropped)
{
    /// <summary>Only this many waiting operations are considered at a time. Later operations wait behind them.</summary>
    private const int PeekedMax = 64;

    private readonly Lock _lock = new();

    // Only the lanes with a waiting write or a lock holder.
    private readonly Dictionary<string, LaneQueue> _lanes = [];

    // The batches that are being executed, by lane.
    private readonly Dictionary<string, RunningBatch> _running = [];
    private readonly DuplicateFilter _duplicates = new();
    private readonly EarlyWrites _early = new(time);
    private readonly WriteLimits _waiting = new(2L * options.PendingWritesMax, 2 * options.PendingBytesMax);
    private Term? _term;

    /// <summary>The number of waiting writes, and their approximate bytes.</summary>
    public (int Writes, long Bytes) Size
    {
        get
        {
            lock (_lock)
            {
                return (_lanes.Values.Sum(lane => lane.Writes.Count), _waiting.Bytes);
            }
        }
    }

    /// <summary>What waits in a lane.</summary>
    /// <returns>
    /// The number of writes and lock requests; whether <see cref="Take"/> would take a write; whether <see cref="GrantLock"/> would grant a
    /// lock; and whether the lane has transactions.
    /// </returns>
    public (int Count, bool IsReady, bool IsLockRequestNext, bool HasTransactions) LoadOf(string name)
    {
        lock (_lock)
        {
            return _lanes.TryGetValue(name, out var lane)
                ? (lane.Writes.Count, lane.Next is { LockRequester: null }, lane.Next?.LockRequester is not null, lane.HasTransactions)
                : default;
        }
    }

    /// <summary>The first operations, the oldest first.</summary>
    public IReadOnlyList<WriteCommand> PeekOperations()
    {
        lock (_lock)
        {
            return _lanes.TryGetValue(DatabaseName.Cluster, out var lane)
                ? lane.Writes.Take(PeekedMax).Select(w => w.Command).ToArray()
                : [];
        }
    }

    /// <summary>Accepts writes for the given term from now on. If the term has changed, drops all queued writes.</summary>
    /// <param name="term">The term; null if this node is not the leader.</param>
    public void Lead(Term? term)
    {
        List<QueuedWrite> writes;
        Term? ended;
        lock (_lock)
        {
            if (term == _term)
            {
                return;
            }

            writes = [.. _lanes.Values.SelectMany(lane => lane.Writes).Where(w => w.LockRequester is null)];
            (ended, _term) = (_term, term);
            _lanes.Clear();
            _duplicates.Clear();
            _early.Clear();
            _waiting.Clear();
        }

        writes.ForEach(write => dropped(write.Command.Id, ended!.Value));
    }

    /// <summary>
    /// Adds a write, unless it was already received, or was sent to the leader of another term. A write that arrives before its predecessor
    /// is held until the predecessor has been added.
    /// </summary>
    /// <returns>The error to send back at once, or null.</returns>
    public Failure? Enqueue(ForwardedWrite write)
    {
        lock (_lock)
        {
            if (write.Term != _term)
            {
                return null;
            }

            if (!TryAdd(write, out var verdict))
            {
                _early.Add(write);
            }

            if (_early.Contains(write.Command.Id.Node))
            {
                // If a released write is rejected, its node gets the error when it resends the write.
                _early.Release(write.Command.Id.Node, write.Command.Database, early => TryAdd(early, out _));
            }

            return verdict;
        }
    }

    /// <summary>Queues or rejects a write. Returns false if its predecessor has not arrived yet.</summary>
    private bool TryAdd(ForwardedWrite write, out Failure? verdict)
    {
        var id = write.Command.Id;
        long? predecessor = write.Command.IsPlain ? write.Predecessor : null;
        var arrival = _duplicates.Arrive(id, write.OldestPending, out verdict, predecessor, write.IsDetached, write.Command.Lane);
        if (arrival != DuplicateFilter.Arrival.New)
        {
            return arrival != DuplicateFilter.Arrival.Early;
        }

        // Every node limits its own clients' writes, so a full queue means that many nodes are at their limit.
        var bytes = WriteSize.Of(write.Command);
        if (!_waiting.Allows(write.Command, bytes))
        {
            verdict = new(
                FailureCode.Overloaded,
                "Too many writes are waiting on the leader, in total or for this token. This write was not executed; send it "
                    + "again in a moment."
            );
            _duplicates.Refuse(id, verdict);
            return true;
        }

        LaneOf(write.Command.Lane)
            .Add(
                new QueuedWrite(
                    write.Command,
                    bytes,
                    time.DeadlineAfter(TimeSpan.FromMilliseconds(write.RemainingMs)),
                    write.ResultBytesMax,
                    write.Trace
                )
                {
                    IsDetached = write.IsDetached,
                    ArrivedAt = time.GetTimestamp(),
                }
            );
        _waiting.Add(write.Command, bytes);
        return true;
    }

    /// <summary>
    /// Queues a request for the write lock, unless this node no longer leads its term. A request to resume a lock goes to the front of the
    /// queue.
    /// </summary>
    public void RequestLock(TableLock wanted, Term term)
    {
        lock (_lock)
        {
            if (term != _term)
            {
                return;
            }

            var lane = LaneOf(wanted.Database);
            var place = new QueuedWrite(new WriteCommand { Database = wanted.Database }, 0, default, 0)
            {
                LockRequester = wanted,
                ArrivedAt = time.GetTimestamp(),
            };
            (wanted.IsResumed ? (Action<QueuedWrite>)lane.PutBack : lane.Add)(place);
        }
    }

    /// <summary>Sets whether only resumed locks and their commits may leave a lane's queue.</summary>
    public void Reserve(string name, bool isReserved)
    {
        lock (_lock)
        {
            var lane = LaneOf(name);
            lane.IsReserved = isReserved;
            Retire(name, lane);
        }
    }

    /// <summary>If a lock request is next in the lane, grants it the write lock and returns it; otherwise returns null.</summary>
    public TableLock? GrantLock(string name)
    {
        lock (_lock)
        {
            if (_lanes.GetValueOrDefault(name) is not { Next.LockRequester: { } granted } lane)
            {
                return null;
            }

            lane.Remove(lane.Writes.First!);
            lane.LockHolder = granted;

            // The commit of a resumed lock may be here already, behind writes that must now wait for it.
            (granted.IsResumed ? lane.RemoveAll(write => write.Command.Commit?.Lock == granted.Id) : []).ForEach(lane.Add);
            return granted;
        }
    }

    /// <summary>Takes a lane's oldest writes that fit into one batch. Takes none if this node is not the leader of the term.</summary>
    /// <param name="operation">The id of the single operation to take; null to take the next writes.</param>
    /// <param name="running">Lets operators see and cancel the writes until <see cref="EndRun"/>; or null.</param>
    public List<QueuedWrite> Take(string name, WriteId? operation, Term term, RunningBatch? running = null)
    {
        lock (_lock)
        {
            if (term != _term || !_lanes.TryGetValue(name, out var lane))
            {
                return [];
            }

            List<QueuedWrite> taken = [];
            if (operation is { } id && lane.Find(write => write.Command.Id == id) is { } node)
            {
                taken.Add(Remove(lane, node));
            }

            long bytes = 0;
            while (operation is null && lane.Next is { LockRequester: null } next && (taken.Count == 0 || MayJoin(next)))
            {
                bytes += next.Bytes;
                taken.Add(Remove(lane, lane.Writes.First!));
            }

            Retire(name, lane);
            if (running is not null && operation is null && taken.Count > 0)
            {
                (running.Writes, _running[name]) = ([.. taken], running);
            }

            return taken;

            // A lock holder's commit has an entry of its own, so its client knows the content of the database as of that entry.
            bool MayJoin(QueuedWrite next) =>
                !(next.RunsAlone || taken[0].RunsAlone || taken[0].Command.Commit?.Lock is not null)
                && taken.Count < options.BatchWritesMax
                && bytes + next.Bytes <= options.BatchBytesMax;
        }
    }

    /// <summary>Notes that a lane has executed its batch. The writes can no longer be cancelled, unless they are put back.</summary>
    public void EndRun(string name)
    {
        lock (_lock)
        {
            _running.Remove(name);
        }
    }

    /// <summary>The writes and commits that wait or run.</summary>
    public List<ActivityItem> List()
    {
        List<(QueuedWrite Write, string? Blocker)> writes = [];
        lock (_lock)
        {
            foreach (var name in _lanes.Keys.Union(_running.Keys))
            {
                var blocker = FindBlocker(name);
                writes.AddRange(WritesOf(name).Where(w => w is { LockRequester: null, Command.Operation: null }).Select(w => (w, blocker)));
            }
        }

        return
        [
            .. from entry in writes
            let item = ActivityItem.Of(entry.Write.Command, time.GetElapsedTime(entry.Write.ArrivedAt))
            select item.Id == entry.Blocker ? item : item.WaitingFor(entry.Blocker),
        ];
    }

    /// <summary>The id of the transaction or write that currently holds a database's write lock; null if there is none.</summary>
    public string? BlockerOf(string name)
    {
        lock (_lock)
        {
            return FindBlocker(name);
        }
    }

    /// <summary>
    /// The databases in which a write or lock request has waited at least this long. A transaction is still reported as the cause after the
    /// waiting write has timed out.
    /// </summary>
    public List<BlockedWrites> FindBlocked(TimeSpan wait)
    {
        lock (_lock)
        {
            return
            [
                .. from lane in _lanes
                let longest = lane.Value.Writes.Select(write => time.GetElapsedTime(write.ArrivedAt)).DefaultIfEmpty().Max()
                where lane.Key != DatabaseName.Cluster && (longest >= wait || lane.Value.ExpiredWait >= wait)
                select new BlockedWrites(lane.Key, lane.Value.Writes.Count, longest, FindBlocker(lane.Key)),
            ];
        }
    }

    /// <summary>Cancels a waiting or running write. It is rejected soon, and the other writes of its batch are executed again.</summary>
    /// <returns>False if there is no write with this id.</returns>
    public bool Cancel(string id)
    {
        lock (_lock)
        {
            var write = _lanes
                .Keys.Union(_running.Keys)
                .SelectMany(WritesOf)
                .FirstOrDefault(w => w is { LockRequester: null, Command.IsPlain: true } && ActivityId.Of(w.Command) == id);
            if (write is null)
            {
                return false;
            }

            write.IsCancelled.Value = true;
            if (_running.GetValueOrDefault(write.Command.Lane) is { } batch && batch.Writes.Any(w => w.Command.Id == write.Command.Id))
            {
                batch.Interrupt();
            }

            return true;
        }
    }

    /// <summary>
    /// Rejects the waiting writes whose callers are no longer authorized. A running write is interrupted, and fails when it is retried.
    /// </summary>
    /// <param name="check">Returns why a write is no longer accepted, or null.</param>
    /// <returns>The answers to send.</returns>
    public List<WriteRefused> RefuseEnded(Func<WriteCommand, Failure?> check)
    {
        lock (_lock)
        {
            foreach (var batch in _running.Values.Where(batch => batch.Current is { } write && check(write) is not null))
            {
                batch.Interrupt();
            }

            return RefuseWhere((_, write) => write.LockRequester is null ? check(write.Command) : null);
        }
    }

    /// <summary>Whether writes or lock requests are waiting for a granted write lock.</summary>
    public bool IsAwaited(TableLock held)
    {
        lock (_lock)
        {
            return _lanes.GetValueOrDefault(held.Database) is { Writes.Count: > 0 } lane && lane.LockHolder == held;
        }
    }

    /// <summary>Releases a write lock, or ends the wait for it.</summary>
    public void ReleaseLock(TableLock ended)
    {
        lock (_lock)
        {
            if (!_lanes.TryGetValue(ended.Database, out var lane))
            {
                return;
            }

            if (lane.LockHolder == ended)
            {
                lane.LockHolder = null;
            }
            else if (lane.Find(write => write.LockRequester == ended) is { } node)
            {
                lane.Remove(node);
            }

            Retire(ended.Database, lane);
        }
    }

    /// <summary>
    /// Rejects the writes that have timed out or were cancelled. This depends on no data, so the leadership does not have to be confirmed
    /// first.
    /// </summary>
    /// <param name="explain">Returns the error for a write; also gets the result of <see cref="BlockerOf"/>.</param>
    /// <returns>The answers to send.</returns>
    public List<WriteRefused> RefuseExpired(Func<WriteCommand, string?, Failure> explain)
    {
        lock (_lock)
        {
            return RefuseWhere(
                (lane, write) =>
                {
                    if (write is not ({ Deadline.HasPassed: true } or { IsCancelled.Value: true }))
                    {
                        return null;
                    }

                    lane.NoteExpired(time.GetElapsedTime(write.ArrivedAt));
                    return write.IsCancelled.Value
                        ? ActivityItem.Cancellation("write")
                        : explain(write.Command, FindBlocker(write.Command.Lane));
                }
            );
        }
    }

    /// <summary>
    /// Puts writes of a batch back at the front, in order. If this node is no longer the leader of the batch's term, the writes are
    /// dropped, because they must not be appended in another term.
    /// </summary>
    public void PutBack(IReadOnlyList<QueuedWrite> writes, Term term)
    {
        lock (_lock)
        {
            if (term == _term)
            {
                foreach (var write in writes.Reverse())
                {
                    LaneOf(write.Command.Lane).PutBack(write);
                    _waiting.Add(write.Command, write.Bytes);
                }

                return;
            }
        }

        foreach (var write in writes)
        {
            dropped(write.Command.Id, term);
        }
    }

    /// <summary>Records that a write of a batch has failed, so that its duplicates get the same answer.</summary>
    public void Refuse(WriteId id, Failure verdict, Term term)
    {
        lock (_lock)
        {
            if (term == _term)
            {
                _duplicates.Refuse(id, verdict);
            }
        }
    }

    /// <summary>Forgets a write of a batch that turned out to be applied already.</summary>
    public void Forget(WriteId id, Term term)
    {
        lock (_lock)
        {
            if (term == _term)
            {
                _duplicates.Forget(id);
            }
        }
    }

    /// <summary>Rejects the waiting writes for which a function returns an error. The caller holds the lock.</summary>
    private List<WriteRefused> RefuseWhere(Func<LaneQueue, QueuedWrite, Failure?> refusalOf)
    {
        List<WriteRefused> refused = [];
        foreach (var (name, lane) in _lanes)
        {
            for (var (node, next) = (lane.Writes.First, lane.Writes.First?.Next); node is not null; (node, next) = (next, next?.Next))
            {
                if (refusalOf(lane, node.Value) is { } failure)
                {
                    var id = Remove(lane, node).Command.Id;
                    refused.Add(new(id, _term!.Value, failure));
                    _duplicates.Refuse(id, failure);
                }
            }

            Retire(name, lane);
        }

        return refused;
    }

    private IEnumerable<QueuedWrite> WritesOf(string name) =>
        (_running.GetValueOrDefault(name)?.Writes ?? []).Concat(_lanes.GetValueOrDefault(name)?.Writes ?? []);

    private string? FindBlocker(string name) =>
        _running.GetValueOrDefault(name)?.Current is { } write ? ActivityId.Of(write)
        : _lanes.GetValueOrDefault(name)?.LockHolder is { } holder ? holder.ActivityId
        : null;

    private LaneQueue LaneOf(string name) => _lanes.GetValueOrDefault(name) ?? (_lanes[name] = new());

    private QueuedWrite Remove(LaneQueue lane, LinkedListNode<QueuedWrite> node)
    {
        lane.Remove(node);
        _waiting.Remove(node.Value.Command, node.Value.Bytes);
        return node.Value;
    }

    private void Retire(string name, LaneQueue lane)
    {
        if (lane is { Writes.Count: 0, LockHolder: null, IsReserved: false })
        {
            _lanes.Remove(name);
        }
    }

    private sealed class LaneQueue
    {
        private int _transactionCount;

        /// <summary>The writes, and the places of transactions that wait for the write lock.</summary>
        public LinkedList<QueuedWrite> Writes { get; } = new();

        /// <summary>The write lock that was granted, or null.</summary>
        public TableLock? LockHolder
        {
            get;
            set => (field, ExpiredWait) = (value, default);
        }

        /// <summary>The longest time that a write waited for the current lock holder before it timed out or was cancelled.</summary>
        public TimeSpan ExpiredWait { get; private set; }

        /// <inheritdoc cref="Reserve"/>
        public bool IsReserved { get; set; }

        public bool HasTransactions => LockHolder is not null || _transactionCount > 0;

        /// <summary>The first write or lock request, unless it must wait for the lock holder.</summary>
        public QueuedWrite? Next => Writes.First?.Value is { } first && MayLeave(first) ? first : null;

        public void NoteExpired(TimeSpan wait) => ExpiredWait = LockHolder is not null && wait > ExpiredWait ? wait : ExpiredWait;

        /// <summary>Adds a write at the end. The commit that returns the write lock goes to the front.</summary>
        public void Add(QueuedWrite write) => Insert(write, before: ReleasesLock(write) ? Find(other => !ReleasesLock(other)) : null);

        /// <summary>
        /// Adds a write at the front, but behind the commit that it must wait for. A write that is put back also stays behind resumed
        /// locks.
        /// </summary>
        public void PutBack(QueuedWrite write) =>
            Insert(
                write,
                ReleasesLock(write) ? Writes.First : Find(other => !ReleasesLock(other) && other.LockRequester?.IsResumed != true)
            );

        /// <summary>Removes some writes, and returns them in their order.</summary>
        public List<QueuedWrite> RemoveAll(Func<QueuedWrite, bool> which)
        {
            List<QueuedWrite> removed = [];
            while (Find(which) is { } node)
            {
                Remove(node);
                removed.Add(node.Value);
            }

            return removed;
        }

        public void Remove(LinkedListNode<QueuedWrite> node)
        {
            _transactionCount -= IsOfTransaction(node.Value) ? 1 : 0;
            Writes.Remove(node);
        }

        public LinkedListNode<QueuedWrite>? Find(Func<QueuedWrite, bool> isIt)
        {
            var node = Writes.First;
            while (node is not null && !isIt(node.Value))
            {
                node = node.Next;
            }

            return node;
        }

        private static bool IsOfTransaction(QueuedWrite write) => write.LockRequester is not null || write.Command.Interactive is not null;

        private bool ReleasesLock(QueuedWrite write) => LockHolder is not null && write.Command.Commit?.Lock == LockHolder.Id;

        private bool MayLeave(QueuedWrite first) =>
            LockHolder is not null ? ReleasesLock(first) : !IsReserved || first.LockRequester is { IsResumed: true };

        /// <param name="before">The write that follows it; null to add it at the end.</param>
        private void Insert(QueuedWrite write, LinkedListNode<QueuedWrite>? before)
        {
            _transactionCount += IsOfTransaction(write) ? 1 : 0;
            _ = before is null ? Writes.AddLast(write) : Writes.AddBefore(before, write);
        }
    }
}
