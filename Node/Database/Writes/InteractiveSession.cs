using System.Diagnostics;
using DistDb.Node.Commands;

namespace DistDb.Node.Database.Writes;

/// <summary>
/// The interactive transaction whose effects are present in the writer's SQLite transaction between log entries (docs/adr/0018). They are
/// in a savepoint, and are rolled back whenever the writer is needed for an entry, a checkpoint or anything else. The caller ensures that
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
        if (_current != transaction && !TryResume(transaction))
        {
            return new(null, InteractiveTransaction.Irreproducible, IsOver: true);
        }

        statements.SetLimits(limit, rights.ResultBytesMax, rights);
        var started = Stopwatch.GetTimestamp();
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
        transaction.ExecutedFor += Stopwatch.GetElapsedTime(started);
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
    private bool TryResume(InteractiveTransaction transaction)
    {
        Suspend();
        if (!connection.InTransaction)
        {
            writerTransaction.Begin();
        }

        var started = Stopwatch.GetTimestamp();
        interactive.ClearSavepoints();
        statements.Begin(transaction.WithoutForeignKeys);
        savepoint.Begin(new(0, transaction.Context.TimeMs, transaction.Context.Seed), 0);
        _current = transaction;
        statements.RemoveLimits();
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

        transaction.RepeatedFor += Stopwatch.GetElapsedTime(started);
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
