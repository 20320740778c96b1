using System.Data;
using System.Data.Common;
using DistDb.Data.Core;

namespace DistDb.Data;

/// <summary>
/// A transaction. It is committed when <see cref="CommitAsync"/> returns; otherwise it has no effect. It begins with its first command,
/// whose node manages it. If that node fails or the leader changes, the transaction is lost, and commands throw a transient
/// <see cref="DistDbException"/>: run the whole transaction again. Statements in a transaction are never retried. The node rolls the
/// transaction back after five seconds without a request (<c>--transaction-idle</c>).
/// </summary>
public sealed class DistDbTransaction : DbTransaction
{
    /// <summary>Timeout for a rollback. If it expires, the node rolls back the idle transaction later.</summary>
    private static readonly TimeSpan _rollbackTimeout = TimeSpan.FromSeconds(2);

    /// <summary>
    /// The leader executes the statements again for the commit, and then a follower. Each may need three times as long as at first.
    /// </summary>
    private const int CommitTimeFactor = 6;

    private readonly Cluster _cluster;
    private readonly DistDbTransactionOptions _options;
    private readonly string _database;

    // Its node and its path there; null until its first command.
    private (Uri Server, string Path)? _place;
    private TimeSpan _statementsTime;
    private bool _mayHaveWritten;
    private DistDbConnection? _connection;
    private DistDbException? _loss;

    internal DistDbTransaction(DistDbConnection connection, DistDbTransactionOptions options) =>
        (_connection, _cluster, _options, _database) = (connection, connection.Cluster, options, connection.Database);

    /// <summary>Always <see cref="IsolationLevel.Serializable"/>.</summary>
    public override IsolationLevel IsolationLevel => IsolationLevel.Serializable;

    /// <inheritdoc/>
    public override bool SupportsSavepoints => true;

    /// <summary>The connection; null after the transaction has ended.</summary>
    public new DistDbConnection? Connection => _connection;

    /// <inheritdoc/>
    protected override DbConnection? DbConnection => _connection;

    /// <inheritdoc cref="CommitAsync"/>
    public override void Commit() => CommitAsync(CancellationToken.None).GetAwaiter().GetResult();

    /// <summary>
    /// Commits the transaction. If its node fails or does not respond, the result is requested from any node, which can take the
    /// connection's timeout again.
    /// </summary>
    /// <exception cref="DistDbException">The commit failed, or its <see cref="DistDbException.Outcome"/> is unknown because the cluster is
    /// unavailable. The transaction has ended in both cases.</exception>
    public override async Task CommitAsync(CancellationToken cancellationToken = default)
    {
        ThrowIfOver();
        var connection = _connection!;
        var timeout = DistDbConnection.ToTimeout(connection.DefaultTimeout);
        timeout += timeout == Timeout.InfiniteTimeSpan ? TimeSpan.Zero : CommitTimeFactor * _statementsTime;
        try
        {
            if (_place is var (server, path))
            {
                var counters = await new TransactionCommit(_cluster, server, path, _database, _mayHaveWritten, timeout)
                    .RunAsync(connection.Counters, cancellationToken)
                    .ConfigureAwait(false);

                // The rows of a concurrent transaction may have got other ids than at first.
                connection.Record(
                    counters
                        ?? (_options.Mode == DistDbTransactionMode.Immediate ? null : connection.Counters with { LastInsertRowid = null })
                );
                connection.ConflictCount = 0;
            }
        }
        catch (DistDbException e) when (e.Code == "busy")
        {
            connection.ConflictCount++;
            throw;
        }
        catch (DistDbException e) when (e.Code == "constraint")
        {
            // After a violation of a deferred foreign key, the node keeps the transaction open, which would block other writes.
            await SendRollbackAsync(CancellationToken.None).ConfigureAwait(false);
            throw;
        }
        finally
        {
            End();
        }
    }

    /// <inheritdoc cref="RollbackAsync(CancellationToken)"/>
    public override void Rollback() => RollbackAsync(CancellationToken.None).GetAwaiter().GetResult();

    /// <summary>Rolls back the transaction.</summary>
    public override async Task RollbackAsync(CancellationToken cancellationToken = default)
    {
        _ = _connection ?? throw Completed();
        await UndoAsync(cancellationToken).ConfigureAwait(false);
        End();
    }

    /// <inheritdoc cref="SaveAsync"/>
    public override void Save(string savepointName) => SaveAsync(savepointName).GetAwaiter().GetResult();

    /// <summary>Creates a savepoint for <see cref="RollbackAsync(string, CancellationToken)"/>.</summary>
    public override Task SaveAsync(string savepointName, CancellationToken cancellationToken = default) =>
        RunAsync("SAVEPOINT " + Quote(savepointName), cancellationToken);

    /// <inheritdoc cref="RollbackAsync(string, CancellationToken)"/>
    public override void Rollback(string savepointName) => RollbackAsync(savepointName).GetAwaiter().GetResult();

    /// <summary>Rolls back to a savepoint. The savepoint remains.</summary>
    public override Task RollbackAsync(string savepointName, CancellationToken cancellationToken = default) =>
        RunAsync("ROLLBACK TO " + Quote(savepointName), cancellationToken);

    /// <inheritdoc cref="ReleaseAsync"/>
    public override void Release(string savepointName) => ReleaseAsync(savepointName).GetAwaiter().GetResult();

    /// <summary>Releases a savepoint. The changes since then remain part of the transaction.</summary>
    public override Task ReleaseAsync(string savepointName, CancellationToken cancellationToken = default) =>
        RunAsync("RELEASE " + Quote(savepointName), cancellationToken);

    /// <inheritdoc/>
    public override async ValueTask DisposeAsync()
    {
        if (_connection is not null)
        {
            await UndoAsync(CancellationToken.None).ConfigureAwait(false);
            End();
        }

        await base.DisposeAsync().ConfigureAwait(false);
    }

    /// <inheritdoc/>
    protected override void Dispose(bool disposing)
    {
        if (disposing && _connection is not null)
        {
            UndoAsync(CancellationToken.None).GetAwaiter().GetResult();
            End();
        }

        base.Dispose(disposing);
    }

    /// <summary>Executes statements on the transaction's node, up to the first that fails.</summary>
    /// <exception cref="DistDbException">A statement failed, and the transaction continues without it; or the transaction is
    /// lost.</exception>
    internal async Task<IReadOnlyList<StatementResult>> RunAsync(
        IReadOnlyList<BoundStatement> statements,
        TimeSpan timeout,
        CancellationToken cancellation
    )
    {
        ThrowIfOver();
        _mayHaveWritten |= _options.Mode != DistDbTransactionMode.ReadOnly && statements.Any(statement => !statement.IsKnownRead);
        var started = TimeProvider.System.GetTimestamp();
        try
        {
            var answer = await (
                _place is { } place
                    ? ContinueAsync(place, statements, timeout, cancellation)
                    : BeginAsync(statements, timeout, cancellation)
            ).ConfigureAwait(false);
            _connection?.Record(answer.Counters);
            return answer.Results;
        }
        catch (DistDbException e)
        {
            _connection?.Record(e.Counters);
            _connection?.ConflictCount += e.Code == "busy" ? 1 : 0;
            throw;
        }
        finally
        {
            _statementsTime += TimeProvider.System.GetElapsedTime(started);
        }
    }

    private async Task<Answer> ContinueAsync(
        (Uri Server, string Path) place,
        IReadOnlyList<BoundStatement> statements,
        TimeSpan timeout,
        CancellationToken cancellation
    )
    {
        var timeoutMs = timeout == Timeout.InfiniteTimeSpan ? int.MaxValue : (int)timeout.TotalMilliseconds;
        var step = Step(place.Path, RequestJson.Steps(statements, _connection!.Counters, timeoutMs), timeout);
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        if (timeout != Timeout.InfiniteTimeSpan)
        {
            limit.CancelAfter(Cluster.WithGrace(timeout));
        }

        try
        {
            return await _cluster.TryAsync(place.Server, step, left: null, AnswerReader.ReadAllAsync, limit.Token).ConfigureAwait(false);
        }
        catch (NodeFailure e) when (e.Code != DistDbException.Unreachable)
        {
            var failure = Cluster.Explain(step, e, mayBeDone: false);
            if (e.TransactionState is not (null or "open") || e.Code is "no_such_transaction" or "internal")
            {
                _loss = failure;
            }

            throw failure;
        }
        catch (Exception e) when (e is NodeFailure or OperationCanceledException)
        {
            // The node may have executed the statements. Do not retry; without a commit they have no effect.
            var why = e is NodeFailure ? e.Message : $"{place.Server.GetLeftPart(UriPartial.Authority)} did not respond in time.";
            _loss = new(
                $"{why} The transaction was rolled back; run it again from the beginning.",
                "transaction_lost",
                isTransient: true,
                DistDbOutcome.NotDone,
                e
            )
            {
                Server = place.Server,
            };
            await SendRollbackAsync(CancellationToken.None).ConfigureAwait(false);
            cancellation.ThrowIfCancellationRequested();
            throw _loss;
        }
    }

    /// <summary>
    /// Begins the transaction with its first statements. If they change the schema, it begins at the master, because libraries that create
    /// their tables in a transaction do not know it.
    /// </summary>
    private async Task<Answer> BeginAsync(IReadOnlyList<BoundStatement> statements, TimeSpan timeout, CancellationToken cancellation)
    {
        // The others read on the leader, which has all entries. So does a concurrent one, unless its token may only read.
        var (minIndex, counters) = (_options.Mode == DistDbTransactionMode.Immediate ? 0 : _cluster.Index, _connection!.Counters);

        // Safe to repeat: if the response is lost, the node rolls back the idle transaction.
        var request = new ServerRequest("/transactions")
        {
            Body = timeoutMs => RequestJson.Begin(_database, _options, minIndex, statements, counters, timeoutMs),
            MayWrite = false,
            WaitsForTurn = true,
            Timeout = timeout,
        };
        try
        {
            return await _cluster.SendAsync(request, ReadBeginAsync, cancellation).ConfigureAwait(false);
        }
        catch (DistDbException e) when (e.OpenTransaction is { } path)
        {
            _place = (e.Server!, path);
            throw;
        }
        catch (DistDbException e) when (e is { Code: "too_large" or "bad_request", Statement: null })
        {
            // The request was rejected as a whole, so the next command can begin the transaction.
            throw;
        }
        catch (Exception e) when (e is DistDbException or OperationCanceledException)
        {
            _loss =
                e as DistDbException
                ?? new(
                    "The first command was cancelled. The transaction was rolled back; run it again from the beginning.",
                    "transaction_lost",
                    isTransient: true,
                    DistDbOutcome.NotDone,
                    e
                );
            await SendRollbackAsync(CancellationToken.None).ConfigureAwait(false);
            if (_loss.Code == "timeout" && minIndex > 0)
            {
                await _cluster.CheckIndexAsync(_database, cancellation).ConfigureAwait(false);
            }

            throw;
        }
    }

    private Task<Answer> ReadBeginAsync(Uri node, HttpResponseMessage response, CancellationToken cancellation)
    {
        _place = (node, response.Headers.Location?.OriginalString ?? throw new FormatException("The response names no transaction."));
        return AnswerReader.ReadAllAsync(node, response, cancellation);
    }

    private async Task UndoAsync(CancellationToken cancellation)
    {
        if (_loss is null)
        {
            await SendRollbackAsync(cancellation).ConfigureAwait(false);
        }
    }

    private async Task SendRollbackAsync(CancellationToken cancellation)
    {
        if (_place is not var (server, path))
        {
            return;
        }

        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        limit.CancelAfter(_rollbackTimeout);
        try
        {
            await _cluster
                .TryAsync(
                    server,
                    Step(path, RequestJson.End("rollback"), _rollbackTimeout),
                    left: null,
                    AnswerReader.ReadAllAsync,
                    limit.Token
                )
                .ConfigureAwait(false);
        }
        catch (Exception e) when (e is NodeFailure || (e is OperationCanceledException && !cancellation.IsCancellationRequested))
        {
            // If the rollback does not reach the node, the transaction expires there.
        }
    }

    private Task<IReadOnlyList<StatementResult>> RunAsync(string sql, CancellationToken cancellation) =>
        RunAsync([new(sql, [])], DistDbConnection.ToTimeout((_connection ?? throw Completed()).DefaultTimeout), cancellation);

    private static ServerRequest Step(string path, ReadOnlyMemory<byte> body, TimeSpan timeout) =>
        new(path)
        {
            Body = _ => body,
            MayWrite = true,
            Timeout = timeout,
        };

    private void ThrowIfOver()
    {
        _ = _connection ?? throw Completed();
        if (_loss is { } loss)
        {
            throw new DistDbException(loss.Message, loss.Code, loss.IsTransient, loss.Outcome, loss)
            {
                Server = loss.Server,
                HttpStatus = loss.HttpStatus,
            };
        }
    }

    private void End()
    {
        if (_connection is { } connection)
        {
            connection.Transaction = null;
            _connection = null;
        }
    }

    private static InvalidOperationException Completed() => new("The transaction has ended. Begin a new one.");

    private static string Quote(string name)
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        return SqlName.Quote(name);
    }
}
