using System.Runtime.ExceptionServices;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Engine;
using DistDb.Node.Lanes;

namespace DistDb.Node.Requests.Offline;

/// <summary>
/// Stores the offline writes that this node has accepted while it could not reach a majority, in one queue for each database
/// (docs/design/feed-outbox-moves.md). It decides which writes to send and what the leader's responses mean, but has no clock or network of
/// its own. Every change is written to disk before it takes effect. Thread safe.
/// <para>Three rules ensure that each write is executed exactly once:</para>
/// <list type="number">
/// <item>Each round begins by starting a new epoch. From then on, the leader rejects everything that was sent earlier, even by an earlier
/// process of this node.</item>
/// <item>Starting the epoch returns the receipts of the writes that have been executed. The outbox sends each of the other writes
/// once.</item>
/// <item>A receipt is deleted only after its write has been removed from this node's disk (<see cref="OfflineContext.Settled"/>).</item>
/// </list>
/// <para>Each write refers to the write before it, so it cannot overtake one that has failed. If a client retries a write without knowing
/// the outcome of its first attempt, the receipt of that attempt identifies the retry as a duplicate
/// (<see cref="OfflineContext.Seen"/>).</para>
/// </summary>
internal sealed class Outbox : IDisposable
{
    /// <summary>A batch is limited to the size of a log entry. A single write may be larger.</summary>
    private const long BatchBytesMax = 1 << 20;

    private static readonly Failure _forgotten = new(
        FailureCode.OutcomeUnknown,
        "The outbox was replaced by an older copy, so this write may have been executed already. Check the data before you retry it."
    );

    private readonly Lock _lock = new();
    private readonly OutboxFile _store;
    private readonly OfflineOptions _options;
    private readonly WriteLimits _size;
    private readonly SortedDictionary<string, Queue> _queues = new(StringComparer.Ordinal);

    // For each database, the OfflineContext.Seen of a write that begins now.
    private readonly Dictionary<string, long> _seen = [];
    private IReadOnlySet<string>? _lastNames;
    private (Guid Id, long Next)? _numbers;
    private long _lastPosition;
    private volatile ExceptionDispatchInfo? _failure;

    /// <exception cref="StorageFailedException">The store cannot be read.</exception>
    public Outbox(OutboxFile store, OfflineOptions options)
    {
        (_store, _options, _size) = (store, options, new(long.MaxValue, options.OutboxBytesMax));
        foreach (var write in store.Load())
        {
            Insert(write);
            QueueOf(write.Queue).HasUnknownOutcomes |= write.Conflict is null;
        }
    }

    /// <summary>
    /// Raised with the name of a database when all of its waiting writes have been committed, or when they change for any reason other than
    /// a new write or a commit. The handler must not call the outbox.
    /// </summary>
    public event Action<string>? Rearranged;

    /// <summary>Raised with the first of the writes that have just become orphans. The handler must not call the outbox.</summary>
    public event Action<OfflineWrite>? Orphaned;

    /// <summary>The conflict of a write whose database no longer exists.</summary>
    public static Failure Dropped { get; } =
        new(
            FailureCode.NoSuchDatabase,
            "The write's database was dropped. To keep the write, create or restore the database before you retry it."
        );

    /// <summary>
    /// Returns a conflict if the database with a name and an <see cref="OfflineWrite.DatabaseId"/> is certainly gone; otherwise null.
    /// </summary>
    public Func<string, string, OfflineConflict?> FindLoss { get; set; } = (_, _) => null;

    /// <summary>The totals of all databases. Reading them never waits for the disk.</summary>
    public OutboxTotals Totals { get; private set; } = new(0, 0, 0);

    /// <inheritdoc cref="OutboxFile.IsDeleted"/>
    public bool IsFileDeleted => _store.IsDeleted;

    /// <summary>Writes the file again if it was deleted. All writes are also in memory, so none is lost.</summary>
    /// <exception cref="StorageFailedException">The storage failed: the node must stop.</exception>
    public void RestoreFile()
    {
        lock (_lock)
        {
            if (_store.IsDeleted)
            {
                Guard(() => _store.Restore([.. _queues.Values.SelectMany(queue => queue.Writes.Values)]));
            }
        }
    }

    /// <summary>Begins an offline write. The caller must end it with <see cref="TryAdd"/> or <see cref="End"/>.</summary>
    /// <returns>The write's context, and whether it may be sent to the leader at once, because no write must precede it.</returns>
    /// <exception cref="StorageFailedException">The storage failed: the node must stop.</exception>
    public (OfflineContext Context, bool IsFirst) Begin(string database)
    {
        lock (_lock)
        {
            SetOrphansAside(database);
            var (id, number) = Draw();
            var queue = QueueOf(database);
            queue.Unsettled.Add(number, _seen.GetValueOrDefault(database));
            var (settled, seen) = queue.Unsettled.First();
            var isFirst = queue.WaitingCount == 0 && !IsBlocked(queue);
            return (new(id, number, number, settled) { Seen = isFirst ? seen : 0 }, isFirst);
        }
    }

    /// <summary>Adds a write that has begun, unless the outbox is full. The write is on disk when this method returns.</summary>
    /// <param name="write">The write. Its id is new.</param>
    /// <param name="isOutcomeUnknown">Whether it was already sent to a leader, which may have executed it.</param>
    /// <exception cref="StorageFailedException">The storage failed: the node must stop.</exception>
    public bool TryAdd(OfflineWrite write, bool isOutcomeUnknown)
    {
        lock (_lock)
        {
            if (!_size.Allows(write.Command, write.Bytes))
            {
                return false;
            }

            Change([write with { Position = _lastPosition + 1 }], []);
            _queues[write.Database].HasUnknownOutcomes |= isOutcomeUnknown;
            return true;
        }
    }

    /// <summary>Ends a write that has begun but was not added to the outbox.</summary>
    /// <param name="isApplied">Whether this node has applied the write, and therefore all earlier entries of its database.</param>
    public void End(string database, OfflineContext write, bool isApplied)
    {
        lock (_lock)
        {
            if (isApplied)
            {
                _seen[database] = Math.Max(_seen.GetValueOrDefault(database), write.Settled);
            }

            // After a storage failure, the write may be on disk.
            if (_failure is null)
            {
                _queues[database].Unsettled.Remove(write.Number);
                RemoveIfUnused(database);
            }
        }
    }

    /// <summary>Removes the in-memory state of dropped databases. Called regularly; it never waits for the disk.</summary>
    /// <param name="names">The existing databases. Passing the same instance again means that the set has not changed.</param>
    public void ForgetDropped(IReadOnlySet<string> names)
    {
        if (names != _lastNames && _lock.TryEnter())
        {
            _seen.Keys.Where(name => !names.Contains(name)).ToList().ForEach(name => _seen.Remove(name));
            _lastNames = names;
            _lock.Exit();
        }
    }

    public OfflineWrite? Find(string database, string id)
    {
        lock (_lock)
        {
            SetOrphansAside(database);
            return _queues.GetValueOrDefault(database)?.ById.GetValueOrDefault(id);
        }
    }

    /// <summary>The number of a database's writes that are not conflicts.</summary>
    public int CountWaiting(string database)
    {
        lock (_lock)
        {
            return _queues.GetValueOrDefault(database)?.WaitingCount ?? 0;
        }
    }

    /// <summary>Whether a database has waiting writes that one round will probably commit.</summary>
    public bool IsNearlyEmpty(string database)
    {
        lock (_lock)
        {
            return _queues.GetValueOrDefault(database) is { WaitingCount: > 0, Obstacle: null } queue
                && queue.WaitingCount <= _options.BatchWritesMax
                && !IsBlocked(queue);
        }
    }

    /// <summary>The queues of some databases, sorted by name.</summary>
    /// <param name="withOrphans">Whether to include the writes to earlier databases with these names.</param>
    /// <exception cref="StorageFailedException">The storage failed: the node must stop.</exception>
    public List<OutboxQueue> List(Func<string, bool> includes, bool withOrphans = false)
    {
        lock (_lock)
        {
            _queues.Keys.ToList().ForEach(SetOrphansAside);
            return
            [
                .. _queues
                    .Values.Where(q =>
                        q.Writes.Values.FirstOrDefault() is { } first && (withOrphans || !first.IsOrphan) && includes(first.Database)
                    )
                    .Select(q => new OutboxQueue([.. q.Writes.Values], IsBlocked(q), q.Obstacle)),
            ];
        }
    }

    /// <summary>Returns conflicting writes to the waiting state, in their original positions.</summary>
    /// <param name="id">
    /// The id of one conflict, or null for all conflicts of the database. With null, the writes behind them are changed too.
    /// </param>
    /// <param name="change">Returns the write to submit, for example with another token. It may throw; then nothing is changed.</param>
    /// <param name="withOrphans">Whether to select orphans if no other write matches.</param>
    /// <returns>Why that is not possible, or null.</returns>
    /// <exception cref="StorageFailedException">The storage failed: the node must stop.</exception>
    public Failure? Retry(string database, string? id, Func<OfflineWrite, OfflineWrite> change, bool withOrphans = false)
    {
        lock (_lock)
        {
            var writes = Select(database, id, withOrphans);
            if (Array.TrueForAll(writes, write => write.Conflict is null))
            {
                return Refuse(
                    writes,
                    database,
                    id,
                    "Only conflicts can be retried. Nothing was done; other writes are submitted automatically, unless a conflict "
                        + "before them must be retried or discarded."
                );
            }

            if (Array.Find(writes, write => write.IsOrphan && Find(database, write.Id) is not null) is { } twin)
            {
                return new(FailureCode.Conflict, $"The id \"{twin.Id}\" belongs to another write in the outbox. Nothing was done.");
            }

            Move(writes, [.. writes.Select(change).Select(write => write.Conflict is null ? write : Renumber(write))]);
            Rearranged?.Invoke(database);
            return null;
        }

        // A conflict's number is already settled, so the write needs a new one.
        OfflineWrite Renumber(OfflineWrite write) =>
            write.With(context => context with { Number = Draw().Number }) with
            {
                Conflict = null,
            };
    }

    /// <summary>Deletes writes that were certainly not executed: conflicts, and the writes that a conflict blocks.</summary>
    /// <param name="id">One write; null for all such writes of the database.</param>
    /// <param name="withOrphans">Whether to select orphans if no other write matches.</param>
    /// <returns>Why that is not possible, or null.</returns>
    /// <exception cref="StorageFailedException">The storage failed: the node must stop.</exception>
    public Failure? Discard(string database, string? id, bool withOrphans = false)
    {
        lock (_lock)
        {
            var selected = Select(database, id, withOrphans);
            var name = selected.FirstOrDefault()?.Queue ?? database;
            var queue = _queues.GetValueOrDefault(name);
            OfflineWrite[] writes = [.. selected.Where(write => write.Conflict is not null || IsBlocked(queue!))];
            if (
                writes.Length == 0
                || ((queue!.HasUnknownOutcomes || queue.IsSending) && Array.Exists(writes, write => write.Conflict is null))
            )
            {
                return Refuse(
                    selected,
                    database,
                    id,
                    "Waiting writes may be on their way to the cluster. Nothing was done; you can discard only conflicts and, once this "
                        + "node has reached a majority, the writes that they block. To undo a write, send a write that reverses it."
                );
            }

            Change([], writes);
            RemoveIfUnused(name);
            Rearranged?.Invoke(database);
            return null;
        }
    }

    /// <summary>
    /// The databases that need a round and have none in progress. Returns an empty list immediately if another thread is waiting for the
    /// disk.
    /// </summary>
    /// <exception cref="StorageFailedException">The storage has failed: the node must stop.</exception>
    public List<string> FindDue()
    {
        _failure?.Throw();
        if (Totals.WaitingCount == 0 || !_lock.TryEnter())
        {
            return [];
        }

        try
        {
            return [.. _queues.Where(q => IsDue(q.Value)).Select(q => q.Key)];
        }
        finally
        {
            _lock.Exit();
        }
    }

    /// <summary>
    /// Begins a round. The caller sends the epoch start, then the result of <see cref="Reconcile"/>, and calls <see cref="EndRound"/>.
    /// </summary>
    /// <returns>The epoch start; null if no round is due.</returns>
    /// <exception cref="StorageFailedException">The storage failed: the node must stop.</exception>
    public WriteCommand? BeginRound(string database)
    {
        lock (_lock)
        {
            SetOrphansAside(database);
            if (_queues.GetValueOrDefault(database) is not { } queue || !IsDue(queue))
            {
                return null;
            }

            var (id, epoch) = Draw();
            (queue.IsSending, queue.HasUnknownOutcomes) = (true, false);
            return new() { Database = database, Offline = new(id, Number: 0, epoch, queue.Unsettled.First().Key) };
        }
    }

    /// <summary>Removes the writes that have already been executed, according to the receipts that an epoch start returned.</summary>
    /// <param name="epochStart">The epoch start.</param>
    /// <param name="now">The time to record for new conflicts.</param>
    /// <returns>The writes to send, in order.</returns>
    /// <exception cref="StorageFailedException">The storage failed: the node must stop.</exception>
    public List<OfflineWrite> Reconcile(WriteCommand epochStart, OutboxReceipts receipts, DateTimeOffset now)
    {
        lock (_lock)
        {
            var (queue, context) = (_queues[epochStart.Database], epochStart.Offline!);
            var highest = Math.Max(receipts.Epoch, receipts.Settled);
            if (highest > context.Epoch)
            {
                // An earlier process has used numbers that the store does not know.
                Guard(() => _numbers = _store.Reserve(highest));
                queue.HasUnknownOutcomes = true;
            }

            var numbers = receipts.All.Select(receipt => receipt.Number).ToHashSet();
            var attempts = receipts.All.Where(receipt => receipt.Request != 0).ToLookup(receipt => receipt.Request);
            List<OfflineWrite> committed = [];
            List<OfflineWrite> changed = [];
            foreach (var write in queue.Writes.Values.Where(write => write.Conflict is null))
            {
                var isRepetition = attempts[write.Request].Any(write.Repeats);
                if (numbers.Contains(write.Number) || (isRepetition && !write.HasKeys))
                {
                    committed.Add(write);
                }
                else if (write.Number < receipts.Settled)
                {
                    changed.Add(write with { Conflict = new(_forgotten, now) });
                }
                else if (isRepetition && !write.Command.Offline!.IsRepetition)
                {
                    changed.Add(write.With(own => own with { IsRepetition = true }));
                }
            }

            Settle(epochStart.Database, [.. committed], [.. changed]);
            return IsBlocked(queue) || queue.HasUnknownOutcomes ? [] : CreateBatch(queue, context.Epoch);
        }
    }

    /// <summary>Ends a round.</summary>
    /// <param name="committed">The writes that are committed.</param>
    /// <param name="rejected">The write after the committed ones, with its conflict; null unless it was rejected permanently.</param>
    /// <param name="obstacle">Why the round must be repeated, or null.</param>
    /// <exception cref="StorageFailedException">The storage failed: the node must stop.</exception>
    public void EndRound(string database, IReadOnlyList<OfflineWrite> committed, OfflineWrite? rejected, Failure? obstacle)
    {
        lock (_lock)
        {
            var queue = _queues[database];

            // These writes were committed, and then became orphans because their database was dropped during the round.
            var orphans = committed
                .Where(write => !queue.Writes.ContainsKey(write.Position))
                .SelectMany(write => _queues.Values.Select(other => other.Writes.GetValueOrDefault(write.Position)));
            Move([.. orphans.OfType<OfflineWrite>()], []);
            Settle(
                database,
                [.. committed.Select(write => queue.Writes.GetValueOrDefault(write.Position)).OfType<OfflineWrite>()],
                rejected is not null && queue.Writes.TryGetValue(rejected.Position, out var kept)
                    ? [kept with { Conflict = rejected.Conflict }]
                    : []
            );
            (queue.IsSending, queue.Obstacle) = (false, obstacle);
            queue.HasUnknownOutcomes |= obstacle is not null;
            RemoveIfUnused(database);
        }
    }

    /// <summary>The first write of a database that is not a conflict, or null.</summary>
    public OfflineWrite? FindNext(string database)
    {
        lock (_lock)
        {
            return _queues.GetValueOrDefault(database)?.Writes.Values.FirstOrDefault(write => write.Conflict is null);
        }
    }

    /// <summary>Closes the store after its current change.</summary>
    public void Dispose()
    {
        lock (_lock)
        {
            _store.Dispose();
        }
    }

    private List<OfflineWrite> CreateBatch(Queue queue, long epoch)
    {
        List<OfflineWrite> batch = [];
        var (bytes, settled) = (0L, queue.Unsettled.FirstOrDefault().Key);
        foreach (var write in queue.Writes.Values.Where(write => write.Conflict is null).Take(_options.BatchWritesMax))
        {
            if ((bytes += write.Bytes) > BatchBytesMax && batch.Count > 0)
            {
                break;
            }

            var after = batch is [.., var last] ? last.Number : 0;
            batch.Add(write.With(context => context with { Epoch = epoch, Settled = settled, After = after, Seen = 0 }));
        }

        return batch;
    }

    private void Settle(string database, OfflineWrite[] committed, OfflineWrite[] changed)
    {
        if (committed.Length + changed.Length > 0)
        {
            Change(changed, committed);
            if (changed.Length > 0 || _queues[database].WaitingCount == 0)
            {
                Rearranged?.Invoke(database);
            }
        }
    }

    /// <summary>
    /// Marks the writes to an earlier database with this name as orphans. This runs before every use of a queue, so that the clients of the
    /// next database, who may belong to another tenant, never see these writes as their own.
    /// </summary>
    private void SetOrphansAside(string database)
    {
        if (_queues.GetValueOrDefault(database) is not { } queue)
        {
            return;
        }

        foreach (var id in queue.DatabaseIds.Keys.ToList())
        {
            if (FindLoss(database, id) is { } loss)
            {
                OfflineWrite[] writes = [.. queue.Writes.Values.Where(write => write.DatabaseId == id)];
                Move(writes, [.. writes.Select(write => write.ToOrphan(loss))]);
                Rearranged?.Invoke(database);
                Orphaned?.Invoke(writes[0]);
            }
        }
    }

    /// <summary>Replaces writes with new versions, which may belong to other queues. Without new versions, deletes the writes.</summary>
    private void Move(OfflineWrite[] old, OfflineWrite[] saved)
    {
        if (old.Length > 0)
        {
            Change(saved, saved.Length == 0 ? old : [], replaced: old);
            old.Select(write => write.Queue).Distinct().ToList().ForEach(RemoveIfUnused);
        }
    }

    private void Change(OfflineWrite[] saved, OfflineWrite[] deleted, OfflineWrite[]? replaced = null)
    {
        Guard(() => _store.Save(saved, deleted));
        foreach (var write in replaced ?? saved.Concat(deleted))
        {
            if (_queues[write.Queue] is var queue && queue.Writes.Remove(write.Position, out var old))
            {
                queue.ById.Remove(old.Id);
                queue.Unsettled.Remove(old.Number);
                Count(queue, old, -1);
                _size.Remove(old.Command, old.Bytes);
            }
        }

        Array.ForEach(saved, Insert);
        Totals = Totals with { Bytes = _size.Bytes };

        // This must happen before the client gets its answer, because a change to a deleted file is not durable.
        RestoreFile();
    }

    private void Insert(OfflineWrite write)
    {
        var queue = QueueOf(write.Queue);
        queue.Writes.Add(write.Position, write);
        queue.ById.Add(write.Id, write);
        if (write.Conflict is null)
        {
            queue.Unsettled[write.Number] = 0;
        }

        _lastPosition = Math.Max(_lastPosition, write.Position);
        _size.Add(write.Command, write.Bytes);
        Count(queue, write, 1);
    }

    private void Count(Queue queue, OfflineWrite write, int count)
    {
        var waiting = write.Conflict is null ? count : 0;
        queue.WaitingCount += waiting;
        if (!write.IsOrphan && (queue.DatabaseIds[write.DatabaseId] = queue.DatabaseIds.GetValueOrDefault(write.DatabaseId) + count) == 0)
        {
            queue.DatabaseIds.Remove(write.DatabaseId);
        }

        Totals = new(Totals.WaitingCount + waiting, Totals.ConflictCount + count - waiting, _size.Bytes);
    }

    /// <summary>Uses the store unless it has failed before, because the content of the disk is unknown after a failed sync.</summary>
    private void Guard(Action use)
    {
        _failure?.Throw();
        try
        {
            use();
        }
        catch (StorageFailedException e)
        {
            _failure = ExceptionDispatchInfo.Capture(e);
            throw;
        }
    }

    private (Guid Id, long Number) Draw()
    {
        if (_numbers is null)
        {
            Guard(() => _numbers = _store.Reserve(above: 0));
        }

        var (id, number) = _numbers!.Value;
        _numbers = (id, number + 1);
        return (id, number);
    }

    /// <summary>The matching writes of one queue: the database's own, or else the orphans of an earlier database of that name.</summary>
    private OfflineWrite[] Select(string database, string? id, bool withOrphans)
    {
        SetOrphansAside(database);
        return _queues
            .Where(q => q.Key == database || (withOrphans && q.Key.StartsWith($"{database}/", StringComparison.Ordinal)))
            .Select(q => q.Value.Writes.Values.Where(write => id is null || write.Id == id).ToArray())
            .FirstOrDefault(writes => writes.Length > 0)
            ?? [];
    }

    private static Failure Refuse(OfflineWrite[] selected, string database, string? id, string reason) =>
        selected.Length > 0
            ? new(FailureCode.Conflict, reason)
            : new(
                FailureCode.NoSuchWrite,
                $"This node's outbox has no write {(id is null ? "" : $"\"{id}\" ")}to the database \"{database}\". Nothing was done. If "
                    + "it is for another database, specify that database with --database or ?database=. Otherwise, it may have been "
                    + "committed or discarded."
            );

    private bool IsBlocked(Queue queue) => !_options.ContinuesAfterConflict && queue.Writes.Count > queue.WaitingCount;

    private bool IsDue(Queue queue) => !queue.IsSending && queue.WaitingCount > 0 && (queue.HasUnknownOutcomes || !IsBlocked(queue));

    private Queue QueueOf(string database) => _queues.GetValueOrDefault(database) ?? (_queues[database] = new());

    private void RemoveIfUnused(string database)
    {
        if (_queues[database] is { Writes.Count: 0, Unsettled.Count: 0, IsSending: false })
        {
            _queues.Remove(database);
        }
    }

    /// <summary>The writes to one database.</summary>
    private sealed class Queue
    {
        /// <summary>By position.</summary>
        public SortedDictionary<long, OfflineWrite> Writes { get; } = [];

        public Dictionary<string, OfflineWrite> ById { get; } = [];

        /// <summary>The number of writes for each <see cref="OfflineWrite.DatabaseId"/>, without orphans.</summary>
        public Dictionary<string, int> DatabaseIds { get; } = [];

        /// <summary>Maps the number of each waiting or newly begun write to what the replica had seen when that write began.</summary>
        public SortedDictionary<long, long> Unsettled { get; } = [];

        /// <summary>The number of writes that are not conflicts.</summary>
        public int WaitingCount { get; set; }

        /// <summary>Whether a round is in progress.</summary>
        public bool IsSending { get; set; }

        /// <summary>Whether a waiting write may have been executed, which the next epoch start will show.</summary>
        public bool HasUnknownOutcomes { get; set; }

        /// <summary>Why the last round must be repeated, or null.</summary>
        public Failure? Obstacle { get; set; }
    }
}

/// <summary>The size of an outbox.</summary>
/// <param name="WaitingCount">The number of writes that are not conflicts.</param>
/// <param name="Bytes">The approximate size of all writes.</param>
internal sealed record OutboxTotals(int WaitingCount, int ConflictCount, long Bytes);

/// <summary>The writes to one database in an outbox.</summary>
/// <param name="Writes">In order; at least one.</param>
/// <param name="Obstacle">Why the last attempt to submit them has failed, or null.</param>
internal sealed record OutboxQueue(IReadOnlyList<OfflineWrite> Writes, bool IsBlocked, Failure? Obstacle);
