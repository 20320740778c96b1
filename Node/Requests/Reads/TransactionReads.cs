using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Reads;
using DistDb.Node.Engine;
using DistDb.Node.Machine;
using DistDb.Node.Machine.Platform;

namespace DistDb.Node.Requests.Reads;

/// <summary>A read transaction, with the lease that keeps its database open.</summary>
internal sealed record OpenSnapshot(ReadSnapshot Snapshot, DatabaseLease Lease) : IDisposable
{
    public void Dispose()
    {
        Snapshot.Dispose();
        Lease.Dispose();
    }
}

/// <summary>Serves interactive transactions that have not written yet, from a read snapshot on this node. Thread safe.</summary>
internal sealed class TransactionReads(DatabaseSet databases, ReadBarrier barrier, ReadGuard guard, NodeRuntime runtime)
{
    /// <summary>Begins a read transaction. The caller disposes it.</summary>
    /// <param name="share">The client's share of the readers; see <see cref="SharedLimit.ShareOf"/>.</param>
    public async Task<(OpenSnapshot? Snapshot, Failure? Failure)> OpenSnapshotAsync(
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
                return (null, behind);
            }

            lease = await databases.LeaseAsync(database, cancellationToken);
            if (lease is null)
            {
                return (null, DatabaseSet.NoSuchDatabase(database));
            }

            // The new connection loads the schema, which can take as long as a query.
            using var slot = await lease.Readers.EnterAsync(onlyCompiles: false, share, deadline.Remaining, cancellationToken);
            if (slot is null)
            {
                return (null, lease.Readers.Busy);
            }

            if (lease.Readers.BeginSnapshot(out var failure, share) is { } snapshot)
            {
                var kept = lease;
                lease = null;
                return (new(snapshot, kept), null);
            }

            return (null, failure);
        }
        catch (ObjectDisposedException) when (lease is { IsOver: true })
        {
            return (
                null,
                new(FailureCode.Overloaded, "The database was dropped or replaced during the request. Nothing was done; try again.")
            );
        }
        catch (StorageFailedException e) when (!guard.CanServe(database) || e.IsDamage)
        {
            return (null, guard.OnUnreadable(database, e) ?? guard.Unavailable(database));
        }
        finally
        {
            lease?.Dispose();
        }
    }

    /// <summary>Executes or describes a statement in a read transaction, as soon as a reader's thread is free.</summary>
    /// <param name="describes">Whether to return its parameters and columns instead of executing it.</param>
    public async Task<ReadOutcome> ReadAsync(
        OpenSnapshot reading,
        Statement statement,
        bool describes,
        Caller caller,
        MemoryReservation memory,
        Deadline deadline,
        CancellationToken cancellationToken
    )
    {
        var (snapshot, lease) = reading;
        try
        {
            if (!guard.CanServe(lease.Name))
            {
                return new ReadOutcome.Failed(guard.Unavailable(lease.Name));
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

            // Do not run on the caller's thread, which may have to serve other requests.
            return await runtime.Run(
                () =>
                    describes
                        ? snapshot.Describe(statement.Sql)
                        : snapshot.Query(statement, new(deadline.Remaining) { Memory = memory, Caller = caller }, cancellationToken),
                cancellationToken
            );
        }
        catch (StorageFailedException e) when (lease.IsOver || !guard.CanServe(lease.Name) || e.IsDamage)
        {
            if (!lease.IsOver && guard.OnUnreadable(lease.Name, e) is { } failure)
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
}
