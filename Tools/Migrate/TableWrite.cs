using DistDb.Data.Core;

namespace DistDb.Tools.Migrate;

/// <summary>A change that a statement or a trigger may make to a table or view, as far as its text shows.</summary>
/// <param name="Verb"><c>INSERT</c>, <c>UPDATE</c> or <c>DELETE</c>.</param>
/// <param name="Column">For <c>UPDATE</c>, one assigned column; otherwise null.</param>
internal sealed record TableWrite(string Verb, string Table, bool Replaces, string? Column = null)
{
    /// <summary>Finds the writes in the remaining tokens.</summary>
    public static IEnumerable<TableWrite> Find(SqlTokens tokens)
    {
        var table = "";
        while (TakeVerb(tokens) is { } verb)
        {
            var replaces = verb == "REPLACE";
            if (replaces && !tokens.IsKeyword("INTO"))
            {
                // It is the function, or a name.
                continue;
            }

            replaces |= tokens.TakeKeyword("OR") && tokens.Take().Text.Equals("REPLACE", StringComparison.OrdinalIgnoreCase);
            _ = tokens.TakeKeyword("INTO") || tokens.TakeKeyword("FROM");

            // An upsert updates the table of its INSERT.
            table = tokens.IsKeyword("SET") ? table : TakeTable(tokens);
            foreach (var column in verb == "UPDATE" ? TakeAssigned(tokens) : [null])
            {
                yield return new(verb == "REPLACE" ? "INSERT" : verb, table, replaces, column);
            }
        }
    }

    /// <summary>Reads the name of a table, and omits its schema.</summary>
    public static string TakeTable(SqlTokens tokens)
    {
        var name = tokens.Take().Text;
        return tokens.TakeSymbol('.') ? tokens.Take().Text : name;
    }

    /// <summary>The writes that this one causes through a trigger of its table. As in SQLite, they inherit its conflict clause.</summary>
    public IEnumerable<TableWrite> Through(string createTrigger)
    {
        // The first verb is the trigger's event, unless the trigger is named "replace".
        var tokens = new SqlTokens(createTrigger);
        var verb = TakeVerb(tokens) is var first and not "REPLACE" ? first : TakeVerb(tokens);
        return verb == Verb || (Replaces && verb == "DELETE")
            ? Find(tokens).Select(write => write with { Replaces = write.Replaces || Replaces })
            : [];
    }

    private static string? TakeVerb(SqlTokens tokens)
    {
        for (; !tokens.AtEnd; tokens.Take())
        {
            if (Array.Find(["INSERT", "UPDATE", "DELETE", "REPLACE"], tokens.TakeKeyword) is { } verb)
            {
                return verb;
            }
        }

        return null;
    }

    /// <summary>Reads the columns of the next <c>SET</c>. The result may also have names from the clauses after it.</summary>
    private static List<string?> TakeAssigned(SqlTokens tokens)
    {
        List<string?> columns = [];
        var (depth, isTarget) = (0, tokens.SkipPast("SET"));
        while (!tokens.AtEnd && !tokens.TakeSymbol(';') && !tokens.IsKeyword("UPDATE"))
        {
            var (kind, text) = tokens.Take();
            if (kind == SqlTokenKind.Symbol)
            {
                depth += (text == "(" ? 1 : 0) - (text == ")" ? 1 : 0);
                isTarget = isTarget ? text != "=" : text == "," && depth == 0;
            }
            else if (isTarget)
            {
                columns.Add(text);
            }
        }

        return columns;
    }
}
