using DistDb.Data.Core;

namespace DistDb.Data;

/// <summary>
/// What a SQLite connection keeps between statements: counters, settings and a transaction. Nodes keep only the transaction, so the rest is
/// sent with each request. It executes the statements that change this state (ADR 20).
/// </summary>
/// <param name="connection">Has the cluster and the database.</param>
/// <param name="options">The connection string.</param>
internal sealed class Session(DistDbConnection connection, DistDbConnectionStringBuilder options)
{
    /// <summary>After this many conflicts in a row, the next transaction is immediate, so that retries cannot starve.</summary>
    private const int ConflictsMax = 3;

    /// <summary>The values of <c>last_insert_rowid()</c> and <c>changes()</c>.</summary>
    public SessionCounters Counters { get; private set; } = SessionCounters.Initial;

    public SessionSettings Settings { get; set; } = new() { WithoutForeignKeys = !options.ForeignKeys };

    /// <summary>The open transaction, or null. A lost one stays until its rollback, so that no statement runs outside of it.</summary>
    public ServerTransaction? Transaction { get; private set; }

    /// <summary>The transactions that have failed with <c>busy</c> since the last commit.</summary>
    public int ConflictCount { get; set; }

    /// <summary>Whether a statement has created a temporary table, which a later one may miss.</summary>
    public bool HadTemporaryTables { get; set; }

    /// <summary>Whether a write is a transaction of its own, and is sent without other statements before it.</summary>
    public bool SendsWritesUnchanged => Transaction is null && Settings.Preamble.Count == 0;

    /// <summary>Stores the counters of a response, if it has any.</summary>
    public void Record(SessionCounters? counters) => Counters = counters ?? Counters;

    /// <summary>Begins a transaction. Nothing is sent until its first statement.</summary>
    /// <exception cref="DistDbException">A transaction is open.</exception>
    public void Begin(DistDbTransactionOptions wanted, bool locksForFirstWrite = false, SavepointStack? savepoints = null)
    {
        if (Transaction is { IsLost: false })
        {
            throw Error("cannot start a transaction within a transaction");
        }

        if (wanted.Mode != DistDbTransactionMode.ReadOnly)
        {
            wanted = wanted with
            {
                Mode = ConflictCount >= ConflictsMax ? DistDbTransactionMode.Immediate : wanted.Mode,
                ForeignKeys = wanted.ForeignKeys && !Settings.WithoutForeignKeys,
            };
        }

        Transaction = new(this, connection.Cluster, connection.Database, wanted)
        {
            LocksForFirstWrite = locksForFirstWrite,
            Savepoints = savepoints,
        };
    }

    /// <inheritdoc cref="ServerTransaction.CommitAsync"/>
    public async Task CommitAsync(TimeSpan timeout, CancellationToken cancellation)
    {
        var transaction = Transaction ?? throw Error("cannot commit - no transaction is active");
        await transaction.CommitAsync(timeout, cancellation).ConfigureAwait(false);
        End();
    }

    /// <summary>Rolls back the transaction, if there is one.</summary>
    public async Task RollbackAsync(CancellationToken cancellation)
    {
        if (Transaction is { } transaction)
        {
            await transaction.RollbackAsync(cancellation).ConfigureAwait(false);
            End();
        }
    }

    /// <inheritdoc cref="ServerTransaction.RunAsync"/>
    public async Task<IReadOnlyList<StatementResult>> RunInTransactionAsync(
        IEnumerable<BoundStatement> statements,
        TimeSpan timeout,
        CancellationToken cancellation
    )
    {
        var transaction = Transaction!;
        try
        {
            return await transaction.RunAsync(statements, timeout, cancellation).ConfigureAwait(false);
        }
        catch (DistDbException) when (transaction.HasRolledItselfBack)
        {
            End();
            connection.Transaction?.OnRolledBack();
            throw;
        }
    }

    /// <summary>Executes a statement that <see cref="BoundStatement.IsOfSession"/>.</summary>
    /// <returns>Its result; null if a node must execute it, because it depends on the database.</returns>
    /// <exception cref="DistDbException">It failed.</exception>
    public async Task<StatementResult?> ExecuteAsync(BoundStatement statement, TimeSpan timeout, CancellationToken cancellation)
    {
        switch (statement.Control)
        {
            case null:
                return Execute(statement.Pragma!, statement);
            case { Verb: TransactionVerb.Begin, Mode: var mode }:
                Begin(mode);
                break;
            case { Verb: TransactionVerb.Commit }:
                await CommitAsync(timeout, cancellation).ConfigureAwait(false);
                break;
            case { Verb: TransactionVerb.Rollback }:
                _ = Transaction ?? throw Error("cannot rollback - no transaction is active");
                await RollbackAsync(cancellation).ConfigureAwait(false);
                connection.Transaction?.OnRolledBack();
                break;
            case var savepoint:
                await ExecuteSavepointAsync(savepoint, statement, timeout, cancellation).ConfigureAwait(false);
                break;
        }

        return StatementResult.Nothing;
    }

    private void Begin(TransactionMode mode, SavepointStack? savepoints = null) =>
        Begin(
            new()
            {
                Mode = mode switch
                {
                    TransactionMode.Immediate => DistDbTransactionMode.Immediate,
                    TransactionMode.Concurrent => DistDbTransactionMode.Concurrent,
                    TransactionMode.ReadOnly => DistDbTransactionMode.ReadOnly,
                    _ => DistDbTransactionMode.Deferred,
                },
            },
            locksForFirstWrite: mode == TransactionMode.Deferred && options.TransactionMode == DistDbTransactionMode.Immediate,
            savepoints
        );

    /// <summary>As in SQLite, a savepoint outside of a transaction begins one, and releasing it commits.</summary>
    private async Task ExecuteSavepointAsync(
        TransactionControl control,
        BoundStatement statement,
        TimeSpan timeout,
        CancellationToken cancellation
    )
    {
        if (Transaction is null)
        {
            Begin(
                TransactionMode.Deferred,
                control.Verb == TransactionVerb.Savepoint ? new() : throw Error($"no such savepoint: {control.Name}")
            );
        }

        var savepoints = Transaction!.Savepoints;
        if (control.Verb == TransactionVerb.Release && savepoints?.DepthOf(control.Name) == 0)
        {
            await CommitAsync(timeout, cancellation).ConfigureAwait(false);
            return;
        }

        await RunInTransactionAsync([statement], timeout, cancellation).ConfigureAwait(false);
        savepoints?.Apply(control, out _);
    }

    private StatementResult? Execute(Pragma pragma, BoundStatement statement)
    {
        var isAboutForeignKeys = pragma.Name == Pragma.ForeignKeys;
        if (pragma.Argument is null)
        {
            // Only a node knows whether the database has foreign keys at all.
            return isAboutForeignKeys && !(Transaction?.WithoutForeignKeys ?? Settings.WithoutForeignKeys)
                ? null
                : new()
                {
                    Columns = [pragma.Name],
                    Types = ["INTEGER"],
                    Rows = { new[] { SqlValue.From(Settings.IsOn(pragma.Name, hasForeignKeys: false) ? 1 : 0) } },
                };
        }

        if (Transaction is null || !isAboutForeignKeys)
        {
            Settings.Change(pragma);
        }

        // Foreign keys are enforced again only after the transaction. SQLite would forget the violations that are deferred so far.
        if (pragma.Name == Pragma.LegacyAlterTable || pragma.IsOn != isAboutForeignKeys)
        {
            Transaction?.Change(statement);
        }

        return isAboutForeignKeys && pragma.IsOn && Transaction is null ? null : StatementResult.Nothing;
    }

    private void End()
    {
        Transaction = null;
        Settings.Used();
    }

    private static DistDbException Error(string message) =>
        new(message, "sql_error", isTransient: false, DistDbOutcome.NotDone) { SqliteExtendedErrorCode = 1 };
}
