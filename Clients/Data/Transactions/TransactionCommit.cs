using DistDb.Data.Calls;
using DistDb.Data.Core;
using DistDb.Data.Threading;

namespace DistDb.Data;

/// <summary>
/// Commits a transaction, and finds out the result if there is no response. The commit has an idempotency key, which the cluster accepts
/// for only one write. So if another write with this key is rejected, the transaction was committed; if it succeeds, the transaction can
/// never be committed (docs/design/dotnet.md). If its node has failed, the transaction is first resumed on another one, and committed with
/// the same key.
/// </summary>
/// <param name="route">The transaction's database and its nodes.</param>
/// <param name="channel">The transaction. The caller is within its <see cref="TransactionChannel.RunAsync"/>.</param>
/// <param name="mayHaveWritten">False if the transaction has only read.</param>
/// <param name="isImmediate">Whether it has had the write lock from its beginning.</param>
/// <param name="timeout">Time limit for the commit, and for each request that determines its result.</param>
internal sealed class TransactionCommit(Route route, TransactionChannel channel, bool mayHaveWritten, bool isImmediate, TimeSpan timeout)
{
    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(100);

    private readonly NumberedId _id = route.Ids.Take();
    private Answer? _answer;

    // Whether a node may have got the commit without answering it.
    private bool _mayBeDone;

    private Uri Server => channel.Place.Server;

    /// <param name="counters">The connection's counters.</param>
    /// <param name="cancellation">Cancels the wait.</param>
    /// <returns>The response to the commit; null if it was lost.</returns>
    /// <exception cref="DistDbException">The transaction was not committed, or the outcome is unknown.</exception>
    public async Task<Answer?> RunAsync(SessionCounters counters, CancellationToken cancellation)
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

    private async Task<Answer?> CommitAsync(SessionCounters counters, CancellationToken cancellation)
    {
        var first = channel.Place;
        if (await SendAsync(counters, cancellation).ConfigureAwait(false) is not { } failure)
        {
            return _answer;
        }

        if (!_mayBeDone && failure is NodeFailure)
        {
            throw Lost(failure);
        }

        try
        {
            cancellation.ThrowIfCancellationRequested();
            if (channel.Place != first)
            {
                // The resumed transaction may still have the lock, for which the next write would wait.
                await channel.RollBackAsync(cancellation).ConfigureAwait(false);
            }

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
                Server = Server,
                WriteId = _id.ToString(),
            };
        }

        throw Lost(failure);
    }

    /// <summary>Sends the commit to the transaction's node.</summary>
    /// <returns>Null if the transaction was committed; otherwise the failure of its node, after which the result may be unknown.</returns>
    /// <exception cref="DistDbException">The transaction was not committed.</exception>
    private async Task<Exception?> SendAsync(SessionCounters counters, CancellationToken cancellation)
    {
        var commit = new Call(CallKind.Commit, []) { Id = _id.ToString(), Counters = counters };
        using var limit = new TimeLimit(timeout, cancellation);
        var hasRepeated = false;
        try
        {
            while (true)
            {
                try
                {
                    var call = commit with { Transaction = channel.Place.Id };
                    _answer = await route.Cluster.TryAsync(Server, call, limit.Token).ConfigureAwait(false);
                    return null;
                }
                catch (NodeFailure e) when (e.MayHaveBeenExecuted && !hasRepeated)
                {
                    // Try once more, because only the connection may have failed. That must not delay a resumption.
                    (_mayBeDone, hasRepeated) = (true, true);
                    continue;
                }
                catch (NodeFailure e) when (TransactionChannel.IsLossOfNode(e))
                {
                    // A restarted node has also forgotten the transactions that it committed.
                    _mayBeDone |= e.MayHaveBeenExecuted || e.Code == ErrorCodes.NoSuchTransaction;
                    if (!mayHaveWritten && !isImmediate)
                    {
                        // Its reads have seen one committed state, and there is nothing else to confirm.
                        return null;
                    }

                    if (!await channel.TryResumeAsync(limit.Token).ConfigureAwait(false))
                    {
                        return e;
                    }

                    continue;
                }
                catch (NodeFailure e) when (_mayBeDone || e.Code is ErrorCodes.NoSuchTransaction or ErrorCodes.Moving or ErrorCodes.Moved)
                {
                    _mayBeDone |= e.Code == ErrorCodes.NoSuchTransaction;
                    return e;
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
        failure is NodeFailure { Code: DistDbException.Unreachable } ? channel.Explain(failure.Message)
        : failure is NodeFailure { Code: ErrorCodes.Moving or ErrorCodes.Moved }
            ? $"The database \"{route.Database}\" is being moved to another cluster."
        : $"{Server.GetLeftPart(UriPartial.Authority)} did not confirm the commit.";

    private DistDbException Lost(Exception failure) =>
        new(
            $"{Describe(failure)} The transaction was rolled back; run it again from the beginning.",
            ErrorCodes.TransactionLost,
            isTransient: true,
            DistDbOutcome.NotDone,
            failure
        )
        {
            Server = Server,
        };
}
