using DistDb.Node.Commands;

namespace DistDb.Node.Database.Writes;

/// <summary>
/// A client's open transaction, on the leader. It consists of the statements that changed something. Usually their effects are present in
/// the writer's SQLite transaction (<see cref="DatabaseWriter.Step"/>). When the writer is needed for something else, they are rolled back,
/// and executed again when the transaction continues. The result is the same, because time and random numbers are the same and no other
/// client changes the database in the meantime.
/// </summary>
/// <param name="context">Its time and random seed.</param>
/// <param name="withoutForeignKeys">Whether foreign keys are not enforced.</param>
internal sealed class InteractiveTransaction(TransactionContext context, bool withoutForeignKeys)
{
    private readonly List<Statement> _statements = [];

    /// <summary>The error if the statements have a different effect when they are repeated.</summary>
    internal static Failure Irreproducible { get; } =
        new(
            FailureCode.TransactionLost,
            "The transaction's statements had a different result when they were repeated. It was rolled back; run it again."
        );

    public TransactionContext Context { get; } = context;

    public bool WithoutForeignKeys { get; } = withoutForeignKeys;

    /// <summary>The statements for the log: see <see cref="TransactionContext"/>.</summary>
    public IReadOnlyList<Statement> Statements => _statements;

    /// <summary>Whether there is something to commit.</summary>
    public bool HasWritten { get; private set; }

    /// <summary>The combined effect of its statements, which must be the same when they are repeated.</summary>
    public WriteEffect Effect { get; private set; }

    /// <summary>The number of reads, so that each gets its own random numbers.</summary>
    internal int ReadCount { get; set; }

    /// <summary>Adds a statement for the log.</summary>
    /// <param name="statement">The statement, or <see cref="TransactionContext.Failed"/>.</param>
    /// <param name="result">Its result; null if it changes no content.</param>
    /// <param name="lastInsertId">The last inserted rowid so far.</param>
    internal void Add(Statement statement, StatementResult? result, long lastInsertId)
    {
        _statements.Add(statement);
        HasWritten |= result is not null;
        Effect = new(Effect.RowsAffected + (result?.RowsAffected ?? 0), lastInsertId);
    }
}

/// <summary>The result of a statement in an interactive transaction.</summary>
/// <param name="Result">Its result if it succeeded.</param>
/// <param name="Failure">The error if it failed.</param>
/// <param name="IsOver">Whether SQLite has rolled back the whole transaction with it.</param>
internal readonly record struct StepOutcome(StatementResult? Result, Failure? Failure, bool IsOver = false);
