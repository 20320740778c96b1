using DistDb.Node.Commands;
using DistDb.Node.Database.Files;
using DistDb.Node.Engine;
using DistDb.Node.Engine.Statements;

namespace DistDb.Node.Database.Writes;

/// <summary>
/// Executes the statements of open interactive transactions on a <see cref="DatabaseWriter"/>, for the first time or as a repetition
/// (docs/design/transactions.md). The effects of one transaction at a time are present, in a savepoint. Each method throws a
/// <see cref="StorageFailedException"/> if the storage fails.
/// </summary>
internal sealed class TransactionSteps(
    Connection connection,
    WriterStageMachine stage,
    WriterTransaction writerTransaction,
    WriteSavepoint savepoint,
    StatementExecutor statements,
    WriterSchema schema,
    ReplicaState state,
    SizeLimit size,
    WriteRoom room
)
{
    /// <summary>
    /// Executes a statement of an interactive transaction, so that its client sees the result. No other client sees it. No entry
    /// may be open.
    /// </summary>
    /// <param name="transaction">The transaction. It is rolled back if one of its earlier results has changed.</param>
    /// <param name="statement">A single statement other than BEGIN, COMMIT and ROLLBACK.</param>
    /// <param name="rights">The client's permissions, and its limit of result bytes.</param>
    /// <param name="limit">The time limit of the statement.</param>
    public StepOutcome Step(TransactionJournal transaction, Statement statement, WriteRights rights, TimeSpan limit) =>
        RunSteps(rights, () => Resume(transaction, rights, limit) ?? RunNext(transaction, statement, rights, limit));

    /// <summary>Reapplies a transaction's changes without running a new statement, and compares its results if necessary.</summary>
    public StepOutcome Check(TransactionJournal transaction, WriteRights rights, TimeSpan limit) =>
        RunSteps(rights, () => Resume(transaction, rights, limit) ?? default);

    /// <summary>Returns the parameters and columns of a statement without executing it.</summary>
    /// <returns>The result is a <see cref="StatementDescription"/>.</returns>
    /// <inheritdoc cref="Step" path="/param"/>
    public StepOutcome Describe(TransactionJournal transaction, Statement statement, WriteRights rights, TimeSpan limit) =>
        RunSteps(rights, () => Resume(transaction, rights, limit) ?? statements.Describe(transaction, statement, rights));

    /// <summary>Compares a transaction's results on top of the open entry, for <see cref="DatabaseWriter.Confirm"/>.</summary>
    /// <param name="entryTimeMs">The entry's time; null if the entry has no writes yet.</param>
    public Failure? CompareOnEntry(TransactionJournal transaction, long? entryTimeMs, WriteRights rights, TimeSpan limit) =>
        RunSteps(rights, () =>
            MakePresent(transaction, rights, limit, entryTimeMs) is { } lost ? new(null, lost, IsOver: true) : default
        ).Failure;

    /// <summary>Executes statements of an interactive transaction. If the disk is too full for them, rolls the transaction back.</summary>
    private StepOutcome RunSteps(WriteRights rights, Func<StepOutcome> run)
    {
        stage.Require(stage.Current is not (WriterStage.EntryLost or WriterStage.Closed));
        StepOutcome outcome = default!;
        size.Impose();
        if (room.Run(rights, Run) is { } refusal)
        {
            // The refusal may have interrupted the transaction's own rollback, before the writer forgot its schema.
            stage.Suspend();
            schema.EndInteractive();
            stage.LockAgain();
            outcome = new(null, refusal with { Detail = $"{refusal.Detail} The transaction was rolled back." }, IsOver: true);
        }

        stage.Check();
        return outcome;

        long? Run()
        {
            // Even compiling a statement can make SQLite roll back if memory runs out. The next statement must not autocommit.
            outcome = run();
            if (outcome.IsOver || !connection.InTransaction)
            {
                stage.Suspend();
            }

            return null;
        }
    }

    /// <summary>Reapplies a transaction's changes if necessary. Returns null, or the outcome of its request if that fails.</summary>
    private StepOutcome? Resume(TransactionJournal transaction, WriteRights rights, TimeSpan limit)
    {
        stage.Require(stage.IsBetweenEntries);
        if (stage.Present == transaction && !transaction.MustCompare)
        {
            return null;
        }

        stage.Suspend();
        return MakePresent(transaction, rights, limit) is { } lost ? new(null, lost, IsOver: true) : null;
    }

    /// <summary>Begins the savepoint of a transaction, and executes its earlier statements. Returns why they failed, or null.</summary>
    private Failure? MakePresent(TransactionJournal transaction, WriteRights rights, TimeSpan limit, long? entryTimeMs = null)
    {
        stage.LockAgain();
        savepoint.Begin(ordinal: 0);
        stage.Move(stage.HasEntry ? WriterStage.TransactionOnEntry : WriterStage.Transaction, transaction);
        statements.BeginTransaction(transaction.Rules.WithoutForeignKeys);
        var isNewContent = transaction.MustCompare || stage.HasEntry || state.AppliedIndex > transaction.Position;
        var contentTimeMs = entryTimeMs ?? Math.Min(state.AppliedTimeMs, rights.LogTimeMs ?? long.MaxValue);
        var failure = isNewContent ? Compare(transaction, contentTimeMs, rights, limit) : Repeat(transaction, rights);
        transaction.Position =
            failure is null && !stage.HasEntry ? Math.Max(transaction.Position, state.AppliedIndex) : transaction.Position;
        return failure;
    }

    /// <summary>Executes the next statement of a transaction whose effects are present, and adds it to the journal.</summary>
    private StepOutcome RunNext(TransactionJournal transaction, Statement statement, WriteRights rights, TimeSpan limit)
    {
        statement = transaction.Prepare(statement);
        var (result, failure, kind) = Run(transaction, statement, transaction.NextOrdinals, rights, limit);

        // After an interrupt or ON CONFLICT ROLLBACK, SQLite has rolled back the whole transaction.
        if (!connection.InTransaction)
        {
            return new(null, failure, IsOver: true);
        }

        var outcome = new StepOutcome(result, failure);
        transaction.Add(statement, outcome, kind, connection.LastInsertId);
        return outcome;
    }

    /// <summary>Executes the statements to be logged again, on the same data on which they succeeded before.</summary>
    /// <param name="rights">Provides the interruption token.</param>
    /// <returns>Why that failed, or null.</returns>
    private Failure? Repeat(TransactionJournal transaction, WriteRights rights)
    {
        var replay = ExecutionScope.Replay(needsRows: false, rights.Interruption) with { IsOfClient = true };
        using var scope = statements.Open(replay.For(transaction.Context, transaction.Protocol));
        long rowsAffected = 0;
        foreach (var (i, statement) in transaction.Statements.Index())
        {
            if (statements.Run(statement, new(i, i)).Result is not { } result)
            {
                return TransactionJournal.Irreproducible;
            }

            rowsAffected += result.RowsAffected;
        }

        return new WriteEffect(rowsAffected, connection.LastInsertId) == transaction.Effect ? null : TransactionJournal.Irreproducible;
    }

    /// <summary>Executes all steps on new content, and compares their results with those that the client saw.</summary>
    /// <param name="timeMs">The time of the content's last entry, in milliseconds since 1970 UTC.</param>
    /// <param name="rights">Provides the interruption token, and the limit on result bytes for each statement.</param>
    /// <param name="limit">The time limit for all steps together.</param>
    /// <returns>Why that failed, or null.</returns>
    private Failure? Compare(TransactionJournal transaction, long timeMs, WriteRights rights, TimeSpan limit)
    {
        if (!transaction.IsPinned && timeMs > transaction.Context.TimeMs)
        {
            // The transaction now comes after those writes. If it kept its old time, a client that polls for rows after the newest
            // timestamp would miss the transaction's rows.
            transaction.MoveTo(timeMs);
        }

        var started = connection.Runtime.Time.GetTimestamp();
        List<JournalStep> steps = new(transaction.Steps.Count);
        var (rowid, readCount) = (default(long?), 0);
        foreach (var (position, step) in transaction.Steps.Index())
        {
            var statement = step.ContinuesRowid ? JournalStep.WithRowid(step.Statement, rowid) : step.Statement;
            var spent = connection.Runtime.Time.GetElapsedTime(started);
            var left = limit == Timeout.InfiniteTimeSpan ? limit : new(Math.Max(0, (limit - spent).Ticks));
            var repeated = step.Digest is null ? TransactionContext.Failed with { Counters = statement.Counters } : statement;
            var ordinals = TransactionJournal.OrdinalsOf(position - readCount, readCount);
            var (result, failure, kind) = Run(transaction, repeated, ordinals, rights, left);
            rights.ResultMemory?.Shrink(rights.ResultMemory.Bytes);
            if (failure is { Code: FailureCode.Timeout or FailureCode.Overloaded })
            {
                return TransactionJournal.Unfinished(step, failure with { Counters = null });
            }

            if (failure is { Code: FailureCode.Forbidden or FailureCode.TooLarge } && step.Logged is null)
            {
                return TransactionJournal.Incomparable(step, failure);
            }

            if (!connection.InTransaction || (step.Digest is { } seen && seen != transaction.DigestOf(result, failure, kind)))
            {
                return transaction.Conflict(position);
            }

            var counters = result?.Counters ?? failure?.Counters ?? statement.Counters;
            rowid = counters is null ? rowid : counters.LastInsertRowid;
            readCount += step.Logged is null ? 1 : 0;
            var logged = step.HasFailed ? TransactionContext.Failed with { Counters = counters } : statement;
            steps.Add(step with { Statement = statement, Logged = step.Logged is null ? null : logged });
        }

        transaction.Confirm(steps, connection.LastInsertId, rowid);
        return null;
    }

    private StatementOutcome Run(
        TransactionJournal transaction,
        Statement statement,
        SeedOrdinals ordinals,
        WriteRights rights,
        TimeSpan limit
    )
    {
        // Only the counters show which row a statement has inserted.
        rights = rights with { FindsKeys = transaction.Rules.HidesRowids && statement.Counters is not null };
        using var scope = statements.Open(
            new ExecutionScope(ExecutionMode.Step, rights, limit).For(transaction.Context, transaction.Protocol)
        );
        try
        {
            return statements.Run(statement, ordinals);
        }
        catch (StorageFailedException e) when (WriterTransaction.IsOfWriteAlone(e, rights))
        {
            return new(null, writerTransaction.Reject(e) with { Counters = statements.Counters }, InteractiveStatementKind.Control);
        }
    }
}
