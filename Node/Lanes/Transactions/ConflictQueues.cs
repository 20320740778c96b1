using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Node.Machine;

namespace DistDb.Node.Lanes.Transactions;

/// <summary>
/// Avoids repeated conflicts. If a statement has caused a conflict before, it waits for the other transactions on this node that have
/// executed the same statement. This is only a hint; correctness does not depend on it. A transaction joins at most one queue, so there are
/// no deadlocks. Not thread safe.
/// </summary>
internal sealed class ConflictQueues(TimeProvider time)
{
    /// <summary>Others stop waiting for a transaction whose client has sent nothing for this long.</summary>
    public static readonly TimeSpan PauseMax = TimeSpan.FromMilliseconds(100);

    private const int ContendedMax = 10_000;

    /// <summary>
    /// A statement counts as contended for a period after a conflict. Queueing hides whether the contention continues, so the period always
    /// expires. It doubles if the next conflict follows soon afterwards.
    /// </summary>
    private static readonly TimeSpan _periodMin = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan _periodMax = TimeSpan.FromSeconds(32);

    // The keys are hashes. A collision only makes a transaction wait unnecessarily.
    private readonly Dictionary<int, (Deadline End, TimeSpan Period)> _contended = [];
    private readonly Dictionary<int, List<LaneTransaction>> _queues = [];

    /// <summary>Marks a statement as contended, because its result changed when it was executed again.</summary>
    public void NoteConflict(string database, string sql)
    {
        if (_contended.Count == ContendedMax)
        {
            _contended.Clear();
        }

        var key = HashCode.Combine(database, sql);
        var isKnown = _contended.TryGetValue(key, out var last);
        if (!isKnown || last.End.HasPassed)
        {
            var period =
                !isKnown || last.End.Plus(_periodMin).HasPassed ? _periodMin : new(Math.Min(2 * last.Period.Ticks, _periodMax.Ticks));
            _contended[key] = (time.DeadlineAfter(period), period);
        }
    }

    /// <summary>Adds a transaction to the queue for its next statement, if that statement is contended.</summary>
    public void Join(LaneTransaction transaction, Statement statement, Deadline deadline)
    {
        transaction.QueuedUntil = null;
        if (transaction.Queue is not null || _contended.Count == 0)
        {
            return;
        }

        var sql = HashCode.Combine(transaction.Options.Database, statement.Sql);
        if (!_contended.TryGetValue(sql, out var contention) || contention.End.HasPassed)
        {
            return;
        }

        // Inserts conflict because of their generated keys, whatever their values are, unless the client does not see the keys.
        var showsKeys = !transaction.Options.HidesIds || statement.Sql.Contains("RETURNING", StringComparison.OrdinalIgnoreCase);
        var values =
            showsKeys && new SqlTokens(statement.Sql).IsKeyword("INSERT")
                ? []
                : statement.Parameters.Positional ?? statement.Parameters.Named!.Values;
        var key = values.Aggregate(sql, HashCode.Combine);
        var queue = _queues.GetValueOrDefault(key) ?? (_queues[key] = []);
        queue.Add(transaction);
        (transaction.Queue, transaction.QueuedUntil) = (key, time.DeadlineAfter(deadline.Remaining / 2));
    }

    /// <summary>Whether a transaction's statement should wait for an earlier transaction.</summary>
    public bool MustWait(LaneTransaction transaction) =>
        transaction is { Queue: { } key, QueuedUntil.HasPassed: false }
        && _queues[key].TakeWhile(earlier => earlier != transaction).Any(earlier => earlier.PausesAt is not { HasPassed: true });

    /// <summary>Removes an ended transaction from its queue. Returns whether other transactions remain in the queue.</summary>
    public bool Leave(LaneTransaction transaction)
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
