using DistDb.Data.Calls;
using DistDb.Data.Core;
using DistDb.Data.Threading;

namespace DistDb.Data;

/// <summary>
/// Commits a transaction, and finds out the result if there is no response. The commit has an idempotency key, which the cluster accepts
/// for only one write. So if another write with this key is rejected, the transaction was committed; if it succeeds, the transaction can
/// never be committed (ADR 20).
/// </summary>
/// <param name="route">The transaction's database and its nodes.</param>
/// <param name="server">The transaction's node.</param>
/// <param name="transaction">The transaction's id.</param>
/// <param name="mayHaveWritten">False if the transaction has only read.</param>
/// <param name="timeout">Time limit for the commit, and for each request that determines its result.</param>
internal sealed class TransactionCommit(Route route, Uri server, string transaction, bool mayHaveWritten, TimeSpan timeout)
{
    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(100);

    private readonly NumberedId _id = route.Ids.Take();
    private SessionCounters? _committedCounters;

    /// <param name="counters">The connection's counters.</param>
    /// <param name="cancellation">Cancels the wait.</param>
    /// <returns>The counters after the commit; null if its response was lost.</returns>
    /// <exception cref="DistDbException">The transaction was not committed, or the outcome is unknown.</exception>
    public async Task<SessionCounters?> RunAsync(SessionCounters counters, CancellationToken cancellation)
    {
        try
        {
            var committed = await CommitAsync(counters, cancellation).ConfigureAwait(false);
            route.Ids.Release(_id);
            return committed;
        }
        catch (DistDbException e)
        {
            route.Ids.Release(_id, e);
            throw;
        }
    }

    private async Task<SessionCounters?> CommitAsync(SessionCounters counters, CancellationToken cancellation)
    {
        if (await SendAsync(counters, cancellation).ConfigureAwait(false) is not { } failure)
        {
            return _committedCounters;
        }

        try
        {
            cancellation.ThrowIfCancellationRequested();
            if (mayHaveWritten && await WasCommittedAsync(cancellation).ConfigureAwait(false))
            {
                return null;
            }
        }
        catch (Exception e) when (e is DistDbException or OperationCanceledException)
        {
            throw new DistDbException(
                $"{Describe(failure)} The outcome is unknown: the transaction was committed or rolled back. Check before you run it again.",
                ErrorCodes.OutcomeUnknown,
                isTransient: false,
                DistDbOutcome.Unknown,
                e
            )
            {
                Server = server,
                WriteId = _id.ToString(),
            };
        }

        throw Lost(failure);
    }

    /// <summary>Sends the commit to the transaction's node.</summary>
    /// <returns>Null if the transaction was committed; otherwise the failure after which the result is unknown.</returns>
    /// <exception cref="DistDbException">The transaction was not committed.</exception>
    private async Task<Exception?> SendAsync(SessionCounters counters, CancellationToken cancellation)
    {
        var commit = new Call(CallKind.Commit, [])
        {
            Transaction = transaction,
            Id = _id.ToString(),
            Counters = counters,
        };
        using var limit = new TimeLimit(timeout, cancellation);
        var mayBeDone = false;
        try
        {
            while (true)
            {
                try
                {
                    _committedCounters = (await route.Cluster.TryAsync(server, commit, limit.Token).ConfigureAwait(false)).Counters;
                    return null;
                }
                catch (NodeFailure e) when (mayBeDone || e.Code == ErrorCodes.NoSuchTransaction)
                {
                    // A restarted node has also forgotten the transactions that it committed.
                    return e;
                }
                catch (NodeFailure e) when (e.MayHaveBeenExecuted)
                {
                    // Try once more, because only the connection may have failed.
                    mayBeDone = true;
                }
                catch (NodeFailure e) when (e.Code is DistDbException.Unreachable or ErrorCodes.Moving or ErrorCodes.Moved)
                {
                    throw Lost(e);
                }
                catch (NodeFailure e)
                {
                    if (
                        e.TransactionState == "rolled_back"
                        || !(e.IsRetryable || e is { TransactionState: "open", Code: ErrorCodes.Timeout })
                    )
                    {
                        throw Cluster.Explain(new(timeout), e, mayBeDone: false);
                    }
                }

                await Blocking.Delay(_pause, limit.Token).ConfigureAwait(false);
            }
        }
        catch (OperationCanceledException e)
        {
            return e;
        }
    }

    /// <summary>Sends a write without changes that has the commit's key, to any node.</summary>
    private async Task<bool> WasCommittedAsync(CancellationToken cancellation)
    {
        var write = Cluster.KeyTombstone(route.Database, _id.ToString());
        try
        {
            await route.SendAsync(write, timeout, cancellation, waitsForLock: true).ConfigureAwait(false);
            return false;
        }
        catch (DistDbException e) when (e.Code == ErrorCodes.IdReused)
        {
            // Later reads must see the transaction. The index of a strong read is at least that of the commit.
            await route.CatchUpAsync(timeout, cancellation).ConfigureAwait(false);
            return true;
        }
    }

    private string Describe(Exception failure) =>
        failure is NodeFailure { Code: DistDbException.Unreachable } ? failure.Message
        : failure is NodeFailure { Code: ErrorCodes.Moving or ErrorCodes.Moved }
            ? $"The database \"{route.Database}\" is being moved to another cluster."
        : $"{server.GetLeftPart(UriPartial.Authority)} did not confirm the commit.";

    private DistDbException Lost(Exception failure) =>
        new(
            $"{Describe(failure)} The transaction was rolled back; run it again from the beginning.",
            ErrorCodes.TransactionLost,
            isTransient: true,
            DistDbOutcome.NotDone,
            failure
        )
        {
            Server = server,
        };
}
