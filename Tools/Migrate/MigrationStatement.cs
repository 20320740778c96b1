using DistDb.Data;
using DistDb.Data.Core;

namespace DistDb.Tools.Migrate;

/// <summary>A statement of a migration.</summary>
/// <param name="Statement">What is sent.</param>
/// <param name="Line">The line of the file on which it begins, from 1; null if the tool has added it.</param>
internal sealed record MigrationStatement(BoundStatement Statement, int? Line = null)
{
    /// <summary>Whether its file has not turned foreign keys off before it, or has turned them on again.</summary>
    public bool ExpectsForeignKeys { get; init; }

    /// <summary>Whether it follows <c>PRAGMA foreign_keys = ON</c>, so that it has foreign keys with any tool.</summary>
    public bool AsksForForeignKeys { get; init; }

    /// <summary>The table of <c>DROP TABLE</c>; null for other statements.</summary>
    public string? DroppedTable { get; } = FindDropped(new(Statement.Sql));

    /// <summary>The table or view of <c>INSERT INTO</c>; null for other statements.</summary>
    public string? FilledTable { get; } = Statement.ChangesRows ? FindFilled(new(Statement.Sql)) : null;

    /// <summary>Whether it names a way to delete a row or change its key, which foreign keys would pass on to other tables.</summary>
    public bool MayCascade { get; } =
        Statement.ChangesRows && Array.Exists(["DELETE", "UPDATE", "REPLACE"], word => new SqlTokens(Statement.Sql).SkipPast(word));

    /// <summary>
    /// Puts names into backquotes, which never mean a text. With double quotes, SQLite stores the text <c>b</c> for
    /// <c>INSERT INTO n("b") SELECT "b" FROM t</c> if t lacks that column, as drizzle-kit 0.31.11 writes it.
    /// </summary>
    /// <param name="statement">Any statement; only those that change rows are changed.</param>
    /// <param name="isStrict">Whether its tool allows no texts in double quotes. Otherwise this affects only such copies.</param>
    public static BoundStatement WithUnambiguousNames(BoundStatement statement, bool isStrict)
    {
        if (!statement.ChangesRows)
        {
            return statement;
        }

        var (sql, tokens, isSelected) = (statement.Sql.ToCharArray(), new SqlTokens(statement.Sql), false);
        HashSet<string> targets = new(StringComparer.OrdinalIgnoreCase);
        for (var isListed = false; !tokens.AtEnd; tokens.Take())
        {
            var (name, (start, length)) = (tokens.Current.Text, tokens.CurrentRange.GetOffsetAndLength(sql.Length));
            if (isListed)
            {
                targets.Add(name);
            }

            isListed = isListed
                ? sql[start] != ')'
                : sql[start] == '(' && targets.Count == 0 && !isSelected && statement.FirstWord == "INSERT";
            isSelected = tokens.IsKeyword("SELECT") || (isSelected && !tokens.IsKeyword("FROM"));
            var isName = isStrict || (isSelected && targets.Contains(name));
            if (isName && tokens.Current.Kind == SqlTokenKind.Name && sql[start] == '"' && !name.AsSpan().ContainsAny('"', '`'))
            {
                sql[start] = sql[start + length - 1] = '`';
            }
        }

        return new(new string(sql), []);
    }

    private static string? FindDropped(SqlTokens tokens)
    {
        if (!tokens.TakeKeyword("DROP") || !tokens.TakeKeyword("TABLE"))
        {
            return null;
        }

        _ = tokens.TakeKeyword("IF") && tokens.TakeKeyword("EXISTS");
        return TableWrite.TakeTable(tokens);
    }

    private static string? FindFilled(SqlTokens tokens) => tokens.SkipPast("INTO") ? TableWrite.TakeTable(tokens) : null;
}
