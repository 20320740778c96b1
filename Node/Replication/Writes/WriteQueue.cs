using System.Diagnostics.CodeAnalysis;
using DistDb.Node.Commands;
using DistDb.Node.Raft;
using DistDb.Node.Replication.Transactions;
using DistDb.Node.Transport;

namespace DistDb.Node.Replication.Writes;

/// <summary>
/// The writes that the leader has received and not executed yet, and the interactive transactions that wait for their turn. Empty at other
/// nodes. Thread safe.
/// <para>There is one queue, in order of arrival. A transaction's turn begins when all earlier writes to its database are done. Until the
/// turn ends, writes to that database wait aside, in order. So neither transactions nor writes overtake each other, and other databases are
/// not affected.</para>
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "The token source has neither a timer nor a wait handle.")]
internal sealed class WriteQueue(WriteOptions options)
{
    private readonly Lock _lock = new();
    private readonly LinkedList<QueuedWrite> _writes = new();
    private readonly DuplicateFilter _duplicates = new();
    private readonly EarlyWrites _early = new();
    private readonly Dictionary<string, Turn> _turns = [];
    private readonly WaitingWrites _waiting = new(2L * options.PendingWritesMax, 2 * options.PendingBytesMax);
    private Term? _term;
    private CancellationTokenSource? _interruption;
    private int _asideCount;

    /// <summary>The number of waiting writes, and their approximate bytes.</summary>
    public (int Writes, long Bytes) Size
    {
        get
        {
            lock (_lock)
            {
                return (_writes.Count + _asideCount, _waiting.Bytes);
            }
        }
    }

    /// <summary>Whether nothing waits, except for the end of a turn.</summary>
    public bool IsEmpty
    {
        get
        {
            lock (_lock)
            {
                return _writes.Count == 0;
            }
        }
    }

    /// <summary>Whether writes wait for the end of a turn.</summary>
    public bool HasAside
    {
        get
        {
            lock (_lock)
            {
                return _asideCount > 0;
            }
        }
    }

    /// <summary>Whether a write that waits for the end of a turn has timed out.</summary>
    public bool HasExpiredAside
    {
        get
        {
            lock (_lock)
            {
                return AnyExpiredAside();
            }
        }
    }

    /// <summary>Whether writes have timed out. They are answered even if this node may not execute any.</summary>
    public bool HasExpired
    {
        get
        {
            lock (_lock)
            {
                return _writes.Any(IsExpired) || AnyExpiredAside();
            }
        }
    }

    /// <summary>This node is the leader of a term, and accepts writes that were sent to it as such.</summary>
    public void Begin(Term term)
    {
        lock (_lock)
        {
            _interruption = _term == term ? _interruption : new();
            _term = term;
        }
    }

    /// <summary>A token that stops the running statement if this node no longer leads a term, because its result would be void.</summary>
    public CancellationToken InterruptionOf(Term term)
    {
        lock (_lock)
        {
            return _term == term ? _interruption!.Token : new(canceled: true);
        }
    }

    /// <summary>Cancels the token of <see cref="InterruptionOf"/>, because the node stops.</summary>
    public void Interrupt()
    {
        lock (_lock)
        {
            _interruption?.Cancel();
        }
    }

    /// <summary>This node is no longer the leader. Removes and returns all writes.</summary>
    public List<QueuedWrite> End()
    {
        lock (_lock)
        {
            List<QueuedWrite> dropped = [.. _writes.Concat(_turns.Values.SelectMany(t => t.Aside)).Where(w => w.Turn is null)];
            _term = null;
            _interruption?.Cancel();
            _writes.Clear();
            _turns.Clear();
            _asideCount = 0;
            _duplicates.Clear();
            _early.Clear();
            _waiting.Clear();
            return dropped;
        }
    }

    /// <summary>
    /// Adds a write, unless it was already received, or was sent to the leader of another term. An early one is added after its
    /// predecessor.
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
                // If one of these is rejected, its repetition gets the error.
                _early.Release(write.Command.Id.Node, early => TryAdd(early, out _));
            }

            return verdict;
        }
    }

    /// <summary>Returns false if the write is early.</summary>
    private bool TryAdd(ForwardedWrite write, out Failure? verdict)
    {
        var id = write.Command.Id;
        var arrival = _duplicates.Arrive(id, write.OldestPending, out verdict, write.Predecessor);
        if (arrival != DuplicateFilter.Arrival.New)
        {
            return arrival != DuplicateFilter.Arrival.Early;
        }

        // Every node limits its own clients' writes, so a full queue means that many nodes are at their limit.
        var bytes = WriteSize.Of(write.Command.Statements);
        if (!_waiting.Allows(write.Command, bytes))
        {
            verdict = new(
                FailureCode.Overloaded,
                "Too many writes are waiting on the leader, in total or of this token. "
                    + "This write was not executed; send it again in a moment."
            );
            _duplicates.Refuse(id, verdict);
            return true;
        }

        _writes.AddLast(
            new QueuedWrite(
                write.Command,
                bytes,
                Deadline.After(TimeSpan.FromMilliseconds(write.RemainingMs)),
                write.ResultBytesMax,
                write.Trace
            )
            {
                DiscardsRows = write.IsQueued,
            }
        );
        _waiting.Add(write.Command, bytes);
        return true;
    }

    /// <summary>Queues a transaction to wait for its turn, unless this node no longer leads its term.</summary>
    public void AddTurn(LeaderTransaction transaction, Term term)
    {
        lock (_lock)
        {
            if (term != _term)
            {
                return;
            }

            _writes.AddLast(
                new QueuedWrite(new WriteCommand { Database = transaction.Start.Database }, 0, new(long.MaxValue), 0) { Turn = transaction }
            );
        }
    }

    /// <summary>Takes the next writes that fit into one batch, the oldest first. None if this node does not lead the term.</summary>
    /// <param name="term">The term of the batch.</param>
    /// <param name="begun">Transactions whose turn begins after that batch.</param>
    public List<QueuedWrite> TakeBatch(Term term, out List<LeaderTransaction> begun)
    {
        begun = [];
        lock (_lock)
        {
            return term == _term ? Take(begun) : [];
        }
    }

    private List<QueuedWrite> Take(List<LeaderTransaction> begun)
    {
        var taken = TakeExpiredAside();
        HashSet<string> written = [];
        long bytes = 0;
        while (_writes.First is { Value: var next } && taken.Count < options.BatchWritesMax)
        {
            var database = next.Command.Database;
            if (next.Command.Operation is null && _turns.TryGetValue(database, out var turn) && !turn.IsOf(next))
            {
                _writes.RemoveFirst();
                turn.Aside.AddLast(next);
                _asideCount++;
                continue;
            }

            if (next.Turn is { } transaction)
            {
                if (written.Contains(database))
                {
                    // It is the first write of the next batch, unless writes of this batch are repeated.
                    break;
                }

                _writes.RemoveFirst();
                _turns.Add(database, new(transaction.Id));
                begun.Add(transaction);
                continue;
            }

            bytes += next.Bytes;
            if (taken.Count > 0 && bytes > options.BatchBytesMax)
            {
                break;
            }

            taken.Add(next);
            written.Add(database);
            _writes.RemoveFirst();
            _waiting.Remove(next.Command, next.Bytes);
        }

        return taken;
    }

    /// <summary>Whether others wait for the end of a transaction's turn.</summary>
    public bool IsAwaited(LeaderTransaction transaction)
    {
        lock (_lock)
        {
            return _turns.TryGetValue(transaction.Start.Database, out var turn)
                && turn.Transaction == transaction.Id
                && turn.Aside.Count > 0;
        }
    }

    /// <summary>Ends a transaction's turn or its wait for one, and puts the waiting writes at the front of the queue.</summary>
    public void EndTurn(LeaderTransaction transaction)
    {
        lock (_lock)
        {
            RemoveTurn(transaction);
        }
    }

    private void RemoveTurn(LeaderTransaction transaction)
    {
        _turns.TryGetValue(transaction.Start.Database, out var turn);
        if (turn?.Transaction == transaction.Id)
        {
            _turns.Remove(transaction.Start.Database);
            _asideCount -= turn.Aside.Count;
            foreach (var write in turn.Aside.Reverse())
            {
                _writes.AddFirst(write);
            }
        }
        else if (turn?.Aside.FirstOrDefault(w => w.Turn == transaction) is { } aside)
        {
            turn.Aside.Remove(aside);
            _asideCount--;
        }
        else if (_writes.FirstOrDefault(w => w.Turn == transaction) is { } waiting)
        {
            _writes.Remove(waiting);
        }
    }

    /// <summary>Takes the writes that have timed out. None if this node does not lead the term.</summary>
    public List<QueuedWrite> TakeExpired(Term term)
    {
        lock (_lock)
        {
            if (term != _term)
            {
                return [];
            }

            var taken = TakeExpiredAside();
            foreach (var write in _writes.Where(IsExpired).ToList())
            {
                _writes.Remove(write);
                _waiting.Remove(write.Command, write.Bytes);
                taken.Add(write);
            }

            return taken;
        }
    }

    /// <summary>
    /// Puts writes of a batch back at the front, in their order. Returns false if this node no longer leads the batch's term, because they
    /// must not be appended in another one.
    /// </summary>
    public bool TryPutBack(IEnumerable<QueuedWrite> writes, Term term)
    {
        lock (_lock)
        {
            if (term != _term)
            {
                return false;
            }

            foreach (var write in writes.Reverse())
            {
                _writes.AddFirst(write);
                _waiting.Add(write.Command, write.Bytes);
            }

            return true;
        }
    }

    /// <summary>A write of a batch failed. Its duplicates get the same answer.</summary>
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

    /// <summary>A write of a batch was already applied earlier.</summary>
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

    private bool AnyExpiredAside() => _turns.Values.Any(t => t.Aside.Any(IsExpired));

    private List<QueuedWrite> TakeExpiredAside()
    {
        List<QueuedWrite> taken = [];
        foreach (var turn in _turns.Values)
        {
            foreach (var write in turn.Aside.Where(IsExpired).ToList())
            {
                turn.Aside.Remove(write);
                _asideCount--;
                _waiting.Remove(write.Command, write.Bytes);
                taken.Add(write);
            }
        }

        return taken;
    }

    private static bool IsExpired(QueuedWrite write) => write.Turn is null && write.Deadline.HasPassed;

    /// <summary>A transaction's turn for a database, and the writes that wait for its end.</summary>
    private sealed record Turn(Guid Transaction)
    {
        public LinkedList<QueuedWrite> Aside { get; } = new();

        /// <summary>Whether a write is the transaction's commit.</summary>
        public bool IsOf(QueuedWrite write) => write.Turn is null && write.Command.Interactive?.Transaction == Transaction;
    }
}
