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
/// <param name="options">The limits.</param>
/// <param name="time">The clock.</param>
/// <param name="dropped">Called with each write that is dropped because its term has ended. It is not in the log.</param>
[SuppressMessage("Design", "CA1001", Justification = "The token source has neither a timer nor a wait handle.")]
internal sealed class WriteQueue(WriteOptions options, TimeProvider time, Action<WriteId, Term> dropped)
{
    private readonly Lock _lock = new();
    private readonly LinkedList<QueuedWrite> _writes = new();
    private readonly DuplicateFilter _duplicates = new();
    private readonly EarlyWrites _early = new(time);
    private readonly Dictionary<string, Turn> _turns = [];
    private readonly WaitingWrites _waiting = new(2L * options.PendingWritesMax, 2 * options.PendingBytesMax);
    private Term? _term;
    private CancellationTokenSource _interruption = new();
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

    /// <summary>Whether this node is the leader of a term.</summary>
    public bool Leads(Term term)
    {
        lock (_lock)
        {
            return term == _term;
        }
    }

    /// <summary>A token that stops the running statement if this node no longer leads a term, because its result would be void.</summary>
    public CancellationToken InterruptionOf(Term term)
    {
        lock (_lock)
        {
            return term == _term ? _interruption.Token : new(canceled: true);
        }
    }

    /// <summary>Cancels the token of <see cref="InterruptionOf"/>, because the node stops.</summary>
    public void Interrupt()
    {
        lock (_lock)
        {
            _interruption.Cancel();
        }
    }

    /// <summary>Accepts the writes that are sent to the leader of a term from now on, and drops those of another term.</summary>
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

            writes = [.. _writes.Concat(_turns.Values.SelectMany(t => t.Aside)).Where(w => w.Turn is null)];
            _interruption.Cancel();
            (ended, _term, _interruption, _asideCount) = (_term, term, new(), 0);
            _writes.Clear();
            _turns.Clear();
            _duplicates.Clear();
            _early.Clear();
            _waiting.Clear();
        }

        writes.ForEach(write => dropped(write.Command.Id, ended!.Value));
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
        long? predecessor = write.Command is { Operation: null, Interactive: null } ? write.Predecessor : null;
        var arrival = _duplicates.Arrive(id, write.OldestPending, out verdict, predecessor, write.IsQueued);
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
                time.DeadlineAfter(TimeSpan.FromMilliseconds(write.RemainingMs)),
                write.ResultBytesMax,
                write.Trace
            )
            {
                IsQueued = write.IsQueued,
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
                new QueuedWrite(new WriteCommand { Database = transaction.Start.Database }, 0, default, 0) { Turn = transaction }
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
        List<QueuedWrite> taken = [];
        HashSet<string> written = [];
        long bytes = 0;
        while (_writes.First is { Value: var next } && taken.Count < options.BatchWritesMax && taken is not [{ RunsAlone: true }])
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
            if (taken.Count > 0 && (bytes > options.BatchBytesMax || next.RunsAlone))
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

    /// <summary>Rejects the writes that have timed out. This depends on no data, so it needs no confirmation of the leader.</summary>
    /// <param name="explain">Returns the error for a write; the flag says whether a transaction has the turn for its database.</param>
    /// <returns>The answers to send.</returns>
    public List<WriteRefused> RefuseExpired(Func<WriteCommand, bool, Failure> explain)
    {
        List<WriteRefused> refused = [];
        lock (_lock)
        {
            Expire(_writes);
            _asideCount -= _turns.Values.Sum(turn => Expire(turn.Aside));
        }

        return refused;

        int Expire(LinkedList<QueuedWrite> writes)
        {
            var before = writes.Count;
            for (var (node, next) = (writes.First, writes.First?.Next); node is not null; (node, next) = (next, next?.Next))
            {
                if (node.Value is { Deadline.HasPassed: true, Command: var command })
                {
                    writes.Remove(node);
                    _waiting.Remove(command, node.Value.Bytes);
                    refused.Add(new(command.Id, _term!.Value, explain(command, _turns.ContainsKey(command.Database))));
                    _duplicates.Refuse(command.Id, refused[^1].Failure);
                }
            }

            return before - writes.Count;
        }
    }

    /// <summary>
    /// Puts writes of a batch back at the front, in their order. If this node no longer leads the batch's term, they are dropped, because
    /// they must not be appended in another one.
    /// </summary>
    public void PutBack(IReadOnlyList<QueuedWrite> writes, Term term)
    {
        lock (_lock)
        {
            if (term == _term)
            {
                foreach (var write in writes.Reverse())
                {
                    _writes.AddFirst(write);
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

    /// <summary>A transaction's turn for a database, and the writes that wait for its end.</summary>
    private sealed record Turn(Guid Transaction)
    {
        public LinkedList<QueuedWrite> Aside { get; } = new();

        /// <summary>Whether a write is the transaction's commit.</summary>
        public bool IsOf(QueuedWrite write) => write.Turn is null && write.Command.Interactive?.Transaction == Transaction;
    }
}
