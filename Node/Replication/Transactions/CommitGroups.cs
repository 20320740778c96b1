using System.Collections.Immutable;
using DistDb.Node.Platform;
using DistDb.Node.Raft;
using DistDb.Node.Replication.Writes;
using DistDb.Node.Telemetry;
using DistDb.Node.Transport;

namespace DistDb.Node.Replication.Transactions;

/// <summary>
/// Decides when the transactions of this node form a <see cref="CommitGroup"/> (docs/adr/0056), and knows the groups for which reads must
/// wait (docs/adr/0058). Thread safe.
/// </summary>
/// <param name="queue">The writes that wait at this node if it is the leader.</param>
internal sealed class CommitGroups(
    TransactionLimits limits,
    RequestTimeouts timeouts,
    LeaderConnection leaderCalls,
    WriteQueue queue,
    NodeInstruments instruments,
    NodeRuntime runtime
)
{
    /// <summary>
    /// How long a database forms no groups after a commit in one has failed. The cause may last, as with a full disk, and each further
    /// group would give most of its members an error that does not name it.
    /// </summary>
    private static readonly TimeSpan _pause = TimeSpan.FromSeconds(10);

    /// <summary>How long the leader expects more contention. All members of a group begin again at once, when nothing waits.</summary>
    private static readonly TimeSpan _contentionMemory = TimeSpan.FromSeconds(1);

    private readonly ExpiringNames _paused = new(runtime.Time);
    private readonly ExpiringNames _contended = new(runtime.Time);

    // The groups whose commits have no result yet. A database can have several, if this node has not noticed that it has lost a lock.
    private ImmutableList<CommitGroup> _unsettled = [];

    /// <inheritdoc cref="NodeRuntime"/>
    public NodeRuntime Runtime => runtime;

    /// <inheritdoc cref="TransactionLimits.GroupCommit"/>
    public TimeSpan PassingTime => limits.GroupCommit;

    /// <summary>
    /// Whether the leader should delegate a database's write lock to itself. That only serves to form groups, and costs one more execution
    /// of each statement. So it does that only while transactions wait for each other.
    /// </summary>
    public bool IsContended(string database)
    {
        if (!IsOn(database))
        {
            return false;
        }

        if (queue.LoadOf(database).HasTransactions)
        {
            _contended.Add(database, _contentionMemory);
        }

        return _contended.Contains(database);
    }

    /// <summary>Begins a group at the commit of a transaction, if another one waits for its lock.</summary>
    /// <param name="held">The delegated lock of the transaction.</param>
    /// <param name="term">The term in which it was granted.</param>
    /// <param name="commit">The commit.</param>
    /// <returns>The group, whose <see cref="CommitGroup.CommitAsync"/> the caller must call; or null.</returns>
    public CommitGroup? TryBegin(DelegatedLock held, Term term, GroupedCommit commit) =>
        held is { Passed: null, Point: not null, Content: { HasWritten: true, MustCommitAlone: false } }
        && IsOn(held.Start.Database)
        && MayPrecede(commit.Limit)
        && MayWaitForGroup(held.Start)
        && new CommitGroup(this, held, term) is var group
        && group.TryBegin(commit.Command.IdempotencyKey)
            ? group
            : null;

    /// <summary>
    /// Whether others may depend on a commit with this time limit. With a short one, it could time out during a failover that the other
    /// clients would not have noticed.
    /// </summary>
    public bool MayPrecede(TimeSpan limit) => limit >= timeouts.Default;

    /// <summary>Takes the oldest request for a database's write lock that may join a group. The caller must answer it.</summary>
    public (TransactionRequest Request, TaskCompletionSource<TransactionReply?> Answer)? TakeWaiting(string database, Term term)
    {
        // A deferred transaction that has read a snapshot would be compared with uncommitted rows. And the leader must not end a
        // transaction for its long wait while that is already running here. The node itself takes the lock only to wait for all earlier
        // commits, as before the write freeze of a move. As a member, it would freeze the database ahead of them, and they would fail.
        var waiting = leaderCalls.TakeOldest(
            (request, remaining) =>
                request is { RequestsLock: true, Start: { Reads.Count: 0, Caller.Client: not null } start }
                && (start.Database, request.Term) == (database, term)
                && remaining > 4 * PassingTime
        );
        if (waiting is not null)
        {
            instruments.LockPassedOn();
        }

        return waiting;
    }

    /// <summary>A group passes its lock on. From now on, reads wait for its commits.</summary>
    public void Add(CommitGroup group) => ImmutableInterlocked.Update(ref _unsettled, all => all.Contains(group) ? all : all.Add(group));

    /// <summary>The commits of a group have a result.</summary>
    public void Remove(CommitGroup group) => ImmutableInterlocked.Update(ref _unsettled, all => all.Remove(group));

    /// <summary>Makes a database's groups send their commits at once.</summary>
    /// <returns>Completes when those have a result; null if there is no group.</returns>
    public Task? Flush(string database) =>
        Volatile.Read(ref _unsettled) is { IsEmpty: false } all && all.FindAll(group => group.Database == database) is [_, ..] groups
            ? Task.WhenAll(groups.Select(group => group.FlushAsync()))
            : null;

    /// <summary>A commit has failed on which other members depended.</summary>
    public void Pause(string database) => _paused.Add(database, _pause);

    /// <summary>While a group holds its first commit back, the leader still counts the time limits of that transaction.</summary>
    private bool MayWaitForGroup(TransactionStart start) =>
        limits.Idle >= 4 * PassingTime && limits.DurationOf(start.DurationMs) >= 4 * PassingTime;

    private bool IsOn(string database) => PassingTime > TimeSpan.Zero && !_paused.Contains(database);
}
