using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Machine;
using DistDb.Node.Raft;
using DistDb.Node.Requests.Reads;
using DistDb.Node.Transport;

namespace DistDb.Node.Requests.Transactions;

/// <summary>Waits for a transaction's write lock, and for the content on which the leader has granted it. Thread safe.</summary>
internal sealed class LockAcquirer(
    NodeLocks locks,
    DatabaseSet databases,
    ReplicaPosition position,
    ReadBarrier barrier,
    NodeAvailability availability,
    TimeProvider time
)
{
    /// <summary>
    /// How long this node may take to apply the entries that precede a grant. All writers of the database wait during that time.
    /// </summary>
    private static readonly TimeSpan _catchUpMax = TimeSpan.FromMilliseconds(250);

    private static Failure Behind { get; } =
        new(
            FailureCode.NotReady,
            "This node is too far behind the leader to use the write lock; it may be applying a long write. The transaction was rolled "
                + "back; run it again on another node, or later."
        );

    /// <param name="held">The transaction's resources, which get the lock. The wait ends when they are closed.</param>
    /// <param name="isNew">Whether its client has seen nothing yet. It can then switch to another node, and is left time for that.</param>
    /// <returns>The grant, or why the transaction cannot continue.</returns>
    public async Task<(LockGrant? Grant, Failure? Failure)> AcquireAsync(
        Guid transaction,
        LockTarget target,
        TransactionResources held,
        bool isNew,
        Deadline deadline,
        CancellationToken cancellationToken
    )
    {
        var (database, isClaim) = (target.Database, target.Claim is not null);
        var behindUntil = isNew ? time.DeadlineAfter(deadline.Remaining / 2) : deadline;
        while (!held.IsClosed)
        {
            var wanted = locks.Request(transaction, target, deadline);
            held.Hold(wanted);
            var refusal = await wanted.Answer.Task.WaitAsync(cancellationToken);
            if (refusal is not null || held.IsClosed)
            {
                return (null, refusal ?? Behind);
            }

            // A claim cannot be repeated, so a claiming transaction keeps the lock while this node catches up.
            var grant = wanted.Grant!;
            var holdsUntil = isClaim ? behindUntil : behindUntil.Earlier(time.DeadlineAfter(_catchUpMax));
            if (await ReachAsync(grant.Position, holdsUntil) && (isClaim || databases.PositionOf(database) <= grant.Position.Value))
            {
                return (grant, null);
            }

            held.Hold(null);
            if (isClaim || !await ReachAsync(grant.Position, behindUntil))
            {
                break;
            }
        }

        return (null, availability.IsStopping ? NodeAvailability.Stopping : Behind);

        async ValueTask<bool> ReachAsync(LogIndex index, Deadline until)
        {
            while (position.AppliedOf(database) < index && !until.HasPassed && !held.IsClosed)
            {
                if (
                    await barrier.WaitAsync(database, new(IsStrong: false, index), until, cancellationToken) is
                    { Code: not FailureCode.Timeout }
                )
                {
                    return false;
                }
            }

            return position.AppliedOf(database) >= index;
        }
    }
}
