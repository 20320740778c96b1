namespace DistDb.Node.Database.Statements;

/// <summary>
/// What the <see cref="Authorizer"/> allows one statement to do beyond the general rules. The statement keeps it, because SQLite may
/// compile it again at any step, long after others were compiled.
/// </summary>
/// <param name="MaySetPragma">Whether it is a PRAGMA that sets a value which is already in effect.</param>
/// <param name="IsAlterTable">Whether it is <c>ALTER TABLE</c>, for which SQLite runs checks of its own.</param>
internal readonly record struct StatementContext(bool MaySetPragma, bool IsAlterTable);
