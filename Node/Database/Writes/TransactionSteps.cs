using DistDb.Node.Commands;
using DistDb.Node.Database.Statements;

namespace DistDb.Node.Database.Writes;

/// <summary>
/// Executes the statements of an open interactive transaction, for its client or again (docs/adr/0018). It has no state:
/// <see cref="DatabaseWriter"/> has begun a savepoint for the transaction, and rolls that back if a result says that it is over.
/// </summary>
internal sealed class TransactionSteps(Connection connection, WriterTransaction writerTransaction, StatementExecutor statements)
{
    /// <summary>The time limit for checking a statement, which has taken a fraction of a second on the client's node.</summary>
    private static readonly TimeSpan _checkMax = TimeSpan.FromSeconds(10);

    /// <summary>Executes the next statement of a transaction whose effects are present, and adds it to the journal.</summary>
    /// <param name="statement">A single statement other than BEGIN, COMMIT and ROLLBACK.</param>
    /// <param name="rights">The client's permissions, and its limit of result bytes.</param>
    /// <param name="limit">The time limit of the statement.</param>
    /// <param name="isOnEntry">Whether an entry is open. Then a statement that reaches its limit is only postponed.</param>
    public StepOutcome Step(TransactionJournal transaction, Statement statement, WriteRights rights, TimeSpan limit, bool isOnEntry)
    {
        var (result, failure, kind) = Run(transaction, transaction.Prepare(statement), transaction.NextOrdinals, rights, limit);
        if (isOnEntry && failure?.Code == FailureCode.Timeout)
        {
            return new() { IsPostponed = true };
        }

        if (!connection.InTransaction)
        {
            // After an interrupt or ON CONFLICT ROLLBACK, SQLite has rolled back the whole transaction.
            return new(null, failure, IsOver: true);
        }

        var outcome = new StepOutcome(result, failure);
        transaction.Add(statement, outcome, kind, connection.LastInsertId, isFinal: transaction.HasWriteLock && !isOnEntry);
        return outcome;
    }

    /// <summary>Makes the effects of a transaction present, by executing its earlier statements again.</summary>
    /// <param name="version">The content. If it is new to the transaction, the results are compared with those that the client saw.</param>
    /// <param name="timeMs">The time of its last entry, in milliseconds since 1970 UTC.</param>
    /// <param name="rights">Has the interruption, and the limit of result bytes for each statement.</param>
    /// <param name="limit">The time limit of that comparison.</param>
    /// <returns>Why that failed, or null.</returns>
    public Failure? Resume(TransactionJournal transaction, long version, long timeMs, WriteRights rights, TimeSpan limit)
    {
        // It now follows those writes. With its old time, a client that polls for rows after the newest timestamp would miss its rows.
        var before = transaction.Context;
        transaction.Context = transaction.Version != version && timeMs > before.TimeMs ? before with { TimeMs = timeMs } : before;
        var failure = transaction.Version == version ? Repeat(transaction, rights) : Compare(transaction, version, rights, limit);
        failure ??= Check(transaction, rights);
        if (failure is not null)
        {
            transaction.Context = before;
        }

        return failure;
    }

    /// <summary>Executes the statements for the log on the content on which they have succeeded before.</summary>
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

    /// <summary>Executes all steps on a new content, on which they may take any time.</summary>
    private Failure? Compare(TransactionJournal transaction, long version, WriteRights rights, TimeSpan limit)
    {
        var started = connection.Runtime.Time.GetTimestamp();
        List<Statement> logged = new(transaction.Statements.Count);
        long? rowid = null;
        foreach (var step in transaction.Steps)
        {
            var statement = step.ContinuesRowid ? InteractiveStep.WithRowid(step.Statement, rowid) : step.Statement;
            var spent = connection.Runtime.Time.GetElapsedTime(started);
            var left = limit == Timeout.InfiniteTimeSpan ? limit : new(Math.Max(0, (limit - spent).Ticks));
            var repeated = step.Digest is null ? TransactionContext.Failed with { Counters = statement.Counters } : statement;
            var (result, failure, kind) = Run(transaction, repeated, step.Ordinals, rights, left);

            // On the content of the snapshot, only a difference between the two files can change a result that depends on nothing else.
            var isOnBasis = version == transaction.BasisVersion && step.IsRead && connection.InTransaction;
            if (
                isOnBasis
                && step.Digest != transaction.DigestOf(result, failure, kind)
                && !DependsOnlyOnContent(step.Statement, result, failure)
            )
            {
                rowid = statement.Counters is null ? rowid : statement.Counters.LastInsertRowid;
                continue;
            }

            if (failure is { Code: FailureCode.Timeout or FailureCode.Overloaded })
            {
                return TransactionJournal.Unfinished(step, failure with { Counters = null });
            }

            if (failure is { Code: FailureCode.Forbidden or FailureCode.TooLarge } && step.IsRead)
            {
                return transaction.Incomparable(step, failure);
            }

            if (!connection.InTransaction || (step.Digest is { } seen && seen != transaction.DigestOf(result, failure, kind)))
            {
                return isOnBasis ? TransactionJournal.Differs : transaction.Conflict(step);
            }

            var counters = result?.Counters ?? failure?.Counters ?? statement.Counters;
            rowid = counters is null ? rowid : counters.LastInsertRowid;
            if (!step.IsRead)
            {
                logged.Add(step.HasFailed ? TransactionContext.Failed with { Counters = counters } : statement);
            }
        }

        transaction.Confirm(version, logged, connection.LastInsertId, rowid);
        return null;
    }

    /// <summary>
    /// Whether the read that has just run must have the same result as on a reader of another node. Readers use their own clock and random
    /// numbers, and may look at their own file or call an extension. A read that the writer refuses, or whose result is too large for it,
    /// cannot be compared.
    /// </summary>
    private bool DependsOnlyOnContent(Statement read, StatementResult? result, Failure? failure) =>
        failure is not { Code: FailureCode.Forbidden or FailureCode.TooLarge }
        && !statements.HasUsedEnvironment
        && !statements.HasUsedExtension()
        && !InternalSchema.MayShowFile(read.Sql)
        && !RandomColumnNames.MayBeAmong(result?.Rows?.Columns ?? []);

    /// <summary>Executes the statements that ran elsewhere as if the client sent them now, and compares their results.</summary>
    private Failure? Check(TransactionJournal transaction, WriteRights rights)
    {
        while (transaction.CheckFailure is null && transaction.Unchecked.TryPeek(out var seen))
        {
            var (result, failure, isOver) = Step(transaction, seen.Statement, rights, _checkMax, isOnEntry: false);
            if (failure is not null && !SeenResult.DependsOnData(failure))
            {
                var detail = $"The leader could not repeat {Statement.Quote(seen.Statement.Sql)}, and has rolled the transaction back.";
                transaction.CheckFailure = new(failure.Code, $"{detail} {failure.Detail}", failure.SqliteCode);
            }
            else if (isOver || !seen.Matches(result, failure, mayChangeId: transaction is { IsResumed: true, Rules.HidesIds: true }))
            {
                transaction.CheckFailure = transaction.ResumptionFailure ?? TransactionJournal.Differs;
            }
            else
            {
                transaction.Unchecked.Dequeue();
            }

            rights.ResultMemory?.Shrink(rights.ResultMemory.Bytes);
        }

        return transaction.CheckFailure;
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
