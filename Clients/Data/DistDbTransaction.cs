using System.Data;
using System.Data.Common;
using System.Text.Json;
using DistDb.Data.Core;

namespace DistDb.Data;

/// <summary>
/// A transaction. It is committed when <see cref="CommitAsync"/> returns; otherwise it has no effect. The node at which it began manages
/// it. If that node fails or the leader changes, the transaction is lost, and commands throw a transient <see cref="DistDbException"/>: run
/// the whole transaction again. Statements in a transaction are never retried. The node rolls the transaction back after five seconds
/// without a request (<c>--transaction-idle</c>).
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
    private Uri _server;
    private string _path;
    private TimeSpan _statementsTime;
    private bool _isUsed;
    private bool _mayHaveWritten;
    private DistDbConnection? _connection;
    private DistDbException? _loss;

    private DistDbTransaction(DistDbConnection connection, DistDbTransactionOptions options, (Uri Server, string Path) place)
    {
        (_connection, _cluster, _options, _database) = (connection, connection.Cluster, options, connection.Database);
        (_server, _path) = place;
    }

    /// <summary>Always <see cref="IsolationLevel.Serializable"/>.</summary>
    public override IsolationLevel IsolationLevel => IsolationLevel.Serializable;

    /// <inheritdoc/>
    public override bool SupportsSavepoints => true;

    /// <summary>The connection; null after the transaction has ended.</summary>
    public new DistDbConnection? Connection => _connection;

    /// <inheritdoc/>
    protected override DbConnection? DbConnection => _connection;

    internal static async ValueTask<DistDbTransaction> BeginAsync(
        DistDbConnection connection,
        DistDbTransactionOptions options,
        CancellationToken cancellation
    ) => connection.Transaction = new(connection, options, await SendBeginAsync(connection, options, cancellation).ConfigureAwait(false));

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
        var timeout = DistDbConnection.ToTimeout(_connection!.DefaultTimeout);
        timeout += timeout == Timeout.InfiniteTimeSpan ? TimeSpan.Zero : CommitTimeFactor * _statementsTime;
        try
        {
            await new TransactionCommit(_cluster, _server, _path, _database, _mayHaveWritten, timeout)
                .RunAsync(cancellationToken)
                .ConfigureAwait(false);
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
        var timeoutMs = timeout == Timeout.InfiniteTimeSpan ? int.MaxValue : (int)timeout.TotalMilliseconds;
        var step = Step(RequestJson.Steps(statements, _connection!.Counters, timeoutMs), timeout);
        var started = TimeProvider.System.GetTimestamp();
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        if (timeout != Timeout.InfiniteTimeSpan)
        {
            limit.CancelAfter(Cluster.WithGrace(timeout));
        }

        try
        {
            var answer = await TryAsync(step, limit.Token).ConfigureAwait(false);
            _connection?.Record(answer.Counters);
            return answer.Results;
        }
        catch (NodeFailure e) when (e.Code != DistDbException.Unreachable)
        {
            _connection?.Record(e.Counters);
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
            var why = e is NodeFailure ? e.Message : $"{_server.GetLeftPart(UriPartial.Authority)} did not respond in time.";
            _loss = new(
                $"{why} The transaction was rolled back; run it again from the beginning.",
                "transaction_lost",
                isTransient: true,
                DistDbOutcome.NotDone,
                e
            )
            {
                Server = _server,
            };
            await SendRollbackAsync(CancellationToken.None).ConfigureAwait(false);
            cancellation.ThrowIfCancellationRequested();
            throw _loss;
        }
        finally
        {
            // Even if a statement failed: those before it are part of the transaction.
            _isUsed = true;
            _statementsTime += TimeProvider.System.GetElapsedTime(started);
        }
    }

    /// <summary>
    /// Executes statements. If the first ones change the schema, the transaction begins again at the master, because libraries that create
    /// their tables in a transaction do not know it.
    /// </summary>
    private async Task<Answer> TryAsync(ServerRequest step, CancellationToken timeLimit)
    {
        try
        {
            return await _cluster.TryAsync(_server, step, left: null, AnswerReader.ReadAllAsync, timeLimit).ConfigureAwait(false);
        }
        catch (NodeFailure e) when (e.Code == "not_master" && !_isUsed && !_options.Schema)
        {
            await SendRollbackAsync(timeLimit).ConfigureAwait(false);
            (_server, _path) = await SendBeginAsync(_connection!, _options with { Schema = true }, timeLimit).ConfigureAwait(false);
            return await _cluster
                .TryAsync(_server, step with { Path = _path }, left: null, AnswerReader.ReadAllAsync, timeLimit)
                .ConfigureAwait(false);
        }
    }

    private static async Task<(Uri Server, string Path)> SendBeginAsync(
        DistDbConnection connection,
        DistDbTransactionOptions options,
        CancellationToken cancellation
    )
    {
        // An immediate transaction reads on the leader, which has all entries.
        var minIndex = options.Mode == DistDbTransactionMode.Immediate ? 0 : connection.Cluster.Index;

        // Safe to repeat: if the response is lost, the node rolls back the idle transaction.
        var request = new ServerRequest("/transactions")
        {
            Body = _ => RequestJson.Begin(connection.Database, options, minIndex),
            MayWrite = false,
            WaitsForTurn = true,
            Timeout = DistDbConnection.ToTimeout(connection.DefaultTimeout),
        };
        try
        {
            return await connection.Cluster.SendAsync(request, ReadPathAsync, cancellation).ConfigureAwait(false);
        }
        catch (DistDbException e) when (e.Code == "timeout" && minIndex > 0)
        {
            await connection.Cluster.CheckIndexAsync(connection.Database, cancellation).ConfigureAwait(false);
            throw;
        }
    }

    private static async Task<(Uri Server, string Path)> ReadPathAsync(
        Uri node,
        HttpResponseMessage response,
        CancellationToken cancellation
    )
    {
        using (response)
        {
            using var json = JsonDocument.Parse(await response.Content.ReadAsByteArrayAsync(cancellation).ConfigureAwait(false));
            return (node, "/transactions/" + Uri.EscapeDataString(json.RootElement.GetProperty("id").GetString()!));
        }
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
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        limit.CancelAfter(_rollbackTimeout);
        try
        {
            await _cluster
                .TryAsync(_server, Step(RequestJson.End("rollback"), _rollbackTimeout), left: null, AnswerReader.ReadAllAsync, limit.Token)
                .ConfigureAwait(false);
        }
        catch (Exception e) when (e is NodeFailure || (e is OperationCanceledException && !cancellation.IsCancellationRequested))
        {
            // If the rollback does not reach the node, the transaction expires there.
        }
    }

    private Task<IReadOnlyList<StatementResult>> RunAsync(string sql, CancellationToken cancellation) =>
        RunAsync([new(sql, [])], DistDbConnection.ToTimeout((_connection ?? throw Completed()).DefaultTimeout), cancellation);

    private ServerRequest Step(ReadOnlyMemory<byte> body, TimeSpan timeout) =>
        new(_path)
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
