using DistDb.Data.Core;
using DistDb.Node.Commands;

namespace DistDb.Node.Database.Writes;

/// <summary>
/// The interactive transaction whose effects are present in the writer's SQLite transaction (docs/adr/0018). They are in a savepoint, which
/// may be on top of an open entry, and are rolled back whenever the writer is needed for something else.
/// </summary>
/// <param name="interactive">Executes the transaction's statements.</param>
internal sealed class TransactionSavepoint(
    Connection connection,
    WriterTransaction writerTransaction,
    WriteSavepoint savepoint,
    StatementExecutor statements,
    InteractiveStatementExecutor interactive,
    WriterSchema schema
)
{
    /// <summary>The time limit for checking a statement, which has taken a fraction of a second on the client's node.</summary>
    private static readonly TimeSpan _checkMax = TimeSpan.FromSeconds(10);

    private TransactionJournal? _current;

    /// <summary>Whether the database contains effects of an interactive transaction.</summary>
    public bool IsActive => _current is not null;

    /// <summary>
    /// Set when the whole SQLite transaction is rolled back, including an entry below the savepoint. The owner resets it.
    /// </summary>
    public bool HasRolledBackAll { get; set; }

    /// <summary>Whether the database contains the effects of this transaction.</summary>
    public bool IsPresent(TransactionJournal transaction) => _current == transaction;

    /// <summary>Executes a statement of the transaction that is present.</summary>
    /// <param name="statement">A single statement other than BEGIN, COMMIT and ROLLBACK.</param>
    /// <param name="rights">The client's permissions, and its limit of result bytes.</param>
    /// <param name="limit">The time limit of the statement.</param>
    /// <param name="isOnEntry">Whether an entry is open. Then a statement that reaches its limit is only postponed.</param>
    public StepOutcome Step(Statement statement, WriteRights rights, TimeSpan limit, bool isOnEntry)
    {
        var transaction = _current!;
        var executed = transaction.Prepare(statement);
        var failure = Run(executed, transaction.NextOrdinals, rights, limit, out var result, out var kind);
        statements.RemoveLimits();
        failure = failure is null ? null : failure with { Counters = CountersAfter(executed, failure) };
        if (isOnEntry && failure?.Code == FailureCode.Timeout)
        {
            Suspend();
            return new() { IsPostponed = true };
        }

        if (!connection.InTransaction)
        {
            // After an interrupt or ON CONFLICT ROLLBACK, SQLite has rolled back the whole transaction.
            Suspend();
            return new(null, failure, IsOver: true);
        }

        // A read inserts nothing.
        result =
            failure is not null ? null
            : kind == InteractiveStatementKind.Write ? result
            : result! with { LastInsertId = 0 };
        var outcome = new StepOutcome(result, failure);
        transaction.Add(statement, outcome, kind, connection.LastInsertId, isFinal: transaction.HasTurn && !isOnEntry);
        return outcome;
    }

    /// <summary>Returns the parameters and columns of a statement of the transaction that is present.</summary>
    public StepOutcome Describe(Statement statement)
    {
        var description = statements.Describe(statement.Sql, out var failure);
        schema.EndStep();
        return new(description?.ToResult(), failure);
    }

    /// <summary>Makes a transaction the one that is present: executes its statements again, unless it already is.</summary>
    /// <param name="transaction">The transaction.</param>
    /// <param name="version">The content. If it is new to the transaction, the results are compared with those that the client saw.</param>
    /// <param name="timeMs">The time of its last entry, in milliseconds since 1970 UTC.</param>
    /// <param name="rights">Has the interruption, and the limit of result bytes for each statement.</param>
    /// <param name="limit">The time limit of that comparison.</param>
    /// <returns>Why that failed, or null. After a failure, no transaction is present.</returns>
    public Failure? Resume(TransactionJournal transaction, long version, long timeMs, WriteRights rights, TimeSpan limit)
    {
        if (_current == transaction)
        {
            return null;
        }

        Suspend();
        if (!connection.InTransaction)
        {
            writerTransaction.Begin();
        }

        // It now follows those writes. With its old time, a client that polls for rows after the newest timestamp would miss its rows.
        var before = transaction.Context;
        transaction.Context = transaction.Version != version && timeMs > before.TimeMs ? before with { TimeMs = timeMs } : before;
        interactive.ClearSavepoints();
        statements.Begin(transaction.WithoutForeignKeys);
        savepoint.Begin(new(0, transaction.Context.TimeMs, transaction.Context.Seed), 0);
        _current = transaction;
        var failure = transaction.Version == version ? Repeat(transaction, rights) : Compare(transaction, version, rights, limit);
        failure ??= Check(transaction, rights);
        statements.RemoveLimits();
        if (failure is not null)
        {
            transaction.Context = before;
            Suspend();
        }

        return failure;
    }

    /// <inheritdoc cref="DatabaseWriter.Suspend"/>
    public void Suspend()
    {
        if (_current is null)
        {
            return;
        }

        End();
    }

    /// <summary>Rolls back the transaction that is present, or ends one whose SQLite transaction was rolled back.</summary>
    /// <exception cref="StorageFailedException">The storage failed: the node must stop.</exception>
    public void End()
    {
        _current = null;
        savepoint.Rollback();
        interactive.ClearSavepoints();
        statements.End();
        schema.EndInteractive();
        if (!connection.InTransaction)
        {
            HasRolledBackAll = true;
            writerTransaction.Begin();
        }
    }

    /// <summary>
    /// SQLite keeps the last rowid of a failed statement. But one that has failed at a limit is not repeated, so it must not leave any.
    /// </summary>
    private SessionCounters? CountersAfter(Statement statement, Failure failure) =>
        connection.Counters.Values is { } counters && !SeenResult.DependsOnData(failure)
            ? counters with
            {
                LastInsertRowid = statement.Counters?.LastInsertRowid,
            }
            : connection.Counters.Values;

    /// <summary>Executes the statements for the log on the content on which they have succeeded before.</summary>
    private Failure? Repeat(TransactionJournal transaction, WriteRights rights)
    {
        statements.RemoveLimits(rights.Interruption);
        long rowsAffected = 0;
        foreach (var (i, statement) in transaction.Statements.Index())
        {
            if (
                interactive.Run(
                    transaction.Context,
                    statement,
                    new(i, i),
                    new(MayChangeSchema: true),
                    isLogged: true,
                    out var result,
                    out _
                )
                is not null
            )
            {
                return TransactionJournal.Irreproducible;
            }

            rowsAffected += result!.RowsAffected;
        }

        return new WriteEffect(rowsAffected, connection.LastInsertId) == transaction.Effect ? null : TransactionJournal.Irreproducible;
    }

    /// <summary>Executes all steps on a new content, on which they may take any time.</summary>
    private Failure? Compare(TransactionJournal transaction, long version, WriteRights rights, TimeSpan limit)
    {
        statements.SetLimits(limit, rights.ResultBytesMax, rights);
        List<Statement> logged = new(transaction.Statements.Count);
        long? rowid = null;
        foreach (var step in transaction.Steps)
        {
            var statement = step.ContinuesRowid ? InteractiveStep.WithRowid(step.Statement, rowid) : step.Statement;
            var left = connection.Limit.TimeLeft is { } time ? new(Math.Max(0, time.Ticks)) : limit;
            var failure = Run(
                step.Digest is null ? TransactionContext.Failed with { Counters = statement.Counters } : statement,
                step.Ordinals,
                rights,
                left,
                out var result,
                out var kind
            );
            if (failure is { Code: FailureCode.Timeout or FailureCode.Overloaded })
            {
                return TransactionJournal.Unfinished(step, failure);
            }

            if (failure is { Code: FailureCode.Forbidden or FailureCode.TooLarge } && step.IsRead)
            {
                return transaction.Incomparable(step, failure);
            }

            if (!connection.InTransaction || (step.Digest is { } seen && seen != transaction.DigestOf(result, failure, kind)))
            {
                return transaction.Conflict(step);
            }

            rowid = connection.Counters.Values is { } counters ? counters.LastInsertRowid : rowid;
            if (!step.IsRead)
            {
                logged.Add(step.HasFailed ? TransactionContext.Failed : statement);
            }
        }

        transaction.Confirm(version, logged, connection.LastInsertId, rowid);
        return null;
    }

    /// <summary>Executes the statements of a borrowed turn as if the client sent them now, and compares their results.</summary>
    private Failure? Check(TransactionJournal transaction, WriteRights rights)
    {
        while (transaction.CheckFailure is null && transaction.Unchecked.TryPeek(out var seen))
        {
            var (result, failure, isOver) = Step(seen.Statement, rights, _checkMax, isOnEntry: false);
            if (failure is not null && !SeenResult.DependsOnData(failure))
            {
                var detail = $"The leader could not repeat {Statement.Quote(seen.Statement.Sql)}, and has rolled the transaction back.";
                transaction.CheckFailure = new(failure.Code, $"{detail} {failure.Detail}", failure.SqliteCode);
            }
            else if (isOver || SeenResult.DigestOf(result, failure) != seen.Digest)
            {
                transaction.CheckFailure = TransactionJournal.Differs;
            }
            else
            {
                transaction.Unchecked.Dequeue();
            }

            rights.ResultMemory?.Shrink(rights.ResultMemory.Bytes);
        }

        return transaction.CheckFailure;
    }

    private Failure? Run(
        Statement statement,
        SeedOrdinals ordinals,
        WriteRights rights,
        TimeSpan limit,
        out StatementResult? result,
        out InteractiveStatementKind kind
    )
    {
        statements.SetLimits(limit, rights.ResultBytesMax, rights);
        connection.Counters.Values = statement.Counters;
        try
        {
            // Only the counters show which row a statement has inserted.
            rights = rights with { FindsKeys = _current!.HidesRowids && statement.Counters is not null };
            var failure = interactive.Run(_current.Context, statement, ordinals, rights, isLogged: false, out result, out kind);
            schema.EndStep();
            result = failure is null && rights.FindsKeys ? result! with { LastInsertId = result.Keys?.Rowid ?? 0, Keys = null } : result;
            return failure;
        }
        catch (StorageFailedException e) when (WriterTransaction.IsOfWriteAlone(e, rights))
        {
            (result, kind) = (null, InteractiveStatementKind.Control);
            return writerTransaction.Reject(e);
        }
    }
}
