using System.Diagnostics;
using System.Globalization;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Changes;
using DistDb.Node.Database.Reads;
using DistDb.Node.Database.Statements;
using DistDb.Node.Database.Writes;
using DistDb.Node.Raft;
using DistDb.Node.Replication.Consensus;
using DistDb.Node.Replication.Integrity;
using DistDb.Node.Replication.Transactions;
using DistDb.Node.Replication.Writes;
using DistDb.Node.Telemetry;

namespace DistDb.Node.Replication.Reads;

/// <summary>Reads from this node's databases, with a chosen consistency. Thread safe.</summary>
internal sealed class ReadService(
    TimeSpan requestTimeout,
    long changesBytesMax,
    DatabaseSet databases,
    RaftLoop raft,
    WriteLoop writes,
    AppliedIndexWaiter applied,
    HealthMonitor health,
    DamagePolicy damage,
    NodeAvailability availability,
    StalenessTracker staleness,
    RequestMeter meter
)
{
    /// <summary>
    /// Size of a batch of changes. Enough for most followers to receive everything new at once, and small enough for memory.
    /// </summary>
    private const long ChangesBytesAtOnce = 256 << 10;

    /// <summary>How long to wait for a majority that confirms where the log ends.</summary>
    private static readonly TimeSpan _logEndTimeout = TimeSpan.FromSeconds(1);

    /// <summary>Queries one of this node's databases.</summary>
    /// <param name="consistency">How current the data must be.</param>
    /// <param name="limits">The query's limits. The time limit includes waiting, reading and sending the rows.</param>
    /// <param name="cancellationToken">Cancels the query, even while its rows are sent.</param>
    public async Task<QueryResult> QueryAsync(
        string database,
        Statement statement,
        ReadConsistency consistency,
        ReadLimits limits,
        CancellationToken cancellationToken
    )
    {
        using var span = NodeTracing.Start("query");
        var started = Stopwatch.GetTimestamp();
        var deadline = Deadline.After(limits.Time);
        if (availability.Refusal() is { } refusal)
        {
            return new QueryResult.NotDone(refusal);
        }

        await writes.Pacer.CatchUpAsync().ConfigureAwait(false);
        var isTooOld = consistency.StalenessMax is { } max && !(staleness.Measure(raft.MajorityContact) <= max);
        var (isStrong, minIndex) = (consistency.IsStrong || isTooOld, LogIndex.Max(consistency.MinIndex, applied.Answered));

        // Only the commit of an answered write is worth a long wait. If this node is cut off, its client must be able to try another one.
        var waitEnd = isStrong || minIndex > applied.Answered ? deadline.Earlier(Deadline.After(requestTimeout)) : deadline;
        if (isStrong && await WaitUntilTrustedAsync(waitEnd, cancellationToken).ConfigureAwait(false) is { } distrust)
        {
            return new QueryResult.NotDone(distrust);
        }

        if (
            (isStrong || minIndex > applied.Index)
            && await WaitForFreshnessAsync(isStrong, minIndex, waitEnd, cancellationToken).ConfigureAwait(false) is { } failure
        )
        {
            return new QueryResult.NotDone(
                consistency.IsStrong || !isTooOld
                    ? failure
                    : failure with
                    {
                        Detail =
                            $"This node's data may be older than \"max_staleness_ms\" allows, and newer data is not available. "
                            + failure.Detail,
                    }
            );
        }

        var index = applied.Index;
        var (outcome, lease) = await ReadAsync<ReadOutcome>(
                database,
                readers => readers.QueryAsync(statement, limits with { Time = deadline.Remaining }, cancellationToken),
                refused => new ReadOutcome.Failed(refused),
                goesOn: read => read is ReadOutcome.RowsBegun,
                deadline,
                cancellationToken
            )
            .ConfigureAwait(false);
        if (outcome is null || !health.Current.CanServe)
        {
            // The content was found to be bad in the meantime.
            (outcome as ReadOutcome.RowsBegun)?.Rest.Dispose();
            lease?.Dispose();
            return new QueryResult.NotDone(availability.Unavailable());
        }

        if (outcome is ReadOutcome.RowsRead or ReadOutcome.RowsBegun)
        {
            meter.CountRead(started);
        }

        return outcome switch
        {
            ReadOutcome.RowsRead { Rows: var rows } => new QueryResult.Done(index, rows),
            ReadOutcome.RowsBegun { First: var first, Rest: var rest } => new QueryResult.Begun(
                index,
                first,
                new(rest, lease!, ReadOn, availability.Unavailable)
            ),
            ReadOutcome.NotARead { IsSchema: var isSchema, ReturnsRows: var returnsRows } => new QueryResult.NotARead(
                isSchema,
                returnsRows
            ),
            ReadOutcome.Failed { Failure: var failed } => new QueryResult.NotDone(failed),
            _ => throw new UnreachableException(outcome.GetType().Name),
        };
    }

    /// <summary>
    /// Checks whether a position that this node has not reached is beyond the end of the log. Then it is from another cluster, or from
    /// before this one was restored.
    /// </summary>
    /// <returns>Null if it is not, or if that is unknown.</returns>
    public async Task<ChangesResult.Gone?> FindBeyondLogAsync(ChangePosition position, CancellationToken cancellationToken)
    {
        if (position.Index <= applied.Answered.Value)
        {
            return null;
        }

        using var timeout = Deadline.After(_logEndTimeout).CancelAfter(cancellationToken);
        try
        {
            var end = await raft.ReadIndexAsync(timeout.Token).ConfigureAwait(false);
            return position.Index <= end.Value
                ? null
                : new(
                    end.Value,
                    new(
                        FailureCode.ChangesGone,
                        string.Create(
                            CultureInfo.InvariantCulture,
                            $"Entry {position.Index} is beyond the end of this cluster's log ({end}): the index "
                                + $"belongs to another cluster, or to the state before a restore. Read the tables again, "
                                + $"then continue from the index of that response (X-DistDb-Index)."
                        )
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
    /// <exception cref="OperationCanceledException">Cancelled.</exception>
    public async Task<ChangesResult> ReadChangesAsync(string database, ChangePosition after, CancellationToken cancellationToken)
    {
        if (availability.Refusal() is { } refusal)
        {
            return new ChangesResult.NotDone(refusal);
        }

        await writes.Pacer.CatchUpAsync().ConfigureAwait(false);
        var (result, _) = await ReadAsync<ChangesResult>(
                database,
                async readers =>
                {
                    var reading = await readers.ReadChangesAsync(after, ChangesBytesAtOnce, cancellationToken).ConfigureAwait(false);
                    return reading.IsOff && changesBytesMax == 0 ? new ChangesResult.NotDone(ChangesOff())
                        : reading.GoneUpTo is { } oldest ? new ChangesResult.Gone(oldest, ChangesGone(database, oldest, reading.IsOff))
                        : new ChangesResult.Read(reading.Pieces);
                },
                failure => failure.Code == FailureCode.Timeout ? new ChangesResult.NotDone(failure) : new ChangesResult.NoDatabase(failure),
                goesOn: _ => false,
                Deadline.After(requestTimeout),
                cancellationToken
            )
            .ConfigureAwait(false);
        return result is null || !health.Current.CanServe ? new ChangesResult.NotDone(availability.Unavailable()) : result;
    }

    /// <summary>Returns the parameters and columns of a statement without executing it.</summary>
    /// <returns>Null and the reason if the statement cannot be prepared or the database does not exist.</returns>
    public async Task<(StatementDescription? Description, Failure? Failure)> DescribeAsync(
        string database,
        string sql,
        Deadline deadline,
        CancellationToken cancellationToken
    )
    {
        var (snapshot, lease, failure) = await OpenSnapshotAsync(database, deadline, cancellationToken).ConfigureAwait(false);
        if (failure is not null)
        {
            return (null, failure);
        }

        using (lease)
        using (snapshot)
        {
            return (snapshot!.Describe(sql, out failure), failure);
        }
    }

    public async Task<(ReadSnapshot? Snapshot, DatabaseLease? Lease, Failure? Failure)> OpenSnapshotAsync(
        string database,
        Deadline deadline,
        CancellationToken cancellationToken
    )
    {
        DatabaseLease? lease = null;
        try
        {
            if (!health.Current.CanServe)
            {
                return (null, null, availability.Unavailable());
            }

            if (await CatchUpAsync(isStrong: false, deadline, cancellationToken).ConfigureAwait(false) is { } behind)
            {
                return (null, null, behind);
            }

            (lease, var refusal) = await LeaseAsync(database, deadline, cancellationToken).ConfigureAwait(false);
            if (lease is null)
            {
                return (null, null, refusal);
            }

            if (lease.Readers.BeginSnapshot(out var failure) is { } snapshot)
            {
                var kept = lease;
                lease = null;
                return (snapshot, kept, null);
            }

            return (null, null, failure);
        }
        catch (ObjectDisposedException) when (lease is { IsOver: true })
        {
            return (
                null,
                null,
                new(FailureCode.Overloaded, "The database was dropped or replaced during the request. Nothing was done; try again.")
            );
        }
        catch (StorageFailedException e) when (!health.Current.CanServe || e.IsDamage)
        {
            return (null, null, OnUnreadable(e) ?? availability.Unavailable());
        }
        finally
        {
            lease?.Dispose();
        }
    }

    public async Task<ReadOutcome> ReadAsync(
        Transaction transaction,
        ReadSnapshot snapshot,
        DatabaseLease lease,
        Statement statement,
        Deadline deadline,
        CancellationToken cancellationToken
    )
    {
        try
        {
            if (!health.Current.CanServe)
            {
                return new ReadOutcome.Failed(availability.Unavailable());
            }

            // Not on the caller's thread, which may have to serve other requests.
            var outcome = await Task.Run(() => snapshot.Query(statement, new(deadline.Remaining), cancellationToken), cancellationToken)
                .ConfigureAwait(false);
            if (outcome is ReadOutcome.RowsRead)
            {
                transaction.NoteRead();
            }

            return outcome;
        }
        catch (StorageFailedException e) when (lease.IsOver || !health.Current.CanServe || e.IsDamage)
        {
            if (!lease.IsOver && OnUnreadable(e) is { } failure)
            {
                return new ReadOutcome.Failed(failure);
            }

            return new ReadOutcome.Failed(
                new(
                    FailureCode.TransactionLost,
                    "The data that the transaction was reading is no longer available. The transaction has ended; begin it again."
                )
            );
        }
    }

    /// <summary>Waits until this node's files have all writes that it has answered. Returns null, or why that is not possible.</summary>
    /// <param name="isStrong">Whether they must also have the writes that other nodes have answered, and not be in doubt.</param>
    public async Task<Failure?> CatchUpAsync(bool isStrong, Deadline deadline, CancellationToken cancellationToken)
    {
        await writes.Pacer.CatchUpAsync().ConfigureAwait(false);
        return (isStrong ? await WaitUntilTrustedAsync(deadline, cancellationToken).ConfigureAwait(false) : null)
            ?? await WaitForFreshnessAsync(isStrong, applied.Answered, deadline, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Waits until this node is as up to date as requested. Returns null, or why that is not possible.</summary>
    public async Task<Failure?> WaitForFreshnessAsync(
        bool isStrong,
        LogIndex minIndex,
        Deadline deadline,
        CancellationToken cancellationToken
    )
    {
        using var timeout = availability.Limit(deadline, cancellationToken);
        var wanted = minIndex;
        var isConfirmed = !isStrong;
        try
        {
            if (isStrong)
            {
                wanted = LogIndex.Max(wanted, await raft.ReadIndexAsync(timeout.Token).ConfigureAwait(false));
                isConfirmed = true;
            }

            await applied.WaitForAsync(wanted, timeout.Token).ConfigureAwait(false);
            return null;
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            return availability.IsStopping ? NodeAvailability.Stopping
                : isConfirmed ? BehindFailure(wanted)
                : new(
                    FailureCode.NoQuorum,
                    $"A strong read needs a majority of nodes: {availability.DescribeQuorum()} Use consistency "
                        + "\"local\" to read what this node has."
                );
        }
    }

    /// <summary>Keeps a database open for reading. Returns null and the reason if that is not possible.</summary>
    private async Task<(DatabaseLease? Lease, Failure? Failure)> LeaseAsync(
        string database,
        Deadline deadline,
        CancellationToken cancellationToken
    )
    {
        // The newest rows of the query history are committed between two writes, and a write can take long.
        using var timeout = database == DatabaseName.HistoryQuery.Value ? deadline.CancelAfter(cancellationToken) : null;
        try
        {
            var lease = await databases.LeaseAsync(database, timeout?.Token ?? cancellationToken).ConfigureAwait(false);
            return (lease, lease is null ? DatabaseSet.NoSuchDatabase(database) : null);
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            var detail = "The query exceeded its time limit while it waited for the newest rows of the history. Try again in a moment.";
            return (null, new(FailureCode.Timeout, detail));
        }
    }

    /// <summary>Waits until this node's content is not in doubt. Returns null, or why it is not.</summary>
    private async Task<Failure?> WaitUntilTrustedAsync(Deadline deadline, CancellationToken cancellationToken)
    {
        if (health.Current.IsTrusted)
        {
            return null;
        }

        using var timeout = availability.Limit(deadline, cancellationToken);
        try
        {
            await health.WaitForAsync(h => h.IsTrusted || !h.CanServe, timeout.Token).ConfigureAwait(false);
            return health.Current.CanServe ? null : availability.Unavailable();
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            return availability.IsStopping ? NodeAvailability.Stopping
                : !health.Current.CanServe ? availability.Unavailable()
                : new(
                    FailureCode.NoQuorum,
                    health.Current.IsDisputed
                        ? "Nodes disagree about the result of a log entry, and no majority confirmed this node's "
                            + "result in time; see \"repair\" in GET /status of the other nodes. Use consistency "
                            + "\"local\" to read this node's data."
                        : "A verification found that this node's data differs from the majority's; see \"verification\" in GET /status. "
                            + "Use another node, and run distdb verify --repair."
                );
        }
    }

    private Failure BehindFailure(LogIndex wanted) =>
        new(
            FailureCode.Timeout,
            $"This node has applied the log up to {applied.Index} and did not reach {wanted} in time. Try again, or use another node."
        );

    private static Failure ChangesOff() => new(FailureCode.Conflict, "The change feed is disabled: the nodes run with --changes-bytes 0.");

    private static Failure ChangesGone(string database, long oldest, bool isOff) =>
        new(
            FailureCode.ChangesGone,
            isOff
                ? $"The change feed of \"{database}\" is disabled by the leader's settings (--changes-bytes 0)."
                : string.Create(
                    CultureInfo.InvariantCulture,
                    $"Some of the requested changes are no longer available: changes of \"{database}\" are kept "
                        + $"from entry {oldest} on (--changes-bytes). Read the tables again, then continue from the index of "
                        + $"that response (X-DistDb-Index)."
                )
        );

    /// <summary>
    /// Reads from a database. If the database is dropped or replaced at this moment, reads once more from the new content.
    /// </summary>
    /// <param name="refuse">Creates the result if the database cannot be read.</param>
    /// <param name="goesOn">Whether the result needs the database for longer.</param>
    /// <param name="deadline">Limits the wait for the query history.</param>
    /// <param name="cancellationToken">Cancels the wait for the database.</param>
    /// <returns>The outcome is null if the file is damaged. The lease is set if the result still needs the database.</returns>
    private async Task<(T? Outcome, DatabaseLease? Lease)> ReadAsync<T>(
        string database,
        Func<ReadPool, Task<T>> read,
        Func<Failure, T> refuse,
        Func<T, bool> goesOn,
        Deadline deadline,
        CancellationToken cancellationToken
    )
        where T : class
    {
        while (true)
        {
            DatabaseLease? lease = null;
            var isHandedOn = false;
            try
            {
                (lease, var refusal) = await LeaseAsync(database, deadline, cancellationToken).ConfigureAwait(false);
                if (lease is null)
                {
                    return (refuse(refusal!), null);
                }

                var outcome = await read(lease.Readers).ConfigureAwait(false);
                isHandedOn = goesOn(outcome);
                return (outcome, isHandedOn ? lease : null);
            }
            catch (Exception e) when (e is StorageFailedException or ObjectDisposedException && lease is { IsOver: true })
            {
                // The database was dropped or replaced during the request. Try once more with the new content.
            }
            catch (StorageFailedException e) when (!health.Current.CanServe || e.IsDamage)
            {
                return (OnUnreadable(e) is { } failure ? refuse(failure) : null, null);
            }
            finally
            {
                if (!isHandedOn)
                {
                    lease?.Dispose();
                }
            }
        }
    }

    /// <summary>Reads the next rows of a query. Returns null if the content was found to be bad.</summary>
    private RowBatch? ReadOn(DatabaseLease lease, Func<RowBatch> read)
    {
        try
        {
            var batch = read();
            return !health.Current.CanServe ? null : batch;
        }
        catch (StorageFailedException) when (lease.IsOver)
        {
            return new([], IsLast: true, ReadPool.Dropped);
        }
        catch (StorageFailedException e) when (!health.Current.CanServe || e.IsDamage)
        {
            return OnUnreadable(e) is { } failure ? new([], IsLast: true, failure) : null;
        }
    }

    /// <summary>
    /// Handles damage found by a query. Returns the error for the client, or null if this node's files are being replaced.
    /// </summary>
    private Failure? OnUnreadable(StorageFailedException e)
    {
        if (health.Current.CanServe)
        {
            if (damage.KeepsDamaged(e))
            {
                return DatabaseWriter.Damaged(e);
            }

            var reason = $"A query found damage. {databases.DescribeDamage(e)}";
            health.Update(h => h.MustBeReplaced(reason, DateTimeOffset.UtcNow));
            writes.DiscardDatabase(reason, databases.NameOf(e.Path));
        }

        return null;
    }
}
