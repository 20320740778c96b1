using DistDb.Data.Core;

namespace DistDb.Node.Database.Statements;

/// <summary>
/// Finds the words with which other databases number the rows of a table. SQLite takes them for a part of the column's type, and leaves
/// the column NULL. Only SQL that people type is checked, because programs that were written for SQLite supply the values themselves.
/// </summary>
internal static class ForeignCounters
{
    private static readonly string[] _counters =
    [
        "AUTO_INCREMENT",
        "IDENTITY",
        "SERIAL",
        "SMALLSERIAL",
        "BIGSERIAL",
        "SERIAL2",
        "SERIAL4",
        "SERIAL8",
    ];

    /// <summary>A name follows these words in the definition of a column.</summary>
    private static readonly string[] _beforeNames = ["CONSTRAINT", "REFERENCES", "COLLATE", "DEFAULT", "MATCH"];

    /// <summary>Returns why a statement must not run, or null.</summary>
    public static string? FindRefusal(string sql) =>
        DefinitionsOf(new(sql)).Select(FindCounter).FirstOrDefault(word => word is not null) is { } counter
            ? $"SQLite has no {counter}, so this column would not be numbered. The statement was not executed. Declare the column as "
                + "INTEGER PRIMARY KEY, which numbers new rows automatically. If you supply the values yourself, use the type INTEGER."
            : null;

    /// <summary>The columns and constraints that a statement defines.</summary>
    private static List<string> DefinitionsOf(SqlTokens tokens)
    {
        var isAlter = tokens.SkipSemicolons().TakeKeyword("ALTER");
        if (!isAlter && !tokens.TakeKeyword("CREATE"))
        {
            return [];
        }

        _ = tokens.TakeKeyword("TEMP") || tokens.TakeKeyword("TEMPORARY");
        if (!tokens.TakeKeyword("TABLE"))
        {
            return [];
        }

        _ = tokens.TakeKeyword("IF") && tokens.SkipPast("EXISTS");
        do
        {
            _ = tokens.Take();
        } while (tokens.TakeSymbol('.'));

        if (isAlter && tokens.TakeKeyword("ADD"))
        {
            _ = tokens.TakeKeyword("COLUMN");
            return [tokens.TakeRest()];
        }

        return tokens.Current is (SqlTokenKind.Symbol, "(") ? tokens.TakeList() : [];
    }

    private static string? FindCounter(string definition)
    {
        var tokens = new SqlTokens(definition);
        for (var isName = true; !tokens.AtEnd; )
        {
            if (!isName && Array.Find(_counters, tokens.IsKeyword) is { } counter)
            {
                return counter;
            }

            isName = Array.Exists(_beforeNames, tokens.IsKeyword);
            if (tokens.Current is (SqlTokenKind.Symbol, "("))
            {
                _ = tokens.TakeList();
            }
            else
            {
                _ = tokens.Take();
            }
        }

        return null;
    }
}
