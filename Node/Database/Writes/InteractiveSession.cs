using DistDb.Node.Commands;

namespace DistDb.Node.Database.Writes;

/// <summary>
/// The interactive transaction whose effects are present in the writer's SQLite transaction between log entries (docs/adr/0018). They are
/// in a savepoint, and are rolled back whenever the writer is needed for an entry. The caller ensures that
/// no entry is open.
/// </summary>
/// <param name="interactive">Executes the transaction's statements.</param>
internal sealed class InteractiveSession(
    Connection connection,
    WriterTransaction writerTransaction,
    WriteSavepoint savepoint,
    StatementExecutor statements,
    InteractiveStatementExecutor interactive,
    WriterSchema schema
)
{
    private InteractiveTransaction? _current;

    /// <summary>Whether the database contains effects of an interactive transaction.</summary>
    public bool IsActive => _current is not null;

    /// <inheritdoc cref="DatabaseWriter.Step"/>
    public StepOutcome Step(InteractiveTransaction transaction, Statement statement, WriteRights rights, TimeSpan limit)
    {
        if (_current != transaction && !TryResume(transaction, rights.Interruption))
        {
            return new(null, InteractiveTransaction.Irreproducible, IsOver: true);
        }

        statements.SetLimits(limit, rights.ResultBytesMax, rights);
        connection.Counters.Values = statement.Counters;
        Failure? failure;
        StatementResult? result = null;
        var kind = InteractiveStatementKind.Control;
        try
        {
            failure = interactive.Run(
                transaction.Context,
                statement,
                SeedOrdinals.Next(transaction),
                rights,
                isLogged: false,
                out result,
                out kind
            );
        }
        catch (StorageFailedException e) when (WriterTransaction.IsOfWriteAlone(e, rights))
        {
            failure = writerTransaction.Reject(e);
        }

        statements.RemoveLimits();
        failure = failure is null ? null : failure with { Counters = connection.Counters.Values };
        if (!connection.InTransaction)
        {
            // After an interrupt or ON CONFLICT ROLLBACK, SQLite has rolled back the whole transaction.
            _current = null;
            End();
            return new(null, failure, IsOver: true);
        }

        if (kind == InteractiveStatementKind.Read)
        {
            transaction.ReadCount++;
        }
        else
        {
            transaction.Add(
                failure is null ? statement : TransactionContext.Failed,
                failure is null && kind == InteractiveStatementKind.Write ? result : null,
                connection.LastInsertId
            );
        }

        // A read inserts nothing.
        return new(kind == InteractiveStatementKind.Write || result is null ? result : result with { LastInsertId = 0 }, failure);
    }

    /// <inheritdoc cref="DatabaseWriter.Describe"/>
    public StepOutcome Describe(InteractiveTransaction transaction, Statement statement) =>
        _current != transaction && !TryResume(transaction)
            ? new(null, InteractiveTransaction.Irreproducible, IsOver: true)
            : new(statements.Describe(statement.Sql, out var failure)?.ToResult(), failure);

    /// <inheritdoc cref="DatabaseWriter.Suspend"/>
    public void Suspend()
    {
        if (_current is null)
        {
            return;
        }

        _current = null;
        savepoint.Rollback();
        End();
    }

    /// <summary>Executes the transaction's statements again.</summary>
    /// <returns>False if the result differs; then its effects were rolled back again.</returns>
    private bool TryResume(InteractiveTransaction transaction, CancellationToken interruption = default)
    {
        Suspend();
        if (!connection.InTransaction)
        {
            writerTransaction.Begin();
        }

        interactive.ClearSavepoints();
        statements.Begin(transaction.WithoutForeignKeys);
        savepoint.Begin(new(0, transaction.Context.TimeMs, transaction.Context.Seed), 0);
        _current = transaction;
        statements.RemoveLimits(interruption);
        long rowsAffected = 0;
        for (var i = 0; i < transaction.Statements.Count; i++)
        {
            var failure = interactive.Run(
                transaction.Context,
                transaction.Statements[i],
                new(i, i),
                new(MayChangeSchema: true),
                isLogged: true,
                out var result,
                out _
            );
            if (failure is not null)
            {
                Suspend();
                return false;
            }

            rowsAffected += result!.RowsAffected;
        }

        if (new WriteEffect(rowsAffected, connection.LastInsertId) == transaction.Effect || transaction.Statements.Count == 0)
        {
            return true;
        }

        Suspend();
        return false;
    }

    private void End()
    {
        interactive.ClearSavepoints();
        statements.End();
        schema.EndInteractive();
        if (!connection.InTransaction)
        {
            writerTransaction.Begin();
        }
    }
}
