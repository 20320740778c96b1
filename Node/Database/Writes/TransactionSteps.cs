using DistDb.Node.Commands;
using DistDb.Node.Engine;

namespace DistDb.Node.Database.Writes;

/// <summary>
/// Executes the statements of an open interactive transaction, for the first time or as a repetition (docs/adr/0061). It has no state:
/// <see cref="DatabaseWriter"/> has begun a savepoint for the transaction, and rolls the savepoint back if a result says that the
/// transaction is over.
/// </summary>
internal sealed class TransactionSteps(Connection connection, WriterTransaction writerTransaction, StatementExecutor statements)
{
    /// <summary>Executes the next statement of a transaction whose effects are present, and adds it to the journal.</summary>
    /// <param name="statement">A single statement other than BEGIN, COMMIT and ROLLBACK.</param>
    /// <param name="rights">The client's permissions, and its limit of result bytes.</param>
    /// <param name="limit">The time limit of the statement.</param>
    public StepOutcome Step(TransactionJournal transaction, Statement statement, WriteRights rights, TimeSpan limit)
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
    public Failure? Repeat(TransactionJournal transaction, WriteRights rights)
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
    public Failure? Compare(TransactionJournal transaction, long timeMs, WriteRights rights, TimeSpan limit)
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
