using DistDb.Node.Commands;
using DistDb.Node.Database.Writes;
using DistDb.Node.Platform;
using DistDb.Node.Raft;
using DistDb.Node.Replication.Writes;
using DistDb.Node.Transport;

namespace DistDb.Node.Replication.Transactions;

/// <summary>A write lock that a transaction has got from an earlier transaction of its own node, instead of from the leader.</summary>
/// <param name="Group">The group that it has joined.</param>
/// <param name="Predecessor">The last transaction of the group that has written. Its rows are not committed yet.</param>
/// <param name="Settled">The entry of that transaction, and so of all before it; null if it was not committed, or that is unknown.</param>
internal sealed record PassedGrant(
    LogIndex Position,
    TransactionContext Context,
    CommitGroup Group,
    TransactionJournal Predecessor,
    Task<LogIndex?> Settled
) : LockGrant(Position, Context);

/// <summary>
/// The transactions of this node that share one delegated write lock and one log entry (docs/adr/0056). The first has got the lock from the
/// leader. At each commit, the lock passes to the transaction that has waited longest, which runs on top of the uncommitted rows. When the
/// group is closed, the first transaction sends all commits in one message. Thread safe.
/// </summary>
/// <param name="owner">Has the settings, and finds the waiting transactions.</param>
/// <param name="first">The lock of the first transaction.</param>
/// <param name="term">The term in which the leader has granted it.</param>
internal sealed class CommitGroup(CommitGroups owner, DelegatedLock first, Term term)
{
    /// <summary>The leader executes a group without a pause, and a failure in it can fail all later members.</summary>
    private const int CountMax = 64;

    /// <summary>The lock is not passed on after statements of this size. Sharing a round trip gains little then.</summary>
    private const long BytesMax = 1 << 20;

    private readonly Lock _lock = new();
    private readonly TaskCompletionSource _closed = owner.Runtime.NewCompletion();
    private readonly TaskCompletionSource<IReadOnlyList<Task<WriteResult>>?> _submitted = owner.Runtime.NewCompletion<IReadOnlyList<
        Task<WriteResult>
    >?>();

    private readonly List<GroupedCommit> _successors = [];
    private readonly HashSet<string> _keys = [];
    private int _count = 1;
    private long _bytes;

    // The last member that has written, and the result of its commit.
    private TransactionJournal _last = first.Content;
    private Task<LogIndex?>? _settled;

    // The open member. After the group is closed, it is the heir of the lock.
    private Guid? _holder;

    /// <summary>Whether no further statement may run on top of the group's rows.</summary>
    public bool IsClosed => _closed.Task.IsCompleted;

    public string Database => first.Start.Database;

    private Guid FirstId => first.Content.Context.Transaction;

    /// <summary>Passes the lock on at the commit of the first transaction.</summary>
    /// <param name="key">The idempotency key of that commit, or null.</param>
    /// <returns>False if no transaction has taken it. Otherwise the caller must call <see cref="CommitAsync"/>.</returns>
    public bool TryBegin(string? key)
    {
        lock (_lock)
        {
            NoteWriter(first, key);
            return TryPassOn();
        }
    }

    /// <summary>Adds the commit of the open member, which has written, and passes the lock on if possible.</summary>
    /// <param name="member">Its lock, which is returned if the group accepts the commit.</param>
    /// <param name="commit">Its commit without statements.</param>
    /// <returns>The result of the commit; null if it cannot be part of the group, because that is closed or for another reason.</returns>
    public Task<WriteResult>? TryAdd(DelegatedLock member, GroupedCommit commit)
    {
        lock (_lock)
        {
            // The writer checks a key against committed data, so it would not notice one that is repeated within the group.
            if (IsClosed || member.Content.MustCommitAlone || (commit.Command.IdempotencyKey is { } key && _keys.Contains(key)))
            {
                return null;
            }

            Invariant.Check(_holder == member.Content.Context.Transaction, "only the open member of a group commits");
            var work = member.Return();
            var command = commit.Command with
            {
                Interactive = member.Content.Context,
                Delegated = work,
                Group = new GroupPlace.Successor(FirstId, _last.Context.Transaction, member.Start.Rules),
            };
            _successors.Add(commit with { Command = command, Limit = commit.Limit + work.CheckTime });
            NoteWriter(member, command.IdempotencyKey);
            PassOnOrClose(mayPassOn: owner.MayPrecede(commit.Limit));
            return ResultAsync(_successors.Count);
        }
    }

    /// <summary>Passes the lock on after a member that has ended without anything to commit. Does nothing for any other.</summary>
    public void Skip(Guid member)
    {
        lock (_lock)
        {
            if (!IsClosed && _holder == member)
            {
                PassOnOrClose(mayPassOn: true);
            }
        }
    }

    /// <summary>Ends the group. Its open member must be resumed at the leader, which gives it the lock after the group's commit.</summary>
    public void Close()
    {
        lock (_lock)
        {
            _closed.TrySetResult();
        }
    }

    /// <summary>Closes the group, so that it sends its commits at once.</summary>
    /// <returns>The result of the first commit. Those of the others that succeed are in the same entry.</returns>
    public Task<WriteResult> FlushAsync()
    {
        Close();
        return ResultAsync(0);
    }

    /// <summary>Waits until the group is closed, and then sends all its commits.</summary>
    /// <param name="writes">Sends them.</param>
    /// <param name="prepare">Returns the commit of the first transaction, or why that has ended.</param>
    /// <returns>The result of that commit.</returns>
    public async Task<WriteResult> CommitAsync(WriteService writes, Func<Task<(GroupedCommit? Commit, Failure? Failure)>> prepare)
    {
        try
        {
            // The open member must not delay the others for long, because its client may even be waiting for one of their commits.
            var left = (2 * owner.PassingTime) - first.Age;
            await _closed.Task.WaitAsync(left > TimeSpan.Zero ? left : TimeSpan.Zero, owner.Runtime.Time, default).SuppressThrowing();
            Close();
            var (commit, failure) = await prepare();
            if (failure is not null)
            {
                return new WriteResult.NotDone(failure);
            }

            var command = commit!.Command with
            {
                Interactive = first.Content.Context,
                Group = new GroupPlace.First(FirstId, first.Position.Value, _holder),
            };
            _submitted.SetResult(await writes.WriteGroupAsync([commit with { Command = command }, .. _successors]));
            return await ResultAsync(0);
        }
        finally
        {
            _submitted.TrySetResult(null);
            owner.Remove(this);
        }
    }

    private void NoteWriter(DelegatedLock member, string? key)
    {
        (_last, _settled, member.Content.CommitKey) = (member.Content, null, key);
        _bytes += member.Content.Bytes;
        if (key is not null)
        {
            _keys.Add(key);
        }
    }

    private void PassOnOrClose(bool mayPassOn)
    {
        _holder = null;
        if (!mayPassOn || !TryPassOn())
        {
            _closed.SetResult();
        }
    }

    private bool TryPassOn()
    {
        if (
            _count >= CountMax
            || _bytes > BytesMax
            || first.Age >= owner.PassingTime
            || owner.TakeWaiting(Database, term) is not var (request, answer)
        )
        {
            return false;
        }

        // All members have the same time, which the leader also gives their entry.
        var context = new TransactionContext(request.Transaction, first.Content.Context.TimeMs, owner.Runtime.NextRandom());
        (_holder, _count) = (request.Transaction, _count + 1);

        // This must come before the answer, because the client may read on another connection as soon as it has the lock.
        owner.Add(this);
        answer.SetResult(
            new(term, request.Transaction, request.Number, IsOver: false, null, null)
            {
                Grant = new PassedGrant(first.Position, context, this, _last, _settled ??= SettleAsync(_successors.Count)),
                Point = new(first.Point!.Position, context, HasWriteLock: true, Master: null, SpentMs: 0) { FollowsGroup = true },
            }
        );
        return true;
    }

    /// <param name="rank">The position of a commit in the group; 0 for the first.</param>
    private async Task<WriteResult> ResultAsync(int rank) =>
        await _submitted.Task is { } results ? await results[rank] : new WriteResult.NotDone(TransactionJournal.PredecessorLost);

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
