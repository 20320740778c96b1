using System.Diagnostics;
using System.Globalization;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Changes;
using DistDb.Node.Database.Reads;
using DistDb.Node.Database.Writes;
using DistDb.Node.Platform;
using DistDb.Node.Replication.Consensus;
using DistDb.Node.Replication.Integrity;
using DistDb.Node.Replication.Monitoring;
using DistDb.Node.Replication.Offline;
using DistDb.Node.Replication.Writes;
using DistDb.Node.Telemetry;

namespace DistDb.Node.Replication.Reads;

/// <summary>Reads from this node's databases, with a chosen consistency. Thread safe.</summary>
internal sealed class ReadService(
    TimeSpan requestTimeout,
    long changesBytesMax,
    DatabaseSet databases,
    RaftLoop raft,
    WriteScheduler scheduler,
    ReadBarrier barrier,
    ReplicaPosition position,
    HealthMonitor health,
    DamagePolicy damage,
    TentativeCopies copies,
    NodeAvailability availability,
    NodeRuntime runtime,
    RequestMeter meter,
    RunningReads running,
    Authority authority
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
        if (limits.Caller.Client is null)
        {
            return await QueryAsync(database, statement, consistency, limits, read: null, cancellationToken);
        }

        if (authority.Check(limits.Caller, database, limits.AsOf) is { } refusal)
        {
            return new QueryResult.NotDone(refusal);
        }

        var read = running.Begin(database, statement.Sql, limits.Caller, cancellationToken);
        read.Database = authority.IdOf(database);
        QueryResult? result = null;
        try
        {
            return result = await QueryAsync(database, statement, consistency, limits, read, read.Stopped);
        }
        catch (OperationCanceledException) when (read.IsCancelled)
        {
            return result = new QueryResult.NotDone(authority.Check(limits.Caller) ?? ActivityItem.Cancellation("query"));
        }
        finally
        {
            read.Failure = result is null ? FailureCode.Cancelled : (result as QueryResult.NotDone)?.Failure.Code;
            read.IsCounted = result is not QueryResult.NotARead;
            if (result is not QueryResult.Begun)
            {
                read.Dispose();
            }
        }
    }

    private async Task<QueryResult> QueryAsync(
        string database,
        Statement statement,
        ReadConsistency consistency,
        ReadLimits limits,
        RunningReads.Read? read,
        CancellationToken cancellationToken
    )
    {
        using var span = NodeTracing.Start("query");
        read?.WaitsFor = "its node to catch up";
        var started = runtime.Time.GetTimestamp();
        var deadline = runtime.Time.DeadlineAfter(limits.Time);
        if (await barrier.WaitAsync(database, consistency, deadline, cancellationToken) is { } failure)
        {
            return new QueryResult.NotDone(failure);
        }

        // Only now, because the client may wait for a database that this node did not have yet.
        var id = authority.IdOf(database);
        read?.Database = id;
        var (copy, index, uncopied) = consistency.IsTentative
            ? await copies.LeaseAsync(database, consistency.MinIndex, deadline, cancellationToken)
            : (null, position.AppliedOf(database), null);
        if (uncopied is not null)
        {
            return new QueryResult.NotDone(uncopied);
        }

        read?.WaitsFor = null;
        var (outcome, lease) = await ReadAsync<ReadOutcome>(
            database,
            copy,
            readers => readers.QueryAsync(statement, limits with { Time = deadline.Remaining }, cancellationToken),
            refused => new ReadOutcome.Failed(refused),
            goesOn: begun => begun is ReadOutcome.RowsBegun,
            cancellationToken
        );
        var refusal = authority.Check(limits.Caller, database, limits.AsOf ?? id?.Creation);
        if (refusal is not null || outcome is null || !health.CanServe(database))
        {
            // The token or the database has ended in the meantime, or the content was found to be bad.
            (outcome as ReadOutcome.RowsBegun)?.Rest.Dispose();
            lease?.Dispose();
            return new QueryResult.NotDone(refusal ?? availability.Unavailable(database));
        }

        if (outcome is ReadOutcome.RowsRead or ReadOutcome.RowsBegun)
        {
            meter.CountRead(started);
        }

        read?.ScannedRows = outcome.ScannedRows;
        read?.Rows = ((outcome as ReadOutcome.RowsRead)?.Rows ?? (outcome as ReadOutcome.RowsBegun)?.First)?.Rows.Count ?? 0;
        return outcome switch
        {
            ReadOutcome.RowsRead { Rows: var rows } => new QueryResult.Done(index, rows),
            ReadOutcome.RowsBegun { First: var first, Rest: var rest } => new QueryResult.Begun(
                index,
                first,
                new(rest, lease!, ReadOn, () => availability.Unavailable(database), read)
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
    public async Task<ChangesResult.Gone?> FindBeyondLogAsync(ChangePosition from, CancellationToken cancellationToken)
    {
        if (from.Index <= position.Acknowledged.Value)
        {
            return null;
        }

        using var timeout = runtime.Time.DeadlineAfter(_logEndTimeout).CancelAfter(cancellationToken);
        try
        {
            var end = await raft.ReadIndexAsync(timeout.Token);
            return from.Index <= end.Value
                ? null
                : new(
                    end.Value,
                    new(
                        FailureCode.ChangesGone,
                        string.Create(
                            CultureInfo.InvariantCulture,
                            $"Entry {from.Index} is beyond the end of this cluster's log ({end}): the index "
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
        var deadline = runtime.Time.DeadlineAfter(requestTimeout);
        if (await barrier.WaitAsync(database, default, deadline, cancellationToken) is { } refusal)
        {
            return new ChangesResult.NotDone(refusal);
        }

        var (result, _) = await ReadAsync<ChangesResult>(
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
        return result is null || !health.CanServe(database) ? new ChangesResult.NotDone(availability.Unavailable(database)) : result;
    }

    /// <summary>Returns the parameters and columns of a statement without executing it.</summary>
    /// <returns>The description, or why the statement cannot be compiled or the database cannot be read.</returns>
    public async Task<ReadOutcome> DescribeAsync(string database, string sql, ReadLimits limits, CancellationToken cancellationToken)
    {
        var deadline = runtime.Time.DeadlineAfter(limits.Time);
        if (await barrier.WaitAsync(database, default, deadline, cancellationToken) is { } behind)
        {
            return new ReadOutcome.Failed(behind);
        }

        var (outcome, _) = await ReadAsync<ReadOutcome>(
            database,
            copy: null,
            readers => readers.DescribeAsync(sql, limits with { Time = deadline.Remaining }, cancellationToken),
            refused => new ReadOutcome.Failed(refused),
            goesOn: _ => false,
            cancellationToken
        );
        return outcome ?? new ReadOutcome.Failed(availability.Unavailable(database));
    }

    /// <summary>Begins a read transaction. The caller disposes the snapshot and the lease.</summary>
    /// <param name="share">The client's share of the readers; see <see cref="SharedLimit.ShareOf"/>.</param>
    public async Task<(ReadSnapshot? Snapshot, DatabaseLease? Lease, Failure? Failure)> OpenSnapshotAsync(
        string database,
        string? share,
        Deadline deadline,
        CancellationToken cancellationToken
    )
    {
        DatabaseLease? lease = null;
        try
        {
            if (await barrier.WaitAsync(database, default, deadline, cancellationToken) is { } behind)
            {
                return (null, null, behind);
            }

            lease = await databases.LeaseAsync(database, cancellationToken);
            if (lease is null)
            {
                return (null, null, DatabaseSet.NoSuchDatabase(database));
            }

            // The new connection loads the schema, which can take as long as a query.
            using var slot = await lease.Readers.EnterAsync(onlyCompiles: false, share, deadline.Remaining, cancellationToken);
            if (slot is null)
            {
                return (null, null, lease.Readers.Busy);
            }

            if (lease.Readers.BeginSnapshot(out var failure, share) is { } snapshot)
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
        catch (StorageFailedException e) when (!health.CanServe(database) || e.IsDamage)
        {
            return (null, null, OnUnreadable(database, e) ?? availability.Unavailable(database));
        }
        finally
        {
            lease?.Dispose();
        }
    }

    /// <summary>Executes or describes a statement in a read transaction, as soon as a reader's thread is free.</summary>
    /// <param name="describes">Whether to return its parameters and columns instead of executing it.</param>
    /// <param name="memory">The memory reservation for its rows.</param>
    public async Task<ReadOutcome> ReadAsync(
        ReadSnapshot snapshot,
        DatabaseLease lease,
        Statement statement,
        bool describes,
        MemoryReservation memory,
        Deadline deadline,
        CancellationToken cancellationToken
    )
    {
        try
        {
            if (!health.CanServe(lease.Name))
            {
                return new ReadOutcome.Failed(availability.Unavailable(lease.Name));
            }

            using var slot = await lease.Readers.EnterAsync(
                describes || WriteSyntax.IsWrite(statement.Sql),
                memory.Share,
                deadline.Remaining,
                cancellationToken
            );
            if (slot is null)
            {
                return new ReadOutcome.Failed(lease.Readers.Busy);
            }

            // Not on the caller's thread, which may have to serve other requests.
            return await runtime.Run(
                () =>
                    describes
                        ? snapshot.Describe(statement.Sql)
                        : snapshot.Query(statement, new(deadline.Remaining) { Memory = memory }, cancellationToken),
                cancellationToken
            );
        }
        catch (StorageFailedException e) when (lease.IsOver || !health.CanServe(lease.Name) || e.IsDamage)
        {
            if (!lease.IsOver && OnUnreadable(lease.Name, e) is { } failure)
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
    /// <param name="copy">Its tentative copy, which is never replaced during a read; null for the database itself.</param>
    /// <param name="refuse">Creates the result if the database cannot be read.</param>
    /// <param name="goesOn">Whether the result needs the database for longer.</param>
    /// <param name="cancellationToken">Cancels the wait for the database.</param>
    /// <returns>The outcome is null if the file is damaged. The lease is set if the result still needs the database.</returns>
    private async Task<(T? Outcome, DatabaseLease? Lease)> ReadAsync<T>(
        string database,
        DatabaseLease? copy,
        Func<ReadPool, Task<T>> read,
        Func<Failure, T> refuse,
        Func<T, bool> goesOn,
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
                lease = copy ?? await databases.LeaseAsync(database, cancellationToken);
                if (lease is null)
                {
                    return (refuse(DatabaseSet.NoSuchDatabase(database)), null);
                }

                var outcome = await read(lease.Readers);
                isHandedOn = goesOn(outcome);
                return (outcome, isHandedOn ? lease : null);
            }
            catch (Exception e) when (e is StorageFailedException or ObjectDisposedException && lease is { IsOver: true })
            {
                // The database was dropped or replaced during the request. Try once more with the new content.
            }
            catch (StorageFailedException e) when (!health.CanServe(database) || e.IsDamage)
            {
                return (OnUnreadable(database, e) is { } failure ? refuse(failure) : null, null);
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
            return !health.CanServe(lease.Name) ? null : batch;
        }
        catch (StorageFailedException) when (lease.IsOver)
        {
            return new([], IsLast: true, ReadPool.Dropped);
        }
        catch (StorageFailedException e) when (!health.CanServe(lease.Name) || e.IsDamage)
        {
            return OnUnreadable(lease.Name, e) is { } failure ? new([], IsLast: true, failure) : null;
        }
    }

    /// <summary>
    /// Handles damage found by a query. Returns the error for the client, or null if the file is being replaced.
    /// </summary>
    private Failure? OnUnreadable(string database, StorageFailedException e)
    {
        if (copies.OnUnreadable(e) is { } ofCopy)
        {
            return ofCopy;
        }

        if (health.CanServe(database))
        {
            if (damage.KeepsDamaged(e))
            {
                return DatabaseWriter.Damaged(e);
            }

            var reason = $"A query found damage. {databases.DescribeDamage(e)}";
            health.Update(database, h => h.MustBeReplaced(reason, runtime.Time.GetUtcNow()));
            scheduler.Repair(new(reason, database));
        }

        return null;
    }
}
