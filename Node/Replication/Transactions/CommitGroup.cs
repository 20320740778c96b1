using DistDb.Node.Database.Writes;
using DistDb.Node.Platform;
using DistDb.Node.Raft;
using DistDb.Node.Replication.Writes;

namespace DistDb.Node.Replication.Transactions;

/// <summary>
/// The group membership of a transaction that received the write lock from an earlier transaction on its node, instead of from the leader.
/// </summary>
/// <param name="Group">The group that the transaction has joined.</param>
/// <param name="Predecessor">The last transaction of the group that has written. Its rows are not committed yet.</param>
/// <param name="Settled">
/// The log entry that contains the predecessor, and therefore all earlier members; null if it was not committed, or if the outcome is
/// unknown.
/// </param>
internal sealed record GroupMembership(CommitGroup Group, TransactionJournal Predecessor, Task<LogIndex?> Settled);

/// <summary>
/// The transactions of this node that share one write lock and one log entry (docs/adr/0061). The first transaction gets the lock from the
/// leader. At each commit, the lock passes to the transaction that has waited longest, which runs on top of the uncommitted rows. When the
/// group is closed, it sends all commits in one message. It releases the lock, unless an open member takes the lock over. Thread safe.
/// </summary>
/// <param name="owner">Provides the settings.</param>
/// <param name="locks">Finds the waiting transactions.</param>
/// <param name="held">The lock.</param>
internal sealed class CommitGroup(CommitGroups owner, NodeLocks locks, WriteLock held)
{
    /// <summary>The leader executes a group without a pause, and a failure in it can fail all later members.</summary>
    private const int CountMax = 64;

    /// <summary>Once the group's statements exceed this size, the lock is not passed on: sharing a round trip gains little.</summary>
    private const long BytesMax = 1 << 20;

    private readonly Lock _lock = new();
    private readonly TaskCompletionSource _closed = owner.Runtime.NewCompletion();
    private readonly TaskCompletionSource<IReadOnlyList<Task<WriteResult>>> _submitted = owner.Runtime.NewCompletion<
        IReadOnlyList<Task<WriteResult>>
    >();

    private readonly List<GroupedCommit> _commits = [];
    private int _count = 1;
    private long _bytes;

    // The last member that has written, and the result of its commit.
    private TransactionJournal _last = null!;
    private Task<LogIndex?>? _settled;

    // The member that is still running, and whether the results of the group's commits are known.
    private Guid? _open;
    private bool _isFinished;

    /// <summary>Whether no further statement may run on top of the group's rows.</summary>
    public bool IsClosed => _closed.Task.IsCompleted;

    /// <summary>The lock that its members share.</summary>
    public WriteLock Lock => held;

    public string Database => held.Target.Database;

    private TimeSpan Age => owner.Runtime.Time.GetElapsedTime(held.GrantedAt);

    /// <summary>Passes the lock on at the commit of the first transaction.</summary>
    /// <returns>False if no transaction has taken it. Otherwise the caller must call <see cref="CommitAsync"/>.</returns>
    public bool TryBegin(TransactionJournal first, GroupedCommit commit)
    {
        lock (_lock)
        {
            Add(first, commit);
            return TryPassOn();
        }
    }

    /// <summary>Adds the commit of the open member, which has written, and passes the lock on if possible.</summary>
    /// <returns>The result of the commit; null if it cannot be part of the group, for example because the group is closed.</returns>
    public Task<WriteResult>? TryAdd(TransactionJournal member, GroupedCommit commit)
    {
        lock (_lock)
        {
            // The writer checks an idempotency key against committed data, so it would not notice a duplicate within the group.
            var isKeyUsed = commit.Command.IdempotencyKey is { } key && _commits.Exists(other => other.Command.IdempotencyKey == key);
            if (IsClosed || member.MustCommitAlone || isKeyUsed)
            {
                return null;
            }

            Invariant.Check(member.Predecessor == _last, "only the open member of a group commits");
            Add(member, commit);
            PassOnOrClose(mayPassOn: owner.MayPrecede(commit.Limit));
            return ResultAsync(_commits.Count - 1);
        }
    }

    /// <summary>Notes that a member has ended. If it held the lock, the next transaction gets the lock, or the group releases it.</summary>
    public void Leave(Guid member)
    {
        bool mayRelease;
        lock (_lock)
        {
            mayRelease = _open == member && _isFinished;
            if (_open == member)
            {
                PassOnOrClose(mayPassOn: !IsClosed);
            }
        }

        if (mayRelease)
        {
            locks.Release(held);
        }
    }

    /// <summary>Closes the group, so that it sends its commits at once. Its open member keeps the lock.</summary>
    /// <returns>The result of the first commit. All other commits that succeed are in the same entry.</returns>
    public Task<WriteResult> FlushAsync()
    {
        lock (_lock)
        {
            _closed.TrySetResult();
        }

        return ResultAsync(0);
    }

    /// <summary>
    /// Waits until the group is closed, and then sends all its commits. The other members depend on this call, so it cannot be cancelled.
    /// </summary>
    /// <returns>The result of the first commit.</returns>
    public async Task<WriteResult> CommitAsync(WriteService writes)
    {
        var isReturned = false;
        try
        {
            // The open member must not delay the others for long, because its client may even be waiting for one of their commits.
            var left = (2 * owner.PassingTime) - Age;
            await _closed.Task.WaitAsync(left > TimeSpan.Zero ? left : TimeSpan.Zero, owner.Runtime.Time, default).SuppressThrowing();
            GroupedCommit[] commits;
            bool keepsLock;
            lock (_lock)
            {
                _closed.TrySetResult();
                keepsLock = _open is not null;
                commits = [.. _commits.Select(commit => keepsLock ? commit.KeepingLock() : commit)];
            }

            _submitted.SetResult(await writes.WriteGroupAsync(commits));
            var result = await ResultAsync(0);
            isReturned = !keepsLock && result is WriteResult.Done;
            return result;
        }
        finally
        {
            _submitted.TrySetResult([]);
            Finish(isReturned);
        }
    }

    private void Finish(bool isReturned)
    {
        bool mayRelease;
        lock (_lock)
        {
            (_isFinished, mayRelease) = (true, _open is null);
        }

        owner.Remove(this);
        if (mayRelease)
        {
            locks.Release(held, isReturned);
        }
    }

    private void Add(TransactionJournal member, GroupedCommit commit)
    {
        _commits.Add(commit);
        (_last, _settled, member.CommitKey) = (member, null, commit.Command.IdempotencyKey);
        _bytes += member.Bytes;
    }

    private void PassOnOrClose(bool mayPassOn)
    {
        _open = null;
        if (!mayPassOn || !TryPassOn())
        {
            _closed.TrySetResult();
        }
    }

    private bool TryPassOn()
    {
        if (_count >= CountMax || _bytes > BytesMax || Age >= owner.PassingTime || locks.PassOn(held) is not { } next)
        {
            return false;
        }

        // This must come before the answer, because the client may read on another connection as soon as it has the lock.
        owner.OnPassedOn(this);
        (_open, _count) = (next.Holder, _count + 1);
        next.Answer.SetResult(new(Membership: new(this, _last, _settled ??= SettleAsync(_commits.Count - 1))));
        return true;
    }

    /// <param name="rank">The position of a commit in the group; 0 for the first.</param>
    private async Task<WriteResult> ResultAsync(int rank) =>
        await _submitted.Task is [_, ..] results ? await results[rank] : new WriteResult.NotDone(TransactionJournal.PredecessorLost);

    /// <summary>Waits for a commit on which other members depend.</summary>
    private async Task<LogIndex?> SettleAsync(int rank)
    {
        if (await ResultAsync(rank) is WriteResult.Done done)
        {
            return done.Index;
        }

        owner.Pause(Database);
        return null;
    }
}
