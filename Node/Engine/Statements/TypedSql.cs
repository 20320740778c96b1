using System.Buffers;
using DistDb.Data.Core;

namespace DistDb.Node.Engine.Statements;

/// <summary>
/// Finds mistakes that SQLite accepts. Only SQL that people type is checked, because programs that were written for SQLite may rely on its
/// behavior.
/// </summary>
internal static class TypedSql
{
    /// <summary>Spaces from web pages and word processors. SQLite takes them for letters.</summary>
    private static readonly SearchValues<char> _invisible = SearchValues.Create(
        "\u0085\u00a0\u00ad\u2000\u2001\u2002\u2003\u2004\u2005\u2006\u2007\u2008\u2009\u200a\u200b\u200e\u200f\u2028\u2029\u202f\u205f"
            + "\u2060\u3000\ufeff"
    );

    /// <summary>Other databases number rows with these words. SQLite takes them for a part of the type, and stores NULL.</summary>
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
    public static string? FindRefusal(string sql) => ExplainInvisible(sql) ?? ExplainCounter(sql);

    private static string? ExplainInvisible(string sql)
    {
        for (var tokens = new SqlTokens(sql.AsSpan().ContainsAny(_invisible) ? sql : ""); !tokens.AtEnd; )
        {
            if (tokens.Take() is (SqlTokenKind.Word, var word) && word.AsSpan().IndexOfAny(_invisible) is >= 0 and var at)
            {
                return $"The statement contains the invisible character U+{(int)word[at]:X4} in its line "
                    + $"{sql.AsSpan(0, tokens.PreviousEnd).Count('\n') + 1}, which SQLite would take for a part of a name. It was not "
                    + "executed. Replace the character with a normal space, or quote the name if it really contains one.";
            }
        }

        return null;
    }

    private static string? ExplainCounter(string sql) =>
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
