using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Node.Engine;
using DistDb.Node.Engine.Statements;

namespace DistDb.Node.Database.Writes;

/// <summary>
/// Executes the statements of a transaction that has expected row counts or references to earlier results. The log contains the
/// references, not their values, so every replica resolves them itself.
/// </summary>
internal sealed class DependentStatements
{
    /// <summary>
    /// Maximum memory for the referenced rows of a transaction: enough for several keys per statement. Replicas also enforce this limit
    /// when they replay the log, so it must not be lowered.
    /// </summary>
    private const long ReferencedBytesMax = 4 * 1024 * 1024;

    private readonly IReadOnlyList<Statement> _statements;
    private readonly StatementExecutor _executor;

    // The columns and the row of each statement that others refer to; null until it is executed.
    private readonly Dictionary<int, RowSet?> _referenced = [];
    private long _bytesLeft = ReferencedBytesMax;

    private DependentStatements(IReadOnlyList<Statement> statements, StatementExecutor executor)
    {
        (_statements, _executor) = (statements, executor);
        foreach (var reference in statements.SelectMany(statement => statement.References))
        {
            _referenced[reference.Statement] = null;
        }
    }

    /// <summary>Prepares one execution of a write; null if it has neither expected rows nor references.</summary>
    public static DependentStatements? Of(WriteCommand command, StatementExecutor executor) =>
        command.IsTransaction && command.Statements.Any(statement => statement.ExpectedRows is not null || statement.References.Count > 0)
            ? new(command.Statements, executor)
            : null;

    /// <summary>Executes the statement at a position, after all earlier ones. If it fails, the caller rolls back the write.</summary>
    /// <exception cref="StorageFailedException">The storage failed: the node must stop.</exception>
    public StatementOutcome Run(int position)
    {
        var statement = _statements[position];
        if (Resolve(ref statement) is { } unresolved)
        {
            return new(null, unresolved, InteractiveStatementKind.Control);
        }

        var rows = new RowObserver(_referenced.ContainsKey(position) ? _bytesLeft : null);
        var outcome = _executor.Run(statement, observer: rows);
        return outcome.Result is { } result && Check(position, result, rows) is { } failure ? new(null, failure, outcome.Kind) : outcome;
    }

    /// <summary>Compares a statement's result with its expected row count, and keeps its row if another statement refers to it.</summary>
    private Failure? Check(int position, StatementResult result, RowObserver rows)
    {
        var count = rows.HasColumns ? rows.Count : result.RowsAffected;
        if (_statements[position].ExpectedRows is { } expected && count != expected)
        {
            return new(
                FailureCode.UnexpectedRows,
                $"Statement {position} {(rows.HasColumns ? "returned" : "changed")} {Rows(count)}, but \"expected_rows\" is {expected}. "
                    + "Nothing was changed; read the current data before you try again."
            );
        }

        return _referenced.ContainsKey(position) ? Keep(position, rows) : null;
    }

    private static string Rows(long count) => count == 1 ? "1 row" : $"{count} rows";

    private Failure? Keep(int position, RowObserver rows)
    {
        if (!rows.HasColumns)
        {
            return new(
                FailureCode.BadRequest,
                $"A parameter refers to statement {position}, which has no columns. Nothing was changed; add RETURNING to that statement."
            );
        }

        if (rows.Count != 1)
        {
            return new(
                FailureCode.UnexpectedRows,
                $"Statement {position} returned {Rows(rows.Count)}, but a parameter refers to it. Nothing was changed; the statement "
                    + "must return exactly one row."
            );
        }

        _bytesLeft -= rows.FirstBytes;
        _referenced[position] = rows.First;
        return _bytesLeft >= 0
            ? null
            : new(
                FailureCode.TooLarge,
                $"The rows that parameters refer to exceed {ReferencedBytesMax} bytes. Nothing was changed; return fewer columns."
            );
    }

    /// <summary>Replaces a statement's references by their values.</summary>
    private Failure? Resolve(ref Statement statement)
    {
        if (statement.References.Count == 0)
        {
            return null;
        }

        var named = statement.Parameters.Named;
        SqlValue[] values = [.. named?.Values ?? statement.Parameters.Positional!];
        foreach (var reference in statement.References)
        {
            var source = _referenced[reference.Statement]!;
            if (FindColumn(reference, source.Columns) is not { } column)
            {
                var wanted = reference.ColumnName is { } name ? $"\"{name}\"" : $"{reference.Column}";
                return new(
                    FailureCode.BadRequest,
                    $"The column {wanted} is missing or ambiguous in the result of statement {reference.Statement}. Nothing was changed; "
                        + $"use a position from 0 to {source.Columns.Count - 1}, or a name that occurs once in the result."
                );
            }

            values[reference.Parameter] = source.Rows[0][column];
        }

        statement = statement with
        {
            Parameters = named is null
                ? StatementParameters.FromPositional(values)
                : StatementParameters.FromBareNames(named.Keys.Zip(values, KeyValuePair.Create)),
        };
        return null;
    }

    private static int? FindColumn(ParameterReference reference, IReadOnlyList<string> columns) =>
        reference.ColumnName is null ? (reference.Column < columns.Count ? reference.Column : null)
        : Enumerable.Range(0, columns.Count).Where(i => columns[i] == reference.ColumnName).ToList() is [var only] ? only
        : null;
}
