using DistDb.Data;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Storage;
using Microsoft.EntityFrameworkCore.Update;

namespace DistDb.EntityFrameworkCore.Update;

/// <summary>
/// Sends <c>SaveChanges</c> as one request if it can. If the node rejects that request, for example after a concurrency conflict, EF saves
/// the entries in a transaction. So EF itself reports the conflict, and an interceptor can suppress it.
/// </summary>
internal sealed class DistDbDatabase(
    DatabaseDependencies dependencies,
    RelationalDatabaseDependencies relationalDependencies,
    ModificationCommandBatchFactoryDependencies batchDependencies,
    RelationalCommandBuilderDependencies commandDependencies,
    IInterceptors interceptors,
    IDbContextOptions options
) : RelationalDatabase(dependencies, relationalDependencies)
{
    /// <summary>
    /// Whether EF would begin a transaction that the application does not need. Interceptors may change commands, reject their results, or
    /// wait for the commit.
    /// </summary>
    private bool MayOmitTransaction =>
        batchDependencies.CurrentContext.Context.Database.AutoTransactionBehavior == AutoTransactionBehavior.WhenNeeded
        && RelationalDependencies.Connection
            is { CurrentTransaction: null, DbConnection: DistDbConnection { Session.SendsWritesUnchanged: true } }
        && interceptors.Aggregate<IDbCommandInterceptor>() is null
        && interceptors.Aggregate<IDbTransactionInterceptor>() is null;

    private bool IsOffline => RelationalDependencies.Connection.DbConnection is DistDbConnection { IsOffline: true };

    private long? CommitCount => (RelationalDependencies.Connection.DbConnection as DistDbConnection)?.Session.CommitCount;

    public override int SaveChanges(IList<IUpdateEntry> entries)
    {
        var commitCount = CommitCount;
        try
        {
            if (CreateBatch(entries) is { } batch)
            {
                var count = RelationalDependencies.BatchExecutor.Execute([batch], RelationalDependencies.Connection);
                if (IsSaved(batch))
                {
                    return count;
                }
            }

            return base.SaveChanges(entries);
        }
        catch (Exception e) when (FollowsCommit(e, commitCount))
        {
            throw SavedButFailed(e, entries);
        }
    }

    public override async Task<int> SaveChangesAsync(IList<IUpdateEntry> entries, CancellationToken cancellationToken = default)
    {
        var commitCount = CommitCount;
        try
        {
            if (CreateBatch(entries) is { } batch)
            {
                var count = await RelationalDependencies
                    .BatchExecutor.ExecuteAsync([batch], RelationalDependencies.Connection, cancellationToken)
                    .ConfigureAwait(false);
                if (IsSaved(batch))
                {
                    return count;
                }
            }

            return await base.SaveChangesAsync(entries, cancellationToken).ConfigureAwait(false);
        }
        catch (Exception e) when (FollowsCommit(e, commitCount))
        {
            throw SavedButFailed(e, entries);
        }
    }

    private static DbUpdateException SavedButFailed(Exception error, IList<IUpdateEntry> entries)
    {
        var cause = error is DbUpdateException { InnerException: { } inner } ? inner : error;
        return new(
            "All changes were saved, but an error occurred after the commit; see the inner exception. Do not save them again: load the "
                + "entities with a new context.",
            // A logger may use DistDb too. The execution strategy would take its transient error for ours, and save the rows twice.
            cause is DistDbException
                ? new InvalidOperationException(cause.Message, cause)
                : cause,
            [.. entries]
        );
    }

    /// <summary>
    /// Whether the entries were committed before an error. That is unknown if each row has its own commit, or if the database reports an
    /// error after an interceptor may have committed a write of its own.
    /// </summary>
    private bool FollowsCommit(Exception error, long? commitCountBefore) =>
        CommitCount != commitCountBefore
        && error is not DbUpdateConcurrencyException
        && batchDependencies.CurrentContext.Context.Database.AutoTransactionBehavior != AutoTransactionBehavior.Never
        && (error.GetBaseException() is not DistDbException || interceptors.Aggregate<IDbCommandInterceptor>() is null);

    /// <summary>False if EF must use a transaction. Not on an offline connection, where it would not see the outbox.</summary>
    private bool IsSaved(SingleRequestBatch batch) => batch.IsRejected && IsOffline ? throw batch.ExplainRejection() : !batch.IsRejected;

    /// <summary>Creates one batch for all entries; null if that is not possible.</summary>
    private SingleRequestBatch? CreateBatch(IList<IUpdateEntry> entries)
    {
        var rowsMax = RelationalOptionsExtension.Extract(options).MaxBatchSize ?? SingleRequestBatch.StatementsMax;
        if (
            entries.Count > rowsMax
            || !MayOmitTransaction
            || RelationalDependencies.BatchPreparer is not DistDbCommandBatchPreparer preparer
        )
        {
            return null;
        }

        var adapter = Dependencies.UpdateAdapterFactory.Create();
        var commands = preparer.CreateSortedCommands(entries, adapter);
        ((IResettableService)preparer).ResetState();
        var batch = new SingleRequestBatch(batchDependencies, commandDependencies, new(adapter), rowsMax, IsOffline);
        return batch.TryFill(commands) ? batch : null;
    }
}
