using DistDb.Data.Core;

namespace DistDb.Node.Engine.Statements;

/// <summary>
/// What the <see cref="Authorizer"/> allows one statement to do beyond the general rules. The statement keeps it, because SQLite may
/// compile it again at any step, long after others were compiled.
/// </summary>
/// <param name="MaySetPragma">Whether it is a PRAGMA that sets a value which is already in effect.</param>
/// <param name="IsAlterTable">Whether it is <c>ALTER TABLE</c>, for which SQLite runs checks of its own.</param>
/// <param name="Sql">Its text, or null if it is unknown.</param>
internal readonly record struct StatementContext(bool MaySetPragma, bool IsAlterTable, string? Sql)
{
    /// <summary>
    /// Whether the statement itself may call a function. SQLite also reports the functions in the default of each column that a statement
    /// defines or reads, although it does not call them then.
    /// </summary>
    public bool MayCall(string function)
    {
        var tokens = new SqlTokens(Sql ?? $"{function}(");
        while (!tokens.AtEnd)
        {
            if (tokens.TakeKeyword("DEFAULT") && tokens.Current is (SqlTokenKind.Symbol, "("))
            {
                _ = tokens.TakeList();
            }
            else if (tokens.Take().Text.Equals(function, StringComparison.OrdinalIgnoreCase) && tokens.TakeSymbol('('))
            {
                return true;
            }
        }

        return false;
    }
}
