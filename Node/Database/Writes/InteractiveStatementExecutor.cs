using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Node.Database.Changes;
using DistDb.Node.Database.Statements;

namespace DistDb.Node.Database.Writes;

/// <summary>
/// Executes the statements of an interactive transaction, for its client or from the log, within the write's savepoint. Each statement that
/// can change something has its own savepoint, and so has each of the client's savepoints, which are tracked here.
/// </summary>
internal sealed class InteractiveStatementExecutor(
    Connection connection,
    StatementCache cache,
    StatementExecutor statements,
    WriterSchema schema,
    ChangeCapture changes
) : IDisposable
{
    private readonly InternalStatement _pinNothing = connection.CreateInternal("UPDATE _distdb_state SET pin = 0 WHERE 0");
    private readonly InternalStatement _savepoint = connection.CreateInternal("SAVEPOINT step");
    private readonly InternalStatement _release = connection.CreateInternal("RELEASE step");
    private readonly InternalStatement _rollbackTo = connection.CreateInternal("ROLLBACK TO step");

    private readonly SavepointStack _savepoints = new();
    private readonly List<ChangeCapture.Position> _savepointMarks = [];

    /// <summary>Discards the client's savepoints when a transaction begins or ends.</summary>
    public void ClearSavepoints()
    {
        _savepoints.Clear();
        _savepointMarks.Clear();
    }

    /// <summary>
    /// Executes a statement. If it fails, it is rolled back, and <c>changes()</c> is 0. If it had changed many pages, so is the whole
    /// transaction.
    /// </summary>
    /// <param name="context">The transaction's time and random seed.</param>
    /// <param name="statement">The statement; <see cref="TransactionContext.Failed"/> for one that failed.</param>
    /// <param name="ordinals">Determine its random numbers.</param>
    /// <param name="rights">The client's permissions, and its limit of result bytes.</param>
    /// <param name="isLogged">Whether it is repeated for or from the log. Then its rows are not returned.</param>
    /// <param name="result">Its result if it succeeded.</param>
    /// <returns>Why it failed, or null.</returns>
    /// <exception cref="StorageFailedException">The storage failed: the node must stop.</exception>
    public Failure? Run(
        TransactionContext context,
        Statement statement,
        SeedOrdinals ordinals,
        WriteRights rights,
        bool isLogged,
        out StatementResult? result,
        out InteractiveStatementKind kind
    )
    {
        kind = InteractiveStatementKind.Control;
        result = new(0, connection.LastInsertId, null);
        if (statement.Sql.Length == 0)
        {
            _pinNothing.Run();
            return null;
        }

        if (TransactionControl.Parse(statement.Sql) is { } control)
        {
            return RunControl(control);
        }

        if (Pragma.Parse(statement.Sql) is { } pragma)
        {
            if (TransactionSettings.IsChange(pragma))
            {
                return statements.ChangeSetting(pragma);
            }

            if (pragma.Argument is null || KnownPragmas.UseOf(pragma.Name) != PragmaUse.Stored)
            {
                kind = InteractiveStatementKind.Read;
                return Describe(statement, rights, out result);
            }
        }

        var isCompiled = cache.TryGet(statement.Sql, out var prepared, out var failure);
        var (isRead, isSchemaChange) = (prepared?.Kind == StatementKind.Read, prepared?.Kind.ChangesSchema() == true);
        prepared?.Release();
        if (isCompiled)
        {
            kind = isRead ? InteractiveStatementKind.Read : InteractiveStatementKind.Write;
            connection.SeedEntry(new(0, context.TimeMs, context.Seed), isRead ? ordinals.Read : ordinals.Write);
            if (!isRead)
            {
                return RunInSavepoint(statement, isSchemaChange, rights, isLogged, out result);
            }

            failure = RunLimited(statement, rights, collectRows: !isLogged, out result);
        }

        if (failure?.Code == FailureCode.Forbidden && !isLogged && new StatementShape(statement.Sql).Verb == "SELECT")
        {
            // It may only use something that writes cannot use, such as pragma_table_info().
            kind = InteractiveStatementKind.Read;
            connection.SeedEntry(new(0, context.TimeMs, context.Seed), ordinals.Read);
            return Describe(statement, rights, out result);
        }

        if (!isCompiled)
        {
            _pinNothing.Run();
        }

        return failure;
    }

    public void Dispose()
    {
        _pinNothing.Dispose();
        _savepoint.Dispose();
        _release.Dispose();
        _rollbackTo.Dispose();
    }

    private Failure? RunInSavepoint(
        Statement statement,
        bool isSchemaChange,
        WriteRights rights,
        bool isLogged,
        out StatementResult? result
    )
    {
        var lastInsertId = connection.LastInsertId;
        var (mark, spilledPageCount) = (changes.Mark(), connection.SpilledPageCount);
        _savepoint.Run();
        var failure = RunLimited(statement, rights, collectRows: !isLogged, out result);
        if (failure is not null && connection.InTransaction && connection.HasChangedMuchSince(spilledPageCount))
        {
            // Not as a violated constraint: then clients of libSQL would assume ON CONFLICT ROLLBACK, and continue in autocommit mode.
            // A statement from the log keeps its code, because nodes compare that, and what counts as much depends on their disks.
            connection.RunInternal("ROLLBACK");
            failure = failure with
            {
                Code = failure.Code == FailureCode.Constraint && !isLogged ? FailureCode.SqlError : failure.Code,
                Detail = $"{failure.Detail.TrimEnd('.')}. The statement had written so much that the whole transaction was rolled back.",
            };
        }

        if (!connection.InTransaction)
        {
            return failure;
        }

        if (failure is not null)
        {
            _rollbackTo.Run();
            changes.Cut(mark);
        }

        _release.Run();
        if (isSchemaChange || (failure is not null && schema.HasWrittenVirtualTables))
        {
            schema.Reload();
        }

        if (failure is not null)
        {
            connection.LastInsertId = lastInsertId;
            _pinNothing.Run();
        }

        return failure;
    }

    private Failure? RunLimited(Statement statement, WriteRights rights, bool collectRows, out StatementResult? result) =>
        CheckSize(statements.Run(statement, isTransaction: true, rights, collectRows, out result), rights);

    private Failure? Describe(Statement statement, WriteRights rights, out StatementResult? result) =>
        CheckSize(statements.ReadUnlogged(statement, out result), rights);

    private Failure? CheckSize(Failure? failure, WriteRights rights) =>
        statements.KeptBytesLeft < 0
            ? new(
                FailureCode.TooLarge,
                $"The result exceeds the limit of {rights.ResultBytesMax} bytes for a statement in an interactive "
                    + "transaction; narrow it with WHERE, LIMIT or fewer columns."
            )
            : failure;

    /// <summary>Executes a savepoint statement. SQLite's savepoints get internal names that cannot conflict with the client's.</summary>
    private Failure? RunControl(TransactionControl control)
    {
        if (control.Verb is TransactionVerb.Begin or TransactionVerb.Commit or TransactionVerb.Rollback)
        {
            _pinNothing.Run();
            return SqliteErrors.Rejected("cannot start a transaction within a transaction");
        }

        if (_savepoints.Apply(control, out var depth) is { } unknown)
        {
            _pinNothing.Run();
            return SqliteErrors.Rejected(unknown);
        }

        connection.RunInternal(
            (
                control.Verb switch
                {
                    TransactionVerb.Savepoint => "SAVEPOINT client",
                    TransactionVerb.Release => "RELEASE client",
                    _ => "ROLLBACK TO client",
                }
            ) + depth
        );
        NoteSavepoint(control.Verb, depth);
        if (control.Verb == TransactionVerb.RollbackTo && (schema.IsChangedByWrite || schema.HasWrittenVirtualTables))
        {
            schema.Reload();
        }

        return null;
    }

    /// <summary>Discards the captured changes that a savepoint rolls back.</summary>
    private void NoteSavepoint(TransactionVerb verb, int depth)
    {
        if (verb == TransactionVerb.RollbackTo)
        {
            changes.Cut(_savepointMarks[depth]);
        }

        var kept = verb == TransactionVerb.RollbackTo ? depth + 1 : depth;
        _savepointMarks.RemoveRange(kept, _savepointMarks.Count - kept);
        if (verb == TransactionVerb.Savepoint)
        {
            _savepointMarks.Add(changes.Mark());
        }
    }
}

/// <summary>What a statement of an interactive transaction did.</summary>
internal enum InteractiveStatementKind
{
    Read,

    /// <summary>A savepoint, or a statement that failed before it began.</summary>
    Control,
    Write,
}

/// <summary>
/// Determines a statement's random numbers: its position among the logged statements, or, counted down from the end, among the reads.
/// </summary>
internal readonly record struct SeedOrdinals(int Write, int Read);
