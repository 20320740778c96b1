using DistDb.Data.Core;
using DistDb.Node.Commands;

namespace DistDb.Node.Replication.Transactions;

/// <summary>
/// Avoids repeated conflicts: a statement whose result has changed before waits for the open transactions that have executed the same one.
/// This is only a hint; correctness does not depend on it. A transaction joins at most one queue, so there are no deadlocks. Not thread
/// safe.
/// </summary>
internal sealed class ConflictQueues(TimeProvider time)
{
    /// <summary>Nobody waits for a transaction whose client has sent nothing for this long.</summary>
    public static readonly TimeSpan PauseMax = TimeSpan.FromMilliseconds(100);

    private const int ContendedMax = 10_000;

    /// <summary>A statement is contended for this long after it has conflicted or waited.</summary>
    private static readonly TimeSpan _memory = TimeSpan.FromMinutes(1);

    // The keys are hashes. A collision only makes a transaction wait without need.
    private readonly Dictionary<int, Deadline> _contended = [];
    private readonly Dictionary<int, List<LeaderTransaction>> _queues = [];

    /// <summary>The result of a statement has changed.</summary>
    public void NoteConflict(string database, string sql)
    {
        if (_contended.Count == ContendedMax)
        {
            _contended.Clear();
        }

        _contended[HashCode.Combine(database, sql)] = time.DeadlineAfter(_memory);
    }

    /// <summary>A transaction's statement has arrived. If it is contended, the transaction joins its queue.</summary>
    public void Join(LeaderTransaction transaction, Statement statement)
    {
        transaction.QueuedUntil = null;
        if (transaction.Queue is not null || _contended.Count == 0)
        {
            return;
        }

        var sql = HashCode.Combine(transaction.Start.Database, statement.Sql);
        if (!_contended.TryGetValue(sql, out var until) || until.HasPassed)
        {
            _contended.Remove(sql);
            return;
        }

        // Inserts conflict because of their generated keys, whatever their values are.
        var values = new SqlTokens(statement.Sql).IsKeyword("INSERT")
            ? []
            : statement.Parameters.Positional ?? statement.Parameters.Named!.Values;
        var key = values.Aggregate(sql, HashCode.Combine);
        var queue = _queues.GetValueOrDefault(key) ?? (_queues[key] = []);
        _contended[sql] = queue.Count > 0 ? time.DeadlineAfter(_memory) : until;
        queue.Add(transaction);
        (transaction.Queue, transaction.QueuedUntil) = (key, time.DeadlineAfter(transaction.RequestDeadline.Remaining / 2));
    }

    /// <summary>Whether a transaction's statement should wait for an earlier transaction.</summary>
    public bool MustWait(LeaderTransaction transaction) =>
        transaction is { Queue: { } key, QueuedUntil.HasPassed: false }
        && _queues[key].TakeWhile(earlier => earlier != transaction).Any(earlier => !earlier.IsPaused);

    /// <summary>A transaction's commit was executed, or it has ended. Returns whether others remain in its queue.</summary>
    public bool Leave(LeaderTransaction transaction)
    {
        if (transaction.Queue is not { } key)
        {
            return false;
        }

        transaction.Queue = null;
        _queues[key].Remove(transaction);
        return _queues[key].Count > 0 || !_queues.Remove(key);
    }
}
