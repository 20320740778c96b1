using System.Runtime.CompilerServices;
using DistDb.Node.Engine;

namespace DistDb.Node.Database.Writes;

/// <summary>
/// Keeps the <see cref="WriterStage"/> of a <see cref="DatabaseWriter"/>. Only <see cref="Move"/> changes the stage, and
/// <see cref="Check"/> compares it with SQLite's own state after every call that has run statements or changed the stage.
/// </summary>
internal sealed class WriterStageMachine(
    Connection connection,
    WriterTransaction transaction,
    WriteSavepoint savepoint,
    WriterSchema schema,
    StatementExecutor statements
)
{
    public WriterStage Current { get; private set; }

    /// <summary>The interactive transaction whose effects are present, or null.</summary>
    public TransactionJournal? Present { get; private set; }

    public bool HasEntry => !IsBetweenEntries && Current != WriterStage.Closed;

    /// <summary>Whether SQLite's transaction currently contains the uncommitted changes of an interactive transaction.</summary>
    public bool HasInteractiveTransaction => Current is WriterStage.Transaction or WriterStage.TransactionOnEntry;

    public bool IsBetweenEntries => Current is WriterStage.Idle or WriterStage.Transaction;

    /// <param name="present">The interactive transaction, if the next stage has one.</param>
    public void Move(WriterStage next, TransactionJournal? present = null)
    {
        Require(
            (Current, next)
                is
                    (WriterStage.Idle, WriterStage.Entry or WriterStage.Transaction)
                    or
                    (WriterStage.Entry, WriterStage.TransactionOnEntry or WriterStage.EntryUndone or WriterStage.EntryLost)
                    or
                    (WriterStage.TransactionOnEntry, WriterStage.Entry)
                    or
                    (WriterStage.Transaction or WriterStage.Entry or WriterStage.EntryUndone or WriterStage.EntryLost, WriterStage.Idle)
                    or
                    (_, WriterStage.Closed),
            "This change of the stage"
        );
        (Current, Present) = (next, present);
    }

    /// <summary>Checks that SQLite's state matches the stage, and that the last statements have left no state behind.</summary>
    public void Check()
    {
        // An idle writer may have lost the file's lock in a call that failed. The next call takes the lock again.
        var agrees = Current == WriterStage.Idle || connection.InTransaction == (Current != WriterStage.EntryLost);
        Require(agrees, "This state of SQLite's transaction");
        Require(!statements.HasScope, "An open execution scope");
        Require(HasInteractiveTransaction || !statements.HasTransactionState, "A setting or savepoint of a client");
    }

    public void RequireEntry([CallerMemberName] string call = "") =>
        Require(Current == WriterStage.Entry && connection.InTransaction, call);

    /// <summary>
    /// Throws if a call is not allowed in the current stage. Unlike a broken invariant, this bug stops only this database
    /// (docs/design/integrity.md). Every replica executes the same statements, so otherwise one tenant could stop all nodes.
    /// </summary>
    public void Require(bool isAllowed, [CallerMemberName] string what = "")
    {
        if (!isAllowed)
        {
            throw new InvalidOperationException($"{what} is not allowed while the writer of {connection.Path} is in the stage {Current}.");
        }
    }

    /// <summary>Rolls back the effects of the current interactive transaction, if there is one, until it continues.</summary>
    /// <exception cref="StorageFailedException">The storage failed: the node must stop.</exception>
    public void Suspend()
    {
        if (!HasInteractiveTransaction)
        {
            return;
        }

        Move(HasEntry ? WriterStage.Entry : WriterStage.Idle);
        try
        {
            savepoint.Rollback();
        }
        finally
        {
            statements.EndTransaction();
        }

        schema.EndInteractive();
        LockAgain();
        Check();
    }

    /// <summary>Takes the file's write lock again if SQLite has released it, which happens when it rolls back by itself.</summary>
    public void LockAgain()
    {
        if (connection.InTransaction)
        {
            return;
        }

        if (Current == WriterStage.Entry)
        {
            Move(WriterStage.EntryUndone);
        }

        transaction.Begin();
    }

    /// <summary>Records whether a failed write has rolled back its whole entry.</summary>
    public void EndWrite()
    {
        if (Current == WriterStage.Entry && !connection.InTransaction)
        {
            Move(WriterStage.EntryLost);
        }

        Check();
    }
}
