using DistDb.Data.Core;

namespace DistDb.Data;

/// <summary>
/// Nodes take an unknown name in double quotes for a text, as SQLite's default build does. Recent builds of <c>e_sqlite3</c> report an
/// error instead, and their applications rely on it: <c>DELETE FROM t WHERE "Nmae" IS NOT NULL</c> would delete all rows. A name in
/// backquotes is never a text, so DistDb.Sqlite and migrations send backquotes instead (https://sqlite.org/quirks.html#dblquote).
/// </summary>
internal static class QuotedNames
{
    private static readonly ParseCache<string> _strict = new(ReplaceQuotes);

    /// <summary>Returns a statement with backquotes instead of double quotes. It has the same length.</summary>
    public static string MakeStrict(string sql) => sql.Contains('"') ? _strict.Get(sql) : sql;

    /// <summary>Returns the name that a column has in the original statement. SQLite names an expression after its text.</summary>
    public static string Restore(string column, string original) =>
        column.Contains('`') && MakeStrict(original).IndexOf(column, StringComparison.Ordinal) is >= 0 and var start
            ? original.Substring(start, column.Length)
            : column;

    private static string ReplaceQuotes(string sql)
    {
        var text = sql.ToCharArray();
        for (var tokens = new SqlTokens(sql); !tokens.AtEnd; tokens.Take())
        {
            // This name can mean a column of a subquery that is named after its expression, such as count("a").
            if (
                tokens.Current is (SqlTokenKind.Name, var name)
                && name.Contains('"')
                && sql.Contains(name, StringComparison.OrdinalIgnoreCase)
            )
            {
                return sql;
            }

            // A quote within the name, or a backquote next to it, would have another meaning afterwards.
            var (start, end) = (tokens.CurrentRange.Start.Value, tokens.CurrentRange.End.Value);
            if (
                tokens.Current.Kind == SqlTokenKind.Name
                && sql[start] == '"'
                && !tokens.Current.Text.Contains('"')
                && !sql.AsSpan(Math.Max(0, start - 1)..Math.Min(sql.Length, end + 1)).Contains('`')
            )
            {
                text[start] = text[end - 1] = '`';
            }
        }

        return new(text);
    }
}
