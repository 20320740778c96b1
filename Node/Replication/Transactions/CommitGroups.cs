using System.Collections.Immutable;
using DistDb.Node.Database.Writes;
using DistDb.Node.Platform;
using DistDb.Node.Replication.Writes;
using DistDb.Node.Telemetry;

namespace DistDb.Node.Replication.Transactions;

/// <summary>
/// Decides when the transactions of this node form a <see cref="CommitGroup"/> (docs/adr/0061), and knows the groups for which reads must
/// wait (docs/adr/0058). Thread safe.
/// </summary>
internal sealed class CommitGroups(
    TransactionLimits limits,
    RequestTimeouts timeouts,
    NodeLocks locks,
    NodeInstruments instruments,
    NodeRuntime runtime
)
{
    /// <summary>
    /// How long group commit is disabled for a database after a commit in a group has failed. The cause may persist, as with a full disk,
    /// and each further group would give most of its members an error that does not mention the cause.
    /// </summary>
    private static readonly TimeSpan _pause = TimeSpan.FromSeconds(10);

    private readonly ExpiringNames _paused = new(runtime.Time);

    // The groups whose commits have no result yet. A database can have several, if this node has not noticed that it has lost a lock.
    private ImmutableList<CommitGroup> _unsettled = [];

    /// <inheritdoc cref="NodeRuntime"/>
    public NodeRuntime Runtime => runtime;

    /// <inheritdoc cref="TransactionLimits.GroupCommit"/>
    public TimeSpan PassingTime => limits.GroupCommit;

    /// <summary>Begins a group when a transaction commits, if another transaction is waiting for the write lock.</summary>
    /// <param name="held">The lock that the leader has granted to the transaction.</param>
    /// <param name="journal">The transaction's journal, which contains writes.</param>
    /// <param name="commit">The commit.</param>
    /// <returns>The group, whose <see cref="CommitGroup.CommitAsync"/> the caller must call; or null.</returns>
    public CommitGroup? TryBegin(WriteLock held, TransactionJournal journal, GroupedCommit commit)
    {
        var isOn = PassingTime > TimeSpan.Zero && !_paused.Contains(held.Target.Database);
        var group = isOn && !journal.MustCommitAlone && MayPrecede(commit.Limit) ? new CommitGroup(this, locks, held) : null;
        return group?.TryBegin(journal, commit) == true ? group : null;
    }

    /// <summary>
    /// Whether other transactions may depend on a commit with this time limit. With a short limit, the commit could time out during a
    /// failover that the other clients would otherwise not have noticed.
    /// </summary>
    public bool MayPrecede(TimeSpan limit) => limit >= timeouts.Default;

    /// <summary>Called when a group passes its lock on. From then on, reads wait for the group's commits.</summary>
    public void OnPassedOn(CommitGroup group)
    {
        instruments.LockPassedOn();
        ImmutableInterlocked.Update(ref _unsettled, all => all.Contains(group) ? all : all.Add(group));
    }

    /// <summary>Called when the results of a group's commits are known, so that reads no longer wait for the group.</summary>
    public void Remove(CommitGroup group) => ImmutableInterlocked.Update(ref _unsettled, all => all.Remove(group));

    /// <summary>Makes a database's groups send their commits at once.</summary>
    /// <returns>A task that completes when those commits have a result; null if there is no group.</returns>
    public Task? Flush(string database) =>
        Volatile.Read(ref _unsettled) is { IsEmpty: false } all && all.FindAll(group => group.Database == database) is [_, ..] groups
            ? Task.WhenAll(groups.Select(group => group.FlushAsync()))
            : null;

    /// <summary>Stops forming groups in a database for a while, because a commit on which other members depended has failed.</summary>
    public void Pause(string database) => _paused.Add(database, _pause);
}
