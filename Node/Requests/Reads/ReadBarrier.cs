using DistDb.Node.Cluster;
using DistDb.Node.Cluster.Consensus;
using DistDb.Node.Cluster.Health;
using DistDb.Node.Commands;
using DistDb.Node.Lanes;
using DistDb.Node.Machine;
using DistDb.Node.Machine.Platform;
using DistDb.Node.Raft;

namespace DistDb.Node.Requests.Reads;

/// <summary>
/// Makes a read wait until this node's files contain all writes that its consistency level requires. Every read for a client must pass the
/// barrier first, including queries, transactions, backups and the change feed. Thread safe.
/// </summary>
/// <param name="scheduler">May defer entries on a follower.</param>
/// <param name="position">Tracks which entries the files contain, and which entries clients may have seen.</param>
/// <param name="health">Strong reads need content that is not suspect.</param>
/// <param name="availability">Whether this node serves clients.</param>
/// <param name="readIndex">Returns an index that a majority has confirmed, as <see cref="RaftLoop.ReadIndexAsync"/>.</param>
/// <param name="findLeasedIndex">Returns such an index if this node's lease provides one immediately; otherwise null.</param>
/// <param name="leasedIndex">Waits for such an index, for a read that may use a lease.</param>
/// <param name="staleness">Returns how old data can be that includes an entry; null if that is unknown.</param>
/// <param name="waitMax">
/// How long a read waits for other nodes, regardless of its deadline, so that its client can try a different node.
/// </param>
internal sealed class ReadBarrier(
    WriteScheduler scheduler,
    ReplicaPosition position,
    HealthMonitor health,
    IAvailability availability,
    Func<CancellationToken, Task<LogIndex>> readIndex,
    Func<LogIndex?> findLeasedIndex,
    Func<CancellationToken, Task<LogIndex>> leasedIndex,
    Func<LogIndex, TimeSpan?> staleness,
    TimeSpan waitMax,
    TimeProvider time
)
{
    /// <summary>A small database arrives, or is compared, within this time. For a larger one, the client should use another node.</summary>
    private static readonly TimeSpan _copyWaitMax = TimeSpan.FromSeconds(1);

    /// <summary>Waits until a read has the given consistency. It always sees the writes that this node has acknowledged.</summary>
    /// <param name="database">The database that is read; null for all, whose health the caller must check one by one. Entries of other
    /// databases do not delay the read.</param>
    /// <returns>Null, or why the read is not possible.</returns>
    public async ValueTask<Failure?> WaitAsync(
        string? database,
        ReadConsistency consistency,
        Deadline deadline,
        CancellationToken cancellationToken
    )
    {
        // A strong read checks for a mark after its wait, because the entries that it waits for may clear the mark.
        if (await AdmitReadAsync(database, isStrong: false, deadline, cancellationToken) is { } refusal)
        {
            return refusal;
        }

        if (scheduler.FindDeferred(database) is var (deferred, until))
        {
            using var timeout = deadline.Earlier(until).CancelAfter(cancellationToken);
            await position.WaitForAsync(database, deferred, timeout.Token).SuppressThrowing();
        }

        // A node may answer a write before SQLite has committed it. So every read waits for the entries that this node has acknowledged;
        // otherwise a client could insert a row, and not find it with its next query.
        var isTooOld = !consistency.IsStrong && consistency.StalenessMax is { } max && !(staleness(position.AppliedOf(database)) <= max);
        var (isStrong, acknowledged) = (consistency.IsStrong || isTooOld, position.AcknowledgedOf(database));
        var minIndex = LogIndex.Max(consistency.MinIndex, acknowledged);
        deadline = isStrong || minIndex > acknowledged ? deadline.Earlier(time.DeadlineAfter(waitMax)) : deadline;

        // Most reads find a lease and all entries applied. They need no timer, which took about 3 % of a simple read.
        var leased = isStrong && consistency.MayUseLease ? findLeasedIndex() : null;
        var confirm = isStrong && leased is null ? (consistency.MayUseLease ? leasedIndex : readIndex) : null;
        minIndex = LogIndex.Max(minIndex, leased ?? LogIndex.Zero);
        var failure =
            confirm is not null || minIndex > position.AppliedOf(database)
                ? await ReachAsync(database, minIndex, confirm, deadline, cancellationToken)
                : null;

        // Check again, because a snapshot may have skipped the entries that the read waited for.
        failure ??= await AdmitReadAsync(database, isStrong, deadline, cancellationToken);

        // This check comes last, because the entries that the read has waited for may have raised or cleared an alarm.
        failure ??= isStrong && database is not null ? FindDifference(database) : null;
        return failure is not null && isTooOld
            ? failure with
            {
                Detail =
                    $"This node's data may be older than \"max_staleness_ms\" allows, and newer data is not available. {failure.Detail}",
            }
            : failure;
    }

    /// <summary>Why this node does not serve a database, or null. Waits a moment if a copy or a verdict is about to arrive.</summary>
    public ValueTask<Failure?> AdmitAsync(string? database, Deadline deadline, CancellationToken cancellationToken) =>
        IsWorthWaiting(database)
            ? new(WaitForFileAsync(database, deadline.Earlier(time.DeadlineAfter(_copyWaitMax)), cancellationToken))
            : new(availability.Refusal(database ?? DatabaseName.Cluster));

    /// <summary>Waits until this node has applied all committed entries, even if it serves no clients.</summary>
    /// <param name="lane">Their lane; null for all.</param>
    /// <returns>Null, or why that is not possible.</returns>
    public Task<Failure?> CatchUpAsync(string? lane, Deadline deadline, CancellationToken cancellationToken) =>
        ReachAsync(lane, LogIndex.Zero, readIndex, deadline, cancellationToken);

    /// <summary>A marked file still serves local reads, so that an operator can see what each node has.</summary>
    private ValueTask<Failure?> AdmitReadAsync(string? database, bool isStrong, Deadline deadline, CancellationToken cancellationToken) =>
        !isStrong && database is not null && health.CanRead(database)
            ? new(availability.Refusal(DatabaseName.Cluster))
            : AdmitAsync(database, deadline, cancellationToken);

    private Failure? FindDifference(string database) =>
        availability.HasAlarm(database) || !health.IsTrusted(database) ? availability.Unavailable(database) : null;

    private bool IsWorthWaiting(string? database) =>
        health.IsOutdated(database) || (database is not null && health.Of(database).Mark is not null && !availability.HasAlarm(database));

    private async Task<Failure?> WaitForFileAsync(string? database, Deadline deadline, CancellationToken cancellationToken)
    {
        using var timeout = deadline.CancelAfter(cancellationToken, availability.Stopped);
        await health.WaitForAsync(() => !IsWorthWaiting(database), timeout.Token).SuppressThrowing();
        cancellationToken.ThrowIfCancellationRequested();
        return availability.Refusal(database ?? DatabaseName.Cluster);
    }

    private async Task<Failure?> ReachAsync(
        string? lane,
        LogIndex wanted,
        Func<CancellationToken, Task<LogIndex>>? confirm,
        Deadline deadline,
        CancellationToken cancellationToken
    )
    {
        using var timeout = deadline.CancelAfter(cancellationToken, availability.Stopped);
        var isConfirmed = confirm is null;
        try
        {
            if (confirm is not null)
            {
                // Even the leader needs this. It may have been replaced without knowing it, and would then miss the writes that its
                // successor has acknowledged (thesis §6.4).
                wanted = LogIndex.Max(wanted, await confirm(timeout.Token));
                isConfirmed = true;
            }

            await position.WaitForAsync(lane, wanted, timeout.Token);
            return null;
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            return availability.Stopped.IsCancellationRequested ? NodeAvailability.Stopping
                : isConfirmed
                    ? new(
                        FailureCode.Timeout,
                        $"This node has applied the log up to {position.AppliedOf(lane)} and did not reach {wanted} in time; it may be "
                            + "applying a long write. Try again, use another node, or accept older data with the consistency \"local\"."
                    )
                : new(
                    FailureCode.NoQuorum,
                    $"An up-to-date read needs a majority of the nodes: {availability.DescribeQuorum()} To read this node's own data, "
                        + "which may be old, use the consistency \"local\"."
                );
        }
    }
}
