using DistDb.Data;
using DistDb.Data.Core;
using Microsoft.EntityFrameworkCore.ChangeTracking.Internal;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Storage;

namespace DistDb.EntityFrameworkCore.Storage;

/// <summary>
/// Runs a transaction again after a conflict, or if its node has failed. Single commands need no retries here, because
/// <see cref="DistDbConnection"/> sends them to the other nodes itself. It also finds out the result of an interrupted commit. If no node
/// can report it, the transaction is not repeated, so nothing is applied twice.
/// </summary>
/// <remarks>
/// In a transaction that the application began, only the application can repeat the earlier commands. Therefore such a transaction is not
/// retried, unless it is begun within <see cref="ExecutionStrategy.Execute"/>.
/// </remarks>
internal sealed class DistDbExecutionStrategy(ExecutionStrategyDependencies dependencies, DistDbRelationalConnection connection)
    : ExecutionStrategy(dependencies, DefaultMaxRetryCount, DefaultMaxDelay)
{
    private long _started;

    /// <summary>EF reads this while it creates the context's services, so it must not use the context.</summary>
    public override bool RetriesOnFailure =>
        base.RetriesOnFailure
        && (Current is not null || connection is { CurrentTransaction: null, CurrentAmbientTransaction: null, EnlistedTransaction: null });

    private TimeSpan TimeLimit =>
        (connection.CommandTimeout ?? (connection.DbConnection as DistDbConnection)?.DefaultTimeout) is > 0 and var seconds
            ? TimeSpan.FromSeconds(seconds)
            : TimeSpan.MaxValue;

    protected override void OnFirstExecution()
    {
        base.OnFirstExecution();
        _started = RetriesOnFailure ? TimeProvider.System.GetTimestamp() : 0;
    }

    /// <summary>
    /// After a failed <c>SaveChanges</c>, new entities have their temporary keys again, but EF still tracks them by the keys of the lost
    /// transaction. SQLite generates the same keys again, so EF would see no change, and save the temporary values in foreign keys.
    /// </summary>
    protected override void OnRetry()
    {
        var tracker = Dependencies.CurrentContext.Context.GetService<IStateManager>();
        foreach (var entry in tracker.GetEntriesForState(added: true, modified: true).ToList())
        {
            var temporary = entry
                .EntityType.GetProperties()
                .Where(p => (p.IsKey() || p.IsForeignKey()) && entry.HasTemporaryValue(p))
                .ToList();
            foreach (var foreignKey in entry.EntityType.GetForeignKeys().Where(key => key.Properties.Any(temporary.Contains)))
            {
                tracker.UpdateDependentMap(entry, foreignKey);
            }

            foreach (var key in entry.EntityType.GetKeys().Where(key => key.Properties.Any(temporary.Contains)))
            {
                tracker.UpdateIdentityMap(entry, key);
            }

            foreach (var property in temporary)
            {
                entry.SetRelationshipSnapshotValue(property, entry[property]);
            }
        }
    }

    /// <summary>After a conflict, the leader queues the statement, so a pause would not help.</summary>
    protected override TimeSpan? GetNextDelay(Exception lastException) =>
        base.GetNextDelay(lastException) is { } delay && lastException.GetBaseException() is not DistDbException { Code: ErrorCodes.Busy }
            ? delay
        : ExceptionsEncountered.Count <= MaxRetryCount ? TimeSpan.Zero
        : null;

    /// <summary>
    /// After the command timeout, the connection has already tried all nodes repeatedly, so another attempt would fail too.
    /// </summary>
    protected override bool ShouldRetryOn(Exception exception) =>
        _started != 0
        && exception is DistDbException { IsTransient: true, IsRefusedInOutage: false }
        && TimeProvider.System.GetElapsedTime(_started) < TimeLimit;
}
