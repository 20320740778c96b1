using DistDb.Node.Cluster;
using DistDb.Node.Cluster.Health;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Reads;
using DistDb.Node.Engine;
using DistDb.Node.Repair.Integrity;
using DistDb.Node.Requests.Offline;

namespace DistDb.Node.Requests.Reads;

/// <summary>
/// Runs a read on a database that may be dropped, replaced or found damaged at any moment. Damage that a read finds starts the repair, so
/// that no later client gets rows from that file. Thread safe.
/// </summary>
internal sealed class ReadGuard(
    DatabaseSet databases,
    RepairCoordinator repair,
    HealthMonitor health,
    DamagePolicy damage,
    TentativeCopies copies,
    NodeAvailability availability
)
{
    /// <summary>Whether rows of a database may be given to a client now.</summary>
    /// <param name="isLocal">Whether they are for a local read, which a marked file serves too.</param>
    public bool CanServe(string database, bool isLocal = false) => isLocal ? health.CanRead(database) : health.CanServe(database);

    /// <inheritdoc cref="IAvailability.Unavailable"/>
    public Failure Unavailable(string database) => availability.Unavailable(database);

    /// <summary>
    /// Reads from a database. If the database is dropped or replaced at this moment, reads once more from the new content.
    /// </summary>
    /// <param name="copy">Its tentative copy, which is never replaced during a read; null for the database itself.</param>
    /// <param name="refuse">Creates the result if the database cannot be read.</param>
    /// <param name="goesOn">Whether the result still needs the database after the read returns.</param>
    /// <returns>The outcome is null if the file is damaged. The lease is set if the result still needs the database.</returns>
    public async ValueTask<(T? Outcome, DatabaseLease? Lease)> ReadAsync<T>(
        string database,
        DatabaseLease? copy,
        Func<ReadPool, Task<T>> read,
        Func<Failure, T?> refuse,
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
            catch (StorageFailedException e) when (!health.CanRead(database) || e.IsDamage)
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
    public RowBatch? ReadOn(DatabaseLease lease, Func<RowBatch> read)
    {
        try
        {
            var batch = read();
            return !health.CanRead(lease.Name) ? null : batch;
        }
        catch (StorageFailedException) when (lease.IsOver)
        {
            return new([], IsLast: true, ReadPool.Dropped);
        }
        catch (StorageFailedException e) when (!health.CanRead(lease.Name) || e.IsDamage)
        {
            return OnUnreadable(lease.Name, e) is { } failure ? new([], IsLast: true, failure) : null;
        }
    }

    /// <summary>
    /// Handles damage found by a query. Returns the error for the client, or null if the file is being replaced.
    /// </summary>
    public Failure? OnUnreadable(string database, StorageFailedException e)
    {
        if (copies.OnUnreadable(e) is { } ofCopy)
        {
            return ofCopy;
        }

        if (health.CanRead(database))
        {
            if (damage.KeepsDamaged(e))
            {
                return e.ToDamageFailure();
            }

            if (!e.IsOfChecksum)
            {
                repair.Condemn(new($"A query found damage. {databases.DescribeDamage(e)}", database));
            }
        }

        return null;
    }
}
