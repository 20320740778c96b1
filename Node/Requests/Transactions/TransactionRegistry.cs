using System.Collections.Concurrent;
using DistDb.Node.Cluster;
using DistDb.Node.Cluster.Monitoring;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Engine;
using DistDb.Node.Lanes;
using DistDb.Node.Lanes.Transactions;
using DistDb.Node.Machine;
using DistDb.Node.Machine.Platform;
using DistDb.Node.Raft;
using DistDb.Node.Requests.Reads;
using DistDb.Node.Requests.Writes;

namespace DistDb.Node.Requests.Transactions;

/// <summary>The interactive transactions of this node's clients (docs/design/transactions.md). Thread safe.</summary>
/// <param name="suspect">Schedules a comparison of a database's replicas, because they may have diverged.</param>
internal sealed class TransactionRegistry(
    NodeId self,
    TransactionLimits limits,
    DatabaseSet databases,
    ReadService reads,
    TransactionReads snapshots,
    ReadBarrier barrier,
    WriteService writes,
    ReplicaPosition position,
    Authority authority,
    NodeAvailability availability,
    StatementStatistics statistics,
    NodeLocks locks,
    TransactionRunner runner,
    EntryClock clock,
    Action<string> suspect,
    NodeRuntime runtime
)
{
    /// <summary>If there has been no leader for this long, a majority of the nodes is probably down.</summary>
    private static readonly TimeSpan _electionMax = TimeSpan.FromSeconds(2);

    private readonly ConcurrentDictionary<Guid, Transaction> _transactions = [];
    private readonly LockAcquirer _acquirer = new(locks, databases, position, barrier, availability, runtime.Time);
    private readonly SharedLimit _limit = new(limits.CountMax);
    private volatile bool _isClosed;
    private Deadline? _drainDeadline;

    public TransactionLimits Limits => limits;

    /// <inheritdoc cref="NodeRuntime"/>
    public NodeRuntime Runtime => runtime;

    public TimeProvider Time => runtime.Time;

    /// <summary>Whether new transactions are refused because the node is stopping.</summary>
    public bool IsClosed => _isClosed;

    public IEnumerable<ActivityItem> List() => _transactions.Values.Select(t => t.Describe(self));

    /// <summary>Rolls a transaction back. False if it has ended, or is being committed.</summary>
    public bool Cancel(string id) =>
        _transactions.Values.FirstOrDefault(t => t.ActivityIdOn(self) == id)?.TryRollBack(ActivityItem.Cancellation("transaction")) == true;

    /// <summary>
    /// Creates a transaction, which holds no snapshot or lock until it begins. The caller must dispose it.
    /// </summary>
    /// <returns>Null and the reason if this node accepts no more transactions.</returns>
    public Transaction? Open(TransactionOptions transaction, out Failure? failure)
    {
        failure = (_isClosed ? NodeAvailability.Stopping : availability.Refusal(transaction.Database))
            ?? (
                !_limit.TryTake(transaction.Token?.Share)
                    ? new(
                        FailureCode.Overloaded,
                        $"This node has reached its limit of {limits.CountMax} open transactions, {SharedLimit.OrShare}. "
                            + "Nothing was done; try again in a moment, or use another node."
                    )
                    : null
            );
        if (failure is not null)
        {
            return null;
        }

        var opened = new Transaction(
            runtime.NewGuid(),
            transaction,
            this,
            databases,
            reads,
            snapshots,
            barrier,
            writes,
            position,
            authority,
            statistics,
            locks,
            _acquirer,
            runner,
            clock
        );
        _transactions.TryAdd(opened.Id, opened);
        return opened;
    }

    /// <summary>
    /// Refuses new transactions, and waits until the open ones have ended, at most for <see cref="TransactionLimits.DrainTimeout"/>. It
    /// waits neither for idle clients, which may have crashed, nor for a majority that is down.
    /// </summary>
    /// <param name="cancellationToken">Ends the wait without an exception.</param>
    /// <returns>The number of transactions that are still open.</returns>
    public async Task<int> DrainAsync(CancellationToken cancellationToken)
    {
        // An application drains its node before it stops it, and the two waits share one limit.
        _isClosed = true;
        var deadline = _drainDeadline ??= runtime.Time.DeadlineAfter(limits.DrainTimeout);
        using var timer = new PeriodicTimer(TimeSpan.FromMilliseconds(10), runtime.Time);
        var leaderlessEnd = runtime.Time.DeadlineAfter(_electionMax);
        while (_transactions.Values.Any(open => !open.IsIdle) && !IsOver())
        {
            leaderlessEnd = locks.HasLeader ? runtime.Time.DeadlineAfter(_electionMax) : leaderlessEnd;
            await timer.WaitForNextTickAsync(CancellationToken.None);
        }

        return _transactions.Count;

        bool IsOver() =>
            deadline.HasPassed || leaderlessEnd.HasPassed || availability.IsStopping || cancellationToken.IsCancellationRequested;
    }

    public void Forget(Transaction transaction)
    {
        if (_transactions.TryRemove(transaction.Id, out _))
        {
            _limit.GiveBack(transaction.Options.Token?.Share);
        }
    }

    /// <summary>Rolls back a transaction whose write lock the leader has taken away.</summary>
    public void OnLockLost(Guid transaction, Failure reason) => _transactions.GetValueOrDefault(transaction)?.TryRollBack(reason);

    /// <summary>
    /// Reports that a commit had a different effect on the leader's file than on this node's, so one of the two files may be wrong.
    /// </summary>
    public void OnIrreproducible(string database) => suspect(database);

    /// <summary>
    /// Ends transactions that are past their deadline or whose token is no longer valid. Called every few dozen milliseconds.
    /// </summary>
    public void Sweep()
    {
        runner.Sweep();
        foreach (var (_, transaction) in _transactions)
        {
            transaction.EndIfRefused();
        }

        // The number of reading transactions of each database. Most sweeps do not need it.
        Dictionary<string, int>? readers = null;
        foreach (var (_, transaction) in _transactions)
        {
            if (transaction.FindTimeout(() => IsInTheWay(transaction)) is { } timeout)
            {
                var wasReading = transaction.IsReading;
                transaction.TryRollBack(timeout);

                // Update the count, so that no more readers are rolled back than necessary.
                if (wasReading && !transaction.IsReading && readers?.ContainsKey(transaction.Options.Database) == true)
                {
                    readers[transaction.Options.Database]--;
                }
            }
        }

        // Whether other clients are waiting for a transaction, or may run short of the resources that it uses.
        bool IsInTheWay(Transaction transaction) =>
            transaction.IsAwaited
            || limits.IsCrowded(_transactions.Count, transaction.MemoryBytes)
            || (
                transaction.IsReading
                && (readers ??= CountReaders()).GetValueOrDefault(transaction.Options.Database) > DatabaseOptions.SnapshotsMax / 4
            );
    }

    private Dictionary<string, int> CountReaders() =>
        _transactions.Values.Where(transaction => transaction.IsReading).CountBy(reader => reader.Options.Database).ToDictionary();
}
