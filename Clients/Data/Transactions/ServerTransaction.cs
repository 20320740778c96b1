using DistDb.Data.Calls;
using DistDb.Data.Core;
using DistDb.Data.Threading;

namespace DistDb.Data;

/// <summary>
/// A session's open transaction. It begins with its first statement, whose node runs it. If that node fails and no other
/// one can resume the transaction (<see cref="TransactionChannel"/>), it is lost, and all further statements fail.
/// </summary>
/// <param name="session">Has the counters and the settings.</param>
/// <param name="route">The database and its nodes.</param>
/// <param name="options">Its mode, and whether foreign keys are enforced.</param>
internal sealed class ServerTransaction(Session session, Route route, DistDbTransactionOptions options)
{
    /// <summary>
    /// The leader executes the statements again for the commit, and then a follower. Each may need three times as long as at first.
    /// </summary>
    private const int CommitTimeFactor = 6;

    /// <summary>A tenth of what a node accepts in one request, so that long scripts also stay below its size limit.</summary>
    private const int RequestStatementsMax = 1000;

    private DistDbTransactionOptions _options = options;

    // Null until its first statement.
    private TransactionChannel? _channel;
    private TimeSpan _statementsTime;
    private bool _mayHaveWritten;
    private bool _hasSentWrite;
    private DistDbException? _loss;

    /// <summary>Whether a node has it.</summary>
    public bool HasBegun => _channel is not null;

    /// <summary>Whether it takes the write lock when it begins.</summary>
    public bool IsImmediate => _options.Mode == DistDbTransactionMode.Immediate;

    /// <summary>Whether it has ended on its node without a commit, or the outcome of its commit is unknown.</summary>
    public bool IsLost => _loss is not null;

    /// <summary>Whether a statement has ended it on purpose, with <c>OR ROLLBACK</c> or <c>RAISE(ROLLBACK)</c>.</summary>
    public bool HasRolledItselfBack => _loss is { Code: ErrorCodes.Constraint };

    /// <summary>Executes as many statements as can be sent together, at least one, up to the first that fails.</summary>
    /// <returns>The result of each executed statement.</returns>
    /// <exception cref="DistDbException">A statement failed, and the transaction continues without it; or it is lost.</exception>
    public async Task<IReadOnlyList<StatementResult>> RunAsync(
        ArraySegment<BoundStatement> statements,
        TimeSpan timeout,
        CancellationToken cancellation
    )
    {
        var first = statements[0];
        if (_channel is null && _options.LocksAtFirstWrite && !first.IsRead)
        {
            _options = _options with { Mode = DistDbTransactionMode.Immediate };
        }

        if (session.Sql.Preamble is [_, ..] preamble && !first.IsRead)
        {
            try
            {
                await SendAsync([.. preamble.Select(sql => new BoundStatement(sql, []))], timeout, cancellation).ConfigureAwait(false);
                session.Sql.PreambleSent();
            }
            catch (DistDbException e)
            {
                e.Statement = null;
                throw;
            }
        }

        // An error discards the results before it. So a statement that may need the master begins a request, and a savepoint has its own.
        // A schema statement shares the request of an earlier one only at the master, because the earlier one may need no master.
        var mayShareSchemaChanges = _channel is null || (_options.Schema && first.MayChangeSchema);
        var following = statements
            .Take(first.Control is null ? 1..RequestStatementsMax : 0..0)
            .TakeWhile(next => session.Sql.MayFollow(next) && (mayShareSchemaChanges || !next.MayChangeSchema));
        return await SendAsync([first, .. following], timeout, cancellation).ConfigureAwait(false);
    }

    /// <summary>Commits it. If its node fails or does not respond, the result is requested from any node.</summary>
    /// <param name="timeout">The time limit without the time that the statements need again.</param>
    /// <param name="cancellation">Cancels the wait.</param>
    /// <exception cref="DistDbException">The commit failed. Only after a violated foreign key does the transaction continue.</exception>
    public async Task CommitAsync(TimeSpan timeout, CancellationToken cancellation)
    {
        if (_channel is not { } channel)
        {
            return;
        }

        timeout += timeout == Timeout.InfiniteTimeSpan ? TimeSpan.Zero : CommitTimeFactor * _statementsTime;
        try
        {
            var answer = await channel.RunAsync(SendCommitAsync, timeout, cancellation).ConfigureAwait(false);
            session.Seen = answer is not null && _hasSentWrite ? (route.Cluster, answer.Index) : session.Seen;

            // The rows of a concurrent transaction may have got other ids than at first.
            session.Record(answer?.Counters ?? (IsImmediate ? null : session.Counters with { LastInsertRowid = null }));
            session.ConflictCount = 0;
            channel.End();
        }
        catch (DistDbException e) when (e.Code != ErrorCodes.Constraint)
        {
            session.ConflictCount += e.Code == ErrorCodes.Busy ? 1 : 0;
            Lose(e);
            throw;
        }

        Task<Answer?> SendCommitAsync() =>
            new TransactionCommit(route, channel, _mayHaveWritten, IsImmediate, timeout).RunAsync(session.Counters, cancellation);
    }

    /// <summary>
    /// Rolls it back, unless it is lost. This never fails, because callers roll back while they handle another error, and libraries forget
    /// a transaction only if that succeeds.
    /// </summary>
    public Task RollbackAsync(CancellationToken cancellation) => _loss is null ? SendRollbackAsync(cancellation) : Task.CompletedTask;

    /// <summary>
    /// Forgets its only statements, which were the provider's own reads. The application's first statement must still decide how it begins:
    /// a schema change begins it at the master, and a write waits for the lock instead of failing because those reads are outdated.
    /// </summary>
    public async Task RestartAsync(CancellationToken cancellation)
    {
        await SendRollbackAsync(cancellation).ConfigureAwait(false);
        _channel = null;
    }

    /// <summary>The error for a later statement of a transaction that <see cref="IsLost"/>.</summary>
    public DistDbException DescribeLoss() =>
        new(_loss!.Message, _loss.Code, _loss.IsTransient, _loss.Outcome, _loss) { Server = _loss.Server, HttpStatus = _loss.HttpStatus };

    /// <summary>Sends some statements in one request. The first request begins the transaction, and needs no statement.</summary>
    /// <inheritdoc cref="RunAsync" path="/exception"/>
    public async Task<IReadOnlyList<StatementResult>> SendAsync(
        IReadOnlyList<BoundStatement> statements,
        TimeSpan timeout,
        CancellationToken cancellation
    )
    {
        _mayHaveWritten |= _options.Mode != DistDbTransactionMode.ReadOnly && statements.Any(statement => !statement.IsKnownRead);
        _hasSentWrite |= statements.Any(statement => statement is { Control: null, IsRead: false });
        var started = TimeProvider.System.GetTimestamp();
        try
        {
            var answer = await (
                _channel is { } channel
                    ? ContinueAsync(channel, statements, timeout, cancellation)
                    : BeginAsync(statements, timeout, cancellation)
            ).ConfigureAwait(false);
            session.Record(answer);
            return answer.Results;
        }
        catch (DistDbException e)
        {
            session.Record(e.Counters);
            session.ConflictCount += e.Code == ErrorCodes.Busy ? 1 : 0;
            throw;
        }
        finally
        {
            _statementsTime += TimeProvider.System.GetElapsedTime(started);
        }
    }

    private async Task<Answer> ContinueAsync(
        TransactionChannel channel,
        IReadOnlyList<BoundStatement> statements,
        TimeSpan timeout,
        CancellationToken cancellation
    )
    {
        var step = new Call(CallKind.Continue, [.. statements.Select(statement => statement.ForCall())])
        {
            Counters = session.Counters,
            TimeoutMs = Cluster.ToTimeoutMs(timeout == Timeout.InfiniteTimeSpan ? null : timeout),
        };
        using var limit = new TimeLimit(timeout == Timeout.InfiniteTimeSpan ? timeout : Cluster.WithGrace(timeout), cancellation);
        try
        {
            try
            {
                return await channel.RunAsync(() => channel.SendAsync(step, limit.Token), timeout, limit.Token).ConfigureAwait(false);
            }
            catch (NodeFailure e) when (NeedsMaster(e))
            {
                return await SendToMasterAsync(e, step with { Transaction = channel.Place.Id }, limit.Token).ConfigureAwait(false);
            }
        }
        catch (NodeFailure e) when (e.Code is not (DistDbException.Unreachable or ErrorCodes.Moving or ErrorCodes.Moved))
        {
            var failure = Cluster.Explain(new(timeout), e, mayBeDone: false);
            if (e.TransactionState is not (null or "open") || e.Code is ErrorCodes.NoSuchTransaction or ErrorCodes.Internal)
            {
                Lose(failure);
            }

            throw failure;
        }
        catch (Exception e) when (e is NodeFailure or OperationCanceledException)
        {
            // The node may have executed the statements. Without a commit they have no effect.
            var why =
                e is NodeFailure { Code: ErrorCodes.Moving or ErrorCodes.Moved }
                    ? $"The database \"{route.Database}\" is being moved to another cluster."
                : e is NodeFailure ? channel.Explain(e.Message)
                : cancellation.IsCancellationRequested ? "A command was cancelled."
                : $"{channel.Place.Server.GetLeftPart(UriPartial.Authority)} did not respond in time.";
            await AbandonAsync(why, e).ConfigureAwait(false);
            cancellation.ThrowIfCancellationRequested();
            throw _loss!;
        }
    }

    /// <summary>
    /// Sends a request that changes the schema to the master, which forwards it to the transaction's node. The master's own address may not
    /// be reachable from here, so the other servers are tried too.
    /// </summary>
    private async Task<Answer> SendToMasterAsync(NodeFailure refusal, Call step, CancellationToken cancellation)
    {
        NodeFailure? unreachable = null;
        foreach (var server in route.Cluster.FindMaster(refusal))
        {
            try
            {
                return await route.Cluster.TryAsync(server, step, cancellation).ConfigureAwait(false);
            }
            catch (NodeFailure e) when (NeedsMaster(e) || e is { Code: DistDbException.Unreachable, MayHaveBeenExecuted: false })
            {
                unreachable ??= server == refusal.Master && !NeedsMaster(e) ? e : null;
            }
        }

        throw unreachable is null ? refusal : NodeFailure.WithoutMaster(unreachable);
    }

    /// <summary>Whether a request was rejected without any effect, because only the master accepts its first statement.</summary>
    private static bool NeedsMaster(NodeFailure failure) =>
        failure is { Code: ErrorCodes.NotMaster, Statement: 0, TransactionState: "open" };

    /// <summary>Begins the transaction with its first statements. If they change the schema, it begins at the master.</summary>
    private async Task<Answer> BeginAsync(IReadOnlyList<BoundStatement> statements, TimeSpan timeout, CancellationToken cancellation)
    {
        // The write lock comes with all earlier entries. A node in this process cannot fail alone, and no other is the master.
        var isResumable = route.Cluster.StartLocalNode is null && !_options.Schema;
        var minIndex = IsImmediate ? 0 : route.Cluster.Index;
        var call = new Call(CallKind.Begin, [.. statements.Select(statement => statement.ForCall())])
        {
            Database = route.Database,
            Mode = _options.Mode switch
            {
                DistDbTransactionMode.ReadOnly => TransactionMode.ReadOnly,
                DistDbTransactionMode.Deferred => TransactionMode.Deferred,
                DistDbTransactionMode.Concurrent => TransactionMode.Concurrent,
                _ => TransactionMode.Immediate,
            },
            Options =
                (_options.ForeignKeys ? default : CallOptions.WithoutForeignKeys)
                | (_options.Schema ? CallOptions.Schema : default)
                | (_options is { LocksAtFirstWrite: true, Mode: DistDbTransactionMode.Deferred } ? CallOptions.LocksAtFirstWrite : default)
                | (isResumable ? CallOptions.Resumable : default)
                | _options.ReadOptions,
            DurationMs = _options.Duration is { } duration ? Cluster.ToTimeoutMs(duration) : 0,
            MinIndex = minIndex,
            Counters = session.Counters,
        };
        try
        {
            // Safe to repeat: if the response is lost, the node rolls back the idle transaction.
            var answer = await route.SendAsync(call, timeout, cancellation, waitsForLock: true).ConfigureAwait(false);
            _channel = new(route.Cluster, call, new(answer.Server!, answer.Transaction!), answer.Point, timeout);
            return answer;
        }
        catch (DistDbException e) when (e.OpenTransaction is { } id)
        {
            _channel = new(route.Cluster, call, new(e.Server!, id), e.Failure!.Error!.Point, timeout);
            throw;
        }
        catch (DistDbException e) when (e is { Code: ErrorCodes.TooLarge or ErrorCodes.BadRequest, Statement: null })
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
                    ErrorCodes.TransactionLost,
                    isTransient: true,
                    DistDbOutcome.NotDone,
                    e
                );
            await SendRollbackAsync(CancellationToken.None).ConfigureAwait(false);
            if (_loss.Code == ErrorCodes.Timeout && minIndex > 0)
            {
                await route.Cluster.CheckIndexAsync(route.Database, cancellation).ConfigureAwait(false);
            }

            throw;
        }
    }

    private void Lose(DistDbException reason)
    {
        _loss = reason;
        _channel?.End();
    }

    /// <summary>Rolls back a transaction that its node may still have.</summary>
    /// <param name="why">A sentence for the error.</param>
    /// <param name="cause">The inner exception of the error.</param>
    private async Task AbandonAsync(string why, Exception cause)
    {
        _loss = new(
            $"{why} The transaction was rolled back; run it again from the beginning.",
            ErrorCodes.TransactionLost,
            isTransient: true,
            DistDbOutcome.NotDone,
            cause
        )
        {
            Server = _channel?.Place.Server,
        };
        await SendRollbackAsync(CancellationToken.None).ConfigureAwait(false);
    }

    private async Task SendRollbackAsync(CancellationToken cancellation)
    {
        try
        {
            await (_channel?.RollBackAsync(cancellation) ?? Task.CompletedTask).ConfigureAwait(false);
        }
        finally
        {
            _channel?.End();
        }
    }
}
