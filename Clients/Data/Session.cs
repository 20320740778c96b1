using System.Diagnostics;
using DistDb.Data.Calls;
using DistDb.Data.Core;

namespace DistDb.Data;

/// <summary>
/// Performs the steps of a connection's <see cref="SqlSession"/> with requests to the cluster. Nodes keep only the transaction, so the
/// counters and settings are sent with each request (docs/design/dotnet.md).
/// </summary>
/// <param name="connection">Has the cluster and the database.</param>
/// <param name="options">The connection string.</param>
internal sealed class Session(DistDbConnection connection, ParsedConnectionString options)
{
    /// <summary>After this many conflicts in a row, the next transaction is immediate, so that retries cannot starve.</summary>
    private const int ConflictsMax = 3;

    // The open or lost transaction; after its end, the last one.
    private ServerTransaction? _transaction;

    /// <summary>The settings, and the state of the transaction.</summary>
    public SqlSession Sql { get; } = new(options.ForeignKeys ? SessionSettings.None : SessionSettings.WithoutForeignKeys);

    /// <summary>The values of <c>last_insert_rowid()</c> and <c>changes()</c>.</summary>
    public SessionCounters Counters { get; private set; } = SessionCounters.Initial;

    /// <summary>The rows that the triggers and foreign keys of its statements have changed.</summary>
    public long IndirectRows { get; private set; }

    /// <summary>
    /// An entry that the last query or transaction has seen, with all before it. After a commit with writes, it is the entry of that
    /// commit.
    /// </summary>
    public (Cluster? Cluster, long Index) Seen { get; set; }

    /// <summary>The transactions that have failed with <c>busy</c> since the last commit.</summary>
    public int ConflictCount { get; set; }

    /// <summary>Rises with each acknowledged commit, except that of a single statement that has changed no row.</summary>
    public long CommitCount { get; set; }

    /// <summary>Whether a statement has created a temporary table, which a later one may miss.</summary>
    public bool HadTemporaryTables { get; set; }

    /// <summary>How long transactions may last, for a person who types their statements; null for the nodes' limit.</summary>
    public TimeSpan? TransactionDuration { get; set; }

    /// <summary>Whether a plain <c>BEGIN</c> takes the write lock at its first write, as in SQLite.</summary>
    public bool LocksAtFirstWrite { get; set; } = options.TransactionMode == DistDbTransactionMode.Immediate;

    /// <summary>Whether a write is a transaction of its own, and is sent without other statements before it.</summary>
    public bool SendsWritesUnchanged => Sql is { IsAutocommit: true, Settings: SessionSettings.None or SessionSettings.WithoutForeignKeys };

    /// <summary>Whether the session's transaction is lost, but may have been committed.</summary>
    public bool HasUnknownCommit => Sql.IsLost && _transaction!.DescribeLoss().Outcome == DistDbOutcome.Unknown;

    /// <summary>Whether it has a transaction that no node knows yet.</summary>
    public bool HasUnsentTransaction => Sql.State == SessionState.InTransaction && !_transaction!.HasBegun;

    /// <summary>Whether its open transaction has the write lock from its beginning.</summary>
    public bool IsImmediate => _transaction!.IsImmediate;

    /// <inheritdoc cref="ServerTransaction.RestartAsync"/>
    public Task RestartAsync(CancellationToken cancellation) => _transaction!.RestartAsync(cancellation);

    /// <summary>Stores the counters of a response, if it has any.</summary>
    public void Record(SessionCounters? counters) => Counters = counters ?? Counters;

    /// <summary>Stores what a node reports about the statements that it has executed.</summary>
    public void Record(Answer answer)
    {
        Record(answer.Counters);
        IndirectRows += answer.IndirectRows;
    }

    /// <summary>Begins a transaction. Nothing is sent until its first statement, or <see cref="TakeWriteLockAsync"/>.</summary>
    /// <exception cref="DistDbException">A transaction is open, or <c>PRAGMA query_only</c> forbids it.</exception>
    public void Begin(DistDbTransactionOptions wanted)
    {
        var mode = wanted.Mode == DistDbTransactionMode.Immediate ? TransactionMode.Immediate : TransactionMode.Deferred;
        var step = Sql.Next(new TransactionControl(TransactionVerb.Begin, mode));
        Begin(step as SessionStep.Begin ?? throw ErrorOf(step), wanted);
    }

    /// <summary>
    /// Waits for the write lock if an immediate transaction is still unsent. This must happen before the application continues, as in
    /// SQLite. Otherwise it could read on another connection, while other writers may still change what it reads
    /// (docs/design/transactions.md).
    /// </summary>
    /// <exception cref="DistDbException">The transaction has not begun, so the session has none.</exception>
    public async Task TakeWriteLockAsync(TimeSpan timeout, CancellationToken cancellation)
    {
        if (!HasUnsentTransaction || !_transaction!.IsImmediate)
        {
            return;
        }

        try
        {
            await _transaction.SendAsync([], timeout, cancellation).ConfigureAwait(false);
        }
        catch
        {
            Sql.Ended();
            throw;
        }
    }

    /// <inheritdoc cref="ServerTransaction.CommitAsync"/>
    public Task CommitAsync(TimeSpan timeout, CancellationToken cancellation) =>
        ExecuteAsync(new BoundStatement[] { new("COMMIT", []) }, timeout, cancellation);

    /// <summary>Rolls back the transaction, if there is one.</summary>
    public async Task RollbackAsync(CancellationToken cancellation)
    {
        if (!Sql.IsAutocommit)
        {
            await _transaction!.RollbackAsync(cancellation).ConfigureAwait(false);
        }

        if (Sql.State != SessionState.Autocommit)
        {
            Sql.Ended();
        }
    }

    /// <summary>Executes the first of some statements. In a transaction, also those after it that can share its request.</summary>
    /// <returns>The result of each executed statement; null if the caller must send the first one outside of a transaction.</returns>
    /// <exception cref="DistDbException">A statement failed.</exception>
    public async Task<IReadOnlyList<StatementResult>?> ExecuteAsync(
        ArraySegment<BoundStatement> statements,
        TimeSpan timeout,
        CancellationToken cancellation
    )
    {
        switch (Sql.Next(statements[0]))
        {
            case SessionStep.Send:
                return Sql.IsAutocommit ? null : await RunInTransactionAsync(statements, timeout, cancellation).ConfigureAwait(false);
            case SessionStep.Answer { Row: var (column, value) }:
                return
                [
                    new()
                    {
                        Columns = [column],
                        Types = ["INTEGER"],
                        Rows = { new[] { SqlValue.From(value) } },
                    },
                ];
            case SessionStep.Answer:
                break;
            case SessionStep.Begin begin:
                var locks = begin.Mode == TransactionMode.Deferred && LocksAtFirstWrite;
                Begin(begin, new() { Mode = ModeOf(begin.Mode), LocksAtFirstWrite = locks });
                break;
            case SessionStep.Commit:
                await SendCommitAsync(timeout, cancellation).ConfigureAwait(false);
                break;
            case SessionStep.RollBack:
                await RollbackAsync(cancellation).ConfigureAwait(false);
                connection.Transaction?.OnRolledBack();
                break;
            case var failure:
                throw ErrorOf(failure);
        }

        return [StatementResult.Nothing];
    }

    private static DistDbTransactionMode ModeOf(TransactionMode mode) =>
        mode switch
        {
            TransactionMode.Immediate => DistDbTransactionMode.Immediate,
            TransactionMode.Concurrent => DistDbTransactionMode.Concurrent,
            TransactionMode.ReadOnly => DistDbTransactionMode.ReadOnly,
            _ => DistDbTransactionMode.Deferred,
        };

    private void Begin(SessionStep.Begin step, DistDbTransactionOptions wanted)
    {
        var cluster = connection.Cluster;
        Sql.Began(step, withoutForeignKeys: !wanted.ForeignKeys);
        if (wanted.Mode != DistDbTransactionMode.ReadOnly)
        {
            wanted = wanted with
            {
                Mode = ConflictCount >= ConflictsMax ? DistDbTransactionMode.Immediate : wanted.Mode,
                ForeignKeys = !Sql.WithoutForeignKeys,
            };
        }

        wanted = wanted with { ReadOptions = connection.ReadOptions | connection.ZoneOptions, Duration = TransactionDuration };
        var route = new Route(cluster, connection.Database, follows: !connection.IsOffline);
        (_transaction, Seen) = (new(this, route, wanted), (route.Cluster, route.Cluster.Index));
    }

    private async Task SendCommitAsync(TimeSpan timeout, CancellationToken cancellation)
    {
        try
        {
            await _transaction!.CommitAsync(timeout, cancellation).ConfigureAwait(false);
            CommitCount++;
            Sql.Ended();
        }
        catch (DistDbException) when (_transaction!.IsLost)
        {
            Sql.Lose(isReported: true);
            throw;
        }
    }

    private async Task<IReadOnlyList<StatementResult>> RunInTransactionAsync(
        ArraySegment<BoundStatement> statements,
        TimeSpan timeout,
        CancellationToken cancellation
    )
    {
        var transaction = _transaction!;
        try
        {
            var results = await transaction.RunAsync(statements, timeout, cancellation).ConfigureAwait(false);
            Sql.Executed(statements[0]);
            return results;
        }
        catch (DistDbException) when (transaction.HasRolledItselfBack)
        {
            Sql.Ended();
            connection.Transaction?.OnRolledBack();
            throw;
        }
        catch (Exception) when (transaction.IsLost)
        {
            Sql.Lose(isReported: true);
            throw;
        }
    }

    private DistDbException ErrorOf(SessionStep step) =>
        step switch
        {
            SessionStep.ReportLoss => _transaction!.DescribeLoss(),
            SessionStep.Refuse(var message, var code) => new(
                message,
                code == SessionStep.Refuse.ReadOnly ? ErrorCodes.Forbidden : ErrorCodes.SqlError,
                isTransient: false,
                DistDbOutcome.NotDone
            )
            {
                SqliteExtendedErrorCode = code,
            },
            _ => throw new UnreachableException(step.GetType().Name),
        };
}
