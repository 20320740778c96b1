using DistDb.Node.Cluster;
using DistDb.Node.Cluster.Consensus;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Reads;
using DistDb.Node.Engine.Changes;
using DistDb.Node.Machine;
using DistDb.Node.Raft;

namespace DistDb.Node.Requests.Reads;

/// <summary>Reads the change feeds of this node's databases for clients. Thread safe.</summary>
/// <param name="changesBytesMax">See <see cref="WriteOptions.ChangesBytesMax"/>.</param>
internal sealed class ChangeReader(
    RequestTimeouts timeouts,
    long changesBytesMax,
    DatabaseSet databases,
    RaftLoop raft,
    ReadBarrier barrier,
    ReplicaPosition position,
    ReadGuard guard
)
{
    /// <summary>
    /// The size of a batch of changes. Enough for most subscribers to receive everything new at once, and small enough for memory.
    /// </summary>
    private const long ChangesBytesAtOnce = 256 << 10;

    /// <summary>How long to wait for a majority that confirms where the log ends.</summary>
    private static readonly TimeSpan _logEndTimeout = TimeSpan.FromSeconds(1);

    /// <summary>Waits until a feed has the writes that this node has acknowledged. Returns null, or why it cannot be read.</summary>
    public ValueTask<Failure?> AdmitAsync(string database, CancellationToken cancellationToken) =>
        barrier.WaitAsync(database, default, timeouts.NewDeadline(), cancellationToken);

    /// <summary>The last entry of a database that clients of this node may know. A feed "from now" begins after it.</summary>
    public LogIndex EndOf(string database) => position.AcknowledgedOf(database);

    /// <summary>Waits until this node has applied an entry, so that clients do not see older data here than on another node.</summary>
    public Task WaitForAsync(string database, LogIndex index, CancellationToken cancellationToken) =>
        position.WaitForAsync(database, index, cancellationToken);

    /// <summary>Completes when the database may have new changes, and at once if there is no such database.</summary>
    public Task NextChanges(string database)
    {
        var next = databases.ChangeNotifier.Next(database);
        if (!databases.Names.Contains(database))
        {
            // No write would ever remove this waiter, so clients could fill the memory with invented names.
            databases.ChangeNotifier.Notify(database);
        }

        return next;
    }

    /// <summary>
    /// Checks whether a position that this node has not reached is beyond the end of the log. Such a position is from another cluster, or
    /// from before this cluster was restored.
    /// </summary>
    /// <returns>Null if the position is not beyond the end, or if that is unknown.</returns>
    public async Task<ChangesResult.Gone?> FindBeyondLogAsync(ChangePosition from, CancellationToken cancellationToken)
    {
        if (from.Index <= position.Acknowledged.Value)
        {
            return null;
        }

        using var timeout = timeouts.Time.DeadlineAfter(_logEndTimeout).CancelAfter(cancellationToken);
        try
        {
            var end = await raft.ReadIndexAsync(timeout.Token);
            return from.Index <= end.Value
                ? null
                : new(
                    end.Value,
                    new(
                        FailureCode.ChangesGone,
                        $"Entry {from.Index} is beyond the end of this cluster's log ({end}): the index "
                            + $"belongs to another cluster, or to the state before a restore. Read the tables again, "
                            + $"then continue from the index of that response (X-DistDb-Index)."
                    )
                );
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            return null;
        }
    }

    /// <summary>Reads the next changes after a position, up to the size of a batch.</summary>
    /// <param name="after">The position; not higher than the last applied entry.</param>
    public async Task<ChangesResult> ReadChangesAsync(string database, ChangePosition after, CancellationToken cancellationToken)
    {
        if (await AdmitAsync(database, cancellationToken) is { } refusal)
        {
            return new ChangesResult.NotDone(refusal);
        }

        var (result, _) = await guard.ReadAsync<ChangesResult>(
            database,
            copy: null,
            async readers =>
            {
                var reading = await readers.ReadChangesAsync(after, ChangesBytesAtOnce, cancellationToken);
                return reading.IsOff && changesBytesMax == 0 ? new ChangesResult.NotDone(ChangesOff())
                    : reading.GoneUpTo is { } oldest ? new ChangesResult.Gone(oldest, ChangesGone(database, oldest, reading.IsOff))
                    : new ChangesResult.Read(reading.Pieces);
            },
            failure => failure.Code == FailureCode.Timeout ? new ChangesResult.NotDone(failure) : new ChangesResult.NoDatabase(failure),
            goesOn: _ => false,
            cancellationToken
        );
        return result is null || !guard.CanServe(database) ? new ChangesResult.NotDone(guard.Unavailable(database)) : result;
    }

    /// <summary>Reads the times of a database's records that expire first; null if it cannot be read now.</summary>
    public async Task<OldestRecords?> ReadOldestAsync(string database)
    {
        if (await AdmitAsync(database, CancellationToken.None) is not null)
        {
            return null;
        }

        var (oldest, _) = await guard.ReadAsync(
            database,
            copy: null,
            readers => readers.ReadOldestAsync(),
            refuse: _ => null,
            goesOn: _ => false,
            CancellationToken.None
        );
        return oldest;
    }

    private static Failure ChangesOff() => new(FailureCode.Conflict, "The change feed is disabled: the nodes run with --changes-bytes 0.");

    private static Failure ChangesGone(string database, long oldest, bool isOff) =>
        new(
            FailureCode.ChangesGone,
            isOff
                ? $"The change feed of \"{database}\" is disabled by the leader's settings (--changes-bytes 0)."
                : $"Some of the requested changes are no longer available: changes of \"{database}\" are kept "
                    + $"from entry {oldest} on (--changes-bytes, --changes-age, or a purge). Read the tables again, "
                    + $"then continue from the index of that response (X-DistDb-Index)."
        );
}
